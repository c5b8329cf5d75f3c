/* losses.h - what a salvaged state lacks, in terms that an operator can act on. */
#pragma once
#include "store/rows/schema.h"

enum loss_fate {
    LOSS_LOST,       /* No copy has it intact. */
    LOSS_DISCARDED,  /* It cannot exist without a lost row. */
    LOSS_UNVERIFIED, /* It was restored from an earlier state, and may have changed since. */
    LOSS_UNNAMED,    /* So many more rows are lost, and their names too. With a count of 0, the number is unknown. */
    LOSS_PAUSED,     /* A schedule is intact, but must not run for its user. */
    LOSS_CORRECTED,  /* No loss: it had one wrong bit, which its digest has revealed. */
};

struct loss {
    enum loss_fate fate;
    enum space space;
    const char *kind; /* Such as "key" or "session". */
    bool is_internal; /* It is only a piece of a value, or of the trees of jobs. */
    int database;     /* Of a key; otherwise -1. */
    uint8_t *name;    /* The row's key, or the name of a queue, workflow or schedule, or QUEUE:ID of a job. */
    size_t name_len;
    uint64_t count;
    const char *why; /* A clause that explains the fate, or NULL. */
};

/* Zero-initialize. */
struct losses {
    struct loss *all;
    size_t n, cap;
    uint64_t index, databases; /* As in the meta table of the salvaged state. */
};

/* Copies the name. Returns the new item, which is valid until the next call, or NULL without memory. */
struct loss *losses_add(struct losses *l, enum loss_fate fate, enum space space, struct bytes name);
/* Is there a loss in that space whose name begins with the prefix? */
bool losses_include(const struct losses *l, enum space space, struct bytes prefix);
/* Could the cluster be open to everyone, because the row of the user "default" is lost? */
bool losses_include_default_user(const struct losses *l);
void losses_release(struct losses *l);

/* Removes the rows from `db` that would be inconsistent without the lost ones, and adds them to the losses. In a
 * transaction of the caller. Errors: those of SQLite; STORE_ECORRUPT if the affected keys cannot be identified. */
int losses_discard_dependents(struct losses *l, sqlite3 *db, const struct meta *m);
