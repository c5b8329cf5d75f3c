/* hll.h - HyperLogLog in Redis's string format, with Redis's hash function and estimator, so that values can move
 * between the two and give the same counts.
 *
 *     header: "HYLL", u8 encoding (0 dense, 1 sparse), 3 unused bytes, u64 cached count (highest bit set: stale)
 *     dense:  16384 registers of 6 bits, packed from the least significant bit of each byte on
 *     sparse: runs of registers. 00nnnnnn: n + 1 zeros. 01nnnnnn nnnnnnnn: n + 1 zeros. 1vvvvvnn: n + 1 times v + 1
 *
 * Sources: Flajolet et al., "HyperLogLog" (2007); Ertl, "New cardinality estimation algorithms for HyperLogLog
 * sketches" (2017). */
#pragma once
#include "store/base/bytes.h"

#define HLL_REGISTERS 16384
#define HLL_HEADER_BYTES 16
#define HLL_DENSE_BYTES (HLL_HEADER_BYTES + HLL_REGISTERS * 6 / 8)

/* The unpacked form. All zero is an empty sketch. */
struct hll {
    uint8_t registers[HLL_REGISTERS];
    bool is_dense; /* A dense value was merged into it, so it is encoded dense. */
};

/* What an element contributes: the register at `index` becomes at least `value`. */
struct hll_update {
    unsigned index;
    uint8_t value;
};

struct hll_update hll_update_of(struct bytes element);

/* Does the string have a header, and the right length if it is dense? The functions below require that. */
bool hll_is_valid(struct bytes encoded);
bool hll_is_dense(struct bytes encoded);
/* False: the cached count is stale. */
bool hll_cached_count(struct bytes encoded, int64_t *ret);

/* Would the update change this dense value? */
bool hll_dense_is_raised_by(const uint8_t *dense, struct hll_update update);
/* Bytes to be written into an encoded value. */
struct hll_piece {
    size_t offset, len;
    uint8_t bytes[8];
};
/* The piece that applies an update which raises this dense value. The cached count must then be invalidated. */
struct hll_piece hll_dense_raise(const uint8_t *dense, struct hll_update update);
struct hll_piece hll_invalidate_count(void);

/* Raises each register to that of the encoded value. False: the value is corrupt, and `h` is unusable. */
bool hll_merge(struct hll *h, struct bytes encoded);
/* Returns the length. The cached count is stale. */
size_t hll_encode(const struct hll *h, uint8_t out[HLL_DENSE_BYTES]);
int64_t hll_estimate(const struct hll *h);
