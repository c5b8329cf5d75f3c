/* Frozen: log entries of feature levels 1 to 3 replay through this file. Never change what it does (frozen.h). */

/* old_source.c - compiles a chunk below feature level 4. */
#include "store/script/frozen/dialect.h"
#include "store/script/frozen/frozen.h"
#include "store/script/source.h"

#define HELPERS DIALECT_OPERATORS "," DIALECT_LENGTH
#define PRELUDE "local " HELPERS "=" HELPERS " "

/* The compiler's message in the words of 5.1, pushed in place of the one at the top. */
static void reword(lua_State *L)
{
    luaL_gsub(L, lua_tostring(L, -1), " <eof> expected", " '<eof>' expected");
    luaL_gsub(L, lua_tostring(L, -1), "syntax error near", "'=' expected near");
    luaL_gsub(L, lua_tostring(L, -1), "near <eof>", "near '<eof>'");
    lua_replace(L, -4);
    lua_pop(L, 2);
}

int old_source_load(lua_State *L, const char *source, size_t len, const char *name)
{
    struct dialect_text text = {.charges_strings = script_of(L)->strings == STRINGS_CHARGED};
    char error[DIALECT_ERROR_MAX] = "";
    int rc = LUA_ERRSYNTAX;
    if (len > 0 && *source == LUA_SIGNATURE[0]) {
        lua_pushliteral(L, "binary chunks are not loaded");
        return LUA_ERRSYNTAX;
    }
    bool ok =
        dialect_translate(PRELUDE, sizeof PRELUDE - 1, &text, error) && dialect_translate(source, len, &text, error);
    if (text.lua.failed)
        script_of(L)->stop = SCRIPT_STOP_SYSTEM;
    if (ok) {
        work_add(&script_of(L)->cx->work, text.lua.len * WORK_SOURCE_BYTE);
        rc = source_compile(L, buf_bytes(&text.lua), text.jumps, name); /* Raises nothing, so the text is freed. */
    }
    buf_release(&text.lua);
    if (!ok)
        lua_pushfstring(L, "%s:%s", *name == '@' ? name + 1 : name, error);
    if (rc == LUA_ERRSYNTAX)
        reword(L);
    return rc;
}
