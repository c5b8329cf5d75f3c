/* op_parts.h - the parts of struct op_context. op_context.h names their owners. All of them start as zero. */
#pragma once
#include "store/codec/command.h"
#include "store/codec/event.h"

#define CALLER_TAG_MAX 0xffffff

struct caller {
    uint32_t tag;        /* Made of the user's name; the default user's is 0. */
    struct bytes rights; /* Empty: all. */
    struct bytes name;   /* Empty: the default user. For a timer, the user of its record, if it has one. */
    struct bytes stamp;  /* The command's stamp (user.h), or empty. */
    bool is_client;      /* False: the cluster acts by itself. */
    uint64_t created;    /* Distinguishes the user from a deleted one of the same name (struct user). */
};

struct op_batch {
    uint64_t node, start;      /* The origin and its start number. 0: the leader's own batch, or a read. */
    uint64_t revision;         /* When the log entry began. */
    uint64_t command_revision; /* When the outermost command began. */
    size_t change_bytes_max;   /* See footprint.h. */
    bool is_recovery;          /* Sessions are ending because the cluster is being recovered. */
};

/* A command that runs other commands sets its own fields here, and resets them afterwards. */
struct op_nesting {
    const struct command *command;      /* The innermost running command. Events are named after it. */
    unsigned depth;                     /* The number of commands around it. */
    const struct command *guard;        /* GUARD, or NULL. */
    uint64_t once_session, once_serial; /* ONCE, or 0. */
    bool at_once;             /* A transaction, a script or a woken waiter: a blocking command times out at once. */
    uint64_t waited_ms;       /* A woken waiter: how long it was blocked. */
    uint64_t cost;            /* A transaction or script: the estimates so far (ops/cost.h). */
    struct budget *budget;    /* A script: its memory (budget.h). Otherwise NULL. */
    bool all_or_nothing;      /* A script: an op with TRAIT_ALL_OR_NOTHING has run in it. */
    struct bytes lost_worker; /* The end of a session: its name, while its jobs and runs are taken from it. */
};

struct op_keyspace {
    uint64_t *databases;     /* See space_of_database(). */
    uint64_t *expired_total; /* The number of keys that have expired. */
    struct due *due;         /* The index of deadlines. NULL if changes will be rolled back. */
    struct rereads *rereads; /* NULL: lookups are not charged by size. */
};

struct op_footprint {
    size_t max;          /* Of this command. 0: no limit. */
    bool must_roll_back; /* The limit was exceeded after the current savepoint. */
    size_t grown;        /* Below feature level 4: the bytes that footprint_may_grow() has admitted. */
};

/* Both listeners are NULL in a read and in a dry run. */
struct op_listeners {
    struct feed *feed;                                           /* Gets messages and the changes of keys. */
    void (*changed)(void *ctx, const struct store_event *event); /* Gets the changes of locks, sessions and waiters. */
    void *ctx;
};
