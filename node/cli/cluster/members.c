/* members.c - see members.h. Of a map of MEMBER LIST the fields that are known are taken; others are a newer node's. */
#include "node/cli/cluster/members.h"
#include "node/cli/cluster/ask.h"
#include "node/cli/base/text.h"
#include "node/cli/base/view.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define SEARCH_MS 1000
#define SEARCH_NODES_MAX (2 * MEMBERS_MAX)

bool members_from_reply(const struct resp_value *reply, struct members *ret)
{
    *ret = (struct members){.n = 0};
    if (reply->type != RESP_ARRAY)
        return false;
    for (int64_t i = 0; i < reply->n && ret->n < MEMBERS_MAX; i++) {
        const struct resp_value *map = &reply->parts[i];
        struct member *m = &ret->all[ret->n];
        m->id = view_int(map, "id");
        m->leader = view_int(map, "leader");
        m->linked = view_int(map, "linked");
        m->last_heard_ms = view_int(map, "last_heard_ms");
        m->snapshot_percent = view_field(map, "snapshot_percent") != NULL ? view_int(map, "snapshot_percent") : -1;
        snprintf(m->role, sizeof m->role, "%s", view_text(map, "role"));
        snprintf(m->peer_address, sizeof m->peer_address, "%s", view_text(map, "peer_address"));
        snprintf(m->client_address, sizeof m->client_address, "%s", view_text(map, "client_address"));
        ret->n += m->id != 0;
    }
    return true;
}

enum ctl_exit members_get(const struct ctl *ctl, struct members *ret)
{
    return members_get_at(ctl, -1, ret);
}

enum ctl_exit members_get_at(const struct ctl *ctl, int place, struct members *ret)
{
    static const char *const argv[] = {"MEMBER", "LIST"};
    struct resp_value *reply;
    enum ctl_exit status;
    int rc = place >= 0 ? ctl_call_node(ctl, place, 2, argv, &reply) : 0;
    if (place < 0)
        status = ctl_ask(ctl, false, 2, argv, NULL, &reply);
    else
        status = rc == 0 ? ctl_reply(&reply) : ctl_failed(ctl, rc);
    if (status != CTL_OK)
        return status;
    if (!members_from_reply(reply, ret))
        status = ctl_surprised();
    resp_value_free(reply);
    return status;
}

static const struct member *leader_of(const struct members *list)
{
    for (size_t i = 0; i < list->n; i++)
        if (list->all[i].leader != 0)
            return &list->all[i];
    return NULL;
}

/* A list of nodes that people wrote may name a node of another cluster. */
static bool share_a_member(const struct members *a, const struct members *b)
{
    for (size_t i = 0; i < a->n; i++) {
        const struct member *m = members_find(b, a->all[i].id);
        if (m != NULL && strcmp(m->peer_address, a->all[i].peer_address) == 0)
            return true;
    }
    return false;
}

/* A node that is cut off knows no leader, though the others may have one. Replaces `list` by one that names a leader,
 * if a member or a node in the client's list has such a list. */
static void search_for_leader(const struct ctl *ctl, struct members *list)
{
    static const char *const argv[] = {"MEMBER", "LIST"};
    struct ask asks[SEARCH_NODES_MAX];
    struct members theirs;
    struct ctl briefly = *ctl;
    size_t n = 0;
    briefly.timeout_ms = ctl->timeout_ms < SEARCH_MS ? ctl->timeout_ms : SEARCH_MS;
    for (size_t i = 0; i < list->n; i++)
        if (list->all[i].client_address[0] != '\0')
            asks[n++] = (struct ask){.address = list->all[i].client_address};
    for (int i = 0; i < client_node_count(ctl->client) && n < SEARCH_NODES_MAX; i++)
        if (members_find_at(list, client_node_name(ctl->client, i)) == NULL)
            asks[n++] = (struct ask){.address = client_node_name(ctl->client, i)};
    ask_all(&briefly, asks, n, 2, argv);
    for (size_t i = 0; i < n && leader_of(list) == NULL; i++)
        if (asks[i].reply != NULL && members_from_reply(asks[i].reply, &theirs) && leader_of(&theirs) != NULL &&
            share_a_member(list, &theirs))
            *list = theirs;
    ask_release(asks, n);
}

int members_find_majority(const struct ctl *ctl, struct members *list)
{
    if (leader_of(list) != NULL)
        return -1;
    search_for_leader(ctl, list);
    return leader_of(list) != NULL ? members_place(ctl, leader_of(list)) : -1;
}

enum ctl_exit members_get_from_leader(const struct ctl *ctl, int place, struct members *ret)
{
    struct members led;
    enum ctl_exit status = members_get_at(ctl, place, ret);
    if (status != CTL_OK)
        return status;
    if (leader_of(ret) == NULL)
        search_for_leader(ctl, ret);
    place = leader_of(ret) != NULL ? members_place(ctl, leader_of(ret)) : -1;
    if (place >= 0 && members_get_at(ctl, place, &led) == CTL_OK)
        *ret = led;
    return CTL_OK;
}

const struct member *members_find(const struct members *list, int64_t id)
{
    for (size_t i = 0; i < list->n; i++)
        if (list->all[i].id == id)
            return &list->all[i];
    return NULL;
}

int members_place(const struct ctl *ctl, const struct member *m)
{
    int n = client_node_count(ctl->client);
    for (int i = 0; i < n; i++)
        if (strcmp(client_node_name(ctl->client, i), m->client_address) == 0)
            return i;
    return m->client_address[0] != '\0' && client_add_node(ctl->client, m->client_address) == 0 ? n : -1;
}

struct node_name members_name(const struct members *list, int64_t id)
{
    const struct member *m = members_find(list, id);
    return node_name(id, m != NULL ? member_address(m->client_address, m->peer_address) : NULL);
}

/* "n5" looks like a host name, but scripts find their rows by that form. */
void members_id_cell(int64_t id, char ret[MEMBERS_ID_MAX])
{
    if (id == 0)
        strcpy(ret, "-");
    else
        snprintf(ret, MEMBERS_ID_MAX, "%s%" PRId64, text_is_for_terminal() ? "" : "n", id);
}

const char *members_id_title(void)
{
    return text_is_for_terminal() ? "ID" : "NODE";
}

static bool mentions(const char *message, int64_t id)
{
    static const char word[] = "node ";
    for (const char *at = message; (at = strstr(at, word)) != NULL; at++)
        if (strtoll(at + strlen(word), NULL, 10) == id)
            return true;
    return false;
}

void members_locate(const struct members *list, const char *message)
{
    for (const struct member *m = list->all; m < list->all + list->n; m++)
        if (mentions(message, m->id))
            ctl_note("node %" PRId64 " is at %s", m->id, member_address(m->client_address, m->peer_address));
}

/* Scripts may read "leader" and "not linked" from the table. */
static void describe(const struct member *m, char words[48])
{
    if (m->leader == 0 && m->snapshot_percent >= 0)
        snprintf(words, 48, "installing a snapshot, %" PRId64 "%%", m->snapshot_percent);
    else
        snprintf(words, 48, "%s", m->leader != 0 ? "leader" : m->linked != 0 ? "" : "not linked");
}

void members_print(const struct members *list)
{
    printf("  %-6s %-8s %-24s %s\n", members_id_title(), "ROLE", "PEERS", "CLIENTS");
    for (size_t i = 0; i < list->n; i++) {
        const struct member *m = &list->all[i];
        char name[MEMBERS_ID_MAX], more[48];
        members_id_cell(m->id, name);
        describe(m, more);
        printf("  %-6s %-8s %-24s %*s%s%s\n", name, m->role, m->peer_address, more[0] != '\0' ? -24 : 0,
               m->client_address[0] != '\0' ? m->client_address : "-", more[0] != '\0' ? " " : "", more);
    }
}

json_t *members_json(const struct members *list)
{
    json_t *json = json_array();
    for (size_t i = 0; i < list->n; i++) {
        const struct member *m = &list->all[i];
        json_array_append_new(json, json_pack("{s:I, s:s, s:b, s:s, s:s, s:b}", "id", (json_int_t)m->id, "role",
                                              m->role, "leader", m->leader != 0, "peer_address", m->peer_address,
                                              "client_address", m->client_address, "linked", m->linked != 0));
    }
    return json;
}

const struct member *members_find_at(const struct members *list, const char *address)
{
    for (size_t i = 0; i < list->n; i++)
        if (strcmp(list->all[i].client_address, address) == 0 || strcmp(list->all[i].peer_address, address) == 0)
            return &list->all[i];
    return NULL;
}

static enum ctl_exit node_at(const struct ctl *ctl, const char *address, char ret[MEMBERS_ID_MAX])
{
    struct members list;
    enum ctl_exit status = members_get(ctl, &list);
    const struct member *m = status == CTL_OK ? members_find_at(&list, address) : NULL;
    if (m != NULL)
        snprintf(ret, MEMBERS_ID_MAX, "%" PRId64, m->id);
    else if (status == CTL_OK)
        ctl_say(CTL_REFUSED, "no member has the address %s; see 'holdfast member list'", address);
    return m != NULL || status != CTL_OK ? status : CTL_REFUSED;
}

/* "n1" names the hosts n1 and n1.example.org. */
static bool is_host_of(const char *name, const char *address)
{
    return strcspn(address, ".:") == strlen(name) && strncasecmp(name, address, strlen(name)) == 0;
}

static bool runs_on(const struct member *m, const char *host)
{
    return m != NULL && (is_host_of(host, m->peer_address) || is_host_of(host, m->client_address));
}

/* `name` is "n" and an ID, but may also be the host of another member. */
static enum ctl_exit check_unambiguous(const struct ctl *ctl, const char *name)
{
    struct members list;
    enum ctl_exit status = members_get(ctl, &list);
    if (status != CTL_OK)
        return status;
    const struct member *named = members_find(&list, strtoll(name + 1, NULL, 10)), *hosted = NULL;
    for (size_t i = 0; i < list.n; i++)
        if (runs_on(&list.all[i], name))
            hosted = &list.all[i];
    if (hosted == NULL || runs_on(named, name))
        return CTL_OK;
    if (named == NULL)
        return ctl_note("%s means node %s; for node %" PRId64 " on the host %s, write %s", name, name + 1, hosted->id,
                        name, hosted->peer_address);
    return ctl_say(CTL_USAGE,
                   "%s is ambiguous: node %s is at %s, and the host %s runs node %" PRId64
                   "; give the ID without 'n', or the address with its port",
                   name, name + 1, named->peer_address, name, hosted->id);
}

enum ctl_exit members_node(const struct ctl *ctl, const char *text, char ret[MEMBERS_ID_MAX])
{
    const char *digits = text[0] == 'n' ? text + 1 : text;
    size_t len = strlen(digits);
    if (strchr(text, ':') != NULL)
        return node_at(ctl, text, ret);
    if (len > 0 && len < MEMBERS_ID_MAX && strspn(digits, "0123456789") == len) {
        memcpy(ret, digits, len + 1);
        return digits != text ? check_unambiguous(ctl, text) : CTL_OK;
    }
    return ctl_say(CTL_USAGE, "invalid node '%s': expected an ID such as 2, or HOST:PORT", text);
}
