/* input.c - reads a connection's bytes, parses them, and runs its requests for as long as nothing holds them.
 *
 * Bytes are read into a buffer that all connections share, and parsed there. Only an unfinished or held request is
 * copied into the connection's own buffer, so an idle connection needs no buffer and a busy one no copy. */
#include "node/server/conn/conn_internal.h"
#include "node/server/conn/server.h"
#include "node/server/member/node.h"
#include "store/base/buf.h"
#include <string.h>

#define CONN_INPUT_FIRST (16u << 10)       /* The first own buffer. */
#define CONN_INPUT_KEEP (64u << 10)        /* A larger one is given back as soon as it is empty. */
#define CONN_INPUT_STALLED_MAX (64u << 10) /* With so much waiting, reading pauses. */
#define CONN_OUTPUT_PAUSE (256u << 10)     /* With so much unsent, no new requests are run. */
#define CONN_CLOCK_BYTES 2048              /* After so many bytes of requests the clock is read again. */
#define CONN_RUN_US 2000                   /* A pipeline runs for so long, and then other connections get a turn. */

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf);
static void on_read(uv_stream_t *stream, ssize_t nread, const uv_buf_t *buf);

/* ---- The stream of requests ---- */

static bool is_held(struct conn *c)
{
    switch (c->input.hold) {
    case HOLD_NONE:
        return false;
    case HOLD_REPLIES:
        return c->pipeline.n > 0;
    case HOLD_PAUSE:
    case HOLD_WRITE_PAUSE:
        return server_is_paused(c->server, c->input.hold == HOLD_WRITE_PAUSE);
    case HOLD_BARRIER:
        return barrier_is_waiting(&c->catch_up.before);
    case HOLD_RETRY:
        server_retry_held_soon(c->server);
        return conn_now_ms(c) < c->input.retry_ms;
    case HOLD_TURN:
        server_retry_held_soon(c->server);
        return requests_now_us(c->pipeline.requests) < c->server->long_work_at_us;
    }
    return false;
}

/* Does the meaning of the next request depend on the result of an earlier one? */
static bool awaits_result(const struct conn *c)
{
    const struct pipeline *p = &c->pipeline;
    return c->wait.answer != NULL || c->tx.step != TX_IDLE || c->login.changes != CHANGES_NOBODY ||
           (p->n > 0 && (p->first->may_block || p->last->may_block));
}

bool conn_may_run(struct conn *c)
{
    if (c->life != CONN_OPEN || c->input.broken != RESP_REQUEST || awaits_result(c) || conn_is_delayed(c) || is_held(c))
        return false;
    if (c->tracker != NULL && barrier_is_waiting(&c->catch_up.after))
        return false; /* Each further write would extend the wait. */
    return c->pipeline.n < c->server->config->max_pipeline && conn_output_bytes(c) < CONN_OUTPUT_PAUSE;
}

/* Reads the clock if the last request has not. *until_us is 0 at the start of a run. */
static bool has_run_long(struct conn *c, uint64_t *until_us)
{
    if (c->input.now_us == 0)
        c->input.now_us = requests_now_us(c->pipeline.requests);
    if (*until_us == 0)
        *until_us = c->input.now_us + CONN_RUN_US;
    return c->input.now_us > *until_us;
}

/* Requests that need long run one at a time, and each is followed by an equally long pause for all of them. */
static enum conn_hold run_in_turn(struct conn *c, size_t len)
{
    struct server *s = c->server;
    uint64_t begun_us = requests_now_us(c->pipeline.requests);
    enum conn_hold hold = conn_run_request(c, len);
    s->long_work_at_us = 2 * requests_now_us(c->pipeline.requests) - begun_us;
    return hold;
}

/* Handles the first request. Returns the bytes that are done with: 0 if the request is incomplete or held. */
static size_t run_first(struct conn *c, const char *base, size_t len)
{
    struct conn_input *in = &c->input;
    size_t request_len = in->held_len;
    if (request_len > 0) {
        resp_parser_move(&c->parser, base);
    } else {
        enum resp_parse verdict = resp_parse(&c->parser, base, len, &request_len);
        in->broken = verdict == RESP_MORE ? RESP_REQUEST : verdict;
        if (verdict != RESP_REQUEST)
            return verdict == RESP_MORE ? 0 : len;
    }
    bool has_turn = in->hold == HOLD_TURN;
    in->hold = HOLD_NONE;
    in->unrun_bytes = len;
    enum conn_hold hold =
        c->parser.n_args > 0 ? (has_turn ? run_in_turn : conn_run_request)(c, request_len) : HOLD_NONE;
    in->held_len = hold != HOLD_NONE ? request_len : 0;
    if (hold != HOLD_NONE) {
        in->hold = hold;
        in->retry_ms = conn_now_ms(c) + 1;
        in->is_stalled = true;
        return 0;
    }
    in->attempts = (struct conn_attempts){0};
    if (c->tracker != NULL && c->parser.n_args > 0)
        tracker_request_parsed(c);
    c->catch_up.covered_bytes -= request_len < c->catch_up.covered_bytes ? request_len : c->catch_up.covered_bytes;
    return request_len;
}

/* Returns the bytes that are done with. */
static size_t run_requests(struct conn *c, const char *base, size_t len)
{
    size_t used = 0, clock_at = 0;
    uint64_t until_us = 0;
    c->input.is_stalled = false;
    for (size_t step = 1; used < len && step > 0; used += step) {
        if (used >= clock_at) {
            c->input.now_us = 0;
            clock_at = used + CONN_CLOCK_BYTES;
        }
        c->input.is_stalled = !conn_may_run(c) || has_run_long(c, &until_us);
        step = c->input.is_stalled ? 0 : run_first(c, base + used, len - used);
    }
    node_keep_alive(c->node);
    return used;
}

void conn_run_own_input(struct conn *c)
{
    struct buf *b = &c->input.bytes;
    size_t used = run_requests(c, b->text, b->len);
    if (c->life == CONN_CLOSED)
        return;
    b->len -= used;
    if (used > 0 && b->len > 0)
        memmove(b->text, b->text + used, b->len);
    if (b->len == 0 && b->cap > CONN_INPUT_KEEP)
        buf_release(b);
}

static bool reserve_input(struct conn *c, size_t more)
{
    struct buf *b = &c->input.bytes;
    return buffer_budget_admit(c, b->cap, vec_capacity_for(b->cap, b->len + more, 1) - b->cap) &&
           buf_reserve(b, b->cap == 0 && more < CONN_INPUT_FIRST ? CONN_INPUT_FIRST : more);
}

static void keep_input(struct conn *c, const char *rest, size_t len)
{
    if (len > 0 && !(reserve_input(c, len) && buf_append(&c->input.bytes, rest, len)))
        conn_cut_off(c, "out of memory for the input buffer");
}

/* ---- Reading ---- */

static void note_input(struct conn *c, size_t len)
{
    struct server_stats *stats = &c->server->stats;
    c->facts.last_ms = conn_now_ms(c);
    stats->input_bytes += len;
    if (c->input.bytes.len > stats->max_input)
        stats->max_input = c->input.bytes.len;
}

static void set_reading(struct conn *c, bool want)
{
    if (want == c->input.is_reading)
        return;
    if (!want)
        uv_read_stop(conn_stream(c));
    c->input.is_reading = want && uv_read_start(conn_stream(c), on_alloc, on_read) == 0;
}

void conn_update_reading(struct conn *c)
{
    bool room = !c->input.is_stalled || c->input.bytes.len < CONN_INPUT_STALLED_MAX;
    bool open = c->life == CONN_OPEN && c->input.broken == RESP_REQUEST && room;
    set_reading(c, c->owner == NULL && !c->input.at_eof && (open || c->life == CONN_LINGERING));
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    (void)suggested;
    struct conn *c = container_of(handle, struct conn, tcp);
    if (c->wire != WIRE_PLAIN && !conn_secure_may_read(c)) {
        *buf = uv_buf_init(NULL, 0);
        return;
    }
    if (c->input.bytes.len == 0 || c->life == CONN_LINGERING || c->wire != WIRE_PLAIN) {
        *buf = uv_buf_init(c->server->read_space, sizeof c->server->read_space);
        return;
    }
    struct buf *b = &c->input.bytes;
    bool ok = reserve_input(c, CONN_INPUT_FIRST);
    *buf = uv_buf_init(b->text + b->len, ok ? (unsigned)(b->cap - b->len) : 0);
}

void conn_input_ended(struct conn *c, ssize_t status)
{
    if (status == UV_ENOBUFS && c->wire != WIRE_PLAIN)
        return; /* Put off by on_alloc(). */
    if (status == UV_ENOBUFS) {
        conn_cut_off(c, "out of memory for the input buffer");
        return;
    }
    /* A blocked client that stops sending counts as gone, so that it takes no lock or element. */
    if (status != UV_EOF || conn_is_waiting(c) || c->life == CONN_LINGERING) {
        conn_close_because(c, status == UV_EOF ? "the client closed the connection" : uv_strerror((int)status));
        return;
    }
    c->input.at_eof = true;
    set_reading(c, false);
    server_mark_dirty(c->server, c);
}

void conn_take_input(struct conn *c, const char *bytes, size_t len)
{
    bool is_behind = c->input.bytes.len > 0;
    note_input(c, len);
    size_t used = is_behind ? 0 : run_requests(c, bytes, len);
    if (c->life != CONN_CLOSED)
        keep_input(c, bytes + used, len - used);
    if (c->life != CONN_CLOSED && is_behind)
        conn_run_own_input(c);
}

static void on_read(uv_stream_t *stream, ssize_t nread, const uv_buf_t *buf)
{
    struct conn *c = container_of(stream, struct conn, tcp);
    if (nread < 0)
        conn_input_ended(c, nread);
    if (nread <= 0 || c->life == CONN_LINGERING)
        return;
    if (c->wire != WIRE_PLAIN) {
        conn_secure_received(c, buf->base, (size_t)nread);
    } else if (c->input.bytes.len > 0) {
        c->input.bytes.len += (size_t)nread;
        note_input(c, (size_t)nread);
        conn_run_own_input(c);
    } else {
        conn_take_input(c, buf->base, (size_t)nread);
    }
    if (c->life == CONN_CLOSED)
        return;
    if (c->out.len > 0 || c->input.broken != RESP_REQUEST || c->input.is_stalled)
        server_mark_dirty(c->server, c);
    conn_update_reading(c);
}
