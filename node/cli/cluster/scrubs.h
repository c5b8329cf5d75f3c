/* scrubs.h - the state files of all nodes, looked at by the nodes themselves at the same time (SCRUB). */
#pragma once
#include "node/cli/cluster/report.h"

enum scrub_state {
    SCRUB_NOT_ASKED,
    SCRUB_UNABLE, /* It has rejected the command. */
    SCRUB_RUNNING,
    SCRUB_SOUND,
    SCRUB_DAMAGED,
    SCRUB_FAILED,
    SCRUB_GONE, /* The node does not answer any more. */
};

struct scrub {
    enum scrub_state state;
    int64_t rows, of, index, took_ms;
    char error[256];
    enum cause cause;
};

/* ret[i] is that of r->nodes[i]. Waits as long as it takes. What is wrong becomes findings. 0, or CLIENT_ENOMEM. */
int scrub_files(const struct ctl *ctl, struct report *r, struct scrub ret[CLIENT_NODES_MAX]);
const char *scrub_word(enum scrub_state state);
bool scrub_is_denied(const struct scrub *s);
