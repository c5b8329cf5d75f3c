/* op_scratch.c - see op_scratch.h. */
#include "store/context/op_scratch.h"
#include <stdlib.h>
#include <string.h>

void *op_allocate(struct op_context *cx, size_t bytes)
{
    void *scratch = malloc(bytes > 0 ? bytes : 1);
    if (scratch == NULL)
        cx->out->failed = true;
    return scratch;
}

void *op_scratch(struct op_context *cx, enum scratch_slot which, size_t bytes)
{
    struct op_scratch *k = cx->scratch;
    if (bytes <= k->cap[which] && k->base[which] != NULL)
        return k->base[which];
    size_t cap = bytes + bytes / 2 + 1; /* Never NULL for nothing: that means out of memory. */
    free(k->base[which]);
    k->base[which] = malloc(cap);
    k->cap[which] = k->base[which] == NULL ? 0 : cap;
    cx->out->failed = cx->out->failed || k->base[which] == NULL;
    return k->base[which];
}

void *op_scratch_grow(struct op_context *cx, enum scratch_slot which, size_t used, size_t bytes)
{
    struct op_scratch *k = cx->scratch;
    if (bytes <= k->cap[which] && k->base[which] != NULL)
        return k->base[which];
    size_t cap = bytes + bytes / 2 + 1; /* Never NULL for nothing: that means out of memory. */
    void *base = malloc(cap);
    cx->out->failed = cx->out->failed || base == NULL;
    if (base == NULL)
        return NULL;
    if (used > 0)
        memcpy(base, k->base[which], used);
    free(k->base[which]);
    k->base[which] = base;
    k->cap[which] = cap;
    return base;
}

struct bytes op_scratch_copy(struct op_context *cx, enum scratch_slot which, struct bytes bytes)
{
    uint8_t *copy = op_scratch(cx, which, bytes.len);
    if (copy == NULL)
        return (struct bytes){.len = 0};
    if (bytes.len > 0)
        memcpy(copy, bytes.base, bytes.len);
    return (struct bytes){.base = copy, .len = bytes.len};
}

void op_scratch_release(struct op_scratch *k)
{
    for (size_t i = 0; i < SCRATCH_SLOTS; i++)
        free(k->base[i]);
    *k = (struct op_scratch){0};
}
