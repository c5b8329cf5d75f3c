/* guard.c - the methods of a guard. Each one calls the function of drain.h with its name. */
#include "lua/native/guard.h"
#include "lua/native/drain.h"
#include "lua/native/handle.h"
#include "lua/native/integer.h"
#include "lua/native/reply.h"
#include "lua/native/request.h"
#include <errno.h>
#include <limits.h>

#define GUARD_METATABLE "holdfast.guard"

static struct drain *guard_check(lua_State *L)
{
    struct drain **guard = luaL_checkudata(L, 1, GUARD_METATABLE);
    if (*guard == NULL)
        luaL_error(L, "the guard is closed");
    return *guard;
}

int guard_open(lua_State *L)
{
    unsigned drain_ms = integer_check_ms(L, 2, UINT_MAX);
    bool takes_signals = lua_toboolean(L, 3);
    struct client_options options = handle_check_options(L);
    options.is_extra = true;
    struct drain **guard = compat_new_userdata(L, sizeof *guard);
    *guard = NULL;
    luaL_setmetatable(L, GUARD_METATABLE);
    struct client *c = NULL;
    int rc = client_open(&options, &c);
    if (rc == CLIENT_ENOMEM)
        return request_push_error(L, ENOMEM);
    if (rc != 0) {
        reply_push_failure(L, client_message(c), "refused");
        client_close(c);
        return 3;
    }
    int error = drain_open(c, drain_ms, takes_signals, guard);
    return error == 0 ? 1 : request_push_error(L, error);
}

/* guard:begin() -> the deadline, in the time of core.now_ms. */
static int guard_begin(lua_State *L)
{
    integer_push(L, drain_begin(guard_check(L)));
    return 1;
}

/* guard:has_begun() -> boolean. */
static int guard_has_begun(lua_State *L)
{
    lua_pushboolean(L, drain_has_begun(guard_check(L)));
    return 1;
}

/* guard:watch(session, queue[, id, token, is_at_most_once]). */
static int guard_watch(lua_State *L)
{
    struct held_view view = {.session = (uint64_t)integer_check(L, 2), .is_at_most_once = lua_toboolean(L, 6)};
    for (int i = 0; i < HELD_WORDS; i++)
        view.words[i] = luaL_optlstring(L, i + 3, "", &view.lens[i]);
    return drain_watch(guard_check(L), &view) ? 0 : request_push_error(L, ENOMEM);
}

/* guard:delay(ms). */
static int guard_delay(lua_State *L)
{
    unsigned ms = integer_check_ms(L, 2, UINT_MAX);
    drain_delay(guard_check(L), ms);
    return 0;
}

/* Also __gc and __close; closing twice is fine. */
static int guard_close(lua_State *L)
{
    struct drain **guard = luaL_checkudata(L, 1, GUARD_METATABLE);
    drain_close(*guard);
    *guard = NULL;
    return 0;
}

void guard_init(lua_State *L)
{
    static const luaL_Reg methods[] = {
        {"begin", guard_begin}, {"has_begun", guard_has_begun}, {"watch", guard_watch},
        {"delay", guard_delay}, {"close", guard_close},         {NULL, NULL},
    };
    compat_new_class(L, GUARD_METATABLE, methods, guard_close);
}
