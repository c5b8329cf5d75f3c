/* fill.c - each part of a collection becomes a row when it arrives, so no collection is held in memory. */
#include "node/cli/sql/fill.h"

#define NONE ((struct sql_cell){0})
#define INSERT(f, table, ...)                                                                                          \
    sql_database_insert((f)->database, table, (const struct sql_cell[SQL_COLUMNS_MAX]){__VA_ARGS__})

static struct sql_cell text(struct bytes bytes)
{
    return (struct sql_cell){true, bytes, VALUE_RAW};
}

static struct sql_cell word(const char *name)
{
    return name != NULL ? text(bytes_of_text(name)) : NONE;
}

static struct sql_cell nonempty(struct bytes bytes)
{
    return bytes.len > 0 ? text(bytes) : NONE;
}

static struct sql_cell number(int64_t n)
{
    return (struct sql_cell){true, .number = n};
}

static struct sql_cell nonzero(int64_t n)
{
    return n != 0 ? number(n) : NONE;
}

static struct sql_cell type_name(enum value_type type)
{
    return word(record_can_hold(type) ? record_type_name(type) : version_type_name(type));
}

static bool wants(const struct sql_fill *f, enum sql_table_id table)
{
    return f->database->inserts[table] != NULL;
}

static void remember(struct sql_fill *f, struct buf *copy, struct bytes bytes)
{
    copy->len = 0;
    if (!buf_append(copy, bytes.base, bytes.len))
        job_fail(f->database->job, JOB_OUTPUT, "out of memory");
}

static bool goes_on(void *ctx)
{
    const struct sql_fill *f = ctx;
    return f->database->job->fault == JOB_FINE;
}

/* ---- Keys ---- */

static bool insert_key(struct sql_fill *f, struct sql_cell value, struct sql_cell size)
{
    const struct dump_key *k = &f->key;
    return INSERT(f, TABLE_KEYS, text(k->name), type_name(k->type), value, value, size, nonzero((int64_t)k->version),
                  number(k->expires_at_ms), number(k->is_ephemeral), number(k->database));
}

static bool on_key(void *ctx, const struct dump_key *key)
{
    struct sql_fill *f = ctx;
    bool has_fields = key->type == VALUE_HASH || key->type == VALUE_STREAM;
    bool wants_parts = value_has_parts(key->type) && wants(f, has_fields ? TABLE_FIELDS : TABLE_MEMBERS);
    if (!(wants_parts || wants(f, TABLE_KEYS)) || !sink_select(f->selection, key->database, key->name))
        return false;
    remember(f, &f->name, key->name);
    f->key = *key;
    f->key.name = buf_bytes(&f->name);
    f->entry.len = 0;
    f->n_parts = f->size = 0;
    return true;
}

static void insert_field(struct sql_fill *f, struct bytes value)
{
    INSERT(f, TABLE_FIELDS, text(f->key.name), text(buf_bytes(&f->field)), text(value), text(value),
           nonempty(buf_bytes(&f->entry)), number(f->key.database));
}

static void insert_member(struct sql_fill *f, struct bytes member, struct sql_cell score)
{
    INSERT(f, TABLE_MEMBERS, text(f->key.name), text(member), text(member), score,
           f->key.type == VALUE_SET ? NONE : number(f->size), number(f->key.database));
    f->size++;
}

static void on_stream_item(void *ctx, enum stream_item item, size_t n_parts)
{
    struct sql_fill *f = ctx;
    (void)n_parts;
    f->item = item;
    f->n_parts = 0;
    f->size += item == STREAM_ITEM_ENTRY;
}

static void on_part(void *ctx, struct bytes part)
{
    struct sql_fill *f = ctx;
    enum value_type type = f->key.type;
    int64_t at = f->n_parts++;
    if (!goes_on(f) || (type == VALUE_STREAM && f->item != STREAM_ITEM_ENTRY))
        return;
    if (type == VALUE_LIMIT || type == VALUE_BREAKER) {
        insert_key(f, NONE, NONE);
    } else if (!value_has_parts(type)) {
        insert_key(f, (struct sql_cell){true, part, type}, number((int64_t)part.len));
    } else if (type == VALUE_LIST || type == VALUE_SET) {
        insert_member(f, part, NONE);
    } else if (type == VALUE_STREAM && at == 0) {
        remember(f, &f->entry, part);
    } else if (at % 2 == (type == VALUE_STREAM)) {
        remember(f, &f->field, part);
    } else if (type == VALUE_ZSET) {
        insert_member(f, buf_bytes(&f->field), text(part));
    } else {
        insert_field(f, part);
        f->size += type == VALUE_HASH;
    }
}

static bool on_key_end(void *ctx)
{
    struct sql_fill *f = ctx;
    return goes_on(f) && (!value_has_parts(f->key.type) || insert_key(f, NONE, number(f->size)));
}

static bool on_version(void *ctx, unsigned database, struct bytes key, const struct version *v)
{
    struct sql_fill *f = ctx;
    const struct sql_cell value = {(v->flags & VERSION_HAS_VALUE) != 0, v->value, v->type};
    return !sink_select(f->selection, database, key) ||
           INSERT(f, TABLE_VERSIONS, text(key), number((int64_t)v->at.revision), number(v->at.time_ms),
                  nonempty(v->author.user), nonempty(v->author.address), nonempty(v->author.client), text(v->event),
                  type_name(v->type), value, value, nonzero(v->ttl_ms), number((v->flags & VERSION_IS_EPHEMERAL) != 0),
                  number((v->flags & VERSION_IS_IMPORTED) != 0), number(database));
}

static bool on_lock_request(void *ctx, const struct dump_lock_request *r)
{
    struct sql_fill *f = ctx;
    return !sink_name_matches(f->selection, r->name) ||
           INSERT(f, TABLE_LOCKS, text(r->name), word(r->holds ? "held" : "waiting"), nonempty(r->client),
                  nonempty(r->owner), nonzero((int64_t)r->session), number((int64_t)r->token),
                  word(r->is_shared ? "shared" : "exclusive"), nonzero(r->permits), number(r->since_ms),
                  number(r->until_ms));
}

/* ---- Jobs, runs and schedules ---- */

static bool on_job_name(void *ctx, struct bytes name)
{
    struct sql_fill *f = ctx;
    return sink_name_matches(f->selection, name);
}

static void set_field(struct job_item *item, enum item_field field, struct sql_cell cell)
{
    item->has[field] = cell.is_set;
    item->text[field] = cell.text;
    item->number[field] = cell.number;
}

/* Adds what an item's place among the others implies, and undoes what an export does to an active job. */
static void complete_item(const struct sql_fill *f, struct job_item *item)
{
    for (const struct field_row *row = job_item_fields(item->kind); row->name != NULL; row++)
        if (row->type == FIELD_IS_CHOICE && (item->has[row->field] || row->field != FIELD_ENDING)) {
            item->has[row->field] = true; /* An export leaves out the first choice. */
            item->text[row->field] = bytes_of_text(row->choices[item->number[row->field]]);
        }
    if (item->kind == ITEM_STEP || item->kind == ITEM_STEP_ATTEMPT || item->kind == ITEM_MAP_ITEM) {
        set_field(item, FIELD_RUN, text(item->text[FIELD_NAME]));
        set_field(item, FIELD_KEY, f->position > 0 ? text(buf_bytes(&f->step)) : NONE);
        set_field(item, FIELD_CURRENT, nonzero(f->position));
        set_field(item, FIELD_PARENT_INDEX, number(f->n_items));
    } else if (item->kind == ITEM_JOB_ATTEMPT) {
        set_field(item, FIELD_QUEUE, text(item->text[FIELD_NAME]));
    } else if (item->has[FIELD_ACTIVE]) {
        set_field(item, FIELD_STATE, word("active"));
        set_field(item, FIELD_ERROR, (struct sql_cell){item->has[FIELD_ACTIVE_ERROR], item->text[FIELD_ACTIVE_ERROR]});
        set_field(item, FIELD_FINISHED_AT, NONE);
    }
}

static bool insert_item(struct sql_fill *f, enum sql_table_id table, const struct job_item *exported)
{
    struct sql_cell cells[SQL_COLUMNS_MAX], *cell = cells;
    if (!wants(f, table))
        return true;
    struct job_item item = *exported;
    complete_item(f, &item);
    for (const struct sql_column *c = sql_tables[table].columns; c->name != NULL; c++, cell++) {
        *cell = (struct sql_cell){item.has[c->field], item.text[c->field], item.number[c->field]};
        if (c->kind == COLUMN_VALUE)
            cell->number = item.number[c->type_field]; /* The number of FIELD_NAME, the default, is VALUE_RAW. */
        if (c->kind == COLUMN_DUE)
            cell->number += f->time_ms;
    }
    return goes_on(f) && sql_database_insert(f->database, table, cells);
}

static bool on_job_item(void *ctx, const struct job_item *item)
{
    struct sql_fill *f = ctx;
    switch (item->kind) {
    case ITEM_JOB:
        return insert_item(f, TABLE_JOBS, item);
    case ITEM_JOB_ATTEMPT:
    case ITEM_STEP_ATTEMPT:
        return insert_item(f, TABLE_ATTEMPTS, item);
    case ITEM_SIGNAL:
        return insert_item(f, TABLE_SIGNALS, item);
    case ITEM_EVENT:
        return insert_item(f, TABLE_EVENTS, item);
    case ITEM_SCHEDULE:
        return insert_item(f, TABLE_SCHEDULES, item);
    case ITEM_WORKFLOW:
        f->position = 0;
        return insert_item(f, TABLE_RUNS, item);
    case ITEM_STEP:
        remember(f, &f->step, item->text[FIELD_ID]);
        f->position++;
        f->n_items = 0;
        return insert_item(f, TABLE_STEPS, item);
    case ITEM_MAP_ITEM:
        f->n_items++;
        return insert_item(f, TABLE_ITEMS, item);
    default:
        return true;
    }
}

/* ---- All of it ---- */

static void on_snapshot(void *ctx, uint64_t revision, int64_t time_ms)
{
    struct sql_fill *f = ctx;
    f->time_ms = time_ms;
    INSERT(f, TABLE_SNAPSHOT, number((int64_t)revision), number(time_ms));
}

struct dump_calls sql_fill_calls(struct sql_fill *f)
{
    bool wants_keys = wants(f, TABLE_KEYS) || wants(f, TABLE_FIELDS) || wants(f, TABLE_MEMBERS), wants_jobs = false;
    for (enum sql_table_id table = TABLE_JOBS; table <= TABLE_SCHEDULES; table++)
        wants_jobs = wants_jobs || wants(f, table);
    return (struct dump_calls){.ctx = f,
                               .snapshot = on_snapshot,
                               .any_key = wants_keys ? on_key : NULL,
                               .part = on_part,
                               .item = on_stream_item,
                               .end = on_key_end,
                               .job_name = wants_jobs ? on_job_name : NULL,
                               .job_item = on_job_item,
                               .version = wants(f, TABLE_VERSIONS) ? on_version : NULL,
                               .lock_request = wants(f, TABLE_LOCKS) ? on_lock_request : NULL};
}

void sql_fill_release(struct sql_fill *f)
{
    buf_release(&f->name);
    buf_release(&f->field);
    buf_release(&f->entry);
    buf_release(&f->step);
}
