/* snapshot_send.c - sending a snapshot to a follower whose next entry is no longer in the log.
 *
 * A window (io/window.h) limits the unacknowledged bytes, so that the link stays busy and heartbeats wait only briefly
 * behind the chunks.
 *
 * One follower at a time; the core asks again for others, and for one whose attempt ended. When a link breaks, a
 * follower falls silent or its disk is full, the file is kept for a while: the attempt goes on where it stood, or
 * begins again, without another copy of the state. The log is held at the file's index meanwhile, and then until the
 * follower has caught up - unless the disk runs out of space, for then the others come first. */
#include "raft/replica_internal.h"
#include "raft/core_writes.h"
#include <assert.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#define SEND_CHUNKS_PER_WINDOW 4
#define SEND_PACE_SLACK_US 10000
#define SEND_SILENCE_MS 4000 /* To write a chunk; */
#define SEND_CHECK_MS 30000  /* to check the file and put it in place, or to say that it is still at it. */
#define SEND_KEEP_MS 60000   /* A file that nobody asks for. */
#define SEND_REST_MS 2000    /* After a follower could not take it. */
#define SEND_REST_MAX_MS 64000
#define SEND_TRAIL_MS 30000 /* To read the log behind an installed snapshot. */
#define SEND_ASK_MS 1500    /* Not a word for so long: ask where it stands. */
#define SEND_SAY_MS 10000   /* Progress, for the operator. */

static struct replica *replica_of(struct io_job *job)
{
    return (struct replica *)((char *)job - offsetof(struct replica, sending.job));
}

static void submit(struct replica *r, void (*run)(struct io_job *), void (*done)(struct io_job *))
{
    struct snapshot_send *out = &r->sending;
    assert(!out->working);
    out->working = true;
    out->job = (struct io_job){.run = run, .done = done};
    r->io->ops->submit(r->io, IO_LANE_SPARE, &out->job);
}

/* Not on the loop: with a large file it takes a while. */
static void remove_file(struct io_job *job)
{
    struct replica *r = replica_of(job);
    if (r->sending.file != NULL && r->io->ops->give_back != NULL)
        r->io->ops->give_back(r->sending.file);
    if (r->sending.file != NULL)
        r->io->ops->close(r->sending.file);
    r->sending.file = NULL;
    r->io->ops->unlink(r->io, REPLICA_SNAPSHOT_FILE);
}

static void file_removed(struct io_job *job)
{
    struct replica *r = replica_of(job);
    assert(r->sending.state == SEND_REMOVING);
    r->sending.working = false;
    r->sending.state = SEND_IDLE;
}

/* The end of an attempt; keep: but not of the file. A worker that has it is waited for. */
static void leave(struct replica *r, bool keep)
{
    struct snapshot_send *out = &r->sending;
    if (out->state == SEND_REMOVING)
        return;
    if (out->working || out->state == SEND_MAKING) {
        out->wish = keep && out->wish != SEND_END ? SEND_PAUSE : SEND_END;
        return;
    }
    out->wish = SEND_GO_ON;
    out->waiting = false;
    out->kept_ms = replica_now(r);
    out->state = keep && out->file != NULL ? SEND_KEPT : SEND_REMOVING;
    if (out->state == SEND_REMOVING)
        submit(r, remove_file, file_removed);
}

/* Not again at once, and ever more seldom: a copy of the state is much work to do in vain. What fails during a
 * rest does not lengthen it: two full disks refuse by turns, many times a second. */
static void rest(struct replica *r)
{
    struct snapshot_send *out = &r->sending;
    uint64_t ms = (uint64_t)SEND_REST_MS << out->failures;
    if (replica_now(r) < out->rest_ms)
        return;
    out->rest_ms = replica_now(r) + (ms < SEND_REST_MAX_MS ? ms : SEND_REST_MAX_MS);
    if (ms < SEND_REST_MAX_MS)
        out->failures++;
}

void snapshot_send_stop(struct replica *r, uint64_t peer)
{
    struct snapshot_send *out = &r->sending;
    if (peer == 0) {
        out->trail_to = 0;
        out->rest_ms = out->failures = 0;
        if (out->state != SEND_IDLE && (!out->asked || r->distrusted))
            leave(r, false);
    } else if (out->state == SEND_SENDING && out->to == peer) {
        leave(r, true);
    }
}

static double seconds_since(const struct replica *r, uint64_t ms)
{
    return (double)(replica_now(r) - ms) / 1000;
}

static void arrived(struct replica *r)
{
    struct snapshot_send *out = &r->sending;
    assert(out->state == SEND_SENDING);
    assert(out->acked == out->head.file_bytes);
    r->snapshots_sent++;
    out->rest_ms = out->failures = 0;
    replica_say(r, 2, "node %llu has %s the snapshot at index %llu: %llu bytes in %.1f s", (unsigned long long)out->to,
                out->asked ? "received" : "installed", (unsigned long long)out->head.last_index,
                (unsigned long long)out->head.file_bytes, seconds_since(r, out->begun_ms));
    out->trail_to = out->asked ? 0 : out->to; /* Who asked begins anew, and is no follower yet. */
    out->trail_ms = replica_now(r);
    leave(r, false);
}

static void send_head(struct replica *r)
{
    uint8_t buf[FRAME_INSTALL_BYTES_MAX];
    r->sending.head.term = raft_current_term(&r->raft);
    size_t len = frame_install_encode(&r->sending.head, buf);
    r->io->ops->send(r->io, r->sending.to, FRAME_INSTALL, buf, len, NULL, 0);
}

/* What it said may be lost with a link that broke. */
static void ask_again(struct replica *r)
{
    struct snapshot_send *out = &r->sending;
    uint64_t now = replica_now(r);
    if (now < out->heard_ms + SEND_ASK_MS || now < out->asked_ms + SEND_ASK_MS)
        return;
    out->asked_ms = now;
    send_head(r);
}

static void say_progress(struct replica *r)
{
    struct snapshot_send *out = &r->sending;
    if (replica_now(r) < out->said_ms + SEND_SAY_MS)
        return;
    out->said_ms = replica_now(r);
    replica_say(r, 2, "snapshot for node %llu: sent %llu of %llu bytes", (unsigned long long)out->to,
                (unsigned long long)out->acked, (unsigned long long)out->head.file_bytes);
}

/* It is over when the follower's log has got there. One that has no more to say is not waited for: the log is held
 * for it, and others may want one. */
static void check_sending(struct replica *r)
{
    struct snapshot_send *out = &r->sending;
    bool sent = out->acked == out->head.file_bytes;
    if (sent && !out->working && (out->asked || replica_match(r, out->to) >= out->head.last_index))
        arrived(r);
    else if (out->waiting || out->working)
        say_progress(r); /* It is our turn. */
    else if (replica_now(r) > out->heard_ms + (sent ? SEND_CHECK_MS : SEND_SILENCE_MS))
        leave(r, !sent);
    else
        ask_again(r);
}

/* Once the log is longer than the file it is cheaper to make another one. */
static bool log_is_too_long(const struct replica *r)
{
    return log_disk_bytes(r->log) > r->keep_bytes + r->sending.head.file_bytes || !log_has_reserve(r->log);
}

static void check_trail(struct replica *r)
{
    struct snapshot_send *out = &r->sending;
    if (out->trail_to == 0)
        return;
    bool there = replica_match(r, out->trail_to) + REPLICA_CAUGHT_UP_ENTRIES >= log_last(r->log);
    if (there || !replica_link_up(r, out->trail_to) || replica_now(r) > out->trail_ms + SEND_TRAIL_MS)
        out->trail_to = 0;
}

static void read_next(struct replica *r);

void snapshot_send_check(struct replica *r)
{
    struct snapshot_send *out = &r->sending;
    check_trail(r);
    if (out->state == SEND_SENDING)
        check_sending(r);
    if (out->state == SEND_SENDING && out->waiting && r->io->ops->now_us(r->io) >= out->pace_us)
        read_next(r);
    if (out->state == SEND_KEPT && (replica_now(r) > out->kept_ms + SEND_KEEP_MS || log_is_too_long(r)))
        leave(r, false);
}

uint64_t snapshot_send_timer(const struct replica *r)
{
    return r->sending.state == SEND_SENDING && r->sending.waiting ? r->sending.pace_us / 1000 + 1 : UINT64_MAX;
}

static void begin(struct replica *r, uint64_t to)
{
    struct snapshot_send *out = &r->sending;
    assert(out->file != NULL);
    assert(!out->working);
    out->state = SEND_SENDING;
    out->to = to;
    out->acked = out->sent = out->sent_most = out->timed.bytes = 0;
    out->window = (struct window){0};
    out->waiting = false;
    out->heard_ms = out->begun_ms = out->said_ms = replica_now(r);
    out->pace_us = r->io->ops->now_us(r->io);
    lineage_send(r, to);
    send_head(r);
}

/* Of use to this follower, and with a log behind it that leads on. */
static bool kept_is_useful(const struct replica *r, uint64_t to)
{
    const struct snapshot_send *out = &r->sending;
    return out->state == SEND_KEPT && out->head.last_index + 1 >= log_first(r->log) &&
           out->head.last_index > replica_match(r, to);
}

static void make(struct replica *r, uint64_t to)
{
    struct snapshot_send *out = &r->sending;
    assert(out->state == SEND_IDLE);
    assert(out->file == NULL);
    out->state = SEND_MAKING;
    out->to = to;
    out->wish = SEND_GO_ON;
    replica_say(r, 2, "node %llu %s: creating a snapshot for it", (unsigned long long)to,
                out->asked ? "has lost its state" : "needs entries that log compaction has removed");
    r->owner.snapshot_make(r->owner.ctx);
}

/* The core asks with every heartbeat that the follower cannot make use of. */
void snapshot_send_wanted(struct replica *r, uint64_t to)
{
    struct snapshot_send *out = &r->sending;
    snapshot_send_check(r);
    if (out->state != SEND_IDLE && out->state != SEND_KEPT)
        return;
    out->asked = false;
    if (kept_is_useful(r, to)) {
        if (out->to != to || replica_now(r) >= out->kept_ms + out->pause_ms)
            begin(r, to);
        return;
    }
    if (out->state == SEND_KEPT)
        leave(r, false);
    else if (replica_now(r) >= out->rest_ms)
        make(r, to);
}

/* Begin, or go on with, what a node without its state has asked for; false: not now. */
static bool give(struct replica *r, uint64_t to, uint64_t least)
{
    struct snapshot_send *out = &r->sending;
    bool under_way = out->state == SEND_MAKING || out->state == SEND_SENDING;
    if (under_way)
        return out->to == to && out->wish != SEND_END;
    if (out->state == SEND_REMOVING || (out->state == SEND_IDLE && replica_now(r) < out->rest_ms))
        return false;
    out->asked = true;
    if (out->state == SEND_IDLE)
        make(r, to);
    else if (out->head.last_index >= least)
        begin(r, to);
    else
        leave(r, false);
    return out->state == SEND_MAKING || out->state == SEND_SENDING;
}

/* Whoever cut its log at this entry had applied it: so ours is committed up to it, when we have it, too. After a power
 * failure nobody else may be there to say so, and that node has no vote before it has a state. */
static void learn_committed(struct replica *r, const struct frame_wanted *w)
{
    bool leads = raft_state(&r->raft) == RAFT_LEADER;
    if (w->term == 0 || leads || r->raft.snapshot.installing || w->least <= raft_commit_index(&r->raft) ||
        w->least > log_durable(r->log) || log_term_at(r->log, w->least) != w->term)
        return;
    core_raise_commit_index(&r->raft, w->least);
    replica_apply(r);
}

/* Whatever we are: a state that has reached the other one's log is right for it. One that is on its way already, at the
 * core's wish, will do. */
void snapshot_send_asked(struct replica *r, uint64_t to, const struct frame_wanted *w)
{
    uint64_t least = w->least;
    snapshot_send_check(r);
    learn_committed(r, w);
    if (r->failed)
        return;
    if (r->distrusted)
        state_fetch_answer(r, to, FRAME_STATE_NONE);
    else if (r->applied < least)
        state_fetch_answer(r, to, FRAME_STATE_BEHIND);
    else
        state_fetch_answer(r, to, give(r, to, least) ? FRAME_STATE_COMES : FRAME_STATE_BUSY);
}

static bool is_usable(const struct replica *r, const struct replica_snapshot *s)
{
    return s != NULL && s->conf_len <= sizeof r->sending.conf && s->index + 1 >= log_first(r->log) &&
           (r->sending.asked || raft_state((struct raft *)&r->raft) == RAFT_LEADER);
}

void replica_snapshot_made(struct replica *r, const struct replica_snapshot *s)
{
    struct snapshot_send *out = &r->sending;
    if (out->state != SEND_MAKING)
        return;
    out->state = SEND_SENDING;
    if (s == NULL)
        rest(r);
    if (out->wish == SEND_END || r->failed || !is_usable(r, s)) {
        leave(r, false);
        return;
    }
    if (r->io->ops->open(r->io, REPLICA_SNAPSHOT_FILE, IO_READ | IO_WRITE, &out->file) != 0) {
        replica_say(r, 0, "cannot open the new snapshot: %s", io_error());
        leave(r, false);
        return;
    }
    memcpy(out->conf, s->conf, s->conf_len);
    out->head = (struct frame_install){.last_index = s->index,
                                       .last_term = s->term,
                                       .conf_index = s->conf_index,
                                       .file_bytes = s->bytes,
                                       .chunk_bytes = FRAME_SNAPSHOT_WINDOW_BYTES,
                                       .conf_len = (uint32_t)s->conf_len,
                                       .highest_id = membership_highest_gone(r),
                                       .conf = out->conf};
    out->pause_ms = 0;
    if (replica_link_up(r, out->to))
        begin(r, out->to);
    else
        leave(r, true);
}

static void read_chunk(struct io_job *job)
{
    struct replica *r = replica_of(job);
    struct snapshot_send *out = &r->sending;
    out->chunk_len = r->io->ops->pread(out->file, out->chunk, out->chunk_bytes, out->chunk_offset);
    if (out->chunk_len < 0)
        snprintf(out->why, sizeof out->why, "%s", io_error());
}

/* The time of the next: a pace that was not kept is made up for only as far as a late timer explains. */
static void keep_pace(struct replica *r, size_t bytes)
{
    uint64_t now_us = r->io->ops->now_us(r->io);
    struct snapshot_send *out = &r->sending;
    if (out->pace_us + SEND_PACE_SLACK_US < now_us)
        out->pace_us = now_us - SEND_PACE_SLACK_US;
    if (r->snapshot_bytes_per_s > 0)
        out->pace_us += bytes * 1000000 / r->snapshot_bytes_per_s;
}

/* Times the chunk that has the most bytes in flight with it. A repeated chunk is never timed, because the
 * acknowledgment may be that of its first copy. */
static void note_sent(struct replica *r, size_t bytes)
{
    struct snapshot_send *out = &r->sending;
    out->sent += bytes;
    if (out->sent <= out->sent_most)
        return;
    out->sent_most = out->sent;
    if (out->sent - out->acked > out->timed.bytes)
        out->timed = (struct timed_chunk){out->sent, out->sent - out->acked, r->io->ops->now_us(r->io)};
}

static void send_chunk(struct replica *r, struct blob *blob)
{
    struct snapshot_send *out = &r->sending;
    uint8_t head[FRAME_CHUNK_HEAD_BYTES];
    struct frame_chunk c = {.snapshot_index = out->head.last_index,
                            .offset = out->sent,
                            .total = out->head.file_bytes,
                            .len = (uint32_t)blob->len};
    size_t head_len = frame_chunk_encode(&c, head);
    struct io_slice slice = {blob, 0, blob->len};
    keep_pace(r, blob->len);
    note_sent(r, blob->len);
    out->heard_ms = replica_now(r);
    r->io->ops->send(r->io, out->to, FRAME_SNAPSHOT_CHUNK, head, head_len, &slice, 1);
}

/* The size of the next chunk; 0: the window is full, or all is sent. */
static size_t next_chunk_bytes(struct replica *r)
{
    struct snapshot_send *out = &r->sending;
    uint64_t window = window_bytes(&out->window, r->io->ops->now_us(r->io)), in_flight = out->sent - out->acked;
    if (window > FRAME_SNAPSHOT_WINDOW_BYTES)
        window = FRAME_SNAPSHOT_WINDOW_BYTES;
    if (out->sent == out->head.file_bytes)
        return 0;
    size_t bytes = window / SEND_CHUNKS_PER_WINDOW;
    return in_flight + bytes <= window ? bytes : 0;
}

static void send_more(struct replica *r)
{
    struct snapshot_send *out = &r->sending;
    if (out->working)
        return;
    out->chunk_bytes = next_chunk_bytes(r);
    out->waiting = out->chunk_bytes > 0;
    if (out->waiting && r->io->ops->now_us(r->io) >= out->pace_us)
        read_next(r);
    else if (out->waiting)
        replica_arm(r); /* In a cluster at rest nothing else happens before the next heartbeat. */
}

static void chunk_read(struct io_job *job)
{
    struct replica *r = replica_of(job);
    struct snapshot_send *out = &r->sending;
    assert(out->state == SEND_SENDING);
    out->working = false;
    if (out->wish != SEND_GO_ON || r->failed || out->chunk_len <= 0) {
        if (out->chunk_len < 0)
            replica_say(r, 0, "cannot read the snapshot: %s", out->why);
        leave(r, out->wish == SEND_PAUSE && out->chunk_len > 0);
        return;
    }
    struct blob *blob = blob_copy(out->chunk, (size_t)out->chunk_len);
    if (blob == NULL) {
        leave(r, true);
        return;
    }
    if (out->chunk_offset == out->sent) /* An acknowledgment may have moved `sent` during the read. */
        send_chunk(r, blob);
    blob_unref(blob);
    send_more(r);
}

static void read_next(struct replica *r)
{
    struct snapshot_send *out = &r->sending;
    assert(out->state == SEND_SENDING);
    out->waiting = false;
    out->chunk_offset = out->sent;
    if (out->chunk == NULL && (out->chunk = malloc(FRAME_SNAPSHOT_WINDOW_BYTES)) == NULL) {
        leave(r, true);
        return;
    }
    submit(r, read_chunk, chunk_read);
}

/* It goes on asking: later, and for nothing but a look at whether there is space now. */
static void refused(struct replica *r)
{
    struct snapshot_send *out = &r->sending;
    if (out->pause_ms == 0)
        replica_say(r, 1, "node %llu cannot accept the snapshot now; see that node's log for the reason",
                    (unsigned long long)out->to);
    out->pause_ms = SEND_REST_MS;
    rest(r);
    leave(r, true);
}

/* A repeated offset replies to a head or follows a broken link: the chunks after that offset may be lost. */
static void note_acked(struct replica *r, uint64_t offset)
{
    struct snapshot_send *out = &r->sending;
    uint64_t now_us = r->io->ops->now_us(r->io);
    if (offset == out->acked || offset > out->sent)
        out->sent = offset;
    out->acked = offset;
    if (out->timed.bytes == 0 || offset < out->timed.end)
        return;
    window_note(&out->window, (struct window_sample){out->timed.bytes, now_us - out->timed.sent_us}, now_us);
    out->timed.bytes = 0;
}

void snapshot_send_ack(struct replica *r, uint64_t from, const struct frame_chunk_ack *a)
{
    struct snapshot_send *out = &r->sending;
    if (out->state != SEND_SENDING || out->to != from || a->snapshot_index != out->head.last_index)
        return;
    if (a->offset == FRAME_SNAPSHOT_REFUSED) {
        refused(r);
        return;
    }
    if (a->offset > out->head.file_bytes || a->offset < out->acked) { /* Less: it was no good to the follower. */
        leave(r, false);
        return;
    }
    note_acked(r, a->offset);
    out->heard_ms = replica_now(r);
    out->pause_ms = 0;
    send_more(r);
    if (out->acked == out->head.file_bytes)
        snapshot_send_check(r);
}

/* The core wants to know the term of the last entry that the follower has: that one stays, too. Without space to spare
 * nobody is waited for. */
uint64_t snapshot_send_holds(const struct replica *r)
{
    const struct snapshot_send *out = &r->sending;
    uint64_t needed = out->trail_to != 0 ? replica_match(r, out->trail_to) : UINT64_MAX;
    if (!log_has_reserve(r->log))
        return UINT64_MAX;
    if (out->state == SEND_MAKING)
        return 0;
    if ((out->state == SEND_SENDING || out->state == SEND_KEPT) && out->head.last_index < needed)
        needed = out->head.last_index;
    return needed == UINT64_MAX || needed == 0 ? needed : needed - 1;
}

void snapshot_send_stream(const struct replica *r, struct replica_stream *ret)
{
    const struct snapshot_send *out = &r->sending;
    if (out->state == SEND_SENDING)
        *ret = (struct replica_stream){out->to, out->acked, out->head.file_bytes};
    else if (out->state == SEND_MAKING || out->state == SEND_KEPT)
        *ret = (struct replica_stream){.peer = out->to};
}

void snapshot_send_release(struct replica *r)
{
    if (r->sending.file != NULL)
        r->io->ops->close(r->sending.file);
    free(r->sending.chunk);
}
