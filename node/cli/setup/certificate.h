/* certificate.h - a certificate with its key: made, read and written as STEM.crt and STEM.key. */
#pragma once
#include <openssl/x509.h>
#include <stdbool.h>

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

#define CERTIFICATE_DAYS_MAX 36500
// clang-format off
#define OPTION_DAYS \
    {"days", "N", OPTION_INTEGER, 1, CERTIFICATE_DAYS_MAX, \
     .help = "Make the certificate valid for N days, but not longer than its CA (default: 730)."}
// clang-format on
