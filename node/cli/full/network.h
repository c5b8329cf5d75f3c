/* network.h - checks a node's address against this machine's network. A function that returns an exit status has
 * reported its failure on standard error. */
#pragma once
#include "node/cli/setup/bundle.h"

/* Fails unless the host is, or resolves to, an address of this machine. */
enum ctl_exit network_check_local(const struct machine *m);
/* Returns the host for the node to listen on: its own, or a wildcard if other machines could not reach it there. */
const char *network_listen_host(const struct bundle *b);
/* Fails if another process listens on one of the node's ports. */
enum ctl_exit network_check_ports(const struct machine *m, const char *listen_host);
