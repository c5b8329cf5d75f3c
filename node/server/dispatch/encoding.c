/* encoding.c - nothing is copied: an encoded command points into its request until encoding_add(). */
#include "node/server/dispatch/encoding.h"
#include "node/server/dispatch/old_wording.h"
#include "node/server/dispatch/reply.h"
#include "node/server/dispatch/table.h"
#include "store/base/clock.h"
#include "store/base/entropy.h"
#include "store/text/number.h"
#include "store/codec/level.h"
#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#define CURSOR_DIGITS_MAX 40
#define SCAN_COUNT_DEFAULT 10

int64_t encoding_wall_ms(const struct encoding *e)
{
    return e->wall_ms != 0 ? e->wall_ms : clock_wall_for_commands_us() / 1000;
}

int64_t encoding_chance(const struct encoding *e)
{
    static int64_t seeds[32]; /* A system call for each would be a fifth of the cost of a short script. */
    static size_t n_used;
    if (e->wall_ms != 0)
        return (int64_t)e->chance;
    if (n_used % countof(seeds) == 0)
        entropy_fill(seeds, sizeof seeds);
    return seeds[n_used++ % countof(seeds)];
}

long encoding_add(const struct encoding *e, struct buf *buf)
{
    long at = command_add(buf, e->op, e->flags, e->nums, e->n_nums, e->args, e->n_args);
    if (at >= 0)
        command_set_database(buf->base + at, e->database);
    return at;
}

bool encoding_has_level(struct encoding *e, unsigned level)
{
    if (e->level < level) {
        e->lacks_level = level;
        e->new_command = NULL;
    }
    return e->level >= level;
}

bool encoding_has_next(const struct encoding *e, size_t i)
{
    return i + 1 < e->argc;
}

void encode_num(struct encoding *e, int64_t n)
{
    e->nums[e->n_nums++] = n;
}

void encode_arg(struct encoding *e, struct bytes arg)
{
    assert(e->n_args < countof(e->few));
    e->few[e->n_args++] = arg;
    e->args = e->few;
}

int encode_int(struct encoding *e, size_t i)
{
    int64_t n;
    if (!arg_int(&e->argv[i], &n))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    encode_num(e, n);
    return 0;
}

int encode_timeout(struct encoding *e, size_t i)
{
    struct float80 seconds;
    const struct bytes *arg = &e->argv[i];
    if (!number_read_float80(arg->base, arg->len, &seconds))
        return encode_refuse(e, REPLY_TIMEOUT_NOT_FLOAT);
    if (seconds.value < 0)
        return encode_refuse(e, REPLY_TIMEOUT_NEGATIVE);
    if (seconds.value > (quad)(INT64_MAX / 1000))
        return encode_refuse(e, REPLY_TIMEOUT_RANGE);
    quad ms = float80_multiply(seconds, 1000).value;
    int64_t whole_ms = (int64_t)ms;
    encode_num(e, whole_ms + ((quad)whole_ms < ms));
    e->blocks = true;
    return 0;
}

int encode_session_id(struct encoding *e, const struct bytes *arg)
{
    int64_t n = e->session;
    if (!(n > 0 && arg_is(arg, "-")) && (!arg_int(arg, &n) || n <= 0))
        return encode_refuse(e, REPLY_SESSION_ID);
    encode_num(e, n);
    return 0;
}

int encode_op(struct encoding *e, enum command_op op)
{
    e->op = op;
    return 0;
}

int encode_args(struct encoding *e, enum command_op op, size_t first, size_t n)
{
    e->op = op;
    e->args = e->argv + first;
    e->n_args = (uint32_t)n;
    return 0;
}

int encode_key(struct encoding *e, enum command_op op)
{
    return encode_args(e, op, 1, 1);
}

int encode_as_is(struct encoding *e)
{
    return encode_args(e, e->row->op, 1, e->argc - 1);
}

int encode_refuse(struct encoding *e, const char *format, ...)
{
    va_list args;
    bool in_script = e->wall_ms != 0;
    va_start(args, format);
    vsnprintf(e->error, sizeof e->error, in_script ? old_wording(format, e->level) : format, args);
    va_end(args);
    return -1;
}

/* Redis reads cursors with strtoul(): a sign is tolerated, a leading blank is not. */
static bool cursor_read(const struct bytes *arg, uint64_t *ret)
{
    char text[CURSOR_DIGITS_MAX + 1], *end;
    if (arg->len == 0 || arg->len > CURSOR_DIGITS_MAX || (unsigned char)arg->base[0] <= ' ')
        return false;
    memcpy(text, arg->base, arg->len);
    text[arg->len] = '\0';
    errno = 0;
    *ret = strtoull(text, &end, 10);
    return errno == 0 && end == text + arg->len;
}

/* MATCH, COUNT and, unless ret_type is NULL, TYPE, from argument i on. */
static int scan_options(struct encoding *e, size_t i, struct bytes *ret_glob, int64_t *ret_count, int64_t *ret_type)
{
    for (; i < e->argc; i += 2) {
        if (!encoding_has_next(e, i))
            return encode_refuse(e, REPLY_SYNTAX);
        const struct bytes *option = &e->argv[i], *value = option + 1;
        if (arg_is(option, "count")) {
            if (!arg_int(value, ret_count))
                return encode_refuse(e, REPLY_NOT_INTEGER);
            if (*ret_count < 1)
                return encode_refuse(e, REPLY_SYNTAX);
        } else if (arg_is(option, "match")) {
            /* To the ops, an empty pattern means that there is none. "[]" matches nothing. */
            *ret_glob = value->len == 0 && e->level >= LEVEL_THIRD ? bytes_of_text("[]") : *value;
        } else if (ret_type != NULL && arg_is(option, "type")) {
            *ret_type = value_kind_from_name(value->base, value->len);
        } else {
            return encode_refuse(e, REPLY_SYNTAX);
        }
    }
    return 0;
}

int encode_scan_options(struct encoding *e, size_t i, struct bytes *ret_glob, int64_t *ret_type)
{
    uint64_t cursor;
    int64_t n = SCAN_COUNT_DEFAULT;
    *ret_glob = bytes_at("", 0);
    if (!cursor_read(&e->argv[i], &cursor))
        return encode_refuse(e, REPLY_INVALID_CURSOR);
    if (scan_options(e, i + 1, ret_glob, &n, ret_type) != 0)
        return -1;
    encode_num(e, (int64_t)cursor);
    encode_num(e, n);
    return 0;
}

int encode_member_scan(struct encoding *e)
{
    struct bytes glob;
    if (encode_scan_options(e, 2, &glob, NULL) != 0)
        return -1;
    encode_arg(e, e->argv[1]);
    encode_arg(e, glob);
    return encode_op(e, e->row->op);
}
