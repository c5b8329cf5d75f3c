/* error_cause.c - the details of an error are its words with a digit or an `@`, the texts in quotes, and all that
 * follows the first line. A number stays if it says what went wrong: an HTTP status, a line number between colons, or a
 * number after a word such as "status". A first line that ends with a colon only introduces the cause, as in a Python
 * traceback, so the last line is added. */
#include "store/queues/error_cause.h"
#include <stdcountof.h>

#define CAUSE_BYTES_MAX 200 /* Escapes can double it, and the result must be a valid pattern. */
#define LAST_LINE_BYTES_MAX 120

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

static bool is_of_word(uint8_t c)
{
    return is_digit(c) || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || c >= 0x80 ||
           (c != 0 && strchr("_-.@", c) != NULL);
}

static bool ends_with(struct bytes text, const char *end)
{
    size_t len = strlen(end);
    return text.len >= len && memcmp(text.base + text.len - len, end, len) == 0;
}

static bool is_detail(struct bytes line, size_t start, size_t end)
{
    static const char *const labels[] = {"status ", "code ", "signal ", "errno "};
    struct bytes before = bytes_at(line.base, start);
    size_t n_digits = 0;
    for (size_t i = start; i < end; i++)
        n_digits += is_digit(line.base[i]);
    if (n_digits < end - start)
        return n_digits > 0 || memchr(line.base + start, '@', end - start) != NULL;
    for (size_t i = 0; i < countof(labels); i++)
        if (ends_with(before, labels[i]))
            return false;
    bool is_line_number = ends_with(before, ".lua:") && end < line.len && line.base[end] == ':';
    return !is_line_number && !(n_digits == 3 && (line.base[start] == '4' || line.base[start] == '5'));
}

static void add_wildcard(struct job_key *cause)
{
    if (!ends_with(job_key_bytes(cause), "*") || ends_with(job_key_bytes(cause), "\\*"))
        job_key_add_number(cause, '*', 1);
}

/* A control character becomes `?`, so that the cause can be typed as an argument. */
static void add_literal(struct job_key *cause, struct bytes text)
{
    for (size_t i = 0; i < text.len; i++) {
        bool is_control = text.base[i] < ' ' || text.base[i] == 0x7f;
        if (!is_control && strchr("*?[\\", text.base[i]) != NULL)
            job_key_add_number(cause, '\\', 1);
        job_key_add_number(cause, is_control ? '?' : text.base[i], 1);
    }
}

/* Adds the word, the quoted text or the other byte at `start`. Returns where it ends. */
static size_t add_token(struct job_key *cause, struct bytes line, size_t start)
{
    const uint8_t c = line.base[start], *closing = NULL;
    size_t end = start + 1;
    if ((c == '\'' || c == '"') && (start == 0 || !is_of_word(line.base[start - 1])))
        closing = memchr(line.base + end, c, line.len - end);
    if (closing != NULL) {
        const uint8_t quoted[] = {c, '*', c};
        job_key_add(cause, bytes_at(quoted, sizeof quoted));
        return (size_t)(closing - line.base) + 1;
    }
    while (is_of_word(c) && end < line.len && is_of_word(line.base[end]))
        end++;
    end -= end > start + 1 && line.base[end - 1] == '.';
    if (is_of_word(c) && is_detail(line, start, end))
        add_wildcard(cause);
    else
        add_literal(cause, bytes_at(line.base + start, end - start));
    return end;
}

static void add_line(struct job_key *cause, struct bytes line, bool has_more)
{
    for (size_t at = 0; at < line.len;)
        at = add_token(cause, line, at);
    if (has_more)
        add_wildcard(cause);
}

static void add_last_line(struct job_key *cause, struct bytes rest)
{
    size_t end = rest.len;
    while (end > 0 && rest.base[end - 1] == '\n')
        end--;
    size_t start = end;
    while (start > 0 && rest.base[start - 1] != '\n')
        start--;
    struct bytes line = jobs_truncate(bytes_at(rest.base + start, end - start), LAST_LINE_BYTES_MAX);
    add_line(cause, line, start + line.len < rest.len);
}

void error_cause(struct bytes error, struct job_key *ret)
{
    struct bytes line = jobs_truncate(error, CAUSE_BYTES_MAX);
    size_t start = 0;
    while (start < line.len && line.base[start] == '\n') /* Otherwise the cause would match every error. */
        start++;
    const uint8_t *newline = start == line.len ? NULL : memchr(line.base + start, '\n', line.len - start);
    line.len = newline != NULL ? (size_t)(newline - line.base) : line.len;
    ret->len = 0;
    add_line(ret, line, line.len < error.len);
    if (newline != NULL && ends_with(line, ":") && line.len <= LAST_LINE_BYTES_MAX)
        add_last_line(ret, bytes_at(newline, error.len - line.len));
}
