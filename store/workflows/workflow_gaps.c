/* workflow_gaps.c - a free lock has no row, so a shared tree maps its name to the run that has left it. */
#include "store/workflows/workflow_gaps.h"
#include "store/queues/job_links.h"
#include "store/workflows/undo_locks.h"
#include "store/workflows/workflow_locks.h"
#include "store/workflows/workflow_map.h"

/* The last holder is empty if the lock has had another holder since any run has left it. */
static bool is_last_holder(struct op_context *cx, struct bytes lock, struct bytes run)
{
    struct job_tree t;
    struct btree_entry entry;
    if (jobs_record(cx, JOB_KIND_SHARED, bytes_of_text(WORKFLOW_GAPS_TREE)) == NULL)
        return run.len == 0;
    job_tree_open_shared(cx, WORKFLOW_GAPS_TREE, false, &t);
    return btree_get(&t.tree, lock, &entry) ? bytes_equal(entry.value, run) : run.len == 0;
}

void workflow_gaps_set_last_holder(struct op_context *cx, struct bytes lock, struct bytes run)
{
    struct job_tree t;
    if (cx->level < LEVEL_SIXTH || (run.len == 0 && is_last_holder(cx, lock, run)))
        return;
    job_tree_open_shared(cx, WORKFLOW_GAPS_TREE, true, &t);
    if (run.len > 0)
        btree_put(&t.tree, lock, run, NULL);
    else
        btree_delete(&t.tree, lock);
    job_tree_close_shared(&t, WORKFLOW_GAPS_TREE);
}

bool workflow_gaps_is_taken(struct workflow *w, const struct workflow_step *lock)
{
    return !is_last_holder(w->cx, job_name_bytes(&lock->name), w->name);
}

void workflow_gaps_forget(struct workflow *w, uint32_t position)
{
    struct workflow_step lock = {.position = position - 1};
    while (w->cx->level >= LEVEL_SIXTH && workflow_locks_next_lost(w, &lock))
        if (!workflow_gaps_is_taken(w, &lock))
            workflow_gaps_set_last_holder(w->cx, job_name_bytes(&lock.name), bytes_of_text(""));
}

bool workflow_gaps_may_have_children(struct workflow *w, const struct workflow_map *map)
{
    struct job_queue q;
    return map->starts_runs || (w->cx->level >= LEVEL_SEVENTH &&
                                job_queue_open(w->cx, job_key_bytes(&map->queue), &q) && q.fields[QUEUE_DEFINED]);
}

bool workflow_gaps_has_children(struct workflow *w)
{
    struct workflow_map map;
    return workflow_map_load(w, w->run.current, &map) && map.counts[MAP_ITEM_OPEN] > 0 &&
           workflow_gaps_may_have_children(w, &map);
}

bool workflow_gaps_has_undo_under(struct workflow *w, const struct workflow_step *lock)
{
    bool has_children = workflow_gaps_has_children(w);
    return !w->run.skips_undo && (workflow_undo_needs_lock(w, lock) || has_children);
}

bool workflow_gaps_forbid(struct workflow *w, struct workflow_step *ret)
{
    for (ret->position = 0; workflow_is_strict(w) && workflow_locks_next_lost(w, ret);)
        if (workflow_step_regains_lock(ret) &&
            (!workflow_is_ending(w) || (workflow_gaps_is_taken(w, ret) && workflow_gaps_has_undo_under(w, ret))))
            return true;
    return false;
}

bool workflow_gaps_above(struct workflow *w)
{
    struct workflow ancestor;
    struct map_link link;
    struct bytes text;
    if (!workflow_is_strict(w) || w->run.skips_undo)
        return false;
    for (unsigned n = 0; n < WORKFLOW_ANCESTORS_MAX && workflow_text(w, 0, WORKFLOW_PARENT, &text); n++) {
        map_link_decode(text, &link);
        workflow_open(w->cx, job_key_bytes(&link.run), &ancestor);
        w = &ancestor;
        if (workflow_locks_next_lost(w, &(struct workflow_step){0}))
            return true;
    }
    return false;
}
