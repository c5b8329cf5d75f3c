/* pattern.c - a matcher that backtracks. Variables form a stack, so that a failed attempt can drop those it has set. */
#include "tests/transcripts/runner/pattern.h"
#include "tests/sim/world.h"
#include "tests/transcripts/runner/step.h"
#include <ctype.h>
#include <limits.h>
#include <stdlib.h>

#define WORD_ENDS " \",]}"

static struct variable {
    struct variable *older;
    char *name, *value;
} *newest;

size_t variable_name_len(const char *text)
{
    return islower((unsigned char)*text) ? strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789_") : 0;
}

const char *variable_get(struct bytes name)
{
    for (const struct variable *v = newest; v != NULL; v = v->older)
        if (strlen(v->name) == name.len && memcmp(v->name, name.base, name.len) == 0)
            return v->value;
    return NULL;
}

void variable_set(struct bytes name, struct bytes value)
{
    struct variable *v = must(malloc(sizeof *v));
    *v = (struct variable){newest, must(strndup((const char *)name.base, name.len)),
                           must(strndup((const char *)value.base, value.len))};
    newest = v;
}

static bool matches_with(struct bytes name, size_t len, const char *rest, const char *text)
{
    variable_set(name, bytes_at(text, len));
    if (line_matches(rest, text + len))
        return true;
    struct variable *v = newest;
    newest = v->older;
    free(v->name);
    free(v->value);
    free(v);
    return false;
}

static bool matches_variable(struct bytes name, const char *rest, const char *text)
{
    const char *value = variable_get(name);
    if (value != NULL)
        return strncmp(text, value, strlen(value)) == 0 && line_matches(rest, text + strlen(value));
    for (size_t len = strcspn(text, WORD_ENDS); len > 0; len--)
        if (matches_with(name, len, rest, text))
            return true;
    return false;
}

/* The length of the integer at the start of the text; 0 if there is none. */
static size_t read_integer(const char *text, long long *ret)
{
    char *end;
    if (!isdigit((unsigned char)text[*text == '-']))
        return 0;
    *ret = strtoll(text, &end, 10);
    return (size_t)(end - text);
}

static bool matches_above(struct bytes name, struct bytes other, const char *rest, const char *text)
{
    long long n;
    size_t len = read_integer(text, &n);
    if (variable_get(other) == NULL)
        step_fail("the variable {{%.*s}} has no value yet", (int)other.len, (const char *)other.base);
    return len > 0 && n > atoll(variable_get(other)) && matches_with(name, len, rest, text);
}

static bool matches_anything(const char *rest, const char *text)
{
    while (!line_matches(rest, text))
        if (*text++ == '\0')
            return false;
    return true;
}

static bool read_range(const char *at, const char *end, long long *ret_least, long long *ret_most)
{
    *ret_least = LLONG_MIN;
    *ret_most = LLONG_MAX;
    at += read_integer(at, ret_least);
    return strncmp(at, "..", 2) == 0 && at + 2 + read_integer(at + 2, ret_most) == end;
}

bool line_matches(const char *pattern, const char *text)
{
    for (;; pattern++, text++) {
        const char *end = strncmp(pattern, "{{", 2) == 0 ? strstr(pattern, "}}") : NULL;
        const char *inside = end != NULL ? pattern + 2 : "";
        struct bytes name = bytes_at(inside, variable_name_len(inside));
        const char *other = inside + name.len + 1;
        long long n, least, most;
        if (inside[0] == '*' && inside + 1 == end)
            return matches_anything(end + 2, text);
        if (name.len > 0 && inside + name.len == end)
            return matches_variable(name, end + 2, text);
        if (name.len > 0 && inside[name.len] == '>' && other + variable_name_len(other) == end)
            return matches_above(name, bytes_at(other, (size_t)(end - other)), end + 2, text);
        if (end != NULL && read_range(inside, end, &least, &most)) {
            size_t len = read_integer(text, &n);
            return len > 0 && n >= least && n <= most && line_matches(end + 2, text + len);
        }
        if (*pattern != *text || *text == '\0')
            return *pattern == *text;
    }
}
