/* certificate.c - keys on P-256, which every client knows, and the extensions that strict ones ask for (RFC 5280). */
#include "node/ctl/cmd/certificate.h"
#include "node/ctl/ctl.h"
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

static bool set_names(X509 *x, const X509 *issuer, const char *name)
{
    BIGNUM *serial = BN_new();
    bool ok = serial != NULL && BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
              BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(x)) != NULL;
    BN_free(serial);
    return ok &&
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

/* An existing CA may have an EdDSA key, which takes no separate digest. */
static const EVP_MD *digest_for(const EVP_PKEY *key)
{
    return EVP_PKEY_is_a(key, "ED25519") || EVP_PKEY_is_a(key, "ED448") ? NULL : EVP_sha256();
}

bool certificate_make(struct certificate *c, const struct certificate_wish *wish, const struct certificate *by)
{
    X509 *x = c->x509 = X509_new();
    c->key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    c->intermediate = by != NULL && X509_self_signed(by->x509, 0) != 1 ? by->x509 : NULL;
    by = by != NULL ? by : c;
    if (x != NULL && c->key != NULL && X509_set_version(x, X509_VERSION_3) == 1 && X509_set_pubkey(x, c->key) == 1 &&
        set_names(x, by->x509, wish->name) && set_times(x, by->x509, wish->days) && set_uses(x, by->x509, wish) &&
        X509_sign(x, by->key, digest_for(by->key)) > 0)
        return true;
    const char *why = ERR_reason_error_string(ERR_peek_error());
    ctl_say(CTL_INPUT, "cannot create the certificate: %s", why != NULL ? why : "out of memory");
    return false;
}

void certificate_release(struct certificate *c)
{
    X509_free(c->x509);
    EVP_PKEY_free(c->key);
}

/* ---- Files ---- */

static bool load_part(struct certificate *c, const char *stem, bool is_key)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s.%s", stem, is_key ? "key" : "crt");
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        ctl_say(CTL_INPUT, "%s: %s; create a CA with 'holdfast cert authority DIR'", path, strerror(errno));
        return false;
    }
    bool ok = is_key ? PEM_read_PrivateKey(file, &c->key, NULL, NULL) != NULL
                     : PEM_read_X509(file, &c->x509, NULL, NULL) != NULL;
    fclose(file);
    if (!ok)
        ctl_say(CTL_INPUT, "%s is not a %s in PEM format", path, is_key ? "private key" : "certificate");
    return ok;
}

bool certificate_load_authority(struct certificate *c, const char *stem)
{
    if (!load_part(c, stem, false) || !load_part(c, stem, true))
        return false;
    if (X509_check_ca(c->x509) == 0 || X509_check_private_key(c->x509, c->key) != 1)
        ctl_say(CTL_INPUT, "%s.crt and %s.key are not a CA certificate and its private key", stem, stem);
    else if (X509_cmp_current_time(X509_get0_notAfter(c->x509)) <= 0)
        ctl_say(CTL_INPUT, "%s.crt has expired; create a new CA in another directory", stem);
    else
        return true;
    return false;
}

static bool write_chain(BIO *file, const struct certificate *c)
{
    return PEM_write_bio_X509(file, c->x509) == 1 &&
           (c->intermediate == NULL || PEM_write_bio_X509(file, c->intermediate) == 1);
}

static bool write_draft(const struct certificate *c, bool is_key, char *draft)
{
    int fd = mkstemp(draft);
    if (fd < 0)
        return false;
    BIO *file = BIO_new_fd(fd, BIO_NOCLOSE);
    bool ok = file != NULL && (is_key ? PEM_write_bio_PrivateKey(file, c->key, NULL, NULL, 0, NULL, NULL) == 1
                                      : write_chain(file, c) && fchmod(fd, 0644) == 0);
    ok = ok && fsync(fd) == 0;
    BIO_free(file);
    close(fd);
    return ok;
}

static bool give_name(const char *draft, const char *stem, const char *ending)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s.%s", stem, ending);
    return rename(draft, path) == 0;
}

bool certificate_store(const struct certificate *c, const char *stem)
{
    char key[PATH_MAX], crt[PATH_MAX];
    snprintf(key, sizeof key, "%s.key.XXXXXX", stem);
    snprintf(crt, sizeof crt, "%s.crt.XXXXXX", stem);
    if (write_draft(c, true, key) && write_draft(c, false, crt) && give_name(key, stem, "key") &&
        give_name(crt, stem, "crt"))
        return true;
    ctl_say(CTL_OUTPUT, "cannot write %s.crt and its key: %s", stem, strerror(errno));
    unlink(key);
    unlink(crt);
    return false;
}
