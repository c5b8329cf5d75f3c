/* local_node.h - a node on the loopback address that this program starts. The files of node N in its cluster's
 * directory are nN/ (the data), nN.log and nN.pid. Use it only in a process without threads. */
#pragma once
#include "node/cli/base/ctl.h"
#include "node/client/channel.h"
#include <netinet/in.h>

/* A port that no other program is given while `fd` is open. The socket is bound, but does not listen. */
struct local_port {
    int fd;
    struct sockaddr_in endpoint;
    char address[24]; /* HOST:PORT */
};

enum { PORT_CLIENT, PORT_PEER, PORT_WEB, N_PORTS };

struct local_node {
    int id;
    const char *directory;
    struct local_port ports[N_PORTS];
    pid_t child; /* 0: the node is not a running child of this process. */
    int status;  /* Once the child has ended: its exit status, as a shell reports it. */
    struct channel channel;
    int64_t n_connections; /* How many this process has opened to the node. */
};

/* Sets the address, without reserving the port. 0: any free port. */
void local_port_init(struct local_port *p, int number);
/* Reserves the port, if that has not been done. Returns false with errno. */
bool local_port_open(struct local_port *p);
void local_port_close(struct local_port *p);

/* Removes the variables that configure a node, or a client's cluster, from this process's environment, and disables the
 * client profile. Call this before local_node_start(). */
void local_node_isolate_environment(void);
/* Returns the path of the holdfastd alongside this program, or NULL after reporting that there is none. */
const char *local_node_program(void);
/* Creates a directory in TMPDIR, or else in `fallback` or /tmp. After cleanup_start(), the directory is removed even if
 * this process is killed. A failure has been reported on stderr. */
bool local_node_make_directory(const char *fallback, char ret[PATH_MAX]);

/* Borrows `directory`. All ports are 0. */
void local_node_init(struct local_node *n, const char *directory, int id);
/* Returns ret, which is DIRECTORY/nN and then the suffix. */
const char *local_node_path(const struct local_node *n, const char *suffix, char ret[PATH_MAX]);
/* Starts the node on its client and peer ports. `settings` has further flags, and ends with NULL. The node dies with
 * this process, unless it is detached. A failure has been reported on stderr. */
enum ctl_exit local_node_start(struct local_node *n, const char *const *settings, bool is_detached);
/* Does not block. */
bool local_node_child_is_running(struct local_node *n);
/* Is the node connected to a cluster of `size` nodes, and does it serve reads? A new cluster raises its feature level
 * only after it has begun to serve; `needs_level` also waits for that. */
bool local_node_is_ready(struct local_node *n, int size, bool needs_level);
/* Does the node report less free space than its reserve? */
bool local_node_is_short_of_disk(struct local_node *n);
/* Reports "node N WHAT" and the end of the node's log. Returns CTL_UNAVAILABLE. */
enum ctl_exit local_node_report(const struct local_node *n, const char *what);
/* Kills the child, if there is one, and frees the ports. The node's data stays. */
void local_node_close(struct local_node *n);

/* Opens another connection. */
bool local_node_connect(struct local_node *n, struct channel *ret);
/* Sends a command whose words are separated by spaces. Returns the reply, which the caller frees, or NULL. */
struct resp_value *local_node_ask(struct local_node *n, const char *command);
/* The same, where the word "?" stands for `arg`, which may contain any bytes. */
struct resp_value *local_node_ask_with(struct local_node *n, const char *command, struct bytes arg);
