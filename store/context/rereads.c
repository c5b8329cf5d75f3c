/* rereads.c - keys may share a bit. The count of bytes is then too low, and a first lookup can count as a return. */
#include "store/context/rereads.h"
#include <string.h>
#include <xxhash.h>

#define VALUE_BYTES_MIN 4096 /* A smaller value takes about as long to read as any row. */
#define BYTES_A_UNIT 8

struct rereads *rereads_begin(struct rereads *r, size_t budget)
{
    r->budget = budget;
    r->bytes = 0;
    r->has_several = false;
    return r;
}

/* Returns whether the bit was set before. */
static bool mark_seen(struct rereads *r, uint32_t bit)
{
    uint8_t mask = (uint8_t)(1u << bit % 8), before = r->seen[bit / 8];
    r->seen[bit / 8] |= mask;
    return (before & mask) != 0;
}

uint64_t rereads_charge(struct rereads *r, unsigned database, struct bytes key, size_t value_len)
{
    if (value_len < VALUE_BYTES_MIN)
        return 0;
    uint32_t bit = XXH3_64bits_withSeed(key.base, key.len, database) % REREADS_BITS, last_bit = r->last_bit;
    r->last_bit = bit;
    if (r->bytes > 0 && bit == last_bit)
        return 0;
    if (r->bytes > 0 && !r->has_several) {
        memset(r->seen, 0, sizeof r->seen);
        mark_seen(r, last_bit);
        r->has_several = true;
    }
    if (r->has_several && mark_seen(r, bit))
        return r->bytes > r->budget ? value_len / BYTES_A_UNIT : 0;
    r->bytes += value_len;
    return 0;
}
