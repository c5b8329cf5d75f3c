/* test_node_deadlines.c - a flood of one kind of deadline does not delay another kind. */
#include "tests/support/job_words.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

#define FLOOD 200
#define NAMED_MAX 10

struct kind {
    void (*add)(struct coord *f, int i, int in_ms);
    bool (*is_done)(struct coord *f); /* For number 0. */
};

static void add_key(struct coord *f, int i, int in_ms)
{
    run(f, "SET k%d v PX %d", i, in_ms);
}

static bool key_is_gone(struct coord *f)
{
    return store_keys(f->store) == 0;
}

static void add_session(struct coord *f, int i, int in_ms)
{
    run(f, "LOCK ACQUIRE s%d %" PRIu64, i, coord_open(f, "", in_ms));
}

static bool session_is_gone(struct coord *f)
{
    return strcmp(run(f, "LOCK LIST MATCH s0"), "[]") == 0;
}

static void add_lock(struct coord *f, int i, int in_ms)
{
    run(f, "LOCK ACQUIRE l%d %" PRIu64 " TTL %d", i, coord_open(f, "", 3600000), in_ms);
}

static bool lock_is_gone(struct coord *f)
{
    return strcmp(run(f, "LOCK LIST MATCH l0"), "[]") == 0;
}

static void add_waiter(struct coord *f, int i, int in_ms)
{
    run(f, "BLPOP w%d %d", i, in_ms / 1000);
}

static bool waiter_is_gone(struct coord *f)
{
    return strstr(f->events, "wait-over") != NULL;
}

static void add_job(struct coord *f, int i, int in_ms)
{
    run(f, "QUEUE PUT q%d x DELAY %d", i, in_ms);
}

static bool job_is_waiting(struct coord *f)
{
    return number_after(run(f, "QUEUE INFO q0"), "waiting: ") == 1;
}

static const struct kind kinds[] = {{add_key, key_is_gone},
                                    {add_session, session_is_gone},
                                    {add_lock, lock_is_gone},
                                    {add_waiter, waiter_is_gone},
                                    {add_job, job_is_waiting}};
#define N_KINDS countof(kinds)

static struct coord *open_store(void)
{
    void *state;
    words_setup(&state);
    coord_raise_level(state, LEVEL_NEWEST);
    return state;
}

static void apply_one_entry(struct coord *f)
{
    struct buf due = {0};
    coord_apply(f, &due, store_due(f->store, f->clock_ms, NAMED_MAX, &due));
    buf_release(&due);
}

static void check_pair(const struct kind *flood, const struct kind *single, bool restarts)
{
    struct coord *f = open_store();
    for (int i = 0; i < FLOOD; i++)
        flood->add(f, i, 1000);
    single->add(f, 0, 2000);
    assert_false(single->is_done(f));
    if (restarts)
        coord_reopen(f);
    f->clock_ms += 3000;
    apply_one_entry(f);
    assert_true(single->is_done(f));
    coord_teardown(&(void *){f});
}

TEST(one_entry_is_enough_after_any_flood)
{
    for (size_t flood = 0; flood < N_KINDS; flood++)
        for (size_t single = 0; single < N_KINDS; single++)
            if (flood != single)
                check_pair(&kinds[flood], &kinds[single], (flood + single) % 2 == 0);
}

TEST(a_kind_waits_only_for_its_own_entry)
{
    struct coord *f = open_store();
    struct buf lost = {0};
    for (int i = 0; i < FLOOD; i++)
        add_key(f, i, 1000);
    add_session(f, 0, 2000);
    f->clock_ms += 1000;
    assert_int_equal(store_due(f->store, f->clock_ms, NAMED_MAX, &lost), 1);
    store_due_proposed(f->store, store_applied(f->store) + 100, 1);
    assert_true(store_next_due_ms(f->store) > f->clock_ms);

    f->clock_ms += 1001;
    apply_one_entry(f);
    assert_int_equal(store_sessions(f->store), 0);
    assert_int_equal(store_keys(f->store), FLOOD);

    store_skip(f->store, store_applied(f->store) + 1, 2); /* Another leader has replaced the entry. */
    assert_true(store_next_due_ms(f->store) <= f->clock_ms);
    buf_release(&lost);
    coord_teardown(&(void *){f});
}

int main(void)
{
    return unit_run(NULL, NULL);
}
