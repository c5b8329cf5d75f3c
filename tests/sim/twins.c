/* twins.c - see twins.h. A node that exits because of these handshakes fails the run in nodes.c, as it has neither been
 * removed nor lost its disk. */
#include "tests/sim/twins.h"
#include "tests/sim/checks.h"
#include "tests/sim/nodes.h"
#include "tests/sim/peek.h"
#include "tests/sim/world.h"
#include "raft/link/frames.h"
#include "store/base/generation.h"

#define TWINS_US 100000 /* Longest pause between two handshakes. */
#define TWIN_IDENTITY 2 /* Real identities and incarnations are odd. */
#define TWIN_INCARNATION 2
#define TWIN_NEWCOMER_ID 1001
#define FAR_AHEAD 1000000 /* A log index that no run reaches. */

static uint64_t identity; /* The first one that any node had. */

static void check_identity(int i)
{
    const struct cluster *c = nodes[i].cluster;
    uint64_t in_state = store_identity(c->store), known = replica_identity(c->replica);
    if (c->damaged)
        return;
    if ((store_level(c->store) >= LEVEL_SERVED) != (in_state != 0))
        fail("n%d has the identity %llx at feature level %u", i + 1, (unsigned long long)in_state,
             store_level(c->store));
    identity = identity != 0 ? identity : known;
    if ((known != 0 && known != identity) || (in_state != 0 && in_state != known))
        fail("n%d has another cluster identity than %llx", i + 1, (unsigned long long)identity);
    if (replica_disputed_by(c->replica) != 0 && !nodes[i].disk_lost)
        fail("n%d does not vote, though its disk is intact", i + 1);
}

static unsigned any_rejection(uint64_t random)
{
    static const unsigned codes[] = {FRAME_REFUSED_MEMBER, FRAME_REFUSED_LOST, FRAME_REFUSED_DIRECTORY};
    return codes[random % 3];
}

/* The twin answers at a member's address, and dials with that member's id or with an id that only the twin has. */
static void meet_twin(int i, uint64_t member, uint64_t random)
{
    struct replica *r = nodes[i].cluster->replica;
    char why[FRAME_GREETING_TEXT_MAX + 1];
    struct frame_greeting g = {.kind = FRAME_REFUSED,
                               .version_max = FRAME_VERSION_MAX,
                               .code = (uint16_t)any_rejection(random),
                               .from = member,
                               .identity = random % 4 == 0 ? 0 : TWIN_IDENTITY, /* 0: it has not had a leader yet. */
                               .incarnation = TWIN_INCARNATION,
                               .start = 1,
                               .last = FAR_AHEAD,
                               .configuration = FAR_AHEAD};
    if (replica_identity(r) == 0)
        return;
    replica_refused(r, member, &g);
    g.kind = FRAME_HELLO;
    g.from = random % 5 == 0 ? TWIN_NEWCOMER_ID : member;
    if (g.identity != 0 && replica_judge(r, &g, why) == 0)
        fail("n%d accepts n%llu of a twin cluster", i + 1, (unsigned long long)g.from);
}

/* The other cluster was recovered from this one or from its twin. It dials this node, or answers at a member's address. */
static void meet_recovered(int i, uint64_t random)
{
    static const uint8_t own_id[GENERATION_ID_BYTES] = "sim";
    const struct replica *r = nodes[i].cluster->replica;
    bool is_of_twin = random & 1, is_confirmed = random & 2, holds_address = random & 4;
    uint8_t id[GENERATION_ID_BYTES];
    if (replica_identity(r) == 0)
        return;
    generation_next_id(generation_of(own_id, is_of_twin ? TWIN_IDENTITY : identity), 0, 0, is_confirmed, id);
    bool must_stop = !is_of_twin && (is_confirmed || holds_address);
    if (generation_must_stop(generation_of(own_id, replica_identity(r)), generation_of(id, 0), holds_address) !=
        must_stop)
        fail("n%d %s", i + 1, must_stop ? "ignores its successor" : "stops for a cluster that is not its successor");
}

static bool is_connected_to_majority(int i, const struct peek_list *list)
{
    size_t voters = 0, linked = 0;
    for (const struct peek_member *m = list->members; m < list->members + list->n; m++) {
        voters += m->voter;
        linked += m->voter && (m->id == (uint64_t)i + 1 || replica_link_up(nodes[i].cluster->replica, m->id));
    }
    return linked > voters / 2;
}

static void meet_mistaken_member(int i, uint64_t member, const struct peek_list *list, uint64_t random)
{
    struct replica *r = nodes[i].cluster->replica;
    struct frame_greeting g = {.kind = FRAME_REFUSED, .code = (uint16_t)any_rejection(random), .from = member};
    if (member > (uint64_t)n_nodes || !nodes[member - 1].up || !replica_link_up(r, member) ||
        !is_connected_to_majority(i, list))
        return;
    replica_introduce(nodes[member - 1].cluster->replica, &g);
    g.configuration = FAR_AHEAD;
    replica_refused(r, member, &g);
}

static void meet(struct event *e)
{
    struct peek_list now, before;
    if (checks_are_suspended()) /* A majority that was rolled back to before the identity chooses a new one. */
        return;
    check_identity(e->node);
    meet_recovered(e->node, e->b);
    peek_lists(nodes[e->node].cluster->replica, &now, &before);
    uint64_t member = now.n > 0 ? now.members[e->a % now.n].id : 0;
    if (member == 0 || member == (uint64_t)e->node + 1)
        return;
    if (e->b % 2 == 0)
        meet_twin(e->node, member, e->b / 2);
    else
        meet_mistaken_member(e->node, member, &now, e->b / 2);
    node_wants_turn(e->node);
}

static void schedule(struct event *e)
{
    (void)e;
    struct event *handshake = world_in(0, (int)below(CHANCE_STRANGERS, (uint64_t)n_nodes), meet);
    handshake->a = chance(CHANCE_STRANGERS);
    handshake->b = chance(CHANCE_STRANGERS);
    world_in(below(CHANCE_STRANGERS, TWINS_US), -1, schedule);
}

void twins_begin(void)
{
    identity = 0;
    world_in(TWINS_US, -1, schedule);
}
