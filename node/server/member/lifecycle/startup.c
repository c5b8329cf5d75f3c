/* startup.c - opens a node step by step: the data directory, the identity, the state and the log, the watchdogs and
 * the links. If a step fails, node_close() undoes the earlier ones. */
#include "node/server/events/history_file.h"
#include "node/server/guards/exit_now.h"
#include "node/server/joining/bootstrap.h"
#include "node/server/logging/log.h"
#include "node/server/member/settings/settings_state.h"
#include "node/server/member/backup/backup.h"
#include "node/server/member/identity/identity.h"
#include "node/server/member/identity/predecessors.h"
#include "node/server/member/lifecycle/steps.h"
#include "node/server/member/peers/peers.h"
#include "node/server/member/status/progress.h"
#include "node/settings/memory.h"
#include <stdio.h>
#include <stdlib.h>

/* An fsync or a read has failed, or the disk no longer responds. Runs on any thread. */
static void on_disk_failure(void *ctx, const char *why)
{
    (void)ctx;
    exit_now(NODE_EXIT_DISK, why);
}

static void on_store_ready(uv_async_t *h)
{
    struct node *n = h->data;
    if (!n->closing)
        cluster_poll_store(&n->cluster);
}

static int open_io(struct node *n, const struct node_clients *clients, char error[256])
{
    struct io_uv_options o = {.directory = n->config.data_dir,
                              .loop = n->loop,
                              .on_timer = replica_timer,
                              .on_disk_failure = on_disk_failure};
    disk_on_failure(on_disk_failure, NULL);
    if (io_uv_open(&o, error, &n->io) != 0)
        return NODE_EXIT_DATA_DIR;
    if ((n->kept_files = kept_files_open(n->config.data_dir, clients->restart_with)) == NULL)
        return NODE_EXIT_INTERNAL;
    io_uv_set_watcher(n->io, kept_files_watcher(n->kept_files));
    restored_files_load(n->config.data_dir, &n->restored);
    if (restored_files_recent(&n->restored) != NULL)
        log_warning("this node has restored files that were deleted, renamed or replaced while it ran: %s",
                    n->restored.names);
    unsigned ms = n->config.disk_timeout_ms;
    if (ms != 0 && diskwatch_start(n->io, ms, on_disk_failure, n, &n->diskwatch) != 0)
        return NODE_EXIT_INTERNAL;
    return 0;
}

static void announce_script(void *ctx)
{
    script_guard_announce(ctx);
}

static int open_apply_watch(struct node *n, const struct node_clients *clients, char error[256])
{
    const struct watched_scripts scripts = {&n->cluster.script_guard.running, announce_script, &n->cluster};
    n->apply_watch = apply_watch_open(n->config.data_dir, n->cluster.store, scripts, replica_last(n->cluster.replica),
                                      n->config.apply_timeout_ms, clients->restart);
    if (n->apply_watch == NULL) {
        snprintf(error, 256, "out of memory or threads");
        return NODE_EXIT_INTERNAL;
    }
    replica_postpone(n->cluster.replica, apply_watch_poll(n->apply_watch));
    return 0;
}

/* One block holds the node and the state of each subdirectory. The node comes first, so free() of it frees all. */
static struct node *allocate_node(void)
{
    struct {
        struct node node;
        struct predecessors predecessors;
        struct node_settings settings;
        struct node_backups backups;
        struct node_peers peers;
        struct node_progress progress;
    } *block = calloc(1, sizeof *block);
    if (block == NULL)
        return NULL;
    block->node.predecessors = &block->predecessors;
    block->node.settings = &block->settings;
    block->node.backups = &block->backups;
    block->node.peers = &block->peers;
    block->node.progress = &block->progress;
    return &block->node;
}

int node_open(uv_loop_t *loop, const struct config *config, const struct node_clients *clients,
              char error[CONFIG_ERROR_MAX], struct node **ret)
{
    struct node *n = allocate_node();
    snprintf(error, 256, "out of memory");
    if (n == NULL)
        return NODE_EXIT_INTERNAL;
    n->loop = loop;
    n->config = *config;
    n->memory_bytes = memory_available();
    uv_async_init(loop, &n->store_ready, on_store_ready);
    n->store_ready.data = n;
    int rc = open_io(n, clients, error); /* A node without a usable directory must not join. */
    if (rc == 0)
        rc = node_find_identity(n, error);
    if (rc == 0)
        rc = node_check_certificate(n, error);
    if (rc == 0)
        rc = node_open_cluster(n, clients, error);
    if (rc == 0)
        rc = node_check_members(n, error);
    if (rc == 0)
        rc = node_load_hold(n, error);
    if (rc == 0)
        rc = node_open_clock(n, error);
    if (rc == 0)
        rc = node_open_settings(n, error);
    if (rc == 0)
        rc = open_apply_watch(n, clients, error);
    if (rc == 0) {
        bootstrap_remove_permit(&n->config);
        node_choose_place(n);
        n->cluster.member_changes.is_at = node_is_at;
        n->cluster.member_changes.is_at_ctx = n;
        rc = node_open_links(n, error);
    }
    if (rc != 0) {
        node_close(n);
        return rc;
    }
    io_uv_set_links(n->io, n->links);
    settings_enforce_on_links(n);
    history_load(&n->cluster.listeners.history, n->config.data_dir, store_hash(n->cluster.store));
    n->serves = true;
    n->began_ms = n->woke_ms = n->progress->watch.lost_ms = uv_now(loop);
    saver_init(&n->backups->saver, &n->config, n->cluster.start);
    saver_init(&n->backups->exporter, &n->config, n->cluster.start);
    scrubber_init(&n->scrubber, n->config.data_dir, n->cluster_id, n->config.scrub_interval_s, n->began_ms);
    node_start_loop(n);
    *ret = n;
    return 0;
}
