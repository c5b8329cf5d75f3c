/* data_dir.h - what `holdfast setup` needs to know about a data directory, and the few changes that it makes there.
 * A function that returns an exit status has reported its failure on standard error. */
#pragma once
#include "node/cli/setup/bundle.h"
#include "node/cli/setup/layout.h"
#include "node/server/joining/join.h"

struct data_dir {
    bool has_data;
    bool has_permit;   /* An installation has permitted a bootstrap, and the node has not run since. */
    bool is_locked;    /* By a running node. */
    bool is_recovered; /* `holdfast recover apply` made it, and no node has started on it yet. */
    int64_t id;        /* 0: unknown. */
    char cluster[BUNDLE_CLUSTER_NAME_BYTES]; /* "": unknown. */
};

/* A missing directory counts as empty. */
enum ctl_exit data_dir_inspect(const struct layout *l, struct data_dir *ret);
/* Creates the directory. If root has created it, gives it and its files to the node's user. */
enum ctl_exit data_dir_prepare(const struct layout *l);
/* Moves the data into a new subdirectory, which also works if the directory is a mount point. */
enum ctl_exit data_dir_set_aside(const struct layout *l);
/* Moves the files of a subdirectory up. An interruption leaves the subdirectory complete, or the move done. */
enum ctl_exit data_dir_adopt(const struct layout *l, const char *draft);
/* recovered_users_apply(), as the node's user. */
enum ctl_exit data_dir_apply_users(const struct layout *l, const struct bundle *b);
/* Lets the node bootstrap once. */
enum ctl_exit data_dir_permit_bootstrap(const struct layout *l);
/* Records that the cluster has admitted the node. */
enum ctl_exit data_dir_store_join(const struct layout *l, const struct join *join);
