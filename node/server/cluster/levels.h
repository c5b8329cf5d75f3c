/* levels.h - how far each member lets the feature level (store/codec/level.h) rise. Until it is the newest they tell
 * each other every second. Who is silent is down or of the first version, and holds it where it is; but not a member
 * that has never come: that has nothing to lose, and must be new enough when it does. Loop thread. */
#pragma once
#include "raft/replica.h"

struct levels {
    struct replica *replica;
    unsigned own;
    uint64_t tell_ms; /* When to tell the others next. */
    struct level_heard {
        uint64_t peer, level, until_ms;
    } heard[REPLICA_MEMBERS_MAX];
};

/* How far this node lets it rise; 0: as far as this program can. */
void levels_limit(struct levels *l, unsigned most);
void levels_tick(struct levels *l, uint64_t now_ms);
/* The link to a peer came up, or went down: it may come back as another version. */
void levels_link(struct levels *l, uint64_t peer, bool up);
void levels_hear(struct levels *l, uint64_t from, const uint8_t *payload, size_t len, uint64_t now_ms);
/* The highest level that all allow. ret_holder: a member that keeps it below the newest, or 0. */
unsigned levels_agreed(const struct levels *l, uint64_t now_ms, uint64_t *ret_holder);
