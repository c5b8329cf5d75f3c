/* help_format.c - wraps help text at spaces. */
#include "node/settings/help_format.h"
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define WIDTH 80

/* A number stays on the same line as its unit, as in "10 s". */
static int word_length(const char *text)
{
    size_t len = strcspn(text, " \n");
    if (len > 0 && isdigit((unsigned char)text[len - 1]) && strncmp(text + len, " s)", 3) == 0)
        len += 1 + strcspn(text + len + 1, " \n");
    return (int)len;
}

/* Prints text up to its first newline. The cursor is at `column`, where every further line starts too. */
static void print_wrapped(const char *text, int column)
{
    for (int at = column; *text != '\0' && *text != '\n'; text += strspn(text, " ")) {
        int len = word_length(text);
        if (at > column && at + 1 + len > WIDTH)
            at = printf("\n%*s", column, "") - 1;
        at += printf("%s%.*s", at > column ? " " : "", len, text);
        text += len;
    }
    putchar('\n');
}

void help_paragraph(const char *text, int column)
{
    printf("%*s", column, "");
    print_wrapped(text, column);
}

void help_entry(const char *term, size_t term_len, const char *description, int column)
{
    int at = printf("%*s%.*s", HELP_TERM_COLUMN, "", (int)term_len, term);
    if (at + HELP_TERM_GAP > column) {
        putchar('\n');
        at = 0;
    }
    printf("%*s", column - at, "");
    print_wrapped(description, column);
}
