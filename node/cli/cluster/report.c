/* report.c - one INFO of each node, all asked at once.
 * A node that cannot be asked is a finding, not a failure. The member list is taken from the leader, else from any
 * node that answers: it names the nodes that do not answer, and tells how many voters there are. */
#include "node/cli/cluster/report.h"
#include "node/client/channel.h"
#include "node/cli/base/progress.h"
#include "node/health/expiry.h"
#include "node/health/upgrade.h"
#include "raft/tls/context.h"
#include <stdio.h>
#include <string.h>

#define OLD_MS 300 /* Answers from before that may tell of another leader, and lack many entries. */

/* ---- Asking ---- */

static void read_reply(struct report *r, struct report_node *node, struct ask *ask)
{
    const struct resp_value *reply = ask->reply;
    node->cause = ask->cause;
    if (reply == NULL) {
        snprintf(node->why, sizeof node->why, "%s: %s", ask_failure(ask), ask->why);
        return;
    }
    if (reply->type != RESP_BULK && reply->type != RESP_VERBATIM) {
        snprintf(node->why, sizeof node->why, "replies: %.220s",
                 reply->bytes != NULL ? reply->bytes : "an unexpected type");
        return;
    }
    report_read_info(r, node, ask->reply, ask->sent_us, ask->came_us);
    ask->reply = NULL;
}

static const char *const argv[] = {"INFO", "server", "clients", "holdfast"};

/* Those of the client's list from r->n_nodes on. */
static int ask_nodes(const struct ctl *ctl, struct report *r)
{
    struct ask asks[CLIENT_NODES_MAX] = {{0}};
    int first = r->n_nodes;
    r->n_nodes = client_node_count(ctl->client);
    size_t n = (size_t)(r->n_nodes - first);
    for (size_t i = 0; i < n; i++)
        asks[i].address = client_node_name(ctl->client, first + (int)i);
    int rc = ask_all(ctl, asks, n, 4, argv);
    for (size_t i = 0; rc == 0 && i < n; i++) {
        struct report_node *node = &r->nodes[first + (int)i];
        node->address = asks[i].address;
        read_reply(r, node, &asks[i]);
    }
    ask_release(asks, n);
    return rc;
}

static bool was_asked(const struct ctl *ctl, const struct report *r, const struct report_member *member)
{
    for (int i = 0; i < r->n_nodes; i++)
        if (r->nodes[i].up && r->nodes[i].id == member->id)
            return true;
    for (int i = 0; i < client_node_count(ctl->client); i++)
        if (strcmp(client_node_name(ctl->client, i), member->client_address) == 0)
            return true;
    return false;
}

/* Members that are not in our list. The leader may be one: only its answer says which voters it reaches, and maybe who
 * else is a member; so it is asked about until nobody is new. */
static int ask_the_others(const struct ctl *ctl, struct report *r)
{
    int rc = 0, before;
    do {
        before = r->n_nodes;
        for (int m = 0; m < r->n_members; m++) {
            const char *address = r->members[m].client_address;
            if (address[0] != '\0' && !report_is_wildcard(address) && !was_asked(ctl, r, &r->members[m]))
                client_add_node(ctl->client, address); /* No address, or too many: it goes unasked. */
        }
        rc = client_node_count(ctl->client) > before ? ask_nodes(ctl, r) : 0;
    } while (rc == 0 && r->n_nodes > before);
    return rc;
}

static size_t address_those_up(struct report *r, struct ask *asks, struct report_node **nodes)
{
    size_t n = 0;
    for (int i = 0; i < r->n_nodes; i++) {
        if (!r->nodes[i].up)
            continue;
        nodes[n] = &r->nodes[i];
        asks[n++].address = r->nodes[i].address;
    }
    return n;
}

/* Who answered, once more. Who does not now has said what he said. */
static int ask_again(const struct ctl *ctl, struct report *r)
{
    struct ask asks[CLIENT_NODES_MAX] = {{0}};
    struct report_node *nodes[CLIENT_NODES_MAX];
    size_t n = address_those_up(r, asks, nodes);
    int rc = ask_all(ctl, asks, n, 4, argv);
    for (size_t i = 0; rc == 0 && i < n; i++) {
        if (asks[i].reply == NULL || asks[i].reply->type != nodes[i]->info->type)
            continue;
        resp_value_free(nodes[i]->info);
        nodes[i]->info = NULL;
        r->n_up--;
        read_reply(r, nodes[i], &asks[i]);
    }
    ask_release(asks, n);
    return rc;
}

static int ask_settings(const struct ctl *ctl, struct report *r)
{
    struct ask asks[CLIENT_NODES_MAX] = {};
    struct report_node *nodes[CLIENT_NODES_MAX];
    size_t n = address_those_up(r, asks, nodes);
    int rc = ask_all(ctl, asks, n, 3, (const char *const[]){"CONFIG", "GET", "*"});
    for (size_t i = 0; i < n; i++) {
        if (asks[i].reply != nullptr && asks[i].reply->type == RESP_ARRAY) {
            nodes[i]->settings = asks[i].reply;
            asks[i].reply = nullptr;
        }
    }
    ask_release(asks, n);
    return rc;
}

/* ---- Who is who ---- */

/* Each under its own address; do they answer, too? */
static bool all_members_asked(const struct report *r, bool and_answer)
{
    for (int m = 0; m < r->n_members; m++) {
        const struct report_node *node = report_node_by_id(r, r->members[m].id);
        if (node == NULL || (and_answer && !node->up))
            return false;
    }
    return r->n_members > 0;
}

/* Addresses left over in somebody's list. While a member is missing it may be that one, under another name: worth
 * telling when somebody has named it, not when the list was the built-in one. */
static void find_strays(struct report *r, bool guessed)
{
    for (int i = 0; i < r->n_nodes && all_members_asked(r, !guessed); i++) {
        r->nodes[i].is_stray = !r->nodes[i].up && r->nodes[i].id == 0;
        r->n_strays += r->nodes[i].is_stray;
    }
}

static bool any_responded(const struct report *r)
{
    for (int i = 0; i < r->n_nodes; i++)
        if (r->nodes[i].up || obstacle_from_cause(r->nodes[i].cause, false) != NULL)
            return true;
    return false;
}

/* Without a member list, a default address at which nothing responds is no sign of a node. */
static void find_unused_defaults(struct report *r)
{
    for (int i = 0; i < r->n_nodes; i++)
        r->nodes[i].is_stray = obstacle_from_cause(r->nodes[i].cause, false) == NULL;
}

/* Do the nodes that responded all lack a link to this member? */
static bool is_missed_by_cluster(const struct report *r, const struct report_node *node)
{
    struct report_member seen;
    for (int i = 0; i < r->n_nodes; i++)
        if (report_seen(&r->nodes[i], node->id, &seen) && seen.linked)
            return false;
    return node->id != 0;
}

/* The name of a node that is down may stop resolving, as that of a pod does, and a proxy may hold its port. */
static void find_obstacles(const struct ctl *ctl, struct report *r, bool is_unconfigured)
{
    for (struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++) {
        bool may_be_down =
            node->cause == CAUSE_UNRESOLVED || node->cause == CAUSE_WRONG_SERVER || node->cause == CAUSE_CLOSED;
        if (node->up || node->is_stray || (may_be_down && is_missed_by_cluster(r, node)))
            continue;
        node->obstacle = is_unconfigured ? &obstacle_no_configuration : ask_obstacle(ctl, node->cause, r->n_up > 0);
    }
}

/* Of nodes that nobody has named, as the list was the built-in one, nothing is to be said. */
static void drop_strays(struct report *r)
{
    int kept = 0;
    for (int i = 0; i < r->n_nodes; i++)
        if (r->nodes[i].is_stray)
            resp_value_free(r->nodes[i].info);
        else
            r->nodes[kept++] = r->nodes[i];
    while (r->n_nodes > kept)
        r->nodes[--r->n_nodes] = (struct report_node){0}; /* What it held has moved. */
    r->n_strays = 0;
}

/* A certificate that has already expired is reported as the reason why no node can be queried. */
static void judge_own_certificate(const struct ctl *ctl, struct report *r)
{
    char why[TLS_WHY_MAX];
    struct tls_context *tls;
    struct tls_files files = client_tls_files(ctl->client);
    if (files.cert == NULL || tls_context_open(TLS_CLIENT, &files, NULL, why, &tls) != 0)
        return;
    tls_context_find_expiry(tls, files.ca);
    const struct tls_expiry *expiry = tls_context_expiry(tls);
    expiry_judge_client(r, files.cert, expiry->at_s, expiry->kind != TLS_KIND_OWN);
    tls_context_close(tls);
}

int report_gather(const struct ctl *ctl, struct report *ret)
{
    int64_t began_ms = channel_now_ms();
    *ret = (struct report){.leader = -1};
    int rc = ask_nodes(ctl, ret);
    if (rc == 0)
        rc = ask_the_others(ctl, ret);
    if (rc == 0 && channel_now_ms() >= began_ms + OLD_MS)
        rc = ask_again(ctl, ret);
    if (rc == 0 && upgrade_is_ahead(ret))
        rc = ask_settings(ctl, ret);
    if (rc != 0)
        return rc;
    report_identify_silent(ret);
    bool guessed = client_guesses_nodes(ctl->client);
    find_strays(ret, guessed);
    if (guessed && ret->n_up == 0 && any_responded(ret))
        find_unused_defaults(ret);
    if (guessed)
        drop_strays(ret);
    find_obstacles(ctl, ret, guessed && !any_responded(ret));
    report_conclude(ret);
    judge_own_certificate(ctl, ret);
    char profile[ASK_PROFILE_NOTE_MAX];
    if ((ret->n_unknown > 0 || ret->n_up == 0) && ask_profile_note(ctl, profile))
        report_find(ret, FINDING_NOTE, "%s", profile);
    return 0;
}

void report_release(struct report *r)
{
    for (int i = 0; i < CLIENT_NODES_MAX; i++) {
        resp_value_free(r->nodes[i].info);
        resp_value_free(r->nodes[i].settings);
    }
}

enum ctl_exit report_status(const struct report *r)
{
    if (!r->serves)
        return r->is_denied ? CTL_REFUSED : CTL_UNAVAILABLE;
    return report_is_healthy(r) ? CTL_OK : CTL_NO;
}
