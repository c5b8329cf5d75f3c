/* cmd_cert.c - `holdfast cert`: an authority in a folder, and certificates by it. Names are checked before they become
 * parts of a path or of a list, so that a user's or a host's cannot smuggle a node's in. */
#include "node/cli/setup/certificate.h"
#include "node/cli/base/ctl.h"
#include "raft/tls/context.h"
#include <arpa/inet.h>
#include "raft/io/directory.h"
#include "node/cli/setup/file.h"
#include "store/base/entropy.h"
#include "store/base/time_text.h"
#include <errno.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#define FOLDER_BYTES_MAX 900
#define HOSTS_MAX 32
#define HOST_BYTES_MAX 253
#define USER_BYTES_MAX 64
#define DIGITS "0123456789"
#define NAME_LETTERS DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-_"

static bool is_made_of(const char *text, const char *letters, size_t len_max)
{
    return text[0] != '\0' && strlen(text) <= len_max && text[strspn(text, letters)] == '\0';
}

static void tell(const struct certificate *c, const char *stem)
{
    struct tm end = {0};
    ASN1_TIME_to_tm(X509_get0_notAfter(c->x509), &end);
    printf("wrote %s.crt and %s.key, valid until %s\n", stem, stem,
           time_text_utc("%Y-%m-%d", timegm(&end) * 1000).text);
}

static enum ctl_exit make(const struct ctl *ctl, const char *file, struct certificate_wish wish,
                          const struct certificate *by)
{
    struct certificate c = {0};
    char stem[PATH_MAX];
    snprintf(stem, sizeof stem, "%s/%s", ctl->argv[1], file);
    wish.days = (int)option_number(ctl->options, "days", by != NULL ? CERTIFICATE_DAYS : CERTIFICATE_AUTHORITY_DAYS);
    enum ctl_exit status = !certificate_make(&c, &wish, by) ? CTL_INPUT
                           : certificate_store(&c, stem)    ? CTL_OK
                                                            : CTL_OUTPUT;
    if (status == CTL_OK)
        tell(&c, stem);
    certificate_release(&c);
    return status;
}

static enum ctl_exit issue(const struct ctl *ctl, const char *file, struct certificate_wish wish)
{
    struct certificate authority = {0};
    char stem[PATH_MAX];
    snprintf(stem, sizeof stem, "%s/ca", ctl->argv[1]);
    enum ctl_exit status = certificate_load_authority(&authority, stem) ? make(ctl, file, wish, &authority) : CTL_INPUT;
    certificate_release(&authority);
    return status;
}

static void print_rotation(const char *dir)
{
    printf("To rotate the CA of the directory 'cluster' of 'holdfast setup' to this one, run\n"
           "these three lines. After each, install ALL bundles that it names.\n"
           "  cat %1$s/ca.crt >>cluster/ca.crt && holdfast setup renew cluster\n"
           "  cp %1$s/ca.key cluster/ && holdfast setup renew cluster\n"
           "  cp %1$s/ca.crt cluster/ && holdfast setup renew cluster\n"
           "Between the last two, give each client that has a certificate a new one from\n"
           "'holdfast cert user cluster NAME'.\n",
           dir);
}

static enum ctl_exit run_authority(struct ctl *ctl)
{
    const char *folder = ctl->argv[1];
    char name[64];
    if (!directory_create(folder, 0755))
        return ctl_say(CTL_OUTPUT, "cannot create the directory %s: %s", folder, strerror(errno));
    if (file_exists(path_format("%s/ca.key", folder).text) || file_exists(path_format("%s/ca.crt", folder).text))
        return ctl_say(CTL_INPUT, "%s already contains a CA; use another directory for a new CA", folder);
    snprintf(name, sizeof name, "Holdfast authority %08x", entropy_u32()); /* The next one is told apart by it. */
    enum ctl_exit status = make(ctl, "ca", (struct certificate_wish){.name = name}, NULL);
    if (status == CTL_OK)
        print_rotation(path_quote(folder).text);
    return status;
}

/* As a subjectAltName; NULL: it is none. */
static const char *kind_of_host(const char *host)
{
    struct in6_addr address;
    if (inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1)
        return "IP";
    size_t star = strncmp(host, "*.", 2) == 0 ? 2 : 0;
    return is_made_of(host + star, NAME_LETTERS, HOST_BYTES_MAX - star) ? "DNS" : NULL;
}

static enum ctl_exit run_node(struct ctl *ctl)
{
    char name[32], others[64 + HOSTS_MAX * (HOST_BYTES_MAX + 8)];
    const char *digits = ctl->argv[2] + (ctl->argv[2][0] == 'n');
    unsigned long long id = is_made_of(digits, DIGITS, 10) ? strtoull(digits, NULL, 10) : 0;
    if (id == 0 || id > UINT32_MAX)
        return ctl_say(CTL_USAGE, "invalid node ID '%s': expected an integer from 1 to %u", ctl->argv[2], UINT32_MAX);
    if (ctl->argc - 3 > HOSTS_MAX)
        return ctl_say(CTL_USAGE, "too many hosts for one certificate: %d (limit: %d)", ctl->argc - 3, HOSTS_MAX);
    size_t len = (size_t)snprintf(others, sizeof others, "URI:" TLS_NODE_URI "%llu", id);
    for (int i = 3; i < ctl->argc; i++) {
        const char *kind = kind_of_host(ctl->argv[i]);
        if (kind == NULL)
            return ctl_say(CTL_USAGE, "invalid host '%s': expected one host name or IP address, without a port",
                           ctl->argv[i]);
        len += (size_t)snprintf(others + len, sizeof others - len, ",%s:%s", kind, ctl->argv[i]);
    }
    snprintf(name, sizeof name, "node-%llu", id);
    return issue(ctl, name,
                 (struct certificate_wish){.name = name, .purposes = "serverAuth,clientAuth", .other_names = others});
}

static enum ctl_exit run_user(struct ctl *ctl)
{
    char file[USER_BYTES_MAX + 8];
    const char *name = ctl->argv[2];
    if (!is_made_of(name, NAME_LETTERS "@", USER_BYTES_MAX))
        return ctl_say(CTL_USAGE, "invalid user name '%s': expected 1 to %d letters, digits or characters of .-_@",
                       name, USER_BYTES_MAX);
    snprintf(file, sizeof file, "user-%s", name);
    return issue(ctl, file, (struct certificate_wish){.name = name, .purposes = "clientAuth"});
}

static enum ctl_exit cmd_cert(struct ctl *ctl)
{
    if (ctl->argc > 1 && (ctl->argv[1][0] == '\0' || strlen(ctl->argv[1]) > FOLDER_BYTES_MAX))
        return ctl_say(CTL_USAGE, "the directory path is %zu bytes long: expected 1 to %d bytes", strlen(ctl->argv[1]),
                       FOLDER_BYTES_MAX);
    return ctl_run_verb(ctl);
}

// clang-format off
static const struct ctl_verb authority_verb = {
    .name = "authority", .usage = "DIR", .args_min = 1, .args_max = 1, .run = run_authority,
    .options = OPTIONS(
        {"days", "N", OPTION_INTEGER, 1, CERTIFICATE_DAYS_MAX,
         .help = "Make the CA valid for N days (default: 3650)."}),
    .help = {
        .summary = "Create a CA",
        .details = "Writes ca.crt and ca.key. Distribute ca.crt to all nodes and clients, and keep ca.key private. "
                   "An existing CA is never overwritten.",
        .examples = "holdfast cert authority certs"}};

static const struct ctl_verb node_verb = {
    .name = "node", .usage = "DIR ID HOST...", .args_min = 3, .args_max = INT_MAX, .run = run_node,
    .options = OPTIONS(OPTION_DAYS),
    .help = {
        .summary = "Issue a certificate for a node",
        .details = "Writes node-ID.crt and node-ID.key, signed by the CA in DIR. List every host name and IP "
                   "address that clients use for the node (at most 32). Files that are replaced keep their owner, "
                   "group and mode.",
        .examples = "holdfast cert node certs 1 n1.example.com 192.0.2.1"}};

static const struct ctl_verb user_verb = {
    .name = "user", .usage = "DIR NAME", .args_min = 2, .args_max = 2, .run = run_user,
    .options = OPTIONS(OPTION_DAYS),
    .help = {
        .summary = "Issue a client certificate for a user",
        .details = "Writes user-NAME.crt and user-NAME.key, signed by the CA in DIR. Clients need a certificate "
                   "when the nodes have the setting tls_client_certs.",
        .examples = "holdfast cert user certs alice --days 90"}};

const struct ctl_command cert_command = {
    .name = "cert", .group = GROUP_ADMINISTRATION, .run = cmd_cert, .args_min = 1, .args_max = INT_MAX,
    .is_local = true,
    .verbs = VERBS(&authority_verb, &node_verb, &user_verb),
    .help = {
        .summary = "Create a CA and TLS certificates for nodes and users",
        .details = "All files are stored in the directory DIR. To renew a node's or a user's certificate, run the "
                   "same command again.\n"
                   "To use TLS with any holdfast command, set HOLDFAST_CA to the path of ca.crt. To present a "
                   "client certificate, also set HOLDFAST_CERT and HOLDFAST_KEY.",
        .is_offline = true,
        .exits = "0\tThe certificate and its key were written.\n"
                 "7\tA file could not be written.\n"
                 "8\tThe CA is missing, invalid or expired, or 'cert authority' found an existing CA."}};
// clang-format on
