/* denials.c - strangers decide how many there are: so nothing here grows with them. */
#include "node/server/conn/denials.h"
#include "node/server/conn/conn_internal.h"
#include "node/server/dispatch/reply.h"
#include "node/server/logging/log.h"
#include "node/settings/secret_text.h"
#include "store/base/clock.h"
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>

#define DENIALS_ALIKE_MS 60000
#define DENIALS_SUSPECT_MS 1000
#define DENIALS_WARN_MS 10000

static uint64_t *suspect_until_ms(struct conn *c)
{
    const char *port = strrchr(c->facts.address, ':');
    size_t hash = 0;
    for (const char *at = c->facts.address; port != NULL && at < port; at++)
        hash = hash * 31 + (unsigned char)*at;
    return &server_denials(c->server)->suspect_until_ms[hash % DENIALS_HOSTS];
}

bool denials_suspect(struct conn *c)
{
    return conn_now_ms(c) < *suspect_until_ms(c);
}

static bool is_alike(const struct denials_entry *old, const struct denials_entry *e)
{
    return old->reason == e->reason && e->last_ms - old->last_ms < DENIALS_ALIKE_MS &&
           strcmp(old->context, e->context) == 0 && strcmp(old->user, e->user) == 0 &&
           strcmp(old->object, e->object) == 0;
}

static void keep(struct denials *all, struct denials_entry *e)
{
    size_t at = 0;
    while (at < all->n && !is_alike(&all->entries[at], e))
        at++;
    if (at < all->n) {
        e->id = all->entries[at].id;
        e->count += all->entries[at].count;
        e->first_ms = all->entries[at].first_ms;
    } else {
        e->id = all->next_id++;
        e->first_ms = e->last_ms;
        all->n += all->n < DENIALS_MAX;
        at = all->n - 1;
    }
    memmove(all->entries + 1, all->entries, at * sizeof *e);
    all->entries[0] = *e;
}

static void copy_text(char to[DENIALS_TEXT_BYTES], struct bytes from)
{
    memcpy(to, from.base, from.len < DENIALS_TEXT_BYTES ? from.len : DENIALS_TEXT_BYTES - 1);
}

void denials_note(struct conn *c, struct bytes user, const struct denial *d, const char *context)
{
    struct denials *all = server_denials(c->server);
    struct denials_entry e = {.count = 1, .last_ms = clock_wall_ms(), .reason = d->reason, .context = context};
    uint64_t count = ++server_stats(c->server)->denied[d->reason];
    copy_text(e.user, user);
    copy_text(e.object, d->object);
    conn_describe(c, "", e.client, sizeof e.client);
    keep(all, &e);
    audit_denial(c, user, denial_reason_name(d->reason), d->object);
    if (d->reason != DENIED_AUTH)
        return;
    *suspect_until_ms(c) = conn_now_ms(c) + DENIALS_SUSPECT_MS;
    if (conn_now_ms(c) < all->warn_ms)
        return;
    all->warn_ms = conn_now_ms(c) + DENIALS_WARN_MS;
    const char *oddity = secret_oddity(server_config(c->server)->requirepass);
    log_warning("client %s failed to authenticate: wrong password or token (failed attempts: %" PRIu64
                "; see ACL LOG)%s%s",
                c->facts.address, count, oddity != nullptr ? "; this node's requirepass " : "",
                oddity != nullptr ? oddity : "");
}

void denials_note_reply(struct conn *c, struct bytes error)
{
    static const struct {
        const char *begins, *context, *object;
        enum denial_reason reason;
    } kinds[] = {
        {REPLY_SCRIPT_MAY_NOT "run", "lua", "(in a script)", DENIED_COMMAND},
        {REPLY_SCRIPT_MAY_NOT "access", "lua", "(in a script)", DENIED_KEY},
        {REPLY_SCRIPT_MAY_NOT "publish", "lua", "(in a script)", DENIED_CHANNEL},
        {REPLY_FOREIGN_SESSION, "toplevel", "(another user's session)", DENIED_KEY},
    };
    if (!bytes_begin(error, "-"))
        return;
    for (size_t i = 0; i < countof(kinds); i++)
        if (bytes_begin(bytes_at(error.base + 1, error.len - 1), kinds[i].begins))
            denials_note(c, bytes_of_text(c->login.user),
                         &(struct denial){kinds[i].reason, bytes_of_text(kinds[i].object)}, kinds[i].context);
}
