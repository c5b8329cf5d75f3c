/* metrics_token.h - the bearer token with which Prometheus gets the metrics that name users. The token is a file in the
 * cluster's directory. Nodes get only its SHA-256. */
#pragma once
#include "node/cli/base/ctl.h"

#define METRICS_TOKEN_FILE "metrics_token"

struct metrics_token {
    char text[128], hash[65];
};

/* Creates the file if the directory has none. A failure has been reported on standard error. */
[[nodiscard]] enum ctl_exit metrics_token_load(const char *dir, struct metrics_token *ret);
