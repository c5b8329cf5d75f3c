/* session_keys.c - the index of ephemeral keys. Each key gets a number, which is in its session's row_queue. Two rows
 * in SPACE_WAITS map between them:
 *
 *     'a', u8 space, key             the u64 session and the u64 number
 *     'b', u64 session, u64 number   the u8 space and the key
 *
 * The index names spaces rather than databases, so SWAPDB does not affect it. */
#include "store/context/session_keys.h"
#include "store/base/little.h"
#include "store/context/row_queue.h"
#include "store/context/invariants.h"
#include <assert.h>
#include <string.h>

#define BY_KEY 'a'
#define BY_NUMBER 'b'
#define OWNER_BYTES 16
#define WORK_ENTRY (3 * WORK_ROW_WALKED) /* Its place in the queue, its row in the index, and the key's row. */

/* ---- The index ---- */

static struct row_queue queue_of(uint64_t session)
{
    return (struct row_queue){.kind = QUEUE_SESSION_KEYS, .owner = session};
}

/* The key of the row that leads from a key to its owner. Valid until the next call; empty when out of memory. */
static struct bytes by_key(struct op_context *cx, enum space space, struct bytes key)
{
    uint8_t *name = op_scratch(cx, SCRATCH_OWNER_ROW, 2 + key.len);
    if (name == NULL)
        return (struct bytes){.len = 0};
    name[0] = BY_KEY;
    name[1] = (uint8_t)space;
    if (key.len > 0)
        memcpy(name + 2, key.base, key.len);
    return bytes_at(name, 2 + key.len);
}

/* The key of the row that leads from a number to a key. The bytes after the mark are the value of the other row. */
static struct bytes by_number(uint64_t session, uint64_t number, uint8_t name[1 + OWNER_BYTES])
{
    name[0] = BY_NUMBER;
    little_put_u64(name + 1, session);
    little_put_u64(name + 9, number);
    return bytes_at(name, 1 + OWNER_BYTES);
}

static struct bytes without_mark(struct bytes name)
{
    return bytes_at(name.base + 1, name.len - 1);
}

static const struct row *index_row(struct op_context *cx, struct bytes name)
{
    return name.len == 0 ? NULL : rows_get_in(cx->rows, SPACE_WAITS, name.base, name.len);
}

/* The session in the key's entry, which may be stale. 0: there is no entry. */
static uint64_t indexed_owner(struct op_context *cx, enum space space, struct bytes key)
{
    const struct row *row = index_row(cx, by_key(cx, space, key));
    return row == NULL ? 0 : little_u64(row->value);
}

uint64_t session_keys_owner(struct op_context *cx, const struct row *row)
{
    if (row == NULL || !row->ephemeral)
        return 0;
    return indexed_owner(cx, row->space, bytes_at(row->key, row->key_len));
}

void session_keys_detach(struct op_context *cx, enum space space, struct bytes key)
{
    uint8_t buffer[1 + OWNER_BYTES];
    struct bytes name = by_key(cx, space, key);
    const struct row *row = index_row(cx, name);
    if (row == NULL)
        return;
    assert(row->value_len == OWNER_BYTES);
    uint64_t session = little_u64(row->value), number = little_u64(row->value + 8);
    space_delete(cx, SPACE_WAITS, name, row);
    name = by_number(session, number, buffer);
    space_delete(cx, SPACE_WAITS, name, index_row(cx, name));
    row_queue_remove(cx, queue_of(session), number);
}

void session_keys_attach(struct op_context *cx, uint64_t session, struct bytes key)
{
    uint8_t buffer[1 + OWNER_BYTES];
    if (indexed_owner(cx, cx->keys, key) == session)
        return;
    session_keys_detach(cx, cx->keys, key);
    uint64_t number = row_queue_last(cx, queue_of(session)) + 1;
    struct bytes keyed = by_key(cx, cx->keys, key), numbered = by_number(session, number, buffer);
    if (keyed.len == 0)
        return;
    space_put(cx, SPACE_WAITS, keyed, NULL, VALUE_RAW, without_mark(numbered), EXPIRY_NEVER);
    space_put(cx, SPACE_WAITS, numbered, NULL, VALUE_RAW, without_mark(keyed), EXPIRY_NEVER);
    row_queue_push(cx, queue_of(session), number);
}

/* ---- Walking a session's keys ---- */

/* The current entry may be detached during the walk. */
struct walk {
    uint64_t session, next;
    enum space space;
    struct bytes key;      /* In kept memory. */
    const struct row *row; /* The key's row, borrowed; NULL if the entry is stale. Its TTL may have expired. */
};

static struct walk walk_begin(struct op_context *cx, uint64_t session)
{
    return (struct walk){.session = session, .next = row_queue_first(cx, queue_of(session))};
}

static bool walk_next(struct op_context *cx, struct walk *w)
{
    uint8_t buffer[1 + OWNER_BYTES];
    const struct row *row = w->next == 0 ? NULL : index_row(cx, by_number(w->session, w->next, buffer));
    struct bytes copy = row == NULL ? (struct bytes){.len = 0} : op_scratch_copy(cx, SCRATCH_OWNED_KEY, row_bytes(row));
    if (copy.len == 0)
        return false;
    w->space = (enum space)copy.base[0];
    w->key = bytes_at(copy.base + 1, copy.len - 1);
    w->next = row_queue_next(cx, queue_of(w->session), w->next);
    row = rows_get_in(cx->rows, w->space, w->key.base, w->key.len);
    w->row = row != NULL && row->ephemeral ? row : NULL;
    size_t value_len = row == NULL ? 0 : row->value_len;
    work_note_row(&cx->work, value_len);
    work_add(&cx->work, WORK_ENTRY + w->key.len / WORK_BYTES_A_UNIT + value_len / WORK_PART_BYTES_A_UNIT);
    return true;
}

static bool walk_is_live(const struct op_context *cx, const struct walk *w)
{
    return w->row != NULL && !row_has_expired(cx, w->row);
}

/* Removes the current entry, and its key unless the entry is stale. */
static void walk_remove(struct op_context *cx, const struct walk *w)
{
    if (w->row == NULL) {
        session_keys_detach(cx, w->space, w->key);
        return;
    }
    unsigned database = op_enter_database(cx, database_of_space(*cx->keyspace.databases, w->space));
    key_expire(cx, w->key, w->row);
    op_enter_database(cx, database);
}

void session_keys_expire(struct op_context *cx, uint64_t session)
{
    for (struct walk w = walk_begin(cx, session); walk_next(cx, &w);)
        walk_remove(cx, &w);
}

uint32_t session_keys_count(struct op_context *cx, uint64_t session)
{
    uint32_t n = 0;
    for (struct walk w = walk_begin(cx, session); walk_next(cx, &w);)
        n += walk_is_live(cx, &w);
    return n;
}

size_t session_keys_weight(struct op_context *cx, uint64_t session, size_t unit_bytes, size_t max)
{
    size_t weight = 0;
    for (struct walk w = walk_begin(cx, session); weight < max && walk_next(cx, &w);)
        weight += 1 + (w.key.len + (w.row == NULL ? 0 : w.row->value_len)) / unit_bytes;
    return weight;
}

static bool is_full(struct op_context *cx, uint64_t session)
{
    return row_queue_length(cx, queue_of(session)) >= SESSION_KEYS_MAX;
}

bool session_keys_make_room(struct op_context *cx, uint64_t session, struct bytes key)
{
    if (indexed_owner(cx, cx->keys, key) == session || !is_full(cx, session))
        return true;
    for (struct walk w = walk_begin(cx, session); walk_next(cx, &w);)
        if (!walk_is_live(cx, &w))
            walk_remove(cx, &w);
    if (!is_full(cx, session))
        return true;
    op_refuse_limit(cx, REFUSAL_TOO_MANY_SESSION_KEYS, SESSION_KEYS_MAX);
    return false;
}

void session_keys_check_invariants(struct invariants *c, uint64_t session)
{
    struct walk w = walk_begin(c->cx, session);
    for (uint32_t n = row_queue_check_invariants(c, queue_of(session)); n > 0; n--) {
        bool is_indexed = walk_next(c->cx, &w) && indexed_owner(c->cx, w.space, w.key) == session;
        if (invariant(c, is_indexed, "session: a key is indexed by name and by number") && w.row != NULL)
            c->balances[BALANCE_SESSION_KEYS] -= fact_hash(w.space, 0, w.key);
    }
}
