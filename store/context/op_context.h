/* op_context.h - what an op may read and change while it runs. store_context() makes a complete context. Code
 * that only reads rows, such as an export, fills in what it needs. */
#pragma once
#include "store/base/work.h"
#include "store/codec/outcome.h"
#include "store/context/op_parts.h"
#include "store/rows/rows.h"

struct op_context {
    /* An op may read these. */
    enum feature_level level;
    uint64_t identity;      /* Of the cluster. 0 below feature level 3. */
    uint64_t clock_ms;      /* The replicated clock. In a read, that of the last applied entry. */
    uint64_t now_ms;        /* In a read, an estimate of that clock now. It decides no expiry. Else clock_ms. */
    size_t value_bytes_max; /* The limit on one value. */
    struct caller caller;   /* The user on whose behalf it runs. Only coordination/ and timers set it. */
    unsigned database;      /* The command's database, */
    enum space keys;        /* and the space of its keys. op_enter_database() changes both. */

    /* An op may change these. */
    struct rows *rows;       /* All replicated rows. Change keys through op_keys.h or ops/string_edit.h. */
    uint64_t *revision;      /* Each change increments it, and the new number is the changed row's version. */
    struct work work;        /* Every loop over stored data charges it (op_work.h). */
    struct outcome_buf *out; /* Gets exactly one outcome. Set `failed` if memory runs out: the node then stops. */

    /* Each of these parts has one owner. An op leaves a part alone, or calls the owner's functions. */
    struct op_batch batch;          /* store/store_batch.c: where the command comes from. */
    struct op_nesting nesting;      /* The enclosing command: a transaction, a script, ONCE or GUARD. */
    struct op_keyspace keyspace;    /* op_keys.h: databases and deadlines. */
    struct op_footprint footprint;  /* footprint.h: the limit on changed data. */
    struct op_listeners listeners;  /* notify.h: this node's subscribers and blocked clients. */
    struct op_scratch *scratch;     /* op_scratch.h: reusable memory. */
    struct wait_ready *ready;       /* coordination/wait.h: the keys whose waiters are served next. NULL in a read. */
    struct versions *versions;      /* version_notes.h: changes that become versions. NULL below feature level 5. */
    struct script_context *scripts; /* script/script_context.h. NULL where no script can run. */
    const struct op_hooks *hooks;   /* op_hooks.h: calls to higher modules. */
};

/* True: the command belongs to a log entry, or to a dry run of one. False: it is a read outside the log. */
static inline bool op_is_in_log(const struct op_context *cx)
{
    return cx->ready != NULL;
}

/* A copy for commands that will be rolled back: the index of deadlines and the listeners do not see them. */
static inline struct op_context op_context_unobserved(const struct op_context *cx)
{
    struct op_context copy = *cx;
    copy.keyspace.due = NULL;
    copy.listeners = (struct op_listeners){0};
    return copy;
}
