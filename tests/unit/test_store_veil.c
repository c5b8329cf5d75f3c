/* test_store_veil.c - what SQLite finds of a veiled transaction, and reads for that, if the process ends at any write.
 * Its writes and reads are seen through its hook for system calls. */
#include "tests/support/store_fixture.h"
#include "store/files/trickle.h"
#include <errno.h>

#define ROWS 40 /* A page each; SQLite keeps ten. */
#define ONCE "UPDATE t SET n = n + 1;"
#define TWICE ONCE ONCE

static char dir[FIXTURE_PATH], copy[FIXTURE_PATH];
static unsigned writes, failing_write, frames_read, heads_without_salts;
static void (*after_write)(void);

static ssize_t seen_pwrite(int fd, const void *base, size_t len, off_t at)
{
    static const uint8_t no_salts[WAL_HEAD_BYTES];
    if (++writes == failing_write) {
        errno = ENOSPC;
        return -1;
    }
    heads_without_salts += len == WAL_HEAD_BYTES && wal_heads_share_salts(base, no_salts);
    ssize_t n = pwrite(fd, base, len, at);
    if (after_write != NULL)
        after_write();
    return n;
}

static ssize_t seen_pread(int fd, void *to, size_t len, off_t at)
{
    frames_read += len == WAL_FRAME_BYTES;
    return pread(fd, to, len, at);
}

static int set_up(void **state)
{
    (void)state;
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    return vfs->xSetSystemCall(vfs, "pwrite64", (sqlite3_syscall_ptr)seen_pwrite) |
           vfs->xSetSystemCall(vfs, "pread64", (sqlite3_syscall_ptr)seen_pread);
}

static sqlite3 *open_in(const char *folder)
{
    char path[FIXTURE_PATH];
    sqlite3 *db = NULL;
    fixture_path(path, folder, STORE_FILE);
    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    return db;
}

/* Its rows count 0, and its WAL is empty. */
static sqlite3 *open_table(void)
{
    char sql[512];
    fixture_dir(dir);
    fixture_dir(copy);
    sqlite3 *db = open_in(dir);
    snprintf(sql, sizeof sql,
             "PRAGMA synchronous = OFF; PRAGMA journal_mode = WAL; PRAGMA cache_size = 10; CREATE TABLE t (n, fill);"
             "WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < %d)"
             " INSERT INTO t SELECT 0, zeroblob(3000) FROM r; PRAGMA wal_checkpoint(TRUNCATE);",
             ROWS);
    assert_int_equal(sqlite3_exec(db, sql, NULL, NULL, NULL), SQLITE_OK);
    return db;
}

static void close_table(sqlite3 *db)
{
    sqlite3_close(db);
    fixture_remove_dir(dir);
    fixture_remove_dir(copy);
}

static bool transact(sqlite3 *db, const char *sql)
{
    struct trickle trickle;
    struct veil veil = {0};
    assert_int_equal(sqlite3_exec(db, "BEGIN IMMEDIATE", NULL, NULL, NULL), SQLITE_OK);
    trickle_begin(&trickle, db, SQLITE_FCNTL_JOURNAL_POINTER, -1);
    trickle.veil = &veil;
    bool done = sqlite3_exec(db, sql, NULL, NULL, NULL) == SQLITE_OK &&
                sqlite3_exec(db, "COMMIT", NULL, NULL, NULL) == SQLITE_OK;
    trickle_end(&trickle);
    if (done)
        assert_int_equal(veil.state, VEIL_LIFTED);
    else
        sqlite3_exec(db, "ROLLBACK", NULL, NULL, NULL);
    return done;
}

/* The sum of the rows, as a start would find it now. */
static int found_by_a_start(void)
{
    void (*after)(void) = after_write;
    unsigned before = writes;
    sqlite3_stmt *sum = NULL;
    after_write = NULL;
    fixture_copy_dir(dir, copy);
    frames_read = 0;
    sqlite3 *db = open_in(copy);
    assert_int_equal(sqlite3_prepare_v2(db, "SELECT sum(n) FROM t", -1, &sum, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_step(sum), SQLITE_ROW);
    int found = sqlite3_column_int(sum, 0);
    sqlite3_finalize(sum);
    sqlite3_close(db);
    after_write = after;
    writes = before;
    return found;
}

static int sum_after;
static unsigned slow_starts;

static void start_now(void)
{
    int found = found_by_a_start();
    assert_true(found == 0 || found == sum_after);
    slow_starts += frames_read > 1;
}

/* Only the last writes have no veil: the first head, and the head and the page that commit. */
static void start_after_each_write(const char *sql, int sum)
{
    sqlite3 *db = open_table();
    writes = slow_starts = heads_without_salts = 0;
    sum_after = sum;
    after_write = start_now;
    assert_true(transact(db, sql));
    after_write = NULL;
    assert_true(writes > 2 * ROWS);
    assert_in_range(slow_starts, 1, 3);
    assert_int_equal(found_by_a_start(), sum);
    close_table(db);
}

static void a_start_reads_one_frame_of_what_is_not_committed(void **state)
{
    (void)state;
    start_after_each_write(ONCE, ROWS);
    assert_int_equal(heads_without_salts, 0);
}

static void also_when_the_commit_writes_all_heads_again(void **state)
{
    (void)state;
    start_after_each_write(TWICE, 2 * ROWS);
    assert_true(heads_without_salts > 0);
}

static void transactions_of_one_frame_and_of_many_follow_each_other(void **state)
{
    (void)state;
    sqlite3 *db = open_table();
    for (int round = 0; round < 3; round++) {
        assert_true(transact(db, "UPDATE t SET n = n + 1 WHERE rowid = 1"));
        assert_int_equal(found_by_a_start(), round * (2 * ROWS + 1) + 1);
        assert_true(transact(db, TWICE));
        assert_int_equal(found_by_a_start(), (round + 1) * (2 * ROWS + 1));
    }
    close_table(db);
}

static void any_write_that_fails_fails_the_transaction(void **state)
{
    (void)state;
    unsigned n = 0;
    for (bool done = false; !done;) {
        sqlite3 *db = open_table();
        writes = 0;
        failing_write = ++n;
        done = transact(db, TWICE);
        failing_write = 0;
        assert_true(done == (writes < n));
        assert_int_equal(found_by_a_start(), done ? 2 * ROWS : 0);
        assert_true(transact(db, ONCE));
        assert_int_equal(found_by_a_start(), done ? 3 * ROWS : ROWS);
        close_table(db);
    }
    assert_true(n > 3 * ROWS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_start_reads_one_frame_of_what_is_not_committed),
        cmocka_unit_test(also_when_the_commit_writes_all_heads_again),
        cmocka_unit_test(transactions_of_one_frame_and_of_many_follow_each_other),
        cmocka_unit_test(any_write_that_fails_fails_the_transaction),
    };
    return cmocka_run_group_tests(tests, set_up, NULL);
}
