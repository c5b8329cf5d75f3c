/* successor.c - a search queries nobody while every listed address is that of a connected member. A search delays the
 * caller's request, so after a client's first search, only its background poll queries disconnected members. */
#include "node/client/successor.h"
#include "store/base/generation.h"
#include <stdio.h>
#include <string.h>

#define ID_DIGITS (2 * GENERATION_ID_BYTES)
#define PROBE_MS 250
#define PROBE_ROUND_TRIPS 8 /* For TCP, TLS, the login and INFO. */
#define SEARCH_EVERY_MS 5000
#define SEARCH_TIME_SHARE 200 /* Searches take at most one part in this many of a client's time. */

static struct generation generation_from_text(const char *cluster)
{
    return generation_from_hex(cluster, cluster + strnlen(cluster, ID_DIGITS));
}

bool successor_supersedes(const char *later, const char *earlier)
{
    return strncmp(later, earlier, ID_DIGITS) != 0 &&
           generation_supersedes(generation_from_text(later), generation_from_text(earlier));
}

static bool is_member(const char *info, const struct address *address, bool must_be_linked)
{
    char part[sizeof address->name + 16];
    snprintf(part, sizeof part, ",client=%s,", address->name);
    const char *line = strstr(info, part), *linked = ",linked=1";
    return line != NULL && (!must_be_linked || memmem(line, strcspn(line, "\n"), linked, strlen(linked)) != NULL);
}

static bool needs_probe(const struct leader_conn *s, const char *info, int node)
{
    const struct known_node *known = &s->nodes.all[node];
    bool is_thorough = s->search_ms == 0 || (s->is_poll && strstr(info, ",linked=0") != NULL);
    return node != s->at && known->is_configured && (is_thorough || !known->is_alias) &&
           channel_now_ms() >= known->shun_ms && !is_member(info, &known->address, is_thorough);
}

int successor_find(struct leader_conn *s, const char *info, int64_t round_trip_ms, int64_t deadline_ms,
                   char ret[LEADER_CONN_CLUSTER_MAX])
{
    int64_t began_ms = channel_now_ms();
    int found = -1;
    if (began_ms < s->search_ms || generation_from_text(s->reported).family == 0)
        return -1;
    memcpy(ret, s->reported, LEADER_CONN_CLUSTER_MAX);
    for (int node = 0; node < s->nodes.n && channel_now_ms() < deadline_ms; node++) {
        char cluster[LEADER_CONN_CLUSTER_MAX];
        int64_t until_ms = channel_now_ms() + PROBE_MS + PROBE_ROUND_TRIPS * round_trip_ms;
        if (!needs_probe(s, info, node))
            continue;
        leader_conn_ask_cluster(s, node, until_ms < deadline_ms ? until_ms : deadline_ms, cluster);
        s->nodes.all[node].is_alias = strcmp(cluster, s->reported) == 0;
        if (successor_supersedes(cluster, ret)) {
            snprintf(ret, LEADER_CONN_CLUSTER_MAX, "%.*s", ID_DIGITS, cluster);
            found = node;
        }
    }
    s->search_ms = began_ms + SEARCH_EVERY_MS + (s->is_poll ? 0 : SEARCH_TIME_SHARE * (channel_now_ms() - began_ms));
    return found;
}
