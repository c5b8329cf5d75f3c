/* workflow_deadlocks.c - a depth-first search from one run. Its budget also ends a cycle that does not contain that run. */
#include "store/jobs/workflow_deadlocks.h"
#include "store/coordination/lock_rows.h"
#include "store/jobs/workflow_job.h"
#include "store/jobs/workflow_locks.h"
#include "store/jobs/workflow_map.h"

#define RUNS_EXAMINED_MAX 100

/* False: the run waits for no lock that another run holds. */
static bool find_holder(struct workflow *w, struct job_key *ret)
{
    struct workflow_step step;
    struct lock lock;
    struct lock_record holder;
    if (workflow_state_is_outcome(w->run.state) || !workflow_locks_awaited(w, &step) ||
        !lock_load(w->f, job_name_bytes(&step.name), &lock) || !lock_first_holder(w->f, &lock, &holder))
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
    if (--*budget < 0 || !workflow_open(origin->f, name, &w))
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
