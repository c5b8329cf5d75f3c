/* levels.h - what each member can apply: the highest feature level (store/codec/level.h) and the largest change
 * (store/context/footprint.h). The members report both to each other every second. Loop thread.
 *
 * A silent member may return with the last release, so it keeps the level at LEVEL_SERVED. A member that has never
 * connected does not: it has nothing to lose, and must be new enough when it connects.
 *
 * A hold (feature_level_max) outlasts its node. Each node remembers one other holder and names it in its reports, and
 * the level stays while any report names a holder. If the holder is removed, the hold is an orphan. It then lasts until
 * levels_end_orphan() is called on any node, or until a member's own hold takes its place. */
#pragma once
#include "raft/replica.h"

struct levels {
    struct replica *replica;
    uint64_t self;
    unsigned own; /* Reported as it was set, even below LEVEL_SERVED, so that no peer overrules the hold. */
    uint64_t own_change_bytes;
    uint64_t change_bytes; /* The least of this node and of the members that have reported since it started. */
    bool has_old_peer;     /* A member runs a release that cannot connect to this one. */
    uint64_t tell_ms;      /* When to tell the others next. */
    uint64_t remembered;   /* Another node that holds the level, or 0. The owner keeps it across restarts. */
    uint64_t ended;        /* The last removed node whose hold was ended, or 0. */
    struct level_heard {
        uint64_t peer;
        uint64_t level;        /* As last reported. LEVEL_NEWEST before the first report. */
        uint64_t until_ms;     /* The member counts as silent from this time on. */
        bool is_current;       /* The report arrived over the link that is up now. */
        uint64_t change_bytes; /* Does not expire: a member that is down applies the entries later. 0: unknown. */
        uint64_t holder;       /* The peer if it holds the level, or else the holder that it remembers, or 0. */
    } heard[REPLICA_MEMBERS_MAX];
};

/* How far this node lets it rise; 0: as far as this program can. */
void levels_limit(struct levels *l, unsigned most);
void levels_tick(struct levels *l, uint64_t now_ms);
/* The link to a peer came up, or went down: it may come back as another version. */
void levels_link(struct levels *l, uint64_t peer, bool up);
void levels_hear(struct levels *l, uint64_t from, const uint8_t *payload, size_t len, uint64_t now_ms);
/* Returns the removed node whose hold is still in force, or 0. */
uint64_t levels_orphan(const struct levels *l);
/* Ends the hold of a removed node on all members. The hold of a member is not affected. */
void levels_end_orphan(struct levels *l);
/* The highest level that all members allow now, but at least LEVEL_SERVED. */
unsigned levels_agreed(const struct levels *l, uint64_t now_ms);
/* Returns a member whose last reported limit is below LEVEL_SERVED, even if that member has exited since; or 0. */
uint64_t levels_holder_below_served(const struct levels *l);
/* Is there a member that has no current report, and does not count as silent yet? */
bool levels_await_report(const struct levels *l, uint64_t now_ms);
/* Returns a member that keeps the cluster at `level`, or 0. Clients get a permanent error if there is such a member, so
 * a member that has just connected, and whose first report is still on its way, is not returned. */
uint64_t levels_holder(const struct levels *l, unsigned level, uint64_t now_ms);
