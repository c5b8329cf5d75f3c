/* leader.c - see leader.h. */
#include "node/server/requests/requests_internal.h"
#include "store/dry_run.h"

#define SENT_OUTCOMES_BYTES_MAX (1u << 20) /* More would hold up the link. */

static bool allows_all(const struct shortage *shortage, struct bytes batch)
{
    for (size_t at = BATCH_HEADER_BYTES, len; at < batch.len; at += len) {
        len = command_span(batch.base + at, batch.len - at);
        if (!admission_allows(shortage, bytes_at(batch.base + at, len)))
            return false;
    }
    return true;
}

void leader_receive_batch(struct requests *q, uint64_t from, struct bytes frame)
{
    struct batch_header h;
    struct shortage shortage;
    if (frame.len > LOG_ENTRY_BYTES_MAX || batch_header_decode(frame.base, frame.len, &h) != 0 || h.node != from ||
        h.seq == 0 || frame.base[0] != BATCH_VERSION || !holds_commands(bytes_after(frame, BATCH_HEADER_BYTES), h.n)) {
        log_line(q, 1, "dropped a malformed batch from a peer");
        return;
    }
    bool serves = replica_ready(q->replica) && requests_may_serve(q),
         is_short = serves && admission_is_short(q, &shortage);
    if (is_short && !allows_all(&shortage, frame)) {
        proposer_reject(q, &h, &shortage);
        return;
    }
    struct blob *copy = serves && !requests_are_paused(q) ? blob_copy(frame.base, frame.len) : NULL;
    if (copy == NULL || !proposer_add(q, copy, is_short))
        proposer_reject(q, &h, NULL);
    else if (q->proposer.n >= REPLICA_PROPOSALS_MAX || frame.len >= BATCH_LARGE_BYTES)
        proposer_flush(q); /* A large batch must count against the free space before the next one is admitted. */
    blob_unref(copy);
}

bool leader_outcomes_block(struct bytes outcomes)
{
    for (size_t at = 0, len; at < outcomes.len && (len = outcome_span(outcomes.base + at, outcomes.len - at)) > 0;
         at += len)
        if (outcomes.base[at] == OUTCOME_LATER)
            return true;
    return false;
}

void leader_send_outcomes(struct requests *q, const struct applied_entry *e)
{
    const struct batch_header *h = &e->header;
    if (!replica_link_up(q->replica, h->node))
        return;
    bool is_sent = e->outcomes.len <= SENT_OUTCOMES_BYTES_MAX && !store_has_omitted_replies(q->store);
    if (!is_sent || leader_outcomes_block(e->outcomes)) { /* The origin's requests wait until it applies the entry. */
        replica_hurry(q->replica);
        replica_share_commit(q->replica, h->node);
    }
    trace_send_write_times(q, e);
    struct blob *copy = is_sent ? blob_copy(e->outcomes.base, e->outcomes.len) : NULL;
    if (copy != NULL)
        route_send(q, h->node, PEER_ANSWER, (uint64_t[]){h->start, h->seq}, 2, copy);
    blob_unref(copy);
}

void leader_send_events(struct requests *q, struct bytes events)
{
    struct replica_status s;
    struct blob *copy = blob_copy(events.base, events.len);
    if (copy == NULL)
        return;
    replica_hurry(q->replica);
    replica_status(q->replica, &s);
    for (size_t i = 0; i < s.n_members; i++)
        if (s.members[i].member.id != q->owner->id && replica_link_up(q->replica, s.members[i].member.id))
            route_send(q, s.members[i].member.id, PEER_EVENTS, NULL, 0, copy);
    blob_unref(copy);
}
