/* nginx.c - adds a cleanup handler to the request with ngx_http_cleanup_add(), which nginx exports for its modules.
 * The request and the watch can end in either order. Whichever ends first clears the other's pointer to it. */
#include "lua/native/nginx.h"
#include "lua/native/bell_object.h"
#include "lua/native/integer.h"
#include <dlfcn.h>

#define WATCH_METATABLE "holdfast.nginx_watch"

/* The first fields of ngx_http_cleanup_t. */
struct cleanup {
    void (*handler)(void *data);
    void *data;
};

/* In the request's memory pool. */
struct ending {
    struct watch *watch;
    struct bell *bell;
    uint32_t id;
};

struct watch {
    struct ending *ending; /* NULL once the request has ended. */
};

static struct cleanup *(*_Atomic add_cleanup)(void *request, size_t data_bytes);

static void on_request_end(void *data)
{
    struct ending *ending = data;
    if (ending->watch != NULL) {
        ending->watch->ending = NULL;
        bell_ring(ending->bell, ending->id);
    }
    bell_close(ending->bell);
}

int nginx_watch(lua_State *L)
{
    void *request = (void *)(uintptr_t)integer_check(L, 1); /* NOLINT(performance-no-int-to-ptr) */
    uint32_t id = bell_object_check_id(L, 3);
    struct watch *watch = compat_new_userdata(L, sizeof *watch);
    watch->ending = NULL;
    luaL_setmetatable(L, WATCH_METATABLE);
    struct bell *bell = bell_object_check(L, 2);
    if (add_cleanup == NULL)
        add_cleanup = dlsym(RTLD_DEFAULT, "ngx_http_cleanup_add");
    if (add_cleanup == NULL)
        return luaL_error(L, "this program does not export ngx_http_cleanup_add; set the option event_loop to false");
    struct cleanup *cleanup = add_cleanup(request, sizeof(struct ending));
    if (cleanup == NULL)
        return luaL_error(L, "not enough memory");
    cleanup->handler = on_request_end;
    watch->ending = cleanup->data;
    *watch->ending = (struct ending){watch, bell_share(bell), id};
    return 1;
}

/* LuaJIT has this function, although Lua 5.1's headers do not. */
int nginx_is_yieldable(lua_State *L)
{
    static _Atomic lua_CFunction is_yieldable;
    if (is_yieldable == NULL)
        is_yieldable = dlsym(RTLD_DEFAULT, "lua_isyieldable");
    lua_pushboolean(L, is_yieldable != NULL && is_yieldable(L));
    return 1;
}

static int watch_has_ended(lua_State *L)
{
    const struct watch *watch = luaL_checkudata(L, 1, WATCH_METATABLE);
    lua_pushboolean(L, watch->ending == NULL);
    return 1;
}

static int watch_close(lua_State *L)
{
    struct watch *watch = luaL_checkudata(L, 1, WATCH_METATABLE);
    if (watch->ending != NULL)
        watch->ending->watch = NULL;
    watch->ending = NULL;
    return 0;
}

void nginx_init(lua_State *L)
{
    static const luaL_Reg methods[] = {{"has_ended", watch_has_ended}, {NULL, NULL}};
    compat_new_class(L, WATCH_METATABLE, methods, watch_close);
}
