/* trace.h - notes a few times per batch, from which the phases of a slow request are computed. Loop thread. */
#pragma once
#include "node/server/requests/reads.h"
#include "node/server/requests/requests.h"
#include "node/server/requests/route.h"

#define TRACE_PROPOSALS 256 /* More than can be in flight. */

struct trace {
    /* The entries that this node has proposed as the leader, by their index modulo the size. */
    struct traced_proposal {
        uint64_t index, proposed_us;
        uint64_t applied_us; /* The time that all applying had taken by then. */
        uint64_t dry_run_us;
    } proposals[TRACE_PROPOSALS];
    /* The leader's latest PEER_TIMES for writes (sync, replication, apply) and for reads (round, read). */
    struct leader_times {
        uint64_t id, us[3];
    } of_writes, of_reads;
    uint64_t leaderless_us, leaderless_since_us; /* The past periods without a leader, and the present one or 0. */
};

/* The total time for which this node has had no working leader. */
uint64_t trace_leaderless_us(const struct requests *q, uint64_t now_us);
/* The leader has turned out not to have worked since then. */
void trace_add_leaderless(struct requests *q, uint64_t since_us);
/* Call it before the route is set. */
void trace_route(struct requests *q, enum route_kind next);
/* Call it before the batch's state changes. */
void trace_sent(struct requests *q, struct batch *b);
/* These are the last entries of the log, and were proposed just now. */
void trace_proposed(struct requests *q, struct blob *const *entries, size_t n, uint64_t dry_run_us);
void trace_committed(struct requests *q, uint64_t index, uint64_t now_us);
/* Call these on the leader just before it replies to another node. */
void trace_send_write_times(struct requests *q, const struct applied_entry *e);
void trace_send_read_times(struct requests *q, const struct peer_reads *p);
void trace_receive_times(struct requests *q, uint64_t from, struct bytes frame);
