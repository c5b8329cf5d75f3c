/* namespace.c - converts between the names that the user types and the full names in the cluster. */
#include "node/cli/base/namespace.h"
#include "store/base/buf.h"
#include "store/base/escape.h"
#include <stdlib.h>
#include <string.h>

#define NAMESPACE_BYTES_MAX 32768 /* As in the Lua client. */

static const char *selected = "", *prefix = "";
static bool is_from_variable;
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

static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value != nullptr ? value : "";
}

enum ctl_exit namespace_select(const struct command_line *o)
{
    is_from_variable = !option_given(o, "namespace");
    selected = is_from_variable ? variable("HOLDFAST_NAMESPACE") : option_text(o, "namespace");
    if (!namespace_is_valid(selected))
        return ctl_say(CTL_USAGE, "HOLDFAST_NAMESPACE has %zu bytes (limit: %d)", strlen(selected),
                       NAMESPACE_BYTES_MAX);
    if (selected[0] != '\0')
        prefix = join(selected, ":");
    return CTL_OK;
}

const char *namespace_prefix(void)
{
    return prefix;
}

/* A parent process has passed this full name. */
static bool is_inherited(const char *name)
{
    return strcmp(name, variable("HOLDFAST_LOCK")) == 0 || strcmp(name, variable("HOLDFAST_JOB_QUEUE")) == 0 ||
           strcmp(name, variable("HOLDFAST_WORKFLOW")) == 0;
}

static bool looks_full(const char *name)
{
    return is_from_variable && prefix[0] != '\0' && bytes_begin(bytes_of_text(name), prefix);
}

/* A name that starts with the namespace may be a full one, as messages and other tools print it. A second prefix would
 * then select another key or lock without any error. With --namespace, the user has said which is meant. */
char *namespace_key(const char *key)
{
    if (is_from_variable && strchr(key, ':') != nullptr && is_inherited(key))
        return join("", key);
    if (!looks_full(key))
        return join(prefix, key);
    exit(ctl_say(CTL_USAGE,
                 "'%s' is ambiguous, because HOLDFAST_NAMESPACE is '%s'; if it is a full name, omit '%s' or add "
                 "--namespace ''; if you mean '%s%s', add --namespace '%s'",
                 key, selected, prefix, prefix, key, selected));
}

char *namespace_name(const char *name)
{
    return name[0] != '\0' ? namespace_key(name) : join("", name);
}

/* A workflow may be named like its namespace. Its runs are then NAME:ID, and their full names have a second colon. */
char *namespace_run(const char *name)
{
    bool is_short = looks_full(name) && !is_inherited(name) && strchr(name + strlen(prefix), ':') == nullptr;
    return is_short ? join(prefix, name) : namespace_name(name);
}

char *namespace_pattern(const char *text, const char *glob)
{
    struct buf result = {0};
    if (text[0] == '\0' && looks_full(glob))
        glob = namespace_strip_text(namespace_key(glob));
    for (const char *c = namespace_key(text); *c != '\0'; c++) {
        if (strchr("*?[]\\", *c) != NULL)
            buf_append(&result, "\\", 1);
        buf_append(&result, c, 1);
    }
    return finish(&result, glob);
}

const char *namespace_opt_out(void)
{
    return variable("HOLDFAST_NAMESPACE")[0] != '\0' ? " --namespace=" : "";
}

void namespace_print_option(FILE *to, const char *full)
{
    if (namespace_strip_text(full) == full) {
        fputs(namespace_opt_out(), to);
        return;
    }
    fputs(" --namespace ", to);
    escape_print_shell_word(to, selected);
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
