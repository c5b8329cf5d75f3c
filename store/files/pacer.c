/* pacer.c - see pacer.h. */
#include "store/files/pacer.h"

#define PACER_SHARE_IDLE 250
#define PACER_SHARE_BUSY 50
#define PACER_SLICE_MS 3
#define PACER_REST_MS_MAX 200  /* The job notices a new schedule only after its rest. */
#define PACER_SHORT_JOB_MS 200 /* Unless the node is busy, a job does not rest for this long at first. */

void pacer_set(struct pacer *p, bool is_busy, unsigned due)
{
    atomic_store(&p->is_busy, is_busy);
    atomic_store(&p->due, due);
}

void pacer_begin(struct pacer *p, uint64_t now_ms)
{
    p->began_ms = p->slice_ms = now_ms;
}

void pacer_resume(struct pacer *p, uint64_t now_ms)
{
    p->slice_ms = now_ms;
}

static uint64_t share_of_time(struct pacer *p, uint64_t now_ms, unsigned done)
{
    bool is_busy = atomic_load(&p->is_busy);
    uint64_t due = atomic_load(&p->due), behind = due > done ? due - done : 0;
    if (!is_busy && now_ms - p->began_ms < PACER_SHORT_JOB_MS)
        return PACER_WHOLE;
    return (is_busy ? PACER_SHARE_BUSY : PACER_SHARE_IDLE) + behind * PACER_WHOLE / PACER_CATCH_UP;
}

uint64_t pacer_rest_ms(struct pacer *p, uint64_t now_ms, unsigned done)
{
    uint64_t worked_ms = now_ms - p->slice_ms;
    if (worked_ms < PACER_SLICE_MS)
        return 0;
    uint64_t share = share_of_time(p, now_ms, done);
    if (share >= PACER_WHOLE) {
        p->slice_ms = now_ms;
        return 0;
    }
    uint64_t rest_ms = worked_ms * (PACER_WHOLE - share) / share;
    return rest_ms < PACER_REST_MS_MAX ? rest_ms : PACER_REST_MS_MAX;
}

unsigned pacer_part(uint64_t part, uint64_t whole)
{
    return whole == 0 || part / whole >= PACER_HURRY / PACER_WHOLE ? PACER_HURRY
                                                                   : (unsigned)(part * PACER_WHOLE / whole);
}
