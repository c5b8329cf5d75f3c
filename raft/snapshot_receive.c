/* snapshot_receive.c - receiving a snapshot.
 *
 * The core hears of it only when the file is whole, synced and sound: from then on nothing may go wrong, since
 * between its UPDATE_SNAPSHOT and our PERSISTED_SNAPSHOT the core neither votes nor takes entries, and no event takes
 * it back. Until then any failure (a full disk, a bad file) just ends the attempt, and the old state stays as it was;
 * the leader sends it again. When only the link breaks, what has come is kept for a while, and the same file, sent
 * again by the same leader, goes on from there. A crash after the file is in place and before the log was reset is
 * mended at start (start.c, second case). */
#include "raft/io/array.h"
#include "raft/replica_internal.h"
#include <assert.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RECEIVE_KEEP_MS 60000          /* A part whose sender is away. */
#define RECEIVE_TELL_MS 1000           /* While the file is checked, which may take long. */
#define RECEIVE_SAY_MS 10000           /* Progress, for the operator. */
#define RECEIVE_QUEUE_BYTES (1u << 20) /* While more bytes wait for the disk, acknowledgments are withheld. */

static struct replica *replica_of(struct io_job *job)
{
    return (struct replica *)((char *)job - offsetof(struct replica, receiving.job));
}

static void drop(struct replica *r, const char *why)
{
    struct snapshot_receive *in = &r->receiving;
    if (in->state == RECEIVE_IDLE)
        return;
    if (in->writing) { /* The worker has the file: finish there. */
        in->failed = true;
        return;
    }
    if (in->file != NULL)
        in->file_close(in->file);
    in->file = NULL;
    in->state = RECEIVE_IDLE;
    r->fetch.patience_ms = 0; /* Another one is asked, if this was for want of a state. */
    r->io->ops->unlink(r->io, REPLICA_INCOMING_FILE);
    if (why != NULL)
        replica_say(r, 1, "discarded the snapshot from node %llu: %s", (unsigned long long)in->from, why);
}

static void ack(struct replica *r, uint64_t to, uint64_t index, uint64_t written)
{
    struct frame_chunk_ack a = {.snapshot_index = index, .offset = written};
    uint8_t buf[FRAME_CHUNK_ACK_BYTES];
    size_t len = frame_chunk_ack_encode(&a, buf);
    r->io->ops->send(r->io, to, FRAME_SNAPSHOT_ACK, buf, len, NULL, 0);
}

/* Chunks are acknowledged before they are written, so that the sender's window measures the link and not this disk.
 * Only the end of the file waits for the fsync. */
static void ack_received(struct replica *r, bool repeats)
{
    struct snapshot_receive *in = &r->receiving;
    bool must_wait = in->queue_len > RECEIVE_QUEUE_BYTES || (in->writing && in->received == in->head.file_bytes);
    if (in->state != RECEIVE_FILLING || must_wait || (in->acked == in->received && !repeats))
        return;
    in->acked = in->received;
    ack(r, in->from, in->head.last_index, in->acked);
}

/* Said once, until one gets further: the leader goes on asking. */
static void refuse(struct replica *r, uint64_t to, const struct frame_install *head, const char *why)
{
    if (!r->receiving.refusing)
        replica_say(r, 0,
                    "cannot store the snapshot of %llu bytes from node %llu: %s. The local state is unchanged, and the "
                    "transfer is retried until there is enough free space",
                    (unsigned long long)head->file_bytes, (unsigned long long)to, why);
    r->receiving.refusing = true;
    snprintf(r->fetch.words, sizeof r->fetch.words, "%s", why);
    ack(r, to, head->last_index, FRAME_SNAPSHOT_REFUSED);
}

/* The old state stays until the new one is whole: both must fit. */
static bool has_space(struct replica *r, uint64_t from, const struct frame_install *m)
{
    uint64_t space;
    char why[96];
    if (r->io->ops->space == NULL || r->io->ops->space(r->io, &space) != 0 ||
        (space >= r->reserve_bytes && space - r->reserve_bytes >= m->file_bytes))
        return true;
    snprintf(why, sizeof why, "the disk has %llu bytes free, and disk_reserve_bytes is %llu", (unsigned long long)space,
             (unsigned long long)r->reserve_bytes);
    refuse(r, from, m, why);
    return false;
}

static bool is_same_file(const struct snapshot_receive *in, uint64_t from, const struct frame_install *m)
{
    const struct frame_install *h = &in->head;
    return in->from == from && h->term == m->term && h->last_index == m->last_index && h->last_term == m->last_term &&
           h->file_bytes == m->file_bytes;
}

/* On from where it stood. */
static void resume(struct replica *r)
{
    struct snapshot_receive *in = &r->receiving;
    assert(in->state == RECEIVE_FILLING || in->state == RECEIVE_BROKEN);
    assert(in->file != NULL);
    if (in->state == RECEIVE_BROKEN)
        replica_say(r, 2, "resuming the snapshot from node %llu at byte %llu", (unsigned long long)in->from,
                    (unsigned long long)in->received);
    in->state = RECEIVE_FILLING;
    in->heard_ms = replica_now(r);
    ack_received(r, true);
}

static void begin(struct replica *r, uint64_t from, const struct frame_install *m)
{
    struct snapshot_receive *in = &r->receiving;
    assert(in->state == RECEIVE_IDLE);
    assert(!in->writing);
    assert(m->conf_len <= sizeof in->conf);
    r->io->ops->unlink(r->io, REPLICA_INCOMING_FILE); /* Of an attempt that a crash ended. */
    if (!has_space(r, from, m))
        return;
    if (r->io->ops->open(r->io, REPLICA_INCOMING_FILE, IO_READ | IO_WRITE | IO_CREATE, &in->file) != 0) {
        refuse(r, from, m, io_error());
        return;
    }
    in->state = RECEIVE_FILLING;
    in->from = from;
    in->head = *m;
    memcpy(in->conf, m->conf, m->conf_len);
    in->head.conf = in->conf;
    in->written = in->received = in->queue_len = 0;
    in->failed = in->writing = false;
    in->told_ms = in->heard_ms = replica_now(r);
    in->file_close = r->io->ops->close;
    replica_say(r, 2, "receiving a snapshot at index %llu, %llu bytes, from node %llu",
                (unsigned long long)m->last_index, (unsigned long long)m->file_bytes, (unsigned long long)from);
    ack_received(r, true);
}

/* What it holds is committed and applied, so our log, or what stands for it, has it: the leader's core must hear of
 * that, too. */
static void have_it(struct replica *r, uint64_t from, const struct frame_install *m)
{
    struct raft_message result;
    ack(r, from, m->last_index, m->file_bytes);
    if (log_durable(r->log) < m->last_index)
        return;
    memset(&result, 0, sizeof result);
    result.type = RAFT_APPEND_ENTRIES_RESULT;
    result.server_id = from;
    result.append_entries_result.term = raft_current_term(&r->raft);
    result.append_entries_result.last_log_index = m->last_index;
    send_message(r, &result);
}

/* The term and the highest ID must reach the disk before the state does: the entries that named that ID never come
 * here. The sender repeats its announcement. */
static bool is_prepared_for(struct replica *r, const struct frame_install *m)
{
    if (m->highest_id != 0)
        peer_dirs_name(&r->peer_dirs, &m->highest_id, 1);
    return log_vote_is_durable(r->log) && peer_dirs_is_durable(&r->peer_dirs, m->highest_id);
}

/* A state that is not trusted is about to be quarantined: one that took its place now would go, too, with all that had
 * been acknowledged on the strength of it. */
static void take_head(struct replica *r, uint64_t from, const struct frame_install *m)
{
    struct snapshot_receive *in = &r->receiving;
    bool known = replica_link_up(r, from); /* Whoever leads may have got its vote after the last list that we have. */
    if (!known || r->distrusted || m->term < raft_current_term(&r->raft) || m->conf_len > sizeof in->conf ||
        raft_state(&r->raft) == RAFT_LEADER || !state_fetch_takes(r, from, m))
        return;
    if (lineage_rejects_snapshot(r, from, m))
        return;
    if (m->last_index <= r->applied) {
        have_it(r, from, m);
        return;
    }
    bool filling = in->state == RECEIVE_FILLING || in->state == RECEIVE_BROKEN;
    if (filling && !in->failed && is_same_file(in, from, m)) {
        resume(r);
        return;
    }
    /* It comes from the newest leader, who has begun anew. Even at the same index it may be another file. */
    if (filling)
        drop(r, "a new snapshot transfer has started");
    if (in->state == RECEIVE_IDLE && is_prepared_for(r, m)) /* Else the leader will ask again. */
        begin(r, from, m);
}

static void write_chunk(struct io_job *job)
{
    struct replica *r = replica_of(job);
    struct snapshot_receive *in = &r->receiving;
    struct iovec iov = {in->chunk, in->chunk_len};
    const struct io_ops *ops = r->io->ops;
    int rc = ops->pwritev(in->file, &iov, 1, in->written);
    if (rc == 0 && ops->write_out != NULL)
        rc = ops->write_out(in->file, in->written, in->chunk_len);
    if (rc == 0 && in->written + in->chunk_len == in->head.file_bytes)
        rc = ops->sync(in->file);
    snprintf(in->why, sizeof in->why, "%s", rc == 0 ? "" : io_error());
}

static void could_not_write(struct replica *r)
{
    struct snapshot_receive *in = &r->receiving;
    struct frame_install head = in->head;
    drop(r, NULL);
    refuse(r, in->from, &head, in->why);
}

static void say_progress(struct replica *r)
{
    struct snapshot_receive *in = &r->receiving;
    if (replica_now(r) < in->told_ms + RECEIVE_SAY_MS)
        return;
    in->told_ms = replica_now(r);
    replica_say(r, 2, "snapshot from node %llu: received %llu of %llu bytes", (unsigned long long)in->from,
                (unsigned long long)in->written, (unsigned long long)in->head.file_bytes);
}

static void chunk_written(struct io_job *job);

/* Writes all queued bytes, unless a write is running. */
static void write_queue(struct replica *r)
{
    struct snapshot_receive *in = &r->receiving;
    if (in->writing || in->queue_len == 0)
        return;
    in->chunk = in->queue;
    in->chunk_len = in->queue_len;
    in->queue = NULL;
    in->queue_len = in->queue_cap = 0;
    in->writing = true;
    in->job = (struct io_job){.run = write_chunk, .done = chunk_written};
    r->io->ops->submit(r->io, IO_LANE_SPARE, &in->job);
}

static void chunk_written(struct io_job *job)
{
    struct replica *r = replica_of(job);
    struct snapshot_receive *in = &r->receiving;
    assert(in->writing);
    assert(in->state == RECEIVE_FILLING || in->state == RECEIVE_BROKEN);
    assert(in->chunk_len <= in->head.file_bytes - in->written);
    in->writing = false;
    free(in->chunk);
    in->chunk = NULL;
    if (in->failed || r->failed) {
        drop(r, "a new snapshot transfer has started");
        return;
    }
    if (in->why[0] != '\0') {
        could_not_write(r);
        return;
    }
    in->written += in->chunk_len;
    in->refusing = false;
    write_queue(r);
    ack_received(r, false);
    say_progress(r);
    if (in->written < in->head.file_bytes)
        return;
    in->file_close(in->file);
    in->file = NULL;
    in->state = RECEIVE_CHECKING; /* Its sender is no longer needed. */
    r->owner.snapshot_check(r->owner.ctx);
}

static void take_chunk(struct replica *r, uint64_t from, const struct frame_chunk *c)
{
    struct snapshot_receive *in = &r->receiving;
    if (in->state != RECEIVE_FILLING || in->from != from || c->snapshot_index != in->head.last_index || in->failed)
        return;
    if (c->offset > in->received || c->offset + c->len <= in->received)
        return; /* An earlier chunk was lost, and the sender will go back; or this one was sent twice. */
    size_t len = c->offset + c->len - in->received;
    if (c->total != in->head.file_bytes || in->queue_len + len > RECEIVE_QUEUE_BYTES + FRAME_SNAPSHOT_WINDOW_BYTES) {
        drop(r, "a chunk has an unexpected size");
        return;
    }
    if (!array_reserve(&in->queue, &in->queue_cap, in->queue_len + len)) {
        drop(r, "out of memory");
        return;
    }
    in->heard_ms = replica_now(r);
    replica_hears_bytes(r, from, FRAME_SNAPSHOT_CHUNK); /* Heartbeats may be queued behind the chunks. */
    memcpy(in->queue + in->queue_len, c->bytes + c->len - len, len);
    in->queue_len += len;
    in->received += len;
    write_queue(r);
    ack_received(r, false);
}

void snapshot_receive_frame(struct replica *r, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len)
{
    struct frame_install head;
    struct frame_chunk chunk;
    if (kind == FRAME_INSTALL && frame_install_decode(payload, len, &head) == 0)
        take_head(r, from, &head);
    else if (kind == FRAME_SNAPSHOT_CHUNK && frame_chunk_decode(payload, len, &chunk) == 0)
        take_chunk(r, from, &chunk);
}

void snapshot_receive_peer_down(struct replica *r, uint64_t peer)
{
    struct snapshot_receive *in = &r->receiving;
    if (in->state != RECEIVE_FILLING || in->from != peer)
        return;
    in->state = RECEIVE_BROKEN;
    replica_say(r, 1, "the snapshot from node %llu was interrupted at byte %llu of %llu: the connection was lost",
                (unsigned long long)peer, (unsigned long long)in->written, (unsigned long long)in->head.file_bytes);
}

/* When only our direction was broken its sender still waits for an answer that was lost. */
void snapshot_receive_peer_up(struct replica *r, uint64_t peer)
{
    if (r->receiving.state == RECEIVE_BROKEN && r->receiving.from == peer && !r->receiving.failed)
        resume(r);
}

void snapshot_receive_tick(struct replica *r)
{
    struct snapshot_receive *in = &r->receiving;
    uint64_t now = replica_now(r);
    bool filling = in->state == RECEIVE_FILLING || in->state == RECEIVE_BROKEN;
    if (filling && r->applied >= in->head.last_index)
        drop(r, "the snapshot is no longer needed");
    else if (filling && now > in->heard_ms + RECEIVE_KEEP_MS)
        drop(r, "timed out waiting for the next chunk");
    if (in->state >= RECEIVE_CHECKING && now >= in->told_ms + RECEIVE_TELL_MS) {
        in->told_ms = now;
        ack(r, in->from, in->head.last_index, in->head.file_bytes);
    }
}

/* Who vouches for the file: its sender, when there was no newer term since; else whoever leads now, for what is
 * committed stays so. 0: nobody. */
static uint64_t voucher(const struct replica *r)
{
    return r->receiving.head.term >= raft_current_term(&r->raft) ? r->receiving.from : r->leader;
}

static bool is_needed(struct replica *r)
{
    return !r->distrusted && r->receiving.head.last_index > r->applied && raft_state(&r->raft) != RAFT_LEADER &&
           voucher(r) != 0;
}

static void files_replaced(struct io_job *job);

static void replace_files(struct io_job *job)
{
    struct replica *r = replica_of(job);
    r->owner.snapshot_replace(r->owner.ctx);
}

static void begin_install(struct replica *r)
{
    struct snapshot_receive *in = &r->receiving;
    assert(in->state == RECEIVE_CHECKING);
    assert(in->file == NULL);
    assert(in->written == in->head.file_bytes);
    in->state = RECEIVE_INSTALLING;
    in->writing = true;
    in->job = (struct io_job){.run = replace_files, .done = files_replaced};
    r->io->ops->submit(r->io, IO_LANE_SPARE, &in->job);
}

bool replica_replaces_state(const struct replica *r)
{
    return r->receiving.state == RECEIVE_INSTALLING;
}

/* Without a state there is no core that could be asked. */
static void fill(struct replica *r, bool ok)
{
    struct snapshot_receive *in = &r->receiving;
    if (!ok) {
        drop(r, "the file is corrupt or cannot be verified");
        ack(r, in->from, in->head.last_index, 0);
    } else {
        begin_install(r);
    }
}

struct log_id replica_snapshot_announced(const struct replica *r)
{
    return (struct log_id){r->receiving.head.last_term, r->receiving.head.last_index};
}

/* The core's view of it. */
void replica_snapshot_checked(struct replica *r, bool ok)
{
    struct snapshot_receive *in = &r->receiving;
    if (in->state != RECEIVE_CHECKING || r->failed)
        return;
    if (r->fetch.awaiting) {
        fill(r, ok);
        return;
    }
    if (!ok || !is_needed(r)) {
        drop(r, ok ? "the snapshot is no longer needed" : "the file is corrupt or cannot be verified");
        ack(r, in->from, in->head.last_index, 0); /* Its sender need not wait for us to put it in place. */
        return;
    }
    struct raft_message m;
    char address[REPLICA_ADDRESS_MAX];
    memset(&m, 0, sizeof m);
    struct raft_buffer conf = {in->conf, in->head.conf_len};
    uint64_t term = raft_current_term(&r->raft);
    m.type = RAFT_INSTALL_SNAPSHOT;
    m.server_id = voucher(r);
    m.server_address = address;
    replica_address_of(r, m.server_id, address);
    m.install_snapshot.term = in->head.term > term ? in->head.term : term;
    m.install_snapshot.last_index = in->head.last_index;
    m.install_snapshot.last_term = in->head.last_term;
    m.install_snapshot.conf_index = in->head.conf_index;
    if (raft_configuration_decode(&conf, &m.install_snapshot.conf) != 0) {
        replica_fail(r, "out of memory");
        return;
    }
    struct raft_event event = {.type = RAFT_RECEIVE};
    event.receive.message = &m;
    replica_step(r, &event, NULL);
    if (!r->failed && in->state == RECEIVE_CHECKING)
        drop(r, "the Raft log already contains the snapshot's last entry");
}

void snapshot_receive_update(struct replica *r, const struct raft_snapshot_metadata *metadata)
{
    assert(metadata->index == r->receiving.head.last_index);
    r->receiving.metadata = *metadata;
    begin_install(r);
}

/* The state has been replaced. The log follows, and then the core. */
static void finish_install(struct replica *r)
{
    struct snapshot_receive *in = &r->receiving;
    assert(in->head.last_index > r->applied); /* The state never goes back. */
    assert(raft_state(&r->raft) == RAFT_FOLLOWER);
    if (log_reset(r->log, in->head.last_index, in->head.last_term) != 0) {
        replica_fail(r, "out of memory");
        return;
    }
    r->applied = in->head.last_index;
    r->snapshot_given = in->head.last_index;
    r->snapshots_installed++;
    in->state = RECEIVE_IDLE;
    replica_say(r, 2, "installed the snapshot at index %llu", (unsigned long long)in->head.last_index);
    struct raft_event event = {.type = RAFT_PERSISTED_SNAPSHOT};
    event.persisted_snapshot.metadata = in->metadata;
    event.persisted_snapshot.last = true;
    membership_committed(r, &in->metadata.configuration);
    if (r->failed)
        return;
    raft_configuration_init(&in->metadata.configuration); /* The core takes it. */
    replica_step(r, &event, NULL);
    if (!r->failed)
        replica_follow_members(r);
}

/* If the old state was found corrupt meanwhile, the new file is about to be quarantined and must not be
 * acknowledged. */
static void files_replaced(struct io_job *job)
{
    struct replica *r = replica_of(job);
    assert(replica_replaces_state(r));
    r->receiving.writing = false;
    if (r->failed || r->distrusted)
        return;
    if (r->owner.snapshot_install(r->owner.ctx) != 0)
        replica_fail(r, "cannot install the snapshot");
    else if (r->fetch.awaiting)
        state_fetch_installed(r);
    else
        finish_install(r);
}

void snapshot_receive_stream(const struct replica *r, struct replica_stream *ret)
{
    const struct snapshot_receive *in = &r->receiving;
    if (in->state != RECEIVE_IDLE)
        *ret = (struct replica_stream){in->from, in->written, in->head.file_bytes};
}

void snapshot_receive_release(struct replica *r)
{
    struct snapshot_receive *in = &r->receiving;
    if (in->file != NULL)
        in->file_close(in->file);
    free(in->chunk);
    free(in->queue);
    raft_configuration_close(&in->metadata.configuration);
}
