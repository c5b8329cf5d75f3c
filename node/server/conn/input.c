/* input.c - bytes in: read into a buffer that all connections share and parsed there; what cannot be run yet moves
 * into the connection's own buffer, and reading pauses when that has grown. */
#include "node/server/conn/conn_internal.h"
#include "node/server/conn/server.h"
#include "node/server/member/node.h"
#include "store/base/buf.h"
#include <stdlib.h>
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

static bool waits_for_cluster(struct conn *c)
{
    if (c->hold == HOLD_LEVEL)
        return conn_now_ms(c) < c->level_until_ms && node_level(c->node) == c->held_at_level &&
               node_level_holder(c->node) == 0;
    return c->hold == HOLD_FLOOD && conn_now_ms(c) < c->flood_until_ms && !requests_have_room(c->requests);
}

bool conn_may_run(struct conn *c)
{
    if (c->life != CONN_OPEN || c->broken != RESP_REQUEST || c->is_waiting || c->is_blocked || c->tx.step != TX_IDLE)
        return false;
    if (c->login.changes != CHANGES_NOBODY || conn_is_delayed(c))
        return false;
    if (c->hold == HOLD_ANSWERS && c->unanswered > 0)
        return false;
    if (c->hold == HOLD_BARRIER && barrier_is_waiting(&c->catch_up.before))
        return false;
    if (c->tracker != NULL && barrier_is_waiting(&c->catch_up.after))
        return false; /* Each further write would extend the wait. */
    if (c->hold == HOLD_PAUSE && server_is_paused(c->server, c->held_is_write))
        return false;
    if (waits_for_cluster(c)) {
        server_look_for_room(c->server);
        return false;
    }
    if (c->unanswered > 0 && c->unanswered >= requests_share(c->requests)) {
        c->was_held = true; /* Its next answer looks again. */
        return false;
    }
    return c->unanswered < server_config(c->server)->max_pipeline && conn_output_bytes(c) < CONN_OUTPUT_PAUSE;
}

/* Reads the clock if the last request has not. *until_us is 0 at the start of a run. */
static bool has_run_long(struct conn *c, uint64_t *until_us)
{
    if (c->now_us == 0)
        c->now_us = requests_now_us(c->requests);
    if (*until_us == 0)
        *until_us = c->now_us + CONN_RUN_US;
    return c->now_us > *until_us;
}

/* Run what stands in [base, base+len). Returns how much of it is done with. */
static size_t run_requests(struct conn *c, const char *base, size_t len)
{
    size_t used = 0, clock_at = 0;
    uint64_t until_us = 0;
    c->stalled = false;
    while (used < len) {
        if (used >= clock_at) {
            c->now_us = 0;
            clock_at = used + CONN_CLOCK_BYTES;
        }
        if (!conn_may_run(c) || has_run_long(c, &until_us)) {
            c->stalled = true;
            break;
        }
        size_t took = 0;
        enum resp_parse verdict = resp_parse(&c->parser, base + used, len - used, &took);
        if (verdict == RESP_MORE)
            break;
        if (verdict != RESP_REQUEST) {
            c->broken = verdict;
            return len;
        }
        c->hold = HOLD_NONE;
        c->unrun_bytes = len - used;
        if (c->parser.n_args > 0 && !conn_run_request(c)) {
            c->stalled = true;
            break;
        }
        if (c->tracker != NULL && c->parser.n_args > 0)
            tracker_request_parsed(c);
        used += took;
        c->catch_up.covered_bytes -= took < c->catch_up.covered_bytes ? took : c->catch_up.covered_bytes;
    }
    c->was_held &= c->stalled;
    node_keep_alive(c->node);
    return used;
}

void conn_release_input(struct conn *c)
{
    free(c->in);
    c->in = NULL;
    c->in_cap = 0;
}

void conn_run_own_input(struct conn *c)
{
    size_t used = run_requests(c, c->in, c->in_len);
    if (c->life == CONN_CLOSED)
        return;
    c->in_len -= used;
    if (used > 0 && c->in_len > 0)
        memmove(c->in, c->in + used, c->in_len);
    if (c->in_len == 0 && c->in_cap > CONN_INPUT_KEEP)
        conn_release_input(c);
}

static bool reserve_input(struct conn *c, size_t more)
{
    size_t need = c->in_len + more;
    if (!buffer_budget_admit(c, c->in_cap, vec_capacity_for(c->in_cap, need, 1) - c->in_cap))
        return false;
    return vec_reserve(&c->in, &c->in_cap, need > CONN_INPUT_FIRST ? need : CONN_INPUT_FIRST);
}

static void keep_input(struct conn *c, const char *rest, size_t len)
{
    if (len == 0)
        return;
    if (!reserve_input(c, len)) {
        conn_cut_off(c, "out of memory for the input buffer");
        return;
    }
    memcpy(c->in + c->in_len, rest, len);
    c->in_len += len;
}

/* ---- Reading ---- */

static void note_input(struct conn *c, size_t len)
{
    struct server_stats *stats = server_stats(c->server);
    c->facts.last_ms = conn_now_ms(c);
    stats->input_bytes += len;
    if (c->in_len > stats->max_input)
        stats->max_input = c->in_len;
}

static void set_reading(struct conn *c, bool want)
{
    if (want == c->is_reading)
        return;
    if (!want)
        uv_read_stop(conn_stream(c));
    c->is_reading = want && uv_read_start(conn_stream(c), on_alloc, on_read) == 0;
}

void conn_update_reading(struct conn *c)
{
    bool room = !c->stalled || c->in_len < CONN_INPUT_STALLED_MAX;
    bool open = c->life == CONN_OPEN && c->broken == RESP_REQUEST && room;
    set_reading(c, c->owner == NULL && !c->at_eof && (open || c->life == CONN_LINGERING));
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    (void)suggested;
    struct conn *c = container_of(handle, struct conn, tcp);
    size_t cap = 0;
    if (c->wire != WIRE_PLAIN && !conn_secure_may_read(c)) {
        *buf = uv_buf_init(NULL, 0);
        return;
    }
    if (c->in_len == 0 || c->life == CONN_LINGERING || c->wire != WIRE_PLAIN) {
        char *space = server_read_space(c->server, &cap);
        *buf = uv_buf_init(space, (unsigned)cap);
        return;
    }
    bool ok = reserve_input(c, CONN_INPUT_FIRST);
    *buf = ok ? uv_buf_init(c->in + c->in_len, (unsigned)(c->in_cap - c->in_len)) : uv_buf_init(NULL, 0);
}

void conn_input_ended(struct conn *c, ssize_t status)
{
    if (status == UV_ENOBUFS && c->wire != WIRE_PLAIN)
        return; /* Put off by on_alloc(). */
    if (status == UV_ENOBUFS) {
        conn_cut_off(c, "out of memory for the input buffer");
        return;
    }
    /* Nothing to be read any more; who waits is not there to be answered. */
    if (status != UV_EOF || conn_is_waiting(c) || c->life == CONN_LINGERING) {
        conn_close_because(c, status == UV_EOF ? "the client closed the connection" : uv_strerror((int)status));
        return;
    }
    c->at_eof = true;
    set_reading(c, false);
    server_mark_dirty(c->server, c);
}

void conn_take_input(struct conn *c, const char *bytes, size_t len)
{
    bool is_behind = c->in_len > 0;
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
    } else if (c->in_len > 0) {
        c->in_len += (size_t)nread;
        note_input(c, (size_t)nread);
        conn_run_own_input(c);
    } else {
        conn_take_input(c, buf->base, (size_t)nread);
    }
    if (c->life == CONN_CLOSED)
        return;
    if (c->out.len > 0 || c->broken != RESP_REQUEST || c->stalled)
        server_mark_dirty(c->server, c);
    conn_update_reading(c);
}
