/* lost_jobs.c - copies what can be read into an empty space, with the functions that commands use. Those derive all
 * indexes again, so a lost row of an index costs nothing. Unfinished imports and the trash are not copied. */
#include "store/salvage/lost_jobs.h"
#include "store/base/buf.h"
#include "store/base/little.h"
#include "store/context/btree_internal.h"
#include "store/queues/job_batches.h"
#include "store/queues/job_ids.h"
#include "store/queues/job_queue_keys.h"
#include "store/queues/job_record.h"
#include "store/records/job_time.h"
#include "store/queues/queue_ops.h"
#include "store/workflows/workflow.h"
#include "store/rows/rows_internal.h"
#include "store/salvage/scan.h"
#include "store/schedules/schedule_user.h"
#include "store/versions/version_copy.h"
#include <stdlib.h>

#define ID_BYTES 8
#define CACHE_BYTES (64u << 20)
/* The ids of new trees come from a revision that no cluster reaches. The state's own revision must stay as it is,
 * because the tokens in later log entries depend on it. */
#define SCRATCH_REVISION (UINT64_C(1) << 62)

struct leaf {
    uint64_t tree, number;
};

struct rebuild {
    struct op_context from, to;
    struct losses *losses;
    struct leaf *leaves; /* Sorted. A leaf is found here even if the nodes above it are lost. */
    size_t n_leaves, leaves_cap;
};

/* The work on one queue. */
struct queue_copy {
    struct rebuild *r;
    struct job_queue old, new;
    int64_t n_missing; /* Jobs that are neither restored nor named yet. */
};

static struct loss *report(struct rebuild *r, enum loss_fate fate, const char *kind, struct bytes name)
{
    struct loss *loss = losses_add(r->losses, fate, SPACE_JOBS, name);
    if (loss != NULL) {
        loss->kind = kind;
        loss->is_internal = false;
    }
    r->to.out->failed |= loss == NULL;
    return loss;
}

/* ---- Leaves ---- */

static int note_leaf(void *ctx, const struct scanned *s)
{
    struct rebuild *r = ctx;
    const struct row *row = &s->row;
    if (row->key_len != 2 * ID_BYTES || little_u64(row->key) == 0 || row->value[0] != 0)
        return 0;
    if (!vec_reserve(&r->leaves, &r->leaves_cap, r->n_leaves + 1))
        return STORE_ENOMEM;
    r->leaves[r->n_leaves++] = (struct leaf){little_u64(row->key), little_u64(row->key + ID_BYTES)};
    return 0;
}

static int by_tree(const void *a, const void *b)
{
    uint64_t x = ((const struct leaf *)a)->tree, y = ((const struct leaf *)b)->tree;
    return (x > y) - (x < y);
}

/* Visits the entries that can be read, in no order. */
static void each_entry(struct queue_copy *c, enum queue_tree which,
                       void (*visit)(struct queue_copy *c, struct btree_entry entry))
{
    struct rebuild *r = c->r;
    struct btree_node node;
    const struct leaf wanted = {.tree = c->old.trees[which].head.id};
    const struct leaf *leaf = r->n_leaves == 0 ? NULL : bsearch(&wanted, r->leaves, r->n_leaves, sizeof *leaf, by_tree);
    while (leaf != NULL && leaf > r->leaves && leaf[-1].tree == wanted.tree)
        leaf--;
    for (; leaf != NULL && leaf < r->leaves + r->n_leaves && leaf->tree == wanted.tree; leaf++) {
        const struct row *row = parts_get(&r->from, leaf->tree, leaf->number);
        btree_node_load(&node, row != NULL ? row_bytes(row) : bytes_at(NULL, 0));
        for (unsigned at = 0; at < btree_node_n(&node); at++) {
            struct btree_cell cell = btree_node_cell(&node, at);
            struct btree_entry entry = {.key = cell.key, .value = cell.value};
            if (cell.overflow == 0 || btree_get_overflow(queue_tree(&c->old, which), cell.overflow, &entry))
                visit(c, entry);
        }
    }
}

/* ---- Queues ---- */

static void report_job(struct queue_copy *c, enum loss_fate fate, struct bytes id)
{
    struct job_key name = {0};
    job_key_add(&name, c->old.name);
    job_key_add_number(&name, ':', 1);
    job_key_add(&name, id);
    report(c->r, fate, "job", job_key_bytes(&name));
}

static void copy_entry(struct queue_copy *c, struct btree_entry entry)
{
    btree_put(queue_tree(&c->new, TREE_JOBS), entry.key, entry.value, NULL);
}

/* Is the place of one of its texts in a lost row? */
static bool may_lack_text(struct queue_copy *c, const struct job *job)
{
    struct btree *t = queue_tree(&c->old, TREE_JOBS);
    for (enum job_text which = JOB_RESULT; which < JOB_TEXTS; which++) {
        struct job_key key;
        struct btree_entry entry;
        bool exists;
        struct bytes name = job_text_key(job_name_bytes(&job->id), which, &key);
        if (!btree_seek(t, name, &exists) || (exists && !btree_get(t, name, &entry)))
            return true;
    }
    return false;
}

/* Removes the entries of jobs that lack their record or their payload. */
static void index_jobs(struct queue_copy *c)
{
    struct btree *t = queue_tree(&c->new, TREE_JOBS);
    struct btree_entry entry;
    struct job job;
    struct bytes payload;
    bool lacks_entries = btree_count(t) < btree_count(queue_tree(&c->old, TREE_JOBS));
    for (uint64_t rank = 0; btree_at(t, rank, &entry);) {
        struct job_key prefix = {0};
        job_key_add(&prefix, bytes_at(entry.key.base, entry.key.len - 1));
        uint64_t end = btree_rank_after_prefix(t, job_key_bytes(&prefix));
        if (!job_queue_find(&c->new, bytes_at(prefix.base + 1, prefix.len - 1), &job) ||
            !job_queue_text(&c->new, &job, JOB_PAYLOAD, &payload)) {
            btree_delete_range(t, rank, end - rank);
            continue;
        }
        job_queue_index(&c->new, &job);
        if (lacks_entries && may_lack_text(c, &job))
            report_job(c, LOSS_UNVERIFIED, job_name_bytes(&job.id));
        c->n_missing--;
        rank = end;
    }
}

/* A batch also counts the jobs that retention has removed. Its lost, unfinished jobs count as dead, so that a waiter
 * does not take the batch for a success. */
static void restore_batch(struct queue_copy *c, struct btree_entry entry)
{
    struct job_key value;
    struct job_batch old, new;
    job_record_decode_batch(entry.value, &old);
    if (!job_queue_batch(&c->new, bytes_at(entry.key.base + 2, entry.key.len - 2), &new))
        return;
    old.dead = old.total - old.done - old.canceled - job_batch_pending(&new);
    old.kept = new.kept;
    btree_put(queue_tree(&c->new, TREE_REST), entry.key, job_record_encode_batch(&old, &value), NULL);
}

static void read_index_entry(struct queue_copy *c, struct btree_entry entry)
{
    struct job job;
    if (entry.key.base[0] == KEY_BATCH) {
        restore_batch(c, entry);
    } else if (entry.key.base[0] == KEY_START) {
        c->new.fields[QUEUE_RECENT_STARTS] += btree_put(queue_tree(&c->new, TREE_REST), entry.key, entry.value, NULL);
    } else if (entry.key.base[0] < JOB_STATES && !job_queue_find(&c->new, entry.value, &job)) {
        report_job(c, LOSS_LOST, entry.value);
        c->n_missing--;
    }
}

static void copy_queue(struct rebuild *r, struct bytes name)
{
    struct queue_copy c;
    c.r = r;
    c.n_missing = 0;
    job_queue_open(&r->from, name, &c.old);
    job_queue_open(&r->to, name, &c.new);
    job_queue_create(&c.new);
    for (enum queue_field i = QUEUE_SEQUENCE; i < QUEUE_SETTINGS_END; i++)
        c.new.fields[i] = c.old.fields[i];
    c.new.fields[QUEUE_DEFINED] = c.old.fields[QUEUE_DEFINED];
    for (enum job_state state = 0; state < JOB_STATES; state++)
        c.n_missing += c.old.fields[state];
    each_entry(&c, TREE_JOBS, copy_entry);
    index_jobs(&c);
    for (enum queue_tree which = TREE_WAITING; which < QUEUE_TREES; which++)
        each_entry(&c, which, read_index_entry);
    struct loss *rest = c.n_missing > 0 ? report(r, LOSS_UNNAMED, "job", name) : NULL;
    if (rest != NULL)
        rest->count = (uint64_t)c.n_missing;
    job_queue_close(&c.new);
}

/* ---- Workflows ---- */

/* A tree without entries may have no root. */
static bool is_run_intact(struct rebuild *r, struct workflow *w)
{
    struct btree_entry entry;
    uint64_t n = 0;
    while (btree_at(&w->tree.tree, n, &entry))
        n++;
    if (n > 0)
        return n == btree_count(&w->tree.tree);
    uint8_t id[ID_BYTES];
    little_put_u64(id, w->tree.head.id);
    return w->run.n_steps + w->run.n_signals == 0 && !losses_include(r->losses, SPACE_JOBS, bytes_at(id, sizeof id));
}

static void copy_run(struct rebuild *r, struct bytes name)
{
    struct workflow old, new;
    struct btree_entry entry;
    struct job_queue q;
    struct job job;
    workflow_open(&r->from, name, &old);
    if (!is_run_intact(r, &old)) {
        report(r, LOSS_DISCARDED, "workflow", name);
        return;
    }
    workflow_open(&r->to, name, &new);
    workflow_create(&new);
    for (uint64_t rank = 0; btree_at(&old.tree.tree, rank, &entry); rank++)
        btree_put(&new.tree.tree, entry.key, entry.value, NULL);
    new.run = old.run;
    if (new.run.job_token != 0 &&
        !(job_queue_open(&r->to, workflow_queue_name(&new.run), &q) &&
          job_queue_find(&q, job_name_bytes(&new.run.job_id), &job) && queue_job_is_held(&job, new.run.job_token)))
        new.run.job_token = 0;
    workflow_store(&new);
}

/* ---- Records ---- */

static bool copy_record(struct rebuild *r, enum job_kind kind, struct bytes name)
{
    const struct row *row = jobs_record(&r->from, kind, name);
    if (row != NULL)
        jobs_put_record(&r->to, kind, name, row_bytes(row), row->expire_ms);
    return row != NULL;
}

/* A schedule keeps its user. It is paused if that user is lost, or was removed: the copy has a new version, so a later
 * user of the same name would pass for the schedule's own. */
static void copy_schedule(struct rebuild *r, struct bytes name)
{
    struct schedule s;
    struct user_name user;
    if (!schedule_load(&r->from, name, &s) || !copy_record(r, JOB_KIND_SCHEDULE_PAYLOAD, name)) {
        report(r, LOSS_DISCARDED, "schedule", name);
        return;
    }
    copy_record(r, JOB_KIND_SCHEDULE, name);
    bool is_user_lost = !job_names_find(&r->from, JOB_KIND_SCHEDULE, name, &user);
    r->to.caller.name = user_name_bytes(&user);
    job_names_add(&r->to, JOB_KIND_SCHEDULE, name);
    r->to.caller = (struct caller){};
    if (r->from.level < LEVEL_SEVENTH)
        return;
    if (!is_user_lost && schedule_stop_for(&r->from, &s, user_name_bytes(&user)) != STOP_USER_REMOVED)
        return;
    schedule_pause(&r->to, &s, PAUSE_BY_COMMAND);
    struct loss *paused = report(r, LOSS_PAUSED, "schedule", name);
    if (paused != nullptr)
        paused->why = is_user_lost ? "the name of its user is lost" : "its user was removed";
}

/* `kind` is 0 for a row that is not a record. */
static struct bytes record_name(const struct row *row, int *ret_kind)
{
    *ret_kind = little_u64(row->key) == 0 ? row->key[ID_BYTES] : 0;
    return *ret_kind != 0 ? bytes_at(row->key + ID_BYTES + 1, row->key_len - ID_BYTES - 1) : bytes_at(NULL, 0);
}

static int copy_unless_run(void *ctx, const struct scanned *s)
{
    struct rebuild *r = ctx;
    int kind;
    struct bytes name = record_name(&s->row, &kind);
    if (kind == JOB_KIND_QUEUE)
        copy_queue(r, name);
    else if (kind == VERSION_ROW_HEAD)
        versions_salvage_key(&r->from, &r->to, name);
    else if (kind == JOB_KIND_SCHEDULE)
        copy_schedule(r, name);
    else if (kind == JOB_KIND_CLAIM && copy_record(r, kind, name))
        job_names_add(&r->to, kind, name);
    return 0;
}

static int copy_if_run(void *ctx, const struct scanned *s)
{
    int kind;
    struct bytes name = record_name(&s->row, &kind);
    if (kind == JOB_KIND_WORKFLOW)
        copy_run(ctx, name);
    return 0;
}

/* A run refers to its job, so the queues come first. */
static int copy_all(struct rebuild *r, sqlite3 *db, uint64_t revision)
{
    int rc = scan_rows(&(struct scan){.db = db, .space = SPACE_JOBS, .each = note_leaf, .ctx = r});
    if (r->n_leaves > 0)
        qsort(r->leaves, r->n_leaves, sizeof *r->leaves, by_tree);
    copy_record(r, JOB_KIND_SHARED, bytes_of_text(JOB_TIME_RECORD));
    copy_record(r, JOB_KIND_SHARED, bytes_of_text(JOB_IDS_RECORD));
    versions_salvage_rules(&r->from, &r->to, revision);
    if (rc == 0)
        rc = scan_rows(&(struct scan){.db = db, .space = SPACE_JOBS, .each = copy_unless_run, .ctx = r});
    if (rc == 0)
        rc = scan_rows(&(struct scan){.db = db, .space = SPACE_JOBS, .each = copy_if_run, .ctx = r});
    if (rc == 0 && (rc = rows_error(r->from.rows)) == 0)
        rc = r->to.out->failed ? STORE_ENOMEM : rows_error(r->to.rows);
    return rc;
}

/* ---- The state file ---- */

struct writer {
    sqlite3_stmt *insert;
    uint64_t revision;
    int rc;
};

static bool write_row(void *ctx, const struct row *row)
{
    struct writer *w = ctx;
    struct row stored = *row;
    stored.version = w->revision;
    if ((w->rc = schema_row_bind(w->insert, &stored, row_digest(&stored))) == 0)
        w->rc = schema_run_prepared(w->insert);
    return w->rc == 0;
}

static int replace_rows(struct rows *rows, sqlite3 *db, uint64_t revision)
{
    struct writer w = {.revision = revision};
    w.rc = schema_run(db, "BEGIN; DELETE FROM job_rows");
    if (w.rc == 0 && (w.rc = schema_prepare_insert(db, SPACE_JOBS, &w.insert)) == 0)
        rows_walk_in(rows, SPACE_JOBS, 0, write_row, &w);
    sqlite3_finalize(w.insert);
    return w.rc;
}

int lost_jobs_rebuild(struct losses *l, sqlite3 *db, const struct meta *m, int64_t unix_ms)
{
    static const struct rows_total empty[SPACE_N];
    const struct command wall_clock = {.n_nums = JOB_NUMS, .nums = {[JOB_NUM_WALL] = unix_ms}};
    struct outcome_buf out = {0};
    uint64_t revision = SCRATCH_REVISION, databases = m->databases;
    struct rebuild r = {.losses = l};
    r.from = r.to = (struct op_context){.level = (unsigned)m->level,
                                        .revision = &revision,
                                        .keyspace.databases = &databases,
                                        .clock_ms = m->clock_ms,
                                        .now_ms = m->clock_ms,
                                        .nesting.command = &wall_clock,
                                        .out = &out};
    struct versions old_versions = {0}, new_versions = {0};
    struct op_scratch scratch = {0};
    r.from.versions = &old_versions;
    r.to.versions = &new_versions;
    r.to.scratch = &scratch;
    int rc = schema_run(db, "COMMIT");
    if (rc == 0 && (rc = rows_open(db, CACHE_BYTES, m->totals, &r.from.rows)) == 0 &&
        (rc = rows_open(db, 0, empty, &r.to.rows)) == 0)
        rc = copy_all(&r, db, m->revision);
    rows_close(r.from.rows);
    if (rc == 0)
        rc = replace_rows(r.to.rows, db, m->revision);
    rows_close(r.to.rows);
    free(r.leaves);
    versions_release(&old_versions);
    versions_release(&new_versions);
    op_scratch_release(&scratch);
    return rc;
}
