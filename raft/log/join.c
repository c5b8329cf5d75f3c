/* join.c - an index and a term identify an entry and all entries before it (Log Matching), so it does not matter which
 * file a record comes from. The files also hold entries that were overwritten, though. A record is therefore used only
 * after an entry that is proven to be its predecessor:
 *
 *   - both have the same term, because a leader's own entries follow each other; or
 *   - some file has the record directly after that entry, or after a header that names it; or
 *   - some file has that entry, then damage of exactly the record's size, and then the record's successor.
 *
 * The base needs no proof unless a file contradicts it. It is committed, so every log that can win an election has it. */
#include "raft/log/join.h"
#include "raft/io/array.h"
#include "raft/log/crc32c.h"
#include "raft/log/log_internal.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NAME_BYTES 64
#define TERM_UNKNOWN UINT64_MAX

struct file {
    const struct log_join_source *source;
    char name[NAME_BYTES];
    uint64_t number;
    bool is_set_aside;
};

/* A record in a file, or only the place where one was. */
struct piece {
    struct log_id id;
    uint64_t term_before; /* Of its predecessor, or TERM_UNKNOWN. */
    const struct file *file;
    uint64_t offset, bytes;
    uint32_t payload_crc;
    bool is_damaged;
    struct piece *before, *after; /* Its neighbors in the result. */
};

struct join {
    const uint8_t *cluster_id;
    struct log_id base;
    char *error;
    const struct log_join_source *listed;
    struct file *files;
    size_t n_files, files_capacity;
    struct piece *pieces;
    size_t n_pieces, pieces_capacity;
    bool is_out_of_memory;
    struct segment_reader reader;
    const struct file *open;
    struct segment_header header; /* Of that file. */
    struct terms terms;           /* The log as that file describes it since its last damage. */
};

/* ---- Collecting the pieces ---- */

static void add_file(void *ctx, const char *name)
{
    struct join *j = ctx;
    struct file f = {.source = j->listed};
    f.is_set_aside = strncmp(name, SEGMENT_DAMAGED_PREFIX, strlen(SEGMENT_DAMAGED_PREFIX)) == 0;
    const char *rest = f.is_set_aside ? name + strlen(SEGMENT_DAMAGED_PREFIX) : name;
    if (strncmp(rest, "log-", strlen("log-")) != 0 || strlen(name) >= sizeof f.name)
        return;
    f.number = strtoull(rest + strlen("log-"), NULL, 16);
    memcpy(f.name, name, strlen(name));
    if (array_reserve(&j->files, &j->files_capacity, j->n_files + 1))
        j->files[j->n_files++] = f;
    else
        j->is_out_of_memory = true;
}

static void add_piece(struct join *j, struct piece p)
{
    p.file = j->open;
    if (p.id.index <= j->base.index || (p.file->is_set_aside && log_id_before(p.file->source->end, p.id)))
        return;
    if (array_reserve(&j->pieces, &j->pieces_capacity, j->n_pieces + 1))
        j->pieces[j->n_pieces++] = p;
    else
        j->is_out_of_memory = true;
}

static int open_file(struct join *j, const struct file *f)
{
    if (f == j->open)
        return 0;
    reader_close(&j->reader);
    j->open = f;
    return reader_open_name(&j->reader, f->source->io, f->name, f->number, &j->header, j->error);
}

/* `skipped` bytes of damage lie between the previous record and this entry, at `offset`. */
static void add_entry(struct join *j, const struct record *r, const uint8_t *payload, uint64_t offset, uint64_t skipped)
{
    struct terms *t = &j->terms;
    if (skipped > 0 && r->index == t->last + 2)
        add_piece(j, (struct piece){.id = {r->term, r->index - 1},
                                    .term_before = terms_at(t, t->last),
                                    .bytes = skipped,
                                    .is_damaged = true});
    bool hides_only_a_mark = skipped == record_bytes(0) && r->index == t->last + 1;
    if ((skipped > 0 && !hides_only_a_mark) || r->index <= t->runs[0].first || r->index > t->last + 1)
        terms_reset(t, r->index - 1, TERM_UNKNOWN);
    terms_truncate(t, r->index);
    add_piece(j, (struct piece){.id = {r->term, r->index},
                                .term_before = terms_at(t, t->last),
                                .offset = offset,
                                .bytes = record_bytes(r->len),
                                .payload_crc = crc32c(r->type, payload, r->len)});
    if (terms_reserve(t, 1) == 0)
        terms_push(t, r->term);
    else
        j->is_out_of_memory = true;
}

static int scan_file(struct join *j, const struct file *f)
{
    struct record r;
    const uint8_t *payload;
    int rc = open_file(j, f);
    if (rc != 0)
        return rc == LOG_ECORRUPT ? 0 : rc;
    if (!j->header.is_corrupt && memcmp(j->header.cluster_id, j->cluster_id, LOG_CLUSTER_ID_BYTES) != 0)
        return 0;
    terms_reset(&j->terms, j->header.base_index, j->header.is_corrupt ? TERM_UNKNOWN : j->header.base_term);
    uint32_t chain = j->reader.seed;
    uint64_t skipped = 0;
    for (uint64_t end = SEGMENT_HEADER_BYTES, at = end; (rc = reader_next(&j->reader, &at, &r, &payload)) == 1;) {
        skipped += at - end;
        if (at == end && r.previous_crc != chain)
            terms_reset(&j->terms, 0, TERM_UNKNOWN);
        if (r.type >= LOG_COMMAND && r.type <= LOG_CHANGE && r.index > 0) {
            add_entry(j, &r, payload, at, skipped);
            skipped = 0;
        }
        chain = r.crc;
        at = end = at + record_bytes(r.len);
    }
    return rc;
}

static int collect(struct join *j, const struct log_join_source *sources, size_t n)
{
    int rc = terms_init(&j->terms, 0, 0);
    for (j->listed = sources; rc == 0 && j->listed < sources + n; j->listed++)
        if (j->listed->io->ops->list(j->listed->io, add_file, j) != 0)
            rc = log_explain(LOG_EIO, j->error, "cannot list a data directory");
    for (size_t i = 0; rc == 0 && i < j->n_files; i++)
        rc = scan_file(j, &j->files[i]);
    return rc == 0 && j->is_out_of_memory ? LOG_ENOMEM : rc;
}

/* ---- Linking them ---- */

static int by_entry(const void *a, const void *b)
{
    const struct piece *x = a, *y = b;
    if (x->id.index != y->id.index)
        return x->id.index < y->id.index ? -1 : 1;
    if (x->id.term != y->id.term)
        return x->id.term < y->id.term ? -1 : 1;
    return x->is_damaged - y->is_damaged;
}

/* Adds to `p` what its copies know. An entry whose copies differ counts as damaged: they are not of one history. */
static void merge_copy(struct piece *p, const struct piece *copy)
{
    if (!copy->is_damaged && copy->payload_crc != p->payload_crc)
        p->is_damaged = true;
    if (p->term_before == TERM_UNKNOWN && copy->bytes == p->bytes)
        p->term_before = copy->term_before;
}

/* Leaves one piece for each entry, in the order of their indexes. */
static void merge_copies(struct join *j)
{
    size_t n = 0;
    if (j->n_pieces > 0)
        qsort(j->pieces, j->n_pieces, sizeof *j->pieces, by_entry);
    for (const struct piece *p = j->pieces; p < j->pieces + j->n_pieces; p++)
        if (n > 0 && p->id.index == j->pieces[n - 1].id.index && p->id.term == j->pieces[n - 1].id.term)
            merge_copy(&j->pieces[n - 1], p);
        else
            j->pieces[n++] = *p;
    j->n_pieces = n;
}

static bool follows(const struct piece *p, const struct piece *before, bool is_base)
{
    if (p->is_damaged || p->id.index != before->id.index + 1)
        return false;
    if (p->term_before != TERM_UNKNOWN)
        return p->term_before == before->id.term;
    return p->id.term == before->id.term || (is_base && p->id.term > before->id.term);
}

/* Links the pieces from `base` to the most up-to-date one that can be reached. */
static void link_pieces(struct join *j, struct piece *base)
{
    struct piece *last = base;
    for (size_t i = 0; i < j->n_pieces; i++) {
        struct piece *p = &j->pieces[i];
        if (follows(p, base, true))
            p->before = base;
        for (size_t k = i; k-- > 0 && j->pieces[k].id.index + 1 >= p->id.index;)
            if (j->pieces[k].before != NULL && follows(p, &j->pieces[k], false))
                p->before = &j->pieces[k];
        if (p->before != NULL && log_id_before(last->id, p->id))
            last = p;
    }
    for (; last != base; last = last->before)
        last->before->after = last;
}

/* ---- The result ---- */

static int append_piece(struct join *j, const struct piece *p, struct log *l)
{
    struct record r;
    const uint8_t *payload;
    if (open_file(j, p->file) != 0 || reader_record(&j->reader, p->offset, &r, &payload) != 1) {
        snprintf(j->error, 256, "entry %" PRIu64 " can no longer be read from %s: check the disk for errors",
                 p->id.index, p->file->name);
        return LOG_EIO;
    }
    struct log_entry e = {.term = r.term, .type = r.type, .blob = blob_copy(payload, r.len), .len = r.len};
    int rc = e.blob != NULL ? log_append(l, r.index, &e, 1) : LOG_ENOMEM;
    blob_unref(e.blob);
    return rc;
}

int log_join(const struct log_join_source *sources, size_t n, const uint8_t cluster_id[LOG_CLUSTER_ID_BYTES],
             struct log_id base, char error[256], struct log **ret)
{
    struct join j = {.cluster_id = cluster_id, .base = base, .error = error};
    struct piece first = {.id = base};
    struct log *l = log_new_read_only(sources->io);
    int rc = l != NULL ? collect(&j, sources, n) : LOG_ENOMEM;
    if (rc == 0) {
        merge_copies(&j);
        link_pieces(&j, &first);
        rc = log_reset(l, base.index, base.term);
    }
    for (const struct piece *p = first.after; rc == 0 && p != NULL; p = p->after)
        rc = append_piece(&j, p, l);
    reader_release(&j.reader);
    terms_release(&j.terms);
    free(j.pieces);
    free(j.files);
    if (rc == LOG_ENOMEM)
        snprintf(error, 256, "out of memory");
    if (rc == 0)
        *ret = l;
    else
        log_close(l);
    return rc;
}
