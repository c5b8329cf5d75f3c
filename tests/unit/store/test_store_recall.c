/* test_store_recall.c - a store that is opened again and again, its rows in runs that the state file lacks, answers all
 * that one does which was never closed. HOLDFAST_SEED=n begins with that seed. */
#include "tests/support/store_fixture.h"
#include "tests/support/unit.h"
#include "tests/support/store_read.h"

#define SEEDS 8
#define ENTRIES 400
#define JUMP_MS 100000 /* Beyond what a store has looked ahead for: its next look is a run. */
#define RUNS_MAX 60    /* There is room for a few more. */

struct pair {
    struct store_options options, other_options;
    struct store *store, *other; /* The latter is never closed. */
    char dir[FIXTURE_PATH], other_dir[FIXTURE_PATH];
    struct buf batch;
    struct outcome_buf out, other_out;
    uint64_t clock_ms;
    unsigned runs; /* Since the file had all. */
    struct chance chance;
};

static void assert_alike(const struct pair *p)
{
    assert_int_equal(p->out.len, p->other_out.len);
    assert_memory_equal(p->out.base, p->other_out.base, p->out.len);
    assert_int_equal(store_keys(p->store), store_keys(p->other));
    assert_true(store_hash(p->store) == store_hash(p->other));
}

/* The batch that has been made. */
static void apply(struct pair *p)
{
    enum store_applied applied, other_applied;
    uint64_t index = store_applied(p->store) + 1;
    batch_stamp(p->batch.base, p->clock_ms += 20);
    p->out.len = p->other_out.len = 0;
    assert_int_equal(store_apply(p->store, index, 1, p->batch.base, p->batch.len, &p->out, &applied), 0);
    assert_int_equal(store_apply(p->other, index, 1, p->batch.base, p->batch.len, &p->other_out, &other_applied), 0);
    assert_int_equal(applied, other_applied);
    assert_alike(p);
}

static void scan(struct pair *p)
{
    const struct bytes all = {0};
    int64_t nums[3] = {(int64_t)(chance_next(&p->chance) >> 1), 1 + (int64_t)chance_below(&p->chance, 30), -1};
    size_t used;
    if (chance_below(&p->chance, 4) == 0)
        nums[0] = 0;
    p->batch.len = p->out.len = p->other_out.len = 0;
    command_add(&p->batch, OP_SCAN, 0, nums, 3, &all, 1);
    assert_int_equal(store_read(p->store, p->batch.base, p->batch.len, p->clock_ms, &p->out, &used), 0);
    assert_int_equal(store_read(p->other, p->batch.base, p->batch.len, p->clock_ms, &p->other_out, &used), 0);
    assert_alike(p);
}

static void open_again(struct pair *p)
{
    uint64_t applied = store_applied(p->store), flushed;
    store_abandon(p->store);
    p->store = fixture_open(&p->options);
    flushed = store_applied(p->store);
    assert_int_equal(flushed, applied);
    assert_true(store_unsaved_bytes(p->store) > 0);
}

static void write_file(struct pair *p)
{
    assert_int_equal(store_flush_now(p->store), 0);
    assert_int_equal(store_unsaved_bytes(p->store), 0);
    p->runs = 0;
}

/* A store that looks ahead for what is due writes a run; with a key that expires there may be something. */
static void write_run(struct pair *p)
{
    if (++p->runs > RUNS_MAX)
        write_file(p);
    const struct bytes args[2] = {text("expires"), text("late")};
    const int64_t nums[2] = {1000000000, 0};
    p->clock_ms += JUMP_MS;
    p->batch.len = 0;
    batch_begin(&p->batch, 1, 1, store_applied(p->store) + 1);
    command_add(&p->batch, OP_SET, CMD_EXPIRE, nums, 2, args, 2);
    batch_set_count(p->batch.base, 1);
    apply(p);
    assert_int_equal(store_poll(p->store, 0), 0);
}

static void step(struct pair *p, uint64_t seed)
{
    uint64_t what = chance_below(&p->chance, 40);
    if (what < 25) {
        entry_make(&p->batch, seed, store_applied(p->store) + 1);
        apply(p);
    } else if (what < 33) {
        scan(p);
    } else if (what < 35) {
        write_run(p);
    } else if (what == 35) {
        write_file(p);
    } else if (what < 38) {
        for (int i = 0; i < 10; i++) /* Rows are read ahead. */
            assert_int_equal(store_poll(p->store, 0), 0);
    } else {
        write_run(p);
        open_again(p);
    }
}

static void live(uint64_t seed)
{
    struct pair p = {.chance = {seed}, .clock_ms = 1000};
    fixture_dir(p.dir);
    fixture_dir(p.other_dir);
    p.options = fixture_options(p.dir);
    p.options.reads_ahead = true;
    p.other_options = fixture_options(p.other_dir);
    p.other_options.cache_bytes = 64 << 20;
    p.store = fixture_open(&p.options);
    p.other = fixture_open(&p.other_options);
    for (int i = 0; i < ENTRIES; i++)
        step(&p, seed);
    assert_int_equal(store_flush_now(p.store), 0);
    assert_int_equal(assert_file_whole(p.dir), store_applied(p.store));
    store_abandon(p.store);
    store_abandon(p.other);
    fixture_remove_dir(p.dir);
    fixture_remove_dir(p.other_dir);
    buf_release(&p.batch);
    outcome_buf_release(&p.out);
    outcome_buf_release(&p.other_out);
}

TEST(who_is_opened_again_answers_alike)
{
    uint64_t seed = fixture_seed();
    for (uint64_t i = 0; i < SEEDS; i++)
        live(seed + i);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
