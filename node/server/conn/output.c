/* output.c - bytes out: replies gather in one buffer while libuv writes another. */
#include "node/server/conn/conn_internal.h"
#include "node/server/conn/denials.h"
#include "node/server/conn/server.h"
#include "node/server/member/node.h"

#define CONN_OUTPUT_KEEP (64u << 10) /* A larger buffer is given back when it is empty. */
#define PUSHES_A_KEEP_ALIVE 64

static void on_written(uv_write_t *write, int status);

/* ---- Replies ---- */

static void bound_output(struct conn *c)
{
    size_t limit = c->server->config->max_output_bytes;
    char why[160];
    if (conn_output_bytes(c) <= limit)
        return;
    c->server->stats.output_cut_off++;
    snprintf(why, sizeof why, "the client reads too slowly: %zu bytes of replies are queued (max_output_bytes: %zu)",
             conn_output_bytes(c), limit);
    conn_cut_off(c, why);
}

/* The reply that began at mark is complete. */
void conn_seal(struct conn *c, size_t mark)
{
    if (c->out.failed) {
        conn_cut_off(c, "out of memory for the output buffer");
        return;
    }
    if (c->out.len == mark)
        return;
    if (c->audit.awaits_answer)
        audit_reply(c, c->out.text + mark, c->out.len - mark);
    if (c->out.text[mark] == '-') {
        server_count_error(c->server, c->out.text + mark, c->out.len - mark);
        denials_note_reply(c, bytes_at(c->out.text + mark, c->out.len - mark));
    }
    if (c->facts.reply_mode != CONN_REPLY_ON) {
        c->out.len = mark;
        if (c->facts.reply_mode == CONN_REPLY_SKIP)
            c->facts.reply_mode = CONN_REPLY_ON;
        return;
    }
    bound_output(c);
}

void conn_pushed(struct conn *c)
{
    if (++c->server->n_pushes % PUSHES_A_KEEP_ALIVE == 0)
        node_keep_alive(c->node);
    server_mark_dirty(c->server, c);
    if (c->out.failed)
        conn_cut_off(c, "out of memory for the output buffer");
    else
        bound_output(c);
}

void conn_seal_pushes(struct conn *c)
{
    if (c->facts.reply_mode == CONN_REPLY_SKIP)
        c->facts.reply_mode = CONN_REPLY_ON;
    conn_pushed(c);
}

void conn_message(struct conn *c, enum topic_kind kind, struct bytes topic, struct bytes channel, struct bytes message)
{
    static const char *const types[TOPIC_KINDS] = {"message", "pmessage", "smessage"};
    if (c->life != CONN_OPEN || c->catch_up.has_failed)
        return;
    if (!login_hears(c, kind, topic)) {
        conn_cut_off(c, "its user lost permission for a subscribed channel");
        return;
    }
    if (!login_sees_message(c, kind, channel, message))
        return;
    if (!buffer_budget_require(c, conn_output_bytes(c), topic.len + channel.len + message.len))
        return;
    resp_push(&c->out, c->facts.proto, kind == TOPIC_PATTERN ? 4 : 3);
    resp_text(&c->out, types[kind]);
    if (kind == TOPIC_PATTERN)
        resp_bulk(&c->out, topic.base, topic.len);
    resp_bulk(&c->out, channel.base, channel.len);
    resp_bulk(&c->out, message.base, message.len);
    conn_pushed(c);
}

void conn_lock_decided(struct conn *c, struct bytes name, uint64_t token, const char *state, uint64_t granted_ms)
{
    if (c->life != CONN_OPEN || !buffer_budget_require(c, conn_output_bytes(c), name.len))
        return;
    resp_push(&c->out, c->facts.proto, 5);
    resp_text(&c->out, "lock");
    resp_bulk(&c->out, name.base, name.len);
    resp_int(&c->out, (int64_t)token);
    resp_text(&c->out, state);
    resp_int(&c->out, (int64_t)granted_ms);
    conn_pushed(c);
}

/* ---- Writing ---- */

static void trim_output(struct buf *b)
{
    b->len = 0;
    if (b->cap > CONN_OUTPUT_KEEP)
        buf_release(b);
}

/* Hand what try_write left over to libuv; replies go on gathering in the other buffer. */
static void write_rest(struct conn *c, size_t sent)
{
    struct buf empty = c->sending;
    c->sending = c->out;
    c->out = empty;
    uv_buf_t buf = uv_buf_init(c->sending.text + sent, (unsigned)(c->sending.len - sent));
    c->is_writing = true;
    if (uv_write(&c->write, conn_stream(c), &buf, 1, on_written) != 0) {
        c->is_writing = false;
        conn_close_because(c, "cannot write to the socket");
    }
}

/* The owner may send requests meanwhile, whose replies must go to another buffer. */
static void pass_to_owner(struct conn *c)
{
    struct buf replies = c->out;
    c->out = (struct buf){0};
    c->owner->on_replies(c->owner, bytes_at(replies.text, replies.len));
    buf_release(&replies);
}

void conn_write_out(struct conn *c)
{
    struct server_stats *stats = &c->server->stats;
    if ((c->out.len == 0 && c->tls == NULL) || c->is_writing)
        return;
    if (c->out.len > stats->max_output)
        stats->max_output = c->out.len;
    if (c->owner != NULL) {
        stats->output_bytes += c->out.len;
        pass_to_owner(c);
        return;
    }
    if (c->tls != NULL) {
        stats->output_bytes += c->out.len;
        conn_secure_write(c);
        trim_output(&c->out);
        return;
    }
    uv_buf_t buf = uv_buf_init(c->out.text, (unsigned)c->out.len);
    int sent = uv_try_write(conn_stream(c), &buf, 1);
    if (sent == UV_EAGAIN)
        sent = 0;
    if (sent < 0) {
        conn_close_because(c, uv_strerror(sent));
        return;
    }
    stats->output_bytes += c->out.len;
    if ((size_t)sent == c->out.len)
        trim_output(&c->out);
    else
        write_rest(c, (size_t)sent);
}

static void on_written(uv_write_t *write, int status)
{
    struct conn *c = container_of(write, struct conn, write);
    c->is_writing = false;
    if (c->life == CONN_CLOSED)
        return;
    if (status != 0) {
        conn_close_because(c, uv_strerror(status));
        return;
    }
    trim_output(&c->sending);
    server_mark_dirty(c->server, c);
}
