/* naming.c - a member's client address is learned from its handshake, so it is unknown to a node that has started since
 * the member went down. The peer address is in the Raft configuration, and serves as the fallback. */
#include "node/health/naming.h"
#include "node/client/address.h"
#include "node/health/health.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SETUP_PEER_PORT_OFFSET 100 /* `holdfast setup` puts the peer port this far above the client port. */

struct place {
    char host[ADDRESS_HOST_MAX + 1]; /* Empty if the address is malformed. */
    long port;
};

static struct place place_of(const char *address)
{
    struct place place = {"", 0};
    struct address parsed;
    if (address != NULL && address_parse(address, strlen(address), &parsed)) {
        memcpy(place.host, parsed.host, sizeof place.host);
        place.port = strtol(parsed.port, NULL, 10);
    }
    return place;
}

static bool names_host(const char *address)
{
    return address[0] != '\0' && !report_is_wildcard(address);
}

/* The client port is a guess if only the peer address is known. It is correct on a `setup` cluster. */
static struct place client_place(const struct report_member *m)
{
    struct place place = place_of(member_address(m->client_address, m->peer_address));
    if (!names_host(m->client_address))
        place.port -= SETUP_PEER_PORT_OFFSET;
    return place;
}

static const struct report_member *find_member(const struct report *r, int64_t id)
{
    for (const struct report_member *m = r->members; m < r->members + r->n_members; m++)
        if (m->id == id)
            return m;
    return NULL;
}

/* ---- Names ---- */

struct node_name node_name(int64_t id, const char *address)
{
    struct node_name name;
    if (address == NULL || address[0] == '\0')
        snprintf(name.text, sizeof name.text, "node %" PRId64, id);
    else if (id == 0)
        snprintf(name.text, sizeof name.text, "%.270s", address);
    else
        snprintf(name.text, sizeof name.text, "node %" PRId64 " (%.270s)", id, address);
    return name;
}

const char *member_address(const char *client_address, const char *peer_address)
{
    return names_host(client_address) ? client_address : peer_address;
}

struct node_name report_name(const struct report *r, int64_t id)
{
    const struct report_node *node = report_node_by_id(r, id);
    const struct report_member *m = find_member(r, id);
    if (node != NULL)
        return node_name(0, node->name);
    return node_name(id, m != NULL ? member_address(m->client_address, m->peer_address) : NULL);
}

/* The client may have reached a node as localhost or through a tunnel, so the node's own address comes first. */
void report_name_nodes(struct report *r)
{
    for (struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++) {
        struct report_member self;
        bool advertises = report_seen(node, node->id, &self) && names_host(self.client_address);
        memcpy(node->name, node_name(node->id, advertises ? self.client_address : node->address).text,
               sizeof node->name);
    }
}

/* ---- Nodes that do not respond ---- */

static bool is_listed_at(const struct report_member *m, const char *address)
{
    if (m->client_address[0] != '\0')
        return strcmp(m->client_address, address) == 0;
    struct place guess = client_place(m), asked = place_of(address);
    return guess.port == asked.port && strcmp(guess.host, asked.host) == 0;
}

void report_identify_silent(struct report *r)
{
    for (struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++)
        for (const struct report_member *m = r->members; !node->up && m < r->members + r->n_members; m++)
            if (is_listed_at(m, node->address) && (m->client_address[0] != '\0' || !report_node_by_id(r, m->id)))
                node->id = m->id;
}

/* ---- Starting a node ---- */

static bool shares_host(const struct report *r, const struct place *place)
{
    bool is_shared = false;
    for (int i = 0; i < (r->n_members > 0 ? r->n_members : r->n_nodes); i++) {
        struct place other = r->n_members > 0 ? client_place(&r->members[i]) : place_of(r->nodes[i].address);
        is_shared |= other.port != place->port && strcmp(other.host, place->host) == 0;
    }
    return is_shared;
}

static bool is_loopback(const char *host)
{
    return strncmp(host, "127.", 4) == 0 || strcmp(host, "::1") == 0 || strcmp(host, "localhost") == 0;
}

/* A node that is down cannot report how it was installed, so the advice covers both ways. */
struct start_advice report_start_advice(const struct report *r, int64_t id, const char *address)
{
    struct start_advice advice;
    const struct report_member *m = find_member(r, id);
    struct place place = m != NULL ? client_place(m) : place_of(address);
    char port[24] = "";
    bool is_remote = !is_loopback(place.host);
    if (shares_host(r, &place))
        snprintf(port, sizeof port, " %ld", place.port);
    snprintf(advice.text, sizeof advice.text,
             "start %.30s on the host %s (on a setup cluster: '%s%s%ssudo holdfast setup start%s'; for a node that was "
             "installed with --into, omit sudo and add that option)",
             id != 0 ? node_name(id, NULL).text : "the node", place.host, is_remote ? "ssh " : "",
             is_remote ? place.host : "", is_remote ? " " : "", port);
    return advice;
}
