/* clock_file.c - starts the manual clock (manual_clock.h). The log has the replicated clock, and a file has the offset
 * of the Unix time, so both continue after a restart. A start on the real clock deletes the file. */
#include "node/server/member/lifecycle/steps.h"
#include "node/server/logging/log.h"
#include "store/base/clock.h"
#include "store/base/file.h"
#include "store/text/calendar.h"
#include "store/text/number.h"
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#define CLOCK_FILE "manual-clock"

static int64_t read_unix_ms(const void *cluster)
{
    return manual_clock_unix_ms(cluster);
}

/* The Unix time starts at a whole second, so that a test does not depend on the fraction. */
static bool create_file(struct cluster *c, const char *path)
{
    char text[32];
    c->manual.offset_ms = clock_wall_ms() / 1000 * 1000 - (int64_t)manual_clock_now_ms(c);
    snprintf(text, sizeof text, "%" PRId64, c->manual.offset_ms);
    return file_replace(path, bytes_of_text(text), 0600);
}

static bool load_file(struct cluster *c, const char *path)
{
    char text[32];
    int64_t *ms = &c->manual.offset_ms;
    errno = EINVAL;
    return file_read_text(path, text, sizeof text) > 0 && number_read_int(text, strlen(text), ms) &&
           *ms / 1000 > -CALENDAR_END_S && *ms / 1000 < CALENDAR_END_S;
}

int node_open_clock(struct node *n, char error[256])
{
    char path[NODE_PATH_BYTES];
    struct replica_status s;
    node_path_in(n, CLOCK_FILE, path);
    if (!n->config.manual_clock) {
        if (unlink(path) == 0)
            log_warning("this node last ran with manual_clock: TTLs continue, and the Unix time is the real one again");
        return 0;
    }
    replica_status(n->cluster.replica, &s);
    if (s.n_members != 1 || s.members[0].member.id != n->config.node_id) {
        snprintf(error, 256,
                 "manual_clock needs a single node, but the data directory belongs to a larger cluster; remove the "
                 "setting, or use an empty directory");
        return NODE_EXIT_USAGE;
    }
    manual_clock_start(&n->cluster, n->config.manual_clock_runs);
    if (!(disk_exists(path) ? load_file : create_file)(&n->cluster, path)) {
        snprintf(error, 256, "cannot use the file " CLOCK_FILE " in the data directory: %s", strerror(errno));
        return NODE_EXIT_DATA_DIR;
    }
    clock_wall_override(read_unix_ms, &n->cluster);
    log_warning("manual_clock is on: %s; use it only for tests",
                n->config.manual_clock_runs ? "the time can jump"
                                            : "nothing expires until CLOCK ADVANCE moves the time");
    return 0;
}
