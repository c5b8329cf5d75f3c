/* context.h - what one end of TLS connections shows, and whom it believes: certificates from files, or shared secrets.
 * It never changes: who wants other files opens another. Streams may outlive theirs. One thread at a time. */
#pragma once
#include <stdbool.h>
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

/* The node that its certificate names; 0: none. */
uint64_t tls_context_node(const struct tls_context *x);
/* Unix time at which its certificate ends, or one above it as far as they are known; 0: it has none. */
int64_t tls_context_expires_s(const struct tls_context *x);
/* Its certificates and its key as one text, for another library. Lives as long as x. NULL: no memory. */
const char *tls_context_pem(struct tls_context *x, size_t *ret_len);
