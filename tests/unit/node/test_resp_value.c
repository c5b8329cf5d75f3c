/* test_resp_value.c - replies as a client reads them: one test per row of cases[], then limits and noise. */
#include "tests/support/seed.h"
#include "node/resp/resp.h"
#include "node/resp/value.h"
#include "tests/support/unit.h"
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

static const struct given {
    const char *in;
    const char *want; /* As show() writes it; NULL: broken; "": more. */
} cases[] = {
    {"+OK\r\n", "+OK"},
    {"+\r\n", "+"},
    {"-ERR no\r\n", "-ERR no"},
    {":42\r\n", ":42"},
    {":+42\r\n", ":42"},
    {":-9223372036854775808\r\n", ":-9223372036854775808"},
    {"$0\r\n\r\n", "$"},
    {"$4\r\na\r\nb\r\n", "$a\r\nb"},
    {"$-1\r\n", "_"},
    {"*-1\r\n", "_"},
    {"_\r\n", "_"},
    {"*0\r\n", "*()"},
    {"*3\r\n:1\r\n$1\r\nx\r\n*2\r\n+a\r\n$-1\r\n", "*(:1 $x *(+a _))"},
    {"*2\r\n*0\r\n*1\r\n*0\r\n", "*(*() *(*()))"},
    {"%2\r\n+a\r\n:1\r\n+b\r\n*1\r\n:2\r\n", "%(+a :1 +b *(:2))"},
    {"~1\r\n#t\r\n", "~(#1)"},
    {">1\r\n#f\r\n", ">(#0)"},
    {",1.5\r\n", ",1.5"},
    {",-inf\r\n", ",-inf"},
    {"(123456789012345678901234567890\r\n", "(123456789012345678901234567890"},
    {"=6\r\ntxt:hi\r\n", "=hi"},
    {"!5\r\nERR x\r\n", "-ERR x"},
    {"HTTP/1.1 400 Bad Request\r\n", NULL},
    {":12a\r\n", NULL},
    {":\r\n", NULL},
    {":+-1\r\n", NULL},
    {"+OK\n", NULL},
    {"$3\r\nabcde", NULL},
    {"$-2\r\n", NULL},
    {"=-1\r\n", NULL},
    {"=3\r\nabc\r\n", NULL},
    {"*-2\r\n", NULL},
    {"%-1\r\n", NULL},
    {"$67108865\r\n", NULL},
    {"*9999999999\r\n", NULL},
    {"*9223372036854775807\r\n", NULL},
    {"%9223372036854775807\r\n", NULL},
    {"*1\r\n?\r\n", NULL},
    {"#x\r\n", NULL},
    {",\r\n", NULL},
    {", 1\r\n", NULL},
    {",1x\r\n", NULL},
    {"_x\r\n", NULL},
    {"|1\r\n+a\r\n+b\r\n+c\r\n", NULL},
    {"*22000000\r\n", ""},
    {"$67108864\r\nx", ""},
    {"", ""},
};

static void show(const struct resp_value *v, struct buf *out)
{
    static const char signs[] = {[RESP_NIL] = '_',    [RESP_SIMPLE] = '+',   [RESP_ERROR] = '-', [RESP_BULK] = '$',
                                 [RESP_BIGNUM] = '(', [RESP_VERBATIM] = '=', [RESP_INT] = ':',   [RESP_BOOL] = '#',
                                 [RESP_DOUBLE] = ',', [RESP_ARRAY] = '*',    [RESP_MAP] = '%',   [RESP_SET] = '~',
                                 [RESP_PUSH] = '>'};
    char sign = signs[v->type], number[64];
    buf_append(out, &sign, 1);
    if (strchr("+-$(=", sign) != NULL) {
        assert_int_equal(v->bytes[v->len], '\0');
        buf_append(out, v->bytes, v->len);
    } else if (sign == ':' || sign == '#') {
        buf_append(out, number, (size_t)sprintf(number, "%" PRId64, v->n));
    } else if (sign == ',') {
        buf_append(out, number, (size_t)sprintf(number, "%g", v->d));
    } else if (sign != '_') {
        buf_append(out, "(", 1);
        for (int64_t i = 0; i < (sign == '%' ? 2 * v->n : v->n); i++) {
            buf_append(out, " ", i > 0);
            show(&v->parts[i], out);
        }
        buf_append(out, ")", 1);
    }
}

/* The bytes in a block of exactly their size, so that reading past them is seen. */
static char *exact_copy(const char *bytes, size_t len)
{
    char *copy = malloc(len == 0 ? 1 : len);
    assert_non_null(copy);
    memcpy(copy, bytes, len);
    return copy;
}

static enum resp_value_status scan_piece(struct resp_scan *scan, const char *in, size_t len)
{
    char *copy = exact_copy(in, len);
    enum resp_value_status status = resp_value_scan(scan, copy, len);
    free(copy);
    return status;
}

static void check_value(const struct resp_scan *scan, const char *in, const char *want)
{
    struct resp_value *v = NULL;
    assert_int_equal(scan->pos, strlen(in));
    char *copy = exact_copy(in, scan->pos);
    assert_int_equal(resp_value_build(scan, copy, &v), RESP_VALUE_DONE);
    free(copy); /* The value keeps nothing of it. */
    struct buf out = {0};
    show(v, &out);
    assert_int_equal(out.len, strlen(want));
    assert_memory_equal(out.text, want, out.len);
    buf_release(&out);
    resp_value_free(v);
}

static void check_status(const struct given *given, enum resp_value_status status, const struct resp_scan *scan)
{
    if (given->want == NULL) {
        assert_int_equal(status, RESP_VALUE_BROKEN);
    } else if (given->want[0] == '\0') {
        assert_int_equal(status, RESP_VALUE_MORE);
    } else {
        assert_int_equal(status, RESP_VALUE_DONE);
        check_value(scan, given->in, given->want);
    }
}

static void survives_every_cut(void **state)
{
    const struct given *given = *state;
    size_t len = strlen(given->in);
    for (size_t cut = 0; cut <= len; cut++) {
        struct resp_scan scan = {0};
        enum resp_value_status status = scan_piece(&scan, given->in, cut);
        if (status == RESP_VALUE_MORE)
            status = scan_piece(&scan, given->in, len);
        check_status(given, status, &scan);
    }
    struct resp_scan bytewise = {0};
    enum resp_value_status status = RESP_VALUE_MORE;
    for (size_t arrived = 0; status == RESP_VALUE_MORE && arrived <= len; arrived++)
        status = scan_piece(&bytewise, given->in, arrived);
    check_status(given, status, &bytewise);
}

TEST(parse_takes_one_of_many)
{
    const char *in = "+one\r\n:2\r\n";
    struct resp_value *v = NULL;
    size_t used = 0;
    assert_int_equal(resp_value_parse(in, strlen(in), &used, &v), RESP_VALUE_DONE);
    assert_int_equal(used, 6);
    assert_string_equal(v->bytes, "one");
    resp_value_free(v);
}

static enum resp_value_status parse_nested(int depth)
{
    struct buf b = {0};
    for (int i = 0; i < depth; i++)
        resp_array(&b, 1);
    resp_int(&b, 1);
    struct resp_value *v = NULL;
    size_t used;
    enum resp_value_status status = resp_value_parse(b.text, b.len, &used, &v);
    resp_value_free(v);
    buf_release(&b);
    return status;
}

TEST(depth_is_limited)
{
    assert_int_equal(parse_nested(RESP_VALUE_DEPTH_MAX), RESP_VALUE_DONE);
    assert_int_equal(parse_nested(RESP_VALUE_DEPTH_MAX + 1), RESP_VALUE_BROKEN);
    assert_int_equal(parse_nested(100000), RESP_VALUE_BROKEN);
}

TEST(lines_are_limited)
{
    size_t used, len = RESP_VALUE_LINE_MAX;
    struct resp_value *v;
    char *line = malloc(len);
    memset(line, '+', len);
    assert_int_equal(resp_value_parse(line, len - 1, &used, &v), RESP_VALUE_MORE);
    assert_int_equal(resp_value_parse(line, len, &used, &v), RESP_VALUE_BROKEN);
    free(line);
}

/* 100,000 parts arriving in pieces of 64 bytes are looked at once. */
TEST(large_array_in_pieces)
{
    const int n = 100000;
    struct buf b = {0};
    resp_array(&b, (size_t)n);
    for (int i = 0; i < n; i++)
        resp_int(&b, i);
    struct resp_scan scan = {0};
    for (size_t len = 0; len < b.len; len += 64)
        assert_int_equal(resp_value_scan(&scan, b.text, len), RESP_VALUE_MORE);
    assert_int_equal(resp_value_scan(&scan, b.text, b.len), RESP_VALUE_DONE);
    struct resp_value *v;
    assert_int_equal(resp_value_build(&scan, b.text, &v), RESP_VALUE_DONE);
    assert_int_equal(v->n, n);
    assert_int_equal(v->parts[n - 1].n, n - 1);
    resp_value_free(v);
    buf_release(&b);
}

#define NOISE_LEN 64
#define NOISE_ROUNDS 50000

TEST(noise_never_crashes)
{
    static const char likely[] = "+-:$*%~>_#,(=!\r\n\r\n\r\n\r\n01234tf";
    unsigned seed = (unsigned)fixture_seed();
    srandom(seed);
    for (int round = 0; round < NOISE_ROUNDS; round++) {
        char noise[NOISE_LEN];
        size_t used = 0, len = (size_t)random() % NOISE_LEN;
        for (size_t i = 0; i < len; i++)
            noise[i] = random() % 16 == 0 ? (char)random() : likely[(size_t)random() % (sizeof likely - 1)];
        char *copy = exact_copy(noise, len);
        struct resp_value *v = NULL;
        if (resp_value_parse(copy, len, &used, &v) == RESP_VALUE_DONE)
            assert_in_range(used, 1, len);
        resp_value_free(v);
        free(copy);
    }
}

int main(void)
{
    for (size_t i = 0; i < countof(cases); i++)
        unit_add((struct CMUnitTest){cases[i].in, survives_every_cut, NULL, NULL, (void *)&cases[i]});
    return unit_run(NULL, NULL);
}
