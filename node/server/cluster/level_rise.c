/* level_rise.c - decides when the cluster's feature level rises.
 *
 * No node serves below LEVEL_SERVED, so a cluster with older data rises to that level even if a member stays silent.
 * The rise ends the way back to the older release. If an operator has kept that way open with feature_level_max, the
 * node exits instead. It does so only when it is sure of the cluster's level, because its own state may lag. */
#include "node/server/cluster/cluster_internal.h"
#include <stdio.h>

/* A new cluster begins at the first level too, but has no older release to return to. */
static bool has_old_data(const struct cluster *c)
{
    unsigned level = store_level(c->store);
    return level < LEVEL_SERVED && (level > LEVEL_FIRST || store_revision(c->store) > 0);
}

/* The node has applied the whole log, or a member runs a release that rules out a served level. */
static bool knows_level(const struct cluster *c)
{
    struct replica_status s;
    replica_status(c->replica, &s);
    return s.ready || (s.leader != 0 && s.behind == 0 && store_applied_term(c->store) == s.term) ||
           c->levels.has_old_peer;
}

static void exit_for_hold(struct cluster *c, unsigned long long holder)
{
    char why[400];
    snprintf(why, sizeof why,
             "feature_level_max on node %llu holds the cluster at feature level %u, but this version needs level %d. "
             "To keep the hold, run the previous version again. To upgrade, remove feature_level_max from node %llu "
             "and restart it first; no version before 0.%d can then open the data. See docs/operating/upgrading.md",
             holder, store_level(c->store), LEVEL_SERVED, holder, LEVEL_SERVED);
    c->owner.die(c->owner.ctx, NODE_EXIT_DATA_DIR, why);
}

/* Any member may hold the level, so the rise waits for those that have only just been missed. */
static bool may_leave_old_level(struct cluster *c, uint64_t now_ms)
{
    uint64_t holder = levels_holder_below_served(&c->levels);
    if (holder != 0 && knows_level(c))
        exit_for_hold(c, holder);
    return holder == 0 && !levels_await_report(&c->levels, now_ms);
}

unsigned level_rise_poll(struct cluster *c, uint64_t now_ms)
{
    if (store_level(c->store) == LEVEL_NEWEST || (has_old_data(c) && !may_leave_old_level(c, now_ms)))
        return 0;
    if (!replica_ready(c->replica) || requests_is_diverged(c->requests) || store_applied(c->store) < c->own_index)
        return 0;
    unsigned level = levels_agreed(&c->levels, now_ms);
    return level > store_level(c->store) ? level : 0;
}
