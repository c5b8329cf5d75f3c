/* snapshot_send.c - sending a snapshot to a follower whose next entry is no longer in the log.
 *
 *     the core asks --> the owner makes the file (off the loop) --> head --> one chunk at a time, read off the loop,
 * the next when the last was acknowledged as written and the pace allows --> the follower says so by its AppendEntries
 * result
 *
 * One chunk under way bounds memory at both ends and leaves the link to entries and heartbeats. One follower at a
 * time; the core asks again for others, and for one whose attempt ended. When a link breaks, a follower falls silent or
 * its disk is full, the file is kept for a while: the attempt goes on where it stood, or begins again, without another
 * copy of the state. The log is held at the file's index meanwhile, and then until the follower has caught up - unless
 * the disk runs out of space, for then the others come first. */
#include "raft/replica_internal.h"
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#define OFFER_CHUNK_BYTES (256u << 10)
#define OFFER_SILENCE_MS 4000 /* To write a chunk; */
#define OFFER_CHECK_MS 30000  /* to check the file and put it in place, or to say that it is still at it. */
#define OFFER_KEEP_MS 60000   /* A file that nobody asks for. */
#define OFFER_REST_MS 2000    /* After a follower could not take it. */
#define OFFER_REST_MAX_MS 64000
#define OFFER_TRAIL_MS 30000 /* To read the log behind an installed snapshot. */
#define OFFER_ASK_MS 1500    /* Not a word for so long: ask where it stands. */
#define OFFER_SAY_MS 10000   /* Progress, for the operator. */

static struct replica *replica_of(struct io_job *job)
{
    return (struct replica *)((char *)job - offsetof(struct replica, offer.job));
}

static void submit(struct replica *r, void (*run)(struct io_job *), void (*done)(struct io_job *))
{
    struct offer *of = &r->offer;
    of->working = true;
    of->job = (struct io_job){.run = run, .done = done};
    r->io->ops->submit(r->io, IO_LANE_SPARE, &of->job);
}

/* Not on the loop: with a large file it takes a while. */
static void remove_file(struct io_job *job)
{
    struct replica *r = replica_of(job);
    if (r->offer.file != NULL && r->io->ops->give_back != NULL)
        r->io->ops->give_back(r->offer.file);
    if (r->offer.file != NULL)
        r->io->ops->close(r->offer.file);
    r->offer.file = NULL;
    r->io->ops->unlink(r->io, REPLICA_SNAPSHOT_FILE);
}

static void file_removed(struct io_job *job)
{
    struct replica *r = replica_of(job);
    r->offer.working = false;
    r->offer.state = OFFER_IDLE;
}

/* The end of an attempt; keep: but not of the file. A worker that has it is waited for. */
static void leave(struct replica *r, bool keep)
{
    struct offer *of = &r->offer;
    if (of->state == OFFER_REMOVING)
        return;
    if (of->working || of->state == OFFER_MAKING) {
        of->wish = keep && of->wish != OFFER_END ? OFFER_PAUSE : OFFER_END;
        return;
    }
    of->wish = OFFER_GO_ON;
    of->waiting = false;
    of->kept_ms = replica_now(r);
    of->state = keep && of->file != NULL ? OFFER_KEPT : OFFER_REMOVING;
    if (of->state == OFFER_REMOVING)
        submit(r, remove_file, file_removed);
}

/* Not again at once, and ever more seldom: a copy of the state is much work to do in vain. */
static void rest(struct replica *r)
{
    struct offer *of = &r->offer;
    uint64_t ms = (uint64_t)OFFER_REST_MS << of->failures;
    of->rest_ms = replica_now(r) + (ms < OFFER_REST_MAX_MS ? ms : OFFER_REST_MAX_MS);
    if (ms < OFFER_REST_MAX_MS)
        of->failures++;
}

void offer_stop(struct replica *r, uint64_t peer)
{
    struct offer *of = &r->offer;
    if (peer == 0) {
        of->trail_to = 0;
        of->rest_ms = of->failures = 0;
        if (of->state != OFFER_IDLE && (!of->asked || r->distrusted))
            leave(r, false);
    } else if (of->state == OFFER_SENDING && of->to == peer) {
        leave(r, true);
    }
}

static double seconds_since(const struct replica *r, uint64_t ms)
{
    return (double)(replica_now(r) - ms) / 1000;
}

static void arrived(struct replica *r)
{
    struct offer *of = &r->offer;
    r->snapshots_sent++;
    of->rest_ms = of->failures = 0;
    replica_say(r, 2, "node %llu has %s the snapshot at index %llu: %llu bytes in %.1f s", (unsigned long long)of->to,
                of->asked ? "taken in" : "installed", (unsigned long long)of->head.last_index,
                (unsigned long long)of->head.file_bytes, seconds_since(r, of->begun_ms));
    of->trail_to = of->asked ? 0 : of->to; /* Who asked begins anew, and is no follower yet. */
    of->trail_ms = replica_now(r);
    leave(r, false);
}

static void send_head(struct replica *r)
{
    uint8_t buf[FRAME_INSTALL_BYTES_MAX];
    r->offer.head.term = raft_current_term(&r->raft);
    size_t len = frame_install_encode(&r->offer.head, buf);
    r->io->ops->send(r->io, r->offer.to, FRAME_INSTALL, buf, len, NULL, 0);
}

/* What it said may be lost with a link that broke. */
static void ask_again(struct replica *r)
{
    struct offer *of = &r->offer;
    uint64_t now = replica_now(r);
    if (now < of->heard_ms + OFFER_ASK_MS || now < of->asked_ms + OFFER_ASK_MS)
        return;
    of->asked_ms = now;
    send_head(r);
}

static void say_progress(struct replica *r)
{
    struct offer *of = &r->offer;
    if (replica_now(r) < of->said_ms + OFFER_SAY_MS)
        return;
    of->said_ms = replica_now(r);
    replica_say(r, 2, "the snapshot for node %llu: %llu of %llu bytes sent", (unsigned long long)of->to,
                (unsigned long long)of->acked, (unsigned long long)of->head.file_bytes);
}

/* It is over when the follower's log has got there. One that has no more to say is not waited for: the log is held
 * for it, and others may want one. */
static void check_sending(struct replica *r)
{
    struct offer *of = &r->offer;
    bool sent = of->acked == of->head.file_bytes;
    if (sent && (of->asked || replica_match(r, of->to) >= of->head.last_index))
        arrived(r);
    else if (of->waiting || of->working)
        say_progress(r); /* It is our turn. */
    else if (replica_now(r) > of->heard_ms + (sent ? OFFER_CHECK_MS : OFFER_SILENCE_MS))
        leave(r, !sent);
    else
        ask_again(r);
}

/* Once the log is longer than the file it is cheaper to make another one. */
static bool log_is_too_long(const struct replica *r)
{
    return log_disk_bytes(r->log) > r->keep_bytes + r->offer.head.file_bytes || !log_has_reserve(r->log);
}

static void check_trail(struct replica *r)
{
    struct offer *of = &r->offer;
    if (of->trail_to == 0)
        return;
    bool there = replica_match(r, of->trail_to) + REPLICA_CAUGHT_UP_ENTRIES >= log_last(r->log);
    if (there || !replica_link_up(r, of->trail_to) || replica_now(r) > of->trail_ms + OFFER_TRAIL_MS)
        of->trail_to = 0;
}

static void read_next(struct replica *r);

void offer_check(struct replica *r)
{
    struct offer *of = &r->offer;
    check_trail(r);
    if (of->state == OFFER_SENDING)
        check_sending(r);
    if (of->state == OFFER_SENDING && of->waiting && r->io->ops->now_us(r->io) >= of->pace_us)
        read_next(r);
    if (of->state == OFFER_KEPT && (replica_now(r) > of->kept_ms + OFFER_KEEP_MS || log_is_too_long(r)))
        leave(r, false);
}

uint64_t offer_timer(const struct replica *r)
{
    return r->offer.state == OFFER_SENDING && r->offer.waiting ? r->offer.pace_us / 1000 + 1 : UINT64_MAX;
}

static void begin(struct replica *r, uint64_t to)
{
    struct offer *of = &r->offer;
    of->state = OFFER_SENDING;
    of->to = to;
    of->acked = 0;
    of->waiting = false;
    of->heard_ms = of->begun_ms = of->said_ms = replica_now(r);
    of->pace_us = r->io->ops->now_us(r->io);
    send_head(r);
}

/* Of use to this follower, and with a log behind it that leads on. */
static bool kept_is_useful(const struct replica *r, uint64_t to)
{
    const struct offer *of = &r->offer;
    return of->state == OFFER_KEPT && of->head.last_index + 1 >= log_first(r->log) &&
           of->head.last_index > replica_match(r, to);
}

static void make(struct replica *r, uint64_t to)
{
    struct offer *of = &r->offer;
    of->state = OFFER_MAKING;
    of->to = to;
    of->wish = OFFER_GO_ON;
    replica_say(r, 2, "node %llu is %s: making a snapshot for it", (unsigned long long)to,
                of->asked ? "without its state" : "too far behind for the log");
    r->owner.snapshot_make(r->owner.ctx);
}

/* The core asks with every heartbeat that the follower cannot make use of. */
void offer_wanted(struct replica *r, uint64_t to)
{
    struct offer *of = &r->offer;
    offer_check(r);
    if (of->state != OFFER_IDLE && of->state != OFFER_KEPT)
        return;
    of->asked = false;
    if (kept_is_useful(r, to)) {
        if (of->to != to || replica_now(r) >= of->kept_ms + of->pause_ms)
            begin(r, to);
        return;
    }
    if (of->state == OFFER_KEPT)
        leave(r, false);
    else if (replica_now(r) >= of->rest_ms)
        make(r, to);
}

/* Begin, or go on with, what a node without its state has asked for; false: not now. */
static bool give(struct replica *r, uint64_t to, uint64_t least)
{
    struct offer *of = &r->offer;
    bool under_way = of->state == OFFER_MAKING || of->state == OFFER_SENDING;
    if (under_way)
        return of->to == to && of->wish != OFFER_END;
    if (of->state == OFFER_REMOVING || (of->state == OFFER_IDLE && replica_now(r) < of->rest_ms))
        return false;
    of->asked = true;
    if (of->state == OFFER_IDLE)
        make(r, to);
    else if (of->head.last_index >= least)
        begin(r, to);
    else
        leave(r, false);
    return of->state == OFFER_MAKING || of->state == OFFER_SENDING;
}

/* Whoever cut its log at this entry had applied it: so ours is committed up to it, when we have it, too. After a power
 * failure nobody else may be there to say so, and that node has no vote before it has a state. */
static void learn_committed(struct replica *r, const struct frame_wanted *w)
{
    bool leads = raft_state(&r->raft) == RAFT_LEADER;
    if (w->term == 0 || leads || r->raft.snapshot.installing || w->least <= raft_commit_index(&r->raft) ||
        w->least > log_durable(r->log) || log_term_at(r->log, w->least) != w->term)
        return;
    r->raft.commit_index = w->least;
    replica_apply(r);
}

/* Whatever we are: a state that has reached the other one's log is right for it. One that is on its way already, at the
 * core's wish, will do. */
void offer_asked(struct replica *r, uint64_t to, const struct frame_wanted *w)
{
    uint64_t least = w->least;
    offer_check(r);
    learn_committed(r, w);
    if (r->failed)
        return;
    if (r->distrusted)
        refill_answer(r, to, FRAME_STATE_NONE);
    else if (r->applied < least)
        refill_answer(r, to, FRAME_STATE_BEHIND);
    else
        refill_answer(r, to, give(r, to, least) ? FRAME_STATE_COMES : FRAME_STATE_BUSY);
}

static bool is_usable(const struct replica *r, const struct replica_snapshot *s)
{
    return s != NULL && s->conf_len <= sizeof r->offer.conf && s->index + 1 >= log_first(r->log) &&
           (r->offer.asked || raft_state((struct raft *)&r->raft) == RAFT_LEADER);
}

void replica_snapshot_made(struct replica *r, const struct replica_snapshot *s)
{
    struct offer *of = &r->offer;
    if (of->state != OFFER_MAKING)
        return;
    of->state = OFFER_SENDING;
    if (s == NULL)
        rest(r);
    if (of->wish == OFFER_END || r->failed || !is_usable(r, s)) {
        leave(r, false);
        return;
    }
    if (r->io->ops->open(r->io, REPLICA_SNAPSHOT_FILE, IO_READ | IO_WRITE, &of->file) != 0) {
        replica_say(r, 0, "cannot read the snapshot that was made: %s", r->io->error);
        leave(r, false);
        return;
    }
    memcpy(of->conf, s->conf, s->conf_len);
    of->head = (struct frame_install){.last_index = s->index,
                                      .last_term = s->term,
                                      .conf_index = s->conf_index,
                                      .file_bytes = s->bytes,
                                      .chunk_bytes = OFFER_CHUNK_BYTES,
                                      .conf_len = (uint32_t)s->conf_len,
                                      .highest_id = membership_highest_gone(r),
                                      .conf = of->conf};
    of->pause_ms = 0;
    if (replica_link_up(r, of->to))
        begin(r, of->to);
    else
        leave(r, true);
}

static void read_chunk(struct io_job *job)
{
    struct replica *r = replica_of(job);
    struct offer *of = &r->offer;
    of->chunk_len = r->io->ops->pread(of->file, of->chunk, OFFER_CHUNK_BYTES, of->acked);
}

/* The time of the next: a pace that was not kept is not made up for. */
static void keep_pace(struct replica *r, size_t bytes)
{
    uint64_t now_us = r->io->ops->now_us(r->io);
    struct offer *of = &r->offer;
    if (of->pace_us < now_us)
        of->pace_us = now_us;
    if (r->snapshot_bytes_per_s > 0)
        of->pace_us += bytes * 1000000 / r->snapshot_bytes_per_s;
}

static void send_chunk(struct replica *r, struct blob *blob)
{
    struct offer *of = &r->offer;
    uint8_t head[FRAME_CHUNK_HEAD_BYTES];
    struct frame_chunk c = {.snapshot_index = of->head.last_index,
                            .offset = of->acked,
                            .total = of->head.file_bytes,
                            .len = (uint32_t)blob->len};
    size_t head_len = frame_chunk_encode(&c, head);
    struct io_slice slice = {blob, 0, blob->len};
    keep_pace(r, blob->len);
    of->heard_ms = replica_now(r);
    r->io->ops->send(r->io, of->to, FRAME_SNAPSHOT_CHUNK, head, head_len, &slice, 1);
}

static void chunk_read(struct io_job *job)
{
    struct replica *r = replica_of(job);
    struct offer *of = &r->offer;
    of->working = false;
    if (of->wish != OFFER_GO_ON || r->failed || of->chunk_len <= 0) {
        if (of->chunk_len < 0)
            replica_say(r, 0, "the snapshot cannot be read: %s", r->io->error);
        leave(r, of->wish == OFFER_PAUSE && of->chunk_len > 0);
        return;
    }
    struct blob *blob = blob_copy(of->chunk, (size_t)of->chunk_len);
    if (blob == NULL) {
        leave(r, true);
        return;
    }
    send_chunk(r, blob);
    blob_unref(blob);
}

static void read_next(struct replica *r)
{
    struct offer *of = &r->offer;
    of->waiting = false;
    if (of->chunk == NULL && (of->chunk = malloc(OFFER_CHUNK_BYTES)) == NULL) {
        leave(r, true);
        return;
    }
    submit(r, read_chunk, chunk_read);
}

/* It goes on asking: later, and for nothing but a look at whether there is space now. */
static void refused(struct replica *r)
{
    struct offer *of = &r->offer;
    if (of->pause_ms == 0)
        replica_say(r, 1, "node %llu cannot take the snapshot for now: its log says why", (unsigned long long)of->to);
    of->pause_ms = OFFER_REST_MS;
    rest(r);
    leave(r, true);
}

void offer_ack(struct replica *r, uint64_t from, const struct frame_chunk_ack *a)
{
    struct offer *of = &r->offer;
    if (of->state != OFFER_SENDING || of->to != from || a->snapshot_index != of->head.last_index || of->working)
        return;
    if (a->offset == FRAME_SNAPSHOT_REFUSED) {
        refused(r);
        return;
    }
    if (a->offset > of->head.file_bytes || a->offset < of->acked) { /* Less: it was no good to the follower. */
        leave(r, false);
        return;
    }
    of->acked = a->offset;
    of->heard_ms = replica_now(r);
    of->pause_ms = 0;
    if (of->acked == of->head.file_bytes) {
        offer_check(r);
    } else if (r->io->ops->now_us(r->io) >= of->pace_us) {
        read_next(r);
    } else {
        of->waiting = true;
        replica_arm(r); /* In a cluster at rest nothing else happens before the next heartbeat. */
    }
}

/* The core wants to know the term of the last entry that the follower has: that one stays, too. Without space to spare
 * nobody is waited for. */
uint64_t offer_holds(const struct replica *r)
{
    const struct offer *of = &r->offer;
    uint64_t needed = of->trail_to != 0 ? replica_match(r, of->trail_to) : UINT64_MAX;
    if (!log_has_reserve(r->log))
        return UINT64_MAX;
    if (of->state == OFFER_MAKING)
        return 0;
    if ((of->state == OFFER_SENDING || of->state == OFFER_KEPT) && of->head.last_index < needed)
        needed = of->head.last_index;
    return needed == UINT64_MAX || needed == 0 ? needed : needed - 1;
}

void offer_stream(const struct replica *r, struct replica_stream *ret)
{
    const struct offer *of = &r->offer;
    if (of->state == OFFER_SENDING)
        *ret = (struct replica_stream){of->to, of->acked, of->head.file_bytes};
    else if (of->state == OFFER_MAKING || of->state == OFFER_KEPT)
        *ret = (struct replica_stream){.peer = of->to};
}

void offer_release(struct replica *r)
{
    if (r->offer.file != NULL)
        r->io->ops->close(r->offer.file);
    free(r->offer.chunk);
}
