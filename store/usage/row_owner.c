/* row_owner.c - docs/internals/row-format.md and job-format.md specify the rows that this file reads. */
#include "store/usage/row_owner.h"
#include "store/base/little.h"
#include "store/context/row_queue.h"
#include "store/context/version_rules.h"
#include "store/queues/job_queue.h"

#define PART_KEY_BYTES 16
#define RECORD_HEAD_BYTES 9

static_assert(QUEUE_TREES <= ROW_IDS_MAX, "a queue's record owns all of its trees");

static void set_name(struct row_owner *o, enum usage_kind kind, const uint8_t *text, size_t len, size_t from)
{
    o->has_name = from <= len;
    o->name = o->has_name ? bytes_at(text + from, len - from) : (struct bytes){0};
    o->kind = kind;
}

static void name_by_key(struct row_owner *o, enum usage_kind kind, const struct row *row, size_t from)
{
    set_name(o, kind, row->key, row->key_len, from);
}

static void add_id(struct row_owner *o, const uint8_t *text, size_t len, size_t at)
{
    if (at + sizeof(uint64_t) <= len && little_u64(text + at) != 0)
        o->ids[o->n_ids++] = little_u64(text + at);
}

static void read_wait_row(const struct row *row, struct row_owner *o)
{
    switch (row->key[0]) {
    case 'r': /* A holder or waiter of a lock. */
    case 'l': /* A session's lock, by its name */
        name_by_key(o, USAGE_LOCKS, row, 9);
        break;
    case 'n': /* and by its number. */
        set_name(o, USAGE_LOCKS, row->value, row->value_len, 0);
        break;
    case QUEUE_LOCK_HOLDERS:
    case QUEUE_LOCK_WAITERS:
    case QUEUE_LOCK_SESSION:
    case QUEUE_LOCK_OWNER:
    case QUEUE_LOCK_ENTRIES:
        name_by_key(o, USAGE_LOCKS, row, 17);
        break;
    }
}

static void read_record(const struct row *row, struct row_owner *o)
{
    switch (row->key[RECORD_HEAD_BYTES - 1]) {
    case JOB_KIND_QUEUE:
        name_by_key(o, USAGE_JOBS, row, RECORD_HEAD_BYTES);
        for (size_t i = 0; i < QUEUE_TREES; i++)
            add_id(o, row->value, row->value_len, QUEUE_RECORD_TREES_AT + i * JOB_TREE_REF_BYTES);
        break;
    case JOB_KIND_SCHEDULE:
    case JOB_KIND_SCHEDULE_PAYLOAD:
    case JOB_KIND_CLAIM:
        name_by_key(o, USAGE_JOBS, row, RECORD_HEAD_BYTES);
        break;
    case JOB_KIND_WORKFLOW:
        name_by_key(o, USAGE_RUNS, row, RECORD_HEAD_BYTES);
        add_id(o, row->value, row->value_len, 0);
        break;
    case VERSION_ROW_HEAD:
        name_by_key(o, USAGE_VERSIONS, row, RECORD_HEAD_BYTES + 1);
        break;
    case VERSION_ROW_PAGE:
        name_by_key(o, USAGE_VERSIONS, row, RECORD_HEAD_BYTES + 9);
        break;
    }
}

void row_owner_read(const struct row *row, struct row_owner *ret)
{
    ret->has_name = false;
    ret->n_ids = 0;
    if (space_has_keys(row->space)) {
        name_by_key(ret, value_has_parts(row->type) ? USAGE_COLLECTIONS : USAGE_KEYS, row, 0);
        if (ret->kind == USAGE_COLLECTIONS)
            add_id(ret, row->value, row->value_len, 0);
    } else if (row->space == SPACE_LOCKS) {
        name_by_key(ret, USAGE_LOCKS, row, 0);
    } else if (row->space == SPACE_WAITS && row->key_len > 0) {
        read_wait_row(row, ret);
    } else if (row->space == SPACE_JOBS && row->key_len >= RECORD_HEAD_BYTES && little_u64(row->key) == 0) {
        read_record(row, ret);
    } else if ((row->space == SPACE_JOBS || row->space == SPACE_PARTS) && row->key_len == PART_KEY_BYTES) {
        add_id(ret, row->key, row->key_len, 0);
    }
}
