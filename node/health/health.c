/* health.c - reads the INFO of each node, and puts the nodes together for judge.c. The member list is taken from the
 * leader, or else from any node that responds. */
#include "node/health/health.h"
#include "node/client/fields.h"
#include "store/base/minmax.h"
#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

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
    assert(r->n_findings > 0);
    struct finding *f = &r->findings[r->n_findings - 1];
    bool is_note = f->weight == FINDING_NOTE;
    if (is_note)
        strncat(f->text, "; ", sizeof f->text - strlen(f->text) - 1);
    size_t len = strlen(f->text);
    va_start(args, format);
    vsnprintf(is_note ? f->text + len : f->advice, is_note ? sizeof f->text - len : sizeof f->advice, format, args);
    va_end(args);
}

/* The number is of all users, because no job of a recovered cluster runs until somebody acts. */
void report_note_paused(struct report *r, int64_t n, const char *options)
{
    if (n <= 0)
        return;
    report_find(r, FINDING_NOTE, "%" PRId64 " %s paused since a recovery, restore or import", n,
                n == 1 ? "queue or schedule is" : "queues and schedules are");
    report_advise(r, "cancel the jobs that must not run again, then run 'holdfast resume%s'", options);
}

/* ---- One node ---- */

int64_t report_number(const struct report_node *node, const char *key)
{
    return node->info != NULL ? fields_int(node->info->bytes, key) : 0;
}

bool report_rejects_client(const struct report_node *node)
{
    return cause_is_denial(node->cause) || node->cause == CAUSE_LOADING;
}

static void read_wall_clock(struct report_node *node, int64_t sent_us, int64_t came_us)
{
    node->round_trip_us = came_us - sent_us;
    node->wall_us = report_number(node, "server_time_usec") - (sent_us + node->round_trip_us / 2);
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

static void read_node(struct report_node *node, int64_t sent_us, int64_t came_us)
{
    const char *info = node->info->bytes;
    node->up = fields_copy(info, "role", node->role, sizeof node->role);
    if (!node->up) {
        snprintf(node->why, sizeof node->why, "is not a Holdfast node");
        node->cause = CAUSE_WRONG_SERVER;
        return;
    }
    fields_copy(info, "cluster_id", node->cluster_id, sizeof node->cluster_id);
    fields_copy(info, "cluster_identity", node->cluster_identity, sizeof node->cluster_identity);
    fields_copy(info, "state_hash", node->state_hash, sizeof node->state_hash);
    fields_copy(info, "holdfast_version", node->version, sizeof node->version);
    read_numbers(node);
    read_wall_clock(node, sent_us, came_us);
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
    snprintf(key, sizeof key, "stalled_%" PRId64, id);
    ret->is_stalled = report_number(by, key) != 0;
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

void report_read_info(struct report *r, struct report_node *node, struct resp_value *info, int64_t sent_us,
                      int64_t came_us)
{
    node->info = info;
    read_node(node, sent_us, came_us);
    bool leads = node->up && strcmp(node->role, "leader") == 0;
    if (leads || (node->up && r->n_members == 0))
        read_members(r, node->info->bytes);
    r->n_up += node->up;
}

bool report_is_wildcard(const char *address)
{
    static const char *const hosts[] = {"0.0.0.0:", "[::]:", ":::", ":"};
    for (size_t i = 0; i < countof(hosts); i++) {
        size_t len = strlen(hosts[i]);
        if (strncmp(address, hosts[i], len) == 0 && strchr(address + len, ':') == NULL)
            return true;
    }
    return false;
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

static bool is_member(const struct report *r, const struct report_node *node)
{
    struct report_member seen;
    if (r->leader < 0)
        return node->up;
    const struct report_node *leader = &r->nodes[r->leader];
    return node->up && report_seen(leader, node->id, &seen) && report_same_cluster(leader, node);
}

/* The client may list a member under two names. */
size_t report_members_up(const struct report *r, const struct report_node *ret[CLIENT_NODES_MAX])
{
    for (size_t n = 0;; n++) {
        const struct report_node *next = nullptr;
        for (const struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++)
            if ((n == 0 || node->id > ret[n - 1]->id) && (next == nullptr || node->id < next->id) && is_member(r, node))
                next = node;
        if (next == nullptr)
            return n;
        ret[n] = next;
    }
}

int64_t report_level(const struct report *r)
{
    const struct report_node *members[CLIENT_NODES_MAX];
    int64_t level = 0;
    for (size_t i = 0, n = report_members_up(r, members); i < n; i++)
        level = MAX(level, report_number(members[i], "feature_level"));
    return level;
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

void report_assemble(struct report *r)
{
    report_name_nodes(r);
    find_leader(r);
    find_followed(r);
    for (int i = 0; i < r->n_nodes; i++)
        place_in_list(r, &r->nodes[i]);
    for (int i = 0; i < r->n_nodes; i++)
        r->n_unknown += r->nodes[i].obstacle != NULL;
    measure_lag(r);
}
