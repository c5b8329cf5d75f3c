/* deferral.h - lets a write that is not urgent wait for other writes, so that they share a log entry and its fsyncs.
 *
 * Two writes are not urgent: an idle worker's renewal of a session that has much time left, and a request for a lock
 * that has a long queue. The gathering batch stays at its origin while it has only such writes. This node's state may
 * lag, but it only decides when a batch is sent. The effect of a command never depends on it. Loop thread. */
#pragma once
#include "node/server/events/conn_calls.h"

struct requests;

struct deferral {
    uint64_t until_ms;   /* The gathering batch waits until then. 0: it does not wait. */
    uint64_t renewal_ms; /* When the last renewal came that could have waited. */
};

/* This command of a client has just joined the gathering batch. */
void deferral_add(struct requests *q, const struct conn *c, struct bytes command, uint64_t deadline_ms);
/* The gathering batch has an urgent command. */
void deferral_end(struct requests *q);
/* Ends the wait if its time is over. Call it in each turn of the loop. */
void deferral_expire(struct requests *q);
/* The time until then. UINT64_MAX: no batch is deferred. */
uint64_t deferral_left_ms(const struct requests *q);
