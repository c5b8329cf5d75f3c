/* dump.c - keys come straight from SQLite; values with parts are read by the code that serves them, through a small
 * cache of its own. */
#include "store/dump/dump.h"
#include "store/context/op_hooks.h"
#include "store/coordination/lock_rows.h"
#include "store/coordination/rotation.h"
#include "store/coordination/session.h"
#include "store/coordination/settings_row.h"
#include "store/coordination/users.h"
#include "store/dump/extract.h"
#include "store/files/copy.h"
#include "store/text/number.h"
#include "store/text/score.h"
#include "store/types/hash.h"
#include "store/jobs/export_all.h"
#include "store/jobs/job_owners.h"
#include "store/queues/job_queue.h"
#include "store/types/list.h"
#include "store/types/set.h"
#include "store/ops/stream_ops.h"
#include "store/types/zset.h"
#include "store/rows/rows_internal.h"
#include "store/rows/schema.h"
#include "store/versions/version_copy.h"
#include <stdlib.h>

#define DUMP_CACHE_BYTES (16u << 20)

struct dump {
    const struct dump_calls *calls;
    sqlite3 *db;
    struct op_context context;
    struct op_scratch scratch;
    struct outcome_buf out; /* Says only whether memory ran out. */
    bool goes_on;
    const char *path;
    int64_t time_ms;          /* The Unix time of the state. */
    uint64_t n_jobs, n_users; /* Of dump_count(). */
    struct buf *settings;     /* Of dump_settings(). */
};

static void dump_list(struct dump *d, struct bytes key, const struct row *row)
{
    struct list l;
    list_open(&d->context, key, row, &l);
    for (uint64_t i = 0; i < list_n(&l); i++)
        d->calls->part(d->calls->ctx, list_at(&l, i));
}

static void dump_hash(struct dump *d, struct bytes key, const struct row *row)
{
    struct hash_walk walk;
    struct hash_record r;
    struct bytes records;
    hash_walk_begin(&d->context, key, row, 0, &walk);
    while (hash_walk_next(&walk, &records)) {
        for (size_t at = 0; hash_next(records, &at, &r);) {
            d->calls->part(d->calls->ctx, r.field);
            d->calls->part(d->calls->ctx, r.value);
        }
    }
}

static void dump_set(struct dump *d, struct bytes key, const struct row *row)
{
    struct set s;
    set_open(&d->context, key, row, &s);
    for (uint64_t i = 0; i < set_count(&s); i++)
        d->calls->part(d->calls->ctx, set_at(&s, i));
}

static void dump_zset(struct dump *d, struct bytes key, const struct row *row)
{
    struct zset z;
    char score[SCORE_TEXT_BYTES_MAX];
    zset_open(&d->context, key, row, &z);
    for (uint64_t i = 0; i < zset_count(&z); i++) {
        struct zset_item item = zset_at(&z, i);
        d->calls->part(d->calls->ctx, item.member);
        d->calls->part(d->calls->ctx, bytes_at(score, score_write(score, item.score)));
    }
}

/* ---- Streams ---- */

static void dump_int(struct dump *d, int64_t n)
{
    char text[NUMBER_INT_BYTES_MAX];
    d->calls->part(d->calls->ctx, bytes_at(text, number_write_int(text, n)));
}

static void dump_id(struct dump *d, struct stream_id id)
{
    char text[STREAM_ID_TEXT_BYTES_MAX];
    d->calls->part(d->calls->ctx, bytes_at(text, stream_id_write(text, id)));
}

static void dump_name(struct dump *d, const struct stream_name *name)
{
    d->calls->part(d->calls->ctx, stream_name_bytes(name));
}

static void dump_pending(struct dump *d, struct stream_group *g)
{
    struct stream_span span = stream_pending_span(g, 0, STREAM_ID_MIN, STREAM_ID_MAX);
    struct stream_pending pending;
    struct stream_name consumer;
    while (stream_pending_read(g, 0, &span, 1, &pending) > 0) {
        stream_consumer_name(g, pending.consumer, &consumer);
        d->calls->item(d->calls->ctx, STREAM_ITEM_PENDING, 5);
        dump_name(d, &g->name);
        dump_name(d, &consumer);
        dump_id(d, pending.id);
        dump_int(d, stream_idle_ms(&d->context, pending.delivered));
        dump_int(d, (int64_t)pending.deliveries);
    }
}

static void dump_group(struct dump *d, struct stream_group *g)
{
    struct stream_consumer consumer;
    d->calls->item(d->calls->ctx, STREAM_ITEM_GROUP, 3);
    dump_name(d, &g->name);
    dump_id(d, g->last_id);
    dump_int(d, g->entries_read);
    struct stream_span span = stream_consumers(g);
    for (uint64_t i = span.first; i < span.end && stream_consumer_at(g, i, &consumer); i++) {
        d->calls->item(d->calls->ctx, STREAM_ITEM_CONSUMER, 2);
        dump_name(d, &g->name);
        dump_name(d, &consumer.name);
    }
    dump_pending(d, g);
}

static void dump_entry(struct dump *d, const struct stream *s, struct stream_entry entry)
{
    struct bytes name, value;
    size_t n_parts = 1;
    for (struct stream_entry rest = entry; stream_next_field(s, &rest, &name, &value);)
        n_parts += 2;
    d->calls->item(d->calls->ctx, STREAM_ITEM_ENTRY, n_parts);
    dump_id(d, entry.id);
    while (stream_next_field(s, &entry, &name, &value)) {
        d->calls->part(d->calls->ctx, name);
        d->calls->part(d->calls->ctx, value);
    }
}

static void dump_stream(struct dump *d, struct bytes key, const struct row *row)
{
    struct stream s;
    struct stream_group group;
    struct stream_entry entry;
    stream_open(&d->context, key, row, &s);
    struct stream_span groups = stream_groups(&s);
    for (uint64_t i = groups.first; i < groups.end && stream_group_at(&s, i, &group); i++)
        dump_group(d, &group);
    for (uint64_t i = 0; i < stream_length(&s) && stream_at(&s, i, &entry); i++)
        dump_entry(d, &s, entry);
    d->calls->item(d->calls->ctx, STREAM_ITEM_COUNTERS, 3);
    dump_id(d, s.last_id);
    dump_int(d, s.entries_added < INT64_MAX ? (int64_t)s.entries_added : INT64_MAX);
    dump_id(d, s.max_deleted_id);
}

/* ---- Keys ---- */

bool dump_offer_key(const struct dump_calls *calls, const struct dump_key *key)
{
    if (calls->any_key != NULL)
        return calls->any_key(calls->ctx, key);
    if (key->is_ephemeral && calls->ephemeral_key != NULL)
        calls->ephemeral_key(calls->ctx, key->database, key->name);
    /* The session of an ephemeral key is not dumped, so nothing would ever delete a copy. */
    return !key->is_ephemeral && calls->key != NULL &&
           calls->key(calls->ctx, key->database, key->name, key->type, key->ttl_ms);
}

static int dump_key(struct dump *d, const struct row *row)
{
    struct op_context *cx = &d->context;
    struct bytes key = bytes_at(row->key, row->key_len);
    bool expires = row->expire_ms != ROW_NO_EXPIRY;
    const struct dump_key offer = {.database = cx->database,
                                   .name = key,
                                   .type = row->type,
                                   .ttl_ms = expires ? expiry_left_ms(cx, row) : 0,
                                   .expires_at_ms = expires ? row->wall_ms : 0,
                                   .version = row->version,
                                   .is_ephemeral = row->ephemeral};
    if (row_has_expired(cx, row) || !dump_offer_key(d->calls, &offer))
        return 0;
    if (row->type == VALUE_LIST)
        dump_list(d, key, row);
    else if (row->type == VALUE_HASH)
        dump_hash(d, key, row);
    else if (row->type == VALUE_SET)
        dump_set(d, key, row);
    else if (row->type == VALUE_ZSET)
        dump_zset(d, key, row);
    else if (row->type == VALUE_STREAM)
        dump_stream(d, key, row);
    else
        d->calls->part(d->calls->ctx, row_bytes(row));
    int rc = d->out.failed ? STORE_ENOMEM : rows_error(cx->rows);
    d->goes_on = rc == 0 && d->calls->end(d->calls->ctx);
    rows_trim(cx->rows);
    return rc;
}

/* One row of SPACE_SCRIPTS is not a script, but the list of those that EVAL has stored (store/script/stored.c). */
static void dump_script(struct dump *d, const struct row *row)
{
    if (row->key_len != SCRIPT_SHA_LEN)
        return;
    const struct row *list = rows_get_in(d->context.rows, SPACE_SCRIPTS, "evictable", strlen("evictable"));
    if (list == NULL || memmem(list->value, list->value_len, row->key, row->key_len) == NULL)
        d->goes_on = d->calls->script(d->calls->ctx, bytes_at(row->key, row->key_len), row_bytes(row));
}

static void dump_lock_request(struct dump *d, struct bytes name, const struct lock_record *r)
{
    int64_t offset_ms = d->time_ms - (int64_t)d->context.clock_ms;
    const struct dump_lock_request request = {.name = name,
                                              .client = session_name(&d->context, r->session),
                                              .owner = lock_record_owner(r),
                                              .session = r->session,
                                              .token = r->token,
                                              .permits = r->permits,
                                              .holds = r->holds,
                                              .is_shared = (r->flags & RECORD_SHARED) != 0,
                                              .since_ms = (int64_t)r->since_ms + offset_ms,
                                              .until_ms = r->until_ms == ROW_NO_EXPIRY ? 0 : r->until_ms + offset_ms};
    d->goes_on = d->calls->lock_request(d->calls->ctx, &request);
}

static bool is_held_by_recovery(struct op_context *cx, struct lock *l)
{
    struct lock_record r;
    return lock_first_holder(cx, l, &r) && (r.flags & RECORD_OF_RECOVERY) != 0;
}

static int dump_lock(struct dump *d, struct bytes name)
{
    struct op_context *cx = &d->context;
    struct lock l;
    struct lock_record r;
    bool is_loaded = lock_load(cx, name, &l);
    if (d->calls->lock != NULL && !(is_loaded && is_held_by_recovery(cx, &l)))
        d->calls->lock(d->calls->ctx, name);
    if (d->calls->lock_request != NULL && is_loaded) {
        for (bool more = lock_first_holder(cx, &l, &r); more && d->goes_on; more = lock_next(cx, &l, &r))
            dump_lock_request(d, name, &r);
        for (bool more = lock_first_waiter(cx, &l, &r); more && d->goes_on; more = lock_next(cx, &l, &r))
            dump_lock_request(d, name, &r);
    }
    rows_trim(cx->rows);
    return d->out.failed ? STORE_ENOMEM : rows_error(cx->rows);
}

static int dump_space(struct dump *d, enum space space)
{
    sqlite3_stmt *stmt = NULL;
    struct row row;
    if (rows_total(d->context.rows, space).count == 0)
        return 0; /* It may have no table. */
    int step, rc = schema_prepare_in(d->db, "SELECT " SCHEMA_ROW " FROM", space, NULL, &stmt);
    while (rc == 0 && d->goes_on && (step = sqlite3_step(stmt)) != SQLITE_DONE) {
        rc = step == SQLITE_ROW ? schema_row_read(stmt, space, &row) : schema_err(step);
        if (rc == 0 && space == SPACE_SCRIPTS)
            dump_script(d, &row);
        else if (rc == 0 && space == SPACE_LOCKS)
            rc = dump_lock(d, bytes_at(row.key, row.key_len));
        else if (rc == 0)
            rc = dump_key(d, &row);
    }
    sqlite3_finalize(stmt);
    return rc;
}

static int dump_jobs(struct dump *d)
{
    const struct dump_calls *c = d->calls;
    if (c->job_name != NULL && rows_total(d->context.rows, SPACE_JOBS).count > 0)
        job_export_all(
            &(struct job_export){.cx = &d->context, .ctx = c->ctx, .wants = c->job_name, .put = c->job_item});
    return d->out.failed ? STORE_ENOMEM : rows_error(d->context.rows);
}

static void dump_user(void *ctx, struct bytes name, const struct user *u)
{
    struct dump *d = ctx;
    struct buf awaited = {0};
    const struct rotation_summary r = rotation_summarize(u, &awaited);
    const struct dump_user user = {.name = name,
                                   .text = u->text,
                                   .has_recorded_hosts = r.has_recorded_hosts,
                                   .old_hashes = r.old_hashes,
                                   .awaited_hosts = buf_bytes(&awaited),
                                   .rotation_left_ms = r.deadline_ms - (int64_t)d->context.clock_ms};
    d->out.failed = d->out.failed || awaited.failed;
    d->goes_on = d->goes_on && !awaited.failed && d->calls->user(d->calls->ctx, &user);
    buf_release(&awaited);
}

static int dump_users(struct dump *d)
{
    if (d->calls->user != NULL && rows_total(d->context.rows, SPACE_USERS).count > 0)
        users_each(d->context.rows, dump_user, d);
    return d->out.failed ? STORE_ENOMEM : rows_error(d->context.rows);
}

/* A cluster that has never had a job has no Unix time, so the time of the backup is used. */
static int64_t time_of_state(struct dump *d)
{
    struct copy_info info = {0};
    int64_t ms = rows_total(d->context.rows, SPACE_JOBS).count > 0 ? jobs_time_ms(&d->context) : 0;
    return ms == 0 && copy_look(d->path, false, (char[256]){""}, &info) == 0 ? copy_made_ms(d->path, &info) : ms;
}

static int dump_versions(struct dump *d)
{
    struct versions versions = {0};
    const struct dump_calls *c = d->calls;
    d->context.versions = &versions;
    d->goes_on = versions_export(&d->context, &(struct version_export){c->ctx, c->version_rule, c->version});
    d->context.versions = NULL;
    versions_release(&versions);
    return d->out.failed ? STORE_ENOMEM : rows_error(d->context.rows);
}

static int dump_all(struct dump *d)
{
    const struct dump_calls *c = d->calls;
    int rc = 0;
    d->time_ms = time_of_state(d);
    if (c->snapshot != NULL)
        c->snapshot(c->ctx, *d->context.revision, d->time_ms);
    for (unsigned i = 0; rc == 0 && (c->key != NULL || c->any_key != NULL) && i < DATABASES; i++) {
        op_enter_database(&d->context, i);
        rc = dump_space(d, d->context.keys);
    }
    if (rc == 0 && d->goes_on)
        rc = dump_jobs(d);
    if (rc == 0 && d->goes_on && (c->version_rule != NULL || c->version != NULL))
        rc = dump_versions(d);
    if (rc == 0 && c->script != NULL)
        rc = dump_space(d, SPACE_SCRIPTS);
    if (rc == 0 && (c->lock != NULL || c->lock_request != NULL))
        rc = dump_space(d, SPACE_LOCKS);
    return rc == 0 ? dump_users(d) : rc;
}

static int count_all(struct dump *d)
{
    struct op_context *cx = &d->context;
    struct job_key name = {0};
    struct job_queue q;
    uint64_t n_user_rows = rows_total(cx->rows, SPACE_USERS).count;
    d->n_users = n_user_rows - (n_user_rows > 0);
    if (rows_total(cx->rows, SPACE_JOBS).count == 0)
        return 0;
    for (; job_names_seek(cx, JOB_KIND_QUEUE, job_key_bytes(&name), &name); job_key_add_number(&name, 0, 1)) {
        job_queue_open(cx, job_key_bytes(&name), &q);
        for (enum job_state state = JOB_WAITING; state < JOB_STATES; state++)
            d->n_jobs += (uint64_t)q.fields[state];
        rows_trim(cx->rows);
    }
    return d->out.failed ? STORE_ENOMEM : rows_error(cx->rows);
}

static int copy_settings(struct dump *d)
{
    struct bytes map = settings_row_get(d->context.rows);
    return buf_append(d->settings, map.base, map.len) ? rows_error(d->context.rows) : STORE_ENOMEM;
}

static int visit_rows(struct dump *d, struct meta *m, int (*visit)(struct dump *d))
{
    static const struct op_hooks hooks = {.job_owner = &job_owners}; /* An export reads the run of a job. */
    struct op_context *cx = &d->context;
    *cx = (struct op_context){.keyspace.databases = &m->databases,
                              .level = (unsigned)m->level,
                              .revision = &m->revision,
                              .clock_ms = m->clock_ms,
                              .now_ms = m->clock_ms,
                              .scratch = &d->scratch,
                              .hooks = &hooks,
                              .out = &d->out};
    int rc = rows_open(d->db, DUMP_CACHE_BYTES, m->totals, &cx->rows);
    if (rc == 0)
        rc = visit(d);
    rows_close(cx->rows);
    op_scratch_release(&d->scratch);
    return rc;
}

static int visit_file(struct dump *d, const char *path, int (*visit)(struct dump *d), char error[256])
{
    struct meta m = {0};
    int rc = copy_open(path, error, &d->db);
    if (rc != 0)
        return rc;
    rc = schema_meta_load(d->db, &m);
    if (rc == 0)
        rc = visit_rows(d, &m, visit);
    if (rc != 0)
        schema_explain(d->db, rc, "cannot read the rows", error);
    free(m.conf);
    sqlite3_close(d->db);
    return rc;
}

int dump_file(const char *path, const struct dump_calls *calls, char error[256])
{
    if (extract_is(path))
        return extract_read(path, calls, error);
    return visit_file(&(struct dump){.calls = calls, .goes_on = true, .path = path}, path, dump_all, error);
}

int dump_count(const char *path, char error[256], uint64_t *ret_jobs, uint64_t *ret_users)
{
    struct dump d = {0};
    int rc = visit_file(&d, path, count_all, error);
    if (rc == 0) {
        *ret_jobs = d.n_jobs;
        *ret_users = d.n_users;
    }
    return rc;
}

int dump_settings(const char *path, char error[256], struct buf *ret)
{
    return visit_file(&(struct dump){.settings = ret}, path, copy_settings, error);
}
