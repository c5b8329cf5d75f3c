/* origin.c - finds a peer whose host name resolves to an old address, or to none.
 *
 * A name server can be wrong long after a peer has moved, as a pod does at every restart. If that peer has connected to
 * this node, its origin is dialed after the addresses of its name. The origin is the listener that the peer has
 * announced, or else the IP address of its connection. It comes last, because NAT or a proxy can make it wrong. */
#include "raft/link/link_internal.h"
#include <string.h>

static bool has_host_name(const char *address)
{
    char host[LINKS_ADDRESS_MAX], port[8];
    return link_address_split(address, host, port) && !resolver_is_numeric(host);
}

bool links_listener_name(const struct links *l, char name[LINK_NAME_MAX])
{
    struct sockaddr_storage own;
    if (uv_tcp_getsockname(&l->listener, (struct sockaddr *)&own, &(int){sizeof own}) != 0)
        return false;
    link_address_name(&own, name);
    return true;
}

/* A machine with several addresses may not connect from the address on which it listens. */
static void announce_listener(struct link_conn *c)
{
    char name[LINK_NAME_MAX];
    if (has_host_name(c->peer->address) && links_listener_name(c->l, name))
        links_send(c->l, c->id, FRAME_LISTENER, name, strlen(name), NULL, 0);
}

void link_origin_on_up(struct link_conn *c)
{
    char name[LINK_NAME_MAX];
    if (c->peer->turn > c->peer->n_resolved) {
        link_conn_name(c, name);
        links_log(c->l, LINK_WARNING,
                  "node %llu was reached at %s, and not by its name %s; if this recurs, check the name server",
                  (unsigned long long)c->id, name, c->peer->address);
    }
    announce_listener(c);
}

void link_origin_received(struct link_conn *c, const uint8_t *payload, size_t len)
{
    char text[LINK_NAME_MAX] = "", host[LINKS_ADDRESS_MAX], port[8];
    struct endpoints found;
    memcpy(text, payload, len < sizeof text ? len : 0);
    if (!link_address_split(text, host, port) || host[0] == '\0' || strcmp(host, "0.0.0.0") == 0 ||
        strcmp(host, "::") == 0)
        return;
    if (resolver_is_numeric(host) && resolver_find(host, port, 0, &found) == 0)
        c->listener = found.all[0];
}

/* A peer that reports another name has been moved by an operator, which peer.c handles. */
static bool find_origin(const struct link_peer *p, const char *port, union endpoint *ret)
{
    int len = sizeof *ret;
    bool has_same_name = !link_peer_is_elsewhere(p) && (p->told[0] == '\0' || strcmp(p->told, p->address) == 0);
    if (p->accepted == NULL || !has_same_name || !has_host_name(p->address))
        return false;
    *ret = p->accepted->listener;
    if (ret->any.sa_family != AF_UNSPEC)
        return true;
    if (uv_tcp_getpeername(&p->accepted->tcp, &ret->any, &len) != 0)
        return false;
    endpoint_set_port(ret, port);
    return true;
}

int link_origin_resolve(struct link_peer *p, const char *host, const char *port, struct endpoints *ret)
{
    struct endpoints origin = {.n = 1};
    int rc = resolver_find(host, port, 0, ret);
    ret->n = rc == 0 ? ret->n : 0;
    p->n_resolved = ret->n;
    bool awaits_lookup = rc == RESOLVER_PENDING && p->backoff_ms == 0;
    if (awaits_lookup || ret->n == RESOLVER_ENDPOINTS_MAX || !find_origin(p, port, &origin.all[0]) ||
        endpoints_overlap(ret, &origin))
        return rc;
    ret->all[ret->n++] = origin.all[0];
    return 0;
}
