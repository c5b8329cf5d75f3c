#include "store/script/limits.h"
#include "store/script/state_steps.h"

/* Estimates count only in part, so that the time limit ends a script before the work limit does. They still bound a
 * script where there is no clock, and they make a long read exceed the small limit of its first try. */
#define ESTIMATED_UNITS_A_UNIT 8
#define REFUND_PERCENT_MAX 90 /* So the cost always grows. */
/* While all blocks are smaller, no instruction is slow, and the script needs no watchdog. */
#define LONG_STRING_BYTES (4u << 10)
#define LARGE_BLOCK_BYTES (64u << 10)

/* The watchdog sets the count to 1 for one call. */
static void on_instructions(lua_State *L, lua_Debug *ar)
{
    (void)ar;
    struct script_run *run = script_of(L);
    uint64_t step = (uint64_t)lua_gethookcount(L), refund_max = step * REFUND_PERCENT_MAX / 100;
    uint64_t refund = run->refund < refund_max ? run->refund : refund_max;
    if (step != SCRIPT_HOOK_INSTRUCTIONS)
        limits_set_hook(L);
    run->refund -= refund;
    watchdog_feed(&run->watchdog);
    work_report(&run->cx->work);
    script_charge(L, step - refund);
}

void limits_set_hook(lua_State *L)
{
    lua_sethook(L, on_instructions, LUA_MASKCOUNT, SCRIPT_HOOK_INSTRUCTIONS);
}

void limits_report(lua_State *L)
{
    struct script_run *run = script_of(L);
    run->cx->work.done += run->unreported / ESTIMATED_UNITS_A_UNIT;
    run->unreported = 0;
    run->watchdog.has_ticked = false;
    watchdog_feed(&run->watchdog);
    work_report(&run->cx->work);
    script_charge(L, 0);
}

void *limits_allocate(void *ctx, void *ptr, size_t old_size, size_t size)
{
    struct script_run *run = ctx;
    bool is_string = ptr == NULL && old_size == LUA_TSTRING;
    watchdog_feed(&run->watchdog);
    if (size >= (is_string ? LONG_STRING_BYTES : LARGE_BLOCK_BYTES)) {
        if (is_string && size > run->longest_string)
            run->longest_string = size;
        watchdog_start(&run->watchdog);
        work_report(&run->cx->work);
    }
    return state_allocate(run, ptr, old_size, size);
}

int limits_pcall(lua_State *L, int n_arguments, int n_results, int handler)
{
    struct script_run *run = script_of(L);
    volatile int status = LUA_ERRRUN;
    sigjmp_buf escape;
    if (run->longest_string >= LONG_STRING_BYTES && !script_is_frozen(L)) /* A constant in the image. */
        watchdog_start(&run->watchdog);
    if (sigsetjmp(escape, false) == 0) {
        run->watchdog.escape = &escape;
        run->watchdog.thread = L;
        status = lua_pcall(L, n_arguments, n_results, handler);
    } else if (run->stop == SCRIPT_RUNS) {
        run->stop = SCRIPT_STOP_WORK;
    }
    run->watchdog.thread = NULL;
    run->watchdog.escape = NULL;
    return status;
}
