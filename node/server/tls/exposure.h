/* exposure.h - protected mode: a port that other machines can reach needs a credential. Only the settings count, because
 * a node can lose whatever its data directory holds. login.c has the rule for connections.
 *
 * Call these functions after trust_begin() and before the loop runs, because they may wait for a name lookup. */
#pragma once
#include "node/settings/config.h"

/* May a node run with these settings, and with its peer port at `peer_address` ("": not known)? If not, prints the open
 * ports and the command that closes them on standard error. */
[[nodiscard]] bool exposure_check(const struct config *c, const char *peer_address);
/* Can another machine connect to a peer port at this address without a credential? */
bool exposure_has_open_peer_port(const char *peer_address);
