/* test_store_merge.c - what a merge into the state file costs, counted in pages that SQLite writes. */
#include "tests/support/store_fixture.h"
#include <sqlite3.h>

#ifdef __SANITIZE_ADDRESS__
#define ENTRIES 20
#else
#define ENTRIES 600 /* Their index by expiry is larger than the pages that any merge keeps. */
#endif
#define KEYS_AN_ENTRY 1000
#define HOUR_MS 3600000

static _Atomic uint64_t written;

static ssize_t counting_pwrite(int fd, const void *base, size_t len, off_t at)
{
    written += len;
    return pwrite(fd, base, len, at);
}

static int count_writes(void **state)
{
    (void)state;
    sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
    return vfs->xSetSystemCall(vfs, "pwrite64", (sqlite3_syscall_ptr)counting_pwrite);
}

static void apply_expiring_keys(struct store *s, uint64_t index)
{
    struct chance c = {index};
    struct command_buf b = {0};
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
    command_buf_release(&b);
    outcome_buf_release(&out);
}

/* Once into the journal, once into the file. */
static void keys_that_expire_at_random_are_written_twice(void **state)
{
    (void)state;
    char dir[FIXTURE_PATH], path[FIXTURE_PATH];
    struct stat file;
    fixture_dir(dir);
    fixture_path(path, dir, STORE_FILE);
    struct store_options o = fixture_options(dir);
    o.cache_bytes = 512 << 20;
    struct store *s = fixture_open(&o);
    for (uint64_t i = 1; i <= ENTRIES; i++)
        apply_expiring_keys(s, i);
    assert_int_equal(store_flush_now(s), 0);
    assert_int_equal(store_keys_with_ttl(s), ENTRIES * KEYS_AN_ENTRY);
    store_close(s);
    assert_int_equal(stat(path, &file), 0);
    fixture_remove_dir(dir);
    assert_in_range(written, file.st_size, 3 * file.st_size);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(keys_that_expire_at_random_are_written_twice)};
    return cmocka_run_group_tests(tests, count_writes, NULL);
}
