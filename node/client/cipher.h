/* cipher.h - a client's calls of OpenSSL, made so that another thread may fork() at any time. Each connection reads
 * the files again, so that renewed certificates take effect. */
#pragma once
#include "node/resp/resp.h"
#include "raft/tls/stream.h"

/* Returns NULL with a message if a file is invalid. With last_good, which threads may share, an invalid file is an
 * error only until the files have been valid once. */
struct tls_stream *cipher_open(const struct tls_files *files, struct tls_context **last_good, const char *host,
                               char why[TLS_WHY_MAX]);
void cipher_forget(struct tls_context *last_good);
void cipher_close(struct tls_stream *s);
/* What these bytes from the wire hold is appended to `to`, which may fail. 0, or an enum tls_err. */
int cipher_read(struct tls_stream *s, const char *bytes, size_t len, struct buf *to);
int cipher_write(struct tls_stream *s, const void *bytes, size_t len);
