/* store_refound.h - turns the state of a lost cluster into the first state of a new cluster. Used offline. */
#pragma once
#include "store/store.h"

struct refound {
    uint64_t revision;  /* To continue from. */
    uint64_t identity;  /* Not 0. Replaces the cluster identity. */
    struct bytes conf;  /* The members. */
    bool forgets_users; /* Only the default user is left, without a password. */
    bool may_lack_writes;
    /* Optional. Returns the next batch that the recovery gives up, until the next call. False: there is no more. */
    bool (*next_later_batch)(void *ctx, struct bytes *ret);
    void *ctx;
};

/* The times count from when the new cluster first has a leader. store/coordination/lock_recovery.h has the rules. */
struct refound_holds {
    uint64_t n_locks;   /* That stay held for their old holders, */
    int64_t longest_ms; /* and for how long at most. */
    int64_t grace_ms;   /* For so long, no lock is granted and no old job starts. May be 0. */
};

/* Applies entries of the next term that no log has, and raises the feature level to the newest. All sessions and waits
 * end, with their keys and attempts. Their locks stay held, and all queues and schedules are paused.
 * Errors: as store_apply(). */
int store_refound(struct store *s, const struct refound *r, struct refound_holds *ret);
/* Afterward, before any node has run: gives a user this text (store/codec/user.h), or deletes it if that is NULL. */
int store_refound_user(struct store *s, struct bytes name, const struct bytes *text);
/* The same for the cluster's settings (store/codec/settings_map.h), all of which this map replaces. */
int store_refound_settings(struct store *s, struct bytes map);
