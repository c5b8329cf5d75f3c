/* generation.c - any other cluster ID is a digest or a random number, and ends in a marker with a probability of 2^-31. */
#include "store/base/generation.h"
#include "store/base/hex.h"
#include <stdlib.h>

#define MARKER 0x48465230u /* The lowest bit is is_confirmed. */
#define EPOCH_MS INT64_C(1767225600000)
#define TICK_MS 10

enum { FAMILY_AT = 0, TWIN_AT = 5, NUMBER_AT = 7, MARKER_AT = 12 };

static uint64_t get(const uint8_t *id, size_t from, size_t to)
{
    uint64_t value = 0;
    while (from < to)
        value = value << 8 | id[from++];
    return value;
}

static void put(uint8_t *id, size_t from, size_t to, uint64_t value)
{
    for (; to > from; value >>= 8)
        id[--to] = (uint8_t)value;
}

struct generation generation_of(const uint8_t id[GENERATION_ID_BYTES], uint64_t identity)
{
    uint64_t family = get(id, FAMILY_AT, TWIN_AT), marker = get(id, MARKER_AT, GENERATION_ID_BYTES);
    if ((marker | 1) != (MARKER | 1))
        return (struct generation){.family = family, .twin = (uint16_t)identity};
    return (struct generation){.family = family,
                               .twin = (uint16_t)get(id, TWIN_AT, NUMBER_AT),
                               .number = get(id, NUMBER_AT, MARKER_AT),
                               .is_confirmed = marker & 1};
}

struct generation generation_from_hex(const char *id, const char *identity)
{
    uint8_t bytes[GENERATION_ID_BYTES];
    for (size_t i = 0; i < sizeof bytes; i++) {
        int byte = hex_number(id + 2 * i, 2);
        if (byte < 0)
            return (struct generation){0};
        bytes[i] = (uint8_t)byte;
    }
    return generation_of(bytes, strtoull(identity, NULL, 16));
}

bool generation_supersedes(struct generation later, struct generation earlier)
{
    bool are_twins = later.twin != 0 && earlier.twin != 0 && later.twin != earlier.twin;
    return later.family != 0 && later.family == earlier.family && !are_twins && later.number > earlier.number;
}

bool generation_must_stop(struct generation own, struct generation other, bool holds_address)
{
    return (holds_address || other.is_confirmed) && generation_supersedes(other, own);
}

/* The nonce keeps two recoveries from one source apart if the clock is behind. */
void generation_next_id(struct generation source, int64_t wall_ms, uint16_t nonce, bool is_confirmed,
                        uint8_t ret[GENERATION_ID_BYTES])
{
    uint64_t by_time = wall_ms > EPOCH_MS ? (uint64_t)(wall_ms - EPOCH_MS) / TICK_MS : 0;
    put(ret, FAMILY_AT, TWIN_AT, source.family);
    put(ret, TWIN_AT, NUMBER_AT, source.twin);
    put(ret, NUMBER_AT, MARKER_AT, by_time > source.number ? by_time : source.number + 1 + nonce);
    put(ret, MARKER_AT, GENERATION_ID_BYTES, MARKER | is_confirmed);
}
