/* timeline.c - an entry gets its time after its writes began, and before they are acknowledged. The state at a time is
 * therefore the one between the last entry before that time and the next entry. Both entries must be known, and so must
 * everything between them. Barriers and membership changes have no time, and change no data. */
#include "node/cli/recover/timeline.h"
#include "store/base/clock.h"
#include "store/codec/batch_time.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum entry_kind { ENTRY_UNKNOWN, ENTRY_NO_DATA, ENTRY_DATED };

static enum entry_kind read_entry(struct log *log, uint64_t index, int64_t *ret_ms)
{
    struct log_entry e;
    struct batch_header h;
    if (log == NULL || log_read(log, index, &e) != 0)
        return ENTRY_UNKNOWN;
    struct bytes batch = bytes_at(e.blob->bytes + e.offset, e.len);
    *ret_ms = e.type == LOG_COMMAND && batch_header_decode(batch.base, batch.len, &h) == 0 ? batch_time_ms(batch) : 0;
    blob_unref(e.blob);
    return e.type != LOG_COMMAND ? ENTRY_NO_DATA : *ret_ms > 0 ? ENTRY_DATED : ENTRY_UNKNOWN;
}

/* Returns the lowest index after `index` that a log has, or 0. */
static uint64_t next_index(const struct remains *all, size_t n, uint64_t index)
{
    uint64_t lowest = 0;
    for (const struct remains *r = all; r < all + n; r++) {
        uint64_t next = r->log != NULL && log_first(r->log) > index ? log_first(r->log) : index + 1;
        if (r->log != NULL && next <= log_last(r->log) && (lowest == 0 || next < lowest))
            lowest = next;
    }
    return lowest;
}

static void add_span(struct timeline *t, int64_t from_ms, int64_t to_ms)
{
    if (to_ms <= from_ms)
        return;
    if (t->n_spans > 0 && t->spans[t->n_spans - 1].to_ms == from_ms) {
        t->spans[t->n_spans - 1].to_ms = to_ms;
        return;
    }
    if (t->n_spans == TIMELINE_SPANS_MAX)
        memmove(t->spans, t->spans + 1, --t->n_spans * sizeof *t->spans);
    t->spans[t->n_spans++] = (struct time_span){from_ms, to_ms};
}

void timeline_scan(const struct remains *all, size_t n, int64_t time_ms, uint64_t index, struct timeline *ret)
{
    struct dated_entry previous = {0}; /* Zeros after an entry that is missing or has no time. */
    struct index_range range = plan_next_range(all, n, 1);
    *ret = (struct timeline){0};
    plan_make(all, n, UINT64_MAX, &ret->latest);
    for (uint64_t last = 0, at; (at = next_index(all, n, last)) != 0; last = at) {
        struct dated_entry e = {.index = at};
        enum entry_kind kind = read_entry(plan_log_with(all, n, at), at, &e.time_ms);
        if (kind == ENTRY_UNKNOWN || at != last + 1)
            previous = (struct dated_entry){0};
        if (range.first != 0 && range.last < last)
            range = plan_next_range(all, n, last);
        if (kind == ENTRY_DATED) {
            if (previous.index != 0 && range.first <= last && last <= range.last)
                add_span(ret, previous.time_ms, e.time_ms);
            if (e.time_ms < time_ms && at <= index)
                ret->before = e;
            else if (ret->after.index == 0)
                ret->after = e;
            previous = e;
        }
        if (previous.index != 0 && previous.index == ret->before.index)
            ret->unchanged_until = at;
        if (previous.index != 0 && at == ret->latest.index && ret->latest.is_complete)
            add_span(ret, previous.time_ms, clock_wall_ms());
    }
}

uint64_t timeline_index(const struct timeline *t, char why[PLAN_WORDS_BYTES])
{
    uint64_t end = t->after.index != 0 ? t->after.index - 1 : t->latest.index;
    if (t->before.index == 0 && t->after.index == 0)
        snprintf(why, PLAN_WORDS_BYTES,
                 "no copy has a log with times, which nodes record from feature level 5: add a data directory that "
                 "has such a log, or use a log index");
    else if (t->before.index == 0)
        snprintf(why, PLAN_WORDS_BYTES,
                 "no log has times that reach back so far: add a data directory with an older log, and a backup from "
                 "before that time, or recover from that backup alone, without --until");
    else if (t->after.index != 0 && t->after.index < t->before.index)
        snprintf(why, PLAN_WORDS_BYTES,
                 "the cluster's clocks were set back, so the log passes that time more than once: choose an index "
                 "from %" PRIu64 " to %" PRIu64,
                 end, t->before.index);
    else if (t->unchanged_until < end)
        snprintf(why, PLAN_WORDS_BYTES,
                 "the entries around that time are missing or have no time: add the data directory of another node, "
                 "or choose an index from %" PRIu64 " to %" PRIu64,
                 t->unchanged_until, end);
    else if (t->after.index == 0 && !t->latest.is_complete)
        snprintf(why, PLAN_WORDS_BYTES,
                 "the logs end before that time, and other nodes may have later writes: add their data directories, "
                 "or use --until %" PRIu64 " if you know that nothing was written in between",
                 t->unchanged_until);
    else
        return end;
    return 0;
}
