/* route.h - decides how `holdfast call` sends a command: whether a retry is safe, and how long the reply may take. */
#pragma once
#include "node/cli/base/ctl.h"

enum route_kind {
    ROUTE_READ,       /* Retried as it is. */
    ROUTE_WRITE,      /* Retried inside ONCE. */
    ROUTE_IDEMPOTENT, /* A write that ONCE rejects, and whose late copy can harm nothing. */
    ROUTE_ADMIN,      /* Never retried once it was sent, because a retry could run it on a second node. */
    ROUTE_UNKNOWN,    /* The user may not run COMMAND INFO. Sent like ROUTE_ADMIN. */
};

/* Rejects a command whose effect would end with this process's connection or session. */
enum ctl_exit route_check(const struct client_request *request);
/* Rejects a key or name outside the namespace, as state.command does in Lua. A failure has been reported. */
enum ctl_exit route_check_names(const struct ctl *ctl, const struct client_request *request);
/* Asks the cluster about the command. A failure has been reported. */
enum ctl_exit route_find(const struct ctl *ctl, const struct client_request *request, enum route_kind *ret);
/* How long the server may delay its reply on purpose. */
unsigned route_wait_ms(const struct client_request *request);
