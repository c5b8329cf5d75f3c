/* test_store_freshness.c - how old the state file gets under a steady load, on a simulated clock. */
#include "tests/support/store_fixture.h"
#include "store/store_internal.h"
#include "tests/support/unit.h"
#include "tests/support/store_read.h"
#include <semaphore.h>

#define STEP_MS 100
#define FRESH_MS 3500
#define LIGHT 1 /* Keys in each step. */
#define HEAVY 500

struct fixture {
    char dir[FIXTURE_PATH];
    struct store *store;
    uint64_t now_ms;
    sem_t notified;
};

static void notify(void *ctx)
{
    sem_post(ctx);
}

static void write_keys(struct store *s, uint32_t n)
{
    struct buf b = {0};
    struct outcome_buf out = {0};
    enum store_applied applied;
    uint64_t index = store_applied(s) + 1;
    batch_begin(&b, 1, 1, index);
    for (uint32_t i = 0; i < n; i++) {
        char key[48];
        snprintf(key, sizeof key, "%" PRIu64 ":%u", index, i);
        const struct bytes args[2] = {text(key), text("v")};
        command_add(&b, OP_SET, 0, NULL, 0, args, 2);
    }
    batch_set_count(b.base, n);
    assert_int_equal(store_apply(s, index, 1, b.base, b.len, &out, &applied), 0);
    buf_release(&b);
    outcome_buf_release(&out);
}

/* One entry in each step. Returns the age of the state file afterwards. */
static uint64_t step(struct fixture *f, uint32_t keys)
{
    struct store *s = f->store;
    write_keys(s, keys);
    f->now_ms += STEP_MS;
    assert_int_equal(store_poll(s, f->now_ms), 0);
    while (s->flushing || (s->merging && s->load_is_light)) {
        sem_wait(&f->notified); /* Polling in a loop would cut the rests of a merge short. */
        assert_int_equal(store_poll(s, f->now_ms), 0);
    }
    return (s->applied - s->merged) * STEP_MS;
}

static uint64_t run(struct fixture *f, uint32_t keys, uint64_t ms)
{
    uint64_t age_ms = 0;
    for (uint64_t i = 0; i < ms / STEP_MS; i++)
        age_ms = step(f, keys);
    return age_ms;
}

TEST(light_load_keeps_the_file_fresh)
{
    for (int i = 0; i < 100; i++)
        assert_true(step(*state, LIGHT) <= FRESH_MS);
}

TEST(heavy_load_is_merged_in_bulk_until_it_ends)
{
    assert_int_equal(run(*state, HEAVY, 6000), 6000);
    assert_true(run(*state, LIGHT, FRESH_MS) <= FRESH_MS);
}

TEST(writes_and_reads_make_the_store_busy)
{
    struct fixture *f = *state;
    struct buf read = {0};
    struct outcome_buf out = {0};
    const struct bytes key = text("k");
    size_t used;
    run(f, HEAVY, 1000);
    assert_true(store_is_busy(f->store));
    run(f, LIGHT, 1000);
    assert_false(store_is_busy(f->store));
    command_add(&read, OP_GET, 0, NULL, 0, &key, 1);
    for (int i = 0; i < 5000; i++)
        assert_int_equal(store_read(f->store, read.base, read.len, 0, &out, &used), 0);
    assert_int_equal(store_poll(f->store, f->now_ms + 1000), 0);
    assert_true(store_is_busy(f->store));
    buf_release(&read);
    outcome_buf_release(&out);
}

static int set_up(void **state)
{
    static struct fixture f;
    f = (struct fixture){.now_ms = 1000000};
    fixture_dir(f.dir);
    struct store_options o = fixture_options(f.dir);
    o.flush_interval_ms = 300000;
    o.cache_bytes = 1 << 30;
    o.notify = notify;
    o.notify_ctx = &f.notified;
    sem_init(&f.notified, 0, 0);
    f.store = fixture_open(&o);
    *state = &f;
    return store_poll(f.store, f.now_ms);
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    store_abandon(f->store);
    sem_destroy(&f->notified);
    fixture_remove_dir(f->dir);
    return 0;
}

int main(void)
{
    return unit_run(set_up, tear_down);
}
