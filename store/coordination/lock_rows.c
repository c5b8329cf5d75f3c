/* lock_rows.c - a lock has a row in SPACE_LOCKS, under its name, while it has a holder. The value starts with
 *
 *     u32 holders, u32 waiters, u32 permits, u32 form (0: packed, 1: spread)
 *
 * In a packed lock the records follow, and the row expires at the nearest of their deadlines. A record is
 *
 *     u64 session, u64 token, i64 until, u64 since, i64 lease, i64 longest (all ms), u32 permits, u16 flags, u16 depth
 *
 * In a spread lock the u64 session and u64 token of the first holder follow, then the u64 permits taken. That row does
 * not expire. Each record is a row in SPACE_WAITS that expires at the record's deadline. Its key is 'r', the u64 token
 * and the name; its value is the record and a u8 that is 1 for a holder. The token is in the queue of the holders or of
 * the waiters, and in the queue of its session (row_queue.h).
 *
 * From feature level 5, the value of a record with an owner goes on with the u64 requester, the u64 entry and the
 * owner's name. Its token is also in the queue of that owner. Once it holds the lock, its session is 0, it is in no
 * session's queue, and it has a queue of entries. The lock's row ends with the owner of the first holder. The record of
 * a run (lock_runs.h) has the same form, but is only in the queue of the holders or of the waiters. So is a hold of
 * the recovery (lock_recovery.h).
 *
 * The view `locks` in schema.c reads the first 32 bytes, which are the same in both forms. */
#include "store/coordination/lock_rows.h"
#include "store/base/little.h"
#include "store/codec/level.h"
#include "store/coordination/job_hooks.h"
#include <assert.h>
#include <string.h>
#include <xxhash.h>

#define HEAD_BYTES 16
#define RECORD_BYTES 56
#define SPREAD_BYTES (HEAD_BYTES + 24)
#define OWNER_AT (RECORD_BYTES + 17)
#define RECORD_KEY_MARK 'r'
#define RECORD_KEY_HEAD_BYTES 9

/* ---- Encoding ---- */

static void record_read(const uint8_t *at, struct lock_record *r)
{
    *r = (struct lock_record){.session = little_u64(at),
                              .token = little_u64(at + 8),
                              .until_ms = (int64_t)little_u64(at + 16),
                              .since_ms = little_u64(at + 24),
                              .lease_ms = (int64_t)little_u64(at + 32),
                              .longest_ms = (int64_t)little_u64(at + 40),
                              .permits = little_u32(at + 48),
                              .flags = little_u16(at + 52),
                              .depth = little_u16(at + 54)};
}

static void record_write(uint8_t *at, const struct lock_record *r)
{
    little_put_u64(at, r->session);
    little_put_u64(at + 8, r->token);
    little_put_u64(at + 16, (uint64_t)r->until_ms);
    little_put_u64(at + 24, r->since_ms);
    little_put_u64(at + 32, (uint64_t)r->lease_ms);
    little_put_u64(at + 40, (uint64_t)r->longest_ms);
    little_put_u32(at + 48, r->permits);
    little_put_u16(at + 52, r->flags);
    little_put_u16(at + 54, r->depth);
}

static void head_read(const struct row *row, struct lock *l)
{
    assert(row->value_len >= HEAD_BYTES);
    l->n_holders = little_u32(row->value);
    l->n_waiters = little_u32(row->value + 4);
    l->permits = little_u32(row->value + 8);
    l->is_spread = little_u32(row->value + 12) != 0;
    assert(l->is_spread ? row->value_len >= SPREAD_BYTES && row->value_len <= SPREAD_BYTES + LOCK_OWNER_BYTES_MAX
                        : row->value_len == HEAD_BYTES + (size_t)lock_n_records(l) * RECORD_BYTES);
}

static void head_write(uint8_t *value, const struct lock *l)
{
    little_put_u32(value, l->n_holders);
    little_put_u32(value + 4, l->n_waiters);
    little_put_u32(value + 8, l->permits);
    little_put_u32(value + 12, l->is_spread);
}

/* ---- Records of a packed lock ---- */

/* False unless i is below end. */
static bool packed_get(const struct lock *l, uint32_t i, uint32_t end, struct lock_record *ret)
{
    if (i >= end)
        return false;
    *ret = l->records[i];
    ret->holds = i < l->n_holders;
    ret->at = i;
    return true;
}

static bool packed_of_session(const struct lock *l, uint32_t from, uint64_t session, struct lock_record *ret)
{
    while (from < lock_n_records(l) && l->records[from].session != session)
        from++;
    return packed_get(l, from, lock_n_records(l), ret);
}

/* ---- Records of a spread lock ---- */

struct record_key {
    uint8_t base[RECORD_KEY_HEAD_BYTES + LOCK_NAME_BYTES_MAX];
    size_t len;
};

static const struct row *record_row(struct rows *rows, struct bytes name, uint64_t token, struct record_key *ret_key)
{
    assert(name.len <= LOCK_NAME_BYTES_MAX);
    ret_key->base[0] = RECORD_KEY_MARK;
    little_put_u64(ret_key->base + 1, token);
    memcpy(ret_key->base + RECORD_KEY_HEAD_BYTES, name.base, name.len);
    ret_key->len = RECORD_KEY_HEAD_BYTES + name.len;
    return rows_get_in(rows, SPACE_WAITS, ret_key->base, ret_key->len);
}

bool lock_record_key_parse(struct bytes key, struct bytes *ret_name, uint64_t *ret_token)
{
    if (key.len <= RECORD_KEY_HEAD_BYTES || key.base[0] != RECORD_KEY_MARK)
        return false;
    *ret_token = little_u64(key.base + 1);
    *ret_name = bytes_at(key.base + RECORD_KEY_HEAD_BYTES, key.len - RECORD_KEY_HEAD_BYTES);
    return true;
}

static bool spread_read(struct rows *rows, struct bytes name, uint64_t token, struct lock_record *ret)
{
    struct record_key key;
    const struct row *row = token == 0 ? NULL : record_row(rows, name, token, &key);
    if (row == NULL)
        return false;
    bool has_owner = row->value_len > OWNER_AT;
    assert(has_owner ? row->value_len <= OWNER_AT + LOCK_OWNER_BYTES_MAX : row->value_len == RECORD_BYTES + 1);
    record_read(row->value, ret);
    ret->holds = row->value[RECORD_BYTES] != 0;
    if (has_owner) {
        ret->requester = little_u64(row->value + RECORD_BYTES + 1);
        ret->entry = little_u64(row->value + RECORD_BYTES + 9);
        ret->owner_len = (uint8_t)(row->value_len - OWNER_AT);
        memcpy(ret->owner, row->value + OWNER_AT, ret->owner_len);
    }
    return true;
}

/* After a failure the rows may be out of step with the counts, and nothing may be granted from them. */
static bool spread_get(struct op_context *cx, const struct lock *l, uint64_t token, struct lock_record *ret)
{
    return !cx->out->failed && !rows_failed(cx->rows) && spread_read(cx->rows, l->name, token, ret);
}

static void spread_put(struct op_context *cx, const struct lock *l, const struct lock_record *r)
{
    struct record_key key;
    uint8_t value[OWNER_AT + LOCK_OWNER_BYTES_MAX];
    size_t len = r->owner_len > 0 ? OWNER_AT + (size_t)r->owner_len : RECORD_BYTES + 1;
    const struct row *old = record_row(cx->rows, l->name, r->token, &key);
    record_write(value, r);
    value[RECORD_BYTES] = r->holds;
    little_put_u64(value + RECORD_BYTES + 1, r->requester);
    little_put_u64(value + RECORD_BYTES + 9, r->entry);
    memcpy(value + OWNER_AT, r->owner, r->owner_len);
    space_put(cx, SPACE_WAITS, bytes_at(key.base, key.len), old, VALUE_RAW, bytes_at(value, len),
              (struct expiry){.ms = r->until_ms});
}

static struct row_queue queue_of(const struct lock *l, bool holders)
{
    return (struct row_queue){.kind = holders ? QUEUE_LOCK_HOLDERS : QUEUE_LOCK_WAITERS, .name = l->name};
}

static struct row_queue queue_of_session(const struct lock *l, uint64_t session)
{
    return (struct row_queue){.kind = QUEUE_LOCK_SESSION, .owner = session, .name = l->name};
}

struct row_queue lock_queue_of_owner(const struct lock *l, struct bytes owner)
{
    return (struct row_queue){.kind = QUEUE_LOCK_OWNER, .owner = XXH3_64bits(owner.base, owner.len), .name = l->name};
}

struct row_queue lock_queue_of_entries(const struct lock *l, const struct lock_record *hold)
{
    return (struct row_queue){.kind = QUEUE_LOCK_ENTRIES, .owner = hold->token, .name = l->name};
}

static void spread_add(struct op_context *cx, const struct lock *l, const struct lock_record *r)
{
    spread_put(cx, l, r);
    row_queue_push(cx, queue_of(l, r->holds), r->token);
    if (r->session != 0)
        row_queue_push(cx, queue_of_session(l, r->session), r->token);
    else if (lock_record_has_entries(r))
        row_queue_push(cx, lock_queue_of_entries(l, r), r->entry);
    if (lock_record_has_entries(r))
        row_queue_push(cx, lock_queue_of_owner(l, lock_record_owner(r)), r->token);
}

static void spread_remove(struct op_context *cx, const struct lock *l, const struct lock_record *r)
{
    struct record_key key;
    const struct row *old = record_row(cx->rows, l->name, r->token, &key);
    space_delete(cx, SPACE_WAITS, bytes_at(key.base, key.len), old);
    row_queue_remove(cx, queue_of(l, r->holds), r->token);
    row_queue_remove(cx, queue_of_session(l, r->session), r->token);
    if (!lock_record_has_entries(r))
        return;
    row_queue_remove(cx, lock_queue_of_owner(l, lock_record_owner(r)), r->token);
    for (uint64_t entry; (entry = row_queue_first(cx, lock_queue_of_entries(l, r))) != 0;)
        row_queue_remove(cx, lock_queue_of_entries(l, r), entry);
}

/* ---- The lock's row ---- */

const struct row *lock_row(struct rows *rows, struct bytes name)
{
    return rows_get_in(rows, SPACE_LOCKS, name.base, name.len);
}

void lock_summary(const struct row *row, struct lock *ret, struct lock_record *ret_first)
{
    *ret = (struct lock){0};
    *ret_first = (struct lock_record){0};
    head_read(row, ret);
    if (ret->n_holders == 0)
        return;
    ret_first->session = little_u64(row->value + HEAD_BYTES);
    ret_first->token = little_u64(row->value + HEAD_BYTES + 8);
    ret_first->owner_len = ret->is_spread ? (uint8_t)(row->value_len - SPREAD_BYTES) : 0;
    memcpy(ret_first->owner, row->value + SPREAD_BYTES, ret_first->owner_len);
}

bool lock_load(struct op_context *cx, struct bytes name, struct lock *ret)
{
    *ret = (struct lock){.name = name};
    const struct row *row = lock_row(cx->rows, name);
    if (row != NULL)
        head_read(row, ret);
    if (ret->is_spread) {
        ret->taken = little_u64(row->value + HEAD_BYTES + 16);
        return true;
    }
    ret->records = op_scratch(cx, SCRATCH_RECORDS, (lock_n_records(ret) + (size_t)1) * sizeof *ret->records);
    if (ret->records == NULL)
        return false;
    for (uint32_t i = 0; i < lock_n_records(ret); i++) {
        record_read(row->value + HEAD_BYTES + (size_t)i * RECORD_BYTES, &ret->records[i]);
        ret->taken += i < ret->n_holders ? ret->records[i].permits : 0;
    }
    return true;
}

static void save_packed(struct op_context *cx, const struct lock *l)
{
    size_t len = HEAD_BYTES + (size_t)lock_n_records(l) * RECORD_BYTES;
    struct expiry nearest = EXPIRY_NEVER;
    uint8_t *value = op_scratch(cx, SCRATCH_VALUE, len);
    if (value == NULL)
        return;
    head_write(value, l);
    for (uint32_t i = 0; i < lock_n_records(l); i++) {
        record_write(value + HEAD_BYTES + (size_t)i * RECORD_BYTES, &l->records[i]);
        if (l->records[i].until_ms < nearest.ms)
            nearest.ms = l->records[i].until_ms;
    }
    space_put(cx, SPACE_LOCKS, l->name, lock_row(cx->rows, l->name), VALUE_RAW, bytes_at(value, len), nearest);
}

static void save_spread(struct op_context *cx, const struct lock *l)
{
    uint8_t value[SPREAD_BYTES + LOCK_OWNER_BYTES_MAX];
    struct lock_record first = {0};
    lock_first_holder(cx, l, &first);
    head_write(value, l);
    little_put_u64(value + HEAD_BYTES, first.session);
    little_put_u64(value + HEAD_BYTES + 8, first.token);
    little_put_u64(value + HEAD_BYTES + 16, l->taken);
    memcpy(value + SPREAD_BYTES, first.owner, first.owner_len);
    space_put(cx, SPACE_LOCKS, l->name, lock_row(cx->rows, l->name), VALUE_RAW,
              bytes_at(value, SPREAD_BYTES + (size_t)first.owner_len), EXPIRY_NEVER);
}

static void spread(struct op_context *cx, struct lock *l)
{
    struct lock_record r;
    for (uint32_t i = 0; packed_get(l, i, lock_n_records(l), &r); i++)
        spread_add(cx, l, &r);
    l->is_spread = true;
}

static void delete_row(struct op_context *cx, const struct lock *l)
{
    const struct row *old = lock_row(cx->rows, l->name);
    if (old != NULL)
        space_delete(cx, SPACE_LOCKS, l->name, old);
}

void lock_save(struct op_context *cx, struct lock *l)
{
    if (!l->changed)
        return;
    if (!l->is_spread && cx->level >= LEVEL_THIRD && lock_n_records(l) > LOCK_PACKED_MAX)
        spread(cx, l);
    if (lock_n_records(l) == 0)
        delete_row(cx, l);
    else if (l->is_spread)
        save_spread(cx, l);
    else
        save_packed(cx, l);
}

/* ---- Finding records ---- */

bool lock_peek(struct rows *rows, struct bytes name, uint64_t token, struct lock_record *ret)
{
    struct lock l = {0};
    const struct row *row = lock_row(rows, name);
    if (row == NULL)
        return false;
    head_read(row, &l);
    if (l.is_spread)
        return spread_read(rows, name, token, ret);
    for (uint32_t i = 0; i < lock_n_records(&l); i++) {
        record_read(row->value + HEAD_BYTES + (size_t)i * RECORD_BYTES, ret);
        ret->holds = i < l.n_holders;
        if (ret->token == token)
            return true;
    }
    return false;
}

bool lock_find(struct op_context *cx, const struct lock *l, uint64_t token, struct lock_record *ret)
{
    uint32_t i = 0;
    if (l->is_spread)
        return spread_get(cx, l, token, ret);
    while (i < lock_n_records(l) && l->records[i].token != token)
        i++;
    return packed_get(l, i, lock_n_records(l), ret);
}

bool lock_first_holder(struct op_context *cx, const struct lock *l, struct lock_record *ret)
{
    if (l->is_spread)
        return spread_get(cx, l, row_queue_first(cx, queue_of(l, true)), ret);
    return packed_get(l, 0, l->n_holders, ret);
}

bool lock_last_holder(struct op_context *cx, const struct lock *l, struct lock_record *ret)
{
    if (l->is_spread)
        return spread_get(cx, l, row_queue_last(cx, queue_of(l, true)), ret);
    return l->n_holders > 0 && packed_get(l, l->n_holders - 1, l->n_holders, ret);
}

bool lock_first_waiter(struct op_context *cx, const struct lock *l, struct lock_record *ret)
{
    if (l->is_spread)
        return spread_get(cx, l, row_queue_first(cx, queue_of(l, false)), ret);
    return packed_get(l, l->n_holders, lock_n_records(l), ret);
}

bool lock_next(struct op_context *cx, const struct lock *l, struct lock_record *r)
{
    if (l->is_spread)
        return spread_get(cx, l, row_queue_next(cx, queue_of(l, r->holds), r->token), r);
    return packed_get(l, r->at + 1, r->holds ? l->n_holders : lock_n_records(l), r);
}

bool lock_first_of_session(struct op_context *cx, const struct lock *l, uint64_t session, struct lock_record *ret)
{
    if (l->is_spread)
        return spread_get(cx, l, row_queue_first(cx, queue_of_session(l, session)), ret);
    return packed_of_session(l, 0, session, ret);
}

bool lock_last_of_session(struct op_context *cx, const struct lock *l, uint64_t session, struct lock_record *ret)
{
    if (l->is_spread)
        return spread_get(cx, l, row_queue_last(cx, queue_of_session(l, session)), ret);
    for (uint32_t i = lock_n_records(l); i-- > 0;)
        if (l->records[i].session == session)
            return packed_get(l, i, lock_n_records(l), ret);
    return false;
}

bool lock_next_of_session(struct op_context *cx, const struct lock *l, struct lock_record *r)
{
    if (l->is_spread)
        return spread_get(cx, l, row_queue_next(cx, queue_of_session(l, r->session), r->token), r);
    return packed_of_session(l, r->at + 1, r->session, r);
}

bool lock_first_of_owner(struct op_context *cx, const struct lock *l, struct bytes owner, struct lock_record *ret)
{
    return l->is_spread && spread_get(cx, l, row_queue_first(cx, lock_queue_of_owner(l, owner)), ret);
}

bool lock_last_of_owner(struct op_context *cx, const struct lock *l, struct bytes owner, struct lock_record *ret)
{
    return l->is_spread && spread_get(cx, l, row_queue_last(cx, lock_queue_of_owner(l, owner)), ret);
}

bool lock_find_expired(struct op_context *cx, const struct lock *l, struct lock_record *ret)
{
    if (l->is_spread)
        return lock_first_holder(cx, l, ret) && lock_record_expired(cx, ret);
    for (uint32_t i = lock_n_records(l); i-- > 0;)
        if (lock_record_expired(cx, &l->records[i]))
            return packed_get(l, i, lock_n_records(l), ret);
    return false;
}

/* ---- Changing records ---- */

static void count_in(struct lock *l, const struct lock_record *r)
{
    l->n_holders += r->holds;
    l->n_waiters += !r->holds;
    l->taken += r->holds ? r->permits : 0;
    l->changed = true;
}

static void count_out(struct lock *l, const struct lock_record *r)
{
    l->n_holders -= r->holds;
    l->n_waiters -= !r->holds;
    l->taken -= r->holds ? r->permits : 0;
    l->changed = true;
}

void lock_add(struct op_context *cx, struct lock *l, const struct lock_record *r)
{
    assert(!r->holds || l->n_waiters == 0);
    if (r->owner_len > 0 && !l->is_spread)
        spread(cx, l);
    if (l->is_spread)
        spread_add(cx, l, r);
    else
        l->records[lock_n_records(l)] = *r;
    if (r->holds && (r->flags & RECORD_OF_RECOVERY) == 0)
        cx->hooks->jobs->set_last_holder(cx, l->name, bytes_of_text(""));
    count_in(l, r);
}

void lock_update(struct op_context *cx, struct lock *l, const struct lock_record *r)
{
    if (l->is_spread)
        spread_put(cx, l, r);
    else
        l->records[r->at] = *r;
    l->changed = true;
}

void lock_promote(struct op_context *cx, struct lock *l, struct lock_record *r)
{
    assert(!r->holds);
    cx->hooks->jobs->set_last_holder(cx, l->name, bytes_of_text(""));
    count_out(l, r);
    r->holds = true;
    if (lock_record_has_entries(r)) {
        row_queue_remove(cx, queue_of_session(l, r->session), r->token);
        row_queue_push(cx, lock_queue_of_entries(l, r), r->entry);
        r->session = 0;
    }
    count_in(l, r);
    lock_update(cx, l, r);
    if (!l->is_spread)
        return;
    row_queue_remove(cx, queue_of(l, false), r->token);
    row_queue_push(cx, queue_of(l, true), r->token);
}

void lock_remove(struct op_context *cx, struct lock *l, const struct lock_record *r)
{
    if (l->is_spread)
        spread_remove(cx, l, r);
    else
        memmove(&l->records[r->at], &l->records[r->at + 1], (lock_n_records(l) - r->at - 1) * sizeof *l->records);
    count_out(l, r);
}
