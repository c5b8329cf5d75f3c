/* dev_cluster.h - the nodes of `holdfast dev` in one directory. All failures have been reported on stderr. */
#pragma once
#include "node/cli/local/local_node.h"

#define DEV_SIZE_MAX 3
#define DEV_PORT_STEP 100 /* From a node's client port to its peer port, and from there to its web port. */

struct dev_cluster {
    char directory[PATH_MAX];
    int lock_fd;
    int size; /* 0: the directory has no cluster yet. */
    bool has_saved_ports;
    struct local_node nodes[DEV_SIZE_MAX];
};

/* Locks an existing directory, and reads what cluster it has. Call dev_cluster_close() in either case. */
enum ctl_exit dev_cluster_open(struct dev_cluster *c, const char *directory);
/* Chooses the size and the first client port, or checks them against the directory's. 0: no preference. */
enum ctl_exit dev_cluster_configure(struct dev_cluster *c, int size, int port);
/* Starts the nodes that do not run, and waits until all are ready, or until a stop request (stop_request.h). */
enum ctl_exit dev_cluster_start(struct dev_cluster *c, bool is_detached);
/* Restarts the nodes that are killed or shut down, until a stop request or the failure of a node. */
enum ctl_exit dev_cluster_supervise(struct dev_cluster *c);
/* Whoever started them. */
int dev_cluster_count_running(const struct dev_cluster *c);
/* Shuts down all nodes, whoever started them. */
enum ctl_exit dev_cluster_stop(struct dev_cluster *c);
/* Kills the nodes that this process has started, unless they are to stay. */
void dev_cluster_close(struct dev_cluster *c, bool leaves_nodes);
