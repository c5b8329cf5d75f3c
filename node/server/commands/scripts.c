/* scripts.c - EVAL, SCRIPT and FUNCTION, and the other direction: the commands that scripts call.
 * Below feature level 4 a script runs on every node, and so does the encoding of its commands. That encoding therefore
 * depends only on the request: its limits, its wall clock and its random numbers come from the script. */
#include "node/server/commands/scripts.h"
#include "node/server/commands/commands_internal.h"
#include "node/server/commands/commands.h"
#include "node/server/dispatch/rights.h"
#include "node/settings/config.h"
#include <stdio.h>
#include <string.h>

#define SCRIPT_KEY_BYTES_MAX (64u << 10) /* A command's in a script, whatever this node is set to. */
#define SCRIPT_SHOWN_NAME_BYTES 128

/* ---- EVAL ---- */

static int encode_script(struct encoding *e, enum command_op op, uint32_t flags)
{
    int64_t n_keys;
    if (!arg_int(&e->argv[2], &n_keys))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    if (n_keys > (int64_t)e->argc - 3)
        return encode_refuse(e, REPLY_KEYS_MORE_THAN_ARGS);
    if (n_keys < 0)
        return encode_refuse(e, REPLY_KEYS_NEGATIVE);
    e->op = op;
    e->flags = flags | (e->level >= LEVEL_DATABASES ? CMD_NX : 0);
    e->nums[0] = encoding_wall_ms(e);
    e->nums[1] = encoding_chance(e);
    e->n_nums = 2;
    e->args = e->argv + 1;
    e->n_args = (uint32_t)e->argc - 1;
    return 0;
}

static int encode_eval(struct encoding *e)
{
    return encode_script(e, OP_EVAL, 0);
}

static int encode_evalsha(struct encoding *e)
{
    return encode_script(e, OP_EVAL, CMD_BY_SHA);
}

static int encode_eval_ro(struct encoding *e)
{
    return encode_script(e, OP_EVAL_RO, 0);
}

static int encode_evalsha_ro(struct encoding *e)
{
    return encode_script(e, OP_EVAL_RO, CMD_BY_SHA);
}

/* ---- SCRIPT ---- */

static int encode_script_load(struct encoding *e)
{
    return encode_args(e, OP_SCRIPT_LOAD, 2, 1);
}

static int encode_script_exists(struct encoding *e)
{
    return encode_args(e, OP_SCRIPT_EXISTS, 2, e->argc - 2);
}

static int encode_script_flush(struct encoding *e)
{
    if (e->argc > 3 || (e->argc == 3 && !arg_is(&e->argv[2], "async") && !arg_is(&e->argv[2], "sync")))
        return encode_refuse(e, REPLY_SCRIPT_FLUSH);
    return encode_op(e, OP_SCRIPT_FLUSH);
}

static void run_script_kill(struct call *call)
{
    resp_error(call->out, REPLY_NOTBUSY); /* A script ends by itself before this command can be read. */
}

/* ---- FUNCTION: there are none, and test suites begin by flushing them ---- */

static void run_function_flush(struct call *call)
{
    if (call->n > 3)
        resp_errorf(call->out, REPLY_ARITY, call->row->name);
    else if (call->n == 3 && !arg_is(&call->args[2], "sync") && !arg_is(&call->args[2], "async"))
        resp_error(call->out, REPLY_FUNCTION_FLUSH);
    else
        resp_ok(call->out);
}

static void run_function_list(struct call *call)
{
    resp_array(call->out, 0);
}

static void put_zero(struct call *call, const char *name)
{
    resp_text(call->out, name);
    resp_int(call->out, 0);
}

static void run_function_stats(struct call *call)
{
    resp_map(call->out, call->proto, 2);
    resp_text(call->out, "running_script");
    resp_nil(call->out, call->proto);
    resp_text(call->out, "engines");
    resp_map(call->out, call->proto, 1);
    resp_text(call->out, "LUA");
    resp_map(call->out, call->proto, 2);
    put_zero(call, "libraries_count");
    put_zero(call, "functions_count");
}

/* ---- What scripts call ---- */

static const struct command_row *find(const struct script_request *r)
{
    const struct command_row *row = commands_find(r->args[0].base, r->args[0].len);
    if (row == NULL || command_row_is_sub(row))
        return NULL;
    if ((row->flags & ROW_CONTAINER) == 0 || r->n < 2)
        return row;
    return commands_find_sub(row, r->args[1].base, r->args[1].len);
}

static int shown_len(struct bytes name)
{
    return name.len < SCRIPT_SHOWN_NAME_BYTES ? (int)name.len : SCRIPT_SHOWN_NAME_BYTES;
}

/* Redis's message, followed by the name of the command or subcommand. */
static enum script_verdict refuse_unknown(const struct script_request *r, char error[SCRIPT_ERROR_MAX])
{
    const struct command_row *row = commands_find(r->args[0].base, r->args[0].len);
    bool is_sub = row != NULL && row->level <= r->level && (row->flags & ROW_CONTAINER) != 0 && r->n > 1;
    struct bytes sub = is_sub ? r->args[1] : bytes_of_text("");
    snprintf(error, SCRIPT_ERROR_MAX, "ERR Unknown Redis command called from script: '%.*s%s%.*s'",
             shown_len(r->args[0]), (const char *)r->args[0].base, is_sub ? " " : "", shown_len(sub),
             (const char *)sub.base);
    return SCRIPT_REFUSED;
}

static enum script_verdict put(const struct encoding *e, struct buf *ret)
{
    encoding_add(e, ret); /* Failure shows in ret->failed. */
    return SCRIPT_ENCODED;
}

/* Blocking list commands are allowed from level 4. They return at once. */
static bool may_be_scripted(const struct command_row *row, unsigned level)
{
    if ((row->flags & ROW_LIST) != 0 && (row->flags & ROW_BLOCKING) != 0)
        return level >= LEVEL_FOURTH;
    return (row->flags & ROW_NOSCRIPT) == 0;
}

/* The handlers of these commands need no connection. */
static bool is_for_node(const struct command_row *row)
{
    return strcmp(row->name, "info") == 0 || strncmp(row->name, "pubsub|", strlen("pubsub|")) == 0;
}

/* Whether the command took n words at this level. Some have got options or other forms since. */
static bool has_arity(const struct command_row *row, size_t n, unsigned level)
{
    if (level < LEVEL_FOURTH && (row->op == OP_WORKFLOW_CANCEL || row->op == OP_WORKFLOW_ABORT ||
                                 row->op == OP_WORKFLOW_COUNTS || strcmp(row->name, "client|deadline") == 0))
        return n == (size_t)-row->arity; /* They had no options. */
    if (level < LEVEL_FOURTH && row->op == OP_LOCK_EXTEND)
        return n == 8; /* It had no form with an owner. */
    if (level < LEVEL_FIFTH && strcmp(row->name, "session|list") == 0)
        return n == 2; /* It had no options. */
    if (level < LEVEL_SEVENTH && (row->op == OP_QUEUE_RESUME || row->op == OP_SCHEDULE_RESUME))
        return n == 3; /* They had no options. */
    return row->arity >= 0 ? n == (size_t)row->arity : n >= (size_t)-row->arity;
}

static enum script_verdict encode_for_script(const struct script_request *r, struct buf *ret, bool *ret_writes,
                                             char error[SCRIPT_ERROR_MAX])
{
    static struct config limits; /* Only its limits are looked at. */
    struct encoding e = {.who = "a script", .proto = r->proto, .database = r->database, .level = r->level};
    commands_init();
    const struct command_row *row = find(r);
    if (row == NULL || row->level > r->level)
        return r->level >= LEVEL_THIRD ? refuse_unknown(r, error) : SCRIPT_UNKNOWN;
    bool asks_node = r->level >= LEVEL_FOURTH && is_for_node(row);
    bool is_allowed = asks_node || (row->encode != NULL && may_be_scripted(row, r->level));
    if (!has_arity(row, r->n, r->level) && (is_allowed || r->level >= LEVEL_THIRD))
        return SCRIPT_ARITY;
    if (!is_allowed)
        return SCRIPT_NOT_ALLOWED;
    if (asks_node)
        return SCRIPT_ASKS_NODE;
    *ret_writes = (row->flags & ROW_WRITE) != 0;
    limits.max_key_bytes = SCRIPT_KEY_BYTES_MAX;
    limits.max_value_bytes = r->value_bytes_max;
    if (commands_prepare_at(&limits, r->args, r->n, &e, &row, r->wall_ms, r->chance) == PREPARED_DATA)
        return put(&e, ret);
    snprintf(error, SCRIPT_ERROR_MAX, "%s", e.error);
    return SCRIPT_REFUSED;
}

static const char *forbids_script(struct bytes rights, const struct bytes *args, size_t n, unsigned level)
{
    static const char *const errors[DENIED_N] = {
        [DENIED_COMMAND] = REPLY_SCRIPT_MAY_NOT "run this command or subcommand",
        [DENIED_KEY] = REPLY_SCRIPT_MAY_NOT "access at least one of the keys mentioned in the command arguments",
        [DENIED_CHANNEL] = REPLY_SCRIPT_MAY_NOT "publish to the channel mentioned in the command",
    };
    commands_init();
    const struct command_row *row = commands_match(args, n);
    if (row == NULL || row->level > level || !has_arity(row, n, level))
        return NULL; /* The encoder reports that. */
    return errors[rights_judge_script(rights, row, args, n, level).reason];
}

static bool has_command(struct bytes name, unsigned level)
{
    commands_init();
    const struct command_row *row = commands_find(name.base, name.len);
    return row != NULL && row->level <= level;
}

static bool changes_jobs(const struct bytes *args, size_t n)
{
    commands_init();
    const struct command_row *row = find(&(struct script_request){.args = args, .n = n});
    return row != NULL && command_row_changes_jobs(row);
}

static void words_for_script(const struct outcome *refusal, unsigned level, char text[SCRIPT_ERROR_MAX])
{
    struct buf b = {0};
    reply_refusal(&b, refusal, level);
    size_t len = b.len > 3 ? b.len - 3 : 0; /* Without '-' and the line's end. */
    snprintf(text, SCRIPT_ERROR_MAX, "%.*s", (int)len, b.text != NULL ? b.text + 1 : "");
    buf_release(&b);
}

const struct script_host scripts_host = {.encode = encode_for_script,
                                         .forbids = forbids_script,
                                         .has_command = has_command,
                                         .changes_jobs = changes_jobs,
                                         .words = words_for_script};

const struct command_row scripts_commands[] = {
    {"eval", -3, SCRIPT, COUNTED_KEYS(KEYS_RW_ACCESS_UPDATE), DATA(encode_eval), "scripting", "2.6.0",
     "depends on the script", "Run a Lua script atomically", "script numkeys:int [key...] [argument...]",
     .key_count_at = 2},
    {"evalsha", -3, SCRIPT, COUNTED_KEYS(KEYS_RW_ACCESS_UPDATE), DATA(encode_evalsha), "scripting", "2.6.0",
     "depends on the script", "Run a stored Lua script, identified by its SHA-1 digest",
     "sha1 numkeys:int [key...] [argument...]", .key_count_at = 2},
    {"eval_ro", -3, SCRIPT | READ, COUNTED_KEYS(KEYS_RO_ACCESS), DATA(encode_eval_ro), "scripting", "7.0.0",
     "depends on the script", "Run a read-only Lua script without writing to the log",
     "script numkeys:int [key...] [argument...]", .key_count_at = 2},
    {"evalsha_ro", -3, SCRIPT | READ, COUNTED_KEYS(KEYS_RO_ACCESS), DATA(encode_evalsha_ro), "scripting", "7.0.0",
     "depends on the script", "Run a stored read-only Lua script without writing to the log",
     "sha1 numkeys:int [key...] [argument...]", .key_count_at = 2},
    {"script", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "scripting", "2.6.0", "depends on the subcommand",
     "Manage stored Lua scripts"},
    {"script|exists", -3, ROW_NOSCRIPT | ROW_SCRIPTING | READ, NO_KEYS, DATA(encode_script_exists), "scripting",
     "2.6.0", "O(N) in the number of scripts requested", "Check which of the given scripts are stored", "sha1..."},
    {"script|flush", -2, ROW_NOSCRIPT | ROW_SCRIPTING | ROW_AUDITED, NO_KEYS, DATA(encode_script_flush), "scripting",
     "2.6.0", "O(1)", "Delete all stored scripts from the cluster", "[ASYNC | SYNC]"},
    {"script|help", 2, ANYTIME | ROW_SCRIPTING, NO_KEYS, LOCAL(run_help), "scripting", "5.0.0", "O(1)",
     "List the subcommands"},
    {"script|kill", 2, ROW_NOSCRIPT | ROW_SCRIPTING, NO_KEYS, LOCAL(run_script_kill), "scripting", "2.6.0", "O(1)",
     "Return NOTBUSY, because scripts stop at their own limits"},
    {"script|load", 3, ROW_NOSCRIPT | ROW_SCRIPTING, NO_KEYS, DATA(encode_script_load), "scripting", "2.6.0",
     "O(N) in the script's length", "Store a script on every node and return its SHA-1 digest", "script"},
    {"function", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "scripting", "7.0.0", "depends on the subcommand",
     "Compatibility stubs for Redis functions, which are not supported"},
    {"function|flush", -2, ROW_NOSCRIPT | ROW_SCRIPTING, NO_KEYS, LOCAL(run_function_flush), "scripting", "7.0.0",
     "O(1)", "Do nothing, because functions are not supported", "[ASYNC | SYNC]"},
    {"function|help", 2, ANYTIME | ROW_SCRIPTING, NO_KEYS, LOCAL(run_help), "scripting", "7.0.0", "O(1)",
     "List the subcommands"},
    {"function|list", -2, ROW_NOSCRIPT | ROW_SCRIPTING, NO_KEYS, LOCAL(run_function_list), "scripting", "7.0.0", "O(1)",
     "Return an empty list, because functions are not supported", "[LIBRARYNAME pattern] [WITHCODE]"},
    {"function|stats", 2, ROW_NOSCRIPT | ROW_SCRIPTING, NO_KEYS, LOCAL(run_function_stats), "scripting", "7.0.0",
     "O(1)", "Report that no functions are loaded or running"},
    {NULL},
};
