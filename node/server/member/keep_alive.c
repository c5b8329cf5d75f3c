/* keep_alive.c - sends heartbeats during a long iteration of the event loop, so that the leader keeps its role. */
#include "node/server/member/node_state.h"
#include "store/read_timer.h"

#define BUSY_MS 50 /* An iteration that takes longer may delay heartbeats. */
#define LONG_SLICE_US 500000
#define STALL_TIMEOUTS 2 /* Election timeouts. */

static uint64_t real_now_ms(void)
{
    return uv_hrtime() / 1000000;
}

static bool runs_script(const struct node *n)
{
    return n->cluster.script_guard.running.serial % 2 == 1;
}

/* The rule for heartbeats. Another leader would have to apply the same entry or run the same script, so they flow
 * during such shared work. All other time in an iteration is a stall of this node alone, and if it lasts, they stop so
 * that a healthy node takes over. `is_shared` describes the time since the last call. */
static void keep_alive(struct node *n, bool is_shared)
{
    struct iteration *i = &n->iteration;
    uint64_t begun_ms = uv_now(n->loop), now_ms = real_now_ms();
    if (now_ms < begun_ms + BUSY_MS || n->links == NULL || n->closing)
        return;
    if (i->begun_ms != begun_ms)
        *i = (struct iteration){.begun_ms = begun_ms, .checked_ms = begun_ms};
    i->stalled_ms += is_shared ? 0 : now_ms - i->checked_ms;
    i->checked_ms = now_ms;
    bool is_stalled = i->stalled_ms > STALL_TIMEOUTS * (uint64_t)n->config.election_timeout_ms;
    bool gives_up = is_stalled && replica_leader(n->cluster.replica) == n->cluster.id;
    if (!gives_up && replica_keep_alive(n->cluster.replica))
        links_flush(n->links);
}

void node_keep_alive(struct node *n)
{
    keep_alive(n, false);
}

static uint64_t keep_alive_and_read_clock(void *ctx)
{
    keep_alive(ctx, false);
    return uv_hrtime() / 1000;
}

struct slice node_long_slice(struct node *n)
{
    return (struct slice){keep_alive_and_read_clock, n, LONG_SLICE_US};
}

/* A script reports its own progress, and only while it is within its time limit. */
static void on_progress(void *ctx)
{
    struct node *n = ctx;
    keep_alive(n, runs_script(n) || apply_watch_note_progress(n->apply_watch));
}

/* The other nodes may have the row in their caches, or faster disks. */
static void on_disk_read(void *ctx)
{
    keep_alive(ctx, runs_script(ctx));
}

void node_observe_long_work(struct node *n)
{
    store_on_progress(n->cluster.store, on_progress, n);
    store_on_disk_read(n->cluster.store, on_disk_read, n);
}

void node_report_long_iteration(struct node *n)
{
    uint64_t busy_ms = real_now_ms() - n->woke_ms; /* For so long, the node could not receive a frame. */
    if (busy_ms >= BUSY_MS)
        replica_was_busy(n->cluster.replica, busy_ms);
}
