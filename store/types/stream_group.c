/* stream_group.c - all groups of a stream share one tree. Numbers are packed (stream_pack.h), and a time is two
 * numbers: the replicated clock and the wall clock.
 *
 *     "g" name                   -> group, consumers created, last ID, entries read + 1
 *     "d" group "c" name         -> consumer, time seen, and the time active if there is one
 *     "d" group "n" consumer     -> name
 *     "d" group "o" consumer ID  -> nothing: the index of the pending entries that a consumer owns
 *     "d" group "p" ID           -> consumer, time delivered, deliveries
 *
 * Counts are differences of ranks. A tree writes a leaf whenever it moves to another one, so loops here work on one
 * section at a time, in batches. Invariant: after apply_index_changes(), "o" has exactly the entries of "p". */
#include "store/types/stream_group.h"
#include "store/types/stream_pack.h"
#include "store/context/footprint.h"
#include <assert.h>
#include <stdlib.h>

#define GROUPS_PREFIX bytes_at("g", 1)
#define RECORD_BYTES_MAX (5 * STREAM_PACKED_BYTES_MAX)
#define DELETE_BATCH 256

enum section { SECTION_CONSUMERS = 'c', SECTION_NAMES = 'n', SECTION_OWNED = 'o', SECTION_PENDING = 'p' };

struct key {
    size_t len;
    uint8_t data[2 + STREAM_PACKED_BYTES_MAX + STREAM_NAME_BYTES_MAX];
};

static struct btree *tree_of(struct stream *s)
{
    return &s->value.trees[STREAM_TREE_GROUPS];
}

/* ---- Keys. Each function builds on *k, and returns the key so far. ---- */

static struct bytes key_add(struct key *k, struct bytes tail)
{
    assert(tail.len <= sizeof k->data - k->len);
    if (tail.len > 0)
        memcpy(k->data + k->len, tail.base, tail.len);
    k->len += tail.len;
    return bytes_at(k->data, k->len);
}

static struct bytes key_add_number(struct key *k, uint64_t n)
{
    k->len += stream_pack(k->data + k->len, n);
    return bytes_at(k->data, k->len);
}

static struct bytes group_key(struct key *k, struct bytes name)
{
    k->len = 0;
    key_add(k, GROUPS_PREFIX);
    return key_add(k, name);
}

static struct bytes group_data_prefix(struct key *k, const struct stream_group *g)
{
    k->data[0] = 'd';
    k->len = 1;
    return key_add_number(k, g->number);
}

static struct bytes section_prefix(struct key *k, const struct stream_group *g, enum section section)
{
    group_data_prefix(k, g);
    k->data[k->len++] = (uint8_t)section;
    return bytes_at(k->data, k->len);
}

static struct bytes consumer_key(struct key *k, const struct stream_group *g, struct bytes name)
{
    section_prefix(k, g, SECTION_CONSUMERS);
    return key_add(k, name);
}

static struct bytes consumer_name_key(struct key *k, const struct stream_group *g, uint64_t consumer)
{
    section_prefix(k, g, SECTION_NAMES);
    return key_add_number(k, consumer);
}

/* consumer 0: of the group's own pending entries; else of that consumer's index. */
static struct bytes pending_prefix(struct key *k, const struct stream_group *g, uint64_t consumer)
{
    struct bytes prefix = section_prefix(k, g, consumer == 0 ? SECTION_PENDING : SECTION_OWNED);
    return consumer == 0 ? prefix : key_add_number(k, consumer);
}

static struct bytes pending_key(struct key *k, const struct stream_group *g, uint64_t consumer, struct stream_id id)
{
    pending_prefix(k, g, consumer);
    key_add_number(k, id.ms);
    return key_add_number(k, id.seq);
}

/* ---- Records ---- */

static struct stream_span span_of(struct stream *s, struct bytes prefix)
{
    uint64_t first = btree_rank(tree_of(s), prefix, NULL), end = btree_rank_after_prefix(tree_of(s), prefix);
    return (struct stream_span){first, end > first ? end : first};
}

static void delete_prefix(struct stream *s, struct bytes prefix)
{
    struct stream_span span = span_of(s, prefix);
    if (span.end > span.first)
        btree_delete_range(tree_of(s), span.first, span.end - span.first);
}

static void put_if_changed(struct stream *s, struct bytes key, struct bytes value)
{
    struct btree_entry old;
    if (!btree_get(tree_of(s), key, &old) || !bytes_equal(old.value, value))
        btree_put(tree_of(s), key, value, NULL);
}

static void copy_name(struct bytes name, struct stream_name *ret)
{
    assert(name.len <= sizeof ret->data);
    ret->len = name.len;
    if (name.len > 0)
        memcpy(ret->data, name.base, name.len);
}

static size_t pack_time(uint8_t *to, struct stream_time time)
{
    size_t len = stream_pack(to, (uint64_t)time.clock_ms);
    return len + stream_pack(to + len, (uint64_t)time.wall_ms);
}

static struct stream_time unpack_time(struct bytes *rest)
{
    int64_t clock_ms = (int64_t)stream_unpack(rest);
    return (struct stream_time){.clock_ms = clock_ms, .wall_ms = (int64_t)stream_unpack(rest)};
}

/* ---- The consumers' index ---- */

static int by_consumer(const void *a, const void *b)
{
    const struct stream_index_change *left = a, *right = b;
    if (left->consumer != right->consumer)
        return left->consumer < right->consumer ? -1 : 1;
    return left->order - right->order;
}

static void apply_index_changes(struct stream_group *g)
{
    struct key k;
    qsort(g->changes, g->n_changes, sizeof *g->changes, by_consumer);
    for (size_t i = 0; i < g->n_changes; i++) {
        const struct stream_index_change *change = &g->changes[i];
        struct bytes key = pending_key(&k, g, change->consumer, change->id);
        if (change->is_added)
            btree_put(tree_of(g->stream), key, bytes_at("", 0), NULL);
        else
            btree_delete(tree_of(g->stream), key);
    }
    g->n_changes = 0;
}

static void change_index(struct stream_group *g, uint64_t consumer, struct stream_id id, bool is_added)
{
    if (g->n_changes == STREAM_INDEX_CHANGES_MAX)
        apply_index_changes(g);
    uint16_t order = (uint16_t)g->n_changes++;
    g->changes[order] = (struct stream_index_change){consumer, id, is_added, order};
}

/* ---- Groups ---- */

static void unpack_group(struct stream *s, struct btree_entry stored, struct stream_group *ret)
{
    ret->stream = s;
    ret->n_changes = 0;
    stream_unpack_bytes(&stored.key, GROUPS_PREFIX.len);
    copy_name(stored.key, &ret->name);
    ret->number = stream_unpack(&stored.value);
    ret->consumers_created = stream_unpack(&stored.value);
    ret->last_id = stream_unpack_id(&stored.value);
    ret->entries_read = (int64_t)(stream_unpack(&stored.value) - 1);
}

struct stream_span stream_groups(struct stream *s)
{
    return span_of(s, GROUPS_PREFIX);
}

bool stream_group_at(struct stream *s, uint64_t rank, struct stream_group *ret)
{
    struct btree_entry stored;
    if (!btree_at(tree_of(s), rank, &stored))
        return false;
    unpack_group(s, stored, ret);
    return true;
}

bool stream_group_find(struct stream *s, struct bytes name, struct stream_group *ret)
{
    struct key k;
    struct btree_entry stored;
    if (name.len > STREAM_NAME_BYTES_MAX || !btree_get(tree_of(s), group_key(&k, name), &stored))
        return false;
    unpack_group(s, stored, ret);
    return true;
}

void stream_group_create(struct stream *s, struct bytes name, struct stream_group *ret)
{
    ret->stream = s;
    ret->n_changes = 0;
    copy_name(name, &ret->name);
    ret->number = ++s->groups_created;
    ret->consumers_created = 0;
    ret->last_id = STREAM_ID_MIN;
    ret->entries_read = STREAM_COUNT_UNKNOWN;
}

void stream_group_save(struct stream_group *g)
{
    struct key k;
    uint8_t value[RECORD_BYTES_MAX];
    size_t len = stream_pack(value, g->number);
    len += stream_pack(value + len, g->consumers_created);
    len += stream_pack_id(value + len, g->last_id);
    len += stream_pack(value + len, (uint64_t)g->entries_read + 1);
    apply_index_changes(g);
    put_if_changed(g->stream, group_key(&k, stream_name_bytes(&g->name)), bytes_at(value, len));
}

void stream_group_destroy(struct stream_group *g)
{
    struct key k;
    delete_prefix(g->stream, group_data_prefix(&k, g));
    btree_delete(tree_of(g->stream), group_key(&k, stream_name_bytes(&g->name)));
}

/* ---- Consumers ---- */

static void unpack_consumer(const struct stream_group *g, struct btree_entry stored, struct stream_consumer *ret)
{
    struct key k;
    stream_unpack_bytes(&stored.key, section_prefix(&k, g, SECTION_CONSUMERS).len);
    copy_name(stored.key, &ret->name);
    ret->number = stream_unpack(&stored.value);
    ret->seen = unpack_time(&stored.value);
    ret->was_active = stored.value.len > 0;
    ret->active = unpack_time(&stored.value);
}

struct stream_span stream_consumers(struct stream_group *g)
{
    struct key k;
    return span_of(g->stream, section_prefix(&k, g, SECTION_CONSUMERS));
}

bool stream_consumer_at(struct stream_group *g, uint64_t rank, struct stream_consumer *ret)
{
    struct btree_entry stored;
    if (!btree_at(tree_of(g->stream), rank, &stored))
        return false;
    unpack_consumer(g, stored, ret);
    return true;
}

bool stream_consumer_find(struct stream_group *g, struct bytes name, struct stream_consumer *ret)
{
    struct key k;
    struct btree_entry stored;
    if (name.len > STREAM_NAME_BYTES_MAX || !btree_get(tree_of(g->stream), consumer_key(&k, g, name), &stored))
        return false;
    unpack_consumer(g, stored, ret);
    return true;
}

void stream_consumer_name(struct stream_group *g, uint64_t number, struct stream_name *ret)
{
    struct key k;
    struct btree_entry stored;
    ret->len = 0;
    if (btree_get(tree_of(g->stream), consumer_name_key(&k, g, number), &stored))
        copy_name(stored.value, ret);
}

void stream_consumer_create(struct stream_group *g, struct bytes name, struct stream_consumer *ret)
{
    struct key k;
    copy_name(name, &ret->name);
    ret->number = ++g->consumers_created;
    ret->seen = ret->active = (struct stream_time){0, 0};
    ret->was_active = false;
    btree_put(tree_of(g->stream), consumer_name_key(&k, g, ret->number), stream_name_bytes(&ret->name), NULL);
}

void stream_consumer_save(struct stream_group *g, const struct stream_consumer *consumer)
{
    struct key k;
    uint8_t value[RECORD_BYTES_MAX];
    size_t len = stream_pack(value, consumer->number);
    len += pack_time(value + len, consumer->seen);
    if (consumer->was_active)
        len += pack_time(value + len, consumer->active);
    apply_index_changes(g);
    put_if_changed(g->stream, consumer_key(&k, g, stream_name_bytes(&consumer->name)), bytes_at(value, len));
}

/* Copies only the IDs of pending entries in a consumer's index. */
static size_t read_index(struct stream_group *g, uint64_t consumer, struct stream_span *span, size_t max,
                         struct stream_pending *ret)
{
    struct key k;
    struct btree_entry stored;
    size_t n = 0, prefix_len = pending_prefix(&k, g, consumer).len;
    for (; n < max && span->first < span->end && btree_at(tree_of(g->stream), span->first, &stored); span->first++) {
        stream_unpack_bytes(&stored.key, prefix_len);
        ret[n++] = (struct stream_pending){.id = stream_unpack_id(&stored.key)};
    }
    return n;
}

/* The index sorts before the group's pending entries, so deleting those does not change its ranks. */
void stream_consumer_delete(struct stream_group *g, const struct stream_consumer *consumer)
{
    struct key k;
    struct stream_pending owned[DELETE_BATCH];
    struct btree *tree = tree_of(g->stream);
    struct stream_span span = stream_pending_span(g, consumer->number, STREAM_ID_MIN, STREAM_ID_MAX);
    for (size_t n; footprint_may_continue(g->stream->value.cx) &&
                   (n = read_index(g, consumer->number, &span, DELETE_BATCH, owned)) > 0;)
        for (size_t i = 0; i < n; i++)
            btree_delete(tree, pending_key(&k, g, 0, owned[i].id));
    delete_prefix(g->stream, pending_prefix(&k, g, consumer->number));
    btree_delete(tree, consumer_name_key(&k, g, consumer->number));
    btree_delete(tree, consumer_key(&k, g, stream_name_bytes(&consumer->name)));
}

/* ---- Pending entries ---- */

static struct stream_pending unpack_pending(struct stream_id id, struct bytes value)
{
    struct stream_pending pending = {.id = id, .consumer = stream_unpack(&value)};
    pending.delivered = unpack_time(&value);
    pending.deliveries = stream_unpack(&value);
    return pending;
}

struct stream_span stream_pending_span(struct stream_group *g, uint64_t consumer, struct stream_id start,
                                       struct stream_id end)
{
    struct key k;
    apply_index_changes(g);
    uint64_t first = btree_rank(tree_of(g->stream), pending_key(&k, g, consumer, start), NULL);
    uint64_t after = btree_rank_after_prefix(tree_of(g->stream), pending_key(&k, g, consumer, end));
    return (struct stream_span){first, after > first ? after : first};
}

uint64_t stream_pending_count(struct stream_group *g, uint64_t consumer)
{
    struct stream_span span = stream_pending_span(g, consumer, STREAM_ID_MIN, STREAM_ID_MAX);
    return span.end - span.first;
}

size_t stream_pending_read(struct stream_group *g, uint64_t consumer, struct stream_span *span, size_t max,
                           struct stream_pending *ret)
{
    struct key k;
    struct btree_entry stored;
    if (consumer != 0) {
        size_t n = read_index(g, consumer, span, max, ret);
        for (size_t i = 0; i < n; i++)
            stream_pending_find(g, ret[i].id, &ret[i]);
        return n;
    }
    size_t n = 0, prefix_len = pending_prefix(&k, g, 0).len;
    for (; n < max && span->first < span->end && btree_at(tree_of(g->stream), span->first, &stored); span->first++) {
        stream_unpack_bytes(&stored.key, prefix_len);
        ret[n++] = unpack_pending(stream_unpack_id(&stored.key), stored.value);
    }
    return n;
}

bool stream_pending_find(struct stream_group *g, struct stream_id id, struct stream_pending *ret)
{
    struct key k;
    struct btree_entry stored;
    if (!btree_get(tree_of(g->stream), pending_key(&k, g, 0, id), &stored))
        return false;
    *ret = unpack_pending(id, stored.value);
    return true;
}

void stream_pending_put(struct stream_group *g, const struct stream_pending *pending)
{
    struct key k;
    struct stream_pending old = {.consumer = 0};
    uint8_t value[RECORD_BYTES_MAX];
    size_t len = stream_pack(value, pending->consumer);
    len += pack_time(value + len, pending->delivered);
    len += stream_pack(value + len, pending->deliveries);
    bool existed = stream_pending_find(g, pending->id, &old);
    btree_put(tree_of(g->stream), pending_key(&k, g, 0, pending->id), bytes_at(value, len), NULL);
    if (old.consumer == pending->consumer)
        return;
    if (existed)
        change_index(g, old.consumer, pending->id, false);
    change_index(g, pending->consumer, pending->id, true);
}

bool stream_pending_delete(struct stream_group *g, struct stream_id id)
{
    struct key k;
    struct stream_pending old;
    if (!stream_pending_find(g, id, &old))
        return false;
    btree_delete(tree_of(g->stream), pending_key(&k, g, 0, id));
    change_index(g, old.consumer, id, false);
    return true;
}
