/* interrupt.h - runs the program's signal handlers while a C function blocks.
 * A signal handler in C cannot run Lua, so it sets a hook on the main coroutine. The hook of a library such as luaposix
 * calls the program's Lua handler, and the blocked function then continues. The hook for Ctrl-C in the standalone
 * interpreters raises an error, and the blocked function must then return. */
#pragma once
#include "lua/native/compat.h"

/* A signal can arrive just before a blocking system call, so check at least this often. */
#define INTERRUPT_CHECK_MS 250

struct interrupt {
    lua_State *running, *main;
    lua_Hook hook; /* The hook that was set when the watch began. */
};

/* Once per Lua state. */
void interrupt_init(lua_State *L);
/* Begins to watch. Lua 5.1 cannot find its main coroutine, so signals are detected in another coroutine only after this
 * function has run once on the main one. LuaJIT has one hook for all coroutines. */
struct interrupt interrupt_watch(lua_State *L);
/* Is a signal waiting for its hook to run? */
bool interrupt_is_pending(const struct interrupt *watch);
/* Runs that hook, which may run any Lua code. Returns true if the hook has raised an error. The main coroutine then
 * raises that error at its next instruction. */
bool interrupt_run(const struct interrupt *watch);
/* core.is_interrupted() -> does the main coroutine have such an error to raise? Runs a pending hook first. */
int interrupt_check(lua_State *L);
