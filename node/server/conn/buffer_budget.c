/* buffer_budget.c - only growth is tracked. The buffers are counted again when the sum reaches the limit. */
#include "node/server/conn/buffer_budget.h"
#include "node/server/conn/conn_internal.h"
#include "node/server/conn/server.h"
#include <stdio.h>

#define STEP_BYTES (256u << 10)

static size_t whole_steps(size_t bytes)
{
    return bytes - bytes % STEP_BYTES;
}

static size_t used_by(const struct conn *c)
{
    return whole_steps(c->input.bytes.cap) + whole_steps(conn_output_bytes(c)) + whole_steps(c->tx.bytes);
}

static size_t used_by_all(const struct server *s)
{
    size_t bytes = 0;
    for (const struct conn *c = server_first_conn(s); c != NULL; c = server_next_conn(c))
        bytes += used_by(c);
    return bytes;
}

bool buffer_budget_admit(struct conn *c, size_t len, size_t more)
{
    size_t growth = whole_steps(len + more) - whole_steps(len);
    if (growth == 0)
        return true;
    struct buffer_budget *b = &c->server->buffer_budget;
    if (b->used_bytes + growth > b->limit_bytes)
        b->used_bytes = used_by_all(c->server);
    if (b->used_bytes + growth > b->limit_bytes && b->used_bytes > used_by(c))
        return false;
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
