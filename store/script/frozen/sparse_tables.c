/* Frozen: log entries of feature levels 1 to 3 replay through this file. Never change what it does (frozen.h). */

#include "store/script/frozen/sparse_tables.h"

#define WALKS_A_RESIZE 128 /* On average. A resize takes about as long as this many walks. */
#define DENSE_KEYS 65536   /* The charge for so many keys also covers the largest table that fits in memory. */
#define SLOTS_MAX (SCRIPT_MEMORY_BYTES_MAX / 16)
#define REPORT_SLOTS 4096

static void set_key(lua_State *L, int at, uint64_t key, bool is_present)
{
    if (is_present)
        lua_pushboolean(L, true);
    else
        lua_pushnil(L);
    lua_rawsetp(L, at, (void *)(uintptr_t)key); // NOLINT(performance-no-int-to-ptr): never dereferenced.
}

/* Lua resizes a table when a new key collides and no unused slot is left. Pointers that differ only in their upper 32
 * bits always collide, and scripts cannot create such keys. So each round uses up one slot. */
static void resize(lua_State *L, int at)
{
    struct script_run *run = script_of(L);
    uint64_t allocations = run->allocations;
    for (uint64_t key = 1; key <= SLOTS_MAX && run->allocations == allocations; key++) {
        uint64_t colliding = key + (UINT64_C(1) << 32);
        set_key(L, at, key, true);
        set_key(L, at, colliding, true);
        set_key(L, at, key, false);
        set_key(L, at, colliding, false);
        if (key % REPORT_SLOTS == 0)
            work_report(&run->cx->work);
    }
}

void sparse_tables_after_walk(lua_State *L, int at, uint64_t keys)
{
    struct script_run *run = script_of(L);
    bool can_collide = sizeof(void *) > sizeof(uint32_t);
    if (!script_is_frozen(L) || !can_collide || run->cx->work.limit == 0 || keys >= DENSE_KEYS)
        return;
    if (script_chance(&run->resize_chance) % WALKS_A_RESIZE == 0)
        resize(L, lua_absindex(L, at));
}
