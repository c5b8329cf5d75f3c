/* text_file.c - only a byte order mark selects an encoding, because almost any bytes are valid UTF-16. */
#include "store/base/text_file.h"
#include "store/base/disk.h"
#include "store/base/file.h"
#include "store/base/utf8.h"
#include <errno.h>
#include <iconv.h>
#include <stdarg.h>

#define LOAD_BYTES_MAX ((size_t)64 << 20)

static bool fail_with(int error, char why[TEXT_FILE_WHY_MAX])
{
    snprintf(why, TEXT_FILE_WHY_MAX, "%s", strerror(error));
    errno = error;
    return false;
}

/* `before` is the text up to the fault. */
[[gnu::format(printf, 3, 4)]] static bool fail_after(struct bytes before, char why[TEXT_FILE_WHY_MAX],
                                                     const char *format, ...)
{
    char fault[80];
    va_list args;
    va_start(args, format);
    vsnprintf(fault, sizeof fault, format, args);
    va_end(args);
    size_t line = 1;
    for (size_t i = 0; i < before.len; i++)
        line += before.base[i] == '\n';
    snprintf(why, TEXT_FILE_WHY_MAX, "line %zu %s", line, fault);
    errno = EILSEQ;
    return false;
}

static bool fail_at_control(const struct buf *text, size_t at, char why[TEXT_FILE_WHY_MAX])
{
    return fail_after(bytes_at(text->base, at), why,
                      "has the control byte 0x%02x, as in binary data or UTF-16 without a byte order mark",
                      text->base[at]);
}

/* Completes the message of a failure. Returns false. */
static bool advise(char why[TEXT_FILE_WHY_MAX], const char *advice)
{
    size_t len = strlen(why);
    if (errno == EILSEQ)
        snprintf(why + len, TEXT_FILE_WHY_MAX - len, "; %s", advice);
    return false;
}

/* ---- UTF-16 and UTF-32 ---- */

const char *text_file_wide_encoding(struct bytes raw)
{
    if (bytes_have_prefix(raw, bytes_at("\xff\xfe\0\0", 4)) || bytes_have_prefix(raw, bytes_at("\0\0\xfe\xff", 4)))
        return "UTF-32";
    return bytes_begin(raw, "\xff\xfe") || bytes_begin(raw, "\xfe\xff") ? "UTF-16" : nullptr;
}

/* Consumes the byte order mark. */
static bool convert(const char *encoding, struct buf raw, struct buf *to, char why[TEXT_FILE_WHY_MAX])
{
    size_t space = 2 * raw.len;
    if (!buf_reserve(to, space))
        return fail_with(ENOMEM, why);
    iconv_t converter = iconv_open("UTF-8", encoding);
    if (converter == (iconv_t)-1) {
        snprintf(why, TEXT_FILE_WHY_MAX, "the C library has no gconv module for %s; save the file as UTF-8 text",
                 encoding);
        errno = ENOTSUP;
        return false;
    }
    char *end = to->text;
    bool ok = iconv(converter, &raw.text, &raw.len, &end, &space) != (size_t)-1;
    iconv_close(converter);
    to->len = (size_t)(end - to->text);
    return ok || fail_after(buf_bytes(to), why, "is not valid %s", encoding);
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
        while (bytes_begin(line, TEXT_FILE_MARK))
            line = bytes_at(line.base + strlen(TEXT_FILE_MARK), line.len - strlen(TEXT_FILE_MARK));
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

static bool normalize(struct buf *text, char why[TEXT_FILE_WHY_MAX])
{
    const char *encoding = text_file_wide_encoding(buf_bytes(text));
    if (encoding != nullptr) {
        struct buf raw = *text;
        *text = (struct buf){};
        bool ok = convert(encoding, raw, text, why);
        buf_release(&raw);
        if (!ok)
            return false;
    }
    if (!buf_reserve(text, 1))
        return fail_with(ENOMEM, why);
    normalize_lines(text);
    size_t len = strlen(text->text);
    return len == text->len || fail_at_control(text, len, why);
}

bool text_file_normalize(struct buf *text, char why[TEXT_FILE_WHY_MAX])
{
    return normalize(text, why) || advise(why, "save text as UTF-8, but never convert a binary secret");
}

/* In UTF-16, a Greek, Cyrillic, Hebrew or Arabic word has no NUL and can be valid UTF-8, but every other byte is from 3
 * to 6. DOS ends a file with 0x1a. Separators and the output of terminals use the other control bytes. */
static bool is_control(uint32_t code)
{
    return (code >= 3 && code <= 6) || code == 0x1a;
}

static bool validate(const struct buf *text, char why[TEXT_FILE_WHY_MAX])
{
    for (size_t at = 0, len; at < text->len; at += len) {
        uint32_t code;
        if ((len = utf8_decode(bytes_at(text->base + at, text->len - at), &code)) == 0)
            return fail_after(bytes_at(text->base, at), why, "is not valid UTF-8");
        if (is_control(code))
            return fail_at_control(text, at, why);
    }
    return true;
}

bool text_file_decode(struct buf *text, char why[TEXT_FILE_WHY_MAX])
{
    return (normalize(text, why) && validate(text, why)) || advise(why, "save it as UTF-8 text");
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
    bool ok = len >= 0 && text_file_normalize(&text, why);
    snprintf(ret, cap, "%s", ok ? text.text : "");
    buf_release(&text);
    return ok;
}
