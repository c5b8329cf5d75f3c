/* period_claims.c - a record holds an i64 time and an i64 period. If the period is 0, the time is the start of the
 * claimed period. Otherwise the claim was made on the provisional time (job_time.h), and the time is a moment within
 * the period, which can be converted once the time is confirmed.
 *
 * The timer runs on the replicated clock. A claim from a wrong, future time therefore blocks its name only until the
 * record expires. */
#include "store/schedules/period_claims.h"
#include "store/base/little.h"
#include "store/records/job_time.h"
#include "store/records/job_tree.h"

#define RECORD_BYTES 16
#define EARLY_MS_DEFAULT 30000
#define KEEP_MS_MIN 60000

bool period_claim_load(struct op_context *cx, struct bytes name, struct period_claim *ret)
{
    const struct row *row = jobs_record(cx, JOB_KIND_CLAIM, name);
    if (row == NULL || row_has_expired(cx, row))
        return false;
    int64_t period_ms = (int64_t)little_u64(row->value + 8);
    *ret = (struct period_claim){.start_ms = (int64_t)little_u64(row->value), .keep_ms = expiry_left_ms(cx, row)};
    if (period_ms == 0)
        return true;
    /* The caller was told about the period that the provisional time showed, unless that time was far off. */
    int64_t confirmed_ms = job_time_confirmed_ms(cx, ret->start_ms);
    if (confirmed_ms > ret->start_ms + EARLY_MS_DEFAULT || confirmed_ms < ret->start_ms - EARLY_MS_DEFAULT)
        ret->start_ms = confirmed_ms;
    ret->start_ms -= ret->start_ms % period_ms;
    return true;
}

static bool store(struct op_context *cx, struct bytes name, int64_t time_ms, int64_t period_ms, int64_t keep_ms)
{
    uint8_t value[RECORD_BYTES];
    if (jobs_record(cx, JOB_KIND_CLAIM, name) == NULL) {
        if (!job_names_allow(cx, JOB_KIND_CLAIM, PERIOD_CLAIMS_MAX)) {
            jobs_refuse(
                cx, "REFUSED cannot claim a period for '%.*s': SCHEDULE DUE has too many names in use (limit: %d)%s",
                SHOW(name), PERIOD_CLAIMS_MAX, job_names_reason(cx, JOB_KIND_CLAIM, PERIOD_CLAIMS_MAX).text);
            return false;
        }
        job_names_add(cx, JOB_KIND_CLAIM, name);
    }
    little_put_u64(value, (uint64_t)time_ms);
    little_put_u64(value + 8, (uint64_t)period_ms);
    jobs_put_record(cx, JOB_KIND_CLAIM, name, bytes_at(value, sizeof value), jobs_after_ms(cx, keep_ms));
    return true;
}

bool period_claim_restore(struct op_context *cx, struct bytes name, const struct period_claim *claim)
{
    if (name.len > 0 && name.len <= JOB_NAME_BYTES_MAX && claim->start_ms >= 0 && claim->keep_ms >= 0)
        return store(cx, name, claim->start_ms, 0, claim->keep_ms);
    jobs_refuse(cx, "ERR the record of SCHEDULE DUE for '%.*s' is invalid", SHOW(name));
    return false;
}

static int64_t early_ms_of(const struct job_args *a)
{
    int64_t half_ms = a->number[ARG_PERIOD] / 2;
    return a->has[ARG_EARLY] ? a->number[ARG_EARLY] : half_ms < EARLY_MS_DEFAULT ? half_ms : EARLY_MS_DEFAULT;
}

static void period_claim_op_due(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct period_claim latest;
    if (!jobs_read_args(cx, c, &a))
        return;
    int64_t period_ms = a.number[ARG_PERIOD], early_ms = early_ms_of(&a);
    if (early_ms >= period_ms) {
        jobs_refuse(cx, "ERR EARLY must be less than the period of %lld ms, not %lld", (long long)period_ms,
                    (long long)early_ms);
        return;
    }
    int64_t time_ms = jobs_time_ms(cx) + early_ms, start_ms = time_ms - time_ms % period_ms;
    if (period_claim_load(cx, a.text[ARG_NAME], &latest) && latest.start_ms >= start_ms) {
        outcome_int(cx->out, 0);
        return;
    }
    int64_t keep_ms = start_ms + period_ms - time_ms + (period_ms > KEEP_MS_MIN ? period_ms : KEEP_MS_MIN);
    bool is_provisional = job_time_is_provisional(cx);
    if (store(cx, a.text[ARG_NAME], is_provisional ? time_ms : start_ms, is_provisional ? period_ms : 0, keep_ms))
        outcome_int(cx->out, 1);
}

void period_claim_timer(struct op_context *cx, struct bytes name)
{
    jobs_delete_record(cx, JOB_KIND_CLAIM, name);
    job_names_remove(cx, JOB_KIND_CLAIM, name);
}

const struct op_row period_claims_ops[] = {
    {OP_SCHEDULE_DUE, period_claim_op_due, JOB_ARGS, TRAIT_ALL_OR_NOTHING},
    {0},
};
