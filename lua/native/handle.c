/* handle.c - the methods of a handle.
 * A failure returns false, message, code. Only an invalid argument or a failed allocation raises an error.
 * Any allocation by Lua can run a finalizer that closes the handle, so a call reads its arguments before it checks the
 * handle. A signal handler can run inside a blocking call, and may use or close the same handle. */
#include "lua/native/handle.h"
#include "lua/native/arguments.h"
#include "lua/native/blocking.h"
#include "lua/native/integer.h"
#include "lua/native/reply.h"
#include "lua/native/request.h"
#include "node/client/at_exit.h"
#include "node/client/channel.h"
#include "node/client/hold_watches.h"
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define HANDLE_METATABLE "holdfast.client"
#define WAIT_MS_MAX (24 * 3600 * 1000)
#define UNDO_ARGS 4

/* See handle:on_interrupt. */
struct undo {
    char *words[UNDO_ARGS]; /* NULL: none. */
    size_t lens[UNDO_ARGS];
};

struct handle {
    struct client *client; /* NULL once it is closed and no call is in progress. */
    struct client_queue *queue;
    struct hold_watches watches;
    struct at_exit *at_exit; /* os.exit() runs no finalizers unless it is asked to close the state. */
    bool is_closed;
    unsigned n_calls; /* Blocking calls in progress. */
    unsigned timeout_ms;
    struct undo undo;
    int64_t cleanup_until_ms; /* Blocking calls end at this time. 0: no limit. */
};

static struct handle *handle_check(lua_State *L)
{
    struct handle *h = luaL_checkudata(L, 1, HANDLE_METATABLE);
    if (h->is_closed)
        luaL_error(L, "the client is closed");
    at_exit_claim(h->at_exit);
    return h;
}

static void undo_free(struct undo *undo)
{
    for (size_t i = 0; i < UNDO_ARGS; i++) {
        free(undo->words[i]);
        undo->words[i] = NULL;
    }
}

/* The client for a call. A nested call needs another connection, and closes it afterwards. NULL: out of memory. */
static struct client *client_for_call(struct handle *h)
{
    if (h->n_calls == 0)
        return client_prepare(h->client) ? h->client : NULL;
    struct client *c = client_open_like(h->client);
    if (c != NULL) {
        client_check_process(h->client);
        client_act_for(c, h->client);
    }
    return c;
}

/* A call in progress keeps the handle's memory, but the session ends at once. */
static void release(struct handle *h)
{
    h->is_closed = true;
    undo_free(&h->undo);
    if (h->n_calls > 0) {
        struct client *c = client_for_call(h);
        if (c != NULL && client_queue_count(h->queue) == 0)
            client_end_session(c);
        client_close(c);
        return;
    }
    at_exit_remove(h->at_exit);
    hold_watches_release(&h->watches);
    client_queue_close(h->queue);
    client_close(h->client);
    *h = (struct handle){.is_closed = true};
}

/* Also __gc and __close; closing twice is fine. */
static int handle_close(lua_State *L)
{
    release(luaL_checkudata(L, 1, HANDLE_METATABLE));
    return 0;
}

/* ---- Calls ---- */

enum method {
    METHOD_READ,
    METHOD_WRITE,
    METHOD_WAIT,
    METHOD_WAIT_READ,
    METHOD_LENGTHS,
    METHOD_END_SESSION,
    METHOD_WATCH_LOCK,
};

/* Reads the arguments of a method, from index `first` on. */
static struct client_job job_check(lua_State *L, enum method method, int first, struct arguments *storage)
{
    static const enum client_job_kind kinds[] = {
        [METHOD_READ] = CLIENT_JOB_READ,
        [METHOD_WRITE] = CLIENT_JOB_WRITE,
        [METHOD_WAIT] = CLIENT_JOB_WRITE,
        [METHOD_WAIT_READ] = CLIENT_JOB_READ,
        [METHOD_LENGTHS] = CLIENT_JOB_LENGTHS,
        [METHOD_END_SESSION] = CLIENT_JOB_END_SESSION,
        [METHOD_WATCH_LOCK] = CLIENT_JOB_WATCH_LOCK,
    };
    struct client_job job = {.kind = kinds[method]};
    if (method == METHOD_END_SESSION)
        return job;
    if (method == METHOD_WAIT || method == METHOD_WAIT_READ || method == METHOD_WATCH_LOCK)
        job.wait_ms = integer_check_ms(L, first++, WAIT_MS_MAX);
    job.args = arguments_check(L, first, storage);
    luaL_argcheck(L, job.args.argc == 2 || method != METHOD_WATCH_LOCK, first, "a lock's name and a token expected");
    luaL_argcheck(L, job.args.argc > 0 || method == METHOD_LENGTHS, first, "a command expected");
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
    struct client *c = client_for_call(h);
    if (c == NULL)
        return luaL_error(L, "not enough memory");
    struct undo undo = h->undo;
    h->undo = (struct undo){0};
    job.timeout_ms = h->timeout_ms;
    options.queue = h->queue;
    options.is_closed = &h->is_closed;
    options.until_ms = h->cleanup_until_ms;
    if (undo.words[UNDO_ARGS - 1] != NULL)
        options.undo = (struct client_request){UNDO_ARGS, (const char *const *)undo.words, undo.lens};
    h->n_calls++;
    blocking_run(c, &job, &options, &result);
    h->n_calls--;
    undo_free(&undo);
    if (c != h->client)
        client_close(c);
    if (h->is_closed)
        release(h);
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
 * requests in order, and a blocking call runs after them. on_interrupt and set_cleanup apply only to blocking calls.
 * The method "watch_lock" takes ms, name and token, and is outside that order. Its reply is the message of LOCK WATCH,
 * or nil if none has arrived within ms and the timeout. */
static int handle_start(lua_State *L)
{
    static const char *const names[] = {
        [METHOD_READ] = "read",
        [METHOD_WRITE] = "write",
        [METHOD_WAIT] = "wait",
        [METHOD_WAIT_READ] = "wait_read",
        [METHOD_LENGTHS] = "lengths",
        [METHOD_END_SESSION] = "end_session",
        [METHOD_WATCH_LOCK] = "watch_lock",
        NULL,
    };
    struct arguments storage;
    luaL_checkudata(L, 1, HANDLE_METATABLE);
    struct client_job job = job_check(L, (enum method)luaL_checkoption(L, 3, NULL, names), 4, &storage);
    struct request *request = request_check_idle(L, 2);
    struct handle *h = handle_check(L);
    if (h->n_calls > 0)
        return reply_push_failure(L, "the request was not executed: a signal handler has interrupted another call",
                                  "unavailable");
    job.timeout_ms = h->timeout_ms;
    undo_free(&h->undo);
    if (!request_start(request, h->queue, &job))
        return luaL_error(L, "not enough memory");
    lua_pushboolean(L, true);
    return 1;
}

/* handle:send_later(...): see client_send_later(). */
static int handle_send_later(lua_State *L)
{
    struct arguments storage;
    struct client_request request = arguments_check(L, 2, &storage);
    client_send_later(handle_check(L)->client, &request);
    return 0;
}

/* handle:pending() -> how many started requests are not done. */
static int handle_pending(lua_State *L)
{
    integer_push(L, (int64_t)client_queue_count(handle_check(L)->queue));
    return 1;
}

/* handle:busy_ms() -> for how long the requests in progress have run. */
static int handle_busy_ms(lua_State *L)
{
    integer_push(L, client_queue_busy_ms(handle_check(L)->queue));
    return 1;
}

/* ---- Holds: see hold_watches.h ---- */

/* handle:watch_hold(name, token) */
static int handle_watch_hold(lua_State *L)
{
    size_t len;
    const char *name = luaL_checklstring(L, 2, &len);
    uint64_t token = (uint64_t)integer_check(L, 3);
    struct handle *h = handle_check(L);
    hold_watches_add(&h->watches, h->queue, bytes_at(name, len), token);
    return 0;
}

/* handle:unwatch_hold(token) */
static int handle_unwatch_hold(lua_State *L)
{
    uint64_t token = (uint64_t)integer_check(L, 2);
    hold_watches_remove(&handle_check(L)->watches, token);
    return 0;
}

/* handle:ended_holds() -> an array of some of the tokens whose holds have ended, each of them once; false if there is none. */
static int handle_ended_holds(lua_State *L)
{
    uint64_t tokens[HOLD_WATCHES_ENDED_MAX];
    size_t n = hold_watches_take_ended(&handle_check(L)->watches, tokens);
    if (n == 0) {
        lua_pushboolean(L, false);
        return 1;
    }
    lua_createtable(L, (int)n, 0);
    for (size_t i = 0; i < n; i++) {
        integer_push(L, (int64_t)tokens[i]);
        lua_rawseti(L, -2, (int)i + 1);
    }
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
    h->cleanup_until_ms = lua_toboolean(L, 2) ? channel_now_ms() + client_cleanup_ms(h->client) : 0;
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
    undo_free(&h->undo);
    for (int i = 0; i < UNDO_ARGS; i++) {
        h->undo.words[i] = malloc(lens[i] + 1);
        h->undo.lens[i] = lens[i];
        if (h->undo.words[i] == NULL)
            return luaL_error(L, "not enough memory");
        memcpy(h->undo.words[i], words[i], lens[i] + 1);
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
    struct handle *h = handle_check(L);
    integer_push(L, (int64_t)(client_replacements(h->client) + client_queue_replacements(h->queue)));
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
    bool alive = !h->is_closed && client_session_alive(h->client, session);
    lua_pushboolean(L, alive && (ms == 0 || client_session_left_ms(h->client, session) > ms));
    return 1;
}

/* handle:nodes() -> array of "host:port", as configured. */
static int handle_nodes(lua_State *L)
{
    struct client *c = handle_check(L)->client;
    if (!client_prepare(c))
        return luaL_error(L, "not enough memory");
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

/* The environment and the files may have changed since the sibling was opened. nginx clears the environment of its
 * workers, for example. */
static int open_sibling(const struct handle *sibling, struct client **ret)
{
    *ret = client_open_sibling(sibling->client);
    return *ret != NULL ? 0 : CLIENT_ENOMEM;
}

int handle_open(lua_State *L)
{
    struct handle *sibling = lua_isuserdata(L, 2) ? luaL_checkudata(L, 2, HANDLE_METATABLE) : NULL;
    bool is_extra = lua_toboolean(L, 2);
    struct client_options options = handle_check_options(L);
    options.is_extra = is_extra;
    struct handle *h = compat_new_userdata(L, sizeof *h);
    *h = (struct handle){.timeout_ms = options.timeout_ms};
    luaL_setmetatable(L, HANDLE_METATABLE); /* From here on, __gc frees whatever a failure leaves behind. */
    luaL_argcheck(L, sibling == NULL || !sibling->is_closed, 2, "the client is closed");
    int rc = sibling != NULL ? open_sibling(sibling, &h->client) : client_open(&options, &h->client);
    if (rc == 0 && (h->queue = client_queue_open(h->client, sibling != NULL ? sibling->queue : NULL)) != NULL &&
        (h->at_exit = at_exit_add(h->client, h->queue)) != NULL)
        return 1;
    if (rc == 0 || rc == CLIENT_ENOMEM)
        return luaL_error(L, "not enough memory");
    reply_push_failure(L, client_message(h->client), "refused");
    release(h);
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
        {"send_later", handle_send_later},
        {"pending", handle_pending},
        {"busy_ms", handle_busy_ms},
        {"watch_hold", handle_watch_hold},
        {"unwatch_hold", handle_unwatch_hold},
        {"ended_holds", handle_ended_holds},
        {"set_timeout", handle_set_timeout},
        {"set_cleanup", handle_set_cleanup},
        {"on_interrupt", handle_on_interrupt},
        {"session", handle_session},
        {"sessions_lost", handle_sessions_lost},
        {"replacements", handle_replacements},
        {"failures", handle_failures},
        {"alive", handle_alive},
        {"nodes", handle_nodes},
        {"close", handle_close},
        {NULL, NULL},
    };
    compat_new_class(L, HANDLE_METATABLE, methods, handle_close);
}
