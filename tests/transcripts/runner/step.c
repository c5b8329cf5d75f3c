/* step.c - see step.h. */
#include "tests/transcripts/runner/step.h"
#include "store/base/hex.h"
#include "tests/sim/world.h"
#include "tests/transcripts/runner/pattern.h"
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

struct step step;

void step_print(const char *format, ...)
{
    va_list args;
    char *text;
    va_start(args, format);
    int len = vasprintf(&text, format, args);
    va_end(args);
    buf_append(&step.output, must(len >= 0 ? text : NULL), (size_t)len);
    free(text);
}

void step_fail(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    printf("%s:%u: ", step.file, step.line);
    vprintf(format, args);
    putchar('\n');
    va_end(args);
    fflush(stdout);
    _Exit(1);
}

/* ---- Words ---- */

/* Appends what {{NAME}} or {{COUNT*TEXT}} stands for, and returns the text after it. */
static const char *expand(const char *at, struct buf *to)
{
    const char *inside = at + 2, *end = strstr(inside, "}}");
    char *star;
    unsigned long count = strtoul(inside, &star, 10);
    if (end != NULL && isdigit((unsigned char)*inside) && *star == '*') {
        while (count-- > 0)
            buf_append(to, star + 1, (size_t)(end - star - 1));
        return end + 2;
    }
    size_t len = variable_name_len(inside);
    if (len == 0 || inside + len != end) { /* Such as a nested table in Lua or JSON. */
        buf_append(to, at, 1);
        return at + 1;
    }
    const char *value = variable_get(bytes_at(inside, len));
    if (value == NULL)
        step_fail("the variable {{%.*s}} has no value yet", (int)len, inside);
    buf_append(to, value, strlen(value));
    return end + 2;
}

static const char *unescape(const char *at, struct buf *to)
{
    bool is_hex = at[1] == 'x' && isxdigit((unsigned char)at[2]) && isxdigit((unsigned char)at[3]);
    if (!is_hex && (at[1] == '\0' || strchr("nrt\"\\", at[1]) == NULL))
        step_fail("'%.2s' is no escape; use \\n, \\r, \\t, \\xHH, \\\" or \\\\", at);
    char c = is_hex         ? (char)hex_number(at + 2, 2)
             : at[1] == 'n' ? '\n'
             : at[1] == 'r' ? '\r'
             : at[1] == 't' ? '\t'
                            : at[1];
    buf_append(to, &c, 1);
    return at + (is_hex ? 4 : 2);
}

static const char *parse_word(const char *at, struct word *ret)
{
    struct buf text = {0};
    char quote = *at == '"' || *at == '\'' ? *at++ : '\0';
    while (*at != '\0' && (quote != '\0' ? *at != quote : !isspace((unsigned char)*at))) {
        if (at[0] == '{' && at[1] == '{')
            at = expand(at, &text);
        else if (*at == '\\' && quote == '"')
            at = unescape(at, &text);
        else
            buf_append(&text, at++, 1);
    }
    if (quote != '\0' && *at++ != quote)
        step_fail("the closing %c is missing", quote);
    buf_append(&text, "", 1);
    *ret = (struct word){must(text.failed ? NULL : text.text), text.len - 1, quote != '\0'};
    return at;
}

struct words words_parse(const char *line)
{
    struct words words = {0};
    for (size_t cap = 0; *(line += strspn(line, " \t\n")) != '\0'; words.n++) {
        must_reserve(&words.at, &cap, words.n + 1);
        line = parse_word(line, &words.at[words.n]);
    }
    return words;
}

void words_free(struct words words)
{
    for (size_t i = 0; i < words.n; i++)
        free(words.at[i].text);
    free(words.at);
}

struct words words_from(struct words words, size_t n)
{
    return n < words.n ? (struct words){words.at + n, words.n - n} : (struct words){0};
}

bool word_is(const struct word *w, const char *text)
{
    return !w->is_quoted && strcmp(w->text, text) == 0;
}
