/* queue_sweep.h - deletes unused queues, so that programs can make a queue for each task. Feature level 4.
 *
 * A queue is unused if it has no jobs, not even finished ones, is not paused, and has the default settings. Deleting it
 * loses only its totals. A cluster with few queues keeps them all, so that their totals and metrics continue. */
#pragma once
#include "store/records/jobs.h"

#define QUEUE_SWEEP_RECORD "queue-sweep" /* Of JOB_KIND_SHARED. */

/* A queue has been created. Starts the sweep if the cluster has many queues now. */
void queue_sweep_start(struct op_context *cx);
void queue_sweep_timer(struct op_context *cx);
