/* compact.c - forgetting the log behind a checkpoint. The owner's state file is the snapshot: once it is durable at an
 * index, entries up to there are needed only by followers that lag. Some are kept for those, by count and by size; a
 * follower behind even these gets the file. */
#include "raft/replica_internal.h"
#include "raft/debug_log.h"
#include <assert.h>
#include <inttypes.h>

/* So many times what is to be kept: small entries cost little, and each checkpoint writes whole pages. */
#define COMPACT_ENTRIES_TIMES 16

static uint64_t keep_bytes(const struct replica *r)
{
    uint64_t max = log_keep_bytes_max(r->log);
    return r->keep_bytes < max ? r->keep_bytes : max;
}

/* The index up to which the log may go: what is kept behind the checkpoint is the smaller of keep_entries and
 * keep_bytes, the latter judged by the log's mean entry size. */
static uint64_t cut_index(const struct replica *r, uint64_t index)
{
    uint64_t n = log_last(r->log) + 1 - log_first(r->log), keep = r->keep_entries;
    uint64_t mean = n > 0 ? log_disk_bytes(r->log) / n : 0;
    if (mean > 0 && keep_bytes(r) / mean < keep)
        keep = keep_bytes(r) / mean;
    uint64_t cut = index > keep ? index - keep : 0;
    uint64_t held = snapshot_send_holds(r);
    return cut < held ? cut : held;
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
