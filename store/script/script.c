/* script.c - EVAL and SCRIPT. A script runs in a Lua state of its own (state.h), with an undo log that takes back what
 * it did if a limit stops it. An error of the script's own leaves what it did before, as in Redis.
 *
 *     a read, or a trial (trial.h)  runs on one node
 *     in the log, from level 4      runs in the leader's dry run; all nodes replay its effects (effects.h)
 *     in the log, below level 4     runs on every node, and must have the same result on each */
#include "store/script/script.h"
#include "store/script/script_internal.h"
#include "store/text/number.h"
#include "store/ops/cost.h"
#include "store/ops/op_table.h"
#include "store/script/effects.h"
#include "store/script/frozen/nan.h"
#include "store/script/inputs.h"
#include "store/script/limits.h"
#include "store/script/source.h"
#include "store/script/state.h"
#include "store/script/stored.h"
#include "store/coordination/holdings.h"
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define NO_SPACE_RECORD_BYTES_MAX (1u << 20) /* What a script may add to the log of a full disk. */
#define RERUN_TIME_FACTOR 4 /* The origin may be slower than the leader that has finished the script. */
#define ERROR_STALLED "TRYAGAIN the script has waited too long for the CPU or the disk (limit: 10 s); nothing was done"

/* ---- Bounds ---- */

int script_stop(lua_State *L, enum script_stop why)
{
    struct script_run *run = script_of(L);
    if (run->stop == SCRIPT_RUNS)
        run->stop = why;
    return luaL_error(L, "script stopped");
}

void script_charge(lua_State *L, uint64_t cost)
{
    struct script_run *run = script_of(L);
    run->cost += cost;
    work_add(&run->cx->work, cost);
    if (run->cost > COST_MAX)
        script_stop(L, SCRIPT_STOP_COST);
    if (work_is_over_limit(&run->cx->work))
        script_stop(L, SCRIPT_STOP_WORK);
    if (run->stop != SCRIPT_RUNS)
        script_stop(L, run->stop);
}

enum script_stop script_check_effects(const struct script_run *run, size_t more_bytes)
{
    const struct effects *e = run->cx->scripts->effects;
    if (e == NULL)
        return SCRIPT_RUNS;
    if (run->lacks_space && effects_record_bytes(e) + more_bytes > NO_SPACE_RECORD_BYTES_MAX)
        return SCRIPT_STOP_SPACE;
    return more_bytes >= effects_room(e) ? SCRIPT_STOP_EFFECTS : SCRIPT_RUNS;
}

/* When the script has ended, Lua's memory is freed, and the record and the reply are each copied once. */
bool script_has_budget(struct script_run *run, size_t more)
{
    const struct effects *e = run->cx->scripts->effects;
    size_t results = run->reply->len + (e != NULL ? e->recorded.len : 0);
    size_t temporary = run->bytes + run->scratch.cap + run->encoded.cap + run->out.cap;
    run->budget.script_bytes = results + (temporary > results ? temporary : results);
    return budget_allows(run->cx, more);
}

void script_require_budget(lua_State *L, size_t more)
{
    struct script_run *run = script_of(L);
    if (script_has_budget(run, more))
        return;
    run->cost += run->bytes / SCRIPT_BYTES_AN_INSTRUCTION;
    lua_gc(L, LUA_GCCOLLECT);
    if (!script_has_budget(run, more))
        script_stop(L, script_budget_stop(run, SCRIPT_STOP_BUDGET));
}

enum script_stop script_budget_stop(const struct script_run *run, enum script_stop other)
{
    return run->budget.lacks_memory ? SCRIPT_STOP_SYSTEM : run->budget.is_exceeded ? SCRIPT_STOP_BUDGET : other;
}

uint64_t script_chance(uint64_t *state)
{
    uint64_t z = (*state += 0x9e3779b97f4a7c15u);
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

static const char *stop_words(enum script_stop why, unsigned level)
{
    switch (why) {
    case SCRIPT_STOP_COST:
        return "it ran for more than 50000000 instructions";
    case SCRIPT_STOP_WORK:
        return "it exceeded the work limit of about half a second";
    case SCRIPT_STOP_TIME:
        return "it exceeded its time limit (script_timeout_ms)";
    case SCRIPT_STOP_EFFECTS:
        return "its writes and its reply do not fit into one log entry (limit: 64 MiB)";
    case SCRIPT_STOP_MEMORY:
        return "it took more than 64 MiB of memory";
    case SCRIPT_STOP_BUDGET:
        return "its memory, writes and reply together exceed the memory budget (limit: half of the smallest node's "
               "memory)";
    case SCRIPT_STOP_UNDO:
        return "it changed more than 128 MiB of values";
    case SCRIPT_STOP_FOOTPRINT:
        return "it changed too much data (limit: a fifth of the smallest node's memory)";
    case SCRIPT_STOP_REPLY:
        return level >= LEVEL_THIRD ? "its reply exceeds 32 MiB or 24 levels of nesting"
                                    : "its reply is too long or nested too deeply";
    default:
        return "this node has no memory";
    }
}

/* Feeds the CPU time of a script into the work meter, which then enforces the time limit too. */
struct timer {
    struct op_context *cx;
    struct work_observer observer;
    uint64_t work_before;
    bool has_expired, is_stalled;
};

/* Work that the meter has counted earns more time, because the work limit bounds it anyway. A script that ends within
 * that limit on a slow machine or with cold data thus keeps working. */
static uint64_t timer_work(const struct timer *t)
{
    const struct script_node *node = t->cx->scripts->node;
    uint64_t counted = t->cx->work.done - t->work_before,
             cpu = node->cpu_work(node->ctx) / (inputs_is_rerun(t->cx) ? RERUN_TIME_FACTOR : 1);
    uint64_t earned = (SCRIPT_TIME_FACTOR_MAX - 1) * (counted < WORK_COMMAND_MAX ? counted : WORK_COMMAND_MAX);
    return t->work_before + (cpu > earned + counted ? cpu - earned : counted);
}

/* Below the limit the meter stays as it is, so that a write sees the same meter when it is replayed. */
static void on_progress(void *ctx)
{
    struct timer *t = ctx;
    struct work *work = &t->cx->work;
    if (t->observer.progress != NULL)
        t->observer.progress(t->observer.ctx);
    uint64_t timed = timer_work(t);
    if (timed <= work->limit && t->cx->scripts->node->is_stalled(t->cx->scripts->node->ctx)) {
        t->is_stalled = true;
        timed = work->limit + 1;
    }
    if (timed <= work->limit || timed == work->done)
        return;
    work->reported = work->done = timed;
    t->has_expired = true;
}

/* NULL unless the timer of the running script has stopped it. */
static const struct timer *expired_timer(const struct op_context *cx)
{
    const struct timer *t = cx->work.observer.progress == on_progress ? cx->work.observer.ctx : NULL;
    return t != NULL && t->has_expired ? t : NULL;
}

/* ---- One script ---- */

static int on_error(lua_State *L)
{
    lua_Debug ar;
    bool there = lua_getstack(L, 1, &ar) != 0 && lua_getinfo(L, "Sl", &ar) != 0;
    if (there && *ar.what == 'C')
        there = lua_getstack(L, 2, &ar) != 0 && lua_getinfo(L, "Sl", &ar) != 0;
    if (there && !script_is_frozen(L) && strcmp(ar.source, SCRIPT_PROXY_CHUNK_NAME) == 0)
        there = lua_getstack(L, 3, &ar) != 0 && lua_getinfo(L, "Sl", &ar) != 0;
    bool has_err = false;
    if (lua_istable(L, 1)) {
        lua_pushliteral(L, "err");
        lua_rawget(L, 1);
        nan_fix(L, -1);
        has_err = lua_isstring(L, -1);
    }
    if (!has_err) {
        const char *text = lua_type(L, 1) == LUA_TSTRING ? lua_tostring(L, 1) : "unknown error";
        lua_pushfstring(L, "ERR %s", text);
    }
    const char *source = there ? ar.source : "";
    lua_pushfstring(L, "%s script: %s, on %s:%d.", lua_tostring(L, -1), script_of(L)->sha, source,
                    there ? ar.currentline : 0);
    return 1;
}

static int do_answer(lua_State *L)
{
    struct outcome_buf *out = lua_touserdata(L, 1);
    lua_settop(L, 2);
    script_answer(L, out);
    return 0;
}

static void run_init(struct script_run *run, struct op_context *cx, const struct command *c, const char *sha)
{
    uint64_t seed = c->n_nums > 1 ? (uint64_t)c->nums[1] : 0;
    *run = (struct script_run){.cx = cx, .resp = 2, .wall_ms = c->n_nums > 0 ? c->nums[0] : 0};
    run->chance = seed ^ *cx->revision ^ cx->clock_ms << 20;
    run->resize_chance = ~run->chance;
    run->hash_seed = (unsigned)script_chance(&run->resize_chance);
    run->collects = (c->flags & CMD_NX) != 0;
    /* Logs from before there were levels tell by that flag alone. */
    run->level = run->collects && cx->level < LEVEL_DATABASES ? LEVEL_DATABASES : cx->level;
    uint64_t identity = cx->identity;
    if (run->level >= LEVEL_THIRD) /* The seed is part of an image, which serves many entries. */
        run->hash_seed = (unsigned)script_chance(&identity);
    run->work_before = cx->work.done;
    run->reply = cx->out;
    run->budget.limit = inputs_is_rerun(cx) ? SIZE_MAX : budget_bytes(cx); /* The leader has checked it. */
    cx->nesting.budget = cx->level >= LEVEL_FOURTH ? &run->budget : NULL;
    run->read_only = c->op == OP_EVAL_RO;
    run->lacks_space = cx->level >= LEVEL_FOURTH && (c->flags & CMD_NO_SPACE) != 0;
    memcpy(run->sha, sha, sizeof run->sha);
}

static void run_release(struct script_run *run)
{
    if (run->level < LEVEL_FOURTH)
        run->cx->nesting.cost += run->cost;
    /* What Lua allocates can depend on addresses and on its version, so the exact point of these stops may differ
     * from node to node. Below level 4, the work meter must not. */
    if (run->level < LEVEL_FOURTH &&
        (run->stop == SCRIPT_STOP_COST || run->stop == SCRIPT_STOP_MEMORY || run->stop == SCRIPT_STOP_WORK))
        run->cx->work.reported = run->cx->work.done = run->work_before + COST_MAX;
    run->cx->nesting.budget = NULL;
    state_close(run);
    buf_release(&run->encoded);
    buf_release(&run->scratch);
    command_release(&run->command);
    outcome_buf_release(&run->out);
}

static void refuse(struct op_context *cx, const char *words)
{
    outcome_refusal(cx->out, REFUSAL_SCRIPT, words, strlen(words));
}

/* The error at the top, as the answer. */
static void refuse_with_top(struct op_context *cx, lua_State *L)
{
    size_t len = 0;
    const char *text = lua_tolstring(L, -1, &len);
    if (text == NULL)
        refuse(cx, cx->level >= LEVEL_THIRD ? "ERR the script raised an error that is not a string"
                                            : "ERR the script ended with an error that is no text");
    else
        outcome_refusal(cx->out, REFUSAL_SCRIPT, text, len < SCRIPT_ERROR_MAX ? len : SCRIPT_ERROR_MAX);
}

/* The compiled function is at the top. */
static int execute(lua_State *L, struct outcome_buf *out)
{
    lua_pushcfunction(L, on_error);
    lua_insert(L, 1);
    int rc = limits_pcall(L, 0, 1, 1);
    if (rc != LUA_OK || script_of(L)->stop != SCRIPT_RUNS)
        return rc;
    if (!script_is_frozen(L)) /* The reply needs the memory. */
        outcome_buf_release(&script_of(L)->out);
    lua_pushcfunction(L, do_answer);
    lua_insert(L, 2);
    lua_pushlightuserdata(L, out);
    lua_insert(L, 3);
    return limits_pcall(L, 2, 0, 1);
}

static void refuse_stopped(struct script_run *run)
{
    char words[SCRIPT_ERROR_MAX];
    if (run->stop == SCRIPT_STOP_RERUN)
        return; /* The second run replies. */
    if (run->stop == SCRIPT_STOP_MEMORY)
        run->stop = script_budget_stop(run, run->stop);
    if (run->stop == SCRIPT_STOP_SYSTEM && run->cx->level >= LEVEL_FOURTH) {
        effects_reject(run->cx, SCRIPT_ERROR_NO_MEMORY);
        return;
    }
    if (run->stop == SCRIPT_STOP_TRIAL) {
        outcome_nil(run->cx->out); /* The store replaces the reply of the whole command. */
        return;
    }
    if (run->stop == SCRIPT_STOP_QUOTA) {
        effects_reject(run->cx, "MISCONF quota exceeded: the script writes more than the quota has space for, and "
                                "nothing was changed; write less, delete data or raise the quota");
        return;
    }
    if (run->stop == SCRIPT_STOP_SPACE) {
        op_refuse(run->cx, REFUSAL_SCRIPT_NO_SPACE);
        return;
    }
    const struct timer *timer = run->stop == SCRIPT_STOP_WORK ? expired_timer(run->cx) : NULL;
    if (timer != NULL && timer->is_stalled) {
        effects_reject(run->cx, ERROR_STALLED);
        return;
    }
    if (timer != NULL)
        run->stop = SCRIPT_STOP_TIME;
    snprintf(words, sizeof words, "ERR script stopped: %s; nothing was changed. script: %s, on " SOURCE_CHUNK_NAME ".",
             stop_words(run->stop, run->cx->level), run->sha);
    refuse(run->cx, words);
}

/* False: the error has been written as the reply. */
static bool run_open(struct script_run *run, const struct state_request *request)
{
    struct state_error error;
    struct outcome_buf *out = run->cx->out;
    if (state_open(run, request, &error))
        return true;
    if (run->stop != SCRIPT_RUNS)
        refuse_stopped(run);
    else
        outcome_refusal(out, REFUSAL_SCRIPT, error.text.base,
                        error.text.len < SCRIPT_ERROR_MAX ? error.text.len : SCRIPT_ERROR_MAX);
    out->failed |= run->stop == SCRIPT_STOP_SYSTEM && run->cx->level < LEVEL_FOURTH;
    return false;
}

static void run_compiled(struct script_run *run)
{
    struct op_context *cx = run->cx;
    struct outcome_buf *out = cx->out;
    size_t at = out->len;
    const struct command *command = cx->nesting.command;
    unsigned depth = cx->nesting.depth++, database = cx->database;
    savepoint_begin(&run->savepoint, cx);
    cx->nesting.all_or_nothing = false;
    int rc = execute(run->L, out);
    cx->out = out; /* An error may have leapt out of a command. */
    cx->nesting.depth = depth;
    cx->nesting.command = command;
    op_enter_database(cx, database);
    if ((rc == LUA_ERRMEM || run->short_of != 0) && run->stop == SCRIPT_RUNS)
        run->stop = SCRIPT_STOP_MEMORY;
    if (run->stop == SCRIPT_RUNS)
        run->stop = script_check_effects(run, rc == LUA_OK ? out->len - at : 0);
    bool rolls_back = run->stop != SCRIPT_RUNS || (rc != LUA_OK && cx->nesting.all_or_nothing) || inputs_is_rerun(cx);
    savepoint_end(&run->savepoint, cx, rolls_back);
    if (rolls_back && cx->scripts->effects != NULL)
        effects_drop_writes(cx);
    if (rc == LUA_OK && run->stop == SCRIPT_RUNS)
        return;
    out->len = at;
    if (run->stop != SCRIPT_RUNS)
        refuse_stopped(run);
    else
        refuse_with_top(cx, run->L);
    out->failed |= run->stop == SCRIPT_STOP_SYSTEM && run->cx->level < LEVEL_FOURTH;
}

/* ---- EVAL and SCRIPT LOAD ---- */

static bool sha_from(struct bytes text, char ret[SCRIPT_SHA_LEN + 1])
{
    if (text.len != SCRIPT_SHA_LEN)
        return false;
    for (size_t i = 0; i < SCRIPT_SHA_LEN; i++)
        ret[i] = (char)tolower(text.base[i]);
    ret[SCRIPT_SHA_LEN] = '\0';
    return true;
}

/* Fills in the source of the request, which may point into a borrowed row. False: answered. */
static bool find_source(struct op_context *cx, const struct command *c, struct state_request *ret)
{
    struct script_source *source = &ret->source;
    bool by_sha = c->op != OP_SCRIPT_LOAD && (c->flags & CMD_BY_SHA) != 0, has_images = cx->level >= LEVEL_THIRD;
    *source = (struct script_source){.text = c->args[0]};
    if (!by_sha && !script_sha1(source->text.base, source->text.len, source->sha)) {
        cx->out->failed = true;
        return false;
    }
    if (!by_sha && has_images)
        work_add(&cx->work, source->text.len / WORK_SHA_BYTES_A_UNIT);
    bool all_fit = cx->level >= LEVEL_FOURTH || (has_images && script_cache_fits_stored(cx->scripts->cache, cx->rows));
    const struct row *row = !by_sha || sha_from(c->args[0], source->sha) ? stored_find(cx, source->sha) : NULL;
    if (by_sha && row == NULL) {
        refuse(cx, "NOSCRIPT No matching script. Please use EVAL.");
        return false;
    }
    if (by_sha)
        source->text = row_bytes(row);
    if (by_sha || (row != NULL && bytes_equal(row_bytes(row), source->text)))
        source->version = row->version;
    ret->is_resident = all_fit && source->version != 0 && source->text.len <= SCRIPT_RESIDENT_SOURCE_BYTES_MAX;
    return true;
}

static void refuse_not_stored(struct op_context *cx, struct bytes source)
{
    char text[sizeof(struct holdings_reason) + 128];
    if (cx->level < LEVEL_THIRD) {
        refuse(cx, "TOOLARGE a script of more than 1 MiB, or more than 10000 kept scripts: see SCRIPT FLUSH");
    } else if (source.len > SCRIPT_SOURCE_BYTES_MAX) {
        refuse(cx, "TOOLARGE the script is too large to store (limit: 1 MiB)");
    } else {
        uint64_t used = cx->level >= LEVEL_FIFTH ? stored_count_permanent(cx) : SCRIPT_KEPT_MAX;
        snprintf(text, sizeof text, "TOOLARGE too many stored scripts (limit: %d)%s; remove them with SCRIPT FLUSH",
                 SCRIPT_KEPT_MAX, holdings_reason(cx, HOLDING_SCRIPTS, used, SCRIPT_KEPT_MAX).text);
        refuse(cx, text);
    }
}

/* Stores a script that has compiled, or plans that in a dry run. False: a limit prevents it. */
static bool store_source(struct script_run *run, const struct command *c, struct buf *change)
{
    struct op_context *cx = run->cx;
    bool loads = c->op == OP_SCRIPT_LOAD;
    if (cx->scripts->effects == NULL)
        return stored_add_old(cx, run->sha, c->args[0], loads ? SCRIPT_KEPT_MAX : SCRIPT_KEPT_BY_EVAL_MAX);
    if (!loads)
        stored_plan_eval(cx, run->sha, c->args[0], change);
    bool ok = !loads || stored_plan_load(cx, run->sha, c->args[0], change);
    if (change->len > effects_room(cx->scripts->effects)) {
        run->stop = SCRIPT_STOP_EFFECTS;
        change->len = 0;
    }
    effects_reserve(cx->scripts->effects, change->len);
    return ok;
}

/* Returns whether the script has been rolled back, and is to be run again with STRINGS_CHARGED. */
static bool run_once(struct op_context *cx, const struct command *c, const struct state_request *request,
                     enum script_strings strings, struct buf *change)
{
    struct script_run run;
    run_init(&run, cx, c, request->source.sha);
    run.strings = strings;
    if (run_open(&run, request)) {
        bool may_store = c->op != OP_EVAL_RO && cx->scripts->trial == TRIAL_NONE && !inputs_is_rerun(cx);
        bool is_stored = may_store && store_source(&run, c, change);
        if (run.stop != SCRIPT_RUNS)
            refuse_stopped(&run);
        else if (c->op != OP_SCRIPT_LOAD)
            run_compiled(&run);
        else if (is_stored)
            outcome_bulk(cx->out, run.sha, SCRIPT_SHA_LEN);
        else
            refuse_not_stored(cx, c->args[0]);
    }
    bool reruns = run.stop == SCRIPT_STOP_RERUN && !cx->out->failed;
    run_release(&run);
    return reruns;
}

static void refuse_blocked(struct op_context *cx, const char *sha)
{
    outcome_refusal(cx->out, REFUSAL_SCRIPT_BLOCKED, sha, SCRIPT_SHA_LEN);
}

static bool find_sha(const struct command *c, char ret[SCRIPT_SHA_LEN + 1])
{
    if (c->n_args == 0)
        return false;
    bool by_sha = c->op != OP_SCRIPT_LOAD && (c->flags & CMD_BY_SHA) != 0;
    return by_sha ? sha_from(c->args[0], ret) : script_sha1(c->args[0].base, c->args[0].len, ret);
}

int script_reject_blocked(struct op_context *cx, struct command *c)
{
    const struct script_node *node = cx->scripts->node;
    struct effects *e = cx->scripts->effects;
    char sha[SCRIPT_SHA_LEN + 1];
    size_t used, n = node != NULL && node->is_blocked(node->ctx, NULL) ? e->n_scripts : 0;
    for (size_t i = 0; i < n; i++) {
        if (command_decode(e->scripts[i].base, e->scripts[i].len, &e->decoded, &used) == 0 &&
            find_sha(&e->decoded, sha) && node->is_blocked(node->ctx, sha)) {
            memcpy(e->blocked_sha, sha, sizeof sha);
            return effects_reduce_to_placeholder(e, c);
        }
    }
    return 0;
}

static void run_timed(struct op_context *cx, const struct command *c, const struct state_request *request,
                      struct buf *change)
{
    const struct script_node *node = cx->scripts->node;
    struct timer timer = {.cx = cx, .observer = cx->work.observer, .work_before = cx->work.done};
    if (cx->scripts->effects == NULL && !inputs_is_rerun(cx) && node->is_blocked(node->ctx, request->source.sha)) {
        refuse_blocked(cx, request->source.sha);
        return;
    }
    node->begin(node->ctx, request->source.sha, c->op != OP_SCRIPT_LOAD);
    cx->work.observer = (struct work_observer){on_progress, &timer};
    run_once(cx, c, request, STRINGS_FREE, change);
    cx->work.observer = timer.observer;
    cx->work.done = timer_work(&timer);
    node->end(node->ctx);
}

static bool read_arguments(const struct command *c, struct state_request *ret)
{
    int64_t n_keys;
    if (!number_read_int(c->args[1].base, c->args[1].len, &n_keys) || n_keys < 0 || n_keys > (int64_t)c->n_args - 2)
        return false;
    *ret = (struct state_request){.keys = c->args + 2,
                                  .n_keys = (uint32_t)n_keys,
                                  .args = c->args + 2 + n_keys,
                                  .n_args = c->n_args - 2 - (uint32_t)n_keys};
    return true;
}

/* Other nodes run the script of a log entry, so this node must not continue without it. */
static void refuse_without_seed(struct op_context *cx)
{
    bool is_in_log = op_is_in_log(cx);
    refuse(cx, SCRIPT_ERROR_NO_SEED);
    cx->scripts->lacks_hash_seed = is_in_log;
    cx->out->failed |= is_in_log;
}

/* Ends a trial if the call changes the stored scripts. */
static bool has_trial_ended(struct op_context *cx, const struct command *c, const struct state_request *request)
{
    struct buf change = {0};
    if (cx->scripts->trial == TRIAL_RUNS && c->op == OP_EVAL)
        stored_plan_eval(cx, request->source.sha, c->args[0], &change);
    if (change.len > 0)
        cx->scripts->trial = TRIAL_STORES;
    buf_release(&change);
    return cx->scripts->trial > TRIAL_RUNS;
}

/* `change` gets the planned change of the stored scripts in a dry run. */
static void run_script(struct op_context *cx, const struct command *c, struct buf *change)
{
    struct state_request request = {0};
    bool runs = c->op != OP_SCRIPT_LOAD, watches_strings = runs && cx->work.limit != 0 && cx->level < LEVEL_FOURTH;
    if (runs && (cx->scripts->host == NULL || !read_arguments(c, &request))) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    if (!find_source(cx, c, &request))
        return;
    if (cx->level < LEVEL_FOURTH && !script_can_seed_lua())
        refuse_without_seed(cx);
    else if (has_trial_ended(cx, c, &request))
        outcome_nil(cx->out);
    else if (cx->level >= LEVEL_FOURTH && cx->scripts->node != NULL)
        run_timed(cx, c, &request, change);
    else if (run_once(cx, c, &request, watches_strings ? STRINGS_WATCHED : STRINGS_FREE, change) &&
             find_source(cx, c, &request))
        run_once(cx, c, &request, STRINGS_CHARGED, change);
}

static void record_script(struct op_context *cx, const struct command *placeholder)
{
    struct buf change = {0};
    struct script_inputs inputs = {.noted.bound = SCRIPT_INPUTS_BYTES_MAX};
    size_t at = cx->out->len;
    cx->scripts->inputs = cx->level >= LEVEL_FIFTH ? &inputs : NULL;
    const struct command *c = effects_open_record(cx, placeholder);
    if (c != NULL && cx->scripts->effects->blocked_sha[0] != '\0')
        refuse_blocked(cx, cx->scripts->effects->blocked_sha);
    else if (c != NULL)
        run_script(cx, c, &change);
    cx->out->failed = cx->out->failed || change.failed;
    effects_close_record(cx, buf_bytes(&change), at);
    cx->scripts->inputs = NULL;
    outcome_buf_release(&inputs.noted);
    buf_release(&change);
}

/* Appends the script's reply, and leaves no other trace: like a dry run, it is hidden from listeners and waiters. */
static void rerun_script(const struct op_context *cx, const struct command *c, struct bytes noted)
{
    struct script_inputs inputs = {.is_rerun = true, .left = noted};
    struct wait_ready ready = {0};
    struct script_context scripts = *cx->scripts;
    struct op_context rerun = op_context_unobserved(cx);
    size_t footprint = rows_footprint(cx->rows);
    scripts.effects = NULL;
    scripts.inputs = &inputs;
    rerun.scripts = &scripts;
    rerun.ready = &ready;
    run_script(&rerun, c, NULL);
    rows_footprint_set(cx->rows, footprint);
    wait_ready_release(&ready);
}

static void replay_script(struct op_context *cx, const struct command *placeholder)
{
    struct bytes noted;
    size_t at = cx->out->len;
    const struct command *c = effects_find_rerun(cx, placeholder, &noted);
    if (c != NULL)
        rerun_script(cx, c, noted);
    effects_replay(cx, at);
}

static void script_run(struct op_context *cx, const struct command *c)
{
    bool is_in_log = op_is_in_log(cx);
    if (cx->scripts->effects != NULL && cx->scripts->effects->is_recording)
        record_script(cx, c);
    else if (cx->scripts->effects != NULL)
        replay_script(cx, c);
    else if (is_in_log && cx->level >= LEVEL_FOURTH)
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
    else
        run_script(cx, c, NULL);
}

/* ---- The rest of SCRIPT ---- */

static void script_flush(struct op_context *cx, const struct command *c)
{
    (void)c;
    if (rows_total(cx->rows, SPACE_SCRIPTS).count > 0) {
        ++*cx->revision;
        rows_clear_in(cx->rows, SPACE_SCRIPTS);
        holdings_remove_all(cx, HOLDING_SCRIPTS);
    }
    script_cache_release(cx->scripts->cache);
    outcome_ok(cx->out);
}

static void script_exists(struct op_context *cx, const struct command *c)
{
    char sha[SCRIPT_SHA_LEN + 1];
    outcome_array(cx->out, c->n_args);
    for (uint32_t i = 0; i < c->n_args; i++)
        outcome_int(cx->out, sha_from(c->args[i], sha) && stored_find(cx, sha) != NULL);
}

const struct script_ops script_ops = {.run = script_run, .flush = script_flush, .exists = script_exists};
