/* zset.h - an open sorted set: members with scores, ordered by score and then by their bytes.
 *
 * The struct is large: declare it without an initializer, and never copy it. Several sorted sets may be open at once.
 * One that was only read needs no closing. A returned member is valid until the next call on this sorted set, and the
 * next lookup or change of any row, so it must not be passed back. Every call charges the work meter. */
#pragma once
#include "store/types/tree_value.h"

/* Redis's default limits for its compact encoding. OBJECT ENCODING and ZSCAN imitate them. */
#define ZSET_LISTPACK_MEMBERS_MAX 128
#define ZSET_LISTPACK_MEMBER_BYTES_MAX 64

struct zset {
    struct tree_value value;
};

/* A score is never NaN. A score of -0 is stored as 0. */
struct zset_item {
    double score;
    struct bytes member;
};

/* row: the live row of the key, a sorted set, or NULL for a new, empty one, which replaces the key's value if it is
 * closed. */
void zset_open(struct op_context *cx, struct bytes key, const struct row *row, struct zset *ret);
/* Writes what has changed. Deletes the key if the sorted set is empty. */
void zset_close(struct zset *z);

static inline uint64_t zset_count(const struct zset *z)
{
    return z->value.head.n;
}

/* False: there is no such member. */
bool zset_score(struct zset *z, struct bytes member, double *ret);
/* rank < zset_count(). Neighboring ranks are cheap, so a loop over ranks is the way to iterate, in either direction. */
struct zset_item zset_at(struct zset *z, uint64_t rank);
/* The number of items that come before this one. */
uint64_t zset_rank(struct zset *z, struct zset_item item);
/* The number of members with a lower score, or with a lower or equal one. */
uint64_t zset_count_below_score(struct zset *z, double score, bool or_equal);
/* The same by the bytes of the members. Meaningful only if no member has a higher score than a greater member. */
uint64_t zset_count_below_member(struct zset *z, struct bytes member, bool or_equal);
/* Replies as ZSCAN does. An empty glob matches all members. */
void zset_scan(struct zset *z, uint64_t cursor, uint64_t count, struct bytes glob);

/* The member must not exist. */
void zset_add(struct zset *z, struct zset_item item);
/* Adds items with distinct members to an empty sorted set. If they are in order, each node is written about once. */
void zset_fill(struct zset *z, const struct zset_item *items, size_t n);
/* The item must exist, with that score. */
void zset_rescore(struct zset *z, struct zset_item item, double new_score);
void zset_remove(struct zset *z, struct zset_item item);
/* Removes n existing members, beginning at that rank. Takes O(n log N) for N members, but no more than O(N). After
 * removing all members, only zset_count() and zset_close() may be called. */
void zset_remove_range(struct zset *z, uint64_t rank, uint64_t n);

/* The order of a sorted set: less than 0 if a comes first. */
int zset_compare(const struct zset_item *a, const struct zset_item *b);
