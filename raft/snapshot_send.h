/* snapshot_send.h - sending a snapshot, to one peer at a time. Inside the replica only; loop thread.
 * It is wanted by the core, for a follower behind the log, or by a node without its state.
 *
 *     state     event                                                              then
 *     IDLE      wanted, and no rest after a failure is due                         MAKING, by the owner
 *     MAKING    made, and the link is up                                           SENDING: the head leaves
 *               made, and the link is down                                         KEPT
 *               not made, or of no use any more                                    REMOVING
 *     SENDING   a part is acknowledged                                             more chunks, at the pace
 *               the same part is acknowledged again                                the chunks after it again
 *               silence for SEND_ASK_MS                                            the head again
 *               silence for SEND_SILENCE_MS; the link breaks; refused; no memory   KEPT
 *               the peer goes back; the file cannot be read                        REMOVING
 *               all is acknowledged, and the peer's log is there or it had asked   REMOVING: done
 *               all is acknowledged, then silence for SEND_CHECK_MS                REMOVING
 *     KEPT      wanted, and the file will do (after a refusal: SEND_REST_MS later) SENDING
 *               wanted, and it will not; SEND_KEEP_MS pass; the log is too long    REMOVING
 *     not IDLE  leadership ends, and it was the core that wanted it                REMOVING
 *               our state is distrusted                                            REMOVING
 *     REMOVING  the file is gone                                                   IDLE
 *
 * While the file is made or read, an end of the attempt is only noted as a `wish`, and follows afterwards. */
#pragma once
#include "raft/io/window.h"
#include "raft/link/frames.h"
#include "raft/replica.h"

enum snapshot_send_state {
    SEND_IDLE,
    SEND_MAKING,
    SEND_SENDING,
    SEND_KEPT /* the file is there, nobody gets it now */,
    SEND_REMOVING
};
enum snapshot_send_wish { SEND_GO_ON, SEND_PAUSE, SEND_END }; /* What is to become of it when the worker is done. */

/* The chunk whose acknowledgment will adjust the window. */
struct timed_chunk {
    uint64_t end;   /* The offset after it. */
    uint64_t bytes; /* In flight when it was sent; 0: no chunk is timed. */
    uint64_t sent_us;
};

struct snapshot_send {
    enum snapshot_send_state state;
    uint64_t to;
    struct frame_install head;
    uint8_t conf[FRAME_CONF_BYTES_MAX];
    uint64_t acked;           /* Bytes that the follower has accepted. */
    uint64_t sent, sent_most; /* The offset of the next chunk, and its highest value in this attempt. */
    struct window window;
    struct timed_chunk timed;
    uint64_t heard_ms; /* Since when its word is waited for. */
    uint64_t begun_ms, said_ms, asked_ms;
    bool asked;                  /* By a node without its state, and not by the core. */
    uint64_t pace_us;            /* When the next chunk may leave; */
    bool waiting;                /* it is there, and has been asked for. */
    uint64_t kept_ms, pause_ms;  /* Kept since, and not sent again for so long. */
    uint64_t rest_ms, failures;  /* No other is made before; how often it was in vain. */
    uint64_t trail_to, trail_ms; /* Who reads the log behind its snapshot (0: nobody), and since when. */
    bool working;                /* `job` is under way, and the worker has the file. */
    enum snapshot_send_wish wish;
    struct io_file *file;
    struct io_job job;
    uint64_t chunk_offset; /* Of the chunk that is being read. */
    size_t chunk_bytes;    /* The size of the next chunk. */
    uint8_t *chunk;
    long chunk_len;
    char why[IO_ERROR_MAX]; /* Why chunk_len is negative. */
};

/* A node without its state asks for ours. */
void snapshot_send_asked(struct replica *r, uint64_t to, const struct frame_wanted *w);
void snapshot_send_wanted(struct replica *r, uint64_t to);
void snapshot_send_check(struct replica *r);           /* Now and then; */
uint64_t snapshot_send_timer(const struct replica *r); /* at this time at the latest. UINT64_MAX: no matter. */
void snapshot_send_ack(struct replica *r, uint64_t from, const struct frame_chunk_ack *a);
void snapshot_send_stream(const struct replica *r, struct replica_stream *ret);
void snapshot_send_stop(struct replica *r, uint64_t peer); /* 0: whoever it is for. */
void snapshot_send_release(struct replica *r);
uint64_t snapshot_send_holds(const struct replica *r); /* The log may be cut up to this index; UINT64_MAX: to any. */
