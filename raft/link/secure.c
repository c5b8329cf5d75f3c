/* secure.c - a connection whose ends prove who they are: TLS between the socket and the two boxes.
 *
 * The handshake is a part of GREETING, under its deadline and its limit of strangers. Nothing reaches the inbox before
 * it has succeeded. The dialler says HELLO only to the node that it meant; the other end holds the HELLO's sender
 * against the proof before it looks at anything else (greet.c). */
#include "raft/link/link_internal.h"
#include <string.h>

static void give_up(struct link_conn *c, const char *why)
{
    if (c->state == LINK_CLOSING)
        return;
    if (c->dialled)
        link_conn_close(c, "%s", why);
    else
        link_conn_cut(c, why);
}

/* ---- Sending ---- */

static void written(uv_write_t *write, int status)
{
    struct link_conn *c = container_of(write, struct link_conn, write);
    size_t len;
    c->writing = false;
    tls_stream_output(c->tls, &len);
    tls_stream_sent(c->tls, len);
    if (status != 0)
        link_conn_close(c, "writing: %s", uv_strerror(status));
    link_secure_flush(c);
}

static void send_output(struct link_conn *c)
{
    while (c->state != LINK_CLOSING && !c->writing && tls_stream_backlog(c->tls) > 0) {
        uv_buf_t buf;
        buf.base = tls_stream_output(c->tls, &buf.len);
        int rc = uv_try_write((uv_stream_t *)&c->tcp, &buf, 1);
        if (rc > 0)
            tls_stream_sent(c->tls, (size_t)rc);
        if (rc == 0 || rc == UV_EAGAIN) {
            rc = uv_write(&c->write, (uv_stream_t *)&c->tcp, &buf, 1, written);
            c->writing = rc == 0;
        }
        if (rc < 0)
            link_conn_close(c, "writing: %s", uv_strerror(rc));
    }
}

/* Small pieces share a record. A stream that has failed stays so: the last write tells. */
static int encipher(struct tls_stream *tls, const uv_buf_t *bufs, size_t n)
{
    char record[TLS_RECORD_BYTES];
    size_t len = 0;
    for (size_t i = 0; i < n; i++) {
        if (len > 0 && bufs[i].len > sizeof record - len) {
            tls_stream_write(tls, record, len);
            len = 0;
        }
        if (bufs[i].len > sizeof record) {
            tls_stream_write(tls, bufs[i].base, bufs[i].len);
            continue;
        }
        memcpy(record + len, bufs[i].base, bufs[i].len);
        len += bufs[i].len;
    }
    return tls_stream_write(tls, len > 0 ? record : "", len);
}

void link_secure_flush(struct link_conn *c)
{
    if (c->state == LINK_UP && !c->writing && outbox_filling(&c->outbox) > 0) {
        uv_buf_t *bufs;
        long n = outbox_take(&c->outbox, &bufs);
        if (n < 0 || encipher(c->tls, bufs, (size_t)n) != 0)
            give_up(c, n < 0 ? "out of memory" : tls_stream_why(c->tls));
        outbox_left(&c->outbox);
    }
    send_output(c);
}

void link_secure_greet(struct link_conn *c, size_t len)
{
    if (tls_stream_write(c->tls, c->greeting, len) != 0)
        give_up(c, tls_stream_why(c->tls));
    send_output(c);
    if (c->state == LINK_REFUSING)
        link_conn_close(c, "rejected");
}

/* ---- Receiving ---- */

static void handshake_done(struct link_conn *c)
{
    if (tls_stream_is_node(c->tls, c->id))
        link_greet_hello(c);
    else
        give_up(c, tls_stream_why(c->tls));
}

/* False: there is no more. */
static bool decipher_some(struct link_conn *c)
{
    size_t cap;
    uint8_t *room = inbox_room(&c->inbox, &cap);
    if (cap == 0) {
        give_up(c, "out of memory");
        return false;
    }
    bool was_up = tls_stream_is_up(c->tls);
    long n = tls_stream_read(c->tls, room, cap);
    send_output(c);
    if (n < 0)
        give_up(c, n == TLS_EENDED ? "closed by the peer" : tls_stream_why(c->tls));
    if (c->state != LINK_CLOSING && c->dialled && !was_up && tls_stream_is_up(c->tls))
        handshake_done(c);
    if (c->state != LINK_CLOSING && n > 0)
        link_conn_received(c, (size_t)n);
    return c->state != LINK_CLOSING && n > 0;
}

void link_secure_received(struct link_conn *c, size_t len)
{
    tls_stream_feed(c->tls, c->l->wire, len);
    while (decipher_some(c))
        ;
}

/* ---- Beginning ---- */

static void begin(struct link_conn *c, struct tls_stream *tls, size_t len)
{
    c->tls = tls;
    if (tls == NULL)
        give_up(c, "out of memory");
    else
        link_secure_received(c, len);
}

void link_secure_dial(struct link_conn *c)
{
    const struct links_options *o = &c->l->o;
    begin(c, tls_stream_dial_peer(o->proofs(), o->dials_with == LINK_PROOF_SECRET), 0);
}

void link_secure_accept(struct link_conn *c, const char *first, size_t len)
{
    const struct links_options *o = &c->l->o;
    if (first[0] != TLS_FIRST_BYTE && o->requires_proof) {
        give_up(c, "the peer did not authenticate; this node requires a certificate (peer_tls) or the peer secret");
    } else if (first[0] != TLS_FIRST_BYTE) {
        link_conn_received(c, len);
    } else if (o->proofs == NULL) {
        give_up(c, "the peer uses TLS, but this node has neither peer_tls nor a peer secret");
    } else {
        memcpy(c->l->wire, first, len);
        begin(c, tls_stream_accept(o->proofs()), len);
    }
}
