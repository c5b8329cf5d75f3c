/* throttle.c - the hash has a secret seed, so that nobody can choose a name that shares another user's count. */
#include "node/server/web/throttle.h"
#include "store/base/minmax.h"
#include <netinet/in.h>
#include <xxhash.h>

#define USER_BURST 5
#define USER_PERIOD_MS ((uint64_t)20000)
#define HOST_BURST 30
#define HOST_PERIOD_MS ((uint64_t)4000)
#define IPV6_NETWORK_BYTES 8

static struct bytes network_of(const struct sockaddr_storage *host)
{
    const struct in6_addr *v6 = &((const struct sockaddr_in6 *)host)->sin6_addr;
    if (host->ss_family != AF_INET6)
        return bytes_at(&((const struct sockaddr_in *)host)->sin_addr, sizeof(struct in_addr));
    return bytes_at(v6, IN6_IS_ADDR_V4MAPPED(v6) ? sizeof *v6 : IPV6_NETWORK_BYTES);
}

struct throttle_source throttle_source(const struct throttle *t, const struct sockaddr_storage *host, struct bytes user)
{
    struct bytes network = network_of(host);
    uint64_t hash = XXH3_64bits_withSeed(network.base, network.len, t->seed);
    return (struct throttle_source){.of_user =
                                        (unsigned)(XXH3_64bits_withSeed(user.base, user.len, hash) % THROTTLE_SLOTS),
                                    .of_host = (unsigned)(hash % THROTTLE_SLOTS)};
}

static uint64_t wait_ms(uint64_t forgotten_ms, uint64_t allowance_ms, uint64_t now_ms)
{
    return MAX(forgotten_ms, now_ms + allowance_ms) - now_ms - allowance_ms;
}

uint64_t throttle_wait_ms(const struct throttle *t, struct throttle_source source, uint64_t now_ms)
{
    return MAX(wait_ms(t->of_user[source.of_user], (USER_BURST - 1) * USER_PERIOD_MS, now_ms),
               wait_ms(t->of_host[source.of_host], (HOST_BURST - 1) * HOST_PERIOD_MS, now_ms));
}

void throttle_attempt(struct throttle *t, struct throttle_source source, uint64_t now_ms)
{
    t->of_user[source.of_user] = MAX(t->of_user[source.of_user], now_ms) + USER_PERIOD_MS;
    t->of_host[source.of_host] = MAX(t->of_host[source.of_host], now_ms) + HOST_PERIOD_MS;
}

void throttle_succeed(struct throttle *t, struct throttle_source source)
{
    t->of_user[source.of_user] -= USER_PERIOD_MS;
    t->of_host[source.of_host] -= HOST_PERIOD_MS;
}
