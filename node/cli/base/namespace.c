/* namespace.c - converts between the names that the user types and the full names in the cluster. */
#include "node/cli/base/namespace.h"
#include "store/base/buf.h"
#include <stdlib.h>
#include <string.h>

#define NAMESPACE_BYTES_MAX 32768 /* As in the Lua client. */

static const char *prefix = "";
static struct {
    char **all;
    size_t n, cap;
} results;

/* Appends the last part of a result, and keeps the result until the process exits. */
static char *finish(struct buf *result, const char *end)
{
    if (!buf_append(result, end, strlen(end) + 1) || !vec_reserve(&results.all, &results.cap, results.n + 1))
        exit(ctl_say(CTL_UNAVAILABLE, "out of memory"));
    return results.all[results.n++] = result->text;
}

static char *join(const char *start, const char *end)
{
    struct buf result = {0};
    buf_append(&result, start, strlen(start));
    return finish(&result, end);
}

bool namespace_is_valid(const char *name)
{
    return strlen(name) <= NAMESPACE_BYTES_MAX;
}

/* Scripts for versions up to 0.4 pass full names while the variable is set, so it cannot be the default. */
void namespace_select(const struct command_line *o)
{
    const char *name = option_text(o, "namespace"), *variable = getenv("HOLDFAST_NAMESPACE");
    if (name != NULL && name[0] != '\0')
        prefix = join(name, ":");
    if (name == NULL && variable != NULL && variable[0] != '\0')
        ctl_say(CTL_OK,
                "warning: HOLDFAST_NAMESPACE is '%s', but this command ignores it; add --namespace "
                "\"$HOLDFAST_NAMESPACE\" to use it, or --namespace '' to use none",
                variable);
}

const char *namespace_prefix(void)
{
    return prefix;
}

char *namespace_key(const char *key)
{
    return join(prefix, key);
}

char *namespace_name(const char *name)
{
    return join(name[0] != '\0' ? prefix : "", name);
}

char *namespace_pattern(const char *text, const char *glob)
{
    struct buf result = {0};
    for (const char *c = namespace_key(text); *c != '\0'; c++) {
        if (strchr("*?[]\\", *c) != NULL)
            buf_append(&result, "\\", 1);
        buf_append(&result, c, 1);
    }
    return finish(&result, glob);
}

struct bytes namespace_strip(struct bytes full)
{
    size_t len = strlen(prefix);
    return len > 0 && bytes_begin(full, prefix) ? bytes_at(full.base + len, full.len - len) : full;
}

const char *namespace_strip_text(const char *full)
{
    return (const char *)namespace_strip(bytes_of_text(full)).base;
}

void namespace_strip_field(struct resp_value *map, const char *field)
{
    const struct resp_value *found = resp_value_field(map, field);
    if (found == NULL || found->bytes == NULL)
        return;
    struct resp_value *value = &map->parts[found - map->parts];
    struct bytes name = namespace_strip(bytes_at(value->bytes, value->len));
    value->bytes = (const char *)name.base;
    value->len = name.len;
}
