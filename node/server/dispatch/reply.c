/* reply.c - outcomes come from the store of this node or over a peer link; either way their bytes are checked as they
 * are read. The nesting is bounded by outcome_span(), which refuses anything deeper than its limit. */
#include "node/server/dispatch/reply.h"
#include "node/server/dispatch/old_wording.h"
#include "store/codec/level.h"
#include "store/codec/outcome.h"
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define UNKNOWN_NAME_MAX 128 /* Redis's bounds for what it repeats of an unknown command */
#define UNKNOWN_ARGS_MAX 128
#define STALE_NAME_MAX 600
#define DOUBLE_TEXT_MAX 63
#define UNKNOWN_DETAIL_MAX 200
#define DETAIL_MAX 4096 /* More than any node sends. */

/* NULL: only a newer node knows the code. */
static const char *refusal_format(const struct outcome *o)
{
    if (o->n == REFUSAL_QUEUE_FULL && o->len > 0)
        return REPLY_NAMED_QUEUE_FULL;
    switch (o->n) {
#define REFUSAL(name, code, text)                                                                                      \
    case code:                                                                                                         \
        return text;
#include "store/codec/refusals.h"
#undef REFUSAL
    }
    return NULL;
}

static void put_with_detail(struct buf *b, const char *format, const char *detail, int len)
{
    static const char conversion[] = "%.*s";
    const char *at = strstr(format, conversion);
    if (at == NULL)
        resp_error(b, format);
    else
        resp_errorf(b, "%.*s%.*s%s", (int)(at - format), format, len, detail, at + strlen(conversion));
}

void reply_refusal(struct buf *b, const struct outcome *o, unsigned level)
{
    const char *format = refusal_format(o);
    size_t max = format == NULL ? UNKNOWN_DETAIL_MAX : o->n == REFUSAL_STALE_TOKEN ? STALE_NAME_MAX : DETAIL_MAX;
    int len = (int)(o->len < max ? o->len : max);
    if (format == NULL)
        resp_errorf(b, "ERR refused (%d)%s%.*s", (int)o->n, len > 0 ? ": " : "", len, o->bytes);
    else
        put_with_detail(b, old_wording(format, level), o->bytes, len);
}

/* A word that came from a peer may have line breaks, which would put the client out of step. */
static void put_simple(struct buf *b, const struct outcome *o)
{
    if (!buf_reserve(b, o->len + 3))
        return;
    buf_append(b, "+", 1);
    buf_append(b, o->bytes, o->len);
    for (char *at = b->text + b->len - o->len; at < b->text + b->len; at++)
        if (*at == '\r' || *at == '\n')
            *at = ' ';
    buf_append(b, "\r\n", 2);
}

/* A sign, perhaps, and digits. */
static bool is_big_number(const struct outcome *o)
{
    size_t i = o->len > 0 && (*o->bytes == '-' || *o->bytes == '+'), first = i;
    while (i < o->len && o->bytes[i] >= '0' && o->bytes[i] <= '9')
        i++;
    return i == o->len && i > first;
}

/* As numbers and the infinities are written; not what else strtod() takes. */
static bool is_double(const struct outcome *o)
{
    char text[DOUBLE_TEXT_MAX + 1], *end;
    if (o->len == 0 || o->len > DOUBLE_TEXT_MAX)
        return false;
    memcpy(text, o->bytes, o->len);
    text[o->len] = '\0';
    strtod(text, &end);
    return end == text + o->len && text[strspn(text, "+-.0123456789aefin")] == '\0';
}

/* A number as text, of a type that only RESP3 has. What a script calls one and is none goes as the text it is. */
static void put_number(struct buf *b, int proto, char type, const struct outcome *o)
{
    if (proto == 2 || !(type == ',' ? is_double(o) : is_big_number(o))) {
        resp_bulk(b, o->bytes, o->len);
        return;
    }
    if (!buf_reserve(b, o->len + 3))
        return;
    buf_append(b, &type, 1);
    buf_append(b, o->bytes, o->len);
    buf_append(b, "\r\n", 2);
}

/* One head. Returns how many further values belong to it. */
static size_t put_head(struct buf *b, int proto, const struct outcome *o)
{
    switch (o->tag) {
    case OUTCOME_NIL:
        resp_nil(b, proto);
        return 0;
    case OUTCOME_NIL_ARRAY:
        resp_nil_array(b, proto);
        return 0;
    case OUTCOME_OK:
        resp_ok(b);
        return 0;
    case OUTCOME_INT:
        resp_int(b, o->n);
        return 0;
    case OUTCOME_BULK:
        resp_bulk(b, o->bytes, o->len);
        return 0;
    case OUTCOME_SIMPLE:
        put_simple(b, o);
        return 0;
    case OUTCOME_BOOL:
        resp_bool(b, proto, o->n != 0);
        return 0;
    case OUTCOME_DOUBLE:
        put_number(b, proto, ',', o);
        return 0;
    case OUTCOME_BIG_NUMBER:
        put_number(b, proto, '(', o);
        return 0;
    case OUTCOME_SET:
        resp_set(b, proto, (size_t)o->n);
        return (size_t)o->n;
    case OUTCOME_ARRAY:
        resp_array(b, (size_t)o->n);
        return (size_t)o->n;
    case OUTCOME_MAP:
        resp_map(b, proto, (size_t)o->n);
        return 2 * (size_t)o->n;
    case OUTCOME_REFUSAL:
        reply_refusal(b, o, LEVEL_NEWEST);
        return 0;
    case OUTCOME_LATER: /* Of a request for which nobody expected to wait. */
        resp_error(b, REPLY_OUTCOME_UNKNOWN);
        return 0;
    }
    return 0;
}

void reply_outcome(struct buf *b, int proto, const uint8_t *outcome, size_t len)
{
    size_t start = b->len, at = 0, left = 1;
    while (left > 0) {
        struct outcome o;
        size_t took = outcome_next(outcome + at, len - at, &o);
        if (took == 0) {
            b->len = start; /* Half a reply would put the client out of step. */
            resp_error(b, REPLY_UNREADABLE_OUTCOME);
            return;
        }
        at += took;
        left += put_head(b, proto, &o) - 1;
    }
}

bool reply_script_error(struct buf *b, const uint8_t *outcome, size_t len)
{
    static const char *const codes[] = {"CLUSTERDOWN",   "TRYAGAIN",  "LOADING", "UNBLOCKED",      "OVERLOADED",
                                        "MISCONF",       "READONLY",  "UNKNOWN", "SESSIONEXPIRED", "SERIALPAST",
                                        "ANSWERNOTKEPT", "COMPACTED", "NOAUTH",  "WRONGPASS",      "SCRIPTERROR"};
    struct outcome o;
    if (!outcome_is_refusal(outcome, len, REFUSAL_SCRIPT) || outcome_next(outcome, len, &o) == 0)
        return false;
    for (size_t i = 0; i < countof(codes); i++) {
        if (o.len >= strlen(codes[i]) && memcmp(o.bytes, codes[i], strlen(codes[i])) == 0) {
            put_with_detail(b, "SCRIPTERROR %.*s", o.bytes, (int)(o.len < DETAIL_MAX ? o.len : DETAIL_MAX));
            return true;
        }
    }
    return false;
}

void reply_failure(struct buf *b, const struct requests *q, enum request_failure why)
{
    static const char *const texts[] = {
        [REQUEST_NO_LEADER] = REPLY_NO_LEADER,    [REQUEST_NO_QUORUM] = REPLY_NO_QUORUM,
        [REQUEST_NO_LINK] = REPLY_NO_LINK,        [REQUEST_UNKNOWN] = REPLY_OUTCOME_UNKNOWN,
        [REQUEST_NO_SPACE] = REPLY_NO_SPACE,      [REQUEST_STOPPING] = REPLY_STOPPING,
        [REQUEST_UNBLOCKED] = REPLY_UNBLOCKED,    [REQUEST_UNBLOCKED_BY_CLIENT] = REPLY_UNBLOCKED_BY_CLIENT,
        [REQUEST_OVERLOADED] = REPLY_OVERLOADED,  [REQUEST_FLOODED] = REPLY_FLOODED,
        [REQUEST_QUEUE_FULL] = REPLY_QUEUE_BYTES, [REQUEST_TOO_LARGE] = REPLY_COMMAND_TOO_LARGE,
        [REQUEST_NO_MEMORY] = REPLY_NO_MEMORY,    [REQUEST_HEALING] = REPLY_HEALING,
        [REQUEST_DIVERGED] = REPLY_DIVERGED,
    };
    struct exceeded_quota e = requests_exceeded_quota(q);
    if (why == REQUEST_NO_SPACE && e.quota_bytes != 0)
        resp_errorf(b, e.data_bytes > e.quota_bytes ? REPLY_OVER_QUOTA : REPLY_OVER_SHARE,
                    (unsigned long long)e.data_bytes, (unsigned long long)e.quota_bytes);
    else
        resp_error(b, texts[why]);
}

void reply_unknown_command(char *text, size_t cap, const struct bytes *args, size_t n)
{
    int name_len = (int)(args[0].len < UNKNOWN_NAME_MAX ? args[0].len : UNKNOWN_NAME_MAX);
    size_t len =
        (size_t)snprintf(text, cap, "ERR unknown command '%.*s', with args beginning with: ", name_len, args[0].base);
    size_t first = len;
    for (size_t i = 1; i < n && len - first < UNKNOWN_ARGS_MAX && len < cap; i++) {
        size_t room = UNKNOWN_ARGS_MAX - (len - first);
        int arg_len = (int)(args[i].len < room ? args[i].len : room);
        len += (size_t)snprintf(text + len, cap - len, "'%.*s' ", arg_len, args[i].base);
    }
}
