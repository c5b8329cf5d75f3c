/* stored.h - the scripts that the cluster stores, by their SHA-1. They are rows of SPACE_SCRIPTS.
 *
 * From feature level 4, one more row lists the scripts that only EVAL has stored, the least recently used first. They
 * are evicted beyond SCRIPT_KEPT_BY_EVAL_MAX. A script from SCRIPT LOAD, or from an earlier level, is never evicted. */
#pragma once
#include "store/context/op.h"
#include "store/script/script_cache.h"

const struct row *stored_find(struct op_context *cx, const char *sha);
/* How many scripts cannot be evicted. */
uint64_t stored_count_permanent(struct op_context *cx);

/* Below level 4: stores the script if there are fewer than `max`. Returns whether it is stored now. */
bool stored_add_old(struct op_context *cx, const char *sha, struct bytes source, uint64_t max);

/* From level 4, the leader plans a change, and all nodes apply it. A change is one byte, 'E' for EVAL or 'L' for SCRIPT
 * LOAD, then the SHA-1, and then the source unless it is already stored. Most calls need no change, and append nothing. */
void stored_plan_eval(struct op_context *cx, const char *sha, struct bytes source, struct buf *change);
/* False: a limit does not allow the script. */
bool stored_plan_load(struct op_context *cx, const char *sha, struct bytes source, struct buf *change);
/* Ignores a change that is empty or malformed. */
void stored_apply(struct op_context *cx, struct bytes change);
