/* shares.c - a table counts the assigned connections of each user, and a list holds all other connections. */
#include "node/server/conn/shares.h"
#include "node/server/conn/conn_internal.h"
#include "node/server/dispatch/reply.h"
#include "node/server/logging/log.h"
#include "node/server/member/node.h"
#include "store/base/share.h"
#include <stdio.h>
#include <stdlib.h>

#define WARN_MS 10000

struct user_share {
    struct hashtable_link link;
    size_t n_conns;
    char name[USER_NAME_BYTES_MAX + 1];
};

/* ---- The table and the list ---- */

static struct user_share *find_user(const struct shares *all, const char *name)
{
    struct hashtable_link *x = hashtable_first(&all->users, hash_of(bytes_of_text(name)));
    while (x != NULL && strcmp(container_of(x, struct user_share, link)->name, name) != 0)
        x = hashtable_next(x);
    return hashtable_entry(x, struct user_share, link);
}

/* NULL: out of memory. */
static struct user_share *add_user(struct shares *all, const char *name)
{
    struct user_share *user = hashtable_reserve(&all->users) ? calloc(1, sizeof *user) : NULL;
    if (user == NULL)
        return NULL;
    snprintf(user->name, sizeof user->name, "%s", name);
    hashtable_add(&all->users, &user->link, hash_of(bytes_of_text(name)));
    return user;
}

void shares_add(struct conn *c)
{
    TAILQ_INSERT_TAIL(&c->server->shares.unassigned, c, share.unassigned);
    c->server->shares.n_unassigned++;
}

void shares_remove(struct conn *c)
{
    struct shares *all = &c->server->shares;
    struct user_share *user = c->share.user;
    c->share.user = NULL;
    if (user == NULL) {
        TAILQ_REMOVE(&all->unassigned, c, share.unassigned);
        all->n_unassigned--;
    } else if (--user->n_conns == 0) {
        hashtable_remove(&all->users, &user->link);
        free(user);
    }
}

void shares_unassign(struct conn *c)
{
    if (c->life == CONN_CLOSED)
        return;
    shares_remove(c);
    shares_add(c);
}

void server_each_holder(const struct server *s,
                        void (*each)(void *ctx, const char *limit, struct bytes user, uint64_t held), void *ctx)
{
    const struct hashtable *users = &s->shares.users;
    for (size_t i = 0; i < users->cap; i++)
        for (struct hashtable_link *x = users->list[i]; x != NULL; x = x->next) {
            const struct user_share *user = container_of(x, struct user_share, link);
            each(ctx, "connections", bytes_of_text(user->name), user->n_conns);
        }
}

/* ---- max_clients ---- */

static size_t n_assigned(const struct server *s)
{
    return s->n_conns - s->shares.n_unassigned;
}

struct conn *shares_surplus(const struct server *s)
{
    bool is_full = s->n_conns > s->config->max_clients && s->shares.n_unassigned > SHARES_UNASSIGNED_MIN;
    return is_full ? TAILQ_FIRST(&s->shares.unassigned) : NULL;
}

void shares_reject(struct conn *c)
{
    struct shares *all = &c->server->shares;
    TAILQ_REMOVE(&all->unassigned, c, share.unassigned);
    TAILQ_INSERT_HEAD(&all->unassigned, c, share.unassigned);
    if (c->owner == NULL)
        resp_error(&c->out, REPLY_MAXCLIENTS);
    c->lingers = true;
    conn_end_because(c, "max_clients is reached");
}

/* redis-py recognizes a full node only by the exact text, so the explanation follows as a second error. */
static void reject_user(struct conn *c, size_t held)
{
    struct server *s = c->server;
    char why[USER_NAME_BYTES_MAX + 160];
    snprintf(
        why, sizeof why,
        "user '%s' has %zu of this node's %zu connections; max_clients is %u, and the rest is kept for other users",
        login_user(c), held, n_assigned(s), s->config->max_clients);
    s->stats.rejected_connections++;
    shares_reject(c);
    resp_errorf(&c->out, c->owner != NULL ? "OVERLOADED %s" : REPLY_MAXCLIENTS " (%s)", why);
    if (s->shares.warned_ms != 0 && conn_now_ms(c) - s->shares.warned_ms < WARN_MS)
        return;
    s->shares.warned_ms = conn_now_ms(c);
    log_warning("client %s rejected: %s", c->facts.address, why);
}

/* A web UI login needs no file descriptor and has a limit of its own, so that of an administrator is always assigned. */
bool shares_admit(struct conn *c)
{
    struct server *s = c->server;
    if (c->share.user != NULL)
        return true;
    c->pipeline.user_slot = hash_of(bytes_of_text(login_user(c))) % REQUEST_USER_SLOTS;
    struct user_share *user = find_user(&s->shares, login_user(c));
    size_t held = user != NULL ? user->n_conns : 0;
    bool fits = !node_has_several_users(c->node) || share_allows(held, n_assigned(s), s->config->max_clients);
    if (!fits && !login_is_administrator(c)) {
        reject_user(c, held);
        return false;
    }
    shares_remove(c);
    if (fits || c->owner != NULL)
        c->share.user = user != NULL ? user : add_user(&s->shares, login_user(c));
    if (c->share.user != NULL)
        c->share.user->n_conns++;
    else
        shares_add(c);
    return true;
}

/* ---- Other limits ---- */

struct share_count shares_count(const struct conn *c, size_t (*measure)(const struct conn *c))
{
    struct share_count count = {0};
    bool is_shared = node_has_several_users(c->node);
    for (const struct conn *other = server_first_conn(c->server); other != NULL; other = server_next_conn(other)) {
        size_t amount = measure(other);
        count.used += amount;
        if (amount > 0 && is_shared && strcmp(login_user(other), login_user(c)) == 0)
            count.held += amount;
    }
    return count;
}

bool shares_allow(const struct conn *c, size_t (*measure)(const struct conn *c), size_t used, size_t max)
{
    return share_allows(used, used, max) || share_allows(shares_count(c, measure).held, used, max);
}
