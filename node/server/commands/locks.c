/* locks.c - LOCK and GUARD: arguments in, the log's language out.
 * Inside ONCE a session may be written as "-": it is ONCE's own, which its client need not know. */
#include "node/server/commands/commands_internal.h"
#include "node/server/events/listeners.h"
#include "node/server/member/node.h"
#include "store/base/little.h"
#include "store/coordination/lock.h"
#include "store/coordination/lock_guard.h"
#include "store/ops/op_table.h"
#include <stdcountof.h>
#include <string.h>

static constexpr size_t GUARD_WORDS = 3; /* GUARD name token */

/* The lock's name at argv[i] as the next argument. */
static int put_name(struct encoding *e, size_t i)
{
    const struct bytes *arg = &e->argv[i];
    if (arg->len == 0 || arg->len > LOCK_NAME_BYTES_MAX)
        return encode_refuse(e, REPLY_LOCK_NAME, LOCK_NAME_BYTES_MAX, arg->len);
    encode_arg(e, *arg);
    return 0;
}

static int put_owner(struct encoding *e, const struct bytes *owner)
{
    if (owner->len == 0 || owner->len > LOCK_OWNER_BYTES_MAX)
        return encode_refuse(e, REPLY_LOCK_OWNER, LOCK_OWNER_BYTES_MAX, owner->len);
    encode_arg(e, *owner);
    return 0;
}

/* TOKEN token, at i. */
static int read_token(struct encoding *e, size_t i, int64_t *ret)
{
    if (i + 1 >= e->argc || !arg_is(&e->argv[i], "token"))
        return encode_refuse(e, REPLY_SYNTAX);
    return arg_int(&e->argv[i + 1], ret) && *ret > 0 ? 0 : encode_refuse(e, REPLY_TOKEN);
}

static int read_entry(struct encoding *e, size_t i, int64_t *ret)
{
    return i < e->argc && arg_int(&e->argv[i], ret) && *ret > 0 ? 0 : encode_refuse(e, REPLY_LOCK_ENTRY);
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

/* ---- LOCK ACQUIRE and LOCK REQUEST ---- */

struct acquire {
    int64_t ttl_ms, wait_ms, longest_ms, permits, of, entry, first_lease_ms;
    const struct bytes *owner;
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
    bool is_request = e->row->op == OP_LOCK_REQUEST;
    if (is_request && (arg_is(arg, "block") || arg_is(arg, "held"))) {
        e->flags |= arg_is(arg, "block") ? CMD_BLOCKS : CMD_ONLY_ENTERS;
        return 0;
    }
    ++*i;
    if (is_request && arg_is(arg, "owner") && *i < e->argc) {
        a->owner = &e->argv[*i];
        return 0;
    }
    if (is_request && arg_is(arg, "entry"))
        return read_entry(e, *i, &a->entry);
    if (is_request && arg_is(arg, "firstlease") && encoding_has_level(e, LEVEL_SIXTH))
        return read_ms(e, *i, "FIRSTLEASE", 1, &a->first_lease_ms);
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
    bool suits_owner = a.ttl_ms > 0 && a.longest_ms == 0 && (e->flags & CMD_REENTRANT) == 0;
    if (a.owner != NULL ? !suits_owner : (e->flags & CMD_ONLY_ENTERS) != 0 || a.entry != 0)
        return encode_refuse(e, REPLY_LOCK_OWNER_OPTIONS);
    if (a.owner == NULL && a.first_lease_ms > 0)
        return encode_refuse(e, REPLY_LOCK_FIRST_LEASE);
    const int64_t nums[] = {a.ttl_ms, a.wait_ms, a.longest_ms, a.permits, a.of};
    for (size_t i = 0; i < countof(nums); i++)
        encode_num(e, nums[i]);
    e->op = e->row->op;
    if (e->op == OP_LOCK_REQUEST)
        encode_num(e, a.entry);
    if (a.first_lease_ms > 0)
        encode_num(e, a.first_lease_ms);
    e->blocks = a.wait_ms > 0 && (e->op == OP_LOCK_ACQUIRE || (e->flags & CMD_BLOCKS) != 0);
    return a.owner != NULL ? put_owner(e, a.owner) : 0;
}

/* ---- The others ---- */

static bool names_owner(struct encoding *e)
{
    return e->argc > 4 && arg_is(&e->argv[3], "owner") && encoding_has_level(e, LEVEL_FIFTH);
}

/* name OWNER owner [TOKEN t], which must end before argument `end`. */
static int put_owned_hold(struct encoding *e, size_t end)
{
    int64_t token = 0;
    if (end != 5 && end != 7)
        return encode_refuse(e, REPLY_SYNTAX);
    if ((end == 7 && read_token(e, 5, &token) != 0) || put_name(e, 2) != 0 || put_owner(e, &e->argv[4]) != 0)
        return -1;
    encode_num(e, token);
    return 0;
}

/* LOCK RELEASE name OWNER owner [TOKEN t] [ENTRY id] */
static int encode_owner_release(struct encoding *e)
{
    int64_t entry = 0;
    bool has_entry = e->argc > 6 && arg_is(&e->argv[e->argc - 2], "entry");
    if (put_owned_hold(e, has_entry ? e->argc - 2 : e->argc) != 0 ||
        (has_entry && read_entry(e, e->argc - 1, &entry) != 0))
        return -1;
    encode_num(e, entry);
    return encode_op(e, OP_LOCK_OWNER_RELEASE);
}

/* LOCK EXTEND name OWNER owner [TOKEN t] TTL ms */
static int encode_owner_extend(struct encoding *e)
{
    int64_t ttl_ms;
    if (!arg_is(&e->argv[e->argc - 2], "ttl"))
        return encode_refuse(e, REPLY_SYNTAX);
    if (put_owned_hold(e, e->argc - 2) != 0 || read_ms(e, e->argc - 1, "TTL", 1, &ttl_ms) != 0)
        return -1;
    encode_num(e, ttl_ms);
    return encode_op(e, OP_LOCK_OWNER_EXTEND);
}

/* LOCK RELEASE name session [TOKEN t], and LOCK CANCEL name session TOKEN t */
static int encode_lock_release(struct encoding *e)
{
    int64_t token = 0;
    if (e->row->op == OP_LOCK_RELEASE && names_owner(e))
        return encode_owner_release(e);
    if (e->argc != 4 && e->argc != 6)
        return encode_refuse(e, REPLY_SYNTAX);
    if (e->argc == 6 && read_token(e, 4, &token) != 0)
        return -1;
    if (put_name(e, 2) != 0 || encode_session_id(e, &e->argv[3]) != 0)
        return -1;
    encode_num(e, token);
    return encode_op(e, e->row->op);
}

/* LOCK EXTEND name session TOKEN t TTL ms */
static int encode_lock_extend(struct encoding *e)
{
    int64_t token, ttl_ms;
    if (!encoding_has_level(e, LEVEL_THIRD))
        return encode_refuse(e, REPLY_UNKNOWN_SUBCOMMAND, "EXTEND", "LOCK");
    if (names_owner(e))
        return encode_owner_extend(e);
    if (e->argc != 8)
        return encode_refuse(e, REPLY_ARITY, e->row->name);
    if (!arg_is(&e->argv[6], "ttl"))
        return encode_refuse(e, REPLY_SYNTAX);
    if (read_token(e, 4, &token) != 0 || read_ms(e, 7, "TTL", 1, &ttl_ms) != 0 || put_name(e, 2) != 0 ||
        encode_session_id(e, &e->argv[3]) != 0)
        return -1;
    encode_num(e, token);
    encode_num(e, ttl_ms);
    return encode_op(e, OP_LOCK_EXTEND);
}

/* LOCK WATCH name token [END] */
static void run_lock_watch(struct call *call)
{
    struct lock_watcher *watcher = conn_lock_watcher(call->conn);
    struct bytes name = call->args[2];
    enum lock_watch_kind kind = call->n == 5 && arg_is(&call->args[4], "end") ? WATCH_END : WATCH_GRANT;
    int64_t token;
    if (call->n > 4 && kind != WATCH_END)
        resp_error(call->out, REPLY_SYNTAX);
    else if (name.len == 0 || name.len > LOCK_NAME_BYTES_MAX)
        resp_errorf(call->out, REPLY_LOCK_NAME, LOCK_NAME_BYTES_MAX, name.len);
    else if (!arg_int(&call->args[3], &token) || token <= 0)
        resp_error(call->out, REPLY_TOKEN);
    else if (watcher->n >= LOCK_WATCHES_MAX)
        resp_errorf(call->out, REPLY_LOCK_WATCHES, LOCK_WATCHES_MAX);
    else if (!lock_watches_add(&node_listeners(call->node)->lock_watches, watcher, call->conn, name, (uint64_t)token,
                               kind))
        resp_error(call->out, REPLY_NO_MEMORY);
    else
        resp_simple(call->out, "OK");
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

/* Reads the name and the token of the GUARD at the start of the arguments. */
static int read_guard(struct encoding *e, struct bytes *ret_name, int64_t *ret_token)
{
    *ret_name = e->argv[1];
    if (e->argc <= GUARD_WORDS)
        return encode_refuse(e, REPLY_ARITY, e->row->name);
    if (!arg_int(&e->argv[2], ret_token) || *ret_token <= 0)
        return encode_refuse(e, REPLY_TOKEN);
    if (ret_name->len == 0 || ret_name->len > LOCK_NAME_BYTES_MAX)
        return encode_refuse(e, REPLY_LOCK_NAME, LOCK_NAME_BYTES_MAX, ret_name->len);
    return 0;
}

/* GUARD name token [GUARD name token]... command... All locks go into one op, so that frames are two deep at most.
 * The loop thread is alone here, so one set of buffers serves all. */
static int encode_guard(struct encoding *e)
{
    static struct buf buf;
    static struct bytes args[2 * LOCK_GUARDS_MAX];
    static uint8_t tokens[LOCK_GUARDS_MAX][sizeof(uint64_t)];
    enum command_op op;
    int64_t token = 0;
    if (read_guard(e, &args[1], &token) != 0)
        return -1;
    encode_num(e, token);
    size_t n = 1;
    for (; arg_is(&e->argv[GUARD_WORDS], "guard"); n++) {
        if (e->level < LEVEL_SEVENTH)
            return encode_refuse(e, REPLY_ONE_GUARD);
        if (n == LOCK_GUARDS_MAX)
            return encode_refuse(e, REPLY_GUARDS, LOCK_GUARDS_MAX);
        e->argv += GUARD_WORDS;
        e->argc -= GUARD_WORDS;
        if (read_guard(e, &args[2 * n], &token) != 0)
            return -1;
        little_put_u64(tokens[n], (uint64_t)token);
        args[2 * n + 1] = bytes_at(tokens[n], sizeof tokens[n]);
    }
    if (encode_nested(e, GUARD_WORDS, &buf, &op) != 0)
        return -1;
    if (op_is(op, TRAIT_ALONE))
        return encode_refuse(e, REPLY_NOT_NESTED, "session", e->row->name);
    args[0] = bytes_at(buf.base, buf.len);
    e->args = args;
    e->n_args = (uint32_t)(2 * n);
    return encode_op(e, OP_GUARD);
}

const struct command_row locks_commands[] = {
    {"lock", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "session", "7.2.0", "depends on the subcommand",
     "Manage locks and semaphores with fencing tokens"},
    {"lock|acquire", -4, WRITE | OOM | ROW_NOSCRIPT | ROW_BLOCKING, NO_KEYS, DATA(encode_lock_acquire), "session",
     "7.2.0", "O(N) in the number of waiters", "Acquire a lock or semaphore permits and return a fencing token",
     "name session [TTL milliseconds:int] [WAIT milliseconds:int] [MAXHOLD milliseconds:int] [REENTRANT] [SHARED | "
     "PERMITS count:int OF total:int]",
     .reach = REACH_LOCK, .op = OP_LOCK_ACQUIRE},
    {"lock|request", -4, WRITE | OOM | ROW_NOSCRIPT | ROW_BLOCKING, NO_KEYS, DATA(encode_lock_acquire), "session",
     "7.2.0", "O(1)", "Acquire a lock, or join its queue without blocking the connection",
     "name session [TTL milliseconds:int] [WAIT milliseconds:int] [MAXHOLD milliseconds:int] [REENTRANT] [SHARED | "
     "PERMITS count:int OF total:int] [OWNER owner [HELD] [ENTRY id:int] [FIRSTLEASE milliseconds:int]] [BLOCK]",
     .level = LEVEL_FIFTH, .reach = REACH_LOCK, .op = OP_LOCK_REQUEST, .permitted_as = "lock|acquire"},
    {"lock|watch", -4, FAST | ROW_NOSCRIPT | ROW_NO_MULTI, NO_KEYS, LOCAL(run_lock_watch), "session", "7.2.0", "O(1)",
     "Receive a message when a queued request is decided, or when a hold ends", "name token:int [END]",
     .level = LEVEL_FIFTH, .reach = REACH_LOCK, .view = VIEW_LOCKS, .permitted_as = "lock|acquire"},
    {"lock|cancel", 6, WRITE | FAST | ROW_NOSCRIPT, NO_KEYS, DATA(encode_lock_release), "session", "7.2.0", "O(1)",
     "Take back a request, whether it is queued or has been granted", "name session TOKEN token:int",
     .level = LEVEL_FIFTH, .reach = REACH_LOCK, .op = OP_LOCK_CANCEL, .permitted_as = "lock|release"},
    {"lock|release", -4, WRITE | FAST | ROW_NOSCRIPT, NO_KEYS, DATA(encode_lock_release), "session", "7.2.0",
     "O(N) in the number of waiters", "Release a lock, or stop waiting for it",
     "name (session [TOKEN token:int] | OWNER owner [TOKEN token:int] [ENTRY id:int])", .reach = REACH_LOCK,
     .op = OP_LOCK_RELEASE},
    {"lock|extend", -7, WRITE | FAST | ROW_NOSCRIPT, NO_KEYS, DATA(encode_lock_extend), "session", "7.2.0", "O(1)",
     "Extend the lease of a lock that is held",
     "name (session TOKEN token:int | OWNER owner [TOKEN token:int]) TTL milliseconds:int", .reach = REACH_LOCK,
     .level = LEVEL_THIRD, .op = OP_LOCK_EXTEND},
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
