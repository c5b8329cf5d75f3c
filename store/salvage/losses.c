/* losses.c - ops trust the links between rows, so a structure with a lost row must go as a whole:
 *
 *   a part of a large value      its key and its other parts
 *   a session, lock or waiter    all locks, waiters and ephemeral keys
 *
 * lost_jobs.c handles the rows of queues, workflows and schedules. */
#include "store/salvage/losses.h"
#include "store/base/buf.h"
#include "store/codec/user.h"
#include "store/context/parts.h"
#include "store/coordination/session.h"
#include "store/coordination/session_row.h"
#include "store/records/jobs.h"
#include "store/rows/rows_internal.h"
#include "store/salvage/scan.h"
#include <stdlib.h>

#define ID_BYTES 8 /* The key of a part, the value of its owner and the key of a job record begin with an id. */

static const char *const kinds[SPACE_N] = {
    [SPACE_SESSIONS] = "session", [SPACE_LOCKS] = "lock",      [SPACE_SCRIPTS] = "script",
    [SPACE_PARTS] = "part",       [SPACE_TRASH] = "trash row", [SPACE_WAITS] = "waiter",
    [SPACE_USERS] = "user",       [SPACE_JOBS] = "job row",    [SPACE_SETTINGS] = "settings row"};

/* Returns NULL for any other row. */
static const char *kind_of_job_record(struct bytes key)
{
    int kind = key.len > ID_BYTES && little_u64(key.base) == 0 ? key.base[ID_BYTES] : 0;
    return kind == JOB_KIND_QUEUE      ? "queue"
           : kind == JOB_KIND_WORKFLOW ? "workflow"
           : kind == JOB_KIND_SCHEDULE ? "schedule"
                                       : NULL;
}

struct loss *losses_add(struct losses *l, enum loss_fate fate, enum space space, struct bytes name)
{
    bool is_key = space_has_keys(space);
    const char *record = space == SPACE_JOBS ? kind_of_job_record(name) : NULL;
    if (record != NULL)
        name = bytes_at(name.base + ID_BYTES + 1, name.len - ID_BYTES - 1);
    uint8_t *copy = vec_reserve(&l->all, &l->cap, l->n + 1) ? malloc(name.len + 1) : NULL;
    if (copy == NULL)
        return NULL;
    if (name.len > 0)
        memcpy(copy, name.base, name.len);
    l->all[l->n] = (struct loss){.fate = fate,
                                 .space = space,
                                 .kind = is_key           ? "key"
                                         : record != NULL ? record
                                                          : kinds[space],
                                 .is_internal = space == SPACE_PARTS || space == SPACE_TRASH ||
                                                (space == SPACE_JOBS && record == NULL),
                                 .database = is_key ? (int)database_of_space(l->databases, space) : -1,
                                 .name = copy,
                                 .name_len = name.len,
                                 .count = 1};
    return &l->all[l->n++];
}

static struct bytes name_of(const struct loss *loss)
{
    return bytes_at(loss->name, loss->name_len);
}

bool losses_include(const struct losses *l, enum space space, struct bytes prefix)
{
    for (const struct loss *loss = l->all; loss < l->all + l->n; loss++)
        if (loss->space == space && bytes_have_prefix(name_of(loss), prefix))
            return true;
    return false;
}

bool losses_include_default_user(const struct losses *l)
{
    for (const struct loss *loss = l->all; loss < l->all + l->n; loss++)
        if (loss->space == SPACE_USERS &&
            (loss->fate == LOSS_UNNAMED || bytes_equal(name_of(loss), bytes_of_text(USER_DEFAULT))))
            return true;
    return false;
}

void losses_release(struct losses *l)
{
    for (size_t i = 0; i < l->n; i++)
        free(l->all[i].name);
    free(l->all);
    *l = (struct losses){0};
}

/* ---- Dependent rows ---- */

static bool has_loss_in(const struct losses *l, enum space space)
{
    return losses_include(l, space, bytes_of_text(""));
}

/* The condition may use ?1 for these bytes. */
static int delete_rows(sqlite3 *db, enum space space, const char *condition, struct bytes bytes)
{
    sqlite3_stmt *stmt = NULL;
    bool has_table = false;
    int rc = schema_has(db, space, &has_table);
    if (rc != 0 || !has_table)
        return rc;
    rc = schema_prepare_in(db, "DELETE FROM", space, condition, &stmt);
    if (rc == 0 && sqlite3_bind_parameter_count(stmt) > 0)
        rc = schema_bind_bytes(stmt, 1, bytes.base, bytes.len);
    if (rc == 0)
        rc = schema_run_prepared(stmt);
    sqlite3_finalize(stmt);
    return rc;
}

static int note_owner(void *ctx, const struct scanned *s)
{
    struct losses *l = ctx;
    for (size_t i = 0; parts_of(&s->row).id != 0 && i < l->n; i++)
        if (l->all[i].space == SPACE_PARTS && memcmp(l->all[i].name, s->row.value, ID_BYTES) == 0)
            return losses_add(l, LOSS_DISCARDED, s->row.space, bytes_at(s->row.key, s->row.key_len)) != NULL
                       ? 0
                       : STORE_ENOMEM;
    return 0;
}

/* The trash only frees the parts of deleted values, and may refer to the lost part. */
static int discard_owners(struct losses *l, sqlite3 *db)
{
    for (const struct loss *loss = l->all; loss < l->all + l->n; loss++)
        if (loss->space == SPACE_PARTS && loss->name_len < ID_BYTES)
            return STORE_ECORRUPT;
    int rc = delete_rows(db, SPACE_TRASH, NULL, (struct bytes){0});
    for (enum space space = 0; rc == 0 && space < SPACE_N; space++)
        if (space_has_keys(space))
            rc = scan_rows(&(struct scan){.db = db, .space = space, .each = note_owner, .ctx = l});
    for (const struct loss *loss = l->all; rc == 0 && loss < l->all + l->n; loss++)
        if (loss->space == SPACE_PARTS)
            rc = delete_rows(db, SPACE_PARTS, "substr(key, 1, 8) = substr(?1, 1, 8)", name_of(loss));
        else if (loss->fate == LOSS_DISCARDED)
            rc = delete_rows(db, loss->space, "key = ?1", name_of(loss));
    return rc;
}

/* An empty session lets the log's writes in that session succeed, and releases its jobs when it is closed. */
static int add_empty_session(sqlite3 *db, struct bytes id, const struct meta *m)
{
    static const uint8_t value[AT_NAME];
    const struct row row = {.key_hash = rows_hash_in(SPACE_SESSIONS, id.base, id.len),
                            .key = id.base,
                            .key_len = (uint32_t)id.len,
                            .space = SPACE_SESSIONS,
                            .value = value,
                            .value_len = sizeof value,
                            .expire_ms = (int64_t)m->clock_ms + SESSION_TTL_MS_MAX,
                            .wall_ms = SESSION_TTL_MS_MAX};
    sqlite3_stmt *stmt = NULL;
    int rc = schema_prepare_insert(db, SPACE_SESSIONS, &stmt);
    if (rc == 0)
        rc = schema_row_bind(stmt, &row, row_digest(&row));
    if (rc == 0)
        rc = schema_run_prepared(stmt);
    sqlite3_finalize(stmt);
    return rc;
}

/* The recovery cannot hold a discarded lock for its old holder. Only its grace period is left. */
static int note_lock(void *losses, const struct scanned *s)
{
    struct loss *loss = losses_add(losses, LOSS_DISCARDED, SPACE_LOCKS, bytes_at(s->row.key, s->row.key_len));
    if (loss == nullptr)
        return STORE_ENOMEM;
    loss->why = "it is free after the grace period, even if its lease is longer, so stop its holder";
    return 0;
}

static int discard_locks_and_waiters(struct losses *l, sqlite3 *db, const struct meta *m)
{
    static_assert(ROW_EPHEMERAL == 128, "as in the condition below");
    int rc = scan_rows(&(struct scan){.db = db, .space = SPACE_LOCKS, .each = note_lock, .ctx = l});
    for (enum space space = 0; rc == 0 && space < SPACE_N; space++)
        if (space == SPACE_LOCKS || space == SPACE_WAITS || space_has_keys(space))
            rc = delete_rows(db, space, space_has_keys(space) ? "type & 128" : NULL, (struct bytes){0});
    for (const struct loss *loss = l->all; rc == 0 && loss < l->all + l->n; loss++)
        if (loss->space == SPACE_SESSIONS && loss->fate == LOSS_LOST)
            rc = add_empty_session(db, name_of(loss), m);
    return rc;
}

int losses_discard_dependents(struct losses *l, sqlite3 *db, const struct meta *m)
{
    int rc = has_loss_in(l, SPACE_PARTS) ? discard_owners(l, db) : 0;
    if (rc == 0 && (has_loss_in(l, SPACE_SESSIONS) || has_loss_in(l, SPACE_LOCKS) || has_loss_in(l, SPACE_WAITS)))
        rc = discard_locks_and_waiters(l, db, m);
    return rc;
}
