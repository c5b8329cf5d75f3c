/* escape.h - the escaper for all text that a terminal may show. Any thread.
 *
 * It escapes what a terminal would obey or hide: control characters (C0, DEL and C1), bytes that are not UTF-8,
 * bidirectional controls, line separators, and spaces without width. Escaping a result again does not change it. */
#pragma once
#include "store/base/bytes.h"
#include <stdio.h>

enum escape_style {
    ESCAPE_LINE,  /* Each byte of such a character becomes \xNN. */
    ESCAPE_LINES, /* The same, but LF and tab stay. */
    ESCAPE_JSON,  /* For a JSON document, which keeps its meaning: \uNNNN. LF and tab stay. */
    /* Scripts read a line from a file or pipe, so these two escape no more than version 0.3 did. */
    ESCAPE_PIPED_TEXT, /* Only control characters and bytes that are not UTF-8. */
    ESCAPE_PIPED_KEY,  /* Only C0 and DEL. */
};

/* Writes as many whole characters as fit into cap - 1 bytes, and a terminator. Advances *text past them, and returns
 * the length of the result. A byte grows to at most ESCAPE_GROWTH_MAX bytes. */
#define ESCAPE_GROWTH_MAX 6
size_t escape_some(struct bytes *text, enum escape_style style, char *ret, size_t cap);
/* One line for printf("%s"), cut to fit. Returns ret. */
const char *escape_line(struct bytes text, char *ret, size_t cap);
void escape_print(FILE *to, struct bytes text, enum escape_style style);
/* Prints `text` so that a shell reads it as one word: in quotes if necessary, or in $'...' if it needs escapes. */
void escape_print_shell_word(FILE *to, const char *text);

/* The length of the first character of `text`, which is not empty, or 0 if that character must be escaped. */
size_t escape_plain_len(struct bytes text, enum escape_style style);
