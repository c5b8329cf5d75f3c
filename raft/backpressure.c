/* backpressure.c - bounds the entries that must stay in memory because they are not yet fsynced or not yet applied.
 *
 * The leader's window (send.c) takes no account of a follower's state machine. A
 * follower at the limit therefore drops new entries, as a network may. A rejection would make the leader resend them at
 * once, so the follower only reports that it is alive. The first message that it processes afterwards is rejected, and
 * the leader resumes from the follower's last entry. */
#include "raft/replica_internal.h"

bool replica_log_is_full(struct replica *r)
{
    return r->pending_bytes_max != 0 && log_pins_more_than(r->log, r->pending_bytes_max);
}

/* Entries that are fsynced but not committed may need a further entry to commit. */
static bool drains_by_itself(const struct replica *r)
{
    return log_durable(r->log) < log_last(r->log) || r->applied < raft_commit_index(&r->raft);
}

/* Dropping begins well above the leader's limit and ends at that limit, because each pause wastes a window. */
static bool is_overrun(struct replica *r)
{
    size_t limit = r->pending_bytes_max + (r->drops_entries ? 0 : r->pending_bytes_max / 2);
    r->drops_entries = limit != 0 && drains_by_itself(r) && log_pins_more_than(r->log, limit);
    return r->drops_entries;
}

bool backpressure_drops(struct replica *r, uint64_t from, const struct raft_append_entries *m)
{
    bool is_from_leader = from == r->leader && m->term == raft_current_term(&r->raft);
    bool extends_log = m->prev_log_index + m->n_entries > log_last(r->log);
    bool can_keep_alive = r->last_result.term == m->term;
    if (!is_from_leader || !extends_log || !is_overrun(r))
        return false;
    if (!can_keep_alive && m->n_entries == 0)
        return false;
    replica_hears_bytes(r, from, FRAME_APPEND);
    replica_keep_alive(r);
    return true;
}
