/* spares.c - one job at a time: removals first, since they may become spares.
 * Failure: a spare that cannot be made, or a file that cannot be removed, is tried again later; the log goes on. */
#include "raft/log/spares.h"
#include "raft/io/array.h"
#include <assert.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RECYCLED_MAX 16 /* While is_roomy. */
#define GIVEN_BYTES (4u << 20)
#define ZEROS_BYTES (64u << 10)
#define ZEROS_PER_SYNC 4 /* Syncing small pieces keeps the log's own syncs short meanwhile. */

#define spares_of_job(j) ((struct spares *)((char *)(j) - offsetof(struct spares, job)))

static uint8_t zeros[ZEROS_BYTES]; /* Never written. */

void spare_name(char name[SEGMENT_NAME_BYTES], uint64_t number)
{
    snprintf(name, SEGMENT_NAME_BYTES, "spare-%016" PRIx64, number);
}

void spares_init(struct spares *s, struct io *io, uint64_t segment_bytes, unsigned keep,
                 void (*changed)(struct spares *s))
{
    *s = (struct spares){.io = io, .segment_bytes = segment_bytes, .changed = changed, .next_number = 1};
    s->keep = keep < SPARES_MAX ? keep : SPARES_MAX;
}

static bool has_size(struct io *io, const char *name, uint64_t bytes)
{
    struct io_file *f;
    if (io->ops->open(io, name, IO_READ, &f) != 0)
        return false;
    uint64_t size = 0;
    bool same = io->ops->size(f, &size) == 0 && size == bytes;
    io->ops->close(f);
    return same;
}

void spares_adopt(struct spares *s, uint64_t number)
{
    char name[SEGMENT_NAME_BYTES];
    spare_name(name, number);
    if (number >= s->next_number)
        s->next_number = number + 1;
    if (s->n_ready < s->keep && has_size(s->io, name, s->segment_bytes))
        s->ready[s->n_ready++] = number;
    else
        s->io->ops->unlink(s->io, name);
}

bool spares_take(struct spares *s, uint64_t *ret_number)
{
    if (s->n_ready == 0)
        return false;
    *ret_number = s->ready[--s->n_ready];
    s->taken_ms = s->io->ops->now_ms(s->io);
    return true;
}

bool spares_full(const struct spares *s)
{
    return s->n_ready >= s->keep || s->n_ready >= SPARES_NEEDED;
}

int spares_reserve(struct spares *s, size_t n)
{
    return array_reserve(&s->removals, &s->removals_capacity, s->n_removals + n) ? 0 : LOG_ENOMEM;
}

void spares_remove(struct spares *s, uint64_t number, bool recyclable)
{
    assert(s->n_removals < s->removals_capacity);
    s->removals[s->n_removals++] = (struct spares_removal){.number = number, .recyclable = recyclable};
}

unsigned spares_least(const struct spares *s)
{
    return s->keep > 4 ? s->keep / 4 : 1;
}

static bool remove_spare(struct spares *s)
{
    if (spares_reserve(s, 1) != 0)
        return false;
    s->removals[s->n_removals++] = (struct spares_removal){.number = s->ready[--s->n_ready], .is_spare = true};
    return true;
}

bool spares_give(struct spares *s, unsigned least)
{
    uint64_t bytes = 0;
    while (bytes < GIVEN_BYTES && s->n_ready > least && remove_spare(s))
        bytes += s->segment_bytes;
    if (bytes == 0)
        return false;
    s->held_back = true;
    spares_pump(s);
    return true;
}

/* One extra file stays. Otherwise each spare that is taken would be replaced by a new file of zeros. */
void spares_shed(struct spares *s)
{
    if (s->n_ready <= s->keep + 1 || s->state != SPARES_IDLE ||
        s->io->ops->now_ms(s->io) < s->taken_ms + SPARES_UNUSED_MS)
        return;
    if (remove_spare(s))
        spares_pump(s);
}

static void note_spare(void *ctx, const char *name)
{
    char *found = ctx;
    if (strncmp(name, "spare-", 6) == 0 && strlen(name) < SEGMENT_NAME_BYTES)
        snprintf(found, SEGMENT_NAME_BYTES, "%s", name);
}

static bool give_one_to_start(struct io *io, uint64_t least_bytes)
{
    char name[SEGMENT_NAME_BYTES] = "";
    uint64_t free_bytes;
    if (io->ops->space == NULL || io->ops->space(io, &free_bytes) != 0 || free_bytes >= least_bytes)
        return false;
    return io->ops->list(io, note_spare, name) == 0 && name[0] != '\0' && io->ops->unlink(io, name) == 0;
}

bool spares_give_to_start(struct io *io, uint64_t least_bytes)
{
    unsigned n = 0;
    while (n < SPARES_MAX && give_one_to_start(io, least_bytes))
        n++;
    return n > 0;
}

/* ---- On the worker ---- */

/* In small writes: the kernel caches a file in pieces of their size, and looks at a whole piece for each record. */
static int fill(struct spares *s, struct io_file *f)
{
    int rc = 0;
    for (uint64_t at = 0; rc == 0 && at < s->segment_bytes;) {
        uint64_t left = s->segment_bytes - at;
        const struct iovec iov = {zeros, left < ZEROS_BYTES ? (size_t)left : ZEROS_BYTES};
        rc = atomic_load(&s->closing) ? IO_EIO : s->io->ops->pwritev(f, &iov, 1, at);
        at += iov.iov_len;
        if (rc == 0 && (at == s->segment_bytes || at / ZEROS_BYTES % ZEROS_PER_SYNC == 0))
            rc = s->io->ops->sync(f);
    }
    return rc;
}

static int make(struct spares *s)
{
    const struct io_ops *ops = s->io->ops;
    char name[SEGMENT_NAME_BYTES];
    struct io_file *f;
    spare_name(name, s->number);
    ops->unlink(s->io, SPARES_NAME_NEW); /* Left by an attempt that failed. */
    int rc = ops->open(s->io, SPARES_NAME_NEW, IO_READ | IO_WRITE | IO_CREATE, &f);
    if (rc != 0)
        return rc;
    rc = ops->allocate(f, s->segment_bytes);
    if (rc == 0)
        rc = fill(s, f);
    ops->close(f);
    if (rc == 0)
        rc = ops->rename(s->io, SPARES_NAME_NEW, name);
    if (rc != 0)
        ops->unlink(s->io, SPARES_NAME_NEW);
    return rc;
}

/* Startup can then distinguish a file that was compacted away from one that was lost. */
static bool record_removal(struct spares *s)
{
    return watermark_set_first_segment(s->watermark, s->removal.number + 1) == 0 && watermark_sync(s->watermark) == 0;
}

static int take_away(struct spares *s)
{
    const struct io_ops *ops = s->io->ops;
    char name[SEGMENT_NAME_BYTES], spare[SEGMENT_NAME_BYTES];
    if (!s->removal.is_spare && !record_removal(s))
        return IO_EIO;
    if (s->removal.is_spare)
        spare_name(name, s->removal.number);
    else
        segment_name(name, s->removal.number);
    spare_name(spare, s->number);
    s->recycle = s->recycle && has_size(s->io, name, s->segment_bytes);
    int rc = s->recycle ? ops->rename(s->io, name, spare) : ops->unlink(s->io, name);
    if (rc == IO_ENOENT) { /* An earlier attempt got that far. */
        s->recycle = false;
        rc = 0;
    }
    return rc == 0 ? ops->sync_dir(s->io) : rc;
}

static void work(struct io_job *job)
{
    struct spares *s = spares_of_job(job);
    if (atomic_load(&s->closing))
        return;
    s->rc = s->state == SPARES_MAKING ? make(s) : take_away(s);
}

/* ---- On the loop ---- */

static void made(struct spares *s)
{
    s->failed = s->rc != 0 && !spares_full(s);
    if (s->rc == 0)
        s->ready[s->n_ready++] = s->number;
}

static void taken_away(struct spares *s)
{
    if (s->rc != 0)
        return;
    s->n_removals--;
    memmove(s->removals, s->removals + 1, s->n_removals * sizeof *s->removals);
    if (s->recycle) {
        s->ready[s->n_ready++] = s->number;
        s->failed = false;
    }
}

static void worked(struct io_job *job)
{
    struct spares *s = spares_of_job(job);
    enum spares_state was = s->state;
    s->state = SPARES_IDLE;
    if (!atomic_load(&s->closing)) {
        if (was == SPARES_MAKING)
            made(s);
        else
            taken_away(s);
        if (s->rc != 0)
            s->retry_at_ms = s->io->ops->now_ms(s->io) + SPARES_RETRY_MS;
        spares_pump(s);
    }
    s->changed(s); /* May free s. */
}

void spares_pump(struct spares *s)
{
    bool missing = s->n_ready < s->keep;
    bool makes = missing && !s->held_back && (s->all_fit || !spares_full(s));
    if (s->state != SPARES_IDLE || atomic_load(&s->closing) || (s->n_removals == 0 && !makes))
        return;
    if (s->retry_at_ms > 0 && s->io->ops->now_ms(s->io) < s->retry_at_ms)
        return;
    s->retry_at_ms = 0;
    s->state = s->n_removals > 0 ? SPARES_REMOVING : SPARES_MAKING;
    if (s->state == SPARES_REMOVING)
        s->removal = s->removals[0];
    s->recycle =
        s->state == SPARES_REMOVING && s->removal.recyclable && (missing || (s->is_roomy && s->n_ready < RECYCLED_MAX));
    s->number = s->next_number++;
    s->rc = IO_EIO; /* Until the worker says otherwise. */
    s->job = (struct io_job){.run = work, .done = worked};
    s->io->ops->submit(s->io, IO_LANE_SPARE, &s->job);
}

bool spares_close(struct spares *s)
{
    atomic_store(&s->closing, true);
    return s->state == SPARES_IDLE;
}

void spares_release(struct spares *s)
{
    assert(s->state == SPARES_IDLE);
    free(s->removals);
    s->removals = NULL;
}
