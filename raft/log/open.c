/* open.c - from files to a log. What a torn tail left is wiped, and what the last process wrote and perhaps did not
 * sync is synced, before anybody hears of it. Failure: a sentence, and the next start begins with the same entries. */
#include "raft/log/log_internal.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SEGMENT_BYTES_MIN (2 * SEGMENT_HEADER_BYTES)

static int explain(int rc, char error[256], const char *what)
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

/* The very first file. It is small; the log moves to a prepared one as soon as there is one. */
static int create_first(struct log *l, char error[256])
{
    struct group_commit *g = &l->group;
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
    return rc != 0 ? explain(rc, error, "cannot open the Raft log") : 0;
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
        return explain(LOG_EIO, error, "cannot open the Raft log");
    rc = recovery_finish_tail(v, g->file);
    if (rc != 0)
        return rc;
    if (l->io->ops->sync(g->file) != 0 || l->io->ops->sync_dir(l->io) != 0)
        return explain(LOG_EIO, error, "cannot open the Raft log");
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
        return explain(rc, error, "cannot open the Raft log");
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

static int recover(struct log *l, const struct recovery_names *names, char error[256])
{
    struct recovery v = {.io = l->io,
                         .options = &l->options,
                         .segments = &l->segments,
                         .terms = &l->terms,
                         .cache = &l->cache,
                         .error = error};
    int rc = recovery_run(&v, names, l->meta.state.segment, l->meta.state.synced);
    if (rc == 0)
        rc = continue_last(l, &v, error);
    if (rc == 0)
        rc = mark_start(l, error);
    if (rc == 0 && remove_obsolete(l, names, v.first) != 0)
        rc = explain(LOG_ENOMEM, error, "cannot open the Raft log");
    recovery_release(&v);
    l->next_write = l->terms.last + 1;
    l->durable = l->terms.last;
    return rc;
}

static int open_files(struct log *l, const struct recovery_names *names, char error[256])
{
    if (names->n_logs > 0)
        return recover(l, names, error);
    if (l->meta.state.segment > 0) {
        snprintf(error, 256, "the Raft log files are missing: expected a file numbered %016" PRIx64 " or higher",
                 l->meta.state.segment);
        return LOG_ECORRUPT;
    }
    return create_first(l, error);
}

static int count_start(struct log *l, char error[256])
{
    struct meta_state state = l->meta.state;
    l->is_new = state.term == 0 && state.vote == 0 && l->terms.last == 0;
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
    int rc = meta_store(&l->meta, &state);
    return rc != 0 ? explain(rc, error, "cannot update the file " META_NAME) : 0;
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
        return explain(rc, error, "cannot open the Raft log");
    rc = recovery_list(l->io, &names, error);
    if (rc != 0)
        return rc;
    rc = open_meta(l, &names, error);
    if (rc == 0)
        rc = open_files(l, &names, error);
    if (rc == 0)
        rc = count_start(l, error);
    if (rc == 0)
        adopt_spares(l, &names);
    recovery_names_release(&names);
    return rc;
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
    spares_init(&l->spares, io, l->options.segment_bytes, options->spares, log_spares_changed);
    int rc = open_all(l, error);
    if (rc != 0) {
        log_destroy(l);
        return rc;
    }
    spares_pump(&l->spares);
    *ret = l;
    return 0;
}
