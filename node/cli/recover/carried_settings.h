/* carried_settings.h - the settings that a recovery takes from the old cluster to the new one.
 *
 * They are the latest that any copy has, also with --until: a protection that was added later must not be lost. Below
 * feature level 7 each node has its own settings, and the safer value prevails. */
#pragma once
#include "node/cli/recover/plan.h"
#include "store/store.h"

struct carried_settings {
    bool is_clone, forgets_users;
    bool is_row_lost; /* The salvaged state lacks its settings. */

    struct buf map;    /* That of the copies, and finally that of the new cluster. */
    uint64_t index;    /* At which the copies' map was in the state. 0: it is from below feature level 7. */
    char trouble[256]; /* Why settings may be missing, or "". */
};

/* Reads what the copies have besides the planned state. It writes nothing. */
void carried_settings_read(struct carried_settings *c, const struct remains *all, size_t n, const struct plan *plan);
/* Call it when the store has the planned state, before store_refound(). */
void carried_settings_choose(struct carried_settings *c, struct store *s);
/* Adapts the map to the new cluster and its first node. Call it when the store has the new cluster's users.
 * `source_id` is the node whose copy was recovered, or 0. False: out of memory. */
[[nodiscard]] bool carried_settings_adapt(struct carried_settings *c, struct store *s, uint64_t node_id,
                                          uint64_t source_id);
