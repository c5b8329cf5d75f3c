/* float80.c - computes with 113 bits, and then rounds to 64.
 * Both formats have the same range of exponents, and their subnormal numbers begin at the same power of two. Rounding
 * therefore always drops the lowest 49 bits of a quad's encoding, and a carry may run into the exponent, up to infinity.
 * Rounding twice is wrong only if the first result lies exactly halfway between two 80-bit numbers. In that case, the
 * error of the first rounding decides. */
#include "store/text/float80.h"
#include <errno.h>
#include <math.h>
#include <string.h>

typedef unsigned __int128 encoding;

#define LAST_BIT ((encoding)1 << (113 - 64)) /* The lowest bit that is kept. */
#define HALFWAY (LAST_BIT / 2)
#define FRACTION_BITS 112
#define EXPONENT_BIAS 16383

static encoding encoding_of(quad n)
{
    encoding bits;
    memcpy(&bits, &n, sizeof bits);
    return bits;
}

static bool is_halfway(quad n)
{
    return encoding_of(n) % LAST_BIT == HALFWAY;
}

/* The exact number is n + error. Only the sign of the error matters, and only if n is halfway. */
static struct float80 round_to_80(quad n, quad error)
{
    if (isnan(n))
        return (struct float80){n};
    encoding bits = encoding_of(n), dropped = bits % LAST_BIT;
    bool away_from_zero = dropped > HALFWAY;
    if (dropped == HALFWAY)
        away_from_zero = error != 0 ? (error > 0) == (n > 0) : (bits & LAST_BIT) != 0;
    bits = bits - dropped + (away_from_zero ? LAST_BIT : 0);
    memcpy(&n, &bits, sizeof n);
    return (struct float80){n};
}

/* Returns 1, 0 or -1 as the text is above, at or below `nearest`. */
static int parse_error_sign(const char *text, quad nearest)
{
    return (quad_parse_directed(text, FE_UPWARD) > nearest) - (quad_parse_directed(text, FE_DOWNWARD) < nearest);
}

struct float80 float80_parse(const char *text, char **ret_end)
{
    int errno_before = errno;
    errno = 0;
    quad nearest = strtof128(text, ret_end);
    bool is_out_of_range = errno == ERANGE;
    struct float80 n = round_to_80(nearest, is_halfway(nearest) ? parse_error_sign(text, nearest) : 0);
    bool is_lost = (n.value == 0 || isinf(n.value)) && (is_out_of_range || n.value != nearest);
    errno = is_lost ? ERANGE : errno_before;
    return n;
}

/* The error of a sum is itself a quad, and two subtractions find it exactly (Dekker's Fast2Sum). */
struct float80 float80_add(struct float80 a, struct float80 b)
{
    bool a_is_larger = quad_abs(a.value) >= quad_abs(b.value);
    quad larger = a_is_larger ? a.value : b.value, smaller = a_is_larger ? b.value : a.value;
    quad sum = larger + smaller;
    return round_to_80(sum, smaller - (sum - larger));
}

/* The product has at most 64 + 31 bits, so it is exact. */
struct float80 float80_multiply(struct float80 a, int factor)
{
    return round_to_80(a.value * factor, 0);
}

bool float80_is_finite(struct float80 n)
{
    return isfinite(n.value);
}

unsigned float80_decimal_places(struct float80 n)
{
    int exponent = (int)(encoding_of(quad_abs(n.value)) >> FRACTION_BITS) - EXPONENT_BIAS;
    return n.value == 0 ? 0 : (unsigned)abs(exponent) * 3 / 10;
}
