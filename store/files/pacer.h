/* pacer.h - decides how long a background job rests between slices of work.
 *
 * A job takes a small share of the time, and a smaller one while the node serves many requests. Slices are measured in
 * elapsed time, so a job that has to wait for the CPU or the disk also rests longer. The share grows when the job falls
 * behind its schedule, until the job no longer rests at all. */
#pragma once
#include <stdatomic.h>
#include <stdint.h>

#define PACER_WHOLE 1000              /* Parts of a job and shares of time are in thousandths. */
#define PACER_CATCH_UP 250            /* A job that is this far behind does not rest. */
#define PACER_HURRY (2 * PACER_WHOLE) /* As the part that is due: someone waits for the job. */

struct pacer {
    atomic_bool is_busy;
    atomic_uint due;
    uint64_t began_ms, slice_ms; /* When the job and its current slice began. Only the job's thread uses these. */
};

/* On any thread. due: the part of the job that should be done by now. */
void pacer_set(struct pacer *p, bool is_busy, unsigned due);
void pacer_begin(struct pacer *p, uint64_t now_ms);
/* Call it often. Returns how long to rest now, or 0. done: the part of the job that is done. */
uint64_t pacer_rest_ms(struct pacer *p, uint64_t now_ms, unsigned done);
/* Call it after a rest. */
void pacer_resume(struct pacer *p, uint64_t now_ms);
/* part / whole in thousandths, up to PACER_HURRY. */
unsigned pacer_part(uint64_t part, uint64_t whole);
