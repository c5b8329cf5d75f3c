/* zone_watch.h - the leader compares the time zones of the schedules with its zone database every few seconds, and
 * proposes the differences (store/schedules/schedule_zone.h). Loop thread. */
#pragma once
#include "store/codec/job_args.h"
#include "store/text/zone.h"

struct cluster;

struct zone_watch {
    uint64_t next_ms;        /* Monotonic time of the next step. */
    uint64_t proposed_index; /* The next step waits until this entry is applied. */
    bool has_warned;         /* In this term. */
    /* The walk that is under way. */
    size_t name_len; /* Of the last schedule that was visited. 0: no walk is under way. */
    uint8_t name[SCHEDULE_NAME_BYTES_MAX];
    struct known_zone *zones; /* Each zone is read once in a walk. */
    size_t n_zones, zones_cap;
};

void zone_watch_tick(struct cluster *c);
/* Also when a term begins. */
void zone_watch_reset(struct zone_watch *w);
