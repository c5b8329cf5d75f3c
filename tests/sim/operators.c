/* operators.c - each request goes to some node and is answered, or its deadline passes, or the node ends. A change that
 * was acknowledged must have been in force at some time since it was asked for.
 *
 * Operators are sane: while a disk is lost, or a part of a state, they take no other voter away, since nothing could
 * make up for both; and no disk is lost while they take one away. All else happens at any time. */
#include "tests/sim/operators.h"
#include "tests/sim/checks.h"
#include "tests/sim/members.h"
#include "tests/sim/nodes.h"
#include "tests/sim/profile.h"
#include "tests/sim/world.h"
#include <stdio.h>
#include <string.h>

#define OPERATORS 2
#define MACHINES 3    /* New nodes asking to be taken in at once. */
#define LIST_MAX 10   /* More members are not wanted. */
#define VOTERS_MAX 7  /* Nor more voters. */
#define JOIN_TRIES 12 /* Before a new node gives up. */
#define POLL_US 10000
#define MEND_US 200000
#define LOSE_AGAIN_US 50000
#define COPY_WAITS_US 4000000
#define TAKING_AWAY_US 8000000 /* So long a request whose end is not known may still be carried out. */
#define COPY_STARTS 3          /* After a copy of its disk a node starts so often at most before that is put back. */

static struct asking {
    bool used, joins; /* joins: by a new node itself. */
    struct change_request q;
    bool wants_vote;
    unsigned tries;
    int node;
    unsigned life;
    uint64_t ticket;
    size_t n_lists; /* When it was asked. */
} askings[OPERATORS + MACHINES];
static unsigned n_machines;
static bool ceased, settled;
static uint64_t taking_away_until_us;
static uint64_t watched_term; /* While all is calm. */
static size_t watched_lists;

static struct fakedisk *copy; /* Of the disk of copy_of, made in its process with this start. */
static int copy_of;
static uint64_t copy_start, copy_starts; /* copy_starts: since then, so that others know the copy for older. */

static const char *const kinds[] = {[REQUEST_ADD] = "add",           [REQUEST_PROMOTE] = "promote",
                                    [REQUEST_DEMOTE] = "demote",     [REQUEST_REMOVE] = "remove",
                                    [REQUEST_REPLACE] = "replace",   [REQUEST_ADDRESS] = "move",
                                    [REQUEST_TRANSFER] = "transfer", [REQUEST_JOIN] = "join"};

/* ---- Asking ---- */

static void ask(struct asking *a);

static void ask_again(struct event *e)
{
    struct asking *a = &askings[e->a];
    if (settled)
        a->used = false;
    if (a->used)
        ask(a);
}

static void try_again(struct asking *a)
{
    if (++a->tries < JOIN_TRIES && a->joins)
        world_in(200000, -1, ask_again)->a = (uint64_t)(a - askings);
    else
        a->used = false;
}

static bool takes_away(const struct change_request *q)
{
    return q->kind == REQUEST_DEMOTE || q->kind == REQUEST_REMOVE || q->kind == REQUEST_REPLACE;
}

static bool is_in_force(const struct peek_list *list, const struct change_request *q, uint64_t id)
{
    const struct peek_member *m = members_find(list, id);
    switch (q->kind) {
    case REQUEST_ADD:
    case REQUEST_JOIN:
        return m != NULL;
    case REQUEST_PROMOTE:
        return m != NULL && m->voter;
    case REQUEST_DEMOTE:
        return m != NULL && !m->voter;
    case REQUEST_REMOVE:
        return m == NULL;
    case REQUEST_REPLACE:
        return m != NULL && m->voter && members_find(list, q->other) == NULL;
    case REQUEST_ADDRESS:
        return m != NULL && strcmp(m->address, q->address) == 0;
    case REQUEST_TRANSFER:
        return true;
    }
    return false;
}

static void check_done(const struct asking *a, const struct change_answer *answer)
{
    for (size_t k = a->n_lists > 0 ? a->n_lists - 1 : 0; k < members_n(); k++)
        if (is_in_force(members_at(k), &a->q, answer->id) &&
            (answer->index == 0 || answer->index <= members_at(k)->index))
            return;
    fail("%s of n%llu was acknowledged at index %llu, and is in no list of members since it was asked for",
         kinds[a->q.kind], (unsigned long long)answer->id, (unsigned long long)answer->index);
}

/* What a node that is taken in writes down: whom it may ask for the log. */
static void take_in(const struct asking *a, uint64_t id, uint64_t index)
{
    struct replica_status s;
    struct sim_join join = {.wants_vote = a->wants_vote, .replaces = a->q.other, .since = index};
    replica_status(nodes[a->node].cluster->replica, &s);
    for (size_t i = 0; i < s.n_members; i++)
        if (s.members[i].member.id != id)
            join.members[join.n_members++] = s.members[i].member;
    if (id <= NODES_MAX && join.n_members > 0 && !settled)
        node_add(id, a->q.address, &join);
}

static void ended(struct asking *a, const struct change_answer *answer)
{
    static const char *const codes[] = {"done", "again", "busy", "refused", "no leader", "unknown"};
    say("n%d answers: %s of n%llu: %s%s%s", a->node + 1, kinds[a->q.kind], (unsigned long long)answer->id,
        codes[answer->code], answer->text[0] != '\0' ? ": " : "", answer->text);
    trace(answer->id << 8 ^ (uint64_t)answer->code ^ answer->index << 20);
    bool done = answer->code == ANSWER_DONE && !a->q.dry_run;
    if (takes_away(&a->q))
        taking_away_until_us = done ? 0 : world.now_us + TAKING_AWAY_US;
    if (done)
        check_done(a, answer);
    if (done && a->joins)
        take_in(a, answer->id, answer->index);
    if (done || !a->joins)
        a->used = false;
    else
        try_again(a);
}

/* A node that was removed may never hear of it, and on a slow clock its deadline outlasts the run. */
static bool asks_in_vain(const struct asking *a)
{
    return ceased && !members_count(a->node) && replica_leader(nodes[a->node].cluster->replica) == 0;
}

static void poll(struct event *e)
{
    static const struct change_answer lost = {.code = ANSWER_UNKNOWN, .text = "the node has ended"};
    static const struct change_answer given_up = {.code = ANSWER_UNKNOWN, .text = "the node is no member"};
    struct asking *a = &askings[e->a];
    struct sim_node *n = &nodes[a->node];
    if (!node_counts(n) || n->life != a->life) {
        ended(a, &lost);
        return;
    }
    const struct change_answer *answer = NULL;
    if (n->paused_until_us <= world.now_us)
        answer = member_changes_answer(&n->cluster->member_changes, a->ticket);
    if (answer == NULL && asks_in_vain(a))
        answer = &given_up;
    if (answer == NULL) {
        world_in(POLL_US, -1, poll)->a = e->a;
        return;
    }
    struct change_answer its = *answer;
    member_changes_forget(&n->cluster->member_changes, a->ticket);
    ended(a, &its);
}

/* Any node that is up will do; -1: there is none. */
static int some_node(void)
{
    int up[NODES_MAX], n = 0;
    for (int i = 0; i < n_nodes; i++)
        if (node_counts(&nodes[i]) && nodes[i].paused_until_us <= world.now_us)
            up[n++] = i;
    return n > 0 ? up[below(CHANCE_OPERATORS, (uint64_t)n)] : -1;
}

static void ask(struct asking *a)
{
    a->node = some_node();
    if (a->node < 0) {
        try_again(a);
        return;
    }
    struct sim_node *n = &nodes[a->node];
    uint64_t deadline_ms = node_now_us(n) / 1000 + between(CHANCE_OPERATORS, 500, 4000);
    a->life = n->life;
    a->n_lists = members_n();
    a->ticket = member_changes_ask(&n->cluster->member_changes, &a->q, deadline_ms);
    checks_node(a->node); /* Before a link goes down and the change looks as if it had been begun without it. */
    if (a->ticket == 0) {
        try_again(a);
        return;
    }
    say("n%d is asked: %s n%llu, other n%llu, address %s%s", a->node + 1, kinds[a->q.kind], (unsigned long long)a->q.id,
        (unsigned long long)a->q.other, a->q.address, a->q.dry_run ? ", dry run" : "");
    if (takes_away(&a->q) && !a->q.dry_run)
        taking_away_until_us = UINT64_MAX;
    node_wants_turn(a->node);
    world_in(POLL_US, -1, poll)->a = (uint64_t)(a - askings);
}

static struct asking *free_hand(bool joins)
{
    size_t from = joins ? OPERATORS : 0, end = joins ? OPERATORS + MACHINES : OPERATORS;
    for (size_t i = from; i < end; i++)
        if (!askings[i].used)
            return &askings[i];
    return NULL;
}

/* ---- New nodes ---- */

static void join(uint64_t replaces, bool wants_vote, const char *address)
{
    struct asking *a = free_hand(true);
    if (a == NULL || n_nodes + 2 * MACHINES >= NODES_MAX)
        return;
    *a = (struct asking){.used = true, .joins = true, .wants_vote = wants_vote};
    a->q = (struct change_request){.kind = REQUEST_JOIN, .other = replaces};
    if (address != NULL)
        snprintf(a->q.address, sizeof a->q.address, "%s", address);
    else
        snprintf(a->q.address, sizeof a->q.address, "m%u", ++n_machines);
    ask(a);
}

/* ---- Lost disks ---- */

static bool is_lost(uint64_t id)
{
    return id != 0 && id <= (uint64_t)n_nodes && nodes[id - 1].disk_lost;
}

/* Of its state: the others are to give it another. */
static bool lacks_pages(uint64_t id)
{
    return id <= (uint64_t)n_nodes && nodes[id - 1].may_heal;
}

static bool any_is_lost(void)
{
    for (size_t k = 0; k < members_now()->n; k++)
        if (is_lost(members_now()->members[k].id) || lacks_pages(members_now()->members[k].id))
            return true;
    return false;
}

static bool is_being_replaced(uint64_t id)
{
    for (size_t i = 0; i < OPERATORS + MACHINES; i++)
        if (askings[i].used && askings[i].q.other == id)
            return true;
    for (int i = 0; i < n_nodes; i++)
        if (!nodes[i].gone && nodes[i].join != NULL && nodes[i].join->replaces == id)
            return true;
    return false;
}

static void remove_lost(uint64_t id)
{
    struct asking *a = free_hand(false);
    if (a == NULL)
        return;
    *a = (struct asking){.used = true, .q = {.kind = REQUEST_REMOVE, .id = id}};
    ask(a);
}

/* A node with a lost disk keeps running if a majority accepts it. As docs/operating/membership.md says, the operator stops such a
 * node when it reports the dispute. */
static void stop_if_disputed(int i)
{
    const struct replica *r = nodes[i].cluster->replica;
    if (ceased && node_counts(&nodes[i]) && replica_disputed_by(r) != 0 && !peek_is_in_grace_period(r))
        node_give_up(i);
}

/* What came of a lost disk has ended: another node takes its place, often the same machine with a new disk. */
static void mend(struct event *e)
{
    (void)e;
    if (settled)
        return;
    world_in(MEND_US, -1, mend);
    for (size_t k = 0; k < members_now()->n; k++) {
        const struct peek_member *m = &members_now()->members[k];
        if (is_lost(m->id))
            stop_if_disputed((int)m->id - 1);
        if (!is_lost(m->id) || !nodes[m->id - 1].gone || is_being_replaced(m->id))
            continue;
        if (ceased || !m->voter || n_nodes + 2 * MACHINES >= NODES_MAX || percent(CHANCE_OPERATORS, 20))
            remove_lost(m->id);
        else
            join(m->id, m->voter, percent(CHANCE_OPERATORS, 50) ? m->address : NULL);
        return;
    }
}

/* Nothing may be lost that nobody would notice: every other node has met this one since `start`. */
static bool is_known_to_all(int i, uint64_t start)
{
    for (int k = 0; k < n_nodes; k++) {
        uint64_t met = 0;
        if (nodes[k].gone || nodes[k].disk_lost || k == i || members_find(members_now(), (uint64_t)k + 1) == NULL)
            continue;
        if (!nodes[k].up || nodes[k].wounded || !peek_met(nodes[k].cluster->replica, (uint64_t)i + 1, &met) ||
            met < start)
            return false;
    }
    return true;
}

static void try_to_lose(int i, uint64_t until_us);

static bool may_be_lost(int i, uint64_t start)
{
    return !nodes[i].gone && !nodes[i].disk_lost && members_find(members_now(), (uint64_t)i + 1) != NULL &&
           world.now_us >= taking_away_until_us && members_can_lose_disk(i) && is_known_to_all(i, start);
}

static void lose_disk(struct event *e)
{
    int i = (int)e->a;
    if (ceased || nodes[i].gone || nodes[i].disk_lost)
        return;
    if (!may_be_lost(i, 0)) {
        if (world.now_us < e->b)
            try_to_lose(i, e->b);
        return;
    }
    node_change_disk(i, fakedisk_new(chance(CHANCE_DISKS)), "loses its disk");
    if (nodes[i].join != NULL)
        nodes[i].gone = true; /* With its file "join": nothing there says who it was. */
}

static void try_to_lose(int i, uint64_t until_us)
{
    world_in_with(LOSE_AGAIN_US, -1, lose_disk, (uint64_t)i, until_us);
}

void operators_lose_disk(int i, uint64_t for_us)
{
    try_to_lose(i, world.now_us + for_us);
}

static void drop_copy(void)
{
    if (copy != NULL)
        fakedisk_free(copy);
    copy = NULL;
}

/* As soon as that is survived, until the moment `a`. */
static void put_copy(struct event *e)
{
    if (copy == NULL)
        return;
    if (!ceased && may_be_lost(copy_of, copy_start + copy_starts)) {
        node_change_disk(copy_of, copy, "gets an old copy for its disk");
        copy = NULL;
    } else if (!ceased && world.now_us < e->a) {
        world_in(LOSE_AGAIN_US, -1, put_copy)->a = e->a;
    } else {
        drop_copy();
    }
}

static void start_once_more(struct event *e)
{
    if (!ceased && nodes[copy_of].up)
        node_stop(copy_of, NODE_KILLED, 1000);
    if (e->a > 1)
        world_in(400000, -1, start_once_more)->a = e->a - 1;
    else
        world_in(LOSE_AGAIN_US, -1, put_copy)->a = world.now_us + COPY_WAITS_US;
}

void operators_restore_copy(int i, uint64_t for_us)
{
    if (ceased || copy != NULL || !nodes[i].up || nodes[i].wounded || nodes[i].disk_lost)
        return;
    copy = fakedisk_clone(nodes[i].disk);
    copy_of = i;
    copy_start = replica_start(nodes[i].cluster->replica);
    copy_starts = between(CHANCE_OPERATORS, 1, COPY_STARTS);
    world_in(for_us, -1, start_once_more)->a = copy_starts;
}

/* ---- What comes to an operator's mind ---- */

static const struct peek_member *some_member(uint64_t whom, bool voter)
{
    const struct peek_list *now = members_now();
    for (size_t k = 0; k < now->n; k++) {
        const struct peek_member *m = &now->members[(whom + k) % now->n];
        if (m->voter == voter)
            return m;
    }
    return NULL;
}

static uint64_t id_of(const struct peek_member *m)
{
    return m != NULL ? m->id : 0;
}

static size_t n_voters(void)
{
    size_t n = 0;
    for (size_t k = 0; k < members_now()->n; k++)
        n += members_now()->members[k].voter;
    return n;
}

static void new_node(uint64_t whom, uint64_t what)
{
    if (members_now()->n >= LIST_MAX || n_voters() >= VOTERS_MAX)
        return;
    bool replaces = what % 4 == 0 && world.now_us >= taking_away_until_us && !any_is_lost();
    if (replaces)
        taking_away_until_us = world.now_us + TAKING_AWAY_US;
    join(replaces ? id_of(some_member(whom, true)) : 0, what % 8 != 7, NULL);
}

/* May a voter be taken away now? */
static bool can_do_without(uint64_t id)
{
    if (is_lost(id))
        return true;
    return n_voters() > profile.voters_min && !any_is_lost() && world.now_us >= taking_away_until_us;
}

/* Another address of the same machine, where it may not have started yet. */
static void move(struct change_request *q, uint64_t whom)
{
    const struct peek_member *m = members_find(members_now(), q->id);
    if (m == NULL || q->id > (uint64_t)n_nodes)
        q->id = 0;
    else
        snprintf(q->address, sizeof q->address, "%.*s.%u", (int)strcspn(m->address, "."), m->address,
                 (unsigned)(whom % 4));
}

/* id 0: it comes to nothing. */
static struct change_request think_of(uint64_t whom, uint64_t what)
{
    struct change_request q = {.dry_run = what / 1000 % 16 == 0};
    uint64_t kind = what % 100;
    if (kind < 15) {
        q.kind = REQUEST_PROMOTE;
        q.id = n_voters() < VOTERS_MAX ? id_of(some_member(whom, false)) : 0;
    } else if (kind < 30) {
        q.kind = REQUEST_DEMOTE;
        q.id = id_of(some_member(whom, true));
    } else if (kind < 60) {
        q.kind = REQUEST_REMOVE;
        q.id = id_of(some_member(whom, what % 3 != 0));
    } else if (kind < 70) {
        q.kind = REQUEST_REPLACE;
        q.other = id_of(some_member(whom, true));
        q.id = q.other != 0 ? id_of(some_member(whom / 16, false)) : 0;
    } else if (kind < 80) {
        q.kind = REQUEST_ADDRESS;
        q.id = id_of(some_member(whom, what % 3 != 0));
        q.dry_run = false;
        move(&q, whom);
    } else if (kind < 92) {
        q.kind = REQUEST_TRANSFER;
        q.id = id_of(some_member(whom, true));
    } else { /* An id that was given before, or one of somebody who is there. */
        q.kind = REQUEST_ADD;
        q.id = 1 + whom % (uint64_t)n_nodes;
        snprintf(q.address, sizeof q.address, "m%u", ++n_machines);
    }
    if (takes_away(&q) && !can_do_without(q.kind == REQUEST_REPLACE ? q.other : q.id))
        q.id = 0;
    if ((q.kind == REQUEST_PROMOTE || q.kind == REQUEST_REPLACE) && is_lost(q.id))
        q.id = 0;
    return q;
}

void operators_act(uint64_t whom, uint64_t what)
{
    if (what / 100 % 3 == 0 && !ceased) {
        new_node(whom, what / 1000);
        return;
    }
    struct asking *a = free_hand(false);
    if (a == NULL || ceased)
        return;
    struct change_request q = think_of(whom, what);
    if (q.id == 0)
        return;
    *a = (struct asking){.used = true, .q = q};
    ask(a);
}

/* ---- A run ---- */

void operators_begin(void)
{
    memset(askings, 0, sizeof askings);
    n_machines = 0;
    ceased = settled = false;
    taking_away_until_us = 0;
    drop_copy();
    if (profile.operators)
        world_in(MEND_US, -1, mend);
}

/* Not who may be about to be promoted, nor while another voter may be about to go: who leads has not yet noticed that
 * this one is down. */
bool operators_can_spare(int i)
{
    const struct peek_member *m = members_find(members_now(), (uint64_t)i + 1);
    return m != NULL && m->voter && world.now_us >= taking_away_until_us && members_can_spare(i);
}

void operators_cease(void)
{
    ceased = true;
}

static uint64_t newest_term(void)
{
    uint64_t newest = 0;
    for (int i = 0; i < n_nodes; i++)
        if (node_is_judged(i) && peek_term(nodes[i].cluster->replica) > newest)
            newest = peek_term(nodes[i].cluster->replica);
    return newest;
}

static bool are_idle(void)
{
    for (size_t i = 0; i < OPERATORS + MACHINES; i++)
        if (askings[i].used)
            return false;
    return true;
}

void operators_watch(void)
{
    watched_term = are_idle() ? newest_term() : UINT64_MAX;
    watched_lists = members_n();
}

void operators_look_back(void)
{
    if (profile.backlog_bytes != 0 || profile.priorities)
        return; /* A leader that is outranked, or whose merges cannot keep up, transfers leadership without a fault. */
    if (profile.operators && newest_term() > watched_term && members_n() == watched_lists && are_idle())
        fail("there was an election in term %llu though all was well", (unsigned long long)newest_term());
}

void operators_settle(void)
{
    settled = true;
    for (int i = 0; i < n_nodes; i++) {
        struct peek_list now, before;
        if (!nodes[i].up || nodes[i].join == NULL || members_find(members_now(), (uint64_t)i + 1) != NULL)
            continue;
        peek_lists(nodes[i].cluster->replica, &now, &before);
        if (now.n == 0)
            node_give_up(i);
    }
}
