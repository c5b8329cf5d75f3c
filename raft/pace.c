/* pace.c - what is held is a range of the log, read when it leaves: so only by who still leads in that term. */
#include "raft/replica_internal.h"

static struct pace_peer *find(struct replica *r, uint64_t id)
{
    for (size_t i = 0; i < r->pace.n_spare; i++)
        if (r->pace.spare[i].id == id)
            return &r->pace.spare[i];
    return NULL;
}

static void release(struct replica *r, struct pace_peer *p)
{
    struct raft_append_entries m = p->held;
    if (m.n_entries == 0)
        return;
    p->held.n_entries = 0;
    p->sent_ms = replica_now(r);
    m.leader_commit = raft_commit_index(&r->raft);
    if (m.leader_commit <= m.prev_log_index && p->sent_ms >= p->held_ms + PACE_STALL_MS)
        r->pace.race_us = 0; /* The majority has stalled, so the next entry goes to all followers. */
    bool leads = raft_state(&r->raft) == RAFT_LEADER && raft_current_term(&r->raft) == m.term;
    if (leads && !r->failed && m.prev_log_index + 1 >= log_first(r->log) && replica_link_up(r, p->id))
        send_append(r, p->id, &m);
}

void replica_hurry(struct replica *r)
{
    for (size_t i = 0; i < r->pace.n_spare; i++)
        release(r, &r->pace.spare[i]);
    r->pace.n_spare = 0;
}

bool pace_takes(struct replica *r, uint64_t to, const struct raft_append_entries *m)
{
    uint64_t now_us = r->io->ops->now_us(r->io), now = replica_now(r);
    if (m->n_entries > 0 && now_us >= r->pace.race_us + PACE_RACE_MS * 1000) {
        replica_hurry(r);
        r->pace.race_index = log_last(r->log);
        r->pace.race_us = now_us;
    }
    struct pace_peer *p = find(r, to);
    if (p == NULL)
        return false;
    bool is_new = m->n_entries > 0 && m->n_entries <= REPLICA_PROPOSALS_MAX &&
                  m->prev_log_index + m->n_entries == log_last(r->log);
    if (!is_new || m->term != p->held.term || m->prev_log_index != p->held.prev_log_index + p->held.n_entries)
        release(r, p);
    if (!is_new)
        return false;
    if (p->held.n_entries == 0) {
        p->held = *m;
        p->held_ms = now;
    } else {
        p->held.n_entries += m->n_entries;
    }
    if (now >= p->sent_ms + PACE_HOLD_MS)
        release(r, p);
    return true;
}

bool pace_holds(struct replica *r, uint64_t to)
{
    const struct pace_peer *p = find(r, to);
    return p != NULL && p->held.n_entries > 0;
}

void pace_committed(struct replica *r)
{
    struct pace *pace = &r->pace;
    if (pace->race_index == 0 || raft_commit_index(&r->raft) < pace->race_index)
        return;
    if (r->io->ops->now_us(r->io) > pace->race_us + PACE_COMMIT_US_MAX) {
        pace->race_index = 0;
        return;
    }
    for (size_t k = 0; k < r->n_peers && pace->n_spare < REPLICA_MEMBERS_MAX && replica_ready(r); k++)
        if (replica_match(r, r->peers[k]) < pace->race_index)
            pace->spare[pace->n_spare++] = (struct pace_peer){.id = r->peers[k], .sent_ms = replica_now(r)};
    pace->race_index = 0;
    if (pace->n_spare == 0)
        pace->race_us = 0; /* Our own disk came last, perhaps only this time. */
}

void pace_tick(struct replica *r)
{
    for (size_t i = 0; i < r->pace.n_spare; i++)
        if (replica_now(r) >= r->pace.spare[i].sent_ms + PACE_HOLD_MS)
            release(r, &r->pace.spare[i]);
}

uint64_t pace_timer(const struct replica *r)
{
    uint64_t at = UINT64_MAX;
    for (const struct pace_peer *p = r->pace.spare; p < r->pace.spare + r->pace.n_spare; p++)
        if (p->held.n_entries > 0 && p->sent_ms + PACE_HOLD_MS < at)
            at = p->sent_ms + PACE_HOLD_MS;
    return at;
}
