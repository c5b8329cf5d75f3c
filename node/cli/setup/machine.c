/* machine.c - parses and formats machines. A host goes into certificates, settings and file names, so only the
 * characters of host names and IP addresses are accepted. */
#include "node/cli/setup/machine.h"
#include "node/client/address.h"
#include "store/base/host_port.h"
#include <arpa/inet.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PORT_MIN 1024
#define PORT_MAX (UINT16_MAX - PORT_WEB)
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789.-_"
#define EXPECTED "expected one host name or IP address, optionally with a port, such as n1, n1:7401 or [fd00::1]:7401"

static const char *take_ip_address(int family, const struct in6_addr *address, struct machine *ret)
{
    inet_ntop(family, address, ret->host, sizeof ret->host);
    if (strcmp(ret->host, "0.0.0.0") == 0 || strcmp(ret->host, "::") == 0)
        return "other machines cannot connect to a wildcard address; use the machine's own name or address";
    return NULL;
}

static const char *take_host(const char *host, struct machine *ret)
{
    struct in6_addr address;
    int family = strchr(host, ':') != NULL ? AF_INET6 : AF_INET;
    if (inet_pton(family, host, &address) == 1)
        return take_ip_address(family, &address, ret);
    size_t len = strlen(host);
    if (len > MACHINE_HOST_MAX)
        return "the host name is too long (limit: 200 bytes)";
    for (size_t i = 0; i <= len; i++)
        ret->host[i] = (char)tolower((unsigned char)host[i]);
    bool is_name = isalnum((unsigned char)host[0]) && strspn(ret->host, NAME_CHARACTERS) == len &&
                   strspn(host, "0123456789.") < len && host[len - 1] != '.' && strstr(host, "..") == NULL;
    return is_name ? NULL : EXPECTED;
}

const char *machine_parse(const char *text, struct machine *ret)
{
    struct address address;
    struct in6_addr ipv6;
    *ret = (struct machine){.port = MACHINE_PORT_DEFAULT};
    if (inet_pton(AF_INET6, text, &ipv6) == 1)
        return take_ip_address(AF_INET6, &ipv6, ret);
    if (text[0] == '\0' || text[0] == ':' || strncmp(text, "[]", 2) == 0 ||
        !address_parse(text, strlen(text), &address))
        return EXPECTED;
    ret->port = (unsigned)strtoul(address.port, NULL, 10);
    ret->has_port = strcmp(text, address.name) == 0;
    if (ret->port < PORT_MIN || ret->port > PORT_MAX)
        return "the port must be from 1024 to 65335, because the node is unprivileged and also uses the port plus 100 "
               "and plus 200";
    return take_host(address.host, ret);
}

bool machine_has_ip_address(const struct machine *m)
{
    struct in_addr address;
    return strchr(m->host, ':') != NULL || inet_pton(AF_INET, m->host, &address) == 1;
}

bool machine_same_address(const struct machine *a, const struct machine *b)
{
    return strcmp(a->host, b->host) == 0 && a->port == b->port;
}

bool machine_collides(const struct machine *a, const struct machine *b)
{
    int distance = abs((int)a->port - (int)b->port);
    return strcmp(a->host, b->host) == 0 && (distance == 0 || distance == PORT_PEER || distance == PORT_WEB);
}

const struct machine *machines_find(const struct machines *list, const struct machine *m)
{
    for (size_t i = 0; i < list->n; i++)
        if (machine_same_address(&list->all[i], m))
            return &list->all[i];
    return NULL;
}

void machine_succeed(struct machine *m, const struct machine *old)
{
    memmove(m->predecessors + 1, old->predecessors, sizeof m->predecessors - sizeof *m->predecessors);
    m->predecessors[0] = old->id;
}

bool machine_succeeds(const struct machine *m, int64_t id)
{
    for (size_t i = 0; i < MACHINE_PREDECESSORS_MAX && m->predecessors[i] != 0; i++)
        if (m->predecessors[i] == id)
            return true;
    return false;
}

/* ---- Formatting ---- */

struct machine_text machine_address_on(const struct machine *m, const char *host, enum machine_port port)
{
    struct machine_text t;
    host_port_format(host, m->port + port, t.text, sizeof t.text);
    return t;
}

struct machine_text machine_address(const struct machine *m, enum machine_port port)
{
    return machine_address_on(m, m->host, port);
}

struct machine_text machine_name(const struct machine *m)
{
    struct machine_text t = machine_address(m, PORT_CLIENT);
    if (m->port == MACHINE_PORT_DEFAULT && m->instance == 0)
        strcpy(t.text, m->host);
    return t;
}

/* No host name contains a plus sign, so two machines never share a file. scp would misread a colon. */
struct machine_text machine_bundle_name(const struct machine *m)
{
    struct machine_text t;
    snprintf(t.text, sizeof t.text, "%s.bundle", m->host);
    if (m->port != MACHINE_PORT_DEFAULT || m->instance != 0 || strcmp(t.text, MACHINE_CLIENT_BUNDLE) == 0)
        snprintf(t.text, sizeof t.text, "%s+%u.bundle", m->host, m->port);
    for (char *colon; (colon = strchr(t.text, ':')) != NULL;)
        *colon = '+';
    return t;
}

struct machines_text machines_client_addresses(const struct machines *list)
{
    struct machines_text t = {""};
    for (size_t i = 0, len = 0; i < list->n; i++)
        len += (size_t)snprintf(t.text + len, sizeof t.text - len, "%s%s", i > 0 ? "," : "",
                                machine_address(&list->all[i], PORT_CLIENT).text);
    return t;
}

struct machines_text machines_members(const struct machines *list)
{
    struct machines_text t = {""};
    for (size_t i = 0, len = 0; i < list->n; i++)
        len += (size_t)snprintf(t.text + len, sizeof t.text - len, "%s%" PRId64 "=%s", i > 0 ? "," : "",
                                list->all[i].id, machine_address(&list->all[i], PORT_PEER).text);
    return t;
}
