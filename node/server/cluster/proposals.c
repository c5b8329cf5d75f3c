/* proposals.c - the entries that a leader proposes by itself: expiry, clock ticks, the Unix time and a new feature
 * level. */
#include "node/server/cluster/cluster_internal.h"
#include <assert.h>

#define CLUSTER_TICK_MS 1000   /* Without traffic the clock still moves, so that far expiries come into view. */
#define CLUSTER_DUE_BATCH 1000 /* Rows of one kind in an expiry entry: more would delay the commands after it. */

/* ---- Deadlines: the leader names what is due; the state decides ---- */

static void propose_own(struct cluster *c, struct buf *buf, uint32_t n)
{
    assert(!buf->failed);
    batch_set_count(buf->base, n);
    struct blob *blob = blob_own(buf->base, buf->len);
    if (blob == NULL)
        return; /* Tried again at the next turn. */
    *buf = (struct buf){0};
    unix_time_add_to_entries(c, &blob, 1);
    struct replica_status status;
    if (replica_propose(c->replica, &blob, 1) == 0) {
        replica_status(c->replica, &status);
        c->own_index = status.last;
    }
    blob_unref(blob);
}

static bool is_serving(const struct cluster *c)
{
    return replica_ready(c->replica) && requests_may_serve(c->requests) && !c->for_requests.awaits_clocks;
}

bool proposals_may_add(const struct cluster *c)
{
    return is_serving(c) && store_applied(c->store) >= c->own_index;
}

/* Each kind of deadline waits only for its own previous entry. */
static void propose_due(struct cluster *c, uint64_t clock_ms)
{
    struct buf buf = {0};
    uint64_t before = c->own_index;
    batch_begin(&buf, 0, 0, 0);
    uint32_t n = store_due(c->store, clock_ms, CLUSTER_DUE_BATCH, &buf);
    if (n > 0 && !buf.failed)
        propose_own(c, &buf, n); /* Otherwise the state has only moved its view of the future; ask again. */
    if (c->own_index != before)
        store_due_proposed(c->store, c->own_index, replica_term(c->replica));
    buf_release(&buf);
}

void proposals_tick(struct cluster *c)
{
    struct buf buf = {0};
    batch_begin(&buf, 0, 0, 0);
    command_add(&buf, OP_TICK, 0, NULL, 0, NULL, 0);
    if (!buf.failed)
        propose_own(c, &buf, 1);
    buf_release(&buf);
}

void cluster_expire(struct cluster *c)
{
    uint64_t clock = cluster_clock_ms(c);
    key_waiters_expire(&c->listeners.key_waiters, requests_wait_clock_ms(c->requests));
    outages_sample(c, clock);
    if (is_serving(c) && store_next_due_ms(c->store) <= clock)
        propose_due(c, clock);
    else if (proposals_may_add(c) && store_has_deadlines(c->store) &&
             clock >= store_clock_ms(c->store) + CLUSTER_TICK_MS)
        proposals_tick(c);
}

/* Waiting brings a stopped clock no closer to a deadline. */
static uint64_t real_ms_until(const struct cluster *c, uint64_t at_ms, uint64_t now_ms)
{
    bool is_stopped = c->manual.is_on && !c->manual.runs;
    return at_ms <= now_ms ? 0 : at_ms == UINT64_MAX || is_stopped ? UINT64_MAX : at_ms - now_ms;
}

uint64_t cluster_next_expiry_in_ms(const struct cluster *c)
{
    uint64_t due_ms = is_serving(c) ? real_ms_until(c, store_next_due_ms(c->store), cluster_clock_ms(c)) : UINT64_MAX;
    uint64_t wait_ms =
        real_ms_until(c, key_waiters_next_ms(&c->listeners.key_waiters), requests_wait_clock_ms(c->requests));
    return c->manual.wants_turn ? 0 : due_ms < wait_ms ? due_ms : wait_ms;
}

void cluster_retire_unused(struct cluster *c, struct bytes user, struct bytes hash)
{
    struct buf buf = {0};
    batch_begin(&buf, 0, 0, 0);
    command_add(&buf, OP_USER_RETIRE, 0, (const int64_t[]){1}, 1, (const struct bytes[]){user, hash}, 2);
    cluster_propose(c, &buf, 1);
    buf_release(&buf);
}

/* ---- The Unix time ---- */

/* It does not wait for other entries of the leader, because a stream of expiries could delay it for long. */
bool proposals_set_time(struct cluster *c, int64_t offset_ms)
{
    struct buf buf = {0};
    const int64_t nums[] = {offset_ms, c->unix_time.is_inherited};
    uint64_t before = c->own_index;
    batch_begin(&buf, 0, 0, 0);
    command_add(&buf, OP_JOBS_TIME, 0, nums, 2, NULL, 0);
    if (!buf.failed)
        propose_own(c, &buf, 1);
    buf_release(&buf);
    return c->own_index != before;
}

/* ---- Time zones ---- */

bool cluster_propose(struct cluster *c, struct buf *batch, uint32_t n)
{
    uint64_t before = c->own_index;
    if (!batch->failed && is_serving(c))
        propose_own(c, batch, n);
    return c->own_index != before;
}

/* ---- The feature level ---- */

static void propose_level(struct cluster *c, unsigned level)
{
    struct buf buf = {0};
    batch_begin(&buf, 0, 0, 0);
    if (!buf.failed) {
        batch_set_level(buf.base, level);
        batch_set_identity(buf.base, c->io->ops->random(c->io) | 1);
        propose_own(c, &buf, 0);
    }
    buf_release(&buf);
}

/* No state is at level 7 without its settings. A batch with a command has no place for the cluster identity, so a
 * cluster below LEVEL_SERVED needs two entries. */
static void propose_level_with_settings(struct cluster *c)
{
    struct buf buf = {0};
    uint64_t before = c->own_index;
    bool is_served = store_level(c->store) >= LEVEL_SERVED;
    if (!is_served)
        propose_level(c, LEVEL_SERVED);
    batch_begin(&buf, 0, 0, 0);
    if ((is_served || c->own_index != before) && c->add_first_settings(c->owner.ctx, &buf) && !buf.failed) {
        batch_set_level(buf.base, LEVEL_SEVENTH);
        propose_own(c, &buf, 1);
    }
    buf_release(&buf);
}

void proposals_raise_level(struct cluster *c)
{
    unsigned level = level_rise_poll(c, cluster_now_ms(c));
    if (level == LEVEL_SEVENTH && c->add_first_settings != nullptr)
        propose_level_with_settings(c);
    else if (level != 0)
        propose_level(c, level);
}
