/* Frozen: log entries of feature levels 1 to 3 replay through this file. Never change what it does (frozen.h). */

/* old_state.c - the allocator, the hook and the globals of a Lua state below feature level 4.
 *
 * Below level 3, each call also creates a state, opens the libraries and compiles the script. Every allocation on that
 * way counts toward the script's limits. */
#include "store/script/frozen/frozen.h"
#include "store/script/frozen/hash_seed.h"
#include "store/script/frozen/long_strings.h"
#include "store/script/frozen/rates.h"
#include "store/script/state_steps.h"
#include <string.h>

#define PROBE_ARENA_BYTES (16u << 10)
/* The hook's step under a work limit. It is a prime, so that the hook meets every instruction of a loop in turn. */
#define SCRIPT_SAMPLE_INSTRUCTIONS 997

static void on_instructions(lua_State *L, lua_Debug *ar)
{
    (void)ar;
    struct script_run *run = script_of(L);
    uint64_t step = (uint64_t)lua_gethookcount(L);
    run->instructions += step;
    work_report(&run->cx->work); /* Some instructions are much slower than what they are charged. */
    if (long_strings_need_charging(run))
        script_stop(L, SCRIPT_STOP_RERUN);
    if (run->cx->work.limit != 0)
        rates_charge_passed_values(L, step);
    script_charge(L, step);
}

void old_set_hook(lua_State *L)
{
    int step = script_of(L)->cx->work.limit != 0 ? SCRIPT_SAMPLE_INSTRUCTIONS : SCRIPT_HOOK_INSTRUCTIONS;
    lua_sethook(L, on_instructions, LUA_MASKCOUNT, step);
}

void *old_allocate(void *ctx, void *ptr, size_t old_size, size_t size)
{
    struct script_run *run = ctx;
    if (size == 0)
        return state_allocate(run, ptr, old_size, size);
    if (ptr == NULL && old_size == LUA_TSTRING && run->stop == SCRIPT_RUNS)
        long_strings_note(run, size);
    /* At the second call, run->bytes is the size of the first block. */
    if (run->allocations == 1 && !hash_seed_set(run->first_block, run->bytes, old_allocate, run, run->hash_seed)) {
        run->stop = SCRIPT_STOP_SYSTEM;
        return NULL;
    }
    void *grown = state_allocate(run, ptr, old_size, size);
    if (grown == NULL)
        return NULL;
    if (run->allocations == 0)
        run->first_block = memset(grown, 0, size);
    if (ptr == NULL && (old_size == LUA_TTABLE || old_size == LUA_TFUNCTION || old_size == LUA_TUSERDATA))
        work_add(&run->cx->work, RATE_OBJECT);
    run->allocations++;
    return grown;
}

void old_push_globals(lua_State *L)
{
    lua_createtable(L, 0, 48);
    old_base_open(L);
    if (script_of(L)->cx->work.limit != 0)
        rates_open(L);
    if (script_of(L)->strings == STRINGS_CHARGED)
        long_strings_open(L);
    state_add_redis(L);
    script_json_open(L);
    lua_setfield(L, -2, "cjson");
    if (script_of(L)->level >= LEVEL_THIRD) {
        script_msgpack_open(L);
        lua_setfield(L, -2, "cmsgpack");
        script_struct_open(L);
        lua_setfield(L, -2, "struct");
    }
}

static int fill_and_compile(lua_State *L)
{
    const struct opening *o = lua_touserdata(L, 1);
    old_push_globals(L);
    state_set_arguments(L, o->request);
    state_set_environment(L);
    return state_compile(L);
}

bool old_state_open(struct script_run *run, struct opening *o)
{
    work_add(&run->cx->work, WORK_SCRIPT);
    return state_create(run, NULL) && state_read_shebang(run, o) && state_protect(run, fill_and_compile, o, 0, 1);
}

/* A call that is charged for compiling would be stopped afterwards anyway, so it stops at its own limit. A read is
 * first tried with a small limit, and must not compile a large script then. */
static uint64_t build_limit(const struct work *of_call, const struct state_request *request)
{
    if (request->is_resident || of_call->limit == 0)
        return WORK_COMMAND_MAX;
    return of_call->limit > of_call->done ? of_call->limit - of_call->done : 1;
}

/* The result must not depend on the call that happens to need the image, so the work has a meter of its own. */
bool old_build_image(struct script_run *run, struct opening *o, struct script_image *ret)
{
    struct work *work = &run->cx->work, of_call = *work;
    enum script_strings strings = run->strings;
    *work =
        (struct work){.done = WORK_SCRIPT, .limit = build_limit(&of_call, o->request), .observer = of_call.observer};
    run->strings = strings == STRINGS_WATCHED ? STRINGS_FREE : strings;
    bool ok = state_build_image(run, o, ret);
    ret->compile_work = work->done;
    ret->jump_work = run->jump_work;
    *work = of_call;
    run->strings = strings;
    if (!ok)
        work_add(work, ret->compile_work);
    return ok;
}

/* Whether this node had to compile must not show. A call is charged for compiling if nodes may have to do that again
 * and again. Otherwise each node compiles once. */
void old_charge_image(struct script_run *run, const struct opening *o, const struct script_image *image)
{
    work_add(&run->cx->work, o->request->is_resident ? image->jump_work : image->compile_work);
    if (work_is_over_limit(&run->cx->work))
        run->stop = SCRIPT_STOP_WORK;
    else if (long_strings_need_charging(run))
        run->stop = SCRIPT_STOP_RERUN;
}

/* A state is made only to try the seed, so it lives in an arena on the stack. */
static bool try_seed(void)
{
    alignas(max_align_t) uint8_t arena[PROBE_ARENA_BYTES];
    struct op_context cx = {0};
    struct script_run run = {.cx = &cx, .heap = {.arena = arena, .limit = sizeof arena}};
    bool is_seeded = lua_newstate(old_allocate, &run) != NULL;
    heap_release(&run.heap);
    return is_seeded;
}

bool script_can_seed_lua(void)
{
    static _Atomic bool has_succeeded;
    if (!has_succeeded)
        has_succeeded = try_seed();
    return has_succeeded;
}
