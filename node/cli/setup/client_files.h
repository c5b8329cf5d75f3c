/* client_files.h - the client profile of a host, with its CA certificate and password. On a node's machine, the
 * node's certificate takes the place of the password. A function that fails has reported why on standard error. */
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
    bool is_for_node; /* The machine gets no password, but logs in as its node with this instance: */
    unsigned instance;
};

/* Fails if the layout holds the client files of another cluster or another user. */
enum ctl_exit client_files_check(const struct layout *l, const struct bundle *b);
/* `is_forced`: the bundle replaces another user, and a user's bundle also replaces a newer one. Call
 * client_plan_release() in every case. */
enum ctl_exit client_plan_init(struct client_plan *p, const struct layout *l, const struct bundle *b, bool is_forced);
void client_plan_release(struct client_plan *p);
/* Files of another cluster are saved. */
enum ctl_exit client_files_write(const struct layout *l, const struct client_plan *p);
/* Does the layout have a node of the bundle's cluster that logs in with its certificate? */
bool client_files_has_node_login(const struct layout *l, const struct bundle *b);
/* The hash of the installed password of default, or "". */
struct bundle_hash client_files_password_hash(const struct layout *l);
/* Deletes the password of default that version 0.6 or a client.bundle left on a node's machine, unless another node
 * there still reads it. Call this when the node's settings and receipt are written. */
void client_files_remove_password(const struct layout *l, const struct client_plan *p, const struct bundle *b);
