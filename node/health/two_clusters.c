/* two_clusters.c - a leader and a majority prove nothing here: nodes that start with empty directories have both. */
#include "node/health/two_clusters.h"
#include "store/base/generation.h"
#include <inttypes.h>

static bool supersedes(const struct report_node *a, const struct report_node *b)
{
    return generation_supersedes(generation_from_hex(a->cluster_id, a->cluster_identity),
                                 generation_from_hex(b->cluster_id, b->cluster_identity));
}

static void advise_on_recovery(struct report *r, const struct report_node *later, const struct report_node *earlier)
{
    report_advise(r,
                  "the recovered cluster of %s supersedes that of %s; if the recovery was a rehearsal, correct your "
                  "node list, and otherwise see " RUNBOOK_TWO_CLUSTERS,
                  later->address, earlier->address);
}

static void advise(struct report *r, const struct report_node *a, const struct report_node *b)
{
    if (supersedes(a, b))
        advise_on_recovery(r, a, b);
    else if (supersedes(b, a))
        advise_on_recovery(r, b, a);
    else
        report_advise(r,
                      "keep every data directory: %s has %" PRId64 " keys at index %" PRId64 ", %s has %" PRId64
                      " at index %" PRId64 "; check your node list, and that the volumes of the emptier cluster are "
                      "mounted: see " RUNBOOK_TWO_CLUSTERS,
                      a->address, report_number(a, "keys"), a->applied_index, b->address, report_number(b, "keys"),
                      b->applied_index);
}

void two_clusters_withdraw_advice(struct report *r)
{
    for (int i = 0; i < r->n_findings; i++)
        r->findings[i].advice[0] = '\0';
}

void two_clusters_judge(struct report *r)
{
    for (const struct report_node *b = r->nodes; b < r->nodes + r->n_nodes; b++) {
        for (const struct report_node *a = r->nodes; a < b; a++) {
            if (!a->up || !b->up || report_same_cluster(a, b))
                continue;
            two_clusters_withdraw_advice(r);
            report_find(r, FINDING_WRONG, "%s and %s belong to different clusters", node_name(a->id, a->address).text,
                        node_name(b->id, b->address).text);
            advise(r, a, b);
        }
    }
}
