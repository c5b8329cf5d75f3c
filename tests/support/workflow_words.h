/* workflow_words.h - job_words.h for the tests of defined workflows. */
#pragma once
#include "tests/support/job_words.h"

#define FIELD_BYTES 64

static inline int workflow_words_setup(void **state)
{
    words_setup(state);
    coord_raise_level(*state, LEVEL_FOURTH);
    return 0;
}

/* Copies the first text field of that name in a reply. Nil is copied as an empty text. */
static inline const char *field_of(const char *reply, const char *name, char ret[FIELD_BYTES])
{
    char label[FIELD_BYTES];
    size_t len = (size_t)snprintf(label, sizeof label, "%s: ", name);
    const char *at = strstr(reply, label);
    while (at != NULL && at[-1] != '{' && at[-1] != ' ')
        at = strstr(at + 1, label);
    if (at == NULL) {
        fail_msg("\"%s\" lacks the field %s", reply, name);
        return "";
    }
    snprintf(ret, FIELD_BYTES, "%.*s", at[len] == '\'' ? (int)strcspn(at + len + 1, "'") : 0, at + len + 1);
    return ret;
}

static inline bool field_is(const char *reply, const char *name, const char *value)
{
    char found[FIELD_BYTES];
    return strcmp(field_of(reply, name, found), value) == 0;
}

/* A job or a run that a worker holds. */
struct held {
    char name[FIELD_BYTES], id[FIELD_BYTES]; /* The name is that of the job's queue, or that of the run. */
    long long token;                         /* 0: it holds nothing. */
};

static inline struct held take(struct coord *f, const char *queue, long long session)
{
    struct held job = {0};
    snprintf(job.name, sizeof job.name, "%s", queue);
    if (run(f, "QUEUE TAKE %s %lld", queue, session)[0] != '{')
        return job;
    field_of(f->text, "id", job.id);
    job.token = number_after(f->text, "token: ");
    return job;
}

/* From a reply to WORKFLOW START or WORKFLOW RESUME. */
static inline struct held held_run(const char *reply)
{
    struct held w = {0};
    if (reply[0] != '{')
        return w;
    field_of(reply, "name", w.name);
    field_of(reply, "job", w.id);
    w.token = number_after(reply, "token: ");
    return w;
}

static inline struct held resume_job(struct coord *f, struct held job)
{
    return held_run(run(f, "WORKFLOW RESUME %s %s %lld", job.name, job.id, job.token));
}

static inline struct held start_in(struct coord *f, const char *name, struct held job, long long session)
{
    return held_run(
        run(f, "WORKFLOW START %s %lld QUEUE %s ID %s TOKEN %lld", name, session, job.name, job.id, job.token));
}

/* These send a subcommand with the token. `rest` is empty, or begins with a space. */
static inline const char *with_run(struct coord *f, struct held w, const char *verb, const char *rest)
{
    return run(f, "WORKFLOW %s %s %lld%s", verb, w.name, w.token, rest);
}

static inline const char *with_job(struct coord *f, struct held job, const char *verb, const char *rest)
{
    return run(f, "QUEUE %s %s %s %lld%s", verb, job.name, job.id, job.token, rest);
}
