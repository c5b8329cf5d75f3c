/* layout.h - where a bundle's files go on this machine, and who owns them. A function that fails has reported why on
 * standard error. */
#pragma once
#include "node/cli/setup/file.h"

#define LAYOUT_USER "holdfast"

struct layout {
    bool is_system;  /* The directories of the package, as opposed to those of a user or of --into. */
    struct path dir; /* Holds the profile, a password and the certificates. */
    uid_t user;      /* Of the node. FILE_OWN: the current user. */
    gid_t group;     /* May read the password or the key. FILE_OWN: no group may. */

    /* Only for a node: */
    char unit[32]; /* holdfast or holdfast@INSTANCE */
    struct path settings, environment, cert, key, receipt, lock, data_dir, log_dir, log, daemon;
    struct path arguments; /* Select this node in `holdfast setup start`. Empty, or with a leading blank. */
};

/* `into` is the value of --into, or NULL. Neither function creates anything. */
enum ctl_exit layout_for_client(struct layout *l, const char *into);
enum ctl_exit layout_for_node(struct layout *l, const char *into, unsigned instance);
/* Creates `dir`, and locks it until this process exits. */
enum ctl_exit layout_open(const struct layout *l);

/* The access for a file that the group may read, and for a file or directory of the node's user. */
struct file_access layout_for_group(const struct layout *l);
struct file_access layout_for_user(const struct layout *l, mode_t mode);
/* What a shell command must start with to use the installed profile. */
struct path layout_command_prefix(const struct layout *l);
