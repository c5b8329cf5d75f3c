/* show.c - formats keys, clusters and the contents of backups. */
#include "node/cli/base/show.h"
#include "node/cli/base/text.h"
#include "store/base/escape.h"
#include "store/files/copy.h"
#include <inttypes.h>
#include <stdio.h>

void show_key(const char *bytes, size_t len)
{
    escape_print(stdout, bytes_at(bytes, len), text_is_for_terminal() ? ESCAPE_LINE : ESCAPE_PIPED_KEY);
}

const char *show_cluster(const uint8_t *cluster_id, uint64_t identity, char ret[SHOW_CLUSTER_BYTES])
{
    char id[STORE_CLUSTER_HEX_BYTES], hex[STORE_IDENTITY_HEX_BYTES];
    if (identity == 0)
        return store_cluster_hex(cluster_id, ret);
    snprintf(ret, SHOW_CLUSTER_BYTES, "%s (identity %s)", store_cluster_hex(cluster_id, id),
             store_identity_hex(identity, hex));
    return ret;
}

const char *show_contents(uint64_t keys, const struct copy_jobs *jobs, char ret[SHOW_CONTENTS_BYTES])
{
    int len = snprintf(ret, SHOW_CONTENTS_BYTES, "%" PRIu64 " key%s", keys, keys == 1 ? "" : "s");
    if (jobs->queues + jobs->workflows + jobs->schedules > 0)
        snprintf(ret + len, SHOW_CONTENTS_BYTES - (size_t)len,
                 ", %" PRId64 " queue%s, %" PRId64 " workflow%s and %" PRId64 " schedule%s", jobs->queues,
                 jobs->queues == 1 ? "" : "s", jobs->workflows, jobs->workflows == 1 ? "" : "s", jobs->schedules,
                 jobs->schedules == 1 ? "" : "s");
    return ret;
}
