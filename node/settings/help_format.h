/* help_format.h - prints help text to standard output, wrapped to 80 columns, for both `holdfast` and `holdfastd`.
 * A text ends at its first newline. */
#pragma once
#include <stddef.h>

#define HELP_TERM_COLUMN 2
#define HELP_TERM_GAP 2

/* Prints text whose lines all start at `column`. */
void help_paragraph(const char *text, int column);
/* Prints a list entry. The description starts at `column`, and on the next line if the term is too long for that. */
void help_entry(const char *term, size_t term_len, const char *description, int column);
