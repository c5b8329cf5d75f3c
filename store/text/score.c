/* score.c - reads short decimals without the C library, and writes doubles with the Grisu2 algorithm.
 *
 * Grisu2 multiplies a double, and the two ends of the interval that rounds to it, by a power of ten in 64-bit
 * arithmetic. It then emits digits of the upper end until the number they form lies inside the interval. An algorithm
 * that is always shortest would differ from Valkey in the rare cases where Grisu2 is not.
 *
 * Source: Florian Loitsch, "Printing Floating-Point Numbers Quickly and Accurately with Integers", PLDI 2010. */
#include "store/text/score.h"
#include "store/text/number.h"
#include <math.h>
#include <stdlib.h>

#define EXACT_DIGITS_MAX 19 /* So many digits fit a uint64_t. */
#define FRACTION_BITS 52
#define EXPONENT_BIAS 1075
#define PLAIN_INTEGER_MAX 0x1p62 /* Whole numbers up to this are written in full. */
#define PLAIN_ZEROS_MAX 7        /* A larger one is written without an exponent if it ends in no more zeros. */
#define PLAIN_DECIMALS_MAX 6     /* A fraction is written without an exponent if it has no more decimals, */
#define PLAIN_MAGNITUDE_MAX 3    /* or if its first digit is no further from the ones. */

/* ---- Reading ---- */

/* [-]digits[.digits], if the digits and the power of ten are both exact doubles. One division then rounds correctly. */
static bool read_short_decimal(struct bytes text, double *ret)
{
    size_t first = text.len > 0 && text.base[0] == '-';
    uint64_t digits = 0;
    double divisor = 1;
    bool is_fraction = false;
    if (text.len == first || text.len - first > EXACT_DIGITS_MAX)
        return false;
    for (size_t i = first; i < text.len; i++) {
        unsigned digit = (unsigned)text.base[i] - '0';
        if (digit <= 9) {
            digits = digits * 10 + digit;
            divisor *= is_fraction ? 10 : 1;
        } else if (text.base[i] == '.' && !is_fraction && i > first) {
            is_fraction = true;
        } else {
            return false;
        }
    }
    if (digits >> (FRACTION_BITS + 1) != 0)
        return false;
    *ret = (double)digits / (first == 0 ? divisor : -divisor);
    return true;
}

bool score_read(struct bytes text, double *ret)
{
    return read_short_decimal(text, ret) || number_read_double(text.base, text.len, ret);
}

bool score_read_bound(struct bytes text, double *ret, bool *ret_exclusive)
{
    char copy[NUMBER_FLOAT80_BYTES_MAX], *end;
    *ret_exclusive = text.len > 0 && text.base[0] == '(';
    if (*ret_exclusive)
        text = bytes_at(text.base + 1, text.len - 1);
    if (read_short_decimal(text, ret))
        return true;
    if (text.len >= sizeof copy)
        return false;
    if (text.len > 0)
        memcpy(copy, text.base, text.len);
    copy[text.len] = '\0';
    *ret = strtod(copy, &end);
    return *end == '\0' && !isnan(*ret);
}

/* ---- Finding the digits ---- */

/* The number significand * 2^exponent. */
struct binary {
    uint64_t significand;
    int exponent;
};

/* The number digits * 10^exponent. */
struct decimal {
    uint64_t digits;
    int exponent;
};

#define POWER_FIRST (-348)
#define POWER_STEP 8
/* After scaling, the exponent lies in this range, so that the whole part of the number fits 32 bits. */
#define SCALED_EXPONENT_MIN (-60)
#define SCALED_EXPONENT_MAX (-32)

/* The leading 64 bits of 10^-348, 10^-340, ... 10^340, rounded to nearest. */
static const uint64_t powers_of_ten[] = {
    0xfa8fd5a0081c0288, 0xbaaee17fa23ebf76, 0x8b16fb203055ac76, 0xcf42894a5dce35ea, 0x9a6bb0aa55653b2d,
    0xe61acf033d1a45df, 0xab70fe17c79ac6ca, 0xff77b1fcbebcdc4f, 0xbe5691ef416bd60c, 0x8dd01fad907ffc3c,
    0xd3515c2831559a83, 0x9d71ac8fada6c9b5, 0xea9c227723ee8bcb, 0xaecc49914078536d, 0x823c12795db6ce57,
    0xc21094364dfb5637, 0x9096ea6f3848984f, 0xd77485cb25823ac7, 0xa086cfcd97bf97f4, 0xef340a98172aace5,
    0xb23867fb2a35b28e, 0x84c8d4dfd2c63f3b, 0xc5dd44271ad3cdba, 0x936b9fcebb25c996, 0xdbac6c247d62a584,
    0xa3ab66580d5fdaf6, 0xf3e2f893dec3f126, 0xb5b5ada8aaff80b8, 0x87625f056c7c4a8b, 0xc9bcff6034c13053,
    0x964e858c91ba2655, 0xdff9772470297ebd, 0xa6dfbd9fb8e5b88f, 0xf8a95fcf88747d94, 0xb94470938fa89bcf,
    0x8a08f0f8bf0f156b, 0xcdb02555653131b6, 0x993fe2c6d07b7fac, 0xe45c10c42a2b3b06, 0xaa242499697392d3,
    0xfd87b5f28300ca0e, 0xbce5086492111aeb, 0x8cbccc096f5088cc, 0xd1b71758e219652c, 0x9c40000000000000,
    0xe8d4a51000000000, 0xad78ebc5ac620000, 0x813f3978f8940984, 0xc097ce7bc90715b3, 0x8f7e32ce7bea5c70,
    0xd5d238a4abe98068, 0x9f4f2726179a2245, 0xed63a231d4c4fb27, 0xb0de65388cc8ada8, 0x83c7088e1aab65db,
    0xc45d1df942711d9a, 0x924d692ca61be758, 0xda01ee641a708dea, 0xa26da3999aef774a, 0xf209787bb47d6b85,
    0xb454e4a179dd1877, 0x865b86925b9bc5c2, 0xc83553c5c8965d3d, 0x952ab45cfa97a0b3, 0xde469fbd99a05fe3,
    0xa59bc234db398c25, 0xf6c69a72a3989f5c, 0xb7dcbf5354e9bece, 0x88fcf317f22241e2, 0xcc20ce9bd35c78a5,
    0x98165af37b2153df, 0xe2a0b5dc971f303a, 0xa8d9d1535ce3b396, 0xfb9b7cd9a4a7443c, 0xbb764c4ca7a44410,
    0x8bab8eefb6409c1a, 0xd01fef10a657842c, 0x9b10a4e5e9913129, 0xe7109bfba19c0c9d, 0xac2820d9623bf429,
    0x80444b5e7aa7cf85, 0xbf21e44003acdd2d, 0x8e679c2f5e44ff8f, 0xd433179d9c8cb841, 0x9e19db92b4e31ba9,
    0xeb96bf6ebadf77d9, 0xaf87023b9bf0ee6b,
};

/* k: an exponent that the table has. 1741647 / 2^19 approximates log2(10). */
static struct binary power_of_ten(int k)
{
    return (struct binary){powers_of_ten[(k - POWER_FIRST) / POWER_STEP], (k * 1741647 >> 19) - 63};
}

/* The power of ten that scales a number with this exponent. Sometimes two would do, and their digits may differ: this
 * first guess selects the one that Valkey uses. */
static int scale_for(int exponent)
{
    int guess = (int)(-(exponent + 87) * 0.30102999566398114);
    int k = POWER_FIRST + (guess - POWER_FIRST) / POWER_STEP * POWER_STEP;
    while (exponent + power_of_ten(k).exponent + 64 < SCALED_EXPONENT_MIN)
        k += POWER_STEP;
    while (exponent + power_of_ten(k).exponent + 64 > SCALED_EXPONENT_MAX)
        k -= POWER_STEP;
    return k;
}

/* The upper half of the product, rounded. */
static uint64_t multiply_high(uint64_t a, uint64_t b)
{
    __extension__ unsigned __int128 product = (unsigned __int128)a * b;
    return (uint64_t)(product >> 64) + ((uint64_t)product >> 63);
}

static struct binary binary_of(double positive)
{
    const uint64_t hidden_bit = (uint64_t)1 << FRACTION_BITS;
    uint64_t bits;
    memcpy(&bits, &positive, sizeof bits);
    int biased = (int)(bits >> FRACTION_BITS);
    if (biased == 0)
        return (struct binary){bits, 1 - EXPONENT_BIAS};
    return (struct binary){bits % hidden_bit + hidden_bit, biased - EXPONENT_BIAS};
}

/* The upper end of a scaled interval, and the distances from there down to the double and to the lower end. All three
 * are fixed-point numbers with `point` binary places. */
struct interval {
    uint64_t upper, to_value, width;
    int point;
};

/* Lowers the last digit while that stays inside the interval and comes closer to the double. rest: the distance from
 * the digits up to the upper end. unit: the value of the last digit. */
static uint64_t closest_digits(uint64_t digits, const struct interval *v, uint64_t rest, uint64_t unit)
{
    while (rest < v->to_value && v->width - rest >= unit &&
           (rest + unit < v->to_value || v->to_value - rest > rest + unit - v->to_value)) {
        digits--;
        rest += unit;
    }
    return digits;
}

static struct decimal fewest_digits(struct interval v)
{
    const uint64_t one = (uint64_t)1 << v.point;
    uint32_t whole = (uint32_t)(v.upper >> v.point), unit = 1000000000;
    uint64_t fraction = v.upper % one, digits = whole;
    for (int exponent = 9; exponent >= 0; exponent--, unit /= 10) {
        uint64_t rest = ((uint64_t)(whole % unit) << v.point) + fraction;
        if (rest <= v.width)
            return (struct decimal){closest_digits(whole / unit, &v, rest, (uint64_t)unit << v.point), exponent};
    }
    for (int exponent = -1;; exponent--) {
        digits = digits * 10 + (fraction * 10 >> v.point);
        fraction = fraction * 10 % one;
        v.width *= 10;
        v.to_value *= 10;
        if (fraction < v.width)
            return (struct decimal){closest_digits(digits, &v, fraction, one), exponent};
    }
}

/* The interval is narrowed by one at both ends, because the products are inexact. */
static struct decimal decimal_of(double positive)
{
    struct binary b = binary_of(positive);
    int shift = __builtin_clzll(b.significand), k = scale_for(b.exponent - shift);
    uint64_t value = b.significand << shift, gap_above = (uint64_t)1 << (shift - 1);
    uint64_t gap_below = b.significand == (uint64_t)1 << FRACTION_BITS ? gap_above / 2 : gap_above;
    struct binary scale = power_of_ten(k);
    uint64_t upper = multiply_high(value + gap_above, scale.significand) - 1;
    uint64_t lower = multiply_high(value - gap_below, scale.significand) + 1;
    struct decimal d = fewest_digits((struct interval){.upper = upper,
                                                       .to_value = upper - multiply_high(value, scale.significand),
                                                       .width = upper - lower,
                                                       .point = -(b.exponent - shift + scale.exponent + 64)});
    d.exponent -= k;
    return d;
}

/* ---- Writing: each function returns the end of what it wrote ---- */

static char *put_text(char *at, const char *text, int len)
{
    memcpy(at, text, (size_t)len);
    return at + len;
}

static char *put_zeros(char *at, int n)
{
    memset(at, '0', (size_t)n);
    return at + n;
}

/* Puts the point after `whole` digits, which may be none or a negative number. */
static char *put_with_point(char *at, const char *digits, int n, int whole)
{
    if (whole <= 0)
        return put_text(put_zeros(put_text(at, "0.", 2), -whole), digits, n);
    at = put_text(at, digits, whole);
    return whole == n ? at : put_text(put_text(at, ".", 1), digits + whole, n - whole);
}

static char *put_decimal(char *at, struct decimal d)
{
    char digits[NUMBER_INT_BYTES_MAX], exponent[NUMBER_INT_BYTES_MAX];
    int n = (int)number_write_int(digits, (int64_t)d.digits), magnitude = d.exponent + n - 1;
    if (d.exponent >= 0 && d.exponent <= PLAIN_ZEROS_MAX)
        return put_zeros(put_text(at, digits, n), d.exponent);
    if (d.exponent < 0 && (-d.exponent <= PLAIN_DECIMALS_MAX || abs(magnitude) <= PLAIN_MAGNITUDE_MAX))
        return put_with_point(at, digits, n, magnitude + 1);
    at = put_text(put_with_point(at, digits, n, 1), magnitude < 0 ? "e-" : "e+", 2);
    return put_text(at, exponent, (int)number_write_int(exponent, abs(magnitude)));
}

size_t score_write(char out[SCORE_TEXT_BYTES_MAX], double score)
{
    if (isnan(score))
        return (size_t)(put_text(out, "nan", 3) - out);
    char *at = signbit(score) ? put_text(out, "-", 1) : out;
    double size = fabs(score);
    if (isinf(size))
        at = put_text(at, "inf", 3);
    else if (size <= PLAIN_INTEGER_MAX && (double)(int64_t)size == size)
        at += number_write_int(at, (int64_t)size);
    else
        at = put_decimal(at, decimal_of(size));
    return (size_t)(at - out);
}
