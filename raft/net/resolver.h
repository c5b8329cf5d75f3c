/* resolver.h - host name lookups for the whole process. Thread-safe, and usable after fork().
 * Lookups run in the background, and their results are kept however late they arrive. Every use of a name starts a new
 * lookup. If that lookup is slow or fails, the caller gets the last good addresses, unless the name was deleted. */
#pragma once
#include <netinet/in.h>
#include <stdint.h>

#define RESOLVER_ENDPOINTS_MAX 32 /* Further addresses of a name are ignored. */
#define RESOLVER_PENDING 1        /* Other errors are those of getaddrinfo(), which are negative. */

union endpoint {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/* The order stays the same while the set does, even if the name server rotates its records. */
struct endpoints {
    unsigned n;
    union endpoint all[RESOLVER_ENDPOINTS_MAX];
};

socklen_t endpoint_len(const union endpoint *e);
bool endpoint_is_loopback(const union endpoint *e);
void endpoint_set_port(union endpoint *e, const char *port);
/* Could a server listen there now? Returns 0 or an errno value. */
int endpoint_try_bind(const union endpoint *e);
bool endpoints_overlap(const struct endpoints *a, const struct endpoints *b);
bool resolver_is_numeric(const char *host);

/* For a caller that is about to connect. Waits for at most wait_ms, and returns 0, RESOLVER_PENDING or an error.
 * `port` is a decimal number. */
int resolver_find(const char *host, const char *port, unsigned wait_ms, struct endpoints *ret);
/* For a caller that may connect later. Never waits, and starts a lookup only if the last result is old.
 * Returns RESOLVER_PENDING only during the first lookup of the name. `ret` may be NULL. */
int resolver_peek(const char *host, const char *port, struct endpoints *ret);
/* The address to listen on: the first one that this machine has, or else the first one. An empty host is the wildcard
 * address, and "::" becomes 0.0.0.0 if the kernel has no IPv6. Waits for the whole first lookup of the name. */
int resolver_find_local(const char *host, const char *port, union endpoint *ret);
const char *resolver_strerror(int rc);
