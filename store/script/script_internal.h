/* script_internal.h - what the parts of store/script share. script.c runs a script, state.c makes its Lua state, and
 * call.c runs its commands. library/ has the functions of Lua 5.1 and of Redis's libraries. frozen/ has what only log
 * entries below feature level 4 need. */
#pragma once
#include "store/context/budget.h"
#include "store/context/savepoint.h"
#include "store/script/heap.h"
#include "store/script/script.h"
#include "store/script/script_context.h"
#include "store/script/watchdog.h"
#include <lauxlib.h>
#include <lua.h>

enum script_stop {
    SCRIPT_RUNS = 0,
    SCRIPT_STOP_COST,      /* COST_MAX */
    SCRIPT_STOP_WORK,      /* The limit of the work meter. */
    SCRIPT_STOP_RERUN,     /* It is to be run again with STRINGS_CHARGED. */
    SCRIPT_STOP_MEMORY,    /* SCRIPT_MEMORY_BYTES_MAX */
    SCRIPT_STOP_UNDO,      /* SCRIPT_UNDO_BYTES_MAX */
    SCRIPT_STOP_FOOTPRINT, /* footprint.h */
    SCRIPT_STOP_REPLY,     /* SCRIPT_REPLY_BYTES_MAX or SCRIPT_NESTING_MAX */
    SCRIPT_STOP_TIME,      /* SCRIPT_STOP_WORK, after time has raised the meter. */
    SCRIPT_STOP_EFFECTS,   /* effects_room() */
    SCRIPT_STOP_SPACE,     /* CMD_NO_SPACE */
    SCRIPT_STOP_QUOTA,     /* effects.quota_room */
    SCRIPT_STOP_BUDGET,    /* budget.h */
    SCRIPT_STOP_TRIAL,     /* TRIAL_WRITES */
    SCRIPT_STOP_SYSTEM,    /* This node has no memory. */
};

#define SCRIPT_BYTES_AN_INSTRUCTION 32 /* So much memory that is allocated or collected counts as one. */
#define SCRIPT_HOOK_INSTRUCTIONS 1000  /* Instructions are counted in steps of so many. */
/* The source of the Lua functions in library/metatables.c. An error is reported at the line of their caller. */
#define SCRIPT_PROXY_CHUNK_NAME "=metamethod"

/* See long_strings.h. */
enum script_strings { STRINGS_FREE, STRINGS_WATCHED, STRINGS_CHARGED };

struct script_run {
    struct op_context *cx;
    lua_State *L;
    struct heap heap;
    char sha[41];
    bool read_only;
    int resp;         /* redis.setresp() */
    int64_t wall_ms;  /* For absolute times in commands. */
    uint64_t time_us; /* The latest reply to TIME, or 0. */
    uint64_t chance;
    struct watchdog watchdog;
    uint64_t refund, unreported; /* See limits.h. */
    uint64_t cost;
    uint64_t work_before; /* The work meter when the script began. */
    uint64_t jump_work;   /* The quadratic part of the charge for the last compilation. */
    size_t longest_string;
    size_t bytes;
    bool collects; /* Garbage is to be collected before memory counts as short. */
    enum feature_level level;
    size_t short_of;  /* What was asked for last, when there was no room; Lua collects then, and asks again. */
    bool lacks_space; /* CMD_NO_SPACE */
    enum script_stop stop;
    struct budget budget;
    const struct outcome_buf *reply; /* The buffer that gets the script's reply. */
    struct savepoint savepoint;
    struct buf encoded;
    struct command command;
    struct outcome_buf out; /* Of one command. */
    struct buf scratch;     /* See scratch.h. */
    struct buf translation; /* While it is being compiled. */

    /* Only frozen/ uses the rest. */
    uint64_t resize_chance; /* For sparse_tables.h, apart from what math.random returns. */
    uint64_t allocations, instructions;
    void *first_block; /* Lua's own state. */
    unsigned hash_seed;
    enum script_strings strings;
    lua_Integer concats; /* Left sides of ".." that wait for their right ones. */
    double exponent;     /* Of the "^" whose base comes next. */
};

static inline struct script_run *script_of(lua_State *L)
{
    return *(struct script_run **)lua_getextraspace(L);
}

/* Whether the script runs below feature level 4, where all that it can observe is replicated (frozen/frozen.h). */
static inline bool script_is_frozen(lua_State *L)
{
    return script_of(L)->level < LEVEL_FOURTH;
}

/* Count work; raises when there was too much. */
void script_charge(lua_State *L, uint64_t cost);
/* End the script: raises what no pcall catches. */
int script_stop(lua_State *L, enum script_stop why);
/* A number as 5.1 writes it. Charges for it, and returns the length. */
#define SCRIPT_NUMBER_MAX 32
size_t script_number(lua_State *L, char text[SCRIPT_NUMBER_MAX], double d);
/* Likewise with this many significant digits. */
size_t script_number_digits(lua_State *L, char text[SCRIPT_NUMBER_MAX], double d, int digits);
/* The next random number of the generator with this state. */
uint64_t script_chance(uint64_t *state);
/* 40 hex digits and a zero. False: no memory. */
bool script_sha1(const void *bytes, size_t len, char hex[41]);

/* In a dry run: why the script must stop if it logs so many more bytes, or SCRIPT_RUNS. */
enum script_stop script_check_effects(const struct script_run *run, size_t more_bytes);

/* Does the budget allow the script's copies to grow by so many bytes? */
bool script_has_budget(struct script_run *run, size_t more);
/* Stops the script unless it does, if need be after a collection of its garbage. */
void script_require_budget(lua_State *L, size_t more);
/* Why the budget has refused the last request, or else `other`. */
enum script_stop script_budget_stop(const struct script_run *run, enum script_stop other);

/* call.c: redis.call, redis.pcall and redis.acl_check_cmd. */
int script_call(lua_State *L);
int script_pcall(lua_State *L);
int script_acl_check_cmd(lua_State *L);
void script_push_text(lua_State *L, const char *text);
/* Pushes {err = text}, and returns 1. */
int script_push_error(lua_State *L, const char *text);

/* Each fills the table on top of the stack, or pushes one. */
void script_lib_open(lua_State *L);     /* The globals of Lua 5.1, into the table on top. */
void script_call_open(lua_State *L);    /* Pushes `redis`. */
void script_json_open(lua_State *L);    /* Pushes `cjson`. */
void script_msgpack_open(lua_State *L); /* Pushes `cmsgpack`. */
void script_struct_open(lua_State *L);  /* Pushes `struct`. */
/* Pushes an array of the keys of the table at `at`, in the order of pairs. Below feature level 4, raises if a key is
 * no number, string or boolean. */
void script_push_keys(lua_State *L, int at);
/* What the script returned, at the top, as an outcome. */
void script_answer(lua_State *L, struct outcome_buf *out);
