/* context.h - what one end of TLS connections shows, and whom it believes: certificates from files, or shared secrets.
 * It never changes: who wants other files opens another. Streams may outlive theirs. One thread at a time,
 * but each stream of a TLS_CLIENT may be used and closed on a thread of its own. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#define TLS_WHY_MAX 256
#define TLS_NODE_URI "urn:holdfast:node:" /* And its id: the subjectAltName that makes a certificate a node's. */

struct tls_context;
struct tls_secrets;

/* PEM. NULL: none; without a file of its own, the key is in the certificate's. */
struct tls_files {
    const char *ca, *cert, *key;
};

/* pem.c. Returns -1, with a sentence that names the file, if OpenSSL would miss a part of it. A null path, a pipe and a
 * file that cannot be opened pass. tls_context_open() checks its files with this. */
[[nodiscard]] int tls_check_pem_file(const char *path, char why[TLS_WHY_MAX]);

enum tls_role {
    TLS_CLIENT, /* Without a ca it believes the system's authorities. */
    TLS_SERVER, /* With a ca it requires certificates of its clients. */
    TLS_PEER,   /* Either end, TLS 1.3 only. The other has a certificate by ca, or one of the secrets. */
};

/* secrets: of peers, copied; NULL: none. A certificate of its own must be valid now, and a peer's must be one that it
 * would take itself. 0, or -1 with a sentence that names the file. */
int tls_context_open(enum tls_role role, const struct tls_files *files, const struct tls_secrets *secrets,
                     char why[TLS_WHY_MAX], struct tls_context **ret);
void tls_context_close(struct tls_context *x);

/* One certificate in DER format. */
struct tls_der {
    const uint8_t *bytes;
    size_t len;
};

/* Makes a TLS_SERVER that was opened without a CA ask for certificates, and verify them with the CAs of `peers`. It
 * still accepts every client. Call this after tls_context_find_expiry(), and before the first stream. */
void tls_context_invite_nodes(struct tls_context *x, const struct tls_context *peers);
/* True for a TLS_SERVER that requires certificates of its clients. */
bool tls_context_asks_clients(const struct tls_context *x);
/* For a handshake that another library has made: would x accept this client? Its own certificate is the first. */
bool tls_context_accepts_client(const struct tls_context *x, const struct tls_der *chain, size_t n);

/* The node that its certificate names; 0: none. */
uint64_t tls_context_node(const struct tls_context *x);
/* Its certificates and its key as one text, for another library. Lives as long as x. NULL: no memory. */
const char *tls_context_pem(struct tls_context *x, size_t *ret_len);

enum tls_certificate_kind {
    TLS_KIND_NONE,
    TLS_KIND_OWN,
    TLS_KIND_INTERMEDIATE, /* A CA that is sent along with the own certificate. */
    TLS_KIND_CA,           /* A trust anchor above the own certificate. */
    TLS_KIND_CLIENT_CA,    /* Another trust anchor, which admits clients. */
};

struct tls_expiry {
    int64_t at_s; /* Unix time; 0 without a certificate. */
    enum tls_certificate_kind kind;
    char subject[128]; /* Printable ASCII. */
};

/* expiry.c. Call this once before tls_context_expiry(). ca_file may be NULL, and the context need not trust it. */
void tls_context_find_expiry(struct tls_context *x, const char *ca_file);
/* Of the certificates that connections depend on, the one that expires first. It can change when a client connects. */
const struct tls_expiry *tls_context_expiry(const struct tls_context *x);
