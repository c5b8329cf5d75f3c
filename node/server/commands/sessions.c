/* sessions.c - SESSION and ONCE: arguments in, the log's language out. */
#include "node/server/commands/commands_internal.h"
#include "store/ops/op_table.h"
#include "store/coordination/session.h"

#define SESSION_TTL_MS_DEFAULT 10000

/* A positive integer as the next number of the command. */
static bool put_positive(struct encoding *e, const struct bytes *arg)
{
    int64_t n;
    if (!arg_int(arg, &n) || n <= 0)
        return false;
    encode_num(e, n);
    return true;
}

static int encode_session(struct encoding *e, enum command_op op)
{
    if (!put_positive(e, &e->argv[2]))
        return encode_refuse(e, REPLY_SESSION_ID);
    return encode_op(e, op);
}

static int encode_session_keepalive(struct encoding *e)
{
    return encode_session(e, OP_SESSION_KEEPALIVE);
}

static int encode_session_close(struct encoding *e)
{
    return encode_session(e, OP_SESSION_CLOSE);
}

static int encode_session_info(struct encoding *e)
{
    return encode_session(e, OP_SESSION_INFO);
}

static int encode_session_list(struct encoding *e)
{
    if (e->argc == 4 && arg_is(&e->argv[2], "user") && encoding_has_level(e, LEVEL_FIFTH))
        encode_arg(e, e->argv[3]);
    else if (e->argc > 2)
        return encode_refuse(e, REPLY_ARITY, e->row->name);
    return encode_op(e, OP_SESSION_LIST);
}

static int encode_session_kill(struct encoding *e)
{
    encode_arg(e, e->argv[2]);
    return encode_op(e, OP_SESSION_KILL);
}

static int encode_session_open(struct encoding *e)
{
    int64_t ttl_ms = SESSION_TTL_MS_DEFAULT;
    e->few[0] = bytes_at("", 0);
    for (size_t i = 2; i < e->argc; i += 2) {
        const struct bytes *value = &e->argv[i + 1];
        bool has_value = i + 1 < e->argc;
        if (has_value && arg_is(&e->argv[i], "ttl")) {
            if (!arg_int(value, &ttl_ms))
                return encode_refuse(e, REPLY_NOT_INTEGER);
        } else if (has_value && arg_is(&e->argv[i], "name")) {
            e->few[0] = *value;
        } else {
            return encode_refuse(e, REPLY_SYNTAX);
        }
    }
    if (ttl_ms < SESSION_TTL_MS_MIN || ttl_ms > SESSION_TTL_MS_MAX)
        return encode_refuse(e, REPLY_SESSION_TTL, SESSION_TTL_MS_MIN, SESSION_TTL_MS_MAX);
    if (e->few[0].len > SESSION_NAME_BYTES_MAX)
        return encode_refuse(e, REPLY_SESSION_NAME, SESSION_NAME_BYTES_MAX);
    e->op = OP_SESSION_OPEN;
    encode_num(e, ttl_ms);
    e->args = e->few;
    e->n_args = 1;
    return 0;
}

/* ONCE session serial [ACK n] command... The loop thread is alone here, so one buffer serves all. */
static int encode_once(struct encoding *e)
{
    static struct buf buf;
    enum command_op op;
    bool acks = arg_is(&e->argv[3], "ack");
    size_t first = acks ? 5 : 3;
    int64_t ack = 0;
    if (!put_positive(e, &e->argv[1]))
        return encode_refuse(e, REPLY_SESSION_ID);
    if (first >= e->argc)
        return encode_refuse(e, REPLY_ARITY, e->row->name);
    if (!put_positive(e, &e->argv[2]) || (acks && (!arg_int(&e->argv[4], &ack) || ack < 0 || ack >= e->nums[1])))
        return encode_refuse(e, REPLY_SERIAL);
    encode_num(e, ack);
    if (encode_nested(e, first, &buf, &op) != 0)
        return -1;
    if (op_is(op, TRAIT_READS | TRAIT_ALONE) && !(op_is(op, TRAIT_USERS) && e->level >= LEVEL_SEVENTH))
        return encode_refuse(e, REPLY_ONCE_NEEDS_WRITE);
    encode_arg(e, (struct bytes){.base = buf.base, .len = buf.len});
    return encode_op(e, OP_ONCE);
}

const struct command_row sessions_commands[] = {
    {"session", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "session", "7.2.0", "depends on the subcommand",
     "Manage sessions, which own locks and keys and make writes idempotent"},
    {"session|open", -2, WRITE | ALONE | FAST, NO_KEYS, DATA(encode_session_open), "session", "7.2.0", "O(1)",
     "Open a session and return its ID", "[TTL milliseconds:int] [NAME name]"},
    {"session|keepalive", 3, WRITE | ALONE | FAST, NO_KEYS, DATA(encode_session_keepalive), "session", "7.2.0", "O(1)",
     "Renew a session for another TTL", "session:int"},
    {"session|close", 3, WRITE | ALONE, NO_KEYS, DATA(encode_session_close), "session", "7.2.0",
     "O(N) in the number of the session's locks and keys",
     "Close a session, release its locks and delete its ephemeral keys", "session:int"},
    {"session|info", 3, READ | FAST, NO_KEYS, DATA(encode_session_info), "session", "7.2.0",
     "O(N) in the number of the session's locks and keys", "Return the details of a session", "session:int"},
    {"session|list", -2, READ | ROW_DANGEROUS, NO_KEYS, DATA(encode_session_list), "session", "7.2.0",
     "O(N) in the number of sessions", "List the open sessions", "[USER username]"},
    {"session|kill", 3, WRITE | ALONE | ADMIN | ROW_AUDITED, NO_KEYS, DATA(encode_session_kill), "session", "7.2.0",
     "O(N) in the number of sessions", "End all sessions of a user", "username", .level = LEVEL_FIFTH},
    {"session|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "session", "7.2.0", "O(1)", "List the subcommands"},
    {"once", -4, WRITE | OOM | ALONE | ROW_FRAMED | ROW_IN_SESSION, NO_KEYS, DATA(encode_once), "session", "7.2.0",
     "that of the wrapped command", "Run a write at most once, so that it is safe to retry",
     "session:int sequence:int [ACK acknowledged:int] command [argument...]"},
    {NULL},
};
