/* interrupt.h - detects Ctrl-C while a C function blocks.
 * The signal handler of the standalone interpreters sets a hook on the main coroutine. The hook raises an error at the
 * next instruction, so a blocked function only has to return. */
#pragma once
#include "lua/native/compat.h"
#include <stdbool.h>

#define INTERRUPT_CHECK_MS                                                                                             \
    250 /* A signal can arrive just before a blocking system call, so check at least this often. */

struct interrupt {
    lua_State *main;
    lua_Hook hook; /* The hook that was set when the watch began. */
};

/* Begins to watch. Lua 5.1 cannot find its main coroutine, so Ctrl-C is detected in another coroutine only after this
 * function has run once on the main one. LuaJIT has one hook for all coroutines. */
struct interrupt interrupt_watch(lua_State *L);
bool interrupt_is_pending(const struct interrupt *watch);
