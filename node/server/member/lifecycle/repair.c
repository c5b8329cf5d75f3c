/* repair.c - what a node does when its state is corrupt.
 *
 * A read, a scrub or a comparison with the other nodes finds the corruption. The node then shuts down, quarantines the
 * state file, restarts and gets a snapshot from another node. The file DAMAGE_FILE records each step, because the
 * process does not outlive them. */
#include "node/server/member/lifecycle/steps.h"
#include "node/server/guards/exit_now.h"
#include "node/server/logging/log.h"
#include "store/base/clock.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>

void node_die(void *ctx, enum node_exit status, const char *why)
{
    struct node *n = ctx;
    kept_files_check(n->kept_files);
    exit_now(status, why);
}

/* The loop waits for this twice per repair: before the restart, and at the end. A background write of the second record
 * could overwrite the record of the next corruption. */
static void store_damage(struct node *n)
{
    disk_sync_bans--;
    if (!damage_store(n->config.data_dir, &n->damage))
        log_warning("cannot write the file " DAMAGE_FILE ": %s", strerror(errno));
    disk_sync_bans++;
}

static void record_damage(struct node *n, const char *why, const char *kept)
{
    damage_found(&n->damage, (uint64_t)clock_wall_ms(), why, kept);
    store_damage(n);
}

void node_on_damaged(struct node *n, void (*damaged)(void *ctx), void *ctx)
{
    n->on_damaged = damaged;
    n->damaged_ctx = ctx;
}

void node_condemn_state(void *ctx, const char *why)
{
    struct node *n = ctx;
    kept_files_check(n->kept_files);
    n->damage.condemned_at = store_applied(n->cluster.store);
    n->damage.diverged = n->cluster.diverged;
    record_damage(n, why, "");
    if (n->on_damaged == NULL)
        node_die(n, NODE_EXIT_DATA_DIR, why);
    n->on_damaged(n->damaged_ctx);
}

/* If the quarantine fails, the next startup finds the corruption again. */
void node_quarantine(struct node *n)
{
    char error[256];
    struct damage *d = &n->damage;
    int rc = d->diverged ? store_quarantine_diverged(n->config.data_dir, d->condemned_at, error, d->kept)
                         : store_quarantine(n->config.data_dir, d->condemned_at, error, d->kept);
    if (rc != 0) {
        log_error("cannot quarantine the corrupt state file: %s", error);
        return;
    }
    n->damage.condemned_at = 0;
    log_info("the corrupt state file was quarantined as %s", n->damage.kept);
    store_damage(n);
}

static void record_reuse(struct node *n)
{
    n->damage.reuses++;
    if (damage_is_open(&n->damage))
        snprintf(n->damage.reused, sizeof n->damage.reused, "%s", n->cluster.reused_name);
    if (strcmp(n->damage.kept, n->cluster.reused_name) == 0)
        n->damage.kept[0] = '\0';
    store_damage(n);
}

void node_load_damage(struct node *n, struct cluster_options *o)
{
    damage_load(n->config.data_dir, &n->damage);
    o->reuses_state = damage_allows_reuse(&n->damage, (uint64_t)clock_wall_ms());
    o->never_reused = n->damage.never_reused;
    if (n->damage.condemned_at != 0)
        node_quarantine(n); /* The previous process ended before it could do so. */
}

void node_record_startup_damage(struct node *n, bool is_open)
{
    bool awaits_state = is_open && replica_awaits_state(n->cluster.replica);
    if (n->cluster.quarantine_name[0] != '\0')
        record_damage(n, n->cluster.quarantine_why, n->cluster.quarantine_name);
    else if (awaits_state && !damage_is_open(&n->damage))
        record_damage(n, "the state file was missing", "");
    if (n->cluster.reused_name[0] != '\0')
        record_reuse(n);
    if (awaits_state)
        replica_rest(n->cluster.replica, damage_rest_ms(&n->damage, (uint64_t)clock_wall_ms()));
}

void node_check_state(struct node *n)
{
    struct replica_status s;
    if (n->cluster.damaged || replica_replaces_state(n->cluster.replica))
        return;
    replica_status(n->cluster.replica, &s);
    if (scrubber_tick(&n->scrubber, node_now_ms(n), s.snapshots_installed, store_is_busy(n->cluster.store))) {
        cluster_condemn(&n->cluster, n->scrubber.last.error);
    } else if (damage_is_open(&n->damage) && !s.awaits_state && s.leader != 0 && s.applied > 0 &&
               s.applied == s.commit) {
        n->damage.healed_ms = (uint64_t)clock_wall_ms();
        n->damage.healings++;
        log_info("resync complete: the state is intact at index %llu",
                 (unsigned long long)store_applied(n->cluster.store));
        store_damage(n);
    }
}
