/* secure.c - TLS between a client's socket and its buffers. At a node with a certificate (enum conn_wire):
 *
 *     state      event                                              then
 *     EITHER     the first byte begins a handshake                  HANDSHAKE
 *                it does not                                        PLAIN
 *     HANDSHAKE  (at once where only TLS is taken) it succeeds      TLS
 *                the first byte begins none                         PLAIN, to be told so and closed
 *                it fails; HANDSHAKE_MS pass; it is evicted         closed
 *
 * A handshake takes the loop milliseconds, and a thousand at once would cost a leader its term: so a turn reads
 * from a few, and the others stay readable. */
#include "node/server/conn/conn_internal.h"
#include "node/server/logging/log.h"
#include "node/server/tls/trust.h"

#define HANDSHAKE_MS 10000
#define HANDSHAKES_MAX 1024
#define HANDSHAKE_READS_MAX 8 /* In one turn of the loop. */
#define WARN_MS 1000
#define REPLY_TLS_ONLY "NOAUTH this port accepts TLS only"

/* Setting WIRE_HANDSHAKE again moves the connection to the end of the list. */
static void set_wire(struct conn *c, enum conn_wire wire)
{
    if (c->wire == WIRE_HANDSHAKE)
        TAILQ_REMOVE(&c->server->handshakes, c, links.handshake);
    if (wire == WIRE_HANDSHAKE)
        TAILQ_INSERT_TAIL(&c->server->handshakes, c, links.handshake);
    c->server->n_handshakes += (wire == WIRE_HANDSHAKE) - (c->wire == WIRE_HANDSHAKE);
    c->wire = wire;
}

static void note_failure(struct conn *c, const char *why)
{
    server_stats(c->server)->tls_failures++;
    if (conn_now_ms(c) - c->server->handshake_warned_ms < WARN_MS)
        return;
    c->server->handshake_warned_ms = conn_now_ms(c);
    log_warning("client %s disconnected: %s", c->facts.address, why);
}

static void give_up(struct conn *c, const char *why)
{
    note_failure(c, why);
    conn_close_because(c, why);
}

/* ---- Bytes out ---- */

static void on_written(uv_write_t *write, int status)
{
    struct conn *c = container_of(write, struct conn, write);
    size_t len;
    tls_stream_output(c->tls, &len);
    tls_stream_sent(c->tls, len);
    if (status != 0)
        conn_close_because(c, uv_strerror(status));
    c->is_writing = false;
    if (c->life != CONN_CLOSED)
        server_mark_dirty(c->server, c);
}

/* 0, or libuv's error and what it did not take. */
static int try_sending(struct conn *c, uv_buf_t *ret_rest)
{
    while (!c->is_writing && tls_stream_backlog(c->tls) > 0) {
        ret_rest->base = tls_stream_output(c->tls, &ret_rest->len);
        int sent = uv_try_write(conn_stream(c), ret_rest, 1);
        if (sent <= 0)
            return sent == 0 ? UV_EAGAIN : sent;
        tls_stream_sent(c->tls, (size_t)sent);
    }
    return 0;
}

void conn_secure_write(struct conn *c)
{
    uv_buf_t rest;
    if (c->out.len > 0 && tls_stream_write(c->tls, c->out.text, c->out.len) != 0) {
        give_up(c, tls_stream_why(c->tls));
        return;
    }
    int rc = try_sending(c, &rest);
    if (rc == UV_EAGAIN) {
        rc = uv_write(&c->write, conn_stream(c), &rest, 1, on_written);
        c->is_writing = rc == 0;
    }
    if (rc != 0)
        conn_close_because(c, uv_strerror(rc));
}

void conn_secure_end(struct conn *c)
{
    uv_buf_t rest;
    set_wire(c, c->tls != NULL ? WIRE_TLS : WIRE_PLAIN);
    if (c->tls == NULL)
        return;
    tls_stream_end(c->tls);
    try_sending(c, &rest);
}

/* ---- The handshake ---- */

/* At the limit, the handshake that has been silent for longest is evicted, so idle connections cannot lock out clients.
 * If that one has unread input, the node is the bottleneck. Then the new connection is closed instead: evicting
 * handshakes that progress would let none finish. */
static void await_handshake(struct conn *c)
{
    set_wire(c, WIRE_HANDSHAKE);
    c->handshake_until_ms = conn_now_ms(c) + HANDSHAKE_MS;
    struct conn *oldest = TAILQ_FIRST(&c->server->handshakes);
    if (c->server->n_handshakes > HANDSHAKES_MAX)
        give_up(conn_has_unread_input(oldest) ? c : oldest, "too many TLS handshakes are in progress (limit: 1024)");
}

void conn_secure_begin(struct conn *c, bool tls_only)
{
    if (tls_only)
        await_handshake(c);
    else if (trust_for_clients() != NULL)
        set_wire(c, WIRE_EITHER);
}

void conn_secure_cron(struct conn *c, uint64_t now_ms)
{
    if (c->wire == WIRE_HANDSHAKE && now_ms >= c->handshake_until_ms)
        give_up(c, "the TLS handshake timed out after 10 s");
}

bool conn_secure_may_read(struct conn *c)
{
    return c->wire == WIRE_TLS || c->server->handshake_reads < HANDSHAKE_READS_MAX;
}

static void begin_plain(struct conn *c, const char *bytes, size_t len)
{
    bool may = c->wire == WIRE_EITHER;
    set_wire(c, WIRE_PLAIN);
    if (may) {
        conn_take_input(c, bytes, len);
        return;
    }
    note_failure(c, "the client sent plaintext to a port that requires TLS");
    resp_error(&c->out, REPLY_TLS_ONLY);
    c->lingers = true;
    conn_end_because(c, "plaintext on a TLS port");
}

static bool begin_tls(struct conn *c)
{
    if (c->wire == WIRE_EITHER)
        await_handshake(c);
    if (c->life != CONN_CLOSED && (c->tls = tls_stream_accept(trust_for_clients())) == NULL)
        give_up(c, "out of memory for the TLS session");
    c->shows_certificate = tls_context_asks_clients(trust_for_clients());
    c->login.needs_password &= !c->shows_certificate;
    return c->tls != NULL;
}

/* ---- Bytes in ---- */

/* Requests can arrive together with the end of the handshake. */
static long read_record(struct conn *c, char record[TLS_RECORD_BYTES])
{
    long n = tls_stream_read(c->tls, record, TLS_RECORD_BYTES);
    if (c->wire == WIRE_HANDSHAKE && tls_stream_is_up(c->tls)) {
        set_wire(c, WIRE_TLS);
        login_reset(c);
    }
    return n;
}

static void decipher(struct conn *c, const char *bytes, size_t len)
{
    char record[TLS_RECORD_BYTES];
    long n = 0;
    c->server->handshake_reads += c->wire == WIRE_HANDSHAKE;
    tls_stream_feed(c->tls, bytes, len);
    while (c->life != CONN_CLOSED && (n = read_record(c, record)) > 0)
        conn_take_input(c, record, (size_t)n);
    tls_stream_feed(c->tls, NULL, 0);
    if (c->life == CONN_CLOSED)
        return;
    if (c->wire == WIRE_HANDSHAKE)
        set_wire(c, WIRE_HANDSHAKE);
    if (n == TLS_EFAILED)
        give_up(c, tls_stream_why(c->tls));
    else if (n == TLS_EENDED)
        conn_input_ended(c, UV_EOF);
    else if (tls_stream_backlog(c->tls) > 0)
        server_mark_dirty(c->server, c);
}

void conn_secure_received(struct conn *c, const char *bytes, size_t len)
{
    if (c->tls == NULL && bytes[0] != TLS_FIRST_BYTE)
        begin_plain(c, bytes, len);
    else if (c->tls != NULL || begin_tls(c))
        decipher(c, bytes, len);
}
