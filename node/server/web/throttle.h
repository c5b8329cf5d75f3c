/* throttle.h - slows down the guessing of passwords in the web UI, across connections.
 *
 * Each user name from each host may fail 5 times at once, and then once in 20 s. Each host may fail 30 times at once,
 * and then once in 4 s. No count spans several hosts, so a stranger cannot lock a user out. An IPv6 host is its network
 * of 64 bits. */
#pragma once
#include "store/base/bytes.h"
#include <sys/socket.h>

#define THROTTLE_SLOTS 4096

/* The size is fixed. Sources whose hashes collide share a count. */
struct throttle {
    uint64_t seed;
    uint64_t of_user[THROTTLE_SLOTS], of_host[THROTTLE_SLOTS]; /* The times at which all failures are forgotten. */
};

/* The slots of one user name from one host. */
struct throttle_source {
    unsigned of_user, of_host;
};

struct throttle_source throttle_source(const struct throttle *t, const struct sockaddr_storage *host,
                                       struct bytes user);
/* 0: an attempt may begin now. */
uint64_t throttle_wait_ms(const struct throttle *t, struct throttle_source source, uint64_t now_ms);
/* An attempt counts as a failure from its beginning, so that parallel attempts gain nothing. */
void throttle_attempt(struct throttle *t, struct throttle_source source, uint64_t now_ms);
/* Takes back one attempt. Earlier failures stay, so a known password allows no further guesses. */
void throttle_succeed(struct throttle *t, struct throttle_source source);
