/* compact.c - decides how much of the log stays on disk and in memory.
 *
 * The owner's state file is the snapshot. Once it is durable at an index, only followers that lag need the entries up
 * to that index. They get up to keep_entries and keep_bytes; a follower that is further behind gets the file. With
 * keeps_on_demand, only a small margin is kept while no follower lags. */
#include "raft/replica_internal.h"
#include "raft/debug_log.h"
#include "store/base/minmax.h"
#include <assert.h>
#include <inttypes.h>

/* So many times what is to be kept: small entries cost little, and each checkpoint writes whole pages. */
#define COMPACT_ENTRIES_TIMES 16
#define COMPACT_MARGIN_PART 8 /* Of keep_bytes: kept even if no follower needs it. */

static uint64_t keep_bytes(const struct replica *r)
{
    return MIN(r->keep_bytes, log_keep_bytes_max(r->log));
}

/* The index up to which no peer needs the log. Only a leader knows how far the others are. Any other node assumes
 * that a connected peer keeps up: if that is wrong and the node becomes the leader, it sends a snapshot. */
static uint64_t needed_by_none(const struct replica *r, bool counts_absent_peers)
{
    uint64_t index = r->applied;
    bool leads = r->role == REPLICA_LEADER;
    for (size_t k = 0; k < r->n_peers; k++) {
        bool is_present = leads ? replica_hears(r, r->peers[k]) : r->up[k];
        if (is_present ? leads : counts_absent_peers)
            index = MIN(index, replica_match(r, r->peers[k]));
    }
    return index;
}

/* The last index that can go if keep_entries or this many bytes before `index` stay, judged by the mean entry size. */
static uint64_t index_before(const struct replica *r, uint64_t index, uint64_t bytes)
{
    uint64_t n = log_last(r->log) + 1 - log_first(r->log);
    uint64_t mean = n > 0 ? log_disk_bytes(r->log) / n : 0;
    uint64_t keep = mean > 0 ? MIN(r->keep_entries, bytes / mean) : r->keep_entries;
    return index - MIN(index, keep);
}

static uint64_t cut_on_demand(const struct replica *r, uint64_t index)
{
    uint64_t shared = needed_by_none(r, true);
    shared -= shared > 0; /* The core needs the term of a follower's last entry to continue from there. */
    return index_before(r, MIN(index, shared), keep_bytes(r) / COMPACT_MARGIN_PART);
}

static uint64_t cut_index(const struct replica *r, uint64_t index)
{
    uint64_t cut = index_before(r, index, keep_bytes(r)), further = r->keeps_on_demand ? cut_on_demand(r, index) : 0;
    return MIN(further > cut ? further : cut, snapshot_send_holds(r));
}

void replica_checkpoint(struct replica *r, uint64_t index, uint64_t term)
{
    if (r->failed || !r->opened || r->fetch.awaiting || r->distrusted || r->raft.snapshot.installing)
        return;
    if (index <= r->snapshot_given || index > r->applied || index > raft_last_index(&r->raft))
        return;
    if (r->raft.configuration_committed_index > index || log_term_at(r->log, index) != term)
        return;
    uint64_t cut = cut_index(r, index);
    assert(cut <= index); /* Only the state file can replace entries. */
    if (cut < log_first(r->log))
        return; /* Nothing would become free. */
    struct raft_event event = {.type = RAFT_SNAPSHOT};
    struct raft_snapshot_metadata *m = &event.snapshot.metadata;
    if (membership_copy(&r->raft.configuration_committed, &m->configuration) != 0) {
        replica_fail(r, "out of memory");
        return;
    }
    m->index = index;
    m->term = term;
    m->configuration_index = r->raft.configuration_committed_index;
    event.snapshot.trailing = (unsigned)(index - cut);
    r->snapshot_given = index;
    replica_step(r, &event, NULL);
    if (r->failed)
        return;
    uint64_t first = log_first(r->log);
    log_cut(r->log, cut);
    if (log_first(r->log) > first)
        debug_log(r,
                  "log compaction: removed entries %" PRIu64 " to %" PRIu64
                  "; the state file is durable at index %" PRIu64,
                  first, log_first(r->log) - 1, index);
}

bool replica_wants_checkpoint(const struct replica *r)
{
    if (r->fetch.awaiting || r->distrusted)
        return false;
    uint64_t behind = r->applied > r->snapshot_given ? r->applied - r->snapshot_given : 0;
    uint64_t n = log_last(r->log) + 1 - log_first(r->log);
    return behind * 2 > n &&
           (n / COMPACT_ENTRIES_TIMES > r->keep_entries || log_disk_bytes(r->log) > 2 * keep_bytes(r));
}

void replica_poll_disk(struct replica *r)
{
    log_poll(r->log);
    log_uncache(r->log, needed_by_none(r, false));
}
