/* journal.h - the file changes.json in a cluster's directory: the commands that have changed its list of machines. A
 * directory from version 0.4 or earlier lacks the file. A function that returns an exit status has reported its failure
 * on standard error. */
#pragma once
#include "node/cli/setup/inventory.h"

/* One add, replace, move or remove. */
struct change {
    struct machine before, after; /* The ID is 0 if the machine was not listed then. */
    bool bootstrapped;            /* The bundle of `before` was that of an initial member. */
    bool is_recovery;             /* Only when read: `setup recover` has made such a change of every machine. */
};

/* As inventory_open(), for a command that uses the journal. A corrupt journal fails it before anything changes. */
enum ctl_exit journal_open(struct inventory *v, const char *dir);
/* Records the running command. `c` is NULL for `setup create`. */
enum ctl_exit journal_append(const struct ctl *ctl, const struct inventory *v, const struct change *c);
/* Finds the last change of the machine at this host, or of any machine if `wanted` is NULL. Returns its position, or
 * -1. */
int journal_find(const struct inventory *v, const struct machine *wanted, struct change *ret);
enum ctl_exit journal_drop(const struct inventory *v, int position);

/* The options of the running command that shape certificates, as text. */
struct path journal_options(const struct ctl *ctl);
/* Returns the record of `setup create` if `added` is NULL, or else that of the last `setup add` of that address. It has
 * the texts "nodes" and "options". The caller releases it. NULL: there is none. */
json_t *journal_origin(const struct inventory *v, const struct machine *added);
