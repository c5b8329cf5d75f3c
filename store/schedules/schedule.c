/* schedule.c - a record holds the fields as i64, and then each text after its u16 length. The fields of feature
 * level 4 are not among the first: they follow the texts and the former queue, and their trailing zeros are omitted. */
#include "store/schedules/schedule.h"
#include "store/base/little.h"
#include "store/records/job_time.h"
#include <assert.h>
#include <stdio.h>

#define RECORD_BYTES_MAX (SCHEDULE_FIELDS * 8 + (SCHEDULE_TEXTS + 1) * (2 + JOB_NAME_BYTES_MAX))
#define RETRY_MS 1000 /* For a slot that cannot get its job yet. */
#define WORK_PARSE (2 * WORK_A_US)
#define WORK_SLOT WORK_A_US
#define WORK_MONTH 10 /* For each month that the search for a slot passes. */
#define MONTH_S (30 * CALENDAR_DAY_S)

/* ---- The record ---- */

static bool parse(struct op_context *cx, struct schedule *s, char error[CRON_ERROR_BYTES])
{
    int64_t zone[ZONE_NUMS_MAX];
    work_add(&cx->work, WORK_PARSE);
    snprintf(error, CRON_ERROR_BYTES, "ERR the rule of the time zone is invalid");
    memcpy(zone, &s->fields[SCHEDULE_ZONE_RULE], ZONE_NUMS * sizeof *zone);
    memcpy(zone + ZONE_NUMS, &s->fields[SCHEDULE_ZONE_LISTED], ZONE_LISTED_MAX * sizeof *zone);
    return zone_unpack(zone, &s->zone) && cron_parse(cx->level, schedule_text(s, SCHEDULE_CRON), &s->cron, error);
}

void schedule_set_zone(struct schedule *s, const struct zone_edition *edition)
{
    int64_t zone[ZONE_NUMS_MAX];
    zone_pack(&edition->zone, zone);
    memcpy(&s->fields[SCHEDULE_ZONE_RULE], zone, ZONE_NUMS * sizeof *zone);
    memcpy(&s->fields[SCHEDULE_ZONE_LISTED], zone + ZONE_NUMS, ZONE_LISTED_MAX * sizeof *zone);
    s->fields[SCHEDULE_ZONE_RELEASE] = edition->release;
    s->zone = edition->zone;
}

static const uint8_t *decode_text(const uint8_t *at, struct job_key *ret)
{
    ret->len = 0;
    job_key_add(ret, bytes_at(at + 2, little_u16(at)));
    return at + 2 + ret->len;
}

static void decode(struct bytes record, struct schedule *ret)
{
    const uint8_t *at = record.base, *end = at + record.len;
    memset(ret->fields, 0, sizeof ret->fields);
    for (size_t i = 0; i < SCHEDULE_FIELDS_AT_LEVEL_3; i++, at += 8)
        ret->fields[i] = (int64_t)little_u64(at);
    for (size_t i = 0; i < SCHEDULE_TEXTS; i++)
        at = decode_text(at, &ret->texts[i]);
    ret->former_queue.len = 0;
    if (at == end)
        ret->fields[SCHEDULE_WATCHED_S] = ret->fields[SCHEDULE_CURSOR_S]; /* Earlier successes were not recorded. */
    else
        at = decode_text(at, &ret->former_queue);
    for (size_t i = SCHEDULE_FIELDS_AT_LEVEL_3; i < SCHEDULE_FIELDS && at < end; i++, at += 8)
        ret->fields[i] = (int64_t)little_u64(at);
}

static uint8_t *encode_text(uint8_t *at, const struct job_key *text)
{
    assert(text->len <= JOB_NAME_BYTES_MAX);
    little_put_u16(at, (uint16_t)text->len);
    memcpy(at + 2, text->base, text->len);
    return at + 2 + text->len;
}

static struct bytes encode(const struct schedule *s, unsigned level, uint8_t to[RECORD_BYTES_MAX])
{
    uint8_t *at = to;
    for (size_t i = 0; i < SCHEDULE_FIELDS_AT_LEVEL_3; i++, at += 8)
        little_put_u64(at, (uint64_t)s->fields[i]);
    for (size_t i = 0; i < SCHEDULE_TEXTS; i++)
        at = encode_text(at, &s->texts[i]);
    if (level < LEVEL_FOURTH)
        return bytes_at(to, (size_t)(at - to));
    at = encode_text(at, &s->former_queue);
    size_t n = SCHEDULE_FIELDS;
    while (n > SCHEDULE_FIELDS_AT_LEVEL_3 && s->fields[n - 1] == 0)
        n--;
    for (size_t i = SCHEDULE_FIELDS_AT_LEVEL_3; i < n; i++, at += 8)
        little_put_u64(at, (uint64_t)s->fields[i]);
    return bytes_at(to, (size_t)(at - to));
}

static void follow_time(struct op_context *cx, struct schedule *s)
{
    int64_t *cursor_s = &s->fields[SCHEDULE_CURSOR_S], now_s = jobs_time_ms(cx) / 1000;
    if (s->fields[SCHEDULE_PROVISIONAL] && !job_time_is_provisional(cx)) {
        /* A small step must not move the cursor over a slot, or before the one that was promised as the first. */
        int64_t confirmed_s = job_time_confirmed_ms(cx, *cursor_s * 1000) / 1000;
        if (confirmed_s > *cursor_s + SCHEDULE_LATE_S_MAX || confirmed_s < *cursor_s - SCHEDULE_LATE_S_MAX)
            *cursor_s = s->fields[SCHEDULE_WATCHED_S] = confirmed_s;
        s->fields[SCHEDULE_PROVISIONAL] = false;
    }
    if (*cursor_s > now_s)
        *cursor_s = now_s;
    if (s->fields[SCHEDULE_WATCHED_S] > now_s)
        s->fields[SCHEDULE_WATCHED_S] = now_s;
}

bool schedule_load(struct op_context *cx, struct bytes name, struct schedule *ret)
{
    char error[CRON_ERROR_BYTES];
    const struct row *row = jobs_record(cx, JOB_KIND_SCHEDULE, name);
    if (row == NULL)
        return false;
    ret->name = name;
    decode(row_bytes(row), ret);
    bool is_valid = parse(cx, ret, error);
    assert(is_valid);
    follow_time(cx, ret);
    return true;
}

struct bytes schedule_payload(struct op_context *cx, struct bytes name)
{
    const struct row *row = jobs_record(cx, JOB_KIND_SCHEDULE_PAYLOAD, name);
    return row == NULL ? bytes_of_text("") : row_bytes(row);
}

/* The provisional time comes from one node's clock, which may be wrong. Its confirmation starts the timers. */
static int64_t timer_of(struct op_context *cx, const struct schedule *s)
{
    if (s->fields[SCHEDULE_PAUSED] || job_time_is_provisional(cx))
        return ROW_NO_EXPIRY;
    if (s->fields[SCHEDULE_OBSTACLE] != OBSTACLE_NONE)
        return jobs_after_ms(cx, RETRY_MS);
    int64_t slot_s = schedule_next_s(cx, s, s->fields[SCHEDULE_CURSOR_S]);
    return slot_s == CRON_NEVER ? ROW_NO_EXPIRY : job_time_timer_ms(cx, slot_s * 1000);
}

void schedule_store(struct op_context *cx, const struct schedule *s)
{
    uint8_t value[RECORD_BYTES_MAX];
    jobs_put_record(cx, JOB_KIND_SCHEDULE, s->name, encode(s, cx->level, value), timer_of(cx, s));
}

void schedule_store_state(struct op_context *cx, const struct schedule *s)
{
    uint8_t value[RECORD_BYTES_MAX];
    const struct row *row = jobs_record(cx, JOB_KIND_SCHEDULE, s->name);
    if (row != NULL) /* Otherwise a read has failed. */
        jobs_put_record(cx, JOB_KIND_SCHEDULE, s->name, encode(s, cx->level, value), row->expire_ms);
}

void schedule_pause(struct op_context *cx, struct schedule *s, enum job_pause cause)
{
    s->fields[SCHEDULE_PAUSED] = cause;
    s->fields[SCHEDULE_OBSTACLE] = OBSTACLE_NONE;
    schedule_store(cx, s);
}

void schedule_begin_now(struct op_context *cx, struct schedule *s)
{
    s->fields[SCHEDULE_CURSOR_S] = s->fields[SCHEDULE_WATCHED_S] = jobs_time_ms(cx) / 1000;
    s->fields[SCHEDULE_PROVISIONAL] = job_time_is_provisional(cx);
    s->fields[SCHEDULE_OBSTACLE] = OBSTACLE_NONE;
}

void schedule_retime(struct op_context *cx, struct bytes name)
{
    struct schedule s;
    if (schedule_load(cx, name, &s) && !s.fields[SCHEDULE_PAUSED])
        schedule_store(cx, &s);
}

/* ---- Creating and deleting ---- */

static bool fields_are_valid(const int64_t fields[SCHEDULE_FIELDS])
{
    /* Zero: a slot or a count. */
    static const int64_t greatest[SCHEDULE_FIELDS] = {
        [SCHEDULE_MISSED] = MISSED_SKIP,
        [SCHEDULE_NO_OVERLAP] = 1,
        [SCHEDULE_PAYLOAD_TYPE] = VALUE_STR,
        [SCHEDULE_DELAY_MS] = JOB_MS_MAX,
        [SCHEDULE_PRIORITY] = JOB_PRIORITY_MAX,
        [SCHEDULE_ATTEMPTS] = JOB_ATTEMPTS_MAX,
        [SCHEDULE_TIMEOUT_MS] = JOB_MS_MAX,
        [SCHEDULE_PAUSED] = PAUSE_BY_RECOVERY,
        [SCHEDULE_PROVISIONAL] = 1,
        [SCHEDULE_OBSTACLE] = OBSTACLE_TOO_MANY_QUEUES,
        [SCHEDULE_N_RANGES] = SCHEDULE_RANGES_MAX,
    };
    static const int64_t least[SCHEDULE_FIELDS] = {[SCHEDULE_PRIORITY] = -JOB_PRIORITY_MAX, [SCHEDULE_TIMEOUT_MS] = -1};
    for (size_t i = SCHEDULE_MISSED; i < SCHEDULE_ZONE_LISTED; i++)
        if (fields[i] < least[i] || fields[i] > (greatest[i] != 0 ? greatest[i] : CALENDAR_END_S))
            return false;
    for (int64_t i = 1; i < 2 * fields[SCHEDULE_N_RANGES]; i++)
        if (fields[SCHEDULE_RANGES + i] < fields[SCHEDULE_RANGES + i - 1])
            return false;
    return true;
}

static bool texts_are_valid(const struct schedule *s)
{
    for (enum schedule_text which = 0; which < SCHEDULE_TEXTS; which++)
        if (s->texts[which].len > (which == SCHEDULE_QUEUE ? JOB_NAME_BYTES_MAX : JOB_ID_BYTES_MAX))
            return false;
    return s->name.len > 0 && s->texts[SCHEDULE_QUEUE].len > 0;
}

bool schedule_define(struct op_context *cx, struct schedule *s, struct bytes payload)
{
    char error[CRON_ERROR_BYTES];
    if (s->name.len > SCHEDULE_NAME_BYTES_MAX) {
        jobs_refuse(cx, "TOOLARGE the name of the schedule has %zu bytes (limit: %d)", s->name.len,
                    SCHEDULE_NAME_BYTES_MAX);
        return false;
    }
    if (!texts_are_valid(s) || !fields_are_valid(s->fields) || payload.len > JOB_PAYLOAD_BYTES_MAX) {
        jobs_refuse(cx, "ERR the record of schedule '%.*s' is invalid", SHOW(s->name));
        return false;
    }
    if (!parse(cx, s, error)) {
        jobs_refuse(cx, "%s", error);
        return false;
    }
    bool is_new = jobs_record(cx, JOB_KIND_SCHEDULE, s->name) == NULL;
    if (is_new && !job_names_allow(cx, JOB_KIND_SCHEDULE, SCHEDULES_MAX)) {
        jobs_refuse(cx, "REFUSED cannot create schedule '%.*s': the cluster has too many schedules (limit: %d)%s",
                    SHOW(s->name), SCHEDULES_MAX, job_names_reason(cx, JOB_KIND_SCHEDULE, SCHEDULES_MAX).text);
        return false;
    }
    if (!is_new && cx->level >= LEVEL_SEVENTH)
        job_names_remove(cx, JOB_KIND_SCHEDULE, s->name);
    if (is_new || cx->level >= LEVEL_SEVENTH)
        job_names_add(cx, JOB_KIND_SCHEDULE, s->name);
    jobs_put_record(cx, JOB_KIND_SCHEDULE_PAYLOAD, s->name, payload.len > 0 ? payload : bytes_of_text(""),
                    ROW_NO_EXPIRY);
    schedule_store(cx, s);
    return true;
}

void schedule_delete(struct op_context *cx, struct bytes name)
{
    jobs_delete_record(cx, JOB_KIND_SCHEDULE, name);
    jobs_delete_record(cx, JOB_KIND_SCHEDULE_PAYLOAD, name);
    job_names_remove(cx, JOB_KIND_SCHEDULE, name);
}

bool schedule_has_same_slots(const struct schedule *a, const struct schedule *b)
{
    return bytes_equal(schedule_text(a, SCHEDULE_CRON), schedule_text(b, SCHEDULE_CRON)) &&
           memcmp(&a->fields[SCHEDULE_ZONE_RULE], &b->fields[SCHEDULE_ZONE_RULE], ZONE_NUMS * sizeof *a->fields) == 0 &&
           memcmp(&a->fields[SCHEDULE_ZONE_LISTED], &b->fields[SCHEDULE_ZONE_LISTED],
                  ZONE_LISTED_MAX * sizeof *a->fields) == 0;
}

bool schedule_has_same_definition(const struct schedule *a, const struct schedule *b)
{
    for (enum schedule_text which = 0; which < SCHEDULE_TEXTS; which++)
        if (!bytes_equal(schedule_text(a, which), schedule_text(b, which)))
            return false;
    return memcmp(a->fields, b->fields, SCHEDULE_DEFINITION_FIELDS * sizeof *a->fields) == 0;
}

/* ---- Slots ---- */

static int64_t next_of_cron(struct op_context *cx, const struct schedule *s, int64_t after_s)
{
    int64_t slot_s = cron_next(&s->cron, &s->zone, after_s);
    work_add(&cx->work, WORK_SLOT + (slot_s == CRON_NEVER ? 0 : (uint64_t)(slot_s - after_s) / MONTH_S * WORK_MONTH));
    return slot_s;
}

int64_t schedule_next_s(struct op_context *cx, const struct schedule *s, int64_t after_s)
{
    const int64_t *range = &s->fields[SCHEDULE_RANGES];
    int64_t slot_s = next_of_cron(cx, s, after_s);
    for (int64_t i = 0; i < s->fields[SCHEDULE_N_RANGES]; i++, range += 2)
        if (slot_s >= range[0] && slot_s <= range[1])
            slot_s = next_of_cron(cx, s, range[1]);
    return slot_s;
}

int64_t schedule_overdue_s(struct op_context *cx, const struct schedule *s)
{
    int64_t slot_s = s->fields[SCHEDULE_WATCHED_S];
    if (cx->level < LEVEL_FOURTH || s->fields[SCHEDULE_PAUSED])
        return 0;
    for (int i = 0; i < 2; i++)
        if ((slot_s = next_of_cron(cx, s, slot_s)) == CRON_NEVER)
            return 0;
    int64_t overdue_s = slot_s + s->fields[SCHEDULE_DELAY_MS] / 1000 + SCHEDULE_LATE_S_MAX;
    return overdue_s <= jobs_time_ms(cx) / 1000 ? overdue_s : 0;
}

/* The gap between range i and the one before it. */
static int64_t gap_before(const int64_t *bounds, size_t i)
{
    return bounds[2 * i] - bounds[2 * i - 1];
}

/* The slot becomes a range of its own. If there are too many ranges, the smallest gap is closed. The gap that a clock
 * leaves when it jumps far ahead therefore stays open, and its slots run after the clock has been repaired. Gaps
 * before the slot are preferred, because the slots in the later gaps are yet to run. */
void schedule_mark_run(struct schedule *s, int64_t slot_s)
{
    int64_t bounds[2 * (SCHEDULE_RANGES_MAX + 1)] = {0}, *stored = &s->fields[SCHEDULE_RANGES];
    size_t n = (size_t)s->fields[SCHEDULE_N_RANGES], at = 0;
    while (at < n && stored[2 * at] < slot_s)
        at++;
    memcpy(bounds, stored, 2 * at * sizeof *bounds);
    bounds[2 * at] = bounds[2 * at + 1] = slot_s;
    memcpy(bounds + 2 * at + 2, stored + 2 * at, 2 * (n - at) * sizeof *bounds);
    if (++n > SCHEDULE_RANGES_MAX) {
        size_t smallest = 1;
        for (size_t i = 2; i <= (at > 0 ? at : n - 1); i++)
            if (gap_before(bounds, i) < gap_before(bounds, smallest))
                smallest = i;
        memmove(bounds + 2 * smallest - 1, bounds + 2 * smallest + 1, (2 * (n - smallest) - 1) * sizeof *bounds);
        n--;
    }
    memcpy(stored, bounds, 2 * n * sizeof *bounds);
    s->fields[SCHEDULE_N_RANGES] = (int64_t)n;
    s->fields[SCHEDULE_CURSOR_S] = slot_s;
}
