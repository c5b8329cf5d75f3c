/* keep_alive.c - heartbeats from inside a long command, while the core cannot be stepped, and during large frames.
 *
 * The leader sends an empty AppendEntries after the follower's match index, which resets the follower's election
 * timer. A follower sends a result that acknowledges no entry, which keeps the leader from stepping down for lack of a
 * quorum. Both messages are true whenever they arrive, so they affect liveness only. Every version accepts them. */
#include "raft/replica_internal.h"

static void send_empty_result(struct replica *r)
{
    struct raft_message m = {.type = RAFT_APPEND_ENTRIES_RESULT, .server_id = r->leader};
    m.append_entries_result = r->last_result;
    m.append_entries_result.rejected = 0;
    m.append_entries_result.last_log_index = 0;
    if (r->leader != 0 && r->last_result.term == raft_current_term(&r->raft))
        send_message(r, &m);
}

bool replica_keep_alive(struct replica *r)
{
    uint64_t now_ms = replica_now(r);
    if (r->failed || !r->opened || r->fetch.awaiting || now_ms < r->kept_alive_ms + r->heartbeat_ms)
        return false;
    r->kept_alive_ms = now_ms;
    if (raft_state(&r->raft) == RAFT_LEADER)
        send_heartbeats(r);
    else if (raft_state(&r->raft) == RAFT_FOLLOWER)
        send_empty_result(r);
    return true;
}

/* The follower's results are queued behind the frame that it is sending, so the leader counts the frame as one. */
static void note_follower_contact(struct replica *r, uint64_t peer)
{
    char address[REPLICA_ADDRESS_MAX];
    struct raft_message m = {.type = RAFT_APPEND_ENTRIES_RESULT, .server_id = peer, .server_address = address};
    struct raft_event event = {.type = RAFT_RECEIVE, .receive.message = &m};
    m.append_entries_result.term = raft_current_term(&r->raft);
    replica_address_of(r, peer, address);
    receipts_note_forward(r, peer);
    replica_step(r, &event, NULL);
}

void replica_large_frame_arrives(struct replica *r, uint64_t peer, uint8_t kind)
{
    if (r->failed || !r->opened || r->fetch.awaiting)
        return;
    bool leads = raft_state(&r->raft) == RAFT_LEADER;
    if (leads && kind >= FRAME_OWNER && replica_is_voter(r, peer))
        note_follower_contact(r, peer);
    else if (!leads && peer == r->leader)
        replica_keep_alive(r);
}
