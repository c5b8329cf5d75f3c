/* writes.h - this node's batches of writes, from the scheduler until their outcomes are known. Loop thread. */
#pragma once
#include "node/server/requests/batch.h"
#include "raft/io/window.h"

struct writes {
    struct batch_list in_flight; /* Their sequence numbers are consecutive. */
    uint64_t next_seq;
    uint64_t commit_us;   /* How long the last batch took that was sent only once. */
    uint64_t answered_ms; /* When a batch last got its outcomes. */
    struct window window; /* For the present leader. */
    uint64_t advanced_ms; /* When a batch last got its outcomes while the window was full; 0: never. */
};

/* How many bytes of writes may be in flight now. */
size_t writes_window_bytes(const struct requests *q);

/* May batches of writes be sent now? */
bool writes_may_leave(const struct requests *q);
/* Sends the stranded batches again, and then the new ones that are due. */
void writes_send(struct requests *q);
/* The batches in flight may have been lost. */
void writes_strand(struct requests *q);
/* The outcomes of a batch have come from the leader, or from this node's state. */
void writes_answer(struct requests *q, uint64_t seq, struct bytes outcomes, uint64_t now_us);
/* PEER_REFUSED. */
void writes_receive_rejection(struct requests *q, uint64_t from, struct bytes frame);
/* A snapshot contains the batches up to this one, so their outcomes are lost. */
void writes_skip(struct requests *q, uint64_t seq);
