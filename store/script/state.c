/* state.c - the Lua state of a script, and its image.
 *
 * Creating a state, opening the libraries and compiling the script happen once, in an arena, and a copy of the arena is
 * cached as an image. Each call copies the image back. Lua keeps all its data in memory from the allocator, so the copy
 * restores everything: globals, libraries, interned strings and the garbage collector's position.
 *
 * Entries of feature level 3 use images too, so the steps here are replicated behavior for them. */
#include "store/script/state.h"
#include "store/script/frozen/frozen.h"
#include "store/script/limits.h"
#include "store/script/source.h"
#include "store/script/state_steps.h"
#include <string.h>

#define BUDGET_STEP_BYTES (256u << 10) /* Lua's memory is checked against the budget at each multiple of this. */

/* The space after the image that a running script uses before malloc(). AddressSanitizer checks only the latter. */
#ifdef HOLDFAST_SANITIZE
#define RUN_ARENA_BYTES 0u
#else
#define RUN_ARENA_BYTES (256u << 10)
#endif

/* ---- Limits ---- */

/* Without room Lua gets a refusal, collects all garbage, and asks for the same once more. Another request than that
 * means that it has given up, and that the script has caught the error. */
static bool may_grow(struct script_run *run, size_t size, size_t more)
{
    bool fits = more <= SCRIPT_MEMORY_BYTES_MAX && run->bytes <= SCRIPT_MEMORY_BYTES_MAX - more;
    if (fits && (run->bytes + more) / BUDGET_STEP_BYTES != run->bytes / BUDGET_STEP_BYTES)
        fits = script_has_budget(run, more);
    bool again = run->short_of == size, first = run->short_of == 0;
    run->cost += more / SCRIPT_BYTES_AN_INSTRUCTION;
    run->short_of = 0;
    if (!fits && first && run->collects) {
        run->short_of = size;
        run->cost += run->bytes / SCRIPT_BYTES_AN_INSTRUCTION; /* The collection's. */
    } else if (run->stop == SCRIPT_RUNS && (!fits || !(first || again))) {
        run->stop = SCRIPT_STOP_MEMORY;
    }
    return fits && run->stop == SCRIPT_RUNS;
}

void *state_allocate(void *ctx, void *ptr, size_t old_size, size_t size)
{
    struct script_run *run = ctx;
    size_t old = ptr != NULL ? old_size : 0; /* Without ptr it is the kind of object. */
    if (size == 0) {
        heap_free(&run->heap, ptr);
        run->bytes -= old;
        return NULL;
    }
    if (size > old && !may_grow(run, size, size - old))
        return NULL;
    void *grown = heap_resize(&run->heap, ptr, old, size);
    if (grown == NULL) {
        run->stop = SCRIPT_STOP_SYSTEM;
        return size <= old ? ptr : NULL; /* Lua takes it that making smaller works. */
    }
    run->bytes = run->bytes - old + size;
    return grown;
}

/* ---- Globals ---- */

static int no_such_global(lua_State *L)
{
    const char *name = lua_type(L, 2) == LUA_TSTRING ? lua_tostring(L, 2) : luaL_typename(L, 2); /* No address. */
    return luaL_error(L, "Script attempted to access nonexistent global variable '%s'", name);
}

static int no_new_global(lua_State *L)
{
    return luaL_error(L, "Attempt to modify a readonly table");
}

static void push_words(lua_State *L, const struct bytes *words, uint32_t n)
{
    lua_createtable(L, (int)n, 0);
    for (uint32_t i = 0; i < n; i++) {
        lua_pushlstring(L, (const char *)words[i].base, words[i].len);
        lua_rawseti(L, -2, (lua_Integer)i + 1);
    }
}

void state_set_arguments(lua_State *L, const struct state_request *request)
{
    push_words(L, request->keys, request->n_keys);
    lua_setfield(L, -2, "KEYS");
    push_words(L, request->args, request->n_args);
    lua_setfield(L, -2, "ARGV");
}

void state_add_redis(lua_State *L)
{
    script_call_open(L);
    lua_pushvalue(L, -1);
    lua_setfield(L, -3, "redis");
    lua_setfield(L, -2, "server");
}

static void push_globals(lua_State *L)
{
    lua_createtable(L, 0, 48);
    script_lib_open(L);
    state_add_redis(L);
    script_json_open(L);
    lua_setfield(L, -2, "cjson");
    script_msgpack_open(L);
    lua_setfield(L, -2, "cmsgpack");
    script_struct_open(L);
    lua_setfield(L, -2, "struct");
}

void state_set_environment(lua_State *L)
{
    lua_createtable(L, 0, 1);
    lua_pushcfunction(L, no_such_global);
    lua_setfield(L, -2, "__index");
    lua_setmetatable(L, -2);
    lua_newtable(L); /* The environment. */
    lua_pushvalue(L, -1);
    lua_setfield(L, -3, "_G");
    lua_createtable(L, 0, 3);
    lua_pushvalue(L, -3);
    lua_setfield(L, -2, "__index");
    lua_pushcfunction(L, no_new_global);
    lua_setfield(L, -2, "__newindex");
    lua_pushboolean(L, 0);
    lua_setfield(L, -2, "__metatable");
    lua_setmetatable(L, -2);
    lua_rawseti(L, LUA_REGISTRYINDEX, LUA_RIDX_GLOBALS);
}

/* ---- A new state ---- */

static lua_Alloc allocator_of(const struct script_run *run)
{
    return run->level < LEVEL_FOURTH ? old_allocate : limits_allocate;
}

/* Tells the state which run it belongs to, and starts to count instructions. */
static void attach(struct script_run *run, lua_State *L)
{
    run->L = L;
    *(struct script_run **)lua_getextraspace(L) = run;
    lua_setallocf(L, allocator_of(run), run);
    if (script_is_frozen(L))
        old_set_hook(L);
    else
        limits_set_hook(L);
}

bool state_create(struct script_run *run, uint8_t *arena)
{
    run->heap = (struct heap){.arena = arena, .limit = arena != NULL ? SCRIPT_ARENA_BYTES : 0};
    run->allocations = run->bytes = 0;
    lua_State *L = lua_newstate(allocator_of(run), run);
    if (L == NULL)
        run->stop = SCRIPT_STOP_SYSTEM;
    else
        attach(run, L);
    return L != NULL;
}

void state_close(struct script_run *run)
{
    watchdog_stop(&run->watchdog);
    heap_release(&run->heap);
    buf_release(&run->translation);
    run->L = NULL;
}

bool state_protect(struct script_run *run, lua_CFunction step, struct opening *o, int n_values, int n_results)
{
    lua_State *L = run->L;
    lua_pushcfunction(L, step);
    lua_pushlightuserdata(L, o);
    lua_rotate(L, -n_values - 2, 2);
    int rc = limits_pcall(L, n_values + 1, n_results, 0);
    if (rc == LUA_ERRMEM && run->stop == SCRIPT_RUNS)
        run->stop = SCRIPT_STOP_MEMORY;
    if (rc != LUA_OK && run->stop == SCRIPT_RUNS)
        o->error->text.base = (const uint8_t *)lua_tolstring(L, -1, &o->error->text.len);
    return rc == LUA_OK && run->stop == SCRIPT_RUNS;
}

int state_compile(lua_State *L)
{
    const struct opening *o = lua_touserdata(L, 1);
    int status = script_is_frozen(L) ? old_source_load(L, (const char *)o->code.base, o->code.len, SOURCE_CHUNK_NAME)
                                     : source_load(L, o->code, SOURCE_CHUNK_NAME);
    if (status == LUA_OK)
        return 1;
    lua_pushfstring(L, "ERR Error compiling script (new function): %s", lua_tostring(L, -1));
    return lua_error(L);
}

/* ---- Images ---- */

static int put_bytecode(lua_State *L, const void *bytes, size_t len, void *ctx)
{
    (void)L;
    return !buf_append(ctx, bytes, len);
}

/* Compiling leaves much garbage, so it has a state of its own. The bytecode is left in run->scratch. */
static bool compile_to_bytecode(struct script_run *run, struct opening *o)
{
    if (!state_create(run, NULL) || !state_protect(run, state_compile, o, 0, 1))
        return false;
    if (lua_dump(run->L, put_bytecode, &run->scratch, false) != 0)
        run->stop = SCRIPT_STOP_SYSTEM;
    state_close(run);
    return run->stop == SCRIPT_RUNS;
}

/* Returns the script and the table of globals. */
static int fill_and_load(lua_State *L)
{
    const struct buf *bytecode = &script_of(L)->scratch;
    if (script_is_frozen(L))
        old_push_globals(L);
    else
        push_globals(L);
    state_set_environment(L);
    if (luaL_loadbufferx(L, (const char *)bytecode->base, bytecode->len, SOURCE_CHUNK_NAME, "b") != LUA_OK)
        return lua_error(L);
    if (!script_is_frozen(L))
        lib_bind_operators(L);
    lua_insert(L, -2);
    lua_gc(L, LUA_GCCOLLECT); /* Most scripts then finish before the next collection begins. */
    return 2;
}

bool state_build_image(struct script_run *run, struct opening *o, struct script_image *ret)
{
    bool collects = run->collects;
    run->collects = true;
    bool ok = compile_to_bytecode(run, o) && state_create(run, script_cache_arena(run->cx->scripts->cache)) &&
              state_protect(run, fill_and_load, o, 0, 2);
    *ret = (struct script_image){.memory = bytes_at(run->heap.arena, run->heap.used),
                                 .state = run->L,
                                 .counted_bytes = run->bytes,
                                 .longest_string = run->longest_string};
    run->collects = collects;
    run->cost = 0;
    return ok;
}

static void restore_image(struct script_run *run, const struct script_image *image)
{
    uint8_t *arena = memcpy(script_cache_arena(run->cx->scripts->cache), image->memory.base, image->memory.len);
    run->heap = (struct heap){.arena = arena, .used = image->memory.len, .limit = SCRIPT_ARENA_BYTES};
    run->allocations = 2; /* The hash seed has been set. */
    run->bytes = image->counted_bytes;
    run->longest_string = image->longest_string;
}

/* Takes the table of globals. */
static int add_arguments(lua_State *L)
{
    const struct opening *o = lua_touserdata(L, 1);
    state_set_arguments(L, o->request);
    return 0;
}

static bool start_image(struct script_run *run, struct opening *o, const struct script_image *image)
{
    work_add(&run->cx->work, WORK_SCRIPT_CALL + o->code.len / WORK_IMAGE_BYTES_A_UNIT);
    if (run->heap.limit - run->heap.used > RUN_ARENA_BYTES)
        run->heap.limit = run->heap.used + RUN_ARENA_BYTES;
    attach(run, image->state);
    if (run->level < LEVEL_FOURTH)
        old_charge_image(run, o, image);
    return run->stop == SCRIPT_RUNS && state_protect(run, add_arguments, o, 1, 0);
}

static bool open_image(struct script_run *run, struct opening *o)
{
    struct script_cache *cache = run->cx->scripts->cache;
    struct script_source source = o->request->source;
    source.variant = (uint64_t)run->hash_seed << 32 | run->level << 1 | (run->strings == STRINGS_CHARGED);
    const struct script_image *cached = script_cache_find(cache, &source);
    if (cached != NULL) {
        restore_image(run, cached);
        return start_image(run, o, cached);
    }
    struct script_image built;
    if (!(run->level < LEVEL_FOURTH ? old_build_image(run, o, &built) : state_build_image(run, o, &built)))
        return false;
    if (run->heap.outside == NULL)
        script_cache_add(cache, &source, &built);
    return start_image(run, o, &built);
}

/* ---- Opening ---- */

bool state_read_shebang(struct script_run *run, struct opening *o)
{
    struct bytes text = o->request->source.text;
    struct shebang shebang;
    if (!source_read_shebang(text, &shebang, o->error->buffer)) {
        o->error->text = bytes_of_text(o->error->buffer);
        return false;
    }
    run->read_only |= shebang.no_writes;
    o->code = bytes_at(text.base + shebang.len, text.len - shebang.len);
    return true;
}

bool state_open(struct script_run *run, const struct state_request *request, struct state_error *error)
{
    struct opening o = {.request = request, .error = error};
    error->text = bytes_of_text("");
    if (run->level >= LEVEL_THIRD)
        return state_read_shebang(run, &o) && open_image(run, &o);
    return old_state_open(run, &o);
}
