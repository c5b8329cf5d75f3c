/* workflow_model.h - what the clients of work_workflow.c know about their runs, and what follows from it for each
 * reply. A hold is *certain* and *over* as an attempt is in queue_model.h. Moments are numbers of clients_order(). */
#pragma once
#include "tests/sim/workloads/workers.h"

#define FLOW_RUNS_MAX 1024
#define FLOW_HOLDS_MAX 8192
#define FLOW_STEPS_MAX 5
#define FLOW_SIGNAL_US_MAX 1000000 /* After the creation of its run, or after the wait has begun. */

enum flow_kind { FLOW_STEP, FLOW_SLEEP, FLOW_WAIT };
enum flow_end { FLOW_UNFINISHED, FLOW_DONE, FLOW_FAILED, FLOW_SKIPPED, FLOW_EXPIRED, FLOW_CANCELED, FLOW_ENDS };

/* How a step or run has ended, from the first reply that showed it. */
struct flow_outcome {
    enum flow_end end;
    uint64_t result, moment, at_us;
};

struct flow_step {
    enum flow_kind kind;
    uint64_t ms;                       /* The timeout of a step or a wait, where 0 is none; or the length of a sleep. */
    bool stops;                        /* IFINTERRUPTED STOP. */
    uint64_t due_us;                   /* The earliest end of a sleep or a wait; NEVER until it is announced. */
    uint64_t checkpoint, checkpointed; /* The token of the latest acknowledged checkpoint, and that moment. */
    uint64_t signal_us, signaled_us;   /* When its signal is to be sent, and when that was acknowledged. */
    struct flow_outcome outcome;
};

struct flow_run {
    struct flow_step steps[1 + FLOW_STEPS_MAX]; /* By position. */
    unsigned n_steps;
    bool has_job, is_put, exists, is_stopped;
    bool cancel_asked, abort_asked, finish_asked;
    bool is_steered; /* RETRY or SKIP was sent, and may arrive at any time. */
    unsigned signals_sent, signals_acknowledged;
    uint64_t latest_token, superseded; /* The highest known token, and when it became known. */
    char since[96];                    /* " SINCE mark" from any earlier start, or empty. */
    struct flow_outcome outcome;
};

struct flow_hold {
    size_t run, lease;
    uint64_t token;
    uint64_t deadline_us; /* The earliest time at which its step can time out. */
    bool end_asked, has_lost_call;
    uint64_t over;
};

extern struct workflow_model {
    struct flow_run runs[FLOW_RUNS_MAX];
    struct flow_hold holds[FLOW_HOLDS_MAX];
    size_t n_runs, n_holds;
} flows;

/* Draws the steps of a new run. */
void flow_add_run(void);
/* The payload of the signal for this step. */
uint64_t flow_signal_number(size_t run, unsigned position);

bool flow_was_over(const struct flow_hold *h, uint64_t moment);
/* Fails if the hold is certain but for a call that has asked to end it. */
void flow_check_lost(const struct flow_hold *h);

/* Checks the reply of a WORKFLOW START that has given out the run, and returns the new hold. */
struct flow_hold *flow_started(const struct worker *w, size_t run, struct response started);
void flow_step_ended(size_t run, unsigned position, enum flow_end end, uint64_t result);
void flow_run_ended(size_t run, enum flow_end end, uint64_t result);
/* These check a step and a run as WORKFLOW GET returns them, and return whether it has finished. */
bool flow_check_step(size_t run, uint64_t asked, struct response step);
bool flow_check_run(size_t run, uint64_t asked, struct response reply);
/* Checks the state of a node after all runs have finished. */
void flow_check_end(int node);
