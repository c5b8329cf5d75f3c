/* slow_args.c - a note has the number of arguments, and then the length and first bytes of each that is kept. The
 * numbers are u32. Every request pays for its note, so the text for the slow log is made only when it is read. */
#include "node/server/conn/slow_args.h"
#include "node/server/dispatch/logged_args.h"
#include "store/base/little.h"
#include <stdio.h>

static size_t kept_args(size_t n)
{
    return n <= SLOW_ARGS_MAX ? n : SLOW_ARGS_MAX - 1;
}

static size_t kept_bytes(size_t len)
{
    return len < SLOW_ARG_BYTES_MAX ? len : SLOW_ARG_BYTES_MAX;
}

void slow_args_append(struct buf *out, const struct bytes *args, size_t n)
{
    size_t len = 4;
    for (size_t i = 0; i < kept_args(n); i++)
        len += 4 + kept_bytes(args[i].len);
    uint8_t *at = buf_extend(out, len);
    if (at == NULL)
        return;
    little_put_u32(at, (uint32_t)n);
    at += 4;
    for (size_t i = 0; i < kept_args(n); i++) {
        little_put_u32(at, (uint32_t)args[i].len);
        memmove(at + 4, args[i].base, kept_bytes(args[i].len)); /* GCC expands a bounded memcpy() into slow code. */
        at += 4 + kept_bytes(args[i].len);
    }
}

size_t slow_args_read(struct bytes note, struct bytes ret[SLOW_ARGS_MAX])
{
    size_t n = note.len > 0 ? kept_args(little_u32(note.base)) : 0;
    for (size_t i = 0, at = 4; i < n; at += 4 + ret[i++].len)
        ret[i] = bytes_at(note.base + at + 4, kept_bytes(little_u32(note.base + at)));
    return n;
}

void slow_args_write(struct buf *out, struct bytes note)
{
    struct bytes args[SLOW_ARGS_MAX];
    char text[SLOW_ARG_BYTES_MAX + 48];
    size_t kept = slow_args_read(note, args), n = kept > 0 ? little_u32(note.base) : 0;
    resp_array(out, kept + (kept < n));
    for (size_t i = 0; i < kept; i++) {
        size_t len = args[i].len, more = little_u32(args[i].base - 4) - len;
        memcpy(text, args[i].base, len);
        if (logged_arg_is_hidden(args, kept, i))
            len = (size_t)snprintf(text, sizeof text, "(%zu bytes)", len + more);
        else if (more > 0)
            len += (size_t)snprintf(text + len, sizeof text - len, "... (%zu more bytes)", more);
        resp_bulk(out, text, len);
    }
    if (kept < n) {
        snprintf(text, sizeof text, "... (%zu more arguments)", n - kept);
        resp_text(out, text);
    }
}
