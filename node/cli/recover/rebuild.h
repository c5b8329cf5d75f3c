/* rebuild.h - carry out a plan: the data directory of the first node of a new cluster. */
#pragma once
#include "node/server/joining/join.h"
#include "node/cli/recover/carried_settings.h"
#include "node/cli/recover/handoff.h"
#include "node/cli/recover/old_users.h"
#include "node/cli/recover/plan.h"
#include "node/cli/recover/skips.h"
#include "node/cli/recover/successor.h"
#include "store/store_refound.h"

struct rebuild {
    const struct plan *plan;
    const struct remains *copies; /* Their later log entries show locks that the plan lacks. */
    size_t n_copies;
    const char *into;    /* Empty, not there, or left by a rebuild that was broken off. */
    struct join join;    /* node_id is the only voter, the other members are learners. cluster_id is filled in. */
    uint64_t highest_id; /* Of any node of the old cluster. With old users, some more IDs are skipped. */
    enum successor_kind successor;
    struct skips skips;
    struct apply_mark *mark; /* For the store. */
    bool forgets_users;
    struct handoff handoff;           /* The caller sets has_old_users, and releases it. */
    struct carried_settings settings; /* The caller reads them, and releases the map. */
    void (*progress)(void *ctx, uint64_t index);
    void *ctx;

    uint64_t keys, sessions; /* That it has; that were ended. */
    struct refound_holds holds;
    struct copy_jobs jobs;
    unsigned old_level;
    char password[OLD_USERS_PASSWORD_CHARS + 1]; /* The new one of the user default, or "". */
    char error[256];
    char disk_failure[256]; /* The first sync or read that failed, or "". */
};

/* False, with a sentence: nothing of it is left in the directory. */
bool rebuild_run(struct rebuild *b);
