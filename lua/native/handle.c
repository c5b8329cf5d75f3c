/* handle.c - the methods of a handle.
 * A failure returns false, message, code. Only an invalid argument or a failed allocation raises an error.
 * Any allocation by Lua can run a finalizer that closes the handle, so a call reads its arguments before it checks the
 * handle. */
#include "lua/native/handle.h"
#include "lua/native/arguments.h"
#include "lua/native/blocking.h"
#include "lua/native/integer.h"
#include "lua/native/reply.h"
#include "lua/native/request.h"
#include "node/client/at_exit.h"
#include "node/client/channel.h"
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define HANDLE_METATABLE "holdfast.client"
#define WAIT_MS_MAX (24 * 3600 * 1000)
#define UNDO_ARGS 4

struct handle {
    struct client *client;        /* NULL once closed. */
    struct client_thread *thread; /* NULL until the first handle:start. */
    struct at_exit *at_exit;      /* os.exit() runs no finalizers unless it is asked to close the state. */
    unsigned timeout_ms;
    char *undo[UNDO_ARGS]; /* See handle:on_interrupt. NULL: none. */
    size_t undo_lens[UNDO_ARGS];
    int64_t cleanup_until_ms; /* Blocking calls end at this time. 0: no limit. */
};

static struct handle *handle_check(lua_State *L)
{
    struct handle *h = luaL_checkudata(L, 1, HANDLE_METATABLE);
    if (h->client == NULL)
        luaL_error(L, "the client is closed");
    at_exit_claim(h->at_exit);
    return h;
}

static void undo_free(struct handle *h)
{
    for (size_t i = 0; i < UNDO_ARGS; i++) {
        free(h->undo[i]);
        h->undo[i] = NULL;
    }
}

/* Also __gc and __close; closing twice is fine. */
static int handle_close(lua_State *L)
{
    struct handle *h = luaL_checkudata(L, 1, HANDLE_METATABLE);
    undo_free(h);
    at_exit_remove(h->at_exit);
    h->at_exit = NULL;
    client_thread_close(h->thread);
    h->thread = NULL;
    client_close(h->client);
    h->client = NULL;
    return 0;
}

/* ---- Calls ---- */

enum method { METHOD_READ, METHOD_WRITE, METHOD_WAIT, METHOD_WAIT_READ, METHOD_LENGTHS, METHOD_END_SESSION };

/* Reads the arguments of a method, from index `first` on. */
static struct client_job job_check(lua_State *L, enum method method, int first, struct arguments *storage)
{
    struct client_job job = {.kind = CLIENT_JOB_END_SESSION};
    if (method == METHOD_END_SESSION)
        return job;
    if (method == METHOD_WAIT || method == METHOD_WAIT_READ)
        job.wait_ms = integer_check_ms(L, first++, WAIT_MS_MAX);
    job.args = arguments_check(L, first, storage);
    luaL_argcheck(L, job.args.argc > 0 || method == METHOD_LENGTHS, first, "a command expected");
    if (method == METHOD_LENGTHS)
        job.kind = CLIENT_JOB_LENGTHS;
    else
        job.kind = method == METHOD_WRITE || method == METHOD_WAIT ? CLIENT_JOB_WRITE : CLIENT_JOB_READ;
    return job;
}

static int call(lua_State *L, enum method method)
{
    struct arguments storage;
    struct client_result result;
    luaL_checkudata(L, 1, HANDLE_METATABLE);
    struct client_job job = job_check(L, method, 2, &storage);
    struct blocking_options options = {.watch = interrupt_watch(L)};
    struct handle *h = handle_check(L);
    job.timeout_ms = h->timeout_ms;
    options.thread = h->thread;
    options.until_ms = h->cleanup_until_ms;
    if (h->undo[UNDO_ARGS - 1] != NULL)
        options.undo = (struct client_request){UNDO_ARGS, (const char *const *)h->undo, h->undo_lens};
    blocking_run(h->client, &job, &options, &result);
    undo_free(h);
    return reply_push_result(L, &result);
}

/* handle:read(...) -> true, reply. The last argument can be an array of further arguments, in every call. */
static int handle_read(lua_State *L)
{
    return call(L, METHOD_READ);
}

/* handle:write(...) -> true, reply. */
static int handle_write(lua_State *L)
{
    return call(L, METHOD_WRITE);
}

/* handle:wait(ms, ...): a write whose reply may take ms longer than the timeout. */
static int handle_wait(lua_State *L)
{
    return call(L, METHOD_WAIT);
}

/* handle:wait_read(ms, ...): the same for a read. */
static int handle_wait_read(lua_State *L)
{
    return call(L, METHOD_WAIT_READ);
}

/* handle:lengths(key...) -> true, an array with the length of each value. */
static int handle_lengths(lua_State *L)
{
    return call(L, METHOD_LENGTHS);
}

/* handle:end_session() -> true. The next write opens a new session. */
static int handle_end_session(lua_State *L)
{
    return call(L, METHOD_END_SESSION);
}

/* handle:start(request, method, ...) -> true. Begins one of the calls above without blocking. The handle runs its
 * requests in order, and a blocking call runs after them. on_interrupt and set_cleanup apply only to blocking calls. */
static int handle_start(lua_State *L)
{
    static const char *const names[] = {
        [METHOD_READ] = "read",
        [METHOD_WRITE] = "write",
        [METHOD_WAIT] = "wait",
        [METHOD_WAIT_READ] = "wait_read",
        [METHOD_LENGTHS] = "lengths",
        [METHOD_END_SESSION] = "end_session",
        NULL,
    };
    struct arguments storage;
    luaL_checkudata(L, 1, HANDLE_METATABLE);
    struct client_job job = job_check(L, (enum method)luaL_checkoption(L, 3, NULL, names), 4, &storage);
    struct client_future *future = request_check_idle(L, 2);
    struct handle *h = handle_check(L);
    job.timeout_ms = h->timeout_ms;
    undo_free(h);
    if (h->thread == NULL && (h->thread = client_thread_open(h->client)) == NULL)
        return luaL_error(L, "not enough memory");
    at_exit_set_thread(h->at_exit, h->thread);
    int error = client_future_start(future, h->thread, &job);
    if (error != 0)
        return request_push_error(L, error);
    lua_pushboolean(L, true);
    return 1;
}

/* ---- Settings ---- */

/* handle:set_timeout(ms), for later calls. 0 means the default. */
static int handle_set_timeout(lua_State *L)
{
    unsigned ms = integer_check_ms(L, 2, UINT_MAX);
    handle_check(L)->timeout_ms = ms;
    return 0;
}

/* handle:set_cleanup(on): while on, all blocking calls share one short deadline, so an outage does not delay Ctrl-C. */
static int handle_set_cleanup(lua_State *L)
{
    struct handle *h = luaL_checkudata(L, 1, HANDLE_METATABLE);
    h->cleanup_until_ms = lua_toboolean(L, 2) ? channel_now_ms() + BLOCKING_CLEANUP_MS : 0;
    return 0;
}

/* handle:on_interrupt(a, b, c, d): the command to be sent should the next wait be interrupted. */
static int handle_on_interrupt(lua_State *L)
{
    struct handle *h = handle_check(L);
    size_t lens[UNDO_ARGS];
    const char *words[UNDO_ARGS];
    for (int i = 0; i < UNDO_ARGS; i++)
        words[i] = luaL_checklstring(L, i + 2, &lens[i]);
    undo_free(h);
    for (int i = 0; i < UNDO_ARGS; i++) {
        h->undo[i] = malloc(lens[i] + 1);
        h->undo_lens[i] = lens[i];
        if (h->undo[i] == NULL)
            return luaL_error(L, "not enough memory");
        memcpy(h->undo[i], words[i], lens[i] + 1);
    }
    return 0;
}

/* ---- Status ---- */

/* handle:session() -> the session's number, 0 when there is none (yet, or any more). */
static int handle_session(lua_State *L)
{
    integer_push(L, (int64_t)client_session(handle_check(L)->client));
    return 1;
}

/* handle:sessions_lost() -> how many sessions a write has found expired or closed. */
static int handle_sessions_lost(lua_State *L)
{
    integer_push(L, (int64_t)client_sessions_lost(handle_check(L)->client));
    return 1;
}

/* handle:replacements() -> how often the client has found its cluster replaced by another one. */
static int handle_replacements(lua_State *L)
{
    integer_push(L, (int64_t)client_replacements(handle_check(L)->client));
    return 1;
}

/* handle:failures() -> a count that grows with each failed attempt, failed renewal and lost session. */
static int handle_failures(lua_State *L)
{
    integer_push(L, (int64_t)client_failures(handle_check(L)->client));
    return 1;
}

/* handle:alive(session[, ms]) -> is that session this client's, and certain to live for more than ms (default: 0)?
 * A closed client has no session. */
static int handle_alive(lua_State *L)
{
    struct handle *h = luaL_checkudata(L, 1, HANDLE_METATABLE);
    uint64_t session = (uint64_t)integer_check(L, 2);
    int64_t ms = lua_isnoneornil(L, 3) ? 0 : integer_check(L, 3);
    bool alive = h->client != NULL && client_session_alive(h->client, session);
    lua_pushboolean(L, alive && (ms == 0 || client_session_left_ms(h->client, session) > ms));
    return 1;
}

/* handle:node() -> "host:port" of the last answer, "" before the first. */
static int handle_node(lua_State *L)
{
    lua_pushstring(L, client_node(handle_check(L)->client));
    return 1;
}

/* handle:nodes() -> array of "host:port", as configured. */
static int handle_nodes(lua_State *L)
{
    struct client *c = handle_check(L)->client;
    int n = client_node_count(c);
    lua_createtable(L, n, 0);
    for (int i = 0; i < n; i++) {
        lua_pushstring(L, client_node_name(c, i));
        lua_rawseti(L, -2, i + 1);
    }
    return 1;
}

/* ---- Opening ---- */

static const char *text_field(lua_State *L, const char *name)
{
    lua_getfield(L, 1, name);
    return luaL_optstring(L, -1, NULL); /* Stays on the stack for the caller's time. */
}

static unsigned ms_field(lua_State *L, const char *name)
{
    lua_getfield(L, 1, name);
    return lua_isnil(L, -1) ? 0 : integer_check_ms(L, lua_gettop(L), UINT_MAX);
}

struct client_options handle_check_options(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TTABLE);
    return (struct client_options){
        .nodes = text_field(L, "nodes"),
        .user = text_field(L, "user"),
        .password = text_field(L, "password"),
        .database = text_field(L, "database"),
        .ca = text_field(L, "ca"),
        .cert = text_field(L, "cert"),
        .key = text_field(L, "key"),
        .session_name = text_field(L, "session_name"),
        .session_ttl_ms = ms_field(L, "session_ttl_ms"),
        .timeout_ms = ms_field(L, "timeout_ms"),
    };
}

int handle_open(lua_State *L)
{
    bool is_extra = lua_toboolean(L, 2);
    struct client_options options = handle_check_options(L);
    options.is_extra = is_extra;
    struct handle *h = compat_new_userdata(L, sizeof *h);
    *h = (struct handle){.timeout_ms = options.timeout_ms};
    luaL_setmetatable(L, HANDLE_METATABLE); /* From here on, __gc frees whatever a failure leaves behind. */
    int rc = client_open(&options, &h->client);
    if (rc == 0 && (h->at_exit = at_exit_add(h->client)) != NULL)
        return 1;
    if (rc == 0 || rc == CLIENT_ENOMEM)
        return luaL_error(L, "not enough memory");
    reply_push_failure(L, client_message(h->client), "refused");
    client_close(h->client);
    h->client = NULL;
    return 3;
}

void handle_init(lua_State *L)
{
    static const luaL_Reg methods[] = {
        {"read", handle_read},
        {"write", handle_write},
        {"wait", handle_wait},
        {"wait_read", handle_wait_read},
        {"lengths", handle_lengths},
        {"end_session", handle_end_session},
        {"start", handle_start},
        {"set_timeout", handle_set_timeout},
        {"set_cleanup", handle_set_cleanup},
        {"on_interrupt", handle_on_interrupt},
        {"session", handle_session},
        {"sessions_lost", handle_sessions_lost},
        {"replacements", handle_replacements},
        {"failures", handle_failures},
        {"alive", handle_alive},
        {"node", handle_node},
        {"nodes", handle_nodes},
        {"close", handle_close},
        {NULL, NULL},
    };
    compat_new_class(L, HANDLE_METATABLE, methods, handle_close);
}
