/* certificate.h - a certificate with its key: made, read and written as STEM.crt and STEM.key. */
#pragma once
#include <openssl/x509.h>

#define CERTIFICATE_AUTHORITY_DAYS 3650
#define CERTIFICATE_DAYS 730

struct certificate {
    X509 *x509;
    EVP_PKEY *key;
    STACK_OF(X509) * issuers; /* The CAs above it, nearest first, without a root. Stored after the certificate. */
};

/* purposes and other_names as openssl's configuration has them (x509v3_config); NULL: none. */
struct certificate_wish {
    const char *name, *purposes, *other_names;
    int days;
};

/* All return false when they have told why on stderr; c is to be released either way. by NULL: it is an authority. */
bool certificate_make(struct certificate *c, const struct certificate_wish *wish, const struct certificate *by);
bool certificate_load_authority(struct certificate *c, const char *stem);
/* Each file gets its name when both are whole. Only its owner may read a new key. A file that is replaced
 * keeps its owner, group and mode, and a symbolic link is followed. */
bool certificate_store(const struct certificate *c, const char *stem);
void certificate_release(struct certificate *c);

/* Reads the first certificate of a file, and the others as its `issuers`. Returns false without a message if the file
 * is missing or corrupt. */
bool certificate_peek(struct certificate *c, const char *path);
/* The same for a text in PEM format. */
[[nodiscard]] bool certificate_parse(struct certificate *c, const char *text);
/* True if a certificate of `c` names one of `authorities` as its issuer. Verifies no signature. */
bool certificate_is_issued_by(const struct certificate *c, const struct certificate *authorities);
/* Returns the certificate in PEM format, for the caller to free, or NULL. */
char *certificate_format(X509 *x);

/* An anchor is a self-signed copy of a CA that may certify only servers, and only those within its name constraints. */
bool certificate_make_anchor(struct certificate *c, const struct certificate *ca, const char *constraints);
bool certificate_is_anchor(X509 *x);
/* True if the two anchors differ only in their serial numbers and signatures. */
bool certificate_same_anchor(const X509 *a, const X509 *b);

#define CERTIFICATE_DAYS_MAX 36500
// clang-format off
#define OPTION_DAYS \
    {"days", "N", OPTION_INTEGER, 1, CERTIFICATE_DAYS_MAX, \
     .help = "Make the certificate valid for N days, but not longer than its CA (default: 730)."}
// clang-format on
