/* client_files.h - the client profile of a host, with its CA certificate and password. The nodes of a machine use the
 * same CA and the password of the user default. A function that fails has reported why on standard error. */
#pragma once
#include "node/cli/setup/client_profile.h"
#include "node/cli/setup/layout.h"

/* The bundles that were installed last. `json` is NULL in a missing one. */
struct client_receipts {
    struct bundle of_default, of_user;
};

/* What installing a bundle would do. It borrows from the bundle. */
struct client_plan {
    struct client_receipts receipts;
    const struct bundle *previous; /* The newest receipt of the same cluster, or NULL. */
    const struct bundle *own;      /* The receipt of the same cluster and user, or NULL. */
    struct bundle bundle;          /* The given one, except for the parts of which a newer version is installed. */
    bool is_outdated;
    int64_t replaced_node; /* A node that the given bundle lists although it has been replaced, or 0. */
    bool keeps_user;       /* The profile logs in as another user than the bundle's, and continues to. */
    bool writes_password;
    bool is_for_node; /* The password of default stays, even if no node is installed yet. */
};

/* Fails if the layout holds the client files of another cluster or another user. */
enum ctl_exit client_files_check(const struct layout *l, const struct bundle *b);
/* `is_forced`: the bundle replaces another user, and a user's bundle also replaces a newer one. Call
 * client_plan_release() in every case. */
enum ctl_exit client_plan_init(struct client_plan *p, const struct layout *l, const struct bundle *b, bool is_forced);
void client_plan_release(struct client_plan *p);
/* Files of another cluster are saved. */
enum ctl_exit client_files_write(const struct layout *l, const struct client_plan *p);
/* The three functions above in one, for the bundle of a node. */
enum ctl_exit client_files_install(const struct layout *l, const struct bundle *b);
/* Gives the profile the login in a node's bundle, if there is one, unless the profile has a third user. */
enum ctl_exit client_files_install_login(const struct layout *l, const struct bundle *b);
/* Finds the IDs of the nodes that are installed in the layout's directory, and returns their number. */
size_t client_files_nodes(const struct layout *l, int64_t ret[MACHINES_MAX]);
