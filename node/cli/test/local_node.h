/* local_node.h - a throwaway cluster of one node, on free ports of the loopback address.
 * Its clock runs at the real pace, and can jump. */
#pragma once
#include "node/cli/base/ctl.h"
#include "node/cli/test/process_tree.h"
#include "node/client/channel.h"
#include <netinet/in.h>

/* A port that no other program is given while `fd` is open. The socket is bound, but does not listen. */
struct local_port {
    int fd;
    struct sockaddr_in endpoint;
    char address[24]; /* HOST:PORT */
};

struct local_node {
    struct local_port port, peer_port;
    struct process_tree process;
    struct channel channel;
};

/* Returns false with errno. The caller closes `fd` unless it is -1. */
bool local_port_open(struct local_port *p);

/* Removes the variables that configure a node, or a client's cluster, from this process's environment, and disables the
 * client profile. Call this before local_node_open(). */
void local_node_isolate_environment(void);
/* Starts a node whose files are in `directory`, and waits until it serves all commands. A failure has been reported on
 * stderr. Call local_node_close() in either case. */
enum ctl_exit local_node_open(struct local_node *n, const char *directory);
/* Kills the node. Its files stay. */
void local_node_close(struct local_node *n);
/* Opens another connection. */
bool local_node_connect(const struct local_node *n, struct channel *ret);
/* Sends a command whose words are separated by spaces. Returns the reply, which the caller frees, or NULL. */
struct resp_value *local_node_ask(struct local_node *n, const char *command);
