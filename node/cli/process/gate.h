/* gate.h - lets one worker of a pool run a job alone: no other worker of the pool holds a job meanwhile.
 * It also keeps all workers from starting jobs while the processes of an earlier job have not ended.
 * Each round of a worker is gate_enter(), the take, gate_admit() if there is a job, and gate_leave(). The waits end
 * when stop_request_is_closing(). Call stop_request_watch() before gate_enter(). */
#pragma once

struct gate;

/* Call this before pool_begin(). NULL: errno is set. */
struct gate *gate_open(int n_workers);
/* Call this in the process that takes the jobs, with its number in the pool. */
void gate_join(struct gate *g, int number);
/* Lets the other workers go on, and frees this worker's copy. NULL is fine. */
void gate_close(struct gate *g);

/* Waits until this worker may take a job. False: the worker is to exit. The gate may interrupt the take. */
bool gate_enter(struct gate *g);
/* May the job run now? If not, the caller releases the job, and waits in the next gate_enter() without holding it. */
bool gate_admit(struct gate *g, bool must_run_alone);
void gate_leave(struct gate *g);
/* While any worker blocks the gate, no worker takes or starts a job. */
void gate_block(struct gate *g, bool is_blocked);
