/* meta_update.c - changes the file "meta" of an open log: the term, the vote and the cluster identity.
 *
 * An update takes two fsyncs, so it runs on the log's I/O thread. Changes that arrive meanwhile go into the next update.
 * No group of entries starts until all changes are durable, so the disk never holds an entry of a later term than
 * "meta" has.
 *
 * Until log_met(), updates block instead. No peer is waiting for the node then, and startup can report a failure. */
#include "raft/log/log_internal.h"
#include <stddef.h>

#define log_of_job(j) ((struct log *)((char *)(j) - offsetof(struct log, meta_update.job)))

static int store(struct log *l, struct meta *meta, const struct meta_state *state)
{
    int rc = meta_store(meta, state);
    return rc == 0 ? watermark_set_meta_sequence(&l->watermark, meta->sequence) : rc;
}

/* The worker changes only a copy of l->meta. */
static void run_update(struct io_job *job)
{
    struct log *l = log_of_job(job);
    struct meta_update *u = &l->meta_update;
    u->rc = store(l, &u->meta, &u->writing);
    if (u->rc != 0)
        log_explain(u->rc, u->error, "the file " META_NAME);
}

static void finish_update(struct io_job *job);

static void start_update(struct log *l)
{
    struct meta_update *u = &l->meta_update;
    u->meta = l->meta;
    u->writing = u->wanted;
    log_note_synced(l, &u->writing);
    u->is_running = true;
    u->is_needed = false;
    u->rc = LOG_EIO; /* A job that never runs has failed. */
    u->job = (struct io_job){.run = run_update, .done = finish_update};
    l->io->ops->submit(l->io, IO_LANE_LOG, &u->job);
}

static void finish_update(struct io_job *job)
{
    struct log *l = log_of_job(job);
    struct meta_update *u = &l->meta_update;
    bool was_durable = log_vote_is_durable(l);
    u->is_running = false;
    u->is_needed |= u->rc != 0;
    l->meta = u->meta;
    l->watermark_sync.is_needed = true;
    if (l->closing) {
        l->failed |= u->rc != 0;
        log_close_when_idle(l);
        return;
    }
    if (u->rc == LOG_ENOSPC) { /* On a copy-on-write file system. */
        u->again_ms = l->io->ops->now_ms(l->io) + LOG_FULL_AGAIN_MS;
        spares_give(&l->spares, 0);
        return;
    }
    if (u->rc != 0)
        log_fail(l, u->error);
    meta_update_poll(l);
    log_pump(l);
    if (!l->failed && !was_durable && log_vote_is_durable(l) && l->options.on_vote_durable != NULL)
        l->options.on_vote_durable(l->options.ctx);
}

void meta_update_poll(struct log *l)
{
    const struct meta_update *u = &l->meta_update;
    if (u->is_needed && !u->is_running && !l->failed && l->io->ops->now_ms(l->io) >= u->again_ms)
        start_update(l);
}

bool meta_update_is_pending(const struct log *l)
{
    return l->meta_update.is_needed || l->meta_update.is_running;
}

struct meta_state meta_update_newest(const struct log *l)
{
    return meta_update_is_pending(l) ? l->meta_update.wanted : l->meta.state;
}

int meta_update_begin(struct log *l, struct meta_state state)
{
    if (l->failed)
        return LOG_EIO;
    if (l->meta.state.alone == 0) {
        l->meta_update.wanted = state;
        l->meta_update.is_needed = true;
        meta_update_poll(l);
        return 0;
    }
    log_note_synced(l, &state);
    io_sync_bans--; /* This is still the startup: the node has not led or met a peer. */
    int rc = store(l, &l->meta, &state);
    io_sync_bans++;
    l->watermark_sync.is_needed = true;
    l->failed |= rc != 0; /* The caller learns it from rc. */
    return rc;
}

int log_met(struct log *l)
{
    struct meta_state state = meta_update_newest(l);
    if (state.alone == 0)
        return 0;
    state.alone = 0;
    return meta_update_begin(l, state);
}

int log_set_vote(struct log *l, uint64_t term, uint64_t vote)
{
    struct meta_state state = meta_update_newest(l);
    if (state.term == term && state.vote == vote)
        return 0;
    state.term = term;
    state.vote = vote;
    return meta_update_begin(l, state);
}

uint64_t log_term(const struct log *l)
{
    return meta_update_newest(l).term;
}

uint64_t log_vote(const struct log *l)
{
    return meta_update_newest(l).vote;
}

bool log_vote_is_durable(const struct log *l)
{
    const struct meta_state *wanted = &l->meta_update.wanted;
    return !meta_update_is_pending(l) || (wanted->term == l->meta.state.term && wanted->vote == l->meta.state.vote);
}

int log_set_identity(struct log *l, uint64_t identity)
{
    struct meta_state state = meta_update_newest(l);
    state.identity = identity;
    return meta_update_begin(l, state);
}

uint64_t log_identity(const struct log *l)
{
    return meta_update_newest(l).identity;
}
