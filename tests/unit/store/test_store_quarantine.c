/* test_store_quarantine.c - which quarantined files are kept, found and used again. */
#include "tests/support/store_fixture.h"
#include "tests/support/unit.h"

#define SEED 5

static char error[256], name[STORE_QUARANTINE_NAME_MAX];

/* Leaves a WAL, as a crash does. */
static void make_state(const char *dir, uint64_t entries)
{
    struct store_options o = fixture_options(dir);
    struct store *s = fixture_open(&o);
    entries_apply(s, SEED, entries);
    assert_int_equal(store_flush_now(s), 0);
    store_abandon(s);
}

static void quarantine_state(const char *dir, uint64_t entries)
{
    make_state(dir, entries);
    assert_int_equal(store_quarantine(dir, 0, error, name), 0);
}

static void quarantine_garbage(const char *dir)
{
    char path[FIXTURE_PATH];
    fixture_path(path, dir, STORE_FILE);
    content_write(path, "not a database", 14);
    assert_int_equal(store_quarantine(dir, 0, error, name), 0);
}

static int find(const char *dir, uint64_t min_applied, const char *excluded)
{
    return store_find_quarantined(&(struct quarantine_search){dir, fixture_cluster, min_applied, excluded, 0}, error,
                                  name);
}

static void assert_comes_back(const char *dir, uint64_t entries)
{
    struct store_options o = fixture_options(dir);
    assert_int_equal(find(dir, 1, ""), 0);
    assert_int_equal(store_unquarantine(dir, name, error), 0);
    struct store *s = fixture_open(&o);
    assert_int_equal(store_applied(s), entries);
    store_close(s);
    assert_int_equal(assert_file_whole(dir), entries);
}

TEST(the_furthest_intact_file_comes_back)
{
    quarantine_state(*state, 10);
    quarantine_state(*state, 30);
    quarantine_garbage(*state);
    make_state(*state, 0);
    assert_int_equal(find(*state, 31, ""), STORE_EMISSING);
    assert_comes_back(*state, 30);
}

TEST(worse_files_never_push_out_the_best)
{
    char path[FIXTURE_PATH];
    for (int i = 0; i < 3; i++)
        quarantine_garbage(*state);
    quarantine_state(*state, 30);
    assert_string_equal(name, STORE_FILE ".damaged-last");
    quarantine_state(*state, 0);
    quarantine_state(*state, 10);
    quarantine_state(*state, 5);
    quarantine_garbage(*state);
    fixture_path(path, *state, STORE_FILE ".damaged-last-wal");
    assert_int_equal(access(path, F_OK), -1); /* It belonged to the previous file. */
    assert_comes_back(*state, 30);
}

TEST(diverged_and_foreign_files_are_not_found)
{
    static const uint8_t other[STORE_CLUSTER_ID_BYTES] = "another-cluster";
    make_state(*state, 20);
    assert_int_equal(store_quarantine_diverged(*state, 20, error, name), 0);
    assert_int_equal(find(*state, 1, ""), STORE_EMISSING);
    quarantine_state(*state, 10);
    assert_int_equal(find(*state, 1, STORE_FILE ".damaged-0"), STORE_EMISSING);
    assert_int_equal(store_find_quarantined(&(struct quarantine_search){*state, other, 1, "", 0}, error, name),
                     STORE_EMISSING);
    assert_comes_back(*state, 10);
}

static int set_up(void **state)
{
    static char dir[FIXTURE_PATH];
    fixture_dir(dir);
    *state = dir;
    return 0;
}

static int tear_down(void **state)
{
    fixture_remove_dir(*state);
    return 0;
}

int main(void)
{
    return unit_run(set_up, tear_down);
}
