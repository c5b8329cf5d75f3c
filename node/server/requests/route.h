/* route.h - the way from this node to the leader. Loop thread. */
#pragma once
#include "node/server/requests/batch.h"

#define ROUTE_RETRY_MS 10        /* After a rejection. The time doubles with each one in a row, */
#define ROUTE_RETRY_MS_MAX 160   /* up to this. */
#define ROUTE_SILENCE_US 1000000 /* A batch without a reply is sent again after at least this time. */

enum route_kind {
    ROUTE_NONE, /* No leader is known, or the link to it is down. */
    ROUTE_SELF, /* This node leads, and may propose entries. */
    ROUTE_PEER,
};

struct route {
    enum route_kind kind;
    uint64_t leader; /* With ROUTE_PEER; otherwise 0. */
    uint64_t term;
    uint64_t epoch;    /* It grows whenever what was sent may have been lost. */
    uint64_t retry_ms; /* Nothing is sent before this time. */
    unsigned n_rejections;
    uint64_t write_timeout_us, read_timeout_us; /* Until a batch is sent again. They follow the leader's speed. */
};

/* Notices a new leader, the end of a backoff, and a leader that does not reply. */
void route_update(struct requests *q);
/* May batches be sent now? */
bool route_is_open(const struct requests *q);
/* Sends nothing for a while, and then everything that has no reply. */
void route_retry_later(struct requests *q);
/* The leader has replied to this batch. */
void route_note_reply(struct requests *q, const struct batch *b, uint64_t now_us);
/* Sends a frame of n numbers and a payload, which may be NULL. */
void route_send(struct requests *q, uint64_t to, uint8_t kind, const uint64_t *numbers, size_t n, struct blob *payload);
