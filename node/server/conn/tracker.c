/* tracker.c - invalidations are queued while entries are applied, and sent between the replies of their connection.
 *
 * Some results depend on keys that cannot be watched while the request is under way. Their invalidation directly
 * follows the reply, so that the client does not keep them.
 *
 * A node that is cut off or lags sees no writes, and cannot know what it misses. It therefore runs a barrier every
 * second while it has tracking clients, and flushes their caches if the barrier has not passed a second later.
 *
 * Source: https://redis.io/docs/latest/develop/reference/client-side-caching/ */
#include "node/server/conn/tracker.h"
#include "node/server/conn/conn_internal.h"
#include "node/server/dispatch/table.h"
#include "node/server/events/listeners.h"
#include "node/server/member/node.h"
#include "store/codec/sort_options.h"
#include <assert.h>
#include <stdlib.h>

#define RESP2_CHANNEL "__redis__:invalidate"

static struct tracking *tracking_of(const struct conn *c)
{
    return &node_listeners(c->node)->tracking;
}

/* ---- On and off ---- */

static size_t prefixes_bytes(const struct conn *c)
{
    return c->tracker != NULL ? c->tracker->client.prefixes_bytes : 0;
}

bool tracker_prefixes_fit_share(struct conn *c)
{
    size_t used = node_listeners(c->node)->tracking.prefixes_bytes - 1;
    return shares_allow(c, prefixes_bytes, used, TRACKING_PREFIXES_BYTES_MAX);
}

struct tracker *conn_tracker(const struct conn *c)
{
    return c->tracker;
}

static void wake(struct tracking_client *client)
{
    struct conn *c = container_of(client, struct tracker, client)->conn;
    if (c->life == CONN_OPEN)
        server_mark_dirty(c->server, c);
}

struct tracker *tracker_open(struct conn *c)
{
    assert(c->pipeline.n == 0);
    if (c->tracker != NULL)
        return c->tracker;
    struct tracker *t = malloc(sizeof *t);
    if (t == NULL)
        return NULL;
    *t = (struct tracker){.client = {.id = c->facts.id, .wake = wake}, .conn = c, .user_narrowed = login_narrowed(c)};
    t->client.last_sent = t->client.last_answered = c->pipeline.n_submitted;
    tracking_add(tracking_of(c), &t->client);
    c->tracker = t;
    return t;
}

void tracker_close(struct conn *c)
{
    struct tracker *t = c->tracker;
    if (t == NULL)
        return;
    tracking_remove(tracking_of(c), &t->client);
    tracker_redirect(t, NULL);
    free(t);
    c->tracker = NULL;
}

void tracker_redirect(struct tracker *t, struct conn *target)
{
    if (target != NULL)
        conn_ref(target);
    if (t->redirect != NULL)
        conn_unref(t->redirect);
    t->redirect = target;
    t->is_redirect_broken = false;
}

int64_t tracker_redirect_id(const struct conn *c)
{
    if (c->tracker == NULL)
        return -1;
    return c->tracker->redirect != NULL ? (int64_t)c->tracker->redirect->facts.id : 0;
}

bool tracker_may_redirect(struct conn *c, struct conn *target)
{
    return target->life == CONN_OPEN && target->owner == NULL && strcmp(login_user(c), login_user(target)) == 0 &&
           login_holds(target);
}

void tracker_flush(struct conn *c)
{
    if (c->tracker != NULL)
        tracking_flush(tracking_of(c), &c->tracker->client);
}

void tracker_review_login(struct conn *c)
{
    if (c->tracker == NULL || c->tracker->user_narrowed == login_narrowed(c))
        return;
    c->tracker->user_narrowed = login_narrowed(c);
    tracker_flush(c);
}

/* ---- Reads ---- */

struct key_range {
    size_t first, n, step;
};

/* The keys that a read or a script declares. The command may be invalid if it is part of a transaction. */
static struct key_range keys_read_by(const struct command_row *row, const struct bytes *args, size_t n)
{
    struct key_range keys = {.step = 1};
    size_t count_at = (size_t)row->key_count_at, last = command_row_last_key(row, n);
    int64_t count;
    if ((row->flags & (ROW_READONLY | ROW_SCRIPTING)) == 0)
        return keys;
    if (row->streams_from > 0)
        keys.n = command_stream_keys(args, n, &keys.first);
    else if (count_at > 0 && arg_int(&args[count_at], &count) && count > 0 && (uint64_t)count < n - count_at)
        keys = (struct key_range){count_at + 1, (size_t)count, 1};
    else if (row->first_key > 0 && last < n)
        keys = (struct key_range){(size_t)row->first_key, (last - (size_t)row->first_key) / (size_t)row->key_step + 1,
                                  (size_t)row->key_step};
    return keys;
}

static bool reads_keys_by_pattern(const struct command_row *row, const struct bytes *args, size_t n)
{
    struct sort_options o;
    return row->reach == REACH_SORT && sort_options_parse(args + 2, n - 2, &o) == SORT_OPTIONS_OK &&
           (o.by_reads_keys || o.n_gets > 0);
}

static void track(struct conn *c, const struct command_row *row, const struct bytes *args, size_t n, uint64_t request,
                  bool may_cache)
{
    size_t at;
    row = command_row_innermost(row, args, n, &at);
    if (row == NULL)
        return;
    struct key_range keys = keys_read_by(row, args + at, n - at);
    may_cache = may_cache && !reads_keys_by_pattern(row, args + at, n - at);
    for (size_t i = 0; i < keys.n; i++) {
        struct bytes key = args[at + keys.first + i * keys.step];
        (may_cache ? tracking_watch_key : tracking_invalidate)(tracking_of(c), &c->tracker->client, key, request);
    }
}

static bool tracks_next_read(const struct tracker *t)
{
    return t->mode == TRACKER_ALL_READS || (t->mode == TRACKER_OPTIN && t->has_caching) ||
           (t->mode == TRACKER_OPTOUT && !t->has_caching);
}

/* No invalidation of a cached value may wait for a blocking request, so the keys of such a request are not watched. */
void tracker_request_sent(struct conn *c, const struct command_row *row, bool may_block)
{
    struct tracker *t = c->tracker;
    if (t == NULL)
        return;
    uint64_t request = c->pipeline.n_submitted;
    if (!may_block)
        t->client.last_sent = request;
    if (tracks_next_read(t))
        track(c, row, c->parser.args, c->parser.n_args, request, !may_block);
}

/* CLIENT CACHING inside a transaction runs after the reads, so all reads of that transaction are tracked. */
void tracker_sending_transaction(struct conn *c)
{
    struct tracker *t = c->tracker;
    if (t == NULL)
        return;
    assert(c->pipeline.n == 0);
    t->client.last_sent = t->client.last_answered + 1;
    bool tracks = tracks_next_read(t);
    for (const struct tx_command *x = c->tx.first; x != NULL && !tracks && t->mode != TRACKER_BCAST; x = x->next)
        tracks = strcmp(x->row->name, "client|caching") == 0;
    for (const struct tx_command *x = c->tx.first; x != NULL && tracks; x = x->next)
        if (x->kind == TX_DATA)
            track(c, x->row, x->args, x->n, t->client.last_sent, true);
}

void tracker_invalidate_transaction(struct conn *c)
{
    for (const struct tx_command *x = c->tx.first; x != NULL && c->tracker != NULL; x = x->next)
        if (x->kind == TX_DATA)
            track(c, x->row, x->args, x->n, 0, false);
}

static void note_outcome(struct conn *c, const struct request *r, const struct request_result *result)
{
    struct tracker *t = c->tracker;
    if (t->client.has_urgent)
        tracker_send(c);
    if (!result->is_fresh)
        t->client.last_outdated = r->serial;
    if ((r->path != PATH_LOG && result->write_seq == 0) || !tracking_is_watching(&t->client))
        return;
    if (!t->client.ignores_own_writes)
        t->has_written = true;
    else if (!r->may_block && result->write_seq != 0)
        tracking_note_write(tracking_of(c), &t->client, result->write_seq, result->position);
}

void tracker_request_ended(struct conn *c, const struct request *r, const struct request_result *result)
{
    if (c->tracker == NULL)
        return;
    if (result->failure == REQUEST_OK)
        note_outcome(c, r, result);
    c->tracker->client.last_answered = r->serial;
}

/* As in Redis, CLIENT CACHING lasts through other CLIENT commands and through a whole transaction. */
void tracker_request_parsed(struct conn *c)
{
    bool is_queueing = c->tx.queueing && c->tx.step == TX_IDLE;
    if (c->tracker != NULL && !is_queueing && !arg_is(&c->parser.args[0], "client"))
        c->tracker->has_caching = false;
}

/* ---- Sending ---- */

static bool receives_pushes(const struct conn *c)
{
    return c->facts.proto == 3 || pubsub_is_subscribed(&c->subscriptions);
}

static void put_head(struct buf *out, int proto)
{
    resp_push(out, proto, proto == 3 ? 2 : 3);
    resp_text(out, proto == 3 ? "invalidate" : "message");
    if (proto != 3)
        resp_text(out, RESP2_CHANNEL);
}

static void put_flush(struct buf *out, int proto)
{
    put_head(out, proto);
    resp_nil(out, proto);
}

struct messages {
    struct tracker *tracker;
    int proto;
    struct buf complete;
    struct buf keys; /* Of the next message. In broadcast mode, consecutive keys of one group share a message. */
    size_t n_keys;
    uint32_t group;
};

static void end_message(struct messages *m)
{
    if (m->n_keys == 0)
        return;
    put_head(&m->complete, m->proto);
    resp_array(&m->complete, m->n_keys);
    buf_append(&m->complete, m->keys.base, m->keys.len);
    m->keys.len = m->n_keys = 0;
}

/* In the other modes, the client itself has named the key in a permitted command. */
static void add_invalidation(void *ctx, const struct bytes *key, uint32_t group)
{
    struct messages *m = ctx;
    bool is_broadcast = m->tracker->mode == TRACKER_BCAST;
    if (key == NULL || !is_broadcast || group != m->group)
        end_message(m);
    m->group = group;
    if (key == NULL) {
        put_flush(&m->complete, m->proto);
    } else if (!is_broadcast || login_reads_key(m->tracker->conn, *key)) {
        resp_bulk(&m->keys, key->base, key->len);
        m->n_keys++;
    }
}

static void push(struct conn *to, const struct buf *messages)
{
    if (!buffer_budget_require(to, conn_output_bytes(to), messages->len))
        return;
    buf_append(&to->out, messages->base, messages->len);
    to->out.failed |= messages->failed;
    conn_pushed(to);
}

static void report_broken_redirect(struct tracker *t)
{
    struct conn *c = t->conn;
    t->is_redirect_broken = true;
    if (c->facts.proto != 3)
        return;
    resp_push(&c->out, 3, 2);
    resp_text(&c->out, "tracking-redir-broken");
    resp_int(&c->out, (int64_t)t->redirect->facts.id);
    conn_pushed(c);
}

/* A connection that cannot receive pushes at present keeps its queue, which is bounded. */
void tracker_send(struct conn *c)
{
    struct tracker *t = c->tracker;
    if (t == NULL || c->life != CONN_OPEN || !tracking_has_queued(&t->client) || !login_holds(c))
        return;
    struct conn *to = t->redirect != NULL ? t->redirect : c;
    bool is_broken = to != c && !tracker_may_redirect(c, to);
    if (!is_broken && !receives_pushes(to))
        return;
    struct messages m = {.tracker = t, .proto = to->facts.proto};
    tracking_take(tracking_of(c), &t->client, c->pipeline.n_submitted, add_invalidation, &m);
    end_message(&m);
    m.complete.failed |= m.keys.failed;
    if (m.complete.len > 0 && is_broken)
        report_broken_redirect(t);
    else if (!is_broken && (m.complete.len > 0 || m.complete.failed))
        push(to, &m.complete);
    buf_release(&m.complete);
    buf_release(&m.keys);
}

/* The client may not notice that this connection has closed, because it waits for invalidations on the other one. */
void tracker_connection_closed(struct conn *c)
{
    struct conn *to = c->tracker != NULL ? c->tracker->redirect : NULL;
    if (to != NULL && tracker_may_redirect(c, to) && receives_pushes(to)) {
        put_flush(&to->out, to->facts.proto);
        conn_pushed(to);
    }
    tracker_close(c);
}

/* ---- A node that may miss writes ---- */

/* Waking a client also retries a queue that could not be sent. */
void trackers_tick(struct server *s)
{
    struct tracking *tracking = &node_listeners(server_node(s))->tracking;
    struct barrier *probe = &s->tracking_probe;
    bool is_behind = barrier_is_waiting(probe);
    barrier_cancel(probe);
    for (struct tracking_client *c = LIST_FIRST(&tracking->clients); c != NULL; c = LIST_NEXT(c, link)) {
        if (is_behind && (tracking_is_watching(c) || tracking_has_queued(c)))
            tracking_flush(tracking, c);
        else if (tracking_has_queued(c))
            wake(c);
    }
    if (tracking->n_clients > 0)
        barrier_begin(node_requests(server_node(s)), probe, UINT64_MAX, NULL);
}
