/* outages.c - notices the times in which the cluster fails its clients, so that the leader does not count them against
 * sessions and attempts (struct store_outages).
 *
 * While anything has a deadline, a working cluster commits an entry every second. A longer gap between two stamps, or
 * any gap between two terms, is therefore an outage. Every node sees those gaps, so a later leader knows them too. */
#include "node/server/cluster/cluster_internal.h"

#define GAP_MS_MIN 1500
#define JOIN_MS_MAX 10000 /* Outages add up if the time between them is shorter than this, and than the first. */
#define PAUSE_MS_MIN 500  /* Renewals get through between shorter pauses of the leader. */
#define SAMPLE_MS_MAX 200

/* Noting the same time twice has no effect. A manual clock does not move during an outage, so nothing is noted. */
static void note(const struct cluster *c, struct outage *o, uint64_t from_ms, uint64_t to_ms)
{
    if (c->manual.is_on || to_ms <= o->end_ms || to_ms <= from_ms)
        return;
    if (from_ms > o->end_ms + (o->length_ms < JOIN_MS_MAX ? o->length_ms : JOIN_MS_MAX))
        o->length_ms = 0;
    o->length_ms += to_ms - (from_ms > o->end_ms ? from_ms : o->end_ms);
    o->end_ms = to_ms;
    o->revision = store_revision(c->store);
}

static void note_stall(struct cluster *c, uint64_t from_ms, uint64_t to_ms)
{
    struct store_outages *o = store_outages(c->store);
    note(c, &o->stall, from_ms, to_ms);
    note(c, &o->writes, from_ms, to_ms);
    if (!replica_has_reserve(c->replica))
        note(c, &o->disk_stall, from_ms, to_ms);
}

static void note_gap(struct cluster *c, uint64_t term, uint64_t clock_ms)
{
    uint64_t last_ms = store_clock_ms(c->store);
    if ((term != c->stamp_term || clock_ms > last_ms + GAP_MS_MIN) && store_sessions(c->store) > 0)
        note_stall(c, last_ms, clock_ms);
}

void outages_before_entry(struct cluster *c, uint64_t term, uint64_t stamp_ms)
{
    note_gap(c, term, stamp_ms);
    c->stamp_term = term;
}

void outages_sample(struct cluster *c, uint64_t clock_ms)
{
    uint64_t from_ms = clock_ms > c->sampled_ms + SAMPLE_MS_MAX ? clock_ms - SAMPLE_MS_MAX : c->sampled_ms;
    if (!replica_ready(c->replica))
        return;
    c->sampled_ms = clock_ms;
    note_gap(c, replica_term(c->replica), clock_ms);
    c->paused_ms = requests_are_paused(c->requests) && clock_ms >= from_ms ? c->paused_ms + clock_ms - from_ms : 0;
    if (c->paused_ms >= PAUSE_MS_MIN)
        note_stall(c, clock_ms - c->paused_ms, clock_ms);
    else if (requests_are_restricted(c->requests))
        note(c, &store_outages(c->store)->writes, from_ms, clock_ms);
}
