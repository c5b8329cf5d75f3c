/* lost_entries.c - how a node takes part in elections while its log lacks entries that it had fsynced.
 *
 * The node may have acknowledged those entries, and may be the only member of the next majority that ever had them. It
 * therefore does not campaign, and it votes only for a candidate that it would have accepted with its whole log. Every
 * leader then still has all committed entries (thesis 3.6.1), and ordinary replication repairs the log. If the lost
 * entries were never committed, the first entry of a later leader supersedes them.
 *
 * Source: Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018. */
#include "raft/replica_internal.h"
#include <inttypes.h>
#include <stdio.h>

bool replica_lacks_entries(const struct replica *r)
{
    return log_lost(r->log).term != 0;
}

const char *replica_log_damage(const struct replica *r)
{
    return log_damage(r->log)[0] != '\0' ? log_damage(r->log) : NULL;
}

void replica_note_truncated_log(struct replica *r)
{
    log_note_truncated_file(r->log);
}

bool lost_entries_forbid(const struct replica *r, const struct raft_message *m)
{
    if (m->type == RAFT_TIMEOUT_NOW)
        return replica_lacks_entries(r);
    if (m->type != RAFT_REQUEST_VOTE)
        return false;
    struct log_id candidate = {m->request_vote.last_log_term, m->request_vote.last_log_index};
    return log_id_before(candidate, log_lost(r->log));
}

uint64_t lost_entries_last_index(const struct replica *r)
{
    uint64_t lost = log_lost(r->log).index, last = log_last(r->log);
    return lost > last ? lost : last;
}

void lost_entries_report(struct replica *r)
{
    char end[32] = "an unknown index";
    struct log_id lost = log_lost(r->log);
    if (r->has_reported_loss == replica_lacks_entries(r))
        return;
    r->has_reported_loss = !r->has_reported_loss;
    if (!r->has_reported_loss) {
        replica_say(r, 2, "the Raft log is complete again: this node takes full part in elections");
        return;
    }
    if (lost.index != LOG_INDEX_UNKNOWN)
        snprintf(end, sizeof end, "index %" PRIu64, lost.index);
    replica_say(
        r, 0,
        "the Raft log has lost fsynced entries: it ends at index %" PRIu64 ", but had reached %s in term %" PRIu64
        ". Until a leader has sent them again, this node does not campaign or vote for a node that may lack them. If "
        "all nodes run but elect no leader, 'holdfast recover' can join their logs; see "
        "docs/operating/runbook.md#the-log-is-corrupt",
        log_last(r->log), end, lost.term);
}
