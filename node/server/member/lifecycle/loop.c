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
#include "node/server/logging/log.h"
#include "node/server/member/settings/settings_state.h"
#include "node/server/member/backup/backup.h"
#include "node/server/member/identity/identity.h"
#include "node/server/member/identity/predecessors.h"
#include "node/server/member/lifecycle/steps.h"
#include "node/server/member/peers/backup_time.h"
#include "node/server/member/peers/round_trips.h"
#include "node/server/member/status/progress.h"

#define HOUSEKEEPING_MS 100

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
    node_follow_settings(n);
    flush(n);
    node_report_long_iteration(n);
    if (replica_awaits_followers(n->cluster.replica))
        io_uv_defer_wakeup(n->io);
}

static void on_check(uv_check_t *h)
{
    struct node *n = h->data;
    n->woke_ms = uv_now(n->loop);
    cluster_apply(&n->cluster);
    node_follow_settings(n);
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

/* The steps that follow node_drain(). */
static void continue_drain(struct node *n)
{
    struct requests *q = n->cluster.requests;
    bool late = uv_now(n->loop) >= n->drain_until_ms;
    struct replica_status s;
    replica_status(n->cluster.replica, &s);
    if (s.role == REPLICA_LEADER && !late && replica_transfer(n->cluster.replica, 0) != REPLICA_EINVAL)
        return; /* The transfer is in progress. EINVAL means that no other voter can take over. */
    requests_stop(q);
    bool begins_log = n->cluster.damaged && replica_begins_log(n->cluster.replica);
    if ((!requests_idle(q) || begins_log) && !late)
        return;
    n->drained = true;
    n->on_drained(n->drain_ctx);
}

static void on_housekeeping(uv_timer_t *h)
{
    struct node *n = h->data;
    replica_postpone(n->cluster.replica, apply_watch_poll(n->apply_watch));
    node_tick_saver(n);
    cluster_housekeep(&n->cluster);
    node_keep_hold(n);
    node_check_state(n);
    heap_trim_tick(&n->heap_trim, store_is_busy(n->cluster.store));
    node_watch_disk_space(n);
    node_keep_users_mark(n);
    node_keep_settings(n);
    round_trips_ask(n);
    node_ask_backup_time(n);
    if (n->cluster.promotion.done)
        note_promotion(n);
    node_settle_place(n);
    predecessors_dial(n);
    if (kept_files_has_truncated_log(n->kept_files) && !n->draining && n->on_damaged != NULL)
        n->on_damaged(n->damaged_ctx);
    if (n->draining && !n->drained)
        continue_drain(n);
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
