/* repair.c - reduces corrupt or incomplete segment files to a log that can be opened.
 *
 * The node needs the entries after its state. Repair keeps the longest intact part of the log that begins at or before
 * the state, and moves the other files aside. If that part lacks the end of the log, the last lost entry goes into
 * "meta" before any file changes. A crash at any later point therefore cannot hide the loss; the next startup repeats
 * what is left of the repair. Everything that leaves the log stays in a file "damaged-log-*", where join.c finds it.
 *
 * A loss also advances the term. The leader of the old term remembers what this node acknowledged, and would never send
 * those entries again. It steps down when it sees the new term, and every later leader probes the log afresh. */
#include "raft/log/log_internal.h"
#include <stdio.h>

#define DAMAGED_NAME_BYTES 64
#define CHUNK_BYTES (64u << 10)

struct repair {
    struct log *log;
    const struct recovery_names *names;
    char *error;
    size_t from, to;     /* names->logs[from] to names->logs[to - 1] are kept. */
    uint64_t intact_end; /* Of the records in the last kept file. */
    bool has_end;        /* The kept files hold the end of the log, so nothing is lost. */
};

/* ---- What can be kept ---- */

static int read_header(struct repair *p, size_t i, struct segment_header *ret)
{
    reader_close(&p->log->reader);
    return reader_open(&p->log->reader, p->log->io, p->names->logs[i], ret, p->error);
}

/* Chooses the last file that begins at or before the state, and the files that follow it without a gap. */
static int choose_files(struct repair *p)
{
    const uint64_t *numbers = p->names->logs;
    for (size_t i = 0; i < p->names->n_logs; i++) {
        struct segment_header h;
        int rc = read_header(p, i, &h);
        if (rc == LOG_ECORRUPT)
            continue;
        if (rc != 0)
            return rc;
        if (h.base_index <= p->log->options.applied.index) {
            p->from = i;
            p->to = i + 1;
        } else if (i > 0 && p->to == i && numbers[i] == numbers[i - 1] + 1) {
            p->to++;
        }
    }
    return 0;
}

/* Shortens the choice to the records before the first corruption. */
static int find_intact_part(struct repair *p)
{
    struct log *l = p->log;
    if (p->from == p->to)
        return 0;
    struct recovery_names chosen = {.logs = p->names->logs + p->from, .n_logs = p->to - p->from};
    struct recovery v = log_begin_recovery(l, p->error);
    int rc = recovery_run(&v, &chosen, log_expected_end(l));
    log_end_recovery(l, &v);
    if (rc != 0 && rc != LOG_ECORRUPT)
        return rc;
    bool continues_state = l->segments.n > 0 && log_first(l) <= l->options.applied.index + 1;
    p->to = continues_state ? p->from + v.first + l->segments.n : p->from;
    p->has_end = continues_state && rc == 0 && p->to == p->names->n_logs && !log_lacks_watermark(l);
    p->intact_end = v.end;
    return 0;
}

/* ---- What is lost ---- */

/* The watermark lags after a power failure, so every valid header and record after it counts too. */
static int extend_by_file(struct repair *p, size_t i, struct watermark_state *known)
{
    struct segment_header h;
    struct segment_tail tail;
    int rc = read_header(p, i, &h);
    if (rc != 0)
        return rc == LOG_ECORRUPT ? 0 : rc;
    if (h.number > known->end.segment) {
        known->end = (struct log_position){h.number, SEGMENT_HEADER_BYTES};
        known->last = log_id_max(known->last, (struct log_id){h.base_term, h.base_index});
    }
    rc = reader_tail(&p->log->reader, known->end.offset, &tail);
    if (rc != 0)
        return log_explain(rc, p->error, "cannot read the Raft log");
    known->last = log_id_max(known->last, tail.highest);
    if (tail.leftover_end > 0)
        known->end.offset = tail.leftover_end;
    return 0;
}

/* If the log went on beyond everything that can be read, it may have held any entry up to the current term. */
int log_find_last_entry(struct log *l, const struct recovery_names *names, char error[256], struct log_id *ret)
{
    struct repair p = {.log = l, .names = names, .error = error};
    struct watermark_state known = l->found;
    int rc = 0;
    for (size_t i = 0; rc == 0 && known.end.segment != 0 && i < names->n_logs; i++)
        if (names->logs[i] >= known.end.segment)
            rc = extend_by_file(&p, i, &known);
    reader_close(&l->reader);
    bool went_on = log_position_before(known.end, log_expected_end(l)) ||
                   (names->n_logs > 0 && names->logs[names->n_logs - 1] > known.end.segment);
    *ret = went_on ? (struct log_id){log_term(l), LOG_INDEX_UNKNOWN} : known.last;
    return rc;
}

static int record_loss(struct repair *p)
{
    struct log *l = p->log;
    struct meta_state state = l->meta.state;
    struct log_id last;
    int rc = log_find_last_entry(l, p->names, p->error, &last);
    if (rc != 0)
        return rc;
    if (l->reader.read_error[0] != '\0') { /* The sector may hide entries after the watermark. */
        snprintf(p->error, 256, "%s; see docs/operating/runbook.md#the-log-is-corrupt", l->reader.read_error);
        return LOG_EIO;
    }
    if (!l->options.has_peers && log_id_before(l->options.applied, last)) {
        snprintf(p->error, 256, "%.175s; no other node has a copy: see docs/operating/runbook.md#the-log-is-corrupt",
                 l->damage);
        return LOG_ECORRUPT;
    }
    state.lost = log_id_max(state.lost, last);
    state.term++;
    state.vote = state.segment = state.synced = 0;
    rc = meta_store(&l->meta, &state);
    return rc != 0 ? log_explain(rc, p->error, "cannot update the file " META_NAME) : 0;
}

/* ---- Changing the files; these functions return an enum io_err ---- */

/* An earlier repair may have left a file with this number, whose entries may still be needed. */
static int choose_name(struct io *io, const char *name, char ret[DAMAGED_NAME_BYTES])
{
    struct io_file *file;
    int rc;
    snprintf(ret, DAMAGED_NAME_BYTES, SEGMENT_DAMAGED_PREFIX "%s", name);
    for (unsigned n = 2; (rc = io->ops->open(io, ret, IO_READ, &file)) == 0; n++) {
        io->ops->close(file);
        snprintf(ret, DAMAGED_NAME_BYTES, SEGMENT_DAMAGED_PREFIX "%s-%u", name, n);
    }
    return rc == IO_ENOENT ? 0 : rc;
}

static int move_aside(struct io *io, uint64_t number)
{
    char name[SEGMENT_NAME_BYTES], aside[DAMAGED_NAME_BYTES];
    segment_name(name, number);
    int rc = choose_name(io, name, aside);
    if (rc == 0)
        rc = io->ops->rename(io, name, aside);
    return rc == 0 ? io->ops->sync_dir(io) : rc;
}

/* Returns 1 if there is no copy, because the disk is full or the file has an unreadable sector. */
static int copy_aside(struct io *io, struct io_file *from, const char *name)
{
    static uint8_t bytes[CHUNK_BYTES];
    char aside[DAMAGED_NAME_BYTES];
    struct io_file *to;
    uint64_t at = 0;
    long len;
    int rc = choose_name(io, name, aside);
    if (rc == 0)
        rc = io->ops->open(io, aside, IO_READ | IO_WRITE | IO_CREATE, &to);
    if (rc != 0)
        return rc == IO_ENOSPC ? 1 : rc;
    while ((len = io->ops->pread(from, bytes, sizeof bytes, at)) > 0 &&
           io->ops->pwritev(to, &(struct iovec){bytes, (size_t)len}, 1, at) == 0)
        at += (uint64_t)len;
    rc = len == 0 ? io->ops->sync(to) : 1;
    io->ops->close(to);
    if (rc != 0)
        io->ops->unlink(io, aside);
    return rc == 0 ? io->ops->sync_dir(io) : rc;
}

/* The records after `offset` may be the only intact copies of their entries. A file that cannot be copied therefore
 * moves aside as a whole, which the recorded loss covers too. */
static int wipe_from(struct io *io, uint64_t number, uint64_t offset)
{
    char name[SEGMENT_NAME_BYTES];
    struct io_file *file;
    uint64_t size;
    segment_name(name, number);
    int rc = io->ops->open(io, name, IO_READ | IO_WRITE | IO_BAD_SECTORS, &file);
    if (rc != 0)
        return rc;
    rc = copy_aside(io, file, name);
    if (rc == 0)
        rc = io->ops->size(file, &size);
    if (rc == 0)
        rc = segment_wipe(io, file, offset, size);
    if (rc == 0)
        rc = io->ops->sync(file);
    io->ops->close(file);
    return rc == 1 ? move_aside(io, number) : rc;
}

/* Segment numbers will be used again, and a spare may hold old records with such a number. */
static int remove_spares(struct io *io, const struct recovery_names *names)
{
    char name[SEGMENT_NAME_BYTES];
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < names->n_spares; i++) {
        spare_name(name, names->spares[i]);
        rc = io->ops->unlink(io, name);
    }
    return rc;
}

static int change_files(const struct repair *p)
{
    struct io *io = p->log->io;
    const uint64_t *numbers = p->names->logs;
    int rc = p->has_end ? 0 : remove_spares(io, p->names);
    for (size_t i = p->names->n_logs; rc == 0 && i > p->to; i--)
        rc = move_aside(io, numbers[i - 1]);
    for (size_t i = 0; rc == 0 && i < p->from; i++)
        rc = move_aside(io, numbers[i]);
    if (rc == 0 && !p->has_end && p->from < p->to)
        rc = wipe_from(io, numbers[p->to - 1], p->intact_end);
    return rc;
}

int log_repair(struct log *l, const struct recovery_names *names, char error[256])
{
    struct repair p = {.log = l, .names = names, .error = error};
    snprintf(l->damage, sizeof l->damage, "%s", error);
    int rc = choose_files(&p);
    if (rc == 0)
        rc = find_intact_part(&p);
    if (rc == 0 && !p.has_end)
        rc = record_loss(&p);
    reader_close(&l->reader);
    if (rc == 0 && change_files(&p) != 0)
        rc = log_explain(LOG_EIO, error, "cannot repair the Raft log");
    l->found.first_segment = 0;
    if (!p.has_end) /* Otherwise the end still distinguishes skipped damage from a torn tail. */
        l->found = (struct watermark_state){0};
    return rc;
}
