/* slow_args.c - a note is its length in bytes and the number of arguments, then for each that is kept its length and
 * its first bytes; all numbers u32. Notes are taken from the front while new ones are put at the end; when the end is
 * reached they move to the front.
 * There is one gap at most of requests without words; when there would be a second one, what is between them is let go,
 * too. So counting always tells whose words are whose, and a connection that has caught up is noted again. */
#include "node/server/conn/slow_args.h"
#include "store/base/buf.h"
#include <assert.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HEAD_BYTES (2 * sizeof(uint32_t))

static size_t kept_args(size_t n)
{
    return n <= SLOW_ARGS_MAX ? n : SLOW_ARGS_MAX - 1;
}

static size_t kept_bytes(size_t len)
{
    return len < SLOW_ARG_BYTES_MAX ? len : SLOW_ARG_BYTES_MAX;
}

static uint32_t number_at(const char *at)
{
    uint32_t n;
    memcpy(&n, at, sizeof n);
    return n;
}

static char *put_number(char *at, size_t n)
{
    uint32_t small = (uint32_t)n;
    memcpy(at, &small, sizeof small);
    return at + sizeof small;
}

static bool reserve(struct slow_args *w, size_t more)
{
    if (w->cap - w->len >= more)
        return true;
    if (w->first > 0 && w->first >= w->len - w->first) { /* What is moved has been paid for by what was taken. */
        memmove(w->base, w->base + w->first, w->len - w->first);
        w->len -= w->first;
        w->lost_at -= w->n_lost > 0 ? w->first : 0;
        w->first = 0;
    }
    return w->len + more <= SLOW_ARGS_BYTES_MAX && vec_reserve(&w->base, &w->cap, w->len + more);
}

static size_t note_bytes(const struct bytes *args, size_t kept)
{
    size_t bytes = HEAD_BYTES;
    for (size_t i = 0; i < kept; i++)
        bytes += sizeof(uint32_t) + kept_bytes(args[i].len);
    return bytes;
}

/* The newest request has no words, and so neither have those between it and the gap before. */
static void lose(struct slow_args *w)
{
    if (w->n_lost == 0)
        w->lost_at = w->len;
    for (size_t at = w->lost_at; at < w->len; at += number_at(w->base + at))
        w->n_lost++;
    w->len = w->lost_at;
    w->n_lost++;
}

void slow_args_push(struct slow_args *w, const struct bytes *args, size_t n, bool keep)
{
    size_t kept = keep ? kept_args(n) : 0, bytes = note_bytes(args, kept);
    if (!reserve(w, bytes)) {
        lose(w);
        return;
    }
    w->last = w->len;
    char *at = put_number(put_number(w->base + w->len, bytes), keep ? n : 0);
    for (size_t i = 0; i < kept; i++) {
        at = put_number(at, args[i].len);
        memcpy(at, args[i].base, kept_bytes(args[i].len));
        at += kept_bytes(args[i].len);
    }
    w->len += bytes;
}

static bool newest_is_lost(const struct slow_args *w)
{
    return w->n_lost > 0 && w->lost_at == w->len;
}

void slow_args_undo(struct slow_args *w)
{
    if (newest_is_lost(w))
        w->n_lost--;
    else
        w->len = w->last;
}

struct bytes slow_args_pop(struct slow_args *w)
{
    if (w->n_lost > 0 && w->first == w->lost_at) {
        w->n_lost--;
        return bytes_at(NULL, 0);
    }
    assert(w->first < w->len);
    struct bytes note = bytes_at(w->base + w->first, number_at(w->base + w->first));
    w->first += note.len;
    if (w->first == w->len && w->n_lost == 0)
        w->first = w->len = 0;
    return note;
}

void slow_args_shrink(struct slow_args *w)
{
    if (w->first == w->len && w->n_lost == 0)
        slow_args_release(w);
}

void slow_args_release(struct slow_args *w)
{
    free(w->base);
    *w = (struct slow_args){0};
}

/* ---- Showing ---- */

size_t slow_args_read(struct bytes args, struct bytes ret[SLOW_ARGS_MAX])
{
    size_t n = args.base != NULL ? kept_args(number_at((const char *)args.base + sizeof(uint32_t))) : 0,
           at = HEAD_BYTES;
    for (size_t i = 0; i < n; i++) {
        ret[i] = bytes_at(args.base + at + sizeof(uint32_t), kept_bytes(number_at((const char *)args.base + at)));
        at += sizeof(uint32_t) + ret[i].len;
    }
    return n;
}

static void write_arg(struct buf *out, const char *bytes, size_t len)
{
    char text[SLOW_ARG_BYTES_MAX + 48];
    if (len <= SLOW_ARG_BYTES_MAX) {
        resp_bulk(out, bytes, len);
        return;
    }
    memcpy(text, bytes, SLOW_ARG_BYTES_MAX);
    int more = snprintf(text + SLOW_ARG_BYTES_MAX, sizeof text - SLOW_ARG_BYTES_MAX, "... (%zu more bytes)",
                        len - SLOW_ARG_BYTES_MAX);
    resp_bulk(out, text, SLOW_ARG_BYTES_MAX + (size_t)more);
}

void slow_args_write(struct buf *out, struct bytes args)
{
    size_t n = args.base != NULL ? number_at((const char *)args.base + sizeof(uint32_t)) : 0, kept = kept_args(n);
    const char *at = (const char *)args.base + HEAD_BYTES;
    char text[64];
    resp_array(out, n <= SLOW_ARGS_MAX ? n : SLOW_ARGS_MAX);
    for (size_t i = 0; i < kept; i++) {
        size_t len = number_at(at);
        at += sizeof(uint32_t);
        write_arg(out, at, len);
        at += kept_bytes(len);
    }
    if (kept == n)
        return;
    snprintf(text, sizeof text, "... (%zu more arguments)", n - kept);
    resp_text(out, text);
}
