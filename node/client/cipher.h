/* cipher.h - a client's calls of OpenSSL, made so that another thread may fork() at any time. Each has a context of its
 * own, from the files as they are then: nothing is shared between threads, and renewed certificates are taken up. */
#pragma once
#include "node/resp/resp.h"
#include "raft/tls/stream.h"

/* NULL, with a sentence: a file is bad. */
struct tls_stream *cipher_open(const struct tls_files *files, const char *host, char why[TLS_WHY_MAX]);
void cipher_close(struct tls_stream *s);
/* What these bytes from the wire hold is appended to `to`, which may fail. 0, or an enum tls_err. */
int cipher_read(struct tls_stream *s, const char *bytes, size_t len, struct buf *to);
int cipher_write(struct tls_stream *s, const void *bytes, size_t len);
