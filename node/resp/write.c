/* write.c - replies as bytes.
 * Every call makes room for its whole reply before it writes a byte, so a buffer never ends inside one when memory
 * runs out. Failure is sticky: after one reply was lost the rest would answer the wrong requests. */
#include "node/resp/digits.h"
#include "node/resp/resp.h"
#include "store/base/double_text.h"
#include <assert.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define HEAD_BYTES_MAX (1 + DIGITS_MAX + 2) /* Type, number, CRLF. */

/* The put_ calls write into room that is there. */
static void put(struct buf *b, const void *bytes, size_t len)
{
    assert(len <= b->cap - b->len);
    if (len > 0)
        memcpy(b->text + b->len, bytes, len);
    b->len += len;
}

static void put_head(struct buf *b, char type, int64_t n)
{
    char head[HEAD_BYTES_MAX];
    size_t len = 1 + digits_write(head + 1, n);
    head[0] = type;
    head[len++] = '\r';
    head[len++] = '\n';
    put(b, head, len);
}

static void head(struct buf *b, char type, int64_t n)
{
    if (buf_reserve(b, HEAD_BYTES_MAX))
        put_head(b, type, n);
}

/* A line of text may not hold a line's end: it would be read as the start of another reply. */
static void line(struct buf *b, char type, const char *text)
{
    size_t len = strlen(text);
    while (len > 0 && (text[len - 1] == '\r' || text[len - 1] == '\n'))
        len--;
    if (!buf_reserve(b, len + 3))
        return;
    put(b, &type, 1);
    for (size_t i = 0; i < len; i++)
        b->text[b->len++] = text[i] == '\r' || text[i] == '\n' ? ' ' : text[i];
    put(b, "\r\n", 2);
}

void resp_ok(struct buf *b)
{
    buf_append(b, "+OK\r\n", 5);
}

void resp_simple(struct buf *b, const char *text)
{
    line(b, '+', text);
}

void resp_error(struct buf *b, const char *text)
{
    line(b, '-', text);
}

void resp_errorf(struct buf *b, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    char *text = NULL;
    int len = vasprintf(&text, format, args);
    va_end(args);
    if (len < 0) {
        b->failed = true;
        return;
    }
    resp_error(b, text);
    free(text);
}

void resp_int(struct buf *b, int64_t n)
{
    head(b, ':', n);
}

void resp_bulk(struct buf *b, const void *bytes, size_t len)
{
    if (len > SIZE_MAX / 2 || !buf_reserve(b, HEAD_BYTES_MAX + len + 2)) {
        b->failed = true;
        return;
    }
    put_head(b, '$', (int64_t)len);
    put(b, bytes, len);
    put(b, "\r\n", 2);
}

void resp_text(struct buf *b, const char *text)
{
    resp_bulk(b, text, strlen(text));
}

void resp_verbatim(struct buf *b, int proto, const void *bytes, size_t len)
{
    if (proto == 2) {
        resp_bulk(b, bytes, len);
        return;
    }
    if (len > SIZE_MAX / 2 || !buf_reserve(b, HEAD_BYTES_MAX + 4 + len + 2)) {
        b->failed = true;
        return;
    }
    put_head(b, '=', (int64_t)len + 4);
    put(b, "txt:", 4);
    put(b, bytes, len);
    put(b, "\r\n", 2);
}

void resp_nil(struct buf *b, int proto)
{
    proto == 2 ? buf_append(b, "$-1\r\n", 5) : buf_append(b, "_\r\n", 3);
}

void resp_nil_array(struct buf *b, int proto)
{
    proto == 2 ? buf_append(b, "*-1\r\n", 5) : buf_append(b, "_\r\n", 3);
}

void resp_array(struct buf *b, size_t n)
{
    head(b, '*', (int64_t)n);
}

void resp_map(struct buf *b, int proto, size_t n_pairs)
{
    proto == 2 ? head(b, '*', (int64_t)n_pairs * 2) : head(b, '%', (int64_t)n_pairs);
}

void resp_set(struct buf *b, int proto, size_t n)
{
    head(b, proto == 2 ? '*' : '~', (int64_t)n);
}

void resp_push(struct buf *b, int proto, size_t n)
{
    head(b, proto == 2 ? '*' : '>', (int64_t)n);
}

void resp_bool(struct buf *b, int proto, bool yes)
{
    if (proto == 2)
        resp_int(b, yes);
    else
        buf_append(b, yes ? "#t\r\n" : "#f\r\n", 4);
}

void resp_double(struct buf *b, int proto, double d)
{
    char text[NUMBER_DOUBLE_BYTES_MAX];
    size_t len = number_write_double(text, isnan(d) ? NAN : d); /* RESP has no "-nan". */
    if (proto == 2) {
        resp_bulk(b, text, len);
        return;
    }
    if (!buf_reserve(b, 1 + len + 2))
        return;
    put(b, ",", 1);
    put(b, text, len);
    put(b, "\r\n", 2);
}
