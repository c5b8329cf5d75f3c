/* members.c - the history of committed lists comes from the logs, entry by entry, whoever commits first; what is on its
 * way comes from each node's replica. Checked are, for every change, when it is begun:
 *   - by a leader that has committed an entry of its own term, is a voter then, too, and has nothing else on its way;
 *   - every voter that answers it has the list before; of the new voters it reaches a majority;
 *   - it adds, removes, moves, promotes or demotes one node; an id that was a member's is not given again; who is
 *     promoted had caught up. */
#include "tests/sim/members.h"
#include "tests/sim/faults.h"
#include "tests/sim/nodes.h"
#include "tests/sim/profile.h"
#include "tests/sim/world.h"
#include <string.h>

#define LISTS_MAX 1024

static struct {
    struct peek_list lists[LISTS_MAX];
    size_t n;
    bool gap; /* Some entry was not to be had: lists may be missing. */
} all;

static struct {
    uint64_t committed, uncommitted, term; /* term: of the latter */
    struct peek_list now, before;
} each[NODES_MAX];

void members_begin(void)
{
    all.n = 0;
    all.gap = false;
    memset(each, 0, sizeof each);
}

size_t members_n(void)
{
    return all.n;
}

const struct peek_list *members_at(size_t nth)
{
    return &all.lists[nth];
}

const struct peek_list *members_now(void)
{
    static const struct peek_list none;
    return all.n > 0 ? &all.lists[all.n - 1] : &none;
}

const struct peek_member *members_find(const struct peek_list *list, uint64_t id)
{
    for (size_t i = 0; i < list->n; i++)
        if (list->members[i].id == id)
            return &list->members[i];
    return NULL;
}

/* Was it a member by a list committed up to this index? */
static bool was_member(uint64_t id, uint64_t index)
{
    for (size_t i = 0; i < all.n; i++)
        if (all.lists[i].index <= index && members_find(&all.lists[i], id) != NULL)
            return true;
    return false;
}

bool members_count(int i)
{
    return !profile.operators || members_find(members_now(), (uint64_t)i + 1) != NULL;
}

/* ---- From one list to the next ---- */

static size_t n_changed(const struct peek_list *from, const struct peek_list *to)
{
    size_t changed = 0;
    for (size_t i = 0; i < from->n; i++) {
        const struct peek_member *m = &from->members[i], *then = members_find(to, m->id);
        changed += then == NULL || then->voter != m->voter || strcmp(then->address, m->address) != 0;
    }
    for (size_t i = 0; i < to->n; i++)
        changed += members_find(from, to->members[i].id) == NULL;
    return changed;
}

static void take_list(const struct peek_list *list, bool follows)
{
    if (all.n == LISTS_MAX)
        fail("more than %d lists of members", LISTS_MAX);
    if (all.n > 0 && follows && n_changed(members_now(), list) > 1)
        fail("the list of members at index %llu changes %zu members at once", (unsigned long long)list->index,
             n_changed(members_now(), list));
    all.lists[all.n++] = *list;
    say("the members are, from index %llu on:", (unsigned long long)list->index);
    for (size_t i = 0; i < list->n; i++)
        say("    n%llu at %s, a %s", (unsigned long long)list->members[i].id, list->members[i].address,
            list->members[i].voter ? "voter" : "learner");
}

void members_committed(struct log *log, uint64_t index)
{
    struct log_entry e;
    struct peek_list list;
    if (log_read(log, index, &e) != 0) {
        all.gap = true;
        return;
    }
    if (e.type == LOG_CHANGE && index > members_now()->index) {
        peek_decode(&e, index, &list);
        take_list(&list, !all.gap);
        all.gap = false;
    }
    blob_unref(e.blob);
}

/* ---- A change is begun ---- */

static void check_turn(int i, const struct replica *r, struct log *log)
{
    unsigned long long index = each[i].uncommitted;
    if (log_term_at(log, peek_commit(r)) != peek_term(r))
        fail("n%d changes members at index %llu before it has committed an entry of its own term", i + 1, index);
    for (uint64_t k = peek_commit(r) + 1; k < index; k++) {
        const struct log_entry *e = log_get(log, k);
        if (e != NULL && e->type == LOG_CHANGE)
            fail("n%d changes members at index %llu while the change at %llu is under way", i + 1, index,
                 (unsigned long long)k);
    }
}

static void check_others(int i, struct replica *r)
{
    const struct peek_list *now = &each[i].now, *before = &each[i].before;
    size_t voters = 0, reachable = 0;
    for (size_t k = 0; k < before->n; k++) {
        uint64_t id = before->members[k].id;
        if (before->members[k].voter && id != (uint64_t)i + 1 && peek_hears(r, id) && members_find(now, id) != NULL &&
            replica_match(r, id) < before->index) /* Who goes is matched no more. */
            fail("n%d changes members before n%llu has the list before", i + 1, (unsigned long long)id);
    }
    for (size_t k = 0; k < now->n; k++) {
        uint64_t id = now->members[k].id;
        voters += now->members[k].voter;
        reachable += now->members[k].voter && (id == (uint64_t)i + 1 || replica_link_up(r, id));
    }
    if (reachable <= voters / 2)
        fail("n%d changes members so that it reaches %zu of %zu voters only", i + 1, reachable, voters);
}

static void check_one(int i, struct replica *r)
{
    const struct peek_list *now = &each[i].now, *before = &each[i].before;
    const struct peek_member *self = members_find(now, (uint64_t)i + 1);
    if (n_changed(before, now) > 1)
        fail("n%d changes %zu members at once", i + 1, n_changed(before, now));
    if (self == NULL || !self->voter)
        fail("n%d leads, and takes itself out of the voters", i + 1);
    for (size_t k = 0; k < now->n; k++) {
        uint64_t id = now->members[k].id;
        const struct peek_member *was = members_find(before, id);
        if (was == NULL && was_member(id, before->index))
            fail("n%d gives the id %llu a second time", i + 1, (unsigned long long)id);
        if (was != NULL && !was->voter && now->members[k].voter &&
            replica_match(r, id) + REPLICA_CAUGHT_UP_ENTRIES + 1 < now->index)
            fail("n%d promotes n%llu, which has the log up to %llu of %llu", i + 1, (unsigned long long)id,
                 (unsigned long long)replica_match(r, id), (unsigned long long)now->index);
    }
}

void members_node(int i)
{
    struct replica *r = nodes[i].cluster->replica;
    struct log *log = peek_log(r);
    uint64_t committed = peek_list_committed(r), uncommitted = peek_list_uncommitted(r);
    uint64_t term = uncommitted != 0 ? log_term_at(log, uncommitted) : 0;
    if (committed == each[i].committed && uncommitted == each[i].uncommitted && term == each[i].term)
        return;
    bool begun = uncommitted != 0 && (uncommitted != each[i].uncommitted || term != each[i].term);
    each[i].committed = committed;
    each[i].uncommitted = uncommitted;
    each[i].term = term;
    peek_lists(r, &each[i].now, &each[i].before);
    if (all.gap && each[i].before.index > members_now()->index)
        take_list(&each[i].before, false);
    if (!begun || !peek_leads(r) || term != peek_term(r))
        return;
    faults_at_change(i);
    check_turn(i, r, log);
    check_others(i, r);
    check_one(i, r);
}

/* ---- Who may go, and who must ---- */

static bool is_well(uint64_t id)
{
    return id <= (uint64_t)n_nodes && !nodes[id - 1].gone && !nodes[id - 1].disk_lost && !nodes[id - 1].stays_down;
}

/* Who is to be done without counts as a voter, too: it may be about to become one. */
static bool has_majority(const struct peek_list *list, int without)
{
    size_t voters = 0, well = 0;
    for (size_t k = 0; k < list->n; k++) {
        uint64_t id = list->members[k].id;
        bool is_without = id == (uint64_t)without + 1;
        voters += list->members[k].voter || is_without;
        well += list->members[k].voter && is_well(id) && !is_without;
    }
    return voters == 0 || well > voters / 2;
}

bool members_can_spare(int i)
{
    for (int k = 0; k < n_nodes; k++)
        if (!nodes[k].gone && !nodes[k].disk_lost && k != i &&
            (!has_majority(&each[k].now, i) || !has_majority(&each[k].before, i)))
            return false;
    return has_majority(members_now(), i);
}

static bool could_rule(const struct peek_list *list, int i)
{
    size_t voters = 0, lost = 0;
    for (size_t k = 0; k < list->n; k++) {
        uint64_t id = list->members[k].id;
        voters += list->members[k].voter;
        lost += list->members[k].voter && id <= (uint64_t)n_nodes &&
                (id == (uint64_t)i + 1 || (nodes[id - 1].disk_lost && !nodes[id - 1].gone));
    }
    return lost > voters / 2;
}

/* A list that only this one has may be on its way to the others. */
bool members_can_lose_disk(int i)
{
    for (size_t k = 0; k < all.n; k++)
        if (could_rule(&all.lists[k], i))
            return false;
    return has_majority(&each[i].now, i) && has_majority(&each[i].before, i) && members_can_spare(i);
}

bool members_may_expel(int i)
{
    struct peek_list now, before;
    uint64_t id = (uint64_t)i + 1;
    peek_lists(nodes[i].cluster->replica, &now, &before);
    return nodes[i].disk_lost || (was_member(id, UINT64_MAX) && members_find(members_now(), id) == NULL) ||
           (before.index > members_now()->index && members_find(&before, id) == NULL);
}

/* Does it know anybody who is still there? */
static bool can_be_told(int i)
{
    struct peek_list now, before;
    peek_lists(nodes[i].cluster->replica, &now, &before);
    for (size_t k = 0; k < now.n; k++)
        if (now.members[k].id != (uint64_t)i + 1 && members_find(members_now(), now.members[k].id) != NULL)
            return true;
    return false;
}

void members_finish(void)
{
    for (int i = 0; i < n_nodes; i++) {
        if (!nodes[i].up)
            continue;
        bool is_out = members_find(members_now(), (uint64_t)i + 1) == NULL || nodes[i].disk_lost;
        if (is_out && peek_is_in_grace_period(nodes[i].cluster->replica))
            continue;
        if (members_find(members_now(), (uint64_t)i + 1) == NULL && can_be_told(i))
            fail("n%d is no member, and goes on", i + 1);
        if (nodes[i].disk_lost && can_be_told(i))
            fail("n%d has lost its disk, and goes on", i + 1);
        if (nodes[i].cluster->promotion.wanted)
            fail("n%d has joined, and is no voter yet", i + 1);
    }
    for (size_t k = 0; k < members_now()->n; k++) {
        uint64_t id = members_now()->members[k].id;
        if (id <= (uint64_t)n_nodes && nodes[id - 1].disk_lost)
            fail("n%llu has lost its disk, and is still a member", (unsigned long long)id);
    }
}
