/* bootstrap.c - a node of `holdfast setup` is recognized by the receipt of its installation (node/cli/setup/layout.c).
 * A setting would miss the nodes that version 0.3 installed. */
#include "node/server/joining/bootstrap.h"
#include "store/base/file.h"
#include <limits.h>
#include <string.h>
#include <unistd.h>

#define PATH_BYTES (PATH_MAX + 64)
#define SETUP_CLUSTER_PREFIX "holdfast-"

/* If `path` is DIR/STEM[-N].TYPE, the receipt is DIR/.node[-N].installed. */
static bool has_receipt_alongside(const char *path, const char *stem)
{
    char receipt[PATH_BYTES];
    const char *name = basename(path);
    if (strncmp(name, stem, strlen(stem)) != 0)
        return false;
    const char *instance = name + strlen(stem);
    snprintf(receipt, sizeof receipt, "%.*s.node%.*s.installed", (int)(name - path), path, (int)strcspn(instance, "."),
             instance);
    return access(receipt, F_OK) == 0;
}

/* An installation prefix moves the settings file, and an operator may use another certificate. */
static bool is_from_setup(const struct config *c)
{
    return strncmp(c->cluster_name, SETUP_CLUSTER_PREFIX, strlen(SETUP_CLUSTER_PREFIX)) == 0 &&
           (has_receipt_alongside(c->file, "holdfast") || has_receipt_alongside(c->tls_cert_file, "node"));
}

static const char *permit_path(const struct config *c, char ret[PATH_BYTES])
{
    snprintf(ret, PATH_BYTES, "%s/" BOOTSTRAP_PERMIT_FILE, c->data_dir);
    return ret;
}

bool bootstrap_is_allowed(const struct config *c, char error[256])
{
    char path[PATH_BYTES];
    if ((c->allow_bootstrap && !is_from_setup(c)) || access(permit_path(c, path), F_OK) == 0)
        return true;
    snprintf(error, 256,
             "the data directory %.70s is empty or has no meta file, and %s. Is its volume mounted? If the data is "
             "lost, see "
             "docs/operating/runbook.md",
             c->data_dir,
             c->allow_bootstrap ? "a node of 'holdfast setup' bootstraps only once" : "allow_bootstrap is off");
    return false;
}

void bootstrap_remove_permit(const struct config *c)
{
    char path[PATH_BYTES];
    if (unlink(permit_path(c, path)) == 0)
        (void)file_sync_parent(path); /* A failed fsync stops the node: see disk.h. */
}
