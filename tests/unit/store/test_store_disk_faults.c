/* test_store_disk_faults.c - the nth sync or read of the store fails, for every n. The system calls are replaced here,
 * so SQLite's own VFS sees the real errno. A failed sync drops the file's dirty pages, as Linux does: reads still return
 * them, and only writing them again makes them durable. */
#include "tests/support/store_fixture.h"
#include "store/files/copy.h"
#include "store/files/scrub.h"
#include "tests/support/unit.h"
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdcountof.h>
#include <sys/syscall.h>

#define SEED 11
#define ENTRIES 24
#define PAGE_BYTES 4096
#define PAGES_MAX 8192
#define BULK_KEYS 3
#define BULK_BYTES (500 << 10) /* Deleting all of these values frees enough pages to be reclaimed. */

static struct {
    _Atomic long syncs_left, reads_left; /* The call that counts down to 0 fails. */
    _Atomic unsigned reported;
    int error;
    struct page {
        ino_t file;
        off_t number;
        bool dropped; /* Otherwise dirty. */
    } pages[PAGES_MAX];
    size_t n_pages;
} disk;

/* ---- The disk ---- */

static ino_t file_of(int fd)
{
    struct stat st;
    return fstat(fd, &st) == 0 ? st.st_ino : 0;
}

static void mark_dirty(ino_t file, off_t number)
{
    size_t i = 0;
    while (i < disk.n_pages && (disk.pages[i].file != file || disk.pages[i].number != number))
        i++;
    assert_true(i < PAGES_MAX);
    disk.n_pages += i == disk.n_pages;
    disk.pages[i] = (struct page){file, number, false};
}

static ssize_t write_pages(int fd, const void *from, size_t len, off_t at)
{
    ino_t file = file_of(fd);
    for (off_t number = at / PAGE_BYTES; number * PAGE_BYTES < at + (off_t)len; number++)
        mark_dirty(file, number);
    return syscall(SYS_pwrite64, fd, from, len, at);
}

static int sync_pages(int fd)
{
    bool fails = disk.syncs_left > 0 && --disk.syncs_left == 0;
    ino_t file = file_of(fd);
    for (size_t i = disk.n_pages; i-- > 0;) {
        struct page *p = &disk.pages[i];
        if (p->file == file && fails)
            p->dropped = true;
        else if (p->file == file && !p->dropped)
            *p = disk.pages[--disk.n_pages];
    }
    if (fails)
        errno = disk.error;
    return fails ? -1 : 0;
}

static ssize_t read_pages(int fd, void *to, size_t len, off_t at)
{
    if (disk.reads_left == 0 || --disk.reads_left > 0)
        return syscall(SYS_pread64, fd, to, len, at);
    errno = disk.error;
    return -1;
}

ssize_t pwrite(int fd, const void *from, size_t len, off_t at)
{
    return write_pages(fd, from, len, at);
}

ssize_t pwrite64(int fd, const void *from, size_t len, off64_t at)
{
    return write_pages(fd, from, len, at);
}

ssize_t pread(int fd, void *to, size_t len, off_t at)
{
    return read_pages(fd, to, len, at);
}

ssize_t pread64(int fd, void *to, size_t len, off64_t at)
{
    return read_pages(fd, to, len, at);
}

int fsync(int fd)
{
    return sync_pages(fd);
}

int fdatasync(int fd)
{
    return sync_pages(fd);
}

int sync_file_range(int fd, off64_t at, off64_t len, unsigned flags)
{
    (void)at, (void)len, (void)flags;
    return sync_pages(fd);
}

static void on_failure(void *ctx, const char *why)
{
    (void)ctx;
    assert_non_null(strstr(why, strerror(disk.error)));
    disk.reported++;
}

static size_t dropped_pages(const char *dir, const char *name)
{
    char path[FIXTURE_PATH];
    struct stat st;
    size_t n = 0;
    fixture_path(path, dir, name);
    bool exists = stat(path, &st) == 0;
    for (const struct page *p = disk.pages; exists && p < disk.pages + disk.n_pages; p++)
        n += p->dropped && p->file == st.st_ino && p->number * PAGE_BYTES < st.st_size;
    return n;
}

/* ---- The store ---- */

static int apply_bulk(struct store *s, enum command_op op)
{
    static const uint8_t value[BULK_BYTES];
    struct buf b = {0};
    struct outcome_buf out = {0};
    enum store_applied applied;
    uint64_t index = store_applied(s) + 1;
    batch_begin(&b, 1, 1, index);
    for (size_t i = 0; i < BULK_KEYS; i++) {
        const struct bytes args[2] = {bytes_at(&"abc"[i], 1), {value, sizeof value}};
        command_add(&b, op, 0, NULL, 0, args, op == OP_SET ? 2 : 1);
    }
    batch_set_count(b.base, BULK_KEYS);
    int rc = store_apply(s, index, 1, b.base, b.len, &out, &applied);
    buf_release(&b);
    outcome_buf_release(&out);
    return rc == 0 ? store_flush_now(s) : rc;
}

/* With threads, opening does not checkpoint. */
static struct store *open_as_daemon(const char *dir)
{
    struct store_options o = fixture_options(dir);
    o.flush_interval_ms = 3600000;
    return fixture_open(&o);
}

/* Covers runs, commits, checkpoints and the reclaiming of space. False: there are fewer than n syncs. */
static bool fail_nth_sync(const char *dir, long n)
{
    struct store_options o = fixture_options(dir);
    fixture_empty_dir(dir);
    disk.n_pages = disk.reported = 0;
    struct store *s = fixture_open(&o);
    disk.syncs_left = n;
    int rc = apply_bulk(s, OP_SET);
    if (rc == 0)
        rc = apply_bulk(s, OP_DEL);
    bool failed = disk.syncs_left == 0;
    disk.syncs_left = 0;
    assert_int_equal(rc, failed ? STORE_EIO : 0);
    assert_int_equal(disk.reported, failed);
    uint64_t durable = store_durable(s);
    store_abandon(s);

    s = open_as_daemon(dir);
    assert_true(store_applied(s) >= durable);
    assert_int_equal(dropped_pages(dir, STORE_FILE "-wal"), 0);
    store_close(s);
    assert_int_equal(dropped_pages(dir, STORE_FILE), 0);
    return failed;
}

TEST(any_failed_sync_stops_the_store_and_a_restart_writes_the_pages_again)
{
    static const int errors[] = {ENOSPC, EIO};
    for (size_t i = 0; i < countof(errors); i++) {
        long n = 1;
        disk.error = errors[i];
        while (fail_nth_sync(*state, n))
            n++;
        assert_true(n > 20);
    }
}

/* Leaves a state file, a WAL with commits, and one run. */
static void crash_with_a_run(const char *dir, uint64_t *ret_hash)
{
    char other[FIXTURE_PATH], from[FIXTURE_PATH], to[FIXTURE_PATH], name[32];
    struct store_options o = fixture_options(dir);
    struct store *s = fixture_open(&o);
    entries_apply(s, SEED, ENTRIES / 3);
    store_close(s);
    s = fixture_open(&o);
    entries_apply(s, SEED, ENTRIES / 2);
    assert_int_equal(store_flush_now(s), 0);
    entries_apply(s, SEED, ENTRIES);
    *ret_hash = store_hash(s);
    disk.syncs_left = 0;
    fixture_dir(other);
    fixture_copy_dir(dir, other);
    snprintf(name, sizeof name, "run-%016x", ENTRIES / 2);
    fixture_path(from, dir, name);
    disk.error = EIO;
    disk.syncs_left = 3; /* The run's two syncs succeed; the merge fails and leaves the run. */
    assert_int_equal(store_flush_now(s), STORE_EIO);
    store_abandon(s);
    fixture_path(to, other, name);
    assert_int_equal(rename(from, to), 0);
    fixture_copy_dir(other, dir);
    fixture_remove_dir(other);
    disk.n_pages = 0;
}

/* The daemon exits inside the failed sync, so the run stays, and looks intact. */
TEST(a_restart_writes_the_last_run_again)
{
    char path[FIXTURE_PATH], name[32];
    struct stat st;
    uint64_t hash;
    crash_with_a_run(*state, &hash);
    snprintf(name, sizeof name, "run-%016x", ENTRIES / 2);
    fixture_path(path, *state, name);
    assert_int_equal(stat(path, &st), 0);
    disk.pages[disk.n_pages++] = (struct page){st.st_ino, 0, true};
    struct store *s = open_as_daemon(*state);
    assert_int_equal(store_applied(s), ENTRIES);
    assert_int_equal(dropped_pages(*state, name), 0);
    store_abandon(s);
}

/* ---- Reads ---- */

static int open_and_merge(const char *dir, char error[256])
{
    struct store_options o = fixture_options(dir);
    struct store *s = NULL;
    int rc = store_open(&o, error, &s);
    if (rc == 0) {
        assert_int_equal(store_applied(s), ENTRIES);
        rc = store_flush_now(s);
        snprintf(error, 256, "%s", store_error(s));
    }
    store_abandon(s);
    return rc;
}

static int scrub(const char *dir, char error[256])
{
    struct scrub *s;
    struct scrub_report report;
    assert_int_equal(scrub_start(dir, fixture_cluster, false, &s), 0);
    for (scrub_report(s, &report); report.state == SCRUB_RUNNING; scrub_report(s, &report))
        sched_yield();
    scrub_end(s);
    memcpy(error, report.error, 256);
    return report.rc;
}

static int make_snapshot(const char *dir, char error[256])
{
    char path[FIXTURE_PATH];
    struct snapshot_info info;
    fixture_path(path, dir, "snapshot.db");
    return snapshot_make(dir, path, NULL, error, &info);
}

static int verify(const char *dir, char error[256])
{
    char path[FIXTURE_PATH];
    struct copy_info info;
    fixture_path(path, dir, STORE_FILE);
    return copy_look(path, true, error, &info);
}

static void sweep_reads(const char *original, uint64_t hash, int (*scenario)(const char *dir, char error[256]))
{
    char dir[FIXTURE_PATH], error[256];
    long n = 0;
    fixture_dir(dir);
    for (bool failed = true; failed;) {
        fixture_copy_dir(original, dir);
        disk.n_pages = disk.reported = 0;
        disk.reads_left = ++n;
        int rc = scenario(dir, error);
        failed = disk.reads_left == 0;
        disk.reads_left = 0;
        if (rc != (failed ? STORE_EIO : 0) || disk.reported != failed || (failed && strstr(error, "corrupt") != NULL))
            fail_msg("read %ld: result %d, %u reports: %s", n, rc, disk.reported, error);
        struct store *s = open_as_daemon(dir);
        assert_true(store_applied(s) == ENTRIES && store_hash(s) == hash);
        store_abandon(s);
    }
    fixture_remove_dir(dir);
    assert_true(n > 10);
}

TEST(any_failed_read_is_an_io_error_and_costs_no_file)
{
    uint64_t hash;
    crash_with_a_run(*state, &hash);
    sweep_reads(*state, hash, open_and_merge);
    sweep_reads(*state, hash, scrub);
    sweep_reads(*state, hash, make_snapshot);
    sweep_reads(*state, hash, verify);
}

static int set_up(void **state)
{
    static char dir[FIXTURE_PATH];
    fixture_dir(dir);
    *state = dir;
    disk.n_pages = 0;
    disk.syncs_left = disk.reads_left = 0;
    return 0;
}

static int tear_down(void **state)
{
    fixture_remove_dir(*state);
    return 0;
}

int main(void)
{
    disk_on_failure(on_failure, NULL);
    return unit_run(set_up, tear_down);
}
