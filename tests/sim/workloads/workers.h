/* workers.h - the clients of the workloads of queues, workflows and schedules. Only one of these runs at a time.
 *
 * A worker has a session and makes one call at a time. Half of the workers send their writes through ONCE, and retry
 * until they have a reply or the session has expired. The others give a call up or, if it is repeatable, send it again
 * as it is. Until the cluster is calm, workers die and hang. */
#pragma once
#include "tests/sim/workloads/workload.h"

#define CALL_COMMANDS_MAX 6
#define CALL_LINE_BYTES_MAX 1500

struct call {
    uint64_t asked, began_us; /* Of the first try; `asked` is a number of clients_order(). */
    unsigned tries;           /* That may have taken effect, the current one included. ONCE makes them count as one. */
    char lines[CALL_COMMANDS_MAX][CALL_LINE_BYTES_MAX];
    size_t n_lines;
    /* The plan sets these. */
    int kind;
    bool is_read, is_repeatable;
    uint64_t wait_ms;
    size_t subject; /* The index of a job, a run or the like. */
    uint64_t number;
};

struct worker {
    int client;
    uint64_t session; /* 0: none. */
    size_t lease;     /* Names the session for workers_lease_holds(), also after it has ended. */
    struct call call;
    /* The rest is private. */
    bool uses_once, is_busy, is_closing;
    uint64_t serial, ttl_ms, renewed_us;
    uint64_t silent_until_us, idle_until_us;
};

struct worker_workload {
    /* Adds commands with worker_command(). Without any, the worker does nothing this time. */
    void (*plan)(struct worker *w);
    /* The session has ended already if the reply is SESSIONEXPIRED. */
    void (*judge)(struct worker *w, struct response r);
    /* The call gets no reply. It had no effect if call.tries is 0. */
    void (*unanswered)(struct worker *w);
    /* Returns what has yet to finish, or NULL. */
    const char *(*unfinished)(void);
};

/* For struct workload, whose field `workers` must be set. */
#define WORKER_CALLBACKS workers_choose, workers_encode, workers_answered, workers_ended, NULL
void workers_begin(void);
void workers_choose(struct op *op);
long workers_encode(const struct op *op, struct buf *buf);
void workers_answered(struct op *op, struct response r);
void workers_ended(struct op *op, enum op_end how);

/* Adds a command, whose words are separated by spaces. Several commands form a transaction. */
[[gnu::format(printf, 2, 3)]] void worker_command(struct worker *w, const char *format, ...);
/* Fails the run if the reply to this call is an error. */
void call_expect_success(const struct call *call, struct response r);
/* The number of waiting, delayed and active jobs in a reply of QUEUE INFO. */
uint64_t queue_info_unfinished(struct response info);
/* Now and then, until the cluster is calm, the worker dies or hangs. Returns whether it does. */
bool worker_has_accident(struct worker *w);
/* The worker closes its session or lets it expire, and opens another. */
void worker_drop_session(struct worker *w);
/* A time to wait: some are very short. */
uint64_t workers_some_wait_ms(void);
/* Is it certain that the session has not ended? */
bool workers_lease_holds(size_t lease);
/* The earliest time at which a duration can be over on the replicated clock, if it began no sooner than began_us. */
uint64_t workers_earliest_us(uint64_t began_us, uint64_t ms);
/* Is the cluster calm? No new work is created from then on. */
bool workers_are_calm(void);

/* After the calm phase, the run continues until all work has finished. Returns what has yet to finish, or NULL. */
const char *workers_drain(void);
bool workers_were_draining(uint64_t at_us);
