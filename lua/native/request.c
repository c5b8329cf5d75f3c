/* request.c - a userdata that holds a client_future.
 * A request does not keep its handle alive. Either can be collected first: a collected request is cancelled, and a
 * collected handle fails its requests. */
#include "lua/native/request.h"
#include "lua/native/integer.h"
#include "lua/native/interrupt.h"
#include "lua/native/reply.h"
#include <errno.h>
#include <string.h>

#define REQUEST_METATABLE "holdfast.request"

static struct client_future *request_check(lua_State *L, int arg)
{
    return luaL_checkudata(L, arg, REQUEST_METATABLE);
}

struct client_future *request_check_idle(lua_State *L, int arg)
{
    struct client_future *f = request_check(L, arg);
    luaL_argcheck(L, !client_future_is_busy(f), arg, "the request is in use; finish or cancel it first");
    return f;
}

int request_push_error(lua_State *L, int error)
{
    if (error == ENOMEM)
        return luaL_error(L, "not enough memory");
    const char *format = "the request was not executed: cannot open a file descriptor: %s (see ulimit -n)";
    if (error == EAGAIN)
        format = "the request was not executed: cannot start a thread: %s (see ulimit -u)";
    else if (error == EBADF)
        format = "the request was not executed: its file descriptor is closed";
    return reply_push_failure(L, lua_pushfstring(L, format, strerror(error)), "unavailable");
}

int request_open(lua_State *L)
{
    bool is_polled = lua_toboolean(L, 1);
    struct client_future *f = compat_new_userdata(L, sizeof *f);
    *f = (struct client_future){.fd = -1};
    luaL_setmetatable(L, REQUEST_METATABLE);
    if (is_polled) {
        client_future_init_polled(f);
        return 1;
    }
    int error = client_future_init(f);
    return error == 0 ? 1 : request_push_error(L, error);
}

/* request:fd() -> a descriptor that is readable while the request is done and not finished. */
static int request_fd(lua_State *L)
{
    lua_pushinteger(L, client_future_fd(request_check(L, 1)));
    return 1;
}

/* request:is_done() -> would finish return without blocking? False for an idle request. */
static int request_is_done(lua_State *L)
{
    lua_pushboolean(L, client_future_wait(request_check(L, 1), 0));
    return 1;
}

/* request:wait(ms): blocks until the request is done, a signal arrives or ms have passed. */
static int request_wait(lua_State *L)
{
    client_future_wait(request_check(L, 1), (int)integer_check_ms(L, 2, INTERRUPT_CHECK_MS));
    return 0;
}

/* request:finish() -> the results of the method. Blocks until the request is done. Ctrl-C cancels the request. */
static int request_finish(lua_State *L)
{
    struct client_future *f = request_check(L, 1);
    struct interrupt watch = interrupt_watch(L);
    struct client_result result;
    luaL_argcheck(L, client_future_is_busy(f), 1, "the request has not been started");
    for (int ms = 0; !client_future_wait(f, ms); ms = INTERRUPT_CHECK_MS) {
        if (interrupt_is_pending(&watch)) {
            client_future_cancel(f);
            return reply_push_failure(L, "the outcome is unknown: the request was interrupted", "unknown");
        }
    }
    client_future_finish(f, &result);
    return reply_push_result(L, &result);
}

/* request:cancel(): makes the request idle at once. A write may still take effect. */
static int request_cancel(lua_State *L)
{
    client_future_cancel(request_check(L, 1));
    return 0;
}

static int request_close(lua_State *L)
{
    client_future_release(request_check(L, 1));
    return 0;
}

void request_init(lua_State *L)
{
    static const luaL_Reg methods[] = {
        {"fd", request_fd},         {"is_done", request_is_done}, {"wait", request_wait},
        {"finish", request_finish}, {"cancel", request_cancel},   {NULL, NULL},
    };
    compat_new_class(L, REQUEST_METATABLE, methods, request_close);
}
