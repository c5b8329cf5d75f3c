/* key_prefix.h - KEYS and SCAN by the key index, for patterns that start with literal bytes. */
#pragma once
#include "store/context/op.h"
#include "store/rows/name_tree.h"

/* The key index of the command's database, or NULL. Nodes differ in whether their index is ready, so a command in the
 * log never gets one. */
static inline struct name_tree *key_prefix_index(const struct op_context *cx)
{
    return !op_is_in_log(cx) ? rows_key_index(cx->rows, cx->keys) : NULL;
}

/* The keys that can match a pattern. */
struct key_prefix {
    struct name_tree *index; /* Borrowed until the next change of any row. */
    uint8_t *bytes;
    size_t len;
    uint64_t n_keys;
};

/* False: there is no index, or the pattern has no literal prefix. */
bool key_prefix_open(struct op_context *cx, struct bytes glob, struct key_prefix *ret);
void key_prefix_close(struct key_prefix *p);

/* These reply to OP_KEYS and OP_SCAN. False: nothing was replied, and the caller must walk the rows. */
bool key_prefix_keys(struct op_context *cx, const struct command *c);
bool key_prefix_scan(struct op_context *cx, const struct command *c);
