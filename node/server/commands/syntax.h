/* syntax.h - parses the argument syntax of a command row into the tree that COMMAND DOCS returns.
 *
 *     WORD         a literal token, also = ~ * $. It belongs to the value or the parentheses that follow it, if any
 *     name         a value. Its type is string, except that `key` is a key and `pattern` is a pattern
 *     name:type    a value of type key, int, float, pattern or time (a Unix time)
 *     [a b]        optional
 *     (a b)        a group
 *     a | b        alternatives, inside brackets or parentheses
 *     a...         one or more
 *
 * Example: "key [NX | IFEQ expected] [PX milliseconds:int] (field value)...". */
#pragma once
#include "node/server/dispatch/arg.h"

#define SYNTAX_ARGS_MAX 48

enum syntax_type {
    SYNTAX_STRING,
    SYNTAX_KEY,
    SYNTAX_INTEGER,
    SYNTAX_DOUBLE,
    SYNTAX_PATTERN,
    SYNTAX_UNIX_TIME,
    SYNTAX_TOKEN, /* A token without a value. */
    SYNTAX_ONEOF, /* One of its children. */
    SYNTAX_BLOCK, /* All of its children, in order. */
};

struct syntax_arg {
    enum syntax_type type;
    struct bytes name;  /* Empty unless it is a value. */
    struct bytes token; /* May be empty. */
    bool optional, multiple;
    bool multiple_token; /* The token is repeated along with the value. */
    struct syntax_arg *children, *next;
};

struct syntax {
    struct syntax_arg *args; /* The top-level list; NULL if the command has no arguments. */
    struct syntax_arg pool[SYNTAX_ARGS_MAX];
    size_t n_used;
};

/* Returns false if the text is malformed. NULL means no arguments. Names and tokens point into the text. */
[[nodiscard]] bool syntax_parse(const char *text, struct syntax *ret);
/* The length of a list of arguments. */
size_t syntax_count(const struct syntax_arg *list);
/* The name of a type in COMMAND DOCS. */
const char *syntax_type_name(enum syntax_type type);
