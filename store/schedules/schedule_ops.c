/* schedule_ops.c - the subcommands of SCHEDULE, except DUE. */
#include "store/coordination/lock_recovery.h"
#include "store/coordination/users.h"
#include "store/queues/queue_ops.h"
#include "store/records/job_pauses.h"
#include "store/schedules/schedule_jobs.h"
#include "store/schedules/schedule_user.h"
#include "store/schedules/schedule_zone.h"

#define NUM_RELEASE (JOB_NUMS + ZONE_NUMS) /* From feature level 4, SET has the release and some single changes. */

/* ---- Changes ---- */

static void read_definition(const struct command *c, const struct job_args *a, struct schedule *ret)
{
    static const enum job_arg texts[SCHEDULE_TEXTS] = {[SCHEDULE_CRON] = ARG_CRON,
                                                       [SCHEDULE_QUEUE] = ARG_TARGET_QUEUE,
                                                       [SCHEDULE_ZONE] = ARG_ZONE,
                                                       [SCHEDULE_GROUP] = ARG_GROUP,
                                                       [SCHEDULE_BATCH] = ARG_BATCH};
    *ret = (struct schedule){.name = a->text[ARG_NAME],
                             .fields = {
                                 [SCHEDULE_MISSED] = a->number[ARG_MISSED],
                                 [SCHEDULE_NO_OVERLAP] = a->has[ARG_NOOVERLAP],
                                 [SCHEDULE_PAYLOAD_TYPE] = a->number[ARG_TYPE],
                                 [SCHEDULE_DELAY_MS] = a->number[ARG_DELAY],
                                 [SCHEDULE_PRIORITY] = a->number[ARG_PRIORITY],
                                 [SCHEDULE_ATTEMPTS] = a->number[ARG_ATTEMPTS],
                                 [SCHEDULE_TIMEOUT_MS] = a->has[ARG_TIMEOUT] ? a->number[ARG_TIMEOUT] : -1,
                             }};
    memcpy(&ret->fields[SCHEDULE_ZONE_RULE], &c->nums[JOB_NUMS], ZONE_NUMS * sizeof *c->nums);
    for (size_t i = 0; i < SCHEDULE_TEXTS; i++)
        job_key_add(&ret->texts[i], a->text[texts[i]]);
    struct bytes prefix = cron_zone_name(a->text[ARG_CRON]);
    if (!a->has[ARG_ZONE])
        job_key_add(&ret->texts[SCHEDULE_ZONE], prefix.len > 0 ? prefix : bytes_of_text("UTC"));
}

/* False: the receiving node could not read the zone. */
static bool read_edition(const struct command *c, struct zone_edition *ret)
{
    int64_t nums[ZONE_NUMS_MAX] = {0};
    memcpy(nums, &c->nums[JOB_NUMS], ZONE_NUMS * sizeof *nums);
    for (size_t i = NUM_RELEASE + 1; i < c->n_nums; i++)
        nums[ZONE_NUMS + i - (NUM_RELEASE + 1)] = c->nums[i];
    ret->release = c->n_nums > NUM_RELEASE ? c->nums[NUM_RELEASE] : 0;
    return ret->release >= 0 && ret->release <= ZONE_RELEASE_MAX && zone_unpack(nums, &ret->zone);
}

/* From feature level 4, only the zone's name belongs to the definition. A schedule that has the zone already keeps its
 * offsets, unless the receiving node has a later release. `old` may be NULL. False: the error has been replied. */
static bool choose_zone(struct op_context *cx, const struct command *c, struct schedule *old, struct schedule *s)
{
    struct zone_edition edition;
    struct bytes name = schedule_text(s, SCHEDULE_ZONE);
    bool is_found = read_edition(c, &edition);
    if (old != NULL && bytes_equal(name, schedule_text(old, SCHEDULE_ZONE))) {
        if (is_found && edition.release > old->fields[SCHEDULE_ZONE_RELEASE] && schedule_zone_is_stale(old, &edition)) {
            schedule_zone_follow(old, &edition);
            schedule_store(cx, old);
        }
        edition = (struct zone_edition){old->zone, old->fields[SCHEDULE_ZONE_RELEASE]};
    } else if (!is_found) {
        jobs_refuse(cx,
                    "ERR unknown time zone '%.*s'; expected a name such as Europe/Berlin from the server's zone "
                    "database (package tzdata)",
                    SHOW(name));
        return false;
    }
    schedule_set_zone(s, &edition);
    return true;
}

static void schedule_op_set(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct schedule old, s;
    if (!jobs_read_args(cx, c, &a))
        return;
    read_definition(c, &a, &s);
    bool exists = schedule_load(cx, s.name, &old);
    if (cx->level >= LEVEL_FOURTH && !choose_zone(cx, c, exists ? &old : NULL, &s))
        return;
    if (exists && schedule_has_same_definition(&old, &s) &&
        bytes_equal(schedule_payload(cx, s.name), a.text[ARG_PAYLOAD]) && schedule_stop_of(cx, &old) == STOP_NONE) {
        outcome_int(cx->out, 0);
        return;
    }
    for (size_t i = SCHEDULE_DEFINITION_FIELDS; exists && i < SCHEDULE_ZONE_RELEASE; i++)
        s.fields[i] = old.fields[i];
    if (exists && cx->level >= LEVEL_FOURTH)
        schedule_keep_former_queue(cx, &old, &s);
    if (!exists || !schedule_has_same_slots(&old, &s))
        schedule_begin_now(cx, &s);
    if (schedule_define(cx, &s, a.text[ARG_PAYLOAD]))
        outcome_int(cx->out, 1);
}

/* Reads the arguments, and loads the schedule that they name. False: the error has been replied. */
static bool demand_schedule(struct op_context *cx, const struct command *c, struct job_args *a, struct schedule *ret)
{
    if (!jobs_read_args(cx, c, a))
        return false;
    if (schedule_load(cx, a->text[ARG_NAME], ret))
        return true;
    jobs_refuse(cx, "NOTFOUND there is no schedule '%.*s'", SHOW(a->text[ARG_NAME]));
    return false;
}

/* The command does not name the queue, so the receiving node cannot check the permission to write it. */
static bool may_run(const struct schedule *s, struct job_queue *q)
{
    struct op_context *cx = q->cx;
    struct job job;
    bool overlaps = schedule_overlaps(s, q, &job);
    if (!users_caller_may(cx, 'W', &q->name))
        jobs_refuse(cx, "NOPERM the user may not write '%.*s', the queue of schedule '%.*s'", SHOW(q->name),
                    SHOW(s->name));
    else if (overlaps && job.state == JOB_DEAD)
        jobs_refuse(
            cx,
            "REFUSED schedule '%.*s' allows no overlap, and the workflow of its job '%.*s' has stopped; retry or "
            "cancel that workflow",
            SHOW(s->name), SHOW(job.id));
    else if (overlaps)
        jobs_refuse(cx,
                    "REFUSED schedule '%.*s' allows no overlap, and its job '%.*s' is %s; wait for that job, or cancel "
                    "it and wait until its worker has stopped",
                    SHOW(s->name), SHOW(job.id), job_state_name(job.state));
    else if (job_queue_unfinished(q) >= q->fields[QUEUE_MAX_JOBS])
        jobs_refuse(cx, "QUEUEFULL queue '%.*s' of schedule '%.*s' is full (limit: %lld); add workers or raise MAXJOBS",
                    SHOW(q->name), SHOW(s->name), (long long)q->fields[QUEUE_MAX_JOBS]);
    else
        return queue_demand(q);
    return false;
}

static void schedule_op_run(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct schedule s;
    struct job_queue q;
    struct job_name id;
    if (!demand_schedule(cx, c, &a, &s))
        return;
    job_queue_open(cx, schedule_text(&s, SCHEDULE_QUEUE), &q);
    if (!may_run(&s, &q))
        return;
    struct schedule_job which = {.at_s = jobs_time_ms(cx) / 1000, .run = s.fields[SCHEDULE_RUNS]};
    do { /* A deleted schedule of the same name may have used the ID in this second. */
        which.run++;
        schedule_job_id(&s, which, &id);
    } while (job_queue_find(&q, job_name_bytes(&id), &(struct job){0}));
    schedule_put_job(&s, &q, which);
    s.fields[SCHEDULE_RUNS] = s.fields[SCHEDULE_EXTRA_RUN] = which.run;
    s.fields[SCHEDULE_EXTRA_S] = which.at_s;
    schedule_store_state(cx, &s);
    outcome_bulk(cx->out, id.base, id.len);
}

/* The slots that pass during a recovery are missed, as in an outage. Those during an operator's pause are not. */
static void end_pause(struct op_context *cx, struct schedule *s)
{
    if (s->fields[SCHEDULE_PAUSED] == PAUSE_BY_COMMAND)
        schedule_begin_now(cx, s);
    else if (s->fields[SCHEDULE_PAUSED] == PAUSE_BY_RECOVERY)
        s->fields[SCHEDULE_WATCHED_S] = jobs_time_ms(cx) / 1000;
    s->fields[SCHEDULE_PAUSED] = PAUSE_NONE;
}

/* Resumes a stopped schedule on behalf of the caller. */
static void take_over(struct op_context *cx, struct schedule *s)
{
    if (cx->caller.rights.len > 0 && !schedule_is_permitted(cx, s, cx->caller.rights)) {
        jobs_refuse(cx,
                    "NOPERM to take over the stopped schedule '%.*s', the user must be allowed to run SCHEDULE SET, "
                    "and to write the queue '%.*s'",
                    SHOW(s->name), SHOW(schedule_text(s, SCHEDULE_QUEUE)));
        return;
    }
    end_pause(cx, s);
    s->fields[SCHEDULE_USER_CREATED] = 0;
    if (schedule_define(cx, s, op_scratch_copy(cx, SCRATCH_SCHEDULE_PAYLOAD, schedule_payload(cx, s->name))))
        outcome_int(cx->out, 1);
}

static void schedule_op_pause(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct schedule s;
    if (!demand_schedule(cx, c, &a, &s))
        return;
    outcome_int(cx->out, s.fields[SCHEDULE_PAUSED] == PAUSE_NONE);
    if (s.fields[SCHEDULE_PAUSED] == PAUSE_BY_COMMAND)
        return;
    s.fields[SCHEDULE_PAUSED] = PAUSE_BY_COMMAND;
    schedule_begin_now(cx, &s);
    schedule_store(cx, &s);
}

static void schedule_op_resume(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct schedule s;
    if (!demand_schedule(cx, c, &a, &s))
        return;
    bool ends_pause = job_pause_is_ended_by(s.fields[SCHEDULE_PAUSED], &a);
    if (ends_pause && !lock_recovery_demand_over(cx))
        return;
    if (!a.has[ARG_RECOVERED] && schedule_stop_of(cx, &s) != STOP_NONE) {
        take_over(cx, &s);
        return;
    }
    outcome_int(cx->out, ends_pause);
    if (!ends_pause)
        return;
    end_pause(cx, &s);
    schedule_tie_to_user(cx, &s);
    schedule_store(cx, &s);
}

static void schedule_op_delete(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    if (!jobs_read_args(cx, c, &a))
        return;
    bool exists = jobs_record(cx, JOB_KIND_SCHEDULE, a.text[ARG_NAME]) != NULL;
    if (exists)
        schedule_delete(cx, a.text[ARG_NAME]);
    outcome_int(cx->out, exists);
}

/* ---- Reads ---- */

#define DEFINITION_PAIRS 6
#define STATE_PAIRS 9
#define OPTION_PAIRS 6
#define SUCCESS_PAIRS 2
#define PAYLOAD_PAIRS 2

static void reply_definition(struct op_context *cx, const struct schedule *s)
{
    static const char *const policies[] = {[MISSED_LAST] = "last", [MISSED_ALL] = "all", [MISSED_SKIP] = "skip"};
    jobs_reply_text(cx, "name", s->name);
    jobs_reply_text(cx, "cron", schedule_text(s, SCHEDULE_CRON));
    jobs_reply_text(cx, "queue", schedule_text(s, SCHEDULE_QUEUE));
    jobs_reply_text(cx, "zone", schedule_text(s, SCHEDULE_ZONE));
    jobs_reply_text(cx, "missed", bytes_of_text(policies[s->fields[SCHEDULE_MISSED]]));
    jobs_reply_int(cx, "overlap", !s->fields[SCHEDULE_NO_OVERLAP]);
}

static void reply_error(struct op_context *cx, const struct schedule *s, enum schedule_stop stop)
{
    static const char *const stops[] = {
        [STOP_USER_REMOVED] = "its user was removed; resume the schedule to take it over",
        [STOP_USER_DISABLED] = "its user is disabled; resume the schedule to take it over",
        [STOP_USER_NOT_PERMITTED] = "its user lacks a permission; resume it to take it over",
        [STOP_USER_MISSING] = "its user does not exist here; restore that user, or resume it to take it over",
    };
    static const char *const obstacles[] = {
        [OBSTACLE_NONE] = "",
        [OBSTACLE_QUEUE_FULL] = "the queue is full; add workers or raise its MAXJOBS",
        [OBSTACLE_TOO_MANY_QUEUES] = "cannot create the queue: the cluster has too many queues",
    };
    const char *error = stop != STOP_NONE ? stops[stop] : obstacles[s->fields[SCHEDULE_OBSTACLE]];
    jobs_reply_text_or_nil(cx, "error", bytes_of_text(error));
}

static void reply_state(struct op_context *cx, const struct schedule *s, enum schedule_stop stop)
{
    struct job_name last_job = {0};
    bool is_idle = s->fields[SCHEDULE_PAUSED] || stop != STOP_NONE;
    int64_t next_s = is_idle ? CRON_NEVER : schedule_next_s(cx, s, s->fields[SCHEDULE_CURSOR_S]);
    if (s->fields[SCHEDULE_LAST_S] != 0)
        schedule_job_id(s, (struct schedule_job){.at_s = s->fields[SCHEDULE_LAST_S]}, &last_job);
    jobs_reply_int(cx, "paused", s->fields[SCHEDULE_PAUSED] != PAUSE_NONE);
    jobs_reply_int_or_nil(cx, "next-at", next_s == CRON_NEVER ? 0 : next_s * 1000);
    jobs_reply_int_or_nil(cx, "last-at", s->fields[SCHEDULE_LAST_S] * 1000);
    jobs_reply_text_or_nil(cx, "last-job", job_name_bytes(&last_job));
    jobs_reply_int(cx, "total-put", s->fields[SCHEDULE_TOTAL_PUT]);
    jobs_reply_int(cx, "total-missed", s->fields[SCHEDULE_TOTAL_MISSED]);
    jobs_reply_int(cx, "total-overlapped", s->fields[SCHEDULE_TOTAL_OVERLAPPED]);
    jobs_reply_int_or_nil(cx, "skipped-at", s->fields[SCHEDULE_SKIPPED_S] * 1000);
    reply_error(cx, s, stop);
}

static void reply_options(struct op_context *cx, const struct schedule *s)
{
    jobs_reply_int(cx, "delay", s->fields[SCHEDULE_DELAY_MS]);
    jobs_reply_int(cx, "priority", s->fields[SCHEDULE_PRIORITY]);
    jobs_reply_text_or_nil(cx, "group", schedule_text(s, SCHEDULE_GROUP));
    jobs_reply_text_or_nil(cx, "batch", schedule_text(s, SCHEDULE_BATCH));
    jobs_reply_int_or_nil(cx, "attempts", s->fields[SCHEDULE_ATTEMPTS]);
    jobs_reply_name(cx, "timeout");
    if (s->fields[SCHEDULE_TIMEOUT_MS] < 0)
        outcome_nil(cx->out);
    else
        outcome_int(cx->out, s->fields[SCHEDULE_TIMEOUT_MS]);
}

static bool reply_schedule(struct op_context *cx, struct bytes name, const struct job_args *a)
{
    struct schedule s;
    if (!schedule_load(cx, name, &s))
        return false;
    bool has_successes = cx->level >= LEVEL_FOURTH;
    const struct user_name user = job_names_user(cx, JOB_KIND_SCHEDULE, name);
    enum schedule_stop stop = schedule_stop_of(cx, &s);
    enum job_pause pause = s.fields[SCHEDULE_PAUSED];
    outcome_map(cx->out, (user.len > 0) + (pause == PAUSE_BY_RECOVERY) + (stop != STOP_NONE) + DEFINITION_PAIRS +
                             STATE_PAIRS + OPTION_PAIRS + (has_successes ? SUCCESS_PAIRS : 0) +
                             (a->has[ARG_BRIEF] ? 0 : PAYLOAD_PAIRS));
    reply_definition(cx, &s);
    reply_state(cx, &s, stop);
    reply_options(cx, &s);
    job_pause_reply_cause(cx, pause);
    if (user.len > 0)
        jobs_reply_text(cx, "user", user_name_bytes(&user));
    if (stop != STOP_NONE)
        jobs_reply_int(cx, "stopped", 1);
    if (!a->has[ARG_BRIEF]) {
        jobs_reply_text(cx, "payload", schedule_payload(cx, name));
        jobs_reply_text(cx, "type", bytes_of_text(value_type_name((int)s.fields[SCHEDULE_PAYLOAD_TYPE])));
    }
    if (has_successes) {
        jobs_reply_int_or_nil(cx, "succeeded-at", s.fields[SCHEDULE_SUCCESS_S] * 1000);
        jobs_reply_int_or_nil(cx, "overdue-at", schedule_overdue_s(cx, &s) * 1000);
    }
    return true;
}

static void schedule_op_get(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    if (jobs_read_args(cx, c, &a) && !reply_schedule(cx, a.text[ARG_NAME], &a))
        outcome_nil(cx->out);
}

static void schedule_op_list(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    if (!jobs_read_args(cx, c, &a))
        return;
    a.has[ARG_BRIEF] = true;
    job_names_reply(cx, JOB_KIND_SCHEDULE, &a, reply_schedule);
}

static void schedule_op_now(struct op_context *cx, const struct command *c)
{
    (void)c;
    outcome_int(cx->out, jobs_time_ms(cx));
}

const struct op_row schedule_ops[] = {
    {OP_SCHEDULE_SET, schedule_op_set, 0, ARGS_ANY, JOB_NUMS + ZONE_NUMS, ANY_KIND, TRAIT_ALL_OR_NOTHING},
    {OP_SCHEDULE_PAUSE, schedule_op_pause, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_SCHEDULE_RESUME, schedule_op_resume, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_SCHEDULE_DELETE, schedule_op_delete, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_SCHEDULE_RUN, schedule_op_run, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING},
    {OP_SCHEDULE_ZONE, schedule_zone_op, 3, 3, 1, ANY_KIND, TRAIT_ALONE | TRAIT_NO_USER | TRAIT_FREES_SPACE},
    {OP_SCHEDULE_GET, schedule_op_get, JOB_ARGS, TRAIT_READS},
    {OP_SCHEDULE_LIST, schedule_op_list, JOB_ARGS, TRAIT_READS},
    {OP_SCHEDULE_NOW, schedule_op_now, JOB_ARGS, TRAIT_READS},
    {0},
};
