/* certificate.c - keys on P-256, which every client knows, and the extensions that strict ones ask for (RFC 5280). */
#include "node/cli/setup/certificate.h"
#include "node/cli/base/ctl.h"
#include "node/cli/transfer/replace.h"
#include "raft/tls/context.h"
#include "store/base/file.h"
#include <errno.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define BACKDATED_S 3600 /* For clocks that are behind. */
#define SERIAL_BITS 127
#define SECURITY_LEVEL 2 /* Debian's default for TLS: RSA keys have at least 2048 bits. */
#define ISSUERS_MAX 8

/* ---- Making ---- */

static bool extend(X509 *x, X509 *issuer, int what, const char *value)
{
    X509V3_CTX where = {0};
    if (value == NULL)
        return true;
    X509V3_set_ctx(&where, issuer, x, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &where, what, value);
    bool ok = extension != NULL && X509_add_ext(x, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return ok;
}

static bool set_uses(X509 *x, X509 *issuer, const struct certificate_wish *wish)
{
    return extend(x, issuer, NID_basic_constraints, x == issuer ? "critical,CA:TRUE,pathlen:0" : "critical,CA:FALSE") &&
           extend(x, issuer, NID_key_usage,
                  x == issuer ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature") &&
           extend(x, issuer, NID_subject_key_identifier, "hash") &&
           extend(x, issuer, NID_authority_key_identifier, x == issuer ? NULL : "keyid,issuer") &&
           extend(x, issuer, NID_ext_key_usage, wish->purposes) &&
           extend(x, issuer, NID_subject_alt_name, wish->other_names);
}

static bool set_serial(X509 *x)
{
    BIGNUM *serial = BN_new();
    bool ok = serial != NULL && BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
              BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(x)) != NULL;
    BN_free(serial);
    return ok;
}

static bool set_names(X509 *x, const X509 *issuer, const char *name)
{
    return set_serial(x) &&
           X509_NAME_add_entry_by_txt(X509_get_subject_name(x), "CN", MBSTRING_UTF8, (const uint8_t *)name, -1, -1,
                                      0) == 1 &&
           X509_set_issuer_name(x, X509_get_subject_name(issuer)) == 1;
}

/* It does not outlive its authority. */
static bool set_times(X509 *x, const X509 *issuer, int days)
{
    return X509_gmtime_adj(X509_getm_notBefore(x), -BACKDATED_S) != NULL &&
           X509_time_adj_ex(X509_getm_notAfter(x), days, 0, NULL) != NULL &&
           (ASN1_TIME_compare(X509_get0_notAfter(x), X509_get0_notAfter(issuer)) <= 0 ||
            X509_set1_notAfter(x, X509_get0_notAfter(issuer)) == 1);
}

static bool is_root(X509 *x)
{
    return X509_self_signed(x, 0) == 1;
}

static bool set_issuers(struct certificate *c, const struct certificate *by)
{
    if (by == c || is_root(by->x509))
        return true;
    c->issuers = by->issuers != NULL ? X509_chain_up_ref(by->issuers) : sk_X509_new_null();
    return c->issuers != NULL && X509_add_cert(c->issuers, by->x509, X509_ADD_FLAG_UP_REF | X509_ADD_FLAG_PREPEND) == 1;
}

/* Returns X509_V_OK if TLS would accept x for this purpose, with ca as the trust anchor. */
static int verify(X509 *x, X509 *ca, int purpose)
{
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    int verdict = X509_V_ERR_OUT_OF_MEM;
    if (store != NULL && check != NULL && X509_STORE_add_cert(store, ca) == 1 &&
        X509_STORE_CTX_init(check, store, x, NULL) == 1 && X509_STORE_CTX_set_purpose(check, purpose) == 1) {
        X509_STORE_CTX_set_flags(check, X509_V_FLAG_PARTIAL_CHAIN);
        X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check), SECURITY_LEVEL);
        verdict = X509_verify_cert(check) == 1 ? X509_V_OK : X509_STORE_CTX_get_error(check);
    }
    X509_STORE_CTX_free(check);
    X509_STORE_free(store);
    return verdict;
}

/* An existing CA may have a weak key, or be restricted to other names or purposes. */
static bool is_usable(X509 *x, X509 *ca)
{
    int verdict = verify(x, ca, X509_PURPOSE_SSL_CLIENT);
    if (verdict == X509_V_OK && (X509_get_extended_key_usage(x) & XKU_SSL_SERVER) != 0)
        verdict = verify(x, ca, X509_PURPOSE_SSL_SERVER);
    if (verdict != X509_V_OK)
        ctl_say(CTL_INPUT, "TLS would reject this certificate because of its CA: %s; use another CA",
                X509_verify_cert_error_string(verdict));
    return verdict == X509_V_OK;
}

static bool report_failure(void)
{
    const char *why = ERR_reason_error_string(ERR_peek_error());
    ctl_say(CTL_INPUT, "cannot create the certificate: %s", why != NULL ? why : "out of memory");
    return false;
}

bool certificate_make(struct certificate *c, const struct certificate_wish *wish, const struct certificate *by)
{
    X509 *x = c->x509 = X509_new();
    c->key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    c->issuers = NULL;
    by = by != NULL ? by : c;
    /* Without a digest, OpenSSL uses the one that suits the key: SHA-256, or none for EdDSA. */
    if (x != NULL && c->key != NULL && X509_set_version(x, X509_VERSION_3) == 1 && X509_set_pubkey(x, c->key) == 1 &&
        set_names(x, by->x509, wish->name) && set_times(x, by->x509, wish->days) && set_uses(x, by->x509, wish) &&
        set_issuers(c, by) && X509_sign(x, by->key, NULL) > 0)
        return by == c || is_usable(x, by->x509);
    return report_failure();
}

void certificate_release(struct certificate *c)
{
    X509_free(c->x509);
    EVP_PKEY_free(c->key);
    sk_X509_pop_free(c->issuers, X509_free);
}

/* ---- Anchors ---- */

/* Verifiers find an issuer by its subject and its key identifier. */
static bool copy_identity(X509 *x, const X509 *ca)
{
    int key_id = X509_get_ext_by_NID(ca, NID_subject_key_identifier, -1);
    return X509_set_pubkey(x, X509_get0_pubkey(ca)) == 1 && X509_set_subject_name(x, X509_get_subject_name(ca)) == 1 &&
           X509_set_issuer_name(x, X509_get_subject_name(ca)) == 1 &&
           X509_set1_notBefore(x, X509_get0_notBefore(ca)) == 1 && X509_set1_notAfter(x, X509_get0_notAfter(ca)) == 1 &&
           (key_id < 0 || X509_add_ext(x, X509_get_ext(ca, key_id), -1) == 1);
}

bool certificate_make_anchor(struct certificate *c, const struct certificate *ca, const char *constraints)
{
    X509 *x = c->x509 = X509_new();
    bool ok = x != NULL && X509_set_version(x, X509_VERSION_3) == 1 && set_serial(x) && copy_identity(x, ca->x509) &&
              extend(x, x, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
              extend(x, x, NID_key_usage, "critical,keyCertSign") && extend(x, x, NID_ext_key_usage, "serverAuth") &&
              extend(x, x, NID_name_constraints, constraints) && X509_sign(x, ca->key, NULL) > 0;
    return ok || report_failure();
}

static const ASN1_OCTET_STRING *constraints_of(const X509 *x)
{
    int at = X509_get_ext_by_NID(x, NID_name_constraints, -1);
    return at >= 0 ? X509_EXTENSION_get_data(X509_get_ext(x, at)) : NULL;
}

bool certificate_is_anchor(X509 *x)
{
    return is_root(x) && constraints_of(x) != NULL && X509_get_extended_key_usage(x) == XKU_SSL_SERVER;
}

bool certificate_same_anchor(const X509 *a, const X509 *b)
{
    return constraints_of(a) != NULL && constraints_of(b) != NULL &&
           ASN1_OCTET_STRING_cmp(constraints_of(a), constraints_of(b)) == 0 && X509_subject_name_cmp(a, b) == 0 &&
           EVP_PKEY_eq(X509_get0_pubkey(a), X509_get0_pubkey(b)) == 1 &&
           ASN1_TIME_compare(X509_get0_notAfter(a), X509_get0_notAfter(b)) == 0;
}

/* ---- Reading ---- */

/* Returns NULL unless there is a certificate and none is corrupt. Frees `source`, which may be NULL. */
static STACK_OF(X509) * read_certificates(BIO *source)
{
    STACK_OF(X509) *all = source != NULL ? sk_X509_new_null() : NULL;
    ERR_clear_error();
    for (X509 *x; all != NULL && (x = PEM_read_bio_X509(source, NULL, NULL, NULL)) != NULL;)
        if (sk_X509_push(all, x) <= 0)
            X509_free(x);
    bool is_at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    ERR_clear_error();
    BIO_free(source);
    if (is_at_end && sk_X509_num(all) > 0)
        return all;
    sk_X509_pop_free(all, X509_free);
    return NULL;
}

static bool take_chain(struct certificate *c, STACK_OF(X509) * all)
{
    *c = (struct certificate){.x509 = sk_X509_shift(all), .issuers = all};
    return c->x509 != NULL;
}

bool certificate_peek(struct certificate *c, const char *path)
{
    return take_chain(c, read_certificates(BIO_new_file(path, "re")));
}

bool certificate_parse(struct certificate *c, const char *text)
{
    return take_chain(c, read_certificates(BIO_new_mem_buf(text, -1)));
}

static X509 *chain_at(const struct certificate *c, int i)
{
    return i == 0 ? c->x509 : sk_X509_value(c->issuers, i - 1);
}

bool certificate_is_issued_by(const struct certificate *c, const struct certificate *authorities)
{
    for (int i = 0; chain_at(c, i) != NULL; i++)
        for (int k = 0; chain_at(authorities, k) != NULL; k++)
            if (X509_check_issued(chain_at(authorities, k), chain_at(c, i)) == X509_V_OK)
                return true;
    return false;
}

static BIO *open_part(const char *stem, const char *ending)
{
    char path[PATH_MAX], why[TLS_WHY_MAX];
    snprintf(path, sizeof path, "%s.%s", stem, ending);
    if (tls_check_pem_file(path, why) != 0) {
        ctl_say(CTL_INPUT, "%s", why);
        return nullptr;
    }
    BIO *file = BIO_new_file(path, "re");
    if (file == NULL)
        ctl_say(CTL_INPUT, "%s: %s%s", path, strerror(errno),
                errno == ENOENT
                    ? "; the directory needs ca.crt and ca.key, as 'holdfast cert authority DIR' creates them"
                    : "");
    return file;
}

static STACK_OF(X509) * load_certificates(const char *stem)
{
    BIO *file = open_part(stem, "crt");
    if (file == NULL)
        return NULL;
    STACK_OF(X509) *all = read_certificates(file);
    if (all == NULL)
        ctl_say(CTL_INPUT, "%s.crt is not a certificate in PEM format, or one of its certificates is corrupt", stem);
    return all;
}

/* Asks on the terminal, or reads standard input if there is no terminal. */
static int ask_passphrase(char *buffer, int size, int is_writing, void *is_encrypted)
{
    bool was_asked = *(bool *)is_encrypted;
    *(bool *)is_encrypted = true;
    return was_asked ? -1 : PEM_def_callback(buffer, size, is_writing, NULL);
}

static bool load_key(struct certificate *c, const char *stem)
{
    bool is_encrypted = false;
    BIO *file = open_part(stem, "key");
    if (file == NULL)
        return false;
    c->key = PEM_read_bio_PrivateKey(file, NULL, ask_passphrase, &is_encrypted);
    BIO_free(file);
    if (c->key == NULL)
        ctl_say(CTL_INPUT, "%s.key %s", stem,
                is_encrypted ? "is encrypted, and the passphrase is missing or wrong"
                             : "is not a private key in PEM format");
    return c->key != NULL;
}

/* The file may hold several CAs, during a rotation or as a chain. Picks the one that belongs to the key, and the newest
 * one if that CA was renewed. */
static void pick_authority(struct certificate *c, STACK_OF(X509) * all)
{
    for (int i = 0; i < sk_X509_num(all); i++) {
        X509 *x = sk_X509_value(all, i);
        if (X509_check_private_key(x, c->key) == 1 &&
            (c->x509 == NULL || ASN1_TIME_compare(X509_get0_notAfter(x), X509_get0_notAfter(c->x509)) > 0))
            c->x509 = x;
    }
    ERR_clear_error();
    if (c->x509 == NULL)
        return;
    X509_up_ref(c->x509);
    c->issuers = sk_X509_new_null();
    X509 *below = c->x509;
    for (int i = 0; c->issuers != NULL && i < sk_X509_num(all) && sk_X509_num(c->issuers) < ISSUERS_MAX; i++) {
        X509 *x = sk_X509_value(all, i);
        if (!is_root(x) && X509_check_issued(x, below) == X509_V_OK &&
            X509_add_cert(c->issuers, x, X509_ADD_FLAG_UP_REF) == 1) {
            below = x;
            i = -1;
        }
    }
}

bool certificate_load_authority(struct certificate *c, const char *stem)
{
    STACK_OF(X509) *all = load_certificates(stem);
    bool is_read = all != NULL && load_key(c, stem);
    if (is_read)
        pick_authority(c, all);
    sk_X509_pop_free(all, X509_free);
    if (!is_read)
        return false;
    if (c->x509 == NULL)
        ctl_say(CTL_INPUT, "%s.key is not the private key of %s.crt", stem, stem);
    else if (X509_check_ca(c->x509) == 0)
        ctl_say(CTL_INPUT, "%s.crt is not a CA certificate: it may not sign other certificates", stem);
    else if (X509_cmp_current_time(X509_get0_notAfter(c->x509)) <= 0)
        ctl_say(CTL_INPUT, "%s.crt has expired; create a new CA in another directory", stem);
    else
        return true;
    return false;
}

/* ---- Writing ---- */

char *certificate_format(X509 *x)
{
    char *bytes = NULL;
    BIO *pem = BIO_new(BIO_s_mem());
    long len = pem != NULL && PEM_write_bio_X509(pem, x) == 1 ? BIO_get_mem_data(pem, &bytes) : 0;
    char *text = len > 0 ? strndup(bytes, (size_t)len) : NULL;
    BIO_free(pem);
    return text;
}

struct part {
    bool is_key;
    char path[PATH_MAX], draft[PATH_MAX + 8]; /* draft is empty until that file exists. */
};

static bool write_chain(BIO *file, const struct certificate *c)
{
    bool ok = PEM_write_bio_X509(file, c->x509) == 1;
    for (int i = 0; ok && i < sk_X509_num(c->issuers); i++)
        ok = PEM_write_bio_X509(file, sk_X509_value(c->issuers, i)) == 1;
    return ok;
}

static bool write_pem(int fd, const struct certificate *c, bool is_key)
{
    BIO *file = BIO_new_fd(fd, BIO_NOCLOSE);
    bool ok = file != NULL && (is_key ? PEM_write_bio_PrivateKey(file, c->key, NULL, NULL, 0, NULL, NULL) == 1
                                      : write_chain(file, c) && fchmod(fd, 0644) == 0);
    BIO_free(file);
    return ok;
}

static bool write_draft(struct job *j, const struct certificate *c, const char *stem, struct part *p)
{
    char named[PATH_MAX];
    struct stat old;
    snprintf(named, sizeof named, "%s.%s", stem, p->is_key ? "key" : "crt");
    if (!replace_find_target(j, named, p->path))
        return false;
    if (stat(p->path, &old) == 0 && !S_ISREG(old.st_mode))
        return job_fail(j, JOB_OUTPUT, "%s is not a regular file", named);
    snprintf(p->draft, sizeof p->draft, "%s.XXXXXX", p->path);
    int fd = mkstemp(p->draft);
    if (fd < 0) {
        p->draft[0] = '\0';
        return job_fail_errno(j, JOB_OUTPUT, p->path);
    }
    bool ok = write_pem(fd, c, p->is_key) || job_fail_errno(j, JOB_OUTPUT, p->path);
    /* Every user may read a certificate, but a node could lose access to its key. */
    if (ok && !replace_keep_access(fd, p->path) && p->is_key)
        ok =
            job_fail(j, JOB_OUTPUT, "the owner and group of %s cannot be kept: run as root, or remove the file", named);
    ok = ok && (fsync(fd) == 0 || job_fail_errno(j, JOB_OUTPUT, p->path));
    close(fd);
    return ok;
}

static bool publish(struct job *j, const struct part *p)
{
    return file_rename(p->draft, p->path) || job_fail_errno(j, JOB_OUTPUT, p->path);
}

bool certificate_store(const struct certificate *c, const char *stem)
{
    struct job j = {0};
    struct part key = {.is_key = true}, crt = {.is_key = false};
    if (write_draft(&j, c, stem, &key) && write_draft(&j, c, stem, &crt) &&
        (strcmp(key.path, crt.path) != 0 || job_fail(&j, JOB_OUTPUT, "both are links to %s", key.path)) &&
        publish(&j, &key) && publish(&j, &crt))
        return true;
    ctl_say(CTL_OUTPUT, "cannot write %s.crt and its key: %s", stem, j.why);
    unlink(key.draft);
    unlink(crt.draft);
    return false;
}
