/* version_steps.h - random requests that change a few keys in two databases, and that use their versions.
 * version_model.h checks the replies. */
#pragma once
#include "store/base/buf.h"
#include "store/codec/version.h"

#define STEP_DATABASES 2
#define STEP_KEYS 6
#define STEP_PREFIXES 3
#define STEP_USERS 3
#define STEP_CALLS_MAX 4
#define STEP_VALUE_BYTES_MAX 8192
#define STEP_CHANGE_BYTES_MAX (256u << 10) /* Only FORM_ROLLED_BACK exceeds it. */

extern const char *const step_keys[STEP_KEYS];
extern const char *const step_prefixes[STEP_PREFIXES]; /* Each begins with the one before it. */
extern const char *const step_users[STEP_USERS];

enum call_kind {
    CALL_SET,
    CALL_SET_TTL,
    CALL_MSET,
    CALL_INCR,
    CALL_APPEND,
    CALL_SETRANGE,
    CALL_DEL,
    CALL_RENAME,
    CALL_MOVE,
    CALL_EXPIRE,
    CALL_PERSIST,
    CALL_HSET,
    CALL_REVERT,
    /* These are not drawn for transactions and scripts. */
    CALL_FLUSHDB,
    CALL_FLUSHALL,
    CALL_SWAPDB,
    CALL_ADD_USER,
    CALL_KEEP,
    CALL_STOP,
    CALL_ERASE,
    CALL_LIST,
    CALL_GET,
    CALL_DIFF,
    CALL_REVERT_PREFIX, /* Always follows its CALL_DIFF in a transaction. */
    CALL_KINDS
};

struct step_call {
    enum call_kind kind;
    int key, other_key, prefix;
    int64_t n;            /* A TTL, an offset or LAST; -1: the option is left out. */
    int64_t for_ms;       /* The same. */
    uint32_t number, len; /* The value is the number, padded to the length. */
    enum version_target target;
    int64_t moment;
    bool skips;
};

enum step_form { FORM_PLAIN, FORM_TRANSACTION, FORM_SCRIPT, FORM_ROLLED_BACK };

/* One request. The name of its client is its ID. */
struct step {
    uint32_t id;
    enum step_form form;
    int database, user, n_calls;
    struct step_call calls[STEP_CALLS_MAX];
};

struct step_source {
    uint64_t (*below)(uint64_t n);
    const struct version_moment *moments; /* The ends of the commands so far. There is at least one. */
    size_t n_moments;
    bool reverts_by_time; /* Only for a time that never steps back. */
};

struct step step_draw(const struct step_source *source, uint32_t id);
/* Appends the command, with the stamp of its user. Returns as command_add(). */
long step_encode(const struct step *step, int64_t wall_ms, struct buf *to);
/* Valid until the next call. */
const char *call_value(const struct step_call *call);
/* The call as a user types it, with its value cut short. Valid until the next call. */
const char *call_text(const struct step *step, const struct step_call *call);
