/* process.h - simulated processes and their threads. A thread is a coroutine with its own stack and its own
 * thread-local variables. It runs within one event of the world until it waits, and takes no virtual time to compute.
 *
 * The other files of this directory give such a process the rest of an operating system: clocks, TCP, libuv and files.
 * Code that runs outside of any process gets the real functions. */
#pragma once
#include "store/base/bytes.h"
#include <stdint.h>

#define PROCESS_CLIENT_HOST (-1) /* The machine of all clients. It has no disk and no faults. */
#define PROCESS_FOREVER UINT64_MAX

struct process {
    int host; /* The index of a node, or PROCESS_CLIENT_HOST. */
    int pid;
    struct loop *loop; /* NULL while the process has no libuv loop. */
    /* Each of these may be NULL. */
    void (*on_idle)(struct process *p);                      /* The loop has finished an iteration. */
    void (*on_stderr)(struct process *p, struct bytes text); /* The process writes to standard error. */
};

/* Starts the main thread of a process whose host and callbacks are set. The caller owns *p. */
void process_start(struct process *p, void *(*run)(void *ctx), void *ctx);
/* Drops all threads where they are, and leaks what they have allocated. Call it outside of any process. */
void process_kill(struct process *p);
/* NULL outside of any process. */
struct process *process_current(void);

/* ---- For the running thread ---- */

/* The monotonic clock of the host. Outside of any process, that of the clients. */
uint64_t process_now_us(void);
/* Waits for process_wake(what), but only until the monotonic clock shows until_us. False: it timed out. */
bool process_wait(const void *what, uint64_t until_us);
void process_sleep_us(uint64_t us);
/* This thread never runs again. */
[[noreturn]] void process_halt_thread(void);
bool process_is_main_thread(void);
/* Returns the ID of the new thread. */
uint64_t process_add_thread(void *(*run)(void *ctx), void *ctx);
void process_join_thread(uint64_t id);

/* Wakes every thread that waits for `what`. A thread that waits for input or output waits for its struct process. */
void process_wake(const void *what);
