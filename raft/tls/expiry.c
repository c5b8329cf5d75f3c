/* expiry.c - finds the first certificate to expire among those that connections depend on. It follows the issuers of the
 * context's own certificate, in the chain that it sends and in the CA file. An unrelated CA in that file counts only
 * after it has admitted a client, so an old CA that stays there during a rotation raises no alarm. */
#include "raft/tls/tls_internal.h"
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <time.h>

#define CHAIN_MAX 16

static void note(struct tls_context *x, const X509 *cert, enum tls_certificate_kind kind)
{
    struct tls_expiry *e = &x->expiry;
    struct tm end;
    if (cert == NULL || ASN1_TIME_to_tm(X509_get0_notAfter(cert), &end) != 1)
        return;
    /* `holdfast cert` ends a certificate with its CA. Renewing the certificate would not help then. */
    bool is_capped = e->kind == TLS_KIND_OWN && timegm(&end) == e->at_s;
    if (e->kind != TLS_KIND_NONE && timegm(&end) >= e->at_s && !is_capped)
        return;
    *e = (struct tls_expiry){.at_s = timegm(&end), .kind = kind};
    X509_NAME_oneline(X509_get_subject_name(cert), e->subject, sizeof e->subject); /* Escapes control characters. */
}

/* Of the certificates in `all` that signed `cert` (NULL: of all), returns the last to expire. A CA that was renewed with
 * the same key may be there twice. */
static X509 *latest(const STACK_OF(X509) * all, X509 *cert)
{
    X509 *best = NULL;
    for (int i = 0; i < sk_X509_num(all); i++) {
        X509 *c = sk_X509_value(all, i);
        if (cert != NULL && (X509_check_issued(c, cert) != X509_V_OK || X509_verify(cert, X509_get0_pubkey(c)) != 1))
            continue;
        if (best == NULL || ASN1_TIME_compare(X509_get0_notAfter(c), X509_get0_notAfter(best)) > 0)
            best = c;
    }
    return best;
}

/* Returns true if one of the issuers is in `trusted`. */
static bool note_issuers(struct tls_context *x, X509 *cert, const STACK_OF(X509) * trusted)
{
    STACK_OF(X509) *chain = NULL;
    bool is_anchored = false;
    SSL_CTX_get0_chain_certs(x->ssl, &chain);
    for (int depth = 0; depth < CHAIN_MAX && cert != NULL && X509_self_signed(cert, 0) != 1; depth++) {
        X509 *sent = latest(chain, cert), *anchor = latest(trusted, cert);
        bool is_root = sent != NULL && X509_self_signed(sent, 0) == 1;
        note(x, anchor, TLS_KIND_CA);
        if (!is_root || anchor == NULL) /* Nobody verifies with a root that was sent, but it stands for their copy. */
            note(x, sent, is_root ? TLS_KIND_CA : TLS_KIND_INTERMEDIATE);
        is_anchored |= anchor != NULL;
        cert = sent != NULL ? sent : anchor;
    }
    return is_anchored;
}

static int on_client_verified(int is_valid, X509_STORE_CTX *check)
{
    const SSL *ssl = X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx());
    const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(check);
    /* The client's own certificate is verified last. */
    if (is_valid == 1 && X509_STORE_CTX_get_error_depth(check) == 0 && sk_X509_num(chain) > 1) {
        struct tls_context *x = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
        STACK_OF(X509) *trusted = X509_STORE_get1_all_certs(X509_STORE_CTX_get0_store(check));
        note(x, latest(trusted, sk_X509_value(chain, sk_X509_num(chain) - 2)), TLS_KIND_CLIENT_CA);
        sk_X509_pop_free(trusted, X509_free);
    }
    return is_valid;
}

void tls_context_find_expiry(struct tls_context *x, const char *ca_file)
{
    X509 *own = SSL_CTX_get0_certificate(x->ssl);
    X509_STORE *store = X509_STORE_new();
    bool is_read = store != NULL && ca_file != NULL && X509_STORE_load_file(store, ca_file) == 1;
    STACK_OF(X509) *trusted = is_read ? X509_STORE_get1_all_certs(store) : NULL;
    note(x, own, TLS_KIND_OWN);
    bool is_anchored = note_issuers(x, own, trusted);
    if (x->role == TLS_SERVER && SSL_CTX_get_verify_mode(x->ssl) != SSL_VERIFY_NONE) {
        if (!is_anchored) /* The file is there for the clients alone. */
            note(x, latest(trusted, NULL), TLS_KIND_CLIENT_CA);
        SSL_CTX_set_verify(x->ssl, SSL_CTX_get_verify_mode(x->ssl), on_client_verified);
    }
    sk_X509_pop_free(trusted, X509_free);
    X509_STORE_free(store);
    ERR_clear_error();
}

const struct tls_expiry *tls_context_expiry(const struct tls_context *x)
{
    return &x->expiry;
}
