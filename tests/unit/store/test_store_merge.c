/* test_store_merge.c - what a merge into the state file asks of the disk. SQLite's writes are counted through its
 * hook for system calls, and we stand in front of sync_file_range(). */
#include "tests/support/store_fixture.h"
#include "store/files/trickle.h"
#include "tests/support/size.h"
#include "tests/support/unit.h"
#include <errno.h>
#include <fcntl.h>
#include <sqlite3.h>

#ifdef __SANITIZE_ADDRESS__
#define ENTRIES FEW_ENTRIES
#else
#define ENTRIES 600 /* Their index by expiry is larger than the pages that any merge keeps. */
#endif
#define FEW_ENTRIES 20
#define KEYS_AN_ENTRY 1000
#define HOUR_MS 3600000

static _Atomic uint64_t written, pending, pending_most;
static _Atomic unsigned pieces, failing_piece; /* Those that trickle, from 1. */

int sync_file_range(int fd, off64_t at, off64_t len, unsigned flags)
{
    (void)fd, (void)at, (void)flags;
    pending = 0;
    errno = ENOSPC;
    return len == 0 && ++pieces == failing_piece ? -1 : 0;
}

static ssize_t counting_pwrite(int fd, const void *base, size_t len, off_t at)
{
    written += len;
    pending += len;
    if (pending > pending_most)
        pending_most = pending;
    return pwrite(fd, base, len, at);
}

static int count_writes(void)
{
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    return vfs->xSetSystemCall(vfs, "pwrite64", (sqlite3_syscall_ptr)counting_pwrite);
}

static void apply_expiring_keys(struct store *s, uint64_t index)
{
    struct chance c = {index};
    struct buf b = {0};
    struct outcome_buf out = {0};
    enum store_applied applied;
    batch_begin(&b, 1, 1, index);
    for (uint64_t i = 0; i < KEYS_AN_ENTRY; i++) {
        char key[32];
        snprintf(key, sizeof key, "%06" PRIu64, index * KEYS_AN_ENTRY + i);
        const int64_t nums[2] = {HOUR_MS + (int64_t)chance_below(&c, HOUR_MS), 1700000000000};
        const struct bytes args[2] = {text(key), text("v")};
        command_add(&b, OP_SET, CMD_EXPIRE, nums, 2, args, 2);
    }
    batch_set_count(b.base, KEYS_AN_ENTRY);
    batch_stamp(b.base, index);
    assert_int_equal(store_apply(s, index, 1, b.base, b.len, &out, &applied), 0);
    buf_release(&b);
    outcome_buf_release(&out);
}

static struct store *open_with(const char *dir, uint64_t entries)
{
    struct store_options o = fixture_options(dir);
    o.cache_bytes = 512 << 20;
    struct store *s = fixture_open(&o);
    while (store_applied(s) < entries)
        apply_expiring_keys(s, store_applied(s) + 1);
    written = pending = pending_most = pieces = failing_piece = 0;
    return s;
}

/* Once into the journal, once into the file. */
TEST(keys_that_expire_at_random_are_written_twice)
{
    if (test_skips_large_cases())
        skip();
    char dir[FIXTURE_PATH], path[FIXTURE_PATH];
    struct stat file;
    fixture_dir(dir);
    fixture_path(path, dir, STORE_FILE);
    struct store *s = open_with(dir, ENTRIES);
    assert_int_equal(store_flush_now(s), 0);
    store_close(s);
    assert_int_equal(stat(path, &file), 0);
    fixture_remove_dir(dir);
    assert_in_range(written, file.st_size, 3 * file.st_size);
}

TEST(little_waits_for_the_disk_at_a_time)
{
    char dir[FIXTURE_PATH];
    fixture_dir(dir);
    struct store *s = open_with(dir, FEW_ENTRIES);
    assert_int_equal(store_flush_now(s), 0);
    store_close(s);
    fixture_remove_dir(dir);
    assert_true(written > 6 * TRICKLE_BYTES);
    assert_in_range(pending_most, 1, 2 * TRICKLE_BYTES);
}

/* The sync behind it would succeed, and the log be cut. */
TEST(a_piece_that_fails_stops_the_store)
{
    if (test_skips_large_cases())
        skip();
    char dir[FIXTURE_PATH];
    unsigned n = 0;
    for (bool failed = true; failed;) {
        fixture_dir(dir);
        struct store *s = open_with(dir, FEW_ENTRIES);
        failing_piece = ++n;
        int rc = store_flush_now(s);
        failed = pieces >= n;
        assert_int_equal(rc, failed ? STORE_EIO : 0);
        assert_int_equal(store_durable(s), failed ? 0 : FEW_ENTRIES);
        store_close(s);
        store_close(open_with(dir, FEW_ENTRIES));
        assert_int_equal(assert_file_whole(dir), FEW_ENTRIES);
        fixture_remove_dir(dir);
    }
    assert_true(n > 6);
}

int main(void)
{
    return count_writes() != 0 ? 1 : unit_run(NULL, NULL);
}
