/* syntax.c - a recursive descent parser that allocates nothing. Every parse function returns NULL on an error. */
#include "node/server/commands/syntax.h"
#include <stdcountof.h>
#include <string.h>

#define TOKEN_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZ-=~*$"
#define NAME_CHARS "abcdefghijklmnopqrstuvwxyz0123456789-"

static const struct {
    const char *suffix, *name;
} types[] = {
    [SYNTAX_STRING] = {NULL, "string"},        [SYNTAX_KEY] = {"key", "key"},
    [SYNTAX_INTEGER] = {"int", "integer"},     [SYNTAX_DOUBLE] = {"float", "double"},
    [SYNTAX_PATTERN] = {"pattern", "pattern"}, [SYNTAX_UNIX_TIME] = {"time", "unix-time"},
    [SYNTAX_TOKEN] = {NULL, "pure-token"},     [SYNTAX_ONEOF] = {NULL, "oneof"},
    [SYNTAX_BLOCK] = {NULL, "block"},
};

struct parser {
    const char *at;
    struct syntax *syntax;
};

static char peek(struct parser *p)
{
    p->at += strspn(p->at, " ");
    return *p->at;
}

static bool skip(struct parser *p, const char *text)
{
    peek(p);
    bool found = strncmp(p->at, text, strlen(text)) == 0;
    p->at += found ? strlen(text) : 0;
    return found;
}

static struct bytes take_word(struct parser *p, const char *chars)
{
    peek(p);
    struct bytes word = bytes_at(p->at, strspn(p->at, chars));
    p->at += word.len;
    return word;
}

static struct syntax_arg *new_arg(struct parser *p, enum syntax_type type, struct syntax_arg *children)
{
    if (p->syntax->n_used == SYNTAX_ARGS_MAX)
        return NULL;
    struct syntax_arg *arg = &p->syntax->pool[p->syntax->n_used++];
    *arg = (struct syntax_arg){.type = type, .children = children};
    return arg;
}

/* A list of one argument needs no parent. */
static struct syntax_arg *combine(struct parser *p, enum syntax_type type, struct syntax_arg *list)
{
    return list == NULL || list->next == NULL ? list : new_arg(p, type, list);
}

static bool type_of_suffix(struct bytes suffix, enum syntax_type *ret)
{
    for (size_t i = 0; i < countof(types); i++) {
        if (types[i].suffix != NULL && arg_is(&suffix, types[i].suffix)) {
            *ret = (enum syntax_type)i;
            return true;
        }
    }
    return false;
}

static struct syntax_arg *parse_value(struct parser *p)
{
    struct bytes name = take_word(p, NAME_CHARS);
    struct syntax_arg *arg = name.len > 0 ? new_arg(p, SYNTAX_STRING, NULL) : NULL;
    if (arg == NULL)
        return NULL;
    arg->name = name;
    if (skip(p, ":"))
        return type_of_suffix(take_word(p, NAME_CHARS), &arg->type) ? arg : NULL;
    if (arg_is(&name, "key") || arg_is(&name, "pattern"))
        type_of_suffix(name, &arg->type);
    return arg;
}

static struct syntax_arg *parse_sequence(struct parser *p);

/* Parses alternatives up to and including the closing bracket. */
static struct syntax_arg *parse_group(struct parser *p, const char *close)
{
    struct syntax_arg *list = NULL, **tail = &list;
    do {
        *tail = combine(p, SYNTAX_BLOCK, parse_sequence(p));
        if (*tail == NULL)
            return NULL;
        tail = &(*tail)->next;
    } while (skip(p, "|"));
    return skip(p, close) ? combine(p, SYNTAX_ONEOF, list) : NULL;
}

/* Parses a value or a group, and the dots after it. */
static struct syntax_arg *parse_operand(struct parser *p)
{
    bool optional = skip(p, "[");
    struct syntax_arg *arg = optional ? parse_group(p, "]") : skip(p, "(") ? parse_group(p, ")") : parse_value(p);
    if (arg == NULL)
        return NULL;
    arg->optional |= optional;
    if (skip(p, "...")) {
        arg->multiple = true;
        arg->multiple_token = arg->token.len > 0;
    }
    return arg;
}

static struct syntax_arg *parse_item(struct parser *p)
{
    struct bytes token = take_word(p, TOKEN_CHARS);
    if (token.len == 0)
        return parse_operand(p);
    char next = peek(p);
    bool has_operand = next == '(' || (next >= 'a' && next <= 'z');
    struct syntax_arg *arg = has_operand ? parse_operand(p) : new_arg(p, SYNTAX_TOKEN, NULL);
    if (arg == NULL || arg->token.len > 0)
        return NULL;
    arg->token = token;
    return arg;
}

/* Parses one or more items. */
static struct syntax_arg *parse_sequence(struct parser *p)
{
    struct syntax_arg *list = NULL, **tail = &list;
    do {
        *tail = parse_item(p);
        if (*tail == NULL)
            return NULL;
        tail = &(*tail)->next;
    } while (peek(p) != '\0' && strchr("|])", peek(p)) == NULL);
    return list;
}

bool syntax_parse(const char *text, struct syntax *ret)
{
    struct parser p = {.at = text, .syntax = ret};
    ret->n_used = 0;
    ret->args = text != NULL ? parse_sequence(&p) : NULL;
    return text == NULL || (ret->args != NULL && peek(&p) == '\0');
}

size_t syntax_count(const struct syntax_arg *list)
{
    size_t n = 0;
    for (; list != NULL; list = list->next)
        n++;
    return n;
}

const char *syntax_type_name(enum syntax_type type)
{
    return types[type].name;
}
