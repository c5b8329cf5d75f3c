/* due.c - for each kind, a binary heap by (time, space, key), with a hash table that finds the entry of a key.
 * Invariants: each entry is in the heap at heap[entry->place] and in the chain of its hash, once; a row has one entry
 * at most. Failure: a note that finds no memory leaves everything as it was. */
#include "store/rows/due.h"
#include "store/rows/state_file.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define DUE_FIRST_ENTRIES 64 /* A power of two, as every size after it. */
#define DUE_ENTRY_BYTES 80   /* Without the key, but with its places in both tables. */
#define DUE_SAMPLES 31       /* For an estimate of the median. */

struct due_entry {
    int64_t ms;
    size_t place; /* In the heap. */
    uint64_t hash;
    struct due_entry *next; /* In the chain. */
    uint32_t len;
    uint8_t space;
    uint8_t key[];
};

struct due_queue {
    size_t n, cap; /* cap counts heap places and chains alike. */
    size_t bytes;
    struct due_entry **heap;
    struct due_entry **chains;
};

struct due {
    int64_t horizon_ms, dropped_from_ms;
    size_t key_bytes_max;
    due_classifier *kind_of;
    struct due_queue queues[DUE_KINDS];
};

int due_open(due_classifier *kind_of, size_t key_bytes_max, struct due **ret)
{
    struct due *d = calloc(1, sizeof *d);
    if (d == NULL)
        return STORE_ENOMEM;
    d->kind_of = kind_of;
    d->key_bytes_max = key_bytes_max;
    d->dropped_from_ms = INT64_MAX;
    *ret = d;
    return 0;
}

static void due_release(struct due_queue *q)
{
    for (size_t i = 0; i < q->n; i++)
        free(q->heap[i]);
    free(q->heap);
    free(q->chains);
}

void due_close(struct due *d)
{
    if (d == NULL)
        return;
    for (size_t i = 0; i < DUE_KINDS; i++)
        due_release(&d->queues[i]);
    free(d);
}

static bool due_before(const struct due_entry *a, const struct due_entry *b)
{
    if (a->ms != b->ms)
        return a->ms < b->ms;
    if (a->space != b->space)
        return a->space < b->space;
    int order = memcmp(a->key, b->key, a->len < b->len ? a->len : b->len);
    return order != 0 ? order < 0 : a->len < b->len;
}

static void due_place(struct due_queue *q, struct due_entry *e, size_t place)
{
    q->heap[place] = e;
    e->place = place;
}

static void due_rise(struct due_queue *q, struct due_entry *e)
{
    size_t place = e->place;
    while (place > 0 && due_before(e, q->heap[(place - 1) / 2])) {
        due_place(q, q->heap[(place - 1) / 2], place);
        place = (place - 1) / 2;
    }
    due_place(q, e, place);
}

static void due_sink(struct due_queue *q, struct due_entry *e)
{
    size_t place = e->place;
    for (;;) {
        size_t child = 2 * place + 1;
        if (child + 1 < q->n && due_before(q->heap[child + 1], q->heap[child]))
            child++;
        if (child >= q->n || !due_before(q->heap[child], e))
            break;
        due_place(q, q->heap[child], place);
        place = child;
    }
    due_place(q, e, place);
}

static struct due_entry **due_chain(const struct due_queue *q, uint64_t hash)
{
    return &q->chains[hash & (q->cap - 1)];
}

static struct due_entry *due_find(const struct due_queue *q, enum space space, uint64_t hash, const void *key,
                                  size_t len)
{
    if (q->n == 0) /* There may be no chains yet. */
        return NULL;
    for (struct due_entry *e = *due_chain(q, hash); e != NULL; e = e->next)
        if (e->hash == hash && e->space == space && e->len == len && memcmp(e->key, key, len) == 0)
            return e;
    return NULL;
}

static void due_chain_all(struct due_queue *q)
{
    for (size_t i = 0; i < q->n; i++) {
        struct due_entry **chain = due_chain(q, q->heap[i]->hash);
        q->heap[i]->next = *chain;
        *chain = q->heap[i];
    }
}

/* Doubles both tables, or neither. */
static int due_grow(struct due_queue *q)
{
    size_t cap = q->cap == 0 ? DUE_FIRST_ENTRIES : 2 * q->cap;
    struct due_entry **chains = calloc(cap, sizeof *chains);
    struct due_entry **heap = chains == NULL ? NULL : realloc(q->heap, cap * sizeof *heap);
    if (heap == NULL) {
        free(chains);
        return STORE_ENOMEM;
    }
    free(q->chains);
    q->chains = chains;
    q->heap = heap;
    q->cap = cap;
    due_chain_all(q);
    return 0;
}

static int due_add(struct due_queue *q, enum space space, uint64_t hash, const void *key, size_t len, int64_t ms)
{
    if (q->n == q->cap && due_grow(q) != 0)
        return STORE_ENOMEM;
    struct due_entry *e = malloc(sizeof *e + len);
    if (e == NULL)
        return STORE_ENOMEM;
    struct due_entry **chain = due_chain(q, hash);
    *e = (struct due_entry){
        .ms = ms, .place = q->n, .hash = hash, .next = *chain, .len = (uint32_t)len, .space = (uint8_t)space};
    if (len > 0)
        memcpy(e->key, key, len);
    *chain = e;
    q->n++;
    q->bytes += DUE_ENTRY_BYTES + len;
    due_rise(q, e);
    return 0;
}

/* What is left is a heap again when each entry with something below it has sunk, the last first. */
static void due_rebuild(struct due_queue *q)
{
    memset(q->chains, 0, q->cap * sizeof q->chains[0]);
    due_chain_all(q);
    for (size_t i = q->n / 2; i-- > 0;)
        due_sink(q, q->heap[i]);
}

/* Frees the entries for which matches(like, entry) holds. Returns the earliest of their times, or INT64_MAX. */
static int64_t due_drop_if(struct due_queue *q,
                           bool (*matches)(const struct due_entry *like, const struct due_entry *e),
                           const struct due_entry *like)
{
    int64_t first_ms = INT64_MAX;
    size_t kept = 0;
    if (q->n == 0)
        return first_ms;
    for (size_t i = 0; i < q->n; i++) {
        struct due_entry *e = q->heap[i];
        if (!matches(like, e)) {
            due_place(q, e, kept++);
            continue;
        }
        first_ms = e->ms < first_ms ? e->ms : first_ms;
        q->bytes -= DUE_ENTRY_BYTES + e->len;
        free(e);
    }
    q->n = kept;
    due_rebuild(q);
    return first_ms;
}

static const struct due_entry *estimate_median(const struct due_queue *q)
{
    const struct due_entry *sorted[DUE_SAMPLES];
    for (size_t i = 0; i < DUE_SAMPLES; i++) {
        const struct due_entry *e = q->heap[i * q->n / DUE_SAMPLES];
        size_t at = i;
        for (; at > 0 && due_before(e, sorted[at - 1]); at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = e;
    }
    return sorted[DUE_SAMPLES / 2];
}

static void note_dropped(struct due *d, int64_t ms)
{
    if (ms < d->dropped_from_ms)
        d->dropped_from_ms = ms;
}

/* Makes space for a key that expires at ms. False: the key is among those that are dropped. */
static bool admit_key(struct due *d, int64_t ms)
{
    struct due_queue *q = &d->queues[DUE_KEYS];
    if (q->bytes > d->key_bytes_max)
        note_dropped(d, due_drop_if(q, due_before, estimate_median(q)));
    return ms < d->dropped_from_ms;
}

int due_note(struct due *d, enum space space, const void *key, size_t len, int64_t ms)
{
    if (d == NULL || ms > d->horizon_ms)
        return 0;
    enum due_kind kind = d->kind_of(space, bytes_at(key, len));
    if (kind == DUE_KEYS && !admit_key(d, ms))
        return 0;
    struct due_queue *q = &d->queues[kind];
    uint64_t hash = XXH3_64bits(key, len);
    struct due_entry *e = due_find(q, space, hash, key, len);
    if (e == NULL)
        return due_add(q, space, hash, key, len, ms);
    if (ms < e->ms) {
        e->ms = ms;
        due_rise(q, e);
    }
    return 0;
}

/* Out of the heap and the chain; the caller frees it. */
static void due_remove(struct due_queue *q, struct due_entry *e)
{
    struct due_entry **link = due_chain(q, e->hash);
    while (*link != e)
        link = &(*link)->next;
    *link = e->next;
    assert(q->heap[e->place] == e);
    q->bytes -= DUE_ENTRY_BYTES + e->len;
    struct due_entry *last = q->heap[--q->n];
    if (last == e)
        return;
    due_place(q, last, e->place);
    due_rise(q, last);
    due_sink(q, last);
}

void due_forget(struct due *d, enum space space, const void *key, size_t len)
{
    if (d == NULL)
        return;
    struct due_queue *q = &d->queues[d->kind_of(space, bytes_at(key, len))];
    struct due_entry *e = q->n == 0 ? NULL : due_find(q, space, XXH3_64bits(key, len), key, len);
    if (e == NULL)
        return;
    due_remove(q, e);
    free(e);
}

int64_t due_horizon_ms(const struct due *d)
{
    return d->horizon_ms;
}

void due_set_horizon(struct due *d, int64_t ms)
{
    if (ms > d->horizon_ms)
        d->horizon_ms = ms;
}

int64_t due_first_ms(const struct due *d, enum due_kind kind)
{
    const struct due_queue *q = &d->queues[kind];
    return q->n == 0 ? INT64_MAX : q->heap[0]->ms;
}

int due_take(struct due *d, enum due_kind kind, int64_t ms, enum space *ret_space, void **ret_key, size_t *ret_len,
             int64_t *ret_ms)
{
    struct due_queue *q = &d->queues[kind];
    if (q->n == 0 || q->heap[0]->ms > ms)
        return 0;
    struct due_entry *e = q->heap[0];
    due_remove(q, e);
    *ret_space = (enum space)e->space;
    *ret_len = e->len;
    *ret_ms = e->ms;
    memmove(e, e->key, e->len); /* The entry's own memory becomes the key: taking cannot fail. */
    *ret_key = e;
    return 1;
}

static bool is_in_space(const struct due_entry *like, const struct due_entry *e)
{
    return e->space == like->space;
}

void due_clear(struct due *d, enum space space)
{
    const struct due_entry like = {.space = (uint8_t)space};
    for (size_t i = 0; d != NULL && i < DUE_KINDS; i++)
        due_drop_if(&d->queues[i], is_in_space, &like);
}

int64_t due_dropped_from_ms(const struct due *d)
{
    return d->dropped_from_ms;
}

void due_accept_dropped(struct due *d)
{
    d->dropped_from_ms = INT64_MAX;
}

int due_move(struct due *from, struct due *to, size_t n)
{
    for (struct due_queue *q = from->queues; q < from->queues + DUE_KINDS; q++) {
        for (; q->n > 0; n--) {
            struct due_entry *e = q->heap[q->n - 1]; /* The cheapest to remove. */
            if (n == 0)
                return 1;
            if (due_note(to, (enum space)e->space, e->key, e->len, e->ms) != 0)
                return STORE_ENOMEM;
            due_remove(q, e);
            free(e);
        }
    }
    note_dropped(to, from->dropped_from_ms);
    return 0;
}
