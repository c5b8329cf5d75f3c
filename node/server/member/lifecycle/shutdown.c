/* shutdown.c - a clean shutdown has two phases. The node drains: it transfers leadership and finishes the requests in
 * flight, for at most request_timeout_ms. The daemon then closes the server, and finally the node. */
#include "node/server/events/history_file.h"
#include "node/server/logging/log.h"
#include "node/server/member/backup/backup.h"
#include "node/server/member/identity/predecessors.h"
#include "node/server/member/lifecycle/steps.h"
#include "node/server/member/settings/settings_state.h"
#include "store/base/clock.h"
#include <stdlib.h>

void node_drain(struct node *n, void (*on_drained)(void *ctx), void *ctx)
{
    if (n->draining)
        return;
    n->draining = n->cluster.priority.is_draining = true;
    if (!n->cluster.damaged && !kept_files_has_truncated_log(n->kept_files))
        kept_files_note_shutdown(n->kept_files);
    n->on_drained = on_drained;
    n->drain_ctx = ctx;
    n->drain_until_ms = uv_now(n->loop) + n->config.request_timeout_ms;
    lock_waiters_end(&n->cluster.listeners.lock_waiters); /* The node can still propose their removal. */
    log_info("shutting down: transferring leadership if this node is the leader, and finishing requests in flight");
    node_hurry_housekeeping(n);
}

static void on_links_closed(void *ctx)
{
    struct node *n = ctx;
    n->links = NULL;
}

static void on_last_handle_closed(uv_handle_t *h)
{
    h->data = NULL;
}

/* Runs the loop until the node's handles and its background work have ended. */
void node_close(struct node *n)
{
    if (n == NULL)
        return;
    struct replica *replica = n->cluster.replica;
    n->closing = true;
    clock_wall_override(NULL, NULL);
    atomic_store(&n->backups->stop_work, true);
    saver_end(&n->backups->saver, true);
    saver_end(&n->backups->exporter, true);
    scrubber_end(&n->scrubber);
    if (n->io != NULL)
        io_uv_set_links(n->io, NULL);
    if (replica != NULL)
        replica_stop(replica);
    links_close(n->links, on_links_closed, n);
    if (n->serves)
        node_stop_loop(n);
    predecessors_close(n);
    while (n->links != NULL || n->backups->working != WORK_NONE || settings_are_being_stored(n) ||
           (replica != NULL && replica_busy(replica)))
        uv_run(n->loop, UV_RUN_ONCE);
    bool damaged = n->cluster.damaged;
    if (n->serves && !damaged && !replica_awaits_state(replica))
        history_save(&n->cluster.listeners.history, n->config.data_dir, store_hash(n->cluster.store));
    if (replica != NULL && kept_files_has_truncated_log(n->kept_files))
        replica_note_truncated_log(replica);
    cluster_close(&n->cluster); /* Joins the flusher, which may call store_notify() until then. */
    if (damaged)
        node_quarantine(n);
    apply_watch_close(n->apply_watch);
    diskwatch_stop(n->diskwatch);
    io_uv_close(n->io);
    kept_files_close(n->kept_files);
    uv_close((uv_handle_t *)&n->store_ready, on_last_handle_closed);
    while (n->store_ready.data != NULL)
        uv_run(n->loop, UV_RUN_ONCE);
    node_close_settings(n);
    free(n);
}
