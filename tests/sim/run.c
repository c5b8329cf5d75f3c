/* run.c - see run.h */
#include "tests/sim/run.h"
#include "tests/sim/checks.h"
#include "tests/sim/clients.h"
#include "tests/sim/lost_logs.h"
#include "tests/sim/members.h"
#include "tests/sim/neighbors.h"
#include "tests/sim/net.h"
#include "tests/sim/nodes.h"
#include "tests/sim/operators.h"
#include "tests/sim/priorities.h"
#include "tests/sim/profile.h"
#include "tests/sim/rollbacks.h"
#include "tests/sim/scenarios/scenarios.h"
#include "tests/sim/strangers.h"
#include "tests/sim/structures.h"
#include "tests/sim/wall.h"
#include "tests/sim/whole/whole.h"
#include "tests/sim/workloads/workers.h"
#include "tests/sim/world.h"
#include <sqlite3.h>
#include <stdio.h>

#define HEAL_MS 4000
#define HEAL_BUSY_MS 1000 /* The first of them with as many requests as before. */
#define CALM_MS 5000
#define DRAIN_MS_MAX 90000
#define SLOW_DRAIN_MS_MAX 450000
#define DRAIN_THINK_US 40000
#define DRAIN_STEP_MS 100
#define QUIET_MS 6000
#define CATCH_UP_MS 1000
#define EXPIRE_MS 3000
#define CALM_ANSWERS_MIN 40

static void run_for(uint64_t ms)
{
    world_run(world.now_us + ms * 1000, &nodes_hooks);
}

/* A cluster may complete only two jobs per second if it has a few KiB of memory, or if its work budgets are so small
 * that each ordinary command starts the pause that follows a heavy entry. */
static bool is_slow(void)
{
    return profile.backlog_bytes != 0 || nodes_have_small_budgets();
}

static void drain_jobs(void)
{
    const char *left;
    unsigned limit_ms = is_slow() ? SLOW_DRAIN_MS_MAX : DRAIN_MS_MAX;
    profile.think_us = DRAIN_THINK_US;
    for (uint64_t ms = 0; (left = workers_drain()) != NULL; ms += DRAIN_STEP_MS) {
        if (ms >= limit_ms)
            fail("%u ms after the calm phase, %s", limit_ms, left);
        run_for(DRAIN_STEP_MS);
    }
}

static uint64_t keys_with_ttl(void)
{
    uint64_t n = 0;
    for (int i = 0; i < n_nodes; i++)
        n += nodes[i].up ? store_keys_with_ttl(nodes[i].cluster->store) : 0;
    return n;
}

/* A tiny expiration queue removes only a few keys for each merge. */
static void let_keys_expire(void)
{
    for (uint64_t before = UINT64_MAX; profile.backlog_bytes != 0 && keys_with_ttl() > 0 && keys_with_ttl() < before;) {
        before = keys_with_ttl();
        run_for(EXPIRE_MS);
    }
}

/* With a few KiB of memory, a node applies only a few entries for each flush. It may be slow, but must not stall. */
static void let_nodes_catch_up(void)
{
    uint64_t before;
    checks_remember_applied();
    do {
        before = checks_entries_behind();
        run_for(CATCH_UP_MS);
    } while (profile.backlog_bytes != 0 && checks_entries_behind() > 0 && checks_entries_behind() < before);
}

static void judge(void)
{
    run_for(HEAL_BUSY_MS);
    clients_ease();
    nodes_ease();
    run_for(HEAL_MS - HEAL_BUSY_MS);
    clients_calm();
    checks_remember_applied();
    uint64_t before = clients_answers();
    operators_watch();
    run_for(CALM_MS);
    operators_look_back();
    uint64_t got = clients_answers() - before;
    if (got < CALM_ANSWERS_MIN)
        fail("no progress after healing: %llu answers in %d ms", (unsigned long long)got, CALM_MS);
    clients_check_nodes();
    if (profile.jobs)
        drain_jobs();
    faults_start_rest();
    clients_quiet();
    operators_settle();
    run_for(QUIET_MS - CATCH_UP_MS);
    let_keys_expire();
    let_nodes_catch_up();
    checks_all_caught_up();
    lost_logs_finish();
    if (profile.operators)
        members_finish();
    clients_finish();
    structures_finish();
}

static void tell(uint64_t seed)
{
    if (!world.verbose)
        return;
    checks_describe();
    printf("seed %llu: %d nodes, %zu faults, %llu events, %llu answers, digest %016llx\n", (unsigned long long)seed,
           n_nodes, faults_n(), (unsigned long long)world.events, (unsigned long long)clients_answers(),
           (unsigned long long)world.digest);
    tallies_print();
}

uint64_t run_seed(uint64_t seed, const struct run_options *o)
{
    struct fault_options faults = {o->fault_ms * 1000, o->skip};
    if (o->neighbors)
        return neighbors_run_seed(seed);
    if (o->whole)
        return whole_run_seed(seed, o);
    sqlite3_randomness(0, NULL); /* It keeps a state of its own, which must not come from the run before. */
    world_begin(seed);
    profile_begin(o->operators);
    scenarios_draw(o->scenarios);
    profile.pages_lost = o->lose_pages;
    profile.anything = o->anything;
    profile.revoke = o->revoke || (!o->crowd && !o->types && world.seed % 37 == 21);
    profile.crowd = o->crowd || world.seed % 19 == 12;
    profile.types = o->types || (!o->crowd && world.seed % 11 == 7);
    profile.jobs = o->jobs;
    profile.workload = o->workload;
    if (o->lose_pages) /* What one node has lost may be with one that stays down or loses all, and with nobody else. */
        profile.minority_stays_down = profile.disks_lost = false;
    profile.logs_lost = o->lose_logs;
    if (o->lose_logs) { /* If nobody else had the lost entries, only an intact majority can elect a leader. */
        profile.minority_stays_down = profile.disks_lost = profile.pages_lost = false;
        profile.voters_min = profile.voters_min > 3 ? profile.voters_min : 3;
    }
    profile.priorities = o->priorities;
    profile.priority_bits = chance(CHANCE_PRIORITIES);
    lost_logs_begin();
    wall_begin(o->fault_ms);
    checks_begin();
    members_begin();
    net_begin();
    clients_begin();
    nodes_begin();
    operators_begin();
    faults_begin(&faults);
    if (o->strangers)
        strangers_begin();
    if (profile.scenarios)
        scenarios_run(o->fault_ms, &nodes_hooks);
    else
        run_for(o->fault_ms);
    faults_cease();
    judge();
    if (!profile.priorities)
        rollbacks_run(&nodes_hooks);
    else if (!profile.operators) /* They leave learners, and their transfers suspend the priorities. */
        priorities_finish(&nodes_hooks);
    tell(seed);
    uint64_t digest = world.digest;
    clients_end();
    nodes_end();
    net_end();
    checks_end();
    world_end();
    return digest;
}
