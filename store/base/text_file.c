/* text_file.c - converts wide encodings itself, because iconv() needs modules that small containers lack. */
#include "store/base/text_file.h"
#include "store/base/disk.h"
#include "store/base/file.h"
#include "store/base/utf8.h"
#include <errno.h>
#include <stdcountof.h>

#define LOAD_BYTES_MAX ((size_t)64 << 20)
#define MARK 0xfeff
#define MARK_UTF8 "\xef\xbb\xbf"

struct encoding {
    size_t unit_bytes;
    bool is_big_endian;
};

/* The mark of UTF-32LE begins with that of UTF-16LE, so the order matters. */
static const struct encoding encodings[] = {{4, false}, {4, true}, {2, false}, {2, true}};
#define ENCODINGS_END (encodings + countof(encodings))

static bool fail_with(int error, char why[TEXT_FILE_WHY_MAX])
{
    snprintf(why, TEXT_FILE_WHY_MAX, "%s", strerror(error));
    errno = error;
    return false;
}

/* `before` is the text up to the fault. */
static bool fail_after(struct bytes before, const char *fault, char why[TEXT_FILE_WHY_MAX])
{
    size_t n_lf = 0, n_cr = 0;
    for (size_t i = 0; i < before.len; i++) {
        n_lf += before.base[i] == '\n';
        n_cr += before.base[i] == '\r';
    }
    snprintf(why, TEXT_FILE_WHY_MAX, "line %zu %s; save the file as UTF-8 text", 1 + (n_lf > 0 ? n_lf : n_cr), fault);
    errno = EILSEQ;
    return false;
}

/* ---- UTF-16 and UTF-32 ---- */

/* Returns UINT32_MAX if the bytes end first. */
static uint32_t unit_at(const struct encoding *e, struct bytes raw, size_t at)
{
    uint32_t unit = 0;
    if (at + e->unit_bytes > raw.len)
        return UINT32_MAX;
    for (size_t i = 0; i < e->unit_bytes; i++)
        unit = unit << 8 | raw.base[at + (e->is_big_endian ? i : e->unit_bytes - 1 - i)];
    return unit;
}

/* Almost any bytes are valid UTF-16. Without a mark, most characters must therefore be Latin-1, or else the first
 * character must be, and a line must end somewhere. A file that begins as ASCII had wide text appended. */
static bool is_likely(const struct encoding *e, struct bytes raw)
{
    size_t n_latin = 0;
    bool has_lf = false;
    for (size_t at = 0; at < raw.len; at += e->unit_bytes) {
        uint32_t unit = unit_at(e, raw, at);
        if (unit == 0 || unit > 0x10ffff)
            return false;
        n_latin += unit <= 0xff;
        has_lf |= unit == '\n';
    }
    if (unit_at(e, raw, 0) > 0xff && raw.base[0] < 0x80 && raw.base[1] < 0x80)
        return false;
    return 2 * n_latin > raw.len / e->unit_bytes || (has_lf && unit_at(e, raw, 0) <= 0xff);
}

static const struct encoding *find_wide_encoding(struct bytes raw)
{
    for (const struct encoding *e = encodings; e < ENCODINGS_END; e++)
        if (unit_at(e, raw, 0) == MARK)
            return e;
    if (memchr(raw.base, '\0', raw.len) == NULL)
        return NULL;
    for (const struct encoding *e = encodings; e < ENCODINGS_END; e++)
        if (is_likely(e, raw))
            return e;
    return NULL;
}

static bool append_as_utf8(const struct encoding *e, struct bytes raw, struct buf *to, char why[TEXT_FILE_WHY_MAX])
{
    for (size_t at = 0; at < raw.len; at += e->unit_bytes) {
        uint32_t code = unit_at(e, raw, at);
        if (e->unit_bytes == 2 && code >> 10 == 0xd800 >> 10 && unit_at(e, raw, at + 2) >> 10 == 0xdc00 >> 10) {
            at += 2;
            code = 0x10000 + ((code & 0x3ff) << 10 | (unit_at(e, raw, at) & 0x3ff));
        }
        if (!utf8_can_encode(code))
            return fail_after(buf_bytes(to), e->unit_bytes == 2 ? "is not valid UTF-16" : "is not valid UTF-32", why);
        if (!buf_reserve(to, UTF8_BYTES_MAX + 1))
            return fail_with(ENOMEM, why);
        to->len += utf8_encode(code, to->base + to->len);
    }
    return true;
}

bool text_file_convert(struct buf *text, char why[TEXT_FILE_WHY_MAX])
{
    if (!buf_reserve(text, 1))
        return fail_with(ENOMEM, why);
    const struct encoding *e = find_wide_encoding(buf_bytes(text));
    if (e != NULL) {
        struct buf raw = *text;
        *text = (struct buf){0};
        bool ok = append_as_utf8(e, buf_bytes(&raw), text, why);
        buf_release(&raw);
        if (!ok)
            return false;
    }
    text->text[text->len] = '\0';
    size_t len = strlen(text->text);
    return len == text->len || fail_after(bytes_at(text->base, len), "contains a NUL byte", why);
}

/* ---- Lines ---- */

static bool take_line(struct bytes *rest, char line_end, struct bytes *ret)
{
    if (rest->len == 0)
        return false;
    const uint8_t *end = memchr(rest->base, line_end, rest->len);
    *ret = bytes_at(rest->base, end != NULL ? (size_t)(end - rest->base) : rest->len);
    size_t taken = ret->len + (end != NULL);
    *rest = bytes_at(rest->base + taken, rest->len - taken);
    return true;
}

bool text_lines_next(struct text_lines *lines, struct bytes *ret)
{
    bool has_line = take_line(&lines->rest, '\n', ret);
    lines->number += has_line;
    return has_line;
}

static void normalize_lines(struct buf *text)
{
    char line_end = memchr(text->base, '\n', text->len) != NULL ? '\n' : '\r';
    struct bytes rest = buf_bytes(text), line;
    text->len = 0;
    while (take_line(&rest, line_end, &line)) {
        bool has_end = line.base + line.len < rest.base;
        while (bytes_begin(line, MARK_UTF8))
            line = bytes_at(line.base + strlen(MARK_UTF8), line.len - strlen(MARK_UTF8));
        while (line.len > 0 && line.base[line.len - 1] == '\r')
            line.len--;
        memmove(text->base + text->len, line.base, line.len);
        text->len += line.len;
        if (has_end)
            text->text[text->len++] = '\n';
    }
    text->text[text->len] = '\0';
}

/* ---- Reading ---- */

bool text_file_decode(struct buf *text, char why[TEXT_FILE_WHY_MAX])
{
    if (!text_file_convert(text, why))
        return false;
    normalize_lines(text);
    return true;
}

bool text_file_read_with(const char *path, size_t bytes_max, text_file_decoder *decode, struct buf *ret,
                         char why[TEXT_FILE_WHY_MAX])
{
    struct buf text = {0};
    FILE *stream = path != NULL ? fopen(path, "re") : stdin;
    bool ok = stream != NULL && file_read_stream(stream, bytes_max, &text) ? decode(&text, why) : fail_with(errno, why);
    int error = errno;
    if (stream != NULL && path != NULL)
        fclose(stream);
    if (ok)
        *ret = text;
    else
        buf_release(&text);
    if (!ok && error == EFBIG)
        snprintf(why, TEXT_FILE_WHY_MAX, "the file is too large (limit: %zu bytes)", bytes_max);
    errno = error;
    return ok;
}

bool text_file_read(const char *path, size_t bytes_max, struct buf *ret, char why[TEXT_FILE_WHY_MAX])
{
    return text_file_read_with(path, bytes_max, text_file_decode, ret, why);
}

char *text_file_load(const char *path, char why[TEXT_FILE_WHY_MAX])
{
    struct buf text;
    return text_file_read_with(path, LOAD_BYTES_MAX, text_file_decode, &text, why) ? text.text : NULL;
}

bool text_file_read_state(const char *path, char *ret, size_t cap)
{
    struct buf text = {0};
    char why[TEXT_FILE_WHY_MAX];
    ssize_t len = buf_reserve(&text, 4 * cap) ? disk_read_file(path, text.base, 4 * cap) : -1; /* UTF-32 fits too. */
    text.len = len > 0 ? (size_t)len : 0;
    bool ok = len >= 0 && text_file_decode(&text, why);
    snprintf(ret, cap, "%s", ok ? text.text : "");
    buf_release(&text);
    return ok;
}
