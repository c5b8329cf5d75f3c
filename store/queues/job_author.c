/* job_author.c - an event is u8 action, u8 via, u32 number, u16 position, a time of 6 bytes, and the user, address,
 * client and detail, each after its length. */
#include "store/queues/job_author.h"
#include <stdcountof.h>

#define TIME_BYTES 6

static const struct author nobody;

struct run_event run_event_now(struct op_context *cx, enum run_action action, enum run_via via)
{
    return (struct run_event){.action = action,
                              .via = via,
                              .time_ms = cx->level >= LEVEL_FIFTH ? jobs_time_ms(cx) : 0,
                              .author = via < VIA_PARENT ? users_author(cx) : nobody};
}

struct bytes run_event_encode(const struct run_event *event, struct job_key *ret)
{
    job_key_begin(ret, (uint8_t)event->action);
    job_key_add_number(ret, event->via, 1);
    job_key_add_number(ret, event->number, 4);
    job_key_add_number(ret, event->position, 2);
    job_key_add_number(ret, (uint64_t)event->time_ms, TIME_BYTES);
    job_key_add_counted(ret, event->author.user);
    job_key_add_counted(ret, event->author.address);
    job_key_add_counted(ret, event->author.client);
    job_key_add_counted(ret, event->detail);
    return job_key_bytes(ret);
}

bool run_event_next(struct bytes *text, struct run_event *ret)
{
    struct bytes *const texts[] = {&ret->author.user, &ret->author.address, &ret->author.client, &ret->detail};
    if (text->len == 0)
        return false;
    const uint8_t *at = text->base;
    ret->action = (enum run_action)job_key_take_number(&at, 1);
    ret->via = (enum run_via)job_key_take_number(&at, 1);
    ret->number = (uint32_t)job_key_take_number(&at, 4);
    ret->position = (uint32_t)job_key_take_number(&at, 2);
    ret->time_ms = (int64_t)job_key_take_number(&at, TIME_BYTES);
    for (size_t i = 0; i < countof(texts); i++) {
        *texts[i] = bytes_at(at + 1, at[0]);
        at += 1 + texts[i]->len;
    }
    *text = bytes_at(at, text->len - (size_t)(at - text->base));
    return true;
}

/* The server learns that a queue is a workflow's only from its first run. Other queues must not pay for every job. */
void job_author_note(struct job_queue *q, const struct job *job, enum run_via via, bool has_author)
{
    struct job_key buffer;
    if (q->cx->level < LEVEL_FIFTH || (!q->fields[QUEUE_DEFINED] && job->sequence > QUEUE_FIRST_AUTHORS_MAX))
        return;
    struct run_event event = run_event_now(q->cx, RUN_STARTED, via);
    event.author = has_author ? event.author : nobody;
    job_queue_set_text(q, job, JOB_AUTHOR, run_event_encode(&event, &buffer));
}
