/* set.h - an open set: one B+ tree (tree_value.h) in the order of hash_order.h. A key is the hash and the member, and
 * values are empty.
 *
 * The struct is large: declare it without an initializer, and never copy it. Several sets may be open at once. A set
 * that was only read needs no closing. A returned member is valid until the next call on this set, and the next lookup
 * or change of any row. It may be passed to set_contains(), set_add() or set_remove() of any set, which invalidates it.
 * Every call charges the work meter. */
#pragma once
#include "store/types/tree_value.h"

/* Redis's default limits for its compact encodings. OBJECT ENCODING and the order of replies imitate them. */
#define SET_INTSET_MEMBERS_MAX 512
#define SET_LISTPACK_MEMBERS_MAX 128
#define SET_LISTPACK_MEMBER_BYTES_MAX 64

struct set {
    struct tree_value value;
};

/* row: the live row of the key, a set, or NULL for a new, empty set, which replaces the key's value if it is closed. */
void set_open(struct op_context *cx, struct bytes key, const struct row *row, struct set *ret);
/* Writes what has changed. Deletes the key if the set is empty. */
void set_close(struct set *s);

static inline uint64_t set_count(const struct set *s)
{
    return s->value.head.n;
}

bool set_contains(struct set *s, struct bytes member);
/* rank < set_count(). Consecutive ranks are cheap, so a loop over ranks is the way to iterate. */
struct bytes set_at(struct set *s, uint64_t rank);
/* Appends every member as a BULK outcome, in the order of SMEMBERS. Stops if op_step() fails or `out` is full. */
void set_write_members(struct set *s, struct outcome_buf *out);
/* `out` ends with n BULK outcomes, which begin at offset `at`. If Redis would keep them in an intset, sorts them. */
void set_order_integers(struct op_context *cx, struct outcome_buf *out, size_t at, uint64_t n);
/* Replies as SSCAN does. An empty glob matches all members. */
void set_scan(struct set *s, uint64_t cursor, uint64_t count, struct bytes glob);

/* These return whether the set has changed. */
bool set_add(struct set *s, struct bytes member);
bool set_remove(struct set *s, struct bytes member);
/* Calls set_add() or set_remove() for n members, in the order that writes the fewest nodes. Returns how many calls
 * returned true. The members must not come from a row or a set. */
uint64_t set_change_many(struct set *s, bool (*change)(struct set *s, struct bytes member), const struct bytes *members,
                         size_t n);
void set_remove_at(struct set *s, uint64_t rank, uint64_t n);
