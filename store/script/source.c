#include "store/script/source.h"
#include "store/script/translate.h"
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#define COMPILE_PIECE_BYTES 4096
#define JUMP_PAIRS_A_UNIT 8

/* ---- The first line ---- */

static bool read_flag(const char *flag, size_t len, struct shebang *ret)
{
    static const char *const flags[] = {"no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"};
    for (size_t i = 0; i < countof(flags); i++) {
        if (strlen(flags[i]) != len || memcmp(flags[i], flag, len) != 0)
            continue;
        ret->no_writes |= i == 0;
        return true;
    }
    return false;
}

static bool read_flags(const char *at, const char *end, struct shebang *ret, char error[SCRIPT_ERROR_MAX])
{
    while (at < end) {
        const char *comma = memchr(at, ',', (size_t)(end - at));
        size_t len = (size_t)((comma != NULL ? comma : end) - at);
        if (len > 0 && !read_flag(at, len, ret)) {
            snprintf(error, SCRIPT_ERROR_MAX, "ERR Unexpected flag in script shebang: %.*s", (int)(len < 64 ? len : 64),
                     at);
            return false;
        }
        at += len + (comma != NULL);
    }
    return true;
}

static bool read_option(const char *word, size_t len, struct shebang *ret, char error[SCRIPT_ERROR_MAX])
{
    if (len >= 6 && memcmp(word, "flags=", 6) == 0)
        return read_flags(word + 6, word + len, ret, error);
    snprintf(error, SCRIPT_ERROR_MAX, "ERR Unknown lua shebang option: %.*s", (int)(len < 64 ? len : 64), word);
    return false;
}

bool source_read_shebang(struct bytes text, struct shebang *ret, char error[SCRIPT_ERROR_MAX])
{
    const char *source = (const char *)text.base;
    size_t len = text.len;
    *ret = (struct shebang){0};
    if (len < 2 || memcmp(source, "#!", 2) != 0)
        return true;
    const char *line_end = memchr(source, '\n', len), *at = source + 2;
    if (line_end == NULL) {
        snprintf(error, SCRIPT_ERROR_MAX, "ERR Invalid script shebang");
        return false;
    }
    ret->len = (size_t)(line_end - source);
    for (size_t n = 0; at < line_end; n++) {
        const char *blank = memchr(at, ' ', (size_t)(line_end - at));
        size_t word = (size_t)((blank != NULL ? blank : line_end) - at);
        if (n == 0 && (word != 3 || memcmp(at, "lua", 3) != 0)) {
            snprintf(error, SCRIPT_ERROR_MAX, "ERR Unexpected engine in script shebang: %.*s",
                     (int)(word < 64 ? word : 64), at);
            return false;
        }
        if (n > 0 && word > 0 && !read_option(at, word, ret, error))
            return false;
        at += word + (blank != NULL);
    }
    return true;
}

/* ---- Compiling ---- */

struct chunk_reader {
    struct bytes rest;
    struct work *work;
};

/* Hands the compiler a piece at a time, so that progress is reported while it compiles. */
static const char *read_chunk(lua_State *L, void *ctx, size_t *ret_len)
{
    struct chunk_reader *reader = ctx;
    const uint8_t *piece = reader->rest.base;
    *ret_len = reader->rest.len < COMPILE_PIECE_BYTES ? reader->rest.len : COMPILE_PIECE_BYTES;
    reader->rest = bytes_at(piece + *ret_len, reader->rest.len - *ret_len);
    work_report(reader->work);
    watchdog_feed(&script_of(L)->watchdog);
    return work_is_over_limit(reader->work) && !script_is_frozen(L) ? NULL : (const char *)piece;
}

/* Lua's compiler takes quadratic time for a long chain of jumps. */
int source_compile(lua_State *L, struct bytes lua, uint64_t jumps, const char *name)
{
    struct script_run *run = script_of(L);
    struct chunk_reader reader = {lua, &run->cx->work};
    run->jump_work = jumps * jumps / JUMP_PAIRS_A_UNIT;
    work_add(reader.work, run->jump_work);
    if (!work_is_over_limit(reader.work))
        return lua_load(L, read_chunk, &reader, name, "t");
    if (run->stop == SCRIPT_RUNS)
        run->stop = SCRIPT_STOP_WORK;
    lua_pushnil(L);
    return LUA_ERRRUN;
}

/* Pushes "CHUNK:error", where CHUNK is the name as Lua shortens it. */
static void push_syntax_error(lua_State *L, const char *name, const char *error)
{
    lua_Debug chunk;
    if (luaL_loadbufferx(L, "", 0, name, "t") != LUA_OK)
        return;
    lua_getinfo(L, ">S", &chunk);
    lua_pushfstring(L, "%s:%s", chunk.short_src, error);
}

int source_load(lua_State *L, struct bytes source, const char *name)
{
    struct script_run *run = script_of(L);
    struct translation text = {0};
    bool is_valid = translate(source, &run->cx->work, &text);
    buf_release(&run->translation);
    run->translation = text.lua; /* The run owns it, in case the compiler never returns. */
    if (text.lua.failed)
        script_stop(L, SCRIPT_STOP_SYSTEM);
    int status = is_valid ? source_compile(L, buf_bytes(&text.lua), text.jumps, name) : LUA_ERRSYNTAX;
    script_charge(L, 0);
    if (!is_valid)
        push_syntax_error(L, name, text.error);
    return status;
}
