/* wall.c - see wall.h */
#include "tests/sim/wall.h"
#include "tests/sim/clients.h"
#include "tests/sim/nodes.h"
#include "tests/sim/profile.h"
#include "tests/sim/world.h"

#define EPOCH_MS 1800000240000 /* One minute before a multiple of five minutes. */
#define FAULT_GAP_US_MAX 3000000
#define WRONG_MS_MAX 3600000
#define STEP_MS_MAX 4000

struct wall wall;
static int64_t offset_ms, highest_offset_ms, wrong_ms[NODES_MAX];
static int wrong_node;
static uint64_t faults_end_us;

uint64_t wall_of_majority_ms(void)
{
    return world.now_us / 1000 + (uint64_t)offset_ms;
}

uint64_t wall_highest_ms(void)
{
    return world.now_us / 1000 + (uint64_t)highest_offset_ms;
}

uint64_t wall_of_node_ms(int node)
{
    return wall_of_majority_ms() + (uint64_t)wrong_ms[node];
}

void wall_step(int node, int64_t ms)
{
    wrong_ms[node] += ms;
}

static void set_all(int64_t ahead_ms)
{
    offset_ms = EPOCH_MS + ahead_ms;
    if (offset_ms > highest_offset_ms)
        highest_offset_ms = offset_ms;
    say("all wall clocks are set to %+lld ms", (long long)ahead_ms);
}

static int64_t some_error_ms(uint64_t max_ms)
{
    return (int64_t)below(CHANCE_WALL, 2 * max_ms) - (int64_t)max_ms;
}

static void disturb(struct event *e)
{
    uint64_t gap_us = below(CHANCE_WALL, FAULT_GAP_US_MAX);
    bool is_last = world.now_us + gap_us >= faults_end_us;
    (void)e;
    if (wall.fault == WALL_ONE_WRONG) {
        wrong_ms[wrong_node] = some_error_ms(WRONG_MS_MAX);
        say("the wall clock of n%d is set to %+lld ms", wrong_node + 1, (long long)wrong_ms[wrong_node]);
    } else if (wall.fault == WALL_STEPS) {
        set_all(some_error_ms(STEP_MS_MAX));
    } else if (wall.jumped_from_ms != 0 && wall.fault == WALL_JUMP_BACK) {
        set_all(0);
    } else if (wall.jumped_from_ms == 0 && !wall.holds_jump && !is_last) {
        wall.jumped_from_ms = wall_of_majority_ms();
        set_all(WALL_JUMP_S * 1000ll);
    }
    if (!is_last)
        world_in(gap_us, -1, disturb);
}

void wall_begin(uint64_t fault_ms)
{
    bool has_faults = profile.jobs || (!profile.whole && workload_script_may_run());
    wall = (struct wall){.fault = has_faults ? (enum wall_fault)below(CHANCE_WALL, WALL_FAULTS) : WALL_RIGHT};
    if (wall.fault == WALL_ONE_WRONG && profile.operators) /* That node could become the only voter. */
        wall.fault = WALL_STEPS;
    offset_ms = highest_offset_ms = has_faults || profile.whole ? EPOCH_MS : 0;
    memset(wrong_ms, 0, sizeof wrong_ms);
    wrong_node = (int)below(CHANCE_WALL, (uint64_t)profile.n_nodes);
    faults_end_us = world.now_us + fault_ms * 1000;
    if (wall.fault != WALL_RIGHT)
        world_in(0, -1, disturb);
}
