/* panel_jobs.c - the census has chosen the queues and schedules. Dead jobs and workflows are read from the ends of their
 * indexes, so the cost does not grow with their number. Payloads and results never appear. */
#include "node/server/conn/server.h"
#include "node/server/monitor/job_census.h"
#include "node/server/web/audience.h"
#include "node/server/web/panels.h"
#include <stdcountof.h>

#define DEAD_SHOWN 20
#define WORKFLOWS_SHOWN 20

struct panel {
    const struct job_summary *summary;
    uint64_t clock_ms;
    int64_t time_ms;
    json_t *dead, *workflows, *schedules;
};

static json_t *error_json(const struct job_view_error *error)
{
    return error->len > 0 ? panel_text(bytes_at(error->base, error->len)) : json_null();
}

static json_t *time_json(int64_t ms)
{
    return ms == 0 ? json_null() : json_integer(ms);
}

static void set_number(json_t *object, const char *key, uint64_t n)
{
    json_object_set_new(object, key, json_integer((json_int_t)n));
}

/* An object to which the caller may add. Without its name, a queue or schedule is known by its position. */
static json_t *entry_json(const struct census_entry *e)
{
    return json_pack("{sI so}", "position", (json_int_t)e->position, "name", panel_text(job_view_name_bytes(&e->name)));
}

/* ---- Queues ---- */

static void set_states(json_t *object, const uint64_t jobs[JOB_STATES])
{
    for (enum job_state state = 0; state < JOB_STATES; state++)
        set_number(object, job_state_name(state), jobs[state]);
}

static json_t *queue_json(const struct panel *p, const struct census_entry *e)
{
    static const char *const names[JOB_TOTALS] = {"put", "done", "failed", "dead"};
    const struct queue_view *v = &e->queue.view;
    json_t *queue = entry_json(e), *totals = json_object(), *rates = json_object();
    for (size_t i = 0; i < JOB_TOTALS; i++) {
        set_number(totals, names[i], v->totals[i]);
        json_object_set_new(rates, names[i], json_real(e->queue.rates[i]));
    }
    json_t *oldest =
        v->jobs[JOB_WAITING] == 0 ? json_null() : json_integer(panel_age(v->waiting_since_ms, p->clock_ms));
    set_states(queue, v->jobs);
    json_object_update_new(queue, json_pack("{sb so so so}", "paused", v->is_paused, "oldest_ms", oldest, "totals",
                                            totals, "rates", rates));
    return queue;
}

static json_t *queues_json(const struct panel *p)
{
    json_t *top = json_array();
    for (size_t i = 0; i < p->summary->busiest.n; i++)
        json_array_append_new(top, queue_json(p, &p->summary->busiest.top[i]));
    json_t *queues = json_pack("{sI so}", "n", (json_int_t)p->summary->all.n_queues, "top", top);
    set_states(queues, p->summary->all.jobs);
    return queues;
}

/* ---- Dead jobs ---- */

/* The newest dead job of a queue that has not been shown yet. */
struct dead_cursor {
    const struct census_entry *queue;
    uint64_t n_shown;
    bool has_job;
    struct dead_job_view job;
};

static void load_dead(struct op_context *cx, struct dead_cursor *c)
{
    c->has_job = job_view_dead(cx, job_view_name_bytes(&c->queue->name), c->n_shown, &c->job);
}

static json_t *dead_json(const struct panel *p, const struct dead_cursor *c)
{
    return json_pack("{so so sI sI so}", "queue", entry_json(c->queue), "id", panel_text(job_name_bytes(&c->job.id)),
                     "attempt", (json_int_t)c->job.attempt, "age_ms", panel_age(c->job.died_ms, p->clock_ms), "error",
                     error_json(&c->job.error));
}

/* Merges the dead-letter lists. */
static void read_dead(struct op_context *cx, struct panel *p)
{
    struct dead_cursor cursors[CENSUS_RANKED_MAX];
    const struct census_ranking *dying = &p->summary->dying;
    for (size_t i = 0; i < dying->n; i++) {
        cursors[i] = (struct dead_cursor){.queue = &dying->top[i]};
        load_dead(cx, &cursors[i]);
    }
    for (size_t n = 0; n < DEAD_SHOWN; n++) {
        struct dead_cursor *newest = NULL;
        for (struct dead_cursor *c = cursors; c < cursors + dying->n; c++)
            if (c->has_job && (newest == NULL || c->job.died_ms > newest->job.died_ms))
                newest = c;
        if (newest == NULL)
            return;
        json_array_append_new(p->dead, dead_json(p, newest));
        newest->n_shown++;
        load_dead(cx, newest);
    }
}

/* ---- Workflows ---- */

static json_t *step_json(const struct panel *p, const struct workflow_step *s)
{
    bool has_deadline = s->due_ms != ROW_NO_EXPIRY && !workflow_step_is_map(s);
    json_t *due_in = has_deadline ? json_integer(panel_age(p->clock_ms, (uint64_t)s->due_ms)) : json_null();
    /* An undo step is recorded long before it begins. */
    int64_t started_ms = s->kind == STEP_KIND_UNDO && s->attempt_ms != 0 ? s->attempt_ms : s->started_ms;
    bool names_lock = s->kind == STEP_KIND_LOCK || s->kind == STEP_KIND_UNLOCK;
    json_t *key = s->key.len > 0 ? panel_text(job_name_bytes(&s->key)) : json_null();
    return json_pack("{sI so so ss ss sI sI so so}", "position", (json_int_t)s->position, names_lock ? "lock" : "name",
                     panel_text(job_name_bytes(&s->name)), "key", key, "kind", workflow_step_kind_name(s->kind),
                     "state", workflow_step_state_name(s->state), "attempt", (json_int_t)s->attempt, "started_ms",
                     (json_int_t)started_ms, "finished_ms", time_json(s->finished_ms), "due_in_ms", due_in);
}

static json_t *workflow_json(const struct panel *p, const struct workflow_view *w)
{
    json_t *steps = json_array();
    for (size_t i = 0; i < w->n_steps; i++)
        json_array_append_new(steps, step_json(p, &w->steps[i]));
    return json_pack("{so ss sb sb sI sI so so sI so}", "name", panel_text(job_view_name_bytes(&w->name)), "state",
                     workflow_state_name(w->run.state), "bug", w->run.has_bug, "ending",
                     w->run.ending != WORKFLOW_PENDING, "created_ms", (json_int_t)w->run.created_ms, "changed_ms",
                     (json_int_t)w->run.changed_ms, "finished_ms", time_json(w->run.finished_ms), "error",
                     error_json(&w->error), "n_steps", (json_int_t)w->run.n_steps, "steps", steps);
}

/* Takes the most recently changed run of each state in turn, so that many runs in one state hide no other state.
 * Stopped and running ones get more turns. */
static void read_workflows(struct op_context *cx, struct panel *p)
{
    static const enum workflow_state turns[] = {WORKFLOW_STOPPED, WORKFLOW_STOPPED, WORKFLOW_STOPPED, WORKFLOW_RUNNING,
                                                WORKFLOW_RUNNING, WORKFLOW_IDLE,    WORKFLOW_FAILED,  WORKFLOW_DONE,
                                                WORKFLOW_PENDING, WORKFLOW_CANCELED};
    struct workflow_view w;
    uint64_t revisions[WORKFLOW_STATES];
    size_t n = 0;
    for (size_t i = 0; i < WORKFLOW_STATES; i++)
        revisions[i] = UINT64_MAX;
    for (size_t round = 0; round < WORKFLOWS_SHOWN; round++) {
        for (size_t i = 0; i < countof(turns) && n < WORKFLOWS_SHOWN; i++) {
            uint64_t *revision = &revisions[turns[i]];
            if (*revision == 0 || !job_view_recent_workflow(cx, turns[i], revision, &w)) {
                *revision = 0;
                continue;
            }
            n++;
            json_array_append_new(p->workflows, workflow_json(p, &w));
        }
    }
}

static json_t *workflows_json(const struct panel *p)
{
    json_t *states = json_object();
    uint64_t n = 0;
    for (enum workflow_state state = 0; state < WORKFLOW_STATES; state++) {
        set_number(states, workflow_state_name(state), p->summary->workflows[state]);
        n += p->summary->workflows[state];
    }
    return json_pack("{sI so sO}", "n", (json_int_t)n, "states", states, "top", p->workflows);
}

/* ---- Schedules ---- */

static json_t *schedule_json(const struct census_entry *e, const struct schedule_view *s)
{
    static const char *const obstacles[] = {[OBSTACLE_QUEUE_FULL] = "the queue is full",
                                            [OBSTACLE_TOO_MANY_QUEUES] = "there are too many queues"};
    const char *obstacle = s->is_stopped ? "its user has lost access" : obstacles[s->obstacle];
    json_t *schedule = entry_json(e);
    json_object_update_new(schedule,
                           json_pack("{so so so sb ss? so so}", "cron", panel_text(job_view_name_bytes(&s->cron)),
                                     "zone", panel_text(job_view_name_bytes(&s->zone)), "queue",
                                     panel_text(job_view_name_bytes(&s->queue)), "paused", s->is_paused, "obstacle",
                                     obstacle, "next_ms", time_json(s->next_ms), "last_ms", time_json(s->last_ms)));
    set_number(schedule, "put", s->totals[SLOT_TOTAL_PUT]);
    set_number(schedule, "missed", s->totals[SLOT_TOTAL_MISSED]);
    set_number(schedule, "overlapped", s->totals[SLOT_TOTAL_OVERLAPPED]);
    return schedule;
}

static void read_schedules(struct op_context *cx, struct panel *p)
{
    struct schedule_view s;
    const struct census_ranking *upcoming = &p->summary->upcoming;
    for (const struct census_entry *e = upcoming->top; e < upcoming->top + upcoming->n; e++)
        if (job_view_schedule(cx, job_view_name_bytes(&e->name), &s))
            json_array_append_new(p->schedules, schedule_json(e, &s));
}

/* ---- The panel ---- */

static void read_all(struct op_context *cx, void *ctx)
{
    struct panel *p = ctx;
    p->time_ms = job_view_time_ms(cx);
    read_dead(cx, p);
    read_workflows(cx, p);
    read_schedules(cx, p);
}

json_t *panel_jobs(struct server *s)
{
    struct panel p = {.summary = job_census_read(server_census(s)),
                      .clock_ms = node_clock_ms(server_node(s)),
                      .dead = json_array(),
                      .workflows = json_array(),
                      .schedules = json_array()};
    unsigned audience = audience_of_visitors(server_config(s));
    json_t *all = json_null();
    if (p.summary != NULL && node_inspect(server_node(s), read_all, &p))
        all = json_pack("{sb sb sI so sO so s{sI sO}}", "exposes_names", (audience & SEES_JOBS) != 0, "exposes_errors",
                        (audience & SEES_JOB_ERRORS) != 0, "time_ms", (json_int_t)p.time_ms, "queues", queues_json(&p),
                        "dead", p.dead, "workflows", workflows_json(&p), "schedules", "n",
                        (json_int_t)p.summary->n_schedules, "top", p.schedules);
    json_decref(p.dead);
    json_decref(p.workflows);
    json_decref(p.schedules);
    return all;
}

json_t *panel_jobs_attention(struct server *s)
{
    const struct job_summary *summary = job_census_read(server_census(s));
    if (summary == NULL)
        return json_null();
    return json_pack("{sI sI}", "dead", (json_int_t)summary->all.jobs[JOB_DEAD], "stopped",
                     (json_int_t)summary->workflows[WORKFLOW_STOPPED]);
}
