/* op_row.h - the description of one op: its function, its arguments and its traits. */
#pragma once
#include "store/codec/command.h"

struct op_context;

enum op_trait {
    TRAIT_READS = 1 << 0,          /* Changes nothing. Any other op is a write, an unknown one too. */
    TRAIT_ANSWERS_VALUES = 1 << 1, /* A write whose answer may be as long as what is stored. */
    TRAIT_FREES_SPACE = 1 << 2, /* A write that goes on a full disk: it deletes, or a client needs it to get there. */
    TRAIT_REBUILDS = 1 << 3,    /* Takes as long as the stored value is, however short the command. */
    TRAIT_ALONE = 1 << 4,       /* Never nested: it ends or renews sessions, or only nodes propose it. */
    TRAIT_NO_SCRIPT = 1 << 5,   /* Not from a script: it holds other commands, or cannot be undone. */
    TRAIT_NO_EXEC = 1 << 6,     /* Not in a transaction. */
    TRAIT_FRAME = 1 << 7,       /* args[0] is another command, by which space and effort are judged. */
    TRAIT_PROGRAM = 1 << 8,     /* A write that runs any number of commands. */
    TRAIT_ELEMENTS = 1 << 9,    /* Changes elements: its event is told even when the key goes with the last. */
    TRAIT_NO_USER = 1 << 10,    /* A node's own sequel to a request that was admitted before. */
    TRAIT_USERS = 1 << 11,      /* Changes who may do what. */
    TRAIT_HEAVY = 1 << 12,      /* May touch many elements or bytes, however short the command. */
    TRAIT_QUIET = 1 << 13,      /* Redis has no keyspace notification for its change. Only HISTORY shows its event. */
    TRAIT_ALL_OR_NOTHING = 1 << 14, /* A transaction or script with it is rolled back if any part fails. */
    TRAIT_AUTHOR = 1 << 15,         /* From feature level 5, its stamp has the client too (user.h). */
    TRAIT_MANY_ROWS = 1 << 20,      /* Is rolled back at the limit. Needs TRAIT_HEAVY or ARGS_ANY (footprint.h). */
};

#define ANY_KIND (-1)
#define ARGS_ANY UINT32_MAX

/* A file with ops ends with an array of their rows, terminated by {0}. store/ops/op_table.c collects these arrays. */
struct op_row {
    enum command_op op;
    /* Appends exactly one outcome. It may rely on the counts of args and nums below. NULL: there is no such op. */
    void (*run)(struct op_context *cx, const struct command *c);
    uint32_t args_min, args_max;
    uint8_t nums_min;
    enum value_kind kind; /* What args[0] must hold, if anything; ANY_KIND: `run` looks itself. */
    uint32_t traits;
    uint8_t nums_expiring;                                            /* nums at least with CMD_EXPIRE. */
    uint64_t (*cost)(struct op_context *cx, const struct command *c); /* cost.h; NULL: as any command. */
    /* What listeners are told of a key that it writes. Neither: "set". */
    const char *event;
    const char *(*event_of)(const struct command *c, struct bytes key);
};

static inline bool op_row_is(const struct op_row *op, unsigned any_of_traits)
{
    return (op->traits & any_of_traits) != 0;
}

/* Has the command the args and nums that its function relies on? */
static inline bool op_row_accepts(const struct op_row *op, const struct command *c)
{
    return c->n_args >= op->args_min && c->n_args <= op->args_max && c->n_nums >= op->nums_min &&
           ((c->flags & CMD_EXPIRE) == 0 || c->n_nums >= op->nums_expiring);
}

/* May the reply be as long as what is stored? `flags` are those of the command. */
static inline bool op_row_answers_values(const struct op_row *op, uint32_t flags)
{
    return op_row_is(op, TRAIT_READS | TRAIT_ANSWERS_VALUES) || (flags & CMD_GET) != 0;
}
