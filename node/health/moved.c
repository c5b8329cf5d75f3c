/* moved.c - compares the peer address in each node's settings with the list of members. */
#include "node/health/moved.h"
#include "node/client/fields.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Behind a name or a proxy a node listens at another address than it is known by, and has not moved. */
static bool is_missed(const struct report *r, const struct report_node *node)
{
    char key[48];
    bool missed = false;
    snprintf(key, sizeof key, "found_elsewhere_%" PRId64, node->id);
    for (int i = 0; i < r->n_nodes; i++) {
        struct report_member seen;
        if (r->nodes[i].id == node->id || !report_seen(&r->nodes[i], node->id, &seen))
            continue;
        if (!report_same_cluster(&r->nodes[i], node) || (seen.linked && report_number(&r->nodes[i], key) == 0))
            return false;
        missed = true;
    }
    return missed;
}

static size_t find(const struct report *r, bool missed, struct move ret[CLIENT_NODES_MAX])
{
    size_t n = 0;
    for (int i = 0; i < r->n_nodes; i++) {
        const struct report_node *node = &r->nodes[i];
        struct report_member known;
        struct move *m = &ret[n];
        if (!node->up || !report_seen(r->leader >= 0 ? &r->nodes[r->leader] : node, node->id, &known) ||
            !fields_copy(node->info->bytes, "peer_address", m->to, sizeof m->to) || strchr(m->to, ':') == NULL)
            continue;
        snprintf(m->id, sizeof m->id, "%" PRId64, node->id);
        memcpy(m->from, known.peer_address, sizeof m->from);
        n += strcmp(m->from, m->to) != 0 && !report_is_wildcard(m->to) && is_missed(r, node) == missed;
    }
    return n;
}

size_t moves_find(const struct report *r, struct move ret[CLIENT_NODES_MAX])
{
    return find(r, true, ret);
}

size_t moves_find_possible(const struct report *r, struct move ret[CLIENT_NODES_MAX])
{
    return find(r, false, ret);
}

void moves_judge(struct report *r)
{
    struct move moves[CLIENT_NODES_MAX];
    size_t n = moves_find(r, moves);
    for (const struct move *m = moves; m < moves + n; m++) {
        report_find(r, FINDING_WRONG, "%s is configured with the peer address %s, but the cluster lists it at %s",
                    report_name(r, strtoll(m->id, NULL, 10)).text, m->to, m->from);
        if (n == 1 && r->serves && r->n_reachable == r->n_voters)
            report_advise(r, "if the node has moved, run: holdfast member update-address %s %s", m->id, m->to);
        else
            report_advise(r, "if nodes have moved, list all nodes in --nodes and run: holdfast member relocate");
    }
}
