/* readiness.c - a node's own verdict comes first. The other checks cover a node that drains or lacks a setting, which
 * have their own findings, and a full disk, with which a node still serves clients through the leader. */
#include "node/health/readiness.h"
#include "node/client/fields.h"
#include <stdio.h>
#include <string.h>

bool readiness_of(const char *info, char why[READINESS_WHY_MAX])
{
    static const char prefix[] = "not ready: ";
    char readyz[READINESS_WHY_MAX] = "", setting[40] = "";
    const char *reason = NULL;
    fields_copy(info, "readyz", readyz, sizeof readyz);
    fields_copy(info, "missing_setting", setting, sizeof setting);
    if (strncmp(readyz, prefix, strlen(prefix)) == 0 && setting[0] == '\0' && fields_int(info, "draining") == 0)
        reason = readyz + strlen(prefix);
    else if (fields_int(info, "healing") != 0 || fields_int(info, "installing") != 0)
        reason = "resyncing its state";
    else if (fields_int(info, "disputed_by") != 0)
        reason = "rejected by another node";
    else if (fields_int(info, "leader_id") == 0)
        reason = "no leader is known";
    else if (fields_int(info, "log_waits_for_space") != 0)
        reason = "its disk is too full to store new log entries";
    snprintf(why, READINESS_WHY_MAX, "%s", reason != NULL ? reason : "");
    return reason == NULL;
}

void readiness_judge(struct report *r, const struct report_node *node)
{
    char why[READINESS_WHY_MAX];
    bool has_own_finding = node->healing != 0 || node->installing || report_number(node, "disputed_by") != 0 ||
                           report_number(node, "log_incomplete") != 0 || (!node->voter && node->wants_vote);
    if (!r->serves || has_own_finding || readiness_of(node->info->bytes, why))
        return;
    report_find(r, FINDING_WRONG, "%s is not ready: %s", node->name, why);
    report_advise(r, "wait for %s (holdfast status --watch); if it does not become ready, read its log", node->name);
}
