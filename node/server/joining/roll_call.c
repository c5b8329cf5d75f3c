/* roll_call.c - a call is a UDP datagram between peer addresses, which nodes that run do not hear: the HMAC-SHA-256 of
 * the cluster's name and the caller's address under the join token. Lost ones are made up for by the next round. */
#include "node/server/joining/roll_call.h"
#include "node/settings/secret_text.h"
#include "raft/net/resolver.h"
#include <errno.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define CALL_BYTES 32
#define LOOKUP_WAIT_MS 30000
#define CALLS_PER_ROUND_MAX 1024

void roll_call_open(struct roll_call *r, const struct config *config)
{
    *r = (struct roll_call){.config = config, .fd = -1};
    for (size_t i = 0; config->auto_join && i < config->n_members; i++)
        if (config->members[i].id == config->node_id) {
            r->self = &config->members[i];
            r->is_empty[i] = true;
        }
}

void roll_call_close(struct roll_call *r)
{
    if (r->fd >= 0)
        close(r->fd);
    r->fd = -1;
}

static bool call_of(const struct config *c, const struct config_member *m, uint8_t ret[CALL_BYTES])
{
    char text[sizeof "empty" + sizeof c->cluster_name + sizeof m->address];
    int len = snprintf(text, sizeof text, "empty %s %s", c->cluster_name, m->address);
    struct bytes token = secret_trim(bytes_of_text(c->join_token));
    return HMAC(EVP_sha256(), token.base, (int)token.len, (uint8_t *)text, (size_t)len, ret, NULL) != NULL;
}

static bool bind_own(struct roll_call *r, char why[256])
{
    char host[256], port[16];
    union endpoint own;
    if (!config_split_address(r->config->peer_listen, host, sizeof host, port, sizeof port) ||
        resolver_find_local(host, port, &own) != 0)
        return false;
    r->family = own.any.sa_family;
    r->fd = socket(r->family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (r->fd < 0 || bind(r->fd, &own.any, endpoint_len(&own)) != 0) {
        snprintf(why, 256, "cannot listen for UDP on %.100s: %s", r->config->peer_listen, strerror(errno));
        roll_call_close(r);
    }
    return r->fd >= 0;
}

static void call(const struct roll_call *r, const struct config_member *to)
{
    uint8_t own[CALL_BYTES];
    char host[256], port[16];
    struct endpoints found;
    if (!call_of(r->config, r->self, own) || !config_split_address(to->address, host, sizeof host, port, sizeof port) ||
        resolver_find(host, port, LOOKUP_WAIT_MS, &found) != 0)
        return;
    for (unsigned i = 0; i < found.n; i++)
        if (found.all[i].any.sa_family == r->family)
            sendto(r->fd, own, sizeof own, 0, &found.all[i].any, endpoint_len(&found.all[i]));
}

static void hear(struct roll_call *r)
{
    const struct config *c = r->config;
    uint8_t heard[CALL_BYTES + 1], its[CALL_BYTES];
    ssize_t len;
    for (size_t n = 0; n < CALLS_PER_ROUND_MAX && (len = recv(r->fd, heard, sizeof heard, 0)) >= 0; n++)
        for (size_t i = 0; len == CALL_BYTES && i < c->n_members; i++)
            r->is_empty[i] |= call_of(c, &c->members[i], its) && CRYPTO_memcmp(heard, its, CALL_BYTES) == 0;
}

bool roll_call_all_empty(struct roll_call *r, char why[256])
{
    const struct config *c = r->config;
    char last[256];
    if (r->self == NULL || (r->fd < 0 && !bind_own(r, why)))
        return false;
    for (size_t i = 0; i < c->n_members; i++)
        if (&c->members[i] != r->self)
            call(r, &c->members[i]);
    hear(r);
    for (size_t i = 0; i < c->n_members; i++)
        if (!r->is_empty[i]) {
            strcpy(last, why);
            snprintf(why, 256, "%.120s, and %.60s has not confirmed over UDP that its data directory is empty too",
                     last, c->members[i].address);
            return false;
        }
    return true;
}
