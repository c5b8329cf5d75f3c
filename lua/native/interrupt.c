/* interrupt.c - compares the hook of the main coroutine with its earlier value, and calls an empty function to make
 * Lua run the hook. */
#include "lua/native/interrupt.h"

#define EMPTY_FUNCTION "holdfast.empty_function"
#define PENDING_ERROR "holdfast.pending_error"
#define SIGNAL_MASK (LUA_MASKCALL | LUA_MASKRET | LUA_MASKCOUNT) /* What signal handlers set, with a count of 1. */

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

static int do_nothing(lua_State *L)
{
    (void)L;
    return 0;
}

/* The registry gets both entries now, because a blocked function cannot afford a failed allocation. */
void interrupt_init(lua_State *L)
{
    main_thread(L);
    lua_pushcfunction(L, do_nothing);
    lua_setfield(L, LUA_REGISTRYINDEX, EMPTY_FUNCTION);
    lua_pushboolean(L, false);
    lua_setfield(L, LUA_REGISTRYINDEX, PENDING_ERROR);
}

static void raise_pending_error(lua_State *L, lua_Debug *unused)
{
    (void)unused;
    lua_sethook(L, NULL, 0, 0);
    lua_getfield(L, LUA_REGISTRYINDEX, PENDING_ERROR);
    lua_error(L);
}

struct interrupt interrupt_watch(lua_State *L)
{
    lua_State *thread = main_thread(L);
    return (struct interrupt){L, thread, lua_gethook(thread)};
}

/* A signal's hook can be older than the watch, because it does not run while another coroutine does. */
bool interrupt_is_pending(const struct interrupt *watch)
{
    lua_Hook hook = lua_gethook(watch->main);
    return hook != NULL && hook != raise_pending_error &&
           (hook != watch->hook ||
            ((lua_gethookmask(watch->main) & SIGNAL_MASK) == SIGNAL_MASK && lua_gethookcount(watch->main) == 1));
}

bool interrupt_run(const struct interrupt *watch)
{
    lua_State *L = lua_gethook(watch->running) == lua_gethook(watch->main) ? watch->running : watch->main;
    if (!interrupt_is_pending(watch) || !lua_checkstack(L, 2))
        return false;
    lua_getfield(L, LUA_REGISTRYINDEX, EMPTY_FUNCTION);
    if (lua_pcall(L, 0, 0, 0) == 0)
        return false;
    lua_setfield(L, LUA_REGISTRYINDEX, PENDING_ERROR);
    if (lua_gethook(watch->main) == NULL) /* A hook that stays set raises its error again by itself. */
        lua_sethook(watch->main, raise_pending_error, SIGNAL_MASK, 1);
    return true;
}

int interrupt_check(lua_State *L)
{
    struct interrupt watch = interrupt_watch(L);
    lua_pushboolean(L, interrupt_run(&watch) || lua_gethook(watch.main) == raise_pending_error);
    return 1;
}
