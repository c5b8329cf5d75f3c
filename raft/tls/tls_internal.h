/* tls_internal.h - what the files of this room share, and nobody else sees of OpenSSL. */
#pragma once
#include "raft/tls/secrets.h"
#include <openssl/ssl.h>

struct tls_context {
    SSL_CTX *ssl;
    BIO_METHOD *buffers;    /* stream.c's; NULL before the first stream. */
    BIO *pem;               /* NULL: not asked for yet. */
    _Atomic unsigned holds; /* Its owner, and each stream. */
    enum tls_role role;
    struct tls_expiry expiry;
    struct tls_secrets secrets;
};

/* errors.c */
[[gnu::format(printf, 2, 3)]] int tls_fail(char why[TLS_WHY_MAX], const char *format, ...); /* Returns -1. */
/* The first of OpenSSL's complaints on this thread; all are forgotten. */
const char *tls_reason(void);

/* context.c. 0: it names no node, or several. NULL is fine. */
uint64_t tls_node_of(const X509 *cert);

/* secrets.c: OpenSSL's callbacks. */
unsigned tls_secret_offer(SSL *ssl, const char *hint, char *name, unsigned name_cap, uint8_t *key, unsigned key_cap);
unsigned tls_secret_find(SSL *ssl, const char *name, uint8_t *key, unsigned key_cap);
