/* bell_object.c - the methods of a bell. Each one calls the function of bell.h with its name. */
#include "lua/native/bell_object.h"
#include "lua/native/integer.h"
#include "lua/native/request.h"

#define BELL_METATABLE "holdfast.bell"

struct bell *bell_object_check(lua_State *L, int arg)
{
    struct bell **b = luaL_checkudata(L, arg, BELL_METATABLE);
    luaL_argcheck(L, *b != NULL, arg, "the bell is closed");
    return *b;
}

uint32_t bell_object_check_id(lua_State *L, int arg)
{
    int64_t id = integer_check(L, arg);
    luaL_argcheck(L, id >= 0 && id <= UINT32_MAX, arg, "an ID of 32 bits expected");
    return (uint32_t)id;
}

int bell_object_open(lua_State *L)
{
    struct bell **b = compat_new_userdata(L, sizeof(struct bell *));
    *b = NULL;
    luaL_setmetatable(L, BELL_METATABLE);
    int error = bell_open(b);
    return error == 0 ? 1 : request_push_error(L, error);
}

/* bell:fd() -> a descriptor, or -1. */
static int method_fd(lua_State *L)
{
    lua_pushinteger(L, bell_fd(bell_object_check(L, 1)));
    return 1;
}

/* bell:ring(id). */
static int method_ring(lua_State *L)
{
    bell_ring(bell_object_check(L, 1), bell_object_check_id(L, 2));
    return 0;
}

/* bell:take() -> an array of IDs. */
static int method_take(lua_State *L)
{
    size_t n;
    lua_newtable(L); /* First, because an allocation can run a finalizer that uses the bell. */
    const uint32_t *ids = bell_take(bell_object_check(L, 1), &n);
    for (size_t i = 0; i < n; i++) {
        integer_push(L, ids[i]);
        lua_rawseti(L, -2, (int)i + 1);
    }
    return 1;
}

/* bell:listen() -> port; or false, message, code. */
static int method_listen(lua_State *L)
{
    uint16_t port = 0;
    int error = bell_listen(bell_object_check(L, 1), &port);
    lua_pushinteger(L, port);
    return error == 0 ? 1 : request_push_error(L, error);
}

/* bell:accept(secret) -> boolean. */
static int method_accept(lua_State *L)
{
    size_t len;
    const char *secret = luaL_checklstring(L, 2, &len);
    lua_pushboolean(L, bell_accept(bell_object_check(L, 1), secret, len));
    return 1;
}

static int method_close(lua_State *L)
{
    struct bell **b = luaL_checkudata(L, 1, BELL_METATABLE);
    bell_close(*b);
    *b = NULL;
    return 0;
}

void bell_object_init(lua_State *L)
{
    static const luaL_Reg methods[] = {
        {"fd", method_fd},         {"ring", method_ring},     {"take", method_take},
        {"listen", method_listen}, {"accept", method_accept}, {NULL, NULL},
    };
    compat_new_class(L, BELL_METATABLE, methods, method_close);
}
