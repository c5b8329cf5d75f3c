/* slow_disk.c - reacts when this node's disk cannot keep up with the log.
 *
 * A node with too many unmerged rows stops applying entries, and so falls behind. That is harmless in a follower. A
 * leader that is behind can serve no reads, so it transfers leadership if it does not catch up soon. */
#include "node/server/cluster/cluster_internal.h"

#define SLOW_DISK_MS 2000      /* A node may be behind for so long before it reacts. */
#define SLOW_DISK_LOG_MS 60000 /* Between two warnings. */

bool slow_disk_pauses_apply(void *ctx)
{
    struct cluster *c = ctx;
    return store_is_backlogged(c->store);
}

static void react(struct cluster *c, bool leads, uint64_t now_ms)
{
    if (now_ms >= c->slow_disk.next_warning_ms) {
        c->slow_disk.next_warning_ms = now_ms + SLOW_DISK_LOG_MS;
        c->owner.log(
            c->owner.ctx, 1,
            "the disk is too slow or too full for the rate of writes: this node falls behind to limit its memory");
    }
    if (leads)
        replica_transfer(c->replica, 0);
}

void slow_disk_tick(struct cluster *c)
{
    struct replica_status s;
    uint64_t now_ms = cluster_now_ms(c);
    replica_status(c->replica, &s);
    bool log_lags = s.durable < s.commit && replica_log_is_full(c->replica);
    if (s.applied >= s.commit && !log_lags) {
        c->slow_disk.deadline_ms = 0;
    } else if (c->slow_disk.deadline_ms == 0) {
        if (log_lags || store_is_backlogged(c->store))
            c->slow_disk.deadline_ms = now_ms + SLOW_DISK_MS;
    } else if (now_ms >= c->slow_disk.deadline_ms) {
        c->slow_disk.deadline_ms = 0;
        react(c, s.role == REPLICA_LEADER, now_ms);
    }
}
