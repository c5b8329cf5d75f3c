/* op_scratch.h - temporary memory for ops. If memory runs out, each function sets out->failed and returns NULL, or
 * empty bytes. */
#pragma once
#include "store/context/op_context.h"

/* A slot keeps its memory from one command to the next, because allocating a large value can cost more than the op.
 * Each slot is named after its one purpose. An op builds a value in SCRATCH_VALUE, or adds a slot of its own. */
enum scratch_slot {
    SCRATCH_RECORDS,
    SCRATCH_VALUE,
    SCRATCH_CHUNK,
    SCRATCH_OFFSETS,
    SCRATCH_ELEMENT,
    SCRATCH_TREE_KEY,
    SCRATCH_SORT_TEXT,
    SCRATCH_WAITER,
    SCRATCH_QUEUE_NAME,
    SCRATCH_QUEUE_ROW,
    SCRATCH_RIGHTS,
    SCRATCH_OWNER_ROW,
    SCRATCH_OWNED_KEY,
    SCRATCH_STREAM,
    SCRATCH_JOB_TEXT,
    SCRATCH_SCHEDULE_PAYLOAD,
    SCRATCH_NEW_VALUE,
    SCRATCH_SLOTS
};
struct op_scratch {
    void *base[SCRATCH_SLOTS];
    size_t cap[SCRATCH_SLOTS];
};

/* The caller frees it. */
void *op_allocate(struct op_context *cx, size_t bytes);
/* Valid until the next call for the same slot. The caller does not free it. */
void *op_scratch(struct op_context *cx, enum scratch_slot which, size_t bytes);
/* The same, and the first `used` bytes are kept. */
void *op_scratch_grow(struct op_context *cx, enum scratch_slot which, size_t used, size_t bytes);
/* A copy in a slot, for bytes that must outlive a borrowed row. */
struct bytes op_scratch_copy(struct op_context *cx, enum scratch_slot which, struct bytes bytes);
void op_scratch_release(struct op_scratch *k);
