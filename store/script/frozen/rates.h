/* Frozen: log entries of feature levels 1 to 3 replay through this file. Never change what it does (frozen.h). */

/* rates.h - what the library of scripts adds to the work meter, on top of the cost that script_charge() counts.
 *
 * The cost limit applies at every feature level, so a change of cost needs a level. The work meter limits writes only
 * from level 3 on, so these charges leave older log entries as they were.
 * The unit is about 5 ns (store/base/work.h).
 * A charge must never depend on the layout of a table. */
#pragma once
#include "store/script/limits.h"

#define RATE_OBJECT 17      /* A new table, function or userdata, and collecting it. */
#define RATE_CALL 6         /* A cheap library function. */
#define RATE_STRING_CALL 20 /* A library function that creates a string. */
#define RATE_LENGTH 15
#define RATE_ITERATION 10 /* A step of pairs. */
#define RATE_CONCAT 24
#define RATE_INTEGER_TEXT 22 /* An integer is written without printf. */
#define RATE_PRINTF 26
#define RATE_NUMERAL 32  /* A string is read as a number. */
#define RATE_VALUE 2     /* One of many arguments or results. */
#define RATE_MOVE 3      /* An element is shifted in a table. */
#define RATE_MATCH_TRY 2 /* A pattern is tried at one position. */
#define RATE_CAPTURE 8
#define RATE_JSON_VALUE 12
#define RATE_PACKED_VALUE 8 /* Of cmsgpack or struct. */
#define RATE_COMPILE 300
#define RATE_COMMAND 50
#define RATE_ERROR 100 /* The error message of a command is formatted. */

/* Adds to the work meter only. Raises at the work limit. Functions that all levels share call this too. From level 4
 * on, their rates serve only as estimates of progress. */
static inline void rates_charge(lua_State *L, uint64_t units)
{
    struct work *work = &script_of(L)->cx->work;
    if (!script_is_frozen(L)) {
        limits_progress(L, units);
        return;
    }
    work_add(work, units);
    if (work_is_over_limit(work))
        script_stop(L, SCRIPT_STOP_WORK);
}

/* printf has written this number as `len` bytes. */
void rates_charge_float(lua_State *L, double d, size_t len);
/* The value at `at` is about to be read as a number. Only strings are charged. */
void rates_charge_numeral(lua_State *L, int at);
/* For the count hook. One instruction can pass on any number of values, as in f(...). The instruction that the hook has
 * met is taken as a sample of the last `step`. */
void rates_charge_passed_values(lua_State *L, uint64_t step);

/* The keys that a walk through a table has met. Zero-initialize. */
struct rates_walk {
    uint64_t keys, strings, bytes;
};
/* Counts the key on top of the stack, and reports progress. */
void rates_note_key(lua_State *L, struct rates_walk *walk);
/* The walk through the table at `at` has ended. `compares`: each key was also compared with another. */
void rates_charge_walk(lua_State *L, int at, const struct rates_walk *walk, bool compares);
/* The values that `walk` counts are about to be sorted. `are_keys`: they come in the order of their hashes. */
void rates_charge_sort(lua_State *L, const struct rates_walk *walk, bool are_keys);

/* Wraps those of Lua's own functions whose time depends on their arguments. The globals are on top of the stack. */
void rates_open(lua_State *L);
