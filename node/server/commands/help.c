/* help.c - COMMAND DOCS has the shape that Redis 7 gives it. redis-cli asserts on the reply types: the flags of an
 * argument must be simple strings, and all other texts bulk strings. */
#include "node/server/commands/help.h"
#include "node/server/commands/syntax.h"
#include "node/resp/resp.h"
#include <assert.h>
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define HELP_COLUMNS 76 /* redis-cli prints a line number of up to 4 columns before each line. */
#define HELP_TEXT_MAX 1024
#define ARG_NAME_MAX 64

/* ---- COMMAND DOCS ---- */

static void put_field(struct call *call, const char *name, const char *value)
{
    resp_text(call->out, name);
    resp_text(call->out, value);
}

/* Clients display only the names of values. Other arguments are named after their first word. */
static void put_arg_name(struct call *call, const struct syntax_arg *arg)
{
    char name[ARG_NAME_MAX];
    const struct syntax_arg *first = arg;
    while (first->name.len == 0 && first->token.len == 0)
        first = first->children;
    struct bytes word = first->name.len > 0 ? first->name : first->token;
    const char *suffix = first == arg ? "" : arg->type == SYNTAX_ONEOF ? "-choice" : "-block";
    snprintf(name, sizeof name, "%.*s%s", (int)word.len, (const char *)word.base, suffix);
    for (char *c = name; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    put_field(call, "name", name);
}

static void put_arg_flags(struct call *call, const struct syntax_arg *arg)
{
    resp_text(call->out, "flags");
    resp_set(call->out, call->proto, (size_t)arg->optional + arg->multiple + arg->multiple_token);
    if (arg->optional)
        resp_simple(call->out, "optional");
    if (arg->multiple)
        resp_simple(call->out, "multiple");
    if (arg->multiple_token)
        resp_simple(call->out, "multiple_token");
}

static void put_arguments(struct call *call, const struct syntax_arg *list)
{
    resp_text(call->out, "arguments");
    resp_array(call->out, syntax_count(list));
    for (const struct syntax_arg *arg = list; arg != NULL; arg = arg->next) {
        bool is_key = arg->type == SYNTAX_KEY, has_token = arg->token.len > 0;
        bool has_flags = arg->optional || arg->multiple, has_children = arg->children != NULL;
        resp_map(call->out, call->proto, (size_t)2 + is_key + has_token + has_flags + has_children);
        put_arg_name(call, arg);
        put_field(call, "type", syntax_type_name(arg->type));
        if (is_key) {
            resp_text(call->out, "key_spec_index");
            resp_int(call->out, 0); /* A row has at most one key specification. */
        }
        if (has_token) {
            resp_text(call->out, "token");
            resp_bulk(call->out, arg->token.base, arg->token.len);
        }
        if (has_flags)
            put_arg_flags(call, arg);
        if (has_children)
            put_arguments(call, arg->children);
    }
}

void help_put_docs(struct call *call, const struct command_row *row)
{
    struct syntax syntax;
    size_t subs = command_row_count_subs(row);
    bool is_valid = syntax_parse(row->syntax, &syntax);
    assert(is_valid);
    resp_text(call->out, row->name);
    resp_map(call->out, call->proto, (size_t)4 + (syntax.args != NULL) + (subs > 0));
    put_field(call, "summary", row->summary);
    put_field(call, "since", row->since);
    put_field(call, "group", row->group);
    put_field(call, "complexity", row->complexity);
    if (syntax.args != NULL)
        put_arguments(call, syntax.args);
    if (subs == 0)
        return;
    resp_text(call->out, "subcommands");
    resp_map(call->out, call->proto, subs);
    for (size_t i = 1; i <= subs; i++)
        help_put_docs(call, &row[i]);
}

/* ---- HELP ---- */

/* The lines are produced twice: first to count them, then to write them. */
struct help_lines {
    struct buf *out; /* NULL while counting. */
    size_t n;
};

static void put_line(struct help_lines *lines, int indent, const char *text, size_t len)
{
    char line[HELP_TEXT_MAX];
    snprintf(line, sizeof line, "%*s%.*s", indent, "", (int)len, text);
    lines->n++;
    if (lines->out != NULL)
        resp_simple(lines->out, line);
}

/* Wraps at the last space that fits and precedes a bracket or a bar, or else at the last space that fits. */
static void put_wrapped(struct help_lines *lines, int indent, int next_indent, const char *text)
{
    for (; strlen(text) > (size_t)(HELP_COLUMNS - indent); indent = next_indent) {
        size_t space = 0, boundary = 0;
        for (size_t i = 0; i <= (size_t)(HELP_COLUMNS - indent); i++) {
            space = text[i] == ' ' ? i : space;
            boundary = text[i] == ' ' && (text[i + 1] == '[' || text[i + 1] == '|') ? i : boundary;
        }
        size_t len = boundary > 0 ? boundary : space;
        assert(len > 0);
        put_line(lines, indent, text, len);
        text += len + 1;
    }
    put_line(lines, indent, text, strlen(text));
}

static void upper_case(char *text, size_t len)
{
    for (size_t i = 0; i < len; i++)
        text[i] = (char)toupper((unsigned char)text[i]);
}

static void remove_type_suffixes(char *text)
{
    for (char *colon; (colon = strchr(text, ':')) != NULL;) {
        const char *rest = colon + 1 + strspn(colon + 1, "abcdefghijklmnopqrstuvwxyz");
        memmove(colon, rest, strlen(rest) + 1);
    }
}

static void put_subcommand(struct help_lines *lines, const struct command_row *row)
{
    char text[HELP_TEXT_MAX];
    const char *name = strchr(row->name, '|') + 1;
    const char *syntax = row->syntax != NULL ? row->syntax : "";
    int len = snprintf(text, sizeof text, "%s%s%s", name, *syntax != '\0' ? " " : "", syntax);
    assert(len < HELP_TEXT_MAX);
    upper_case(text, strlen(name));
    remove_type_suffixes(text);
    put_wrapped(lines, 0, 8, text);
    snprintf(text, sizeof text, "%s.", row->summary);
    put_wrapped(lines, 4, 4, text);
}

static void put_help(struct help_lines *lines, const struct command_row *help, const char *const *notes)
{
    char head[HELP_TEXT_MAX];
    const struct command_row *container = commands_find(help->name, strcspn(help->name, "|"));
    snprintf(head, sizeof head, "%s <subcommand> [<arg> [value] [opt] ...]. Subcommands are:", container->name);
    upper_case(head, strlen(container->name));
    put_line(lines, 0, head, strlen(head));
    for (size_t i = 1, subs = command_row_count_subs(container); i <= subs; i++)
        if (&container[i] != help)
            put_subcommand(lines, &container[i]);
    put_subcommand(lines, help);
    for (; *notes != NULL; notes++)
        put_line(lines, 0, *notes, strlen(*notes));
}

void help_reply(struct call *call, const char *const *notes)
{
    struct help_lines counted = {0}, written = {.out = call->out};
    put_help(&counted, call->row, notes);
    resp_array(call->out, counted.n);
    put_help(&written, call->row, notes);
}

void run_help(struct call *call)
{
    help_reply(call, (const char *const[]){NULL});
}
