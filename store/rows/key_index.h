/* key_index.h - the names of the keys of one space, in order. Inside the row cache only.
 *
 * The index is local to a node and is never stored. It is built from a walk in hash order. Meanwhile it has exactly the
 * keys that the walk has passed, so changes to the other keys are left for the walk to find. */
#pragma once
#include "store/rows/area.h"
#include "store/rows/name_tree.h"

struct key_index {
    enum key_index_state state;
    struct name_tree *names; /* NULL if the index is dropped. */
    uint64_t next_hash;      /* Keys with smaller hashes are indexed. */
    uint64_t retry_keys;     /* A dropped index is built again when the space has no more keys than this. */
};

#define KEY_INDEX_PENDING_BYTES 128

/* Changes are applied in small batches, so that their cache misses overlap. */
struct key_changes {
    enum space space;
    size_t n;
    struct bytes names[NAME_TREE_PREFETCH_MAX]; /* In `copies`, unless the batch is applied at once. */
    bool is_added[NAME_TREE_PREFETCH_MAX];
    uint8_t copies[NAME_TREE_PREFETCH_MAX][KEY_INDEX_PENDING_BYTES];
};

/* All indexes of a row cache. Zero-initialise, and set bytes_max, areas and trash. */
struct key_indexes {
    struct key_index of[SPACE_N]; /* Only SPACE_WAITS and the spaces with keys have one. */
    size_t bytes, bytes_max;      /* An index that takes the sum past the limit is dropped. */
    struct key_changes pending;
    struct area *areas;
    struct trash *trash;
};

/* Starts the index of a space anew. It is ready at once if the space is empty. */
void key_indexes_reset(struct key_indexes *k, enum space space);
/* Moves all indexes to the trash. */
void key_indexes_release(struct key_indexes *k);
/* The key was created, or was deleted. */
void key_indexes_add(struct key_indexes *k, const struct place *at);
void key_indexes_remove(struct key_indexes *k, const struct place *at);
/* NULL unless the index is ready. */
struct name_tree *key_indexes_names(struct key_indexes *k, enum space space);
/* Indexes about n more keys, of one space or of the first that needs it. False: there was nothing to do. */
bool key_indexes_advance(struct key_indexes *k, enum space space, const struct walk_fetch *fetch, size_t n);
bool key_indexes_build(struct key_indexes *k, const struct walk_fetch *fetch, size_t n);
