/* scenarios_members.c - scenarios with membership changes. */
#include "tests/sim/scenarios/scenarios_internal.h"
#include "tests/sim/clients.h"
#include "tests/sim/faults.h"
#include "tests/sim/greet.h"
#include "tests/sim/members.h"
#include "tests/sim/peek.h"
#include <stdio.h>
#include <string.h>

/* ---- A membership change is undone ---- */

/* Does the follower dial all other members at their committed addresses, and nobody else? */
static bool follower_dials_members(void)
{
    for (int k = 0; k < NODES_MAX; k++) {
        const struct peek_member *m = k != scene.follower ? members_find(members_now(), id_of(k)) : NULL;
        if (strcmp(greet_address(scene.follower, k), m != NULL ? m->address : "") != 0)
            return false;
    }
    return true;
}

/* An isolated leader adds or moves a member, and dials the new address at once. Its successor truncates the change, and
 * no later change is committed that would correct the links. Clients pause, so that no snapshot corrects them either. */
void undone_change(void)
{
    struct replica_change change = {.kind = CHANGE_ADD, .address = "unused"};
    if (percent(CHANCE_SCENARIOS, 50)) {
        change = (struct replica_change){.kind = CHANGE_ADDRESS, .id = id_of(any_node_but(scene.leader))};
        snprintf(change.address, sizeof change.address, "%s.1", nodes[change.id - 1].address);
    }
    clients_hold(HOLD_US);
    isolate_leader(-1);
    if (!propose(scene.leader, &change))
        return;
    expect(has_new_leader, "the followers of an isolated leader have no new leader");
    scene.follower = scene.leader;
    settle();
    expect(follower_dials_members, "an old leader still dials the address of an undone membership change");
}

/* ---- The members change while a snapshot is being created ---- */

static bool log_is_compacted(void)
{
    return old_leader_leads() && log_first(peek_log(replica_at(scene.leader))) > scene.missing + 1;
}

static bool follower_has_caught_up(void)
{
    return node_counts(&nodes[scene.follower]) && peek_applied(replica_at(scene.follower)) > scene.missing;
}

static bool snapshot_is_being_created(void)
{
    return old_leader_leads() && peek_creates_snapshot(replica_at(scene.leader));
}

static bool snapshot_has_begun_or_arrived(void)
{
    return snapshot_is_being_created() || follower_has_caught_up();
}

/* A learner needs a snapshot. While the leader creates one, it keeps demoting and promoting another member. */
void changes_during_snapshot(void)
{
    scene.follower = any_node_but(scene.leader);
    if (!demote_follower())
        return;
    settle();
    scene.missing = replica_last(replica_at(scene.follower)) + 1;
    nodes[scene.follower].stays_down = true;
    node_stop(scene.follower, NODE_KILLED, 0);
    if (!await(log_is_compacted))
        return;
    faults_start_rest();
    int other = any_voter_but(scene.leader);
    for (uint64_t end_us = world.now_us + RECOVERY_US; !follower_has_caught_up();) {
        if (world.now_us >= end_us || !world_run_until(end_us, hooks, snapshot_has_begun_or_arrived))
            fail("n%d has no snapshot after %d ms of membership changes", scene.follower + 1, RECOVERY_US / 1000);
        enum change_kind kind = is_voter(other) ? CHANGE_DEMOTE : CHANGE_PROMOTE;
        propose(scene.leader, &(struct replica_change){.kind = kind, .id = id_of(other)});
        world_run(world.now_us + RETRY_US, hooks);
    }
}

/* The leader learns within two comparisons of the states which voter has room. */
void snapshot_without_room(void)
{
    scene.follower = any_node_but(scene.leader);
    scene.missing = replica_last(replica_at(scene.follower)) + 1;
    nodes[scene.follower].stays_down = true;
    node_stop(scene.follower, NODE_KILLED, 0);
    if (!await(log_is_compacted))
        return;
    nodes[scene.leader].lacks_snapshot_room = true;
    faults_start_rest();
    if (!world_run_until(world.now_us + 3 * RECOVERY_US, hooks, follower_has_caught_up))
        fail("n%d gets no snapshot, although only n%d lacks room for one", scene.follower + 1, scene.leader + 1);
    nodes[scene.leader].lacks_snapshot_room = false;
}
