/* fitness.c - a node knows its links and its own state, and only the comparison with the leader shows its lag. */
#include "node/cli/cluster/fitness.h"
#include "node/health/readiness.h"
#include <inttypes.h>
#include <stdio.h>

/* Returns the ID of a member that the node has no link with, or 0. */
static int64_t missing_link(const struct report *r, const struct report_node *node)
{
    struct report_member seen;
    for (int m = 0; m < r->n_members; m++)
        if (r->members[m].id != node->id &&
            (!report_seen(node, r->members[m].id, &seen) || !seen.linked || seen.is_stalled))
            return r->members[m].id;
    return 0;
}

bool fitness_of_member(const struct report *r, int64_t id, char why[FITNESS_WHY_MAX])
{
    const struct report_node *node = report_node_by_id(r, id);
    char reason[READINESS_WHY_MAX];
    if (node == NULL)
        snprintf(why, FITNESS_WHY_MAX, "cannot be reached: its client address is unknown, so it may be down");
    else if (!node->up)
        snprintf(why, FITNESS_WHY_MAX, "%s", node->why);
    else if (node->draining)
        snprintf(why, FITNESS_WHY_MAX, "is shutting down");
    else if (!readiness_of(node->info->bytes, reason))
        snprintf(why, FITNESS_WHY_MAX, "is not ready: %s", reason);
    else if (missing_link(r, node) != 0)
        snprintf(why, FITNESS_WHY_MAX, "is not linked with %s", report_name(r, missing_link(r, node)).text);
    else if (r->leader < 0 || node->leader_id != r->nodes[r->leader].id)
        snprintf(why, FITNESS_WHY_MAX, "has no leader");
    else if (node->lag > REPORT_LAG_WORTH_TELLING || !r->serves)
        snprintf(why, FITNESS_WHY_MAX, "has not caught up: it is %" PRId64 " entries behind", node->lag);
    else
        return true;
    return false;
}

static bool is_up(const struct report *r, int64_t id)
{
    const struct report_node *node = report_node_by_id(r, id);
    return node != NULL && node->up;
}

bool fitness_of_cluster(const struct report *r, char why[FITNESS_WHY_MAX])
{
    char reason[FITNESS_WHY_MAX];
    bool is_fit = r->n_members > 0;
    if (!is_fit)
        snprintf(why, FITNESS_WHY_MAX, "could not list the members: %.260s %s", r->nodes[0].address, r->nodes[0].why);
    for (const struct report_member *m = r->members; m < r->members + r->n_members; m++) {
        if (fitness_of_member(r, m->id, reason) || (!is_fit && is_up(r, m->id)))
            continue;
        snprintf(why, FITNESS_WHY_MAX, "%s %.400s", report_name(r, m->id).text, reason);
        is_fit = false;
    }
    return is_fit;
}
