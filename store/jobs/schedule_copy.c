/* schedule_copy.c - a copy keeps its place among the slots. The slots that pass between the export and the import are
 * therefore missed, as in an outage, and no slot runs twice. */
#include "store/jobs/schedule_copy.h"
#include "store/records/job_pauses.h"
#include "store/schedules/period_claims.h"
#include "store/schedules/schedule_jobs.h"
#include "store/schedules/schedule_user.h"
#include <stdcountof.h>
#include <stdio.h>

#define RANGE_BYTES_MAX 32

static_assert(ITEM_RANGES_MAX == SCHEDULE_RANGES_MAX, "an item holds the ranges of a schedule");

/* A field that is 0 is left out of the item. Items have Unix times in ms. */
static const struct {
    enum schedule_field number;
    enum item_field field;
    int64_t factor;
} numbers[] = {
    {SCHEDULE_MISSED, FIELD_MISSED, 1},
    {SCHEDULE_NO_OVERLAP, FIELD_NO_OVERLAP, 1},
    {SCHEDULE_PAYLOAD_TYPE, FIELD_TYPE, 1},
    {SCHEDULE_DELAY_MS, FIELD_DELAY, 1},
    {SCHEDULE_PRIORITY, FIELD_PRIORITY, 1},
    {SCHEDULE_ATTEMPTS, FIELD_ATTEMPTS, 1},
    {SCHEDULE_CURSOR_S, FIELD_HANDLED_AT, 1000},
    {SCHEDULE_LAST_S, FIELD_LAST_AT, 1000},
    {SCHEDULE_SKIPPED_S, FIELD_SKIPPED_AT, 1000},
    {SCHEDULE_TOTAL_PUT, FIELD_TOTAL_PUT, 1},
    {SCHEDULE_TOTAL_MISSED, FIELD_TOTAL_MISSED, 1},
    {SCHEDULE_TOTAL_OVERLAPPED, FIELD_TOTAL_OVERLAPPED, 1},
    {SCHEDULE_SUCCESS_S, FIELD_SUCCEEDED_AT, 1000},
    {SCHEDULE_RUNS, FIELD_RUNS, 1},
    {SCHEDULE_EXTRA_S, FIELD_EXTRA_AT, 1000},
    {SCHEDULE_EXTRA_RUN, FIELD_EXTRA_RUN, 1},
    {SCHEDULE_ZONE_RELEASE, FIELD_ZONE_RELEASE, 1},
};

static const enum item_field text_fields[SCHEDULE_TEXTS] = {[SCHEDULE_CRON] = FIELD_CRON,
                                                            [SCHEDULE_QUEUE] = FIELD_QUEUE,
                                                            [SCHEDULE_ZONE] = FIELD_ZONE,
                                                            [SCHEDULE_GROUP] = FIELD_GROUP,
                                                            [SCHEDULE_BATCH] = FIELD_BATCH};

/* ---- Schedules ---- */

static void export_ranges(struct job_export *e, const struct schedule *s)
{
    char text[SCHEDULE_RANGES_MAX * RANGE_BYTES_MAX];
    size_t len = 0;
    for (int64_t i = 0; i < 2 * s->fields[SCHEDULE_N_RANGES]; i++)
        len += (size_t)snprintf(text + len, sizeof text - len, "%s%lld",
                                i == 0       ? ""
                                : i % 2 == 0 ? ","
                                             : "-",
                                (long long)s->fields[SCHEDULE_RANGES + i]);
    job_export_nonempty(e, FIELD_RANGES, bytes_at(text, len));
}

bool schedule_export(struct job_export *e, struct bytes name)
{
    struct schedule s;
    char rule[ZONE_RULE_BYTES], changes[ZONE_LISTED_BYTES];
    if (!schedule_load(e->cx, name, &s))
        return false; /* A read has failed. */
    const struct user_name user = schedule_user(e->cx, &s);
    job_export_begin(e, ITEM_SCHEDULE, name);
    job_export_pause(e, s.fields[SCHEDULE_PAUSED]);
    job_export_nonempty(e, FIELD_USER, user_name_bytes(&user));
    job_export_nonzero(e, FIELD_USER_STATE, schedule_stop_for(e->cx, &s, user_name_bytes(&user)));
    for (enum schedule_text which = 0; which < SCHEDULE_TEXTS; which++)
        job_export_nonempty(e, text_fields[which], schedule_text(&s, which));
    for (size_t i = 0; i < countof(numbers); i++)
        job_export_nonzero(e, numbers[i].field, s.fields[numbers[i].number] * numbers[i].factor);
    if (s.fields[SCHEDULE_TIMEOUT_MS] >= 0)
        job_export_number(e, FIELD_TIMEOUT, s.fields[SCHEDULE_TIMEOUT_MS]);
    if (!bytes_is_word(schedule_text(&s, SCHEDULE_ZONE), "UTC"))
        job_export_text(e, FIELD_ZONE_RULE, bytes_of_text(zone_format(&s.zone, rule)));
    job_export_nonempty(e, FIELD_ZONE_CHANGES, bytes_of_text(zone_format_listed(&s.zone, changes)));
    if (s.fields[SCHEDULE_WATCHED_S] != s.fields[SCHEDULE_CURSOR_S]) /* They are equal at feature level 3. */
        job_export_number(e, FIELD_WATCHED_AT, s.fields[SCHEDULE_WATCHED_S] * 1000);
    job_export_nonempty(e, FIELD_FORMER_QUEUE, job_key_bytes(&s.former_queue));
    export_ranges(e, &s);
    bool is_idle = s.fields[SCHEDULE_PAUSED] != PAUSE_NONE || schedule_stop_of(e->cx, &s) != STOP_NONE;
    int64_t next_s = is_idle ? CRON_NEVER : schedule_next_s(e->cx, &s, s.fields[SCHEDULE_CURSOR_S]);
    if (next_s != CRON_NEVER)
        job_export_number(e, FIELD_NEXT_AT, next_s * 1000);
    job_export_nonempty(e, FIELD_PAYLOAD, schedule_payload(e->cx, name));
    return job_export_end(e);
}

static void describe(struct op_context *cx, const struct job_item *item, struct schedule *s)
{
    *s = (struct schedule){.name = item->text[FIELD_NAME]};
    for (enum schedule_text which = 0; which < SCHEDULE_TEXTS; which++)
        job_key_add(&s->texts[which], item->text[text_fields[which]]);
    if (!item->has[FIELD_ZONE])
        job_key_add(&s->texts[SCHEDULE_ZONE], bytes_of_text("UTC"));
    for (size_t i = 0; i < countof(numbers); i++)
        s->fields[numbers[i].number] = item->number[numbers[i].field] / numbers[i].factor;
    s->fields[SCHEDULE_TIMEOUT_MS] = item->has[FIELD_TIMEOUT] ? item->number[FIELD_TIMEOUT] : -1;
    struct zone_edition edition = {.release = item->number[FIELD_ZONE_RELEASE]};
    job_item_zone(item, &edition.zone); /* job_item_end() has checked the zone and the ranges. */
    schedule_set_zone(s, &edition);
    s->fields[SCHEDULE_N_RANGES] = job_item_ranges(item, &s->fields[SCHEDULE_RANGES]);
    s->fields[SCHEDULE_WATCHED_S] = s->fields[SCHEDULE_CURSOR_S];
    if (!item->has[FIELD_HANDLED_AT])
        schedule_begin_now(cx, s);
    if (item->has[FIELD_WATCHED_AT])
        s->fields[SCHEDULE_WATCHED_S] = item->number[FIELD_WATCHED_AT] / 1000;
    job_key_add(&s->former_queue, item->text[FIELD_FORMER_QUEUE]);
    s->fields[SCHEDULE_PAUSED] = job_pause_of_item(item);
    bool is_gone = item->number[FIELD_USER_STATE] == STOP_USER_REMOVED;
    if (item->has[FIELD_USER])
        s->fields[SCHEDULE_USER_CREATED] = is_gone ? SCHEDULE_USER_GONE : SCHEDULE_USER_AWAITED;
}

static bool define_for(struct op_context *cx, struct schedule *s, struct bytes payload, struct bytes user)
{
    if (!schedule_define_for(cx, s, payload, user))
        return false;
    schedule_tie_to_user(cx, s);
    schedule_store_state(cx, s);
    return true;
}

bool schedule_import(struct op_context *cx, const struct job_stage *unused, const struct job_item *item)
{
    struct schedule s;
    (void)unused;
    describe(cx, item, &s);
    return item->has[FIELD_USER] ? define_for(cx, &s, item->text[FIELD_PAYLOAD], item->text[FIELD_USER])
                                 : schedule_define(cx, &s, item->text[FIELD_PAYLOAD]);
}

/* As with SCHEDULE SET, an older release of the zone database does not replace the schedule's offsets. */
static bool describe_with_own(struct op_context *cx, const struct job_item *item, struct schedule *s,
                              struct schedule *own)
{
    describe(cx, item, s);
    if (!schedule_load(cx, s->name, own))
        return false; /* A read has failed. */
    if (bytes_equal(schedule_text(s, SCHEDULE_ZONE), schedule_text(own, SCHEDULE_ZONE)) &&
        s->fields[SCHEDULE_ZONE_RELEASE] < own->fields[SCHEDULE_ZONE_RELEASE])
        schedule_set_zone(s, &(struct zone_edition){own->zone, own->fields[SCHEDULE_ZONE_RELEASE]});
    return true;
}

bool schedule_import_differs(struct op_context *cx, const struct job_item *item)
{
    struct schedule s, own;
    return describe_with_own(cx, item, &s, &own) &&
           (!schedule_has_same_definition(&s, &own) ||
            !bytes_equal(schedule_payload(cx, s.name), item->text[FIELD_PAYLOAD]));
}

bool schedule_import_definition(struct op_context *cx, const struct job_item *item, bool pauses)
{
    struct schedule s, own;
    if (!describe_with_own(cx, item, &s, &own))
        return true; /* The store stops. */
    for (size_t i = SCHEDULE_DEFINITION_FIELDS; i < SCHEDULE_ZONE_RELEASE; i++)
        s.fields[i] = own.fields[i];
    schedule_keep_former_queue(cx, &own, &s);
    if (!schedule_has_same_slots(&own, &s))
        schedule_begin_now(cx, &s);
    if (pauses && s.fields[SCHEDULE_PAUSED] == PAUSE_NONE)
        s.fields[SCHEDULE_PAUSED] = PAUSE_BY_RECOVERY;
    const struct user_name user = job_names_user(cx, JOB_KIND_SCHEDULE, s.name);
    if (item->has[FIELD_USER] && !bytes_equal(item->text[FIELD_USER], user_name_bytes(&user)))
        return define_for(cx, &s, item->text[FIELD_PAYLOAD], item->text[FIELD_USER]);
    bool is_gone = schedule_stop_of(cx, &own) == STOP_USER_REMOVED;
    s.fields[SCHEDULE_USER_CREATED] = is_gone ? SCHEDULE_USER_GONE : own.fields[SCHEDULE_USER_CREATED];
    return define_for(cx, &s, item->text[FIELD_PAYLOAD], user_name_bytes(&user));
}

/* ---- Claims ---- */

bool period_claim_export(struct job_export *e, struct bytes name)
{
    struct period_claim claim;
    if (!period_claim_load(e->cx, name, &claim))
        return true; /* It has expired. */
    job_export_begin(e, ITEM_DUE, name);
    job_export_number(e, FIELD_STARTED_AT, claim.start_ms);
    job_export_number(e, FIELD_KEEP, claim.keep_ms);
    if (claim.has_moments) {
        job_export_number(e, FIELD_CREATED_AT, claim.claimed.unix_ms);
        job_export_number(e, FIELD_CHANGED_AT, claim.called.unix_ms);
    }
    return job_export_end(e);
}

static bool is_later(const struct period_claim *a, const struct period_claim *b)
{
    if (a->start_ms != b->start_ms)
        return a->start_ms > b->start_ms;
    return a->has_moments && a->claimed.unix_ms >= b->claimed.unix_ms;
}

/* A later claim is never replaced, because its task would then run again. */
bool period_claim_import(struct op_context *cx, const struct job_stage *unused, const struct job_item *item)
{
    struct period_claim own;
    const struct period_claim claim = {
        .start_ms = item->number[FIELD_STARTED_AT],
        .keep_ms = item->number[FIELD_KEEP],
        .has_moments = item->has[FIELD_CREATED_AT],
        .claimed = {item->number[FIELD_CREATED_AT], jobs_after_ms(cx, 0)},
        .called = {item->number[FIELD_CHANGED_AT], jobs_after_ms(cx, 0)},
    };
    (void)unused;
    return (period_claim_load(cx, item->text[FIELD_NAME], &own) && is_later(&own, &claim)) ||
           period_claim_restore(cx, item->text[FIELD_NAME], &claim);
}
