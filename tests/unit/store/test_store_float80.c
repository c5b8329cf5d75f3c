/* test_store_float80.c - the emulated 80-bit format against the real one. On x86, every case is also computed with long
 * double. On every processor, the results of a test must have the digest that long double gives on x86. */
#include "store/text/number.h"
#include "tests/support/chance.h"
#include "tests/support/unit.h"
#include <errno.h>
#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#define TEXT_BYTES NUMBER_FLOAT80_BYTES_MAX
#define EXPONENT_MAX 16383
#define EXPONENT_MIN (-16382) /* Of a normal number. */

static uint64_t seed, digest;

static int setup(void **state)
{
    (void)state;
    seed = 1;
    digest = 0;
    return 0;
}

static int between(int low, int high)
{
    return low + (int)(chance_draw(&seed) % (uint64_t)(high - low + 1));
}

static void note(const void *bytes, size_t len)
{
    for (size_t i = 0; i < len; i++)
        digest = chance_mix(digest + ((const uint8_t *)bytes)[i] + 1);
}

/* What INCRBYFLOAT and a timeout compute from two texts. A rejected text or a sum that is no number leaves zeros. */
struct results {
    quad a, b, sum, thousandfold;
    char text[TEXT_BYTES];
};

static void emulate(const char *a_text, const char *b_text, struct results *ret)
{
    struct float80 a, b;
    if (!number_read_float80(a_text, strlen(a_text), &a) || !number_read_float80(b_text, strlen(b_text), &b))
        return;
    struct float80 sum = float80_add(a, b);
    ret->a = a.value;
    ret->b = b.value;
    ret->sum = isnan(sum.value) ? 0 : sum.value;
    ret->thousandfold = float80_multiply(a, 1000).value;
    if (float80_is_finite(sum))
        ret->text[number_write_float80(ret->text, sum)] = '\0';
}

#if LDBL_MANT_DIG == 64
/* These two functions are the code of version 0.2. */
static bool x87_read(const char *text, long double *ret)
{
    char *end;
    errno = 0;
    *ret = strtold(text, &end);
    return end != text && *end == '\0' && !isnan(*ret) && !(errno == ERANGE && (isinf(*ret) || *ret == 0));
}

static void x87_write(char out[TEXT_BYTES], long double n)
{
    size_t len = (size_t)snprintf(out, TEXT_BYTES, "%.17Lf", n);
    while (out[len - 1] == '0')
        len--;
    out[len - (out[len - 1] == '.')] = '\0';
    if (strcmp(out, "-0") == 0)
        strcpy(out, "0");
}

static void compare_with_x87(const char *a_text, const char *b_text, const struct results *emulated)
{
    struct results real = {0};
    long double a, b;
    if (x87_read(a_text, &a) && x87_read(b_text, &b)) {
        real = (struct results){a, b, isnan(a + b) ? 0 : a + b, a * 1000};
        if (isfinite(a + b))
            x87_write(real.text, a + b);
    }
    if (memcmp(&real, emulated, offsetof(struct results, text)) != 0 || strcmp(real.text, emulated->text) != 0)
        fail_msg("%s + %s: %La + %La = %s on x87, but %La + %La = %s", a_text, b_text, (long double)real.a,
                 (long double)real.b, real.text, (long double)emulated->a, (long double)emulated->b, emulated->text);
}
#endif

static void check(const char *a_text, const char *b_text)
{
    struct results emulated = {0};
    emulate(a_text, b_text, &emulated);
#if LDBL_MANT_DIG == 64
    compare_with_x87(a_text, b_text, &emulated);
#endif
    note(&emulated, offsetof(struct results, text) + strlen(emulated.text));
}

/* 64 bits with the top one set. Long runs of equal bits make carries and ties likely. */
static uint64_t draw_significand(void)
{
    uint64_t bits = chance_draw(&seed), low = UINT64_MAX >> between(0, 63);
    int kind = between(0, 2);
    return (kind == 0 ? bits : kind == 1 ? bits | low : bits & ~low) | UINT64_C(1) << 63;
}

/* A number whose top bit is 2^exponent. `tail` has the hexadecimal digits below its 64 bits. */
static void draw_hexadecimal(char out[TEXT_BYTES], int exponent, const char *tail)
{
    const char *sign = between(0, 1) ? "-" : "";
    snprintf(out, TEXT_BYTES, "%s0x%" PRIx64 ".%sp%d", sign, draw_significand(), tail, exponent - 63);
}

static void draw_decimal(char out[TEXT_BYTES], int exponent)
{
    int n_digits = between(1, 45), at = between(0, 1);
    out[0] = '-';
    for (int i = 0, point = between(0, n_digits); i < n_digits; i++) {
        if (i == point)
            out[at++] = '.';
        out[at++] = (char)('0' + between(0, 9));
    }
    snprintf(out + at, 16, "e%d", exponent);
}

TEST(decimal_sums)
{
    char a[TEXT_BYTES], b[TEXT_BYTES];
    for (int i = 0; i < 30000; i++) {
        int exponent = i % 50 == 0 ? between(-5000, 4950) : between(-40, 20);
        draw_decimal(a, exponent);
        draw_decimal(b, exponent + between(-20, 20));
        check(a, b);
    }
    assert_int_equal(digest, 0xb1a5f2d5d9e7f1d8);
}

/* The last two tails differ from a tie only beyond 113 bits. */
static const char *const tails[] = {"", "4", "c", "8", "8000000000000000000001", "7fffffffffffffffffffff"};
#define N_TAILS ((int)countof(tails))

TEST(hexadecimal_texts_near_a_tie)
{
    char a[TEXT_BYTES];
    for (int i = 0; i < 6000; i++) {
        draw_hexadecimal(a, between(-70, 130), tails[i % N_TAILS]);
        check(a, "0");
    }
    assert_int_equal(digest, 0xe870f0dab4d968f5);
}

/* Subtracts one from the last digit of a positive number. */
static void decrement(char *text)
{
    char *at = text + strlen(text) - 1;
    for (; *at == '0' || *at == '.'; at--)
        *at = *at == '0' ? '9' : '.';
    (*at)--;
}

TEST(decimal_texts_near_a_tie)
{
    char a[TEXT_BYTES];
    for (int i = 0; i < 3000; i++) {
        draw_hexadecimal(a, between(-60, 130), "8");
        int len = strfromf128(a, sizeof a, "%.200f", quad_abs(strtof128(a, NULL))); /* Exact, and ends in zeros. */
        check(a, "0");
        a[len - 1] = '1';
        check(a, "0");
        a[len - 1] = '0';
        decrement(a);
        check(a, "0");
    }
    assert_int_equal(digest, 0x104f3c3e677dbb39);
}

/* If b is about half of a's last bit, its lowest bits decide, and they lie beyond 113 bits. */
TEST(sums_near_a_tie)
{
    static const char *const halves[] = {"8000000000000000", "8000000000000001", "ffffffffffffffff"};
    char a[TEXT_BYTES], b[TEXT_BYTES];
    for (int i = 0; i < 30000; i++) {
        int exponent = between(-20, 130);
        draw_hexadecimal(a, exponent, "");
        if (i % 2 == 0)
            snprintf(b, sizeof b, "0x%sp%d", halves[i % 3], exponent - 63 - between(63, 66));
        else
            draw_hexadecimal(b, exponent + between(-70, 70), "");
        check(a, b);
    }
    assert_int_equal(digest, 0x90db468e0613de8d);
}

/* Before version 2.41, glibc loses the 65th bit of a text that is subnormal. No tail here has only that bit. */
TEST(the_ends_of_the_range)
{
    char a[TEXT_BYTES], b[TEXT_BYTES];
    for (int i = 0; i < 6000; i++) {
        bool is_large = i % 20 == 0;
        int exponent = is_large ? EXPONENT_MAX + between(-1, 1) : EXPONENT_MIN + between(-67, 2);
        const char *tail = tails[between(0, N_TAILS - 1)];
        draw_hexadecimal(a, exponent, is_large || strcmp(tail, "8") != 0 ? tail : "");
        draw_hexadecimal(b, is_large ? exponent - between(0, 65) : EXPONENT_MIN + between(-63, 2), "");
        check(a, b);
    }
    assert_int_equal(digest, 0xd95d4bcc388b82de);
}

TEST(every_pair_of_special_texts)
{
    static const char *const texts[] = {
        "0", "-0", "0e99999", "1", "-1", "+.5", "5.", "0x", "0x.8", "1e", ".", "1 ", "1,5", "0b1", "1@2", "inf",
        "-INFINITY", "infinit", "nan", "nan(0x1ffffffffffff)", "1e-17", "5e-18", "0x1p-18", "0x3p-18",
        "1e99999999999999999999", "1e-99999999999999999999", "1e-4960",
        /* The largest number, and the tie above it. */
        "1.18973149535723176502e4932", "1.18973149535723176505e4932", "1.18973149535723176506e4932",
        "0xffffffffffffffffp16320", "-0xffffffffffffffffp16320", "0xffffffffffffffff.8p16320",
        "0xffffffffffffffff.7fffffffffffffffffp16320", "0x1p16319", "0xffffffffffffffffp16255",
        /* The smallest number, and the tie below it. */
        "0x1p-16445", "0x1p-16446", "-0x1.000000000000000000000000000000001p-16446", "0x3p-16446",
        "1.8225997659412373012e-4951", "1.8225997659412373013e-4951"};
    for (size_t a = 0; a < countof(texts); a++)
        for (size_t b = 0; b < countof(texts); b++)
            check(texts[a], texts[b]);
    assert_int_equal(digest, 0xc76c101ef1e75fdf);
}

int main(void)
{
    return unit_run(setup, NULL);
}
