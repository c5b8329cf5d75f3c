/* workflow_deadlocks.c - a depth-first search from one run. Its budget also ends a cycle that does not contain that
 * run. */
#include "store/workflows/workflow_deadlocks.h"
#include "store/coordination/lock_rows.h"
#include "store/queues/job_links.h"
#include "store/workflows/needed_locks.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_locks.h"
#include "store/workflows/workflow_map.h"

#define RUNS_EXAMINED_MAX 100

/* False: the run waits for no lock that another run holds. */
static bool find_holder(struct workflow *w, struct job_key *ret)
{
    struct workflow_step step;
    struct lock lock;
    struct lock_record holder;
    if (workflow_state_is_outcome(w->run.state) || !workflow_locks_awaited(w, &step) ||
        !lock_load(w->cx, job_name_bytes(&step.name), &lock) || !lock_first_holder(w->cx, &lock, &holder))
        return false;
    ret->len = 0;
    job_key_add(ret, lock_record_owner(&holder));
    return (holder.flags & RECORD_OF_RUN) != 0 && !bytes_equal(job_key_bytes(ret), w->name);
}

static bool leads_to(const struct workflow *origin, struct bytes name, int *budget) // NOLINT(misc-no-recursion)
{
    struct workflow w;
    struct workflow_map map;
    struct map_item item = {0};
    struct job_key next;
    if (bytes_equal(name, origin->name))
        return true;
    if (--*budget < 0 || !workflow_open(origin->cx, name, &w))
        return false;
    if (find_holder(&w, &next))
        return leads_to(origin, job_key_bytes(&next), budget);
    bool has_children = workflow_map_load(&w, w.run.current, &map) && map.starts_runs;
    while (has_children && *budget > 0 && workflow_map_next_open(&w, &map, item.index, &item))
        if (workflow_job_name_run(job_key_bytes(&map.queue), job_name_bytes(&item.job_id), &next) &&
            leads_to(origin, job_key_bytes(&next), budget))
            return true;
    return false;
}

bool workflow_is_deadlocked(struct workflow *w)
{
    struct job_key holder;
    return find_holder(w, &holder) && leads_to(w, job_key_bytes(&holder), &(int){RUNS_EXAMINED_MAX});
}

/* ---- Before a run asks for a lock ---- */

/* The run that waits for this one: through a map, or because it shares the job and has started this run. */
static bool find_waiting_run(struct workflow *w, struct map_link *ret)
{
    struct bytes text;
    struct job_queue q;
    struct job job;
    if (workflow_text(w, 0, WORKFLOW_PARENT, &text)) {
        map_link_decode(text, ret);
        return true;
    }
    return workflow_job_find(w, &q, &job) &&
           ((job_links_run(&q, &job, &ret->run) && !bytes_equal(job_key_bytes(&ret->run), w->name)) ||
            job_links_parent(&q, &job, ret));
}

static bool is_needed_by_ancestor(struct workflow *w, struct bytes name)
{
    struct workflow ancestor;
    struct map_link link;
    struct job_key ancestor_name;
    for (unsigned n = 0; n < WORKFLOW_ANCESTORS_MAX && find_waiting_run(w, &link); n++, w = &ancestor) {
        ancestor_name = link.run;
        if (workflow_open(w->cx, job_key_bytes(&ancestor_name), &ancestor) &&
            needed_locks_find(&ancestor, name, &(struct workflow_step){0}))
            return !workflow_state_is_finished(ancestor.run.state);
    }
    return false;
}

bool workflow_demand_new_lock(struct workflow *w, struct bytes name)
{
    struct needed_locks locks;
    needed_locks_load(w, &locks);
    if (w->name.len > LOCK_OWNER_BYTES_MAX)
        jobs_refuse(w->cx, "TOOLARGE the name of the run has %zu bytes (limit for a run that takes a lock: %d)",
                    w->name.len, LOCK_OWNER_BYTES_MAX);
    else if (locks.n == WORKFLOW_LOCKS_MAX)
        jobs_refuse(w->cx, "REFUSED workflow '%.*s' holds too many locks (limit: %d)", SHOW(w->name),
                    WORKFLOW_LOCKS_MAX);
    else if (needed_locks_find(w, name, &(struct workflow_step){0}))
        jobs_refuse(w->cx, "REFUSED workflow '%.*s' already holds lock '%.*s'", SHOW(w->name), SHOW(name));
    else if (is_needed_by_ancestor(w, name))
        jobs_refuse(w->cx,
                    "REFUSED workflow '%.*s' would wait forever for lock '%.*s', because a run that waits for it holds "
                    "that lock; take the lock only in the parent",
                    SHOW(w->name), SHOW(name));
    else
        return lock_run_demand_room(w->cx, name);
    return false;
}
