/* workflow_map.h - how a step of the kind MAP and its items are stored in the tree of their run. The run has its own copy
 * of each payload and result, so the retention of the jobs does not matter to it. Feature level 4. */
#pragma once
#include "store/workflows/workflow.h"

enum map_item_state {
    MAP_ITEM_PENDING,
    MAP_ITEM_OPEN,
    MAP_ITEM_DONE,
    MAP_ITEM_FAILED,
    MAP_ITEM_CANCELED,
    MAP_ITEM_STATES
}; /* Stored. */
const char *map_item_state_name(enum map_item_state state);

/* Items that are retried by hand come on top of the window. One log entry may have to cancel all open items. */
#define MAP_OPEN_FACTOR 2

struct workflow_map {
    uint32_t position;                /* Of its step. */
    uint32_t size;                    /* The items that it has so far. */
    uint32_t counts[MAP_ITEM_STATES]; /* Changed only by this module. */
    uint32_t next;                    /* No item before this one is pending. */
    uint32_t round;                   /* How often it has been retried. */
    uint32_t parallel, max_failures;
    bool starts_runs;  /* Its jobs are runs of a defined workflow. */
    bool awaits_queue; /* It was imported, and its queue may still follow. */
    int32_t priority;  /* These three are those of its jobs. */
    uint32_t attempts;
    int64_t timeout_ms;
    int64_t check_ms; /* On the replicated clock: when to verify that its open jobs exist. */
    struct job_key queue;
};

struct map_item {
    uint32_t index; /* From 1. */
    enum map_item_state state;
    enum value_type payload_type, result_type;
    bool has_begun;                /* A worker may have taken its job. Feature level 5. */
    struct job_name group, job_id; /* The ID is empty until the item has had a job. */
};
enum map_item_text { MAP_PAYLOAD = 2, MAP_OUTCOME /* The result or the error. */ };

/* False: the step at that position is not a map. */
bool workflow_map_load(struct workflow *w, uint32_t position, struct workflow_map *ret);
/* The caller of each function below that changes a map must store it. */
void workflow_map_store(struct workflow *w, const struct workflow_map *map);
void workflow_map_clear(struct workflow *w, struct workflow_map *map);
/* Makes all failed and canceled items pending, in O(1). */
void workflow_map_restart(struct workflow_map *map);
static inline uint32_t workflow_map_failures(const struct workflow_map *map)
{
    return map->counts[MAP_ITEM_FAILED] + map->counts[MAP_ITEM_CANCELED];
}

bool workflow_map_item(struct workflow *w, const struct workflow_map *map, uint32_t index, struct map_item *ret);
/* The first open item after that index. */
bool workflow_map_next_open(struct workflow *w, const struct workflow_map *map, uint32_t index, struct map_item *ret);
/* Appends a pending item, and sets its index. */
void workflow_map_add(struct workflow *w, struct workflow_map *map, struct map_item *item, struct bytes payload);
/* Changes the state of an item as it was found, and stores it with its other fields. */
void workflow_map_move(struct workflow *w, struct workflow_map *map, struct map_item *item, enum map_item_state state);
/* The item will get a job again. */
void workflow_map_make_pending(struct workflow *w, struct workflow_map *map, struct map_item *item);

bool workflow_map_text(struct workflow *w, const struct workflow_map *map, uint32_t index, enum map_item_text which,
                       struct bytes *ret);
/* NULL removes the outcome. */
void workflow_map_set_outcome(struct workflow *w, const struct workflow_map *map, uint32_t index,
                              const struct bytes *text);
