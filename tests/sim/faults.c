/* faults.c - a run draws from some of the kinds only, at a rate of its own: a cluster that is killed twice a second and
 * nothing else shows other things than one that meets everything now and then. */
#include "tests/sim/faults.h"
#include "tests/sim/clients.h"
#include "tests/sim/daemons.h"
#include "tests/sim/damaged_logs.h"
#include "tests/sim/damaged_states.h"
#include "tests/sim/recoveries.h"
#include "tests/sim/deleted_files.h"
#include "tests/sim/lost_logs.h"
#include "tests/sim/members.h"
#include "tests/sim/net.h"
#include "tests/sim/nodes.h"
#include "tests/sim/peek.h"
#include "tests/sim/operators.h"
#include "tests/sim/profile.h"
#include "tests/sim/transfers.h"
#include "tests/sim/world.h"
#include <stdio.h>
#include <string.h>

#define OLD_NEWS_US 400000  /* Or twice, or three times so much later. */
#define VOTE_LATE_US 100000 /* Or up to three times so much. */
#define LATE_VOTES_US 2500000
#define LATE_VOTES_QUIET_US 200000
#define LATE_LEADER_US 600000 /* The others elect another before it is heard again. */
#define LATE_VOTER_US 400000
#define REIGN_LOOK_US 3000
#define DUE_WAIT_US 1500000  /* For something to be due. */
#define REBORN_GAP_US 800000 /* It takes no longer, and succeeds seldom. */
#define BLOCKED_LOG_EVERY_FAULTS 4
#define QUOTA_EVERY_SEEDS 5
#define FULL_ROOM_BYTES 3000 /* What a full disk still has. */

enum fault_kind {
    FAULT_KILL,
    FAULT_POWER,
    FAULT_POWER_SOON, /* In the middle of one of the next calls to the disk. */
    FAULT_POWER_ALL,
    FAULT_POWER_AT_VOTES,
    FAULT_SPLIT,
    FAULT_SPLIT_ONE_WAY,
    FAULT_ISOLATE,
    FAULT_STALE_LEADER, /* Cut off, and so slow that it goes on believing in itself. */
    FAULT_OLD_NEWS,     /* Likewise slow, while what it hears and says is late, or nothing. */
    FAULT_COMPANION,    /* Likewise, but cut off together with one other. */
    FAULT_REBORN,       /* Cut off but for one other, which starts again and again, until just before it gives up. */
    FAULT_LATE_VOTES, /* Heard so late that others elect another, who asks it for its vote when it knows of the term. */
    FAULT_REGENT,     /* Cut off when it has named what is due, until another leads, who hands over to it, or falls. */
    FAULT_BRIDGE,     /* Two halves that only one node connects. */
    FAULT_RESET,
    FAULT_FLAP,
    FAULT_PAUSE,
    FAULT_TRANSFER,
    FAULT_SLOW_DISK,
    FAULT_FULL_DISK,
    FAULT_DISK_ERROR,
    FAULT_OPERATOR, /* The first of those drawn up apart: only some runs have them. */
    FAULT_LOSE_DISK,
    FAULT_OLD_DISK,
    FAULT_LOSE_PAGE,
    FAULT_LOSE_LOG,
    FAULT_DAMAGE_ALL,
    FAULT_DELETE_FILES,
    FAULT_AT_CHANGES, /* Who changes the members loses power, or is cut off, in the middle of it. */
    FAULT_ABANDONED_TRANSFERS,
    FAULT_KINDS
};

/* Some runs have leaders that do not know that they are none any more, and nothing else. */
#define OUSTED_PERCENT 12
#define OUSTED_KINDS (1ull << FAULT_STALE_LEADER | 1ull << FAULT_OLD_NEWS | 1ull << FAULT_COMPANION)

/* Others of this run's kinds would spoil what these lead to. They take the nodes for those that the run began with. */
#define CONTRIVED_PERCENT 15
#define CONTRIVED_KINDS (1ull << FAULT_REBORN | 1ull << FAULT_LATE_VOTES | 1ull << FAULT_REGENT)
/* These reach into a node's replica from outside of its process. */
#define CORE_KINDS (CONTRIVED_KINDS | 1ull << FAULT_POWER_AT_VOTES)
#define TRANSFERS_PERCENT 20  /* The share of the other runs that also have abandoned transfers. */
#define LOG_DAMAGE_PERCENT 30 /* Likewise with damage on all disks. */
#define LONG_CUTS_PERCENT 25  /* Of the runs with whole nodes. */
#define DELETIONS_PERCENT 20  /* Likewise. */
#define STALLS_SHORTER 20     /* Than pauses: a turn of the loop that takes seconds is another fault. */

struct fault {
    uint64_t at_us, for_us;
    enum fault_kind kind;
    uint64_t whom; /* Resolved when it happens: often the leader. */
    uint64_t what;
};
static struct fault schedule[FAULTS_MAX];
static size_t n_faults;
static uint64_t began_us;
static bool ceased;
static uint64_t trouble_until_us; /* FAULT_AT_CHANGES */
static const struct fault *trouble;
static struct {
    int node;
    uint64_t term, until_us;   /* It led in that; 0: there is no such fault now. */
    bool by_force;             /* Whoever leads instead is killed, until it leads again. */
    const struct fault *waits; /* For the leader to name what is due. */
} regent;

static const struct {
    const char *words;
    unsigned weight;
    uint64_t for_ms; /* At most. */
} kinds[FAULT_KINDS] = {
    [FAULT_KILL] = {"kill", 15, 2000},
    [FAULT_POWER] = {"power failure", 12, 2000},
    [FAULT_POWER_SOON] = {"power failure in a write", 12, 2000},
    [FAULT_POWER_ALL] = {"power failure of all", 8, 1000},
    [FAULT_POWER_AT_VOTES] = {"power failures after votes", 6, 3000},
    [FAULT_SPLIT] = {"partition", 15, 3000},
    [FAULT_SPLIT_ONE_WAY] = {"one-way partition", 10, 3000},
    [FAULT_ISOLATE] = {"isolation", 12, 3000},
    [FAULT_STALE_LEADER] = {"isolation of a slowed leader", 8, 2500},
    [FAULT_OLD_NEWS] = {"old news for a slowed leader", 8, 2500},
    [FAULT_COMPANION] = {"isolation of a slowed leader and one other", 6, 2500},
    [FAULT_REBORN] = {"isolation of a leader and one that starts again", 6, 280},
    [FAULT_LATE_VOTES] = {"late votes", 4, 0},
    [FAULT_REGENT] = {"isolation of a leader that is called back", 6, 3000},
    [FAULT_BRIDGE] = {"partition but for a bridge", 6, 3000},
    [FAULT_RESET] = {"reset", 8, 0},
    [FAULT_FLAP] = {"flapping link", 5, 1500},
    [FAULT_PAUSE] = {"pause", 15, 2000},
    [FAULT_TRANSFER] = {"transfer of leadership", 8, 0},
    [FAULT_SLOW_DISK] = {"slow disk", 8, 2000},
    [FAULT_FULL_DISK] = {"full disk", 6, 2000},
    [FAULT_DISK_ERROR] = {"disk error", 8, 0},
    [FAULT_OPERATOR] = {"an operator", 0, 0},
    [FAULT_LOSE_DISK] = {"lost disk", 0, 4000},
    [FAULT_OLD_DISK] = {"disk as it was", 0, 2000},
    [FAULT_LOSE_PAGE] = {"lost page of the state", 0, 0},
    [FAULT_LOSE_LOG] = {"damaged log", 0, 500},
    [FAULT_DAMAGE_ALL] = {"damage on all disks", 0, 500},
    [FAULT_DELETE_FILES] = {"files deleted under running nodes", 0, 0},
    [FAULT_AT_CHANGES] = {"trouble at changes of members", 0, 3000},
    [FAULT_ABANDONED_TRANSFERS] = {"slow commits and abandoned transfers", 0, 3000},
};

/* ---- What each does ---- */

static int whom(const struct fault *f)
{
    int leader = nodes_leader();
    bool ousted = f->kind >= FAULT_STALE_LEADER && f->kind <= FAULT_REGENT;
    bool rather = f->whom % 100 < 45 || ousted || f->kind == FAULT_ABANDONED_TRANSFERS;
    int node = (int)(f->whom / 100 % (uint64_t)n_nodes);
    for (int k = 0; k < n_nodes && nodes[node].gone; k++)
        node = (node + 1) % n_nodes;
    return leader >= 0 && rather ? leader : node;
}

static void heal(struct event *e)
{
    (void)e;
    net_heal();
}

/* The bits of `what` give each node its side. `bridge` stays connected to both; -1: no node does. */
static void split(const struct fault *f, bool one_way, int bridge)
{
    uint64_t side = f->what;
    for (int i = 0; i < n_nodes; i++)
        for (int k = 0; k < n_nodes; k++)
            if (i != bridge && k != bridge && (side >> i & 1) != (side >> k & 1) && (!one_way || (side >> i & 1) != 0))
                net_cut(i, k);
    world_in(f->for_us, -1, heal);
}

static void isolate(const struct fault *f, int node)
{
    for (int k = 0; k < n_nodes; k++) {
        if (k == node)
            continue;
        if (f->what % 3 != 0)
            net_cut(node, k);
        if (f->what % 3 != 1)
            net_cut(k, node);
    }
    world_in(f->for_us, -1, heal);
}

/* Each link to and from it is cut or slow, as the bits of `what` have it. */
static void old_news(const struct fault *f, int node)
{
    uint64_t bits = f->what;
    for (int k = 0; k < n_nodes; k++, bits >>= 8) {
        if (k == node)
            continue;
        if ((bits & 3) == 0)
            net_cut(node, k);
        if ((bits >> 2 & 3) == 0)
            net_cut(k, node);
        net_slow(node, k, (bits >> 4 & 3) * OLD_NEWS_US);
        net_slow(k, node, (bits >> 6 & 3) * OLD_NEWS_US);
    }
    world_in(f->for_us, -1, heal);
}

static int companion_of(const struct fault *f, int node)
{
    return (node + 1 + (int)(f->what % (uint64_t)(n_nodes - 1))) % n_nodes;
}

static void split_with_companion(const struct fault *f, int node)
{
    int companion = companion_of(f, node);
    for (int k = 0; k < n_nodes; k++) {
        if (k == node || k == companion)
            continue;
        net_cut(node, k);
        net_cut(k, node);
        net_cut(companion, k);
        net_cut(k, companion);
    }
    world_in(f->for_us, -1, heal);
}

/* From one of the others it learns of their term at once, from another it hears late that it should vote in it. */
static void begin_late_votes(struct event *e)
{
    int node = (int)e->a;
    if (ceased || !nodes[node].up)
        return;
    node_slow_clock(node, LATE_VOTES_US);
    nodes[node].vote_kills_until_us = world.now_us + LATE_VOTES_US;
    nodes[node].vote_kills_term = peek_term(nodes[node].cluster->replica);
    for (int k = 0; k < n_nodes; k++) {
        net_slow(node, k, LATE_LEADER_US);
        net_slow(k, node, (e->b >> k & 1) * LATE_VOTER_US);
    }
    world_in(LATE_VOTES_US, -1, heal);
}

/* Without clients, as the leader would have entries that the others lack, and not vote. */
static void hold_up_votes(const struct fault *f, int node)
{
    clients_hold(LATE_VOTES_QUIET_US + LATE_VOTES_US);
    world_in_with(LATE_VOTES_QUIET_US, -1, begin_late_votes, (uint64_t)node, f->what);
}

static void kill_again(struct event *e)
{
    if (!ceased)
        node_stop((int)e->a, NODE_KILLED, e->b);
}

/* What an earlier life asked of the leader, and has had no answer to, meets what the next one asks. */
static void be_reborn(const struct fault *f, int node)
{
    int companion = companion_of(f, node);
    split_with_companion(f, node);
    for (uint64_t k = 0; k < 2; k++)
        world_in_with(k * f->for_us / 2, -1, kill_again, (uint64_t)companion, 1000 + f->what / 8 % 5000);
}

static void watch_reign(struct event *e)
{
    int leader = nodes_leader();
    if (regent.until_us <= world.now_us)
        return;
    world_in(REIGN_LOOK_US, -1, watch_reign);
    if (leader < 0 || peek_term(nodes[leader].cluster->replica) == regent.term)
        return;
    net_heal();
    if (leader == regent.node)
        regent.until_us = 0;
    else if (regent.by_force && !ceased)
        node_stop(leader, NODE_KILLED, 20000 + (e->order & 15) * 20000);
    else
        replica_transfer(nodes[leader].cluster->replica, (uint64_t)regent.node + 1);
}

/* What it had begun as a leader is lost, and nobody else has done it when it leads again. */
static void exile(const struct fault *f, int node)
{
    const struct fault both_ways = {.for_us = f->for_us, .what = 2};
    bool watched = regent.until_us > world.now_us;
    isolate(&both_ways, node);
    regent.node = node;
    regent.term = peek_term(nodes[node].cluster->replica);
    regent.until_us = world.now_us + f->for_us;
    regent.by_force = (f->what & 1) != 0;
    if (!watched)
        world_in(REIGN_LOOK_US, -1, watch_reign);
}

void faults_at_expiry(int node)
{
    const struct fault *f = regent.waits;
    regent.waits = NULL;
    if (f != NULL && !ceased)
        exile(f, node);
}

/* Nothing was due. */
static void stop_waiting(struct event *e)
{
    int leader = nodes_leader();
    if (regent.waits == &schedule[e->a] && leader >= 0)
        faults_at_expiry(leader);
}

static void flap(const struct fault *f, int node)
{
    for (uint64_t at = 0; at < f->for_us; at += 40000)
        net_reset(node, companion_of(f, node), at);
}

static void find_room(struct event *e)
{
    struct sim_node *n = &nodes[e->a];
    n->full = false;
    fakedisk_room(n->disk, UINT64_MAX);
    say("n%d has room on its disk again", n->index + 1);
}

static void set_quota(uint64_t bytes)
{
    profile.quota_bytes = bytes;
    say("the data quota is %llu bytes", (unsigned long long)bytes);
    for (int i = 0; i < n_nodes; i++)
        if (nodes[i].up)
            requests_set_quota(nodes[i].cluster->requests, bytes);
}

static void raise_quota(struct event *e)
{
    (void)e;
    set_quota(UINT64_MAX);
}

/* In some runs the data exceeds its quota instead. Nodes then measure their data, now and at every later startup. */
static void fill_disk(const struct fault *f, struct sim_node *n)
{
    if (world.seed % QUOTA_EVERY_SEEDS == 0 && !profile.whole) {
        set_quota(1);
        world_in(f->for_us, -1, raise_quota);
        return;
    }
    n->full = n->wounded = true;
    bool copies_on_write = f->what / FULL_ROOM_BYTES % 2 == 0;
    fakedisk_copy_on_write(n->disk, copies_on_write);
    fakedisk_room(n->disk, fakedisk_used(n->disk) + f->what % FULL_ROOM_BYTES / (copies_on_write ? 4 : 1));
    world_in(f->for_us, -1, find_room)->a = (uint64_t)n->index;
}

static void break_disk(const struct fault *f, struct sim_node *n, enum fakedisk_fault how)
{
    n->failing = how != FAKEDISK_POWER;
    n->wounded = n->wounded || n->failing;
    fakedisk_fail_at(n->disk, fakedisk_calls(n->disk) + f->what % 30, how);
}

/* The leader goes, and whoever votes for the next one loses power. */
static void kill_voters(const struct fault *f, int node)
{
    for (int i = 0; i < n_nodes; i++) {
        nodes[i].vote_kills_until_us = world.now_us + f->for_us;
        nodes[i].vote_kills_term = 0;
    }
    node_stop(node, NODE_KILLED, 20000);
}

/* Who wakes up in the middle of a turn has just applied what that one said last. */
static void leader_falls(struct event *e)
{
    (void)e;
    for (int i = 0; i < n_nodes && !ceased; i++)
        if (node_counts(&nodes[i]) && peek_leads(nodes[i].cluster->replica))
            node_stop(i, NODE_KILLED, 200000 + below(CHANCE_TURNS, 1000000));
}

static void stall(const struct fault *f, int node)
{
    uint64_t us = f->for_us / STALLS_SHORTER;
    node_stall(node, us);
    if (percent(CHANCE_TURNS, 50))
        world_in(us + below(CHANCE_TURNS, 3000), -1, leader_falls);
}

static void happen_to(const struct fault *f, struct sim_node *n)
{
    switch (f->kind) {
    case FAULT_KILL:
        recoveries_check(n->index);
        node_stop(n->index, NODE_KILLED, f->for_us);
        break;
    case FAULT_POWER:
        node_stop(n->index, NODE_LOST_POWER, f->for_us);
        break;
    case FAULT_POWER_SOON:
        break_disk(f, n, FAKEDISK_POWER);
        break;
    case FAULT_POWER_AT_VOTES:
        kill_voters(f, n->index);
        break;
    case FAULT_ISOLATE:
        isolate(f, n->index);
        break;
    case FAULT_STALE_LEADER:
        node_slow_clock(n->index, f->for_us);
        isolate(f, n->index);
        break;
    case FAULT_OLD_NEWS:
        node_slow_clock(n->index, f->for_us);
        old_news(f, n->index);
        break;
    case FAULT_COMPANION:
        node_slow_clock(n->index, f->for_us);
        split_with_companion(f, n->index);
        break;
    case FAULT_REBORN:
        be_reborn(f, n->index);
        break;
    case FAULT_LATE_VOTES:
        hold_up_votes(f, n->index);
        break;
    case FAULT_REGENT:
        regent.waits = f;
        world_in(DUE_WAIT_US, -1, stop_waiting)->a = (uint64_t)(f - schedule);
        break;
    case FAULT_BRIDGE:
        split(f, false, n->index);
        break;
    case FAULT_RESET:
        net_reset(n->index, (n->index + 1) % n_nodes, 0);
        break;
    case FAULT_FLAP:
        flap(f, n->index);
        break;
    case FAULT_PAUSE:
        if (profile.lease_ms > 0)
            node_slow_clock(n->index, f->for_us);
        if (profile.turns_last && percent(CHANCE_TURNS, 50))
            stall(f, n->index);
        else
            node_pause(n->index, f->for_us);
        break;
    case FAULT_TRANSFER:
        if (profile.whole) /* It transfers leadership, too. */
            daemon_terminate(n);
        else
            replica_transfer(n->cluster->replica, 0);
        break;
    case FAULT_SLOW_DISK:
        n->slow_until_us = world.now_us + f->for_us;
        break;
    case FAULT_FULL_DISK:
        fill_disk(f, n);
        break;
    case FAULT_DISK_ERROR:
        break_disk(f, n, f->what / 30 % 2 == 0 ? FAKEDISK_ERROR : FAKEDISK_SYNC);
        break;
    case FAULT_LOSE_DISK:
        operators_lose_disk(n->index, f->for_us);
        break;
    case FAULT_OLD_DISK:
        operators_restore_copy(n->index, f->for_us);
        break;
    case FAULT_LOSE_PAGE:
        node_lose_page(n->index, f->what);
        break;
    case FAULT_LOSE_LOG:
        lost_logs_damage(n->index, f->for_us);
        break;
    case FAULT_DAMAGE_ALL:
        damaged_states_check();
        damaged_logs_damage(f->for_us);
        break;
    case FAULT_DELETE_FILES:
        deleted_files_inject(n->index, f->what);
        break;
    case FAULT_AT_CHANGES:
        trouble_until_us = world.now_us + f->for_us;
        trouble = f;
        break;
    case FAULT_ABANDONED_TRANSFERS:
        transfers_disturb(n->index, f->for_us);
        break;
    default:
        break;
    }
}

static void trouble_comes(struct event *e)
{
    if (ceased)
        return;
    if (e->a == 0)
        node_stop(e->node, NODE_LOST_POWER, 1000 + below(CHANCE_OPERATORS, 2000000));
    else
        isolate(trouble, e->node);
}

void faults_at_change(int node)
{
    if (trouble_until_us > world.now_us)
        world_in(below(CHANCE_OPERATORS, 3000), node, trouble_comes)->a = trouble->what / 8 % 2;
}

/* Nodes log when something goes wrong, so this accompanies other faults. */
static void block_logs(const struct fault *f)
{
    say("the standard error of all nodes blocks");
    for (int i = 0; i < n_nodes; i++)
        nodes[i].log_blocks_until_us = world.now_us + f->for_us;
}

static void happen(struct event *e)
{
    const struct fault *f = &schedule[e->a];
    if (ceased)
        return;
    if (profile.whole && f->for_us % BLOCKED_LOG_EVERY_FAULTS == 0)
        block_logs(f);
    if (f->kind == FAULT_POWER_ALL) {
        say("fault %llu: %s", (unsigned long long)e->a, kinds[f->kind].words);
        for (int i = 0; i < n_nodes; i++)
            node_stop(i, NODE_LOST_POWER, f->for_us + 1000 * (uint64_t)i);
        return;
    }
    if (f->kind == FAULT_SPLIT || f->kind == FAULT_SPLIT_ONE_WAY) {
        say("fault %llu: %s, side %llx", (unsigned long long)e->a, kinds[f->kind].words,
            (unsigned long long)f->what & ((1u << n_nodes) - 1));
        split(f, f->kind == FAULT_SPLIT_ONE_WAY, -1);
        return;
    }
    if (f->kind == FAULT_OPERATOR) {
        say("fault %llu: %s", (unsigned long long)e->a, kinds[f->kind].words);
        operators_act(f->whom, f->what);
        return;
    }
    int node = whom(f);
    if (!nodes[node].up)
        return;
    say("fault %llu: %s, n%d", (unsigned long long)e->a, kinds[f->kind].words, node + 1);
    happen_to(f, &nodes[node]);
}

/* ---- The schedule ---- */

/* Which kinds this run has: bits. */
static uint64_t draw_kinds(void)
{
    uint64_t some = 0;
    if (percent(CHANCE_FAULTS, OUSTED_PERCENT))
        return OUSTED_KINDS;
    if (!profile.operators && !profile.whole && percent(CHANCE_FAULTS, CONTRIVED_PERCENT))
        return CONTRIVED_KINDS;
    bool everything = percent(CHANCE_FAULTS, 30);
    for (int k = 0; k < FAULT_OPERATOR; k++)
        if ((1ull << k & (profile.operators ? CONTRIVED_KINDS : 0)) == 0 && (everything || percent(CHANCE_FAULTS, 35)))
            some |= 1u << k;
    return profile.whole ? some & ~CORE_KINDS : some;
}

static enum fault_kind draw_kind(uint64_t some)
{
    unsigned total = 0;
    int k = 0;
    for (k = 0; k < FAULT_KINDS; k++)
        total += (some >> k & 1) != 0 ? kinds[k].weight : 0;
    uint64_t at = below(CHANCE_FAULTS, total);
    for (k = 0; (some >> k & 1) == 0 || at >= kinds[k].weight; k++)
        at -= (some >> k & 1) != 0 ? kinds[k].weight : 0;
    return (enum fault_kind)k;
}

static void draw_up(const struct fault_options *o, uint64_t some)
{
    uint64_t gap_us = between(CHANCE_FAULTS, 100000, 2000000), at = 500000;
    if (some == OUSTED_KINDS || some == CONTRIVED_KINDS)
        gap_us = 4000000; /* Each has its time: what comes next heals it. */
    for (n_faults = 0; n_faults < FAULTS_MAX && at < o->until_us; n_faults++) {
        struct fault *f = &schedule[n_faults];
        f->at_us = at;
        f->kind = draw_kind(some);
        f->for_us = 20000 + below(CHANCE_FAULTS, kinds[f->kind].for_ms * 1000 + 1);
        f->whom = chance(CHANCE_FAULTS) >> 16;
        f->what = chance(CHANCE_FAULTS) >> 16;
        at += 20000 + below(CHANCE_FAULTS, f->kind == FAULT_REBORN && gap_us > REBORN_GAP_US ? REBORN_GAP_US : gap_us);
    }
    if (some == CONTRIVED_KINDS) { /* What the last one leaves behind, any other leader would put right. */
        schedule[n_faults - 1].kind = FAULT_REGENT;
        schedule[n_faults - 1].for_us = kinds[FAULT_REGENT].for_ms * 1000;
        schedule[n_faults - 1].what = 0;
    }
}

static enum fault_kind draw_operator(void)
{
    if (percent(CHANCE_OPERATORS, profile.changes_troubled_percent))
        return FAULT_AT_CHANGES;
    if (!profile.disks_lost || !percent(CHANCE_OPERATORS, 25))
        return FAULT_OPERATOR;
    return percent(CHANCE_OPERATORS, 65) ? FAULT_LOSE_DISK : FAULT_OLD_DISK;
}

static void draw_up_operators(const struct fault_options *o)
{
    for (uint64_t at = 700000; n_faults < FAULTS_MAX && at < o->until_us; n_faults++) {
        struct fault *f = &schedule[n_faults];
        f->at_us = at;
        f->kind = draw_operator();
        f->for_us = 20000 + below(CHANCE_OPERATORS, kinds[f->kind].for_ms * 1000 + 1);
        f->whom = chance(CHANCE_OPERATORS) >> 16;
        f->what = chance(CHANCE_OPERATORS) >> 16;
        at += 20000 + below(CHANCE_OPERATORS, profile.operators_us);
    }
}

static void draw_up_lost_pages(const struct fault_options *o)
{
    for (uint64_t at = 600000; n_faults < FAULTS_MAX && at < o->until_us; n_faults++) {
        schedule[n_faults] = (struct fault){.at_us = at,
                                            .kind = FAULT_LOSE_PAGE,
                                            .whom = chance(CHANCE_OPERATORS) >> 16,
                                            .what = chance(CHANCE_OPERATORS) >> 16};
        at += 20000 + below(CHANCE_OPERATORS, 600000);
    }
}

static void draw_up_log_damage(const struct fault_options *o, enum fault_kind kind)
{
    for (uint64_t at = 600000; n_faults < FAULTS_MAX && at < o->until_us; n_faults++) {
        schedule[n_faults] = (struct fault){.at_us = at, .kind = kind, .whom = chance(CHANCE_LOGS) >> 16};
        schedule[n_faults].for_us = between(CHANCE_LOGS, 1000, kinds[kind].for_ms * 1000);
        at += between(CHANCE_LOGS, 200000, 2500000);
    }
}

static void draw_up_transfers(const struct fault_options *o)
{
    for (uint64_t at = 800000; n_faults < FAULTS_MAX && at < o->until_us; n_faults++) {
        schedule[n_faults] = (struct fault){
            .at_us = at, .kind = FAULT_ABANDONED_TRANSFERS, .for_us = kinds[FAULT_ABANDONED_TRANSFERS].for_ms * 1000};
        at += between(CHANCE_TRANSFERS, 500000, 2000000);
    }
}

/* One at a time, and long enough for a node to disconnect its clients, and to need a snapshot. */
static void draw_up_long_cuts(const struct fault_options *o)
{
    for (uint64_t at = 1000000; n_faults < FAULTS_MAX && at < o->until_us; n_faults++) {
        schedule[n_faults] = (struct fault){.at_us = at, .kind = FAULT_ISOLATE};
        schedule[n_faults].for_us = between(CHANCE_FAULTS, 1000000, 7000000);
        schedule[n_faults].whom = chance(CHANCE_FAULTS) >> 16;
        schedule[n_faults].what = chance(CHANCE_FAULTS) >> 16;
        at += schedule[n_faults].for_us + between(CHANCE_FAULTS, 500000, 2000000);
    }
}

/* A crash right after a deletion does lose data, so these runs have no other faults in between. */
static void draw_up_deletions(const struct fault_options *o)
{
    for (uint64_t at = 1000000; n_faults + 2 <= FAULTS_MAX && at + DELETED_FILES_US < o->until_us;) {
        schedule[n_faults] = (struct fault){.at_us = at, .kind = FAULT_DELETE_FILES};
        schedule[n_faults].whom = chance(CHANCE_LOGS) >> 16;
        schedule[n_faults++].what = chance(CHANCE_LOGS) >> 16;
        at += DELETED_FILES_US;
        if (percent(CHANCE_LOGS, 50))
            schedule[n_faults++] = (struct fault){.at_us = at, .for_us = 20000, .kind = FAULT_POWER_ALL};
        at += between(CHANCE_LOGS, 1000000, 2000000);
    }
}

void faults_begin(const struct fault_options *o)
{
    uint64_t some = draw_kinds();
    began_us = world.now_us;
    trouble_until_us = 0;
    ceased = false;
    regent.until_us = 0;
    regent.waits = NULL;
    n_faults = 0;
    damaged_logs_begin();
    if (profile.scenarios)
        return;
    if (profile.whole && percent(CHANCE_LOGS, DELETIONS_PERCENT))
        draw_up_deletions(o);
    else if (profile.whole && percent(CHANCE_FAULTS, LONG_CUTS_PERCENT))
        draw_up_long_cuts(o);
    else if (some != 0)
        draw_up(o, some);
    if (profile.operators)
        draw_up_operators(o);
    if (profile.pages_lost)
        draw_up_lost_pages(o);
    if (profile.logs_lost)
        draw_up_log_damage(o, FAULT_LOSE_LOG);
    else if (!profile.whole && !profile.pages_lost && some != OUSTED_KINDS && some != CONTRIVED_KINDS &&
             percent(CHANCE_LOGS, LOG_DAMAGE_PERCENT))
        draw_up_log_damage(o, FAULT_DAMAGE_ALL);
    if (!profile.whole && some != OUSTED_KINDS && some != CONTRIVED_KINDS &&
        percent(CHANCE_TRANSFERS, TRANSFERS_PERCENT))
        draw_up_transfers(o);
    for (size_t i = 0; i < n_faults; i++)
        if (o->skip == NULL || !o->skip[i])
            world_in(schedule[i].at_us, -1, happen)->a = i;
}

bool faults_forbid_crashes(void)
{
    return n_faults > 0 && schedule[0].kind == FAULT_DELETE_FILES;
}

size_t faults_n(void)
{
    return n_faults;
}

void faults_print(const bool *skip)
{
    if (profile.scenarios)
        printf("  directed scenarios instead of a schedule; -v prints them\n");
    for (size_t i = 0; i < n_faults; i++)
        if (skip == NULL || !skip[i])
            printf("  fault %zu: %s at %.0f ms, for %.0f ms\n", i, kinds[schedule[i].kind].words,
                   (double)(began_us + schedule[i].at_us) / 1e3, (double)schedule[i].for_us / 1e3);
}

/* In some runs these must do without the others until the end comes. */
static bool rests(int i)
{
    if (!profile.minority_stays_down || nodes[i].disk_lost) /* Who has no disk is turned away, and replaced, now. */
        return false;
    return profile.operators ? i % 2 == 0 && operators_can_spare(i) : i < (n_nodes - 1) / 2;
}

void faults_cease(void)
{
    ceased = true;
    operators_cease();
    transfers_cease();
    lost_logs_cease();
    if (profile.quota_bytes != 0)
        raise_quota(NULL);
    profile.late_percent = profile.disk_slow_percent = 0; /* So that nobody loses his office without a cause. */
    net_heal();
    for (int i = 0; i < n_nodes; i++) {
        struct sim_node *n = &nodes[i];
        if (n->gone)
            continue;
        n->full = n->failing = false;
        n->slow_until_us = n->vote_kills_until_us = 0;
        node_look_at_state(i);
        fakedisk_room(n->disk, UINT64_MAX);
        fakedisk_fail_at(n->disk, UINT64_MAX, FAKEDISK_ERROR);
        n->stays_down = rests(i);
        if (n->stays_down)
            node_stop(i, NODE_KILLED, 0);
        else if (!n->up)
            node_start(i);
    }
}

void faults_start_rest(void)
{
    for (int i = 0; i < n_nodes; i++) {
        nodes[i].stays_down = false;
        if (!nodes[i].up && !nodes[i].gone)
            node_start(i);
    }
}
