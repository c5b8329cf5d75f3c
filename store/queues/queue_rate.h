/* queue_rate.h - limits how many attempts of a queue begin in any period. Feature level 4. */
#pragma once
#include "store/queues/job_queue.h"

/* After a change of settings. A rate without a period gets the default, and no period is stored without a rate. */
void queue_rate_adjust_period(struct job_queue *q);
/* An attempt has begun. */
void queue_rate_count(struct job_queue *q, uint64_t token);
/* Forgets the attempts that began before the current period. */
void queue_rate_expire(struct job_queue *q);
/* While the queue is at its rate, makes the timer expire when the next attempt may begin. */
void queue_rate_set_timer(struct job_queue *q);
