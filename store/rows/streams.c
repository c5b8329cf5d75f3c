/* streams.c - a merge of sorted runs. There are few, so the next row is looked for among all of them. */
#include "store/rows/streams.h"
#include <assert.h>
#include <string.h>

static int step(struct streams *s, size_t i)
{
    bool more = false;
    int rc = run_cursor_next(&s->cursors[i], &more);
    if (rc != 0 || more)
        return rc;
    run_cursor_close(&s->cursors[i]);
    s->n--;
    memmove(&s->cursors[i], &s->cursors[i + 1], (s->n - i) * sizeof s->cursors[0]);
    return 0;
}

size_t streams_first(const struct run *runs, size_t n, enum space space, bool *ret_wiped)
{
    size_t first = 0;
    *ret_wiped = false;
    for (size_t i = 0; i < n; i++) {
        if (!runs[i].parts[space].wipe)
            continue;
        first = i;
        *ret_wiped = true;
    }
    return first;
}

int streams_open(struct streams *s, const char *dir, const struct run *runs, size_t n, enum space space,
                 bool *ret_wiped)
{
    size_t first = streams_first(runs, n, space, ret_wiped);
    int rc = 0;
    assert(n <= STREAMS_MAX);
    s->n = 0;
    s->shown = SIZE_MAX;
    for (size_t i = first; rc == 0 && i < n; i++) {
        rc = run_cursor_open(&s->cursors[s->n++], dir, &runs[i], space);
        if (rc == 0)
            rc = step(s, s->n - 1);
    }
    return rc;
}

void streams_close(struct streams *s)
{
    while (s->n > 0)
        run_cursor_close(&s->cursors[--s->n]);
}

/* Where the first key in order stands last. */
static size_t find_next(const struct streams *s)
{
    size_t next = 0;
    for (size_t i = 1; i < s->n; i++)
        if (row_order(&s->cursors[i].change.row, &s->cursors[next].change.row) <= 0)
            next = i;
    return next;
}

/* Pass what older runs say of the key at `next`; where that stands then. Backwards, as those at their end leave the
 * list. */
static int pass_older(struct streams *s, size_t *next)
{
    int rc = 0;
    for (size_t i = *next; rc == 0 && i-- > 0;) {
        if (row_order(&s->cursors[i].change.row, &s->cursors[*next].change.row) != 0)
            continue;
        size_t n = s->n;
        rc = step(s, i);
        *next -= n - s->n;
        s->passed++;
    }
    return rc;
}

int streams_next(struct streams *s, const struct change **ret, uint64_t *ret_passed)
{
    int rc = s->shown == SIZE_MAX ? 0 : step(s, s->shown);
    s->shown = SIZE_MAX;
    *ret = NULL;
    if (rc != 0 || s->n == 0)
        return rc;
    size_t next = find_next(s);
    s->passed = 1;
    rc = pass_older(s, &next);
    if (rc != 0)
        return rc;
    s->shown = next;
    *ret = &s->cursors[next].change;
    *ret_passed = s->passed;
    return 0;
}
