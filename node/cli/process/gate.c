/* gate.c - a reader-writer lock in shared memory. A worker announces its take and then checks for an owner. An owner
 * claims the gate and then checks the other workers. So at least one of the two sees the other.
 * A worker that is killed leaves its state behind, but the pool then asks all workers to exit, which ends their
 * waits. */
#include "node/cli/process/gate.h"
#include "node/client/channel.h"
#include "node/cli/process/pool.h"
#include "node/cli/process/stop_request.h"
#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define NOBODY (-1)
#define POLL_MS 20
#define HOLD_MS_MAX 1000 /* How long an owner keeps its job while the takes of the others end. */
#define MISSES_MAX 10

enum activity { IDLE, TAKING, RUNNING };

struct shared {
    atomic_int owner; /* The worker that runs alone or waits to, or NOBODY. */
    /* How often in a row an owner did not get its job back, as when a queue serves groups in rotation. Each miss
     * doubles the jobs that the next owner runs before it gives up, so that such a job cannot starve. */
    atomic_int n_misses;
    atomic_int n_blockers;
    struct {
        _Atomic pid_t pid;
        _Atomic enum activity activity;
    } workers[POOL_MAX];
};

struct gate {
    struct shared *shared;
    int n_workers, number;
    int n_tries;     /* As the owner: the takes that are left to get the job back. */
    bool keeps_gate; /* The owner stays the owner after this round. */
};

struct gate *gate_open(int n_workers)
{
    assert(n_workers <= POOL_MAX);
    struct gate *g = calloc(1, sizeof *g);
    if (g == NULL)
        return NULL;
    g->shared = mmap(NULL, sizeof *g->shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (g->shared == MAP_FAILED) {
        free(g);
        return NULL;
    }
    g->shared->owner = NOBODY;
    g->n_workers = n_workers;
    return g;
}

void gate_join(struct gate *g, int number)
{
    assert(number < g->n_workers);
    g->number = number;
    g->shared->workers[number].pid = getpid();
}

static bool is_owner(const struct gate *g)
{
    return g->shared->owner == g->number;
}

static void announce(struct gate *g, enum activity activity)
{
    g->shared->workers[g->number].activity = activity;
}

/* Interrupts the takes of the other workers, and returns the highest of their activities. */
static enum activity clear_others(const struct gate *g)
{
    enum activity highest = IDLE;
    for (int i = 0; i < g->n_workers; i++) {
        enum activity activity = i != g->number ? g->shared->workers[i].activity : IDLE;
        if (activity == TAKING)
            kill(g->shared->workers[i].pid, STOP_REQUEST_INTERRUPT);
        highest = activity > highest ? activity : highest;
    }
    return highest;
}

static bool try_enter(struct gate *g)
{
    int owner = g->shared->owner;
    if (g->shared->n_blockers > 0 || (owner == g->number ? clear_others(g) != IDLE : owner != NOBODY))
        return false;
    announce(g, TAKING);
    if (g->shared->owner == owner)
        return true;
    announce(g, IDLE);
    return false;
}

bool gate_enter(struct gate *g)
{
    while (!stop_request_is_closing()) {
        if (try_enter(g))
            return true;
        channel_pause(POLL_MS);
    }
    return false;
}

/* The owner keeps its job only while no command runs, because a command could crash the pool and cost it an attempt. */
static bool admit_alone(struct gate *g)
{
    int nobody = NOBODY;
    int64_t until_ms = channel_now_ms() + HOLD_MS_MAX;
    if (!is_owner(g) && !atomic_compare_exchange_strong(&g->shared->owner, &nobody, g->number))
        return false;
    enum activity others;
    while ((others = clear_others(g)) == TAKING && channel_now_ms() < until_ms)
        channel_pause(POLL_MS);
    g->keeps_gate = others != IDLE;
    g->n_tries = 1 << g->shared->n_misses;
    if (others == IDLE)
        g->shared->n_misses = 0;
    return others == IDLE;
}

static bool admit_with_others(struct gate *g)
{
    if (!is_owner(g))
        return g->shared->owner == NOBODY;
    g->keeps_gate = --g->n_tries > 0;
    if (!g->keeps_gate) {
        g->shared->n_misses += g->shared->n_misses < MISSES_MAX;
        g->shared->owner = NOBODY;
    }
    return true;
}

bool gate_admit(struct gate *g, bool must_run_alone)
{
    bool is_admitted = g->shared->n_blockers == 0 && (must_run_alone ? admit_alone(g) : admit_with_others(g));
    if (is_admitted)
        announce(g, RUNNING);
    return is_admitted;
}

void gate_leave(struct gate *g)
{
    announce(g, IDLE);
    if (is_owner(g) && !g->keeps_gate)
        g->shared->owner = NOBODY;
    g->keeps_gate = false;
}

/* A take that is already waiting goes on, but gate_admit() rejects its job. */
void gate_block(struct gate *g, bool is_blocked)
{
    g->shared->n_blockers += is_blocked ? 1 : -1;
}

void gate_close(struct gate *g)
{
    if (g == NULL)
        return;
    if (g->shared->workers[g->number].pid == getpid())
        gate_leave(g);
    munmap(g->shared, sizeof *g->shared);
    free(g);
}
