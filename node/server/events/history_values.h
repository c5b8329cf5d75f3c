/* history_values.h - the string values that recent revisions gave to keys, for HISTORY WITHVALUES.
 * A revision changes one key, so the revision identifies the value. The values have a memory budget of their own, so
 * that large values do not shorten the history of changes. They do not survive a restart. Loop thread. */
#pragma once
#include "store/codec/feed.h"

struct history_values_chunk;

struct history_values {
    struct history_values_chunk *first, *last;
    size_t bytes, bytes_max;
    uint64_t floor; /* The values up to this revision are not kept. */
};

/* A reader's position. Zero-initialize it. It is valid until the values change. */
struct history_values_cursor {
    const struct history_values_chunk *chunk;
    size_t at;
};

enum history_value_state {
    HISTORY_VALUE_KEPT,
    HISTORY_VALUE_NONE,       /* The change removed the key. */
    HISTORY_VALUE_NOT_STRING, /* The key held another kind of value, such as a list. */
    HISTORY_VALUE_TOO_LARGE,
    HISTORY_VALUE_COMPACTED,
};

struct history_value {
    enum history_value_state state;
    enum value_type type; /* Only with HISTORY_VALUE_KEPT, */
    struct bytes bytes;   /* and so are the bytes. */
};

/* Frees all values. Later values must have a higher revision than this one. */
void history_values_reset(struct history_values *v, uint64_t revision);
/* Adds a FEED_VALUE item, in the order of the log. If memory runs out, all values up to this one are dropped. */
void history_values_add(struct history_values *v, const struct feed_item *item);
/* The value of the key after a change. With one cursor, the revisions of the changes must not decrease. */
struct history_value history_values_find(const struct history_values *v, struct history_values_cursor *c,
                                         const struct feed_item *change);
