/* scheduler.h - builds all batches. Each pipeline whose next request may leave is in one of a few ready queues, and a
 * batch takes from those pipelines round-robin. policy.h makes the decisions. Loop thread. */
#pragma once
#include "node/server/requests/pipeline.h"

struct scheduler {
    struct pipeline_list ready[READY_QUEUES];
    unsigned queues;           /* A READY_BIT() for each queue that is not empty. */
    struct pipeline_list busy; /* All pipelines that have pending requests. */
    size_t n_busy;
    size_t n_queued, queued_bytes; /* Of the QUEUED writes. */
    size_t window_bytes;           /* writes_window_bytes(), when a batch was last planned. */
    bool is_careful;               /* See policy_queue(). */
    uint64_t careful_until_us;     /* At least. */
    uint64_t heavy_at_us;          /* No possibly heavy write leaves before this time. */
    double applied_us, n_applied;  /* Of the recent batches of all nodes. Older ones count for less. */
    double measured_us;            /* Per command of those batches. */
    double command_us;             /* The estimate that sizes a batch. It has an upper limit. */
};

void scheduler_init(struct scheduler *s);
/* Call it after any change of a pipeline. A pipeline that changes its queue goes to the end. */
void scheduler_place(struct pipeline *p);
/* The same, but the pipeline goes to the front, or to the end, in any case. */
void scheduler_place_first(struct pipeline *p);
void scheduler_place_last(struct pipeline *p);

static inline bool scheduler_has(const struct scheduler *s, enum ready_queue queue)
{
    return (s->queues & READY_BIT(queue)) != 0;
}

/* When the next batch of writes is due. UINT64_MAX: only after another event. */
uint64_t scheduler_writes_at_us(const struct requests *q);
/* These return a NEW batch, or NULL if none is due or memory has run out. */
struct batch *scheduler_next_writes(struct requests *q);
struct batch *scheduler_next_reads(struct requests *q, enum ready_queue queue);
/* A batch was cut short. is_too_early: that was before a possibly heavy command, during the pause after another. */
void scheduler_note_cut(struct requests *q, bool is_too_early);
/* Applying n commands took so long. */
void scheduler_note_applied(struct scheduler *s, uint32_t n, uint64_t us);
