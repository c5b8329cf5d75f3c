/* hold_file.c - keeps the remembered holder of the feature level (levels.h) across restarts. The last release must be
 * able to read the log and the state meanwhile, so the holder's ID has a file of its own. */
#include "node/server/logging/log.h"
#include "node/server/member/lifecycle/steps.h"
#include "node/server/member/status/status.h"
#include "store/base/disk.h"
#include "store/base/file.h"
#include "store/base/text_file.h"
#include "store/text/number.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define HOLD_FILE "level-holder"

int node_load_hold(struct node *n, char error[256])
{
    char path[NODE_PATH_BYTES], text[32];
    int64_t id;
    node_path_in(n, HOLD_FILE, path);
    if (!disk_exists(path))
        return 0;
    if (!text_file_read_state(path, text, sizeof text) || !number_read_int(text, strlen(text), &id) || id <= 0) {
        snprintf(error, 256,
                 "cannot read a node ID from the file " HOLD_FILE " in the data directory; delete the file, and set "
                 "feature_level_max to keep the feature level from rising");
        return NODE_EXIT_DATA_DIR;
    }
    n->cluster.levels.remembered = n->hold_file.stored = (uint64_t)id;
    return 0;
}

static bool store_holder(const struct node *n, uint64_t id)
{
    char path[NODE_PATH_BYTES], text[32];
    node_path_in(n, HOLD_FILE, path);
    if (id == 0)
        return unlink(path) == 0 || errno == ENOENT;
    snprintf(text, sizeof text, "%" PRIu64, id);
    disk_sync_bans--; /* The holder changes only a few times in an upgrade. */
    io_uv_call_begins(n->io);
    bool is_stored = file_replace(path, bytes_of_text(text), 0600);
    io_uv_call_ends(n->io);
    disk_sync_bans++;
    return is_stored;
}

static void log_orphan(struct node *n)
{
    uint64_t orphan = node_level_orphan(n);
    if (orphan == 0 || orphan == n->hold_file.logged_orphan)
        return;
    n->hold_file.logged_orphan = orphan;
    log_warning("the feature level stays at %u, because the members have taken over the hold (feature_level_max) of "
                "the removed node %" PRIu64 "; to end the hold, run: holdfast call CONFIG SET feature_level_max 0",
                node_level(n), orphan);
}

/* If the write fails, for example on a full disk, the next call retries it. */
void node_keep_hold(struct node *n)
{
    struct hold_file *f = &n->hold_file;
    uint64_t holder = node_level(n) < LEVEL_NEWEST ? n->cluster.levels.remembered : 0;
    log_orphan(n);
    if (holder == f->stored)
        return;
    bool is_stored = store_holder(n, holder);
    if (is_stored)
        f->stored = holder;
    else if (!f->has_failed)
        log_warning("cannot write the file " HOLD_FILE ": %s", strerror(errno));
    f->has_failed = !is_stored;
}
