/* peers.c - the last answer of each peer is kept as it came, and read at each look. A lost frame is made up for by the
 * next look. This node's own account goes through the same bytes, so every page shows a node alike. */
#include "node/server/web/peers.h"
#include "node/server/conn/server.h"
#include "node/server/conn/slow.h"
#include "node/server/dispatch/table.h"
#include "node/server/member/peers/queries.h"
#include "node/server/monitor/metrics.h"
#include <stdlib.h>

#define PEERS_ASK_REST_MS 400
#define PEERS_ANSWER_REST_MS 100 /* Questions that have piled up while this node stood still get one answer. */
#define PEERS_KEPT_MS 10000

struct peer {
    uint64_t id, used_ms, next_answer_ms, kept_until_ms;
    bool missed; /* By the last look. */
    size_t len;  /* Of its bytes. */
};

struct peers {
    struct server *server;
    uint64_t next_ask_ms;
    bool news;
    struct peer peers[NODE_MEMBERS_MAX];
    uint8_t bytes[NODE_MEMBERS_MAX][ACCOUNT_BYTES_MAX]; /* In the order of peers. */
    uint8_t own[ACCOUNT_BYTES_MAX];
    struct account read[NODE_MEMBERS_MAX]; /* In the order of the last look. */
};

static uint64_t now_ms(const struct peers *p)
{
    return uv_now(server_loop(p->server));
}

/* A new one takes the place that was unused for longest. */
static struct peer *peer_of(struct peers *p, uint64_t id)
{
    struct peer *found = &p->peers[0];
    for (size_t i = 1; i < NODE_MEMBERS_MAX && found->id != id; i++)
        if (p->peers[i].id == id || p->peers[i].used_ms < found->used_ms)
            found = &p->peers[i];
    if (found->id != id)
        *found = (struct peer){.id = id};
    found->used_ms = now_ms(p);
    return found;
}

/* ---- Telling ---- */

static struct account_slow slow_of(const struct slow_entry *e)
{
    return (struct account_slow){.wall_s = (uint64_t)e->wall_s,
                                 .us = e->us,
                                 .phases = e->phases,
                                 .command = bytes_of_text(e->row != NULL ? slow_entry_command(e)->name : "?"),
                                 .address = bytes_of_text(e->client),
                                 .name = bytes_at(e->name_len > 0 ? e->bytes + e->args_len : NULL, e->name_len)};
}

static struct bytes own_account(struct peers *p, const struct node_status *status)
{
    struct server *s = p->server;
    char why[METRICS_WHY_MAX];
    metrics_ready(status, why);
    struct account a = {.behind = status->behind,
                        .disk_free_bytes = status->raft.free_bytes,
                        .n_clients = server_n_clients(s),
                        .n_blocked = server_n_blocked(s) + requests_n_waiting(node_requests(server_node(s))),
                        .version = bytes_of_text(HOLDFAST_VERSION),
                        .readyz = bytes_of_text(why)};
    for (; a.n_slow < ACCOUNT_SLOW_MAX && a.n_slow < server_slow(s)->n; a.n_slow++)
        a.slow[a.n_slow] = slow_of(slow_at(server_slow(s), a.n_slow));
    return bytes_at(p->own, account_encode(&a, p->own));
}

static void on_asked(struct peers *p, uint64_t id)
{
    struct peer *peer = peer_of(p, id);
    struct node_status status;
    if (now_ms(p) < peer->next_answer_ms)
        return;
    peer->next_answer_ms = now_ms(p) + PEERS_ANSWER_REST_MS;
    node_status(server_node(p->server), &status);
    node_send_query(server_node(p->server), NODE_QUERY_ACCOUNT, id, false, own_account(p, &status));
}

/* ---- Asking ---- */

static void on_told(struct peers *p, uint64_t id, struct bytes told)
{
    struct account sound;
    if (!account_decode(told, &sound))
        return;
    struct peer *peer = peer_of(p, id);
    memcpy(p->bytes[peer - p->peers], told.base, told.len);
    peer->len = told.len;
    peer->kept_until_ms = now_ms(p) + PEERS_KEPT_MS;
    p->news |= peer->missed;
    peer->missed = false;
}

static struct bytes kept_account(struct peers *p, const struct node_member *m)
{
    if (!m->linked)
        return bytes_of_text("");
    struct peer *peer = peer_of(p, m->id);
    peer->missed = now_ms(p) >= peer->kept_until_ms;
    return bytes_at(p->bytes[peer - p->peers], peer->missed ? 0 : peer->len);
}

static void ask_all(struct peers *p, const struct node_status *status)
{
    p->next_ask_ms = now_ms(p) + PEERS_ASK_REST_MS;
    for (size_t i = 0; i < status->n_members; i++)
        if (status->members[i].id != status->id)
            node_send_query(server_node(p->server), NODE_QUERY_ACCOUNT, status->members[i].id, true, bytes_of_text(""));
}

void peers_look(struct peers *p, const struct node_status *status, struct peers_told *ret)
{
    if (now_ms(p) >= p->next_ask_ms)
        ask_all(p, status);
    p->news = false;
    for (size_t i = 0; i < status->n_members; i++) {
        const struct node_member *m = &status->members[i];
        struct bytes told = m->id == status->id ? own_account(p, status) : kept_account(p, m);
        ret->accounts[i] = account_decode(told, &p->read[i]) ? &p->read[i] : NULL;
    }
}

bool peers_have_news(const struct peers *p)
{
    return p->news;
}

static void on_frame(void *ctx, uint64_t id, bool is_request, struct bytes payload)
{
    if (is_request)
        on_asked(ctx, id);
    else
        on_told(ctx, id, payload);
}

struct peers *peers_open(struct server *server)
{
    struct peers *p = calloc(1, sizeof *p);
    if (p == NULL)
        return NULL;
    p->server = server;
    node_on_query(server_node(server), NODE_QUERY_ACCOUNT, (struct node_query_listener){on_frame, p});
    return p;
}

void peers_close(struct peers *p)
{
    if (p == NULL)
        return;
    node_on_query(server_node(p->server), NODE_QUERY_ACCOUNT, (struct node_query_listener){0});
    free(p);
}
