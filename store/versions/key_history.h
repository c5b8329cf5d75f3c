/* key_history.h - the stored versions of one key of the current database. One tree lists the keys that have some.
 *
 * A version is a repeat if it has the value of the one before. At feature level 6, both or neither must also have a TTL.
 * From level 7, a repeat never displaces another value: the few that must stay do not count against a rule's `last`. */
#pragma once
#include "store/context/version_adoption.h"
#include "store/records/job_tree.h"
#include "store/versions/version_log.h"

#define HISTORY_BYTES_MAX (32u << 20) /* Of the pages of one key. Its last two pages always stay. */
#define HISTORY_INDEX "versions"

struct key_history {
    struct op_context *cx;
    struct bytes key; /* Must not point into a row. */
    bool exists;      /* The head is stored. */
    int64_t timer_ms; /* When the oldest version may expire, or ROW_NO_EXPIRY. */
    int64_t stored_timer_ms;
    struct version_log older, recent;
    bool has_older_changed;
    bool is_adopted; /* The newest version is not stored, but derived from the key and from `adoption`. */
    struct version_adoption adoption;
};

/* False: the key has no versions. The history cannot be changed while it is_adopted. */
bool key_history_open(struct op_context *cx, struct bytes key, struct key_history *ret);
/* The same without a derived version. Versions can be appended also if the result is false. */
bool key_history_open_stored(struct op_context *cx, struct bytes key, struct key_history *ret);
/* The version that h->adoption has given to a key that is still in this state. */
struct version key_history_adopted_version(struct key_history *h, struct version present);
static inline uint64_t key_history_count(const struct key_history *h)
{
    return version_log_count(&h->older) + version_log_count(&h->recent) + h->is_adopted;
}
/* The i-th oldest version. Its bytes are copied into the buffer, which is emptied first. False: a row cannot be read. */
bool key_history_copy_at(struct key_history *h, uint64_t i, struct buf *copy, struct version *ret);
/* The same, but the bytes are borrowed like a row's. */
static inline bool key_history_at(struct key_history *h, uint64_t i, struct version *ret)
{
    return key_history_copy_at(h, i, NULL, ret);
}
/* How many versions are not after that revision or time. */
uint64_t key_history_count_until(struct key_history *h, enum version_target target, int64_t n);
bool key_history_is_repeat(struct key_history *h, uint64_t i);
/* The number of versions, without the repeats that are kept beyond a rule's `last`. */
uint64_t key_history_count_limited(struct key_history *h, uint64_t last);
/* Is `v` the state between a SET and the EXPIRE that belongs to it? `next` is the repeat after it. */
bool version_awaits_ttl(const struct version *v, const struct version *next);
/* The Unix time at which the TTL ends, or 0 without a TTL. */
int64_t version_deadline_ms(const struct version *v);

/* The version's bytes must not point into a row or into *h. */
void key_history_append(struct key_history *h, const struct version *version);
/* Removes the n oldest versions. */
void key_history_trim(struct key_history *h, uint64_t n);
/* Removes the oldest repeat among the n oldest versions, which must not be all. False: none was removed. */
bool key_history_drop_repeat(struct key_history *h, uint64_t n);
/* Removes repeats, and then the oldest versions, until at most `last` versions and HISTORY_BYTES_MAX are left. */
void key_history_limit(struct key_history *h, uint64_t last);
/* Writes the changes. A history without versions is deleted. */
void key_history_store(struct key_history *h);

/* Is this row a head or a page of a history? */
bool key_history_owns(const struct row *row);
/* A page never changes, so it may still have removed versions. After a change of the rules, so may any row. Overwrites
 * their values with zeros in `copy`, a copy of the row's value. The row must not be borrowed from the row cache. */
void key_history_blank(struct op_context *cx, const struct row *row, uint8_t *copy);

/* ---- The keys that have versions ---- */

struct history_walk {
    struct job_tree index;
    struct buf name; /* The database and the current key. */
    size_t prefix_len;
    uint64_t rank;
    struct buf from; /* Like `name`: the least name that may come next. */
    bool has_adopted;
    struct name_tree *names;
};
/* Walks the keys of the current database with a prefix, from the first that is not less than `from`. No key may gain
 * or lose its head during the walk. */
void history_walk_begin(struct op_context *cx, struct bytes prefix, struct bytes from, struct history_walk *ret);
/* Before the first key: if a full restore came after that revision or time, the walk also visits the keys that may have
 * a derived version. Some of them may have no versions, and the others may gain a head during the walk. */
void history_walk_include_adopted(struct history_walk *w, enum version_target target, int64_t n);
/* The key is valid until the next call. */
bool history_walk_next(struct history_walk *w, struct bytes *ret_key);
void history_walk_end(struct history_walk *w);
