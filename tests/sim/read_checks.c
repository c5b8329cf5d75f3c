/* read_checks.c - see read_checks.h. The linker routes the daemon's calls through the wrappers here. */
#include "tests/sim/read_checks.h"
#include "node/server/requests/requests_internal.h"
#include "tests/sim/checks.h"
#include "tests/sim/nodes.h"
#include "tests/sim/peek.h"
#include "tests/sim/profile.h"
#include "tests/sim/os/wrap.h"
#include <string.h>

#define REQUESTS_KEPT 64 /* For each node. Older requests go unchecked. */

/* A ticket for a round, or the id of a request for a read index, and what any node had applied when it was made. */
struct read_request {
    uint64_t id, applied;
};

static struct read_request rounds[NODES_MAX][REQUESTS_KEPT], indexes[NODES_MAX][REQUESTS_KEPT];

void (*read_checks_on_ready)(int node, uint64_t ticket, bool ok);

WRAPPED(replica_read);
WRAPPED(requests_read_ready);
WRAPPED(replica_send);

void read_checks_begin(void)
{
    memset(rounds, 0, sizeof rounds);
    memset(indexes, 0, sizeof indexes);
}

/* -1: the replica belongs to no node of the simulated cluster. */
static int node_of(const struct replica *r)
{
    for (int i = 0; i < n_nodes; i++)
        if (node_counts(&nodes[i]) && nodes[i].cluster->replica == r)
            return i;
    return -1;
}

static void note(struct read_request kept[REQUESTS_KEPT], uint64_t id)
{
    uint64_t applied = 0;
    for (int i = 0; i < n_nodes; i++)
        if (node_counts(&nodes[i]) && peek_applied(nodes[i].cluster->replica) > applied)
            applied = peek_applied(nodes[i].cluster->replica);
    /* A new leader commits its no-op while the old leader's lease may still hold. That entry changes no data. */
    if (profile.lease_ms > 0 && applied > checks_last_batch())
        applied = checks_last_batch();
    kept[id % REQUESTS_KEPT] = (struct read_request){id, applied};
}

static void check(const struct read_request kept[REQUESTS_KEPT], uint64_t id, int leader, uint64_t index)
{
    const struct read_request *request = &kept[id % REQUESTS_KEPT];
    if (request->id == id && index < request->applied)
        fail("n%d confirms reads at index %llu, but entry %llu was applied before they began", leader + 1,
             (unsigned long long)index, (unsigned long long)request->applied);
}

int __wrap_replica_read(struct replica *r, uint64_t *ret_ticket)
{
    int rc = __real_replica_read(r, ret_ticket), i = node_of(r);
    if (rc == 0 && i >= 0)
        note(rounds[i], *ret_ticket);
    return rc;
}

void __wrap_requests_read_ready(struct requests *q, uint64_t ticket, bool ok)
{
    int i = node_of(q->replica);
    if (ok && i >= 0)
        check(rounds[i], ticket, i, peek_applied(q->replica));
    if (i >= 0 && read_checks_on_ready != NULL)
        read_checks_on_ready(i, ticket, ok);
    __real_requests_read_ready(q, ticket, ok);
}

void __wrap_replica_send(struct replica *r, uint64_t peer, uint8_t kind, const void *head, size_t head_len,
                         const struct io_slice *slices, size_t n)
{
    int i = kind == PEER_INDEX_WANTED || kind == PEER_INDEX ? node_of(r) : -1;
    if (i >= 0 && kind == PEER_INDEX_WANTED)
        note(indexes[i], little_u64(head));
    else if (i >= 0 && peer <= NODES_MAX && little_u64((const uint8_t *)head + 8) != 0)
        check(indexes[peer - 1], little_u64(head), i, little_u64((const uint8_t *)head + 8));
    __real_replica_send(r, peer, kind, head, head_len, slices, n);
}
