/* pem.c - does what OpenSSL's functions for PEM files do, but takes the text from the caller's reader. OpenSSL itself
 * cannot read UTF-16, and silently skips a certificate that follows a byte order mark in the middle of a file. */
#include "raft/tls/tls_internal.h"
#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>

#define NO_PASSPHRASE "" /* With NULL, OpenSSL would ask on the terminal. */

/* Sets `why` only if the reader fails. */
static BIO *open_pem(const struct tls_context *x, const char *path, char why[TLS_READ_WHY_MAX])
{
    why[0] = '\0';
    if (x->read == NULL)
        return BIO_new_file(path, "re");
    char *text = x->read(path, why);
    if (text == NULL)
        return NULL;
    size_t len = strlen(text);
    BIO *pem = BIO_new(BIO_s_secmem());
    if (pem != NULL) {
        BIO_set_mem_eof_return(pem, 0);
        BIO_write(pem, text, (int)len);
    }
    explicit_bzero(text, len);
    free(text);
    return pem;
}

static bool close_pem(BIO *pem, bool ok, char why[TLS_READ_WHY_MAX])
{
    if (!ok && why[0] == '\0')
        snprintf(why, TLS_READ_WHY_MAX, "%s", tls_reason());
    BIO_free(pem);
    ERR_clear_error();
    return ok;
}

bool tls_pem_trust(const struct tls_context *x, const char *path, X509_STORE *store, char why[TLS_READ_WHY_MAX])
{
    BIO *pem = open_pem(x, path, why);
    STACK_OF(X509_INFO) *all = pem != NULL ? PEM_X509_INFO_read_bio(pem, NULL, NULL, NO_PASSPHRASE) : NULL;
    bool ok = all != NULL, has_any = false;
    for (int i = 0; ok && i < sk_X509_INFO_num(all); i++) {
        const X509_INFO *info = sk_X509_INFO_value(all, i);
        ok = (info->x509 == NULL || X509_STORE_add_cert(store, info->x509) == 1) &&
             (info->crl == NULL || X509_STORE_add_crl(store, info->crl) == 1);
        has_any |= info->x509 != NULL || info->crl != NULL;
    }
    sk_X509_INFO_pop_free(all, X509_INFO_free);
    if (ok && !has_any)
        ERR_raise(ERR_LIB_X509, X509_R_NO_CERTIFICATE_OR_CRL_FOUND);
    return close_pem(pem, ok && has_any, why);
}

bool tls_pem_use_chain(struct tls_context *x, const char *path, char why[TLS_READ_WHY_MAX])
{
    BIO *pem = open_pem(x, path, why);
    X509 *cert = pem != NULL ? PEM_read_bio_X509_AUX(pem, NULL, NULL, NO_PASSPHRASE) : NULL;
    bool ok = cert != NULL && SSL_CTX_use_certificate(x->ssl, cert) == 1;
    X509_free(cert);
    while (ok && (cert = PEM_read_bio_X509(pem, NULL, NULL, NO_PASSPHRASE)) != NULL) {
        ok = SSL_CTX_add1_chain_cert(x->ssl, cert) == 1;
        X509_free(cert);
    }
    return close_pem(pem, ok && ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE, why);
}

bool tls_pem_use_key(struct tls_context *x, const char *path, char why[TLS_READ_WHY_MAX])
{
    BIO *pem = open_pem(x, path, why);
    EVP_PKEY *key = pem != NULL ? PEM_read_bio_PrivateKey(pem, NULL, NULL, NO_PASSPHRASE) : NULL;
    bool ok = key != NULL && SSL_CTX_use_PrivateKey(x->ssl, key) == 1 && SSL_CTX_check_private_key(x->ssl) == 1;
    EVP_PKEY_free(key);
    return close_pem(pem, ok, why);
}
