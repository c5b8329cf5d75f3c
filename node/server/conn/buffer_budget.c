/* buffer_budget.c - only growth is tracked. The buffers are counted again when the sum nears the limit. */
#include "node/server/conn/buffer_budget.h"
#include "node/server/conn/conn_internal.h"
#include "node/server/conn/server.h"
#include "node/server/events/listeners.h"
#include "node/server/member/node.h"
#include "store/base/share.h"
#include <stdio.h>

#define STEP_BYTES (256u << 10)

static size_t whole_steps(size_t bytes)
{
    return bytes - bytes % STEP_BYTES;
}

/* Up to this much, share_allows() rejects nobody. */
static size_t unreserved_bytes(const struct buffer_budget *b)
{
    return b->limit_bytes / 10 * 9;
}

/* A single client may exceed the limit. It then must not use up the part that is kept for other users. */
static size_t used_by(const struct conn *c)
{
    size_t bytes = whole_steps(c->input.bytes.cap) + whole_steps(conn_output_bytes(c)) + whole_steps(c->tx.bytes);
    size_t most = unreserved_bytes(&c->server->buffer_budget);
    return bytes > most && node_has_several_users(c->node) ? most : bytes;
}

bool buffer_budget_admit(struct conn *c, size_t len, size_t more)
{
    size_t growth = whole_steps(len + more) - whole_steps(len);
    if (growth == 0)
        return true;
    struct buffer_budget *b = &c->server->buffer_budget;
    if (b->used_bytes + growth > unreserved_bytes(b)) {
        struct share_count count = shares_count(c, used_by);
        b->used_bytes = count.used;
        if (count.used > used_by(c) && !share_allows(count.held, count.used + growth - 1, b->limit_bytes))
            return false;
    }
    b->used_bytes += growth;
    return true;
}

bool buffer_budget_require(struct conn *c, size_t len, size_t more)
{
    char why[128];
    if (buffer_budget_admit(c, len, more))
        return true;
    snprintf(why, sizeof why, "the buffers of all clients are full (limit: %zu bytes); give this node more memory",
             c->server->buffer_budget.limit_bytes);
    conn_cut_off(c, why);
    return false;
}

static size_t subscribed_by(const struct conn *c)
{
    return c->subscriptions.bytes;
}

bool buffer_budget_admit_subscriptions(struct conn *c, size_t more)
{
    size_t used = node_listeners(c->node)->pubsub.bytes + more;
    return !node_has_several_users(c->node) ||
           shares_allow(c, subscribed_by, used, c->server->buffer_budget.limit_bytes);
}
