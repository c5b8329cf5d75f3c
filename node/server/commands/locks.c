/* locks.c - LOCK and GUARD: arguments in, the log's language out.
 * Inside ONCE a session may be written as "-": it is ONCE's own, which its client need not know. */
#include "node/server/commands/commands_internal.h"
#include "store/coordination/lock.h"
#include "store/ops/op_table.h"
#include <string.h>

/* The lock's name at argv[i] as the next argument. */
static int put_name(struct encoding *e, size_t i)
{
    const struct bytes *arg = &e->argv[i];
    if (arg->len == 0 || arg->len > LOCK_NAME_BYTES_MAX)
        return encode_refuse(e, REPLY_LOCK_NAME, LOCK_NAME_BYTES_MAX, arg->len);
    encode_arg(e, *arg);
    return 0;
}

/* A time: from `least` to the longest there is. */
static int read_ms(struct encoding *e, size_t i, const char *option, int64_t least, int64_t *ret)
{
    if (i >= e->argc)
        return encode_refuse(e, REPLY_SYNTAX);
    if (!arg_int(&e->argv[i], ret))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    if (*ret < least || *ret > LOCK_MS_MAX)
        return encode_refuse(e, REPLY_LOCK_TIME, e->row->name, option, (long long)least, LOCK_MS_MAX);
    return 0;
}

/* ---- LOCK ACQUIRE name session [TTL ms] [WAIT ms] [MAXHOLD ms] [REENTRANT] [SHARED] [PERMITS n OF m] ---- */

struct acquire {
    int64_t ttl_ms, wait_ms, longest_ms, permits, of;
};

/* PERMITS n OF m, at i. */
static int acquire_permits(struct encoding *e, size_t i, struct acquire *a)
{
    if (i + 3 >= e->argc || !arg_is(&e->argv[i + 2], "of"))
        return encode_refuse(e, REPLY_SYNTAX);
    if (!arg_int(&e->argv[i + 1], &a->permits) || !arg_int(&e->argv[i + 3], &a->of))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    if (a->of < 1 || a->of > LOCK_PERMITS_MAX || a->permits < 1 || a->permits > a->of)
        return encode_refuse(e, REPLY_PERMITS, LOCK_PERMITS_MAX);
    return 0;
}

/* The option at *i; steps past its arguments. */
static int acquire_option(struct encoding *e, size_t *i, struct acquire *a)
{
    const struct bytes *arg = &e->argv[*i];
    if (arg_is(arg, "reentrant") || arg_is(arg, "shared")) {
        e->flags |= arg_is(arg, "shared") ? CMD_SHARED : CMD_REENTRANT;
        return 0;
    }
    if (arg_is(arg, "permits")) {
        *i += 3;
        return acquire_permits(e, *i - 3, a);
    }
    ++*i;
    if (arg_is(arg, "ttl"))
        return read_ms(e, *i, "TTL", 1, &a->ttl_ms);
    if (arg_is(arg, "wait"))
        return read_ms(e, *i, "WAIT", 0, &a->wait_ms);
    if (arg_is(arg, "maxhold"))
        return read_ms(e, *i, "MAXHOLD", 1, &a->longest_ms);
    return encode_refuse(e, REPLY_SYNTAX);
}

static int encode_lock_acquire(struct encoding *e)
{
    struct acquire a = {0};
    if (put_name(e, 2) != 0 || encode_session_id(e, &e->argv[3]) != 0)
        return -1;
    for (size_t i = 4; i < e->argc; i++)
        if (acquire_option(e, &i, &a) != 0)
            return -1;
    if (a.of > 0 && (e->flags & CMD_SHARED) != 0)
        return encode_refuse(e, REPLY_SYNTAX);
    const int64_t nums[] = {a.ttl_ms, a.wait_ms, a.longest_ms, a.permits, a.of};
    for (size_t i = 0; i < sizeof nums / sizeof *nums; i++)
        encode_num(e, nums[i]);
    e->op = OP_LOCK_ACQUIRE;
    e->blocks = a.wait_ms > 0;
    return 0;
}

/* ---- The others ---- */

/* LOCK RELEASE name session [TOKEN t] */
static int encode_lock_release(struct encoding *e)
{
    int64_t token = 0;
    if (e->argc != 4 && (e->argc != 6 || !arg_is(&e->argv[4], "token")))
        return encode_refuse(e, REPLY_SYNTAX);
    if (e->argc == 6 && (!arg_int(&e->argv[5], &token) || token <= 0))
        return encode_refuse(e, REPLY_TOKEN);
    if (put_name(e, 2) != 0 || encode_session_id(e, &e->argv[3]) != 0)
        return -1;
    encode_num(e, token);
    return encode_op(e, OP_LOCK_RELEASE);
}

/* LOCK EXTEND name session TOKEN t TTL ms */
static int encode_lock_extend(struct encoding *e)
{
    int64_t token, ttl_ms;
    if (!encoding_has_level(e, LEVEL_THIRD))
        return encode_refuse(e, REPLY_UNKNOWN_SUBCOMMAND, "EXTEND", "LOCK");
    if (!arg_is(&e->argv[4], "token") || !arg_is(&e->argv[6], "ttl"))
        return encode_refuse(e, REPLY_SYNTAX);
    if (!arg_int(&e->argv[5], &token) || token <= 0)
        return encode_refuse(e, REPLY_TOKEN);
    if (read_ms(e, 7, "TTL", 1, &ttl_ms) != 0 || put_name(e, 2) != 0 || encode_session_id(e, &e->argv[3]) != 0)
        return -1;
    encode_num(e, token);
    encode_num(e, ttl_ms);
    return encode_op(e, OP_LOCK_EXTEND);
}

/* LOCK BREAK name [REASON text] */
static int encode_lock_break(struct encoding *e)
{
    bool has_reason = e->argc == 5 && arg_is(&e->argv[3], "reason");
    if (e->argc != 3 && !has_reason)
        return encode_refuse(e, REPLY_SYNTAX);
    if (has_reason && e->argv[4].len > LOCK_REASON_BYTES_MAX)
        return encode_refuse(e, REPLY_REASON, LOCK_REASON_BYTES_MAX);
    if (put_name(e, 2) != 0)
        return -1;
    encode_arg(e, has_reason ? e->argv[4] : bytes_of_text(""));
    encode_arg(e, bytes_of_text(e->who));
    return encode_op(e, OP_LOCK_BREAK);
}

static int encode_lock_info(struct encoding *e)
{
    e->op = OP_LOCK_INFO;
    return put_name(e, 2);
}

/* LOCK LIST [MATCH glob] */
static int encode_lock_list(struct encoding *e)
{
    bool has_glob = e->argc == 4 && arg_is(&e->argv[2], "match");
    if (e->argc != 2 && !has_glob)
        return encode_refuse(e, REPLY_SYNTAX);
    encode_arg(e, has_glob ? e->argv[3] : bytes_of_text("*"));
    return encode_op(e, OP_LOCK_LIST);
}

/* GUARD name token command... The loop thread is alone here, so one buffer serves all. */
static int encode_guard(struct encoding *e)
{
    static struct buf buf;
    enum command_op op;
    int64_t token;
    if (!arg_int(&e->argv[2], &token) || token <= 0)
        return encode_refuse(e, REPLY_TOKEN);
    if (encode_nested(e, 3, &buf, &op) != 0)
        return -1;
    if (op_is(op, TRAIT_ALONE))
        return encode_refuse(e, REPLY_NOT_NESTED, "session", e->row->name);
    encode_arg(e, bytes_at(buf.base, buf.len));
    if (put_name(e, 1) != 0)
        return -1;
    encode_num(e, token);
    return encode_op(e, OP_GUARD);
}

const struct command_row locks_commands[] = {
    {"lock", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "session", "7.2.0", "depends on the subcommand",
     "Manage locks and semaphores with fencing tokens"},
    {"lock|acquire", -4, WRITE | OOM | ROW_NOSCRIPT | ROW_BLOCKING, NO_KEYS, DATA(encode_lock_acquire), "session",
     "7.2.0", "O(N) in the number of waiters", "Acquire a lock or semaphore permits and return a fencing token",
     "name session [TTL milliseconds:int] [WAIT milliseconds:int] [MAXHOLD milliseconds:int] [REENTRANT] [SHARED | "
     "PERMITS count:int OF total:int]",
     .reach = REACH_LOCK},
    {"lock|release", -4, WRITE | FAST | ROW_NOSCRIPT, NO_KEYS, DATA(encode_lock_release), "session", "7.2.0",
     "O(N) in the number of waiters", "Release a lock, or stop waiting for it", "name session [TOKEN token:int]",
     .reach = REACH_LOCK},
    {"lock|extend", 8, WRITE | FAST | ROW_NOSCRIPT, NO_KEYS, DATA(encode_lock_extend), "session", "7.2.0", "O(1)",
     "Extend the lease of a lock that is held", "name session TOKEN token:int TTL milliseconds:int",
     .reach = REACH_LOCK, .level = LEVEL_THIRD},
    {"lock|break", -3, WRITE | ROW_NOSCRIPT | ROW_ADMIN | ROW_DANGEROUS | ROW_AUDITED, NO_KEYS, DATA(encode_lock_break),
     "session", "7.2.0", "O(N) in the number of waiters", "Remove all holders of a lock by force", "name [REASON text]",
     .reach = REACH_LOCK},
    {"lock|info", 3, READ, NO_KEYS, DATA(encode_lock_info), "session", "7.2.0",
     "O(N) in the number of holders and waiters", "Return the holders and waiters of a lock", "name",
     .reach = REACH_LOCK},
    {"lock|list", -2, READ | ROW_DANGEROUS, NO_KEYS, DATA(encode_lock_list), "session", "7.2.0",
     "O(N) in the number of locks", "List the locks that are held", "[MATCH pattern]"},
    {"lock|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "session", "7.2.0", "O(1)", "List the subcommands"},
    {"guard", -4, WRITE | OOM | ROW_NOSCRIPT | ROW_FRAMED, NO_KEYS, DATA(encode_guard), "session", "7.2.0",
     "that of the wrapped command", "Run a command only if a fencing token still holds its lock",
     "name token:int command [argument...]"},
    {NULL},
};
