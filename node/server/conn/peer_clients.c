/* peer_clients.c - each waiting command has a ticket and a list of the peers that have yet to answer.
 *
 * A listing can have megabytes, and a thousand workers may ask for it at once. So each peer is asked for one listing at
 * a time, unfiltered, and the answer serves all commands whose tickets are not newer than the request's. A command that
 * arrived later causes the next request, so it never gets a listing that was made before it was sent. */
#include "node/server/conn/conn_internal.h"
#include "node/server/conn/peer_clients.h"
#include "node/server/member/peers/client_frames.h"
#include "store/base/little.h"
#include <assert.h>
#include <stdlib.h>

#define QUERY_HEAD_BYTES 40
#define ANSWER_HEAD_BYTES 24
#define TEXT_BYTES_MAX 254 /* No address or user name is as long, so a text that is cut off still matches nothing. */
#define TEXT_ABSENT 255
#define LISTING_LOST_MS 1000 /* After this long without an answer, a new command asks again. */

struct peer_query {
    LIST_ENTRY(peer_query) link;
    uint64_t ticket;
    uint64_t awaited[NODE_MEMBERS_MAX];
    size_t n_awaited;
    struct client_result result;
    peer_clients_reply reply;
    struct client_query query; /* Without its texts. */
    int64_t ids[];
};

/* ---- Answering ---- */

/* `id` and `texts` hold what the query points to. */
static bool decode_query(struct bytes frame, int64_t *id, struct bytes texts[CLIENT_TEXTS], struct client_query *ret)
{
    if (frame.len < QUERY_HEAD_BYTES)
        return false;
    uint64_t action = little_u64(frame.base + 8), type = little_u64(frame.base + 16);
    *id = (int64_t)little_u64(frame.base + 24);
    if (action < CLIENT_LIST || action > CLIENT_OLD_LOGINS || type > CLIENT_REPLICATION)
        return false;
    *ret = (struct client_query){.action = (enum client_action)action,
                                 .type = (enum client_type)type,
                                 .ids = *id != 0 ? id : NULL,
                                 .n_ids = *id != 0,
                                 .min_age_s = little_u64(frame.base + 32)};
    for (size_t i = 0, at = QUERY_HEAD_BYTES; i < CLIENT_TEXTS; i++) {
        if (at == frame.len)
            return false;
        size_t len = frame.base[at++];
        if (len == TEXT_ABSENT)
            continue;
        if (len > frame.len - at)
            return false;
        texts[i] = bytes_at(frame.base + at, len);
        ret->texts[i] = &texts[i];
        at += len;
    }
    return true;
}

static void on_query(void *ctx, uint64_t peer, struct bytes frame)
{
    const struct peer_clients *p = ctx;
    struct client_query q;
    struct client_result result = {0};
    struct bytes texts[CLIENT_TEXTS];
    int64_t id;
    if (frame.len >= QUERY_HEAD_BYTES && little_u64(frame.base + 8) == CLIENT_CONFIRM_UNUSED) {
        old_logins_confirm(p->server, frame);
        return;
    }
    if (!decode_query(frame, &id, texts, &q))
        return;
    buf_append(&result.lines, frame.base, ANSWER_HEAD_BYTES); /* The ticket, the action, and space for the count. */
    client_query_run(&q, p->server, &result);
    if (!result.lines.failed) {
        size_t len = result.lines.len < PEER_CLIENTS_LIST_BYTES_MAX ? result.lines.len : PEER_CLIENTS_LIST_BYTES_MAX;
        little_put_u64((uint8_t *)result.lines.text + 16, result.count);
        node_answer_clients(server_node(p->server), peer, bytes_at(result.lines.text, len));
    }
    buf_release(&result.lines);
}

/* ---- Asking ---- */

static void send_query(const struct peer_clients *p, uint64_t peer, uint64_t ticket, const struct client_query *q)
{
    uint8_t frame[QUERY_HEAD_BYTES + CLIENT_TEXTS * (1 + TEXT_BYTES_MAX)];
    size_t len = QUERY_HEAD_BYTES;
    assert(q->n_ids <= 1);
    little_put_u64(frame, ticket);
    little_put_u64(frame + 8, q->action);
    little_put_u64(frame + 16, q->type);
    little_put_u64(frame + 24, q->n_ids > 0 ? (uint64_t)q->ids[0] : 0);
    little_put_u64(frame + 32, q->min_age_s);
    for (size_t i = 0; i < CLIENT_TEXTS; i++) {
        const struct bytes *text = q->texts[i];
        size_t kept = text == NULL ? 0 : text->len < TEXT_BYTES_MAX ? text->len : TEXT_BYTES_MAX;
        frame[len++] = text == NULL ? TEXT_ABSENT : (uint8_t)kept;
        if (kept > 0)
            memcpy(frame + len, text->base, kept);
        len += kept;
    }
    node_query_clients(server_node(p->server), peer, bytes_at(frame, len));
}

/* The peer's slot, or else the one that has been unused for longest. */
static struct peer_listing *listing_of(struct peer_clients *p, uint64_t peer)
{
    struct peer_listing *found = &p->listings[0];
    for (size_t i = 1; i < NODE_MEMBERS_MAX && found->peer != peer; i++)
        if (p->listings[i].peer == peer || p->listings[i].asked_ms < found->asked_ms)
            found = &p->listings[i];
    return found;
}

static void ask_for_listing(struct peer_clients *p, uint64_t peer)
{
    struct peer_listing *l = listing_of(p, peer);
    uint64_t now_ms = uv_now(server_loop(p->server));
    if (l->peer == peer && now_ms - l->asked_ms < LISTING_LOST_MS)
        return;
    *l = (struct peer_listing){peer, p->last_ticket, now_ms};
    send_query(p, peer, p->last_ticket, &(struct client_query){.action = CLIENT_LIST});
}

static void end_listing(struct peer_clients *p, uint64_t peer, uint64_t up_to_ticket)
{
    struct peer_listing *l = listing_of(p, peer);
    if (l->peer == peer && l->ticket <= up_to_ticket)
        *l = (struct peer_listing){0};
}

/* A count above 0 completes a query, because only queries for a single connection are counted. */
static bool is_complete(const struct peer_query *w)
{
    return w->n_awaited == 0 || w->result.count > 0;
}

/* The peer's position in `awaited`, or n_awaited. */
static size_t find_awaited(const struct peer_query *w, uint64_t peer)
{
    size_t i = 0;
    while (i < w->n_awaited && w->awaited[i] != peer)
        i++;
    return i;
}

static void take_result(struct peer_query *w, uint64_t peer, uint64_t count, struct bytes lines)
{
    size_t i = find_awaited(w, peer);
    if (i == w->n_awaited)
        return;
    w->awaited[i] = w->awaited[--w->n_awaited];
    w->result.count += count;
    client_query_add_lines(&w->query, lines, &w->result);
    if (is_complete(w))
        conn_wake(w->query.caller);
}

static void on_answer(void *ctx, uint64_t peer, struct bytes frame)
{
    struct peer_clients *p = ctx;
    if (frame.len < ANSWER_HEAD_BYTES)
        return;
    uint64_t ticket = little_u64(frame.base), action = little_u64(frame.base + 8), count = little_u64(frame.base + 16);
    struct bytes lines = bytes_at(frame.base + ANSWER_HEAD_BYTES, frame.len - ANSWER_HEAD_BYTES);
    bool is_listing = action == CLIENT_LIST, needs_newer = false;
    for (struct peer_query *w = LIST_FIRST(&p->queries); w != NULL; w = LIST_NEXT(w, link)) {
        if (w->query.action != action)
            continue;
        if (is_listing ? w->ticket <= ticket : w->ticket == ticket)
            take_result(w, peer, count, lines);
        needs_newer |= find_awaited(w, peer) < w->n_awaited;
    }
    if (is_listing)
        end_listing(p, peer, ticket);
    if (is_listing && needs_newer)
        ask_for_listing(p, peer);
}

static void on_down(void *ctx, uint64_t peer)
{
    struct peer_clients *p = ctx;
    end_listing(p, peer, UINT64_MAX);
    for (struct peer_query *w = LIST_FIRST(&p->queries); w != NULL; w = LIST_NEXT(w, link))
        take_result(w, peer, 0, bytes_of_text(""));
}

/* ---- The waiting connection ---- */

static bool put_reply(void *ctx, struct buf *out, int proto, struct node *node, bool is_late)
{
    const struct peer_query *w = ctx;
    (void)node;
    if (!is_late && !is_complete(w))
        return false;
    w->reply(out, proto, &w->result);
    return true;
}

static void free_query(void *ctx)
{
    struct peer_query *w = ctx;
    LIST_REMOVE(w, link);
    buf_release(&w->result.lines);
    free(w);
}

bool peer_clients_ask(const struct client_query *q, struct client_result *own, peer_clients_reply reply)
{
    struct peer_clients *p = &q->caller->server->peer_clients;
    uint64_t peers[NODE_MEMBERS_MAX];
    size_t n_peers = node_client_peers(server_node(p->server), peers);
    struct peer_query *w = n_peers > 0 ? malloc(sizeof *w + q->n_ids * sizeof *q->ids) : NULL;
    if (w == NULL)
        return false;
    *w = (struct peer_query){.ticket = ++p->last_ticket, .n_awaited = n_peers, .result = *own, .reply = reply};
    w->query = (struct client_query){.action = q->action, .type = q->type, .n_ids = q->n_ids, .caller = q->caller};
    if (q->ids != NULL)
        w->query.ids = memcpy(w->ids, q->ids, q->n_ids * sizeof *q->ids);
    memcpy(w->awaited, peers, n_peers * sizeof *peers);
    *own = (struct client_result){0};
    LIST_INSERT_HEAD(&p->queries, w, link);
    conn_wait(q->caller, (struct conn_wait){WAIT_FOR_PEERS, put_reply, free_query, w}, 0);
    for (size_t i = 0; i < n_peers; i++) {
        if (q->action == CLIENT_LIST)
            ask_for_listing(p, peers[i]);
        else
            send_query(p, peers[i], w->ticket, q);
    }
    return true;
}

void peer_clients_init(struct peer_clients *p, struct server *s)
{
    *p = (struct peer_clients){.server = s};
    LIST_INIT(&p->queries);
    node_on_client_frames(server_node(s), (struct node_client_frames){on_query, on_answer, on_down, p});
}

void peer_clients_release(struct peer_clients *p)
{
    assert(LIST_EMPTY(&p->queries));
    node_on_client_frames(server_node(p->server), (struct node_client_frames){0});
}
