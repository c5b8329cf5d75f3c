/* names.h - a set of the host names and IP addresses that certificates are valid for. */
#pragma once
#include "node/cli/setup/machine.h"
#include <openssl/x509.h>

#define NAMES_MAX 32 /* In one certificate. */
#define NAME_BYTES 256

struct name {
    char text[NAME_BYTES]; /* A host name in lowercase, which may start with "*.", or an IP address. */
};

struct names {
    struct name all[NAMES_MAX];
    size_t n;
};

/* Returned by value, so that a call can be an argument of printf(). */
struct names_text {
    char text[NAMES_MAX * (NAME_BYTES + 8)];
};

/* Returns false if the text is neither a host name nor an IP address. */
[[nodiscard]] bool name_parse(const char *text, size_t len, struct name *ret);
/* Returns AF_INET, AF_INET6, or AF_UNSPEC for a host name. */
int name_family(const char *name);

bool names_have(const struct names *set, const char *name);
/* Returns false if the set is full. */
bool names_add(struct names *set, const char *name);
/* Returns false if the set does not have the name. */
bool names_remove(struct names *set, const char *name);
/* Reads the subjectAltNames. Returns false if `ret` lacks one of them other than the node's ID. */
bool names_from_certificate(const X509 *x, struct names *ret);

/* Separated by commas. */
struct names_text names_format(const struct names *set);
/* In the syntax of certificate_wish.other_names, with a comma before each name. */
struct names_text names_format_for_certificate(const struct names *set);
