/* level.h - feature levels: what may stand in the log. A cluster's level is part of its state, and only rises: by an
 * entry that the leader appends when every member can follow (node/server/cluster/levels.h). Whatever an earlier program
 * would apply in another way waits for its level. docs/operating/upgrading.md has the policy. */
#pragma once

enum feature_level : unsigned {
    LEVEL_FIRST = 1, /* Version 0.1. */
    /* Version 0.2: other databases than 0, users; ops 22 to 26, 35 and 145, CMD_STAMPED, CMD_NX of EVAL and VINCR. */
    LEVEL_DATABASES = 2,
    /* Version 0.3: the cluster identity, work limits and cut batches, long queues in many rows, full names of session
     * owners, permission checks for waiters and listings, reworded errors in scripts, LOCK EXTEND and ephemeral
     * keys. */
    LEVEL_THIRD = 3,
    /* Version 0.4: escaped ops and flags (command.h), the effects of scripts in the log, the limit on changes, password
     * rotation, defined workflows and flow control. */
    LEVEL_FOURTH = 4,
    /* Version 0.5: locks with an owner, versions of keys, locks and deadlines of runs, shared limits, and the time of
     * scripts. */
    LEVEL_FIFTH = 5,
    /* Version 0.6: absent lock waiters, the first lease of an owner's request, reservations of rate limits, and strict
     * workflows. */
    LEVEL_SIXTH = 6,
    /* Version 0.7: GUARD with several locks, and the strict rules for every workflow. */
    LEVEL_SEVENTH = 7,
    /* Level N belongs to version 0.N. New replicated behavior goes into the newest level, until that is released. */
    LEVEL_NEWEST = LEVEL_SEVENTH,
    /* The level of the last release. The state machine replays every level, but a node serves only from this one. */
    LEVEL_SERVED = LEVEL_SIXTH,
};
