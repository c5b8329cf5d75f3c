/* old_logins.c - connections are examined when they close, and in a periodic sweep.
 *
 * A client that has declared CLIENT CAPA password-file reads its file again when its password ends. Its connections
 * stop counting once such a client has logged in from the same address with the new password, as `setup install` does.
 *
 * The leader's request for confirmation visits one member after the other, and returns to the leader. A member that is
 * down, or has seen the old password, does not pass it on. The next sweep sends a new request. */
#include "node/server/conn/old_logins.h"
#include "node/server/cluster/cluster.h"
#include "node/server/conn/conn_internal.h"
#include "node/server/member/peers/client_frames.h"
#include "node/server/member/status/status.h"
#include "store/base/little.h"
#include "store/coordination/rotation.h"
#include <inttypes.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>

constexpr uint64_t SWEEP_MS = 10000;
constexpr size_t ORIGINS_MAX = 4096; /* Of one rotation. Further origins count, but are not listed. */
constexpr size_t ORIGIN_KEY_BYTES = 96;
constexpr size_t HASH_BYTES = 1 + USER_HASH_CHARS;

/* The offsets in a request for confirmation (docs/internals/peer-protocol.md). */
enum { AT_ACTION = 8, AT_N_LEFT = 16, AT_IDS = 24, AT_HASH = AT_IDS + 8 * NODE_MEMBERS_MAX };
constexpr size_t AT_USER = AT_HASH + HASH_BYTES;

/* The clients of one address that do, or do not, read a password file. Both structs begin with their key. */
struct origin {
    char key[ORIGIN_KEY_BYTES];
    bool has_new_file;
    unsigned n_connections; /* Valid only after note_connections(). */
    uint64_t used_ms;
};

struct watch {
    char user[USER_NAME_BYTES_MAX + 1];
    uint8_t hash[HASH_BYTES]; /* The new password, which identifies the rotation. */
    uint64_t used_ms;
    void *origins; /* For tsearch(). */
    size_t n_origins;
    LIST_ENTRY(watch) link;
};

static int compare_keys(const void *a, const void *b)
{
    return strcmp(a, b);
}

/* Returns the tree's element with this key, or nullptr. A missing one is added with `size` zeroed bytes, unless that
 * is 0. */
static void *find_or_add(void **tree, const char *key, size_t size)
{
    void **found = tfind(key, tree, compare_keys);
    if (found != nullptr || size == 0)
        return found != nullptr ? *found : nullptr;
    char *added = calloc(1, size);
    if (added != nullptr && tsearch(memcpy(added, key, strlen(key) + 1), tree, compare_keys) != nullptr)
        return added;
    free(added);
    return nullptr;
}

/* ---- Watches ---- */

static void drop_watch(struct old_logins *o, struct watch *w)
{
    tdelete(w, &o->by_user, compare_keys);
    LIST_REMOVE(w, link);
    tdestroy(w->origins, free);
    free(w);
}

void old_logins_release(struct old_logins *o)
{
    for (struct watch *w = LIST_FIRST(&o->watches), *next; w != nullptr; w = next) {
        next = LIST_NEXT(w, link);
        drop_watch(o, w);
    }
}

/* Returns the watch of the user's current rotation, or nullptr. It drops that of an earlier rotation. */
static struct watch *watch_of(struct server *s, struct bytes name, struct user *ret)
{
    struct old_logins *o = &s->old_logins;
    char key[USER_NAME_BYTES_MAX + 1];
    if (name.len >= sizeof key || memchr(name.base, 0, name.len) != nullptr)
        return nullptr;
    snprintf(key, sizeof key, "%.*s", (int)name.len, name.base);
    struct bytes hash = node_user(s->node, name, ret) ? rotation_new_hash(ret) : bytes_of_text("");
    struct watch *w = find_or_add(&o->by_user, key, 0);
    if (w != nullptr && bytes_equal(hash, bytes_at(w->hash, HASH_BYTES)))
        return w;
    if (w != nullptr)
        drop_watch(o, w);
    if (hash.len != HASH_BYTES || (w = find_or_add(&o->by_user, key, sizeof *w)) == nullptr)
        return nullptr;
    memcpy(w->hash, hash.base, HASH_BYTES);
    w->used_ms = uv_now(s->loop);
    LIST_INSERT_HEAD(&o->watches, w, link);
    return w;
}

/* ---- Connections ---- */

static struct origin *origin_of(struct watch *w, const struct conn_facts *f)
{
    char key[ORIGIN_KEY_BYTES];
    const char *port = strrchr(f->address, ':');
    snprintf(key, sizeof key, "addr=%.*s password-file=%d", port != nullptr ? (int)(port - f->address) : 0, f->address,
             f->capa_password_file);
    struct origin *origin = find_or_add(&w->origins, key, 0);
    if (origin != nullptr || w->n_origins == ORIGINS_MAX)
        return origin;
    w->n_origins++;
    return find_or_add(&w->origins, key, sizeof *origin);
}

void old_logins_note(struct conn *c)
{
    struct user u;
    bool may_count = c->login.hash[0] != '\0' && !c->server->closing;
    struct watch *w = may_count ? watch_of(c->server, bytes_of_text(c->login.user), &u) : nullptr;
    if (w == nullptr)
        return;
    bool has_new_file = c->facts.capa_password_file && memcmp(w->hash + 1, c->login.hash, USER_HASH_CHARS) == 0;
    if (!has_new_file && !rotation_replaces(&u, bytes_of_text(c->login.hash)))
        return;
    struct origin unlisted = {0}, *origin = origin_of(w, &c->facts);
    origin = origin != nullptr ? origin : &unlisted;
    origin->has_new_file |= has_new_file;
    origin->n_connections++;
    if (!origin->has_new_file)
        w->used_ms = origin->used_ms = uv_now(c->server->loop);
}

static void reset_count(const void *node, VISIT, void *)
{
    (*(struct origin *const *)node)->n_connections = 0;
}

static void note_connections(struct server *s, const struct watch *of)
{
    twalk_r(of->origins, reset_count, nullptr);
    struct conn *c;
    TAILQ_FOREACH(c, &s->conns, links.all)
    if (strcmp(c->login.user, of->user) == 0)
        old_logins_note(c);
}

static uint64_t wait_left_ms(const struct server *s, const struct watch *w)
{
    uint64_t unused_ms = uv_now(s->loop) - w->used_ms;
    return unused_ms < OLD_LOGINS_QUIET_MS ? OLD_LOGINS_QUIET_MS - unused_ms : 0;
}

/* ---- Listing ---- */

struct listing {
    const struct server *server;
    struct buf *lines;
};

static void list_origin(const void *node, VISIT visit, void *ctx)
{
    const struct listing *l = ctx;
    const struct origin *origin = *(const struct origin *const *)node;
    char line[ORIGIN_KEY_BYTES + 96];
    if ((visit != postorder && visit != leaf) || origin->has_new_file)
        return;
    snprintf(line, sizeof line, "node=%" PRIu64 " %s connections=%u idle-ms=%" PRIu64 "\n", l->server->node_id,
             origin->key, origin->n_connections, uv_now(l->server->loop) - origin->used_ms);
    buf_append(l->lines, line, strlen(line));
}

void old_logins_describe(struct server *s, struct bytes user, struct buf *ret)
{
    char line[64];
    struct user u;
    const struct watch *w = watch_of(s, user, &u);
    if (w == nullptr)
        return;
    note_connections(s, w);
    snprintf(line, sizeof line, "node=%" PRIu64 " wait-left-ms=%" PRIu64 "\n", s->node_id, wait_left_ms(s, w));
    buf_append(ret, line, strlen(line));
    twalk_r(w->origins, list_origin, &(struct listing){s, ret});
}

/* ---- Ending a rotation ---- */

void old_logins_confirm(struct server *s, struct bytes frame)
{
    uint8_t next[AT_USER + USER_NAME_BYTES_MAX];
    struct user u;
    if (frame.len <= AT_USER || frame.len > sizeof next)
        return;
    const struct bytes user = bytes_at(frame.base + AT_USER, frame.len - AT_USER);
    const struct watch *w = watch_of(s, user, &u);
    uint64_t n_left = little_u64(frame.base + AT_N_LEFT);
    if (w == nullptr || n_left > NODE_MEMBERS_MAX || memcmp(w->hash, frame.base + AT_HASH, HASH_BYTES) != 0)
        return;
    note_connections(s, w);
    if (wait_left_ms(s, w) > 0)
        return;
    if (n_left == 0) {
        cluster_retire_unused(node_cluster(s->node), user, bytes_at(w->hash, HASH_BYTES));
        return;
    }
    memcpy(next, frame.base, frame.len);
    little_put_u64(next + AT_N_LEFT, --n_left);
    node_query_clients(s->node, little_u64(next + AT_IDS + 8 * n_left), bytes_at(next, frame.len));
}

static void ask_members(struct server *s, const struct watch *w)
{
    struct node_status status;
    uint8_t frame[AT_USER + sizeof w->user] = {0};
    node_status(s->node, &status);
    if (status.leader != s->node_id || node_level(s->node) < LEVEL_SEVENTH)
        return;
    size_t n = 1;
    little_put_u64(frame + AT_IDS, s->node_id);
    for (size_t i = 0; i < status.n_members && n < NODE_MEMBERS_MAX; i++)
        if (status.members[i].id != s->node_id)
            little_put_u64(frame + AT_IDS + 8 * n++, status.members[i].id);
    little_put_u64(frame + AT_ACTION, CLIENT_CONFIRM_UNUSED);
    little_put_u64(frame + AT_N_LEFT, n > 1 ? n : 0);
    memcpy(frame + AT_HASH, w->hash, HASH_BYTES);
    memcpy(frame + AT_USER, w->user, sizeof w->user);
    old_logins_confirm(s, bytes_at(frame, AT_USER + strlen(w->user)));
}

static void watch_user(void *ctx, struct bytes name, const struct user *u)
{
    if (rotation_new_hash(u).len > 0)
        watch_of(ctx, name, &(struct user){0});
}

void old_logins_tick(struct server *s)
{
    struct old_logins *o = &s->old_logins;
    if (uv_now(s->loop) - o->swept_ms < SWEEP_MS)
        return;
    o->swept_ms = uv_now(s->loop);
    node_each_user(s->node, watch_user, s);
    for (struct conn *c = TAILQ_FIRST(&s->conns); c != nullptr && o->by_user != nullptr; c = TAILQ_NEXT(c, links.all))
        old_logins_note(c);
    for (struct watch *w = LIST_FIRST(&o->watches), *next; w != nullptr; w = next) {
        struct user u;
        next = LIST_NEXT(w, link);
        w = watch_of(s, bytes_of_text(w->user), &u);
        if (w != nullptr && wait_left_ms(s, w) == 0 && rotation_is_installed(&u))
            ask_members(s, w);
    }
}
