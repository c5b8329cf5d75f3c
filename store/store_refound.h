/* store_refound.h - turns the state of a lost cluster into the first state of a new cluster. Used offline. */
#pragma once
#include "store/store.h"

struct refound {
    uint64_t revision;  /* To continue from. */
    uint64_t identity;  /* Not 0. Replaces the cluster identity, from feature level 3. */
    struct bytes conf;  /* The members. */
    bool forgets_users; /* Only the default user is left, without a password. */
    bool may_lack_writes;
    bool pauses; /* All queues and schedules. */
    /* With `pauses`: called for each queue or schedule that was paused already. */
    void (*was_paused)(void *ctx, bool is_schedule, struct bytes name);
    void *ctx;
};

struct longest_hold {
    int64_t ms;
    char lock[256]; /* The escaped name of the lock, if that time is an owner's lease and not a session's TTL. */
};

/* Applies entries of the next term that no log has. All sessions and waits end, with their locks, keys and attempts.
 * Errors: as store_apply(). */
int store_refound(struct store *s, const struct refound *r);
/* Afterward, before any node has run: gives a user this text (store/codec/user.h), or deletes it if that is NULL. */
int store_refound_user(struct store *s, struct bytes name, const struct bytes *text);
/* Before store_refound(): raises *longest to the time for which an old client may still rely on a lock or a job. */
int store_longest_hold(struct store *s, struct longest_hold *longest);
