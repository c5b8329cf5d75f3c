/* names.c - names go into OpenSSL's lists, which have no escapes. Every name is therefore parsed first, even one that
 * comes from a certificate. */
#include "node/cli/setup/names.h"
#include "raft/tls/context.h"
#include <arpa/inet.h>
#include <ctype.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

#define HOST_NAME_LEN_MAX 253
#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789.-_"

int name_family(const char *name)
{
    struct in6_addr address;
    return inet_pton(AF_INET, name, &address) == 1    ? AF_INET
           : inet_pton(AF_INET6, name, &address) == 1 ? AF_INET6
                                                      : AF_UNSPEC;
}

static bool is_host_name(const char *name)
{
    const char *host = strncmp(name, "*.", 2) == 0 ? name + 2 : name;
    size_t len = strlen(host);
    return len > 0 && host[0] != '.' && host[0] != '-' && host[len - 1] != '.' && strstr(host, "..") == NULL &&
           strspn(host, HOST_CHARACTERS) == len && strspn(host, "0123456789.") < len;
}

bool name_parse(const char *text, size_t len, struct name *ret)
{
    struct in6_addr address;
    if (len > HOST_NAME_LEN_MAX || memchr(text, '\0', len) != NULL)
        return false;
    for (size_t i = 0; i < len; i++)
        ret->text[i] = (char)tolower((unsigned char)text[i]);
    ret->text[len] = '\0';
    int family = name_family(ret->text);
    if (family == AF_UNSPEC)
        return is_host_name(ret->text);
    inet_pton(family, ret->text, &address);
    return inet_ntop(family, &address, ret->text, sizeof ret->text) != NULL;
}

/* ---- Sets ---- */

static size_t position(const struct names *set, const char *name)
{
    size_t i = 0;
    while (i < set->n && strcmp(set->all[i].text, name) != 0)
        i++;
    return i;
}

bool names_have(const struct names *set, const char *name)
{
    return position(set, name) < set->n;
}

bool names_add(struct names *set, const char *name)
{
    if (names_have(set, name))
        return true;
    if (set->n == NAMES_MAX)
        return false;
    snprintf(set->all[set->n++].text, NAME_BYTES, "%s", name);
    return true;
}

bool names_remove(struct names *set, const char *name)
{
    size_t i = position(set, name);
    if (i == set->n)
        return false;
    set->n--;
    memmove(&set->all[i], &set->all[i + 1], (set->n - i) * sizeof *set->all);
    return true;
}

static bool add_alternative_name(struct names *set, const GENERAL_NAME *entry)
{
    struct name name;
    if (entry->type != GEN_DNS && entry->type != GEN_IPADD && entry->type != GEN_URI)
        return false;
    const ASN1_STRING *value = GENERAL_NAME_get0_value(entry, NULL);
    const char *bytes = (const char *)ASN1_STRING_get0_data(value);
    size_t len = (size_t)ASN1_STRING_length(value);
    if (entry->type == GEN_URI)
        return len > strlen(TLS_NODE_URI) && memcmp(bytes, TLS_NODE_URI, strlen(TLS_NODE_URI)) == 0;
    if (entry->type == GEN_DNS)
        return name_parse(bytes, len, &name) && names_add(set, name.text);
    int family = len == sizeof(struct in_addr) ? AF_INET : len == sizeof(struct in6_addr) ? AF_INET6 : AF_UNSPEC;
    return inet_ntop(family, bytes, name.text, sizeof name.text) != NULL && names_add(set, name.text);
}

bool names_from_certificate(const X509 *x, struct names *ret)
{
    GENERAL_NAMES *entries = X509_get_ext_d2i(x, NID_subject_alt_name, NULL, NULL);
    bool is_complete = true;
    ret->n = 0;
    for (int i = 0; i < sk_GENERAL_NAME_num(entries); i++)
        is_complete &= add_alternative_name(ret, sk_GENERAL_NAME_value(entries, i));
    GENERAL_NAMES_free(entries);
    return is_complete;
}

/* ---- Formatting ---- */

struct names_text names_format(const struct names *set)
{
    struct names_text t = {""};
    for (size_t i = 0, len = 0; i < set->n; i++)
        len += (size_t)snprintf(t.text + len, sizeof t.text - len, "%s%s", i > 0 ? "," : "", set->all[i].text);
    return t;
}

struct names_text names_format_for_certificate(const struct names *set)
{
    struct names_text t = {""};
    for (size_t i = 0, len = 0; i < set->n; i++)
        len += (size_t)snprintf(t.text + len, sizeof t.text - len, ",%s:%s",
                                name_family(set->all[i].text) == AF_UNSPEC ? "DNS" : "IP", set->all[i].text);
    return t;
}
