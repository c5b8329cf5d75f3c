/* open.c - from files to a log. What a torn tail left is wiped, and what the last process wrote and perhaps did not
 * sync is synced, before anybody hears of it. Failure: a sentence, and the next start begins with the same entries. */
#include "raft/log/log_internal.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SEGMENT_BYTES_MIN (2 * SEGMENT_HEADER_BYTES)

int log_explain(int rc, char error[256], const char *what)
{
    snprintf(error, 256, "%s: %s", what, rc == LOG_ENOMEM ? "out of memory" : io_error());
    return rc;
}

static int open_meta(struct log *l, const struct recovery_names *names, char error[256])
{
    int rc = meta_open(&l->meta, l->io, error);
    if (rc == LOG_ENOENT && names->n_logs > 0) {
        snprintf(error, 256,
                 "the data directory has log files but no file " META_NAME ": the term and vote of this node are lost");
        return LOG_ECORRUPT;
    }
    if (rc == LOG_ENOENT) {
        struct meta_state state = {.node_id = l->options.node_id};
        memcpy(state.cluster_id, l->options.cluster_id, LOG_CLUSTER_ID_BYTES);
        return meta_create(&l->meta, l->io, &state, error);
    }
    if (rc != 0)
        return rc;
    const struct meta_state *m = &l->meta.state;
    if (m->node_id == l->options.node_id && memcmp(m->cluster_id, l->options.cluster_id, LOG_CLUSTER_ID_BYTES) == 0)
        return 0;
    char theirs[80], ours[80];
    recovery_identity(theirs, m->cluster_id, m->node_id);
    recovery_identity(ours, l->options.cluster_id, l->options.node_id);
    snprintf(error, 256, "the data directory belongs to %s, but the settings describe %s", theirs, ours);
    return LOG_EFOREIGN;
}

int log_read_watermark(struct log *l, char error[256])
{
    if (watermark_read(l->io, l->meta.state.incarnation, &l->found) != 0)
        return log_explain(LOG_EIO, error, "the file " WATERMARK_NAME " cannot be read");
    if (l->meta.sequence < l->found.meta_sequence) {
        snprintf(error, 256,
                 "the file " META_NAME " is an older copy (update %" PRIu64 ", expected %" PRIu64
                 "): the term and vote of this node are lost; replace the node",
                 l->meta.sequence, l->found.meta_sequence);
        return LOG_ECORRUPT;
    }
    if (!l->meta.state.has_watermark) /* An older version has changed the log since. */
        l->found = (struct watermark_state){0};
    return 0;
}

/* A power failure can tear only the slot that was being written. */
bool log_lacks_watermark(const struct log *l)
{
    return l->options.has_peers && l->meta.state.has_watermark && l->found.end.segment == 0 &&
           l->found.first_segment == 0;
}

int log_explain_unknown_end(const char *file, char error[256])
{
    snprintf(error, 256, "the file %s is missing or corrupt, so the newest entries may be lost too", file);
    return LOG_ECORRUPT;
}

struct log_position log_expected_end(const struct log *l)
{
    struct log_position in_meta = {l->meta.state.segment, l->meta.state.synced};
    return log_position_before(in_meta, l->found.end) ? l->found.end : in_meta;
}

static void forget_entries(struct log *l)
{
    segments_release(&l->segments);
    terms_reset(&l->terms, 0, 0);
    cache_reset(&l->cache, 1);
}

struct recovery log_begin_recovery(struct log *l, char error[256])
{
    forget_entries(l);
    return (struct recovery){.io = l->io,
                             .options = &l->options,
                             .watermark = &l->found,
                             .segments = &l->segments,
                             .terms = &l->terms,
                             .cache = &l->cache,
                             .error = error};
}

void log_end_recovery(struct log *l, struct recovery *v)
{
    if (v->reader.read_error[0] != '\0')
        memcpy(l->reader.read_error, v->reader.read_error, sizeof l->reader.read_error);
    recovery_release(v);
}

/* The very first file. It is small; the log moves to a prepared one as soon as there is one. */
static int create_first(struct log *l, char error[256])
{
    struct group_commit *g = &l->group;
    forget_entries(l);
    l->durable = 0;
    l->next_write = 1;
    log_plan_turn(l, 0);
    if (l->spares.keep > 0)
        g->allocate_bytes = 0;
    group_commit_run(g);
    if (g->rc != 0) {
        snprintf(error, 256, "%s", g->why);
        return g->rc;
    }
    int rc = log_took_turn(l);
    return rc != 0 ? log_explain(rc, error, "cannot open the Raft log") : 0;
}

/* Be ready to write behind what was read: wipe what a torn tail left, sync what the last process wrote and perhaps
 * did not sync, and mark it as synced. */
static int continue_last(struct log *l, struct recovery *v, char error[256])
{
    struct group_commit *g = &l->group;
    char name[SEGMENT_NAME_BYTES];
    g->number = segments_last(&l->segments)->number;
    g->seed = v->seed;
    g->chain = v->chain;
    g->offset = v->end;
    segment_name(name, g->number);
    int rc = l->io->ops->open(l->io, name, IO_READ | IO_WRITE, &g->file);
    if (rc != 0)
        return log_explain(LOG_EIO, error, "cannot open the Raft log");
    rc = recovery_finish_tail(v, g->file);
    if (rc != 0)
        return rc;
    if (l->io->ops->sync(g->file) != 0 || l->io->ops->sync_dir(l->io) != 0)
        return log_explain(LOG_EIO, error, "cannot open the Raft log");
    l->capacity = v->file_bytes > l->options.segment_bytes ? v->file_bytes : l->options.segment_bytes;
    l->last_recorded = v->last_index;
    l->marked = v->marked || segment_is_empty(segments_last(&l->segments));
    return 0;
}

static int mark_start(struct log *l, char error[256])
{
    if (l->marked)
        return 0;
    int rc = group_commit_mark(&l->group, l->terms.last);
    if (rc == LOG_ENOSPC) /* The disk is full: then without. */
        return 0;
    if (rc != 0)
        return log_explain(rc, error, "cannot open the Raft log");
    segments_last(&l->segments)->end = l->group.offset;
    l->marked = true;
    return 0;
}

static int remove_obsolete(struct log *l, const struct recovery_names *names, size_t n)
{
    int rc = spares_reserve(&l->spares, n);
    for (size_t i = 0; rc == 0 && i < n; i++)
        spares_remove(&l->spares, names->logs[i], false);
    return rc;
}

/* A log that begins after the state normally means that the state is lost, and that the entries before the log are
 * committed (state_fetch.c). The latter does not hold if the first files were lost rather than compacted. */
static int check_first_segment(const struct log *l, char error[256])
{
    char name[SEGMENT_NAME_BYTES];
    uint64_t first = l->segments.list[0].number;
    if (l->found.first_segment == 0 || first <= l->found.first_segment || log_first(l) <= l->options.applied.index + 1)
        return 0;
    segment_name(name, first - 1);
    snprintf(error, 256, "%s: this log file is missing", name);
    return LOG_ECORRUPT;
}

static int recover(struct log *l, const struct recovery_names *names, char error[256])
{
    struct recovery v = log_begin_recovery(l, error);
    int rc = recovery_run(&v, names, log_expected_end(l));
    if (rc == 0 && v.has_skipped)
        snprintf(l->damage, sizeof l->damage, "%s", error);
    if (rc == 0 && !v.begins_anew)
        rc = check_first_segment(l, error);
    if (rc == 0)
        rc = continue_last(l, &v, error);
    if (rc == 0)
        rc = mark_start(l, error);
    if (rc == 0 && remove_obsolete(l, names, v.first) != 0)
        rc = log_explain(LOG_ENOMEM, error, "cannot open the Raft log");
    log_end_recovery(l, &v);
    l->next_write = l->terms.last + 1;
    l->durable = l->terms.last;
    return rc;
}

static int open_files(struct log *l, const struct recovery_names *names, char error[256])
{
    if (names->n_logs > 0)
        return recover(l, names, error);
    if (log_expected_end(l).segment > 0) {
        snprintf(error, 256, "the Raft log files are missing: expected a file numbered %016" PRIx64 " or higher",
                 log_expected_end(l).segment);
        return LOG_ECORRUPT;
    }
    return create_first(l, error);
}

static int check_and_open_files(struct log *l, const struct recovery_names *names, char error[256])
{
    return log_lacks_watermark(l) ? log_explain_unknown_end(WATERMARK_NAME, error) : open_files(l, names, error);
}

static int repair_and_open_files(struct log *l, struct recovery_names *names, char error[256])
{
    int rc = log_repair(l, names, error);
    recovery_names_release(names);
    if (rc == 0)
        rc = recovery_list(l->io, names, error);
    return rc == 0 ? open_files(l, names, error) : rc;
}

/* Makes the watermark durable for the log as it is now, which is shorter than before if it was repaired. */
static int start_watermark(struct log *l, const struct meta_state *state)
{
    struct watermark *w = &l->watermark;
    struct log_id last = {terms_at(&l->terms, l->terms.last), l->terms.last};
    int rc = watermark_open(w, l->io, state->incarnation);
    if (rc == 0)
        rc = watermark_set_end(w, (struct log_position){state->segment, state->synced}, last);
    if (rc == 0)
        rc = watermark_set_first_segment(w, l->segments.list[0].number);
    if (rc == 0 && (watermark_sync(w) != 0 || l->io->ops->sync_dir(l->io) != 0))
        rc = LOG_EIO;
    l->group.watermark = l->spares.watermark = w;
    return rc;
}

static int count_start(struct log *l, char error[256])
{
    struct meta_state state = l->meta.state;
    bool past = state.start < l->options.past_start;
    if (past)
        state.start = l->options.past_start;
    if (state.alone == 0 || past) {
        state.start++;
        state.alone = l->io->ops->random(l->io) % UINT16_MAX + 1;
    }
    l->lot = (uint16_t)state.alone;
    if (state.incarnation == 0)
        state.incarnation = l->io->ops->random(l->io) | 1;
    if (l->options.cluster_name[0] != '\0')
        memcpy(state.cluster_name, l->options.cluster_name, sizeof state.cluster_name);
    log_note_synced(l, &state);
    state.lost = log_lost(l);
    state.has_watermark = true;
    if (start_watermark(l, &state) != 0)
        return log_explain(LOG_EIO, error, "cannot update the file " WATERMARK_NAME);
    int rc = meta_store(&l->meta, &state);
    return rc != 0 ? log_explain(rc, error, "cannot update the file " META_NAME) : 0;
}

static void adopt_spares(struct log *l, const struct recovery_names *names)
{
    l->io->ops->unlink(l->io, SPARES_NAME_NEW); /* Whatever a crash left half made. */
    l->io->ops->unlink(l->io, SEGMENT_NAME_NEW);
    for (size_t i = 0; i < names->n_spares; i++)
        spares_adopt(&l->spares, names->spares[i]);
}

static int open_all(struct log *l, char error[256])
{
    struct recovery_names names;
    int rc = terms_init(&l->terms, 0, 0);
    if (rc != 0)
        return log_explain(rc, error, "cannot open the Raft log");
    rc = recovery_list(l->io, &names, error);
    if (rc != 0)
        return rc;
    rc = open_meta(l, &names, error);
    if (rc == 0)
        rc = log_read_watermark(l, error);
    if (rc == 0 && (rc = check_and_open_files(l, &names, error)) == LOG_ECORRUPT)
        rc = repair_and_open_files(l, &names, error);
    if (rc == 0)
        rc = count_start(l, error);
    if (rc == 0)
        adopt_spares(l, &names);
    recovery_names_release(&names);
    return rc;
}

/* The spares are the only space that another program cannot take, so small segments need more of them. */
static unsigned spares_wanted(const struct log_options *o)
{
    uint64_t bytes = o->reserve_bytes < SPARES_BYTES ? o->reserve_bytes : SPARES_BYTES;
    unsigned n = (unsigned)(bytes / o->segment_bytes);
    return n > o->spares ? n : o->spares;
}

int log_open(struct io *io, const struct log_options *options, char error[256], struct log **ret)
{
    struct log *l = calloc(1, sizeof *l);
    if (l == NULL) {
        snprintf(error, 256, "out of memory");
        return LOG_ENOMEM;
    }
    l->io = io;
    l->options = *options;
    l->space = (struct space){.io = io, .reserve_bytes = options->reserve_bytes};
    if (l->options.segment_bytes < SEGMENT_BYTES_MIN)
        l->options.segment_bytes = SEGMENT_BYTES_MIN;
    l->group.io = io;
    cache_init(&l->cache, 1);
    spares_init(&l->spares, io, l->options.segment_bytes, spares_wanted(&l->options), log_spares_changed);
    int rc = open_all(l, error);
    if (rc == LOG_EIO && log_read_error(l)[0] != '\0')
        rc = LOG_EUNREADABLE;
    if (rc != 0) {
        log_destroy(l);
        return rc;
    }
    spares_pump(&l->spares);
    *ret = l;
    return 0;
}
