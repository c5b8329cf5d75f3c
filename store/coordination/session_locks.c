/* session_locks.c - each name gets a number, which is in the session's row_queue. Two rows in SPACE_WAITS map between
 * them. Their keys start with a mark and the u64 session:
 *
 *     'l', session, name      the u64 number
 *     'n', session, number    the name */
#include "store/coordination/session_locks.h"
#include "store/base/little.h"
#include "store/context/row_queue.h"
#include <assert.h>
#include <string.h>

#define KEY_HEAD_BYTES 9
#define BY_NAME 'l'
#define BY_NUMBER 'n'

struct key {
    uint8_t base[KEY_HEAD_BYTES + LOCK_NAME_BYTES_MAX];
    size_t len;
};

static struct row_queue queue_of(uint64_t session)
{
    return (struct row_queue){.kind = QUEUE_SESSION_LOCKS, .owner = session};
}

static const struct row *find(struct op_context *cx, uint8_t mark, uint64_t session, struct bytes rest,
                              struct key *ret_key)
{
    assert(rest.len <= LOCK_NAME_BYTES_MAX);
    ret_key->base[0] = mark;
    little_put_u64(ret_key->base + 1, session);
    memcpy(ret_key->base + KEY_HEAD_BYTES, rest.base, rest.len);
    ret_key->len = KEY_HEAD_BYTES + rest.len;
    return rows_get_in(cx->rows, SPACE_WAITS, ret_key->base, ret_key->len);
}

static void put(struct op_context *cx, uint8_t mark, uint64_t session, struct bytes rest, struct bytes value)
{
    struct key key;
    const struct row *old = find(cx, mark, session, rest, &key);
    space_put(cx, SPACE_WAITS, bytes_at(key.base, key.len), old, VALUE_RAW, value, EXPIRY_NEVER);
}

bool session_locks_has(struct op_context *cx, uint64_t session, struct bytes name)
{
    struct key key;
    return find(cx, BY_NAME, session, name, &key) != NULL;
}

void session_locks_add(struct op_context *cx, uint64_t session, struct bytes name)
{
    uint8_t number[8];
    little_put_u64(number, row_queue_last(cx, queue_of(session)) + 1);
    put(cx, BY_NAME, session, name, bytes_at(number, sizeof number));
    put(cx, BY_NUMBER, session, bytes_at(number, sizeof number), name);
    row_queue_push(cx, queue_of(session), little_u64(number));
}

bool session_locks_remove(struct op_context *cx, uint64_t session, struct bytes name)
{
    struct key key;
    uint8_t number[8];
    const struct row *row = find(cx, BY_NAME, session, name, &key);
    if (row == NULL)
        return false;
    memcpy(number, row->value, sizeof number);
    space_delete(cx, SPACE_WAITS, bytes_at(key.base, key.len), row);
    row = find(cx, BY_NUMBER, session, bytes_at(number, sizeof number), &key);
    space_delete(cx, SPACE_WAITS, bytes_at(key.base, key.len), row);
    row_queue_remove(cx, queue_of(session), little_u64(number));
    return true;
}

bool session_locks_next(struct op_context *cx, uint64_t session, struct session_lock *at)
{
    struct key key;
    uint8_t number[8];
    at->number = row_queue_next(cx, queue_of(session), at->number);
    little_put_u64(number, at->number);
    const struct row *row =
        at->number == 0 ? NULL : find(cx, BY_NUMBER, session, bytes_at(number, sizeof number), &key);
    if (row == NULL)
        return false;
    assert(row->value_len <= sizeof at->name);
    memcpy(at->name, row->value, row->value_len);
    at->len = row->value_len;
    return true;
}
