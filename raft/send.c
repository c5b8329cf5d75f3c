/* send.c - the core's messages as frames. The core keeps terms only: the entries of an AppendEntries are filled in here
 * from our log, as slices of the very blobs that the log holds.
 *
 * To a follower that has said nothing for a heartbeat's time the core sends all entries again with each heartbeat.
 * Links keep their order and lose nothing while they stand, so large ones would only queue up behind themselves, until
 * the follower hears no heartbeat any more, or the link is cut for its queue. They are left out while they are on their
 * way.
 *
 * The core limits the entries in flight by count only. A window limits their bytes, so that a slow follower costs the
 * leader little. Once a message has been cut short, this file continues from that point as acknowledgments arrive,
 * whatever range the core names. A rejection returns control to the core.
 *
 * An entry that the disk has damaged cannot be sent. If the state has it, the follower gets a snapshot instead. The core
 * knows nothing of this, and learns from the follower's reply that it has moved past the entry.
 *
 * A follower hears of a commit with the next entries or the next heartbeat. When no entries follow, that is long for
 * who subscribes there or waits for a change: it is told alone. */
#include "raft/replica_internal.h"
#include "raft/debug_log.h"
#include "store/base/minmax.h"
#include <assert.h>
#include <string.h>

#define SEND_FRAME_BYTES (1u << 20)  /* A larger message is split, so that no frame blocks a link for long. */
#define SEND_BACKLOG_MAX (32u << 20) /* More does not wait for one peer: its link would be cut for that. */
#define SEND_BACKLOG_FREE (4u << 20) /* Behind that little the largest entry has room. */
static_assert(SEND_BACKLOG_FREE + LOG_ENTRY_BYTES_MAX < FRAME_BYTES_MAX, "a link queues FRAME_BYTES_MAX");

#define SEND_WINDOW_BYTES (16u << 20) /* Sent to one follower and not yet acknowledged. */
#define SEND_TWICE_BYTES (8u << 10)   /* So little is simply sent again; */
#define SEND_AGAIN_MS 1000            /* more when it has left so long ago. */

#define TELL_MS 1 /* Entries that follow within it carry the commit index; a busy leader tells nothing alone. */

struct append {
    const struct raft_append_entries *m;
    uint64_t to;
    uint64_t prev_index, prev_term; /* Of the piece being gathered. */
    size_t n, bytes;
    uint64_t damaged; /* The entry that could not be read; 0: none. */
};

static void append_flush(struct replica *r, struct append *a)
{
    struct raft_append_entries piece = *a->m;
    piece.prev_log_index = a->prev_index;
    piece.prev_log_term = a->prev_term;
    piece.n_entries = (unsigned)a->n;
    size_t head_len = frame_append_encode(&piece, 0, r->table, r->head);
    r->io->ops->send(r->io, a->to, FRAME_APPEND, r->head, head_len, r->slices, a->n);
    r->told[replica_place(r, a->to)] = MIN(a->m->leader_commit, a->prev_index + a->n);
    for (size_t i = 0; i < a->n; i++)
        blob_unref(r->slices[i].blob);
    if (a->n > 0)
        a->prev_term = r->table[a->n - 1].term;
    a->prev_index += a->n;
    a->n = a->bytes = 0;
}

/* The core counts entries in flight, not bytes. The rest is sent later. */
static bool is_choked(const struct replica *r, const struct append *a, size_t more)
{
    size_t waiting = r->io->ops->backlog(r->io, a->to);
    if (waiting > SEND_BACKLOG_MAX)
        return true;
    waiting += a->bytes;
    return waiting > SEND_BACKLOG_FREE && waiting + more > SEND_BACKLOG_MAX;
}

/* 1: not now. */
static int append_add(struct replica *r, struct append *a, uint64_t index)
{
    struct log_entry e;
    int rc = log_read(r->log, index, &e);
    if ((rc == LOG_ECORRUPT || rc == LOG_EIO) && index <= r->applied) {
        replica_say(r, 0, "cannot read log entry %llu (%s): node %llu gets a snapshot instead. Check the disk",
                    (unsigned long long)index, io_error(), (unsigned long long)a->to);
        a->damaged = index;
        return 1;
    }
    if (rc != 0) {
        replica_fail(r, "cannot read entry %llu for a follower from the Raft log (which holds %llu to %llu): %s",
                     (unsigned long long)index, (unsigned long long)log_first(r->log),
                     (unsigned long long)log_last(r->log), io_error());
        return -1;
    }
    if (is_choked(r, a, e.len)) {
        blob_unref(e.blob);
        return 1;
    }
    if (a->n == FRAME_ENTRIES_MAX || (a->n > 0 && a->bytes + e.len > SEND_FRAME_BYTES))
        append_flush(r, a);
    r->table[a->n] = (struct frame_entry){.term = e.term, .type = e.type, .len = (uint32_t)e.len};
    r->slices[a->n++] = (struct io_slice){e.blob, e.offset, e.len};
    a->bytes += e.len;
    return 0;
}

static bool is_on_its_way(struct replica *r, uint64_t to, struct sent *s, uint64_t first)
{
    uint64_t now = replica_now(r);
    if (s->term != raft_current_term(&r->raft) || first < s->first || first >= s->next || s->bytes < SEND_TWICE_BYTES)
        return false;
    if (r->io->ops->backlog(r->io, to) > SEND_TWICE_BYTES)
        s->ms = now;
    return now < s->ms + SEND_AGAIN_MS;
}

/* Entries from first to the one before end leave now. */
static void note_sent(struct replica *r, uint64_t to, struct sent *s, uint64_t first, uint64_t end, uint64_t bytes)
{
    if (s->term != raft_current_term(&r->raft) || first != s->next || replica_match(r, to) + 1 >= s->next)
        *s = (struct sent){.term = raft_current_term(&r->raft), .first = first};
    s->next = end;
    s->bytes += bytes;
    s->ms = replica_now(r);
}

/* The bytes that may be sent from index `first`. The last entry may exceed them. */
static uint64_t window_left(struct replica *r, uint64_t to, struct sent *s, uint64_t first)
{
    uint64_t window = r->pending_bytes_max == 0 ? SEND_WINDOW_BYTES : MIN(SEND_WINDOW_BYTES, r->pending_bytes_max);
    uint64_t match = replica_match(r, to);
    if (s->term != raft_current_term(&r->raft) || first != s->next || match + 1 >= s->next)
        return window;
    if (match >= s->mark) {
        s->acked_bytes = s->mark_bytes;
        s->mark = s->next - 1;
        s->mark_bytes = s->bytes;
    }
    return window - MIN(window, s->bytes - s->acked_bytes);
}

static bool is_cut(const struct replica *r, uint64_t to, const struct sent *s)
{
    return s->is_cut && s->term == raft_current_term(&r->raft) && s->next > log_first(r->log) &&
           s->next > replica_match(r, to);
}

void send_again(struct replica *r, uint64_t peer)
{
    size_t k = replica_place(r, peer);
    if (k < r->n_peers)
        r->sent[k] = (struct sent){0};
}

static bool is_behind_damage(const struct replica *r, uint64_t to, const struct sent *s)
{
    return s->term == raft_current_term(&r->raft) && s->damaged >= log_first(r->log) &&
           s->damaged > replica_match(r, to);
}

/* Only heartbeats go with the snapshot. The core responds to each reply with more entries, so they need a pace. */
static void send_past_damage(struct replica *r, struct append *a, struct sent *s)
{
    if (replica_now(r) < s->ms + r->heartbeat_ms / 2)
        return;
    s->ms = replica_now(r);
    a->prev_index = s->damaged - 1;
    a->prev_term = log_term_at(r->log, a->prev_index);
    append_flush(r, a);
    snapshot_send_wanted(r, a->to);
}

void send_append(struct replica *r, uint64_t to, const struct raft_append_entries *m)
{
    struct append a = {.m = m, .to = to, .prev_index = m->prev_log_index, .prev_term = m->prev_log_term};
    struct sent *s = &r->sent[replica_place(r, a.to)]; /* It is linked, hence there. */
    uint64_t first = a.prev_index + 1, end = first + m->n_entries, index, bytes = 0;
    int rc = 0;
    if (is_behind_damage(r, to, s)) {
        send_past_damage(r, &a, s);
        return;
    }
    bool resumes = is_cut(r, to, s);
    if (resumes)
        end = MIN(log_last(r->log) + 1, s->next + REPLICA_INFLIGHT_ENTRIES);
    if (resumes || (first < end && is_on_its_way(r, a.to, s, first))) {
        first = s->next < end ? s->next : end;
        a.prev_index = first - 1;
        a.prev_term = log_term_at(r->log, a.prev_index);
    }
    uint64_t window = MIN(window_left(r, to, s, first), receipts_allow(r, to));
    for (index = first; index < end && bytes < window; index++) {
        rc = append_add(r, &a, index);
        if (rc != 0)
            break;
        bytes += r->slices[a.n - 1].len;
    }
    if (rc < 0) {
        for (size_t k = 0; k < a.n; k++)
            blob_unref(r->slices[k].blob);
        return;
    }
    append_flush(r, &a);
    if (first < index) {
        note_sent(r, a.to, s, first, index, bytes);
        receipts_note_sent(r, a.to, bytes);
    }
    s->is_cut = index == s->next && index < (resumes ? log_last(r->log) + 1 : end);
    if (a.damaged != 0)
        *s = (struct sent){.term = raft_current_term(&r->raft), .damaged = a.damaged};
}

void send_resume(struct replica *r, uint64_t peer)
{
    size_t k = replica_place(r, peer);
    if (r->failed || raft_state(&r->raft) != RAFT_LEADER || !replica_link_up(r, peer) || !is_cut(r, peer, &r->sent[k]))
        return;
    struct raft_append_entries m = {.term = raft_current_term(&r->raft), .leader_commit = raft_commit_index(&r->raft)};
    if (window_left(r, peer, &r->sent[k], r->sent[k].next) > 0 && receipts_allow(r, peer) > 0 &&
        r->io->ops->backlog(r->io, peer) <= SEND_BACKLOG_FREE)
        send_append(r, peer, &m);
}

/* Whenever a heartbeat to any follower is due, the core stops pipelining to all followers that have not replied since
 * the previous such time. One silent follower, whose heartbeats are out of step, thus makes the others look silent too.
 * The core would withhold new entries from them until their next heartbeat. Their acknowledgment of the entries that
 * are sent here makes it resume pipelining. Safety: a leader may send any part of its log at any time. */
static void send_withheld_to(struct replica *r, size_t k)
{
    uint64_t peer = r->peers[k], match = replica_match(r, peer), last = log_last(r->log);
    const struct sent *s = &r->sent[k];
    struct raft_append_entries m = {.term = raft_current_term(&r->raft), .leader_commit = raft_commit_index(&r->raft)};
    m.prev_log_index = s->term == m.term && s->next > match ? s->next - 1 : match;
    if (match == 0 || m.prev_log_index >= last || last - match > REPLICA_INFLIGHT_ENTRIES ||
        m.prev_log_index < log_first(r->log))
        return;
    m.prev_log_term = log_term_at(r->log, m.prev_log_index);
    m.n_entries = (unsigned)(last - m.prev_log_index);
    send_append(r, peer, &m);
}

void send_withheld(struct replica *r)
{
    for (size_t k = 0; k < r->n_peers && replica_ready(r); k++)
        if (r->up[k] && replica_is_voter(r, r->peers[k]) && !pace_holds(r, r->peers[k]))
            send_withheld_to(r, k);
}

static bool lacks_commit(struct replica *r, size_t k, uint64_t commit)
{
    return r->up[k] && r->told[k] < MIN(commit, replica_match(r, r->peers[k])) && !pace_holds(r, r->peers[k]);
}

uint64_t send_timer(struct replica *r)
{
    if (r->tell_ms != 0)
        return r->tell_ms;
    if (raft_state(&r->raft) != RAFT_LEADER)
        return UINT64_MAX;
    uint64_t commit = raft_commit_index(&r->raft);
    for (size_t k = 0; k < r->n_peers && r->tell_ms == 0; k++)
        if (lacks_commit(r, k, commit)) {
            r->tell_ms = replica_now(r) + TELL_MS;
            r->tell_index = commit;
        }
    return r->tell_ms != 0 ? r->tell_ms : UINT64_MAX;
}

/* An empty AppendEntries after the last entry that the peer is known to have. */
static void send_empty(struct replica *r, uint64_t peer)
{
    struct raft_append_entries m = {.term = raft_current_term(&r->raft), .leader_commit = raft_commit_index(&r->raft)};
    struct append a = {.m = &m, .to = peer, .prev_index = replica_match(r, peer)};
    a.prev_term = log_term_at(r->log, a.prev_index);
    if (a.prev_term != 0)
        append_flush(r, &a);
}

void send_heartbeats(struct replica *r)
{
    for (size_t k = 0; k < r->n_peers; k++)
        if (r->up[k])
            send_empty(r, r->peers[k]);
}

void send_commits(struct replica *r)
{
    if (r->tell_ms == 0 || replica_now(r) < r->tell_ms)
        return;
    r->tell_ms = 0;
    for (size_t k = 0; k < r->n_peers; k++)
        if (lacks_commit(r, k, r->tell_index)) /* Who leads no more has matches of 0. */
            send_empty(r, r->peers[k]);
}

void send_message(struct replica *r, const struct raft_message *message)
{
    uint8_t kind, buf[FRAME_SMALL_BYTES_MAX];
    struct raft_message copy = *message, *m = &copy;
    if (votes_hold(r, m))
        return;
    if (!replica_link_up(r, m->server_id) || r->rejections.disputed_by != 0)
        return; /* Lost, as on any network; the core sends again. */
    if (m->type == RAFT_APPEND_ENTRIES) {
        if (!pace_takes(r, m->server_id, &m->append_entries))
            send_append(r, m->server_id, &m->append_entries);
        return;
    }
    if (m->type == RAFT_INSTALL_SNAPSHOT) {
        snapshot_send_wanted(r, m->server_id);
        return;
    }
    if (m->type == RAFT_APPEND_ENTRIES_RESULT)
        r->last_result = m->append_entries_result;
    debug_log_sent(r, m);
    size_t len = frame_small_encode(m, 0, &kind, buf);
    r->io->ops->send(r->io, m->server_id, kind, buf, len, NULL, 0);
}
