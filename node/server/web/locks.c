/* locks.c - a walk in steps with rests between them, so that many locks make the panel older and no request slower. */
#include "node/server/web/locks.h"
#include "node/server/conn/server.h"

#define LOCKS_STEP 500
#define LOCKS_REST_MS 10
#define LOCKS_STALE_MS 10000 /* What was found so long before a walk begins is not shown meanwhile. */

static bool comes_before(const struct lock_view *a, const struct lock_view *b)
{
    return a->n_waiters != b->n_waiters ? a->n_waiters > b->n_waiters : a->holders[0].since_ms < b->holders[0].since_ms;
}

static void rank(struct locks_found *f, const struct lock_view *lock)
{
    size_t at = f->n_top;
    while (at > 0 && comes_before(lock, &f->top[at - 1].view))
        at--;
    if (at == LOCKS_SHOWN)
        return;
    f->n_top += f->n_top < LOCKS_SHOWN;
    struct locks_entry *e = &f->top[at];
    memmove(e + 1, e, (f->n_top - 1 - at) * sizeof *e);
    e->view = *lock;
    e->view.name = bytes_at(NULL, lock->name.len < sizeof e->name ? lock->name.len : sizeof e->name);
    memcpy(e->name, lock->name.base, e->view.name.len);
}

static void on_lock(void *ctx, const struct lock_view *lock)
{
    struct locks_found *f = ctx;
    f->n++;
    f->n_waiters += lock->n_waiters;
    if (lock->n_waiters > 0 && lock->waiters[0].since_ms < f->oldest_wait_ms)
        f->oldest_wait_ms = lock->waiters[0].since_ms;
    rank(f, lock);
}

static json_t *parties_json(const struct locks *l, const struct lock_party *parties, size_t n)
{
    struct node *node = server_node(l->server);
    char room[STORE_SESSION_NAME_MAX];
    json_t *list = json_array();
    for (size_t i = 0; i < n && i < LOCK_VIEW_PARTIES; i++) {
        const struct lock_party *p = &parties[i];
        struct bytes name =
            p->session == 0 ? bytes_at(p->owner, p->owner_len) : node_session_name(node, p->session, room);
        json_array_append_new(list, json_pack("{sI so sI sI sb}", "session", (json_int_t)p->session,
                                              p->session == 0 ? "owner" : "name", panel_text(name), "token",
                                              (json_int_t)p->token, "ms", panel_age(p->since_ms, node_clock_ms(node)),
                                              "shared", p->shared));
    }
    return list;
}

static json_t *entry_json(const struct locks *l, const struct locks_entry *e)
{
    const struct lock_view *v = &e->view;
    return json_pack("{so si si si so so}", "name", panel_text(bytes_at(e->name, v->name.len)), "permits",
                     (int)v->permits, "n_holders", (int)v->n_holders, "n_waiters", (int)v->n_waiters, "holders",
                     parties_json(l, v->holders, v->n_holders), "waiters", parties_json(l, v->waiters, v->n_waiters));
}

static json_t *found_json(const struct locks *l, const struct locks_found *f)
{
    json_t *top = json_array();
    for (size_t i = 0; i < f->n_top; i++)
        json_array_append_new(top, entry_json(l, &f->top[i]));
    return json_pack("{sI sI sI so}", "n", (json_int_t)f->n, "n_waiters", (json_int_t)f->n_waiters, "oldest_wait_ms",
                     panel_age(f->oldest_wait_ms, node_clock_ms(server_node(l->server))), "top", top);
}

static void forget(struct locks *l)
{
    json_decref(l->found);
    l->found = NULL;
}

static void on_step(uv_timer_t *timer)
{
    struct locks *l = timer->data;
    struct node *node = server_node(l->server);
    bool has_state = node_locks_step(node, &l->walk, LOCKS_STEP);
    if (has_state && l->walk.cursor != STORE_LOCKS_END) {
        uv_timer_start(timer, on_step, LOCKS_REST_MS, 0);
        return;
    }
    forget(l);
    l->found_ms = uv_now(timer->loop);
    if (has_state)
        l->found = found_json(l, &l->finding);
}

static void begin_walk(struct locks *l)
{
    if (uv_now(l->timer.loop) - l->found_ms > LOCKS_STALE_MS)
        forget(l);
    l->finding = (struct locks_found){.oldest_wait_ms = UINT64_MAX};
    l->walk = (struct store_locks_walk){.each = on_lock, .ctx = &l->finding};
    on_step(&l->timer);
}

json_t *locks_look(struct locks *l)
{
    if (!uv_is_active((uv_handle_t *)&l->timer))
        begin_walk(l);
    return l->found != NULL ? json_incref(l->found) : json_null();
}

void locks_init(struct locks *l, struct server *server)
{
    *l = (struct locks){.server = server};
    uv_timer_init(server_loop(server), &l->timer);
    l->timer.data = l;
}

void locks_release(struct locks *l)
{
    forget(l);
    uv_close((uv_handle_t *)&l->timer, NULL);
}
