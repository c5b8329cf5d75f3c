/* clients.h - clients with connections to nodes, issuing the operations that workloads make. A connection may have
 * several requests unanswered. A workload says what to ask, and judges what is answered. */
#pragma once
#include "store/codec/command.h"
#include "tests/sim/response.h"
#include "tests/sim/world.h"

#define CLIENTS 12

enum op_end {
    OP_REFUSED, /* Certainly not done. */
    OP_UNKNOWN, /* Perhaps, perhaps later. */
};

struct op {
    struct op *next;
    const struct workload *work;
    int client, node;
    bool is_write;
    bool remembered;                /* By a session: it may be asked again. */
    bool left_queue;                /* It waited for a lock or a list when its client hung up. */
    bool unblocked;                 /* It was told that it waits no more. */
    uint64_t queued_order;          /* When its node knew that it waits; 0: it did not. */
    uint64_t began_us, deadline_ms; /* The latter on its node's clock. */
    uint64_t ask_order;             /* When it began, in an order of all askings and answers. */
    uint64_t wait_ms;               /* How much later than its deadline the answer may come: it waits. */
    uint64_t patience_us;           /* The client hangs up that long after asking; 0: it does not. */
    /* The workload's own: */
    int kind;
    uint64_t key, value, floor;
    void *more;
};

struct workload {
    const char *name;
    unsigned burst_max; /* Operations asked at once, without waiting for answers. */
    void (*begin)(void);
    /* Say what to ask next: kind, key, ..., is_write. */
    void (*choose)(struct op *op);
    /* Put it into buf; what command_add() returns. */
    long (*encode)(const struct op *op, struct buf *buf);
    void (*answered)(struct op *op, struct response r);
    /* The rest may be NULL. */
    void (*ended)(struct op *op, enum op_end how); /* The request gets no reply. */
    /* The final checks, when the clients are silent and all nodes are up: first once, and then for each member. */
    void (*finish)(void);
    void (*check_node)(int node);
    const struct item_workload *items;     /* See workloads/items.h. */
    const struct worker_workload *workers; /* See workloads/workers.h. */
};
extern const struct workload work_counter, work_register, work_set, work_pair, work_ttl, work_pipeline, work_once,
    work_lock, work_bank, work_list, work_limit, work_breaker, work_watch, work_await, work_move, work_any, work_revoke,
    work_members, work_zset, work_stream, work_ephemeral, work_queue, work_flow, work_workflow, work_schedule,
    work_deploy, work_rotate, work_retry, work_script, work_versions, work_machines;
extern const struct workload *const workloads[];
/* Finds a workload that --workload accepts. NULL: none of them has that name. */
const struct workload *workload_named(const char *name);
/* Known before the clients begin. */
bool workload_script_may_run(void);
/* Does it take part in this run? */
bool workload_runs(const struct workload *w);

void clients_begin(void);
void clients_end(void);
void clients_hold(uint64_t us);           /* Ask nothing new for so long. */
void clients_use_node(int i);             /* Send all new requests to this node; -1: to any node again. */
void clients_ease(void);                  /* Take time between requests from now on. */
void clients_quiet(void);                 /* Ask nothing new. */
bool clients_are_quiet(void);             /* Since that call. */
void clients_calm(void);                  /* Faults have ceased for good and the cluster has had time to heal. */
bool clients_are_calm(uint64_t since_us); /* And have been since then? */
/* The same, but never under tight memory limits: a node may then fall behind, and remove expired keys late. */
bool clients_expect_prompt_nodes(uint64_t since_us);
void clients_check_nodes(void); /* Has every member that was up through the calm done writes? */
void clients_finish(void);      /* Runs the workloads' final checks; no request may be unanswered. */
void clients_node_ended(int i);
/* No request of this node is unanswered long after its deadline. */
void clients_check_deadlines(int i);
uint64_t clients_answers(void);
uint64_t clients_order(void); /* The next number in the order of askings and answers. */

/* "NUMBER" or "NUMBER xxxxx", padded by chance as the profile has it. Lives until the next call. */
struct bytes padded(uint64_t number);

/* How nodes answer these clients. */
extern const struct conn_calls clients_conns;
