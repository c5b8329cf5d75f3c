/* entry.h - a key with its value, type and version, as VGET and VLIST return it. It borrows from the reply. */
#pragma once
#include "node/resp/value.h"
#include "store/base/bytes.h"

struct entry {
    struct bytes key;
    struct bytes value; /* Its base is NULL if the key does not hold a string. */
    const char *type;
    int64_t version;
    int64_t ttl_ms; /* -1: the key does not expire. */
};

/* These return false if the reply has another form. */
bool entry_from_vget(const char *key, const struct resp_value *reply, struct entry *ret);
bool entry_from_vlist(const struct resp_value *element, struct entry *ret);
