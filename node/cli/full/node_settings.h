/* node_settings.h - the settings that `holdfast setup` gives a node. A function that fails has reported why on standard
 * error. */
#pragma once
#include "node/cli/setup/bundle.h"
#include "node/cli/setup/layout.h"

/* Each extent includes the ones before it. */
enum node_settings_extent { NODE_SETTINGS_IDENTITY, NODE_SETTINGS_ADDRESSES, NODE_SETTINGS_ALL };

/* True if the settings file was written for the bundle's cluster. */
bool node_settings_match_cluster(const struct layout *l, const struct bundle *b);
/* Fails if writing all settings would change or remove one that the operator has made. */
enum ctl_exit node_settings_check(const struct layout *l, const struct bundle *b, const char *listen_host);
/* Keeps all other lines. Prints the lines that it overrides, and saves the file before it drops a line of the
 * operator. */
enum ctl_exit node_settings_write(const struct layout *l, const struct bundle *b, const char *listen_host,
                                  enum node_settings_extent extent);
/* Sets the password's hash, in place of any password file. Unless the bundle's password is new, the node keeps the one
 * that it has, which the operator may have changed. */
enum ctl_exit node_settings_write_password(const struct layout *l, const struct bundle *b, bool is_new);
