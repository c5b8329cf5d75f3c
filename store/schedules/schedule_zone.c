/* schedule_zone.c - the op checks again what the leader has checked, because the schedule may have changed meanwhile. */
#include "store/schedules/schedule_zone.h"
#include "store/base/little.h"
#include "store/text/calendar.h"

#define PACKED_BYTES (ZONE_NUMS_MAX * sizeof(int64_t))

bool schedule_zone_is_stale(const struct schedule *s, const struct zone_edition *edition)
{
    bool is_older = edition->release != 0 && edition->release < s->fields[SCHEDULE_ZONE_RELEASE];
    return !is_older && !zone_equal(&s->zone, &edition->zone);
}

/* If the database changes after the fact, the local time of the latest slot may come again. That slot has been handled,
 * so the range that ends with it is extended over the repetition. */
static void skip_repeated_time(struct schedule *s, const struct zone *zone)
{
    int64_t *ranges = &s->fields[SCHEDULE_RANGES], n = 2 * s->fields[SCHEDULE_N_RANGES];
    int64_t last_s = s->fields[SCHEDULE_LAST_S], skipped_s = s->fields[SCHEDULE_SKIPPED_S];
    int64_t slot_s = last_s > skipped_s ? last_s : skipped_s;
    int64_t again_s = slot_s + zone_span_at(&s->zone, slot_s).offset_s - zone_span_at(zone, slot_s).offset_s;
    for (int64_t i = 1; i < n; i += 2)
        if (ranges[i - 1] <= slot_s && slot_s <= ranges[i] && ranges[i] < again_s &&
            again_s < (i + 1 < n ? ranges[i + 1] : CALENDAR_END_S))
            ranges[i] = again_s;
}

void schedule_zone_follow(struct schedule *s, const struct zone_edition *edition)
{
    if (cron_has_fixed_times(&s->cron))
        skip_repeated_time(s, &edition->zone);
    schedule_set_zone(s, edition);
}

void schedule_zone_encode(const struct schedule *s, const struct zone_edition *edition, struct buf *batch)
{
    int64_t nums[ZONE_NUMS_MAX];
    uint8_t packed[PACKED_BYTES];
    zone_pack(&edition->zone, nums);
    for (size_t i = 0; i < ZONE_NUMS_MAX; i++)
        little_put_u64(packed + 8 * i, (uint64_t)nums[i]);
    const struct bytes args[] = {s->name, schedule_text(s, SCHEDULE_ZONE), bytes_at(packed, sizeof packed)};
    command_add(batch, OP_SCHEDULE_ZONE, 0, &edition->release, 1, args, 3);
}

static bool decode(const struct command *c, struct zone_edition *ret)
{
    int64_t nums[ZONE_NUMS_MAX];
    ret->release = c->nums[0];
    if (c->args[0].len == 0 || c->args[0].len > SCHEDULE_NAME_BYTES_MAX || c->args[2].len != PACKED_BYTES ||
        ret->release < 0 || ret->release > ZONE_RELEASE_MAX)
        return false;
    for (size_t i = 0; i < ZONE_NUMS_MAX; i++)
        nums[i] = (int64_t)little_u64(c->args[2].base + 8 * i);
    return zone_unpack(nums, &ret->zone);
}

void schedule_zone_op(struct op_context *cx, const struct command *c)
{
    struct zone_edition edition;
    struct schedule s;
    if (!decode(c, &edition)) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    bool is_stale = schedule_load(cx, c->args[0], &s) && bytes_equal(schedule_text(&s, SCHEDULE_ZONE), c->args[1]) &&
                    schedule_zone_is_stale(&s, &edition);
    if (is_stale) {
        schedule_zone_follow(&s, &edition);
        schedule_store(cx, &s);
    }
    outcome_int(cx->out, is_stale);
}
