/* network.c - an address belongs to this machine if a socket can bind to it. */
#include "node/cli/full/network.h"
#include "raft/net/resolver.h"
#include <errno.h>
#include <netinet/in.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct location {
    int lookup_error; /* Of the resolver. If it is not 0, the other fields are false. */
    bool is_local, is_first_local, is_first_loopback, has_ipv6;
};

static struct location locate(const char *host)
{
    struct endpoints found;
    struct location at = {.lookup_error = resolver_find(host, "0", UINT32_MAX, &found)};
    if (at.lookup_error != 0)
        return at;
    at.is_first_local = endpoint_try_bind(&found.all[0]) == 0;
    at.is_first_loopback = endpoint_is_loopback(&found.all[0]);
    for (unsigned i = 0; i < found.n; i++) {
        at.is_local |= endpoint_try_bind(&found.all[i]) == 0;
        at.has_ipv6 |= found.all[i].any.sa_family == AF_INET6;
    }
    return at;
}

enum ctl_exit network_check_local(const struct machine *m)
{
    struct location at = locate(m->host);
    if (at.lookup_error != 0)
        return ctl_say(CTL_INPUT,
                       "this bundle is for %s, but that name does not resolve here (%s); add it to DNS or /etc/hosts "
                       "on all machines",
                       m->host, resolver_strerror(at.lookup_error));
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
    for (size_t i = 0; i < countof(ports); i++) {
        char port[16];
        union endpoint found;
        snprintf(port, sizeof port, "%u", m->port + ports[i]);
        int error = resolver_find_local(listen_host, port, &found) == 0 ? endpoint_try_bind(&found) : 0;
        if (error != 0)
            return ctl_say(
                CTL_INPUT,
                "cannot listen on %s: %s; stop the program that uses the port, or make the bundle for another port",
                machine_address_on(m, listen_host, ports[i]).text, strerror(error));
    }
    return CTL_OK;
}
