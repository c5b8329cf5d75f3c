/* node_list.c - see node_list.h. */
#include "node/client/node_list.h"
#include "node/client/channel.h"
#include <assert.h>
#include <string.h>

#define SHUN_MS 1000

/* A slot is reused only when there is no new one, because client_node() may still point to its name. */
static int take_slot(struct node_list *l, const struct address *address)
{
    int node = l->n < NODE_LIST_MAX ? l->n++ : 0;
    while (l->all[node].is_configured || l->all[node].is_member) {
        node++;
        assert(node < NODE_LIST_MAX);
    }
    l->all[node] = (struct known_node){.address = *address};
    return node;
}

int node_list_find(const struct node_list *l, const char *name)
{
    for (int i = 0; i < l->n; i++)
        if (strcmp(l->all[i].address.name, name) == 0)
            return i;
    return -1;
}

static int find_or_add(struct node_list *l, const struct address *address)
{
    int node = node_list_find(l, address->name);
    return node >= 0 ? node : take_slot(l, address);
}

void node_list_add(struct node_list *l, const struct address *address)
{
    assert(l->n_listed < CLIENT_NODES_MAX);
    int node = find_or_add(l, address);
    l->all[node].is_listed = l->all[node].is_configured = true;
    l->listed[l->n_listed++] = node;
}

void node_list_update(struct node_list *l, const struct addresses *configured, const struct addresses *members)
{
    for (struct known_node *node = l->all; node < l->all + l->n; node++) {
        node->is_configured = node->is_listed || addresses_contain(configured, node->address.name);
        node->is_member = addresses_contain(members, node->address.name);
    }
    for (int i = 0; i < configured->n; i++)
        l->all[find_or_add(l, &configured->all[i])].is_configured = true;
    for (int i = 0; i < members->n; i++)
        l->all[find_or_add(l, &members->all[i])].is_member = true;
}

bool node_list_is_usable(const struct node_list *l, int node)
{
    return l->all[node].is_configured || (l->all[node].is_member && l->allows_learned);
}

int node_list_count_usable(const struct node_list *l)
{
    int n = 0;
    for (int i = 0; i < l->n; i++)
        n += node_list_is_usable(l, i);
    return n;
}

int node_list_count_configured(const struct node_list *l)
{
    int n = 0;
    for (int i = 0; i < l->n; i++)
        n += l->all[i].is_configured;
    return n;
}

void node_list_shun(struct node_list *l, int node)
{
    l->all[node].shun_ms = channel_now_ms() + SHUN_MS;
}

bool node_list_is_trusted(const struct node_list *l, int node)
{
    return node_list_is_usable(l, node) && channel_now_ms() >= l->all[node].shun_ms;
}

bool node_list_start_lookups(const struct node_list *l)
{
    bool is_pending = false;
    for (const struct known_node *node = l->all; node < l->all + l->n; node++)
        if (node->is_configured)
            is_pending |= resolver_peek(node->address.host, node->address.port, NULL) == RESOLVER_PENDING;
    return is_pending;
}
