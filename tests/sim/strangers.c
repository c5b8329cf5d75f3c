/* strangers.c - see strangers.h. Each says what fits the node that it speaks to, or it would not be listened to anyway:
 * that it leads in that leader's own term; that it does not have what it has acknowledged; or that it leads, and has an
 * entry which nobody else knows. */
#include "tests/sim/strangers.h"
#include "tests/sim/nodes.h"
#include "tests/sim/peek.h"
#include "tests/sim/twins.h"
#include "tests/sim/world.h"
#include "raft/link/frames.h"
#include <string.h>

#define STRANGERS_US 200000 /* Longest pause between two. */
#define STRANGER_ID 1000

static void append(int to, uint64_t from, uint64_t term, unsigned n)
{
    static uint8_t bytes[FRAME_HEAD_MAX + 8];
    struct replica *r = nodes[to].cluster->replica;
    uint64_t last = log_last(peek_log(r));
    struct raft_append_entries m = {.term = term,
                                    .prev_log_index = last,
                                    .prev_log_term = log_term_at(peek_log(r), last),
                                    .leader_commit = last + n,
                                    .n_entries = n};
    struct frame_entry barrier = {.term = term, .type = LOG_BARRIER, .len = 8};
    size_t len = frame_append_encode(&m, 0, &barrier, bytes);
    memset(bytes + len, 0xff, 8);
    replica_receive(r, from, FRAME_APPEND, bytes, len + 8 * n);
}

static uint64_t n_guarded(const struct replica *r)
{
    struct replica_status status;
    replica_status(r, &status);
    return status.guarded;
}

/* The core ignores most of these rejections, so only the report shows that guard G5 has noticed one. */
static void reject(int to, uint64_t from, uint64_t index)
{
    uint8_t kind, bytes[FRAME_SMALL_BYTES_MAX];
    struct replica *r = nodes[to].cluster->replica;
    struct raft_message m = {.type = RAFT_APPEND_ENTRIES_RESULT};
    m.append_entries_result.term = peek_term(r);
    m.append_entries_result.rejected = index;
    size_t len = frame_small_encode(&m, 0, &kind, bytes);
    uint64_t guarded = n_guarded(r);
    bool is_ready = replica_ready(r);
    replica_receive(r, from, kind, bytes, len);
    if (is_ready && n_guarded(r) == guarded)
        fail("n%d does not report that n%llu lacks entries that it had acknowledged", to + 1, (unsigned long long)from);
}

static void speak(struct event *e)
{
    struct replica *r = nodes[e->node].cluster->replica;
    struct peek_list now, before;
    peek_lists(r, &now, &before);
    if (now.n == 0)
        return; /* It has yet to learn who leads. */
    uint64_t member = now.members[e->b % now.n].id, match = replica_match(r, member);
    if (e->a == 0)
        append(e->node, STRANGER_ID, peek_term(r) + 1, 1);
    else if (peek_leads(r) && member != (uint64_t)e->node + 1 && e->a == 1)
        append(e->node, member, peek_term(r), 0);
    else if (peek_leads(r) && member != (uint64_t)e->node + 1 && match > 0)
        reject(e->node, member, match);
    node_wants_turn(e->node);
}

static void come(struct event *e)
{
    (void)e;
    int node = (int)below(CHANCE_STRANGERS, (uint64_t)n_nodes);
    struct event *words = world_in(0, node, speak);
    words->a = below(CHANCE_STRANGERS, 3);
    words->b = chance(CHANCE_STRANGERS);
    world_in(below(CHANCE_STRANGERS, STRANGERS_US), -1, come);
}

void strangers_begin(void)
{
    world_in(STRANGERS_US, -1, come);
    twins_begin();
}
