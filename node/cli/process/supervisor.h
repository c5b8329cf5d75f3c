/* supervisor.h - runs a command, and ends it with all its descendants before the lock, job or workflow that covers it
 * can go to another client. Call guard_begin() and child_block_signals() first. Times are those of channel_now_ms().
 * If some of those processes survive SIGKILL, the supervisor prints them and waits for their end. Its caller meanwhile
 * keeps the hold, and starts no other work. Only another signal that asks for the end cuts that wait short. */
#pragma once
#include "node/cli/process/child.h"
#include "node/cli/process/survivors.h"

enum stop_cause {
    STOP_NONE,
    STOP_EXPIRING,  /* The session or the lease was not renewed in time. */
    STOP_TIMEOUT,   /* The time limit of the work is about to pass. */
    STOP_REVOKED,   /* The cluster has ended the hold. */
    STOP_SIGNAL,    /* This process received a signal that asks it to exit. */
    STOP_ABANDONED, /* The guard, or the process that owns the hold, was killed. */
};

/* When the command gets SIGTERM and SIGKILL, unless a later check moves these times. */
struct deadline {
    enum stop_cause cause;
    int64_t term_ms, kill_ms;
};

/* A quarter of the session's TTL, and at most 2 s. */
int64_t deadline_default_grace_ms(int64_t ttl_ms);
/* For a hold that lasts until end_ms, and whose full length (the TTL or the timeout) is span_ms. SIGTERM comes grace_ms
 * before the end, but within the last quarter of the span. SIGKILL comes two checks before the end. */
struct deadline deadline_before(enum stop_cause cause, int64_t end_ms, int64_t span_ms, int64_t grace_ms);
/* SIGTERM now, and SIGKILL after grace_ms. */
struct deadline deadline_now(enum stop_cause cause, int64_t grace_ms);
/* The earlier of each time, with the cause of the earlier SIGTERM. */
struct deadline deadline_min(struct deadline a, struct deadline b);

struct supervisor {
    /* Called before the command starts, and at each check. Must not block or print. */
    struct deadline (*deadline)(void *ctx);
    /* Optional. Called with true before the first SIGKILL, which precedes the end of the hold, and with false when all
     * processes have ended. */
    void (*on_killing)(void *ctx, bool is_killing);
    void *ctx;
    int64_t span_ms; /* The shortest span of the deadlines. It sets how often they are checked. */
    int64_t grace_ms;
    /* For a process that goes on to other work. No descendant outlives the command, a forwarded signal is followed by
     * SIGKILL after the grace period, and a timer resumes this process if it is stopped while a deadline comes up. */
    bool is_strict;

    /* Results. */
    enum stop_cause cause; /* Why the command was stopped, or was not started. */
    bool was_started;
    bool was_paused;    /* This process did not run for so long that the timer fired. */
    struct child child; /* child.error is set if the command could not be executed. */
    /* Empty, or a clause such as "PID 7 (sleep, user root) could not be stopped and ran for another 12 s". */
    char survivors[SURVIVORS_NAMES_BYTES + 64];
};

/* Returns the command's exit status as a shell reports it, or CTL_NOT_RUN if no process was started. */
int supervisor_run(struct supervisor *s, const struct spawn *command);
