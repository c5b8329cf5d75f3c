/* snapshot.c - snapshots, made and judged on libuv's threads, one after another: a large one takes minutes.
 * And the moment at which a backup is copied. */
#include "node/server/logging/log.h"
#include "node/server/member/settings/settings.h"
#include "node/server/member/backup/backup.h"
#include "node/server/member/node_state.h"
#include <string.h>

static void make_work(uv_work_t *work)
{
    struct node *n = work->data;
    struct node_backups *b = n->backups;
    char path[NODE_PATH_BYTES];
    node_path_in(n, REPLICA_SNAPSHOT_FILE, path);
    struct snapshot_pace pace = {n->config.snapshot_bytes_per_s, n->config.disk_reserve_bytes, &b->stop_work};
    b->work_rc = snapshot_make(n->config.data_dir, path, &pace, b->work_error, &b->made);
}

static void check_work(uv_work_t *work)
{
    struct node *n = work->data;
    struct node_backups *b = n->backups;
    char path[NODE_PATH_BYTES];
    node_path_in(n, STORE_INCOMING, path);
    struct snapshot_pace pace = {.stop = &b->stop_work};
    b->work_rc = snapshot_check(path, n->cluster_id, &pace, b->work_error, &b->made);
}

static int begin_work(struct node *n, enum node_work what);

/* One that came whole while another one was made. Before what was made is taken in: that may want the next made. */
static void check_next(struct node *n)
{
    if (n->backups->check_waits && begin_work(n, WORK_CHECKING) != 0)
        cluster_snapshot_checked(&n->cluster, false);
    n->backups->check_waits = false;
}

/* Raft continues after the entry that the sender announced, so the file must end with exactly that entry. */
static bool is_as_announced(struct node *n, const struct snapshot_info *file)
{
    struct log_id announced = replica_snapshot_announced(n->cluster.replica);
    if (file->applied == announced.index && file->applied_term == announced.term)
        return true;
    snprintf(n->backups->work_error, sizeof n->backups->work_error,
             "the file is at index %llu of term %llu, but its sender announced index %llu of term %llu",
             (unsigned long long)file->applied, (unsigned long long)file->applied_term,
             (unsigned long long)announced.index, (unsigned long long)announced.term);
    return false;
}

static void work_done(uv_work_t *work, int status)
{
    struct node *n = work->data;
    struct node_backups *b = n->backups;
    enum node_work was = b->working;
    struct snapshot_info made = b->made;
    bool ok = status == 0 && b->work_rc == 0;
    b->working = WORK_NONE;
    if (n->closing)
        return;
    if (was == WORK_MAKING && b->work_rc == STORE_ECORRUPT)
        cluster_condemn(&n->cluster, b->work_error);
    if (ok && was == WORK_CHECKING)
        ok = is_as_announced(n, &made);
    if (!ok)
        log_error("cannot %s snapshot: %s", was == WORK_MAKING ? "create a" : "accept the received", b->work_error);
    char error[sizeof b->work_error]; /* The next work overwrites the original. */
    memcpy(error, b->work_error, sizeof error);
    check_next(n);
    if (was == WORK_MAKING)
        cluster_snapshot_made(&n->cluster, ok ? NULL : error, &made);
    else
        cluster_snapshot_checked(&n->cluster, ok);
}

static int begin_work(struct node *n, enum node_work what)
{
    struct node_backups *b = n->backups;
    if (b->working != WORK_NONE)
        return -1;
    b->work.data = n;
    if (uv_queue_work(n->loop, &b->work, what == WORK_MAKING ? make_work : check_work, work_done) != 0)
        return -1;
    b->working = what;
    return 0;
}

int node_make_snapshot(void *ctx)
{
    return begin_work(ctx, WORK_MAKING);
}

int node_check_snapshot(void *ctx)
{
    struct node *n = ctx;
    struct node_backups *b = n->backups;
    b->check_waits = b->working == WORK_MAKING;
    return b->check_waits ? 0 : begin_work(n, WORK_CHECKING);
}

/* ---- Backups: the table of saver.h ---- */

struct saver *node_saver(struct node *n)
{
    return &n->backups->saver;
}

struct saver *node_exporter(struct node *n)
{
    struct saver *s = &n->backups->exporter;
    struct user u;
    if (s->state == SAVER_IDLE)
        return s;
    if (!node_user(n, bytes_of_text(s->user), &u) || !u.on || u.narrowed != s->narrowed)
        saver_abort(s, "NOPERM the export was discarded, because the user has lost a permission");
    else if (n->backups->saver.state != SAVER_IDLE)
        saver_abort(s, "INPROGRESS the export was discarded for a backup; retry when the backup has finished");
    else if (node_now_ms(n) >= s->began_ms + SAVER_EXPORT_MS_MAX)
        saver_abort(s, "ERR the export was discarded, because it took too long (limit: 1 hour)");
    return s;
}

/* A backup from a node that is cut off would look like any other, for weeks. */
static bool is_confirmed(struct node *n, struct saver *s)
{
    if (s->state == SAVER_ASKED) {
        barrier_cancel(&s->barrier);
        barrier_begin(n->cluster.requests, &s->barrier, s->began_ms + SAVER_CONFIRM_MS, NULL);
        s->state = SAVER_CONFIRMING;
    }
    return s->barrier.has_passed && requests_may_serve(n->cluster.requests);
}

static void confirm(struct node *n, struct saver *s, uint64_t now_ms)
{
    const struct cluster *c = &n->cluster;
    if (s->kind == SAVER_FETCHED_STALE ? store_applied(c->store) > 0 : is_confirmed(n, s)) {
        s->awaited = store_applied(c->store);
        s->state = SAVER_FLUSHING;
    } else if (now_ms >= s->began_ms + SAVER_CONFIRM_MS) {
        saver_fail(
            s, "cannot confirm that this node has every committed write: the node has no leader or lags far behind");
    }
}

/* Below feature level 7, the state has no settings, so the backup gets those of this node. */
static void begin_copy(struct node *n, struct saver *s)
{
    struct buf policy = {0};
    if (node_level(n) < LEVEL_SEVENTH)
        cluster_values_format_policy(node_settings_map(n), &policy);
    saver_copy(s, buf_bytes(&policy), replica_highest_id(n->cluster.replica));
    buf_release(&policy);
}

static void flush_for_backup(struct node *n, struct saver *s)
{
    struct store *store = n->cluster.store;
    if (store_durable(store) >= s->awaited)
        begin_copy(n, s);
    else if (store_lacks_space(store))
        saver_fail(s, "the disk is full");
    else
        store_checkpoint_soon(store);
}

static void tick_saver(struct node *n, struct saver *s)
{
    saver_tick(s, node_now_ms(n));
    if (s->state == SAVER_IDLE || s->state > SAVER_FLUSHING)
        return;
    if (n->draining || replica_awaits_state(n->cluster.replica))
        saver_fail(s, n->draining ? "this node is shutting down"
                                  : "this node is waiting for a snapshot from another node");
    else if (s->state != SAVER_FLUSHING)
        confirm(n, s, node_now_ms(n));
    bool has_turn = s == &n->backups->exporter || n->backups->exporter.state == SAVER_IDLE;
    if (s->state == SAVER_FLUSHING && has_turn && !replica_replaces_state(n->cluster.replica))
        flush_for_backup(n, s);
}

void node_tick_saver(struct node *n)
{
    tick_saver(n, node_exporter(n));
    tick_saver(n, &n->backups->saver);
}
