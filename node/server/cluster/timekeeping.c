/* timekeeping.c - connects the replicated clock (clock.h) to the log and the peers. A leader stamps entries with the
 * clock and sends its value to the followers. */
#include "node/server/cluster/cluster_internal.h"
#include "store/base/little.h"
#include <assert.h>

#define CLUSTER_CLOCK_MS 1000 /* The others are told so often what the leader's clock shows. */

/* Not the loop's time: that is when its turn began, and a turn may last. A stamp that is taken in at its end is
 * younger, and the time between would count twice. */
uint64_t timekeeping_now_ms(const struct cluster *c)
{
    return c->io->ops->now_ms(c->io);
}

uint64_t cluster_clock_ms(const struct cluster *c)
{
    return c->manual.is_on ? manual_clock_now_ms(c) : clock_now(&c->clock, timekeeping_now_ms(c));
}

/* Count on from the stamp that the state stands at. */
void timekeeping_follow_state(struct cluster *c)
{
    clock_stamped(&c->clock, store_clock_ms(c->store), store_applied_term(c->store), timekeeping_now_ms(c));
}

void timekeeping_send(struct cluster *c, uint64_t peer)
{
    uint8_t head[16];
    little_put_u64(head, replica_term(c->replica));
    little_put_u64(head + 8, cluster_clock_ms(c));
    replica_send(c->replica, peer, PEER_CLOCK, head, sizeof head, NULL, 0);
}

void timekeeping_tick(struct cluster *c)
{
    struct replica_status s;
    if (!replica_ready(c->replica) || timekeeping_now_ms(c) < c->clock_told_ms + CLUSTER_CLOCK_MS)
        return;
    c->clock_told_ms = timekeeping_now_ms(c);
    replica_status(c->replica, &s);
    for (size_t i = 0; i < s.n_members; i++)
        if (s.members[i].member.id != c->id && s.members[i].link_up)
            timekeeping_send(c, s.members[i].member.id);
}

/* Only who leads in a term says this of it; a node that was just started may not know yet that it does. */
void timekeeping_receive(struct cluster *c, const uint8_t *payload, size_t len)
{
    if (len == 16 && little_u64(payload) >= replica_term(c->replica))
        clock_told(&c->clock, little_u64(payload + 8), little_u64(payload), timekeeping_now_ms(c));
}

void timekeeping_stamp(void *ctx, uint8_t *payload, size_t len)
{
    struct cluster *c = ctx;
    assert(len >= BATCH_HEADER_BYTES);
    batch_stamp(payload, cluster_clock_ms(c));
}
