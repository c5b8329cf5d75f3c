/* inventory_bundles.h - the bundles in a cluster's directory. A function that fails has reported why on standard
 * error. */
#pragma once
#include "node/cli/setup/inventory.h"

#define INVENTORY_USERS "users" /* The subdirectory with NAME.password and NAME.bundle for each user but default. */

struct path inventory_password_path(const struct inventory *v, const char *user);
struct path inventory_bundle_path(const struct inventory *v, const char *user);

/* Calls `each` for the users that have a password file in INVENTORY_USERS, until it fails. */
enum ctl_exit inventory_each_user(const struct inventory *v,
                                  enum ctl_exit (*each)(const struct inventory *v, const char *user));

/* True if the machine's current bundle is that of an initial member. */
bool inventory_bootstraps(const struct inventory *v, const struct machine *m);
/* Writes the bundle of one machine, with the certificate that the directory holds for its ID. */
enum ctl_exit inventory_write_bundle(const struct inventory *v, const struct machine *m, bool bootstraps);
/* Writes the bundles of all machines again, with the same certificates. */
enum ctl_exit inventory_refresh_node_bundles(const struct inventory *v);
/* Writes the profile, client.bundle and the bundles of all users. */
enum ctl_exit inventory_write_client_bundles(const struct inventory *v);
/* For a machine that leaves: warns about each current password that has been in a node's bundle. */
void inventory_warn_about_exposed(const struct inventory *v);
