/* leader_conn.c - finding the leader and staying with it.
 * A leader is asked for on arrival, then every second while we are elsewhere and every ten while we believe to be at
 * it: its successor would forward for us, at the price of a hop.
 * Failure: whatever goes wrong while looking for the leader, short of losing the connection, leaves us where we are. */
#include "node/client/leader_conn.h"
#include "node/client/discovery.h"
#include "node/client/fields.h"
#include "node/client/successor.h"
#include "node/settings/secret_text.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CHECK_ELSEWHERE_MS 1000
#define CHECK_AT_LEADER_MS 10000
#define SHUN_MS 1000
#define SHARE_MS_MAX 1000
#define OTHER_LOGINS 2 /* That of the group, and that in the files. */
#define SKIP_FACTOR 4  /* An unreachable learned node is skipped for this multiple of the time that it has cost. */

/* Each node gets its part of the time left and one part is kept for the request itself. */
static int64_t share_of(const struct leader_conn *s, int64_t deadline_ms)
{
    int64_t now = channel_now_ms();
    int n =
        s->nodes.all[s->at].is_configured ? node_list_count_configured(&s->nodes) : node_list_count_usable(&s->nodes);
    int64_t share = (deadline_ms - now) / (n + 1);
    if (n > 1 && share > SHARE_MS_MAX)
        share = SHARE_MS_MAX;
    return now + share;
}

int leader_conn_from_channel(struct leader_conn *s, int node, const struct channel *ch, int rc)
{
    snprintf(s->message, sizeof s->message, "%s: %s", s->nodes.all[node].address.name, ch->why);
    s->cause = ch->cause;
    s->timed_out = rc == CHANNEL_EDEADLINE;
    if (rc == CHANNEL_ENOMEM)
        return CLIENT_ENOMEM;
    return rc == CHANNEL_EPROTOCOL ? CLIENT_EPROTOCOL : CLIENT_EUNAVAILABLE;
}

void leader_conn_encode(struct buf *to, int argc, const char *const *argv, const size_t *lens)
{
    resp_array(to, (size_t)argc);
    for (int i = 0; i < argc; i++)
        resp_bulk(to, argv[i], lens != NULL ? lens[i] : strlen(argv[i]));
}

bool leader_conn_reply_is(const struct resp_value *reply, const char *word)
{
    size_t len = strlen(word);
    if (reply->type != RESP_ERROR || reply->len < len || memcmp(reply->bytes, word, len) != 0)
        return false;
    return reply->bytes[len] == ' ' || reply->bytes[len] == '\0';
}

int leader_conn_ask(struct leader_conn *s, int node, struct channel *ch, int argc, const char *const *argv,
                    int64_t deadline_ms, struct resp_value **ret)
{
    struct buf out = {0};
    leader_conn_encode(&out, argc, argv, NULL);
    int rc = out.failed ? CHANNEL_ENOMEM : channel_send(ch, out.text, out.len, deadline_ms);
    buf_release(&out);
    if (rc == 0)
        rc = channel_receive(ch, deadline_ms, ret);
    struct resp_value *details; /* A node that rejects only this user sends them with the error. */
    if (rc == 0 && cause_from_reply(*ret) == CAUSE_MAX_CLIENTS && channel_receive(ch, 0, &details) == 0) {
        resp_value_free(*ret);
        *ret = details;
    }
    return rc == 0 ? 0 : leader_conn_from_channel(s, node, ch, rc);
}

/* ---- Arriving ---- */

static int judge_auth(struct leader_conn *s, int node, const struct resp_value *reply)
{
    if (reply->type != RESP_ERROR)
        return 0;
    snprintf(s->message, sizeof s->message, "%s: %s", s->nodes.all[node].address.name, reply->bytes);
    s->cause = cause_from_reply(reply);
    s->timed_out = false;
    return s->cause == CAUSE_LOADING || s->cause == CAUSE_MAX_CLIENTS ? CLIENT_EUNAVAILABLE : CLIENT_EDENIED;
}

static const char *given_or_loaded(const char *given, const char *loaded)
{
    return given != NULL || loaded[0] == '\0' ? given : loaded;
}

const char *leader_conn_password(const struct leader_conn *s)
{
    const struct client_options *given = client_group_options(s->group);
    return given->is_anonymous ? NULL : given_or_loaded(given->password, s->login.password);
}

const char *leader_conn_bundle_user(const struct leader_conn *s)
{
    const struct client_options *given = client_group_options(s->group);
    bool is_from_profile = given->password == NULL && given->password_file == NULL && s->login.password[0] != '\0';
    return is_from_profile && s->login.user[0] != '\0' && strcmp(s->login.user, "default") != 0 ? s->login.user : NULL;
}

static void explain_wrong_password(struct leader_conn *s, const char *user, const char *password)
{
    char staged[PATH_MAX];
    size_t len = strlen(s->message);
    if (secret_oddity(password) != NULL)
        snprintf(s->message + len, sizeof s->message - len, " (this client's password %s)", secret_oddity(password));
    else if (client_group_find_staged_password(s->group, staged, sizeof staged))
        snprintf(s->message + len, sizeof s->message - len,
                 " (repeat the interrupted 'holdfast user rotate %.128s', which has left %.150s)",
                 user != NULL ? user : "default", staged);
    else if (leader_conn_bundle_user(s) != NULL)
        snprintf(s->message + len, sizeof s->message - len,
                 " (after a rotation, install the current bundle of the user %.128s)", s->login.user);
}

static int authenticate(struct leader_conn *s, int node, struct channel *ch, int64_t deadline_ms)
{
    const char *user = given_or_loaded(client_group_options(s->group)->user, s->login.user);
    const char *password = leader_conn_password(s);
    const char *const full[] = {"AUTH", user, password};
    const char *const plain[] = {"AUTH", password};
    struct resp_value *reply;
    if (password == NULL)
        return 0;
    int rc = user != NULL ? leader_conn_ask(s, node, ch, 3, full, deadline_ms, &reply)
                          : leader_conn_ask(s, node, ch, 2, plain, deadline_ms, &reply);
    if (rc != 0)
        return rc;
    rc = judge_auth(s, node, reply);
    if (rc != 0 && s->cause == CAUSE_WRONG_PASSWORD)
        explain_wrong_password(s, user, password);
    resp_value_free(reply);
    return rc;
}

static int choose_database(struct leader_conn *s, int node, struct channel *ch, int64_t deadline_ms)
{
    char number[12];
    const char *const request[] = {"SELECT", number};
    struct resp_value *reply;
    if (s->database == 0)
        return 0;
    snprintf(number, sizeof number, "%u", s->database);
    int rc = leader_conn_ask(s, node, ch, 2, request, deadline_ms, &reply);
    if (rc != 0)
        return rc;
    rc = judge_auth(s, node, reply);
    resp_value_free(reply);
    return rc;
}

/* A refused name does no harm. But some errors are the reason why the node closes the connection. */
static int give_name(struct leader_conn *s, int node, struct channel *ch, int64_t deadline_ms)
{
    const char *const request[] = {"CLIENT", "SETNAME", s->name};
    struct resp_value *reply = NULL;
    int rc = s->name[0] == '\0' ? 0 : leader_conn_ask(s, node, ch, 3, request, deadline_ms, &reply);
    enum cause cause = reply != NULL ? cause_from_reply(reply) : CAUSE_OTHER;
    if (cause == CAUSE_TLS_REQUIRED || cause == CAUSE_MAX_CLIENTS)
        rc = judge_auth(s, node, reply);
    resp_value_free(reply);
    return rc;
}

static int dial(struct leader_conn *s, int node, int64_t deadline_ms, struct channel *ret)
{
    struct tls_files files = certs_files(&s->certs);
    channel_init(ret);
    ret->last_good_tls = client_group_tls(s->group);
    int rc = channel_connect(ret, &s->nodes.all[node].address, deadline_ms);
    if (rc == 0)
        s->nodes.all[node].address.first_endpoint = ret->endpoint;
    if (rc == 0 && files.ca != NULL)
        rc = channel_secure(ret, &files, s->nodes.all[node].address.host, deadline_ms);
    rc = rc == 0 ? authenticate(s, node, ret, deadline_ms) : leader_conn_from_channel(s, node, ret, rc);
    if (rc == 0)
        rc = choose_database(s, node, ret, deadline_ms);
    if (rc == 0)
        rc = give_name(s, node, ret, deadline_ms);
    if (rc != 0)
        channel_close(ret);
    return rc;
}

/* After a denial: true if there is now another login, or the files turn TLS on. */
static bool has_new_credentials(struct leader_conn *s)
{
    bool was_plain = s->certs.ca[0] == '\0', has_new_login = client_group_reload_login(s->group, &s->login);
    client_group_update(s->group, s);
    s->has_old_login |= has_new_login;
    return has_new_login || (was_plain && s->certs.ca[0] != '\0');
}

bool leader_conn_renew_login(struct leader_conn *s)
{
    if (!has_new_credentials(s) && !s->has_old_login)
        return false;
    s->has_old_login = false;
    channel_close(&s->channel);
    return true;
}

int leader_conn_dial(struct leader_conn *s, int node, int64_t deadline_ms, struct channel *ret)
{
    int rc = dial(s, node, deadline_ms, ret);
    for (int i = 0; i < OTHER_LOGINS && rc == CLIENT_EDENIED && has_new_credentials(s); i++)
        rc = dial(s, node, deadline_ms, ret);
    return rc;
}

/* ---- Following the leader ---- */

/* A client stays with its configured nodes for as long as they serve it. */
static int find_node(const struct leader_conn *s, const char *name)
{
    struct address address;
    if (!address_parse(name, strlen(name), &address))
        return -1;
    int node = node_list_find(&s->nodes, address.name);
    if (node < 0 || !node_list_is_usable(&s->nodes, node))
        return -1;
    return s->nodes.all[node].is_configured || !s->nodes.all[s->at].is_configured ? node : -1;
}

/* Where the leader is in our list as this reply tells it; -1: it does not, or the leader is not in the list. */
static int leader_from_info(const struct leader_conn *s, const struct resp_value *reply)
{
    char text[ADDRESS_HOST_MAX + 16];
    if (reply->type != RESP_BULK && reply->type != RESP_VERBATIM)
        return -1;
    if (fields_copy(reply->bytes, "role", text, sizeof text) && strcmp(text, "leader") == 0)
        return s->at;
    return fields_copy(reply->bytes, "leader_client_address", text, sizeof text) ? find_node(s, text) : -1;
}

static void cluster_from_info(const struct resp_value *reply, char ret[LEADER_CONN_CLUSTER_MAX])
{
    bool is_text = reply->type == RESP_BULK || reply->type == RESP_VERBATIM;
    if (!is_text || !fields_copy(reply->bytes, "cluster_id", ret, LEADER_CONN_CLUSTER_MAX)) {
        ret[0] = '\0';
        return;
    }
    size_t len = strlen(ret);
    if (!fields_copy(reply->bytes, "cluster_identity", ret + len, LEADER_CONN_CLUSTER_MAX - len))
        ret[len] = '\0';
}

static bool begins_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* Either text may lack the cluster identity, or be empty. */
static bool may_be_same(const char *a, const char *b)
{
    return begins_with(a, b) || begins_with(b, a);
}

bool leader_conn_may_be_same_cluster(const char *a, const char *b)
{
    return may_be_same(a, b);
}

static bool may_be_of_our_cluster(const struct leader_conn *s, const struct resp_value *reply)
{
    char cluster[LEADER_CONN_CLUSTER_MAX];
    cluster_from_info(reply, cluster);
    return may_be_same(s->cluster, cluster);
}

void leader_conn_ask_cluster(struct leader_conn *s, int node, int64_t deadline_ms, char ret[LEADER_CONN_CLUSTER_MAX])
{
    struct channel there;
    struct resp_value *reply;
    ret[0] = '\0';
    if (leader_conn_dial(s, node, deadline_ms, &there) != 0)
        return;
    if (discovery_ask(s, node, &there, deadline_ms, &reply) == 0) {
        cluster_from_info(reply, ret);
        resp_value_free(reply);
    }
    channel_close(&there);
}

static bool reports_cluster(struct leader_conn *s, int node, const char *cluster, int64_t deadline_ms)
{
    char now[LEADER_CONN_CLUSTER_MAX];
    leader_conn_ask_cluster(s, node, deadline_ms, now);
    return begins_with(now, cluster);
}

/* Has this connection, or another one of its group, met a successor of the current node's cluster? */
static bool is_superseded(const struct leader_conn *s)
{
    return successor_supersedes(s->cluster, s->reported) || successor_supersedes(s->members_cluster, s->reported);
}

static int reject_node(struct leader_conn *s, int node, const char *why)
{
    snprintf(s->message, sizeof s->message, "%s: %s", s->nodes.all[node].address.name, why);
    s->cause = CAUSE_WRONG_SERVER;
    s->timed_out = false;
    return CLIENT_EUNAVAILABLE;
}

/* Returns a node other than the current one that reports this cluster, or -1. */
static int find_cluster(struct leader_conn *s, const char *cluster, int64_t deadline_ms)
{
    for (int node = 0; node < s->nodes.n; node++) {
        int64_t now_ms = channel_now_ms(), until_ms = now_ms + (deadline_ms - now_ms) / (s->nodes.n - node);
        if (node != s->at && node_list_is_usable(&s->nodes, node) && reports_cluster(s, node, cluster, until_ms))
            return node;
    }
    return -1;
}

static bool conflicts_with(const struct leader_conn *s, const char *cluster)
{
    return !may_be_same(s->reported, cluster) && !successor_supersedes(s->reported, cluster);
}

/* If the current node reports another cluster than the one used so far, returns a node that shows that the former
 * cluster may still exist. Otherwise returns -1. A new connection goes by the cluster of its group. */
static int find_former_cluster(struct leader_conn *s, int64_t deadline_ms)
{
    if (conflicts_with(s, s->cluster)) {
        bool is_replaced = s->cluster_at == s->at || reports_cluster(s, s->cluster_at, s->reported, deadline_ms);
        return is_replaced ? find_cluster(s, s->cluster, deadline_ms) : s->cluster_at;
    }
    if (begins_with(s->members_cluster, s->cluster) && conflicts_with(s, s->members_cluster))
        return find_cluster(s, s->members_cluster, deadline_ms);
    return -1;
}

/* Lists of nodes are written by people: what is asked of two clusters in turn would be true in neither. */
static int check_cluster(struct leader_conn *s, const struct resp_value *reply, int64_t deadline_ms)
{
    cluster_from_info(reply, s->reported);
    if (is_superseded(s))
        return reject_node(
            s, s->at, "a recovery has superseded this node's cluster; if the recovery was undone, restart this client");
    int former = find_former_cluster(s, deadline_ms);
    if (former >= 0) {
        snprintf(s->message, sizeof s->message, "%.225s and %.225s belong to different clusters; correct the node list",
                 s->nodes.all[s->at].address.name, s->nodes.all[former].address.name);
        s->cause = CAUSE_WRONG_SERVER;
        s->timed_out = false;
        s->cluster_at = former;
        return CLIENT_EUNAVAILABLE;
    }
    if (s->reported[0] == '\0' || (s->cluster[0] != '\0' && may_be_same(s->cluster, s->reported)))
        return 0;
    s->n_replacements += s->cluster[0] != '\0';
    fields_copy(reply->bytes, "cluster_id", s->cluster, sizeof s->cluster);
    s->cluster_at = s->at;
    return 0;
}

/* Nobody has configured a learned address, so only a successor counts there as a replacement. */
static int check_learned(struct leader_conn *s, int node, const struct resp_value *reply)
{
    char cluster[LEADER_CONN_CLUSTER_MAX];
    cluster_from_info(reply, cluster);
    if (s->nodes.all[node].is_configured || successor_supersedes(cluster, s->cluster) ||
        (cluster[0] != '\0' && may_be_same(cluster, s->cluster) && may_be_same(cluster, s->members_cluster)))
        return 0;
    return reject_node(s, node, "the server at this advertised address is not a member of the cluster");
}

void leader_conn_served(struct leader_conn *s)
{
    s->nodes.n_misses = 0;
    if (strlen(s->reported) <= strlen(s->cluster))
        return;
    memcpy(s->cluster, s->reported, sizeof s->cluster);
    s->cluster_at = s->at;
}

/* Makes a node of the latest successor the current node, without connecting to it. False: there is no successor. */
static bool choose_successor(struct leader_conn *s, const char *info, int64_t round_trip_ms, int64_t deadline_ms)
{
    char cluster[LEADER_CONN_CLUSTER_MAX];
    bool is_first_search = s->search_ms == 0;
    int node = successor_find(s, info, round_trip_ms, deadline_ms, cluster);
    if (node < 0)
        return false;
    channel_close(&s->channel);
    memcpy(s->cluster, cluster, sizeof cluster);
    s->at = s->cluster_at = node;
    s->n_replacements += !is_first_search;
    return true;
}

/* Succeeds with a closed channel if the connection must move to a successor. */
static int ask_leader(struct leader_conn *s, int64_t deadline_ms, int *ret_node)
{
    struct resp_value *reply;
    int64_t asked_ms = channel_now_ms();
    int rc = discovery_ask(s, s->at, &s->channel, deadline_ms, &reply);
    if (rc != 0)
        return rc;
    if (leader_conn_reply_is(reply, "NOAUTH"))
        rc = judge_auth(s, s->at, reply);
    if (rc == 0)
        rc = check_learned(s, s->at, reply);
    if (rc == 0)
        rc = check_cluster(s, reply, deadline_ms);
    if (rc == 0 && !choose_successor(s, reply->bytes, channel_now_ms() - asked_ms, deadline_ms))
        discovery_learn(s, reply);
    *ret_node = leader_from_info(s, reply);
    resp_value_free(reply);
    return rc;
}

/* A connection may stand in the kernel alone, and is reset when the node stops listening: under a write, that would
 * leave its outcome unknown. */
static int dial_until_answered(struct leader_conn *s, int node, int64_t deadline_ms, struct channel *ret)
{
    struct resp_value *reply = NULL;
    int rc = leader_conn_dial(s, node, deadline_ms, ret);
    if (rc == 0)
        rc = discovery_ask(s, node, ret, deadline_ms, &reply);
    if (rc == 0)
        rc = check_learned(s, node, reply);
    if (rc == 0 && !may_be_of_our_cluster(s, reply))
        rc = CLIENT_EUNAVAILABLE;
    if (rc == 0)
        cluster_from_info(reply, s->reported);
    resp_value_free(reply);
    if (rc != 0)
        channel_close(ret);
    return rc;
}

static void move_to(struct leader_conn *s, int node, int64_t deadline_ms)
{
    struct channel there;
    if (channel_now_ms() < s->nodes.all[node].shun_ms)
        return;
    if (dial_until_answered(s, node, deadline_ms, &there) != 0) {
        s->nodes.all[node].shun_ms = channel_now_ms() + SHUN_MS;
        return;
    }
    channel_close(&s->channel);
    s->channel = there;
    s->at = node;
}

static int follow_leader(struct leader_conn *s, int64_t deadline_ms)
{
    int leader = -1;
    int rc = ask_leader(s, share_of(s, deadline_ms), &leader);
    if (rc != 0 || !channel_is_open(&s->channel)) {
        channel_close(&s->channel);
        return rc;
    }
    if (leader >= 0 && leader != s->at && !s->is_poll)
        move_to(s, leader, share_of(s, deadline_ms));
    s->check_ms = channel_now_ms() + (leader == s->at ? CHECK_AT_LEADER_MS : CHECK_ELSEWHERE_MS);
    return 0;
}

/* ---- Taking and leaving ---- */

static int open_current(struct leader_conn *s, int64_t deadline_ms)
{
    if (channel_is_open(&s->channel) && (!channel_is_quiet(&s->channel) || is_superseded(s)))
        channel_close(&s->channel);
    if (!channel_is_open(&s->channel)) {
        int rc = leader_conn_dial(s, s->at, share_of(s, deadline_ms), &s->channel);
        if (rc != 0)
            return rc;
        s->has_old_login = false;
        s->check_ms = 0;
    }
    return channel_now_ms() < s->check_ms ? 0 : follow_leader(s, deadline_ms);
}

/* Leaves a node that the request may not use. A new connection also avoids a node that has left the cluster. */
static void choose_node(struct leader_conn *s)
{
    bool has_left = s->members_cluster[0] != '\0' && !s->nodes.all[s->at].is_member;
    if (node_list_is_usable(&s->nodes, s->at) && (!has_left || channel_is_open(&s->channel) || s->nodes.n_misses > 0))
        return;
    channel_close(&s->channel);
    s->at = node_list_next(&s->nodes, s->at, channel_now_ms());
}

int leader_conn_open(struct leader_conn *s, int64_t deadline_ms)
{
    int64_t start_ms = channel_now_ms();
    client_group_update(s->group, s);
    choose_node(s);
    int rc = open_current(s, deadline_ms);
    if (rc == CLIENT_EDENIED && leader_conn_renew_login(s))
        rc = open_current(s, deadline_ms);
    while (rc == 0 && !channel_is_open(&s->channel)) /* Each round moves to a later recovery. */
        rc = open_current(s, deadline_ms);
    if (rc == 0 || rc == CLIENT_ENOMEM || s->nodes.all[s->at].is_configured)
        return rc;
    int64_t now_ms = channel_now_ms();
    s->nodes.all[s->at].skip_ms = now_ms + (rc == CLIENT_EDENIED ? SHUN_MS : SKIP_FACTOR * (now_ms - start_ms));
    return CLIENT_EUNAVAILABLE; /* The server may not be ours, so its errors do not end the call. */
}

void leader_conn_move_on(struct leader_conn *s, bool failed)
{
    channel_close(&s->channel);
    if (failed)
        s->nodes.all[s->at].shun_ms = channel_now_ms() + SHUN_MS;
    s->nodes.all[s->at].address.first_endpoint++; /* One name may stand for several nodes. */
    client_group_reload(s->group);
    client_group_update(s->group, s);
    s->at = node_list_next(&s->nodes, s->at, channel_now_ms());
}

void leader_conn_release(struct leader_conn *s)
{
    channel_close(&s->channel);
    explicit_bzero(&s->login, sizeof s->login);
}

void leader_conn_init(struct leader_conn *s, struct client_group *group)
{
    *s = (struct leader_conn){.group = group};
    channel_init(&s->channel);
    client_group_configure(group, s);
}

void leader_conn_init_like(struct leader_conn *ret, const struct leader_conn *like)
{
    *ret = *like;
    ret->name[0] = '\0';
    ret->nodes.allows_learned = true;
    channel_init(&ret->channel);
}
