/* credentials.c - the node's own TLS code loads the bundle's files, from memory. */
#include "node/cli/setup/credentials.h"
#include "node/cli/setup/certificate.h"
#include "node/cli/setup/client_files.h"
#include "node/cli/setup/names.h"
#include "raft/tls/context.h"
#include <errno.h>
#include <inttypes.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PART_CA, PART_CERT, PART_KEY, PARTS_N };

struct part {
    const char *label;
    struct path installed;
    const char *text, *previous;
    struct path path; /* Where the text can be read. */
    int fd;           /* Of the file in memory, or -1. */
};

/* As in file_update(), the installed file stays if the bundle has nothing new for it. */
static bool part_open(struct part *p)
{
    bool stays = p->previous != NULL && strcmp(p->previous, p->text) == 0 && file_differs(p->installed.text, p->text);
    p->fd = stays ? -1 : memfd_create("bundle", MFD_CLOEXEC);
    p->path = stays ? p->installed : path_format("/proc/self/fd/%d", p->fd);
    return stays || (p->fd >= 0 && dprintf(p->fd, "%s", p->text) == (int)strlen(p->text));
}

static bool is_for_host(const char *path, const char *host)
{
    struct certificate c = {0};
    bool is_valid =
        certificate_peek(&c, path) &&
        (name_family(host) == AF_UNSPEC ? X509_check_host(c.x509, host, 0, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, NULL)
                                        : X509_check_ip_asc(c.x509, host, 0)) == 1;
    certificate_release(&c);
    return is_valid;
}

/* Like tls_context_open(), this starts its message with the file's path. */
static bool load(const struct part parts[PARTS_N], const struct machine *m, char why[TLS_WHY_MAX])
{
    struct tls_context *x;
    const struct tls_files files = {parts[PART_CA].path.text, parts[PART_CERT].path.text, parts[PART_KEY].path.text};
    if (tls_context_open(TLS_PEER, &files, NULL, why, &x) != 0)
        return false;
    uint64_t id = tls_context_node(x);
    tls_context_close(x);
    if (id != (uint64_t)m->id)
        snprintf(why, TLS_WHY_MAX, "%.150s was issued for node %" PRIu64, files.cert, id);
    else if (!is_for_host(files.cert, m->host))
        snprintf(why, TLS_WHY_MAX, "%.120s is not valid for the host %.100s", files.cert, m->host);
    else
        return true;
    return false;
}

static enum ctl_exit reject(const struct part parts[PARTS_N], const struct machine *m, const char *why)
{
    const char *label = "";
    for (const struct part *p = parts; p < parts + PARTS_N; p++) {
        size_t len = strlen(p->path.text);
        if (p->fd >= 0 && strncmp(why, p->path.text, len) == 0 && (why[len] == ' ' || why[len] == ':')) {
            label = p->label;
            why += len;
        }
    }
    ctl_say(CTL_INPUT, "node %" PRId64 " would not work with this bundle, and nothing was changed: %s%s", m->id, label,
            why);
    for (const struct part *p = parts; p < parts + PARTS_N; p++)
        if (p->fd < 0)
            fprintf(stderr, "%s differs from the bundle, and would be kept. Delete it to use %s.\n", p->installed.text,
                    p->label);
    fputs("Check this machine's clock. For a new bundle, run 'holdfast setup renew DIR'.\n", stderr);
    return CTL_INPUT;
}

static enum ctl_exit open_parts(const struct layout *l, const struct bundle *b, const struct bundle *previous,
                                struct part ret[PARTS_N])
{
    const struct bundle *old = previous != NULL ? previous : &(struct bundle){0};
    struct path ca = path_format("%s/" CLIENT_CA_FILE, l->dir.text);
    ret[PART_CA] = (struct part){"the bundle's CA", ca, b->ca, old->ca, .fd = -1};
    ret[PART_CERT] = (struct part){"the bundle's certificate", l->cert, b->cert, old->cert, .fd = -1};
    ret[PART_KEY] = (struct part){"the bundle's key", l->key, b->key, old->key, .fd = -1};
    for (size_t i = 0; i < PARTS_N; i++)
        if (!part_open(&ret[i]))
            return ctl_say(CTL_OUTPUT, "cannot check %s: %s", ret[i].label, strerror(errno));
    return CTL_OK;
}

/* The files in memory stay open until the process exits. */
enum ctl_exit credentials_use(const struct layout *l, const struct bundle *b, const struct bundle *previous)
{
    struct part parts[PARTS_N];
    enum ctl_exit status = open_parts(l, b, previous, parts);
    setenv("HOLDFAST_PROFILE", "none", 1);
    setenv("HOLDFAST_NODES", machines_client_addresses(&b->roster.machines).text, 1);
    setenv("HOLDFAST_CA", parts[PART_CA].path.text, 1);
    setenv("HOLDFAST_CERT", parts[PART_CERT].path.text, 1);
    setenv("HOLDFAST_KEY", parts[PART_KEY].path.text, 1);
    unsetenv("HOLDFAST_PASSWORD");
    unsetenv("HOLDFAST_PASSWORD_FILE");
    unsetenv("HOLDFAST_DATABASE");
    return status;
}

static void remove_names_of(struct names *set, const char *pem)
{
    struct certificate c = {0};
    struct names own = {.n = 0};
    if (certificate_parse(&c, pem))
        names_from_certificate(c.x509, &own);
    for (size_t i = 0; i < own.n; i++)
        names_remove(set, own.all[i].text);
    certificate_release(&c);
}

/* Names that the previous bundle also had were removed on purpose. */
static enum ctl_exit check_names(const struct layout *l, const struct bundle *b, const struct bundle *previous)
{
    struct certificate installed = {0};
    struct names lost = {.n = 0};
    if (certificate_peek(&installed, l->cert.text))
        names_from_certificate(installed.x509, &lost);
    certificate_release(&installed);
    remove_names_of(&lost, previous->cert);
    remove_names_of(&lost, b->cert);
    if (lost.n == 0)
        return CTL_OK;
    struct path text = path_format("the bundle's certificate lacks names that %s has; to add them, run 'holdfast setup "
                                   "renew DIR --names %s'",
                                   l->cert.text, path_quote(names_format(&lost).text).text);
    if (bundle_is_repair(b, previous))
        return ctl_note("%s", text.text);
    return ctl_say(CTL_INPUT, "%s; to give them up, delete that file; nothing was changed", text.text);
}

enum ctl_exit credentials_check(const struct layout *l, const struct bundle *b, const struct bundle *previous)
{
    char why[TLS_WHY_MAX];
    struct part parts[PARTS_N];
    enum ctl_exit status = open_parts(l, b, previous, parts);
    if (status == CTL_OK && !load(parts, b->node, why))
        status = reject(parts, b->node, why);
    for (size_t i = 0; i < PARTS_N; i++)
        if (parts[i].fd >= 0)
            close(parts[i].fd);
    bool replaces_certificate = previous != NULL && strcmp(previous->cert, b->cert) != 0;
    return status == CTL_OK && replaces_certificate ? check_names(l, b, previous) : status;
}

void credentials_warn(const struct layout *l, const struct bundle *b, const struct bundle *previous)
{
    struct certificate authorities = {0}, fresh = {0};
    if (previous != NULL && strcmp(previous->cert, b->cert) != 0 &&
        certificate_peek(&authorities, path_format("%s/" CLIENT_CA_FILE, l->dir.text).text) &&
        certificate_parse(&fresh, b->cert) && !certificate_is_issued_by(&fresh, &authorities))
        ctl_note("the bundle's certificate comes from a CA that this machine did not trust before; nodes "
                 "and clients that lack that CA cannot open connections to this node until they get new bundles");
    certificate_release(&authorities);
    certificate_release(&fresh);
}
