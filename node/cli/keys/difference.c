/* difference.c - after a mismatch, the comparison continues at the nearest pair of equal lines. The result is always a
 * correct difference, but not always the shortest. */
#include "node/cli/keys/difference.h"
#include "node/cli/base/screen.h"
#include "node/cli/base/text.h"
#include "store/base/buf.h"
#include "store/text/json_text.h"
#include <stdlib.h>

#define CONTEXT_LINES 3
#define SEARCH_LINES_MAX 1000

struct line {
    struct bytes text;
    int indent;
};

struct lines {
    struct line *all;
    size_t n, cap;
};

static bool add_line(struct lines *l, const uint8_t *start, const uint8_t *end, int indent)
{
    if (!vec_reserve(&l->all, &l->cap, l->n + 1))
        return false;
    l->all[l->n++] = (struct line){bytes_at(start, (size_t)(end - start)), indent};
    return true;
}

/* JSON on one line is cut at its brackets and commas. Its text stays exact, which parsing and printing would not do. */
static bool split(struct bytes value, struct lines *ret)
{
    if (value.base == NULL)
        return true;
    const uint8_t *start = value.base, *end = start + value.len;
    bool is_json = memchr(start, '\n', value.len) == NULL && json_text_is_item(value), is_quoted = false, ok = true;
    int indent = 0;
    for (const uint8_t *at = start; ok && at < end; at++) {
        bool is_syntax = is_json && !is_quoted;
        if (*at == '\n' || (is_syntax && strchr(",[{", *at) != NULL)) {
            ok = add_line(ret, start, at + is_json, indent);
            indent += *at == '[' || *at == '{' ? 2 : 0;
            start = at + 1;
        } else if (is_syntax && strchr("]}", *at) != NULL) {
            ok = at == start || add_line(ret, start, at, indent);
            indent -= 2;
            start = at;
        } else if (is_json) {
            is_quoted ^= *at == '"';
            at += *at == '\\';
        }
    }
    return ok && add_line(ret, start, end, indent);
}

static bool is_common(const struct lines *from, size_t i, const struct lines *to, size_t j)
{
    return i < from->n && j < to->n && bytes_equal(from->all[i].text, to->all[j].text);
}

/* Advances *i and *j to the next common line, or to the ends. */
static void find_common(const struct lines *from, size_t *i, const struct lines *to, size_t *j)
{
    for (size_t distance = 0; distance <= SEARCH_LINES_MAX && distance < from->n - *i + to->n - *j; distance++) {
        for (size_t removed = 0; removed <= distance; removed++) {
            if (is_common(from, *i + removed, to, *j + distance - removed)) {
                *i += removed;
                *j += distance - removed;
                return;
            }
        }
    }
    *i = from->n;
    *j = to->n;
}

static void print_line(char sign, const struct line *line)
{
    printf("%s%c%*s", sign == ' ' ? "" : screen_color(sign == '-' ? SCREEN_BAD : SCREEN_GOOD), sign, line->indent, "");
    text_print(stdout, (const char *)line->text.base, line->text.len, TEXT_UNLIMITED);
    puts(sign == ' ' ? "" : screen_color(SCREEN_PLAIN));
}

static void print_lines(const struct lines *from, const struct lines *to)
{
    for (size_t i = 0, j = 0; i < from->n || j < to->n;) {
        size_t n = 0;
        while (is_common(from, i + n, to, j + n))
            n++;
        size_t n_first = i + j > 0 ? CONTEXT_LINES : 0, n_last = i + n < from->n || j + n < to->n ? CONTEXT_LINES : 0;
        for (size_t k = 0; k < n; k++) {
            if (k < n_first || n - k <= n_last)
                print_line(' ', &from->all[i + k]);
            else if (k == n_first)
                puts("...");
        }
        size_t next_i = i += n, next_j = j += n;
        find_common(from, &next_i, to, &next_j);
        while (i < next_i)
            print_line('-', &from->all[i++]);
        while (j < next_j)
            print_line('+', &to->all[j++]);
    }
}

bool difference_print(struct bytes from, struct bytes to)
{
    struct lines from_lines = {0}, to_lines = {0};
    bool ok = split(from, &from_lines) && split(to, &to_lines);
    if (ok)
        print_lines(&from_lines, &to_lines);
    free(from_lines.all);
    free(to_lines.all);
    return ok;
}
