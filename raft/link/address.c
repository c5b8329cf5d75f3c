/* address.c - "host:port" and what the kernel makes of it. */
#include "raft/link/link_internal.h"
#include "raft/net/resolver.h"
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool link_address_split(const char *address, char host[LINKS_ADDRESS_MAX], char port[8])
{
    const char *colon = strrchr(address, ':');
    size_t host_len = colon != NULL ? (size_t)(colon - address) : 0;
    if (colon == NULL || host_len >= LINKS_ADDRESS_MAX || strlen(colon + 1) == 0 || strlen(colon + 1) > 7)
        return false;
    if (strspn(colon + 1, "0123456789") != strlen(colon + 1) || atoi(colon + 1) > 65535)
        return false;
    bool bracketed = host_len >= 2 && address[0] == '[' && colon[-1] == ']';
    if (bracketed)
        address++, host_len -= 2;
    memcpy(host, address, host_len);
    host[host_len] = '\0';
    strcpy(port, colon + 1);
    return bracketed || strchr(host, ':') == NULL;
}

int link_address_listen(const char *address, struct sockaddr_storage *ret)
{
    char host[LINKS_ADDRESS_MAX], port[8];
    if (!link_address_split(address, host, port))
        return UV_EINVAL;
    if (host[0] == '\0')
        return uv_ip6_addr("::", atoi(port), (struct sockaddr_in6 *)ret);
    union endpoint found;
    if (resolver_find_local(host, port, &found) != 0)
        return UV_EAI_NONAME;
    memcpy(ret, &found, sizeof found);
    return 0;
}

static int port_of(const struct sockaddr_storage *a)
{
    return ntohs(a->ss_family == AF_INET6 ? ((const struct sockaddr_in6 *)a)->sin6_port
                                          : ((const struct sockaddr_in *)a)->sin_port);
}

void link_address_name(const struct sockaddr_storage *a, char name[LINK_NAME_MAX])
{
    char ip[INET6_ADDRSTRLEN] = "?";
    if (a->ss_family == AF_INET6)
        uv_ip6_name((const struct sockaddr_in6 *)a, ip, sizeof ip);
    else
        uv_ip4_name((const struct sockaddr_in *)a, ip, sizeof ip);
    snprintf(name, LINK_NAME_MAX, strchr(ip, ':') != NULL ? "[%s]:%d" : "%s:%d", ip, port_of(a));
}
