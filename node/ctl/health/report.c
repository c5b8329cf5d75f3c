/* report.c - one INFO of each node, all asked at once.
 * A node that cannot be asked is a finding, not a failure. The member list is taken from the leader, else from any
 * node that answers: it names the nodes that do not answer, and tells how many voters there are. */
#include "node/ctl/health/report.h"
#include "node/client/channel.h"
#include "node/client/fields.h"
#include "node/ctl/term/progress.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define OLD_MS 300 /* Answers from before that may tell of another leader, and lack many entries. */

void report_find(struct report *r, enum finding_weight weight, const char *format, ...)
{
    va_list args;
    if (r->n_findings == REPORT_FINDINGS_MAX)
        return;
    struct finding *f = &r->findings[r->n_findings++];
    f->weight = weight;
    va_start(args, format);
    vsnprintf(f->text, sizeof f->text, format, args);
    va_end(args);
}

void report_advise(struct report *r, const char *format, ...)
{
    va_list args;
    struct finding *f = &r->findings[r->n_findings - 1];
    va_start(args, format);
    vsnprintf(f->advice, sizeof f->advice, format, args);
    va_end(args);
}

/* ---- One node ---- */

int64_t report_number(const struct report_node *node, const char *key)
{
    int64_t n = 0;
    if (node->info != NULL)
        fields_number(node->info->bytes, key, &n);
    return n;
}

bool report_rejects_client(const struct report_node *node)
{
    return cause_is_denial(node->cause) || node->cause == CAUSE_LOADING;
}

static void read_wall_clock(struct report_node *node, const struct ask *ask)
{
    node->round_trip_us = ask->came_us - ask->sent_us;
    node->wall_us = report_number(node, "server_time_usec") - (ask->sent_us + node->round_trip_us / 2);
}

static void read_numbers(struct report_node *node)
{
    node->id = report_number(node, "node_id");
    node->term = report_number(node, "term");
    node->leader_id = report_number(node, "leader_id");
    node->commit_index = report_number(node, "commit_index");
    node->applied_index = report_number(node, "applied_index");
    node->last_index = report_number(node, "last_index");
    node->uptime_s = report_number(node, "uptime_in_seconds");
    node->process_id = report_number(node, "process_id");
    node->leaderless_ms = report_number(node, "leaderless_ms");
    node->healing = report_number(node, "healing");
    node->change_index = report_number(node, "change_index");
    node->ready = report_number(node, "ready") != 0;
    node->draining = report_number(node, "draining") != 0;
    node->installing = report_number(node, "installing") != 0;
    node->wants_vote = report_number(node, "wants_vote") != 0;
    node->short_of_disk = report_number(node, "disk_reserve") == 0;
    node->disk_reserve = report_number(node, "disk_reserve_bytes");
    node->disk_free = -1;
    fields_number(node->info->bytes, "disk_free_bytes", &node->disk_free);
}

/* Takes the reply. */
static void read_node(struct report_node *node, struct ask *ask)
{
    const char *info = ask->reply->bytes;
    node->info = ask->reply;
    ask->reply = NULL;
    node->up = fields_copy(info, "role", node->role, sizeof node->role);
    if (!node->up) {
        snprintf(node->why, sizeof node->why, "is not a Holdfast node");
        return;
    }
    fields_copy(info, "cluster_id", node->cluster_id, sizeof node->cluster_id);
    fields_copy(info, "cluster_identity", node->cluster_identity, sizeof node->cluster_identity);
    fields_copy(info, "state_hash", node->state_hash, sizeof node->state_hash);
    fields_copy(info, "holdfast_version", node->version, sizeof node->version);
    read_numbers(node);
    read_wall_clock(node, ask);
    snprintf(node->name, sizeof node->name, "n%" PRId64, node->id);
}

/* ---- The member list ---- */

/* "key=value" of a list separated by commas. */
static void part_copy(const char *line, size_t len, const char *key, char *ret, size_t size)
{
    size_t key_len = strlen(key);
    const char *end = line + len;
    ret[0] = '\0';
    while (line < end) {
        size_t part = strcspn(line, ",\r\n");
        if (part >= key_len && memcmp(line, key, key_len) == 0) {
            snprintf(ret, size, "%.*s", (int)(part - key_len), line + key_len);
            return;
        }
        line += part + 1;
    }
}

static int64_t part_number(const char *line, size_t len, const char *key)
{
    char digits[24];
    part_copy(line, len, key, digits, sizeof digits);
    return strtoll(digits, NULL, 10);
}

static void read_member(struct report_member *m, int64_t id, const char *line, size_t len)
{
    m->id = id;
    part_copy(line, len, "client=", m->client_address, sizeof m->client_address);
    part_copy(line, len, "address=", m->peer_address, sizeof m->peer_address);
    m->voter = part_number(line, len, "voter=") != 0;
    m->linked = part_number(line, len, "linked=") != 0;
    m->match_index = part_number(line, len, "match=");
    m->heard_ms = part_number(line, len, "last_heard_ms=");
}

bool report_seen(const struct report_node *by, int64_t id, struct report_member *ret)
{
    char key[40];
    const char *line;
    size_t len;
    snprintf(key, sizeof key, "member_%" PRId64, id);
    if (!by->up || !fields_find(by->info->bytes, key, &line, &len))
        return false;
    read_member(ret, id, line, len);
    return true;
}

static void read_members(struct report *r, const char *info)
{
    static const char key[] = "\nmember_";
    r->n_members = 0;
    for (const char *p = strstr(info, key); p != NULL && r->n_members < CLIENT_NODES_MAX; p = strstr(p, key)) {
        char *colon;
        p += sizeof key - 1;
        int64_t id = strtoll(p, &colon, 10);
        if (*colon != ':')
            continue;
        read_member(&r->members[r->n_members++], id, colon + 1, strcspn(colon + 1, "\r\n"));
    }
}

/* ---- Asking ---- */

static void read_reply(struct report *r, struct report_node *node, struct ask *ask)
{
    const struct resp_value *reply = ask->reply;
    node->cause = ask->cause;
    if (reply == NULL) {
        snprintf(node->why, sizeof node->why, "%s: %s", report_rejects_client(node) ? "replies" : "does not respond",
                 ask->why);
        return;
    }
    if (reply->type != RESP_BULK && reply->type != RESP_VERBATIM) {
        snprintf(node->why, sizeof node->why, "replies: %.220s",
                 reply->bytes != NULL ? reply->bytes : "an unexpected type");
        return;
    }
    read_node(node, ask);
    bool leads = node->up && strcmp(node->role, "leader") == 0;
    if (leads || (node->up && r->n_members == 0))
        read_members(r, node->info->bytes);
    r->n_up += node->up;
}

static const char *const argv[] = {"INFO", "server", "holdfast"};

/* Those of the client's list from r->n_nodes on. */
static int ask_nodes(const struct ctl *ctl, struct report *r)
{
    struct ask asks[CLIENT_NODES_MAX] = {{0}};
    int first = r->n_nodes;
    r->n_nodes = client_node_count(ctl->client);
    size_t n = (size_t)(r->n_nodes - first);
    for (size_t i = 0; i < n; i++)
        asks[i].address = client_node_name(ctl->client, first + (int)i);
    int rc = ask_all(ctl, asks, n, 3, argv);
    for (size_t i = 0; rc == 0 && i < n; i++) {
        struct report_node *node = &r->nodes[first + (int)i];
        node->address = asks[i].address;
        snprintf(node->name, sizeof node->name, "%.*s", (int)sizeof node->name - 1, node->address);
        read_reply(r, node, &asks[i]);
    }
    ask_release(asks, n);
    return rc;
}

bool report_is_wildcard(const char *address)
{
    static const char *const hosts[] = {"0.0.0.0:", "[::]:", ":::", ":"};
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++) {
        size_t len = strlen(hosts[i]);
        if (strncmp(address, hosts[i], len) == 0 && strchr(address + len, ':') == NULL)
            return true;
    }
    return false;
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

/* Who answered, once more. Who does not now has said what he said. */
static int ask_again(const struct ctl *ctl, struct report *r)
{
    struct ask asks[CLIENT_NODES_MAX] = {{0}};
    struct report_node *nodes[CLIENT_NODES_MAX];
    size_t n = 0;
    for (int i = 0; i < r->n_nodes; i++) {
        if (!r->nodes[i].up)
            continue;
        nodes[n] = &r->nodes[i];
        asks[n++].address = r->nodes[i].address;
    }
    int rc = ask_all(ctl, asks, n, 3, argv);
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

/* ---- Who is who ---- */

bool report_same_cluster(const struct report_node *a, const struct report_node *b)
{
    const char *x = a->cluster_identity, *y = b->cluster_identity;
    return strcmp(a->cluster_id, b->cluster_id) == 0 && (x[0] == '\0' || y[0] == '\0' || strcmp(x, y) == 0);
}

const struct report_node *report_node_by_id(const struct report *r, int64_t id)
{
    for (int i = 0; i < r->n_nodes; i++)
        if (r->nodes[i].id == id)
            return &r->nodes[i];
    return NULL;
}

/* Who does not answer has a name all the same. */
static void name_the_silent(struct report *r)
{
    for (int i = 0; i < r->n_nodes; i++) {
        struct report_node *node = &r->nodes[i];
        for (int m = 0; !node->up && m < r->n_members; m++) {
            if (strcmp(r->members[m].client_address, node->address) != 0)
                continue;
            node->id = r->members[m].id;
            snprintf(node->name, sizeof node->name, "n%" PRId64, node->id);
        }
    }
}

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

static bool leads(const struct report_node *node)
{
    return node->up && strcmp(node->role, "leader") == 0;
}

/* Of two that claim to lead, the higher term does. */
static void find_leader(struct report *r)
{
    for (int i = 0; i < r->n_nodes; i++)
        if (leads(&r->nodes[i]) && (r->leader < 0 || r->nodes[i].term > r->nodes[r->leader].term))
            r->leader = i;
}

/* Somebody may follow a leader that has ceased to lead, and knows better. */
static bool denies_leading(const struct report *r, int64_t id)
{
    const struct report_node *node = report_node_by_id(r, id);
    return node != NULL && node->up;
}

/* A leader that answers others but not us. Who has the newest term knows best. */
static void find_followed(struct report *r)
{
    for (int i = 0; r->leader < 0 && i < r->n_nodes; i++) {
        const struct report_node *node = &r->nodes[i];
        if (!node->up || node->leader_id == 0 || node->term < r->followed_term || denies_leading(r, node->leader_id))
            continue;
        r->followed_id = node->leader_id;
        r->followed_term = node->term;
    }
}

/* What the member list says of each node. Who is in none may be anything; a voter is the safer guess. */
static void place_in_list(const struct report *r, struct report_node *node)
{
    node->voter = true;
    node->heard_ms = -1;
    for (int m = 0; m < r->n_members; m++) {
        if (r->members[m].id != node->id)
            continue;
        node->voter = r->members[m].voter;
        if (r->leader >= 0)
            node->heard_ms = r->members[m].heard_ms;
    }
    if (node->up && !node->voter)
        snprintf(node->role, sizeof node->role, "learner");
}

static void measure_lag(struct report *r)
{
    for (struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++) {
        int64_t newest = node->applied_index;
        for (const struct report_node *other = r->nodes; other < r->nodes + r->n_nodes; other++)
            if (other->up && other->commit_index > newest && (!node->up || report_same_cluster(node, other)))
                newest = other->commit_index;
        node->lag = newest - node->applied_index;
    }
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
    if (rc != 0)
        return rc;
    name_the_silent(ret);
    bool guessed = client_guesses_nodes(ctl->options->nodes);
    find_strays(ret, guessed);
    if (guessed)
        drop_strays(ret);
    find_leader(ret);
    find_followed(ret);
    for (int i = 0; i < ret->n_nodes; i++)
        place_in_list(ret, &ret->nodes[i]);
    measure_lag(ret);
    report_judge(ret);
    return 0;
}

void report_release(struct report *r)
{
    for (int i = 0; i < CLIENT_NODES_MAX; i++)
        resp_value_free(r->nodes[i].info);
}

enum ctl_exit report_status(const struct report *r)
{
    if (!r->serves)
        return r->is_denied ? CTL_REFUSED : CTL_UNAVAILABLE;
    for (int i = 0; i < r->n_findings; i++)
        if (r->findings[i].weight != FINDING_NOTE)
            return CTL_NO;
    return CTL_OK;
}
