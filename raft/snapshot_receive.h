/* snapshot_receive.h - receiving a snapshot. Inside the replica only; loop thread.
 *
 *     state       event                                            then
 *     any         a head of what is applied already                acknowledged as whole; no change
 *     IDLE        a head, and there is space                       FILLING
 *                 a head, no space or no file                      refused
 *     FILLING     the next chunk                                   acknowledged, and written off the loop
 *                 a chunk after a gap, or a duplicate              ignored
 *                 a chunk that does not fit; no memory             IDLE
 *                 the link breaks                                  BROKEN
 *     BROKEN      the link is back                                 FILLING, from where it stood
 *     both        the same head again                              FILLING, from where it stood
 *                 another head                                     IDLE, and on as there
 *                 the last chunk is written and synced             CHECKING, by the owner
 *                 a write fails                                    refused, IDLE
 *                 the log gets there; silence for RECEIVE_KEEP_MS  IDLE
 *     CHECKING    every RECEIVE_TELL_MS                            the sender hears that we are at it
 *                 damaged, or no longer needed                     IDLE
 *                 sound                                            INSTALLING, off the loop
 *     INSTALLING  entries, votes                                   dropped; the leader hears that we are alive
 *                 the files are replaced                           IDLE; if that failed the node exits
 *
 * Heads of an older term are ignored, and all while this node leads or distrusts its state. While it fetches a state,
 * so are those of a second sender. Giving up removes the file; if a chunk is being written, only after that. */
#pragma once
#include "raft/link/frames.h"
#include "raft/replica.h"

enum snapshot_receive_state {
    RECEIVE_IDLE,
    RECEIVE_FILLING,
    RECEIVE_BROKEN /* its sender is away */,
    RECEIVE_CHECKING,
    RECEIVE_INSTALLING
};

struct snapshot_receive {
    enum snapshot_receive_state state;
    uint64_t from;
    struct frame_install head;
    uint8_t conf[FRAME_CONF_BYTES_MAX];
    uint64_t received, acked, written;      /* Bytes of the file. */
    uint64_t told_ms;                       /* When the sender was last told that we are still at it, */
    uint64_t heard_ms;                      /* and when it last sent something. */
    bool failed;                            /* A write failed or the attempt was given up while one was under way. */
    bool refusing;                          /* It was said that there is no space. */
    bool writing;                           /* The job is running. */
    struct raft_snapshot_metadata metadata; /* While installing: owned until it returns to the core. */
    struct io_file *file;
    void (*file_close)(struct io_file *);
    struct io_job job;
    uint8_t *chunk, *queue; /* The bytes that are being written, and those that have arrived since. */
    size_t chunk_len, queue_len, queue_cap;
    char why[IO_ERROR_MAX]; /* A write failed; the worker's until it is done. */
};

/* FRAME_INSTALL or FRAME_SNAPSHOT_CHUNK; one that makes no sense is dropped. */
void snapshot_receive_frame(struct replica *r, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len);
/* The core accepted it; metadata (with its configuration) goes back to the core. */
void snapshot_receive_update(struct replica *r, const struct raft_snapshot_metadata *metadata);
void snapshot_receive_peer_down(struct replica *r, uint64_t peer);
void snapshot_receive_peer_up(struct replica *r, uint64_t peer);
void snapshot_receive_tick(struct replica *r); /* Now and then. */
void snapshot_receive_stream(const struct replica *r, struct replica_stream *ret);
void snapshot_receive_release(struct replica *r);
