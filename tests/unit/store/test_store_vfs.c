/* test_store_vfs.c - every write that lacks space is reported as SQLITE_FULL, so that the merger waits instead of exiting.
 * The WAL index is not mapped, and other processes can still read the database. */
#include "store/rows/vfs.h"
#include "tests/support/unit.h"
#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static size_t failing_len;
static int failing_errno;

static ssize_t failing_pwrite(int fd, const void *from, size_t len, off_t at)
{
    if (len != failing_len)
        return pwrite(fd, from, len, at);
    errno = failing_errno;
    return -1;
}

static void commit_without_space(size_t len, int error)
{
    static const char insert[] = "BEGIN; INSERT INTO t VALUES (zeroblob(3000000)); COMMIT";
    char path[] = "/tmp/holdfast-vfs-XXXXXX";
    sqlite3 *db;
    sqlite3_vfs *system = sqlite3_vfs_find(NULL);
    system->xSetSystemCall(system, "pwrite", (sqlite3_syscall_ptr)failing_pwrite);
    system->xSetSystemCall(system, "pwrite64", (sqlite3_syscall_ptr)failing_pwrite);
    close(mkstemp(path));
    assert_int_equal(sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, vfs_name()), SQLITE_OK);
    assert_int_equal(
        sqlite3_exec(db,
                     "PRAGMA page_size = 512; PRAGMA cache_size = 10000; PRAGMA journal_mode = WAL; CREATE TABLE t (v)",
                     NULL, NULL, NULL),
        SQLITE_OK);
    failing_len = len;
    failing_errno = error;
    int rc = sqlite3_exec(db, insert, NULL, NULL, NULL);
    failing_len = 0;
    assert_int_equal(sqlite3_exec(db, insert, NULL, NULL, NULL), SQLITE_OK);
    sqlite3_close(db);
    unlink(path);
    assert_int_equal(rc, SQLITE_FULL);
}

TEST(the_disk_is_full)
{
    commit_without_space(512, ENOSPC);
}

TEST(the_quota_of_the_file_system_is_reached)
{
    commit_without_space(512, EDQUOT);
}

/* `other` uses the default VFS, and its locks conflict with ours as those of another process do. */
struct pair {
    char path[32];
    sqlite3 *own, *other;
};

static void run(sqlite3 *db, const char *sql)
{
    assert_int_equal(sqlite3_exec(db, sql, NULL, NULL, NULL), SQLITE_OK);
}

static int number(sqlite3 *db, const char *sql)
{
    sqlite3_stmt *statement;
    assert_int_equal(sqlite3_prepare_v2(db, sql, -1, &statement, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_step(statement), SQLITE_ROW);
    int n = sqlite3_column_int(statement, 0);
    sqlite3_finalize(statement);
    return n;
}

static void open_own(struct pair *p)
{
    strcpy(p->path, "/tmp/holdfast-vfs-XXXXXX");
    close(mkstemp(p->path));
    assert_int_equal(sqlite3_open_v2(p->path, &p->own, SQLITE_OPEN_READWRITE, vfs_name()), SQLITE_OK);
    sqlite3_db_config(p->own, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    run(p->own, "PRAGMA page_size = 512; PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0;"
                "CREATE TABLE t (v); INSERT INTO t VALUES (1)");
    assert_int_equal(sqlite3_open(p->path, &p->other), SQLITE_OK);
}

/* The last connection checkpoints and deletes the WAL. Returns the rows that remain. */
static int close_pair(struct pair *p)
{
    sqlite3_close(p->own);
    sqlite3_close(p->other);
    assert_int_equal(sqlite3_open(p->path, &p->other), SQLITE_OK);
    int n = number(p->other, "SELECT count(*) FROM t");
    sqlite3_close(p->other);
    unlink(p->path);
    return n;
}

TEST(no_file_is_mapped)
{
    struct pair p;
    char line[512];
    open_own(&p);
    FILE *maps = fopen("/proc/self/maps", "r");
    while (fgets(line, sizeof line, maps) != NULL)
        assert_null(strstr(line, p.path));
    fclose(maps);
    assert_int_equal(close_pair(&p), 1);
}

TEST(another_process_reads_each_commit_but_cannot_write)
{
    struct pair p;
    open_own(&p);
    for (int n = 1; n < 5; n++) {
        assert_int_equal(number(p.other, "SELECT count(*) FROM t"), n);
        assert_int_equal(number(p.own, n % 2 == 0 ? "PRAGMA wal_checkpoint(TRUNCATE)" : "PRAGMA wal_checkpoint"), 0);
        run(p.own, "INSERT INTO t VALUES (zeroblob(3000000))");
    }
    assert_int_equal(sqlite3_exec(p.other, "DELETE FROM t", NULL, NULL, NULL), SQLITE_BUSY);
    assert_int_equal(close_pair(&p), 5);
}

TEST(a_reader_keeps_its_view_and_loses_no_commit_when_it_closes_last)
{
    struct pair p;
    open_own(&p);
    run(p.other, "BEGIN; SELECT * FROM sqlite_schema");
    for (int i = 0; i < 2; i++) {
        run(p.own, "UPDATE t SET v = 2; INSERT INTO t VALUES (zeroblob(3000000))");
        assert_int_equal(number(p.own, "PRAGMA wal_checkpoint(TRUNCATE)"), 1); /* Busy. */
    }
    assert_int_equal(number(p.other, "SELECT sum(v) FROM t"), 1);
    assert_int_equal(close_pair(&p), 3);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
