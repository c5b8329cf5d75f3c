/* test_store_wal_index.c - a store that starts on a long WAL: how much of it SQLite reads, and that the state is the
 * same as when it reads all. A reader with an old view keeps the WAL from being emptied. */
#include "tests/support/store_fixture.h"
#include "store/files/wal.h"
#include "store/rows/schema.h"

#define KEYS_AN_ENTRY 100
#define VALUE_BYTES 3000     /* A page each. */
#define LONG_ENTRIES 3       /* More than checkpoint_bytes. */
#define VERY_LONG_ENTRIES 85 /* More than two regions of the index. */
#define FIRST_RUN "run-0000000000000000"
#define WRITES_BETWEEN_STARTS 97

static char dir[FIXTURE_PATH], copy[FIXTURE_PATH];
static unsigned writes, frames_read;
static void (*after_write)(void);

static ssize_t seen_pwrite(int fd, const void *base, size_t len, off_t at)
{
    ssize_t n = pwrite(fd, base, len, at);
    if (after_write != NULL)
        after_write();
    return n;
}

/* Only to build the index does SQLite read a head and its page at once. Our own reads do not come by here. */
static ssize_t seen_pread(int fd, void *to, size_t len, off_t at)
{
    frames_read += len == WAL_FRAME_BYTES;
    return pread(fd, to, len, at);
}

static int set_up(void **state)
{
    (void)state;
    fixture_dir(dir);
    fixture_dir(copy);
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    return vfs->xSetSystemCall(vfs, "pwrite64", (sqlite3_syscall_ptr)seen_pwrite) |
           vfs->xSetSystemCall(vfs, "pread64", (sqlite3_syscall_ptr)seen_pread);
}

static int tear_down(void **state)
{
    (void)state;
    fixture_remove_dir(dir);
    fixture_remove_dir(copy);
    return 0;
}

/* ---- stores ---- */

static struct store *start(const char *folder)
{
    const struct store_options o = fixture_options(folder);
    frames_read = 0;
    return fixture_open(&o);
}

static void apply_entry(struct store *s)
{
    static uint8_t value[VALUE_BYTES];
    const uint64_t index = store_applied(s) + 1;
    struct command_buf b = {0};
    struct outcome_buf out = {0};
    enum store_applied applied;
    batch_begin(&b, 1, 1, index);
    memset(value, (int)index, sizeof value);
    for (unsigned i = 0; i < KEYS_AN_ENTRY; i++) {
        char key[48];
        snprintf(key, sizeof key, "%" PRIu64 "-%u", index, i);
        const struct bytes args[2] = {text(key), {value, sizeof value}};
        command_add(&b, OP_SET, 0, NULL, 0, args, 2);
    }
    batch_set_count(b.base, KEYS_AN_ENTRY);
    batch_stamp(b.base, index);
    assert_int_equal(store_apply(s, index, 1, b.base, b.len, &out, &applied), 0);
    command_buf_release(&b);
    outcome_buf_release(&out);
}

static void merge_entries(struct store *s, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        apply_entry(s);
    assert_int_equal(store_flush_now(s), 0);
}

static sqlite3 *open_state(const char *folder, enum schema_open how)
{
    char path[FIXTURE_PATH], error[SCHEMA_ERROR_BYTES];
    sqlite3 *db = NULL;
    fixture_path(path, folder, STORE_FILE);
    assert_int_equal(schema_open(path, how, NULL, error, &db), 0);
    return db;
}

static sqlite3 *hold_view(const char *folder)
{
    sqlite3 *db = open_state(folder, SCHEMA_READ);
    assert_int_equal(schema_run(db, "BEGIN; SELECT * FROM meta"), 0);
    return db;
}

/* What a process leaves that is killed with so many entries in the WAL only. */
static void leave_long_wal(unsigned entries)
{
    struct store *s = start(dir);
    sqlite3 *reader = hold_view(dir);
    merge_entries(s, entries);
    sqlite3_close(reader);
    store_abandon(s);
}

static void assert_starts_at(const char *folder, uint64_t applied, bool reads_wal)
{
    struct store *s = start(folder);
    assert_true(reads_wal ? frames_read > KEYS_AN_ENTRY : frames_read <= 1);
    assert_int_equal(store_applied(s), applied);
    assert_int_equal(assert_file_whole(folder), applied);
    store_abandon(s);
}

static struct content read_named(const char *folder, const char *name)
{
    char path[FIXTURE_PATH];
    fixture_path(path, folder, name);
    return content_read(path);
}

static void write_named(const char *folder, const char *name, struct content c)
{
    char path[FIXTURE_PATH];
    fixture_path(path, folder, name);
    content_write(path, c.base, c.len);
}

static bool has_index(const char *folder)
{
    char path[FIXTURE_PATH];
    fixture_path(path, folder, STORE_WAL_INDEX);
    return access(path, F_OK) == 0;
}

/* ---- it is used ---- */

static void a_start_reads_no_frame_and_goes_on(void **state)
{
    (void)state;
    leave_long_wal(VERY_LONG_ENTRIES);
    struct store *s = start(dir);
    assert_int_equal(frames_read, 0);
    merge_entries(s, 1);
    store_close(s);
    assert_false(has_index(dir));
    assert_starts_at(dir, VERY_LONG_ENTRIES + 1, false);
}

static unsigned starts, slow_starts;

static void start_now_and_then(void)
{
    if (++writes % WRITES_BETWEEN_STARTS != 0)
        return;
    after_write = NULL;
    fixture_copy_dir(dir, copy);
    uint64_t by_sqlite = assert_file_whole(copy);
    fixture_copy_dir(dir, copy);
    struct store *s = start(copy);
    starts++;
    slow_starts += frames_read > 1;
    assert_int_equal(assert_file_whole(copy), by_sqlite);
    assert_int_equal(store_keys(s), store_applied(s) * KEYS_AN_ENTRY);
    store_abandon(s);
    after_write = start_now_and_then;
}

/* Into an empty WAL, behind a long one, while that is copied, and over it. */
static void so_it_is_whenever_the_process_ends(void **state)
{
    (void)state;
    store_close(start(dir));
    struct store *s = start(dir);
    sqlite3 *reader = hold_view(dir);
    after_write = start_now_and_then;
    merge_entries(s, LONG_ENTRIES);
    merge_entries(s, LONG_ENTRIES);
    sqlite3_close(reader);
    merge_entries(s, LONG_ENTRIES);
    merge_entries(s, LONG_ENTRIES);
    after_write = NULL;
    store_close(s);
    assert_true(starts > 30);
    assert_in_range(slow_starts, 0, 2); /* Between a commit and its index. */
}

/* The second transaction is killed, and the third is shorter: a frame with the WAL's salts stands behind it. */
static void also_before_what_is_left_of_a_longer_transaction(void **state)
{
    (void)state;
    struct store *s = start(dir);
    sqlite3 *reader = hold_view(dir);
    merge_entries(s, LONG_ENTRIES);
    sqlite3 *writer = open_state(dir, SCHEMA_WRITE);
    assert_int_equal(
        schema_run(writer, "PRAGMA cache_size = 10; BEGIN; INSERT INTO meta VALUES ('', zeroblob(9000000))"), 0);
    sqlite3_close(writer);
    merge_entries(s, 1);
    sqlite3_close(reader);
    store_abandon(s);
    assert_starts_at(dir, LONG_ENTRIES + 1, false);
}

/* ---- it is not ---- */

/* The process ends with one more entry merged, and the index as it is now. */
static void leave_stale_index(struct store *s)
{
    assert_true(has_index(dir));
    struct content stale = read_named(dir, STORE_WAL_INDEX);
    merge_entries(s, 1);
    store_abandon(s);
    write_named(dir, STORE_WAL_INDEX, stale);
    free(stale.base);
}

static void not_when_the_wal_has_grown(void **state)
{
    (void)state;
    struct store *s = start(dir);
    sqlite3 *reader = hold_view(dir);
    merge_entries(s, LONG_ENTRIES);
    leave_stale_index(s);
    sqlite3_close(reader);
    assert_starts_at(dir, LONG_ENTRIES + 1, true);
}

/* Its last frame is still there. */
static void not_when_the_wal_has_begun_anew(void **state)
{
    (void)state;
    struct store *s = start(dir);
    merge_entries(s, 3 * LONG_ENTRIES);
    leave_stale_index(s);
    assert_starts_at(dir, 3 * LONG_ENTRIES + 1, true);
}

static void not_when_the_wal_is_cut_short(void **state)
{
    (void)state;
    leave_long_wal(LONG_ENTRIES);
    struct content wal = read_named(dir, STORE_FILE "-wal");
    wal.len--;
    write_named(dir, STORE_FILE "-wal", wal);
    free(wal.base);
    assert_starts_at(dir, 0, true);
}

static void not_when_it_is_damaged(void **state)
{
    (void)state;
    leave_long_wal(LONG_ENTRIES);
    struct content index = read_named(dir, STORE_WAL_INDEX);
    const size_t places[] = {0, 8, 16, 24, 56, 80, 96, 220, index.len - 1};
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        fixture_copy_dir(dir, copy);
        write_named(copy, STORE_WAL_INDEX, (struct content){index.base, places[i]});
        assert_starts_at(copy, LONG_ENTRIES, true);
        fixture_copy_dir(dir, copy);
        index.base[places[i]] ^= 1;
        write_named(copy, STORE_WAL_INDEX, index);
        index.base[places[i]] ^= 1;
        assert_starts_at(copy, LONG_ENTRIES, true);
    }
    free(index.base);
}

static void not_when_the_state_file_is_empty_or_gone(void **state)
{
    (void)state;
    char path[FIXTURE_PATH];
    leave_long_wal(LONG_ENTRIES);
    fixture_path(path, copy, STORE_FILE);
    for (int gone = 0; gone < 2; gone++) {
        fixture_copy_dir(dir, copy);
        assert_int_equal(gone ? unlink(path) : truncate(path, 0), 0);
        assert_starts_at(copy, 0, false);
    }
}

/* The reader's view stays as it was, and the copy is not left for a later start. */
static void not_when_a_reader_came_first(void **state)
{
    (void)state;
    leave_long_wal(LONG_ENTRIES);
    sqlite3 *reader = hold_view(dir);
    struct store *s = start(dir);
    assert_false(has_index(dir));
    merge_entries(s, LONG_ENTRIES);
    int64_t keys = 0;
    assert_int_equal(schema_number(reader, "SELECT count(*) FROM keys", &keys), 0);
    assert_int_equal(keys, LONG_ENTRIES * KEYS_AN_ENTRY);
    sqlite3_close(reader);
    store_close(s);
}

static void not_of_pages_of_another_size(void **state)
{
    (void)state;
    store_close(start(dir));
    sqlite3 *db = open_state(dir, SCHEMA_WRITE);
    assert_int_equal(schema_run(db, "PRAGMA journal_mode = DELETE; PRAGMA page_size = 8192; VACUUM"), 0);
    sqlite3_close(db);
    leave_long_wal(3 * LONG_ENTRIES);
    assert_false(has_index(dir));
}

/* ---- a frame is damaged ---- */

static struct content kept_run;

static void keep_run(void)
{
    kept_run = read_named(dir, FIRST_RUN);
    if (kept_run.base != NULL)
        after_write = NULL;
}

static void assert_has_all(const char *folder)
{
    struct store *s = start(folder);
    assert_int_equal(store_applied(s), LONG_ENTRIES);
    store_close(s);
    assert_int_equal(assert_file_whole(folder), LONG_ENTRIES);
}

/* As when the process is killed before the WAL's first page is in the file: the runs are still there. */
static struct content leave_wal_and_runs(void)
{
    store_close(start(dir));
    struct store *s = start(dir);
    sqlite3 *reader = hold_view(dir);
    after_write = keep_run;
    merge_entries(s, LONG_ENTRIES);
    sqlite3_close(reader);
    store_abandon(s);
    write_named(dir, FIRST_RUN, kept_run);
    free(kept_run.base);
    assert_true(has_index(dir));
    return read_named(dir, STORE_FILE "-wal");
}

static void copy_with_flipped_bit(struct content wal, size_t at)
{
    fixture_copy_dir(dir, copy);
    wal.base[at] ^= 1;
    write_named(copy, STORE_FILE "-wal", wal);
    wal.base[at] ^= 1;
}

/* With a thread it is found by the first merge, unless the start needs that page. */
static void a_damaged_frame_costs_one_more_start_at_most(void **state)
{
    (void)state;
    struct content wal = leave_wal_and_runs();
    struct store_options threaded = fixture_options(copy);
    threaded.flush_interval_ms = 60000;
    const size_t frames = wal.len / WAL_FRAME_BYTES, last = wal.len - WAL_FRAME_BYTES;
    const size_t first_page = WAL_HEADER_BYTES + WAL_HEAD_BYTES;
    const size_t places[] = {WAL_HEADER_BYTES + 3,
                             WAL_HEADER_BYTES + WAL_HEAD_SALTS_AT,
                             first_page,
                             first_page + 60,
                             first_page + frames / 2 * WAL_FRAME_BYTES + 2000,
                             last - 1,
                             wal.len - 1};
    unsigned stopped = 0;
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        copy_with_flipped_bit(wal, places[i]);
        struct store *s = fixture_open(&threaded);
        int rc = store_flush_now(s);
        assert_true(rc == 0 || store_is_damaged(s));
        stopped += rc != 0;
        store_close(s);
        assert_has_all(copy);
        copy_with_flipped_bit(wal, places[i]);
        assert_has_all(copy);
    }
    assert_in_range(stopped, 1, sizeof places / sizeof places[0] - 1);
    free(wal.base);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_start_reads_no_frame_and_goes_on, set_up, tear_down),
        cmocka_unit_test_setup_teardown(so_it_is_whenever_the_process_ends, set_up, tear_down),
        cmocka_unit_test_setup_teardown(also_before_what_is_left_of_a_longer_transaction, set_up, tear_down),
        cmocka_unit_test_setup_teardown(not_when_the_wal_has_grown, set_up, tear_down),
        cmocka_unit_test_setup_teardown(not_when_the_wal_has_begun_anew, set_up, tear_down),
        cmocka_unit_test_setup_teardown(not_when_the_wal_is_cut_short, set_up, tear_down),
        cmocka_unit_test_setup_teardown(not_when_it_is_damaged, set_up, tear_down),
        cmocka_unit_test_setup_teardown(not_when_the_state_file_is_empty_or_gone, set_up, tear_down),
        cmocka_unit_test_setup_teardown(not_when_a_reader_came_first, set_up, tear_down),
        cmocka_unit_test_setup_teardown(not_of_pages_of_another_size, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_damaged_frame_costs_one_more_start_at_most, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
