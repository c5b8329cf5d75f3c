/* loop.c - the node's work in each iteration of the event loop, and its timers.
 *
 * One iteration runs these steps:
 *
 *     timers    expire keys; housekeeping
 *     prepare   the server writes its replies, the node flushes, and the links send their frames
 *     poll      requests, frames and completed disk writes arrive
 *     check     the node applies committed entries and flushes, and the links send their frames
 *
 * To flush is to hand the requests that have arrived to Raft or to the leader. libuv runs the handles of one kind in
 * the reverse order of their start, so the links must open before the node's handles start. */
#include "node/server/member/node_internal.h"
#include "node/server/logging/log.h"
#include "store/read_timer.h"

#define HOUSEKEEPING_MS 100
#define BUSY_MS 50 /* An iteration that takes longer may delay heartbeats. */
#define LONG_SLICE_US 500000
#define STALL_TIMEOUTS 2 /* Election timeouts. */

/* ---- Long iterations ---- */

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

/* ---- Each iteration ---- */

static void on_due(uv_timer_t *h)
{
    struct node *n = h->data;
    cluster_expire(&n->cluster);
}

/* Wakes the loop for the next expiry or delayed batch. Housekeeping wakes it before any later one. */
static void arm_due_timer(struct node *n)
{
    uint64_t expiry = cluster_next_expiry_in_ms(&n->cluster), requests = requests_wait_ms(n->cluster.requests);
    uint64_t wait = expiry < requests ? expiry : requests;
    if (wait > HOUSEKEEPING_MS)
        return;
    if (!uv_is_active((uv_handle_t *)&n->due) || wait < uv_timer_get_due_in(&n->due))
        uv_timer_start(&n->due, on_due, wait, 0);
}

static void flush(struct node *n)
{
    node_watch_leader(n);
    cluster_flush(&n->cluster);
    arm_due_timer(n);
}

static void on_prepare(uv_prepare_t *h)
{
    struct node *n = h->data;
    flush(n);
    uint64_t busy_ms = real_now_ms() - n->woke_ms; /* For so long, the node could not receive a frame. */
    if (busy_ms >= BUSY_MS)
        replica_was_busy(n->cluster.replica, busy_ms);
    if (replica_awaits_followers(n->cluster.replica))
        io_uv_defer_wakeup(n->io);
}

static void on_check(uv_check_t *h)
{
    struct node *n = h->data;
    n->woke_ms = uv_now(n->loop);
    cluster_apply(&n->cluster);
    node_watch_readiness(n);
    flush(n);
}

/* ---- Timers ---- */

/* The node has become a voter. It must not ask for its vote again, even if it is demoted later. */
static void note_promotion(struct node *n)
{
    char error[256];
    n->cluster.promotion.done = false;
    n->join.wants_vote = false;
    n->join.replaces = 0;
    if (join_store(n->config.data_dir, &n->join, error) != 0)
        log_warning("%s", error);
}

static void on_housekeeping(uv_timer_t *h)
{
    struct node *n = h->data;
    replica_postpone(n->cluster.replica, apply_watch_poll(n->apply_watch));
    node_tick_saver(n);
    cluster_housekeep(&n->cluster);
    node_check_state(n);
    heap_trim_tick(&n->heap_trim, store_is_busy(n->cluster.store));
    node_watch_disk_space(n);
    node_keep_users_mark(n);
    node_keep_protection(n);
    if (n->policy.store_failed)
        node_keep_policy(n);
    round_trips_ask(n);
    node_ask_backup_time(n);
    if (n->cluster.promotion.done)
        note_promotion(n);
    node_settle_place(n);
    predecessors_dial(n);
    if (kept_files_has_truncated_log(n->kept_files) && !n->draining && n->on_damaged != NULL)
        n->on_damaged(n->damaged_ctx);
    if (n->draining && !n->drained)
        node_continue_drain(n);
}

void node_hurry_housekeeping(struct node *n)
{
    uv_timer_start(&n->housekeeping, on_housekeeping, 0, REQUESTS_TICK_MS);
}

void node_start_loop(struct node *n)
{
    uv_prepare_init(n->loop, &n->prepare);
    uv_check_init(n->loop, &n->check);
    uv_timer_init(n->loop, &n->housekeeping);
    uv_timer_init(n->loop, &n->due);
    n->prepare.data = n->check.data = n->housekeeping.data = n->due.data = n;
    uv_prepare_start(&n->prepare, on_prepare);
    uv_check_start(&n->check, on_check);
    uv_timer_start(&n->housekeeping, on_housekeeping, HOUSEKEEPING_MS, HOUSEKEEPING_MS);
}

void node_stop_loop(struct node *n)
{
    uv_close((uv_handle_t *)&n->prepare, NULL);
    uv_close((uv_handle_t *)&n->check, NULL);
    uv_close((uv_handle_t *)&n->housekeeping, NULL);
    uv_close((uv_handle_t *)&n->due, NULL);
}
