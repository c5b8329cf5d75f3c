/* schedule.h - a schedule and its record. schedule_timer.c puts the jobs, and schedule_ops.c has the commands.
 *
 * A slot is a Unix time in seconds. Every slot up to `cursor_s` has been handled. The cursor moves back when the time
 * does, so the record also keeps a few ranges that cover all slots that were ever run. Those slots never run again. */
#pragma once
#include "store/codec/cron.h"
#include "store/queues/job_queue.h"

#define SCHEDULES_MAX 10000
#define SCHEDULE_LATE_S_MAX 60    /* A slot that is later than this has been missed. */
#define SCHEDULE_CATCH_UP_MAX 100 /* Missed slots that MISSED_ALL runs. */
#define SCHEDULE_RANGES_MAX 4

enum schedule_missed { MISSED_LAST, MISSED_ALL, MISSED_SKIP };                           /* Stored. */
enum schedule_obstacle { OBSTACLE_NONE, OBSTACLE_QUEUE_FULL, OBSTACLE_TOO_MANY_QUEUES }; /* Stored. */

/* The numbers in a schedule's record, in their stored order. A slot of 0 is none. */
enum schedule_field {
    /* The definition. */
    SCHEDULE_ZONE_RULE, /* ZONE_NUMS numbers. */
    SCHEDULE_MISSED = SCHEDULE_ZONE_RULE + ZONE_NUMS,
    SCHEDULE_NO_OVERLAP,
    SCHEDULE_PAYLOAD_TYPE,
    SCHEDULE_DELAY_MS,
    SCHEDULE_PRIORITY,
    SCHEDULE_ATTEMPTS,   /* 0: the queue's limit. */
    SCHEDULE_TIMEOUT_MS, /* -1: the queue's. */
    /* The state. */
    SCHEDULE_PAUSED,
    SCHEDULE_CURSOR_S,
    SCHEDULE_PROVISIONAL, /* The cursor is a reading of the provisional time (job_time.h). */
    SCHEDULE_OBSTACLE,    /* Why the next slot waits. */
    SCHEDULE_LAST_S,      /* The latest slot that got a job, */
    SCHEDULE_SKIPPED_S,   /* and the latest that got none. */
    SCHEDULE_TOTAL_PUT,
    SCHEDULE_TOTAL_MISSED,
    SCHEDULE_TOTAL_OVERLAPPED,
    SCHEDULE_N_RANGES,
    SCHEDULE_RANGES, /* The first and the last slot of each range, in ascending order. */
    /* From feature level 4. */
    SCHEDULE_WATCHED_S = SCHEDULE_RANGES + 2 * SCHEDULE_RANGES_MAX, /* The latest success, or start of the slots. */
    SCHEDULE_SUCCESS_S,                                             /* When a job of the schedule last became done. */
    SCHEDULE_RUNS,    /* The number in the ID of the latest job of SCHEDULE RUN. */
    SCHEDULE_EXTRA_S, /* With the next field, the latest job that was run by hand or retried (struct schedule_job). */
    SCHEDULE_EXTRA_RUN,
    SCHEDULE_ZONE_RELEASE, /* As in struct zone_edition. */
    SCHEDULE_ZONE_LISTED,  /* ZONE_LISTED_MAX numbers, which continue those of the rule. */
    SCHEDULE_USER_CREATED = SCHEDULE_ZONE_LISTED + ZONE_LISTED_MAX, /* From feature level 7: see schedule_user.h. */
    SCHEDULE_FIELDS
};
#define SCHEDULE_FIELDS_AT_LEVEL_3 SCHEDULE_WATCHED_S
#define SCHEDULE_DEFINITION_FIELDS SCHEDULE_PAUSED

/* The texts in the record. The payload has a record of its own, so that a slot does not rewrite it. */
enum schedule_text { SCHEDULE_CRON, SCHEDULE_QUEUE, SCHEDULE_ZONE, SCHEDULE_GROUP, SCHEDULE_BATCH, SCHEDULE_TEXTS };

struct schedule {
    struct bytes name; /* Must not point into a row. */
    int64_t fields[SCHEDULE_FIELDS];
    struct job_key texts[SCHEDULE_TEXTS];
    struct job_key former_queue; /* The latest queue that the schedule left while it had an unfinished job there. */
    struct cron cron;            /* Parsed from the texts and fields. */
    struct zone zone;
};

static inline struct bytes schedule_text(const struct schedule *s, enum schedule_text which)
{
    return job_key_bytes(&s->texts[which]);
}

/* False: there is no such schedule. The cursor of the result is not after the current time. */
bool schedule_load(struct op_context *cx, struct bytes name, struct schedule *ret);
/* Borrowed from a row. */
struct bytes schedule_payload(struct op_context *cx, struct bytes name);
/* Writes a schedule that exists, and sets its timer. */
void schedule_store(struct op_context *cx, const struct schedule *s);
/* The same, for a change that does not affect the slots. Keeps the timer. */
void schedule_store_state(struct op_context *cx, const struct schedule *s);
/* Stores the schedule as paused, and keeps its place among the slots. */
void schedule_pause(struct op_context *cx, struct schedule *s, enum job_pause cause);
/* Creates or replaces a schedule from its name, fields and texts, which may come from outside, as in an import. False:
 * they are invalid or there are too many schedules, nothing has changed, and the error has been replied. From feature
 * level 7, the caller becomes its user (schedule_user.h). */
bool schedule_define(struct op_context *cx, struct schedule *s, struct bytes payload);
void schedule_delete(struct op_context *cx, struct bytes name);
bool schedule_has_same_slots(const struct schedule *a, const struct schedule *b);
/* Ignores the payload. */
bool schedule_has_same_definition(const struct schedule *a, const struct schedule *b);
/* Moves the cursor to the current time. */
void schedule_begin_now(struct op_context *cx, struct schedule *s);
/* The time has been corrected. */
void schedule_retime(struct op_context *cx, struct bytes name);

/* The first slot after after_s that has never run, or CRON_NEVER. */
int64_t schedule_next_s(struct op_context *cx, const struct schedule *s, int64_t after_s);
/* The time at which the schedule became overdue, or 0 if it is not. It is overdue when a whole period has passed
 * without a success: that is, shortly after the second slot since its last success. */
int64_t schedule_overdue_s(struct op_context *cx, const struct schedule *s);
/* Sets the zone's fields, and nothing else. */
void schedule_set_zone(struct schedule *s, const struct zone_edition *edition);
/* Records that the slot has run, and moves the cursor to it. */
void schedule_mark_run(struct schedule *s, int64_t slot_s);

/* schedule_timer.c */
void schedule_timer(struct op_context *cx, struct bytes name);
