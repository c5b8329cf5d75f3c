/* context.c - OpenSSL's defaults, but no version before 1.2, no renegotiation and no resumption: so each connection is
 * judged by the files of its time, and a session that counts as reused was made from a shared secret. */
#include "raft/tls/tls_internal.h"
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

#define PEER_SUITES "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256" /* A pre-shared key is for one hash. */
#define NODE_DIGITS_MAX 10

/* ---- What a certificate says ---- */

static uint64_t node_of_uri(const ASN1_STRING *uri)
{
    const uint8_t *text = ASN1_STRING_get0_data(uri);
    size_t len = (size_t)ASN1_STRING_length(uri), at = strlen(TLS_NODE_URI);
    uint64_t id = 0;
    if (len <= at || len > at + NODE_DIGITS_MAX || memcmp(text, TLS_NODE_URI, at) != 0)
        return 0;
    for (; at < len && text[at] >= '0' && text[at] <= '9'; at++)
        id = 10 * id + (uint64_t)(text[at] - '0');
    return at == len && id <= UINT32_MAX ? id : 0;
}

uint64_t tls_node_of(const X509 *cert)
{
    GENERAL_NAMES *names = cert != NULL ? X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL) : NULL;
    uint64_t found = 0;
    unsigned n = 0;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        uint64_t id = name->type == GEN_URI ? node_of_uri(name->d.uniformResourceIdentifier) : 0;
        found = id != 0 ? id : found;
        n += id != 0;
    }
    GENERAL_NAMES_free(names);
    return n == 1 ? found : 0;
}

/* ---- Files ---- */

static int load_own(struct tls_context *x, const struct tls_files *files, char why[TLS_WHY_MAX])
{
    const char *key = files->key != NULL ? files->key : files->cert;
    SSL_CTX_set_default_passwd_cb_userdata(x->ssl, ""); /* Otherwise OpenSSL would ask on the terminal. */
    if (SSL_CTX_use_certificate_chain_file(x->ssl, files->cert) != 1)
        return tls_fail(why, "%.150s is not a certificate in PEM format: %s", files->cert, tls_reason());
    if (SSL_CTX_use_PrivateKey_file(x->ssl, key, SSL_FILETYPE_PEM) != 1 || SSL_CTX_check_private_key(x->ssl) != 1)
        return tls_fail(why, "%.120s %s (expected PEM without a passphrase): %s", key,
                        files->key != NULL ? "is not the certificate's private key"
                                           : "has no private key, and no key file is set",
                        tls_reason());
    const X509 *cert = SSL_CTX_get0_certificate(x->ssl);
    if (X509_cmp_current_time(X509_get0_notAfter(cert)) <= 0)
        return tls_fail(why, "%.150s: the certificate has expired", files->cert);
    if (X509_cmp_current_time(X509_get0_notBefore(cert)) >= 0)
        return tls_fail(why, "%.150s: the certificate is not yet valid", files->cert);
    return 0;
}

static int verify_own(struct tls_context *x, int purpose)
{
    STACK_OF(X509) *between = NULL;
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    int verdict = X509_V_ERR_OUT_OF_MEM;
    SSL_CTX_get0_chain_certs(x->ssl, &between);
    if (check != NULL &&
        X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(x->ssl), SSL_CTX_get0_certificate(x->ssl), between) == 1 &&
        X509_STORE_CTX_set_purpose(check, purpose) == 1)
        verdict = X509_verify_cert(check) == 1 ? X509_V_OK : X509_STORE_CTX_get_error(check);
    X509_STORE_CTX_free(check);
    return verdict;
}

static int check_as_peer(struct tls_context *x, const struct tls_files *files, char why[TLS_WHY_MAX])
{
    if (tls_context_node(x) == 0)
        return tls_fail(why, "%.150s does not identify a node: it needs one subjectAltName URI:" TLS_NODE_URI "ID",
                        files->cert);
    int verdict = verify_own(x, X509_PURPOSE_SSL_SERVER);
    if (verdict == X509_V_OK)
        verdict = verify_own(x, X509_PURPOSE_SSL_CLIENT);
    if (verdict == X509_V_OK)
        return 0;
    return tls_fail(why, "%.150s would be rejected by peers: %s", files->cert, X509_verify_cert_error_string(verdict));
}

static int load(struct tls_context *x, enum tls_role role, const struct tls_files *files, char why[TLS_WHY_MAX])
{
    if (tls_check_pem_file(files->ca, why) != 0 || tls_check_pem_file(files->cert, why) != 0 ||
        tls_check_pem_file(files->key, why) != 0)
        return -1;
    if (files->ca != NULL && SSL_CTX_load_verify_file(x->ssl, files->ca) != 1)
        return tls_fail(why, "%.150s is not a CA certificate in PEM format: %s", files->ca, tls_reason());
    /* Every certificate in the CA file is a trust anchor. Without the flag, a chain must end in a self-signed root,
     * and trusting the root admits certificates from all of its other intermediate CAs. */
    if (files->ca != NULL)
        X509_STORE_set_flags(SSL_CTX_get_cert_store(x->ssl), X509_V_FLAG_PARTIAL_CHAIN);
    if (files->ca == NULL && role == TLS_CLIENT)
        SSL_CTX_set_default_verify_paths(x->ssl);
    if (files->ca != NULL || role != TLS_SERVER)
        SSL_CTX_set_verify(x->ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    if (files->cert == NULL)
        return 0;
    if (load_own(x, files, why) != 0)
        return -1;
    return role == TLS_PEER ? check_as_peer(x, files, why) : 0;
}

/* ---- Open and close ---- */

static bool set_rules(struct tls_context *x, enum tls_role role)
{
    long version = role == TLS_PEER ? TLS1_3_VERSION : TLS1_2_VERSION;
    SSL_CTX_set_options(x->ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
    SSL_CTX_set_mode(x->ssl, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_session_cache_mode(x->ssl, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(x->ssl, 0);
    if (x->secrets.n > 0)
        SSL_CTX_set_psk_server_callback(x->ssl, tls_secret_find);
    if (SSL_CTX_get_min_proto_version(x->ssl) < version && SSL_CTX_set_min_proto_version(x->ssl, version) != 1)
        return false;
    return SSL_CTX_set_app_data(x->ssl, x) == 1 &&
           (x->secrets.n == 0 || SSL_CTX_set_ciphersuites(x->ssl, PEER_SUITES) == 1);
}

static void destroy(struct tls_context *x)
{
    SSL_CTX_free(x->ssl);
    BIO_meth_free(x->buffers);
    BIO_free(x->pem);
    explicit_bzero(&x->secrets, sizeof x->secrets);
    free(x);
}

int tls_context_open(enum tls_role role, const struct tls_files *files, const struct tls_secrets *secrets,
                     char why[TLS_WHY_MAX], struct tls_context **ret)
{
    struct tls_context *x = calloc(1, sizeof *x);
    if (x == NULL)
        return tls_fail(why, "out of memory");
    OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, NULL); /* Other threads may be at work when one calls exit(). */
    ERR_clear_error();
    x->holds = 1;
    x->role = role;
    if (secrets != NULL)
        x->secrets = *secrets;
    x->ssl = SSL_CTX_new(TLS_method());
    int rc = x->ssl != NULL && set_rules(x, role) ? load(x, role, files, why) : tls_fail(why, "TLS: %s", tls_reason());
    if (rc == 0)
        *ret = x;
    else
        destroy(x);
    return rc;
}

void tls_context_close(struct tls_context *x)
{
    if (x != NULL && --x->holds == 0)
        destroy(x);
}

uint64_t tls_context_node(const struct tls_context *x)
{
    return tls_node_of(SSL_CTX_get0_certificate(x->ssl));
}

static BIO *write_pem(SSL_CTX *ssl)
{
    STACK_OF(X509) *between = NULL;
    BIO *pem = BIO_new(BIO_s_secmem());
    bool ok = pem != NULL && PEM_write_bio_X509(pem, SSL_CTX_get0_certificate(ssl)) == 1;
    SSL_CTX_get0_chain_certs(ssl, &between);
    for (int i = 0; ok && i < sk_X509_num(between); i++)
        ok = PEM_write_bio_X509(pem, sk_X509_value(between, i)) == 1;
    if (ok && PEM_write_bio_PrivateKey(pem, SSL_CTX_get0_privatekey(ssl), NULL, NULL, 0, NULL, NULL) == 1)
        return pem;
    BIO_free(pem);
    return NULL;
}

const char *tls_context_pem(struct tls_context *x, size_t *ret_len)
{
    char *text = NULL;
    if (x->pem == NULL)
        x->pem = write_pem(x->ssl);
    if (x->pem != NULL)
        *ret_len = (size_t)BIO_get_mem_data(x->pem, &text);
    return text;
}

/* OpenSSL keeps the result of the verification for tls_stream_node(). */
static int continue_handshake(int, X509_STORE_CTX *)
{
    return 1;
}

void tls_context_invite_nodes(struct tls_context *x, const struct tls_context *peers)
{
    SSL_CTX_set1_cert_store(x->ssl, SSL_CTX_get_cert_store(peers->ssl));
    SSL_CTX_set_verify(x->ssl, SSL_VERIFY_PEER, continue_handshake);
}

/* ---- Clients of another library ---- */

bool tls_context_asks_clients(const struct tls_context *x)
{
    return (SSL_CTX_get_verify_mode(x->ssl) & SSL_VERIFY_FAIL_IF_NO_PEER_CERT) != 0;
}

static bool push_der(STACK_OF(X509) * certs, struct tls_der der)
{
    X509 *cert = d2i_X509(NULL, &der.bytes, (long)der.len);
    if (cert != NULL && sk_X509_push(certs, cert) > 0)
        return true;
    X509_free(cert);
    return false;
}

bool tls_context_accepts_client(const struct tls_context *x, const struct tls_der *chain, size_t n)
{
    STACK_OF(X509) *certs = sk_X509_new_null();
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    bool ok = n > 0 && certs != NULL && check != NULL;
    for (size_t i = 0; ok && i < n; i++)
        ok = push_der(certs, chain[i]);
    ok = ok && X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(x->ssl), sk_X509_value(certs, 0), certs) == 1 &&
         X509_STORE_CTX_set_default(check, "ssl_client") == 1;
    if (ok)
        X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check), SSL_CTX_get_security_level(x->ssl));
    ok = ok && X509_verify_cert(check) == 1;
    X509_STORE_CTX_free(check);
    sk_X509_pop_free(certs, X509_free);
    ERR_clear_error();
    return ok;
}
