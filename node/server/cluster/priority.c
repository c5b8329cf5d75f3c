#include "node/server/cluster/cluster_internal.h"
#include "store/base/little.h"
#include <inttypes.h>
#include <stdio.h>

#define REPORT_MS 1000
#define REPORT_VALID_MS 3000
#define REPORT_BYTES 24
#define DOUBLINGS_MAX 8
#define STABLE_ELECTIONS 1000 /* A tenure of so many election timeouts resets the probation. */

void priority_set(struct priority *x, unsigned own)
{
    if (own != x->own)
        x->manual_term = 0;
    x->own = own;
}

/* Returns the record of this peer, or else the one that has been silent for longest. */
static struct priority_peer *record_for(struct priority *x, uint64_t id)
{
    struct priority_peer *oldest = x->peers;
    for (struct priority_peer *p = x->peers; p < x->peers + REPLICA_MEMBERS_MAX; p++) {
        if (p->id == id)
            return p;
        if (p->heard_ms < oldest->heard_ms)
            oldest = p;
    }
    return oldest;
}

static uint64_t priority_of(struct cluster *c, uint64_t id)
{
    const struct priority_peer *p = record_for(&c->priority, id);
    return id == c->id ? c->priority.own : p->id == id ? p->priority : 0;
}

/* Ends the tenure of the previous leader. Yielding to a higher priority does not count against it. */
static void note_leader(struct cluster *c, uint64_t leader)
{
    struct priority *x = &c->priority;
    struct priority_peer *p = record_for(x, x->leader);
    uint64_t now_ms = cluster_now_ms(c);
    if (p->id == x->leader && now_ms - x->leader_since_ms >= (uint64_t)STABLE_ELECTIONS * x->election_timeout_ms)
        p->doublings = 0;
    else if (p->id == x->leader && priority_of(c, leader) <= p->priority && p->doublings < DOUBLINGS_MAX)
        p->doublings++;
    x->leader = leader;
    x->leader_since_ms = now_ms;
}

/* ---- A node that wants to lead ---- */

static bool could_lead(const struct cluster *c, const struct replica_status *s)
{
    size_t voters = 0, linked = 0;
    bool is_voter = false;
    for (size_t i = 0; i < s->n_members; i++) {
        voters += s->members[i].member.voter;
        linked += s->members[i].member.voter && s->members[i].link_up;
        is_voter |= s->members[i].member.voter && s->members[i].member.id == c->id;
    }
    bool has_good_disk =
        s->has_reserve && !s->waits_for_space && c->slow_disk.deadline_ms == 0 && cluster_snapshot_failure(c) == NULL;
    bool has_good_data = !c->damaged && !s->awaits_state && !compare_is_in_doubt(&c->compare) &&
                         !replica_lacks_entries(c->replica) && replica_disputed_by(c->replica) == 0;
    return is_voter && linked > voters / 2 && s->leader != 0 && has_good_disk && has_good_data &&
           !c->priority.is_draining && s->term != c->priority.manual_term;
}

static void report(struct cluster *c, uint64_t to, uint64_t manual_term)
{
    uint8_t frame[REPORT_BYTES];
    little_put_u64(frame, c->priority.own);
    little_put_u64(frame + 8, cluster_now_ms(c) - c->priority.healthy_since_ms);
    little_put_u64(frame + 16, manual_term);
    replica_send(c->replica, to, PEER_PRIORITY, frame, sizeof frame, NULL, 0);
}

void priority_tick(struct cluster *c)
{
    struct priority *x = &c->priority;
    struct replica_status s;
    uint64_t now_ms = cluster_now_ms(c);
    replica_status(c->replica, &s);
    if (s.leader != 0 && s.leader != x->leader && (s.leader != c->id || replica_ready(c->replica)))
        note_leader(c, s.leader);
    bool is_due = now_ms >= x->reported_ms + REPORT_MS, was_stalled = now_ms > x->checked_ms + REPORT_MS;
    bool lags = is_due && (s.applied < x->due_index || s.durable < x->due_index);
    if (was_stalled || lags || !could_lead(c, &s))
        x->healthy_since_ms = now_ms;
    x->checked_ms = now_ms;
    if (!is_due)
        return;
    x->reported_ms = now_ms;
    x->due_index = s.applied + s.behind;
    for (size_t i = 0; i < s.n_members && x->own > 0; i++)
        if (s.members[i].member.id != c->id && s.members[i].link_up)
            report(c, s.members[i].member.id, 0);
}

void priority_restart_probation(struct cluster *c)
{
    c->priority.healthy_since_ms = cluster_now_ms(c);
}

/* ---- The leader ---- */

void priority_note_manual_transfer(void *cluster)
{
    struct cluster *c = cluster;
    struct priority *x = &c->priority;
    x->manual_term = replica_term(c->replica);
    for (const struct priority_peer *p = x->peers; p < x->peers + REPLICA_MEMBERS_MAX && p->id != 0; p++)
        report(c, p->id, x->manual_term);
}

/* Only the time under this leader counts, so every attempt is followed by a whole probation. */
static bool has_passed_probation(const struct cluster *c, const struct priority_peer *p)
{
    const struct priority *x = &c->priority;
    uint64_t now_ms = cluster_now_ms(c), age_ms = now_ms - p->heard_ms;
    uint64_t probation_ms = (uint64_t)PRIORITY_PROBATION_ELECTIONS * x->election_timeout_ms << p->doublings;
    return age_ms < REPORT_VALID_MS && p->healthy_ms + age_ms >= probation_ms &&
           now_ms - x->leader_since_ms >= probation_ms;
}

/* A transfer would interrupt a change of membership, and restart a snapshot. */
static bool should_transfer_to(struct cluster *c, const struct priority_peer *to)
{
    struct priority *x = &c->priority;
    struct replica_status s;
    for (const struct priority_peer *p = x->peers; p < x->peers + REPLICA_MEMBERS_MAX; p++)
        if (p->priority > to->priority && has_passed_probation(c, p))
            return false;
    replica_status(c->replica, &s);
    return x->leader == c->id && replica_ready(c->replica) && to->priority > x->own && has_passed_probation(c, to) &&
           c->member_changes.n_served == 0 && s.change_index == 0 && s.sending.total == 0;
}

/* The leader decides when a report arrives, so its target was healthy a moment ago. */
void priority_receive(struct cluster *c, uint64_t from, const uint8_t *payload, size_t len)
{
    struct priority *x = &c->priority;
    struct priority_peer *p = record_for(x, from);
    char text[160];
    if (len < REPORT_BYTES)
        return;
    uint64_t priority = little_u64(payload), manual_term = little_u64(payload + 16);
    unsigned doublings = p->id == from && p->priority == priority ? p->doublings : 0;
    *p = (struct priority_peer){from, priority, cluster_now_ms(c), little_u64(payload + 8), doublings};
    if (manual_term > x->manual_term)
        x->manual_term = manual_term;
    if (!should_transfer_to(c, p))
        return;
    snprintf(text, sizeof text,
             "node %" PRIu64 " has a higher leader_priority (%" PRIu64
             ") than this node (%u), and has been healthy for %" PRIu64 " s",
             from, priority, x->own, p->healthy_ms / 1000);
    c->owner.log(c->owner.ctx, 2, text);
    if (replica_transfer(c->replica, from) == 0)
        note_leader(c, from);
}
