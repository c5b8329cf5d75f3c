/* schedule_ops.c - the subcommands of SCHEDULE, except DUE. */
#include "store/jobs/schedule_jobs.h"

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
    if (!a->has[ARG_ZONE])
        job_key_add(&ret->texts[SCHEDULE_ZONE], bytes_of_text("UTC"));
}

static bool has_same_slots(const struct schedule *a, const struct schedule *b)
{
    return bytes_equal(schedule_text(a, SCHEDULE_CRON), schedule_text(b, SCHEDULE_CRON)) &&
           memcmp(&a->fields[SCHEDULE_ZONE_RULE], &b->fields[SCHEDULE_ZONE_RULE], ZONE_NUMS * sizeof *a->fields) == 0;
}

static bool has_same_definition(const struct schedule *a, const struct schedule *b)
{
    for (enum schedule_text which = 0; which < SCHEDULE_TEXTS; which++)
        if (!bytes_equal(schedule_text(a, which), schedule_text(b, which)))
            return false;
    return memcmp(a->fields, b->fields, SCHEDULE_DEFINITION_FIELDS * sizeof *a->fields) == 0;
}

static void schedule_op_set(struct family *f, const struct command *c)
{
    struct job_args a;
    struct schedule old, s;
    if (!jobs_read_args(f, c, &a))
        return;
    read_definition(c, &a, &s);
    bool exists = schedule_load(f, s.name, &old);
    if (exists && has_same_definition(&old, &s) && bytes_equal(schedule_payload(f, s.name), a.text[ARG_PAYLOAD])) {
        outcome_int(f->out, 0);
        return;
    }
    for (size_t i = SCHEDULE_DEFINITION_FIELDS; exists && i < SCHEDULE_FIELDS; i++)
        s.fields[i] = old.fields[i];
    if (exists && f->level >= LEVEL_FOURTH)
        schedule_keep_former_queue(f, &old, &s);
    if (!exists || !has_same_slots(&old, &s))
        schedule_begin_now(f, &s);
    if (schedule_define(f, &s, a.text[ARG_PAYLOAD]))
        outcome_int(f->out, 1);
}

static void schedule_op_pause(struct family *f, const struct command *c)
{
    struct job_args a;
    struct schedule s;
    if (!jobs_read_args(f, c, &a))
        return;
    if (!schedule_load(f, a.text[ARG_NAME], &s)) {
        jobs_refuse(f, "NOTFOUND there is no schedule '%.*s'", SHOW(a.text[ARG_NAME]));
        return;
    }
    int64_t paused = c->op == OP_SCHEDULE_PAUSE;
    outcome_int(f->out, s.fields[SCHEDULE_PAUSED] != paused);
    if (s.fields[SCHEDULE_PAUSED] == paused)
        return;
    s.fields[SCHEDULE_PAUSED] = paused;
    schedule_begin_now(f, &s);
    schedule_store(f, &s);
}

static void schedule_op_delete(struct family *f, const struct command *c)
{
    struct job_args a;
    if (!jobs_read_args(f, c, &a))
        return;
    bool exists = jobs_record(f, JOB_KIND_SCHEDULE, a.text[ARG_NAME]) != NULL;
    if (exists)
        schedule_delete(f, a.text[ARG_NAME]);
    outcome_int(f->out, exists);
}

/* ---- Reads ---- */

#define DEFINITION_PAIRS 6
#define STATE_PAIRS 9
#define OPTION_PAIRS 6
#define PAYLOAD_PAIRS 2

static void reply_definition(struct family *f, const struct schedule *s)
{
    static const char *const policies[] = {[MISSED_LAST] = "last", [MISSED_ALL] = "all", [MISSED_SKIP] = "skip"};
    jobs_reply_text(f, "name", s->name);
    jobs_reply_text(f, "cron", schedule_text(s, SCHEDULE_CRON));
    jobs_reply_text(f, "queue", schedule_text(s, SCHEDULE_QUEUE));
    jobs_reply_text(f, "zone", schedule_text(s, SCHEDULE_ZONE));
    jobs_reply_text(f, "missed", bytes_of_text(policies[s->fields[SCHEDULE_MISSED]]));
    jobs_reply_int(f, "overlap", !s->fields[SCHEDULE_NO_OVERLAP]);
}

static void reply_state(struct family *f, const struct schedule *s)
{
    static const char *const obstacles[] = {
        [OBSTACLE_NONE] = "",
        [OBSTACLE_QUEUE_FULL] = "the queue is full; add workers or raise its MAXJOBS",
        [OBSTACLE_TOO_MANY_QUEUES] = "cannot create the queue: the cluster has too many queues",
    };
    struct job_name last_job = {0};
    int64_t next_s = s->fields[SCHEDULE_PAUSED] ? CRON_NEVER : schedule_next_s(f, s, s->fields[SCHEDULE_CURSOR_S]);
    if (s->fields[SCHEDULE_LAST_S] != 0)
        schedule_job_id(s, (struct schedule_job){.at_s = s->fields[SCHEDULE_LAST_S]}, &last_job);
    jobs_reply_int(f, "paused", s->fields[SCHEDULE_PAUSED]);
    jobs_reply_int_or_nil(f, "next-at", next_s == CRON_NEVER ? 0 : next_s * 1000);
    jobs_reply_int_or_nil(f, "last-at", s->fields[SCHEDULE_LAST_S] * 1000);
    jobs_reply_text_or_nil(f, "last-job", job_name_bytes(&last_job));
    jobs_reply_int(f, "total-put", s->fields[SCHEDULE_TOTAL_PUT]);
    jobs_reply_int(f, "total-missed", s->fields[SCHEDULE_TOTAL_MISSED]);
    jobs_reply_int(f, "total-overlapped", s->fields[SCHEDULE_TOTAL_OVERLAPPED]);
    jobs_reply_int_or_nil(f, "skipped-at", s->fields[SCHEDULE_SKIPPED_S] * 1000);
    jobs_reply_text_or_nil(f, "error", bytes_of_text(obstacles[s->fields[SCHEDULE_OBSTACLE]]));
}

static void reply_options(struct family *f, const struct schedule *s)
{
    jobs_reply_int(f, "delay", s->fields[SCHEDULE_DELAY_MS]);
    jobs_reply_int(f, "priority", s->fields[SCHEDULE_PRIORITY]);
    jobs_reply_text_or_nil(f, "group", schedule_text(s, SCHEDULE_GROUP));
    jobs_reply_text_or_nil(f, "batch", schedule_text(s, SCHEDULE_BATCH));
    jobs_reply_int_or_nil(f, "attempts", s->fields[SCHEDULE_ATTEMPTS]);
    jobs_reply_name(f, "timeout");
    if (s->fields[SCHEDULE_TIMEOUT_MS] < 0)
        outcome_nil(f->out);
    else
        outcome_int(f->out, s->fields[SCHEDULE_TIMEOUT_MS]);
}

static bool reply_schedule(struct family *f, struct bytes name, const struct job_args *a)
{
    struct schedule s;
    if (!schedule_load(f, name, &s))
        return false;
    outcome_map(f->out, DEFINITION_PAIRS + STATE_PAIRS + OPTION_PAIRS + (a->has[ARG_BRIEF] ? 0 : PAYLOAD_PAIRS));
    reply_definition(f, &s);
    reply_state(f, &s);
    reply_options(f, &s);
    if (!a->has[ARG_BRIEF]) {
        jobs_reply_text(f, "payload", schedule_payload(f, name));
        jobs_reply_text(f, "type", bytes_of_text(value_type_name((int)s.fields[SCHEDULE_PAYLOAD_TYPE])));
    }
    return true;
}

static void schedule_op_get(struct family *f, const struct command *c)
{
    struct job_args a;
    if (jobs_read_args(f, c, &a) && !reply_schedule(f, a.text[ARG_NAME], &a))
        outcome_nil(f->out);
}

static void schedule_op_list(struct family *f, const struct command *c)
{
    struct job_args a;
    if (!jobs_read_args(f, c, &a))
        return;
    a.has[ARG_BRIEF] = true;
    job_names_reply(f, JOB_KIND_SCHEDULE, &a, reply_schedule);
}

static void schedule_op_now(struct family *f, const struct command *c)
{
    (void)c;
    outcome_int(f->out, jobs_time_ms(f));
}

const struct op_row schedule_ops[] = {
    {OP_SCHEDULE_SET, schedule_op_set, 0, ARGS_ANY, JOB_NUMS + ZONE_NUMS, ANY_KIND, TRAIT_ALL_OR_NOTHING},
    {OP_SCHEDULE_PAUSE, schedule_op_pause, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_SCHEDULE_RESUME, schedule_op_pause, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_SCHEDULE_DELETE, schedule_op_delete, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_SCHEDULE_GET, schedule_op_get, JOB_ARGS, TRAIT_READS},
    {OP_SCHEDULE_LIST, schedule_op_list, JOB_ARGS, TRAIT_READS},
    {OP_SCHEDULE_NOW, schedule_op_now, JOB_ARGS, TRAIT_READS},
    {0},
};
