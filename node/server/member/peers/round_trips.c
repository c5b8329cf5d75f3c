/* round_trips.c - the frame carries the asker's start and clock and comes back as it is, so nothing is kept of what is
 * under way. A node without its state is as good as down, and neither asks nor answers. */
#include "node/server/member/node_state.h"
#include "node/server/member/peers/peers.h"
#include "store/base/little.h"

#define ROUND_TRIPS_EVERY_MS 1000
#define ROUND_TRIPS_KEPT_MS 10000
#define ROUND_TRIPS_UNANSWERED_MAX 3
#define PADDING_EVERY_ROUNDS 10
#define PADDING_BYTES 10000 /* More than a jumbo frame. Every version discards an echo request of this size. */
#define ECHO_BYTES 16

static uint64_t now_us(void)
{
    return uv_hrtime() / 1000;
}

bool round_trips_reach(const struct node *n, uint64_t peer)
{
    return links_linked(n->links, peer) && !replica_awaits_state(n->cluster.replica);
}

/* The peer's own, or else the one that was unused for longest. */
static size_t place_of(const struct round_trips *r, uint64_t peer)
{
    size_t oldest = 0;
    for (size_t i = 0; i < NODE_MEMBERS_MAX; i++) {
        if (r->last[i].peer == peer)
            return i;
        if (r->last[i].at_ms < r->last[oldest].at_ms)
            oldest = i;
    }
    return oldest;
}

void round_trips_pad(struct node *n, uint64_t peer)
{
    static const uint8_t zeros[PADDING_BYTES];
    replica_send(n->cluster.replica, peer, PEER_ECHO, zeros, sizeof zeros, NULL, 0);
}

static void ask(struct node *n, uint64_t peer)
{
    struct round_trip *t = &n->peers->round_trips.last[place_of(&n->peers->round_trips, peer)];
    uint8_t frame[ECHO_BYTES];
    if (t->peer != peer)
        *t = (struct round_trip){.peer = peer, .at_ms = uv_now(n->loop)};
    t->unanswered++;
    little_put_u64(frame, n->cluster.start);
    little_put_u64(frame + 8, now_us());
    replica_send(n->cluster.replica, peer, PEER_ECHO, frame, sizeof frame, NULL, 0);
    if (n->peers->round_trips.rounds % PADDING_EVERY_ROUNDS == 0)
        round_trips_pad(n, peer);
}

void round_trips_ask(struct node *n)
{
    struct replica_status s;
    if (uv_now(n->loop) - n->peers->round_trips.asked_ms < ROUND_TRIPS_EVERY_MS)
        return;
    n->peers->round_trips.asked_ms = uv_now(n->loop);
    replica_status(n->cluster.replica, &s);
    n->peers->round_trips.rounds++;
    for (size_t i = 0; i < s.n_members; i++) {
        uint64_t id = s.members[i].member.id;
        if (id != s.id && round_trips_reach(n, id))
            ask(n, id);
    }
}

void round_trips_hear(struct node *n, uint64_t peer, uint8_t kind, const uint8_t *payload, size_t len)
{
    struct round_trips *r = &n->peers->round_trips;
    if (len != ECHO_BYTES || replica_awaits_state(n->cluster.replica))
        return;
    uint64_t sent_us = little_u64(payload + 8), back_us = now_us();
    if (kind == PEER_ECHO)
        replica_send(n->cluster.replica, peer, PEER_ECHOED, payload, len, NULL, 0);
    else if (little_u64(payload) == n->cluster.start && sent_us < back_us)
        r->last[place_of(r, peer)] = (struct round_trip){peer, back_us - sent_us, uv_now(n->loop)};
}

uint64_t round_trips_us(const struct node *n, uint64_t peer)
{
    const struct round_trip *t = &n->peers->round_trips.last[place_of(&n->peers->round_trips, peer)];
    return t->peer == peer && uv_now(n->loop) - t->at_ms < ROUND_TRIPS_KEPT_MS ? t->us : 0;
}

bool round_trips_stalled(const struct node *n, uint64_t peer)
{
    const struct round_trip *t = &n->peers->round_trips.last[place_of(&n->peers->round_trips, peer)];
    return round_trips_reach(n, peer) && t->peer == peer && t->unanswered > ROUND_TRIPS_UNANSWERED_MAX;
}
