/* request.h - the request that core.request returns: a call that an event loop can wait for. handle:start begins it. */
#pragma once
#include "lua/native/compat.h"
#include "node/client/client_queue.h"

struct request;

/* Once per Lua state. */
void request_init(lua_State *L);
/* core.request([bell, id]) -> request; or false, message, code. The request rings that bell with `id` when it is done.
 * Without a bell, it has a descriptor of its own. If `bell` is false, the caller must ask whether it is done. */
int request_open(lua_State *L);
/* Raises an error unless the argument is a request that can be started. */
struct request *request_check_idle(lua_State *L, int arg);
/* False: out of memory. */
bool request_start(struct request *r, struct client_queue *queue, const struct client_job *job);
/* Pushes the failure for an errno value that explains a missing descriptor, thread or memory. Returns the number of
 * results. */
int request_push_error(lua_State *L, int error);
