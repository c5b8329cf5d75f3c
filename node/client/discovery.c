/* discovery.c - members are learned only from a node that the client reaches at an advertised address.
 * Behind a proxy, NAT or tunnel, the advertised addresses may be unreachable or belong to other servers. Trying them
 * would delay a failover, and could send the password to the wrong place. */
#include "node/client/discovery.h"
#include "node/client/fields.h"
#include "raft/net/resolver.h"
#include <stdio.h>
#include <string.h>

#define CLUSTER_ID_LEN 32
#define INFO_LINE_MAX 700

static bool is_text(const struct resp_value *v)
{
    return v->type == RESP_BULK || v->type == RESP_VERBATIM;
}

/* ---- Asking ---- */

enum method {
    BY_INFO,     /* Needs the permission +info. */
    BY_DISCOVER, /* Cheap, and open to all users, but new in 0.4. */
    BY_LIST,     /* MEMBER LIST and SENTINEL MYID, for an older node and a user without @dangerous. */
    N_METHODS,
};

static const struct resp_value *map_field(const struct resp_value *map, const char *name)
{
    static const struct resp_value none = {.type = RESP_INT};
    for (int64_t i = 0; map->type == RESP_ARRAY && i + 1 < map->n; i += 2)
        if (is_text(&map->parts[i]) && strcmp(map->parts[i].bytes, name) == 0)
            return &map->parts[i + 1];
    return &none;
}

static void put_listed_member(struct buf *text, const struct resp_value *map)
{
    const struct resp_value *peer = map_field(map, "peer_address"), *client = map_field(map, "client_address");
    long long id = map_field(map, "id")->n;
    char line[INFO_LINE_MAX];
    if (!is_text(peer) || !is_text(client))
        return;
    snprintf(line, sizeof line, "member_%lld:address=%.300s,client=%.300s,linked=%d\r\n", id, peer->bytes,
             client->bytes, map_field(map, "linked")->n != 0);
    buf_append(text, line, strlen(line));
    snprintf(line, sizeof line, "leader_id:%lld\r\n", id);
    if (map_field(map, "leader")->n != 0)
        buf_append(text, line, strlen(line));
}

/* Replaces *list by the same facts in the format of INFO. Without memory, *list stays, and nothing is learned. */
static void list_to_info(struct resp_value **list, const char *sentinel_id)
{
    struct buf text = {0}, wire = {0};
    struct resp_scan scan = {0};
    struct resp_value *info;
    char line[INFO_LINE_MAX];
    snprintf(line, sizeof line, "cluster_id:%.*s\r\n", CLUSTER_ID_LEN, sentinel_id);
    buf_append(&text, line, strlen(line));
    for (int64_t i = 0; i < (*list)->n; i++)
        put_listed_member(&text, &(*list)->parts[i]);
    resp_bulk(&wire, text.text, text.len);
    if (!text.failed && !wire.failed && resp_value_scan(&scan, wire.text, wire.len) == RESP_VALUE_DONE &&
        resp_value_build(&scan, wire.text, &info) == RESP_VALUE_DONE) {
        resp_value_free(*list);
        *list = info;
    }
    buf_release(&text);
    buf_release(&wire);
}

static int ask_by(enum method method, struct leader_conn *s, int node, struct channel *ch, int64_t deadline_ms,
                  struct resp_value **ret)
{
    static const char *const requests[N_METHODS][3] = {
        {"INFO", "holdfast"}, {"MEMBER", "DISCOVER", "POLL"}, {"MEMBER", "LIST"}};
    static const char *const myid[] = {"SENTINEL", "MYID"};
    struct resp_value *id = NULL;
    int argc = method == BY_DISCOVER && s->is_poll ? 3 : 2;
    int rc = method == BY_LIST ? leader_conn_ask(s, node, ch, 2, myid, deadline_ms, &id) : 0;
    if (rc == 0)
        rc = leader_conn_ask(s, node, ch, argc, requests[method], deadline_ms, ret);
    if (rc == 0 && id != NULL && is_text(id) && (*ret)->type == RESP_ARRAY)
        list_to_info(ret, id->bytes);
    resp_value_free(id);
    return rc;
}

static bool is_unsupported(enum method method, const struct resp_value *reply)
{
    return leader_conn_reply_is(reply, "NOPERM") || (method == BY_DISCOVER && leader_conn_reply_is(reply, "ERR"));
}

int discovery_ask(struct leader_conn *s, int node, struct channel *ch, int64_t deadline_ms, struct resp_value **ret)
{
    static const enum method usual[] = {BY_INFO, BY_DISCOVER, BY_LIST}, cheapest[] = {BY_DISCOVER, BY_INFO, BY_LIST};
    for (;; ch->n_unsupported++) {
        struct resp_value *reply;
        enum method method = (s->is_poll ? cheapest : usual)[ch->n_unsupported % N_METHODS];
        int rc = ask_by(method, s, node, ch, deadline_ms, &reply);
        if (rc != 0)
            return rc;
        if (ch->n_unsupported == N_METHODS || !is_unsupported(method, reply)) {
            *ret = reply;
            return 0;
        }
        resp_value_free(reply);
    }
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
static struct match match_on_tls_port(const struct leader_conn *s, struct addresses *members)
{
    const struct address *here = &s->nodes.all[s->at].address;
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

void discovery_learn(struct leader_conn *s, const struct resp_value *reply)
{
    struct addresses members;
    int64_t leader, keep_open;
    s->keeps_poll = is_text(reply) && fields_number(reply->bytes, "keep_open", &keep_open) && keep_open != 0;
    s->knows_leader = is_text(reply) && fields_number(reply->bytes, "leader_id", &leader) && leader != 0;
    if (!is_text(reply) || s->reported[0] == '\0' || client_group_options(s->group)->only_node != NULL)
        return;
    parse_members(reply->bytes, &members);
    struct match here = match_members(&s->nodes.all[s->at].address, &members);
    if (here.n == 0 && !here.is_pending && s->channel.tls != NULL)
        here = match_on_tls_port(s, &members);
    if (here.n > 0 && s->knows_leader) {
        use_configured_names(&s->nodes, &members);
        client_group_set_members(s->group, s->reported, &members);
        client_group_update(s->group, s);
    }
    if (here.n > 0 || here.is_pending)
        client_group_poll_members(s->group, s);
}
