/* manual_clock.c - an advance moves from one deadline to the next, and lets each take effect before it continues.
 * One jump would give other results than real time: schedules would miss slots, and a timer that another timer starts
 * would begin too late. The cost of an advance therefore depends on the deadlines in it, not on its length.
 *
 * Writes that are pending after a step, such as those of a blocked client that the step has woken, must get the step's
 * time. The advance therefore queues a no-op behind them, and waits for it. A last no-op makes the new time durable. */
#include "node/server/cluster/cluster_internal.h"
#include "node/server/requests/request.h"
#include "store/base/minmax.h"
#include "store/records/job_time.h"

#define START_MS 1000 /* Some records use 0 to mean "never". */

static uint64_t real_wait_left_ms(void *ctx, uint64_t token, uint64_t until_ms)
{
    struct cluster *c = ctx;
    uint64_t since_ms, real_ms = cluster_now_us(c) / 1000;
    const struct request *r = lock_waiters_find(&c->listeners.lock_waiters, token, &since_ms);
    uint64_t end_ms = r == NULL || until_ms < since_ms ? 0 : r->begun_us / 1000 + (until_ms - since_ms);
    return end_ms > real_ms ? end_ms - real_ms : 0;
}

void manual_clock_start(struct cluster *c, bool runs)
{
    c->manual = (struct manual_clock){
        .is_on = true, .runs = runs, .now_ms = START_MS, .real_ms = timekeeping_now_ms(c), .stop_ms = UINT64_MAX};
    c->for_requests.has_manual_clock = true;
    c->for_requests.waits_on_manual_clock = !runs;
    if (runs)
        store_outages(c->store)->waits = (struct wait_extension){real_wait_left_ms, c};
}

static uint64_t reading_at(const struct cluster *c, uint64_t real_ms)
{
    const struct manual_clock *m = &c->manual;
    uint64_t stamp_ms = store_clock_ms(c->store);
    uint64_t now_ms = m->now_ms + (m->runs && m->n_finished == m->n_requested ? real_ms - m->real_ms : 0);
    return stamp_ms > now_ms ? stamp_ms : now_ms;
}

uint64_t manual_clock_now_ms(const struct cluster *c)
{
    return reading_at(c, timekeeping_now_ms(c));
}

/* A running clock stands still during an advance, so this must precede the start and the end of one. */
static void catch_up(struct cluster *c)
{
    uint64_t real_ms = timekeeping_now_ms(c);
    c->manual.now_ms = reading_at(c, real_ms);
    c->manual.real_ms = real_ms;
}

int64_t manual_clock_unix_ms(const struct cluster *c)
{
    return (int64_t)manual_clock_now_ms(c) + c->manual.offset_ms;
}

int64_t manual_clock_advance_ms_max(const struct cluster *c)
{
    return JOB_TIME_MS_MAX - manual_clock_unix_ms(c) - (int64_t)c->manual.left_ms;
}

uint64_t manual_clock_advance(struct cluster *c, uint64_t ms)
{
    catch_up(c);
    c->manual.left_ms += ms;
    c->manual.has_changes = c->manual.wants_turn = true;
    return ++c->manual.n_requested;
}

void manual_clock_jump(struct cluster *c, uint64_t ms)
{
    manual_clock_advance(c, 0);
    c->manual.now_ms += ms;
}

bool manual_clock_has_reached(struct cluster *c, uint64_t deadline_ms)
{
    if (manual_clock_now_ms(c) >= deadline_ms)
        return true;
    c->manual.stop_ms = MIN(c->manual.stop_ms, deadline_ms);
    return false;
}

/* Has the node applied its own entries, and does it know all deadlines of the advance? */
static bool is_ready(struct cluster *c)
{
    int64_t offset_ms;
    if (c->damaged || requests_has_own_work(c->requests) || !proposals_may_add(c))
        return false;
    if (store_has_jobs(c->store) && !store_time_offset(c->store, &offset_ms)) {
        unix_time_tick(c); /* Schedules have no timers until the Unix time is confirmed. */
        return false;
    }
    if (store_look_ahead(c->store, manual_clock_now_ms(c) + c->manual.left_ms))
        return true;
    cluster_poll_store(c);
    return false;
}

bool manual_clock_is_idle(struct cluster *c)
{
    return c->manual.n_finished == c->manual.n_requested && is_ready(c) && requests_idle(c->requests) &&
           store_next_due_ms(c->store) > manual_clock_now_ms(c);
}

static void move_to_next_deadline(struct cluster *c, uint64_t now_ms)
{
    struct manual_clock *m = &c->manual;
    uint64_t next_ms =
        MIN(store_next_due_ms(c->store), m->runs ? UINT64_MAX : key_waiters_next_ms(&c->listeners.key_waiters));
    m->now_ms = MIN(MIN(next_ms, m->stop_ms), now_ms + m->left_ms);
    m->left_ms -= m->now_ms - now_ms;
    if (m->stop_ms == m->now_ms)
        m->stop_ms = UINT64_MAX;
    m->has_changes = m->wants_turn = true;
}

void manual_clock_run(struct cluster *c)
{
    struct manual_clock *m = &c->manual;
    m->wants_turn = false;
    if (m->runs)
        catch_up(c);
    if (m->n_finished == m->n_requested || !is_ready(c))
        return;
    uint64_t now_ms = manual_clock_now_ms(c);
    key_waiters_expire(&c->listeners.key_waiters, requests_wait_clock_ms(c->requests));
    if (store_next_due_ms(c->store) <= now_ms) {
        cluster_expire(c);
        m->has_changes = m->wants_turn = true;
    } else if ((m->has_changes && !requests_idle(c->requests)) ||
               (m->left_ms == 0 && store_clock_ms(c->store) < now_ms)) {
        requests_post(c->requests, OP_NOP, NULL, 0, bytes_of_text(""));
        m->has_changes = false;
    } else if (m->left_ms > 0) {
        move_to_next_deadline(c, now_ms);
    } else {
        m->n_finished = m->n_requested;
    }
}
