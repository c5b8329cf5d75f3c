/* reads.h - linearizable reads, which do not go through the log (Ongaro's thesis, 6.4). reads_send.c gets the reads of
 * this node's clients confirmed. reads_run.c runs them, and on the leader also those of other nodes. Loop thread. */
#pragma once
#include "node/server/requests/batch.h"
#include "store/codec/outcome.h"

#define READS_LAGGING_MS 200          /* A follower that was behind a read index forwards its reads for this long. */
#define READS_ANSWER_BYTES (4u << 20) /* Reads are run in pieces, which end when their outcomes have this size. */
#define READS_RUN_US 10000            /* In one loop iteration. */
#define READS_PER_CLOCK_CHECK 16

/* A request of another node, which waits until this leader is confirmed. */
struct peer_reads {
    STAILQ_ENTRY(peer_reads) link;
    uint64_t from, id, ticket;
    uint64_t n;                  /* 0: the node wants only a read index. */
    uint64_t asked_us, ready_us; /* ready_us is 0 until the confirmation. */
    size_t len;
    uint8_t commands[];
};

struct reads {
    struct batch_list in_flight; /* All are CONFIRMING, all AWAITS_INDEX, or all FORWARDED. */
    struct batch_list ready;     /* CONFIRMED or INDEXED. */
    STAILQ_HEAD(, peer_reads) of_peers;
    size_t n_of_peers;
    uint64_t next_id;
    uint64_t lagging_until_ms;
    bool has_large_answers; /* These two are as in struct read_facts. */
    uint64_t index_us;
    uint64_t run_until_us;
    struct buf commands; /* Scratch space. */
    struct outcome_buf outcomes;
};

/* Would reads_send() send anything now? */
bool reads_may_leave(const struct requests *q);
void reads_send(struct requests *q);
/* Returns the reads in flight to the queue. */
void reads_recall(struct requests *q);
/* This follower cannot run reads now. The leader is to run those in flight, and those of the near future. */
void reads_fall_back(struct requests *q);
/* Sends PEER_INDEX_WANTED to the leader, and returns its id. */
uint64_t reads_ask_for_index(struct requests *q);
void reads_receive_index(struct requests *q, uint64_t from, struct bytes frame);
void reads_receive_answers(struct requests *q, uint64_t from, struct bytes frame);

/* Would reads_run() run anything now? */
bool reads_are_ready(const struct requests *q);
/* Runs reads for up to READS_RUN_US. */
void reads_run(struct requests *q);
/* PEER_READS or PEER_INDEX_WANTED. */
void reads_receive_request(struct requests *q, uint64_t from, uint8_t kind, struct bytes frame);
/* No request may be left. */
void reads_release(struct reads *r);
