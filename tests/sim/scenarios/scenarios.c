/* scenarios.c - see scenarios.h. It lists the scenarios and runs them one after another. */
#include "tests/sim/scenarios/scenarios.h"
#include "tests/sim/scenarios/scenarios_internal.h"
#include "tests/sim/profile.h"
#include <stdcountof.h>
#include <string.h>

#define SCENARIOS_PERCENT 3
#define PAUSE_US_MAX 600000 /* Between two scenarios. */

static const struct {
    const char *name;
    void (*run)(void);
} scenarios[] = {
    {"the newest log has the oldest term", newest_log_in_oldest_term},
    {"the newest log is a learner's", newest_log_on_learner},
    {"the leader fails while the disks are slow", failover_on_slow_disks},
    {"a membership change is undone", undone_change},
    {"a deposed leader reaches a minority", read_in_minority},
    {"a deposed leader reaches its successor's followers", read_among_new_followers},
    {"a deposed leader gets late acknowledgments", read_with_late_acks},
    {"an entry is replaced while it is being written", truncation_during_write},
    {"the power fails after a failed fsync", power_loss_after_failed_sync},
    {"a follower restarts during its reads", restarts_during_reads},
    {"the members change while a snapshot is being created", changes_during_snapshot},
    {"the leader has no room for a snapshot", snapshot_without_room},
    {"a committed batch is resent to a full disk", resend_to_full_disk},
    {"only the leader serves reads", steady_reads_on_leader},
    {"the quorum is lost during an attempt", outage_during_attempt},
    {"the leader fails while unused queues are reclaimed", failover_during_sweep},
    {"the power fails during a flush", power_loss_during_flush},
};
#define N_SCENARIOS countof(scenarios)

void scenarios_draw(bool always)
{
    profile.scenarios = percent(CHANCE_SCENARIOS, SCENARIOS_PERCENT) || always;
    if (!profile.scenarios)
        return;
    profile.n_nodes = percent(CHANCE_SCENARIOS, 50) ? 3 : 5; /* Only five nodes have a minority of two. */
    profile.operators = true;                             /* Links follow the configuration, and changes are checked. */
    profile.late_percent = profile.disk_slow_percent = 0; /* Either could delay an election without limit. */
}

void scenarios_run(uint64_t for_ms, const struct world_hooks *world_hooks)
{
    uint64_t end_us = world.now_us + for_ms * 1000;
    hooks = world_hooks;
    memset(&scene, 0, sizeof scene);
    for (uint64_t k = below(CHANCE_SCENARIOS, N_SCENARIOS); world.now_us < end_us; k = (k + 1) % N_SCENARIOS) {
        world_run(world.now_us + below(CHANCE_SCENARIOS, PAUSE_US_MAX), hooks);
        settle();
        say("scenario: %s; n%d leads in term %llu", scenarios[k].name, scene.leader + 1,
            (unsigned long long)scene.term);
        scenarios[k].run();
        restore();
    }
}
