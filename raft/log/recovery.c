/* recovery.c - file after file, record after record; see segment.h for what is legal.
 * Obsolete files (before one that begins the log anew) are not even read: they were on their way out.
 *
 * Damage opens a gap, and reading resumes at the next intact record. The gap may hide anything, including truncations,
 * so records are ignored until one of them provably follows an entry of the log or of the state. The damage then costs
 * nothing, and stays in its file until compaction removes it. A gap that is still open at the end is LOG_ECORRUPT. */
#include "raft/log/recovery.h"
#include "raft/io/array.h"
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- The directory ---- */

static bool push(uint64_t **list, size_t *n, size_t *capacity, uint64_t number)
{
    if (!array_reserve(list, capacity, *n + 1))
        return false;
    (*list)[(*n)++] = number;
    return true;
}

/* Does name consist of the prefix and 16 hexadecimal digits in lower case? */
static bool numbered(const char *name, const char *prefix, uint64_t *ret)
{
    size_t len = strlen(prefix);
    if (strncmp(name, prefix, len) != 0 || strlen(name) != len + 16 || strspn(name + len, "0123456789abcdef") != 16)
        return false;
    *ret = strtoull(name + len, NULL, 16);
    return true;
}

static void listed(void *ctx, const char *name)
{
    struct recovery_names *n = ctx;
    uint64_t number = 0;
    if (strcmp(name, "meta") == 0)
        n->meta = true;
    else if (numbered(name, "log-", &number))
        n->out_of_memory |= !push(&n->logs, &n->n_logs, &n->logs_capacity, number);
    else if (numbered(name, "spare-", &number))
        n->out_of_memory |= !push(&n->spares, &n->n_spares, &n->spares_capacity, number);
}

static int by_number(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

int recovery_list(struct io *io, struct recovery_names *ret, char error[256])
{
    struct recovery_names names = {0};
    int rc = io->ops->list(io, listed, &names);
    if (rc != 0 || names.out_of_memory) {
        snprintf(error, 256, "cannot list the data directory: %s", rc != 0 ? io_error() : "out of memory");
        recovery_names_release(&names);
        return rc != 0 ? LOG_EIO : LOG_ENOMEM;
    }
    if (names.n_logs > 0)
        qsort(names.logs, names.n_logs, sizeof *names.logs, by_number);
    if (names.n_spares > 0)
        qsort(names.spares, names.n_spares, sizeof *names.spares, by_number);
    *ret = names;
    return 0;
}

void recovery_names_release(struct recovery_names *n)
{
    free(n->logs);
    free(n->spares);
    *n = (struct recovery_names){0};
}

void recovery_identity(char text[80], const uint8_t cluster_id[LOG_CLUSTER_ID_BYTES], uint64_t node_id)
{
    int at = snprintf(text, 80, "node %" PRIu64 " of cluster ", node_id);
    for (int i = 0; i < LOG_CLUSTER_ID_BYTES; i++)
        at += snprintf(text + at, 80 - (size_t)at, "%02x", cluster_id[i]);
}

/* ---- Words ---- */

static int refuse(struct recovery *v, int rc, const char *what)
{
    char name[SEGMENT_NAME_BYTES];
    segment_name(name, v->reader.number);
    snprintf(v->error, 256, "%s: %.220s", name, what);
    return rc;
}

static int refuse_io(struct recovery *v, int rc)
{
    return refuse(v, rc, rc == LOG_ENOMEM ? "out of memory" : io_error());
}

static int refuse_damage(struct recovery *v, uint64_t must_reach)
{
    char what[220];
    snprintf(what, sizeof what,
             "corrupt at offset %" PRIu64 ", after index %" PRIu64
             ": found %s, but data was fsynced up to offset %" PRIu64,
             v->end, v->terms->last, v->reader.why, must_reach);
    return refuse(v, LOG_ECORRUPT, what);
}

/* ---- One file ---- */

static bool log_has_entries(const struct recovery *v)
{
    return v->terms->last > v->terms->runs[0].first;
}

static int check_identity(struct recovery *v)
{
    if (memcmp(v->header.cluster_id, v->options->cluster_id, LOG_CLUSTER_ID_BYTES) == 0 &&
        v->header.node_id == v->options->node_id)
        return 0;
    char theirs[80], ours[80], what[256];
    recovery_identity(theirs, v->header.cluster_id, v->header.node_id);
    recovery_identity(ours, v->options->cluster_id, v->options->node_id);
    snprintf(what, sizeof what, "belongs to %s, but the settings describe %s", theirs, ours);
    return refuse(v, LOG_EFOREIGN, what);
}

/* Does this file replace even the first entry that the files before it hold? Then the log begins here, once there is a
 * record: what is before base was cut, and the files that held it were being removed, the lowest first. */
static bool begins_below(const struct recovery *v)
{
    return v->header.base_index < v->terms->runs[0].first;
}

static void begin_at(struct recovery *v, const struct segment_header *h)
{
    terms_reset(v->terms, h->base_index, h->base_term);
    cache_reset(v->cache, h->base_index + 1);
    segments_truncate(v->segments, 0);
}

static void open_gap(struct recovery *v)
{
    v->has_skipped = true;
    if (v->gap.is_open)
        return;
    v->gap.is_open = true;
    v->gap.n_segments = v->segments->n;
    v->gap.end = v->end;
}

/* Something that is not the next record, where the next record must be. */
static void note_damage(struct recovery *v, uint64_t must_reach)
{
    if (!v->gap.is_open)
        refuse_damage(v, must_reach);
    open_gap(v);
}

/* Does this file go on where the one before ended? */
static int check_seam(struct recovery *v)
{
    const struct segment_header *h = &v->header;
    if (h->previous_end != v->end || h->previous_crc != v->chain) {
        v->reader.number = segments_last(v->segments)->number; /* The message is about that file. */
        note_damage(v, h->previous_end);
        v->reader.number = h->number;
    }
    if (v->gap.is_open)
        return 0;
    if (!log_has_entries(v)) {
        begin_at(v, h);
        return 0;
    }
    if (begins_below(v)) /* See take_record(). */
        return 0;
    if (h->base_index > v->terms->last || terms_at(v->terms, h->base_index) != h->base_term) {
        char what[160];
        snprintf(what, sizeof what,
                 "continues from index %" PRIu64 " of term %" PRIu64 ", which the earlier log files do not contain",
                 h->base_index, h->base_term);
        return refuse(v, LOG_ECORRUPT, what);
    }
    return 0;
}

/* A repair reuses positions, so a copy from before a repair can be long enough and yet lack entries. */
static bool contradicts_watermark(const struct recovery *v, const struct record *r)
{
    const struct watermark_state *w = v->watermark;
    bool is_at_watermark =
        r->segment == w->end.segment && v->end < w->end.offset && w->end.offset <= v->end + record_bytes(r->len);
    return is_at_watermark && (r->index != w->last.index || r->term != w->last.term);
}

static int check_record(struct recovery *v, const struct record *r)
{
    char what[160];
    if (r->type < LOG_COMMAND || r->type > LOG_CHANGE) {
        snprintf(what, sizeof what, "found a record of unknown type %u; a newer version may have written it", r->type);
        return refuse(v, LOG_EVERSION, what);
    }
    if (contradicts_watermark(v, r))
        return refuse(v, LOG_ECORRUPT, "corrupt: another entry is in the place of the last fsynced entry");
    uint64_t base = v->header.base_index;
    uint64_t highest = v->last_index == 0 ? base + 1 : v->terms->last + 1;
    uint64_t term_before = r->index == base + 1 ? v->header.base_term : terms_at(v->terms, r->index - 1);
    if (r->index > base && r->index <= highest && r->term > 0 && r->term >= term_before)
        return 0;
    snprintf(what, sizeof what,
             "corrupt at offset %" PRIu64 ": index %" PRIu64 " of term %" PRIu64 " follows index %" PRIu64
             " of term %" PRIu64,
             v->end, r->index, r->term, v->terms->last, terms_at(v->terms, v->terms->last));
    return refuse(v, LOG_ECORRUPT, what);
}

static int keep_in_memory(struct recovery *v, const struct record *r, const uint8_t *payload)
{
    if (v->passing) {
        cache_reset(v->cache, r->index + 1);
        return 0;
    }
    struct blob *blob = blob_copy(payload, r->len);
    if (blob == NULL || cache_reserve(v->cache, 1) != 0) {
        blob_unref(blob);
        return LOG_ENOMEM;
    }
    struct log_entry e = {.term = r->term, .type = r->type, .blob = blob, .len = r->len};
    cache_push(v->cache, &e);
    blob_unref(blob);
    while (v->cache->bytes > v->options->memory_bytes && v->cache->first < v->cache->next)
        cache_drop_below(v->cache, v->cache->first + 1);
    return 0;
}

static int take_record(struct recovery *v, const struct record *r, const uint8_t *payload, bool follows_gap)
{
    int rc = check_record(v, r);
    if (rc != 0)
        return rc;
    if (begins_below(v))
        begin_at(v, &v->header);
    terms_truncate(v->terms, r->index);
    cache_truncate(v->cache, r->index);
    segments_truncate(v->segments, r->index);
    rc = terms_reserve(v->terms, 1);
    if (rc == 0)
        rc = keep_in_memory(v, r, payload);
    if (rc == 0) {
        terms_push(v->terms, r->term);
        bool jump = v->last_index == 0 || r->index != v->last_index + 1 || follows_gap;
        rc = segments_note(v->segments, r->index, v->header.number, v->end, jump);
    }
    v->last_index = r->index;
    return rc != 0 ? refuse_io(v, rc) : 0;
}

/* ---- Damage ---- */

static void set_base(struct recovery *v, struct log_id base)
{
    struct segment *s = segments_last(v->segments);
    s->base_index = v->header.base_index = base.index;
    s->base_term = v->header.base_term = base.term;
    v->last_index = 0;
}

/* Does this record follow an entry that was read before the gap? An index and a term identify an entry and all entries
 * before it, and a leader's own entries follow each other (Log Matching). */
static bool follows_log(const struct recovery *v, const struct record *r)
{
    if (r->type == RECORD_MARK || v->gap.n_segments == 0 || r->index <= v->terms->runs[0].first ||
        r->index - 1 > v->terms->last)
        return false;
    uint64_t term_before = terms_at(v->terms, r->index - 1);
    if (v->end == SEGMENT_HEADER_BYTES && !v->header.is_corrupt)
        return r->index - 1 == v->header.base_index && term_before == v->header.base_term;
    bool hides_only_a_mark = v->gap.n_segments == v->segments->n && v->end == v->gap.end + record_bytes(0);
    return term_before == r->term || (hides_only_a_mark && r->index == v->terms->last + 1);
}

/* Can the log begin at this record, because the state has all entries before it?
 *
 * If the record directly follows the state's index, the entry before it is taken to be the state's. Should that be
 * wrong, the entries from here on contradict a committed entry. A majority then has a later term than all of them, so
 * this log cannot win an election, and the next leader replaces them. */
static bool follows_state(const struct recovery *v, const struct record *r, struct log_id *ret_base)
{
    struct log_id applied = v->options->applied;
    if (r->type == RECORD_MARK) {
        *ret_base = applied;
        return r->index == applied.index;
    }
    *ret_base = r->index <= applied.index ? (struct log_id){r->term, r->index} : applied;
    return r->index <= applied.index || (r->index == applied.index + 1 && r->term >= applied.term);
}

static int close_gap(struct recovery *v, const struct record *r)
{
    struct log_id base;
    if (follows_log(v, r)) {
        if (v->last_index == 0 || r->index <= v->header.base_index)
            set_base(v, (struct log_id){terms_at(v->terms, r->index - 1), r->index - 1});
        v->gap.is_open = false;
    } else if (follows_state(v, r, &base)) {
        if (v->segments->n > 1)
            return LOG_ECORRUPT; /* The repair moves the earlier files aside. */
        set_base(v, base);
        begin_at(v, &v->header);
        v->gap.is_open = false;
    }
    return 0;
}

/* Called where no record continues the chain. The file must have records up to `must_reach`. Returns 1 if reading
 * resumes after damage, 0 at the end of the records, or an error. */
static int resume(struct recovery *v, uint64_t must_reach)
{
    struct segment_reader *reader = &v->reader;
    char why[sizeof reader->why];
    bool is_unreadable = reader->is_unreadable;
    struct segment_tail tail;
    struct record r;
    const uint8_t *payload;
    memcpy(why, reader->why, sizeof why); /* The search overwrites it. */
    int rc = reader_tail(reader, v->end, &tail);
    if (rc != 0)
        return refuse_io(v, rc);
    memcpy(reader->why, why, sizeof why);
    reader->is_unreadable = is_unreadable;
    v->leftover_end = tail.leftover_end;
    if (tail.damaged_until > must_reach)
        must_reach = tail.damaged_until;
    if (tail.leftover_end == 0 || must_reach <= v->end)
        return 0;
    note_damage(v, must_reach < UINT64_MAX ? must_reach : tail.leftover_end);
    rc = reader_next(reader, &v->end, &r, &payload);
    if (rc != 1)
        return refuse(v, rc == 0 ? LOG_EIO : rc, "a record could not be read a second time");
    v->chain = r.previous_crc;
    v->resumed = v->end;
    return 1;
}

/* ---- Records ---- */

static int use_record(struct recovery *v, const struct record *r, const uint8_t *payload)
{
    v->marked = r->type == RECORD_MARK;
    if (!v->marked && v->resumed != 0 && r->index <= v->header.base_index)
        open_gap(v); /* It replaces the entry with which the file was resumed. */
    bool follows_gap = v->gap.is_open;
    int rc = follows_gap ? close_gap(v, r) : 0;
    bool is_skipped = v->gap.is_open || (v->resumed != 0 && r->index == v->header.base_index);
    return rc != 0 || v->marked || is_skipped ? rc : take_record(v, r, payload, follows_gap);
}

static int read_records(struct recovery *v, uint64_t must_reach)
{
    for (;;) {
        struct record r;
        const uint8_t *payload = NULL;
        int rc = reader_record(&v->reader, v->end, &r, &payload);
        if (rc < 0)
            return refuse_io(v, rc);
        if (rc == 1 && r.previous_crc != v->chain) {
            snprintf(v->reader.why, sizeof v->reader.why, "a record that does not chain to the previous record");
            rc = 0;
        }
        if (rc == 0) {
            rc = resume(v, must_reach);
            if (rc != 1)
                return rc;
            continue;
        }
        rc = use_record(v, &r, payload);
        if (rc != 0)
            return rc;
        v->end += record_bytes(r.len);
        v->chain = r.crc;
        v->synced = r.synced > v->resumed ? r.synced : v->resumed;
    }
}

static int read_file(struct recovery *v, uint64_t number, uint64_t must_reach)
{
    bool first = v->segments->n == 0;
    int rc = reader_open(&v->reader, v->io, number, &v->header, v->error);
    if (rc == 0 && v->header.is_corrupt)
        open_gap(v);
    else if (rc == 0)
        rc = check_identity(v);
    if (rc == 0 && first)
        begin_at(v, &v->header);
    else if (rc == 0)
        rc = check_seam(v);
    if (rc != 0)
        return rc;
    v->seed = v->chain = v->reader.seed;
    v->end = v->synced = SEGMENT_HEADER_BYTES;
    v->file_bytes = v->reader.size;
    v->last_index = 0;
    v->marked = false;
    v->resumed = v->gap.is_open ? SEGMENT_HEADER_BYTES : 0;
    struct segment s = {.number = number,
                        .base_index = v->header.base_index,
                        .base_term = v->header.base_term,
                        .end = v->end,
                        .prepared = v->header.prepared};
    rc = segments_add(v->segments, &s);
    if (rc != 0)
        return refuse_io(v, rc);
    rc = read_records(v, must_reach);
    segments_last(v->segments)->end = v->end;
    return rc;
}

/* ---- All files ---- */

/* The last file that begins the log anew, or the first one. Its header is all that is read here. */
static int find_first(struct recovery *v, const struct recovery_names *names)
{
    for (size_t i = names->n_logs; i-- > 0;) {
        int rc = reader_open(&v->reader, v->io, names->logs[i], &v->header, v->error);
        reader_close(&v->reader);
        if (rc != 0)
            return rc;
        v->first = i;
        v->begins_anew = v->header.anew;
        if (v->header.anew)
            return 0;
    }
    return 0;
}

static int refuse_missing(struct recovery *v, uint64_t number)
{
    v->reader.number = number;
    return refuse(v, LOG_ECORRUPT, "this log file is missing");
}

static int check_end(struct recovery *v, struct log_position synced)
{
    if (v->gap.is_open)
        return LOG_ECORRUPT;
    if (v->header.number < synced.segment)
        return refuse_missing(v, v->header.number + 1);
    if (v->header.number == synced.segment && v->end < synced.offset)
        return refuse_damage(v, synced.offset);
    return v->reader.is_unreadable ? refuse(v, LOG_EIO, v->reader.read_error) : 0; /* It may not be the end. */
}

/* Are so many files likely to? The last one may be empty. */
static bool fill_memory(const struct recovery *v, size_t files)
{
    return files > 1 && (files - 1) * v->options->segment_bytes > v->options->memory_bytes;
}

int recovery_run(struct recovery *v, const struct recovery_names *names, struct log_position synced)
{
    assert(names->n_logs > 0);
    int rc = find_first(v, names);
    for (size_t i = v->first; rc == 0 && i < names->n_logs; i++) {
        reader_close(&v->reader);
        v->passing = fill_memory(v, names->n_logs - 1 - i);
        uint64_t number = names->logs[v->first] + (i - v->first);
        bool is_last = i + 1 == names->n_logs && number >= synced.segment;
        uint64_t must_reach = !is_last ? UINT64_MAX : number == synced.segment ? synced.offset : 0;
        rc = names->logs[i] == number ? read_file(v, number, must_reach) : refuse_missing(v, number);
    }
    if (rc == 0)
        rc = check_end(v, synced);
    if (v->gap.is_open) {
        v->segments->n = v->gap.n_segments;
        v->end = v->gap.end;
    }
    reader_close(&v->reader);
    return rc;
}

/* The last process may have ended because a sync failed. What it wrote can then be read from the system's memory,
 * though it is not on the disk, and the next sync would pass over it: it counts as written. Written again, it is
 * written. */
static int write_again(struct recovery *v, struct io_file *f)
{
    static uint8_t bytes[64 << 10];
    for (uint64_t at = v->synced; at < v->end;) {
        uint64_t left = v->end - at;
        long n = v->io->ops->pread(f, bytes, left < sizeof bytes ? (size_t)left : sizeof bytes, at);
        struct iovec iov = {bytes, n > 0 ? (size_t)n : 0};
        if (n <= 0 || v->io->ops->pwritev(f, &iov, 1, at) != 0)
            return refuse_io(v, LOG_EIO);
        at += iov.iov_len;
    }
    return 0;
}

int recovery_finish_tail(struct recovery *v, struct io_file *f)
{
    if (segment_wipe(v->io, f, v->end, v->leftover_end) != 0)
        return refuse_io(v, LOG_EIO);
    return write_again(v, f);
}

void recovery_release(struct recovery *v)
{
    reader_release(&v->reader);
}
