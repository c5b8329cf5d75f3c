/* sweep_replica.c - a cluster whose nodes run out of memory at any call, libraft's own included, or one of whose disks
 * fails at any: a node may stop and say why; nothing acknowledged is lost, no two stories are told, and once nothing
 * fails any more all agree. */
#include "tests/support/fakecluster.h"
#include "tests/sweep/sweep.h"

#define FOUNDERS 3
#define ENTRY_BYTES 300 /* Few of them fit into the log's memory. */
#define STATE_SMALL 3000
#define STATE_LARGE 300000 /* Two pieces of a snapshot. */
#define PATIENCE_MS 20000

/* What a cluster goes through while something fails, and what must come of it when nothing does. */
struct story {
    size_t nodes;
    void (*live)(struct fakecluster *c);
    bool (*is_over)(struct fakecluster *c, void *ctx);
};

static void propose_many(struct fakecluster *c, int n)
{
    for (int i = 0; i < n; i++) {
        uint64_t leader = fakecluster_leader(c);
        if (leader != 0)
            fakecluster_propose(c, leader, ENTRY_BYTES);
        fakecluster_run(c, 5);
    }
}

/* The node whose disk fails at call sweep_plan.nth, and how; 0: none does. */
static struct {
    uint64_t node;
    enum fakedisk_fault fault;
} bad_disk;

static bool is_honest(uint64_t id, int rc)
{
    if (rc == REPLICA_EIO || rc == REPLICA_ENOSPC)
        return id == bad_disk.node;
    return rc == 0 || rc == REPLICA_ENOMEM;
}

static void start(struct fakecluster *c, uint64_t id)
{
    char error[256] = "";
    if (fakecluster_runs(c, id))
        return;
    if (id == bad_disk.node) /* A machine that starts again has forgotten what was to fail. */
        fakedisk_fail_at(fakecluster_disk(c, id), sweep_plan.nth, bad_disk.fault);
    int rc = fakecluster_start(c, id, error);
    if (!is_honest(id, rc) || (rc != 0 && error[0] == '\0'))
        fail_msg("call %" PRIu64 " failed, and node %" PRIu64 " says %d: %s", sweep_plan.nth, id, rc, error);
}

static void start_founders(struct fakecluster *c)
{
    for (uint64_t id = 1; id <= FOUNDERS; id++)
        start(c, id);
    fakecluster_until(c, fakecluster_has_leader, NULL, 3000);
}

static void checkpoint_all(struct fakecluster *c)
{
    for (uint64_t id = 1; id <= FOUNDERS; id++)
        if (fakecluster_runs(c, id))
            fakecluster_checkpoint(c, id);
}

static void stop(struct fakecluster *c, uint64_t id)
{
    if (id != 0 && fakecluster_runs(c, id))
        fakecluster_kill(c, id);
}

/* Elections, entries, reads, a node that was away and gets entries, or a snapshot when it was away for longer, a change
 * of leaders, and all that by one that was there before. */
static void live_on(struct fakecluster *c)
{
    start_founders(c);
    uint64_t leader = fakecluster_leader(c), away = leader % FOUNDERS + 1;
    stop(c, away);
    propose_many(c, 10);
    if (leader != 0)
        fakecluster_read(c, leader);
    start(c, away);
    fakecluster_run(c, 300);
    stop(c, away);
    propose_many(c, 30);
    checkpoint_all(c);
    propose_many(c, 10);
    start(c, away);
    fakecluster_run(c, 1500);
    leader = fakecluster_leader(c);
    stop(c, leader);
    fakecluster_run(c, 1500);
    propose_many(c, 5);
    start_founders(c);
    fakecluster_run(c, 300);
}

static const struct story life = {FOUNDERS, live_on, fakecluster_agrees};

/* ---- The members change ---- */

static const struct replica_change changes[] = {{.kind = CHANGE_ADD, .id = 4, .address = "node4:7000"},
                                                {.kind = CHANGE_PROMOTE, .id = 4},
                                                {.kind = CHANGE_REMOVE, .id = 1}};
#define CHANGES_N (sizeof changes / sizeof *changes)

/* Asks whoever leads until it is done. What there was no memory for is not in the log. */
static bool is_changed(struct fakecluster *c, void *ctx)
{
    uint64_t leader = fakecluster_leader(c), id, index;
    char why[CHANGE_WHY_MAX] = "";
    if (leader == 0)
        return false;
    struct replica *r = fakecluster_replica(c, leader);
    uint64_t last = replica_last(r);
    int rc = replica_change(r, ctx, &id, &index, why);
    if ((rc != 0 && why[0] == '\0') || (rc == CHANGE_ENOMEM && replica_last(r) != last))
        fail_msg("call %" PRIu64 " failed, and a change is refused with %d: %s", sweep_plan.nth, rc, why);
    if (rc == CHANGE_EHANDOVER)
        replica_transfer(r, 0);
    return rc == 0 || rc == CHANGE_EEXISTS || rc == CHANGE_EALREADY || rc == CHANGE_ENOENT;
}

/* One joins by a snapshot and gets a vote, another leaves. */
static void live_changing(struct fakecluster *c)
{
    start_founders(c);
    propose_many(c, 30);
    checkpoint_all(c);
    propose_many(c, 10);
    for (size_t i = 0; i < CHANGES_N; i++) {
        fakecluster_until(c, is_changed, (void *)&changes[i], 3000);
        start(c, 4);
        propose_many(c, 3);
    }
}

static bool are_changed(struct fakecluster *c, void *ctx)
{
    struct replica_status s;
    for (size_t i = 0; i < CHANGES_N; i++)
        if (!is_changed(c, (void *)&changes[i]))
            return false;
    if (!fakecluster_members_agree(c, ctx))
        return false;
    replica_status(fakecluster_replica(c, fakecluster_leader(c)), &s);
    bool right = s.n_members == 3;
    for (size_t i = 0; i < s.n_members; i++)
        right = right && s.members[i].member.voter && s.members[i].member.id == i + 2;
    return right;
}

static const struct story growth = {FOUNDERS + 1, live_changing, are_changed};

/* ---- Whatever fails ---- */

static struct fakecluster *begin(const struct story *s, size_t state_bytes)
{
    struct fakecluster *c = fakecluster_new(&(struct fakecluster_options){.n = s->nodes,
                                                                          .founders = FOUNDERS,
                                                                          .seed = 3,
                                                                          .keep_entries = 5,
                                                                          .keep_bytes = 2048,
                                                                          .log_memory_bytes = 1000,
                                                                          .state_bytes = state_bytes});
    for (uint64_t id = 1; id <= s->nodes; id++)
        fakecluster_may_fail(c, id, true);
    return c;
}

/* Nothing fails any more. */
static void end(struct fakecluster *c, const struct story *s)
{
    fakecluster_calm(c);
    fakecluster_until(c, s->is_over, NULL, PATIENCE_MS);
    propose_many(c, 3);
    bool is_over = fakecluster_until(c, s->is_over, NULL, PATIENCE_MS);
    if (fakecluster_trouble(c) != NULL || !is_over)
        fail_msg("call %" PRIu64 "%s failed: %s", sweep_plan.nth, sweep_plan.on ? " and all after it" : "",
                 is_over ? fakecluster_trouble(c) : "the nodes do not agree");
    fakecluster_free(c);
}

/* The nth call of one node's disk fails. False: there are not so many. */
static bool without_disk(const struct story *s, uint64_t id, enum fakedisk_fault fault)
{
    struct fakecluster *c = begin(s, STATE_LARGE);
    const struct fakedisk *d = fakecluster_disk(c, id);
    bad_disk.node = id;
    bad_disk.fault = fault;
    s->live(c);
    bad_disk.node = 0;
    bool hit = (fault == FAKEDISK_READ ? fakedisk_reads(d) : fakedisk_calls(d)) > sweep_plan.nth;
    end(c, s);
    return hit;
}

static void sweep_disks(const struct story *s, enum fakedisk_fault fault, uint64_t step)
{
    uint64_t first = sweep_first(&step), n = 0;
    if (sweep_is_sample()) {
        step *= 5;
        first = step / 2;
    }
    sweep_plan.on = false;
    for (uint64_t id = 1; id <= s->nodes; id++)
        for (sweep_plan.nth = first; without_disk(s, id, fault); sweep_plan.nth += step)
            n++;
    print_message("%" PRIu64 " runs\n", n);
}

static const struct story *story; /* Of the sweep in progress. */

static void scenario(void)
{
    struct fakecluster *c = begin(story, STATE_SMALL);
    sweep_arm();
    story->live(c);
    sweep_disarm();
    end(c, story);
}

static void sweep_story(const struct story *s)
{
    story = s;
    sweep(FAILING_MEMORY, 3, 16, scenario);
    sweep_disks(s, FAKEDISK_POWER, 23);
    sweep_disks(s, FAKEDISK_ERROR, 23);
    sweep_disks(s, FAKEDISK_FULL, 23);
    sweep_disks(s, FAKEDISK_READ, 1);
}

TEST(a_cluster_lives_on)
{
    sweep_story(&life);
}

TEST(members_change)
{
    sweep_story(&growth);
}

int main(void)
{
    failing_init();
    return unit_run(NULL, NULL);
}
