/* encoding.h - what encoders work with: from a request's arguments to one command of the log.
 * Encoders run inside the state, too, when a script calls the command: they may depend on the request,
 * encoding_wall_ms() and encoding_chance() only. Those that return an int answer as encoders do: 0, or -1 with
 * e->error set. */
#pragma once
#include "node/server/dispatch/arg.h"
#include "store/codec/command.h"

/* A data command being turned into the log's language. The encoder fills op to args; `few` is space for args that do
 * not lie as they came. args otherwise points at the request's own. */
#define ENCODING_ERROR_MAX 640
struct encoding {
    const struct config *config;
    const struct command_row *row;
    const struct bytes *argv;
    size_t argc;
    size_t value_bytes_max;
    const char *who;      /* The client, for people. Set by the caller, as are session and proto. */
    int proto;            /* Of RESP; not 3: 2. */
    int64_t session;      /* Inside ONCE: its session, for which "-" stands; else 0. */
    unsigned database;    /* Whose keys it is about: set by the caller, too; MOVE and its kin turn to the other one. */
    unsigned level;       /* The cluster's feature level: set by the caller, too. */
    unsigned lacks_level; /* It was refused, as an older node would, for want of this level; else 0. */
    const char *new_command; /* With lacks_level: the command's name, or NULL if only one of its options is new. */
    bool blocks;             /* The answer may be OUTCOME_LATER. */
    int64_t wall_ms;         /* 0: ask the clock. In a script it is the script's, and so is chance. */
    uint64_t chance;
    /* For ACL SETUSER, set by the caller: the hash of the node's requirepass, or NULL; and whether that password is in
     * use because the default user has none in the state. */
    const char *node_password;
    bool uses_node_password;

    enum command_op op;
    uint32_t flags;
    uint8_t n_nums;
    int64_t nums[COMMAND_NUMS_MAX];
    const struct bytes *args;
    uint32_t n_args;
    struct bytes few[4];
    char error[ENCODING_ERROR_MAX]; /* After a refusal: the reply, without '-'. */
};

/* The wall clock, and a random number, for what is being encoded. */
int64_t encoding_wall_ms(const struct encoding *e);
int64_t encoding_chance(const struct encoding *e);
/* Append what was encoded, as command_add() does. */
long encoding_add(const struct encoding *e, struct buf *buf);

/* Has the cluster this feature level? If not, the encoder refuses as the versions before that level did. */
bool encoding_has_level(struct encoding *e, unsigned level);

/* Is there an argument behind the i-th? */
bool encoding_has_next(const struct encoding *e, size_t i);

/* The command's next number; its next arg, where they do not lie as they came. */
void encode_num(struct encoding *e, int64_t n);
void encode_arg(struct encoding *e, struct bytes arg);
/* Argument i, an integer, as the next number. */
int encode_int(struct encoding *e, size_t i);
/* Argument i, the timeout of a blocking command in seconds, as the next number: in ms, rounded up. */
int encode_timeout(struct encoding *e, size_t i);
/* A session id as the next number. Inside ONCE, "-" stands for the session of ONCE. */
int encode_session_id(struct encoding *e, const struct bytes *arg);
/* The cursor at argument i as a number, then COUNT as another, and MATCH; TYPE unless ret_type is NULL. */
int encode_scan_options(struct encoding *e, size_t i, struct bytes *ret_glob, int64_t *ret_type);

/* The encoder of HSCAN, SSCAN and ZSCAN, for the op of the row. */
int encode_member_scan(struct encoding *e);
/* The encoder of a command that passes its arguments unchanged to the op of its row. */
int encode_as_is(struct encoding *e);

/* An encoder ends with one of these. The op, with the args of encode_arg(); */
int encode_op(struct encoding *e, enum command_op op);
/* with n of the request's own arguments from the first-th on; with its key alone; */
int encode_args(struct encoding *e, enum command_op op, size_t first, size_t n);
int encode_key(struct encoding *e, enum command_op op);
/* or a refusal. */
[[gnu::format(printf, 2, 3)]] int encode_refuse(struct encoding *e, const char *format, ...);
