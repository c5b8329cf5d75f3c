/* dump.h - the keys and scripts of a state file that no node has open, as clients would see them. Any thread. */
#pragma once
#include "store/language/command.h"

/* Bytes are borrowed for the call. `end` and `script` answer whether to go on. */
struct dump_calls {
    void *ctx;
    /* ttl_ms: what was left when the copy was made; 0: it stays. True: its parts and its end are wanted. */
    bool (*key)(void *ctx, unsigned database, struct bytes key, enum value_type type, int64_t ttl_ms);
    /* A value, an element, or in turn a field and its value. */
    void (*part)(void *ctx, struct bytes part);
    bool (*end)(void *ctx);
    bool (*script)(void *ctx, struct bytes source);
};

/* Errors: enum store_err, with a sentence. Being told to stop is none. */
int dump_file(const char *path, const struct dump_calls *calls, char error[256]);
