/* store_inspect.c - see store_inspect.h. */
#include "store/store_inspect.h"
#include "store/coordination/session.h"
#include "store/coordination/users.h"
#include "store/schedules/period_claims.h"
#include "store/schedules/schedule.h"
#include "store/script/script.h"
#include "store/script/stored.h"
#include "store/store_internal.h"

int store_inspect(struct store *s, uint64_t now_ms, void (*inspect)(struct op_context *cx, void *ctx), void *ctx)
{
    struct outcome_buf out = {0};
    if (s->fatal != 0)
        return s->fatal;
    struct op_context cx = store_context(s, &out, now_ms);
    inspect(&cx, ctx);
    int rc = store_check_run(s, &out);
    outcome_buf_release(&out);
    return rc;
}

#define LIMITS 9

struct limits {
    struct limit {
        const char *name;
        enum holding holding;
        uint64_t used, max;
    } all[LIMITS];
};

static struct limits read_limits(struct op_context *cx)
{
    return (struct limits){{
        {"sessions", HOLDING_SESSIONS, rows_total(cx->rows, SPACE_SESSIONS).count, SESSIONS_MAX},
        {"users", HOLDING_NONE, rows_total(cx->rows, SPACE_USERS).count, USERS_MAX},
        {"scripts", HOLDING_SCRIPTS, stored_count_permanent(cx), SCRIPT_KEPT_MAX},
        {"queues", HOLDING_QUEUES, job_names_count(cx, JOB_KIND_QUEUE), job_queues_max(cx)},
        {"workflows", HOLDING_RUNS, job_names_count(cx, JOB_KIND_WORKFLOW), WORKFLOWS_MAX},
        {"running_workflows", HOLDING_RUNNING_RUNS, workflows_count(cx, WORKFLOW_RUNNING), WORKFLOWS_RUNNING_MAX},
        {"pending_workflows", HOLDING_PENDING_RUNS, workflows_count(cx, WORKFLOW_PENDING), WORKFLOWS_PENDING_MAX},
        {"schedules", HOLDING_SCHEDULES, job_names_count(cx, JOB_KIND_SCHEDULE), SCHEDULES_MAX},
        {"schedule_due_names", HOLDING_PERIOD_CLAIMS, job_names_count(cx, JOB_KIND_CLAIM), PERIOD_CLAIMS_MAX},
    }};
}

void store_each_limit(struct op_context *cx, void (*each)(void *ctx, const char *name, uint64_t used, uint64_t max),
                      void *ctx)
{
    const struct limits limits = read_limits(cx);
    for (const struct limit *l = limits.all; l < limits.all + LIMITS; l++)
        each(ctx, l->name, l->used, l->max);
}

struct holders {
    store_holder_fn *each;
    void *ctx;
    struct user_name only_user; /* Empty if the cluster has several. */
    struct limit rest;          /* `used` is what has not been reported yet. */
};

static void note_only_user(void *ctx, struct bytes name, const struct user *u)
{
    struct holders *h = ctx;
    (void)u;
    if (h->only_user.len == 0 || !bytes_equal(name, bytes_of_text(USER_DEFAULT)))
        h->only_user = user_name_copy(name);
}

static void report_holder(void *ctx, struct bytes user, uint64_t held)
{
    struct holders *h = ctx;
    if (bytes_equal(user, user_name_bytes(&h->only_user)))
        return;
    h->each(h->ctx, h->rest.name, user, held);
    h->rest.used -= held < h->rest.used ? held : h->rest.used;
}

/* The only user of a cluster holds everything that removed users have not left behind. */
void store_each_holder(struct op_context *cx, store_holder_fn *each, void *ctx)
{
    const struct limits limits = read_limits(cx);
    struct holders h = {.each = each, .ctx = ctx};
    if (!users_are_several(cx->rows))
        users_each(cx->rows, note_only_user, &h);
    for (const struct limit *l = limits.all; l < limits.all + LIMITS; l++) {
        h.rest = *l;
        holdings_each_user(cx, l->holding, report_holder, &h);
        if (l->holding != HOLDING_NONE && h.only_user.len > 0 && h.rest.used > 0)
            each(ctx, l->name, user_name_bytes(&h.only_user), h.rest.used);
    }
}
