/* text.h - users' text in a form for people. */
#pragma once
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define TEXT_UNLIMITED SIZE_MAX

/* Is standard output a terminal? If not, scripts may read it, and data keeps the form that version 0.3 gave it. */
bool text_is_for_terminal(void);
/* Prints bytes on one line, escaped by store/base/escape.h. Text of more than `width_max` columns is cut and ends in
 * "...". Returns the number of columns. If `to` is NULL, it only counts them. */
size_t text_print(FILE *to, const char *bytes, size_t len, size_t width_max);
/* Prints a value to stdout, with a newline unless it ends in one. A file or pipe gets the bytes unchanged. On a
 * terminal, store/base/terminal.h escapes them. */
void text_print_value(const char *bytes, size_t len);
/* Prints text to stdout, quoted if necessary, so that bash or zsh reads it as one word. */
void text_print_shell_word(const char *text);
