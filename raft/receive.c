/* receive.c - frames from peers, checked and guarded, as events for the core. */
#include "raft/replica_internal.h"
#include "raft/debug_log.h"
#include "raft/guard.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

static bool guarded(struct replica *r, const struct raft_message *m)
{
    unsigned long long from = m->server_id;
    const char *what = NULL;
    if (guard_stray_vote(&r->raft, m))
        return true; /* Late, and quite usual. */
    if (guard_second_leader(&r->raft, m))
        what = "claims to be leader in the same term as this node; check whether two processes use the same node ID";
    else if (guard_lost_log(&r->raft, m))
        what = "has lost log entries that it had acknowledged and is excluded from replication; restore its data "
               "directory or replace the node";
    else if (guard_stranger(&r->raft, m) && !membership_knows(r, m->server_id))
        what = "is not a member";
    if (what == NULL)
        return false;
    if (r->guarded++ % 100 == 0)
        replica_say(r, 1, "dropped a message: node %llu %s", from, what);
    return true;
}

static void feed(struct replica *r, struct raft_message *m, struct batch *given)
{
    struct raft_event event = {.type = RAFT_RECEIVE};
    event.receive.message = m;
    if (m->type == RAFT_APPEND_ENTRIES)
        guard_commit(&r->raft, &m->append_entries);
    if (lost_entries_forbid(r, m) || lineage_rejects_candidate(r, m) || election_handed_over(r, m) ||
        votes_take(r, m) || election_ignores(r, m))
        return;
    election_weigh(r, m);
    replica_step(r, &event, given);
    if (m->type == RAFT_APPEND_ENTRIES)
        election_heard(r);
    else if (m->type == RAFT_REQUEST_VOTE)
        election_asked(r, &m->request_vote);
    else if (m->type == RAFT_REQUEST_VOTE_RESULT)
        election_refused(r, &m->request_vote_result);
}

static void receive_small(struct replica *r, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len)
{
    struct raft_message m;
    char address[REPLICA_ADDRESS_MAX];
    uint64_t round;
    memset(&m, 0, sizeof m);
    if (frame_small_decode(kind, payload, len, &m, &round) != 0) {
        replica_say(r, 1, "dropped a malformed frame of kind %u from node %llu", kind, (unsigned long long)from);
        return;
    }
    m.server_id = from;
    m.server_address = address;
    replica_address_of(r, from, address);
    debug_log_received(r, &m);
    if (m.type == RAFT_APPEND_ENTRIES_RESULT && m.append_entries_result.rejected != 0)
        send_again(r, from);
    if (!replica_replaces_state(r) && !guarded(r, &m))
        feed(r, &m, NULL);
    if (m.type == RAFT_APPEND_ENTRIES_RESULT)
        send_resume(r, from);
}

/* One piece of a message: entries[first .. end) of the frame. The core frees `batch` of the entries when it took none
 * of them, and leaves it to us when it took some: a token of one byte stands for memory that is really the blob's. */
static void feed_piece(struct replica *r, const struct raft_message *whole, size_t first, size_t end)
{
    struct raft_message m = *whole;
    struct raft_append_entries *a = &m.append_entries;
    void *token = NULL;
    if (end > first && (token = raft_malloc(1)) == NULL) {
        replica_fail(r, "out of memory");
        return;
    }
    for (size_t i = first; i < end; i++)
        r->entries[i].batch = token;
    a->prev_log_index += first;
    if (first > 0)
        a->prev_log_term = r->entries[first - 1].term;
    a->entries = end > first ? r->entries + first : NULL;
    a->n_entries = (unsigned)(end - first);
    if (end > first && r->entries[first].type == RAFT_CHANGE)
        membership_followed(r, a->prev_log_index, a->prev_log_term);
    if (r->failed) {
        raft_free(token);
        return;
    }
    struct batch given = {r->entries, r->log_entries, end, false};
    feed(r, &m, &given);
    if (given.taken)
        raft_free(token);
}

/* Changes of membership are decoded by the core, which does not check lengths. */
static bool changes_are_sound(const struct replica *r, const uint8_t *payload, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (r->table[i].type == LOG_CHANGE && configuration_check(payload + r->table[i].offset, r->table[i].len) != 0)
            return false;
    return true;
}

static void receive_append(struct replica *r, uint64_t from, const uint8_t *payload, size_t len)
{
    struct raft_message m;
    char address[REPLICA_ADDRESS_MAX];
    uint64_t round;
    memset(&m, 0, sizeof m);
    m.type = RAFT_APPEND_ENTRIES;
    if (replica_replaces_state(r)) { /* The core has discarded its log, but this node's own log is not reset yet. */
        replica_hears_bytes(r, from, FRAME_APPEND);
        replica_keep_alive(r);
        return;
    }
    if (frame_append_decode(payload, len, &m.append_entries, &round, r->table) != 0 ||
        !changes_are_sound(r, payload, m.append_entries.n_entries)) {
        replica_say(r, 1, "dropped malformed entries from node %llu", (unsigned long long)from);
        return;
    }
    m.server_id = from;
    m.server_address = address;
    replica_address_of(r, from, address);
    if (lineage_rejects_entries(r, from, &m.append_entries, r->table) || guarded(r, &m))
        return;
    if (m.append_entries.leader_commit > r->heard_commit)
        r->heard_commit = m.append_entries.leader_commit;
    if (backpressure_drops(r, from, &m.append_entries))
        return;
    const struct frame_entry *table = r->table + guard_behind_snapshot(&r->raft, &m.append_entries);
    size_t n = m.append_entries.n_entries;
    if (n == 0) {
        feed(r, &m, NULL);
        return;
    }
    size_t base = table[0].offset;
    struct blob *blob = blob_copy(payload + base, len - base);
    if (blob == NULL) {
        replica_fail(r, "out of memory");
        return;
    }
    for (size_t i = 0; i < n; i++) {
        const struct frame_entry *e = &table[i];
        r->log_entries[i] = (struct log_entry){e->term, e->type, blob, e->offset - base, e->len};
        r->entries[i] = (struct raft_entry){.term = e->term, .type = (enum raft_entry_type)e->type};
        r->entries[i].buf = (struct raft_buffer){blob->bytes + e->offset - base, e->len};
    }
    for (size_t i = 0; i < n && !r->failed;) {
        size_t end = guard_change_split(r->entries, n, i);
        feed_piece(r, &m, i, end);
        i = end;
    }
    blob_unref(blob);
}

/* Frames that show that the link works in both directions, and that the sender takes part in replication. */
static bool is_reply(uint8_t kind)
{
    return kind == FRAME_APPEND_RESULT || kind == FRAME_VOTE_RESULT || kind == FRAME_PROBE_ACK;
}

/* Frames that would make this node count in a majority: in an election, a commit or a read. */
static bool counts_us(uint8_t kind)
{
    return kind == FRAME_VOTE || kind == FRAME_VOTE_RESULT || kind == FRAME_APPEND_RESULT || kind == FRAME_PROBE ||
           kind == FRAME_PROBE_ACK || kind == FRAME_TIMEOUT_NOW;
}

void replica_receive(struct replica *r, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len)
{
    struct frame_probe probe;
    struct frame_chunk_ack ack;
    struct frame_wanted wanted;
    if (r->failed || !r->opened || (r->rejections.disputed_by != 0 && counts_us(kind)))
        return;
    if (lineage_takes_frame(r, from, kind, payload, len))
        return;
    if (is_reply(kind) && !peer_dirs_is_durable(&r->peer_dirs, from))
        return; /* After a crash, another directory could pass for the one that was counted. */
    if (is_reply(kind))
        replica_heard(r, from);
    if (r->fetch.awaiting) {
        state_fetch_receive(r, from, kind, payload, len);
        return;
    }
    switch (kind) {
    case FRAME_APPEND:
        receive_append(r, from, payload, len);
        break;
    case FRAME_APPEND_RESULT:
    case FRAME_VOTE:
    case FRAME_VOTE_RESULT:
        receive_small(r, from, kind, payload, len);
        break;
    case FRAME_TIMEOUT_NOW:
        if (!r->distrusted && r->postponed == 0)
            receive_small(r, from, kind, payload, len);
        break;
    case FRAME_PROBE:
        if (frame_probe_decode(payload, len, &probe) == 0)
            read_index_probe(r, from, &probe);
        break;
    case FRAME_PROBE_ACK:
        if (frame_probe_decode(payload, len, &probe) == 0)
            read_index_ack(r, from, &probe);
        break;
    case FRAME_INSTALL:
    case FRAME_SNAPSHOT_CHUNK:
        snapshot_receive_frame(r, from, kind, payload, len);
        break;
    case FRAME_SNAPSHOT_ACK:
        if (frame_chunk_ack_decode(payload, len, &ack) == 0)
            snapshot_send_ack(r, from, &ack);
        break;
    case FRAME_STATE_WANTED:
        if (frame_wanted_decode(payload, len, &wanted) == 0)
            snapshot_send_asked(r, from, &wanted);
        break;
    case FRAME_PEER_DIRS:
        identity_hear(r, from, payload, len);
        break;
    default:
        if (kind >= FRAME_OWNER)
            r->owner.message(r->owner.ctx, from, kind, payload, len);
    }
    if (r->handing_over && !r->failed)
        transfer_continue(r);
}
