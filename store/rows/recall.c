/* recall.c - for each space the places of its rows, in buckets by the high bits of the hash, as the row cache has them:
 * so a walk finds together what it needs together. In a bucket the older runs come first. A place that was shown is
 * forgotten; older ones of the same key may be left, which is why memory is to be asked before. */
#include "store/rows/recall.h"
#include "store/rows/area.h"
#include "store/rows/state_file.h"
#include "store/rows/streams.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define RUN_SHIFT 56 /* Of a place: the run above, where in its file below. */
#define PLACES_A_BUCKET 2

struct spot {
    uint64_t hash;
    uint64_t at; /* 0: forgotten. */
};

struct part {
    unsigned bits;
    uint32_t *starts; /* Where each bucket begins, and behind the last one where it ends. NULL: there is nothing. */
    struct spot *spots;
};

struct recall {
    int fds[STREAMS_MAX];
    size_t n_runs;
    struct part parts[SPACE_N];
    bool wipes[SPACE_N];
    size_t bytes;
    struct run_row row; /* The one that was shown last. */
};

static size_t bucket_of_hash(const struct part *p, uint64_t hash)
{
    return (size_t)(hash >> (ROWS_HASH_BITS - p->bits));
}

/* ---- Opening ---- */

/* Where the rows of one run are, in their order. */
static int collect(const char *dir, const struct run *r, size_t run, enum space space, struct spot *spots)
{
    struct run_cursor c;
    bool more = true;
    int rc = run_cursor_open(&c, dir, r, space);
    for (size_t i = 0; rc == 0 && more; i++) {
        uint64_t at = run_cursor_at(&c);
        rc = run_cursor_next(&c, &more);
        if (rc == 0 && more)
            spots[i] = (struct spot){c.change.row.key_hash, (uint64_t)run << RUN_SHIFT | at};
    }
    run_cursor_close(&c);
    return rc;
}

/* Put them into their buckets, each in the order that it has. */
static int sort(struct part *p, const struct spot *from, size_t n)
{
    while (n >> p->bits > PLACES_A_BUCKET)
        p->bits++;
    size_t buckets = (size_t)1 << p->bits;
    p->starts = calloc(buckets + 2, sizeof *p->starts);
    p->spots = malloc(n * sizeof *p->spots);
    if (p->starts == NULL || p->spots == NULL)
        return STORE_ENOMEM;
    uint32_t *ends = p->starts + 1; /* Each moves on to where the next bucket begins, and is its start then. */
    for (size_t i = 0; i < n; i++)
        ends[bucket_of_hash(p, from[i].hash) + 1]++;
    for (size_t i = 1; i <= buckets; i++)
        ends[i] += ends[i - 1];
    for (size_t i = 0; i < n; i++)
        p->spots[ends[bucket_of_hash(p, from[i].hash)]++] = from[i];
    return 0;
}

static int open_part(struct recall *k, const char *dir, const struct run *runs, enum space space)
{
    size_t first = streams_first(runs, k->n_runs, space, &k->wipes[space]);
    uint64_t n = 0, done = 0;
    for (size_t i = first; i < k->n_runs; i++)
        n += runs[i].parts[space].n;
    if (n == 0)
        return 0;
    struct spot *spots = n < UINT32_MAX ? malloc(n * sizeof *spots) : NULL;
    int rc = spots == NULL ? STORE_ENOMEM : 0;
    for (size_t i = first; rc == 0 && i < k->n_runs; i++) {
        rc = collect(dir, &runs[i], i, space, spots + done);
        done += runs[i].parts[space].n;
    }
    if (rc == 0)
        rc = sort(&k->parts[space], spots, n);
    free(spots);
    k->bytes += n * sizeof *spots + (sizeof(uint32_t) << k->parts[space].bits);
    return rc;
}

int recall_open(const char *dir, const struct run *runs, size_t n, struct recall **ret)
{
    struct recall *k = calloc(1, sizeof *k);
    int rc = k == NULL ? STORE_ENOMEM : 0;
    assert(n <= STREAMS_MAX);
    for (size_t i = 0; rc == 0 && i < n; i++) {
        rc = run_open_rows(dir, &runs[i], &k->fds[i]);
        k->n_runs += rc == 0;
    }
    for (size_t i = 0; rc == 0 && i < SPACE_N; i++)
        rc = open_part(k, dir, runs, (enum space)i);
    if (rc != 0) {
        recall_free(k);
        return rc;
    }
    *ret = k;
    return 0;
}

void recall_free(struct recall *k)
{
    if (k == NULL)
        return;
    for (size_t i = 0; i < SPACE_N; i++)
        recall_forget(k, (enum space)i);
    while (k->n_runs > 0)
        close(k->fds[--k->n_runs]);
    free(k->row.base);
    free(k);
}

/* ---- Asking ---- */

bool recall_wipes(const struct recall *k, enum space space)
{
    return k->wipes[space];
}

static int read_spot(struct recall *k, enum space space, const struct spot *s)
{
    const uint64_t run = s->at >> RUN_SHIFT;
    k->row.change.row.space = (uint8_t)space;
    return run_read_row(k->fds[run], s->at & (((uint64_t)1 << RUN_SHIFT) - 1), &k->row);
}

int recall_find(struct recall *k, const struct row *key, const struct change **ret)
{
    const struct part *p = &k->parts[key->space];
    *ret = NULL;
    if (p->starts == NULL)
        return 0;
    size_t bucket = bucket_of_hash(p, key->key_hash);
    for (uint32_t i = p->starts[bucket + 1]; i-- > p->starts[bucket];) {
        struct spot *s = &p->spots[i];
        if (s->at == 0 || s->hash != key->key_hash)
            continue;
        int rc = read_spot(k, key->space, s);
        if (rc != 0)
            return rc;
        if (row_order(&k->row.change.row, key) != 0)
            continue;
        s->at = 0;
        *ret = &k->row.change;
        return 0;
    }
    return 0;
}

int recall_each(struct recall *k, enum space space, uint64_t from, uint64_t to,
                int (*each)(void *ctx, const struct change *c), void *ctx)
{
    const struct part *p = &k->parts[space];
    int rc = 0;
    if (p->starts == NULL || from >= to)
        return 0;
    uint32_t first = p->starts[bucket_of_hash(p, from)], i = p->starts[bucket_of_hash(p, to - 1) + 1];
    while (rc == 0 && i-- > first) {
        struct spot *s = &p->spots[i];
        if (s->at == 0 || s->hash < from || s->hash >= to)
            continue;
        rc = read_spot(k, space, s);
        s->at = 0;
        if (rc == 0)
            rc = each(ctx, &k->row.change);
    }
    return rc;
}

void recall_forget(struct recall *k, enum space space)
{
    struct part *p = &k->parts[space];
    free(p->starts);
    free(p->spots);
    *p = (struct part){0};
}

size_t recall_bytes(const struct recall *k)
{
    return k->bytes;
}
