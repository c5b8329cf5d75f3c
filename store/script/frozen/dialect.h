/* Frozen: log entries of feature levels 1 to 3 replay through this file. Never change what it does (frozen.h). */

/* dialect.h - Lua 5.1 as scripts for Redis are written in it, turned into source that Lua 5.4 reads the same way.
 * Knows the words of both, no Lua state. */
#pragma once
#include "store/base/buf.h"
#include <stddef.h>
#include <stdint.h>

/* What a script's `..` becomes: "a <<DIALECT_OPERATORS<< b"; and `^`: "a ^DIALECT_OPERATORS^ b". The environment has a
 * value of that name which knows how 5.1 writes numbers, and powers that are the same on every processor. */
#define DIALECT_OPERATORS "__operators"
/* And `#a` becomes "DIALECT_LENGTH^a": a power binds as tightly as a length on its right, and on its left whatever
 * stands before it waits. */
#define DIALECT_LENGTH "__length"
#define DIALECT_ERROR_MAX 160

/* A translation. Zero-initialize it, and release `lua`. */
struct dialect_text {
    struct buf lua;
    bool
        charges_strings; /* Set by the caller: comparisons and indexes go through DIALECT_OPERATORS (long_strings.h). */
    uint64_t jumps;      /* Words such as "or" and "break", for which the compiler keeps lists. */
};

/* Append the translation. Lines stay where they are. false: `error` says "LINE: what", as the compiler would; or the
 * text has failed. What neither version accepts is left to the compiler. */
bool dialect_translate(const char *source, size_t len, struct dialect_text *ret, char error[DIALECT_ERROR_MAX]);
