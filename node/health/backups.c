/* backups.c - the newest time that any node reports counts. The nodes exchange that time
 * (node/server/member/peers/backup_time.c), so it survives the loss of the node that made the backup. */
#include "node/health/backups.h"
#include "node/client/fields.h"
#include <inttypes.h>

#define HOUR_S ((int64_t)3600)
#define TOO_OLD_S (26 * HOUR_S) /* As in the alert HoldfastBackupTooOld. */
#define ADVICE "an administrator can run 'holdfast backup FILE', and see docs/operating/backups.md#scheduled-backups"

void backups_judge(struct report *r)
{
    int64_t last_s = -1, age_s = 0;
    for (const struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++) {
        int64_t at_s;
        if (node->up && fields_number(node->info->bytes, "last_backup_time", &at_s) && at_s > last_s) {
            last_s = at_s;
            age_s = report_number(node, "server_time_usec") / 1000000 - at_s;
        }
    }
    bool is_complete = r->n_up >= r->n_voters;
    if (!r->serves || last_s < 0 || (last_s > 0 && age_s <= TOO_OLD_S))
        return;
    if (last_s == 0)
        report_find(r, FINDING_NOTE, "%s; " ADVICE,
                    is_complete ? "the cluster has never been backed up"
                                : "the cluster has never been backed up, according to the nodes that respond");
    else if (age_s < 48 * HOUR_S)
        report_find(r, FINDING_NOTE, "the last backup is %" PRId64 " hours old; " ADVICE, age_s / HOUR_S);
    else
        report_find(r, FINDING_NOTE, "the last backup is %" PRId64 " days old; " ADVICE, age_s / (24 * HOUR_S));
}
