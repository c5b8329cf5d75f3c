/* workflow_map.c - the map is the text WORKFLOW_MAP of its step. Its items have these keys:
 *
 *     'm', position, 0, index                     nothing: the item is open
 *     'm', position, 1, index                     the item
 *     'm', position, enum map_item_text, index    the text
 *
 * An item stores the round in which it last changed. One that failed in an earlier round reads as pending. */
#include "store/workflows/workflow_map.h"
#include <assert.h>

enum { TAG_OPEN, TAG_ITEM };
#define TAG_PREFIX_BYTES 6
#define HAS_BEGUN 0x80u /* In the byte of an item's state. */

const char *map_item_state_name(enum map_item_state state)
{
    static const char *const names[MAP_ITEM_STATES] = {"pending", "open", "done", "failed", "canceled"};
    return names[state];
}

/* ---- The map ---- */

static uint32_t take_u32(const uint8_t **at)
{
    return (uint32_t)job_key_take_number(at, 4);
}

bool workflow_map_load(struct workflow *w, uint32_t position, struct workflow_map *ret)
{
    struct bytes text;
    if (position == 0 || !workflow_text(w, position, WORKFLOW_MAP, &text))
        return false;
    const uint8_t *at = text.base;
    ret->position = position;
    ret->size = 0;
    for (size_t i = 0; i < MAP_ITEM_STATES; i++) {
        ret->counts[i] = take_u32(&at);
        ret->size += ret->counts[i];
    }
    ret->next = take_u32(&at);
    ret->round = take_u32(&at);
    ret->parallel = take_u32(&at);
    ret->max_failures = take_u32(&at);
    ret->starts_runs = job_key_take_number(&at, 1) != 0;
    ret->awaits_queue = job_key_take_number(&at, 1) != 0;
    ret->priority = JOB_PRIORITY_MAX - (int32_t)take_u32(&at);
    ret->attempts = take_u32(&at);
    ret->timeout_ms = (int64_t)job_key_take_number(&at, 8) - 1;
    ret->check_ms = (int64_t)job_key_take_number(&at, 8);
    ret->queue.len = 0;
    job_key_add(&ret->queue, bytes_at(at, (size_t)(text.base + text.len - at)));
    return true;
}

void workflow_map_store(struct workflow *w, const struct workflow_map *map)
{
    struct job_key value;
    value.len = 0;
    for (size_t i = 0; i < MAP_ITEM_STATES; i++)
        job_key_add_number(&value, map->counts[i], 4);
    job_key_add_number(&value, map->next, 4);
    job_key_add_number(&value, map->round, 4);
    job_key_add_number(&value, map->parallel, 4);
    job_key_add_number(&value, map->max_failures, 4);
    job_key_add_number(&value, map->starts_runs, 1);
    job_key_add_number(&value, map->awaits_queue, 1);
    job_key_add_number(&value, (uint64_t)(JOB_PRIORITY_MAX - map->priority), 4);
    job_key_add_number(&value, map->attempts, 4);
    job_key_add_number(&value, (uint64_t)(map->timeout_ms + 1), 8);
    job_key_add_number(&value, (uint64_t)map->check_ms, 8);
    job_key_add(&value, job_key_bytes(&map->queue));
    workflow_set_text(w, map->position, WORKFLOW_MAP, job_key_bytes(&value));
}

static struct bytes item_key(const struct workflow_map *map, unsigned tag, uint32_t index, struct job_key *ret)
{
    job_key_begin(ret, KEY_ITEM);
    job_key_add_number(ret, map->position, 4);
    job_key_add_number(ret, tag, 1);
    job_key_add_number(ret, index, 4);
    return job_key_bytes(ret);
}

void workflow_map_clear(struct workflow *w, struct workflow_map *map)
{
    struct job_key key;
    uint64_t first = btree_rank(&w->tree.tree, item_key(map, TAG_OPEN, 0, &key), NULL);
    uint64_t end = btree_rank(&w->tree.tree, item_key(map, UINT8_MAX, 0, &key), NULL);
    if (end > first)
        btree_delete_range(&w->tree.tree, first, end - first);
    memset(map->counts, 0, sizeof map->counts);
    map->size = 0;
    map->next = 1;
}

void workflow_map_restart(struct workflow_map *map)
{
    map->counts[MAP_ITEM_PENDING] += workflow_map_failures(map);
    map->counts[MAP_ITEM_FAILED] = map->counts[MAP_ITEM_CANCELED] = 0;
    map->next = 1;
    map->round++;
    map->awaits_queue = false;
}

/* ---- Items ---- */

bool workflow_map_item(struct workflow *w, const struct workflow_map *map, uint32_t index, struct map_item *ret)
{
    struct job_key key;
    struct btree_entry entry;
    if (!btree_get(&w->tree.tree, item_key(map, TAG_ITEM, index, &key), &entry))
        return false;
    const uint8_t *at = entry.value.base;
    ret->index = index;
    ret->has_begun = (at[0] & HAS_BEGUN) != 0;
    ret->state = (enum map_item_state)(job_key_take_number(&at, 1) & ~HAS_BEGUN);
    ret->payload_type = (enum value_type)job_key_take_number(&at, 1);
    ret->result_type = (enum value_type)job_key_take_number(&at, 1);
    if (take_u32(&at) != map->round && ret->state >= MAP_ITEM_FAILED)
        ret->state = MAP_ITEM_PENDING;
    job_name_set(&ret->group, bytes_at(at + 1, at[0]));
    at += 1 + ret->group.len;
    job_name_set(&ret->job_id, bytes_at(at, (size_t)(entry.value.base + entry.value.len - at)));
    return true;
}

bool workflow_map_next_open(struct workflow *w, const struct workflow_map *map, uint32_t index, struct map_item *ret)
{
    struct job_key key;
    struct btree_entry entry;
    struct bytes from = item_key(map, TAG_OPEN, index + 1, &key);
    if (!job_tree_seek(&w->tree, bytes_at(from.base, TAG_PREFIX_BYTES), from, &entry, NULL))
        return false;
    const uint8_t *at = entry.key.base + TAG_PREFIX_BYTES;
    return workflow_map_item(w, map, take_u32(&at), ret);
}

static void store_item(struct workflow *w, const struct workflow_map *map, const struct map_item *item)
{
    struct job_key key, value;
    job_key_begin(&value, (uint8_t)(item->state | (item->has_begun ? HAS_BEGUN : 0)));
    job_key_add_number(&value, item->payload_type, 1);
    job_key_add_number(&value, item->result_type, 1);
    job_key_add_number(&value, map->round, 4);
    job_key_add_counted(&value, job_name_bytes(&item->group));
    job_key_add(&value, job_name_bytes(&item->job_id));
    btree_put(&w->tree.tree, item_key(map, TAG_ITEM, item->index, &key), job_key_bytes(&value), NULL);
}

void workflow_map_add(struct workflow *w, struct workflow_map *map, struct map_item *item, struct bytes payload)
{
    struct job_key key;
    item->index = ++map->size;
    item->state = MAP_ITEM_PENDING;
    map->counts[MAP_ITEM_PENDING]++;
    store_item(w, map, item);
    btree_put(&w->tree.tree, item_key(map, MAP_PAYLOAD, item->index, &key), payload, NULL);
}

void workflow_map_move(struct workflow *w, struct workflow_map *map, struct map_item *item, enum map_item_state state)
{
    struct job_key key;
    assert(map->counts[item->state] > 0);
    if (item->state == MAP_ITEM_OPEN)
        btree_delete(&w->tree.tree, item_key(map, TAG_OPEN, item->index, &key));
    if (state == MAP_ITEM_OPEN)
        btree_put(&w->tree.tree, item_key(map, TAG_OPEN, item->index, &key), bytes_of_text(""), NULL);
    map->counts[item->state]--;
    map->counts[state]++;
    item->state = state;
    store_item(w, map, item);
}

void workflow_map_make_pending(struct workflow *w, struct workflow_map *map, struct map_item *item)
{
    workflow_map_move(w, map, item, MAP_ITEM_PENDING);
    map->next = item->index < map->next ? item->index : map->next;
}

bool workflow_map_text(struct workflow *w, const struct workflow_map *map, uint32_t index, enum map_item_text which,
                       struct bytes *ret)
{
    struct job_key key;
    struct btree_entry entry;
    bool found = btree_get(&w->tree.tree, item_key(map, which, index, &key), &entry);
    *ret = found ? entry.value : bytes_of_text("");
    return found;
}

void workflow_map_set_outcome(struct workflow *w, const struct workflow_map *map, uint32_t index,
                              const struct bytes *text)
{
    struct job_key key;
    if (text != NULL)
        btree_put(&w->tree.tree, item_key(map, MAP_OUTCOME, index, &key), *text, NULL);
    else
        btree_delete(&w->tree.tree, item_key(map, MAP_OUTCOME, index, &key));
}
