/* reuse_state.c - see reuse_state.h. A file is used only if the log continues it. A log that begins at index 1 rebuilds
 * the state by itself, which needs no trust in the file. */
#include "node/server/cluster/reuse_state.h"
#include <stdio.h>
#include <string.h>

#define LEVEL_WARNING 1

/* Narrows the search to files that the log continues. False: the log begins at index 1, or cannot be opened. */
static bool match_log(struct io *io, struct quarantine_search *search)
{
    char error[256];
    struct log_options whose;
    struct log *log;
    if (log_look(io, error, &whose, &log) != 0)
        return false;
    search->min_applied = log_first(log) - 1;
    search->identity = log_identity(log);
    log_close(log);
    return search->min_applied > 0;
}

static int take_back(struct cluster *c, const struct cluster_options *o, char error[256],
                     char ret_name[STORE_QUARANTINE_NAME_MAX])
{
    struct quarantine_search search = {
        .dir = o->store.dir, .cluster_id = o->store.cluster_id, .excluded = o->never_reused};
    int rc = match_log(o->io, &search) ? store_find_quarantined(&search, error, ret_name) : STORE_EMISSING;
    if (rc != 0)
        return rc;
    store_abandon(c->store);
    c->store = NULL;
    return store_unquarantine(o->store.dir, ret_name, error);
}

int cluster_reuse_state(struct cluster *c, const struct cluster_options *o, char error[256])
{
    char name[STORE_QUARANTINE_NAME_MAX], text[400];
    if (!o->reuses_state || store_applied(c->store) != 0)
        return 0;
    int rc = take_back(c, o, error, name);
    if (rc == STORE_EMISSING)
        return 0;
    if (rc == 0) {
        memcpy(c->reused_name, name, sizeof name);
        snprintf(text, sizeof text, "the quarantined file %s is intact and was restored as the state file", name);
    } else {
        snprintf(text, sizeof text, "cannot restore a quarantined state file: %s", error);
    }
    o->owner.log(o->owner.ctx, LEVEL_WARNING, text);
    return c->store == NULL ? store_open(&o->store, error, &c->store) : 0;
}
