/* read_timer.c - the clock is read at each report of the work meter, and before each row that comes from the disk. */
#include "store/read_timer.h"
#include "store/store_internal.h"

#define PAGE_US 500000

void store_use_timer(struct store *s, struct read_timer *t)
{
    s->timer = t;
    if (t != NULL)
        t->store = s;
}

void store_release_held(struct store *s, size_t bytes)
{
    if (s->rows != NULL)
        rows_release_held(s->rows, bytes);
}

void store_on_disk_read(struct store *s, void (*waited)(void *ctx), void *ctx)
{
    s->disk_observer = (struct work_observer){waited, ctx};
}

static void notify(struct work_observer o)
{
    if (o.progress != NULL)
        o.progress(o.ctx);
}

/* With the lowest limit, every loop and script of the read ends at its next step. */
static void stop(struct read_timer *t)
{
    t->has_stopped = true;
    t->work->limit = 1;
}

static uint64_t check(struct read_timer *t)
{
    uint64_t us = slice_check(&t->slice);
    t->work->is_late = t->mode == READ_IN_PAGES ? t->slice.is_over : us >= PAGE_US;
    if (t->mode == READ_SHORT && t->slice.is_over)
        stop(t);
    return us;
}

static void on_progress(void *ctx)
{
    struct read_timer *t = ctx;
    notify(t->store->work_observer);
    check(t);
}

void read_timer_watch_work(struct store *s, struct work *w)
{
    if (s->timer == NULL)
        return;
    s->timer->work = w;
    w->observer = (struct work_observer){on_progress, s->timer};
}

/* An attempt loads rows for at least as long as it took to repeat the earlier work, which is then at most half of
 * all. */
static bool may_read_disk(void *ctx)
{
    struct store *s = ctx;
    struct read_timer *t = s->timer;
    notify(s->work_observer);
    if (t == NULL || t->work == NULL)
        return true;
    uint64_t us = check(t);
    if (t->mode == READ_REPEATED && !t->has_used_disk)
        t->slice.length_us += 2 * us;
    else if (t->mode == READ_REPEATED && t->slice.is_over)
        stop(t);
    t->has_used_disk = true;
    return !t->has_stopped;
}

static void on_disk_read(void *ctx, size_t bytes)
{
    struct store *s = ctx;
    notify(s->disk_observer);
    if (s->timer == NULL || s->timer->mode != READ_REPEATED)
        return;
    s->timer->held_bytes += bytes;
    rows_hold(s->rows, bytes);
}

void read_timer_watch_rows(struct store *s)
{
    rows_watch_disk(s->rows, (struct rows_disk_watch){may_read_disk, on_disk_read, s});
}
