/* summary.c - what a judged report comes to: one line, and the steps to take. */
#include "node/health/health.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define LEADER_MAX (NODE_NAME_MAX + 40)

const struct obstacle *report_obstacle(const struct report *r)
{
    for (int i = 0; i < r->n_nodes; i++)
        if (r->nodes[i].obstacle != NULL)
            return r->nodes[i].obstacle;
    return NULL;
}

/* "leader node 1 (n1:7401), term 4" */
static void describe_leader(const struct report *r, char ret[LEADER_MAX])
{
    int64_t term = r->leader >= 0 ? r->nodes[r->leader].term : r->followed_term;
    if (r->leader >= 0 || r->followed_id != 0)
        snprintf(ret, LEADER_MAX, "leader %s, term %" PRId64,
                 r->leader >= 0 ? r->nodes[r->leader].name : report_name(r, r->followed_id).text, term);
    else
        snprintf(ret, LEADER_MAX, "%s", r->is_undetermined ? "leader unknown" : "no leader");
}

void report_summary(const struct report *r, char ret[REPORT_SUMMARY_MAX])
{
    const struct obstacle *obstacle = report_obstacle(r);
    int n_listed = r->n_nodes - r->n_strays;
    char leader[LEADER_MAX];
    describe_leader(r, leader);
    if (obstacle != NULL && r->n_up == 0)
        snprintf(ret, REPORT_SUMMARY_MAX, "status unknown: %s", obstacle->summary);
    else if (obstacle != NULL)
        snprintf(ret, REPORT_SUMMARY_MAX, "%d of %d nodes up, %d unknown (%s), %s", r->n_up, n_listed, r->n_unknown,
                 obstacle->summary, leader);
    else if (r->n_up == 0)
        snprintf(ret, REPORT_SUMMARY_MAX, "0 of %d nodes up, as seen from this machine", n_listed);
    else
        snprintf(ret, REPORT_SUMMARY_MAX, "%d of %d nodes up, %s", r->n_up, n_listed, leader);
}

bool report_is_healthy(const struct report *r)
{
    for (int i = 0; i < r->n_findings; i++)
        if (r->findings[i].weight != FINDING_NOTE)
            return false;
    return r->serves;
}

size_t report_steps(const struct report *r, const char *ret[REPORT_FINDINGS_MAX])
{
    size_t n = 0;
    for (enum finding_weight weight = FINDING_STOPPED; weight != FINDING_NOTE; weight--) {
        for (int i = 0; i < r->n_findings; i++) {
            bool is_new = r->findings[i].weight == weight && r->findings[i].advice[0] != '\0';
            for (size_t k = 0; is_new && k < n; k++)
                is_new = strcmp(ret[k], r->findings[i].advice) != 0;
            if (is_new)
                ret[n++] = r->findings[i].advice;
        }
    }
    if (n == 0 && !report_is_healthy(r))
        ret[n++] = "check again in a moment; if the problem persists, read the logs of the nodes named above";
    return n;
}
