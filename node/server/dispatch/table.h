/* table.h - the command table: what there is, what it takes, which keys it names, and who handles it.
 * COMMAND and COMMAND DOCS answer from it. Its rows stand with their families, in node/server/commands/. Loop thread. */
#pragma once
#include "node/server/dispatch/encoding.h"
#include "raft/io/histogram.h"

/* Flags as COMMAND INFO shows them, in Redis's order. */
enum command_row_flag {
    ROW_WRITE = 1 << 0,
    ROW_READONLY = 1 << 1,
    ROW_DENYOOM = 1 << 2,
    ROW_ADMIN = 1 << 3,
    ROW_NOSCRIPT = 1 << 4,
    ROW_BLOCKING = 1 << 5,
    ROW_LOADING = 1 << 6,
    ROW_STALE = 1 << 7,
    ROW_FAST = 1 << 8,
    ROW_NO_AUTH = 1 << 9,
    /* Not shown: of our own. */
    ROW_BITMAP = 1 << 10,        /* ACL category */
    ROW_AUDITED = 1 << 11,       /* Who asks for it is noted in the log (node/server/conn/audit.h). */
    ROW_LOOKS_UP = 1 << 12,      /* Counts as a hit or a miss: nil, 0 or nothing means that there was no key. */
    ROW_LOOKS_UP_EACH = 1 << 13, /* The same for each element of its answer. */
    ROW_SELECTS = 1 << 14,       /* args[1] is the database of what follows it. */
    ROW_IN_SESSION = 1 << 15,    /* A frame whose first number is the session of what it holds. */
    ROW_CONTAINER = 1 << 16,     /* args[1] names a subcommand: a row called "parent|sub". */
    ROW_DANGEROUS = 1 << 17,     /* ACL category */
    ROW_CONNECTION = 1 << 18,
    ROW_KEYSPACE = 1 << 19,
    ROW_STRING = 1 << 20,
    ROW_FRAMED = 1 << 21,      /* Holds another command, whose own limits count. */
    ROW_LIST = 1 << 22,        /* ACL category */
    ROW_HASH = 1 << 23,        /* ACL category */
    ROW_SUBSCRIBER = 1 << 24,  /* Also for a RESP2 connection that is subscribed to something. */
    ROW_PUBSUB = 1 << 25,      /* ACL category */
    ROW_SCRIPTING = 1 << 26,   /* ACL category */
    ROW_TRANSACTION = 1 << 27, /* ACL category */
    ROW_TX_NOW = 1 << 28,      /* Runs inside MULTI, too, instead of being queued. */
    ROW_NO_MULTI = 1 << 29,    /* Not allowed inside MULTI. */
    ROW_SECRET = 1 << 30,      /* Its arguments may be passwords. */
};
/* More ACL categories. An enum constant must fit an int. */
#define ROW_SET (UINT64_C(1) << 32)
#define ROW_SORTEDSET (UINT64_C(1) << 33)
#define ROW_STREAM (UINT64_C(1) << 34)
#define ROW_HYPERLOGLOG (UINT64_C(1) << 35)
#define ROW_ANY_USER (UINT64_C(1) << 40) /* Needs a login, but no permission. */
#define ROW_SKIP_MONITOR (UINT64_C(1) << 41)

/* How a command uses its keys, as the key specifications of COMMAND INFO tell. */
enum command_key_use {
    KEYS_NONE,
    KEYS_RO_ACCESS,
    KEYS_RO,
    KEYS_RW_ACCESS_UPDATE,
    KEYS_RW_ACCESS_DELETE,
    KEYS_RW_ACCESS_INSERT,
    KEYS_RW_UPDATE,
    KEYS_RW_INSERT,
    KEYS_RW_VARIABLE, /* SET: access when GET is given. BITFIELD: update unless it has only GET. */
    KEYS_OW_UPDATE,
    KEYS_OW_INSERT,
    KEYS_RM_DELETE,
    KEYS_RW_DELETE,
};

/* What a user needs a right to, where the keys do not tell it all. A command that writes needs the right to write. */
enum command_reach {
    REACH_KEYS,
    REACH_TARGET, /* Its second key is written, whatever it does with the first. */
    REACH_STORE,  /* `key_use` is about its first key. The others, in the range or counted, are only read. */
    REACH_SORT,   /* The key after STORE is written, and the patterns of BY and GET may read any key. */
    REACH_ALL_KEYS,
    REACH_PREFIX,   /* All keys that begin with args[1]. */
    REACH_LOCK,     /* args[2] names a lock, which counts as a key. */
    REACH_JOB,      /* args[2] names a queue, workflow or schedule, which counts as a key. */
    REACH_CHANNEL,  /* args[1] */
    REACH_CHANNELS, /* All arguments. */
    REACH_PATTERNS, /* All arguments are patterns of channels. */
};

/* How a local command depends on the entries that this node has applied (node/server/conn/catch_up.h). */
enum command_view {
    VIEW_NONE,
    VIEW_SUBSCRIBE,
    VIEW_UNSUBSCRIBE,
    VIEW_MESSAGES, /* On a subscribed connection, its reply follows the messages that were published before it. */
    VIEW_HISTORY,
    VIEW_TRACKING, /* Writes that were acknowledged before it cause no invalidations. */
    VIEW_USERS,    /* It reads the users or the settings. */
    VIEW_SETTINGS, /* It changes settings, which belong to one node below feature level 7. */
    VIEW_LOCKS,
    VIEW_HELLO, /* As VIEW_USERS, if it logs in. */
};

struct call; /* node/server/conn/call.h */

struct command_row {
    const char *name; /* lower case; "parent|sub" for a subcommand */
    int arity;        /* The name counted; negative: at least so many. */
    uint64_t flags;
    int first_key, last_key, key_step;
    enum command_key_use key_use;
    /* One of the two; a container has neither. */
    void (*run)(struct call *call);
    int (*encode)(struct encoding *e); /* 0, or -1 with e->error set */
    const char *group, *since, *complexity, *summary;
    const char *syntax; /* The arguments, in the notation of node/server/commands/syntax.h; NULL if there are none. */
    int key_count_at;   /* Where it says how many keys follow; 0: nowhere. They come after those of first_key. */
    int streams_from;   /* Its keys follow the word STREAMS, which is at this position or later; 0: they do not. */
    unsigned level;     /* The feature level that brought it; 0: it always was there. */
    enum command_reach reach;
    enum command_view view;
    enum command_op op; /* For an encoder that serves several rows. */
    /* The older command whose permissions also decide on this one, so that existing users' rules keep their meaning. */
    const char *permitted_as;
};

/* Per row, in the table's order. */
struct command_counts {
    uint64_t calls, rejected; /* rejected: wrong arguments, refused before it was executed */
    uint64_t failed;          /* Answered with an error. */
    struct histogram times;   /* Of those the cluster answered, from when they were read until their answers were. */
};

/* Append copies of a family's rows, which end with one that has no name. commands_init() of node/server/commands/ does it,
 * before anything else here is used. */
void commands_add(const struct command_row *family);
const struct command_row *commands_table(size_t *ret_n);
struct command_counts *commands_counts(const struct command_row *row);
/* The times of a family of commands (their group) together. Its name as the table has it; NULL: there is none. */
const char *commands_family(const struct bytes *name, struct histogram *ret);
/* A top-level row, or with a '|' in name a subcommand's, in any case; NULL when there is none. */
const struct command_row *commands_find(const void *name, size_t len);
/* The subcommand `sub` of a container. */
const struct command_row *commands_find_sub(const struct command_row *container, const void *sub, size_t len);
/* The row that handles a request, a subcommand's if it has one. NULL: there is none, or not for so many arguments. */
const struct command_row *commands_match(const struct bytes *args, size_t n);
/* In a request of a row with ROW_FRAMED: where the command begins that it holds; n at most. */
size_t command_row_frame_words(const struct command_row *row, const struct bytes *args, size_t n);
/* The row of the command inside any frames, and the position of its name. NULL: the frames hold no valid command. */
const struct command_row *command_row_innermost(const struct command_row *row, const struct bytes *args, size_t n,
                                                size_t *ret_at);
/* Does the command make its transaction or script all or nothing? */
bool command_row_changes_jobs(const struct command_row *row);
bool command_row_is_sub(const struct command_row *row);
/* The number of subcommands of a row. Their rows follow it in the table. */
size_t command_row_count_subs(const struct command_row *row);

/* The position of the last key in a request of argc arguments, 0 without keys. */
size_t command_row_last_key(const struct command_row *row, size_t argc);

/* The number of words in the option of XREAD or XREADGROUP that args begins with. 0: there is no such option. */
size_t command_stream_option_words(const struct bytes *args, size_t n);
/* In a request of a row with streams_from: the number of keys, and where they begin. 0: the request is malformed. */
size_t command_stream_keys(const struct bytes *args, size_t n, size_t *ret_first);

/* What is to be done with a request (n >= 1). */
enum prepared {
    PREPARED_LOCAL,   /* ret_row->run() answers */
    PREPARED_DATA,    /* e is encoded */
    PREPARED_REFUSED, /* e->error is the answer; ret_row may be NULL */
};
/* The checks that come before the encoder: PREPARED_DATA says that the row has one, which has not run. */
enum prepared commands_check(const struct config *config, const struct bytes *args, size_t n, struct encoding *e,
                             const struct command_row **ret_row);
enum prepared commands_prepare_at(const struct config *config, const struct bytes *args, size_t n, struct encoding *e,
                                  const struct command_row **ret_row, int64_t wall_ms, uint64_t chance);
enum prepared commands_prepare(const struct config *config, const struct bytes *args, size_t n, struct encoding *e,
                               const struct command_row **ret_row);

/* Encode the command that stands from the first-th argument on into buf, which is emptied first. 0, or -1 with the
 * error. It must be one that the log knows, not one that this node answers by itself. */
int encode_nested(struct encoding *e, size_t first, struct buf *buf, enum command_op *ret_op);
