/* login.c - users are looked up in this node's own state, for each request. What goes to the cluster is stamped, and
 * judged once more there (store/codec/user.h). */
#include "node/server/conn/login.h"
#include "node/server/conn/conn_internal.h"
#include "node/server/conn/denials.h"
#include "node/server/dispatch/reply.h"
#include "node/server/dispatch/rules.h"
#include "node/server/dispatch/server_channels.h"
#include "node/server/logging/log.h"
#include "node/server/member/settings/settings.h"
#include "node/server/member/node.h"
#include "node/settings/secret_forms.h"
#include "node/server/tls/trust.h"
#include "store/base/little.h"
#include "store/base/minmax.h"
#include <inttypes.h>
#include <openssl/crypto.h>
#include <stdio.h>

#define LOGIN_WRONG_MS 100 /* What a wrong password costs. */
#define LOGIN_SETTINGS_MS_MAX 1000u
#define REPLY_LOCAL_ONLY                                                                                               \
    "WRONGPASS this user has no password, so protected_mode lets it log in only on the node's own machine or with a "  \
    "client certificate: give the user a password"

static bool find(struct conn *c, struct user *ret)
{
    struct own_change *own = &c->login.own;
    if (c->login.node != 0) {
        *ret = node_machine_user(c->node, c->login.node);
        return true;
    }
    if (!node_user(c->node, bytes_of_text(c->login.user), ret))
        return false;
    if (own->awaits_version && ret->version >= own->spared_below) {
        own->awaits_version = false;
        own->spared_below = user_is_locked_out(ret) ? ret->version + 1 : 0;
    }
    return true;
}

static bool has_former_certificate(struct server *s, const struct login *l)
{
    return l->certified != 0 && !node_machine_user(server_node(s), l->certified).on;
}

/* The setting requirepass stands in for a password of the default user while the cluster has none. */
static bool opens(struct server *s, const struct login *l, const struct user *u)
{
    const char *required = server_password_hash(s);
    if (l->node != 0)
        return u->on;
    if (u->version < l->own.spared_below)
        return true;
    if (!u->on || l->has_ended)
        return false;
    if (!u->nopass)
        return user_has_hash(u, bytes_at(l->hash, USER_HASH_CHARS));
    if (*required == '\0' || strcmp(l->user, USER_DEFAULT) != 0)
        return !l->needs_password && !has_former_certificate(s, l);
    return CRYPTO_memcmp(required, l->hash, USER_HASH_CHARS) == 0;
}

bool login_holds(struct conn *c)
{
    struct user u;
    return find(c, &u) && opens(c->server, &c->login, &u);
}

bool login_needed_password(struct conn *c)
{
    struct user u;
    struct login without = c->login;
    memset(without.hash, 0, sizeof without.hash);
    return find(c, &u) && !opens(c->server, &without, &u);
}

bool login_is_needless(struct server *s)
{
    static const struct login stranger = {.user = USER_DEFAULT};
    struct user u;
    return node_knows_users(server_node(s)) && node_user(server_node(s), bytes_of_text(USER_DEFAULT), &u) &&
           opens(s, &stranger, &u);
}

uint64_t login_node(struct conn *c)
{
    return login_holds(c) ? c->login.node : 0;
}

bool login_is_administrator(struct conn *c)
{
    return rights_allow_any(login_rights(c), "client|kill");
}

const char *login_user(const struct conn *c)
{
    return c->login.user;
}

uint64_t login_narrowed(struct conn *c)
{
    struct user u;
    return find(c, &u) ? u.narrowed : 0;
}

/* ---- Logging in ---- */

/* Strangers get no memory to speak of. */
static void limit_requests(struct conn *c, bool is_known)
{
    static const struct resp_limits stranger = {.inline_bytes_max = 64 << 10,
                                                .args_max = 10,
                                                .bulk_bytes_max = 16 << 10,
                                                .request_bytes_max = SIZE_MAX,
                                                .before_auth = true};
    c->parser.limits = is_known ? &c->server->limits : &stranger;
}

/* Without peer_tls, the ID in a certificate means nothing: several nodes may share one. */
static uint64_t certified_node(struct conn *c)
{
    return c->tls != nullptr && trust_peer_tls() == STEP_REQUIRE ? tls_stream_node(c->tls) : 0;
}

void login_reset(struct conn *c)
{
    c->login = (struct login){
        .user = USER_DEFAULT, .next_try_ms = c->login.next_try_ms, .needs_password = c->login.needs_password};
    c->login.certified = certified_node(c);
    if (c->login.certified != 0 && !login_is_needless(c->server)) {
        c->login.node = c->login.certified;
        snprintf(c->login.user, sizeof c->login.user, USER_NODE_PREFIX "%" PRIu64, c->login.node);
        if (login_holds(c))
            audit_login(c);
    }
    limit_requests(c, login_holds(c));
    shares_unassign(c);
}

void login_refuse(struct conn *c, struct bytes user, const char *command)
{
    c->login.next_try_ms = conn_now_ms(c) + LOGIN_WRONG_MS;
    conn_delay(c, LOGIN_WRONG_MS);
    denials_note(c, user, &(struct denial){DENIED_AUTH, bytes_of_text(command)}, c->tx.queueing ? "multi" : "toplevel");
}

/* Sets l->hash to that of the form that matched. */
static bool opens_with(struct server *s, struct login *l, const struct user *u, struct bytes password)
{
    struct secret_form form;
    for (size_t i = 0; secret_form(password, i, &form); i++)
        if (password_hash(form.text, l->hash) && opens(s, l, u))
            return true;
    return false;
}

/* Is protected mode all that keeps this login out? */
static bool is_local_only(struct server *s, struct login l, const struct user *u)
{
    l.needs_password = false;
    return opens(s, &l, u);
}

const char *login_try(struct conn *c, struct bytes user, struct bytes password)
{
    struct login l = {.certified = c->login.certified, .needs_password = c->login.needs_password};
    struct user u;
    bool is_right = conn_now_ms(c) >= c->login.next_try_ms && /* A transaction could hold many tries. */
                    user.len <= USER_NAME_BYTES_MAX && node_user(c->node, user, &u);
    if (is_right)
        memcpy(l.user, user.base, user.len);
    if (!is_right || !opens_with(c->server, &l, &u, password)) {
        const char *error = is_right && is_local_only(c->server, l, &u) ? REPLY_LOCAL_ONLY : REPLY_WRONGPASS;
        /* A name that is nobody's may be the password. */
        login_refuse(c, node_user(c->node, user, &u) ? user : bytes_of_text("(unknown)"), "AUTH");
        return error;
    }
    if (denials_suspect(c))
        conn_delay(c, LOGIN_WRONG_MS); /* Else who guesses need not wait for the answer to know it. */
    if (strcmp(c->login.user, l.user) != 0) {
        tracker_flush(c);
        shares_unassign(c);
    }
    c->login = l;
    limit_requests(c, true);
    audit_login(c);
    return nullptr;
}

/* ---- Requests ---- */

static bool has_rights(struct conn *c, const struct user *u, const struct denial *d, char error[ENCODING_ERROR_MAX])
{
    if (d->reason == DENIED_NOTHING)
        return true;
    denial_reply(d, c->login.user, u->rights, error);
    if (c->pipeline.n == 0) /* Else it is held back, and comes again. */
        denials_note(c, bytes_of_text(c->login.user), d, c->tx.queueing ? "multi" : "toplevel");
    return false;
}

/* A requirement can begin after a client has connected, and a node may lack the files for it. Returns the error. */
static const char *unmet_requirement(const struct conn *c)
{
    const struct config *config = c->server->config;
    if (c->owner != nullptr)
        return nullptr;
    if (c->tls == nullptr && config->tls_only)
        return trust_for_clients() == nullptr ? "NOAUTH this cluster accepts TLS only: set tls_cert_file on this node"
                                              : "NOAUTH this cluster accepts TLS only: connect with TLS";
    if (c->tls != nullptr && config->tls_client_certs && !c->shows_certificate)
        return "NOAUTH this cluster requires client certificates: reconnect, or set tls_ca_file on this node";
    return nullptr;
}

bool login_admits(struct conn *c, const struct command_row *row, const struct bytes *args, size_t n,
                  struct rights_progress *progress, char error[ENCODING_ERROR_MAX])
{
    struct login *l = &c->login;
    struct user u;
    if (unmet_requirement(c) != nullptr) {
        snprintf(error, ENCODING_ERROR_MAX, "%s", unmet_requirement(c));
        return false;
    }
    if (!node_knows_users(c->node) && strcmp(row->name, "reset") != 0 && strcmp(row->name, "quit") != 0) {
        snprintf(error, ENCODING_ERROR_MAX, "%s",
                 node_awaits_password(c->node) ? REPLY_PASSWORD_EDITED : REPLY_USERS_UNKNOWN);
        return false;
    }
    if ((row->flags & ROW_NO_AUTH) != 0)
        return true;
    if (!find(c, &u) || !opens(c->server, l, &u)) {
        snprintf(error, ENCODING_ERROR_MAX,
                 has_former_certificate(c->server, l) ? REPLY_FORMER_MEMBER : REPLY_LOGGED_OUT);
        if (c->pipeline.n == 0)
            audit_denial(c, bytes_of_text(l->user), "noauth", bytes_of_text(row->name));
        return false;
    }
    limit_requests(c, true);
    l->version = u.version;
    if (user_may_all(&u))
        return true;
    if (progress->user_version != u.version)
        *progress = (struct rights_progress){progress->slice, .user_version = u.version};
    const struct denial d = rights_judge_in_slice(u.rights, row, args, n, progress);
    return has_rights(c, &u, &d, error);
}

static size_t add_stamp_field(uint8_t *at, const char *text)
{
    size_t len = strlen(text) < AUTHOR_TEXT_BYTES_MAX ? strlen(text) : AUTHOR_TEXT_BYTES_MAX;
    at[0] = 0;
    memcpy(at + 1, text, len);
    return 1 + len;
}

bool login_stamp(struct conn *c, struct buf *buf, size_t at, bool names_client)
{
    const struct login *l = &c->login;
    uint8_t stamp[USER_STAMP_HEAD + USER_NAME_BYTES_MAX + 2 * (1 + AUTHOR_TEXT_BYTES_MAX)];
    bool is_spared = l->node != 0 || (l->own.is_locked_out && l->version < l->own.spared_below);
    if (l->version == 0 && l->hash[0] == '\0' && !is_spared && !names_client)
        return true;
    struct bytes name = bytes_of_text(l->node != 0 && node_level(c->node) < LEVEL_SEVENTH ? USER_DEFAULT : l->user);
    size_t len = USER_STAMP_HEAD + name.len;
    little_put_u64(stamp, l->node != 0 ? USER_STAMP_NODE + l->node : l->version);
    memcpy(stamp + 8, is_spared ? USER_PROOF_SELF : l->hash, USER_PROOF_CHARS);
    memcpy(stamp + USER_STAMP_HEAD, name.base, name.len);
    if (names_client) {
        len += add_stamp_field(stamp + len, c->facts.address);
        len += add_stamp_field(stamp + len, c->facts.name);
    }
    return command_stamp(buf, at, bytes_at(stamp, len));
}

void login_describe_password(struct conn *c, struct encoding *e)
{
    struct user u;
    const char *hash = server_password_hash(c->server);
    bool may_be_acl = arg_is(&c->parser.args[0], "acl") || arg_is(&c->parser.args[0], "once");
    bool is_needed = *hash != '\0' && may_be_acl && strlen(hash) == USER_HASH_CHARS;
    e->node_password = is_needed ? hash : NULL;
    e->uses_node_password = is_needed && node_user(c->node, bytes_of_text(USER_DEFAULT), &u) && u.nopass;
}

/* The rules are applied to the user as it is now. When the reply arrives, the user may have a password from a later
 * change, which the connection must not take on. False: the rules are invalid. */
static bool foresee_own_change(struct conn *c, struct bytes rules)
{
    struct user u;
    struct user_draft draft;
    struct login *l = &c->login;
    if (!find(c, &u) || user_change(u.text, rules, &draft) != nullptr)
        return false;
    u = user_parse(bytes_at(draft.text, draft.len));
    struct bytes hash = user_newest_hash(&u);
    bool keeps_password = hash.len == 0 || user_has_hash(&u, bytes_at(l->hash, USER_HASH_CHARS));
    memcpy(l->own.hash, keeps_password ? l->hash : (const char *)hash.base, USER_HASH_CHARS);
    l->own.locks_out = user_is_locked_out(&u);
    return true;
}

void login_changes_users(struct conn *c, const struct encoding *e)
{
    bool is_own = e->op == OP_USER_SET && bytes_equal(e->args[0], bytes_of_text(c->login.user));
    c->login.changes = is_own && foresee_own_change(c, e->args[1]) ? CHANGES_ITSELF : CHANGES_OTHERS;
}

/* The other nodes hear with the next heartbeat that a change holds: its client may go to any of them then. A
 * change of settings reaches them at once. */
void login_answered(struct conn *c, enum command_op op, bool is_done)
{
    struct login *l = &c->login;
    if (is_done && l->changes == CHANGES_ITSELF) {
        memcpy(l->hash, l->own.hash, sizeof l->hash);
        l->own.spared_below = l->version + 1; /* This node may not have applied the change yet. */
        l->own.awaits_version = l->own.is_locked_out = l->own.locks_out;
    }
    unsigned pause_ms = 2 * node_config(c->node)->heartbeat_ms;
    l->changes = CHANGES_NOBODY;
    if (is_done && c->life != CONN_CLOSED)
        conn_delay(c, op == OP_SETTINGS ? MIN(pause_ms, LOGIN_SETTINGS_MS_MAX) : pause_ms);
}

/* ---- Between requests ---- */

bool login_rights_hear(struct bytes rights, enum topic_kind kind, struct bytes name)
{
    static const char *const commands[TOPIC_KINDS] = {"subscribe", "psubscribe", "ssubscribe"};
    const struct bytes args[] = {bytes_of_text(commands[kind]), name};
    return rights_judge(rights, commands_match(args, 2), args, 2).reason == DENIED_NOTHING;
}

bool login_hears(struct conn *c, enum topic_kind kind, struct bytes name)
{
    struct user u;
    return find(c, &u) && opens(c->server, &c->login, &u) &&
           (user_may_all(&u) || login_rights_hear(u.rights, kind, name));
}

bool login_may_monitor(struct conn *c, struct user *ret)
{
    const struct bytes name = bytes_of_text("monitor");
    if (!find(c, ret) || !opens(c->server, &c->login, ret) || unmet_requirement(c) != nullptr)
        return false;
    return user_may_all(ret) || rights_judge(ret->rights, commands_match(&name, 1), &name, 1).reason == DENIED_NOTHING;
}

bool login_sees_message(struct conn *c, enum topic_kind kind, struct bytes channel, struct bytes message)
{
    struct bytes key;
    if (server_channels_find_key(channel, message, &key))
        return login_reads_key(c, key);
    return kind != TOPIC_PATTERN || rights_allow_subscription(login_rights(c), channel, false);
}

bool login_reads_key(struct conn *c, struct bytes key)
{
    struct user u;
    return find(c, &u) && user_may_read(u.rights, key);
}

bool login_reads_all_keys(struct conn *c)
{
    struct user u;
    return find(c, &u) && user_may_read_all(u.rights);
}

struct bytes login_rights(struct conn *c)
{
    struct user u;
    return find(c, &u) ? u.rights : bytes_of_text("-@all " USER_HIDE_NAMES);
}

static bool has_lapsed(struct conn *c, bool is_waiting)
{
    struct user u;
    if (!find(c, &u))
        return true;
    bool waits = is_waiting && (c->facts.last_row == NULL || (c->facts.last_row->flags & ROW_NO_AUTH) == 0);
    waits |= c->lock_watcher.n > 0;
    if (!opens(c->server, &c->login, &u) || unmet_requirement(c) != nullptr)
        return waits || pubsub_is_subscribed(&c->subscriptions) || c->tracker != NULL;
    return waits && c->login.version < u.narrowed;
}

/* While the connection changes its own user, its password and this node's copy of the user may disagree for a moment. */
static bool has_lost_password(struct conn *c)
{
    struct user u;
    const struct login *l = &c->login;
    if (l->hash[0] == '\0' || l->changes == CHANGES_ITSELF || conn_is_delayed(c))
        return false;
    return find(c, &u) && u.version >= l->version && !opens(c->server, l, &u);
}

void login_enforce(struct conn *c)
{
    c->login.has_ended |= has_lost_password(c);
    tracker_review_login(c);
    if (c->share.user != NULL && !login_holds(c))
        shares_unassign(c);
    if (c->life != CONN_OPEN || conn_is_delayed(c) || !has_lapsed(c, conn_is_waiting(c)))
        return;
    log_warning(
        "client %s (id %llu) disconnected: its user was deleted, or lost permissions while the client was blocked",
        c->facts.address, (unsigned long long)c->facts.id);
    size_t mark = c->out.len;
    pipeline_abandon(&c->pipeline);
    conn_fail_wait(c, REQUEST_UNBLOCKED);
    c->out.len = mark; /* The wait ends without a reply. */
    conn_end_because(c, "its user was deleted or lost permissions");
}

bool login_withholds_reply(struct conn *c, const struct request *r)
{
    return (r->may_block || c->login.node != 0) && r->path != PATH_LOG && c->life != CONN_CLOSED && has_lapsed(c, true);
}

void login_watch(struct server *s, struct login_watch *w)
{
    struct user u; /* Every change of any user raises the version of the default user. */
    if (!node_user(server_node(s), bytes_of_text(USER_DEFAULT), &u) ||
        (u.version == w->users_version && node_members_index(server_node(s)) == w->members_index &&
         strcmp(server_password_hash(s), w->password_hash) == 0))
        return;
    w->users_version = u.version;
    w->members_index = node_members_index(server_node(s));
    snprintf(w->password_hash, sizeof w->password_hash, "%s", server_password_hash(s));
    for (struct conn *c = server_first_conn(s), *next; c != NULL; c = next) {
        next = server_next_conn(c);
        login_enforce(c);
    }
}
