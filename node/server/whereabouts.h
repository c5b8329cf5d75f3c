/* whereabouts.h - the addresses this node is to listen on: a machine, container or VPN that has just started may not
 * have them yet, nor know their names. */
#pragma once
#include "node/settings/config.h"

/* Returns when all are there. Says now and then which one is waited for. Before there is a loop. */
void whereabouts_await(const struct config *config);
