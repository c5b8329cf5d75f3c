/* moved.h - nodes whose peer address is not the one that their cluster lists. */
#pragma once
#include "node/health/health.h"

struct move {
    char id[24], from[256], to[256];
};

/* Returns the number of nodes that have moved. */
size_t moves_find(const struct report *r, struct move ret[CLIENT_NODES_MAX]);
/* Returns the number of nodes that have another address in their settings, but are still reached at the listed one. */
size_t moves_find_possible(const struct report *r, struct move ret[CLIENT_NODES_MAX]);
/* A finding for each. */
void moves_judge(struct report *r);
