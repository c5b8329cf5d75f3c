/* needed_locks.c - the text WORKFLOW_LOCKS lists the needed locks in the order of their steps. Each entry is
 *
 *     b4 position of the step, b8 token (0: not requested), b1 the run has recorded the grant */
#include "store/workflows/needed_locks.h"

#define ENTRY_BYTES 13

void needed_locks_load(struct workflow *w, struct needed_locks *ret)
{
    struct bytes text = {0};
    if (w->run.has_locks)
        workflow_text(w, 0, WORKFLOW_LOCKS, &text);
    ret->n = (uint32_t)(text.len / ENTRY_BYTES);
    for (uint32_t i = 0; i < ret->n; i++) {
        ret->at[i].position = (uint32_t)job_key_take_number(&text.base, 4);
        ret->at[i].token = job_key_take_number(&text.base, 8);
        ret->at[i].is_granted = job_key_take_number(&text.base, 1) != 0;
    }
}

void needed_locks_store(struct workflow *w, const struct needed_locks *locks)
{
    uint8_t text[WORKFLOW_LOCKS_MAX * ENTRY_BYTES];
    for (size_t i = 0; i < locks->n; i++) {
        struct job_key entry = {0};
        job_key_add_number(&entry, locks->at[i].position, 4);
        job_key_add_number(&entry, locks->at[i].token, 8);
        job_key_add_number(&entry, locks->at[i].is_granted, 1);
        memcpy(text + i * ENTRY_BYTES, entry.base, ENTRY_BYTES);
    }
    if (locks->n > 0)
        workflow_set_text(w, 0, WORKFLOW_LOCKS, bytes_at(text, (size_t)locks->n * ENTRY_BYTES));
    else if (w->run.has_locks)
        workflow_clear_text(w, 0, WORKFLOW_LOCKS);
    w->run.has_locks = locks->n > 0;
}

enum lock_standing needed_lock_standing(struct workflow *w, const struct needed_lock *lock, struct workflow_step *ret)
{
    *ret = (struct workflow_step){0};
    if (!workflow_step(w, lock->position, ret) || lock->token == 0)
        return LOCK_GONE;
    return lock_standing(w->cx->rows, job_name_bytes(&ret->name), lock->token, &(int64_t){0});
}

static bool is_held(struct workflow *w, const struct needed_lock *lock, struct workflow_step *ret)
{
    return needed_lock_standing(w, lock, ret) == LOCK_HELD && lock->is_granted;
}

static bool wants_locks(const struct workflow *w)
{
    return w->run.state == WORKFLOW_IDLE || w->run.state == WORKFLOW_RUNNING;
}

bool workflow_locks_awaited(struct workflow *w, struct workflow_step *ret)
{
    struct needed_locks locks;
    needed_locks_load(w, &locks);
    for (uint32_t i = 0; i < locks.n; i++)
        if (!is_held(w, &locks.at[i], ret))
            return true;
    return false;
}

bool workflow_locks_held_at(struct workflow *w, uint32_t index, struct workflow_step *ret)
{
    struct needed_locks locks;
    needed_locks_load(w, &locks);
    for (uint32_t i = 0; i < locks.n; i++)
        if (locks.at[i].is_granted && index-- == 0)
            return workflow_step(w, locks.at[i].position, ret);
    return false;
}

bool workflow_locks_next_lost(struct workflow *w, struct workflow_step *step)
{
    struct needed_locks locks;
    uint32_t after = step->position;
    needed_locks_load(w, &locks);
    for (uint32_t i = 0; i < locks.n; i++)
        if (locks.at[i].position > after && !is_held(w, &locks.at[i], step) && step->attempt > 0)
            return true;
    return false;
}

bool needed_locks_find(struct workflow *w, struct bytes name, struct workflow_step *ret)
{
    struct needed_locks locks;
    needed_locks_load(w, &locks);
    for (uint32_t i = 0; i < locks.n; i++)
        if (workflow_step(w, locks.at[i].position, ret) && bytes_equal(job_name_bytes(&ret->name), name))
            return true;
    return false;
}

/* A lock is requested when the run has all earlier ones. If it then has no token, the request has failed. */
bool needed_locks_find_change(struct workflow *w, struct needed_locks *locks, struct needed_lock **ret_lock,
                              struct workflow_step *ret)
{
    bool is_next = wants_locks(w);
    for (uint32_t i = 0; i < locks->n; i++) {
        struct needed_lock *lock = *ret_lock = &locks->at[i];
        enum lock_standing expected = lock->is_granted ? LOCK_HELD : LOCK_WAITING;
        if (needed_lock_standing(w, lock, ret) != expected && (lock->token != 0 || is_next))
            return true;
        is_next = is_next && lock->is_granted;
    }
    return false;
}

bool workflow_locks_have_changed(struct workflow *w)
{
    struct needed_locks locks;
    struct needed_lock *lock;
    struct workflow_step step;
    needed_locks_load(w, &locks);
    return needed_locks_find_change(w, &locks, &lock, &step);
}
