/* test_store_run.c - runs bridge the way from the state file to the log, as far as they are whole. */
#include "tests/support/store_fixture.h"
#include "store/rows/run.h"
#include "tests/support/unit.h"

#define RUNS 12
#define KEYS_A_RUN 10

struct fixture {
    char dir[FIXTURE_PATH];
    struct store_options options;
    struct buf batch;
    struct outcome_buf out;
    uint64_t clock_ms;
    uint64_t *runs; /* Where they begin. */
    size_t n_runs;
};

static void set(struct fixture *f, struct store *s, unsigned key)
{
    enum store_applied applied;
    char name[16];
    snprintf(name, sizeof name, "%u", key);
    struct bytes args[2] = {text(name), text("a value")};
    int64_t nums[2] = {1000000000, 0};
    f->batch.len = f->out.len = 0;
    batch_begin(&f->batch, 1, 1, store_applied(s) + 1);
    command_add(&f->batch, OP_SET, CMD_EXPIRE, nums, 2, args, 2);
    batch_set_count(f->batch.base, 1);
    batch_stamp(f->batch.base, f->clock_ms);
    assert_int_equal(store_apply(s, store_applied(s) + 1, 3, f->batch.base, f->batch.len, &f->out, &applied), 0);
    assert_int_equal(applied, STORE_APPLIED);
}

/* A store that is not told to write its file, but looks ahead for what is due: each look is a run. */
static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    fixture_dir(f->dir);
    f->options = fixture_options(f->dir);
    struct store *s = fixture_open(&f->options);
    for (unsigned i = 0; i < RUNS * KEYS_A_RUN; i++) {
        set(f, s, i);
        if (i % KEYS_A_RUN != KEYS_A_RUN - 1)
            continue;
        f->clock_ms += 100000;
        set(f, s, i);
        assert_int_equal(store_poll(s, i), 0);
    }
    store_abandon(s);
    assert_int_equal(run_list(f->dir, &f->runs, &f->n_runs), 0);
    assert_int_equal(f->n_runs, RUNS);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    buf_release(&f->batch);
    outcome_buf_release(&f->out);
    free(f->runs);
    fixture_remove_dir(f->dir);
    free(f);
    return 0;
}

static void path_of(const struct fixture *f, size_t run, char path[FIXTURE_PATH])
{
    char name[32];
    snprintf(name, sizeof name, "run-%016llx", (unsigned long long)f->runs[run]);
    fixture_path(path, f->dir, name);
}

static void assert_state_after(const struct fixture *f, size_t runs)
{
    struct store *s = fixture_open(&f->options);
    uint64_t applied = runs < f->n_runs ? f->runs[runs] : RUNS * (KEYS_A_RUN + 1), start, seq;
    assert_int_equal(store_applied(s), applied);
    assert_int_equal(store_keys(s), runs * KEYS_A_RUN);
    assert_int_equal(store_keys_with_ttl(s), runs * KEYS_A_RUN);
    store_origin(s, 1, &start, &seq);
    assert_int_equal(seq, applied);
    assert_int_equal(store_flush_now(s), 0);
    store_abandon(s);
    assert_int_equal(assert_file_whole(f->dir), applied);
    uint64_t *left;
    size_t n;
    assert_int_equal(run_list(f->dir, &left, &n), 0);
    assert_int_equal(n, 0); /* Neither those that the file has now, nor those that did not count. */
    free(left);
}

TEST(whole_runs_all_count)
{
    const struct fixture *f = *state;
    assert_state_after(f, RUNS);
}

TEST(a_missing_run_ends_the_chain)
{
    const struct fixture *f = *state;
    char path[FIXTURE_PATH];
    path_of(f, 7, path);
    assert_int_equal(unlink(path), 0);
    assert_state_after(f, 7);
}

TEST(a_run_that_is_cut_short_ends_the_chain)
{
    const struct fixture *f = *state;
    char path[FIXTURE_PATH];
    path_of(f, 4, path);
    struct content c = content_read(path);
    content_write(path, c.base, c.len - 1);
    free(c.base);
    assert_state_after(f, 4);
}

TEST(no_bit_of_a_run_may_be_wrong)
{
    const struct fixture *f = *state;
    char path[FIXTURE_PATH];
    struct run r;
    path_of(f, 0, path);
    struct content c = content_read(path);
    for (size_t i = 0; i < c.len; i++) {
        c.base[i] ^= (uint8_t)(1u << i % 8);
        content_write(path, c.base, c.len);
        assert_int_not_equal(run_read(f->dir, f->runs[0], &r), 0);
        c.base[i] ^= (uint8_t)(1u << i % 8);
    }
    content_write(path, c.base, c.len);
    free(c.base);
    assert_int_equal(run_read(f->dir, f->runs[0], &r), 0);
    run_release(&r);
}

/* They go on from a file that is no longer there. */
TEST(runs_go_with_a_damaged_state)
{
    const struct fixture *f = *state;
    char error[256], name[STORE_QUARANTINE_NAME_MAX];
    assert_int_equal(store_quarantine(f->dir, 1, error, name), 0);
    struct store *s = fixture_open(&f->options);
    assert_int_equal(store_applied(s), 0);
    store_close(s);
}

int main(void)
{
    return unit_run(setup, teardown);
}
