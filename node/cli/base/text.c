/* text.c - fits users' text into columns, and formats durations. */
#include "node/cli/base/text.h"
#include "store/base/escape.h"
#include "store/base/utf8.h"
#include <locale.h>
#include <unistd.h>
#include <wchar.h>

#define ELLIPSIS "..."
#define ESCAPE_WIDTH (sizeof "\\x00" - 1)

bool text_is_for_terminal(void)
{
    static int is_terminal = -1;
    if (is_terminal < 0)
        is_terminal = isatty(STDOUT_FILENO);
    return is_terminal;
}

static enum escape_style style(void)
{
    return text_is_for_terminal() ? ESCAPE_LINE : ESCAPE_PIPED_TEXT;
}

/* On a terminal, a Chinese character takes two columns, and a combining accent takes none. */
static size_t columns_of(struct bytes character)
{
    static locale_t utf8;
    uint32_t code = 0;
    if (character.len == 1 || !text_is_for_terminal() || utf8_decode(character, &code) == 0 ||
        (utf8 == NULL && (utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL)) == NULL))
        return 1;
    locale_t before = uselocale(utf8);
    int n = wcwidth((wchar_t)code);
    uselocale(before);
    return n >= 0 ? (size_t)n : 1;
}

/* Returns the length of the longest prefix that fits into width_max when it is escaped. */
static size_t measure_prefix(const char *bytes, size_t len, size_t width_max, size_t *ret_width)
{
    size_t at = 0;
    while (at < len && at < width_max && (uint8_t)bytes[at] >= ' ' && (uint8_t)bytes[at] <= '~')
        at++; /* Most text is printable ASCII. */
    size_t width = at;
    while (at < len) {
        size_t n = escape_plain_len(bytes_at(bytes + at, len - at), style());
        size_t step = n > 0 ? columns_of(bytes_at(bytes + at, n)) : ESCAPE_WIDTH;
        if (step > width_max - width)
            break;
        width += step;
        at += n > 0 ? n : 1;
    }
    *ret_width = width;
    return at;
}

size_t text_print(FILE *to, const char *bytes, size_t len, size_t width_max)
{
    size_t width, shown = measure_prefix(bytes, len, width_max, &width);
    const char *ending = shown < len ? ELLIPSIS : "";
    if (shown < len)
        shown = measure_prefix(bytes, len, width_max - strlen(ELLIPSIS), &width);
    if (to != NULL) {
        escape_print(to, bytes_at(bytes, shown), style());
        fputs(ending, to);
    }
    return width + strlen(ending);
}

void text_print_value(const char *bytes, size_t len)
{
    fwrite(bytes, 1, len, stdout);
    if (len > 0 && bytes[len - 1] != '\n')
        putchar('\n');
}

void text_print_shell_word(const char *text)
{
    escape_print_shell_word(stdout, text);
}
