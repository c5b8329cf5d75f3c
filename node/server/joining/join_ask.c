/* join_ask.c - a few blocking requests, before the node's own life begins. Every address of the list is tried in turn
 * until one takes us in. A node that refuses may not be the last word (it may have heard of a token too late), but when
 * all that answered have refused, it is. A signal ends the process meanwhile: there is nothing yet to be finished. */
#include "node/client/channel.h"
#include "node/server/logging/log.h"
#include "node/server/joining/bootstrap.h"
#include "node/server/joining/join.h"
#include "node/server/joining/roll_call.h"
#include "node/resp/resp.h"
#include "node/resp/value.h"
#include "node/server/tls/trust.h"
#include "raft/net/resolver.h"
#include <errno.h>
#include <poll.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define JOIN_REPLY_MS 6000 /* More than MEMBER's own deadline. */
#define JOIN_PAUSE_MS 500
#define JOIN_SAY_MS 30000 /* The same is not logged more often. */

enum asking { ASK_TAKEN, ASK_REFUSED, ASK_NOBODY, ASK_LATER, ASK_FOUNDS };

/* ---- Before anybody is asked ---- */

int join_try_listening(const struct config *config, char error[256])
{
    const char *const addresses[] = {config->listen, config->peer_listen, config->tls_listen,
                                     config->metrics_listens ? "" : config->metrics_listen};
    char host[256], port[16];
    for (size_t i = 0; i < countof(addresses); i++) {
        union endpoint found;
        if (addresses[i][0] == '\0' || !config_split_address(addresses[i], host, sizeof host, port, sizeof port))
            continue;
        int rc = resolver_find_local(host, port, &found), cause = rc == 0 ? endpoint_try_bind(&found) : 0;
        if (rc == 0 && (cause == 0 || cause == EAFNOSUPPORT)) /* The listener handles a host without IPv6. */
            continue;
        snprintf(error, 256, "cannot listen on %.100s: %s", addresses[i],
                 rc != 0 ? resolver_strerror(rc) : strerror(cause));
        return -1;
    }
    return 0;
}

/* ---- Asking ---- */

static void put_request(struct buf *out, const struct config *c)
{
    char id[24], other[24];
    size_t n = 4 + (c->node_id != 0 ? 2u : 0u) + (c->replace != 0 ? 2u : 0u);
    snprintf(id, sizeof id, "%llu", (unsigned long long)c->node_id);
    snprintf(other, sizeof other, "%llu", (unsigned long long)c->replace);
    resp_array(out, c->auto_join ? 5 : n);
    resp_text(out, "MEMBER");
    resp_text(out, "JOIN");
    resp_text(out, c->join_token);
    resp_text(out, c->peer_listen);
    if (c->auto_join) {
        resp_text(out, "AUTO");
    } else if (c->node_id != 0) {
        resp_text(out, "ID");
        resp_text(out, id);
    }
    if (c->replace != 0) {
        resp_text(out, "REPLACES");
        resp_text(out, other);
    }
}

static bool dial(struct channel *ch, const char *address, char why[256])
{
    struct address to;
    struct tls_files files = trust_as_client();
    channel_init(ch);
    bool is_address = address_parse(address, strlen(address), &to);
    while (is_address && channel_awaits_lookup(&to, INT64_MAX))
        ;
    int64_t deadline_ms = channel_now_ms() + JOIN_REPLY_MS;
    to.first_endpoint = (unsigned)deadline_ms; /* A name may stand for several members, so retries start anywhere. */
    if (is_address && channel_connect(ch, &to, deadline_ms) == 0 &&
        (files.ca == NULL || channel_secure(ch, &files, to.host, deadline_ms) == 0))
        return true;
    snprintf(why, 256, "%.80s: %.170s", address, is_address ? ch->why : "invalid address, expected HOST:PORT");
    return false;
}

static enum asking judge(const struct resp_value *v, const char *address, struct join *ret, char why[256])
{
    if (v == NULL) {
        snprintf(why, 256,
                 "%.100s did not reply; join must list the client addresses of members, not their peer addresses",
                 address);
        return ASK_NOBODY;
    }
    if (v->type == RESP_ERROR) {
        snprintf(why, 256, "%.60s: %.180s", address, v->bytes);
        bool later = strncmp(v->bytes, "CLUSTERDOWN", 11) == 0 || strncmp(v->bytes, "INPROGRESS", 10) == 0 ||
                     strncmp(v->bytes, "UNKNOWN", 7) == 0 || strncmp(v->bytes, "LOADING", 7) == 0;
        return later ? ASK_LATER : ASK_REFUSED;
    }
    bool is_text = v->type == RESP_BULK || v->type == RESP_VERBATIM;
    if (is_text && join_parse(v->bytes, v->len, ret))
        return ASK_TAKEN;
    snprintf(why, 256, "%.100s sent an unexpected reply; join must list the client addresses of Holdfast members",
             address);
    return ASK_REFUSED;
}

/* The cluster has yet to meet the voter `id` at this node's address. */
static enum asking judge_awaited(const struct config *c, int64_t id, const char *address, char why[256])
{
    if (id > 0 && (uint64_t)id == c->node_id)
        return ASK_FOUNDS;
    snprintf(why, 256,
             "%.100s expects node %lld at this peer address, but the members setting gives this node a different ID",
             address, (long long)id);
    return ASK_LATER;
}

static enum asking ask_one(const struct config *c, const char *address, struct join *ret, char why[256])
{
    struct buf out = {0};
    struct resp_value *v = NULL;
    struct channel ch;
    if (!dial(&ch, address, why))
        return ASK_NOBODY;
    put_request(&out, c);
    int64_t deadline_ms = channel_now_ms() + JOIN_REPLY_MS;
    if (!out.failed && channel_send(&ch, out.text, out.len, deadline_ms) == 0)
        channel_receive(&ch, deadline_ms, &v);
    bool is_awaited = c->auto_join && v != NULL && v->type == RESP_INT;
    enum asking asking = is_awaited ? judge_awaited(c, v->n, address, why) : judge(v, address, ret, why);
    if (v == NULL && ch.tls != NULL) /* That our certificate is refused comes in place of the answer. */
        snprintf(why, 256, "%.80s: %.170s", address, ch.why);
    resp_value_free(v);
    buf_release(&out);
    channel_close(&ch);
    return asking;
}

/* Each of the list once. */
static enum asking ask_all(const struct config *c, struct join *ret, char why[256])
{
    char list[sizeof c->join], *rest = list;
    enum asking worst = ASK_NOBODY;
    char refusal[256];
    snprintf(list, sizeof list, "%s", c->join);
    for (char *address; (address = strsep(&rest, ",")) != NULL;) {
        enum asking asking = ask_one(c, address, ret, why);
        if (asking == ASK_TAKEN || asking == ASK_FOUNDS)
            return asking;
        if (asking == ASK_REFUSED || (asking == ASK_LATER && worst == ASK_NOBODY)) {
            worst = asking;
            snprintf(refusal, sizeof refusal, "%s", why);
        }
    }
    if (worst != ASK_NOBODY)
        memcpy(why, refusal, sizeof refusal);
    return worst;
}

/* What it waits for, when that is new, and now and then. */
static void say_waiting(bool are_all_empty, const char *why, char said[CONFIG_ERROR_MAX], int64_t *said_ms)
{
    int64_t now_ms = channel_now_ms();
    if (strcmp(why, said) == 0 && now_ms < *said_ms + JOIN_SAY_MS)
        return;
    if (are_all_empty)
        log_warning("waiting, because no initial member has data: %s", why);
    else
        log_warning("cannot join yet: %s; retrying until a member accepts or rejects this node", why);
    snprintf(said, CONFIG_ERROR_MAX, "%s", why);
    *said_ms = now_ms;
}

/* Without a permit, the node waits instead of exiting: a member with data may return, and an operator needs a running
 * container to create the permit in. */
int join_ask(const struct config *config, struct join *ret, char error[256])
{
    char why[CONFIG_ERROR_MAX] = "no address", said[CONFIG_ERROR_MAX] = "";
    int64_t said_ms = 0;
    enum asking asking;
    struct roll_call roll;
    roll_call_open(&roll, config);
    while ((asking = ask_all(config, ret, why)) == ASK_NOBODY || asking == ASK_LATER) {
        bool are_all_empty = asking == ASK_NOBODY && roll_call_all_empty(&roll, why);
        if (are_all_empty && bootstrap_is_allowed(config, why)) {
            asking = ASK_FOUNDS;
            break;
        }
        say_waiting(are_all_empty, why, said, &said_ms);
        poll(NULL, 0, JOIN_PAUSE_MS);
    }
    roll_call_close(&roll);
    if (asking == ASK_FOUNDS)
        return JOIN_FOUNDS;
    if (asking == ASK_TAKEN) {
        ret->wants_vote = !config->learner;
        ret->replaces = config->replace;
        return 0;
    }
    snprintf(error, 256, "cannot join: %.230s", why);
    return -1;
}
