/* stream.h - one TLS connection without its socket: the owner feeds it what came, and sends what it puts out. So it
 * never waits, raises no SIGPIPE, and says nothing when it is closed. The thread of its context. */
#pragma once
#include "raft/tls/context.h"

#define TLS_FIRST_BYTE 0x16    /* Of every handshake; of no request, and of no greeting of peers. */
#define TLS_RECORD_BYTES 16384 /* What is written in smaller pieces costs more. */

struct tls_stream;

enum tls_err {
    TLS_EFAILED = -1, /* For good: tls_stream_why(). The output may tell the other end. */
    TLS_EENDED = -2,  /* The other end has said that no more comes. */
};

/* Why a stream has failed. */
enum tls_fault {
    TLS_FAULT_OTHER,
    TLS_FAULT_UNTRUSTED,  /* The remote certificate does not lead to a trusted CA. */
    TLS_FAULT_WRONG_HOST, /* It is for another name or address. */
    TLS_FAULT_EXPIRED,    /* It or one of its issuers has expired, or is not valid yet. */
    TLS_FAULT_OWN_CERT,   /* The remote side demands a certificate, or rejected ours. */
};

/* NULL: no memory. The handshake is made by tls_stream_read(), and who dials begins it with one. */
struct tls_stream *tls_stream_accept(struct tls_context *x);
/* The other's certificate must be for this name or address. */
struct tls_stream *tls_stream_dial_host(struct tls_context *x, const char *host);
/* The caller asks tls_stream_is_node() before it writes or believes anything. */
struct tls_stream *tls_stream_dial_peer(struct tls_context *x, bool by_secret);
void tls_stream_close(struct tls_stream *s);

/* Bytes from the wire, borrowed until tls_stream_read() returns 0 or less, or is not called any more. */
void tls_stream_feed(struct tls_stream *s, const void *bytes, size_t len);
/* How many bytes were deciphered; 0: all that was fed is used up; or an enum tls_err. There may be output then. */
long tls_stream_read(struct tls_stream *s, void *to, size_t cap);
/* All of it goes into the output; only when it is up. 0 or TLS_EFAILED. */
int tls_stream_write(struct tls_stream *s, const void *bytes, size_t len);
/* Put out that no more comes. */
void tls_stream_end(struct tls_stream *s);

/* The next bytes for the wire; they stay in place until they are called sent. *ret_len 0: there are none. */
char *tls_stream_output(struct tls_stream *s, size_t *ret_len);
void tls_stream_sent(struct tls_stream *s, size_t len);
size_t tls_stream_backlog(const struct tls_stream *s);

/* Has the handshake succeeded? */
bool tls_stream_is_up(const struct tls_stream *s);
/* Has the other end proved that it may speak as this node? Who has a shared secret may as any. If not, there is a
 * why. */
bool tls_stream_is_node(struct tls_stream *s, uint64_t id);
/* The node that the remote certificate names. 0: there is no such certificate, or it has failed the verification. */
uint64_t tls_stream_node(const struct tls_stream *s);
const char *tls_stream_why(const struct tls_stream *s);
enum tls_fault tls_stream_fault(const struct tls_stream *s);
