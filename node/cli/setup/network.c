/* network.c - an address belongs to this machine if a socket can bind to it. A node listens on the first address that
 * its host resolves to. */
#include "node/cli/setup/network.h"
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct location {
    int lookup_error; /* Of getaddrinfo(). If it is not 0, the other fields are false. */
    bool is_local, is_first_local, is_first_loopback, has_ipv6;
};

static int resolve(const char *host, unsigned port, struct addrinfo **ret)
{
    char service[16];
    snprintf(service, sizeof service, "%u", port);
    return getaddrinfo(host, service, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, ret);
}

/* Returns 0 or an errno value. */
static int try_bind(const struct addrinfo *a)
{
    int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    int error = bind(fd, a->ai_addr, a->ai_addrlen) == 0 ? 0 : errno;
    close(fd);
    return error;
}

static bool is_loopback(const struct addrinfo *a)
{
    if (a->ai_family == AF_INET)
        return ntohl(((const struct sockaddr_in *)a->ai_addr)->sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
    return IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)a->ai_addr)->sin6_addr);
}

static struct location locate(const char *host)
{
    struct addrinfo *found = NULL;
    struct location at = {.lookup_error = resolve(host, 0, &found)};
    if (at.lookup_error != 0)
        return at;
    at.is_first_local = try_bind(found) == 0;
    at.is_first_loopback = is_loopback(found);
    for (const struct addrinfo *a = found; a != NULL; a = a->ai_next) {
        at.is_local |= try_bind(a) == 0;
        at.has_ipv6 |= a->ai_family == AF_INET6;
    }
    freeaddrinfo(found);
    return at;
}

enum ctl_exit network_check_local(const struct machine *m)
{
    struct location at = locate(m->host);
    if (at.lookup_error != 0)
        return ctl_say(CTL_INPUT,
                       "this bundle is for %s, but that name does not resolve here (%s); add it to DNS or /etc/hosts "
                       "on all machines",
                       m->host, gai_strerror(at.lookup_error));
    if (!at.is_local)
        return ctl_say(CTL_INPUT,
                       "this bundle is for %s, which is not an address of this machine; install it on that machine, "
                       "or use --force if NAT forwards that address here",
                       m->host);
    return CTL_OK;
}

static bool is_meant_for_loopback(const struct machine *m)
{
    return machine_has_ip_address(m) || strcmp(m->host, "localhost") == 0;
}

const char *network_listen_host(const struct bundle *b)
{
    struct location own = locate(b->node->host);
    if (own.is_first_local && (!own.is_first_loopback || is_meant_for_loopback(b->node)))
        return b->node->host;
    bool needs_ipv6 = false;
    for (size_t i = 0; i < b->roster.machines.n; i++)
        needs_ipv6 |= locate(b->roster.machines.all[i].host).has_ipv6;
    return needs_ipv6 && locate("::").is_local ? "::" : "0.0.0.0";
}

enum ctl_exit network_check_ports(const struct machine *m, const char *listen_host)
{
    static const enum machine_port ports[] = {PORT_CLIENT, PORT_PEER, PORT_WEB};
    for (size_t i = 0; i < sizeof ports / sizeof *ports; i++) {
        struct addrinfo *found = NULL;
        if (resolve(listen_host, m->port + ports[i], &found) != 0)
            continue;
        int error = try_bind(found);
        freeaddrinfo(found);
        if (error != 0)
            return ctl_say(
                CTL_INPUT,
                "cannot listen on %s: %s; stop the program that uses the port, or make the bundle for another port",
                machine_address_on(m, listen_host, ports[i]).text, strerror(error));
    }
    return CTL_OK;
}
