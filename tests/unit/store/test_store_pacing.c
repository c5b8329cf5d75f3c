/* test_store_pacing.c - how merges and scrubs use the pacer, which test_store_pacer.c tests on its own.
 *
 * The linker's --wrap replaces the threads and their clock. A flush or a merge therefore runs inside the call that
 * starts it, and a rest is only counted. */
#include "tests/support/store_fixture.h"
#include "store/files/merge_internal.h"
#include "store/files/scrub.h"
#include "store/store_internal.h"
#include "store/base/thread.h"
#include "tests/support/unit.h"

#define MIB (1 << 20)
#define CACHE_BYTES (16 * MIB) /* The backlog is full at a quarter of this. */
#define INTERVAL_MS 10000      /* The next merge begins after half of this. */
#define TICK_MS 5              /* Between two readings of a job's clock: more than a slice. */
#define LARGE_BYTES (64 << 10)
#define LARGE_PER_MIB (MIB / LARGE_BYTES)
#define MANY_KEYS 1000

static struct fixture {
    char dir[FIXTURE_PATH];
    struct store *store;
    uint64_t now_ms;  /* The clock of store_poll(). */
    bool holds_merge; /* The merge seems to be still running. */

    uint64_t job_ms; /* The clock of the background jobs. */
    unsigned rests;
    bool is_busy; /* With due: the last pace that was set. */
    unsigned due;
    void *(*thread_main)(void *ctx); /* Of the last thread that was to be started. */
    void *thread_ctx;
} f;

/* ---- Replacements ---- */

void __real_pacer_set(struct pacer *p, bool is_busy, unsigned due);
struct merge *__real_merger_take(struct merger *m, bool wait);
void __wrap_pacer_set(struct pacer *p, bool is_busy, unsigned due);
struct merge *__wrap_merger_take(struct merger *m, bool wait);
bool __wrap_thread_start(struct thread *t, void *(*run)(void *ctx), void *ctx);
uint64_t __wrap_clock_monotonic_ms(void);
bool __wrap_thread_wait_until(struct thread *t, uint64_t until_ms);
bool __wrap_worker_rest(struct worker *w, uint64_t ms);

void __wrap_pacer_set(struct pacer *p, bool is_busy, unsigned due)
{
    f.is_busy = is_busy;
    f.due = due;
    __real_pacer_set(p, is_busy, due);
}

struct merge *__wrap_merger_take(struct merger *m, bool wait)
{
    return f.holds_merge && !wait ? NULL : __real_merger_take(m, wait);
}

bool __wrap_thread_start(struct thread *t, void *(*run)(void *ctx), void *ctx)
{
    (void)t;
    f.thread_main = run;
    f.thread_ctx = ctx;
    return true;
}

uint64_t __wrap_clock_monotonic_ms(void)
{
    return f.job_ms += TICK_MS;
}

bool __wrap_thread_wait_until(struct thread *t, uint64_t until_ms)
{
    (void)t;
    f.job_ms = until_ms;
    f.rests++;
    return false;
}

bool __wrap_worker_rest(struct worker *w, uint64_t ms)
{
    (void)w;
    f.job_ms += ms;
    f.rests++;
    return true;
}

/* ---- Steps ---- */

/* Applies one entry that sets n new keys. */
static void write_keys(uint32_t n, size_t value_len)
{
    static const uint8_t value[LARGE_BYTES];
    struct buf b = {0};
    struct outcome_buf out = {0};
    enum store_applied applied;
    uint64_t index = store_applied(f.store) + 1;
    batch_begin(&b, 1, 1, index);
    for (uint32_t i = 0; i < n; i++) {
        char key[48];
        snprintf(key, sizeof key, "%" PRIu64 ":%u", index, i);
        const struct bytes args[2] = {text(key), {value, value_len}};
        command_add(&b, OP_SET, 0, NULL, 0, args, 2);
    }
    batch_set_count(b.base, n);
    assert_int_equal(store_apply(f.store, index, 1, b.base, b.len, &out, &applied), 0);
    buf_release(&b);
    outcome_buf_release(&out);
}

/* Returns the part of the running merge that is due then. */
static unsigned poll_after(uint64_t ms)
{
    f.now_ms += ms;
    assert_int_equal(store_poll(f.store, f.now_ms), 0);
    return f.due;
}

/* The merge runs until holds_merge is cleared. */
static void begin_merge(void (*ask)(struct store *s))
{
    write_keys(1, 1);
    ask(f.store);
    poll_after(0); /* Starts the flush. */
    poll_after(0);
    assert_true(f.store->merging);
    f.holds_merge = true;
}

/* ---- The pace that the store sets ---- */

/* A merge should be complete when 80% of the time until the next one has passed. */
TEST(more_of_a_merge_is_due_as_it_ages)
{
    begin_merge(store_checkpoint_calmly);
    assert_int_equal(f.due, 0);
    assert_int_equal(poll_after(1000), PACER_WHOLE / 4);
    assert_int_equal(poll_after(1000), PACER_WHOLE / 2);
    assert_int_equal(poll_after(2000), PACER_WHOLE);
    assert_int_equal(poll_after(1000), PACER_WHOLE + PACER_CATCH_UP);
}

/* A merge should be complete when the next backlog is 80% full. Its own rows are not part of that backlog. */
TEST(more_of_a_merge_is_due_as_the_backlog_grows)
{
    write_keys(LARGE_PER_MIB, LARGE_BYTES);
    begin_merge(store_checkpoint_calmly);
    assert_int_equal(f.due, 0);
    for (unsigned mib = 1; mib <= 4; mib++) {
        unsigned expected = mib * PACER_WHOLE / 4 * 100 / 80;
        write_keys(LARGE_PER_MIB, LARGE_BYTES);
        assert_in_range(poll_after(500), expected, expected + expected / 10); /* Less is due by age. */
    }
}

TEST(a_merge_for_an_awaited_checkpoint_hurries)
{
    begin_merge(store_checkpoint_soon);
    assert_int_equal(f.due, PACER_HURRY);
    assert_int_equal(poll_after(1), PACER_HURRY);
    f.holds_merge = false;
    begin_merge(store_checkpoint_calmly);
    assert_int_equal(f.due, 0);
}

TEST(a_merge_hurries_only_if_the_next_checkpoint_is_awaited)
{
    begin_merge(store_checkpoint_calmly);
    store_checkpoint_calmly(f.store);
    assert_int_equal(poll_after(0), 0);
    store_checkpoint_soon(f.store);
    assert_int_equal(poll_after(0), PACER_HURRY);
}

TEST(the_pace_of_a_merge_follows_the_load)
{
    begin_merge(store_checkpoint_calmly);
    assert_false(f.is_busy);
    write_keys(MANY_KEYS, 1);
    poll_after(200);
    assert_true(f.is_busy);
    poll_after(200);
    assert_false(f.is_busy);
}

/* ---- The rests of a merge ---- */

/* On a busy node, with a checkpoint. */
static unsigned rests_of_merge(uint32_t keys, size_t value_len, unsigned due)
{
    write_keys(keys, value_len);
    merger_set_pace(f.store->merger, true, due);
    f.rests = 0;
    assert_int_equal(store_flush_now(f.store), 0);
    return f.rests;
}

/* The rows are too small for a rest in the checkpoint. */
TEST(a_merge_rests_between_rows_unless_it_is_behind)
{
    unsigned all = rests_of_merge(MANY_KEYS, 1, 0);
    assert_true(all >= 4);
    assert_in_range(rests_of_merge(MANY_KEYS, 1, MERGE_ROWS_PART / 2 + PACER_CATCH_UP), all / 2, all / 2 + 1);
    assert_int_equal(rests_of_merge(MANY_KEYS, 1, PACER_HURRY), 0);
}

/* The rows are too few for a rest between them. */
TEST(a_checkpoint_rests_between_pieces_unless_it_is_behind)
{
    const unsigned keys = 2 * LARGE_PER_MIB, pieces = 2 * MIB / TRICKLE_BYTES;
    const unsigned half_copied = (MERGE_ROWS_PART + PACER_WHOLE) / 2;
    assert_int_equal(rests_of_merge(keys, LARGE_BYTES, 0), pieces);
    assert_int_equal(rests_of_merge(keys, LARGE_BYTES, half_copied + PACER_CATCH_UP), pieces / 2);
    assert_int_equal(rests_of_merge(keys, LARGE_BYTES, PACER_HURRY), 0);
}

/* ---- Scrubs ---- */

static struct scrub *start_scrub(void)
{
    struct scrub *s;
    assert_int_equal(scrub_start(f.dir, fixture_cluster, true, &s), 0);
    return s;
}

/* The scrub gets a real thread, because it lowers the priority of its thread. */
static unsigned rests_of_scrub(bool is_busy)
{
    struct scrub *s = start_scrub();
    struct scrub_report report;
    pthread_t thread;
    scrub_set_pace(s, is_busy);
    f.rests = 0;
    assert_int_equal(pthread_create(&thread, NULL, f.thread_main, f.thread_ctx), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    scrub_report(s, &report);
    scrub_end(s);
    assert_int_equal(report.state, SCRUB_SOUND);
    return f.rests;
}

/* The files become sparse, and SQLite ignores the added zeros. */
static void grow_file(const char *name, off_t bytes)
{
    char path[FIXTURE_PATH];
    fixture_path(path, f.dir, name);
    assert_int_equal(truncate(path, bytes), 0);
}

TEST(a_short_scrub_rests_on_a_busy_node_until_the_wal_is_large)
{
    write_keys(MANY_KEYS, 1);
    assert_int_equal(store_flush_now(f.store), 0);
    assert_int_equal(rests_of_scrub(false), 0);
    assert_true(rests_of_scrub(true) > 0);
    grow_file(STORE_FILE "-wal", 64 * MIB);
    assert_int_equal(rests_of_scrub(true), 0);
}

TEST(a_scrub_compares_the_wal_with_the_file_or_with_64_mib)
{
    struct scrub *s = start_scrub();
    grow_file(STORE_FILE "-wal", 32 * MIB);
    scrub_set_pace(s, true);
    assert_int_equal(f.due, PACER_CATCH_UP / 2);
    grow_file(STORE_FILE, 160 * MIB);
    scrub_set_pace(s, true);
    assert_int_equal(f.due, PACER_CATCH_UP / 5);
    scrub_end(s);
}

static int set_up(void **state)
{
    (void)state;
    f = (struct fixture){.now_ms = 1000000, .due = UINT32_MAX};
    fixture_dir(f.dir);
    struct store_options o = fixture_options(f.dir);
    o.cache_bytes = CACHE_BYTES;
    o.flush_interval_ms = INTERVAL_MS;
    f.store = fixture_open(&o);
    assert_int_equal(store_flush_now(f.store), 0);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    store_abandon(f.store);
    fixture_remove_dir(f.dir);
    return 0;
}

int main(void)
{
    return unit_run(set_up, tear_down);
}
