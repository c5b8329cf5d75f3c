/* row_queue.c - a circular doubly linked list with one row per token. Token 0 is the head of the list.
 *
 *     key      u8 kind, u64 owner, u64 token, the name
 *     value    u64 previous token, u64 next token, u32 length of the queue (0 unless it is the head)
 *
 * A row whose links are both 0 is not stored. So a queue with one token consists of its head alone. */
#include "store/context/row_queue.h"
#include "store/base/little.h"
#include "store/context/invariants.h"
#include <string.h>

#define KEY_HEAD_BYTES 17
#define VALUE_BYTES 20
#define HEAD 0

struct links {
    uint64_t prev, next;
    uint32_t length;
};

void row_queue_prefix(enum row_queue_kind kind, uint64_t owner, uint8_t ret[ROW_QUEUE_PREFIX_BYTES])
{
    ret[0] = (uint8_t)kind;
    little_put_u64(ret + 1, owner);
}

/* Valid until the next call. Empty after a failure. */
static struct bytes key_of(struct op_context *cx, struct row_queue q, uint64_t token)
{
    uint8_t *key = op_scratch(cx, SCRATCH_QUEUE_ROW, KEY_HEAD_BYTES + q.name.len);
    if (cx->out->failed || rows_failed(cx->rows))
        return (struct bytes){.len = 0};
    row_queue_prefix(q.kind, q.owner, key);
    little_put_u64(key + 9, token);
    if (q.name.len > 0)
        memcpy(key + KEY_HEAD_BYTES, q.name.base, q.name.len);
    return bytes_at(key, KEY_HEAD_BYTES + q.name.len);
}

static const struct row *row_of(struct op_context *cx, struct bytes key)
{
    return key.len == 0 ? NULL : rows_get_in(cx->rows, SPACE_WAITS, key.base, key.len);
}

static struct links get_links(struct op_context *cx, struct row_queue q, uint64_t token)
{
    const struct row *row = row_of(cx, key_of(cx, q, token));
    if (row == NULL)
        return (struct links){0};
    return (struct links){little_u64(row->value), little_u64(row->value + 8), little_u32(row->value + 16)};
}

static void put_links(struct op_context *cx, struct row_queue q, uint64_t token, struct links links)
{
    uint8_t value[VALUE_BYTES];
    struct bytes key = key_of(cx, q, token);
    const struct row *old = row_of(cx, key);
    little_put_u64(value, links.prev);
    little_put_u64(value + 8, links.next);
    little_put_u32(value + 16, links.length);
    if (key.len > 0 && (links.prev != HEAD || links.next != HEAD))
        space_put(cx, SPACE_WAITS, key, old, VALUE_RAW, bytes_at(value, sizeof value), EXPIRY_NEVER);
    else if (old != NULL)
        space_delete(cx, SPACE_WAITS, key, old);
}

/* Makes `after` follow `before`. The caller writes the head. */
static void join(struct op_context *cx, struct row_queue q, struct links *head, uint64_t before, uint64_t after)
{
    if (before == HEAD)
        head->next = after;
    else
        put_links(cx, q, before, (struct links){.prev = get_links(cx, q, before).prev, .next = after});
    if (after == HEAD)
        head->prev = before;
    else
        put_links(cx, q, after, (struct links){.prev = before, .next = get_links(cx, q, after).next});
}

uint32_t row_queue_length(struct op_context *cx, struct row_queue q)
{
    return get_links(cx, q, HEAD).length;
}

uint64_t row_queue_first(struct op_context *cx, struct row_queue q)
{
    return get_links(cx, q, HEAD).next;
}

uint64_t row_queue_last(struct op_context *cx, struct row_queue q)
{
    return get_links(cx, q, HEAD).prev;
}

uint64_t row_queue_next(struct op_context *cx, struct row_queue q, uint64_t token)
{
    return get_links(cx, q, token).next;
}

bool row_queue_is_head(struct bytes key, enum row_queue_kind kind, struct row_queue *ret)
{
    if (key.len < KEY_HEAD_BYTES || key.base[0] != kind || little_u64(key.base + 9) != HEAD)
        return false;
    *ret = (struct row_queue){.kind = kind,
                              .owner = little_u64(key.base + 1),
                              .name = bytes_at(key.base + KEY_HEAD_BYTES, key.len - KEY_HEAD_BYTES)};
    return true;
}

void row_queue_push(struct op_context *cx, struct row_queue q, uint64_t token)
{
    struct links head = get_links(cx, q, HEAD);
    join(cx, q, &head, head.prev, token);
    head.prev = token;
    head.length++;
    put_links(cx, q, HEAD, head);
}

void row_queue_remove(struct op_context *cx, struct row_queue q, uint64_t token)
{
    struct links head = get_links(cx, q, HEAD), gone = get_links(cx, q, token);
    if (gone.prev == HEAD && head.next != token)
        return;
    put_links(cx, q, token, (struct links){0});
    join(cx, q, &head, gone.prev, gone.next);
    head.length--;
    put_links(cx, q, HEAD, head);
}

uint32_t row_queue_check_invariants(struct invariants *c, struct row_queue q)
{
    uint32_t n = 0;
    for (uint64_t token = HEAD, next;; token = next, n++) {
        next = row_queue_next(c->cx, q, token);
        if (!invariant(c, get_links(c->cx, q, next).prev == token, "row queue: links agree in both directions") ||
            next == HEAD)
            break;
    }
    invariant(c, n == row_queue_length(c->cx, q), "row queue: the head has the length");
    return n;
}
