/* nodes.c - see nodes.h */
#include "tests/sim/nodes.h"
#include "tests/sim/checks.h"
#include "tests/sim/clients.h"
#include "tests/sim/daemons.h"
#include "tests/sim/disks.h"
#include "tests/sim/faults.h"
#include "tests/sim/greet.h"
#include "tests/sim/members.h"
#include "tests/sim/net.h"
#include "tests/sim/peek.h"
#include "tests/sim/priorities.h"
#include "tests/sim/profile.h"
#include "tests/sim/wall.h"
#include "tests/sim/workloads/schedule_probes.h"
#include "tests/sim/world.h"
#include "node/server/commands/scripts.h"
#include "raft/link/frames.h"
#include "tests/support/version_steps.h"
#include <stddef.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SLOW_CLOCK_RATE 100     /* In thousandths. */
#define ROLL_US 8000000         /* An upgrade of all takes so long. */
#define HISTORY_BYTES (1 << 15) /* Two chunks. */
#define NODE_RETRY_US 500000    /* Between starts, while the disk does not let it start. */
#define EXPELLED_STARTS_PERCENT 30
#define SLICE_GAP_US 500
#define TURN_GATHER_US 2000
#define APPLY_SLOW_PERCENT 5
#define APPLY_SLOW_US 30000
#define RESERVE_BYTES (64 << 10)
#define AWAKE_US 1000000 /* After a pause. */

struct sim_node nodes[NODES_MAX];
int n_nodes;
static const uint8_t cluster_id[16] = "sim";

/* Its calls are the node's own, see take_disk(). */
static struct sim_node *node_of_io(struct io *io)
{
    return (struct sim_node *)(void *)((char *)(uintptr_t)io->ops - offsetof(struct sim_node, ops));
}

bool node_is_open(const struct sim_node *n)
{
    return n->up && !n->lacks_cluster;
}

bool node_counts(const struct sim_node *n)
{
    return node_is_open(n) && !n->dying && !n->stopping && fakedisk_powered(n->disk);
}

bool node_is_judged(int i)
{
    return nodes[i].up && members_count(i);
}

/* ---- Clocks and turns ---- */

uint64_t node_now_us(const struct sim_node *n)
{
    return n->clock_us + (world.now_us - n->clock_since_us) * n->clock_rate / 1000;
}

/* Where entries are applied one by one some take long, and the turns meanwhile have no time for the next. */
static void apply(struct sim_node *n)
{
    if (world.now_us < n->applies_us)
        return;
    if (profile.applies_singly && !profile.directed && percent(CHANCE_APPLY, APPLY_SLOW_PERCENT))
        n->applies_us = world.now_us + below(CHANCE_APPLY, APPLY_SLOW_US);
    cluster_apply(n->cluster);
}

static void take_another_turn(struct event *e)
{
    node_wants_turn(e->node);
}

static void turn(struct event *e)
{
    struct sim_node *n = &nodes[e->node];
    n->turn_due = false;
    apply(n);
    cluster_flush(n->cluster);
    requests_check(n->cluster->requests);
    uint64_t wait_ms = requests_wait_ms(n->cluster->requests), at_us = world.now_us + 1000 * wait_ms;
    if (wait_ms == 0) { /* Entries are applied between two slices of a long read. */
        world_in(below(CHANCE_BUDGETS, SLICE_GAP_US), e->node, take_another_turn);
    } else if (wait_ms < REQUESTS_TICK_MS && (n->timer_us <= world.now_us || at_us < n->timer_us)) {
        n->timer_us = at_us;
        world_in(1000 * wait_ms, e->node, take_another_turn);
    }
}

void node_wants_turn(int i)
{
    if (nodes[i].turn_due || !nodes[i].up)
        return;
    nodes[i].turn_due = true;
    world_in(profile.turns_gather ? below(CHANCE_GATHER, TURN_GATHER_US) : 0, i, turn);
}

/* ---- struct io: the disk's, with time, chance and links put in ---- */

static uint64_t io_now_ms(struct io *io)
{
    return node_now_us(node_of_io(io)) / 1000;
}

static uint64_t io_wall_us(struct io *io)
{
    return wall_of_node_ms(node_of_io(io)->index) * 1000 + world.now_us % 1000;
}

static uint64_t io_now_us(struct io *io)
{
    return node_now_us(node_of_io(io));
}

/* What a start draws first is its lot, of which there are 65,535 (raft/peer_dirs.h). In so many runs an old copy would
 * draw that of the directory it stands for, and pass for it. */
static uint64_t io_random(struct io *io)
{
    struct sim_node *n = node_of_io(io);
    uint64_t drawn = chance(CHANCE_NODES);
    if (n->lot_of == n->life)
        return drawn;
    while (drawn % UINT16_MAX == n->lot)
        drawn = chance(CHANCE_NODES);
    n->lot = drawn % UINT16_MAX;
    n->lot_of = n->life;
    return drawn;
}

static void timer_rings(struct event *e)
{
    struct sim_node *n = &nodes[e->node];
    if (n->timer_ms != e->a || n->timer_ms * 1000 > node_now_us(n))
        return; /* It was set anew, or the clock is slower than it was then. */
    n->timer_ms = 0;
    replica_timer(n->cluster->replica);
    node_wants_turn(e->node);
}

static void set_timer(struct sim_node *n, uint64_t at_ms)
{
    uint64_t now = node_now_us(n), left = at_ms * 1000 > now ? at_ms * 1000 - now : 0;
    n->timer_ms = at_ms;
    world_in((left * 1000 + n->clock_rate - 1) / n->clock_rate, n->index, timer_rings)->a = at_ms;
}

static void io_timer(struct io *io, uint64_t at_ms)
{
    set_timer(node_of_io(io), at_ms);
}

static void disk_works(struct event *e)
{
    fakedisk_run_one(nodes[e->node].disk, (enum io_lane)e->a);
    node_wants_turn(e->node);
}

uint64_t node_disk_us(const struct sim_node *n)
{
    uint64_t us = NODE_DISK_US_MIN + n->sync_us + below(CHANCE_DISKS, profile.disk_us);
    if (percent(CHANCE_DISKS, profile.disk_slow_percent))
        us += below(CHANCE_DISKS, 60000);
    if (n->slow_until_us > world.now_us)
        us += below(CHANCE_DISKS, 400000);
    return us;
}

static void io_submit(struct io *io, enum io_lane lane, struct io_job *job)
{
    struct sim_node *n = node_of_io(io);
    n->disk_ops->submit(io, lane, job);
    uint64_t us = node_disk_us(n);
    if (!n->stopping)
        world_in(us, n->index, disk_works)->a = (uint64_t)lane;
}

/* Just voted, and back before the election is over. */
static void lose_power(struct event *e)
{
    node_stop(e->node, NODE_LOST_POWER, 1000 + below(CHANCE_NODES, 5000));
}

static void io_send(struct io *io, uint64_t peer, uint8_t kind, const void *head, size_t head_len,
                    const struct io_slice *slices, size_t n)
{
    struct sim_node *from = node_of_io(io);
    if (!node_counts(from))
        return;
    checks_frame(from->index, kind, head, head_len);
    net_send(from->index, peer, kind, head, head_len, slices, n);
    if (kind == FRAME_VOTE_RESULT && from->vote_kills_until_us > world.now_us &&
        peek_term(from->cluster->replica) > from->vote_kills_term && peek_vote(from->cluster->replica) != 0)
        world_in(below(CHANCE_NODES, 2000), from->index, lose_power);
}

static void io_peer(struct io *io, uint64_t peer, const char *address)
{
    if (profile.operators)
        greet_peer(node_of_io(io)->index, peer, address);
}

static size_t io_backlog(struct io *io, uint64_t peer)
{
    return profile.directed ? net_backlog(node_of_io(io)->index, (int)peer - 1) : 0;
}

static int io_space(struct io *io, uint64_t *ret_free)
{
    if (!node_of_io(io)->is_low_on_space)
        return IO_EIO; /* Not known, which counts as enough. */
    *ret_free = RESERVE_BYTES / 2;
    return 0;
}

static void take_disk(struct sim_node *n, struct fakedisk *disk)
{
    struct io *io = fakedisk_io(disk);
    n->disk = disk;
    n->disk_ops = io->ops;
    n->ops = *io->ops;
    n->ops.now_ms = io_now_ms;
    n->ops.now_us = io_now_us;
    n->ops.wall_us = io_wall_us;
    n->ops.random = io_random;
    n->ops.timer = io_timer;
    n->ops.submit = io_submit;
    n->ops.send = io_send;
    n->ops.peer = io_peer;
    n->ops.backlog = io_backlog;
    n->ops.space = io_space;
    io->ops = &n->ops;
    disks_mount(n->index + 1, disk);
}

/* ---- What the cluster asks of its owner ---- */

/* A loop looks at the time once a turn, as libuv's does, and a turn may last. */
/* No time passes while a node computes, and its frames leave at once. */
static uint64_t owner_cpu_us(void *ctx)
{
    (void)ctx;
    return 0;
}

static void owner_flush_links(void *ctx)
{
    (void)ctx;
}

static uint64_t owner_now(void *ctx)
{
    const struct sim_node *n = ctx;
    bool same_turn = n->turn_us != 0 && world.now_us <= n->paused_until_us;
    return (same_turn ? n->turn_us : node_now_us(n)) / 1000;
}

static void owner_log(void *ctx, int level, const char *text)
{
    static const char *const levels[] = {"error: ", "warning: ", "", ""};
    say("n%d %s%s", ((struct sim_node *)ctx)->index + 1, levels[level & 3], text);
}

static void owner_die(void *ctx, enum node_exit status, const char *why)
{
    struct sim_node *n = ctx;
    if (n->cluster->replica != NULL)
        replica_stop(n->cluster->replica); /* A process would not come back from this. */
    if (n->dying || n->stopping || !fakedisk_powered(n->disk))
        return;
    say("n%d stops with status %d: %s", n->index + 1, (int)status, why);
    snprintf(n->exit_why, sizeof n->exit_why, "%s", why);
    n->expelled = (status == NODE_EXIT_EXPELLED && members_may_expel(n->index)) ||
                  (status == NODE_EXIT_DATA_DIR && n->may_find_conflict && strstr(why, "history conflict") != NULL);
    if (!n->expelled && (status != NODE_EXIT_DISK || !n->wounded))
        fail("n%d stops with status %d: %s", n->index + 1, (int)status, why);
    n->dying = true;
}

#define PAGE_BYTES 4096u
#define DRAIN_TRIES 30

/* As the daemon does: hand over, give what is in flight its time, end, quarantine the state, start. */
static void heal(struct event *e)
{
    struct sim_node *n = &nodes[e->node];
    char error[256], name[STORE_QUARANTINE_NAME_MAX];
    uint64_t index = store_applied(n->cluster->store);
    int rc = replica_transfer(n->cluster->replica, 0);
    bool in_flight = rc == 0 || rc == REPLICA_EBUSY || !requests_idle(n->cluster->requests);
    if ((e->a < DRAIN_TRIES && in_flight) || replica_begins_log(n->cluster->replica)) {
        world_in(20000, e->node, heal)->a = e->a + 1;
        return;
    }
    node_stop(e->node, NODE_DIED, 1000 + below(CHANCE_NODES, 300000));
    n->quarantined = store_quarantine(n->dir, index, error, name) == 0;
}

static void owner_damaged(void *ctx, const char *why)
{
    struct sim_node *n = ctx;
    if (n->dying || n->stopping || !fakedisk_powered(n->disk))
        return;
    if (!n->may_heal)
        fail("n%d finds its state damaged: %s", n->index + 1, why);
    world_in(1000, n->index, heal);
}

/* A node has healed once it has fetched a state after its quarantine. */
static void note_healing(struct sim_node *n)
{
    if (n->may_heal && n->quarantined)
        n->may_heal = replica_awaits_state(n->cluster->replica);
}

void node_look_at_state(int i)
{
    struct sim_node *n = &nodes[i];
    if (n->up)
        note_healing(n); /* A state that was fetched a moment ago is not the damaged one. */
    if (n->up && n->may_heal && !n->cluster->damaged && !replica_awaits_state(n->cluster->replica))
        cluster_condemn(n->cluster, "a look at all of it");
}

static bool others_are_whole(int i)
{
    for (int k = 0; k < n_nodes; k++)
        if (k != i && nodes[k].may_heal)
            return false;
    return true;
}

/* SQLite knows no page of zeros but at places where nothing stands. */
static void zero_page(struct sim_node *n, uint8_t *bytes, size_t page)
{
    memset(bytes + page * PAGE_BYTES, 0, PAGE_BYTES);
    say("n%d loses page %zu of its state", n->index + 1, page + 1);
}

void node_lose_page(int i, uint64_t which)
{
    struct sim_node *n = &nodes[i];
    size_t len = 0;
    uint8_t *bytes = fakedisk_bytes(n->disk, STORE_FILE, &len);
    size_t pages = len / PAGE_BYTES;
    if (n->may_heal || n->wounded || pages < 3 || !others_are_whole(i))
        return;
    size_t page = 1 + which % (pages - 1);
    if (bytes[page * PAGE_BYTES] == 0)
        return; /* No page of a tree. The rest of a long key may be there: in an index it would be another key then. */
    n->may_heal = true;
    n->quarantined = false;
    zero_page(n, bytes, page);
}

static void snapshot_made(struct event *e)
{
    struct sim_node *n = &nodes[e->node];
    char path[64], error[256] = "";
    struct snapshot_info info;
    if (n->lacks_snapshot_room) {
        cluster_snapshot_made(n->cluster, "not enough disk space", NULL);
        return;
    }
    snprintf(path, sizeof path, "%s/%s", n->dir, REPLICA_SNAPSHOT_FILE);
    int rc = snapshot_make(n->dir, path, NULL, error, &info);
    if (rc == STORE_ECORRUPT && n->may_heal)
        cluster_condemn(n->cluster, error);
    else if (rc != 0 && !n->wounded && fakedisk_powered(n->disk))
        fail("n%d cannot make a snapshot: %s", n->index + 1, error);
    n->n_snapshots_made += rc == 0;
    cluster_snapshot_made(n->cluster, rc == 0 ? NULL : error, &info);
    node_wants_turn(e->node);
}

static int owner_make(void *ctx)
{
    world_in(1000 + below(CHANCE_DISKS, 100000), ((struct sim_node *)ctx)->index, snapshot_made);
    return 0;
}

static void snapshot_checked(struct event *e)
{
    struct sim_node *n = &nodes[e->node];
    char path[64], error[256] = "";
    struct snapshot_info info;
    snprintf(path, sizeof path, "%s/%s", n->dir, STORE_INCOMING);
    bool is_corrupt = n->n_snapshots_to_corrupt > 0;
    if (is_corrupt) {
        n->n_snapshots_to_corrupt--;
        fakedisk_tamper(n->disk, STORE_INCOMING, 0, PAGE_BYTES, 0xff);
    }
    int rc = snapshot_check(path, cluster_id, NULL, error, &info);
    if (rc != 0 && !is_corrupt && !n->wounded && !profile.pages_lost && fakedisk_powered(n->disk))
        fail("a snapshot came to n%d damaged: %s", n->index + 1, error);
    cluster_snapshot_checked(n->cluster, rc == 0);
    node_wants_turn(e->node);
}

static bool owner_find_zone(void *ctx, struct bytes name, int64_t from_s, struct zone_edition *ret)
{
    (void)from_s;
    return schedule_probes_find_zone((int)((struct sim_node *)ctx - nodes), name, ret);
}

static int owner_check(void *ctx)
{
    world_in(1000 + below(CHANCE_DISKS, 50000), ((struct sim_node *)ctx)->index, snapshot_checked);
    return 0;
}

/* ---- Housekeeping, as the timers of loop.c do ---- */

static void note_expiry(int i)
{
    const struct cluster *c = nodes[i].cluster;
    if (c->own_index > store_applied(c->store))
        faults_at_expiry(i);
}

static void expire_keys(struct event *e)
{
    struct cluster *c = nodes[e->node].cluster;
    cluster_expire(c);
    note_expiry(e->node);
    node_wants_turn(e->node);
}

static void note_promotion(struct sim_node *n)
{
    n->cluster->promotion.done = false;
    n->join->wants_vote = false;
    n->join->replaces = 0;
}

static void keep_house(struct event *e)
{
    struct sim_node *n = &nodes[e->node];
    struct cluster *c = n->cluster;
    if (n->paused_until_us + AWAKE_US >= world.now_us)
        n->awake_ms = node_now_us(n) / 1000;
    clients_check_deadlines(e->node);
    if (percent(CHANCE_DISKS, profile.flush_percent))
        store_checkpoint_soon(c->store);
    cluster_housekeep(c);
    note_expiry(e->node);
    note_healing(n);
    if (c->promotion.done)
        note_promotion(n);
    uint64_t due_ms = cluster_next_expiry_in_ms(c);
    if (due_ms <= 20)
        world_in(due_ms * 1000, e->node, expire_keys);
    world_in(10000 + below(CHANCE_NODES, 10000), e->node, keep_house);
    node_wants_turn(e->node);
}

/* ---- Starting ---- */

static void fill_members(struct replica_member members[NODES_MAX])
{
    for (int k = 0; k < profile.n_nodes; k++) {
        members[k].id = (uint64_t)k + 1;
        members[k].voter = true;
        snprintf(members[k].address, sizeof members[k].address, "n%d", k + 1);
    }
}

enum cluster_age nodes_cluster_age(void)
{
    uint64_t draw = profile.jobs ? world.seed / 3 : world.seed; /* The remainder has selected the workload of jobs. */
    return profile.directed ? CLUSTER_IS_NEW : (enum cluster_age)(draw % 3);
}

static unsigned level_max_of(const struct sim_node *n)
{
    bool is_first_start = n->level_max == 0 && n->join == NULL;
    bool is_held = nodes_cluster_age() == CLUSTER_IS_HELD || (nodes_cluster_age() == CLUSTER_RISES && is_first_start);
    return is_held ? LEVEL_SERVED : LEVEL_NEWEST;
}

/* Many commands then exceed the limit on changes. The other workloads expect their commands to succeed. */
static bool has_small_changes(void)
{
    return workload_runs(&work_any) && world.seed % 3 == 0;
}

bool nodes_have_small_budgets(void)
{
    return world.seed % 4 == 0;
}

/* So that ordinary commands have batches cut short, and ordinary reads count as long. */
static struct requests_budgets draw_small_budgets(void)
{
    return (struct requests_budgets){.entry = (uint32_t)between(CHANCE_BUDGETS, 2, 16) * BATCH_BUDGET_UNIT,
                                     .reads = (uint32_t)between(CHANCE_BUDGETS, 100, 800),
                                     .free_read = (uint32_t)between(CHANCE_BUDGETS, 1, 90),
                                     .replay_bytes = REQUESTS_BUDGETS.replay_bytes,
                                     .slice_us = world.seed % 8 == 0 ? REQUESTS_BUDGETS.slice_us : 0};
}

static int open_cluster(struct sim_node *n, char error[256])
{
    static struct replica_member members[NODES_MAX];
    fill_members(members);
    n->level_max = level_max_of(n);
    struct cluster_options o = {
        .io = fakedisk_io(n->disk),
        .store = {.dir = n->dir,
                  .cluster_id = cluster_id,
                  .cache_bytes = profile.cache_bytes,
                  .backlog_bytes_max = profile.backlog_bytes,
                  .due_bytes_max = profile.backlog_bytes / 32,
                  .reads_ahead = profile.reads_ahead,
                  .checkpoint_bytes = profile.checkpoint_bytes,
                  .script_host = &scripts_host},
        .replica = {.id = (uint64_t)n->index + 1,
                    .members = n->join != NULL ? n->join->members : members,
                    .n_members = n->join != NULL ? n->join->n_members : (size_t)profile.n_nodes,
                    .joins = n->join != NULL,
                    .address = n->address,
                    .joined_at = n->join != NULL ? n->join->since : 0,
                    .election_timeout_ms = NODE_ELECTION_MS,
                    .heartbeat_ms = 30,
                    .lease_ms = profile.lease_ms,
                    .apply_us = profile.applies_singly ? 0 : UINT_MAX,
                    .segment_bytes = profile.segment_bytes,
                    .log_memory_bytes = profile.log_memory_bytes,
                    .pending_bytes_max = profile.backlog_bytes != 0 ? profile.log_memory_bytes : 0,
                    .reserve_bytes = RESERVE_BYTES,
                    .keep_entries = profile.keep_entries,
                    .keep_bytes = profile.keep_bytes,
                    .keeps_on_demand = !profile.keeps_always,
                    .snapshot_bytes_per_s = profile.snapshot_bytes_per_s},
        .wants_vote = n->join != NULL && n->join->wants_vote,
        .replaces = n->join != NULL ? n->join->replaces : 0,
        .value_bytes_max = has_small_changes() ? 512 : 1 << 20,
        .change_bytes_max = between(CHANCE_MEMORY, 1, 4) << (has_small_changes()         ? 10
                                                             : workload_script_may_run() ? 19
                                                                                         : 26),
        .queue_bytes_max = 1 << 20,
        .quota_bytes = profile.quota_bytes == 0 && workload_runs(&work_any) ? UINT64_MAX : profile.quota_bytes,
        .dirty_bytes_max = 1 << 24,
        .history_bytes = workload_runs(&work_watch) || workload_runs(&work_any) ? HISTORY_BYTES : 0,
        .history_value_bytes = 1, /* One chunk. */
        .reads_by_lease = profile.lease_ms > 0,
        .script_timeout_ms = 1000,
        .leader_priority = priorities_of(n->index),
        .level_max = n->level_max,
        .conns = &clients_conns,
        .owner = {n, owner_now, owner_log, owner_die, owner_damaged, owner_make, owner_check, owner_find_zone,
                  owner_cpu_us, owner_flush_links},
    };
    if (profile.workload == &work_versions) {
        o.value_bytes_max = STEP_VALUE_BYTES_MAX;
        o.change_bytes_max = STEP_CHANGE_BYTES_MAX;
    }
    memcpy(o.replica.cluster_id, cluster_id, sizeof cluster_id);
    int rc = cluster_open(n->cluster, &o, error);
    if (rc == 0 && nodes_have_small_budgets())
        n->cluster->for_requests.budgets = draw_small_budgets();
    if (rc == 0 && world.seed % 7 < 2) /* Scripts then often wait for the entries before them. */
        n->cluster->for_requests.budgets.replay_bytes = world.seed % 7 * 500;
    return rc;
}

static void new_clock(struct sim_node *n)
{
    n->clock_us = below(CHANCE_NODES, 1000000000); /* A monotonic clock begins anywhere. */
    n->clock_since_us = world.now_us;
    n->clock_rate = between(CHANCE_NODES, profile.clock_slowest, profile.clock_fastest);
}

/* The process that could not start ends. */
static void give_back(struct sim_node *n)
{
    bool lost_power = !fakedisk_powered(n->disk);
    n->stopping = true;
    fakedisk_power_off(n->disk);
    cluster_close(n->cluster);
    if (lost_power)
        fakedisk_crash(n->disk);
    else
        fakedisk_kill(n->disk);
    n->stopping = false;
}

static void start_again(struct event *e)
{
    if (!nodes[e->a].up && !nodes[e->a].stays_down && !nodes[e->a].gone)
        node_start((int)e->a);
}

/* One that is healed without having been damaged would hide whatever made it so. */
static bool lacks_state(struct sim_node *n, char error[256])
{
    struct replica_status s;
    replica_status(n->cluster->replica, &s);
    bool quarantined = n->cluster->quarantine_name[0] != '\0';
    n->may_heal = n->may_heal || (quarantined && n->wounded); /* A file that cannot be read may look damaged. */
    n->quarantined = n->quarantined || quarantined;
    if (n->may_heal || (!quarantined && !s.awaits_state))
        return false;
    snprintf(error, 256, "its log begins at %llu, and the state before is missing: %.120s", (unsigned long long)s.first,
             n->cluster->quarantine_why);
    return true;
}

void node_start(int i)
{
    struct sim_node *n = &nodes[i];
    char error[256] = "";
    n->life++;
    n->dying = n->turn_due = n->expelled = false;
    n->timer_ms = 0;
    n->paused_until_us = n->turn_us = n->awake_ms = 0;
    memset(&n->scripts, 0, sizeof n->scripts);
    n->wounded = n->full || n->failing;
    new_clock(n);
    if (profile.whole) {
        daemon_start(n);
        return;
    }
    int rc = open_cluster(n, error);
    if (rc == 0 && lacks_state(n, error))
        rc = NODE_EXIT_DATA_DIR;
    if (rc != 0 || n->dying || !fakedisk_powered(n->disk)) {
        n->gone = rc == NODE_EXIT_EXPELLED && n->disk_lost; /* As before. */
        if (!n->gone && !n->wounded && fakedisk_powered(n->disk))
            fail("n%d does not start: %s", i + 1, error);
        say("n%d does not start: %s", i + 1, error);
        snprintf(n->exit_why, sizeof n->exit_why, "%s", error);
        give_back(n);
        n->failing = false; /* It has had its error. */
        world_in(NODE_RETRY_US, -1, start_again)->a = (uint64_t)i;
        return;
    }
    n->up = true;
    say("n%d starts: applied %llu", i + 1, (unsigned long long)store_applied(n->cluster->store));
    world_in(1000, i, keep_house);
    net_node_started(i);
}

/* ---- Ending ---- */

/* The power may go in the middle of a write. */
static void cut_power(struct sim_node *n)
{
    if (percent(CHANCE_DISKS, 60)) {
        fakedisk_fail_at(n->disk, fakedisk_calls(n->disk) + below(CHANCE_DISKS, 4), FAKEDISK_POWER);
        fakedisk_work_one(n->disk, percent(CHANCE_DISKS, 80) ? IO_LANE_LOG : IO_LANE_SPARE);
    }
    fakedisk_power_off(n->disk);
}

static void tear_down(struct sim_node *n)
{
    replica_stop(n->cluster->replica);
    while (replica_busy(n->cluster->replica)) /* One job's end may be the next one's beginning. */
        fakedisk_run_one(n->disk, IO_LANE_SPARE);
    requests_close(n->cluster->requests);
    listeners_release(&n->cluster->listeners);
    replica_close(n->cluster->replica);
    store_abandon(n->cluster->store);
    outcome_buf_release(&n->cluster->outcomes);
    free(n->cluster->events);
    zone_watch_reset(&n->cluster->zone_watch);
    memset(&n->core, 0, sizeof n->core);
}

void node_stop(int i, enum node_end how, uint64_t restart_us)
{
    static const char *const words[] = {"is killed", "loses power", "has stopped"};
    struct sim_node *n = &nodes[i];
    if (!n->up)
        return;
    say("n%d %s", i + 1, words[how]);
    if (!profile.whole)
        clients_node_ended(i);
    n->stopping = true;
    if (how == NODE_LOST_POWER)
        cut_power(n);
    fakedisk_power_off(n->disk); /* A process that is dead writes nothing more. */
    if (profile.whole)
        daemon_end(n, how == NODE_LOST_POWER);
    else
        tear_down(n);
    if (how == NODE_LOST_POWER)
        fakedisk_crash(n->disk);
    else
        fakedisk_kill(n->disk);
    n->up = n->dying = n->stopping = n->failing = false;
    n->life++;
    if (!profile.whole)
        net_node_ended(i);
    world_in(restart_us, -1, start_again)->a = (uint64_t)i;
}

/* A whole node that was killed has left files open. */
static void free_disk(struct sim_node *n)
{
    if (!daemons_have_leaked())
        fakedisk_free(n->disk);
}

void node_change_disk(int i, struct fakedisk *disk, const char *words)
{
    struct sim_node *n = &nodes[i];
    node_stop(i, NODE_LOST_POWER, 10000 + below(CHANCE_NODES, 2000000));
    say("n%d %s", i + 1, words);
    free_disk(n);
    take_disk(n, disk);
    n->full = n->failing = false;
    n->disk_lost = true;
}

void node_give_up(int i)
{
    node_stop(i, NODE_KILLED, 0);
    nodes[i].gone = true;
    say("n%d is given up", i + 1);
}

int node_at(const char *address)
{
    size_t len = strcspn(address, ".");
    for (int i = 0; i < n_nodes; i++)
        if (nodes[i].up && strcspn(nodes[i].address, ".") == len && strncmp(nodes[i].address, address, len) == 0)
            return i;
    return -1;
}

void node_pause(int i, uint64_t us)
{
    if (!nodes[i].up)
        return;
    if (nodes[i].paused_until_us < world.now_us)
        nodes[i].turn_us = 0;
    if (nodes[i].paused_until_us < world.now_us + us)
        nodes[i].paused_until_us = world.now_us + us;
    say("n%d pauses for %llu ms", i + 1, (unsigned long long)us / 1000);
}

void node_stall(int i, uint64_t us)
{
    bool runs = nodes[i].paused_until_us < world.now_us;
    node_pause(i, us);
    if (runs)
        nodes[i].turn_us = node_now_us(&nodes[i]);
}

static void set_rate(struct sim_node *n, uint64_t rate)
{
    n->clock_us = node_now_us(n);
    n->clock_since_us = world.now_us;
    n->clock_rate = rate;
    if (n->timer_ms != 0)
        set_timer(n, n->timer_ms); /* Its moment was reckoned at the old rate. */
}

static void clock_recovers(struct event *e)
{
    set_rate(&nodes[e->node], e->a);
}

void node_slow_clock(int i, uint64_t us)
{
    struct sim_node *n = &nodes[i];
    if (n->clock_rate < profile.clock_slowest)
        return; /* It is slow already. */
    world_in(us, i, clock_recovers)->a = n->clock_rate;
    set_rate(n, profile.lease_ms > 0 ? profile.clock_fastest / 2 : SLOW_CLOCK_RATE);
}

/* ---- Around each event ---- */

enum gate nodes_gate(const struct event *e, uint64_t *ret_until)
{
    if (e->node < 0)
        return GATE_RUN;
    const struct sim_node *n = &nodes[e->node];
    if (!n->up || n->life != e->life)
        return GATE_VOID;
    if (n->paused_until_us <= world.now_us)
        return GATE_RUN;
    *ret_until = n->paused_until_us;
    /* A process that wakes up in poll() meets what has come in before it looks at the time. */
    if (e->run == timer_rings || e->run == keep_house)
        *ret_until += below(CHANCE_NODES, 3000);
    return GATE_LATER;
}

/* A supervisor leaves a node alone that was expelled; now and then somebody starts it all the same. */
static void node_has_died(int i)
{
    bool expelled = nodes[i].expelled;
    node_stop(i, NODE_DIED, 10000 + below(CHANCE_NODES, 500000));
    if (expelled)
        nodes[i].gone = nodes[i].wounded || !percent(CHANCE_OPERATORS, EXPELLED_STARTS_PERCENT);
}

static void look_after(int i)
{
    if (!nodes[i].up)
        return;
    if (!fakedisk_powered(nodes[i].disk))
        node_stop(i, NODE_LOST_POWER, 10000 + below(CHANCE_NODES, 2000000));
    else if (nodes[i].dying)
        node_has_died(i);
}

/* A node dies of what it does itself, or of what the world does. */
void nodes_after(const struct event *e)
{
    if (e->node >= 0)
        look_after(e->node);
    for (int i = 0; i < n_nodes && e->node < 0; i++)
        look_after(i);
}

static void check_after(const struct event *e)
{
    if (e->node >= 0 && nodes[e->node].up && nodes[e->node].life == e->life)
        checks_node(e->node);
    nodes_after(e);
}

const struct world_hooks nodes_hooks = {nodes_gate, check_after, checks_describe};

int nodes_leader(void)
{
    int leader = -1;
    for (int i = 0; i < n_nodes; i++)
        if (node_is_open(&nodes[i]) && replica_ready(nodes[i].cluster->replica) &&
            (leader < 0 || replica_term(nodes[i].cluster->replica) > replica_term(nodes[leader].cluster->replica)))
            leader = i;
    return leader;
}

/* ---- A run ---- */

static void furnish(int i)
{
    struct sim_node *n = &nodes[i];
    n->index = i;
    snprintf(n->dir, sizeof n->dir, DISKS_PREFIX "%d", i + 1);
    snprintf(n->address, sizeof n->address, "n%d", i + 1);
    take_disk(n, fakedisk_new(chance(CHANCE_DISKS)));
}

void nodes_extend(int i)
{
    for (; n_nodes <= i; n_nodes++) {
        furnish(n_nodes);
        nodes[n_nodes].gone = true;
    }
}

void node_add(uint64_t id, const char *address, const struct sim_join *join)
{
    int i = (int)id - 1;
    nodes_extend(i);
    struct sim_node *n = &nodes[i];
    n->gone = false;
    n->join = must(malloc(sizeof *join));
    *n->join = *join;
    snprintf(n->address, sizeof n->address, "%s", address);
    say("n%d is new, at %s", i + 1, address);
    world_in(1000 + below(CHANCE_OPERATORS, 200000), -1, start_again)->a = (uint64_t)i;
}

/* A rolling upgrade: one after the other is stopped, and starts as the program that is tested. */
static void roll(struct event *e)
{
    node_stop((int)e->a, NODE_KILLED, 1000 + below(CHANCE_FILES, 500000));
}

void nodes_create(void)
{
    memset(nodes, 0, sizeof nodes);
    for (int i = 0; i < NODES_MAX; i++)
        nodes[i].cluster = &nodes[i].core;
    n_nodes = profile.n_nodes;
    for (int i = 0; i < n_nodes; i++)
        furnish(i);
}

void nodes_begin(void)
{
    nodes_create();
    for (int i = 0; i < n_nodes; i++) {
        node_start(i);
        if (profile.upgrades || (profile.jobs && nodes_cluster_age() == CLUSTER_RISES))
            world_in(1000000 + below(CHANCE_FILES, ROLL_US), -1, roll)->a = (uint64_t)i;
    }
}

/* Next to nothing that a flush can meet is left when a cluster has healed. */
void nodes_ease(void)
{
    profile.flush_percent = 1;
}

void nodes_end(void)
{
    for (int i = 0; i < n_nodes; i++) {
        node_stop(i, NODE_KILLED, 0);
        free_disk(&nodes[i]);
        free(nodes[i].join);
        disks_mount(i + 1, NULL);
    }
}
