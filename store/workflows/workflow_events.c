/* workflow_events.c - the events of a run are one text, in the order of their numbers. job_author.c encodes each.
 *
 * A full list drops the middle event of the most numerous kind. So a flood displaces only its own kind, and the first
 * and the latest events of every kind stay. The kinds are the actions, and the signals that a step has consumed. */
#include "store/workflows/workflow_events.h"
#include "store/coordination/users.h"
#include <stdlib.h>

enum { KIND_CONSUMED = RUN_ACTIONS, EVENT_KINDS };

/* ---- The list ---- */

static unsigned kind_of(const struct run_event *event)
{
    return event->action == RUN_SIGNALED && event->position != 0 ? KIND_CONSUMED : event->action;
}

/* Returns the number of events. `ret` has room for WORKFLOW_EVENTS_MAX, which are borrowed. */
static uint32_t load(struct workflow *w, struct run_event *ret)
{
    struct bytes text;
    uint32_t n = 0;
    workflow_text(w, 0, WORKFLOW_EVENTS, &text);
    work_add(&w->cx->work, text.len / WORK_BYTES_A_UNIT);
    while (n < WORKFLOW_EVENTS_MAX && run_event_next(&text, &ret[n]))
        n++;
    work_add(&w->cx->work, n);
    return n;
}

static uint32_t index_to_drop(const struct run_event *events, uint32_t n)
{
    uint32_t counts[EVENT_KINDS] = {0}, index = 0;
    unsigned most = 0;
    for (uint32_t i = 0; i < n; i++)
        if (++counts[kind_of(&events[i])] > counts[most])
            most = kind_of(&events[i]);
    for (uint32_t n_before = counts[most] / 2; n_before > 0 || kind_of(&events[index]) != most; index++)
        n_before -= kind_of(&events[index]) == most;
    return index;
}

void workflow_events_put(struct workflow *w, struct run_event *event)
{
    struct run_event events[WORKFLOW_EVENTS_MAX + 1];
    struct outcome_buf text = {0};
    struct job_key buffer;
    if (w->cx->level < LEVEL_FIFTH)
        return;
    uint32_t n = load(w, events), index = 0;
    if (event->number == 0)
        event->number = n > 0 ? events[n - 1].number + 1 : 1;
    while (index < n && events[index].number < event->number)
        index++;
    if (index == n || events[index].number != event->number)
        memmove(&events[index + 1], &events[index], (n++ - index) * sizeof *events);
    events[index] = *event;
    uint32_t dropped = n > WORKFLOW_EVENTS_MAX ? index_to_drop(events, n) : n;
    for (uint32_t i = 0; i < n; i++)
        if (i != dropped)
            outcome_append(&text, buffer.base, run_event_encode(&events[i], &buffer).len);
    w->cx->out->failed |= text.failed;
    if (!text.failed)
        workflow_set_text(w, 0, WORKFLOW_EVENTS, bytes_at(text.base, text.len));
    outcome_buf_release(&text);
}

void workflow_events_add(struct workflow *w, enum run_action action, enum run_via via)
{
    struct run_event event = run_event_now(w->cx, action, via);
    workflow_events_put(w, &event);
}

void workflow_events_deliver(struct workflow *w, struct run_event *event, uint32_t position)
{
    struct job_key buffer;
    event->position = position;
    workflow_events_put(w, event);
    if (w->cx->level >= LEVEL_FIFTH)
        workflow_set_text(w, position, WORKFLOW_SENDER, run_event_encode(event, &buffer));
}

bool workflow_events_sender(struct workflow *w, const struct workflow_step *step, struct run_event *ret)
{
    struct bytes text;
    return w->cx->level >= LEVEL_FIFTH && step->kind == STEP_KIND_WAIT &&
           workflow_text(w, step->position, WORKFLOW_SENDER, &text) && run_event_next(&text, ret);
}

void run_event_reply(struct op_context *cx, const struct run_event *event)
{
    outcome_map(cx->out, 9);
    jobs_reply_int(cx, "number", event->number);
    jobs_reply_int(cx, "recorded-at", event->time_ms);
    jobs_reply_text(cx, "action", bytes_of_text(job_item_actions[event->action]));
    jobs_reply_text_or_nil(cx, "detail", event->detail);
    jobs_reply_int_or_nil(cx, "position", event->position);
    jobs_reply_text(cx, "via", bytes_of_text(job_item_vias[event->via]));
    jobs_reply_text_or_nil(cx, "user", event->author.user);
    jobs_reply_text_or_nil(cx, "address", event->author.address);
    jobs_reply_text_or_nil(cx, "client", event->author.client);
}

void workflow_events_reply(struct workflow *w)
{
    struct run_event events[WORKFLOW_EVENTS_MAX];
    uint32_t n = load(w, events);
    jobs_reply_name(w->cx, "events");
    outcome_array(w->cx->out, n);
    for (uint32_t i = 0; i < n; i++)
        run_event_reply(w->cx, &events[i]);
}

/* ---- Jobs ---- */

void workflow_events_adopt(struct workflow *w, struct job_queue *q, const struct job *job)
{
    struct run_event event = {.via = (job->flags & JOB_IS_ITEM) ? VIA_PARENT : VIA_QUEUE, .time_ms = job->created_ms};
    struct bytes text;
    if (q->cx->level < LEVEL_FIFTH)
        return;
    job_queue_text(q, job, JOB_AUTHOR, &text);
    text = op_scratch_copy(q->cx, SCRATCH_JOB_TEXT, text);
    if (run_event_next(&text, &event))
        job_queue_clear_text(q, job, JOB_AUTHOR);
    event.number = 0;
    event.action = w->run.is_defined ? RUN_RETRIED : RUN_STARTED;
    workflow_events_put(w, &event);
}

/* ---- Export and import ---- */

void run_event_export(struct job_export *e, const struct run_event *event)
{
    job_export_number(e, FIELD_ACTION, event->action);
    job_export_nonzero(e, FIELD_VIA, event->via);
    job_export_nonzero(e, FIELD_EVENT, event->number);
    job_export_nonzero(e, FIELD_POSITION, event->position);
    job_export_nonzero(e, FIELD_RECORDED_AT, event->time_ms);
    job_export_nonempty(e, FIELD_USER, event->author.user);
    job_export_nonempty(e, FIELD_ADDRESS, event->author.address);
    job_export_nonempty(e, FIELD_CLIENT, event->author.client);
    job_export_nonempty(e, FIELD_DETAIL, event->detail);
}

struct run_event run_event_from_item(const struct job_item *item)
{
    return (struct run_event){.action = (enum run_action)item->number[FIELD_ACTION],
                              .via = (enum run_via)item->number[FIELD_VIA],
                              .number = (uint32_t)item->number[FIELD_EVENT],
                              .position = (uint32_t)item->number[FIELD_POSITION],
                              .time_ms = item->number[FIELD_RECORDED_AT],
                              .author = {item->text[FIELD_USER], item->text[FIELD_ADDRESS], item->text[FIELD_CLIENT]},
                              .detail = item->text[FIELD_DETAIL]};
}

bool workflow_events_export(struct job_export *e, struct workflow *w)
{
    struct run_event event;
    struct bytes text;
    bool ok = true;
    workflow_text(w, 0, WORKFLOW_EVENTS, &text);
    for (text = op_scratch_copy(e->cx, SCRATCH_JOB_TEXT, text); ok && run_event_next(&text, &event);) {
        job_export_begin(e, ITEM_EVENT, w->name);
        run_event_export(e, &event);
        ok = job_export_end(e);
    }
    return ok;
}
