/* history.c - changes one behind the other in chunks, each of one or more whole changes; the oldest chunk goes when
 * they exceed the limit. A chunk that goes takes the floor with it to its last revision: another change of that
 * revision may stand in the next chunk, and is then not read any more, for its revision is not whole. Chunks are small
 * and found from the newest on: nearly all who read follow what happens.
 *
 * A record has a byte for the event, a byte for the database, the revision minus that of the chunk's previous record,
 * the length of the key, and the key. The two numbers take seven bits to a byte.
 *
 * A change of a user's access is a record of a database that does not exist, so it is dropped and saved along with the
 * changes that it guards. Its key is the user's name, a zero byte, and the rights that the user had before. */
#include "node/server/events/history.h"
#include "store/base/buf.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define CHUNK_BYTES (16u << 10)
#define HEAD_BYTES_MAX 22 /* Of a record, without its key. Most have 4. */
#define CHANGE_COST 24    /* What a change counts toward bytes_max, beside its key. */

constexpr uint8_t ACCESS_DATABASE = FEED_ALL_DATABASES + 1;

struct history_chunk {
    struct history_chunk *prev, *next;
    uint64_t last_revision;
    size_t len, cap, cost;
    uint8_t bytes[];
};

/* Event names are string constants, numbered when they first occur. Number 0 stands for a cleared database. */
static const char *events[UINT8_MAX + 1];

static bool number_event(const char *event, uint8_t *ret)
{
    for (size_t i = 1; i <= UINT8_MAX; i++) {
        if (events[i] != NULL && events[i] != event)
            continue;
        events[i] = event;
        *ret = (uint8_t)i;
        return true;
    }
    return false;
}

static uint8_t *put_number(uint8_t *at, uint64_t n)
{
    for (; n >= 0x80; n >>= 7)
        *at++ = (uint8_t)n | 0x80;
    *at = (uint8_t)n;
    return at + 1;
}

static uint64_t take_number(struct history_cursor *c)
{
    uint64_t n = 0;
    for (unsigned shift = 0;; shift += 7) {
        uint8_t byte = c->chunk->bytes[c->at++];
        n |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return n;
    }
}

void history_release(struct history *h)
{
    history_watchers_wake_all(&h->watchers, h->revision + 1);
    for (struct history_chunk *c = h->first, *next; c != NULL; c = next) {
        next = c->next;
        free(c);
    }
    h->first = h->last = NULL;
    h->bytes = 0;
    history_values_reset(&h->values, h->revision);
}

bool history_on(const struct history *h)
{
    return h->bytes_max > 0;
}

void history_reset(struct history *h, uint64_t revision)
{
    history_release(h);
    h->floor = h->revision = revision;
    history_values_reset(&h->values, revision);
}

static void drop_first(struct history *h)
{
    struct history_chunk *c = h->first;
    h->floor = c->last_revision;
    h->first = c->next;
    h->bytes -= c->cost;
    if (h->first == NULL)
        h->last = NULL;
    else
        h->first->prev = NULL;
    free(c);
}

static bool grow(struct history *h, size_t need)
{
    size_t cap = need > CHUNK_BYTES ? need : CHUNK_BYTES;
    struct history_chunk *c = malloc(sizeof *c + cap);
    if (c == NULL)
        return false;
    *c = (struct history_chunk){.prev = h->last, .cap = cap};
    if (h->last != NULL)
        h->last->next = c;
    else
        h->first = c;
    h->last = c;
    return true;
}

void history_add(struct history *h, const struct feed_item *item)
{
    assert(item->kind == FEED_CHANGE || item->kind == FEED_CLEARED);
    size_t need = HEAD_BYTES_MAX + item->key.len, cost = CHANGE_COST + item->key.len;
    uint8_t event = 0;
    history_watchers_changed(&h->watchers, item);
    if ((item->kind == FEED_CHANGE && !number_event(item->event, &event)) ||
        ((h->last == NULL || h->last->cap - h->last->len < need) && !grow(h, need))) {
        history_reset(h, item->revision);
        return;
    }
    struct history_chunk *c = h->last;
    uint8_t *at = c->bytes + c->len;
    *at++ = event;
    *at++ = item->database;
    at = put_number(put_number(at, item->revision - c->last_revision), item->key.len);
    if (item->key.len > 0)
        memcpy(at, item->key.base, item->key.len);
    c->len = (size_t)(at - c->bytes) + item->key.len;
    c->last_revision = item->revision;
    c->cost += cost;
    h->bytes += cost;
    while (h->first != c && h->bytes > h->bytes_max)
        drop_first(h);
}

void history_add_access(struct history *h, const struct feed_item *item)
{
    assert(item->kind == FEED_ACCESS);
    if (!history_on(h))
        return;
    struct buf key = {};
    buf_append(&key, item->key.base, item->key.len);
    buf_append(&key, "", 1);
    if (buf_append(&key, item->message.base, item->message.len))
        history_add(h, &(struct feed_item){.kind = FEED_CHANGE,
                                           .database = ACCESS_DATABASE,
                                           .revision = item->revision,
                                           .event = "access",
                                           .key = buf_bytes(&key)});
    else
        history_reset(h, item->revision);
    buf_release(&key);
}

void history_told(struct history *h, uint64_t revision)
{
    h->revision = revision;
}

/* ---- Reading ---- */

static bool next_of_any(struct history_cursor *c, struct feed_item *ret)
{
    while (c->chunk != NULL && c->at == c->chunk->len)
        *c = (struct history_cursor){.chunk = c->chunk->next};
    if (c->chunk == NULL)
        return false;
    uint8_t event = c->chunk->bytes[c->at++], database = c->chunk->bytes[c->at++];
    c->revision += take_number(c);
    size_t key_len = take_number(c);
    *ret = (struct feed_item){.kind = event == 0 ? FEED_CLEARED : FEED_CHANGE,
                              .database = database,
                              .revision = c->revision,
                              .event = events[event],
                              .key = {.base = c->chunk->bytes + c->at, .len = key_len}};
    c->at += key_len;
    return true;
}

static bool belongs(const struct feed_item *item, const struct history_wish *w)
{
    const struct bytes *key = &item->key, *prefix = &w->prefix;
    if (w->database != HISTORY_ALL && item->database != FEED_ALL_DATABASES && item->database != w->database)
        return false;
    return item->kind == FEED_CLEARED ||
           (key->len >= prefix->len && (prefix->len == 0 || memcmp(key->base, prefix->base, prefix->len) == 0));
}

bool history_next(struct history_cursor *c, const struct history_wish *w, struct feed_item *ret)
{
    while (next_of_any(c, ret))
        if (belongs(ret, w))
            return true;
    return false;
}

static struct history_cursor seek(const struct history *h, uint64_t from)
{
    struct history_cursor c = {.chunk = h->last}, at;
    struct feed_item item;
    if (c.chunk == NULL || c.chunk->last_revision < from)
        return (struct history_cursor){0};
    while (c.chunk->prev != NULL && c.chunk->prev->last_revision >= from)
        c.chunk = c.chunk->prev;
    do
        at = c;
    while (next_of_any(&c, &item) && item.revision < from);
    return at;
}

int history_read(const struct history *h, const struct history_wish *w, uint64_t from, size_t count,
                 struct history_page *ret)
{
    if (from <= h->floor)
        return HISTORY_ECOMPACTED;
    struct history_page page = {.start = seek(h, from), .next = from > h->revision ? from : h->revision + 1};
    struct history_cursor c = page.start;
    struct history_values_cursor value_at = {0};
    struct feed_item item;
    uint64_t last = 0;
    size_t bytes = 0, scanned = 0;
    while (next_of_any(&c, &item)) {
        if (item.revision != last && (page.n >= count || bytes >= HISTORY_PAGE_BYTES || scanned >= HISTORY_SCAN_MAX)) {
            page.next = item.revision;
            break;
        }
        last = item.revision;
        scanned++;
        if (belongs(&item, w)) {
            page.n++;
            bytes += item.key.len;
            bytes += w->with_values ? history_values_find(&h->values, &value_at, &item).bytes.len : 0;
        }
    }
    *ret = page;
    return 0;
}

static bool ends_lack_of_access(const struct feed_item *item, const struct history_reader *reader)
{
    const struct bytes key = item->key;
    size_t len = reader->user.len;
    if (item->database != ACCESS_DATABASE || key.len <= len || key.base[len] != 0 ||
        !bytes_have_prefix(key, reader->user))
        return false;
    return key.len == len + 1 || !reader->allows(reader->ctx, bytes_at(key.base + len + 1, key.len - len - 1));
}

uint64_t history_access_since(const struct history *h, const struct history_wish *w, uint64_t from,
                              const struct history_reader *reader)
{
    if (from > reader->changed)
        return 0;
    struct history_cursor c = seek(h, from);
    struct feed_item item;
    uint64_t since = 0;
    for (bool has_changes = false; next_of_any(&c, &item) && item.revision <= reader->changed;) {
        if (has_changes && ends_lack_of_access(&item, reader))
            since = item.revision;
        has_changes |= item.kind == FEED_CHANGE && belongs(&item, w);
    }
    return since;
}
