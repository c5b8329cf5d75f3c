/* leader_conn.c - see leader_conn.h. */
#include "node/client/leader_conn.h"
#include "node/settings/secret_text.h"
#include <stdio.h>
#include <string.h>

void leader_conn_init(struct leader_conn *s, struct client_group *group)
{
    *s = (struct leader_conn){.group = group, .preferred = -1, .home = -1};
    client_group_configure(group, s);
}

void leader_conn_init_like(struct leader_conn *ret, const struct leader_conn *like)
{
    *ret = *like;
    ret->name[0] = '\0';
    ret->nodes.allows_learned = true;
    memset(ret->conns, 0, sizeof ret->conns);
}

void leader_conn_release(struct leader_conn *s)
{
    leader_conn_disconnect(s);
    explicit_bzero(&s->login, sizeof s->login);
}

/* ---- The connections ---- */

struct node_conn *leader_conn_find(struct leader_conn *s, int node)
{
    struct node_conn *best = NULL;
    for (struct node_conn *c = s->conns; c < s->conns + LEADER_CONN_CONNS_MAX; c++)
        if (c->state != NODE_CONN_CLOSED && c->node == node &&
            (best == NULL || c->state > best->state || node_conn_is_idle(c)))
            best = c;
    return best;
}

bool leader_conn_is_connected(const struct leader_conn *s)
{
    for (const struct node_conn *c = s->conns; c < s->conns + LEADER_CONN_CONNS_MAX; c++)
        if (c->state == NODE_CONN_READY)
            return true;
    return false;
}

void leader_conn_disconnect(struct leader_conn *s)
{
    for (struct node_conn *c = s->conns; c < s->conns + LEADER_CONN_CONNS_MAX; c++)
        node_conn_close(c);
}

void leader_conn_visit_channels(const struct leader_conn *s, void (*visit)(const struct channel *ch))
{
    for (const struct node_conn *c = s->conns; c < s->conns + LEADER_CONN_CONNS_MAX; c++)
        if (c->state > NODE_CONN_RESOLVING)
            visit(&c->channel);
}

void leader_conn_follow(struct leader_conn *s, const struct node_conn *c)
{
    int leader = discovery_find_leader(s, c);
    if (s->preferred < 0 || !node_list_is_trusted(&s->nodes, s->preferred))
        s->preferred = c->node;
    if (leader >= 0 && (s->nodes.all[leader].is_configured || !s->nodes.all[s->preferred].is_configured))
        s->preferred = leader;
}

/* ---- The login ---- */

static const char *given_or_loaded(const char *given, const char *loaded)
{
    return given != NULL || loaded[0] == '\0' ? given : loaded;
}

const char *leader_conn_user(const struct leader_conn *s)
{
    return given_or_loaded(client_group_options(s->group)->user, s->login.user);
}

const char *leader_conn_password(const struct leader_conn *s)
{
    const struct client_options *given = client_group_options(s->group);
    return given_or_loaded(given->password, s->login.password);
}

bool leader_conn_has_password_file(const struct leader_conn *s)
{
    return leader_conn_password(s) == s->login.password && s->login.is_from_file;
}

const char *leader_conn_bundle_user(const struct leader_conn *s)
{
    const struct client_options *given = client_group_options(s->group);
    bool is_from_profile = given->password == NULL && given->password_file == NULL && s->login.password[0] != '\0';
    return is_from_profile && s->login.user[0] != '\0' && strcmp(s->login.user, "default") != 0 ? s->login.user : NULL;
}

bool leader_conn_has_newer_login(struct leader_conn *s, const struct node_conn *c)
{
    if (c->login_version == s->login_version)
        s->login_version += client_group_reload_login(s->group, &s->login);
    client_group_update(s->group, s);
    return c->login_version != s->login_version;
}

/* ---- Errors ---- */

int leader_conn_fail(struct leader_conn *s, int node, enum cause cause, const char *why)
{
    snprintf(s->message, sizeof s->message, "%s: %s", s->nodes.all[node].address.name, why);
    s->cause = cause;
    return CLIENT_EUNAVAILABLE;
}

int leader_conn_from_channel(struct leader_conn *s, int node, const struct channel *ch, int rc)
{
    leader_conn_fail(s, node, ch->cause, ch->why);
    if (rc == CHANNEL_ENOMEM)
        return CLIENT_ENOMEM;
    return rc == CHANNEL_EPROTOCOL ? CLIENT_EPROTOCOL : CLIENT_EUNAVAILABLE;
}

void leader_conn_explain_wrong_password(struct leader_conn *s)
{
    const char *user = leader_conn_user(s), *password = leader_conn_password(s);
    char staged[PATH_MAX];
    size_t len = strlen(s->message);
    if (password != NULL && secret_oddity(password) != NULL)
        snprintf(s->message + len, sizeof s->message - len, " (this client's password %s)", secret_oddity(password));
    else if (client_group_find_staged_password(s->group, staged, sizeof staged))
        snprintf(s->message + len, sizeof s->message - len,
                 " (repeat the interrupted 'holdfast user rotate %.128s', which has left %.150s)",
                 user != NULL ? user : "default", staged);
    else if (leader_conn_bundle_user(s) != NULL)
        snprintf(s->message + len, sizeof s->message - len,
                 " (after a rotation, install the current bundle of the user %.128s)", s->login.user);
}

/* ---- Requests and replies ---- */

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
