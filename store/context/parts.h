/* parts.h - what large lists, hashes, sets, sorted sets and streams consist of.
 *
 * Each is one row of the space of keys, whose value begins with a head (struct parts_head); a small one is in that row
 * altogether. A large one has an id, and its content is in rows of their own, its parts: named by the id, not by the
 * key, so that a rename touches none of them, and so that deleting the key takes it away at once and the parts little
 * by little. A list's parts are chained, a hash's are numbered from 0 without all of them being there. */
#pragma once
#include "store/context/op.h"

#define PARTS_KEY_BYTES 16 /* Of a part's row: the u64 id and the u64 number. */
#define PARTS_HEAD_BYTES 56
#define PARTS_CHAIN_BYTES 20  /* A list's part begins with: u64 next, u64 previous (0: none), u32 elements. */
#define PARTS_AT_ONCE 64      /* So many go with a deleted key ... */
#define PARTS_A_TURN 512      /* ... so many with each later turn, which the leader proposes ... */
#define PARTS_TURNS_MAX 4     /* ... and so many turns in one entry. */
#define PARTS_LIST_BYTES 4096 /* A list's part holds so much, unless one element alone is larger. */
#define PARTS_HASH_BYTES 2048 /* What a hash's part holds on average, if the values are not longer. */
#define PARTS_TREES_MAX 2     /* In one value. Their roots are the parts with the lowest numbers, from 1. */

/* In the id of a tree that belongs to no key (job_tree.h). Its parts and its trash are in SPACE_JOBS. */
#define PARTS_OF_JOBS (UINT64_C(1) << 63)
static inline enum space parts_space(uint64_t id, enum space for_keys)
{
    return (id & PARTS_OF_JOBS) != 0 ? SPACE_JOBS : for_keys;
}

enum parts_flag : uint64_t {
    PARTS_LARGE = 1,        /* Redis would have left its compact encoding by now. */
    PARTS_NOT_INTEGERS = 2, /* A set has had a member that is not an integer. */
};

/* The head of a list's or a hash's value. */
struct parts_head {
    uint64_t id;    /* 0: everything is in this row, behind the head. */
    uint64_t n;     /* Elements, or fields. */
    uint64_t bytes; /* Of elements, or of fields and values. */
    uint64_t first; /* List: the number of its first part. */
    uint64_t end;   /* List: of its last part. Hash: how many parts it is spread over. */
    uint64_t next;  /* List: the number of the next part made. Hash: the seed of its fields' places. */
    enum parts_flag flags;
};

struct parts_head parts_head_read(const uint8_t *value);
void parts_head_write(uint8_t *value, const struct parts_head *h);
/* In an encoded head. */
uint64_t parts_id(struct bytes value);
void parts_set_id(uint8_t *value, uint64_t id);

/* The parts of one value, as a walk over them. */
struct parts {
    uint64_t id;      /* 0: it has none. */
    uint64_t at, end; /* The next to be looked at; where they end, when they are not chained. */
    bool chained;
    bool is_trees; /* They are the nodes of B+ trees, which parts_next() does not walk: see btree_parts.h. */
};
/* row NULL, or a string's: none. */
struct parts parts_of(const struct row *row);
/* The next part that is there, or NULL; its number goes to ret_number. */
const struct row *parts_next(struct op_context *cx, struct parts *p, uint64_t *ret_number);
/* They belong to nobody any more. */
void parts_discard(struct op_context *cx, const struct parts *p);
/* Copy them all under a new id, which is returned. */
uint64_t parts_copy(struct op_context *cx, const struct parts *p);

enum parts_form { PARTS_FORM_LIST, PARTS_FORM_HASH, PARTS_FORM_TREE };
struct parts_visitor {
    void (*each)(void *ctx, uint64_t id, uint64_t number, enum parts_form form); /* May evict rows. */
    void *ctx;
};
/* Visits all parts of a value, or those that a row of the trash has yet to free. */
void parts_visit(struct op_context *cx, struct parts p, const struct parts_visitor *v);
void parts_visit_trash(struct op_context *cx, const struct row *row, const struct parts_visitor *v);
/* Overwrites the contents in a copy of a part with zeros. The part can then only be freed. */
void parts_blank(enum parts_form form, uint8_t *part, size_t len);

uint64_t parts_new_id(struct op_context *cx);
const struct row *parts_get(struct op_context *cx, uint64_t id, uint64_t number);
void parts_put(struct op_context *cx, uint64_t id, uint64_t number, struct bytes value);
void parts_delete(struct op_context *cx, uint64_t id, uint64_t number);

/* The word Redis has for how such a value is kept. */
const char *parts_encoding(const struct row *row);
/* About what they take in memory. */
size_t parts_bytes(const struct row *row);

/* Checks a row of the trash, which owns the parts that it has yet to free (invariants.h). */
void parts_check_trash(struct invariants *c, const struct row *row);
