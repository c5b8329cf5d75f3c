/* obstacle.h - reasons why a node cannot be queried although it may be healthy. Such a node is not counted as down, and
 * the advice never suggests to replace it or to recover the cluster. */
#pragma once
#include "node/client/cause.h"

struct obstacle {
    bool responded;      /* Something responded at the node's address. */
    const char *summary; /* For the first line of a report. */
    const char *advice;
};

/* No node list was given, and nothing responds at the default addresses. */
extern const struct obstacle obstacle_no_configuration;

/* The obstacle that a client's failure shows. NULL: the node may well be down.
 * tls_works: the client has reached another node, so its CA is correct, and a silent node hangs. */
const struct obstacle *obstacle_from_cause(enum cause cause, bool tls_works);
