/* level_rise.c - decides when the cluster's feature level rises.
 *
 * No node serves below LEVEL_SERVED, so a cluster with older data rises to that level without waiting for absent
 * members. The rise ends the way back to the older release. If an operator has kept that way open with
 * feature_level_max, the node exits instead. It does so only when it has applied the whole log, because a state file that
 * lags shows an older level than the cluster has. */
#include "node/server/cluster/cluster_internal.h"
#include <inttypes.h>
#include <stdio.h>

/* A new cluster begins at the first level too, but has no older release to return to. */
static bool has_old_data(const struct cluster *c)
{
    unsigned level = store_level(c->store);
    return level < LEVEL_SERVED && (level > LEVEL_FIRST || store_revision(c->store) > 0);
}

static bool has_applied_all(const struct cluster *c)
{
    struct replica_status s;
    replica_status(c->replica, &s);
    return s.ready || (s.leader != 0 && s.behind == 0 && store_applied_term(c->store) == s.term);
}

static void exit_for_hold(struct cluster *c, uint64_t holder)
{
    char why[400];
    snprintf(why, sizeof why,
             "feature_level_max on node %" PRIu64
             " holds the cluster at feature level %u, but this version needs level "
             "%d. To keep the hold, run the previous version again. To upgrade, remove feature_level_max from node "
             "%" PRIu64 ", restart that node, and start this one; no version before 0.%d can then open the data",
             holder, store_level(c->store), LEVEL_SERVED, holder, LEVEL_SERVED);
    c->owner.die(c->owner.ctx, NODE_EXIT_DATA_DIR, why);
}

unsigned level_rise_poll(struct cluster *c, uint64_t now_ms)
{
    if (store_level(c->store) == LEVEL_NEWEST)
        return 0;
    uint64_t holder = has_old_data(c) ? levels_holder_below_served(&c->levels, now_ms) : 0;
    if (holder != 0) {
        if (has_applied_all(c))
            exit_for_hold(c, holder);
        return 0;
    }
    if (!replica_ready(c->replica) || requests_is_diverged(c->requests) || store_applied(c->store) < c->own_index)
        return 0;
    unsigned level = levels_agreed(&c->levels, now_ms);
    return level > store_level(c->store) ? level : 0;
}
