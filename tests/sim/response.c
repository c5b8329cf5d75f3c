/* response.c - see response.h */
#include "tests/sim/response.h"
#include "tests/sim/nodes.h"
#include "tests/sim/words.h"
#include "tests/support/store_read.h"
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#define TEXT_BYTES 200

[[noreturn]] static void fail_shape(struct response r, const char *expected)
{
    fail("expected %s, but the reply is '%c' %lld '%.*s'", expected, (int)r.head.tag, (long long)r.head.n,
         (int)r.head.len, r.head.len > 0 ? r.head.bytes : "");
}

struct response response_of(const uint8_t *outcome, size_t len)
{
    struct response r = {.encoded = bytes_at(outcome, len)};
    size_t used = outcome_next(outcome, len, &r.head);
    if (used == 0)
        fail("a reply is truncated");
    r.parts = bytes_at(outcome + used, len - used);
    return r;
}

static struct response read_state(int node, struct buf *command)
{
    static struct outcome_buf reply;
    size_t used;
    reply.len = 0;
    if (store_read(nodes[node].cluster->store, command->base, command->len, 0, &reply, &used) != 0)
        fail("n%d cannot read its state", node + 1);
    buf_release(command);
    return response_of(reply.base, reply.len);
}

struct response response_of_state(int node, const char *format, ...)
{
    struct buf command = {0};
    va_list args;
    va_start(args, format);
    words_vformat(&command, format, args);
    va_end(args);
    return read_state(node, &command);
}

struct response response_of_state_words(int node, size_t n, const char *const *words)
{
    struct buf command = {0};
    words_encode(&command, n, words);
    return read_state(node, &command);
}

struct response response_expect(struct response r, enum outcome_tag tag)
{
    if (r.head.tag != tag)
        fail_shape(r, (const char[]){'\'', (char)tag, '\'', '\0'});
    return r;
}

struct response response_tuple(struct response r, size_t n)
{
    if (response_count(r) != n)
        fail_shape(r, "an array of another length");
    return r;
}

struct response response_take(struct response *r)
{
    struct response part = response_of(r->parts.base, r->parts.len);
    size_t span = outcome_span(r->parts.base, r->parts.len);
    r->parts = bytes_at(r->parts.base + span, r->parts.len - span);
    return part;
}

size_t response_count(struct response r)
{
    return (size_t)response_expect(r, OUTCOME_ARRAY).head.n;
}

struct response response_at(struct response r, size_t i)
{
    if (i >= response_count(r))
        fail_shape(r, "a longer array");
    for (; i > 0; i--)
        response_take(&r);
    return response_take(&r);
}

static bool find_field(struct response r, const char *name, struct response *ret)
{
    for (int64_t i = 0; r.head.tag == OUTCOME_MAP && i < r.head.n; i++) {
        bool matches = response_is_text(response_take(&r), name);
        *ret = response_take(&r);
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
    char expected[TEXT_BYTES];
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

uint64_t response_int(struct response r)
{
    return (uint64_t)response_expect(r, OUTCOME_INT).head.n;
}

uint64_t response_value(struct response r)
{
    char text[TEXT_BYTES] = "";
    if (r.head.tag != OUTCOME_NIL)
        response_copy_text(response_expect(r, OUTCOME_BULK), text, sizeof text);
    return strtoull(text, NULL, 10);
}

struct bytes response_bytes(struct response r)
{
    return bytes_at(r.head.bytes, r.head.len);
}

void response_copy_text(struct response r, char *ret, size_t cap)
{
    snprintf(ret, cap, "%.*s", (int)r.head.len, r.head.len > 0 ? r.head.bytes : "");
}

bool response_is_nil(struct response r)
{
    return r.head.tag == OUTCOME_NIL || r.head.tag == OUTCOME_NIL_ARRAY;
}

bool response_is_text(struct response r, const char *text)
{
    return (r.head.tag == OUTCOME_BULK || r.head.tag == OUTCOME_SIMPLE) &&
           bytes_equal(response_bytes(r), bytes_of_text(text));
}

bool response_is_error(struct response r, const char *code)
{
    return r.head.tag == OUTCOME_REFUSAL && bytes_begin(response_bytes(r), code);
}

bool response_is_refusal(struct response r, enum refusal code)
{
    return r.head.tag == OUTCOME_REFUSAL && r.head.n == code;
}
