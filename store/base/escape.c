/* escape.c - a character is escaped byte by byte, because shells, Lua and Python all read \xNN in any locale. */
#include "store/base/escape.h"
#include "store/base/utf8.h"
#include <stdcountof.h>

#define SHELL_SAFE "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+.,:/@"
#define C1_LAST 0x9f
#define REPLACEMENT_CHARACTER 0xfffd

/* The joiners U+200C and U+200D are not listed: Persian, Indic scripts and emoji need them. */
static bool is_unsafe(uint32_t code)
{
    static const struct {
        uint32_t first, last;
    } ranges[] = {
        {0x0000, 0x001f}, {0x007f, 0x009f}, {0x061c, 0x061c}, {0x200b, 0x200b},
        {0x200e, 0x200f}, {0x2028, 0x202e}, {0x2060, 0x206f}, {0xfeff, 0xfeff},
    };
    for (size_t i = 0; i < countof(ranges) && code >= ranges[i].first; i++)
        if (code <= ranges[i].last)
            return true;
    return false;
}

size_t escape_plain_len(struct bytes text, enum escape_style style)
{
    uint32_t code;
    if (style == ESCAPE_PIPED_KEY && text.base[0] >= 0x80)
        return 1;
    if ((style == ESCAPE_LINES || style == ESCAPE_JSON) && (text.base[0] == '\n' || text.base[0] == '\t'))
        return 1;
    size_t len = utf8_decode(text, &code);
    return len > 0 && ((style == ESCAPE_PIPED_TEXT && code > C1_LAST) || !is_unsafe(code)) ? len : 0;
}

/* Writes the form of the first character or byte. Returns its length, and in *ret_taken the length of the input. */
static size_t escape_first(struct bytes text, enum escape_style style, char ret[ESCAPE_GROWTH_MAX + 1],
                           size_t *ret_taken)
{
    size_t len = escape_plain_len(text, style);
    if (len > 0) {
        memcpy(ret, text.base, len);
        return *ret_taken = len;
    }
    *ret_taken = 1;
    if (style != ESCAPE_JSON)
        return (size_t)snprintf(ret, ESCAPE_GROWTH_MAX + 1, "\\x%02x", text.base[0]);
    uint32_t code = REPLACEMENT_CHARACTER;
    if ((len = utf8_decode(text, &code)) > 0)
        *ret_taken = len;
    return (size_t)snprintf(ret, ESCAPE_GROWTH_MAX + 1, "\\u%04X", (uint16_t)code);
}

size_t escape_some(struct bytes *text, enum escape_style style, char *ret, size_t cap)
{
    size_t at = 0;
    for (; at < text->len && at + 1 < cap && text->base[at] >= ' ' && text->base[at] <= '~'; at++)
        ret[at] = (char)text->base[at]; /* Most text is printable ASCII. */
    if (at > 0)
        *text = bytes_at(text->base + at, text->len - at);
    while (text->len > 0) {
        char form[ESCAPE_GROWTH_MAX + 1];
        size_t taken, len = escape_first(*text, style, form, &taken);
        if (at + len >= cap)
            break;
        memcpy(ret + at, form, len);
        at += len;
        *text = bytes_at(text->base + taken, text->len - taken);
    }
    ret[at] = '\0';
    return at;
}

const char *escape_line(struct bytes text, char *ret, size_t cap)
{
    escape_some(&text, ESCAPE_LINE, ret, cap);
    return ret;
}

void escape_print(FILE *to, struct bytes text, enum escape_style style)
{
    char part[BUFSIZ];
    while (text.len > 0)
        fwrite(part, 1, escape_some(&text, style, part, sizeof part), to);
}

static bool is_plain(struct bytes text)
{
    for (size_t at = 0, len; at < text.len; at += len)
        if ((len = escape_plain_len(bytes_at(text.base + at, text.len - at), ESCAPE_LINE)) == 0)
            return false;
    return true;
}

void escape_print_shell_word(FILE *to, const char *text)
{
    if (text[0] != '\0' && text[strspn(text, SHELL_SAFE)] == '\0') {
        fputs(text, to);
        return;
    }
    bool needs_escapes = !is_plain(bytes_of_text(text));
    if (!needs_escapes && strchr(text, '\'') != NULL && strpbrk(text, "\"$`\\!") == NULL) {
        fprintf(to, "\"%s\"", text);
        return;
    }
    fputs(needs_escapes ? "$'" : "'", to);
    while (*text != '\0') {
        size_t len = strcspn(text, needs_escapes ? "'\\" : "'");
        escape_print(to, bytes_at(text, len), ESCAPE_LINE);
        text += len;
        if (*text != '\0')
            fprintf(to, needs_escapes ? "\\%c" : "'\\%c'", *text++);
    }
    fputc('\'', to);
}
