/* waiter.c - encodes, loads and stores the row of a blocked request. */
#include "store/coordination/waiter.h"
#include "store/base/buf.h"
#include "store/base/little.h"
#include "store/context/notify.h"
#include "store/coordination/users.h"
#include <stdlib.h>

static struct bytes waiter_key(uint64_t token, uint8_t key[WAITER_KEY_BYTES])
{
    key[0] = 't';
    little_put_u64(key + 1, token);
    return (struct bytes){.base = key, .len = WAITER_KEY_BYTES};
}

const struct row *waiter_row(struct rows *rows, uint64_t token)
{
    uint8_t key[WAITER_KEY_BYTES];
    struct bytes k = waiter_key(token, key);
    return rows_get_in(rows, SPACE_WAITS, k.base, k.len);
}

struct bytes waiter_next_key(struct bytes value, size_t *at)
{
    struct bytes key = {.base = value.base + *at + WAITER_LENGTH_BYTES, .len = little_u32(value.base + *at)};
    *at += WAITER_LENGTH_BYTES + key.len;
    return key;
}

struct bytes waiter_nth(const struct waiter *w, uint32_t i)
{
    size_t at = WAITER_HEAD_BYTES;
    struct bytes key = waiter_next_key(w->value, &at);
    while (i-- > 0)
        key = waiter_next_key(w->value, &at);
    return key;
}

void waiter_parse(struct bytes value, uint64_t token, struct waiter *ret)
{
    const uint8_t *v = value.base;
    *ret = (struct waiter){.token = token,
                           .value = value,
                           .kind = (enum wait_kind)((v[AT_FLAGS] & ~WAITER_GUARDED) >> WAITER_KIND_SHIFT),
                           .moves = (v[AT_FLAGS] & WAITER_MOVES) != 0,
                           .is_stamped = (v[AT_FLAGS] & WAITER_STAMPED) != 0,
                           .offered = v[AT_OFFERED] != 0,
                           .where = v[AT_WHERE] == LIST_HEAD ? LIST_HEAD : LIST_TAIL,
                           .to_where = v[AT_TO_WHERE] % 16 == LIST_HEAD ? LIST_HEAD : LIST_TAIL,
                           .database = v[AT_TO_WHERE] / 16,
                           .n_keys = little_u32(v + AT_N_KEYS),
                           .count = (int64_t)little_u64(v + AT_COUNT),
                           .node = little_u64(v + AT_NODE),
                           .start = little_u64(v + AT_START),
                           .session = little_u64(v + AT_SESSION),
                           .serial = little_u64(v + AT_SERIAL)};
    ret->send_at = WAITER_HEAD_BYTES;
    for (uint32_t i = 0; i < ret->n_keys + ret->moves; i++)
        waiter_next_key(value, &ret->send_at);
    if (ret->is_stamped)
        ret->stamp = waiter_next_key(value, &ret->send_at);
    if ((v[AT_FLAGS] & WAITER_GUARDED) != 0)
        ret->guard = waiter_next_key(value, &ret->send_at);
}

bool waiter_load(struct op_context *cx, uint64_t token, struct waiter *ret)
{
    const struct row *row = waiter_row(cx->rows, token);
    if (row == NULL)
        return false;
    int64_t until_ms = row->expire_ms;
    struct bytes value = op_scratch_copy(cx, SCRATCH_WAITER, row_bytes(row));
    if (cx->out->failed)
        return false;
    waiter_parse(value, token, ret);
    ret->until_ms = until_ms;
    return true;
}

void waiter_put(struct op_context *cx, uint64_t token, struct bytes value, int64_t until_ms)
{
    uint8_t key[WAITER_KEY_BYTES];
    const struct row *old = waiter_row(cx->rows, token);
    space_put(cx, SPACE_WAITS, waiter_key(token, key), old, VALUE_RAW, value, (struct expiry){.ms = until_ms});
}

struct row_queue waiter_queue_of_session(uint64_t session)
{
    return (struct row_queue){.kind = QUEUE_SESSION_WAITS, .owner = session};
}

void waiter_delete(struct op_context *cx, uint64_t token)
{
    uint8_t key[WAITER_KEY_BYTES];
    const struct row *old = waiter_row(cx->rows, token);
    if (old == NULL)
        return;
    uint64_t session = little_u64(old->value + AT_SESSION);
    space_delete(cx, SPACE_WAITS, waiter_key(token, key), old);
    if (session != 0 && cx->level >= LEVEL_THIRD)
        row_queue_remove(cx, waiter_queue_of_session(session), token);
}

void waiter_report(struct op_context *cx, enum store_event_kind kind, uint64_t token)
{
    const struct store_event e = {.kind = kind, .token = token};
    notify_store_event(cx, &e);
}

size_t waiter_put_key(uint8_t *at, struct bytes key)
{
    little_put_u32(at, (uint32_t)key.len);
    if (key.len > 0)
        memcpy(at + WAITER_LENGTH_BYTES, key.base, key.len);
    return WAITER_LENGTH_BYTES + key.len;
}

struct bytes waiter_build(struct op_context *cx, const struct wait *want, struct bytes guard, size_t tail_len)
{
    size_t len = WAITER_HEAD_BYTES + tail_len + (want->moves ? WAITER_LENGTH_BYTES + want->to.len : 0);
    bool is_stamped = cx->level >= LEVEL_THIRD;
    len += is_stamped ? WAITER_LENGTH_BYTES + cx->caller.stamp.len : 0;
    len += guard.len > 0 ? WAITER_LENGTH_BYTES + guard.len : 0;
    for (uint32_t i = 0; i < want->n_keys; i++)
        len += WAITER_LENGTH_BYTES + want->keys[i].len;
    uint8_t *v = op_scratch(cx, SCRATCH_WAITER, len);
    if (v == NULL)
        return (struct bytes){.len = 0};
    v[AT_FLAGS] =
        (want->moves ? WAITER_MOVES : 0) | (is_stamped ? WAITER_STAMPED : 0) | want->kind << WAITER_KIND_SHIFT;
    v[AT_WHERE] = (uint8_t)want->where;
    v[AT_TO_WHERE] = (uint8_t)(want->to_where | cx->database << 4);
    v[AT_OFFERED] = 0;
    little_put_u32(v + AT_N_KEYS, want->n_keys);
    little_put_u64(v + AT_COUNT, (uint64_t)want->count);
    little_put_u64(v + AT_NODE, cx->batch.node);
    little_put_u64(v + AT_START, cx->batch.start);
    little_put_u64(v + AT_SESSION, cx->nesting.once_session);
    little_put_u64(v + AT_SERIAL, cx->nesting.once_serial);
    uint8_t *at = v + WAITER_HEAD_BYTES;
    for (uint32_t i = 0; i < want->n_keys; i++)
        at += waiter_put_key(at, want->keys[i]);
    if (want->moves)
        at += waiter_put_key(at, want->to);
    if (is_stamped)
        at += waiter_put_key(at, cx->caller.stamp);
    if (guard.len > 0) {
        v[AT_FLAGS] |= WAITER_GUARDED;
        waiter_put_key(at, guard);
    }
    return (struct bytes){.base = v, .len = len};
}

void noted_keys_add(struct op_context *cx, struct noted_keys *noted, unsigned database, struct bytes key)
{
    if (!vec_reserve(&noted->base, &noted->cap, noted->len + 1 + WAITER_LENGTH_BYTES + key.len)) {
        cx->out->failed = true;
        return;
    }
    noted->base[noted->len++] = (uint8_t)database;
    noted->len += waiter_put_key(noted->base + noted->len, key);
}

bool noted_keys_begin_database(struct op_context *cx, struct noted_keys *noted, unsigned database)
{
    uint32_t bits = database == DATABASES ? UINT32_MAX : UINT32_C(1) << database;
    if (rows_total(cx->rows, SPACE_WAITS).count == 0 || (noted->whole_databases & bits) == bits)
        return false;
    noted->whole_databases |= bits;
    return true;
}

bool noted_keys_next(const struct noted_keys *noted, size_t *at, struct noted_key *ret)
{
    if (*at >= noted->len)
        return false;
    ret->database = noted->base[(*at)++];
    ret->key = waiter_next_key(bytes_at(noted->base, noted->len), at);
    return true;
}

int64_t waiter_deadline_ms(const struct op_context *cx, int64_t ms)
{
    if (ms <= 0)
        return ROW_NO_EXPIRY;
    return expiry_from_now(cx, ms < WAIT_MS_MAX ? ms : WAIT_MS_MAX, 0).ms;
}

bool waiter_is_revoked(struct op_context *cx, const struct waiter *w, enum refusal *ret_why)
{
    return w->is_stamped && !users_stamp_holds(cx, w->stamp, ret_why);
}
