/* fetch.h - a backup from one node, through its client port. */
#pragma once
#include "node/cli/transfer/draft.h"
#include "store/files/copy.h"

struct fetch {
    struct client *client;
    int node; /* Its place in the client's list. */
    unsigned timeout_ms;
    bool may_be_stale;
    struct draft *into; /* Whatever is in it is replaced. */
    struct copy_info info;
};

/* True: it has arrived, and every page and row of it was checked here. */
bool fetch_backup(struct job *j, struct fetch *f);
