/* job_tree.h - the B+ trees of queues, workflows and schedules, and the trees of their names.
 *
 * A record stores a reference to each of its trees. The parts are in SPACE_JOBS, so FLUSHALL does not touch them. Use
 * the functions of btree.h on `tree`. The struct is large and refers to itself: declare it without an initializer, and
 * never copy it. A tree that was only read needs no closing. */
#pragma once
#include "store/context/btree.h"
#include "store/coordination/holdings.h"
#include "store/records/jobs.h"

#define JOB_TREE_REF_BYTES 16
#define JOB_KEY_BYTES_MAX 1024

struct job_tree {
    struct parts_head head;
    struct btree tree;
};

/* Opens a new, empty tree. */
void job_tree_create(struct op_context *cx, struct job_tree *ret);
/* `ref` may point into a row. NULL opens an empty tree, only for reading. */
void job_tree_open(struct op_context *cx, const uint8_t *ref, struct job_tree *ret);
/* Writes what has changed. The caller must store the new reference. */
void job_tree_close(struct job_tree *t, uint8_t ret_ref[JOB_TREE_REF_BYTES]);
/* Instead of closing: frees the tree incrementally. */
void job_tree_discard(struct job_tree *t);
/* The first entry whose key begins with `prefix` and is not less than `from`. ret_rank may be NULL. */
bool job_tree_seek(struct job_tree *t, struct bytes prefix, struct bytes from, struct btree_entry *ret,
                   uint64_t *ret_rank);

/* A tree of which the cluster has one. It is created when it is first opened for writing. */
void job_tree_open_shared(struct op_context *cx, const char *name, bool for_writing, struct job_tree *ret);
void job_tree_close_shared(struct job_tree *t, const char *name);

/* ---- Keys and values, built from left to right. Numbers are big-endian, so that keys sort by them. ---- */

struct job_key {
    size_t len;
    uint8_t base[JOB_KEY_BYTES_MAX];
};
void job_key_begin(struct job_key *k, uint8_t first);
void job_key_add_number(struct job_key *k, uint64_t n, unsigned bytes);
void job_key_add(struct job_key *k, struct bytes text);
/* Replaces the key with a copy of the text. */
void job_key_set(struct job_key *k, struct bytes text);
/* A length byte, and then the text. */
void job_key_add_counted(struct job_key *k, struct bytes text);
static inline struct bytes job_key_bytes(const struct job_key *k)
{
    return bytes_at(k->base, k->len);
}
/* Reads a number, and advances *at. */
uint64_t job_key_take_number(const uint8_t **at, unsigned bytes);

/* A copy of an ID, or of the name of a group or a batch. */
struct job_name {
    uint8_t len;
    uint8_t base[JOB_ID_BYTES_MAX];
};
void job_name_set(struct job_name *name, struct bytes text);
static inline struct bytes job_name_bytes(const struct job_name *name)
{
    return bytes_at(name->base, name->len);
}

/* ---- The names of all queues, all workflows or all schedules ---- */

uint64_t job_names_count(struct op_context *cx, enum job_kind kind);
uint64_t job_names_count_with(struct op_context *cx, enum job_kind kind, struct bytes prefix);
/* The limit that names of this kind count against, or HOLDING_NONE. */
enum holding job_names_holding(enum job_kind kind);
/* May the running command add a name, if there may be `max` of this kind? If not, the reason ends the error. */
bool job_names_allow(struct op_context *cx, enum job_kind kind, uint64_t max);
struct holdings_reason job_names_reason(struct op_context *cx, enum job_kind kind, uint64_t max);
/* The user under whom the name is recorded (holdings.h), or an empty name. */
struct user_name job_names_user(struct op_context *cx, enum job_kind kind, struct bytes name);
/* The same, even if the record of holdings is lost. False: the name is not recorded. */
bool job_names_find(struct op_context *cx, enum job_kind kind, struct bytes name, struct user_name *ret_user);
void job_names_add(struct op_context *cx, enum job_kind kind, struct bytes name);
void job_names_remove(struct op_context *cx, enum job_kind kind, struct bytes name);
/* Copies the first name that is not less than `from`, which may point into *ret. False: there is none. */
bool job_names_seek(struct op_context *cx, enum job_kind kind, struct bytes from, struct job_key *ret);
/* Replies to LIST [PREFIX prefix] [FROM name] [COUNT count] with the next FROM or nil, and an array. `describe` appends
 * one value for a name, or nothing if it returns false. Names that the caller may not read are left out. */
void job_names_reply(struct op_context *cx, enum job_kind kind, const struct job_args *a,
                     bool (*describe)(struct op_context *cx, struct bytes name, const struct job_args *a));
