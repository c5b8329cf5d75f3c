/* slow.c - a ring that is made when the first request is noted, or too short for what the setting allows by now.
 * Without memory the request is counted and not kept. */
#include "node/server/conn/slow.h"
#include "node/server/conn/slow_args.h"
#include "node/server/dispatch/table.h"
#include "store/base/buf.h"
#include <stdlib.h>
#include <string.h>
#include <time.h>

void slow_set(struct slow *s, int64_t slower_than_us, size_t entries_max, uint64_t latency_ms)
{
    uint64_t slow_us = slower_than_us < 0 ? UINT64_MAX : (uint64_t)slower_than_us;
    s->slower_than_us = slower_than_us;
    s->latency_us = latency_ms > 0 ? 1000 * latency_ms : UINT64_MAX;
    s->floor_us = slow_us < s->latency_us ? slow_us : s->latency_us;
    s->entries_max = entries_max;
    if (s->n > entries_max)
        s->n = entries_max;
}

static void free_entries(struct slow *s)
{
    for (size_t i = 0; i < s->cap; i++)
        free(s->entries[i].bytes);
    free(s->entries);
    s->entries = NULL;
    s->cap = 0;
}

void slow_release(struct slow *s)
{
    free_entries(s);
    s->n = 0;
}

/* A ring of entries_max, with the newest entries of the old one. */
static bool resize(struct slow *s)
{
    if (s->cap == s->entries_max)
        return true;
    struct slow_entry *entries = calloc(s->entries_max, sizeof *entries);
    if (entries == NULL)
        return false;
    for (uint64_t id = s->next_id - s->n; id < s->next_id; id++) {
        entries[id % s->entries_max] = s->entries[id % s->cap];
        s->entries[id % s->cap].bytes = NULL;
    }
    free_entries(s);
    s->entries = entries;
    s->cap = s->entries_max;
    return true;
}

static bool keep_bytes(struct slow_entry *e, const struct slow_request *r)
{
    size_t name_len = strlen(r->name), need = r->args.len + name_len;
    if (!vec_reserve(&e->bytes, &e->cap, need))
        return false;
    if (r->args.len > 0)
        memcpy(e->bytes, r->args.base, r->args.len);
    if (name_len > 0)
        memcpy(e->bytes + r->args.len, r->name, name_len);
    e->args_len = r->args.len;
    e->name_len = name_len;
    return true;
}

static void keep(struct slow *s, const struct slow_request *r, int64_t wall_s)
{
    if (s->entries_max == 0 || !resize(s))
        return;
    struct slow_entry *e = &s->entries[s->next_id % s->cap];
    if (!keep_bytes(e, r))
        return;
    e->id = s->next_id++;
    e->wall_s = wall_s;
    e->us = r->us;
    e->phases = r->phases;
    e->row = r->row;
    memcpy(e->client, r->client, SLOW_CLIENT_BYTES);
    s->n += s->n < s->cap;
}

static void note_events(struct slow *s, const struct slow_request *r, int64_t wall_s)
{
    latency_note(&s->latency, LATENCY_COMMAND, wall_s, r->us);
    for (unsigned i = 0; i < PHASES_N; i++)
        if (r->phases.us[i] >= s->latency_us)
            latency_note(&s->latency, i, wall_s, r->phases.us[i]);
}

void slow_note(struct slow *s, const struct slow_request *r)
{
    int64_t wall_s = time(NULL);
    if (r->us >= s->latency_us)
        note_events(s, r, wall_s);
    if (s->slower_than_us < 0 || r->us < (uint64_t)s->slower_than_us)
        return;
    s->total[phases_longest(&r->phases)]++;
    keep(s, r, wall_s);
}

const struct slow_entry *slow_at(const struct slow *s, size_t i)
{
    return i < s->n ? &s->entries[(s->next_id - 1 - i) % s->cap] : NULL;
}

struct bytes slow_entry_args(const struct slow_entry *e)
{
    return bytes_at(e->args_len > 0 ? e->bytes : NULL, e->args_len);
}

const struct command_row *slow_entry_command(const struct slow_entry *e)
{
    struct bytes args[SLOW_ARGS_MAX];
    size_t n = slow_args_read(slow_entry_args(e), args);
    const struct command_row *inner = n > 0 ? command_row_innermost(e->row, args, n, &(size_t){0}) : NULL;
    return inner != NULL ? inner : e->row;
}

void slow_reset(struct slow *s)
{
    s->n = 0;
}
