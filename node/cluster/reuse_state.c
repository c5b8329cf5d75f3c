/* reuse_state.c - see reuse_state.h. A file is used only if the log continues it. A log that begins at index 1 rebuilds
 * the state by itself, which needs no trust in the file. */
#include "node/cluster/reuse_state.h"
#include <stdio.h>
#include <string.h>

#define LEVEL_WARNING 1

/* The index of the last entry that the log has dropped; 0: none, or the log cannot be opened. */
static uint64_t log_base(struct io *io)
{
    char error[256];
    struct log_options whose;
    struct log *log;
    if (log_look(io, error, &whose, &log) != 0)
        return 0;
    uint64_t base = log_first(log) - 1;
    log_close(log);
    return base;
}

static int take_back(struct cluster *c, const struct cluster_options *o, char error[256],
                     char ret_name[STORE_QUARANTINE_NAME_MAX])
{
    const struct quarantine_search search = {.dir = o->store.dir,
                                             .cluster_id = o->store.cluster_id,
                                             .min_applied = log_base(o->io),
                                             .excluded = o->never_reused};
    int rc = search.min_applied == 0 ? STORE_EMISSING : store_find_quarantined(&search, error, ret_name);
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
        snprintf(text, sizeof text, "the quarantined file %s is intact, and is the state file again", name);
    } else {
        snprintf(text, sizeof text, "a quarantined state file cannot be used again: %s", error);
    }
    o->owner.log(o->owner.ctx, LEVEL_WARNING, text);
    return c->store == NULL ? store_open(&o->store, error, &c->store) : 0;
}
