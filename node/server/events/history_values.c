/* history_values.c - records in the order of their revisions, in a list of chunks. The oldest chunk is dropped first.
 * Invariant: every revision above the floor that left a string in a key has a record. */
#include "node/server/events/history_values.h"
#include <assert.h>
#include <stdcountof.h>
#include <stdlib.h>

#define CHUNK_BYTES (16u << 10)

struct record {
    uint64_t revision;
    uint32_t len; /* Of the value, which follows. */
    uint8_t type;
    bool is_too_large;
};

struct history_values_chunk {
    struct history_values_chunk *prev, *next;
    uint64_t last_revision;
    size_t len, cap;
    uint8_t bytes[];
};

static void drop_first(struct history_values *v)
{
    struct history_values_chunk *c = v->first;
    v->floor = c->last_revision;
    v->bytes -= c->cap;
    v->first = c->next;
    *(v->first != NULL ? &v->first->prev : &v->last) = NULL;
    free(c);
}

void history_values_reset(struct history_values *v, uint64_t revision)
{
    while (v->first != NULL)
        drop_first(v);
    v->floor = revision;
}

static bool grow(struct history_values *v, size_t need)
{
    size_t cap = need > CHUNK_BYTES ? need : CHUNK_BYTES;
    while (v->first != NULL && v->bytes + cap > v->bytes_max)
        drop_first(v);
    struct history_values_chunk *c = malloc(sizeof *c + cap);
    if (c == NULL)
        return false;
    *c = (struct history_values_chunk){.prev = v->last, .cap = cap};
    *(v->last != NULL ? &v->last->next : &v->first) = c;
    v->last = c;
    v->bytes += cap;
    return true;
}

void history_values_add(struct history_values *v, const struct feed_item *item)
{
    assert(item->kind == FEED_VALUE);
    const struct record r = {item->revision, (uint32_t)item->message.len, item->type, item->is_too_large};
    size_t need = sizeof r + r.len;
    if ((v->last == NULL || v->last->cap - v->last->len < need) && !grow(v, need)) {
        history_values_reset(v, r.revision);
        return;
    }
    struct history_values_chunk *c = v->last;
    memcpy(c->bytes + c->len, &r, sizeof r);
    if (r.len > 0)
        memcpy(c->bytes + c->len + sizeof r, item->message.base, r.len);
    c->len += need;
    c->last_revision = r.revision;
}

/* Moves the cursor to the first record from this revision on, and reads that record. False: there is none. */
static bool seek(const struct history_values *v, struct history_values_cursor *c, uint64_t revision, struct record *ret)
{
    if (v->last == NULL || v->last->last_revision < revision)
        return false;
    if (c->chunk == NULL) { /* Most readers want recent values. */
        c->chunk = v->last;
        while (c->chunk->prev != NULL && c->chunk->prev->last_revision >= revision)
            c->chunk = c->chunk->prev;
    }
    while (c->chunk->last_revision < revision)
        *c = (struct history_values_cursor){.chunk = c->chunk->next};
    for (;; c->at += sizeof *ret + ret->len) {
        memcpy(ret, c->chunk->bytes + c->at, sizeof *ret);
        if (ret->revision >= revision)
            return true;
    }
}

/* The source of a rename or a move shares its revision with the destination, so only the event distinguishes them. */
static bool removes_key(const struct feed_item *change)
{
    static const char *const events[] = {"del", "expired", "rename_from", "move_from"};
    for (size_t i = 0; change->kind == FEED_CHANGE && i < countof(events); i++)
        if (strcmp(change->event, events[i]) == 0)
            return true;
    return change->kind == FEED_CLEARED;
}

struct history_value history_values_find(const struct history_values *v, struct history_values_cursor *c,
                                         const struct feed_item *change)
{
    struct record r;
    if (removes_key(change))
        return (struct history_value){.state = HISTORY_VALUE_NONE};
    if (v->bytes_max == 0 || change->revision <= v->floor)
        return (struct history_value){.state = HISTORY_VALUE_COMPACTED};
    if (!seek(v, c, change->revision, &r) || r.revision != change->revision)
        return (struct history_value){.state = HISTORY_VALUE_NOT_STRING};
    if (r.is_too_large)
        return (struct history_value){.state = HISTORY_VALUE_TOO_LARGE};
    return (struct history_value){HISTORY_VALUE_KEPT, (enum value_type)r.type,
                                  bytes_at(c->chunk->bytes + c->at + sizeof r, r.len)};
}
