/* identity.c - which node of which cluster this is, and where it is found. A new directory gets its identity from
 * the settings or, with join, from the cluster, and keeps it. */
#include "node/server/member/identity/identity.h"
#include "node/server/joining/bootstrap.h"
#include "node/server/logging/log.h"
#include "node/server/member/node_state.h"
#include "node/server/tls/trust.h"
#include "store/base/file.h"
#include "store/base/hex.h"
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PLACE_DEADLINE_MS 5000

static const char *place_in(const struct config *c, uint64_t id)
{
    for (size_t i = 0; i < c->n_members; i++)
        if (c->members[i].id == id)
            return c->members[i].address;
    return NULL;
}

static int compare_members(const void *a, const void *b)
{
    const struct config_member *x = a, *y = b;
    return x->id < y->id ? -1 : x->id > y->id;
}

/* Founding members must agree without having talked: the id is a digest of the cluster's name and its first members. */
static int make_cluster_id(struct node *n)
{
    struct config_member members[CONFIG_MEMBERS_MAX];
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned len = 0;
    memcpy(members, n->config.members, sizeof members);
    qsort(members, n->config.n_members, sizeof *members, compare_members);
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    int ok = ctx != NULL && EVP_DigestInit_ex(ctx, EVP_sha256(), NULL) == 1;
    ok = ok && EVP_DigestUpdate(ctx, n->config.cluster_name, strlen(n->config.cluster_name) + 1) == 1;
    for (size_t i = 0; ok && i < n->config.n_members; i++) {
        char line[300];
        int k = snprintf(line, sizeof line, "%llu=%s", (unsigned long long)members[i].id, members[i].address);
        ok = EVP_DigestUpdate(ctx, line, (size_t)k + 1) == 1;
    }
    ok = ok && EVP_DigestFinal_ex(ctx, digest, &len) == 1 && len >= sizeof n->cluster_id;
    EVP_MD_CTX_free(ctx);
    if (ok)
        memcpy(n->cluster_id, digest, sizeof n->cluster_id);
    return ok ? 0 : NODE_EXIT_INTERNAL;
}

/* A directory that holds a node, but not one that joined. */
static bool holds_founder(const struct node *n)
{
    char path[NODE_PATH_BYTES];
    node_path_in(n, "meta", path);
    return disk_exists(path);
}

/* With the setting join, join_ask() decides instead. */
static bool needs_permit(const struct node *n)
{
    return !n->joined && n->config.join[0] == '\0' && !holds_founder(n);
}

int node_check_certificate(const struct node *n, char error[256])
{
    return trust_check_node(n->config.node_id, error) == 0 ? 0 : NODE_EXIT_USAGE;
}

/* Is node_id that of an initial member? A machine that lost its data then still has the ID of its former node. */
static bool id_may_be_stale(const struct config *c)
{
    return !c->auto_join && place_in(c, c->node_id) != NULL;
}

/* Peers accept a node only under the ID in its certificate. A certificate of another initial member is a mistake. */
static uint64_t wanted_id(const struct config *c)
{
    bool has_new_certificate = trust_node() != 0 && place_in(c, trust_node()) == NULL;
    return c->node_id == 0 || (id_may_be_stale(c) && has_new_certificate) ? trust_node() : c->node_id;
}

static int ask_to_join(struct node *n, char error[256])
{
    const struct config *c = &n->config;
    struct config request = *c;
    const char *entry = place_in(c, c->node_id);
    if (entry != NULL && replica_address_is_any(c->peer_listen))
        snprintf(request.peer_listen, sizeof request.peer_listen, "%s", entry);
    request.node_id = wanted_id(c);
    int rc = join_ask(&request, &n->join, error);
    if (rc == 0 || rc == JOIN_FOUNDS || !id_may_be_stale(c) || trust_node() != 0)
        return rc;
    log_info("the cluster did not accept node_id %llu (%s); asking for a new ID", (unsigned long long)c->node_id,
             error);
    request.node_id = 0;
    return join_ask(&request, &n->join, error);
}

/* Once it is taken in it is a member, whether it can start or not: so what is wrong here is found before. */
static int become_member(struct node *n, char error[256])
{
    if (n->config.join_token[0] == '\0') {
        snprintf(error, 256,
                 "join_token is empty or not set, but this node needs a join token to join: create one with 'holdfast "
                 "member token'");
        return NODE_EXIT_USAGE;
    }
    if (n->only_checks) {
        n->config.node_id = wanted_id(&n->config); /* The caller checks the certificate against it. */
        return 0;
    }
    if (trust_check_node(wanted_id(&n->config), error) != 0)
        return NODE_EXIT_USAGE;
    if (join_try_listening(&n->config, error) != 0)
        return NODE_EXIT_LISTEN;
    log_info("joining the cluster through %s", n->config.join);
    int rc = ask_to_join(n, error);
    if (rc == JOIN_FOUNDS) {
        log_info("bootstrapping a new cluster: this is node %llu of the initial members",
                 (unsigned long long)n->config.node_id);
        return 0;
    }
    if (rc != 0)
        return NODE_EXIT_USAGE;
    if (join_store(n->config.data_dir, &n->join, error) != 0)
        return NODE_EXIT_DATA_DIR;
    log_info("joined as node %llu of cluster %s; this node is a learner%s", (unsigned long long)n->join.node_id,
             n->join.cluster_id, n->join.wants_vote ? " until it has caught up" : "");
    n->joined = true;
    return 0;
}

static bool is_address_of_another(const struct join *join, const char *address)
{
    for (size_t i = 0; i < join->n_members; i++)
        if (join->members[i].id != join->node_id && strcmp(join->members[i].address, address) == 0)
            return true;
    return false;
}

/* The entry of members that a stale node_id names is still the address of this machine, also after it was edited. */
static void inherit_entry(struct config *c, const struct join *join)
{
    bool needs_entry = c->listens_by_members || replica_address_is_any(c->peer_listen);
    if (!needs_entry || c->node_id_is_guessed || place_in(c, join->node_id) != NULL)
        return;
    for (struct config_member *m = c->members; m < c->members + c->n_members; m++)
        if (m->id == c->node_id && !is_address_of_another(join, m->address))
            m->id = join->node_id;
}

static void take_identity(struct node *n)
{
    inherit_entry(&n->config, &n->join);
    n->config.node_id = n->join.node_id;
    for (size_t i = 0; i < sizeof n->cluster_id; i++)
        n->cluster_id[i] = (uint8_t)hex_number(n->join.cluster_id + 2 * i, 2);
}

/* It would found a cluster of its own. */
static bool forgot_join(const struct node *n)
{
    return n->config.join[0] == '\0' && (n->config.replace != 0 || n->config.learner) && !holds_founder(n);
}

/* It is founded once; after that the directory says who this is, whatever the settings say of the first members. */
static int go_on(struct node *n, const struct replica_whose *past, char error[256])
{
    struct config *c = &n->config;
    if (c->node_id_is_guessed)
        c->node_id = past->id;
    if (past->id != c->node_id) {
        snprintf(error, 256,
                 "the data directory belongs to node %llu, but node_id is %llu; correct node_id, or give each node its "
                 "own directory",
                 (unsigned long long)past->id, (unsigned long long)c->node_id);
        return NODE_EXIT_DATA_DIR;
    }
    if (past->cluster_name[0] != '\0' && strcmp(past->cluster_name, c->cluster_name) != 0) {
        snprintf(
            error, 256,
            "the data directory belongs to cluster '%s', but cluster_name is '%s'; correct cluster_name or data_dir",
            past->cluster_name, c->cluster_name);
        return NODE_EXIT_DATA_DIR;
    }
    n->founded_otherwise = memcmp(n->cluster_id, past->cluster_id, sizeof n->cluster_id) != 0;
    memcpy(n->cluster_id, past->cluster_id, sizeof n->cluster_id);
    if (n->founded_otherwise) /* The name may be another, too, and was not kept by earlier versions. */
        memcpy(n->cluster_name, past->cluster_name, sizeof n->cluster_name);
    return 0;
}

/* As replica_whose(), without the lock on the directory. Returns 1, 0 for a new directory, or -1 with a sentence. */
static int peek_whose(const struct node *n, struct replica_whose *ret, char error[256])
{
    char path[NODE_PATH_BYTES], bytes[REPLICA_META_BYTES] = {0};
    node_path_in(n, "meta", path);
    if (file_read_into(path, bytes, sizeof bytes) < 0 && access(path, R_OK) != 0)
        return 0;
    return replica_whose_from(bytes, ret, error) ? 1 : -1;
}

static int begin_or_go_on(struct node *n, char error[CONFIG_ERROR_MAX])
{
    struct replica_whose past;
    int rc = make_cluster_id(n);
    snprintf(n->cluster_name, sizeof n->cluster_name, "%s", n->config.cluster_name);
    if (rc != 0)
        return rc;
    int found = n->only_checks ? peek_whose(n, &past, error) : replica_whose(n->io, &past);
    if (found != 0)
        return found > 0 ? go_on(n, &past, error) : NODE_EXIT_DATA_DIR;
    if (!n->only_checks && needs_permit(n) && !bootstrap_is_allowed(&n->config, error))
        return NODE_EXIT_DATA_DIR;
    if (!n->config.node_id_is_guessed || n->config.n_members <= 1)
        return 0;
    snprintf(error, 256, CONFIG_WHICH_MEMBER, n->config.n_members);
    return NODE_EXIT_USAGE;
}

int node_check_members(const struct node *n, char error[256])
{
    const struct replica *r = n->cluster.replica;
    for (size_t i = 0; n->founded_otherwise && !replica_awaits_state(r) && i < n->config.n_members; i++) {
        unsigned long long id = n->config.members[i].id;
        if (replica_had_member(r, id))
            continue;
        snprintf(error, 256,
                 "the members setting lists node %llu, which was never a member of this cluster; remove it from the "
                 "setting, and add that node by starting it with an empty data directory and --join",
                 id);
        return NODE_EXIT_DATA_DIR;
    }
    return 0;
}

int node_find_identity(struct node *n, char error[CONFIG_ERROR_MAX])
{
    char path[NODE_PATH_BYTES];
    node_path_in(n, JOIN_RECOVERING, path);
    if (disk_exists(path)) {
        snprintf(error, 256,
                 "'holdfast recover apply' into this data directory was interrupted; run the command again");
        return NODE_EXIT_DATA_DIR;
    }
    int rc = node_check_superseded(n, error);
    if (rc != 0)
        return rc;
    rc = join_load(n->config.data_dir, &n->join, error);
    if (rc < 0)
        return NODE_EXIT_DATA_DIR;
    n->joined = rc == 1;
    if (!n->joined && n->config.join[0] != '\0' && holds_founder(n)) {
        if (n->config.n_members == 0 || n->config.node_id == 0) {
            snprintf(error, 256,
                     "the data directory holds a node that was started with node_id and members; set those two "
                     "settings to start that node, or use an empty directory to join");
            return NODE_EXIT_DATA_DIR;
        }
        if (!n->only_checks)
            log_info("ignoring the join setting: the data directory already belongs to a member");
    } else if (!n->joined && n->config.join[0] != '\0') {
        rc = become_member(n, error);
        if (rc != 0)
            return rc;
    }
    if (!n->joined && forgot_join(n)) {
        snprintf(error, 256,
                 "the replace and learner settings require join; set join to the client addresses of existing members");
        return NODE_EXIT_USAGE;
    }
    rc = 0;
    if (n->joined)
        take_identity(n);
    else
        rc = begin_or_go_on(n, error);
    const char *place = place_in(&n->config, n->config.node_id);
    if (n->config.listens_by_members && place != NULL) /* The id was only a guess until now. */
        snprintf(n->config.peer_listen, sizeof n->config.peer_listen, "%s", place);
    n->config.listens_by_default |= n->config.listens_by_members && place == NULL;
    return rc;
}

int node_check_identity(struct config *config, char error[CONFIG_ERROR_MAX], bool *ret_needs_permit)
{
    struct node *n = calloc(1, sizeof *n);
    snprintf(error, 256, "out of memory");
    if (n == NULL)
        return NODE_EXIT_INTERNAL;
    n->config = *config;
    n->only_checks = true;
    int rc = node_find_identity(n, error);
    if (n->config.listens_by_default && holds_founder(n))
        n->config.peer_listen[0] = '\0';
    if (rc == 0)
        rc = node_check_certificate(n, error);
    memcpy(config->peer_listen, n->config.peer_listen, sizeof config->peer_listen);
    if (rc == 0)
        *ret_needs_permit = needs_permit(n);
    free(n);
    return rc;
}

/* Without a word in the settings it listens where the others look for it. */
void node_choose_place(struct node *n)
{
    struct replica_status s;
    replica_status(n->cluster.replica, &s);
    const struct replica_member *self = replica_status_member(&s, s.id);
    if (!n->config.listens_by_default || self == NULL)
        return;
    snprintf(n->config.peer_listen, sizeof n->config.peer_listen, "%s", self->address);
    n->config.n_members = 0;
}

bool node_awaits(void *ctx, uint64_t id)
{
    const struct node *n = ctx;
    struct replica_status s;
    replica_status(n->cluster.replica, &s);
    for (size_t i = 0; i < s.n_members; i++)
        if (s.members[i].member.id == id)
            return !s.members[i].member.voter && !s.members[i].was_met;
    return false;
}

/* ---- Where it is ---- */

const char *node_place_by_settings(void *ctx, uint64_t id)
{
    const struct node *n = ctx;
    return place_in(&n->config, id);
}

const char *node_own_place(const struct node *n)
{
    const struct config *c = &n->config;
    const char *entry = place_in(c, c->node_id);
    bool is_said = !c->listens_by_members && !c->listens_by_default && !replica_address_is_any(c->peer_listen);
    return is_said || entry == NULL ? c->peer_listen : entry;
}

static bool is_own_place(const struct node *n, const char *address)
{
    const char *entry = place_in(&n->config, n->config.node_id);
    return strcmp(node_own_place(n), address) == 0 || (entry != NULL && strcmp(entry, address) == 0);
}

/* Who leads hears the others, who have found it. */
bool node_is_at(void *ctx, uint64_t id, const char *address)
{
    const struct node *n = ctx;
    return id == n->config.node_id ? is_own_place(n, address) : links_finds(n->links, id, address);
}

bool node_seek(struct node *n, uint64_t id, const char *address)
{
    return links_seek(n->links, id, address);
}

void node_introduce(const struct node *n, struct frame_greeting *g)
{
    const char *place = node_own_place(n);
    bool has_moved = g->peer[0] == '\0' || !is_own_place(n, g->peer); /* From where its cluster looks for it. */
    if (has_moved && !replica_address_is_any(place) && strlen(place) < sizeof g->peer)
        strcpy(g->peer, place);
}

static void hear_of_place(struct node *n)
{
    struct member_changes *changes = &n->cluster.member_changes;
    const struct change_answer *a = member_changes_answer(changes, n->place_ticket);
    if (a == NULL)
        return;
    if (a->code == ANSWER_DONE)
        log_info("the peer address of this node was updated to %s", node_own_place(n));
    n->is_placed = a->code == ANSWER_DONE || a->code == ANSWER_REFUSED;
    member_changes_forget(changes, n->place_ticket);
    n->place_ticket = 0;
}

/* The only member, which nobody could find, tells itself where it is found: others can join then. Of several the
 * others are to be told by somebody who knows whether it has moved, or its settings are old. */
static void compare_places(struct node *n, const char *known, const char *place, bool alone)
{
    unsigned long long id = n->config.node_id;
    struct change_request q = {.kind = REQUEST_ADDRESS, .id = id};
    n->is_placed = true;
    if (is_own_place(n, known) || replica_address_is_any(place))
        return;
    if (alone && replica_address_is_here(known)) {
        snprintf(q.address, sizeof q.address, "%s", place);
        n->place_ticket = member_changes_ask(&n->cluster.member_changes, &q, uv_now(n->loop) + PLACE_DEADLINE_MS);
        n->is_placed = false;
    } else if (!replica_address_is_here(place) || replica_address_is_here(known)) {
        log_warning("the membership lists this node at %s, but its settings give %s; if the node has moved, run "
                    "'holdfast member update-address %llu %s'",
                    known, place, id, place);
    }
}

void node_settle_place(struct node *n)
{
    struct replica_status s;
    if (n->is_placed)
        return;
    if (n->place_ticket != 0) {
        hear_of_place(n);
        return;
    }
    replica_status(n->cluster.replica, &s);
    const struct replica_member *self = replica_status_member(&s, s.id);
    if (self != NULL && s.leader != 0)
        compare_places(n, self->address, node_own_place(n), s.n_members == 1);
}
