/* stream.c - OpenSSL reads from what was fed and writes into a buffer, through a BIO of our own. Of the two buffers one
 * fills while the other leaves, so that bytes which a write is waiting with never move. */
#include "raft/tls/stream.h"
#include "raft/tls/tls_internal.h"
#include <assert.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

#define OUTPUT_KEEP_BYTES 4096        /* A larger buffer is given back when it is empty. */
#define ANSWER_BYTES_MAX (256u << 10) /* Output that the other end can cause by itself: handshake, alerts. */

struct output {
    char *bytes;
    size_t len, cap;
};

struct tls_stream {
    struct tls_context *context;
    SSL *ssl;
    const char *fed;
    size_t fed_len;
    struct output filling, leaving;
    size_t sent; /* Of leaving. */
    size_t answer_bytes;
    bool is_up, has_failed, offers_secret;
    bool own_cert_rejected;
    char why[TLS_WHY_MAX];
};

/* ---- The BIO ---- */

static int buffers_read(BIO *bio, char *to, size_t cap, size_t *ret_len)
{
    struct tls_stream *s = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    *ret_len = s->fed_len < cap ? s->fed_len : cap;
    if (*ret_len == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    memcpy(to, s->fed, *ret_len);
    s->fed += *ret_len;
    s->fed_len -= *ret_len;
    return 1;
}

static int buffers_write(BIO *bio, const char *bytes, size_t len, size_t *ret_len)
{
    struct tls_stream *s = BIO_get_data(bio);
    struct output *o = &s->filling;
    BIO_clear_retry_flags(bio);
    if (o->cap - o->len < len) {
        char *grown = realloc(o->bytes, 2 * o->len + len);
        if (grown == NULL)
            return 0;
        o->bytes = grown;
        o->cap = 2 * o->len + len;
    }
    memcpy(o->bytes + o->len, bytes, len);
    o->len += len;
    *ret_len = len;
    return 1;
}

static long buffers_control(BIO *bio, int what, long number, void *pointer)
{
    (void)bio, (void)number, (void)pointer;
    return what == BIO_CTRL_FLUSH;
}

static BIO *buffers_open(struct tls_context *x)
{
    if (x->buffers == NULL && (x->buffers = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "holdfast")) != NULL) {
        BIO_meth_set_read_ex(x->buffers, buffers_read);
        BIO_meth_set_write_ex(x->buffers, buffers_write);
        BIO_meth_set_ctrl(x->buffers, buffers_control);
    }
    return x->buffers != NULL ? BIO_new(x->buffers) : NULL;
}

/* ---- Open and close ---- */

static struct tls_stream *stream_open(struct tls_context *x, void (*take_side)(SSL *ssl))
{
    struct tls_stream *s = calloc(1, sizeof *s);
    if (s == NULL)
        return NULL;
    s->context = x;
    x->holds++;
    s->ssl = SSL_new(x->ssl);
    BIO *bio = s->ssl != NULL ? buffers_open(x) : NULL;
    if (bio == NULL) {
        tls_stream_close(s);
        return NULL;
    }
    BIO_set_data(bio, s);
    BIO_set_init(bio, 1);
    SSL_set_bio(s->ssl, bio, bio);
    take_side(s->ssl);
    return s;
}

struct tls_stream *tls_stream_accept(struct tls_context *x)
{
    static const uint8_t name[] = "holdfast";
    struct tls_stream *s = stream_open(x, SSL_set_accept_state);
    if (s != NULL) /* OpenSSL takes a pre-shared key only if this end has such a name, and the other none. */
        SSL_set_session_id_context(s->ssl, name, sizeof name);
    return s;
}

struct tls_stream *tls_stream_dial_host(struct tls_context *x, const char *host)
{
    assert(host[0] != '\0'); /* OpenSSL would take it for any. */
    struct tls_stream *s = stream_open(x, SSL_set_connect_state);
    if (s == NULL || X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(s->ssl), host) == 1)
        return s;
    SSL_set_hostflags(s->ssl, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    if (SSL_set1_host(s->ssl, host) == 1 && SSL_set_tlsext_host_name(s->ssl, host) == 1)
        return s;
    tls_stream_close(s);
    return NULL;
}

struct tls_stream *tls_stream_dial_peer(struct tls_context *x, bool by_secret)
{
    assert(!by_secret || x->secrets.n > 0);
    struct tls_stream *s = stream_open(x, SSL_set_connect_state);
    if (s != NULL && by_secret) {
        s->offers_secret = true;
        SSL_set_psk_client_callback(s->ssl, tls_secret_offer);
    }
    return s;
}

void tls_stream_close(struct tls_stream *s)
{
    if (s == NULL)
        return;
    SSL_free(s->ssl);
    tls_context_close(s->context);
    free(s->filling.bytes);
    free(s->leaving.bytes);
    free(s);
}

/* ---- Bytes ---- */

static int fail(struct tls_stream *s, const char *reason)
{
    long verdict = SSL_get_verify_result(s->ssl);
    bool needs_secret = s->offers_secret || (s->context->secrets.n > 0 && SSL_get_certificate(s->ssl) == NULL);
    s->has_failed = true;
    if (needs_secret && !s->is_up)
        tls_fail(s->why, "the peer does not share this node's peer secret (%s)", reason);
    else if (verdict != X509_V_OK)
        tls_fail(s->why, "TLS: the remote certificate was rejected: %s", X509_verify_cert_error_string(verdict));
    else
        tls_fail(s->why, "TLS: %s", reason);
    return TLS_EFAILED;
}

/* Is OpenSSL's pending error an alert about our certificate? */
static bool is_certificate_alert(void)
{
    unsigned long error = ERR_peek_error();
    int alert = ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) - SSL_AD_REASON_OFFSET : -1;
    return alert == SSL_AD_CERTIFICATE_REQUIRED || alert == SSL_AD_UNKNOWN_CA || alert == SSL_AD_DECRYPT_ERROR ||
           (alert >= SSL_AD_BAD_CERTIFICATE && alert <= SSL_AD_CERTIFICATE_UNKNOWN);
}

enum tls_fault tls_stream_fault(const struct tls_stream *s)
{
    switch (SSL_get_verify_result(s->ssl)) {
    case X509_V_OK:
        return s->own_cert_rejected ? TLS_FAULT_OWN_CERT : TLS_FAULT_OTHER;
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return TLS_FAULT_WRONG_HOST;
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID:
        return TLS_FAULT_EXPIRED;
    default:
        return TLS_FAULT_UNTRUSTED;
    }
}

void tls_stream_feed(struct tls_stream *s, const void *bytes, size_t len)
{
    s->fed = bytes;
    s->fed_len = len;
}

long tls_stream_read(struct tls_stream *s, void *to, size_t cap)
{
    size_t len = 0, before = s->filling.len;
    if (s->has_failed)
        return TLS_EFAILED;
    if (s->is_up && s->fed_len == 0 && SSL_pending(s->ssl) == 0)
        return 0;
    if (ERR_peek_error() != 0)
        ERR_clear_error(); /* Somebody else's would be taken for ours. */
    int error = SSL_get_error(s->ssl, SSL_read_ex(s->ssl, to, cap, &len));
    if (error != SSL_ERROR_NONE && error != SSL_ERROR_WANT_READ && error != SSL_ERROR_ZERO_RETURN) {
        s->own_cert_rejected = is_certificate_alert();
        return fail(s, tls_reason());
    }
    s->is_up = s->is_up || SSL_is_init_finished(s->ssl);
    s->answer_bytes += s->filling.len - before;
    if (s->answer_bytes > ANSWER_BYTES_MAX)
        return fail(s, "the remote side requested too many handshakes");
    if (error == SSL_ERROR_ZERO_RETURN)
        return s->is_up ? TLS_EENDED : fail(s, "the remote side aborted the handshake");
    return error == SSL_ERROR_NONE ? (long)len : 0;
}

int tls_stream_write(struct tls_stream *s, const void *bytes, size_t len)
{
    size_t written;
    assert(s->is_up);
    if (s->has_failed)
        return TLS_EFAILED;
    return len == 0 || SSL_write_ex(s->ssl, bytes, len, &written) == 1 ? 0 : fail(s, tls_reason());
}

void tls_stream_end(struct tls_stream *s)
{
    if (s->is_up && !s->has_failed && (SSL_get_shutdown(s->ssl) & SSL_SENT_SHUTDOWN) == 0)
        SSL_shutdown(s->ssl);
}

char *tls_stream_output(struct tls_stream *s, size_t *ret_len)
{
    if (s->leaving.len == 0) {
        struct output empty = s->leaving;
        s->leaving = s->filling;
        s->filling = empty;
    }
    *ret_len = s->leaving.len - s->sent;
    return *ret_len > 0 ? s->leaving.bytes + s->sent : NULL;
}

void tls_stream_sent(struct tls_stream *s, size_t len)
{
    assert(len <= s->leaving.len - s->sent);
    s->sent += len;
    if (s->sent < s->leaving.len)
        return;
    s->sent = s->leaving.len = 0;
    if (s->leaving.cap > OUTPUT_KEEP_BYTES) {
        free(s->leaving.bytes);
        s->leaving = (struct output){0};
    }
}

size_t tls_stream_backlog(const struct tls_stream *s)
{
    return s->filling.len + s->leaving.len - s->sent;
}

/* ---- Who it is ---- */

bool tls_stream_is_up(const struct tls_stream *s)
{
    return s->is_up;
}

bool tls_stream_is_node(struct tls_stream *s, uint64_t id)
{
    assert(s->is_up);
    const X509 *cert = SSL_get0_peer_certificate(s->ssl);
    unsigned long long named = tls_node_of(cert);
    if (cert == NULL ? s->context->secrets.n > 0 && SSL_session_reused(s->ssl) : named != 0 && named == id)
        return true;
    if (named == 0)
        tls_fail(s->why, "the peer's certificate does not identify a node");
    else
        tls_fail(s->why, "the peer's certificate is for node %llu, not node %llu", named, (unsigned long long)id);
    return false;
}

uint64_t tls_stream_node(const struct tls_stream *s)
{
    return s->is_up && SSL_get_verify_result(s->ssl) == X509_V_OK ? tls_node_of(SSL_get0_peer_certificate(s->ssl)) : 0;
}

const char *tls_stream_why(const struct tls_stream *s)
{
    return s->why;
}
