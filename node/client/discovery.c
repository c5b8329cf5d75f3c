/* discovery.c - members are learned only from a node that the client reaches at an advertised address.
 * Behind a proxy, NAT or tunnel, the advertised addresses may be unreachable or belong to other servers. Trying them
 * would delay a failover, and could send the password to the wrong place. */
#include "node/client/fields.h"
#include "node/client/leader_conn.h"
#include <stdio.h>
#include <string.h>

static bool is_text(const struct resp_value *v)
{
    return v->type == RESP_BULK || v->type == RESP_VERBATIM;
}

/* ---- The cluster and the leader ---- */

void discovery_read_cluster(const struct resp_value *identity, char ret[CLUSTER_TEXT_MAX])
{
    ret[0] = '\0';
    if (is_text(identity) && fields_copy(identity->bytes, "cluster_id", ret, CLUSTER_TEXT_MAX))
        fields_copy(identity->bytes, "cluster_identity", ret + strlen(ret), CLUSTER_TEXT_MAX - strlen(ret));
}

int64_t discovery_read_number(const struct node_conn *c, const char *field, int64_t otherwise)
{
    int64_t n;
    return is_text(c->identity) && fields_number(c->identity->bytes, field, &n) ? n : otherwise;
}

int discovery_find_leader(const struct leader_conn *s, const struct node_conn *c)
{
    char text[ADDRESS_HOST_MAX + 16];
    struct address address;
    if (!is_text(c->identity))
        return -1;
    if (fields_copy(c->identity->bytes, "role", text, sizeof text) && strcmp(text, "leader") == 0)
        return c->node;
    if (!fields_copy(c->identity->bytes, "leader_client_address", text, sizeof text) ||
        !address_parse(text, strlen(text), &address))
        return -1;
    int node = node_list_find(&s->nodes, address.name);
    return node >= 0 && node_list_is_usable(&s->nodes, node) ? node : -1;
}

/* ---- Learning ---- */

static bool address_after(const char *line, const char *key, struct address *ret)
{
    const char *found = memmem(line, strcspn(line, "\r\n"), key, strlen(key));
    size_t len = found != NULL ? strcspn(found + strlen(key), ",\r\n") : 0;
    return len > 0 && address_parse(found + strlen(key), len, ret);
}

static bool with_port(const struct address *host, const char *port, struct address *ret)
{
    char text[sizeof ret->name];
    snprintf(text, sizeof text, host->name[0] == '[' ? "[%s]:%s" : "%s:%s", host->host, port);
    return address_parse(text, strlen(text), ret);
}

/* A node that listens on a wildcard address advertises it by default. Its peer address then names its machine. */
static bool parse_member(const char *line, struct address *ret)
{
    struct address peer;
    if (!address_after(line, ",client=", ret))
        return false;
    if (strcmp(ret->host, "0.0.0.0") != 0 && strcmp(ret->host, "::") != 0 && !address_after(line, ",client=:", &peer))
        return true;
    return address_after(line, ":address=", &peer) && with_port(&peer, ret->port, ret);
}

static void parse_members(const char *info, struct addresses *ret)
{
    ret->n = 0;
    for (const char *at = info; ret->n < CLIENT_NODES_MAX && (at = strstr(at, "\nmember_")) != NULL;)
        ret->n += parse_member(++at, &ret->all[ret->n]);
}

struct match {
    int n, member;   /* How many members have the address, and one of them. */
    bool is_pending; /* A lookup in progress may add one. */
};

static struct match match_members(const struct address *address, const struct addresses *members)
{
    struct match match = {0};
    struct endpoints own, other;
    bool is_resolved = resolver_peek(address->host, address->port, &own) == 0;
    for (int i = 0; i < members->n; i++) {
        int rc = resolver_peek(members->all[i].host, members->all[i].port, &other);
        match.is_pending |= rc == RESOLVER_PENDING;
        if (strcmp(address->name, members->all[i].name) == 0 ||
            (is_resolved && rc == 0 && endpoints_overlap(&own, &other))) {
            match.n++;
            match.member = i;
        }
    }
    return match;
}

/* Nodes do not advertise tls_listen. If all configured nodes have one port, the members probably have it too.
 * A wrong guess fails the TLS handshake or the check of the cluster. */
static struct match match_on_tls_port(const struct leader_conn *s, const struct address *here,
                                      struct addresses *members)
{
    for (const struct known_node *node = s->nodes.all; node < s->nodes.all + s->nodes.n; node++)
        if (node->is_configured && strcmp(node->address.port, here->port) != 0)
            return (struct match){0};
    for (int i = 0; i < members->n; i++)
        if (!with_port(&members->all[i], here->port, &members->all[i]))
            return (struct match){0};
    struct match match = match_members(here, members);
    return match.n > 1 ? (struct match){0} : match; /* Members on one machine cannot share a port. */
}

/* A member that is configured under another name keeps that name, so that it is not tried twice. */
static void use_configured_names(const struct node_list *nodes, struct addresses *members)
{
    for (const struct known_node *node = nodes->all; node < nodes->all + nodes->n; node++) {
        if (!node->is_configured || addresses_contain(members, node->address.name))
            continue;
        struct match match = match_members(&node->address, members);
        if (match.n == 1 && node->shun_ms == 0) /* A name that has failed may be that of a former member. */
            members->all[match.member] = node->address;
    }
}

/* Returns true if the client reaches this node at an advertised address, or may do so. */
static bool learn_members(struct leader_conn *s, const struct node_conn *c)
{
    const struct address *address = &s->nodes.all[c->node].address;
    struct addresses members;
    if (c->cluster[0] == '\0' || client_group_options(s->group)->only_node != NULL)
        return false;
    parse_members(c->identity->bytes, &members);
    struct match here = match_members(address, &members);
    if (here.n == 0 && !here.is_pending && c->channel.tls != NULL)
        here = match_on_tls_port(s, address, &members);
    if (here.n > 0 && discovery_read_number(c, "leader_id", 0) != 0) {
        use_configured_names(&s->nodes, &members);
        client_group_set_members(s->group, c->cluster, &members);
        client_group_update(s->group, s);
    }
    return here.n > 0 || here.is_pending;
}

void discovery_learn(struct leader_conn *s, const struct node_conn *c)
{
    if ((learn_members(s, c) || node_list_count_usable(&s->nodes) > 1) && !s->is_heartbeat)
        client_group_heartbeat(s->group, s, c);
}
