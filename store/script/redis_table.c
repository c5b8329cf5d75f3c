/* redis_table.c - the table `redis` of scripts, and those of its functions that run no command. */
#include "store/base/hex.h"
#include "store/script/frozen/nan.h"
#include "store/script/frozen/rates.h"
#include "store/script/library/lib.h"
#include <openssl/evp.h>
#include <stdcountof.h>
#include <string.h>

#define SHA_COST 200

/* {field=text}, text begins with a code word for an error. */
static int reply_table(lua_State *L, const char *field)
{
    if (lua_gettop(L) != 1 || lua_type(L, 1) != LUA_TSTRING)
        return script_push_error(L, "ERR wrong number or type of arguments");
    rates_charge(L, RATE_STRING_CALL);
    lua_createtable(L, 0, 1);
    lua_pushvalue(L, 1);
    lua_setfield(L, -2, field);
    return 1;
}

static int redis_status_reply(lua_State *L)
{
    return reply_table(L, "ok");
}

/* Of the string at 1. */
static void trim_line_ends(lua_State *L)
{
    struct bytes text = lib_check_string(L, 1);
    while (text.len > 0 && (text.base[text.len - 1] == '\r' || text.base[text.len - 1] == '\n'))
        text.len--;
    lua_pushlstring(L, (const char *)text.base, text.len);
    lua_replace(L, 1);
}

static int redis_error_reply(lua_State *L)
{
    nan_fix(L, 1);
    if (lua_type(L, 1) != LUA_TSTRING && !script_is_frozen(L))
        return reply_table(L, "err");
    const char *text = lua_tostring(L, 1);
    if (lua_gettop(L) == 1 && lua_type(L, 1) == LUA_TSTRING) {
        rates_charge(L, RATE_STRING_CALL + lua_rawlen(L, 1) / (4 * (uint64_t)WORK_BYTES_A_UNIT));
        if (*text == '-')
            text++;
        if (strchr(text, ' ') == NULL)
            lua_pushfstring(L, "ERR %s", text);
        else
            script_push_text(L, text);
        lua_replace(L, 1);
        if (!script_is_frozen(L))
            trim_line_ends(L);
    }
    return reply_table(L, "err");
}

static int redis_sha1hex(lua_State *L)
{
    size_t len;
    char hex[41];
    if (lua_gettop(L) != 1)
        return luaL_error(L, "wrong number of arguments");
    lib_fix_argument(L, 1);
    if (!lua_isstring(L, 1) && !script_is_frozen(L)) { /* Such as the false of a missing key. */
        lua_pushliteral(L, "");
        lua_replace(L, 1);
    }
    const char *text = luaL_checklstring(L, 1, &len);
    script_charge(L, len / 4 + SHA_COST);
    if (!script_sha1(text, len, hex))
        return script_stop(L, SCRIPT_STOP_SYSTEM);
    lua_pushlstring(L, hex, 40);
    return 1;
}

/* Log levels and replication flags both range from 0 to 3. */
static void check_option(lua_State *L, const char *error)
{
    if (script_is_frozen(L))
        return;
    double option = lua_tonumber(L, 1);
    if (!(option > -1 && option < 4)) {
        script_push_error(L, error);
        lua_error(L);
    }
}

/* What the arguments say is not logged: that would be the same line on every node, for ever again at each start. */
static int redis_log(lua_State *L)
{
    if (lua_gettop(L) < 2)
        return luaL_error(L, "redis.log() requires two arguments or more.");
    rates_charge_numeral(L, 1);
    luaL_argcheck(L, lua_isnumber(L, 1), 1, "First argument must be a number (log level).");
    check_option(L, "ERR Invalid log level.");
    return 0;
}

static int redis_setresp(lua_State *L)
{
    rates_charge_numeral(L, 1);
    lua_Number resp = script_is_frozen(L) ? luaL_checknumber(L, 1) : (double)lib_require_integer(L, 1, 0);
    if (lua_gettop(L) != 1 || (resp != 2 && resp != 3))
        return luaL_error(L, "RESP version must be 2 or 3.");
    script_of(L)->resp = (int)resp;
    return 0;
}

/* Has no effect: all writes are replicated. */
static int redis_set_repl(lua_State *L)
{
    if (lua_gettop(L) != 1 && !script_is_frozen(L))
        return luaL_error(L, "redis.set_repl() requires one argument.");
    check_option(L, "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
    return 0;
}

static int redis_true(lua_State *L)
{
    lua_pushboolean(L, 1);
    return 1;
}

static int redis_false(lua_State *L)
{
    lua_pushboolean(L, 0);
    return 1;
}

static int redis_nothing(lua_State *L)
{
    (void)L;
    return 0;
}

void script_call_open(lua_State *L)
{
    static const luaL_Reg functions[] = {{"call", script_call},
                                         {"pcall", script_pcall},
                                         {"status_reply", redis_status_reply},
                                         {"error_reply", redis_error_reply},
                                         {"sha1hex", redis_sha1hex},
                                         {"log", redis_log},
                                         {"setresp", redis_setresp},
                                         {"replicate_commands", redis_true},
                                         {"set_repl", redis_set_repl},
                                         {"breakpoint", redis_false},
                                         {"debug", redis_nothing},
                                         {"acl_check_cmd", script_acl_check_cmd},
                                         {NULL, NULL}};
    static const struct {
        const char *name;
        int value;
    } numbers[] = {{"LOG_DEBUG", 0},  {"LOG_VERBOSE", 1},
                   {"LOG_NOTICE", 2}, {"LOG_WARNING", 3},
                   {"REPL_NONE", 0},  {"REPL_AOF", 1},
                   {"REPL_SLAVE", 2}, {"REPL_REPLICA", 2},
                   {"REPL_ALL", 3},   {"REDIS_VERSION_NUM", 0x00070200}};
    luaL_newlib(L, functions);
    for (size_t i = 0; i < countof(numbers); i++) {
        lua_pushnumber(L, numbers[i].value);
        lua_setfield(L, -2, numbers[i].name);
    }
    lua_pushliteral(L, "7.2.0");
    lua_setfield(L, -2, "REDIS_VERSION");
}

bool script_sha1(const void *bytes, size_t len, char hex[41])
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned digest_len = 0;
    if (EVP_Digest(bytes, len, digest, &digest_len, EVP_sha1(), NULL) != 1 || digest_len != 20)
        return false;
    *hex_encode(digest, digest_len, hex) = '\0';
    return true;
}
