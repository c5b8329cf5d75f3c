/* script.h - Lua scripts inside the state machine. A script is bounded, and changes nothing if a limit stops it.
 * The state machine does not know the syntax of commands or the texts of errors: the host supplies them. */
#pragma once
#include "store/codec/command.h"
#include "store/codec/outcome.h"

#define SCRIPT_MEMORY_BYTES_MAX (64u << 20) /* Of the script, its garbage included. */
#define SCRIPT_TIME_FACTOR_MAX 5            /* At the work limit, a script gets this multiple of script_timeout_ms. */
#define SCRIPT_UNDO_BYTES_MAX (128u << 20)  /* Rows as they were before it changed them. */
#define SCRIPT_REPLY_BYTES_MAX (32u << 20)
#define SCRIPT_NESTING_MAX 24 /* Tables in tables in a reply. */
#define SCRIPT_SOURCE_BYTES_MAX (1u << 20)
#define SCRIPT_KEPT_MAX 10000       /* Scripts that SCRIPT LOAD keeps ... */
#define SCRIPT_KEPT_BY_EVAL_MAX 500 /* ... and those that EVAL keeps (stored.h). */
#define SCRIPT_ERROR_MAX 1024
#define SCRIPT_ERROR_NO_MEMORY "OVERLOADED the node has no memory for the script; nothing was done"

enum script_verdict {
    SCRIPT_ENCODED,
    SCRIPT_UNKNOWN,     /* No such command. */
    SCRIPT_NOT_ALLOWED, /* Not from a script. */
    SCRIPT_ARITY,
    SCRIPT_REFUSED,   /* error has the words, without '-'. */
    SCRIPT_ASKS_NODE, /* Nothing was encoded: the command reads the node, and not the state. Feature level 4. */
};

/* A command of a script. */
struct script_request {
    const struct bytes *args; /* args[0] is the name. */
    size_t n;
    unsigned database;        /* That the script is in by now. */
    enum feature_level level; /* Determines which commands exist. */
    int proto;                /* 3: the reply is to have the shape that it has in RESP3. */
    size_t value_bytes_max;
    int64_t wall_ms; /* The wall clock for all the script: no other may be looked at. */
    uint64_t chance; /* Fresh for each command, and the only chance there is. */
};

struct script_host {
    /* Encode it. Below level 4, this must come out the same on every node. *ret_writes: the command is one that may change something. */
    enum script_verdict (*encode)(const struct script_request *r, struct buf *ret, bool *ret_writes,
                                  char error[SCRIPT_ERROR_MAX]);
    /* NULL when these rights (user.h) allow it, or it is no command; else the error. The same on every node, too. */
    const char *(*forbids)(struct bytes rights, const struct bytes *args, size_t n, unsigned level);
    /* Whether a command of this name exists at this feature level. */
    bool (*has_command)(struct bytes name, unsigned level);
    /* Whether the first words name a command with TRAIT_ALL_OR_NOTHING, whatever its arguments. May be NULL. */
    bool (*changes_jobs)(const struct bytes *args, size_t n);
    /* The message of a refusal at this feature level, without '-'. */
    void (*words)(const struct outcome *refusal, unsigned level, char text[SCRIPT_ERROR_MAX]);
};

/* What the node adds to a script that only this node runs: a read, or a dry run. None of it need be deterministic. */
struct script_node {
    void *ctx;
    /* Must this script not run? With a NULL sha: is there any such script? */
    bool (*is_blocked)(void *ctx, const char *sha);
    /* A script is about to be compiled, and to be run if `runs`. */
    void (*begin)(void *ctx, const char *sha, bool runs);
    /* The CPU time since begin() in units of work: script_timeout_ms is WORK_COMMAND_MAX. It is called often. */
    uint64_t (*cpu_work)(void *ctx);
    /* Had the script waited too long for the CPU or the disk, at the last call of cpu_work()? */
    bool (*is_stalled)(void *ctx);
    void (*end)(void *ctx);
    uint32_t (*count_subscribers)(void *ctx, struct bytes channel, bool is_shard);
    /* Appends the outcome of a command with SCRIPT_ASKS_NODE, for a caller with these rights (empty: all).
     * False: this node cannot run such commands. */
    bool (*ask)(void *ctx, struct bytes rights, const struct bytes *args, size_t n, struct outcome_buf *out);
    /* The Unix time for TIME, or 0 if this node does not know it. May be NULL. */
    uint64_t (*wall_us)(void *ctx);
};

/* False: the hash seed of the installed Lua cannot be set. A script below feature level 4 might then diverge, so a
 * read with such a script gets SCRIPT_ERROR_NO_SEED, and a log entry with one stops the store. */
bool script_can_seed_lua(void);
#define SCRIPT_ERROR_NO_SEED                                                                                           \
    "LOADING this node runs scripts only from feature level 4, because it cannot set the hash seed of its Lua "        \
    "library; nothing was done"

/* After effects_begin_recording(): if one of the scripts is blocked, replaces the command *c by one that only replies
 * with an error. No part of a transaction runs then, and ONCE stores nothing. 0 or COMMAND_ENOMEM. */
struct op_context;
int script_reject_blocked(struct op_context *cx, struct command *c);

/* EVAL and SCRIPT, for the table of operations (ops.h). */
extern const struct script_ops script_ops;
