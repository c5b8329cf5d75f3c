/* store_open.c - from files to a store and back. A snapshot that was accepted has a name of its own until it stands in
 * the place of the state file: a crash at any point leaves either state, whole. */
#include "store/base/disk.h"
#include "store/base/file.h"
#include "store/store_internal.h"
#include "store/store_origins.h"
#include "store/rows/recall.h"
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int join_path(const char *dir, const char *name, char **ret)
{
    return asprintf(ret, "%s/%s", dir, name) == -1 ? STORE_ENOMEM : 0;
}

static int explain_errno(const char *what, const char *path, char error[SCHEMA_ERROR_BYTES])
{
    snprintf(error, SCHEMA_ERROR_BYTES, "%s %s: %s", what, path, strerror(errno));
    return STORE_EIO;
}

static int sync_path(const char *path, char error[SCHEMA_ERROR_BYTES])
{
    return disk_sync_path(path) ? 0 : explain_errno("cannot fsync", path, error);
}

static int sync_dir(const struct store *s, char error[SCHEMA_ERROR_BYTES])
{
    return sync_path(s->dir, error);
}

static int remove_beside(const struct store *s, const char *suffix, char error[SCHEMA_ERROR_BYTES])
{
    char *path;
    if (asprintf(&path, "%s%s", s->path, suffix) == -1)
        return schema_explain(NULL, STORE_ENOMEM, "removing a file", error);
    int rc = unlink(path) == 0 || errno == ENOENT ? 0 : explain_errno("cannot remove", path, error);
    free(path);
    return rc;
}

/* Put an accepted snapshot in the place of the state file. The old WAL must be gone for good before the new file has
 * the name, or SQLite would play it onto it; a crash in between leaves the accepted file, and opening comes here
 * again. */
static int install_accepted(struct store *s, const char *accepted, char error[SCHEMA_ERROR_BYTES])
{
    run_remove_before(s->dir, UINT64_MAX);
    int rc = remove_beside(s, "-wal", error);
    if (rc == 0)
        rc = remove_beside(s, "-shm", error);
    if (rc == 0)
        rc = sync_dir(s, error);
    if (rc == 0 && !file_rename(accepted, s->path))
        rc = explain_errno("cannot rename", accepted, error);
    return rc;
}

static int finish_install(struct store *s, char error[SCHEMA_ERROR_BYTES])
{
    char *accepted;
    if (join_path(s->dir, STORE_ACCEPTED, &accepted) != 0)
        return schema_explain(NULL, STORE_ENOMEM, "opening the state", error);
    int rc = 0;
    if (access(accepted, F_OK) == 0)
        rc = install_accepted(s, accepted, error);
    else if (errno != ENOENT)
        rc = explain_errno("cannot look up", accepted, error);
    free(accepted);
    return rc;
}

/* The previous process may have exited because a sync of the WAL failed. The page cache then holds commits that the disk
 * lacks and that no later sync would write, so the WAL is written again before SQLite opens it. The state file needs no
 * such step: the WAL is kept until a checkpoint has succeeded, and the next checkpoint copies all of it again. */
static int rewrite_wal(const struct store *s, char error[SCHEMA_ERROR_BYTES])
{
    char *wal;
    if (asprintf(&wal, "%s-wal", s->path) == -1)
        return schema_explain(NULL, STORE_ENOMEM, "opening the state", error);
    int rc = 0;
    if (!disk_rewrite(wal) && errno != ENOENT) {
        rc = errno == EACCES || errno == EPERM || errno == EROFS ? STORE_EDENIED : STORE_EIO;
        explain_errno("rewriting", wal, error);
    }
    free(wal);
    return rc;
}

/* Where the state stands then; the configuration's bytes change hands, if there are any. */
static void take_meta(struct store *s, struct meta *m)
{
    s->applied = s->flushed = m->applied;
    s->applied_term = m->applied_term;
    s->clock_ms = m->clock_ms;
    s->revision = m->revision;
    s->databases = m->databases;
    s->level = m->level;
    s->identity = m->identity;
    s->run_base = run_base_of(m);
    s->conf_index = m->conf_index;
    if (m->conf == NULL)
        return;
    free(s->conf);
    s->conf = m->conf;
    s->conf_len = m->conf_len;
    m->conf = NULL;
}

/* ---- runs: what the state file had yet to take when the process ended ---- */

/* A copy of the configuration, as the run keeps its own. */
static int restore_meta(struct store *s, const struct run *r)
{
    struct meta m = r->meta;
    if (m.conf != NULL) {
        m.conf = malloc(m.conf_len + 1);
        if (m.conf == NULL)
            return STORE_ENOMEM;
        memcpy(m.conf, r->meta.conf, m.conf_len);
    }
    take_meta(s, &m);
    for (size_t i = 0; i < r->n_origins; i++)
        if (store_set_origin(s, &r->origins[i]) != 0)
            return STORE_ENOMEM;
    return 0;
}

static bool goes_on(const struct store *s, const struct run *r)
{
    const struct run_base *from = &s->run_base, *base = &r->base;
    return from->applied == base->applied && from->applied_term == base->applied_term &&
           from->revision == base->revision && from->hash == base->hash;
}

static int restore_rows(struct store *s)
{
    struct recall *recall = NULL;
    int rc = recall_open(s->dir, s->runs, s->n_runs, &recall);
    return rc == 0 ? rows_recall(s->rows, recall, s->runs[s->n_runs - 1].meta.totals) : rc;
}

/* Takes the run that begins at this index if it continues the state, and removes it otherwise. A run that cannot be
 * read is an error and stays: the log may begin after it. */
static int restore_run(struct store *s, uint64_t index)
{
    struct run r = {0};
    int rc = s->n_runs < MERGE_RUNS_MAX ? run_read(s->dir, index, &r) : STORE_ECORRUPT;
    if (rc == STORE_EIO || rc == STORE_ENOMEM)
        return rc;
    if (rc == 0 && goes_on(s, &r)) {
        s->runs[s->n_runs++] = r;
        return restore_meta(s, &r);
    }
    r.base.applied = index;
    run_remove(s->dir, &r);
    run_release(&r);
    return 0;
}

/* Those that go on from the state file, one from the other. Any other is of no use: the log has what was in it. */
static int restore_runs(struct store *s)
{
    uint64_t *list = NULL;
    size_t n = 0;
    int rc = run_list(s->dir, &list, &n);
    for (size_t i = 0; rc == 0 && i < n; i++)
        if (list[i] >= s->run_base.applied) /* The state file has the earlier ones. */
            rc = restore_run(s, list[i]);
    free(list);
    if (rc != 0 || s->n_runs == 0)
        return rc;
    rc = run_sync(s->dir, &s->runs[s->n_runs - 1]); /* Each earlier run was synced before the next was written. */
    return rc == 0 ? restore_rows(s) : rc;
}

static void forget_runs(struct store *s)
{
    while (s->n_runs > 0)
        run_release(&s->runs[--s->n_runs]);
}

/* ---- opening ---- */

static int load_file(struct store *s, char error[SCHEMA_ERROR_BYTES])
{
    struct meta m;
    int rc = schema_meta_load(s->db, &m);
    if (rc != 0)
        return schema_explain(s->db, rc, "reading the meta table of the state file", error);
    s->merged = m.applied;
    s->merged_term = m.applied_term;
    if (merger_is_settled(s->merger)) {
        s->durable = s->merged;
        s->durable_term = s->merged_term;
    }
    take_meta(s, &m);
    rc = schema_origins_load(s->db, &s->origins, &s->n_origins);
    if (rc != 0)
        return schema_explain(s->db, rc, "reading the origins table", error);
    s->origins_cap = s->n_origins;
    rc = rows_open(s->db, s->cache_bytes, m.totals, &s->rows);
    if (rc == 0)
        read_timer_watch_rows(s);
    return rc == 0 ? 0 : schema_explain(s->db, rc, "preparing to read the state file", error);
}

static void unload(struct store *s)
{
    forget_runs(s);
    store_release_usage(s);
    rows_close(s->rows);
    versions_release(&s->versions);
    free(s->origins);
    free(s->conf);
    s->rows = NULL;
    s->origins = NULL;
    s->n_origins = s->origins_cap = 0;
    s->conf = NULL;
    s->conf_len = 0;
    s->conf_changed = false;
}

static int load(struct store *s, char error[SCHEMA_ERROR_BYTES])
{
    int rc = load_file(s, error);
    if (rc != 0)
        return rc;
    rc = restore_runs(s);
    if (rc == 0 || rc == STORE_ENOMEM)
        return rc == 0 ? 0 : schema_explain(NULL, rc, "reading the run files", error);
    return explain_errno("cannot read the run files (run-*) in", s->dir, error);
}

/* Everything due up to the first horizon. */
static int load_due(struct store *s, char error[SCHEMA_ERROR_BYTES])
{
    if (due_open(store_due_kind, s->due_bytes_max, &s->due) != 0)
        return schema_explain(NULL, STORE_ENOMEM, "opening the state", error);
    due_set_horizon(s->due, store_plus_ms(s->clock_ms, STORE_DUE_WINDOW_MS));
    s->due_read_ms = due_horizon_ms(s->due);
    int rc = due_read_file(s->db, INT64_MIN, s->due);
    for (size_t i = 0; rc == 0 && i < s->n_runs; i++)
        rc = due_read_run(s->dir, &s->runs[i], INT64_MIN, s->due);
    return rc == 0 ? 0 : schema_explain(s->db, rc, "reading upcoming expirations", error);
}

/* Opening may create or upgrade the file, and creates its WAL. */
static int open_file(const struct store *s, char error[SCHEMA_ERROR_BYTES], sqlite3 **ret)
{
    if (!disk_exists(s->path))
        run_remove_before(s->dir, UINT64_MAX); /* Somebody took the file away, and what goes on from it with it. */
    int rc = schema_open(s->path, SCHEMA_CREATE, s->cluster_id, error, ret);
    return rc == 0 ? sync_dir(s, error) : rc;
}

/* Open all that stands on s->db. What an earlier process left in SQLite's WAL becomes durable, so that the log may be
 * cut up to it: later, by a merge, where there is a thread for it, as it takes long. */
static int attach(struct store *s, char error[SCHEMA_ERROR_BYTES])
{
    bool threaded = s->flush_interval_ms > 0;
    int rc = merger_open(s->dir, s->checkpoint_bytes, threaded, s->notify, s->notify_ctx, error, &s->merger);
    if (rc == 0 && s->on_files != NULL)
        s->on_files(s->files_ctx, true);
    if (rc == 0 && !threaded)
        rc = merger_settle(s->merger, error);
    if (rc == 0)
        rc = flusher_open(s->dir, s->path, threaded, s->notify, s->notify_ctx, error, &s->flusher);
    if (rc == 0)
        rc = load(s, error);
    if (rc == 0 && s->reads_ahead && warmer_open(s->path, threaded, s->notify, s->notify_ctx, &s->warmer) != 0)
        rc = schema_explain(NULL, STORE_ENOMEM, "opening the state", error);
    return rc == 0 ? load_due(s, error) : rc;
}

/* Undo any prefix of open_file() and attach(). */
static void detach(struct store *s)
{
    store_stop_reading_ahead(s);
    flusher_close(s->flusher); /* First: it may be reading frozen rows. */
    if (s->on_files != NULL)
        s->on_files(s->files_ctx, false);
    merger_close(s->merger);
    if (s->flushing)
        flush_release(&s->flush);
    s->flushing = s->merging = false;
    unload(s);
    effects_release(&s->effects);
    script_cache_release(&s->script_cache); /* It refers to versions of rows. */
    due_close(s->due);
    sqlite3_close(s->db);
    while (s->named != NULL)
        store_named_pop(s);
    due_close(s->window);
    s->flusher = NULL;
    s->merger = NULL;
    s->due = NULL;
    s->db = NULL;
    s->window = NULL;
    s->reread_index = 0;
    s->merge_to = 0;
    s->durable = s->durable_term = 0;
    s->ahead_ms = 0;
}

static int take_options(struct store *s, const struct store_options *o)
{
    memcpy(s->cluster_id, o->cluster_id, sizeof s->cluster_id);
    s->backlog_bytes_max = o->backlog_bytes_max;
    s->change_bytes_max = o->change_bytes_max != 0 ? o->change_bytes_max : BATCH_CHANGE_BYTES_MAX;
    s->cache_bytes = o->cache_bytes;
    s->due_bytes_max = o->due_bytes_max != 0 ? o->due_bytes_max : store_due_bytes_for(o->cache_bytes);
    s->flush_interval_ms = o->flush_interval_ms;
    s->reads_ahead = o->reads_ahead;
    s->checkpoint_bytes = o->checkpoint_bytes;
    s->notify = o->notify;
    s->notify_ctx = o->notify_ctx;
    s->on_files = o->on_files;
    s->files_ctx = o->files_ctx;
    s->script_host = o->script_host;
    s->named_end = &s->named;
    s->dir = strdup(o->dir);
    return s->dir == NULL ? STORE_ENOMEM : join_path(s->dir, STORE_FILE, &s->path);
}

int store_open(const struct store_options *options, char error[256], struct store **ret)
{
    struct store *s = calloc(1, sizeof *s);
    if (s == NULL)
        return schema_explain(NULL, STORE_ENOMEM, "opening the state", error);
    int rc = take_options(s, options);
    if (rc != 0)
        schema_explain(NULL, rc, "opening the state", error);
    if (rc == 0)
        rc = finish_install(s, error);
    if (rc == 0)
        rc = remove_beside(s, "-index", error); /* Version 0.2 wrote it, and would read it again after a rollback. */
    if (rc == 0)
        rc = rewrite_wal(s, error);
    if (rc == 0)
        rc = open_file(s, error, &s->db);
    if (rc == 0)
        rc = attach(s, error);
    if (rc != 0) {
        store_abandon(s);
        return rc;
    }
    *ret = s;
    return 0;
}

void store_abandon(struct store *s)
{
    if (s == NULL)
        return;
    detach(s);
    sqlite3_close(s->replacement.db);
    command_release(&s->command);
    op_scratch_release(&s->scratch);
    wait_ready_release(&s->ready);
    free(s->dir);
    free(s->path);
    free(s);
}

void store_close(struct store *s)
{
    if (s == NULL)
        return;
    if (!s->replacement.has_begun && store_flush_now(s) == 0)
        merger_settle(s->merger, s->error);
    store_abandon(s);
}

/* After this, a crash leads to the new state. */
static int accept_incoming(const struct store *s, char error[SCHEMA_ERROR_BYTES])
{
    char *incoming = NULL, *accepted = NULL;
    int rc = join_path(s->dir, STORE_INCOMING, &incoming);
    if (rc == 0)
        rc = join_path(s->dir, STORE_ACCEPTED, &accepted);
    if (rc != 0)
        schema_explain(NULL, rc, "installing a snapshot", error);
    if (rc == 0)
        rc = sync_path(incoming, error);
    if (rc == 0 && !file_rename(incoming, accepted))
        rc = explain_errno("cannot rename", incoming, error);
    free(incoming);
    free(accepted);
    return rc;
}

/* The threads of the old state end first, because they create and remove runs by name. */
void store_replace_files(struct store *s)
{
    char *error = s->replacement.error;
    assert(!s->replacement.has_begun);
    s->replacement.has_begun = true;
    flusher_stop(s->flusher);
    merger_stop(s->merger);
    int rc = accept_incoming(s, error);
    if (rc == 0 && s->on_files != NULL)
        s->on_files(s->files_ctx, false);
    if (rc == 0)
        rc = finish_install(s, error);
    s->replacement.rc = rc == 0 ? open_file(s, error, &s->replacement.db) : rc;
}

int store_install(struct store *s)
{
    assert(s->replacement.has_begun);
    if (s->replacement.rc != 0)
        return store_fail(s, s->replacement.rc, s->replacement.error);
    detach(s);
    s->db = s->replacement.db;
    s->replacement.db = NULL;
    s->replacement.has_begun = false;
    s->fatal = 0;
    s->bad_entry = false;
    s->fatal = attach(s, s->error);
    return s->fatal;
}
