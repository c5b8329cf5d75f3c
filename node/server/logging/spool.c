/* spool.c - see spool.h.
 *
 * While the output keeps up, spool_add() waits until the line is written, so that even SIGKILL loses no line. These
 * waits share a small budget per second, and nobody waits for an output that is behind.
 *
 * After an overflow, all lines are dropped until the queue is empty. The log then has one gap instead of many. */
#include "node/server/logging/spool.h"
#include "store/base/clock.h"

#define WAIT_PERIOD_MS 1000
#define WAIT_US_MAX 50000 /* In one period. */
#define FLUSH_MS_MAX 1000

struct spool *spool_get(enum spool_id id)
{
    static struct spool spools[SPOOLS];
    return &spools[id];
}

/* ---- The thread ---- */

static struct bytes first_line(const struct spool *s)
{
    size_t len;
    memcpy(&len, s->bytes + s->head, sizeof len);
    return bytes_at(s->bytes + s->head + sizeof len, len);
}

static void remove_line(struct spool *s, struct bytes line)
{
    s->head += sizeof line.len + line.len;
    if (s->head < s->tail && s->head < SPOOL_BYTES_MAX / 2)
        return;
    memmove(s->bytes, s->bytes + s->head, s->tail - s->head);
    s->tail -= s->head;
    s->head = 0;
}

/* Returns the number of dropped lines that are still unreported. */
static uint64_t report_gap(struct spool *s, uint64_t n)
{
    if (n == 0 || s->output.report_gap == NULL)
        return 0;
    thread_unlock(&s->thread);
    bool is_reported = s->output.report_gap(n);
    thread_lock(&s->thread);
    return is_reported ? 0 : n;
}

static bool write_line(struct spool *s, struct bytes line)
{
    thread_unlock(&s->thread);
    bool is_written = s->output.write(line);
    thread_lock(&s->thread);
    return is_written;
}

static void *run(void *ctx)
{
    struct spool *s = ctx;
    uint64_t n_unreported = 0;
    thread_lock(&s->thread);
    for (;;) {
        while (s->head == s->tail)
            thread_wait(&s->thread);
        s->write_began_ms = clock_monotonic_ms();
        n_unreported = report_gap(s, n_unreported);
        struct bytes line = first_line(s);
        if (!write_line(s, line)) {
            n_unreported++;
            s->n_dropped++;
        }
        remove_line(s, line);
        if (s->head == s->tail) {
            uint64_t n = s->n_overflowed;
            s->n_overflowed = 0;
            s->is_behind = false;
            n_unreported = n > 0 ? report_gap(s, n_unreported + n) : n_unreported;
        }
        s->n_finished++;
        thread_wake(&s->thread);
    }
    return NULL;
}

void spool_start(struct spool *s, struct spool_output output)
{
    if (spool_is_running(s))
        return;
    s->output = output;
    thread_init(&s->thread);
    thread_start(&s->thread, run, s);
}

bool spool_is_running(const struct spool *s)
{
    return s->thread.running;
}

/* ---- Other threads ---- */

/* Waits for the lines that are queued now. */
static void wait_until(struct spool *s, uint64_t until_ms)
{
    uint64_t n = s->n_added;
    while (s->n_finished < n && thread_wait_until(&s->thread, until_ms))
        continue;
    s->is_behind |= s->n_finished < n;
}

static void wait_within_budget(struct spool *s)
{
    uint64_t began_us = clock_monotonic_us(), now_ms = began_us / 1000;
    if (now_ms >= s->period_began_ms + WAIT_PERIOD_MS) {
        s->period_began_ms = now_ms;
        s->waited_us = 0;
    }
    if (s->is_behind || s->waited_us >= WAIT_US_MAX)
        return;
    wait_until(s, now_ms + (WAIT_US_MAX - s->waited_us) / 1000);
    s->waited_us += clock_monotonic_us() - began_us;
}

bool spool_add(struct spool *s, struct bytes line)
{
    thread_lock(&s->thread);
    bool fits = s->n_overflowed == 0 && sizeof line.len + line.len <= SPOOL_BYTES_MAX - s->tail;
    if (fits) {
        if (s->n_added++ == s->n_finished)
            s->write_began_ms = clock_monotonic_ms();
        memcpy(s->bytes + s->tail, &line.len, sizeof line.len);
        memcpy(s->bytes + s->tail + sizeof line.len, line.base, line.len);
        s->tail += sizeof line.len + line.len;
        thread_wake(&s->thread);
        wait_within_budget(s);
    } else {
        s->n_overflowed += s->tail > 0; /* Only the thread can end an overflow, when it removes the last line. */
        s->n_dropped++;
    }
    thread_unlock(&s->thread);
    return fits;
}

/* The time counts from the start of the current write, so an output that has long been stalled delays no exit. */
void spool_flush(struct spool *s)
{
    if (!spool_is_running(s))
        return;
    thread_lock(&s->thread);
    wait_until(s, s->write_began_ms + FLUSH_MS_MAX);
    thread_unlock(&s->thread);
}

uint64_t spool_dropped(struct spool *s)
{
    if (!spool_is_running(s))
        return 0;
    thread_lock(&s->thread);
    uint64_t n = s->n_dropped;
    thread_unlock(&s->thread);
    return n;
}
