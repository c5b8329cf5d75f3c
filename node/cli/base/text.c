/* text.c - escapes text for terminals, and formats durations. */
#include "node/cli/base/text.h"
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#define ELLIPSIS "..."
#define SHELL_SAFE "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+.,:/@"
#define ESCAPE_WIDTH (sizeof "\\x00" - 1)

/* Returns the length of the printable UTF-8 character at s, or 0. U+0080 to U+009F are control characters too. */
static size_t printable_len(const unsigned char *s, size_t len)
{
    static const uint32_t smallest[] = {[2] = 0xa0, [3] = 0x800, [4] = 0x10000};
    if (s[0] < 0x80)
        return s[0] >= ' ' && s[0] != 0x7f;
    size_t n = s[0] >= 0xf0 ? 4 : s[0] >= 0xe0 ? 3 : 2;
    if (s[0] < 0xc0 || s[0] > 0xf4 || n > len)
        return 0;
    uint32_t code = s[0] & (0x7fu >> n);
    for (size_t i = 1; i < n; i++) {
        if ((s[i] & 0xc0) != 0x80)
            return 0;
        code = code << 6 | (s[i] & 0x3f);
    }
    return code >= smallest[n] && code <= 0x10ffff && (code < 0xd800 || code > 0xdfff) ? n : 0;
}

/* Prints as much as fits into width_max, and adds its width to *width. Returns the number of bytes consumed. */
static size_t print_prefix(FILE *to, const char *bytes, size_t len, size_t width_max, size_t *width)
{
    size_t at = 0;
    while (at < len) {
        size_t n = printable_len((const unsigned char *)bytes + at, len - at), step = n > 0 ? 1 : ESCAPE_WIDTH;
        if (step > width_max - *width)
            break;
        if (to != NULL && n > 0)
            fwrite(bytes + at, 1, n, to);
        else if (to != NULL)
            fprintf(to, "\\x%02x", (unsigned char)bytes[at]);
        *width += step;
        at += n > 0 ? n : 1;
    }
    return at;
}

size_t text_print(FILE *to, const char *bytes, size_t len, size_t width_max)
{
    size_t width = 0, full_width = 0;
    if (print_prefix(NULL, bytes, len, width_max, &full_width) == len) {
        print_prefix(to, bytes, len, width_max, &width);
        return width;
    }
    print_prefix(to, bytes, len, width_max - strlen(ELLIPSIS), &width);
    if (to != NULL)
        fputs(ELLIPSIS, to);
    return width + strlen(ELLIPSIS);
}

void text_print_value(const char *bytes, size_t len)
{
    int is_terminal = isatty(STDOUT_FILENO);
    for (size_t at = 0; at < len;) {
        const char *end = memchr(bytes + at, '\n', len - at);
        size_t line_len = end != NULL ? (size_t)(end - bytes) - at : len - at;
        if (is_terminal)
            text_print(stdout, bytes + at, line_len, TEXT_UNLIMITED);
        else
            fwrite(bytes + at, 1, line_len, stdout);
        putchar('\n');
        at += line_len + 1;
    }
}

void text_print_shell_word(const char *text)
{
    size_t len = strlen(text);
    if (len > 0 && strspn(text, SHELL_SAFE) == len) {
        fputs(text, stdout);
        return;
    }
    fputs("$'", stdout);
    for (size_t at = 0; at < len;) {
        size_t plain = strcspn(text + at, "'\\");
        text_print(stdout, text + at, plain, TEXT_UNLIMITED);
        at += plain;
        if (at < len)
            printf("\\%c", text[at++]);
    }
    putchar('\'');
}

const char *text_duration(int64_t ms, char ret[TEXT_DURATION_BYTES])
{
    static const struct {
        int64_t ms;
        char letter;
    } units[] = {{86400000, 'd'}, {3600000, 'h'}, {60000, 'm'}, {1000, 's'}};
    for (size_t i = 0; i + 1 < sizeof units / sizeof *units; i++) {
        if (ms < units[i].ms)
            continue;
        int64_t rest = ms % units[i].ms / units[i + 1].ms;
        int len = snprintf(ret, TEXT_DURATION_BYTES, "%" PRId64 "%c", ms / units[i].ms, units[i].letter);
        if (rest > 0)
            snprintf(ret + len, TEXT_DURATION_BYTES - (size_t)len, "%" PRId64 "%c", rest, units[i + 1].letter);
        return ret;
    }
    if (ms >= 1000)
        snprintf(ret, TEXT_DURATION_BYTES, "%.3gs", (double)ms / 1000);
    else
        snprintf(ret, TEXT_DURATION_BYTES, "%" PRId64 "%s", ms, ms != 0 ? "ms" : "");
    return ret;
}
