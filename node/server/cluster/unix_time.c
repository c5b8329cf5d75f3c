/* unix_time.c - the leader keeps the cluster's Unix time (store/records/job_time.h) close to the voters' wall clocks.
 *
 * Once the state has job records, the leader reads the wall clocks every second, and proposes a new offset if
 * wall_clocks.h calls for one. The replicated clock stalls while all nodes are down, so the time may be far behind when
 * a term begins. A new leader therefore holds requests and timers back until the time is known to be right, or until
 * HOLD_MS have passed.
 *
 * The leader reads the clocks without job records too, because each entry records the time. TIME in scripts can never go
 * back, so one wrong clock must not move it ahead. A new leader holds all entries back until a majority has replied. */
#include "node/server/cluster/cluster_internal.h"
#include "store/base/little.h"
#include "store/codec/batch_time.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define ASK_EVERY_MS 1000
#define ASK_AGAIN_MS 50       /* While requests are held back. */
#define AGREEMENT_WAIT_MS 200 /* For more replies, if the first majority disagrees. */
#define HOLD_MS 1000
#define LOGGED_STEP_MS 2000

static uint64_t wall_ms(const struct cluster *c)
{
    return c->io->ops->wall_us(c->io) / 1000;
}

/* ---- Reading the clocks ---- */

static void ask_voters(struct cluster *c, const struct replica_status *s)
{
    struct unix_time *t = &c->unix_time;
    uint8_t head[16];
    uint64_t before_ms = cluster_clock_ms(c), own_ms = wall_ms(c);
    wall_clocks_note(&t->clocks, c->id, own_ms, before_ms, cluster_clock_ms(c));
    t->asked_ms = timekeeping_now_ms(c);
    if (t->first_asked_ms == 0)
        t->first_asked_ms = t->asked_ms;
    little_put_u64(head, s->term);
    little_put_u64(head + 8, before_ms);
    for (size_t i = 0; i < s->n_members; i++)
        if (s->members[i].member.id != c->id && s->members[i].member.voter && s->members[i].link_up)
            replica_send(c->replica, s->members[i].member.id, PEER_WALL_WANTED, head, sizeof head, NULL, 0);
}

void unix_time_message(struct cluster *c, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len)
{
    uint8_t head[24];
    if (kind == PEER_WALL_WANTED && len == 16) {
        memcpy(head, payload, 16);
        little_put_u64(head + 16, wall_ms(c));
        replica_send(c->replica, from, PEER_WALL, head, sizeof head, NULL, 0);
    } else if (kind == PEER_WALL && len == 24 && replica_ready(c->replica) &&
               little_u64(payload) == replica_term(c->replica)) {
        wall_clocks_note(&c->unix_time.clocks, from, little_u64(payload + 16), little_u64(payload + 8),
                         cluster_clock_ms(c));
    }
}

/* ---- Correcting the time ---- */

static size_t list_voters(const struct replica_status *s, uint64_t ret[REPLICA_MEMBERS_MAX])
{
    size_t n = 0;
    for (size_t i = 0; i < s->n_members; i++)
        if (s->members[i].member.voter)
            ret[n++] = s->members[i].member.id;
    return n;
}

static struct wall_verdict judge(const struct cluster *c, const struct replica_status *s, int64_t offset_ms)
{
    uint64_t voters[REPLICA_MEMBERS_MAX];
    if (c->manual.is_on)
        return (struct wall_verdict){.has_majority = true, .is_agreed = true, .offset_ms = c->manual.offset_ms};
    return wall_clocks_judge(&c->unix_time.clocks, voters, list_voters(s, voters), offset_ms, cluster_clock_ms(c));
}

static void propose_offset(struct cluster *c, int64_t offset_ms, int64_t step_ms)
{
    char text[160];
    if (!proposals_set_time(c, offset_ms))
        return;
    c->unix_time.proposed_index = c->own_index;
    if (step_ms > -LOGGED_STEP_MS && step_ms < LOGGED_STEP_MS)
        return;
    snprintf(text, sizeof text, "moving the cluster's Unix time by %+" PRId64 " s to match the voters' wall clocks",
             step_ms / 1000);
    c->owner.log(c->owner.ctx, 2, text);
}

/* Returns whether the time in the state is as right as the voters can make it. */
static bool correct(struct cluster *c, const struct replica_status *s)
{
    int64_t offset_ms;
    if (store_applied(c->store) < c->unix_time.proposed_index)
        return false;
    bool is_confirmed = store_time_offset(c->store, &offset_ms);
    struct wall_verdict v = judge(c, s, offset_ms);
    if (!v.is_agreed && (!v.has_majority || timekeeping_now_ms(c) < c->unix_time.first_asked_ms + AGREEMENT_WAIT_MS))
        return false;
    if (is_confirmed && v.offset_ms == offset_ms)
        return true;
    propose_offset(c, v.offset_ms, v.offset_ms - offset_ms);
    return false;
}

uint64_t unix_time_for_scripts_us(struct cluster *c)
{
    struct replica_status s;
    uint64_t voters[REPLICA_MEMBERS_MAX], before_ms = cluster_clock_ms(c), own_us = c->io->ops->wall_us(c->io);
    if (c->manual.is_on)
        return (uint64_t)manual_clock_unix_ms(c) * 1000;
    if (!replica_ready(c->replica))
        return own_us;
    replica_status(c->replica, &s);
    uint64_t now_ms = cluster_clock_ms(c);
    wall_clocks_note(&c->unix_time.clocks, c->id, own_us / 1000, before_ms, now_ms);
    return wall_clocks_reached_us(&c->unix_time.clocks, voters, list_voters(&s, voters), own_us, now_ms);
}

/* This node's wall clock, corrected by the majority. 0: no majority agrees, so any of the clocks may be the wrong one. */
static uint64_t agreed_ms(struct cluster *c)
{
    struct replica_status s;
    uint64_t before_ms = cluster_clock_ms(c), own_ms = wall_ms(c), now_ms = cluster_clock_ms(c);
    replica_status(c->replica, &s);
    wall_clocks_note(&c->unix_time.clocks, c->id, own_ms, before_ms, now_ms);
    struct wall_verdict v = judge(c, &s, (int64_t)own_ms - (int64_t)now_ms);
    return v.is_agreed ? now_ms + (uint64_t)v.offset_ms : 0;
}

/* An entry without a time is valid. Recovery then asks for an index instead of the times next to that entry. */
void unix_time_add_to_entries(void *ctx, struct blob *const *entries, size_t n)
{
    struct cluster *c = ctx;
    uint64_t now_ms = agreed_ms(c);
    for (size_t i = 0; i < n && now_ms != 0; i++) {
        struct blob *e = entries[i];
        bool fits = e->bytes[0] == BATCH_VERSION && e->len + BATCH_TIME_BYTES <= LOG_ENTRY_BYTES_MAX;
        uint8_t *bytes = fits ? realloc(e->bytes, e->len + BATCH_TIME_BYTES) : NULL;
        if (bytes == NULL)
            continue;
        e->bytes = bytes;
        e->len = batch_time_append(bytes, e->len, now_ms);
    }
}

void unix_time_begin_term(struct cluster *c)
{
    c->unix_time = (struct unix_time){.is_inherited = store_has_jobs(c->store)};
    c->for_requests.is_held = c->unix_time.is_inherited;
    c->for_requests.awaits_clocks = true;
}

void unix_time_tick(struct cluster *c)
{
    struct replica_status s;
    struct unix_time *t = &c->unix_time;
    bool *is_held = &c->for_requests.is_held, *awaits_clocks = &c->for_requests.awaits_clocks;
    if (store_level(c->store) < LEVEL_SERVED)
        return;
    bool leads = !c->damaged && replica_ready(c->replica), has_jobs = leads && store_has_jobs(c->store);
    *is_held = *is_held && has_jobs;
    if (!leads)
        return;
    if (has_jobs != t->has_jobs) /* The first job records get fresh readings. */
        *t = (struct unix_time){.is_inherited = t->is_inherited, .has_jobs = has_jobs};
    replica_status(c->replica, &s);
    uint64_t now_ms = timekeeping_now_ms(c);
    if (t->first_asked_ms == 0 || now_ms >= t->asked_ms + (*is_held || *awaits_clocks ? ASK_AGAIN_MS : ASK_EVERY_MS))
        ask_voters(c, &s);
    if (has_jobs && (correct(c, &s) || now_ms >= t->first_asked_ms + HOLD_MS))
        *is_held = false;
    *awaits_clocks = unix_time_for_scripts_us(c) == 0;
}
