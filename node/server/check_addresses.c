/* check_addresses.c - a socket that is bound with SO_REUSEADDR and never listens keeps no node from binding the port. */
#include "node/server/check_addresses.h"
#include "raft/net/resolver.h"
#include <errno.h>
#include <netdb.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct listener {
    const char *setting, *address;
    bool is_awaited;                         /* Startup waits until this machine has the address (whereabouts.c). */
    char host[NI_MAXHOST], port[NI_MAXSERV]; /* Numeric; empty if the address does not resolve. */
};

static enum address_verdict check_one(struct listener *l, bool may_be_elsewhere, char error[CONFIG_ERROR_MAX])
{
    char host[256], port[16];
    union endpoint found;
    if (l->address[0] == '\0' || !config_split_address(l->address, host, sizeof host, port, sizeof port))
        return ADDRESSES_USABLE;
    int rc = resolver_find_local(host, port, &found), cause = EADDRNOTAVAIL;
    if (rc == 0) {
        cause = endpoint_try_bind(&found);
        getnameinfo(&found.any, endpoint_len(&found), l->host, sizeof l->host, l->port, sizeof l->port,
                    NI_NUMERICHOST | NI_NUMERICSERV);
    }
    const char *why = rc != 0 ? resolver_strerror(rc) : strerror(cause);
    bool may_be_absent = cause == EADDRNOTAVAIL && l->is_awaited && may_be_elsewhere;
    if (may_be_absent)
        fprintf(stderr, "holdfastd: note: %s: on this machine, the node would wait for the address %s: %s\n",
                l->setting, l->address, why);
    if (cause == 0 || may_be_absent)
        return ADDRESSES_USABLE;
    snprintf(error, CONFIG_ERROR_MAX, "%s: cannot listen on %.200s: %s", l->setting, l->address, why);
    return cause == EADDRINUSE ? ADDRESSES_IN_USE : ADDRESSES_UNUSABLE;
}

static bool covers(const char *host, const char *other)
{
    return strcmp(host, other) == 0 || strcmp(host, "::") == 0 ||
           (strcmp(host, "0.0.0.0") == 0 && strchr(other, ':') == NULL);
}

static bool collide(const struct listener *a, const struct listener *b)
{
    if (a->port[0] == '\0' || b->port[0] == '\0')
        return a->address[0] != '\0' && strcmp(a->address, b->address) == 0;
    return strcmp(a->port, b->port) == 0 && strcmp(a->port, "0") != 0 &&
           (covers(a->host, b->host) || covers(b->host, a->host));
}

enum address_verdict check_addresses(const struct config *config, bool may_be_elsewhere, char error[CONFIG_ERROR_MAX])
{
    struct listener all[] = {{"listen", config->listen, true},
                             {"peer_listen", config->peer_listen, true},
                             {"metrics_listen", config->metrics_listen, true},
                             {"tls_listen", config->tls_listen, false}};
    enum address_verdict worst = ADDRESSES_USABLE;
    for (size_t i = 0; i < countof(all) && worst != ADDRESSES_UNUSABLE; i++) {
        enum address_verdict verdict = check_one(&all[i], may_be_elsewhere, error);
        worst = verdict > worst ? verdict : worst;
        for (size_t k = 0; k < i; k++) {
            if (!collide(&all[k], &all[i]))
                continue;
            snprintf(error, CONFIG_ERROR_MAX, "%s (%.150s) and %s (%.150s) overlap: use different ports",
                     all[k].setting, all[k].address, all[i].setting, all[i].address);
            return ADDRESSES_UNUSABLE;
        }
    }
    return worst;
}
