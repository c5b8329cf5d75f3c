/* damaged_logs.c - see damaged_logs.h */
#include "tests/sim/damaged_logs.h"
#include "raft/log/join.h"
#include "raft/log/log_internal.h"
#include "tests/sim/nodes.h"
#include "tests/sim/peek.h"
#include "tests/sim/profile.h"
#include <string.h>

#define PAGE_BYTES 4096
#define JOIN_SPACING 3 /* Between the entries that the nodes lose. */

enum damage { DAMAGE_FLIP, DAMAGE_HEADER, DAMAGE_ZEROS, DAMAGE_UNREADABLE, DAMAGE_DELETE, DAMAGES };

static struct damaged {
    uint64_t segment[NODES_MAX]; /* The last one that was damaged. Each segment is damaged only once. */
    uint64_t index;              /* No entry from this one on is damaged. */
} damaged;

void damaged_logs_begin(void)
{
    damaged = (struct damaged){0};
}

bool damaged_logs_has_damaged(int node)
{
    return damaged.segment[node] != 0;
}

static struct log *log_of(int node)
{
    return peek_log(nodes[node].cluster->replica);
}

/* The position of a durable entry's record, and its size. False: it is not in an intact file. */
static bool find_record(const struct log *log, uint64_t index, struct log_position *ret, uint64_t *ret_bytes)
{
    const struct segments_point *p = segments_point(&log->segments, index);
    struct segment_reader reader = {0};
    struct record r = {0};
    const uint8_t *payload;
    char error[256];
    if (p == NULL || index < log_first(log) || index > log_durable(log))
        return false;
    *ret = (struct log_position){p->segment, p->offset};
    bool found = reader_open(&reader, log->io, p->segment, NULL, error) == 0;
    while (found && (found = reader_next(&reader, &ret->offset, &r, &payload) == 1) &&
           (r.type == RECORD_MARK || r.index != index))
        ret->offset += record_bytes(r.len);
    *ret_bytes = record_bytes(r.len);
    reader_release(&reader);
    return found;
}

static void flip_bit(struct fakedisk *disk, const char *name, uint64_t offset)
{
    size_t len = 0;
    const uint8_t *bytes = fakedisk_bytes(disk, name, &len);
    if (bytes != NULL && offset < len)
        fakedisk_tamper(disk, name, offset, 1, (uint8_t)(bytes[offset] ^ 1u << below(CHANCE_LOGS, 8)));
}

/* ---- Entries that the state has ---- */

static void damage_old_entries(struct sim_node *n, bool stops, uint64_t down_us)
{
    static const char *const words[] = {"a flipped bit", "a flipped bit", "a zeroed sector", "a bad sector", "gone"};
    const struct log *log = log_of(n->index);
    uint64_t index = store_durable(n->cluster->store), bytes;
    struct log_position intact;
    char name[SEGMENT_NAME_BYTES];
    index = index < log_durable(log) ? index : log_durable(log);
    if (!find_record(log, index, &intact, &bytes) || intact.segment <= damaged.segment[n->index])
        return;
    uint64_t first = log->segments.list[0].number;
    first = first > damaged.segment[n->index] ? first : damaged.segment[n->index] + 1;
    uint64_t number = percent(CHANCE_LOGS, 50) ? intact.segment : between(CHANCE_LOGS, first, intact.segment);
    uint64_t end = number == intact.segment ? intact.offset : segments_find(&log->segments, number)->end;
    enum damage how = (enum damage)below(CHANCE_LOGS, DAMAGES);
    if (how == DAMAGE_DELETE && (!stops || number == intact.segment))
        how = DAMAGE_FLIP;
    if (how == DAMAGE_ZEROS || how == DAMAGE_UNREADABLE)
        end -= end % (how == DAMAGE_ZEROS ? FAKEDISK_SECTOR : PAGE_BYTES);
    uint64_t offset = how == DAMAGE_HEADER || end == SEGMENT_HEADER_BYTES
                          ? below(CHANCE_LOGS, 80)
                          : between(CHANCE_LOGS, SEGMENT_HEADER_BYTES, end - 1);
    damaged.segment[n->index] = number;
    damaged.index = index > damaged.index ? index : damaged.index;
    if (stops)
        node_stop(n->index, percent(CHANCE_LOGS, 50) ? NODE_KILLED : NODE_LOST_POWER, down_us);
    segment_name(name, number);
    say("n%d: %s at offset %llu: %s", n->index + 1, name, (unsigned long long)offset, words[how]);
    if (how == DAMAGE_DELETE)
        fakedisk_remove(n->disk, name);
    else if (how == DAMAGE_UNREADABLE)
        fakedisk_bad_sector(n->disk, name, offset);
    else if (how == DAMAGE_ZEROS)
        fakedisk_tamper(n->disk, name, offset - offset % FAKEDISK_SECTOR, FAKEDISK_SECTOR, 0);
    else
        flip_bit(n->disk, name, offset);
}

void damaged_logs_check(int node)
{
    struct log_id lost = log_lost(log_of(node));
    if (damaged_logs_has_damaged(node) && lost.term != 0 && !nodes[node].may_heal)
        fail("n%d has lost the entries up to %llu to damage that its state covers", node + 1,
             (unsigned long long)lost.index);
}

/* ---- Entries that are still needed ---- */

static struct fakedisk *copy_without(int node, uint64_t index)
{
    struct fakedisk *copy = fakedisk_clone(nodes[node].disk);
    struct log_position at;
    uint64_t bytes;
    char name[SEGMENT_NAME_BYTES];
    if (find_record(log_of(node), index, &at, &bytes)) {
        segment_name(name, at.segment);
        flip_bit(copy, name, at.offset + below(CHANCE_LOGS, bytes));
    }
    return copy;
}

static void compare_entries(struct log *joined, struct log *truth, uint64_t index)
{
    struct log_entry a, b;
    if (log_read(joined, index, &a) != 0)
        fail("the joined log lacks the committed entry %llu", (unsigned long long)index);
    if (log_read(truth, index, &b) != 0)
        fail("the leader cannot read entry %llu", (unsigned long long)index);
    if (a.term != b.term || a.len != b.len || memcmp(a.blob->bytes + a.offset, b.blob->bytes + b.offset, a.len) != 0)
        fail("the joined log has another entry than the committed one at index %llu", (unsigned long long)index);
    blob_unref(a.blob);
    blob_unref(b.blob);
}

/* A majority has each committed entry, and no two nodes lose the same one. */
static void check_join(int leader)
{
    struct log *truth = log_of(leader), *joined;
    struct fakedisk *copies[NODES_MAX];
    struct log_join_source sources[NODES_MAX];
    struct replica_status status;
    char error[256];
    uint64_t base = damaged.index;
    replica_status(nodes[leader].cluster->replica, &status);
    for (int i = 0; i < n_nodes; i++) {
        if (!node_is_open(&nodes[i]) || !node_counts(&nodes[i]) || nodes[i].may_heal)
            return;
        base = log_first(log_of(i)) - 1 > base ? log_first(log_of(i)) - 1 : base;
    }
    if (status.commit <= base)
        return;
    uint64_t index = between(CHANCE_LOGS, base + 1, status.commit);
    for (int i = 0; i < n_nodes; i++) {
        copies[i] = copy_without(i, index + JOIN_SPACING * (uint64_t)i);
        sources[i] = (struct log_join_source){.io = fakedisk_io(copies[i])};
    }
    if (log_join(sources, (size_t)n_nodes, truth->options.cluster_id, (struct log_id){log_term_at(truth, base), base},
                 error, &joined) != 0)
        fail("the logs cannot be joined: %s", error);
    for (index = base + 1; index <= status.commit; index++)
        compare_entries(joined, truth, index);
    log_close(joined);
    for (int i = 0; i < n_nodes; i++)
        fakedisk_free(copies[i]);
}

void damaged_logs_damage(uint64_t down_us)
{
    bool stops = percent(CHANCE_LOGS, 30);
    if (nodes_leader() >= 0 && !profile.operators)
        check_join(nodes_leader());
    for (int i = 0; i < n_nodes; i++)
        if (node_is_open(&nodes[i]) && node_counts(&nodes[i]) && !nodes[i].may_heal)
            damage_old_entries(&nodes[i], stops, down_us);
}
