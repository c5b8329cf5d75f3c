/* store_usage.h - how many bytes the data takes, and whose they are. Loop thread.
 *
 * A node counts while some user has a prefix, or the cluster has a quota. It must first walk its rows, after startup, a
 * snapshot or a new prefix (store/usage/ledger.h). */
#pragma once
#include "store/base/bytes.h"
#include "store/codec/usage.h"

struct store;

/* The setting data_quota_bytes; 0: none. */
void store_set_quota(struct store *s, uint64_t bytes);
/* Should store_poll() be called now, because the users or the state have changed? */
bool store_usage_is_outdated(const struct store *s, uint64_t now_ms);
/* The bytes of all rows. 0 until a quota has been set and the rows are counted. */
uint64_t store_data_bytes(const struct store *s);

/* Its texts are valid until the next store_poll(). */
struct store_usage {
    struct bytes user;
    bool has_prefixes;           /* If not, the bytes are those of all names outside the prefixes of the other users. */
    bool is_counted;             /* If not, all bytes are 0. */
    uint64_t bytes[USAGE_KINDS]; /* Under the user's prefixes. */
    uint64_t quota, quota_used;  /* The quota that leaves the user the least space (store/usage/teams.h). 0: none. */
    struct bytes quota_user;     /* It is set for this user. */
};
/* An empty name stands for the whole cluster. False: this node does not count. */
bool store_usage(const struct store *s, struct bytes user, struct store_usage *ret);
/* These two are about the users who have prefixes. */
size_t store_count_teams(const struct store *s);
void store_each_team(const struct store *s, void (*each)(void *ctx, const struct store_usage *u), void *ctx);
bool store_has_user_quota(const struct store *s);

/* The user's part of store_data_bytes(), by which users share the cluster's quota: the bytes of its names, and its
 * sessions and scripts at their average size. 0 if the cluster has only one user. */
uint64_t store_share_of(struct store *s, const struct store_usage *u);
/* How many bytes one command of this user may write. More would exceed its quota by over a tenth. At least
 * STORE_SMALL_WRITE_BYTES. */
#define STORE_SMALL_WRITE_BYTES (16u << 10)
uint64_t store_write_room(struct store *s, struct bytes user);
/* How many sessions are recorded under this user (store/coordination/holdings.h). */
uint64_t store_sessions_of(struct store *s, struct bytes user);
bool store_has_queue(struct store *s, struct bytes name);
