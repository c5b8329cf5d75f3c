/* request.c - a userdata that is a reusable slot for one task of a client_queue.
 * A request does not keep its handle alive. Either can be collected first: a collected request is cancelled, and a
 * collected handle fails its requests. In a forked child, a task of the parent is done with CLIENT_EUNKNOWN. */
#include "lua/native/request.h"
#include "lua/native/bell_object.h"
#include "lua/native/integer.h"
#include "lua/native/interrupt.h"
#include "lua/native/reply.h"
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#define REQUEST_METATABLE "holdfast.request"
#define POLL_MS 1 /* Between two checks of a request without a descriptor of its own. */

struct request {
    enum { REQUEST_IDLE, REQUEST_STARTED, REQUEST_FORKED } state;
    struct client_task *task; /* While started. */
    pid_t pid;                /* The process that has started the task. */
    struct bell *bell;        /* NULL: none. */
    bool owns_bell;
    uint32_t id;
};

static void ring(struct request *r)
{
    if (r->bell != NULL)
        bell_ring(r->bell, r->id);
}

static struct request *request_check(lua_State *L, int arg)
{
    struct request *r = luaL_checkudata(L, arg, REQUEST_METATABLE);
    if (r->state == REQUEST_STARTED && r->pid != getpid()) {
        r->state = REQUEST_FORKED;
        if (r->owns_bell && bell_fd(r->bell) >= 0)
            ring(r);
    }
    return r;
}

static bool is_done(const struct request *r)
{
    return r->state == REQUEST_FORKED || (r->state == REQUEST_STARTED && client_task_is_done(r->task));
}

static void silence(struct request *r)
{
    if (r->owns_bell)
        bell_take(r->bell, &(size_t){0});
}

static void cancel(struct request *r)
{
    if (r->state == REQUEST_STARTED)
        client_task_cancel(r->task);
    r->state = REQUEST_IDLE;
    silence(r);
}

struct request *request_check_idle(lua_State *L, int arg)
{
    struct request *r = request_check(L, arg);
    luaL_argcheck(L, r->state == REQUEST_IDLE, arg, "the request is in use; finish or cancel it first");
    return r;
}

bool request_start(struct request *r, struct client_queue *queue, const struct client_job *job)
{
    r->pid = getpid();
    r->task = client_queue_submit(queue, job, r->bell, r->id);
    r->state = r->task != NULL ? REQUEST_STARTED : REQUEST_IDLE;
    return r->task != NULL;
}

int request_push_error(lua_State *L, int error)
{
    if (error == ENOMEM)
        return luaL_error(L, "not enough memory");
    const char *format = "the request was not executed: cannot open a file descriptor: %s (see ulimit -n)";
    if (error == EAGAIN)
        format = "the request was not executed: cannot start a thread: %s "
                 "(see ulimit -u, or insecure-fork-wanted in HAProxy)";
    return reply_push_failure(L, lua_pushfstring(L, format, strerror(error)), "unavailable");
}

int request_open(lua_State *L)
{
    bool owns_bell = lua_isnoneornil(L, 1), shares_bell = lua_toboolean(L, 1);
    uint32_t id = shares_bell ? bell_object_check_id(L, 2) : 0;
    struct request *r = compat_new_userdata(L, sizeof *r);
    *r = (struct request){.id = id};
    luaL_setmetatable(L, REQUEST_METATABLE);
    if (shares_bell)
        r->bell = bell_share(bell_object_check(L, 1));
    int error = owns_bell ? bell_open(&r->bell) : 0;
    r->owns_bell = owns_bell && error == 0;
    return error == 0 ? 1 : request_push_error(L, error);
}

/* request:fd() -> the request's own descriptor, or -1. It is readable from a ring until finish or cancel. */
static int request_fd(lua_State *L)
{
    struct request *r = request_check(L, 1);
    lua_pushinteger(L, r->owns_bell ? bell_fd(r->bell) : -1);
    return 1;
}

/* request:ring(): rings the bell without a task, to wake a coroutine that waits for the request. */
static int request_ring(lua_State *L)
{
    ring(request_check(L, 1));
    return 0;
}

/* request:is_done() -> would finish return without blocking? False for an idle request. */
static int request_is_done(lua_State *L)
{
    lua_pushboolean(L, is_done(request_check(L, 1)));
    return 1;
}

static void block(struct request *r, int ms)
{
    int fd = r->owns_bell ? bell_fd(r->bell) : -1;
    if (!is_done(r))
        poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, fd >= 0 ? ms : POLL_MS);
}

/* request:wait(ms): blocks until the request is done, a signal arrives or ms have passed. May return early. */
static int request_wait(lua_State *L)
{
    int ms = (int)integer_check_ms(L, 2, INTERRUPT_CHECK_MS);
    block(request_check(L, 1), ms);
    return 0;
}

/* request:finish() -> the results of the method. Blocks until the request is done. Ctrl-C cancels the request. */
static int request_finish(lua_State *L)
{
    struct request *r = request_check(L, 1);
    struct interrupt watch = interrupt_watch(L);
    struct client_result result;
    luaL_argcheck(L, r->state != REQUEST_IDLE, 1, "the request has not been started");
    while (!is_done(r)) {
        bool has_raised = interrupt_run(&watch);
        r = request_check(L, 1);
        if (has_raised || r->state == REQUEST_IDLE) {
            cancel(r);
            return reply_push_failure(L, "the outcome is unknown: the request was interrupted", "unknown");
        }
        block(r, INTERRUPT_CHECK_MS);
    }
    if (r->state == REQUEST_STARTED)
        client_task_finish(r->task, &result);
    else
        client_result_fail(&result, CLIENT_EUNKNOWN,
                           "the outcome is unknown: the request belongs to the parent process");
    r->state = REQUEST_IDLE;
    silence(r);
    return reply_push_result(L, &result);
}

/* request:cancel(): makes the request idle at once. A write may still take effect. */
static int request_cancel(lua_State *L)
{
    cancel(request_check(L, 1));
    return 0;
}

static int request_close(lua_State *L)
{
    struct request *r = request_check(L, 1);
    cancel(r);
    bell_close(r->bell);
    r->bell = NULL;
    r->owns_bell = false;
    return 0;
}

void request_init(lua_State *L)
{
    static const luaL_Reg methods[] = {
        {"fd", request_fd},     {"ring", request_ring},     {"is_done", request_is_done},
        {"wait", request_wait}, {"finish", request_finish}, {"cancel", request_cancel},
        {NULL, NULL},
    };
    compat_new_class(L, REQUEST_METATABLE, methods, request_close);
}
