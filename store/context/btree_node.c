/* btree_node.c - the cells of a node. They lie in order and without gaps, so a change moves the bytes after it. */
#include "store/context/btree_node.h"
#include "store/base/little.h"
#include <assert.h>

#define HEAD_BYTES 3
#define END_BYTES 2
#define LINK_BYTES 24
#define LONG_HEAD_BYTES 17

static void set_n(struct btree_node *node, unsigned n)
{
    little_put_u16(node->data + 1, (uint16_t)n);
}

/* From the first cell. For at == n, the bytes of all cells. */
static size_t start_of(const struct btree_node *node, unsigned at)
{
    return at == 0 ? 0 : little_u16(node->data + HEAD_BYTES + END_BYTES * (size_t)(at - 1));
}

static void set_end(struct btree_node *node, unsigned at, size_t end)
{
    little_put_u16(node->data + HEAD_BYTES + END_BYTES * (size_t)at, (uint16_t)end);
}

/* From the beginning of the node. */
static size_t offset_of(const struct btree_node *node, unsigned at)
{
    return HEAD_BYTES + END_BYTES * (size_t)btree_node_n(node) + start_of(node, at);
}

void btree_node_init(struct btree_node *node, unsigned height)
{
    node->data[0] = (uint8_t)height;
    set_n(node, 0);
    node->len = HEAD_BYTES;
}

void btree_node_load(struct btree_node *node, struct bytes encoded)
{
    assert(encoded.len <= BTREE_INNER_BYTES_MAX);
    btree_node_init(node, 0);
    if (encoded.len == 0)
        return;
    memcpy(node->data, encoded.base, encoded.len);
    node->len = encoded.len;
}

struct btree_cell btree_node_cell(const struct btree_node *node, unsigned at)
{
    const uint8_t *p = node->data + offset_of(node, at) + (btree_node_height(node) > 0 ? LINK_BYTES : 0);
    size_t len = (size_t)(node->data + offset_of(node, at + 1) - p);
    if (p[0] == BTREE_OVERFLOW)
        return (struct btree_cell){.key = bytes_at(p + LONG_HEAD_BYTES, len - LONG_HEAD_BYTES),
                                   .overflow = little_u64(p + 1),
                                   .key_len = little_u32(p + 9),
                                   .value_len = little_u32(p + 13)};
    size_t key_len = p[0], value_len = len - 1 - key_len;
    return (struct btree_cell){.key = bytes_at(p + 1, key_len),
                               .value = bytes_at(p + 1 + key_len, value_len),
                               .key_len = key_len,
                               .value_len = value_len};
}

struct btree_link btree_node_link(const struct btree_node *node, unsigned at)
{
    const uint8_t *p = node->data + offset_of(node, at);
    return (struct btree_link){.child = little_u64(p), .count = little_u64(p + 8), .bytes = little_u64(p + 16)};
}

void btree_node_set_link(struct btree_node *node, unsigned at, struct btree_link link)
{
    uint8_t *p = node->data + offset_of(node, at);
    little_put_u64(p, link.child);
    little_put_u64(p + 8, link.count);
    little_put_u64(p + 16, link.bytes);
}

static uint64_t count_of(const struct btree_node *node, unsigned at)
{
    return little_u64(node->data + offset_of(node, at) + 8);
}

uint64_t btree_node_count_before(const struct btree_node *node, unsigned at)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < at; i++)
        count += count_of(node, i);
    return count;
}

unsigned btree_node_find_rank(const struct btree_node *node, uint64_t *rank)
{
    unsigned at = 0;
    uint64_t rest = *rank;
    for (; at + 1 < btree_node_n(node) && count_of(node, at) <= rest; at++)
        rest -= count_of(node, at);
    *rank = rest;
    return at;
}

/* Keys often differ in their first 8 bytes: a hash or a score. The processor cannot predict which half a step takes, so
 * a mask selects the half instead of a branch. */
void btree_node_narrow(const struct btree_node *node, struct bytes key, unsigned *low, unsigned *high)
{
    const uint8_t *entries = node->data + offset_of(node, 0) + (btree_node_height(node) > 0 ? LINK_BYTES : 0);
    if (key.len < 8)
        return;
    uint64_t wanted = __builtin_bswap64(little_u64(key.base));
    unsigned from = *low, to = *high;
    while (from < to) {
        unsigned middle = from + (to - from) / 2;
        const uint8_t *p = entries + start_of(node, middle);
        if (p[0] == 0 || p[0] == BTREE_OVERFLOW)
            break;
        uint64_t here = __builtin_bswap64(little_u64(p + 1));
        if (p[0] < 8) /* A separator may be shorter. */
            here &= ~(UINT64_MAX >> 8 * p[0]);
        else if (here == wanted)
            break;
        unsigned if_upper = 0u - (here <= wanted);
        from += (middle + 1 - from) & if_upper;
        to = middle + ((to - middle) & if_upper);
    }
    *low = from;
    *high = to;
}

struct btree_link btree_node_total(const struct btree_node *node, unsigned at, unsigned n)
{
    struct btree_link total = {.child = 0};
    for (unsigned i = at; i < at + n; i++) {
        if (btree_node_height(node) > 0) {
            struct btree_link link = btree_node_link(node, i);
            total.count += link.count;
            total.bytes += link.bytes;
        } else {
            struct btree_cell cell = btree_node_cell(node, i);
            total.count++;
            total.bytes += cell.key_len + cell.value_len;
        }
    }
    return total;
}

unsigned btree_node_middle(const struct btree_node *node)
{
    unsigned n = btree_node_n(node), at = 1;
    while (at + 1 < n && start_of(node, at) + END_BYTES * (size_t)at < node->len / 2)
        at++;
    return at;
}

/* Makes space for a cell of len bytes, and returns where it begins. */
static uint8_t *open_gap(struct btree_node *node, unsigned at, size_t len)
{
    unsigned n = btree_node_n(node);
    size_t start = start_of(node, at), offset = offset_of(node, at), ends = HEAD_BYTES + END_BYTES * (size_t)at;
    assert(at <= n && node->len + END_BYTES + len <= sizeof node->data);
    memmove(node->data + offset + END_BYTES + len, node->data + offset, node->len - offset);
    memmove(node->data + ends + END_BYTES, node->data + ends, offset - ends);
    set_end(node, at, start + len);
    for (unsigned i = at + 1; i <= n; i++)
        set_end(node, i, start_of(node, i + 1) + len);
    set_n(node, n + 1);
    node->len += END_BYTES + len;
    return node->data + offset + END_BYTES;
}

static uint8_t *put_bytes(uint8_t *to, struct bytes b)
{
    if (b.len > 0)
        memcpy(to, b.base, b.len);
    return to + b.len;
}

void btree_node_insert(struct btree_node *node, unsigned at, const struct btree_link *link,
                       const struct btree_cell *cell)
{
    size_t link_len = link != NULL ? LINK_BYTES : 0, head_len = cell->overflow != 0 ? LONG_HEAD_BYTES : 1;
    uint8_t *p = open_gap(node, at, link_len + head_len + cell->key.len + cell->value.len) + link_len;
    if (link != NULL)
        btree_node_set_link(node, at, *link);
    p[0] = cell->overflow != 0 ? BTREE_OVERFLOW : (uint8_t)cell->key.len;
    if (cell->overflow != 0) {
        little_put_u64(p + 1, cell->overflow);
        little_put_u32(p + 9, (uint32_t)cell->key_len);
        little_put_u32(p + 13, (uint32_t)cell->value_len);
    }
    put_bytes(put_bytes(p + head_len, cell->key), cell->value);
}

bool btree_node_overwrite(struct btree_node *node, unsigned at, struct bytes value)
{
    struct btree_cell old = btree_node_cell(node, at);
    if (old.overflow != 0 || old.value_len != value.len)
        return false;
    put_bytes(node->data + offset_of(node, at + 1) - value.len, value);
    return true;
}

void btree_node_remove(struct btree_node *node, unsigned at, unsigned n)
{
    unsigned all = btree_node_n(node);
    assert(at + n <= all);
    size_t first = offset_of(node, 0), from = offset_of(node, at), to = offset_of(node, at + n);
    size_t ends_len = END_BYTES * (size_t)n;
    for (unsigned i = at; i + n < all; i++)
        set_end(node, i, start_of(node, i + n + 1) - (to - from));
    memmove(node->data + first - ends_len, node->data + first, from - first);
    memmove(node->data + from - ends_len, node->data + to, node->len - to);
    set_n(node, all - n);
    node->len -= ends_len + (to - from);
}

void btree_node_append(struct btree_node *node, const struct btree_node *from, unsigned at)
{
    for (unsigned i = at; i < btree_node_n(from); i++) {
        size_t len = start_of(from, i + 1) - start_of(from, i);
        memcpy(open_gap(node, btree_node_n(node), len), from->data + offset_of(from, i), len);
    }
}
