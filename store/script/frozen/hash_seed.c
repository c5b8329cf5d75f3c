/* Frozen: log entries of feature levels 1 to 3 replay through this file. Never change what it does (frozen.h). */

#include "store/script/frozen/hash_seed.h"
#include <string.h>

static_assert(LUA_VERSION_NUM == 504, "a later Lua takes the seed as an argument of lua_newstate()");

#define FIRST_WHITE 8 /* The collector's color in a new state. */

struct tagged_value {
    union {
        void *pointer;
        lua_Number number;
        lua_Integer integer;
    } value;
    unsigned char tag;
};

/* The first fields of Lua's private global state. */
struct state_head {
    lua_Alloc allocate;
    void *ctx;
    ptrdiff_t total_bytes, debt;
    size_t collector[2];
    void *strings;
    int string_counts[2];
    struct tagged_value registry, incomplete;
    unsigned seed;
    unsigned char white;
};

/* The fields on both sides of the seed must have the values of a new state. */
bool hash_seed_set(void *block, size_t size, lua_Alloc allocate, void *ctx, unsigned seed)
{
    struct state_head head;
    for (size_t at = 0; at + sizeof head <= size; at += sizeof(void *)) {
        memcpy(&head, (char *)block + at, sizeof head);
        if (head.allocate != allocate || head.ctx != ctx)
            continue;
        if (head.total_bytes != (ptrdiff_t)size || head.incomplete.tag != LUA_TNUMBER || head.white != FIRST_WHITE)
            return false;
        memcpy((char *)block + at + offsetof(struct state_head, seed), &seed, sizeof seed);
        return true;
    }
    return false;
}
