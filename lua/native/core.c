/* core.c - the module "state.core", the native transport of the Lua client. It builds for Lua 5.1 and 5.3 to 5.5.
 * This file has the module's functions for values, time and random numbers. See also handle.c, request.c and guard.c. */
#include "lua/native/bell_object.h"
#include "lua/native/guard.h"
#include "lua/native/handle.h"
#include "lua/native/integer.h"
#include "lua/native/interrupt.h"
#include "lua/native/nginx.h"
#include "lua/native/request.h"
#include "lua/native/table.h"
#include "lua/native/value.h"
#include "node/client/channel.h"
#include "store/base/clock.h"
#include <dlfcn.h>
#include <sys/random.h>
#include <time.h>

#define PAUSE_MS_MAX 60000
#define SLEEP_MS_MAX (24 * 3600 * 1000)
#define NS_PER_MS INT64_C(1000000)

int luaopen_state_core(lua_State *L);

/* ---- Values ---- */

/* core.encode(value) -> bytes, type; or nil and the reason. */
static int core_encode(lua_State *L)
{
    luaL_checkany(L, 1);
    const char *type = value_encode(L, 1);
    if (type == NULL) {
        lua_pushnil(L);
        lua_insert(L, -2);
        return 2;
    }
    lua_pushstring(L, type);
    return 2;
}

/* core.decode(bytes, type) -> value, never nil; or nil and the reason. */
static int core_decode(lua_State *L)
{
    size_t len;
    const char *bytes = luaL_checklstring(L, 1, &len);
    if (value_decode(L, luaL_checkstring(L, 2), bytes, len))
        return 1;
    lua_pushnil(L);
    lua_insert(L, -2);
    return 2;
}

/* core.list(table) -> the table, marked. */
static int core_list(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_settop(L, 1);
    table_mark_list(L);
    return 1;
}

/* core.use_big_integers(meta): sets the metatable of big integers. See integer.h. */
static int core_use_big_integers(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_settop(L, 1);
    integer_set_metatable(L);
    return 0;
}

/* ---- Time and random numbers ---- */

/* core.now_ms(), core.recent_ms() -> milliseconds on a monotonic clock that also runs while the machine is suspended. */
static int core_now_ms(lua_State *L)
{
    integer_push(L, channel_now_ms());
    return 1;
}

static void sleep_ns(lua_State *L, int64_t ns)
{
    struct interrupt watch = interrupt_watch(L);
    for (int64_t until_ns = clock_boot_ns() + ns; ns > 0 && !interrupt_run(&watch); ns = until_ns - clock_boot_ns()) {
        int64_t step_ns = ns < INTERRUPT_CHECK_MS * NS_PER_MS ? ns : INTERRUPT_CHECK_MS * NS_PER_MS;
        nanosleep(&(struct timespec){.tv_nsec = (long)step_ns}, NULL);
    }
}

/* math.random would disturb the program's own sequence, and forked workers would all draw the same numbers. */
static double random_fraction(void)
{
    uint64_t bits;
    if (getrandom(&bits, sizeof bits, 0) != sizeof bits)
        bits = (uint64_t)clock_boot_ns() * UINT64_C(0x9e3779b97f4a7c15); /* Good enough for a backoff. */
    return (double)(bits >> 11) * 0x1p-53;
}

/* core.random() -> a number from 0 to below 1. */
static int core_random(lua_State *L)
{
    lua_pushnumber(L, random_fraction());
    return 1;
}

/* core.sleep(ms). Ctrl-C ends the sleep. */
static int core_sleep(lua_State *L)
{
    sleep_ns(L, integer_check_ms(L, 1, SLEEP_MS_MAX) * NS_PER_MS);
    return 0;
}

/* core.pause(ms): sleeps for a random part of ms. */
static int core_pause(lua_State *L)
{
    sleep_ns(L, (int64_t)(random_fraction() * integer_check_ms(L, 1, PAUSE_MS_MAX) * NS_PER_MS));
    return 0;
}

/* lua_close() unloads the module, but the thread of a name lookup may still return into its code. */
static void prevent_unloading(void)
{
    static const char anchor = 0;
    Dl_info module;
    void *handle = dladdr(&anchor, &module) ? dlopen(module.dli_fname, RTLD_NOW | RTLD_NOLOAD | RTLD_NODELETE) : NULL;
    if (handle != NULL)
        dlclose(handle);
}

int luaopen_state_core(lua_State *L)
{
    static const luaL_Reg functions[] = {
        {"open", handle_open},
        {"request", request_open},
        {"bell", bell_object_open},
        {"nginx_watch", nginx_watch},
        {"nginx_is_yieldable", nginx_is_yieldable},
        {"is_interrupted", interrupt_check},
        {"encode", core_encode},
        {"decode", core_decode},
        {"list", core_list},
        {"use_big_integers", core_use_big_integers},
        {"now_ms", core_now_ms},
        {"recent_ms", core_now_ms},
        {"random", core_random},
        {"sleep", core_sleep},
        {"pause", core_pause},
        {"drain_guard", guard_open},
        {NULL, NULL},
    };
    luaL_checkversion(L); /* First, because the other calls can crash in another version of Lua. */
    prevent_unloading();
    interrupt_init(L);
    integer_init(L);
    value_init(L);
    handle_init(L);
    request_init(L);
    bell_object_init(L);
    nginx_init(L);
    guard_init(L);
    compat_new_library(L, functions);
    lua_pushliteral(L, "native");
    lua_setfield(L, -2, "name");
    lua_pushlightuserdata(L, NULL); /* JSON's null, as it comes back inside tables. */
    lua_setfield(L, -2, "null");
    return 1;
}
