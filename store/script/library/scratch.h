/* scratch.h - the buffer in which a library function builds a string. It lies outside Lua and belongs to the run, so an
 * error does not leak it. A function that uses it must not call Lua code meanwhile. */
#pragma once
#include "store/base/buf.h"
#include "store/script/script_internal.h"
#include <stdlib.h>
#include <string.h>

static inline void scratch_clear(lua_State *L)
{
    script_of(L)->scratch.len = 0;
}

static inline size_t scratch_len(lua_State *L)
{
    return script_of(L)->scratch.len;
}

/* Stops the script if the buffer would exceed the memory limit. */
static inline void scratch_put(lua_State *L, const void *bytes, size_t len)
{
    struct buf *b = &script_of(L)->scratch;
    if (b->len + len > SCRIPT_MEMORY_BYTES_MAX)
        script_stop(L, SCRIPT_STOP_MEMORY);
    if (len > b->cap - b->len && !script_has_budget(script_of(L), len + b->len / 8))
        script_stop(L, SCRIPT_STOP_MEMORY);
    if (!buf_append(b, bytes, len))
        script_stop(L, SCRIPT_STOP_SYSTEM);
}

/* Pushes the contents as a string. */
static inline void scratch_push(lua_State *L)
{
    lua_pushlstring(L, (const char *)script_of(L)->scratch.base, scratch_len(L));
}
