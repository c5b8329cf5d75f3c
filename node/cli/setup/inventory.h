/* inventory.h - the directory that `holdfast setup create` makes: the CA, the password, the list of machines, and the
 * bundles. No function contacts the cluster. A function that fails has reported why on standard error. */
#pragma once
#include "node/cli/setup/bundle.h"
#include "node/cli/setup/file.h"

struct inventory {
    const char *dir;
    struct roster roster;
};

/* Starts a list without machines. Touches no file. */
void inventory_init(struct inventory *v, const char *dir);
/* Creates and locks the directory, and generates the password. If the directory already belongs to a cluster, this
 * sets *ret_exists, and reads that cluster's list instead. */
enum ctl_exit inventory_create(struct inventory *v, bool *ret_exists);
/* Locks and reads an existing directory. */
enum ctl_exit inventory_open(struct inventory *v, const char *dir);
struct path inventory_path(const struct inventory *v, const char *name);

/* Returns an ID above that of every node that has had a certificate. */
int64_t inventory_next_id(const struct inventory *v);
/* Finds the machine that `text` names. The port may be left out if the host has only one node. */
enum ctl_exit inventory_find(struct inventory *v, const char *text, struct machine **ret);
/* Parses a new address, and checks that its ports are free. `leaving` (may be NULL) gives up its ports first. */
[[nodiscard]] enum ctl_exit inventory_parse_new(const struct inventory *v, const char *text,
                                                const struct machine *leaving, struct machine *ret);
/* True if a node other than `m` runs on the host of `m`. */
bool inventory_shares_host(const struct inventory *v, const struct machine *m);
enum ctl_exit inventory_add(struct inventory *v, const struct machine *m);
void inventory_remove(struct inventory *v, struct machine *m);

/* Writes the profile, the bundle for clients, and last the list of machines. */
[[nodiscard]] enum ctl_exit inventory_save(const struct inventory *v);
