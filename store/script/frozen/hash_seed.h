/* Frozen: log entries of feature levels 1 to 3 replay through this file. Never change what it does (frozen.h). */

/* hash_seed.h - gives a Lua state the same string hashes on every node.
 *
 * The hashes decide when a table grows, and so how much a script allocates. Allocations count toward the limits of a
 * script, so nodes with different hashes could stop it at different points. Lua 5.4 derives its seed from addresses and
 * the clock, and has no function to set it. */
#pragma once
#include <lua.h>

/* Sets the seed of a state that lua_newstate() is creating. Call it from the allocator's second call, before Lua has
 * hashed a string. block and size are those of the first call. False: this Lua lays its state out in an unknown way,
 * and nothing was changed. */
bool hash_seed_set(void *block, size_t size, lua_Alloc allocate, void *ctx, unsigned seed);
