/* key_index_status.h - what a node reports about its key indexes (store/rows/key_index.h). */
#pragma once
#include <stddef.h>

/* From best to worst. */
enum key_index_state { KEY_INDEX_READY, KEY_INDEX_BUILDING, KEY_INDEX_DROPPED };

struct key_index_status {
    enum key_index_state state; /* The worst of all databases. */
    size_t bytes;
};

static inline const char *key_index_state_name(enum key_index_state state)
{
    return state == KEY_INDEX_READY ? "ready" : state == KEY_INDEX_BUILDING ? "building" : "dropped";
}
