/* replica_fixture.c - see replica_fixture.h. */
#include "tests/support/replica_fixture.h"
#include "store/codec/command.h"
#include "tests/sim/checks.h"
#include "tests/sim/disks.h"
#include "tests/sim/lost_logs.h"
#include "tests/sim/members.h"
#include "tests/sim/read_checks.h"
#include <inttypes.h>
#include <sqlite3.h>
#include <stdio.h>

#define FILL_VALUE_BYTES 50000
#define CHECKPOINT_POLLS_MAX 10
#define IN_FLIGHT_MS 100
#define JOINED_ID_MAX 5
#define READS_MAX 1024

uint64_t seed = 1;
struct read_counts reads;
struct change_result last_change;

static bool is_running;
static uint64_t reader, tickets[READS_MAX]; /* In the order of the reads. */

/* ---- Nodes ---- */

static int index_of(uint64_t id)
{
    assert_in_range(id, 1, NODES_MAX);
    return (int)id - 1;
}

struct sim_node *node(uint64_t id)
{
    return &nodes[index_of(id)];
}

struct replica *replica(uint64_t id)
{
    assert_true(node(id)->up);
    return node(id)->cluster->replica;
}

struct replica_status status(uint64_t id)
{
    struct replica_status s;
    replica_status(replica(id), &s);
    return s;
}

uint64_t leader(void)
{
    int index = nodes_leader();
    return index < 0 ? 0 : (uint64_t)index + 1;
}

static void add_node(uint64_t id)
{
    struct sim_join join = {.n_members = (size_t)profile.n_nodes};
    char address[NODE_ADDRESS_BYTES];
    for (size_t i = 0; i < join.n_members; i++) {
        join.members[i] = (struct replica_member){.id = i + 1, .voter = true};
        strcpy(join.members[i].address, nodes[i].address);
    }
    snprintf(address, sizeof address, "n%d", (int)id);
    node_add(id, address, &join);
    node(id)->stays_down = true;
}

void start(uint64_t id)
{
    assert_false(node(id)->up);
    if (index_of(id) >= profile.n_nodes && node(id)->join == NULL)
        add_node(id);
    node_start(index_of(id));
}

void start_all(void)
{
    for (int i = 0; i < profile.n_nodes; i++)
        if (!nodes[i].up && !nodes[i].expelled)
            node_start(i);
}

void kill_node(uint64_t id)
{
    node_stop(index_of(id), NODE_KILLED, 0);
}

void cut_power(uint64_t id)
{
    node_stop(index_of(id), NODE_LOST_POWER, 0);
}

void lose_state(uint64_t id)
{
    char error[256], name[STORE_QUARANTINE_NAME_MAX];
    cut_power(id);
    assert_int_equal(store_quarantine(node(id)->dir, 0, error, name), 0);
    node(id)->may_heal = node(id)->quarantined = true;
}

void cut_link(uint64_t from, uint64_t to)
{
    net_cut(index_of(from), index_of(to));
}

void isolate(uint64_t id)
{
    for (uint64_t other = 1; other <= JOINED_ID_MAX; other++) {
        if (other == id)
            continue;
        cut_link(id, other);
        cut_link(other, id);
    }
}

void reset_link(uint64_t from, uint64_t to)
{
    if (from != to)
        net_dial(index_of(from), index_of(to), 0);
}

bool lose_10_percent(const struct net_frame *f)
{
    (void)f;
    return !percent(CHANCE_FAULTS, 10);
}

bool lose_30_percent(const struct net_frame *f)
{
    (void)f;
    return !percent(CHANCE_FAULTS, 30);
}

/* ---- Time ---- */

static uint64_t events_before;

static bool has_run_event(void)
{
    return world.events > events_before;
}

bool run_event(uint64_t end_us)
{
    events_before = world.events;
    return world_run_until(end_us, &nodes_hooks, has_run_event);
}

void run_ms(uint64_t ms)
{
    world_run(world.now_us + ms * 1000, &nodes_hooks);
}

uint64_t now_ms(void)
{
    return world.now_us / 1000;
}

bool has_leader_other_than(uint64_t id)
{
    return leader() != 0 && leader() != id;
}

bool all_agree(void)
{
    if (leader() == 0)
        return false;
    const struct replica_status s = status(leader());
    for (size_t i = 0; i < s.n_members; i++) {
        uint64_t id = s.members[i].member.id;
        if (!node(id)->up || replica_leader(replica(id)) != s.id || store_applied(node(id)->cluster->store) != s.last ||
            status(id).n_members != s.n_members)
            return false;
    }
    checks_remember_applied();
    checks_all_caught_up();
    return true;
}

static bool try_to_elect(uint64_t id)
{
    if (has_leader_other_than(id))
        replica_transfer(replica(leader()), id);
    return leader() == id;
}

void elect(uint64_t id)
{
    await(try_to_elect(id), ELECTED_MS);
}

/* ---- Writes ---- */

static struct blob *new_write(const char *key, size_t len)
{
    struct buf batch = {0};
    uint8_t *value = must(calloc(1, len));
    const struct bytes args[] = {bytes_of_text(key), bytes_at(value, len)};
    memcpy(value, &world.now_us, sizeof world.now_us);
    batch_begin(&batch, 0, 0, 0);
    assert_true(command_add(&batch, OP_SET, 0, NULL, 0, args, 2) >= 0);
    batch_set_count(batch.base, 1);
    free(value);
    struct blob *blob = blob_own(batch.base, batch.len);
    if (blob == NULL) /* In a sweep. */
        buf_release(&batch);
    return blob;
}

static int propose_writes(uint64_t id, const char *key, size_t n, size_t len)
{
    struct blob *batches[REPLICA_PROPOSALS_MAX];
    size_t n_made = 0;
    while (n_made < n && (batches[n_made] = new_write(key, len)) != NULL)
        n_made++;
    int rc = n_made == n ? replica_propose(replica(id), batches, n) : REPLICA_ENOMEM;
    while (n_made > 0)
        blob_unref(batches[--n_made]);
    node_wants_turn(index_of(id));
    return rc;
}

int propose_together(uint64_t id, size_t n, size_t len)
{
    return propose_writes(id, "key", n, len);
}

int propose_at(uint64_t id)
{
    return propose_together(id, 1, ENTRY_BYTES);
}

static void propose_to_leader(const char *key, size_t len)
{
    await(leader() != 0, ELECTED_MS);
    assert_int_equal(propose_writes(leader(), key, 1, len), 0);
    run_ms(1);
}

void propose_many(size_t n, size_t len)
{
    for (size_t i = 0; i < n; i++)
        propose_to_leader("key", len);
}

uint64_t n_writes(uint64_t id)
{
    return store_revision(node(id)->cluster->store);
}

void fill_state(size_t bytes)
{
    char key[32];
    for (size_t filled = 0; filled < bytes; filled += FILL_VALUE_BYTES) {
        snprintf(key, sizeof key, "fill:%zu", filled);
        propose_to_leader(key, FILL_VALUE_BYTES);
    }
}

void checkpoint(uint64_t id)
{
    struct cluster *c = node(id)->cluster;
    store_checkpoint_soon(c->store);
    for (int i = 0; i < CHECKPOINT_POLLS_MAX && node_counts(node(id)); i++)
        cluster_poll_store(c);
    if (node_counts(node(id)) && !node(id)->wounded)
        assert_int_equal(store_durable(c->store), store_applied(c->store));
    node_wants_turn(index_of(id));
}

void checkpoint_all(void)
{
    run_ms(IN_FLIGHT_MS);
    for (uint64_t id = 1; id <= (uint64_t)n_nodes; id++)
        if (node(id)->up)
            checkpoint(id);
    run_ms(IN_FLIGHT_MS);
}

void write_and_compact(void)
{
    propose_many(COMPACTED_ENTRIES, 2 * profile.segment_bytes / COMPACTED_ENTRIES);
    checkpoint_all();
}

/* ---- Reads ---- */

static void on_read_ready(int i, uint64_t ticket, bool ok)
{
    while (reads.pending > 0 && i == index_of(reader) && tickets[reads.confirmed + reads.rejected] <= ticket) {
        reads.pending--;
        reads.confirmed += ok;
        reads.rejected += !ok;
    }
}

int read_at(uint64_t id)
{
    uint64_t n = reads.confirmed + reads.rejected + reads.pending;
    assert_true(n < READS_MAX);
    int rc = replica_read(replica(id), &tickets[n]);
    if (rc != 0)
        return rc;
    reader = id;
    reads.pending++;
    node_wants_turn(index_of(id));
    return 0;
}

/* ---- Membership ---- */

int change_at(uint64_t id, struct replica_change change)
{
    if (change.kind == CHANGE_ADD && change.address[0] == '\0')
        snprintf(change.address, sizeof change.address, "n%" PRIu64, change.id);
    uint64_t last = replica_last(replica(id));
    last_change.why[0] = '\0';
    int rc = replica_change(replica(id), &change, &last_change.id, &last_change.index, last_change.why);
    assert_true(rc == 0 || last_change.why[0] != '\0');
    assert_true(rc != CHANGE_ENOMEM || replica_last(replica(id)) == last);
    checks_node(index_of(id));
    if (rc == 0)
        node_wants_turn(index_of(id));
    return rc;
}

bool try_change(enum change_kind kind, uint64_t id)
{
    uint64_t at = leader();
    if (at == 0)
        return false;
    int rc = change_at(at, (struct replica_change){.kind = kind, .id = id});
    if (rc == CHANGE_EHANDOVER)
        replica_transfer(replica(at), 0);
    return rc == 0 || rc == CHANGE_EALREADY || rc == CHANGE_EEXISTS || rc == CHANGE_ENOENT;
}

/* ---- The cluster ---- */

static struct profile with_defaults(struct profile p)
{
    p.n_nodes = p.n_nodes != 0 ? p.n_nodes : 3;
    p.keep_entries = p.keep_entries != 0 ? p.keep_entries : 1000;
    p.keep_bytes = p.keep_bytes != 0 ? p.keep_bytes : 1 << 20;
    p.log_memory_bytes = p.log_memory_bytes != 0 ? p.log_memory_bytes : 64 << 10;
    p.segment_bytes = 64 << 10;
    p.cache_bytes = 1 << 20;
    p.checkpoint_bytes = 1 << 30;
    p.delay_us = 50;
    p.jitter_us = 100;
    p.disk_us = 250;
    p.clock_slowest = p.clock_fastest = 1000;
    p.applies_singly |= seed % 2 == 0;
    p.directed = true;
    p.operators = true; /* Links need a handshake and follow the configuration, and membership changes are checked. */
    return p;
}

void create_cluster(struct profile p)
{
    static bool has_disks;
    if (!has_disks)
        disks_init();
    has_disks = is_running = true;
    sqlite3_randomness(0, NULL);
    world.verbose = getenv("HOLDFAST_VERBOSE") != NULL;
    world_begin(seed);
    profile = with_defaults(p);
    reads = (struct read_counts){0};
    read_checks_on_ready = on_read_ready;
    lost_logs_begin();
    checks_begin();
    members_begin();
    net_begin();
    nodes_create();
    for (int i = 0; i < n_nodes; i++)
        nodes[i].stays_down = true;
}

void begin_cluster(struct profile p)
{
    create_cluster(p);
    start_all();
    elect(1);
    await(store_level(node(1)->cluster->store) == LEVEL_NEWEST && all_agree(), AGREED_MS);
}

void end_cluster(void)
{
    if (!is_running)
        return;
    is_running = false;
    nodes_end();
    net_end();
    checks_end();
    world_end();
}

static bool is_in_seed_loop;

void for_seeds(int n, void (*test)(void))
{
    const char *only = getenv("HOLDFAST_SEED");
    uint64_t first = only != NULL ? strtoull(only, NULL, 10) : 1, last = only != NULL ? first : (uint64_t)n;
    is_in_seed_loop = true;
    for (seed = first; seed <= last; seed++) {
        test();
        end_cluster();
    }
    is_in_seed_loop = false;
}

int teardown_cluster(void **state)
{
    (void)state;
    if (is_in_seed_loop)
        print_error("the test has failed with HOLDFAST_SEED=%" PRIu64 "\n", seed);
    is_in_seed_loop = false;
    seed = 1;
    end_cluster();
    return 0;
}

uint64_t random_below(uint64_t n)
{
    return below(CHANCE_SCENARIOS, n);
}
