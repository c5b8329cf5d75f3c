/* hll.c - a script can store a count, so every node must compute the same one. The estimator therefore uses only
 * operations whose results IEEE 754 defines exactly: the four basic ones and the square root. */
#include "store/types/hll.h"
#include "store/base/little.h"
#include <math.h>

#define MAGIC "HYLL"
#define AT_ENCODING 4
#define AT_CACHE 8
#define STALE (UINT64_C(1) << 63)
enum { DENSE = 0, SPARSE = 1 };

#define INDEX_BITS 14
#define RANK_BITS (64 - INDEX_BITS) /* A register holds at most one more than this. */
#define REGISTER_BITS 6
#define REGISTER_MASK 63u

#define SPARSE_BYTES_MAX 3000 /* Redis's default for hll-sparse-max-bytes. */
#define SPARSE_VALUE_MAX 32
#define VALUE_RUN_MAX 4
#define SHORT_ZERO_RUN_MAX 64
#define VALUE_RUN 0x80
#define LONG_ZERO_RUN 0x40

/* ---- Elements ---- */

/* Austin Appleby's MurmurHash64A, with the seed that the format prescribes. */
static uint64_t murmur(struct bytes data)
{
    const uint64_t multiplier = 0xc6a4a7935bd1e995u;
    uint64_t hash = 0xadc83b19u ^ data.len * multiplier;
    size_t at = 0;
    for (; at + 8 <= data.len; at += 8) {
        uint64_t word = little_u64(data.base + at) * multiplier;
        hash = (hash ^ (word ^ word >> 47) * multiplier) * multiplier;
    }
    if (at < data.len) {
        uint8_t tail[8] = {0};
        memcpy(tail, data.base + at, data.len - at);
        hash = (hash ^ little_u64(tail)) * multiplier;
    }
    hash = (hash ^ hash >> 47) * multiplier;
    return hash ^ hash >> 47;
}

struct hll_update hll_update_of(struct bytes element)
{
    uint64_t hash = murmur(element);
    int zeros = __builtin_ctzll(hash >> INDEX_BITS | UINT64_C(1) << RANK_BITS);
    return (struct hll_update){(unsigned)(hash % HLL_REGISTERS), (uint8_t)(zeros + 1)};
}

/* ---- The header ---- */

bool hll_is_valid(struct bytes encoded)
{
    if (encoded.len < HLL_HEADER_BYTES || !bytes_begin(encoded, MAGIC))
        return false;
    return hll_is_dense(encoded) ? encoded.len == HLL_DENSE_BYTES : encoded.base[AT_ENCODING] == SPARSE;
}

bool hll_is_dense(struct bytes encoded)
{
    return encoded.base[AT_ENCODING] == DENSE;
}

bool hll_cached_count(struct bytes encoded, int64_t *ret)
{
    uint64_t cache = little_u64(encoded.base + AT_CACHE);
    if ((cache & STALE) != 0)
        return false;
    *ret = (int64_t)cache;
    return true;
}

static void write_header(uint8_t *out, uint8_t encoding)
{
    little_put_u64(out, 0);
    memcpy(out, MAGIC, AT_ENCODING);
    out[AT_ENCODING] = encoding;
    little_put_u64(out + AT_CACHE, STALE);
}

/* ---- The dense encoding ---- */

/* A register lies within the 16 bits that end with the byte of its highest bit. For the first one, these bits begin in
 * the header. */
struct place {
    size_t at;
    unsigned shift;
};

static struct place place_of(unsigned index)
{
    unsigned bit = HLL_HEADER_BYTES * 8 + index * REGISTER_BITS, at = (bit + REGISTER_BITS - 1) / 8 - 1;
    return (struct place){at, bit - at * 8};
}

static uint8_t dense_get(const uint8_t *dense, unsigned index)
{
    struct place p = place_of(index);
    return little_u16(dense + p.at) >> p.shift & REGISTER_MASK;
}

bool hll_dense_is_raised_by(const uint8_t *dense, struct hll_update update)
{
    return dense_get(dense, update.index) < update.value;
}

struct hll_piece hll_dense_raise(const uint8_t *dense, struct hll_update update)
{
    struct place p = place_of(update.index);
    struct hll_piece piece = {.offset = p.at, .len = 2};
    little_put_u16(piece.bytes,
                   (uint16_t)((little_u16(dense + p.at) & ~(REGISTER_MASK << p.shift)) | update.value << p.shift));
    return piece;
}

struct hll_piece hll_invalidate_count(void)
{
    struct hll_piece piece = {.offset = AT_CACHE, .len = 8};
    little_put_u64(piece.bytes, STALE);
    return piece;
}

static size_t encode_dense(const struct hll *h, uint8_t *out)
{
    write_header(out, DENSE);
    out += HLL_HEADER_BYTES;
    for (const uint8_t *r = h->registers; r < h->registers + HLL_REGISTERS; r += 4) {
        *out++ = (uint8_t)(r[0] | r[1] << 6);
        *out++ = (uint8_t)(r[1] >> 2 | r[2] << 4);
        *out++ = (uint8_t)(r[2] >> 4 | r[3] << 2);
    }
    return HLL_DENSE_BYTES;
}

/* ---- The sparse encoding ---- */

static void raise_register(struct hll *h, unsigned index, uint8_t value)
{
    h->registers[index] = value > h->registers[index] ? value : h->registers[index];
}

static bool merge_sparse(struct hll *h, struct bytes encoded)
{
    unsigned index = 0;
    for (size_t at = HLL_HEADER_BYTES; at < encoded.len;) {
        unsigned code = encoded.base[at++], run = code % SHORT_ZERO_RUN_MAX + 1, value = 0;
        if ((code & VALUE_RUN) != 0) {
            run = code % VALUE_RUN_MAX + 1;
            value = (code - VALUE_RUN) / VALUE_RUN_MAX + 1;
        } else if ((code & LONG_ZERO_RUN) != 0) {
            if (at == encoded.len)
                return false;
            run = ((code - LONG_ZERO_RUN) << 8 | encoded.base[at++]) + 1;
        }
        if (run > HLL_REGISTERS - index)
            return false;
        for (unsigned i = 0; value != 0 && i < run; i++)
            raise_register(h, index + i, (uint8_t)value);
        index += run;
    }
    return index == HLL_REGISTERS;
}

/* The number of equal registers from `index` on, as far as one code can describe them. */
static unsigned run_at(const struct hll *h, unsigned index)
{
    uint8_t value = h->registers[index];
    unsigned end = index + 1;
    while (value == 0 && end + 8 <= HLL_REGISTERS && little_u64(h->registers + end) == 0)
        end += 8;
    while (end < HLL_REGISTERS && h->registers[end] == value && (value == 0 || end - index < VALUE_RUN_MAX))
        end++;
    return end - index;
}

/* Returns 0 if the sketch needs the dense encoding. */
static size_t encode_sparse(const struct hll *h, uint8_t *out)
{
    size_t len = HLL_HEADER_BYTES;
    write_header(out, SPARSE);
    for (unsigned index = 0; index < HLL_REGISTERS;) {
        unsigned value = h->registers[index], run = run_at(h, index);
        if (value == 0 && run > SHORT_ZERO_RUN_MAX)
            out[len++] = (uint8_t)(LONG_ZERO_RUN | (run - 1) >> 8);
        out[len++] = (uint8_t)(value == 0 ? run - 1 : VALUE_RUN + (value - 1) * VALUE_RUN_MAX + run - 1);
        if (value > SPARSE_VALUE_MAX || len > SPARSE_BYTES_MAX)
            return 0;
        index += run;
    }
    return len;
}

/* ---- Either encoding ---- */

bool hll_merge(struct hll *h, struct bytes encoded)
{
    if (!hll_is_dense(encoded))
        return merge_sparse(h, encoded);
    const uint8_t *in = encoded.base + HLL_HEADER_BYTES;
    for (unsigned i = 0; i < HLL_REGISTERS; i += 4, in += 3) {
        unsigned four = in[0] | in[1] << 8 | (unsigned)in[2] << 16;
        raise_register(h, i, four & REGISTER_MASK);
        raise_register(h, i + 1, four >> REGISTER_BITS & REGISTER_MASK);
        raise_register(h, i + 2, four >> 2 * REGISTER_BITS & REGISTER_MASK);
        raise_register(h, i + 3, (uint8_t)(four >> 3 * REGISTER_BITS));
    }
    h->is_dense = true;
    return true;
}

size_t hll_encode(const struct hll *h, uint8_t out[HLL_DENSE_BYTES])
{
    size_t len = h->is_dense ? 0 : encode_sparse(h, out);
    return len > 0 ? len : encode_dense(h, out);
}

/* ---- The estimator: algorithm 6 of Ertl's paper ---- */

/* Keeps a compiler from fusing the product with an addition, which would round differently. */
static double product(double a, double b)
{
    volatile double rounded = a * b;
    return rounded;
}

/* x + the sum over k >= 1 of x^(2^k) * 2^(k-1), for x < 1. */
static double sigma(double x)
{
    double sum = x, before = -1;
    for (double weight = 1; sum != before; weight *= 2) { // NOLINT(cert-flp30-c)
        before = sum;
        x *= x;
        sum += product(x, weight);
    }
    return sum;
}

/* (1 - x - the sum over k >= 1 of (1 - x^(2^-k))^2 * 2^-k) / 3. */
static double tau(double x)
{
    double sum = 1 - x, before = -1;
    if (x == 0 || x == 1)
        return 0;
    for (double weight = 0.5; sum != before; weight /= 2) { // NOLINT(cert-flp30-c)
        before = sum;
        x = sqrt(x);
        sum -= product((1 - x) * (1 - x), weight);
    }
    return sum / 3;
}

int64_t hll_estimate(const struct hll *h)
{
    const double m = HLL_REGISTERS, alpha = 0.72134752044448170368; /* 1 / (2 ln 2) */
    unsigned histogram[REGISTER_MASK + 1] = {0};
    for (unsigned i = 0; i < HLL_REGISTERS; i++)
        histogram[h->registers[i]]++;
    if (histogram[0] == HLL_REGISTERS)
        return 0;
    double z = product(m, tau((m - histogram[RANK_BITS + 1]) / m));
    for (int value = RANK_BITS; value >= 1; value--)
        z = product(z + histogram[value], 0.5);
    z += product(m, sigma(histogram[0] / m));
    if (z <= alpha * m * m / 0x1p63) /* Only in a value that was not made by adding elements. */
        return INT64_MAX;
    return llround(alpha * m * m / z);
}
