/* workflow_sweep.c - the text is empty at first. Later it has the last examined item: b4 position, b4 index. */
#include "store/workflows/workflow_sweep.h"
#include "store/workflows/workflow_map.h"

static void cancel_if_dead(struct op_context *cx, const struct workflow_map *map, const struct map_item *item)
{
    struct job_queue q;
    struct job job;
    if (item->state == MAP_ITEM_DONE || item->job_id.len == 0 || !job_queue_open(cx, job_key_bytes(&map->queue), &q) ||
        !job_queue_find(&q, job_name_bytes(&item->job_id), &job) || job.state != JOB_DEAD || !(job.flags & JOB_IS_ITEM))
        return;
    job_queue_finish(&q, &job, JOB_CANCELED);
    job_queue_close(&q);
}

/* Advances *index to the next item of a map that has an item which is not done. False: there is none. */
static bool sweep_next_item(struct workflow *w, uint32_t position, uint32_t *index)
{
    struct workflow_map map;
    struct map_item item;
    if (!workflow_map_load(w, position, &map) || map.counts[MAP_ITEM_DONE] == map.size ||
        !workflow_map_item(w, &map, *index + 1, &item))
        return false;
    ++*index;
    cancel_if_dead(w->cx, &map, &item);
    return true;
}

void workflow_sweep(struct workflow *w)
{
    struct bytes text;
    struct job_key cursor = {};
    workflow_text(w, 0, WORKFLOW_SWEEP, &text);
    uint32_t position = text.len > 0 ? (uint32_t)job_key_take_number(&text.base, 4) : 1;
    uint32_t index = text.len > 0 ? (uint32_t)job_key_take_number(&text.base, 4) : 0;
    uint64_t work_max = w->cx->work.done + WORKFLOW_TIMER_WORK_MAX;
    while (position <= w->run.n_steps && w->cx->work.done < work_max) {
        if (!sweep_next_item(w, position, &index)) {
            position++;
            index = 0;
        }
    }
    job_key_add_number(&cursor, position, 4);
    job_key_add_number(&cursor, index, 4);
    if (position <= w->run.n_steps)
        workflow_set_text(w, 0, WORKFLOW_SWEEP, job_key_bytes(&cursor));
    else
        workflow_clear_text(w, 0, WORKFLOW_SWEEP);
    workflow_store(w);
}
