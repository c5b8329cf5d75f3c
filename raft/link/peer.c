/* peer.c - what is known of another node, and dialling it until it answers. */
#include "raft/link/link_internal.h"
#include "raft/net/resolver.h"
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RESOLVER_POLL_MS 5

struct link_peer *link_peer_find(const struct links *l, uint64_t id)
{
    for (unsigned i = 0; i < l->n_peers; i++)
        if (l->peers[i]->id == id)
            return l->peers[i];
    return NULL;
}

struct link_peer *link_peer_need(struct links *l, uint64_t id)
{
    struct link_peer *p = link_peer_find(l, id);
    if (p != NULL || l->n_peers == LINKS_PEERS_MAX || (p = calloc(1, sizeof *p)) == NULL)
        return p;
    p->l = l;
    p->id = id;
    uv_timer_init(l->o.loop, &p->retry);
    l->holds++;
    l->peers[l->n_peers++] = p;
    return p;
}

static void peer_closed(uv_handle_t *handle)
{
    struct link_peer *p = container_of(handle, struct link_peer, retry);
    struct links *l = p->l;
    free(p);
    links_drop(l);
}

void link_peer_settle(struct link_peer *p)
{
    struct links *l = p->l;
    if (p->wanted || p->dialled != NULL || p->accepted != NULL)
        return;
    unsigned i = 0;
    while (l->peers[i] != p)
        i++;
    l->peers[i] = l->peers[--l->n_peers];
    uv_close((uv_handle_t *)&p->retry, peer_closed);
}

static void retry_due(uv_timer_t *timer)
{
    struct link_peer *p = container_of(timer, struct link_peer, retry);
    if (p->wanted && p->dialled == NULL)
        link_peer_dial(p);
}

/* Its address, where it says that it is, and where the owner thinks. NULL: no other than those before. */
static const char *place_of(const struct link_peer *p, unsigned place)
{
    const struct links_options *o = &p->l->o;
    const char *thought = p->sought[0] == '\0' && o->elsewhere != NULL ? o->elsewhere(o->ctx, p->id) : p->sought;
    const char *other = place == 1 ? p->told : thought;
    if (place == 0)
        return p->address;
    bool is_new = other != NULL && other[0] != '\0' && strcmp(other, p->address) != 0;
    return is_new && (place == 1 || strcmp(other, p->told) != 0) ? other : NULL;
}

#define PLACES 3

bool link_peer_is_elsewhere(const struct link_peer *p)
{
    return strcmp(p->dialled_at, p->address) != 0;
}

const char *link_peer_place(const struct link_peer *p)
{
    return p->dialled_at;
}

static bool has_another_place(struct link_peer *p)
{
    p->turn = 0;
    while (++p->place < PLACES)
        if (place_of(p, p->place) != NULL)
            return true;
    p->place = 0;
    return false;
}

/* Dial again: at once while there are places that were not tried, else after twice the last wait, less a bit of
 * chance. */
void link_peer_retry(struct link_peer *p)
{
    const struct links_options *o = &p->l->o;
    unsigned wait_ms = 0;
    if (!p->more_addresses && !has_another_place(p)) {
        unsigned twice = p->backoff_ms * 2;
        p->backoff_ms = twice < o->backoff_min_ms ? o->backoff_min_ms : twice;
        if (p->backoff_ms > o->backoff_max_ms)
            p->backoff_ms = o->backoff_max_ms;
        wait_ms = p->backoff_ms - (unsigned)(links_random(p->l) % (p->backoff_ms / 2 + 1));
    }
    p->more_addresses = false;
    uv_timer_start(&p->retry, retry_due, wait_ms, 0);
}

/* Say what is wrong with the link to a peer, unless it is what was said last. */
void link_peer_trouble(struct link_peer *p, const char *why)
{
    if (strcmp(p->said, why) == 0)
        return;
    snprintf(p->said, sizeof p->said, "%s", why);
    links_log(p->l, LINK_WARNING, "link to node %llu at %s: %s", (unsigned long long)p->id, link_peer_place(p), why);
}

/* ---- Dialling ---- */

static void connected(uv_connect_t *connect, int status)
{
    struct link_conn *c = container_of(connect, struct link_conn, connect);
    if (c->state == LINK_CLOSING)
        return;
    if (status != 0)
        link_conn_close(c, "%s", uv_strerror(status));
    else
        link_conn_start(c);
    if (c->state == LINK_GREETING && c->l->o.dials_with != LINK_PROOF_NONE)
        link_secure_dial(c);
    else if (c->state == LINK_GREETING)
        link_greet_hello(c);
}

static void conn_connect(struct link_conn *c, const struct sockaddr *address)
{
    c->state = LINK_CONNECTING;
    link_conn_deadline(c, c->l->o.connect_timeout_ms);
    int rc = uv_tcp_connect(&c->connect, &c->tcp, address, connected);
    if (rc != 0)
        link_conn_close(c, "%s", uv_strerror(rc));
}

/* Each dial uses the next address of the name. A lookup that outlasts this dial serves a later one. */
static void resolve_and_connect(uv_timer_t *timer)
{
    struct link_peer *p = container_of(timer, struct link_peer, retry);
    struct link_conn *c = p->dialled;
    char host[LINKS_ADDRESS_MAX], port[8];
    struct endpoints found;
    assert(c != NULL && c->state == LINK_RESOLVING); /* Closing c restarts or stops the timer. */
    if (!link_address_split(link_peer_place(p), host, port) || host[0] == '\0' || atoi(port) == 0) {
        link_conn_close(c, "invalid address, expected HOST:PORT");
        return;
    }
    int rc = link_origin_resolve(p, host, port, &found);
    if (rc == RESOLVER_PENDING) {
        uv_timer_start(timer, resolve_and_connect, RESOLVER_POLL_MS, 0);
    } else if (rc != 0) {
        link_conn_close(c, "cannot resolve the host name: %s", resolver_strerror(rc));
    } else {
        unsigned turn = p->turn < found.n ? p->turn : 0;
        p->turn = turn + 1;
        p->more_addresses = p->turn < found.n;
        conn_connect(c, &found.all[turn].any);
    }
}

void link_peer_dial(struct link_peer *p)
{
    assert(p->wanted && p->dialled == NULL && !p->l->closing);
    uv_timer_stop(&p->retry);
    p->more_addresses = false;
    const char *place = place_of(p, p->place);
    strcpy(p->dialled_at, place != NULL && strlen(place) < sizeof p->dialled_at ? place : p->address);
    struct link_conn *c = link_conn_new(p->l);
    if (c == NULL) {
        link_peer_trouble(p, "out of memory");
        link_peer_retry(p);
        return;
    }
    c->dialled = true;
    c->peer = p;
    c->id = p->id;
    c->state = LINK_RESOLVING;
    p->dialled = c;
    links_log(p->l, LINK_DEBUG, "connecting to node %llu at %s", (unsigned long long)p->id, link_peer_place(p));
    link_conn_deadline(c, p->l->o.connect_timeout_ms);
    resolve_and_connect(&p->retry);
}

void link_peer_forget(struct link_peer *p)
{
    struct link_conn *dialled = p->dialled, *accepted = p->accepted;
    p->wanted = false;
    uv_timer_stop(&p->retry);
    if (dialled == NULL && accepted == NULL) {
        link_peer_settle(p);
        return;
    }
    /* The last of these takes the peer with it. */
    if (dialled != NULL)
        link_conn_close(dialled, "the peer is no longer a member");
    if (accepted != NULL)
        link_conn_close(accepted, "the peer is no longer a member");
}
