/* fetch.h - a backup or an export from one node, through its client port. */
#pragma once
#include "node/cli/transfer/draft.h"
#include "store/files/copy.h"

struct fetch {
    struct client *client;
    int node; /* Its place in the client's list. */
    unsigned timeout_ms;
    bool may_be_stale;
    const char *pattern;   /* An export fails unless the user may read some name that matches. */
    struct draft *into;    /* Whatever is in it is replaced. */
    struct copy_info info; /* Only of a backup. */
    bool is_export;
};

/* True: it has arrived, and every page and row of a backup was checked here. If the user may not make a backup, a
 * temporary draft gets an export instead, which only dump_file() can read. */
bool fetch_backup(struct job *j, struct fetch *f);
