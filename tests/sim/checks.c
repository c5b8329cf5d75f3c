/* checks.c - looks into the replicas from outside:
 *   - one leader a term, and a new leader's log holds all that was committed in earlier terms;
 *   - terms only grow, and a vote given in one stands, from one life to the next;
 *   - entries of the same index and term are the same, and so is the term before them (hence all that is before);
 *   - commit and applied only grow in one life, and applied stays behind commit;
 *   - at one applied index all states have the same hash, clock and revision, reached by an entry of the same term;
 *   - between two stamps the replicated clock goes no further than time does;
 *   - a leader's clock never goes back within its term;
 *   - an entry is answered in the same way on every node, and again when a node starts from an older state. */
#include "raft/link/frames.h"
#include "store/dry_run.h"
#include "store/store_internal.h"
#include "tests/sim/checks.h"
#include "tests/sim/damaged_logs.h"
#include "tests/sim/lost_logs.h"
#include "tests/sim/members.h"
#include "tests/sim/nodes.h"
#include "tests/sim/peek.h"
#include "tests/sim/profile.h"
#include "tests/sim/read_checks.h"
#include "tests/sim/structures.h"
#include "tests/sim/os/wrap.h"
#include "tests/sim/workloads/work_script.h"
#include "tests/sim/workloads/work_versions.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define CHECKS_INDEX_MAX (1u << 20)
#define CHECKS_TERMS_MAX (1u << 16)

struct point { /* What the state is after an index. */
    uint64_t hash, term, clock_ms, revision;
};

struct digests { /* Of applying an entry. 0: not seen yet. */
    uint64_t answers, changes, work;
};

struct entry_seen {
    uint64_t index, term, digest; /* index 0: none. */
};

static struct {
    struct point *points;    /* CHECKS_INDEX_MAX */
    struct digests *digests; /* CHECKS_INDEX_MAX */
    uint64_t answered;       /* The last of them. */
    unsigned level;          /* checks_feature_level() */
    uint8_t *leaders;        /* CHECKS_TERMS_MAX: node + 1 */
    struct entry_seen *entries;
    size_t n_entries, cap;
    uint64_t highest, touched;                    /* Index and term used, so that a run clears only those. */
    uint64_t commit, commit_term, commit_seen_in; /* The highest known, its entry's term, and its reporter's. */
    uint64_t applied_before;
    bool is_suspended;
    void (*follow)(struct store *s);
} all;

static struct {
    unsigned life;
    uint64_t commit, applied, last, last_term;
    bool led;
    uint64_t led_term;
    uint64_t ready_term, clock_ms; /* The last term in which it was ready to lead, and its clock in that term. */
    uint64_t term, vote;           /* The newest, of all lives. */
    uint64_t *verified;            /* The term with which each index was compared; CHECKS_INDEX_MAX. */
    uint64_t verified_to;
} each[NODES_MAX];

static struct replica *replica_at(int i)
{
    return nodes[i].cluster->replica;
}

/* ---- Entries ---- */

static struct entry_seen *find_entry(uint64_t index, uint64_t term)
{
    size_t at = (size_t)((index * 0x9e3779b97f4a7c15u ^ term * 0xd1342543de82ef95u) >> 20) & (all.cap - 1);
    while (all.entries[at].index != 0 && (all.entries[at].index != index || all.entries[at].term != term))
        at = (at + 1) & (all.cap - 1);
    return &all.entries[at];
}

static void grow_entries(void)
{
    struct entry_seen *old = all.entries;
    size_t old_cap = all.cap;
    all.cap = old_cap == 0 ? 1 << 14 : old_cap * 2;
    all.entries = must(calloc(all.cap, sizeof *all.entries));
    for (size_t i = 0; i < old_cap; i++)
        if (old[i].index != 0)
            *find_entry(old[i].index, old[i].term) = old[i];
    free(old);
}

static void compare_entry(int i, uint64_t index, const struct log_entry *e, uint64_t term_before)
{
    uint64_t digest = XXH3_64bits_withSeed(e->blob->bytes + e->offset, e->len, term_before * 4 + e->type);
    if (2 * all.n_entries >= all.cap)
        grow_entries();
    struct entry_seen *seen = find_entry(index, e->term);
    if (seen->index != 0 && seen->digest != digest)
        fail("n%d has another entry than others at index %llu of term %llu", i + 1, (unsigned long long)index,
             (unsigned long long)e->term);
    all.n_entries += seen->index == 0;
    *seen = (struct entry_seen){index, e->term, digest};
}

static void check_log(int i)
{
    struct log *log = peek_log(replica_at(i));
    uint64_t last = log_last(log), last_term = log_term_at(log, last);
    if (last == each[i].last && last_term == each[i].last_term)
        return;
    if (each[i].verified == NULL)
        each[i].verified = must(calloc(CHECKS_INDEX_MAX, sizeof *each[i].verified));
    each[i].last = last;
    each[i].last_term = last_term;
    if (last >= CHECKS_INDEX_MAX)
        fail("the run is too long: index %llu", (unsigned long long)last);
    for (uint64_t index = last; index >= log_first(log); index--) {
        const struct log_entry *e = log_get(log, index);
        if (e == NULL || each[i].verified[index] == e->term)
            break;
        compare_entry(i, index, e, log_term_at(log, index - 1));
        each[i].verified[index] = e->term;
    }
    if (last > each[i].verified_to)
        each[i].verified_to = last;
}

/* ---- Leaders ---- */

static void check_leader(int i)
{
    struct replica *r = replica_at(i);
    const struct log *log = peek_log(r);
    uint64_t term = peek_term(r);
    bool leads = peek_leads(r) && log_vote_is_durable(log); /* The only voter is silent until then. */
    if (peek_leads(r) && !leads && peek_voters(r) > 1)
        fail("n%d leads in term %llu before its own vote is durable", i + 1, (unsigned long long)term);
    if (leads == each[i].led && term == each[i].led_term)
        return;
    each[i].led = leads;
    each[i].led_term = term;
    if (!leads || term >= CHECKS_TERMS_MAX)
        return;
    if (term > all.touched)
        all.touched = term;
    if (all.leaders[term] != 0 && all.leaders[term] != i + 1)
        fail("n%d and n%d both lead in term %llu", all.leaders[term], i + 1, (unsigned long long)term);
    all.leaders[term] = (uint8_t)(i + 1);
    bool has =
        all.commit <= log_last(log) && (all.commit < log_first(log) || log_term_at(log, all.commit) == all.commit_term);
    if (all.commit_seen_in < term && !has)
        fail("n%d leads in term %llu without the entry at index %llu, which was committed before", i + 1,
             (unsigned long long)term, (unsigned long long)all.commit);
}

/* A deposed leader may adopt its successor's clock before it steps down: none of its new entries can commit. */
static void check_leader_clock(int i)
{
    const struct replica *r = replica_at(i);
    bool was_ready = each[i].ready_term == peek_term(r), deposed = nodes[i].cluster->clock.told_term > peek_term(r);
    if (!peek_leads(r) || deposed || (!was_ready && !replica_ready(r)))
        return;
    uint64_t clock_ms = cluster_clock_ms(nodes[i].cluster);
    if (was_ready && clock_ms < each[i].clock_ms)
        fail("the clock of the leader n%d goes back by %llu ms", i + 1,
             (unsigned long long)(each[i].clock_ms - clock_ms));
    each[i].ready_term = peek_term(r);
    each[i].clock_ms = clock_ms;
}

/* `each` holds the last term and vote that the node considered durable, or has promised to a peer. */
static void check_vote(int i)
{
    uint64_t term = peek_term(replica_at(i)), vote = peek_vote(replica_at(i));
    if (term == each[i].term && vote == each[i].vote)
        return;
    if (!nodes[i].disk_lost && term < each[i].term)
        fail("n%d goes back from term %llu to %llu", i + 1, (unsigned long long)each[i].term, (unsigned long long)term);
    if (!nodes[i].disk_lost && term == each[i].term && each[i].vote != 0)
        fail("n%d had voted for n%llu in term %llu, and has forgotten it (n%llu)", i + 1,
             (unsigned long long)each[i].vote, (unsigned long long)term, (unsigned long long)vote);
    each[i].term = term;
    each[i].vote = vote;
}

static void check_durable_term(int i)
{
    const struct log *log = peek_log(replica_at(i));
    if (log_vote_is_durable(log))
        check_vote(i);
    else if (log_term_at(log, log_durable(log)) > peek_durable_term(replica_at(i)) &&
             log_durable(log) > store_applied(nodes[i].cluster->store))
        fail("n%d has fsynced an entry before its term", i + 1);
}

void checks_frame(int i, uint8_t kind, const void *head, size_t len)
{
    struct raft_message m;
    uint64_t round;
    if (!all.is_suspended && kind == FRAME_VOTE_RESULT && frame_small_decode(kind, head, len, &m, &round) == 0 &&
        m.request_vote_result.vote_granted && !m.request_vote_result.pre_vote &&
        m.request_vote_result.term == peek_term(replica_at(i)))
        check_vote(i);
}

/* ---- Commit, applied, state ---- */

static void check_commit(int i)
{
    struct replica *r = replica_at(i);
    const struct log *log = peek_log(r);
    uint64_t commit = peek_commit(r);
    if (commit < each[i].commit)
        fail("the commit index of n%d goes back from %llu to %llu", i + 1, (unsigned long long)each[i].commit,
             (unsigned long long)commit);
    if (peek_applied(r) > commit)
        fail("n%d has applied up to %llu, but committed up to %llu only", i + 1, (unsigned long long)peek_applied(r),
             (unsigned long long)commit);
    each[i].commit = commit;
    if (commit <= all.commit || commit > log_last(log) || commit < log_first(log))
        return;
    while (profile.operators && all.commit < commit)
        members_committed(peek_log(r), ++all.commit);
    all.commit = commit;
    all.commit_term = log_term_at(log, commit);
    all.commit_seen_in = peek_term(r);
}

static void check_state(int i)
{
    const struct store *s = nodes[i].cluster->store;
    uint64_t applied = store_applied(s);
    if (applied == each[i].applied)
        return;
    if (applied < each[i].applied)
        fail("the state of n%d goes back from index %llu to %llu", i + 1, (unsigned long long)each[i].applied,
             (unsigned long long)applied);
    if (applied >= CHECKS_INDEX_MAX)
        fail("the run is too long: index %llu", (unsigned long long)applied);
    each[i].applied = applied;
    if (applied > all.highest)
        all.highest = applied;
    struct point *p = &all.points[applied],
                 here = {store_hash(s), store_applied_term(s), store_clock_ms(s), store_revision(s)};
    trace(here.hash);
    if (p->term != 0 && p->term != here.term)
        fail("n%d applied an entry of term %llu at index %llu, another node one of term %llu", i + 1,
             (unsigned long long)here.term, (unsigned long long)applied, (unsigned long long)p->term);
    if (p->term != 0 && p->hash != here.hash)
        fail("the state of n%d differs from another node's at index %llu", i + 1, (unsigned long long)applied);
    if (p->term != 0 && (p->clock_ms != here.clock_ms || p->revision != here.revision))
        fail("at index %llu n%d stands at %llu ms and revision %llu, another node at %llu and %llu",
             (unsigned long long)applied, i + 1, (unsigned long long)here.clock_ms, (unsigned long long)here.revision,
             (unsigned long long)p->clock_ms, (unsigned long long)p->revision);
    *p = here;
}

static void forget(int i)
{
    if (each[i].verified != NULL)
        memset(each[i].verified, 0, (each[i].verified_to + 1) * sizeof *each[i].verified);
    each[i].life = nodes[i].life;
    each[i].commit = each[i].applied = each[i].last = each[i].last_term = each[i].led_term = each[i].verified_to = 0;
    each[i].led = false;
    each[i].ready_term = 0;
}

void checks_node(int i)
{
    if (all.is_suspended || !node_counts(&nodes[i]) || replica_awaits_state(replica_at(i)))
        return;
    if (each[i].life != nodes[i].life)
        forget(i);
    check_log(i);
    lost_logs_check(i);
    damaged_logs_check(i);
    check_durable_term(i);
    check_leader(i);
    check_leader_clock(i);
    check_commit(i);
    if (!nodes[i].cluster->damaged) /* Else an entry may be applied by halves, and nothing is made of it. */
        check_state(i);
    if (profile.operators)
        members_node(i);
    structures_sample(i);
}

/* ---- Answers ---- */

WRAPPED(store_apply);
WRAPPED(op_run);

static uint64_t last_work; /* Of a batch, up to the end of the last command that ran. */
static bool has_published; /* In that batch. Each whole node counts the subscribers that it knows of. */

void __wrap_op_run(struct op_context *cx, const struct command *c)
{
    static unsigned depth;
    size_t reply_at = cx->out->len;
    depth++;
    __real_op_run(cx, c);
    if (--depth == 0)
        work_versions_note_command(c, reply_at, cx->out->len);
    last_work = cx->work.done;
    has_published |= profile.whole && (c->op == OP_PUBLISH || c->op == OP_SPUBLISH);
}

static int node_of(const struct store *s)
{
    int i = 0;
    while (i < n_nodes && nodes[i].cluster->store != s)
        i++;
    return i;
}

static uint64_t digest_of(const struct feed *f)
{
    struct feed_item item;
    uint64_t digest = 0;
    for (size_t at = 0; feed_next(f, &at, &item);) {
        digest = XXH3_64bits_withSeed(item.key.base, item.key.len, digest + item.kind + item.revision * 4);
        digest = XXH3_64bits_withSeed(item.message.base, item.message.len, digest);
        digest += item.kind == FEED_CHANGE ? XXH3_64bits(item.event, strlen(item.event)) : 0;
    }
    return digest | 1;
}

static void compare(uint64_t *seen, uint64_t digest, int i, const char *what, uint64_t index)
{
    if (*seen != 0 && *seen != digest)
        fail("n%d %s the entry at index %llu in another way than others", i + 1, what, (unsigned long long)index);
    *seen = digest;
}

/* Whether anybody reads there just now or not. */
static void check_leases(uint64_t applied, uint64_t term)
{
    for (int i = 0; i < n_nodes && profile.lease_ms > 0; i++)
        if (node_counts(&nodes[i]) && peek_applied(replica_at(i)) < applied &&
            peek_has_lease(replica_at(i), term, node_now_us(&nodes[i])))
            fail("n%d may read by its lease, and lacks entry %llu, which is applied", i + 1,
                 (unsigned long long)applied);
}

static void check_backlog(const struct store *s)
{
    if (profile.backlog_bytes != 0 && node_of(s) < n_nodes && store_dirty_bytes(s) > profile.backlog_bytes &&
        !nodes[node_of(s)].cluster->damaged)
        fail("n%d applies an entry with %zu bytes of unmerged rows (limit: %zu)", node_of(s) + 1, store_dirty_bytes(s),
             profile.backlog_bytes);
}

int __wrap_store_apply(struct store *s, uint64_t index, uint64_t term, const uint8_t *batch, size_t len,
                       struct outcome_buf *ret_outcomes, enum store_applied *ret)
{
    if (all.is_suspended || s->is_recovering)
        return __real_store_apply(s, index, term, batch, len, ret_outcomes, ret);
    check_backlog(s);
    check_leases(index, term);
    uint64_t lookups = s->script_cache.lookups;
    last_work = 0;
    has_published = false;
    work_versions_begin_entry(s, index);
    int i = node_of(s), rc = __real_store_apply(s, index, term, batch, len, ret_outcomes, ret);
    work_versions_end_entry(index, rc == 0 ? ret_outcomes : NULL);
    const struct listeners *l = &nodes[i].cluster->listeners;
    if (store_level(s) < LEVEL_SERVED && !profile.directed) /* A directed test may append entries by itself. */
        fail("n%d applies entry %llu at feature level %u", i + 1, (unsigned long long)index, store_level(s));
    all.level = store_level(s) > all.level ? store_level(s) : all.level;
    work_script_check_entry(index, bytes_at(batch, len));
    if (rc != 0 || index >= CHECKS_INDEX_MAX || nodes[i].may_heal)
        return rc;
    if (s->script_cache.lookups != lookups && !(store_has_omitted_replies(s) && s->original.len > 0))
        fail("n%d runs a script while it applies entry %llu", i + 1, (unsigned long long)index);
    if (store_script_mismatches(s) != 0)
        fail("n%d finds that the effects in entry %llu do not fit its state", i + 1, (unsigned long long)index);
    if (!has_published && !store_has_omitted_replies(s))
        compare(&all.digests[index].answers, XXH3_64bits_withSeed(ret_outcomes->base, ret_outcomes->len, *ret) | 1, i,
                "answers", index);
    /* Work decides where a batch is cut, so any difference may change a result. */
    compare(&all.digests[index].work, last_work + 1, i, "counts the work of", index);
    if (history_on(&l->history))
        compare(&all.digests[index].changes, digest_of(&l->feed), i, "tells of", index);
    if (all.follow != nullptr && index > all.answered)
        all.follow(s);
    all.answered = index > all.answered ? index : all.answered;
    return rc;
}

void checks_follow_entries(void (*follow)(struct store *s))
{
    all.follow = follow;
}

uint64_t checks_last_batch(void)
{
    return all.answered;
}

unsigned checks_feature_level(void)
{
    return all.level;
}

/* ---- Stamps ---- */

#define CLOCK_MS_MAX (1u << 16)
#define STEP_SLACK_US 3000 /* Milliseconds are counted whole. */

static uint64_t stamped_us[CLOCK_MS_MAX]; /* When the replicated clock first was there. */

WRAPPED(batch_stamp);

static void check_step(int i, uint64_t before_ms, uint64_t clock_ms)
{
    uint64_t then_us = before_ms < CLOCK_MS_MAX ? stamped_us[before_ms] : 0;
    if (then_us != 0 && clock_ms > before_ms &&
        (clock_ms - before_ms) * 1000 * 1000 / profile.clock_fastest > world.now_us - then_us + STEP_SLACK_US)
        fail("n%d lets %llu ms of the replicated clock pass in %.3f ms", i + 1,
             (unsigned long long)(clock_ms - before_ms), (double)(world.now_us - then_us) / 1e3);
}

/* A member that this leader has met, and that does not allow the level; 0: there is none. */
static int left_behind_by(int i, unsigned level)
{
    struct replica_status s;
    replica_status(replica_at(i), &s);
    for (size_t m = 0; m < s.n_members; m++) {
        int id = (int)s.members[m].member.id;
        if (id <= profile.n_nodes && (s.members[m].was_met || id == i + 1) && nodes[id - 1].level_max < level)
            return id;
    }
    return 0;
}

/* Of those who take themselves for leaders, any may be the one that proposes it. */
static void check_level(const uint8_t *batch)
{
    struct batch_header h;
    int left = 0;
    if (batch_header_decode(batch, BATCH_HEADER_BYTES, &h) != 0 || h.level == 0)
        return;
    for (int i = 0; i < n_nodes; i++)
        if (node_is_open(&nodes[i]) && peek_leads(replica_at(i)) && (left = left_behind_by(i, h.level)) == 0)
            return;
    if (left != 0)
        fail("the feature level is raised to %u, which n%d does not allow", h.level, left);
}

void __wrap_batch_stamp(uint8_t *batch, uint64_t clock_ms)
{
    check_level(batch);
    for (int i = 0; i < n_nodes && !profile.whole && !all.is_suspended;
         i++) /* A process can read only its own clock. */
        if (node_counts(&nodes[i]) && peek_leads(replica_at(i)) && cluster_clock_ms(nodes[i].cluster) == clock_ms)
            check_step(i, store_clock_ms(nodes[i].cluster->store), clock_ms);
    if (clock_ms < CLOCK_MS_MAX && stamped_us[clock_ms] == 0)
        stamped_us[clock_ms] = world.now_us;
    __real_batch_stamp(batch, clock_ms);
}

/* ---- The end ---- */

void checks_remember_applied(void)
{
    all.applied_before = all.highest;
}

bool checks_caught_up(int i)
{
    return store_applied(nodes[i].cluster->store) >= all.applied_before;
}

uint64_t checks_entries_behind(void)
{
    uint64_t n = 0;
    for (int i = 0; i < n_nodes; i++)
        if (nodes[i].up && members_count(i) && !checks_caught_up(i))
            n += all.applied_before - store_applied(nodes[i].cluster->store);
    return n;
}

void checks_all_caught_up(void)
{
    for (int i = 0; i < n_nodes; i++) {
        if (nodes[i].gone || !members_count(i))
            continue;
        if (nodes[i].cluster->store == nullptr)
            fail("n%d does not run in the end", i + 1);
        if (!checks_caught_up(i))
            fail("n%d has applied up to %llu only; long ago others were at %llu", i + 1,
                 (unsigned long long)store_applied(nodes[i].cluster->store), (unsigned long long)all.applied_before);
    }
}

void checks_describe(void)
{
    static const char *const roles[] = {"follower", "candidate", "leader"};
    for (int i = 0; i < n_nodes && world.verbose; i++) {
        struct replica_status s;
        printf("n%d ", i + 1);
        if (!node_is_open(&nodes[i])) {
            printf("down\n");
            continue;
        }
        replica_status(replica_at(i), &s);
        printf("%s in term %llu, leader %llu, log %llu..%llu, durable %llu, commit %llu, applied %llu%s%s; matches:",
               roles[s.role], (unsigned long long)s.term, (unsigned long long)s.leader, (unsigned long long)s.first,
               (unsigned long long)s.last, (unsigned long long)s.durable, (unsigned long long)s.commit,
               (unsigned long long)s.applied, s.installing ? ", installing" : "",
               nodes[i].paused_until_us > world.now_us ? ", paused" : "");
        for (size_t k = 0; k < s.n_members; k++)
            printf(" n%llu %llu%s", (unsigned long long)s.members[k].member.id, (unsigned long long)s.members[k].match,
                   s.members[k].link_up ? "" : " (no link)");
        printf("\n");
    }
}

/* ---- A run ---- */

void checks_suspend(void)
{
    all.is_suspended = true;
}

bool checks_are_suspended(void)
{
    return all.is_suspended;
}

void checks_begin(void)
{
    all.is_suspended = false;
    all.level = LEVEL_SERVED;
    read_checks_begin();
    structures_begin();
    if (all.points == NULL) {
        all.points = must(calloc(CHECKS_INDEX_MAX, sizeof *all.points));
        all.digests = must(calloc(CHECKS_INDEX_MAX, sizeof *all.digests));
        all.leaders = must(calloc(CHECKS_TERMS_MAX, 1));
        grow_entries();
    }
}

void checks_end(void)
{
    memset(all.points, 0, (all.highest + 1) * sizeof *all.points);
    memset(all.digests, 0, (all.answered + 1) * sizeof *all.digests);
    memset(stamped_us, 0, sizeof stamped_us);
    memset(all.leaders, 0, all.touched + 1);
    memset(all.entries, 0, all.cap * sizeof *all.entries);
    all.n_entries = 0;
    all.answered = all.highest = all.touched = all.commit = all.commit_term = all.commit_seen_in = all.applied_before =
        0;
    for (int i = 0; i < NODES_MAX; i++) {
        forget(i);
        each[i].term = each[i].vote = 0;
    }
}

void checks_release(void)
{
    free(all.points);
    free(all.digests);
    free(all.leaders);
    free(all.entries);
    for (int i = 0; i < NODES_MAX; i++)
        free(each[i].verified);
    memset(&all, 0, sizeof all);
    memset(each, 0, sizeof each);
    memset(stamped_us, 0, sizeof stamped_us);
}
