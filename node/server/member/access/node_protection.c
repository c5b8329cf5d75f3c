/* node_protection.c - applies the rules of protection.h to a running node: exchanges reports with peers, keeps the
 * file current, and switches on what is inherited.
 *
 * A node sends its report first on each new link, so a peer has the report before any log entry. The report repeats
 * the version of the users, because a node that waits for a snapshot drops PEER_USERS. It ends with the node's
 * policy (node_policy.c). */
#include "node/server/logging/log.h"
#include "node/server/member/access/access_state.h"
#include "node/server/member/node_state.h"
#include "node/server/tls/trust.h"
#include "store/base/hex.h"
#include "store/base/little.h"
#include <errno.h>
#include <stdcountof.h>
#include <stdio.h>

#define STARTUP_MS 3000 /* The startup lasts at least this long, so that all running peers can report. */

enum { AT_OWN = 0, AT_REQUIRED = 4, AT_USERS = 8, AT_HASH = 16, REPORT_BYTES = AT_HASH + USER_HASH_CHARS };

static const struct {
    unsigned flag;
    const char *settings;
} requirements[] = {
    {PROTECT_PASSWORD, "requirepass"},
    {PROTECT_TLS_ONLY, "tls_only"},
    {PROTECT_CLIENT_CERTS, "tls_client_certs"},
    {PROTECT_METRICS_TLS, "metrics_tls"},
    {PROTECT_PEER_PROOF, "peer_tls or peer_secret_use = require"},
};

/* ---- Reports ---- */

void node_report_protection(struct node *n, uint64_t peer)
{
    const struct protection_level *self = &n->access->protection.self;
    uint8_t report[REPORT_BYTES + POLICY_TEXT_MAX] = {0};
    size_t policy_len = strlen(n->access->policy.enforced);
    little_put_u32(report + AT_OWN, self->own);
    little_put_u32(report + AT_REQUIRED, self->required);
    little_put_u64(report + AT_USERS, store_users_version(n->cluster.store));
    memcpy(report + AT_HASH, self->hash, strnlen(self->hash, USER_HASH_CHARS));
    memcpy(report + REPORT_BYTES, n->access->policy.enforced, policy_len);
    links_send(n->links, peer, PEER_PROTECTION, report, REPORT_BYTES + policy_len, NULL, 0);
}

static bool decode_report(struct bytes report, struct protection_level *ret)
{
    if (report.len < REPORT_BYTES)
        return false;
    *ret = (struct protection_level){.own = little_u32(report.base + AT_OWN) & PROTECT_ALL,
                                     .required = little_u32(report.base + AT_REQUIRED) & (PROTECT_ALL | PROTECT_HEIR)};
    memcpy(ret->hash, report.base + AT_HASH, USER_HASH_CHARS);
    return ret->hash[0] == '\0' || strspn(ret->hash, HEX_DIGITS) == USER_HASH_CHARS;
}

static unsigned may_inherit(const struct node *n)
{
    if (!n->config.inherit_protection || (n->caught_up && node_now_ms(n) >= n->began_ms + STARTUP_MS))
        return 0;
    return n->access->is_first_startup ? PROTECT_ALL : PROTECT_PASSWORD;
}

void node_hear_protection(struct node *n, uint64_t peer, struct bytes report)
{
    struct protection_level level;
    if (!decode_report(report, &level))
        return;
    if (little_u64(report.base + AT_USERS) > n->cluster.users_heard)
        n->cluster.users_heard = little_u64(report.base + AT_USERS);
    bool is_new = protection_hear(&n->access->protection, peer, &level, may_inherit(n));
    if (n->joined && may_inherit(n) == PROTECT_ALL)
        node_inherit_policy(n, bytes_at(report.base + REPORT_BYTES, report.len - REPORT_BYTES));
    n->access->awaits_cluster = false;
    node_keep_protection(n);
    node_keep_policy(n);
    if (is_new) /* It has missed any change since its link came up. */
        node_report_protection(n, peer);
}

/* ---- Changes ---- */

static bool same_requirements(const struct protection_level *a, const struct protection_level *b)
{
    return a->required == b->required && strcmp(a->hash, b->hash) == 0;
}

/* The member list of a new node is not current until the node has caught up. */
static void relax(struct node *n, const struct replica_status *s)
{
    uint64_t voters[REPLICA_MEMBERS_MAX];
    size_t n_voters = 0;
    if (s->n_members == 0 || (n->joined && n->access->is_first_startup && !n->caught_up))
        return;
    for (size_t i = 0; i < s->n_members; i++)
        if (s->members[i].member.voter && s->members[i].member.id != s->id)
            voters[n_voters++] = s->members[i].member.id;
    protection_relax(&n->access->protection, voters, n_voters);
}

/* A password whose hash is unknown may turn out to be a user's, so it is not logged as inherited. */
static unsigned surely_inherited_by(const struct protection_level *level)
{
    return protection_inherited(level) & ~(level->hash[0] == '\0' ? (unsigned)PROTECT_PASSWORD : 0u);
}

static void log_missing_setting(struct node *n)
{
    const char *missing = n->caught_up ? node_missing_setting(n) : NULL;
    if (missing != NULL && missing != n->access->logged_missing)
        log_error("this node rejects all clients: the cluster requires %s, which is not set on this node; set it and "
                  "restart the node",
                  missing);
    n->access->logged_missing = missing;
}

static void log_changes(unsigned before, unsigned now)
{
    for (size_t i = 0; i < countof(requirements); i++) {
        if ((now & ~before & requirements[i].flag) != 0)
            log_warning("the cluster requires %s, which is not set on this node: the node inherits the requirement "
                        "until no member has that setting",
                        requirements[i].settings);
        else if ((before & ~now & requirements[i].flag) != 0)
            log_info("this node no longer inherits %s", requirements[i].settings);
    }
}

/* A node that dials without a proof cannot require one: after a restart of all nodes, none could connect. */
static void enforce(struct node *n, unsigned before, unsigned now)
{
    const struct protection_level *self = &n->access->protection.self;
    if (((before ^ now) & PROTECT_CLIENT_CERTS) != 0) {
        bool asks = trust_ask_clients((self->required & PROTECT_CLIENT_CERTS) != 0);
        n->access->asks_certificates_since_ms = asks ? node_now_ms(n) : UINT64_MAX;
    }
    if (((before ^ now) & PROTECT_PEER_PROOF) != 0 &&
        (trust_peer_tls() >= STEP_SEND || trust_peer_secret() >= STEP_SEND))
        links_require_proof(n->links, (self->required & PROTECT_PEER_PROOF) != 0);
}

/* If the write fails, for example on a full disk, the next call writes a new file. */
static void store_if_changed(struct node *n)
{
    struct node_access *a = n->access;
    if (same_requirements(&a->protection.self, &a->stored))
        return;
    /* Security settings rarely change, and must be durable before this node reports them to its peers. */
    disk_sync_bans--;
    bool fails = protection_store(n->config.data_dir, &a->protection.self) != 0;
    disk_sync_bans++;
    if (fails && !a->store_failed)
        log_warning("cannot write the file " PROTECTION_FILE ": %s", strerror(errno));
    a->store_failed = fails;
    if (!fails)
        a->stored = a->protection.self;
}

void node_keep_protection(struct node *n)
{
    struct node_access *a = n->access;
    const struct protection_level *self = &a->protection.self;
    struct replica_status s;
    replica_status(n->cluster.replica, &s);
    relax(n, &s);
    store_if_changed(n);
    if (self->own == a->applied.own && same_requirements(self, &a->applied)) {
        log_missing_setting(n);
        return;
    }
    log_changes(surely_inherited_by(&a->applied), surely_inherited_by(self));
    enforce(n, protection_inherited(&a->applied), protection_inherited(self));
    a->applied = *self;
    node_keep_policy(n);
    for (size_t i = 0; i < REPLICA_MEMBERS_MAX; i++) /* A joining node has peers before it knows the members. */
        if (a->protection.peers[i].id != 0)
            node_report_protection(n, a->protection.peers[i].id);
}

void node_set_access(struct node *n, struct config *running, const char *hash)
{
    const struct config *c = &n->config;
    bool requires_proof = trust_peer_tls() == STEP_REQUIRE || trust_peer_secret() == STEP_REQUIRE;
    unsigned own = (*hash != '\0' ? PROTECT_PASSWORD : 0u) | (c->tls_only ? PROTECT_TLS_ONLY : 0u) |
                   (c->tls_client_certs ? PROTECT_CLIENT_CERTS : 0u) | (c->metrics_tls ? PROTECT_METRICS_TLS : 0u) |
                   (requires_proof ? PROTECT_PEER_PROOF : 0u);
    node_follow_settings(n, running);
    protection_set_own(&n->access->protection, own, strlen(hash) == USER_HASH_CHARS ? hash : "");
    node_keep_protection(n);
    node_keep_policy(n);
}

int node_load_protection(struct node *n, char error[256])
{
    struct node_access *a = n->access;
    if (protection_load(n->config.data_dir, &a->stored) != 0 && n->config.inherit_protection) {
        snprintf(error, 256,
                 "cannot read the file " PROTECTION_FILE
                 ": %s; check the node's password and TLS settings, then delete the file",
                 strerror(errno));
        return NODE_EXIT_DATA_DIR;
    }
    if (n->config.inherit_protection)
        a->protection.self = a->stored;
    a->is_first_startup = store_applied(n->cluster.store) <= 1 && replica_last(n->cluster.replica) <= 1;
    a->awaits_cluster = n->joined && a->is_first_startup;
    a->asks_certificates_since_ms = UINT64_MAX;
    return 0;
}
