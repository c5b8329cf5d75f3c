/* cluster_pin.c - compares a node's cluster with that of the leader_conn, and with that of the group's members. */
#include "node/client/fields.h"
#include "node/client/leader_conn.h"
#include "store/base/generation.h"
#include <stdio.h>
#include <string.h>

#define ID_DIGITS (2 * GENERATION_ID_BYTES)

static bool begins_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

bool cluster_may_be_same(const char *a, const char *b)
{
    return begins_with(a, b) || begins_with(b, a);
}

static struct generation generation_from_text(const char *cluster)
{
    return generation_from_hex(cluster, cluster + strnlen(cluster, ID_DIGITS));
}

bool cluster_supersedes(const char *later, const char *earlier)
{
    return strncmp(later, earlier, ID_DIGITS) != 0 &&
           generation_supersedes(generation_from_text(later), generation_from_text(earlier));
}

static bool conflicts(const char *reported, const char *known)
{
    return !cluster_may_be_same(reported, known) && !cluster_supersedes(reported, known);
}

static bool is_superseded(const struct leader_conn *s, const char *cluster)
{
    return cluster_supersedes(s->cluster, cluster) || cluster_supersedes(s->members_cluster, cluster);
}

static enum pin_verdict reject(struct leader_conn *s, const struct node_conn *c, const char *why)
{
    leader_conn_fail(s, c->node, CAUSE_WRONG_SERVER, why);
    return PIN_REJECTED;
}

static enum pin_verdict reject_for(struct leader_conn *s, const struct node_conn *c, int own_node)
{
    snprintf(s->message, sizeof s->message, "%.225s and %.225s belong to different clusters; correct the node list",
             s->nodes.all[c->node].address.name, s->nodes.all[own_node].address.name);
    s->cause = CAUSE_WRONG_SERVER;
    s->cluster_at = own_node;
    return PIN_REJECTED;
}

/* The client's cluster counts as replaced if no node reports it, and the node that once did reports the new one. */
static enum pin_verdict judge_conflict(struct leader_conn *s, const struct node_conn *c, bool is_surveyed)
{
    bool is_replaced = !conflicts(c->cluster, s->cluster);
    for (const struct node_conn *other = s->conns; other < s->conns + LEADER_CONN_CONNS_MAX; other++) {
        if (other->state < NODE_CONN_IDENTIFIED || other->cluster[0] == '\0')
            continue;
        if (other->state == NODE_CONN_READY)
            return cluster_may_be_same(other->cluster, c->cluster) ? PIN_ADMITTED : reject_for(s, c, other->node);
        is_replaced |= other->node == s->cluster_at && cluster_may_be_same(other->cluster, c->cluster);
    }
    if (!is_surveyed)
        return PIN_DOUBTFUL;
    return is_replaced ? PIN_ADMITTED : reject_for(s, c, s->cluster_at);
}

/* Nobody has configured a learned address, so only a successor counts there as a replacement. */
static bool is_member_or_successor(const struct leader_conn *s, const char *cluster)
{
    return cluster_supersedes(cluster, s->cluster) || (cluster[0] != '\0' && cluster_may_be_same(cluster, s->cluster) &&
                                                       cluster_may_be_same(cluster, s->members_cluster));
}

enum pin_verdict cluster_pin_judge(struct leader_conn *s, const struct node_conn *c, bool is_surveyed)
{
    if (!s->nodes.all[c->node].is_configured && !is_member_or_successor(s, c->cluster))
        return reject(s, c, "the server at this advertised address is not a member of the cluster");
    if (is_superseded(s, c->cluster))
        return reject(s, c,
                      "a recovery has superseded this node's cluster; if the recovery was undone, restart this client");
    bool goes_by_group = begins_with(s->members_cluster, s->cluster);
    enum pin_verdict verdict =
        conflicts(c->cluster, s->cluster) || (goes_by_group && conflicts(c->cluster, s->members_cluster))
            ? judge_conflict(s, c, is_surveyed)
            : PIN_ADMITTED;
    if (verdict != PIN_ADMITTED || c->cluster[0] == '\0' ||
        (s->cluster[0] != '\0' && cluster_may_be_same(s->cluster, c->cluster)))
        return verdict;
    s->n_replacements += s->reported[0] != '\0';
    fields_copy(c->identity->bytes, "cluster_id", s->cluster, sizeof s->cluster);
    s->cluster_at = c->node;
    return PIN_ADMITTED;
}

bool cluster_pin_allows(const struct leader_conn *s, const struct node_conn *c)
{
    return cluster_may_be_same(s->cluster, c->cluster) && !is_superseded(s, c->cluster);
}

void cluster_pin_served(struct leader_conn *s)
{
    if (strlen(s->reported) <= strlen(s->cluster))
        return;
    memcpy(s->cluster, s->reported, sizeof s->cluster);
    s->cluster_at = s->at;
}

static bool is_member(const char *info, const struct address *address, bool must_be_linked)
{
    char part[sizeof address->name + 16];
    snprintf(part, sizeof part, ",client=%s,", address->name);
    const char *line = strstr(info, part), *linked = ",linked=1";
    return line != NULL && (!must_be_linked || memmem(line, strcspn(line, "\n"), linked, strlen(linked)) != NULL);
}

bool cluster_pin_suspects(const struct leader_conn *s, const struct node_conn *c, int node, bool is_thorough)
{
    const struct known_node *known = &s->nodes.all[node];
    return node != c->node && known->is_configured && (is_thorough || !known->is_alias) &&
           generation_from_text(c->cluster).family != 0 && !is_member(c->identity->bytes, &known->address, is_thorough);
}
