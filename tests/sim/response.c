/* response.c - see response.h */
#include "tests/sim/response.h"
#include "tests/sim/clients.h"
#include "tests/sim/words.h"
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#define READ_BYTES_MAX 200

__attribute__((noreturn)) static void fail_shape(struct response r, const char *expected)
{
    fail("expected %s, but the reply is '%c' %lld '%.*s'", expected, (int)r.head.tag, (long long)r.head.n,
         (int)r.head.len, r.head.len > 0 ? r.head.bytes : "");
}

struct response response_of(const uint8_t *outcome, size_t len)
{
    struct response r = {0};
    size_t used = outcome_next(outcome, len, &r.head);
    if (used == 0)
        fail("a reply is truncated");
    r.parts = outcome + used;
    r.len = len - used;
    return r;
}

struct response response_of_state(int node, const char *format, ...)
{
    char line[READ_BYTES_MAX];
    const char *words[WORDS_MAX];
    size_t len;
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    const uint8_t *outcome = state_outcomes(node, words_split(line, words), words, &len);
    return response_of(outcome, len);
}

/* Returns the first part, and removes it from r. */
static struct response take_part(struct response *r)
{
    struct response part = response_of(r->parts, r->len);
    size_t span = outcome_span(r->parts, r->len);
    r->parts += span;
    r->len -= span;
    return part;
}

size_t response_count(struct response r)
{
    if (r.head.tag != OUTCOME_ARRAY)
        fail_shape(r, "an array");
    return (size_t)r.head.n;
}

struct response response_at(struct response r, size_t i)
{
    if (i >= response_count(r))
        fail_shape(r, "a longer array");
    for (; i > 0; i--)
        take_part(&r);
    return take_part(&r);
}

static bool find_field(struct response r, const char *name, struct response *ret)
{
    for (int64_t i = 0; r.head.tag == OUTCOME_MAP && i < r.head.n; i++) {
        bool matches = response_is_text(take_part(&r), name);
        *ret = take_part(&r);
        if (matches)
            return true;
    }
    return false;
}

bool response_has_field(struct response r, const char *name)
{
    struct response unused;
    return find_field(r, name, &unused);
}

struct response response_field(struct response r, const char *name)
{
    struct response value;
    char expected[READ_BYTES_MAX];
    if (find_field(r, name, &value))
        return value;
    snprintf(expected, sizeof expected, "a map with the field '%s'", name);
    fail_shape(r, expected);
}

uint64_t response_number(struct response r)
{
    if (r.head.tag == OUTCOME_INT)
        return (uint64_t)r.head.n;
    if (r.head.tag == OUTCOME_NIL)
        return 0;
    if (r.head.tag != OUTCOME_BULK)
        fail_shape(r, "a number");
    uint64_t n = 0;
    size_t i = 0;
    while (i < r.head.len && !isdigit((unsigned char)r.head.bytes[i]))
        i++;
    for (; i < r.head.len && isdigit((unsigned char)r.head.bytes[i]); i++)
        n = n * 10 + (uint64_t)(r.head.bytes[i] - '0');
    return n;
}

uint64_t response_field_number(struct response r, const char *name)
{
    return response_number(response_field(r, name));
}

bool response_is_nil(struct response r)
{
    return r.head.tag == OUTCOME_NIL || r.head.tag == OUTCOME_NIL_ARRAY;
}

bool response_is_text(struct response r, const char *text)
{
    return (r.head.tag == OUTCOME_BULK || r.head.tag == OUTCOME_SIMPLE) &&
           bytes_equal(bytes_at(r.head.bytes, r.head.len), text_of(text));
}

bool response_is_error(struct response r, const char *code)
{
    return r.head.tag == OUTCOME_REFUSAL && bytes_begin(bytes_at(r.head.bytes, r.head.len), code);
}

bool response_is_refusal(struct response r, enum refusal code)
{
    return r.head.tag == OUTCOME_REFUSAL && r.head.n == code;
}
