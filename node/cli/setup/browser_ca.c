/* browser_ca.c - a browser that trusts ca.crt accepts whatever the CA's key signs, for any web site. browser.crt has
 * the CA's subject and key, so the nodes' certificates verify against it as they are. It also has name constraints (RFC
 * 5280, 4.2.1.10), which the holder of the key cannot change in a browser's copy.
 *
 * A permitted host name includes its subdomains, so these are excluded. A kind of name without any constraint would be
 * unrestricted, so host names, IPv4 addresses and IPv6 addresses each get at least one. */
#include "node/cli/setup/browser_ca.h"
#include "node/cli/setup/node_names.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

struct domains {
    struct name all[MACHINES_MAX * NAMES_MAX];
    size_t n;
};

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct name *)a)->text, ((const struct name *)b)->text);
}

/* Sorted, so that the same names give the same constraints. */
static void collect_names(const struct inventory *v, struct domains *d)
{
    size_t n = 0;
    for (size_t i = 0; i < v->roster.machines.n; i++) {
        struct names own;
        node_names_read(v, &v->roster.machines.all[i], &own);
        memcpy(d->all + n, own.all, own.n * sizeof *own.all);
        n += own.n;
    }
    qsort(d->all, n, sizeof *d->all, compare_names);
    d->n = 0;
    for (size_t i = 0; i < n; i++)
        if (d->n == 0 || compare_names(&d->all[d->n - 1], &d->all[i]) != 0)
            d->all[d->n++] = d->all[i];
}

static const char *without_wildcard(const char *name)
{
    return name[0] == '*' ? name + 2 : name;
}

/* An exclusion overrides a permission, so the subdomains cannot be excluded if the cluster uses one of them. */
static bool has_name_below(const struct domains *d, const char *domain)
{
    size_t len = strlen(domain);
    for (size_t i = 0; i < d->n; i++) {
        const char *name = d->all[i].text;
        size_t name_len = strlen(name);
        if (name_len > len && name[name_len - len - 1] == '.' && strcmp(name + name_len - len, domain) == 0)
            return true;
    }
    return false;
}

static void print_constraints(FILE *out, const struct domains *d)
{
    bool has_host = false, has_ipv4 = false, has_ipv6 = false;
    fputs("critical", out);
    for (size_t i = 0; i < d->n; i++) {
        const char *name = without_wildcard(d->all[i].text);
        int family = name_family(name);
        has_host |= family == AF_UNSPEC;
        has_ipv4 |= family == AF_INET;
        has_ipv6 |= family == AF_INET6;
        if (family == AF_UNSPEC)
            fprintf(out, ",permitted;DNS:%s", name);
        else
            fprintf(out, ",permitted;IP:%s/%s", name,
                    family == AF_INET ? "255.255.255.255" : "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff");
        if (family == AF_UNSPEC && !has_name_below(d, name))
            fprintf(out, ",excluded;DNS:.%s", name);
    }
    fputs(has_host ? "" : ",permitted;DNS:invalid", out); /* RFC 6761 reserves this name. */
    fputs(has_ipv4 ? "" : ",excluded;IP:0.0.0.0/0.0.0.0", out);
    fputs(has_ipv6 ? "" : ",excluded;IP:::/::", out);
}

/* Returns NULL if memory runs out. */
static char *format_constraints(const struct domains *d)
{
    char *text = NULL;
    size_t len;
    FILE *out = open_memstream(&text, &len);
    if (out == NULL)
        return NULL;
    print_constraints(out, d);
    if (fclose(out) == 0)
        return text;
    free(text);
    return NULL;
}

static void warn_about_limits(const char *path, const struct domains *d, const struct certificate *ca)
{
    for (size_t i = 0; i < d->n; i++) {
        const char *name = without_wildcard(d->all[i].text);
        if (has_name_below(d, name))
            ctl_note("%s is valid for all subdomains of %s, because the cluster has a name among them", path, name);
    }
    if (EVP_PKEY_is_a(ca->key, "ED25519") || EVP_PKEY_is_a(ca->key, "ED448"))
        ctl_note("browsers reject the nodes' certificates, because the CA has an EdDSA key; for the web "
                 "UI, use a CA with an ECDSA or RSA key");
}

static enum ctl_exit store(const char *path, const struct certificate *anchor, const struct domains *d,
                           const struct certificate *ca)
{
    struct certificate old = {0};
    bool existed = file_exists(path);
    bool is_ours = certificate_peek(&old, path) && sk_X509_num(old.issuers) == 0 && certificate_is_anchor(old.x509);
    bool is_current = is_ours && certificate_same_anchor(old.x509, anchor->x509);
    certificate_release(&old);
    if (is_current)
        return CTL_OK;
    char *text = certificate_format(anchor->x509);
    enum ctl_exit status = text == NULL          ? ctl_say(CTL_OUTPUT, "cannot write %s: out of memory", path)
                           : existed && !is_ours ? file_save_copy(path)
                                                 : CTL_OK;
    if (status == CTL_OK)
        status = file_write(path, text, FILE_PUBLIC);
    free(text);
    if (status != CTL_OK)
        return status;
    printf(existed ? "Updated %s. Import it into your browser in place of the previous one.\n"
                   : "For the web UI, import %s into your browser. It is valid only for this cluster.\n",
           path);
    warn_about_limits(path, d, ca);
    return CTL_OK;
}

enum ctl_exit browser_ca_update(const struct inventory *v, const struct certificate *ca)
{
    struct domains d;
    struct certificate anchor = {0};
    struct path path = inventory_path(v, BROWSER_CA_FILE);
    collect_names(v, &d);
    char *constraints = format_constraints(&d);
    enum ctl_exit status = constraints == NULL ? ctl_say(CTL_OUTPUT, "cannot write %s: out of memory", path.text)
                           : certificate_make_anchor(&anchor, ca, constraints) ? store(path.text, &anchor, &d, ca)
                                                                               : CTL_INPUT;
    certificate_release(&anchor);
    free(constraints);
    return status;
}
