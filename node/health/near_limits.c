/* near_limits.c - judges every limit_NAME field of the leader, including those of a newer version. A limit
 * that is only near is a note, so that upgrades and scripts that wait for a healthy cluster continue. */
#include "node/health/near_limits.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define WARNING_PERCENT 80

bool limit_is_near(double used, double max)
{
    return max >= 1 && 100 * used >= WARNING_PERCENT * max;
}

/* judge.c reports a node that has reached max_clients. */
static void judge_connections(struct report *r, const struct report_node *node)
{
    int64_t used = report_number(node, "connected_clients"), max = report_number(node, "maxclients");
    if (!limit_is_near((double)used, (double)max))
        return;
    r->has_near_limit = true;
    if (used >= max)
        return;
    report_find(r, FINDING_NOTE, "%s is close to max_clients: %" PRId64 " of %" PRId64 " connections are in use",
                node->name, used, max);
    report_advise(r, "see docs/operating/runbook.md#too-many-connections");
}

static void judge_limit(struct report *r, const char *line)
{
    char name[40];
    double used, max;
    if (sscanf(line, "%39[a-z_]:used=%lf,max=%lf", name, &used, &max) != 3 || !limit_is_near(used, max))
        return;
    r->has_near_limit = true;
    bool is_quota = strcmp(name, "data_bytes") == 0;
    bool rejects_clients = used >= max && strcmp(name, "members") != 0;
    report_find(r, rejects_clients ? FINDING_WRONG : FINDING_NOTE,
                "the cluster %s its limit on %s: %.0f of %.0f are in use%s", used < max ? "is close to" : "has reached",
                name, used, max, is_quota && used > max ? ", so writes are rejected" : "");
    report_advise(r, "delete what is no longer needed%s: see docs/operating/runbook.md#a-limit-is-nearly-reached",
                  is_quota ? ", or raise data_quota_bytes" : "");
}

void near_limits_judge(struct report *r)
{
    static const char key[] = "\nlimit_";
    for (int i = 0; i < r->n_nodes; i++)
        judge_connections(r, &r->nodes[i]);
    if (r->leader < 0)
        return;
    for (const char *at = r->nodes[r->leader].info->bytes; (at = strstr(at, key)) != NULL; at++)
        judge_limit(r, at + strlen(key));
}
