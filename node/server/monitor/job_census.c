/* job_census.c - walks over the queues and schedules in steps with rests between them, so that many of them make the
 * summary older and no request slower. It never walks over jobs or workflows.
 *
 * The replicated totals of the queues cannot be added up into a counter: the sum falls when a queue is deleted, and a
 * node that has restarted begins with older totals. Prometheus would take either for a reset, and report a huge rate.
 * So each walk adds what the totals of each queue have gained since the previous walk. */
#include "node/server/monitor/job_census.h"
#include "node/server/conn/server.h"
#include "node/server/logging/quote.h"
#include "node/server/member/status/status.h"
#include "store/base/buf.h"
#include "store/base/hashtable.h"
#include <assert.h>
#include <stdlib.h>

#define CENSUS_STEP 200 /* Queues or schedules. */
#define CENSUS_REST_MS 10
#define CENSUS_PAUSE_MS 3000 /* Between two walks. */
#define CENSUS_RETRY_MS 500  /* Instead, until there is a baseline. */
#define CENSUS_MARK_MS 10000

static_assert((int)SLOT_TOTALS <= (int)JOB_TOTALS, "a tally can hold the totals of a schedule");

/* What is remembered of a queue or a schedule from one walk to the next. */
struct tally {
    uint64_t id;
    uint64_t totals[JOB_TOTALS];
    uint64_t counted[JOB_TOTALS];  /* While the queue was listed. */
    uint64_t marks[2][JOB_TOTALS]; /* The totals at the census's marks_ms. */
};

struct tallies {
    struct tally *list; /* Sorted by id when the walk is complete. */
    size_t n, cap;
};

struct walk {
    enum { WALK_NONE, WALK_QUEUES, WALK_SCHEDULES, WALK_COMPLETE, WALK_FAILED } stage;
    struct job_view_name name; /* The last one that was visited. */
    uint64_t began_ms;
    bool is_caught_up, lists_names, sets_mark;
    struct tallies tallies;
    struct job_summary summary;
};

struct job_census {
    struct server *server;
    uv_timer_t timer;
    struct walk walk;
    /* Of the last complete walk. */
    bool has_summary, lists_names;
    bool has_baseline;    /* The node had caught up, so later gains are not from a replay of old entries. */
    uint64_t marks_ms[2]; /* The older, and the newer. Rates are measured since the older. */
    struct tallies tallies;
    struct job_summary summary;
};

/* ---- Tallies ---- */

static int compare_ids(const void *a, const void *b)
{
    const struct tally *x = a, *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

/* Copies a tally of the previous walk into this one. Without a baseline, counting begins at the totals that are found
 * now. A queue or schedule that appears later counts from zero. */
static struct tally *carry_tally(struct job_census *c, uint64_t id, const uint64_t *totals, size_t n_totals)
{
    struct tally *t = &c->walk.tallies.list[c->walk.tallies.n++];
    *t = (struct tally){.id = id};
    const struct tally *old =
        c->tallies.n == 0 ? NULL : bsearch(t, c->tallies.list, c->tallies.n, sizeof *t, compare_ids);
    if (old != NULL)
        *t = *old;
    for (size_t i = 0; i < n_totals && !c->has_baseline; i++)
        t->totals[i] = t->marks[0][i] = t->marks[1][i] = totals[i];
    return t;
}

/* FNV-1a. The top bits keep it apart from the ids of queues. */
static uint64_t schedule_id(const struct job_view_name *name)
{
    uint64_t hash = HASH_START;
    for (size_t i = 0; i < name->len; i++)
        hash = hash_step(hash, name->base[i]);
    return hash | (uint64_t)7 << 61;
}

static uint64_t gain(uint64_t before, uint64_t now)
{
    return now > before ? now - before : 0;
}

static void measure_rates(const struct job_census *c, struct tally *t, struct census_queue *q)
{
    uint64_t span_ms = c->walk.began_ms - c->marks_ms[c->walk.sets_mark];
    for (size_t i = 0; i < JOB_TOTALS; i++) {
        if (c->walk.sets_mark) {
            t->marks[0][i] = t->marks[1][i];
            t->marks[1][i] = q->view.totals[i];
        }
        q->rates[i] = span_ms == 0 ? 0 : 1000.0 * (double)gain(t->marks[0][i], q->view.totals[i]) / (double)span_ms;
    }
}

/* ---- The summary ---- */

/* A worker that polls for short jobs is rarely seen with an active job, but it shows in the rates. */
static bool lacks_worker(const struct census_queue *q)
{
    return q->view.has_available && q->view.jobs[JOB_ACTIVE] == 0 && q->rates[JOB_TOTAL_DONE] == 0 &&
           q->rates[JOB_TOTAL_FAILED] == 0;
}

static void add_queue(struct queue_sum *sum, const struct census_queue *queue, const struct tally *before)
{
    const struct queue_view *q = &queue->view;
    sum->n_without_worker += lacks_worker(queue);
    sum->n_queues++;
    sum->n_paused += q->is_paused;
    for (size_t i = 0; i < JOB_STATES; i++)
        sum->jobs[i] += q->jobs[i];
    for (size_t i = 0; i < JOB_TOTALS; i++)
        sum->counted[i] += gain(before->totals[i], q->totals[i]);
    if (q->is_paused)
        return;
    sum->backlog += q->jobs[JOB_WAITING];
    if (q->waiting_since_ms < sum->backlog_since_ms)
        sum->backlog_since_ms = q->waiting_since_ms;
}

static void begin_sum(struct queue_sum *sum, const uint64_t counted[JOB_TOTALS])
{
    *sum = (struct queue_sum){.backlog_since_ms = UINT64_MAX};
    memcpy(sum->counted, counted, sizeof sum->counted);
}

static bool may_list(const struct walk *w, size_t n_listed)
{
    return w->lists_names && n_listed < CENSUS_LISTED_MAX && w->name.len <= CENSUS_LISTED_NAME_BYTES_MAX;
}

static void list_schedule(struct walk *w, const struct schedule_view *s)
{
    struct census_schedule *listed = &w->summary.listed_schedules[w->summary.n_listed_schedules++];
    quote_percent(w->name.base, w->name.len, listed->label);
    listed->succeeded_ms = s->succeeded_ms;
    listed->is_overdue = s->is_overdue;
}

static void list_queue(struct walk *w, const struct census_queue *q, struct tally *t)
{
    struct census_listed *listed = &w->summary.listed[w->summary.n_listed++];
    quote_percent(w->name.base, w->name.len, listed->label);
    begin_sum(&listed->sum, t->counted);
    add_queue(&listed->sum, q, t);
    memcpy(t->counted, listed->sum.counted, sizeof t->counted);
}

/* The entry for the caller to complete, or NULL if the score is too low. Of equal scores, the first stays. */
static struct census_entry *rank(struct census_ranking *r, uint64_t score, const struct walk *w, size_t position)
{
    struct census_entry *e = &r->top[0];
    if (r->n < CENSUS_RANKED_MAX) {
        e = &r->top[r->n++];
    } else {
        for (size_t i = 1; i < r->n; i++)
            if (r->top[i].score <= e->score)
                e = &r->top[i];
        if (score <= e->score)
            return NULL;
    }
    e->score = score;
    e->position = position;
    e->name = w->name;
    return e;
}

static void rank_queue(struct walk *w, const struct census_queue *q)
{
    const uint64_t *jobs = q->view.jobs;
    uint64_t recent = (uint64_t)(q->rates[JOB_TOTAL_DONE] * CENSUS_MARK_MS / 1000);
    uint64_t score = jobs[JOB_WAITING] + jobs[JOB_DELAYED] + jobs[JOB_ACTIVE] + jobs[JOB_DEAD] + recent;
    struct census_entry *e = rank(&w->summary.busiest, score, w, w->summary.all.n_queues);
    if (e != NULL)
        e->queue = *q;
    if (jobs[JOB_DEAD] > 0)
        rank(&w->summary.dying, q->view.last_death_ms, w, w->summary.all.n_queues);
}

/* ---- The walk ---- */

static void visit_queue(struct job_census *c, struct op_context *cx)
{
    struct walk *w = &c->walk;
    struct census_queue q;
    job_view_queue(cx, job_view_name_bytes(&w->name), &q.view);
    struct tally *t = carry_tally(c, q.view.id, q.view.totals, JOB_TOTALS);
    measure_rates(c, t, &q);
    add_queue(&w->summary.all, &q, t);
    w->summary.n_awaiting_resume += q.view.awaits_resume;
    if (may_list(w, w->summary.n_listed))
        list_queue(w, &q, t);
    else
        add_queue(&w->summary.unlisted, &q, t);
    memcpy(t->totals, q.view.totals, sizeof t->totals);
    rank_queue(w, &q);
}

static void visit_schedule(struct job_census *c, struct op_context *cx)
{
    struct walk *w = &c->walk;
    struct schedule_view s;
    if (!job_view_schedule(cx, job_view_name_bytes(&w->name), &s))
        return;
    struct tally *t = carry_tally(c, schedule_id(&w->name), s.totals, SLOT_TOTALS);
    for (size_t i = 0; i < SLOT_TOTALS; i++) {
        w->summary.slots[i] += gain(t->totals[i], s.totals[i]);
        t->totals[i] = s.totals[i];
    }
    w->summary.n_schedules++;
    w->summary.n_paused_schedules += s.is_paused;
    w->summary.n_awaiting_resume += s.awaits_resume;
    w->summary.n_blocked_schedules += s.obstacle != OBSTACLE_NONE || s.is_stopped;
    w->summary.n_overdue_schedules += s.is_overdue;
    if (may_list(w, w->summary.n_listed_schedules))
        list_schedule(w, &s);
    rank(&w->summary.upcoming, s.next_ms == 0 ? 0 : UINT64_MAX - (uint64_t)s.next_ms, w, w->summary.n_schedules);
}

static void advance(struct op_context *cx, void *ctx)
{
    struct job_census *c = ctx;
    struct walk *w = &c->walk;
    for (size_t i = 0; i < CENSUS_STEP && w->stage < WALK_COMPLETE; i++) {
        if (!vec_reserve(&w->tallies.list, &w->tallies.cap, w->tallies.n + 1)) {
            w->stage = WALK_FAILED;
        } else if (!job_view_next_name(cx, w->stage == WALK_QUEUES ? JOB_KIND_QUEUE : JOB_KIND_SCHEDULE, &w->name)) {
            w->stage++;
            w->name.len = 0;
        } else if (w->stage == WALK_QUEUES) {
            visit_queue(c, cx);
        } else {
            visit_schedule(c, cx);
        }
    }
    for (enum workflow_state state = 0; state < WORKFLOW_STATES && w->stage == WALK_COMPLETE; state++)
        w->summary.workflows[state] = job_view_count_workflows(cx, state);
}

static void begin_walk(struct job_census *c)
{
    struct walk *w = &c->walk;
    struct node_status status;
    node_status(server_node(c->server), &status);
    w->is_caught_up = status.caught_up;
    w->stage = WALK_QUEUES;
    w->name.len = w->tallies.n = 0;
    w->began_ms = uv_now(c->timer.loop);
    w->lists_names = server_config(c->server)->expose_job_names;
    if (!c->has_baseline)
        c->marks_ms[0] = c->marks_ms[1] = w->began_ms;
    w->sets_mark = w->began_ms - c->marks_ms[1] >= CENSUS_MARK_MS;
    w->summary.n_listed = w->summary.busiest.n = w->summary.dying.n = w->summary.upcoming.n = 0;
    w->summary.n_awaiting_resume = 0;
    w->summary.n_schedules = w->summary.n_paused_schedules = w->summary.n_blocked_schedules = 0;
    w->summary.n_overdue_schedules = w->summary.n_listed_schedules = 0;
    memcpy(w->summary.slots, c->summary.slots, sizeof w->summary.slots);
    begin_sum(&w->summary.all, c->summary.all.counted);
    begin_sum(&w->summary.unlisted, c->summary.unlisted.counted);
}

static void complete_walk(struct job_census *c)
{
    struct walk *w = &c->walk;
    struct tallies spare = c->tallies;
    c->tallies = w->tallies;
    w->tallies = spare;
    if (c->tallies.n > 0)
        qsort(c->tallies.list, c->tallies.n, sizeof *c->tallies.list, compare_ids);
    if (w->sets_mark) {
        c->marks_ms[0] = c->marks_ms[1];
        c->marks_ms[1] = w->began_ms;
    }
    c->summary = w->summary;
    c->lists_names = w->lists_names;
    c->has_baseline = w->is_caught_up;
    c->summary.counted_ms = c->has_baseline ? w->began_ms : 0;
}

static void on_step(uv_timer_t *timer)
{
    struct job_census *c = timer->data;
    struct walk *w = &c->walk;
    if (w->stage == WALK_NONE)
        begin_walk(c);
    if (!node_inspect(server_node(c->server), advance, c))
        w->stage = WALK_FAILED;
    if (w->stage < WALK_COMPLETE) {
        uv_timer_start(timer, on_step, CENSUS_REST_MS, 0);
        return;
    }
    if (w->stage == WALK_COMPLETE)
        complete_walk(c);
    c->has_summary = w->stage == WALK_COMPLETE;
    w->stage = WALK_NONE;
    uv_timer_start(timer, on_step, c->has_baseline ? CENSUS_PAUSE_MS : CENSUS_RETRY_MS, 0);
}

const struct job_summary *job_census_read(struct job_census *c)
{
    if (c == NULL)
        return NULL;
    bool exposes_names = server_config(c->server)->expose_job_names;
    bool is_small = c->tallies.n + 2 <= CENSUS_STEP; /* A walk takes one step. */
    if (c->walk.stage == WALK_NONE && (is_small || !c->has_summary || c->lists_names != exposes_names))
        on_step(&c->timer);
    return c->has_summary && (exposes_names || !c->lists_names) ? &c->summary : NULL;
}

struct job_census *job_census_open(struct server *server)
{
    struct job_census *c = calloc(1, sizeof *c);
    if (c == NULL)
        return NULL;
    c->server = server;
    uv_timer_init(server_loop(server), &c->timer);
    c->timer.data = c;
    uv_timer_start(&c->timer, on_step, CENSUS_RETRY_MS, 0);
    return c;
}

static void on_closed(uv_handle_t *handle)
{
    struct job_census *c = handle->data;
    free(c->tallies.list);
    free(c->walk.tallies.list);
    free(c);
}

void job_census_close(struct job_census *c)
{
    if (c != NULL)
        uv_close((uv_handle_t *)&c->timer, on_closed);
}
