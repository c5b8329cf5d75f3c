/* lost_logs.c - see lost_logs.h */
#include "tests/sim/lost_logs.h"
#include "raft/log/log_internal.h"
#include "tests/sim/damaged_logs.h"
#include "tests/sim/members.h"
#include "tests/sim/net.h"
#include "tests/sim/nodes.h"
#include "tests/sim/peek.h"

#define LAG_US 150000       /* For this long, the minority misses entries. */
#define ELECTION_US 1000000 /* The others stay down long enough for an election without them. */
#define RESTART_US_MAX 50000
#define REPAIR_CALLS 60 /* About as many disk calls as a startup with a repair makes. */

enum damage { DAMAGE_TRUNCATE, DAMAGE_ZERO, DAMAGE_FLIP, DAMAGE_DELETE, DAMAGE_DELETE_ALL, DAMAGES };

static struct loss {
    int node;           /* The node that has not been repaired yet; -1: none. */
    struct log_id last; /* Its last durable entry before the damage. */
    unsigned checked_life[NODES_MAX];
    bool was_damaged[NODES_MAX]; /* Damage that costs nothing stays in the log. */
    bool has_ceased;
} loss;

void lost_logs_begin(void)
{
    loss = (struct loss){.node = -1};
}

void lost_logs_cease(void)
{
    loss.has_ceased = true;
}

static struct log_id id_at(const struct log *log, uint64_t index)
{
    return (struct log_id){log_term_at(log, index), index};
}

/* ---- Damage ---- */

static void damage_file(struct fakedisk *disk, const char *name, enum damage how, uint64_t offset)
{
    struct io *io = fakedisk_io(disk);
    struct io_file *file;
    size_t len = 0;
    const uint8_t *bytes = fakedisk_bytes(disk, name, &len);
    if (offset >= len || io->ops->open(io, name, IO_READ | IO_WRITE, &file) != 0)
        return;
    uint8_t flipped = bytes[offset] ^ 1;
    if (how == DAMAGE_TRUNCATE)
        fakedisk_truncate(disk, file, offset);
    else if (how == DAMAGE_ZERO)
        (void)segment_wipe(io, file, offset, len);
    else
        io->ops->pwritev(file, &(struct iovec){&flipped, 1}, 1, offset);
    io->ops->sync(file);
    io->ops->close(file);
}

static void delete_segments(struct fakedisk *disk)
{
    char error[256], name[SEGMENT_NAME_BYTES];
    struct recovery_names names;
    if (recovery_list(fakedisk_io(disk), &names, error) != 0)
        fail("%s", error);
    for (size_t i = 0; i < names.n_logs; i++) {
        segment_name(name, names.logs[i]);
        fakedisk_remove(disk, name);
    }
    recovery_names_release(&names);
}

/* A power failure that takes the watermark along with the entries is the documented undetectable case. */
static void sync_watermark(struct sim_node *n)
{
    fakedisk_fail_at(n->disk, UINT64_MAX, FAKEDISK_ERROR);
    (void)watermark_sync(&peek_log(n->cluster->replica)->watermark);
}

static void lose_watermark(struct sim_node *n)
{
    bool is_deleted = percent(CHANCE_LOGS, 50);
    say("n%d: the watermark is %s", n->index + 1, is_deleted ? "deleted" : "zeroed");
    if (is_deleted)
        fakedisk_remove(n->disk, WATERMARK_NAME);
    else
        damage_file(n->disk, WATERMARK_NAME, DAMAGE_ZERO, 0);
}

static void stop_and_damage(struct sim_node *n, uint64_t down_us)
{
    static const char *const words[] = {"truncated", "zeroed", "bit flipped", "deleted", "deleted with all others"};
    const struct log *log = peek_log(n->cluster->replica);
    size_t n_segments = log->segments.n;
    struct segment s = log->segments.list[percent(CHANCE_LOGS, 60) ? n_segments - 1 : below(CHANCE_LOGS, n_segments)];
    uint64_t offset = between(CHANCE_LOGS, percent(CHANCE_LOGS, 20) ? 0 : SEGMENT_HEADER_BYTES, s.end);
    enum damage how = (enum damage)below(CHANCE_LOGS, DAMAGES);
    char name[SEGMENT_NAME_BYTES];
    loss.node = n->index;
    loss.was_damaged[n->index] = true;
    loss.last = id_at(log, log_durable(log));
    sync_watermark(n);
    node_stop(n->index, percent(CHANCE_LOGS, 50) ? NODE_KILLED : NODE_LOST_POWER, down_us);
    segment_name(name, s.number);
    say("n%d: %s is %s (offset %llu)", n->index + 1, name, words[how], (unsigned long long)offset);
    if (how == DAMAGE_DELETE_ALL)
        delete_segments(n->disk);
    else if (how == DAMAGE_DELETE)
        fakedisk_remove(n->disk, name);
    else
        damage_file(n->disk, name, how, offset);
    if (percent(CHANCE_LOGS, 25))
        lose_watermark(n);
    if (percent(CHANCE_LOGS, 30))
        fakedisk_fail_at(n->disk, fakedisk_calls(n->disk) + below(CHANCE_LOGS, REPAIR_CALLS), FAKEDISK_POWER);
}

/* The others must be able to elect a leader without the node, which does not vote until it has its entries again. */
static bool may_damage(int node)
{
    return !loss.has_ceased && loss.node < 0 && node_counts(&nodes[node]) && !nodes[node].wounded &&
           members_can_spare(node);
}

/* ---- The deciding vote ---- */

static void stop_majority(struct event *e)
{
    net_heal();
    if (!may_damage((int)e->a))
        return;
    stop_and_damage(&nodes[e->a], 1000 + below(CHANCE_LOGS, RESTART_US_MAX));
    for (int i = 0; i < n_nodes; i++)
        if ((e->b >> i & 1) == 0)
            node_stop(i, NODE_KILLED, ELECTION_US);
}

/* Returns the nodes that were cut off from the leader, as bits. */
static uint64_t cut_minority(int leader, int spared)
{
    struct peek_list now, committed;
    uint64_t minority = 0;
    peek_lists(nodes[leader].cluster->replica, &now, &committed);
    for (size_t k = 0, left = (now.n - 1) / 2; k < now.n && left > 0; k++) {
        int i = (int)now.members[k].id - 1;
        if (i == leader || i == spared || i >= n_nodes)
            continue;
        net_cut(leader, i);
        minority |= 1ull << i;
        left--;
    }
    return minority;
}

void lost_logs_damage(int node, uint64_t down_us)
{
    int leader = nodes_leader();
    if (!may_damage(node))
        return;
    if (leader < 0 || percent(CHANCE_LOGS, 50)) {
        stop_and_damage(&nodes[node], down_us);
        return;
    }
    uint64_t minority = cut_minority(leader, node);
    world_in_with(LAG_US, -1, stop_majority, (uint64_t)node, minority);
}

/* ---- Checks ---- */

/* Such a leader would never send the entries again. Later faults would hide that by electing another leader. */
static void check_match_index(int node)
{
    const struct replica *r = nodes[node].cluster->replica;
    int leader = nodes_leader();
    if (leader >= 0 && peek_term(nodes[leader].cluster->replica) == peek_term(r) &&
        replica_match(nodes[leader].cluster->replica, (uint64_t)node + 1) > log_last(peek_log(r)))
        fail("n%d follows a leader that counts on its lost entries", node + 1);
}

void lost_logs_check(int node)
{
    const struct replica *r = nodes[node].cluster->replica;
    const struct log *log = peek_log(r);
    if (loss.checked_life[node] != nodes[node].life && node != loss.node && !nodes[node].is_tampered &&
        !damaged_logs_has_damaged(node) && !loss.was_damaged[node] && log_damage(log)[0] != '\0')
        fail("n%d finds its log damaged: %s", node + 1, log_damage(log));
    loss.checked_life[node] = nodes[node].life;
    if (node != loss.node)
        return;
    check_match_index(node);
    if (log_id_before(id_at(log, log_last(log)), loss.last) && (peek_candidate(r) || peek_leads(r)))
        fail("n%d campaigns without entry %llu, which it has lost", node + 1, (unsigned long long)loss.last.index);
    if (log->meta.state.lost.term == 0 && !log_id_before(id_at(log, log_durable(log)), loss.last))
        loss.node = -1;
}

void lost_logs_finish(void)
{
    if (loss.node >= 0 && node_is_judged(loss.node))
        fail("n%d has not got its lost entries back", loss.node + 1);
}
