/* period_claims.c - a record holds an i64 time and an i64 period. If the period is 0, the time is the start of the
 * claimed period. Otherwise the claim was made on the provisional time (job_time.h), and the time is a moment within
 * the period, which can be converted once the time is confirmed. From feature level 7, the moments of the claim and of
 * the latest call follow.
 *
 * The timer runs on the replicated clock. A claim from a wrong, future time therefore blocks its name at most until the
 * record expires. */
#include "store/schedules/period_claims.h"
#include "store/base/little.h"
#include "store/records/job_time.h"
#include "store/records/job_tree.h"

#define EARLY_MS_DEFAULT 30000
#define KEEP_MS_MIN 60000

enum { CLAIMED_AT = 16, CALLED_AT = 32, RECORD_BYTES = 48 };
static constexpr int64_t SUMMER_TIME_MS = 3'600'000;

static struct period_moment read_moment(const uint8_t *at)
{
    return (struct period_moment){(int64_t)little_u64(at), (int64_t)little_u64(at + 8)};
}

static void write_moment(uint8_t *at, struct period_moment moment)
{
    little_put_u64(at, (uint64_t)moment.unix_ms);
    little_put_u64(at + 8, (uint64_t)moment.clock_ms);
}

bool period_claim_load(struct op_context *cx, struct bytes name, struct period_claim *ret)
{
    const struct row *row = jobs_record(cx, JOB_KIND_CLAIM, name);
    if (row == NULL || row_has_expired(cx, row))
        return false;
    int64_t period_ms = (int64_t)little_u64(row->value + 8);
    *ret = (struct period_claim){.start_ms = (int64_t)little_u64(row->value), .keep_ms = expiry_left_ms(cx, row)};
    ret->has_moments = row->value_len == RECORD_BYTES;
    if (ret->has_moments) {
        ret->claimed = read_moment(row->value + CLAIMED_AT);
        ret->called = read_moment(row->value + CALLED_AT);
    }
    if (period_ms == 0)
        return true;
    ret->claimed.unix_ms = job_time_confirmed_ms(cx, ret->claimed.unix_ms);
    /* The caller was told about the period that the provisional time showed, unless that time was far off. */
    int64_t confirmed_ms = job_time_confirmed_ms(cx, ret->start_ms);
    if (confirmed_ms > ret->start_ms + EARLY_MS_DEFAULT || confirmed_ms < ret->start_ms - EARLY_MS_DEFAULT)
        ret->start_ms = confirmed_ms;
    ret->start_ms -= ret->start_ms % period_ms;
    return true;
}

/* If period_ms is not 0, the claim's start_ms is a provisional time within the period. */
static bool store(struct op_context *cx, struct bytes name, const struct period_claim *claim, int64_t period_ms)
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
    little_put_u64(value, (uint64_t)claim->start_ms);
    little_put_u64(value + 8, (uint64_t)period_ms);
    write_moment(value + CLAIMED_AT, claim->claimed);
    write_moment(value + CALLED_AT, claim->called);
    jobs_put_record(cx, JOB_KIND_CLAIM, name, bytes_at(value, claim->has_moments ? RECORD_BYTES : CLAIMED_AT),
                    jobs_after_ms(cx, claim->keep_ms));
    return true;
}

static void store_call(struct op_context *cx, struct bytes name, struct period_moment now)
{
    uint8_t value[RECORD_BYTES];
    const struct row *row = jobs_record(cx, JOB_KIND_CLAIM, name);
    memcpy(value, row->value, CALLED_AT);
    write_moment(value + CALLED_AT, now);
    jobs_put_record(cx, JOB_KIND_CLAIM, name, bytes_at(value, sizeof value), row->expire_ms);
}

bool period_claim_restore(struct op_context *cx, struct bytes name, const struct period_claim *claim)
{
    if (name.len > 0 && name.len <= JOB_NAME_BYTES_MAX && claim->start_ms >= 0 && claim->keep_ms >= 0)
        return store(cx, name, claim, 0);
    jobs_refuse(cx, "ERR the record of SCHEDULE DUE for '%.*s' is invalid", SHOW(name));
    return false;
}

static int64_t early_ms_of(const struct job_args *a)
{
    int64_t half_ms = a->number[ARG_PERIOD] / 2;
    return a->has[ARG_EARLY] ? a->number[ARG_EARLY] : half_ms < EARLY_MS_DEFAULT ? half_ms : EARLY_MS_DEFAULT;
}

/* Either clock can miss time that has passed, so the one that shows more counts. */
static int64_t elapsed_ms(struct period_moment from, struct period_moment to)
{
    int64_t unix_ms = to.unix_ms - from.unix_ms, clock_ms = to.clock_ms - from.clock_ms;
    return unix_ms > clock_ms ? unix_ms : clock_ms;
}

/* How much less than a period may lie between two runs of a crontab line: a sixth for jitter, plus the hour that summer
 * time skips, unless that would be more than half of the period. */
static int64_t slack_ms_of(int64_t period_ms)
{
    return period_ms / 6 + (period_ms >= 3 * SUMMER_TIME_MS ? SUMMER_TIME_MS : 0);
}

/* The aligned periods alone fail callers whose time is near a boundary: the hosts of one run can fall into two periods,
 * and two runs into one. So a call belongs to the last run for half a period, and a call that comes about a period
 * later begins a new run. The pause exempts callers that poll, which would otherwise run earlier in each period. */
static bool is_due(const struct period_claim *latest, struct period_moment now, int64_t start_ms, int64_t period_ms)
{
    bool is_new_period = start_ms > latest->start_ms;
    if (!latest->has_moments)
        return is_new_period;
    int64_t age_ms = elapsed_ms(latest->claimed, now), pause_ms = elapsed_ms(latest->called, now);
    if (is_new_period)
        return age_ms >= period_ms / 2;
    return age_ms >= period_ms - slack_ms_of(period_ms) && pause_ms >= period_ms / 2;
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
    const struct period_moment now = {jobs_time_ms(cx), jobs_after_ms(cx, 0)};
    int64_t time_ms = now.unix_ms + early_ms, start_ms = time_ms - time_ms % period_ms;
    if (period_claim_load(cx, a.text[ARG_NAME], &latest) && !is_due(&latest, now, start_ms, period_ms)) {
        if (latest.has_moments)
            store_call(cx, a.text[ARG_NAME], now);
        outcome_int(cx->out, 0);
        return;
    }
    bool is_provisional = job_time_is_provisional(cx);
    const struct period_claim claim = {
        .start_ms = is_provisional ? time_ms : start_ms,
        .keep_ms = start_ms + period_ms - time_ms + (period_ms > KEEP_MS_MIN ? period_ms : KEEP_MS_MIN),
        .has_moments = cx->level >= LEVEL_SEVENTH,
        .claimed = now,
        .called = now,
    };
    if (store(cx, a.text[ARG_NAME], &claim, is_provisional ? period_ms : 0))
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
