/* json_input.c - Jansson parses a value from a window of the input. If it stops at the end of the window, the value may
 * go on, so the window doubles and it starts again. Any other error is final, and so junk never grows the window. */
#include "node/cli/import/json_input.h"
#include "store/base/text_file.h"
#include "store/base/utf8.h"
#include <ctype.h>
#include <errno.h>

constexpr size_t READ_BYTES = 64 << 10;
constexpr size_t JUNK_WORD_BYTES = 64; /* No keyword or integer is that long. */
constexpr size_t FLAGS = JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK | JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES;

static struct bytes pending(const struct json_input *in)
{
    return bytes_at(in->text.base + in->at, in->text.len - in->at);
}

/* The line of the byte that is `offset` bytes after the next one. */
static size_t line_at(const struct json_input *in, size_t offset)
{
    const uint8_t *at = pending(in).base, *end = at + offset;
    size_t line = in->line;
    for (; (at = memchr(at, '\n', (size_t)(end - at))) != nullptr; at++)
        line++;
    return line;
}

static void advance(struct json_input *in, size_t len)
{
    in->line = line_at(in, len);
    in->at += len;
}

static bool reject_encoding(struct json_input *in, size_t offset, const char *fault)
{
    return job_fail(in->job, JOB_INPUT, "%s: line %zu %s; save it as UTF-8 text", in->name, line_at(in, offset), fault);
}

/* ---- Reading ---- */

/* An incomplete character stays in `raw`, for the next call. */
static bool convert(struct json_input *in)
{
    char *from = in->raw.text, fault[32];
    size_t space = 2 * in->raw.len + 1;
    if (!buf_reserve(&in->text, space))
        return job_fail(in->job, JOB_OUTPUT, "out of memory");
    char *to = in->text.text + in->text.len;
    bool ok =
        iconv(in->converter, &from, &in->raw.len, &to, &space) != (size_t)-1 || (errno == EINVAL && !in->has_ended);
    in->text.len = (size_t)(to - in->text.text);
    memmove(in->raw.text, from, in->raw.len);
    snprintf(fault, sizeof fault, "is not valid %s", in->encoding);
    return ok || reject_encoding(in, pending(in).len, fault);
}

static bool read_more(struct json_input *in)
{
    struct buf *to = in->encoding != nullptr ? &in->raw : &in->text;
    if (!buf_reserve(to, READ_BYTES))
        return job_fail(in->job, JOB_OUTPUT, "out of memory");
    size_t len = in->file != nullptr ? fread(to->base + to->len, 1, READ_BYTES, in->file) : 0;
    to->len += len;
    in->has_ended = len < READ_BYTES;
    if (in->file != nullptr && ferror(in->file))
        return job_fail_errno(in->job, JOB_INPUT, in->name);
    return in->encoding == nullptr || convert(in);
}

/* Makes `len` bytes pending, if the input has them. It reads twice as many, so that bytes are rarely moved. */
static bool fill(struct json_input *in, size_t len)
{
    const struct bytes rest = pending(in);
    if (rest.len < len && !in->has_ended) {
        memmove(in->text.base, rest.base, rest.len);
        in->text.len = rest.len;
        in->at = 0;
        while (in->text.len < 2 * len && !in->has_ended && read_more(in))
            continue;
    }
    return in->job->fault == JOB_FINE;
}

bool json_input_open(struct json_input *in, struct bytes head)
{
    const char *encoding = text_file_wide_encoding(head);
    in->line = 1;
    in->lookahead = READ_BYTES;
    if (encoding != nullptr && (in->converter = iconv_open("UTF-8", encoding)) == (iconv_t)-1)
        return job_fail(in->job, JOB_INPUT, "%s: the C library has no gconv module for %s; save the file as UTF-8 text",
                        in->name, encoding);
    in->encoding = encoding;
    if (!buf_reserve(&in->text, 1) || !buf_append(encoding != nullptr ? &in->raw : &in->text, head.base, head.len))
        return job_fail(in->job, JOB_OUTPUT, "out of memory");
    return encoding == nullptr || convert(in);
}

void json_input_close(struct json_input *in)
{
    if (in->encoding != nullptr)
        iconv_close(in->converter);
    buf_release(&in->raw);
    buf_release(&in->text);
}

struct bytes json_input_ahead(struct json_input *in, size_t len)
{
    fill(in, len);
    const struct bytes rest = pending(in);
    return bytes_at(rest.base, rest.len < len ? rest.len : len);
}

/* `cat` joins files that each begin with a byte order mark. */
int json_input_peek(struct json_input *in)
{
    while (fill(in, UTF8_BYTES_MAX) && in->at < in->text.len) {
        uint8_t c = in->text.base[in->at];
        if (isspace(c))
            advance(in, 1);
        else if (c == (uint8_t)TEXT_FILE_MARK[0] && bytes_begin(pending(in), TEXT_FILE_MARK))
            advance(in, strlen(TEXT_FILE_MARK));
        else
            return c;
    }
    return EOF;
}

bool json_input_take(struct json_input *in, char c)
{
    bool is_next = json_input_peek(in) == c;
    in->at += is_next;
    return is_next;
}

/* ---- Errors ---- */

/* Fails if the first `len` pending bytes are not text, which explains an error better than the syntax does. */
static bool check_text(struct json_input *in, size_t len)
{
    const struct bytes rest = pending(in);
    uint32_t code;
    for (size_t at = 0, n; at < len && at < rest.len; at += n) {
        if ((n = utf8_decode(bytes_at(rest.base + at, rest.len - at), &code)) == 0)
            return (!in->has_ended && rest.len - at < UTF8_BYTES_MAX) || reject_encoding(in, at, "is not valid UTF-8");
        if (code == 0)
            return reject_encoding(in, at,
                                   "has the control byte 0x00, as in binary data or UTF-16 without a byte order mark");
    }
    return true;
}

bool json_input_reject(struct json_input *in, const char *expected)
{
    constexpr size_t shown_bytes_max = 20;
    if (json_input_peek(in) == EOF)
        return job_fail(in->job, JOB_INPUT, "%s, line %zu: expected %s; the input is truncated", in->name, in->line,
                        expected);
    const struct bytes next = json_input_ahead(in, shown_bytes_max);
    size_t len = 0;
    while (len < next.len && next.base[len] != '\n' && next.base[len] != '\r')
        len++;
    return check_text(in, len) && job_fail(in->job, JOB_INPUT, "%s, line %zu: expected %s, but found '%.*s'", in->name,
                                           in->line, expected, (int)len, next.base);
}

static bool reject_value(struct json_input *in, const json_error_t *error)
{
    if (json_error_code(error) == json_error_out_of_memory)
        return job_fail(in->job, JOB_OUTPUT, "out of memory");
    return check_text(in, (size_t)error->position + 1) &&
           job_fail(in->job, JOB_INPUT, "%s, line %zu: %s%s", in->name, line_at(in, (size_t)error->position),
                    error->text,
                    json_error_code(error) == json_error_premature_end_of_input ? "; the input is truncated" : "");
}

/* ---- Values ---- */

static bool ends_in_junk(struct bytes window, const json_error_t *error)
{
    size_t len = 0;
    while (len < JUNK_WORD_BYTES && len < window.len && isalnum(window.base[window.len - 1 - len]))
        len++;
    return len == JUNK_WORD_BYTES && json_error_code(error) != json_error_premature_end_of_input;
}

json_t *json_input_value(struct json_input *in, size_t flags, size_t bytes_max)
{
    json_input_peek(in);
    while (fill(in, in->lookahead)) {
        json_error_t error;
        const struct bytes rest = pending(in);
        const struct bytes window = bytes_at(rest.base, rest.len < bytes_max ? rest.len : bytes_max);
        json_t *json = json_loadb((const char *)window.base, window.len, FLAGS | flags, &error);
        bool has_more = !in->has_ended || window.len < rest.len;
        bool is_cut = has_more && (size_t)error.position + UTF8_BYTES_MAX > window.len;
        if (json != nullptr && !is_cut) {
            advance(in, (size_t)error.position);
            return json;
        }
        json_decref(json);
        if (!is_cut || (json == nullptr && ends_in_junk(window, &error)))
            reject_value(in, &error);
        else if (window.len == bytes_max)
            job_fail(in->job, JOB_INPUT, "%s, line %zu: a name or value is too long (limit: %zu bytes)", in->name,
                     in->line, bytes_max);
        else
            in->lookahead = window.len + 1;
    }
    return nullptr;
}
