/* call.c - redis.call and redis.pcall: runs a command, and converts its outcome to Lua values.
 *
 *     outcome -> Lua    nil: false   int: number   bulk: string   OK: {ok=...}   array, map: table   refusal: {err=...}
 *
 * redis.setresp(3) makes nil, maps, sets and doubles come as RESP3 has them. A command's error is a table with err,
 * which call raises and pcall returns. */
#include "store/script/script_internal.h"
#include "store/text/number.h"
#include "store/ops/cost.h"
#include "store/ops/op_table.h"
#include "store/script/effects.h"
#include "store/script/frozen/rates.h"
#include "store/script/inputs.h"
#include "store/text/glob.h"
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define CALL_ARGS_MAX 8500     /* All that unpack() can return, after other arguments. */
#define CALL_ARGS_OLD_MAX 8000 /* Below level 3. */
#define CALL_ARGS_FEW 32
#define CALL_COST 200       /* Instructions that a call counts for, besides its command ... */
#define CALL_BYTES_A_STEP 8 /* ... and so many bytes for one more. */

/* ---- Errors ---- */

/* Whether lua_pushstring() allocates a long string again depends on the address of the text. */
void script_push_text(lua_State *L, const char *text)
{
    if (script_of(L)->level >= LEVEL_THIRD)
        lua_pushlstring(L, text, strlen(text));
    else
        lua_pushstring(L, text);
}

int script_push_error(lua_State *L, const char *text)
{
    lua_createtable(L, 0, 1);
    script_push_text(L, text);
    lua_setfield(L, -2, "err");
    return 1;
}

/* What went wrong in redis.call or redis.pcall. */
static int command_failed(lua_State *L, bool raise, const char *text)
{
    rates_charge(L, RATE_ERROR);
    script_push_error(L, text);
    return raise ? lua_error(L) : 1;
}

/* ---- Outcomes as Lua has them ---- */

static const uint8_t *push_outcome(lua_State *L, const uint8_t *at, const uint8_t *end);

static const uint8_t *push_parts(lua_State *L, const uint8_t *at, const uint8_t *end, int64_t n)
{
    luaL_checkstack(L, 4, "answer nested too deeply");
    lua_createtable(L, n < 1 << 20 ? (int)n : 0, 0);
    for (int64_t i = 1; i <= n; i++) {
        at = push_outcome(L, at, end);
        lua_rawseti(L, -2, i);
    }
    return at;
}

static const uint8_t *push_map(lua_State *L, const uint8_t *at, const uint8_t *end, int64_t n)
{
    lua_createtable(L, 0, 1);
    lua_newtable(L);
    for (int64_t i = 0; i < n; i++) {
        at = push_outcome(L, at, end);
        at = push_outcome(L, at, end);
        lua_rawset(L, -3);
    }
    lua_setfield(L, -2, "map");
    return at;
}

static const uint8_t *push_set(lua_State *L, const uint8_t *at, const uint8_t *end, int64_t n)
{
    luaL_checkstack(L, 5, "answer nested too deeply");
    lua_createtable(L, 0, 1);
    lua_newtable(L);
    for (int64_t i = 0; i < n; i++) {
        at = push_outcome(L, at, end);
        rates_charge(L, RATE_STRING_CALL);
        lua_pushboolean(L, true);
        lua_rawset(L, -3);
    }
    lua_setfield(L, -2, "set");
    return at;
}

static void push_double(lua_State *L, const struct outcome *o)
{
    double d = NAN;
    rates_charge(L, RATE_NUMERAL);
    (void)number_read_double(o->bytes, o->len, &d); /* It rejects "nan", and leaves d unchanged. */
    lua_createtable(L, 0, 1);
    lua_pushnumber(L, d);
    lua_setfield(L, -2, "double");
}

static void push_status(lua_State *L, const char *bytes, size_t len)
{
    lua_createtable(L, 0, 1);
    lua_pushlstring(L, bytes, len);
    lua_setfield(L, -2, "ok");
}

static void push_nil(lua_State *L)
{
    if (script_of(L)->resp == 3)
        lua_pushnil(L);
    else
        lua_pushboolean(L, 0);
}

static void push_refusal(lua_State *L, const struct outcome *o)
{
    char text[SCRIPT_ERROR_MAX];
    const struct op_context *cx = script_of(L)->cx;
    rates_charge(L, RATE_ERROR);
    cx->scripts->host->words(o, cx->level, text);
    script_push_error(L, text);
}

static bool has_resp3_types(lua_State *L)
{
    return script_of(L)->resp == 3 && script_of(L)->level >= LEVEL_THIRD;
}

/* The store's own outcomes are whole. */
static const uint8_t *push_outcome(lua_State *L, const uint8_t *at, const uint8_t *end)
{
    struct outcome o = {.tag = OUTCOME_NIL};
    rates_charge(L, RATE_CALL);
    at += outcome_next(at, (size_t)(end - at), &o);
    switch (o.tag) {
    case OUTCOME_NIL:
    case OUTCOME_NIL_ARRAY:
    case OUTCOME_LATER: /* Nobody waits inside a script. */
        push_nil(L);
        break;
    case OUTCOME_OK:
        push_status(L, "OK", 2);
        break;
    case OUTCOME_SIMPLE:
        push_status(L, o.bytes, o.len);
        break;
    case OUTCOME_INT:
        lua_pushnumber(L, (double)o.n);
        break;
    case OUTCOME_BOOL:
        lua_pushboolean(L, o.n != 0);
        break;
    case OUTCOME_BULK:
    case OUTCOME_BIG_NUMBER:
        lua_pushlstring(L, o.bytes, o.len);
        break;
    case OUTCOME_DOUBLE:
        if (has_resp3_types(L))
            push_double(L, &o);
        else
            lua_pushlstring(L, o.bytes, o.len);
        break;
    case OUTCOME_ARRAY:
        return push_parts(L, at, end, o.n);
    case OUTCOME_SET:
        return has_resp3_types(L) ? push_set(L, at, end, o.n) : push_parts(L, at, end, o.n);
    case OUTCOME_MAP:
        return script_of(L)->resp == 3 ? push_map(L, at, end, o.n) : push_parts(L, at, end, 2 * o.n);
    case OUTCOME_REFUSAL:
        push_refusal(L, &o);
        break;
    }
    return at;
}

/* ---- Commands ---- */

/* The argument at `at` as bytes; numbers become text, which takes the number's place. */
static bool take_arg(lua_State *L, int at, struct bytes *ret)
{
    char text[SCRIPT_NUMBER_MAX];
    size_t len;
    if (lua_type(L, at) == LUA_TNUMBER) {
        lua_pushlstring(L, text, script_number_digits(L, text, lua_tonumber(L, at), 17));
        lua_replace(L, at);
    } else if (lua_type(L, at) != LUA_TSTRING) {
        return false;
    }
    rates_charge(L, RATE_VALUE);
    ret->base = (const uint8_t *)lua_tolstring(L, at, &len);
    ret->len = len;
    return true;
}

/* The script needs the leader and the log for its next step. */
static void end_trial(lua_State *L)
{
    struct script_run *run = script_of(L);
    if (run->cx->scripts->trial == TRIAL_NONE)
        return;
    run->cx->scripts->trial = TRIAL_WRITES;
    script_stop(L, SCRIPT_STOP_TRIAL);
}

static uint64_t next_time(const struct script_run *run)
{
    struct op_context *cx = run->cx;
    const struct script_node *node = cx->scripts->node;
    if (cx->scripts->effects == NULL && cx->scripts->wall_us == 0 && node != NULL && node->wall_us != NULL)
        cx->scripts->wall_us = node->wall_us(node->ctx);
    bool is_unknown = cx->scripts->wall_us == 0 && cx->scripts->time->last_us == 0;
    uint64_t us = script_time_next(cx->scripts->time, cx->now_ms,
                                   is_unknown ? (uint64_t)run->wall_ms * 1000 : cx->scripts->wall_us);
    if (cx->scripts->effects != NULL && cx->level >= LEVEL_FIFTH)
        cx->scripts->effects->time = *cx->scripts->time;
    return us;
}

/* A script may compute an expiry from TIME, so its absolute times then count from its first reading. */
static uint64_t read_time(struct script_run *run)
{
    uint64_t us = inputs_is_rerun(run->cx) ? run->time_us + 1 : next_time(run);
    if (run->time_us == 0) { /* Later readings follow it without gaps, so they are no inputs. */
        us = (uint64_t)inputs_pass_number(run->cx, (int64_t)us);
        run->wall_ms = (int64_t)(us / 1000);
    }
    return run->time_us = us;
}

static void push_time(lua_State *L)
{
    char text[NUMBER_INT_BYTES_MAX];
    int64_t seconds = script_of(L)->wall_ms / 1000, micros = script_of(L)->wall_ms % 1000 * 1000;
    if (!script_is_frozen(L)) {
        end_trial(L);
        uint64_t us = read_time(script_of(L));
        seconds = (int64_t)(us / 1000000);
        micros = (int64_t)(us % 1000000);
    }
    lua_createtable(L, 2, 0);
    lua_pushlstring(L, text, number_write_int(text, seconds));
    lua_rawseti(L, -2, 1);
    lua_pushlstring(L, text, number_write_int(text, micros));
    lua_rawseti(L, -2, 2);
}

/* For the rest of the script. */
static bool select_database(lua_State *L, struct bytes arg)
{
    int64_t database, databases = script_of(L)->level < LEVEL_DATABASES ? 1 : DATABASES;
    if (!number_read_int(arg.base, arg.len, &database) || database < 0 || database >= databases)
        return false;
    op_enter_database(script_of(L)->cx, (unsigned)database);
    push_status(L, "OK", 2);
    return true;
}

/* The few commands that are about nothing in the state. True: the answer is pushed. */
static bool run_own(lua_State *L, const struct bytes *args, size_t n)
{
    if (bytes_is_word(args[0], "time") && n == 1)
        push_time(L);
    else if (bytes_is_word(args[0], "ping") && n == 1)
        push_status(L, "PONG", 4);
    else if ((bytes_is_word(args[0], "ping") || bytes_is_word(args[0], "echo")) && n == 2)
        lua_pushlstring(L, (const char *)args[1].base, args[1].len);
    else
        return bytes_is_word(args[0], "select") && n == 2 && select_database(L, args[1]);
    return true;
}

static const char *verdict_words(enum script_verdict verdict)
{
    switch (verdict) {
    case SCRIPT_UNKNOWN:
        return "ERR Unknown Redis command called from script";
    case SCRIPT_NOT_ALLOWED:
        return "ERR This Redis command is not allowed from script";
    case SCRIPT_ARITY:
        return "ERR Wrong number of args calling Redis command from script";
    default:
        return NULL;
    }
}

static size_t args_bytes(const struct bytes *args, size_t n)
{
    size_t bytes = 0;
    for (size_t i = 0; i < n; i++)
        bytes += args[i].len;
    return bytes;
}

/* The state machine replies 0 to PUBLISH in a script. From level 4, the script may learn more than the state knows. */
static void count_subscribers(struct script_run *run)
{
    const struct script_node *node = run->cx->scripts->node;
    const struct command *c = &run->command;
    if ((c->op != OP_PUBLISH && c->op != OP_SPUBLISH) || run->level < LEVEL_FOURTH || node == NULL ||
        run->out.base[0] != OUTCOME_INT)
        return;
    run->out.len = 0;
    outcome_int(&run->out,
                inputs_pass_number(run->cx, node->count_subscribers(node->ctx, c->args[0], c->op == OP_SPUBLISH)));
}

/* Run what is encoded; its outcome is in run->out. */
static void run_encoded(lua_State *L, struct script_run *run)
{
    struct outcome_buf *out = run->cx->out;
    if (op_is_write(run->command.op))
        end_trial(L);
    if (run->lacks_space && op_adds_data(&run->command))
        script_stop(L, SCRIPT_STOP_SPACE);
    const struct effects *e = run->cx->scripts->effects;
    if (e != NULL && e->is_recording && e->recorded.len + run->encoded.len > e->quota_room &&
        op_adds_data(&run->command))
        script_stop(L, SCRIPT_STOP_QUOTA);
    script_require_budget(L, op_is_write(run->command.op) ? 2 * run->encoded.len : 0); /* A row and the record. */
    uint64_t cost = cost_of(run->cx, &run->command), written = run->savepoint.undo.written;
    run->out.len = 0;
    bool at_once = run->cx->nesting.at_once;
    run->cx->out = &run->out;
    run->cx->nesting.at_once = true;
    if (run->cx->scripts->effects != NULL || inputs_is_rerun(run->cx))
        effects_run(run->cx, &run->command, buf_bytes(&run->encoded));
    else
        op_run(run->cx, &run->command);
    run->cx->nesting.at_once = at_once;
    run->cx->out = out;
    if (run->out.failed || run->savepoint.undo.failed)
        script_stop(L, SCRIPT_STOP_SYSTEM);
    if (run->cx->footprint.must_roll_back)
        script_stop(L, script_budget_stop(run, SCRIPT_STOP_FOOTPRINT));
    if (run->savepoint.undo.len > SCRIPT_UNDO_BYTES_MAX)
        script_stop(L, SCRIPT_STOP_UNDO);
    enum script_stop stop = script_check_effects(run, 0);
    if (stop != SCRIPT_RUNS)
        script_stop(L, stop);
    script_require_budget(L, 0);
    run->cost += cost; /* An estimate. The command has charged the work meter itself. */
    written = run->level >= LEVEL_THIRD ? 0 : run->savepoint.undo.written - written;
    script_charge(L, (run->out.len + written) / CALL_BYTES_A_STEP);
    count_subscribers(run);
}

static bool ask_node(lua_State *L, struct script_run *run, const struct bytes *args, size_t n)
{
    const struct script_node *node = run->cx->scripts->node;
    end_trial(L);
    run->out.len = 0;
    if (node == NULL || !node->ask(node->ctx, run->cx->caller.rights, args, n, &run->out))
        return false;
    inputs_pass(run->cx, &run->out);
    if (run->out.failed)
        script_stop(L, SCRIPT_STOP_SYSTEM);
    work_report(&run->cx->work);
    script_charge(L, run->out.len / CALL_BYTES_A_STEP);
    return true;
}

/* Encode and decode; NULL, or the words why not. A command for the node is answered here, and leaves run->encoded empty. */
static const char *prepare(lua_State *L, struct script_run *run, const struct bytes *args, size_t n,
                           char error[SCRIPT_ERROR_MAX])
{
    struct script_request r = {.args = args,
                               .n = n,
                               .database = run->cx->database,
                               .level = run->level,
                               .proto = has_resp3_types(L) ? 3 : 2,
                               .value_bytes_max = run->cx->value_bytes_max,
                               .wall_ms = run->wall_ms,
                               .chance = script_chance(&run->chance)};
    bool writes = false;
    size_t used;
    run->encoded.len = 0;
    enum script_verdict verdict = run->cx->scripts->host->encode(&r, &run->encoded, &writes, error);
    if (run->encoded.failed)
        script_stop(L, SCRIPT_STOP_SYSTEM);
    if (verdict == SCRIPT_ASKS_NODE)
        return ask_node(L, run, args, n) ? NULL : verdict_words(SCRIPT_NOT_ALLOWED);
    if (verdict != SCRIPT_ENCODED)
        return verdict == SCRIPT_REFUSED ? error : verdict_words(verdict);
    int rc = command_decode(run->encoded.base, run->encoded.len, &run->command, &used);
    if (rc != 0)
        script_stop(L, SCRIPT_STOP_SYSTEM); /* Only memory can be missing: it is our own encoding. */
    if (op_is(run->command.op, TRAIT_NO_SCRIPT))
        return verdict_words(SCRIPT_NOT_ALLOWED);
    if (run->read_only && (writes || op_is_write(run->command.op)))
        return "ERR Write commands are not allowed from read-only scripts.";
    return NULL;
}

/* A clock for the slice of a permission check. It reports progress, and jumps when the script is over its limit. Below
 * level 4 it stands still, because every node must get the same result. */
static uint64_t report_and_check_limit(void *ctx)
{
    struct op_context *cx = ctx;
    work_report(&cx->work);
    return cx->level >= LEVEL_FOURTH && work_is_over_limit(&cx->work) ? UINT64_MAX : 1;
}

static const char *forbids(lua_State *L, const struct bytes *args, size_t n)
{
    struct op_context *cx = script_of(L)->cx;
    if (cx->caller.rights.len == 0)
        return NULL;
    script_charge(L, n * cx->caller.rights.len / CALL_BYTES_A_STEP);
    struct slice slice = {report_and_check_limit, cx, .length_us = 1, .begun_us = 1};
    glob_use_slice(&slice);
    const char *why = cx->scripts->host->forbids(cx->caller.rights, args, n, script_of(L)->level);
    glob_use_slice(NULL);
    if (slice.is_over)
        script_charge(L, 1); /* Stops the script. */
    return why;
}

int script_acl_check_cmd(lua_State *L)
{
    const struct script_run *run = script_of(L);
    bool is_restricted = run->cx->caller.rights.len > 0, checks_name = run->level >= LEVEL_THIRD;
    int n = is_restricted || checks_name ? lua_gettop(L) : 0;
    struct bytes *args = n > 0 ? lua_newuserdatauv(L, (size_t)n * sizeof *args, 0) : NULL;
    for (int i = 1; i <= n; i++)
        luaL_argcheck(L, take_arg(L, i, &args[i - 1]), i, "a string or a number is expected");
    if (checks_name && (n == 0 || !run->cx->scripts->host->has_command(args[0], run->level)))
        return command_failed(L, true, "ERR Invalid command passed to redis.acl_check_cmd()");
    lua_pushboolean(L, n == 0 || !is_restricted || forbids(L, args, (size_t)n) == NULL);
    return 1;
}

/* The command does not run. If it was meant to change jobs, an uncaught error must still undo the script. */
static int reject_command(lua_State *L, bool raise, const struct bytes *args, size_t n, const char *why)
{
    struct script_run *run = script_of(L);
    const struct script_host *host = run->cx->scripts->host;
    if (run->level >= LEVEL_THIRD && n > 0 && host->changes_jobs != NULL && host->changes_jobs(args, n))
        run->cx->nesting.all_or_nothing = true;
    return command_failed(L, raise, why);
}

static int call(lua_State *L, bool raise)
{
    struct script_run *run = script_of(L);
    char error[SCRIPT_ERROR_MAX];
    int n = lua_gettop(L);
    if (n == 0)
        return command_failed(L, raise, "ERR Please specify at least one argument for this redis lib call");
    if (n > (run->level >= LEVEL_THIRD ? CALL_ARGS_MAX : CALL_ARGS_OLD_MAX))
        return command_failed(L, raise, "ERR Too many arguments for this redis lib call");
    /* Below level 3, the allocation is part of the script's cost. */
    bool is_metered = run->level >= LEVEL_THIRD;
    struct bytes few[CALL_ARGS_FEW];
    struct bytes *args = is_metered && n <= CALL_ARGS_FEW ? few : lua_newuserdatauv(L, (size_t)n * sizeof *args, 0);
    for (int i = 1; i <= n; i++)
        if (!take_arg(L, i, &args[i - 1]))
            return reject_command(L, raise, args, (size_t)i - 1,
                                  "ERR Lua redis lib command arguments must be strings or integers");
    script_charge(L, (is_metered ? 0 : CALL_COST) + args_bytes(args, (size_t)n) / CALL_BYTES_A_STEP);
    rates_charge(L, RATE_COMMAND);
    const char *why = forbids(L, args, (size_t)n);
    if (why == NULL && run_own(L, args, (size_t)n))
        return 1;
    if (why == NULL)
        why = prepare(L, run, args, (size_t)n, error);
    if (why != NULL)
        return reject_command(L, raise, args, (size_t)n, why);
    if (run->encoded.len > 0)
        run_encoded(L, run);
    push_outcome(L, run->out.base, run->out.base + run->out.len);
    if (raise && run->out.len > 0 && run->out.base[0] == OUTCOME_REFUSAL)
        return lua_error(L);
    return 1;
}

int script_call(lua_State *L)
{
    return call(L, true);
}

int script_pcall(lua_State *L)
{
    return call(L, false);
}
