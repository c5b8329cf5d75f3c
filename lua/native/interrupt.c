/* interrupt.c - compares the hook of the main coroutine with its earlier value. */
#include "lua/native/interrupt.h"

#if LUA_VERSION_NUM == 501

#define MAIN_THREAD "holdfast.main_thread"

static lua_State *main_thread(lua_State *L)
{
    if (lua_pushthread(L)) {
        lua_setfield(L, LUA_REGISTRYINDEX, MAIN_THREAD);
        return L;
    }
    lua_getfield(L, LUA_REGISTRYINDEX, MAIN_THREAD);
    lua_State *known = lua_tothread(L, -1);
    lua_pop(L, 2);
    return known != NULL ? known : L;
}

#else

static lua_State *main_thread(lua_State *L)
{
    lua_rawgeti(L, LUA_REGISTRYINDEX, LUA_RIDX_MAINTHREAD);
    lua_State *thread = lua_tothread(L, -1);
    lua_pop(L, 1);
    return thread;
}

#endif

struct interrupt interrupt_watch(lua_State *L)
{
    lua_State *thread = main_thread(L);
    return (struct interrupt){thread, lua_gethook(thread)};
}

bool interrupt_is_pending(const struct interrupt *watch)
{
    return lua_gethook(watch->main) != watch->hook;
}
