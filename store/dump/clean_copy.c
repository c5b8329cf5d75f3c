/* clean_copy.c - rewriting drops SQLite's free space. Deleted data also remains in rows:
 *
 *     the replies that a session remembers, such as that of GETDEL
 *     the parts of deleted collections, queues and runs, which are freed incrementally
 *     expired keys that the leader has not removed yet
 *     versions that no rule keeps any more
 *
 * Such data is overwritten with zeros, but every row keeps its length and its links. A recovery may apply a node's log
 * to a backup, and the entries must then take the same revisions and do the same work as they did in the cluster. */
#include "store/dump/clean_copy.h"
#include "store/context/parts.h"
#include "store/coordination/session.h"
#include "store/coordination/session_row.h"
#include "store/files/copy.h"
#include "store/files/rewrite.h"
#include "store/records/job_rows.h"
#include "store/rows/rows_internal.h"
#include "store/versions/key_history.h"
#include <stdlib.h>

constexpr size_t CLEAN_CACHE_BYTES = 4 << 20;
constexpr size_t REFUSAL_BYTES_MIN = 7; /* A shorter reply has at most one byte of data. */

struct dead_part {
    uint64_t id, number;
    enum parts_form form;
};

struct cleaner {
    struct op_context cx;
    struct outcome_buf out; /* Says only whether memory ran out. */
    struct versions versions;
    struct dead_part *dead; /* Sorted by id and number. */
    size_t n_dead, dead_cap;
};

static int error_of(struct cleaner *c)
{
    return c->out.failed ? STORE_ENOMEM : rows_error(c->cx.rows);
}

/* ---- Finding the parts that no live value owns ---- */

static int compare_parts(const void *left, const void *right)
{
    const struct dead_part *a = left, *b = right;
    return a->id != b->id ? (a->id > b->id) - (a->id < b->id) : (a->number > b->number) - (a->number < b->number);
}

static void note_dead(void *cleaner, uint64_t id, uint64_t number, enum parts_form form)
{
    struct cleaner *c = cleaner;
    if (vec_reserve(&c->dead, &c->dead_cap, c->n_dead + 1))
        c->dead[c->n_dead++] = (struct dead_part){id, number, form};
    else
        c->out.failed = true;
    rows_trim(c->cx.rows);
}

static void note_parts_of(struct cleaner *c, const struct row *row)
{
    const struct parts_visitor visitor = {note_dead, c};
    if (row->space == SPACE_TRASH || (row->space == SPACE_JOBS && row->key_len == JOB_TRASH_KEY_BYTES))
        parts_visit_trash(&c->cx, row, &visitor);
    else if (space_has_keys(row->space) && row_is_due(row, c->cx.clock_ms))
        parts_visit(&c->cx, parts_of(row), &visitor);
}

/* A row of the trash expires 1 ms after it was written. */
static int find_dead_parts(struct cleaner *c, sqlite3 *db, enum space space)
{
    sqlite3_stmt *select = nullptr;
    struct row row;
    int step = SQLITE_DONE;
    int rc = schema_prepare_in(db, "SELECT " SCHEMA_ROW " FROM", space, "expire_ms <= ?1 + 1", &select);
    if (rc == 0)
        rc = schema_err(sqlite3_bind_int64(select, 1, (int64_t)c->cx.clock_ms));
    while (rc == 0 && (step = sqlite3_step(select)) == SQLITE_ROW && (rc = schema_row_read(select, space, &row)) == 0)
        note_parts_of(c, &row);
    sqlite3_finalize(select);
    return rc != 0 ? rc : step == SQLITE_DONE ? error_of(c) : schema_err(step);
}

static int begin(void *cleaner, sqlite3 *db, struct meta *m)
{
    struct cleaner *c = cleaner;
    c->cx = (struct op_context){.level = (unsigned)m->level,
                                .clock_ms = m->clock_ms,
                                .keyspace.databases = &m->databases,
                                .versions = &c->versions,
                                .out = &c->out};
    int rc = rows_open(db, CLEAN_CACHE_BYTES, m->totals, &c->cx.rows);
    if (rc == 0 && !version_rules_load(&c->versions, c->cx.rows))
        rc = STORE_ENOMEM;
    for (enum space space = 0; rc == 0 && space < SPACE_N; space++)
        if (m->totals[space].expiring > 0)
            rc = find_dead_parts(c, db, space);
    if (c->n_dead > 0)
        qsort(c->dead, c->n_dead, sizeof *c->dead, compare_parts);
    return rc;
}

/* ---- Blanking rows ---- */

static const struct dead_part *dead_part_of(const struct cleaner *c, const struct row *row)
{
    if (c->n_dead == 0 || (row->space != SPACE_PARTS && row->space != SPACE_JOBS) || row->key_len != PARTS_KEY_BYTES)
        return nullptr;
    const struct dead_part part = {.id = little_u64(row->key), .number = little_u64(row->key + 8)};
    return bsearch(&part, c->dead, c->n_dead, sizeof part, compare_parts);
}

/* Later entries depend on two answers that hold no data: the place of a waiting request, and a temporary refusal. */
static void blank_replies(const struct row *session, uint8_t *value)
{
    const struct bytes answers = session_parse(session).answers;
    struct answer a;
    for (size_t at = 0; answer_next(answers, &at, &a);) {
        struct outcome_buf reply = {.base = value + (a.outcome.base - session->value), .cap = a.outcome.len};
        if (a.outcome.len >= REFUSAL_BYTES_MIN && a.outcome.base[0] != OUTCOME_LATER &&
            !session_answer_is_temporary(a.outcome))
            outcome_padded_refusal(&reply, REFUSAL_ANSWER_NOT_KEPT, a.outcome.len);
    }
}

/* The removal of a key under a rule for versions may still record the key's string. */
static void blank_expired_key(struct cleaner *c, const struct row *row, uint8_t *value)
{
    op_enter_database(&c->cx, database_of_space(*c->cx.keyspace.databases, row->space));
    if (value_has_parts(row->type))
        memset(value + PARTS_HEAD_BYTES, 0, row->value_len - PARTS_HEAD_BYTES);
    else if (value_kind(row->type) == KIND_STRING &&
             version_rule_of(&c->cx, bytes_at(row->key, row->key_len)) == nullptr)
        memset(value, 0, row->value_len);
}

static int edit(void *cleaner, const struct row *row, struct buf *ret_value)
{
    struct cleaner *c = cleaner;
    const struct dead_part *dead = dead_part_of(c, row);
    bool has_expired = space_has_keys(row->space) && row_is_due(row, c->cx.clock_ms);
    if (row->value_len == 0 ||
        (dead == nullptr && !has_expired && row->space != SPACE_SESSIONS && !key_history_owns(row)))
        return 0;
    if (!buf_append(ret_value, row->value, row->value_len))
        return STORE_ENOMEM;
    if (dead != nullptr)
        parts_blank(dead->form, ret_value->base, ret_value->len);
    else if (has_expired)
        blank_expired_key(c, row, ret_value->base);
    else if (row->space == SPACE_SESSIONS)
        blank_replies(row, ret_value->base);
    else
        key_history_blank(&c->cx, row, ret_value->base);
    rows_trim(c->cx.rows);
    return error_of(c);
}

static void end(void *cleaner)
{
    struct cleaner *c = cleaner;
    if (c->cx.rows != nullptr)
        rows_end_reads(c->cx.rows);
    rows_close(c->cx.rows);
    versions_release(&c->versions);
    free(c->dead);
}

/* Closes db. */
static int copy(sqlite3 *db, const char *dest, const struct snapshot_pace *pace, char error[256])
{
    int rc = rewrite_state(db, dest, &(struct rewrite_editor){begin, edit, end, &(struct cleaner){}}, pace, error);
    sqlite3_close(db);
    return rc;
}

int clean_copy_of_node(const char *state, const char *dest, const struct snapshot_pace *pace, char error[256])
{
    sqlite3 *db;
    int rc = schema_open(state, SCHEMA_READ, nullptr, error, &db);
    return rc != 0 ? rc : copy(db, dest, pace, error);
}

int clean_copy_of_file(const char *path, const char *dest, char error[256])
{
    sqlite3 *db;
    int rc = copy_open(path, error, &db);
    return rc != 0 ? rc : copy(db, dest, nullptr, error);
}
