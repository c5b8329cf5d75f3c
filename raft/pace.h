/* pace.h - a commit needs a majority, not everybody. A busy leader sends each entry at once to the followers that made
 * the majority of late, and to the others several in one frame: that saves them most of their syncs. To the core it is
 * a slower link, so it decides how soon something is committed, never whether. If commits take a millisecond
 * or more, few syncs can be saved, and all followers get each entry at once. */
#pragma once
#include "raft/replica.h"
#include <raft.h>

#define PACE_HOLD_MS 4          /* The most that a write loses when a follower of the majority stalls. */
#define PACE_RACE_MS 50         /* This often, an entry goes to all followers at once, to find the fastest ones. */
#define PACE_STALL_MS 2         /* That also happens if an entry was held back for this long and is not committed. */
#define PACE_COMMIT_US_MAX 1000 /* If that entry takes longer to commit, nothing is held back until the next one. */

struct pace_peer {
    uint64_t id;
    uint64_t sent_ms;
    uint64_t held_ms;                /* Since when the first entry of `held` has been waiting. */
    struct raft_append_entries held; /* Nothing without entries. */
};

struct pace {
    uint64_t race_index, race_us;                /* The entry that decides; 0: none is under way. */
    struct pace_peer spare[REPLICA_MEMBERS_MAX]; /* Those whom the last one did not need. */
    size_t n_spare;
};

/* Entries or a heartbeat of the core. True: taken, to be sent later or just now. */
bool pace_takes(struct replica *r, uint64_t to, const struct raft_append_entries *m);
bool pace_holds(struct replica *r, uint64_t to);
/* After each step of the core. */
void pace_committed(struct replica *r);
void pace_tick(struct replica *r);
uint64_t pace_timer(const struct replica *r); /* UINT64_MAX: need not. */
