/* reply.c - converts RESP to Lua values in a protected call, so that the reply is freed if Lua raises an error. */
#include "lua/native/reply.h"
#include "lua/native/integer.h"
#include "node/client/codes.h"

int reply_push_failure(lua_State *L, const char *message, const char *code)
{
    lua_pushboolean(L, false);
    lua_pushstring(L, message);
    lua_pushstring(L, code);
    return 3;
}

static void push_reply(lua_State *L, const struct resp_value *v, bool inside);

static void push_sequence(lua_State *L, const struct resp_value *v)
{
    lua_createtable(L, (int)v->n, 0);
    for (int64_t i = 0; i < v->n; i++) {
        push_reply(L, &v->parts[i], true);
        lua_rawseti(L, -2, (int)i + 1);
    }
}

static void push_map(lua_State *L, const struct resp_value *v)
{
    lua_createtable(L, 0, (int)v->n);
    for (int64_t i = 0; i < v->n; i++) {
        push_reply(L, &v->parts[2 * i], true);
        push_reply(L, &v->parts[2 * i + 1], true);
        lua_rawset(L, -3);
    }
}

/* Nil inside an array is false: no command that is called from here has both. */
static void push_reply(lua_State *L, const struct resp_value *v, bool inside)
{
    luaL_checkstack(L, 4, "reply");
    switch (v->type) {
    case RESP_NIL:
        if (inside)
            lua_pushboolean(L, false);
        else
            lua_pushnil(L);
        break;
    case RESP_INT:
        integer_push(L, v->n);
        break;
    case RESP_BOOL:
        lua_pushboolean(L, v->n != 0);
        break;
    case RESP_DOUBLE:
        lua_pushnumber(L, v->d);
        break;
    case RESP_ARRAY:
    case RESP_SET:
    case RESP_PUSH:
        push_sequence(L, v);
        break;
    case RESP_MAP:
        push_map(L, v);
        break;
    case RESP_SIMPLE:
    case RESP_ERROR:
    case RESP_BULK:
    case RESP_BIGNUM:
    case RESP_VERBATIM:
        lua_pushlstring(L, v->bytes, v->len);
        break;
    }
}

static int push_protected(lua_State *L)
{
    const struct resp_value *reply = lua_touserdata(L, 1);
    if (reply->type == RESP_ERROR)
        return reply_push_failure(L, message_from_error(reply->bytes), code_from_error(reply->bytes));
    lua_pushboolean(L, true);
    push_reply(L, reply, false);
    return 2;
}

int reply_push_result(lua_State *L, struct client_result *result)
{
    struct resp_value *reply = result->reply;
    result->reply = NULL;
    if (result->rc == CLIENT_ENOMEM)
        return luaL_error(L, "not enough memory");
    if (result->rc != 0) {
        const char *code = code_from_client(result->rc);
        return reply_push_failure(L, result->message[0] != '\0' ? result->message : code, code);
    }
    if (reply == NULL) {
        lua_pushboolean(L, true);
        return 1;
    }
    int top = lua_gettop(L);
    lua_pushcfunction(L, push_protected);
    lua_pushlightuserdata(L, reply);
    int status = lua_pcall(L, 1, LUA_MULTRET, 0);
    resp_value_free(reply);
    return status == 0 ? lua_gettop(L) - top : lua_error(L);
}
