/* key_set.h - the keys that a source has already produced. It stores 16 bytes of hashes for each key. */
#pragma once
#include "store/base/bytes.h"

/* Zero-initialize it. */
struct key_set {
    struct key_set_entry *entries;
    size_t n, capacity;
};

enum key_set_result { KEY_SET_NEW, KEY_SET_SAME_CONTENT, KEY_SET_OTHER_CONTENT, KEY_SET_NO_MEMORY };

/* Adds the key unless it is present. `content` and `kind` are compared with those of the key's first occurrence. */
enum key_set_result key_set_add(struct key_set *set, unsigned database, struct bytes key, struct bytes content,
                                unsigned kind);
void key_set_release(struct key_set *set);
