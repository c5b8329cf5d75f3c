/* table.c - buffers the cells, so that the widths are known before the first row is printed. */
#include "node/cli/base/table.h"
#include "node/cli/base/text.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define COLUMN_GAP 2

bool table_row(struct table *t, enum screen_color color)
{
    if (t->buffer == NULL && (t->buffer = open_memstream(&t->text, &t->len)) == NULL)
        t->has_failed = true;
    else
        fputs(color != SCREEN_PLAIN ? screen_color(color) : "", table_cell(t));
    return !t->has_failed;
}

FILE *table_cell(struct table *t)
{
    fputc('\0', t->buffer);
    return t->buffer;
}

static const char *next_cell(const struct table *t, size_t *at)
{
    assert(*at < t->len);
    const char *cell = t->text + *at + 1;
    *at += 1 + strlen(cell);
    return cell;
}

static size_t print_cell(const struct table *t, FILE *to, const char *cell, size_t width_max)
{
    if (!t->is_piped_raw || text_is_for_terminal())
        return text_print(to, cell, strlen(cell), width_max != 0 ? width_max : TEXT_UNLIMITED);
    if (to != NULL)
        fputs(cell, to);
    return strlen(cell);
}

static void widen_columns(struct table *t)
{
    for (size_t at = 0; at < t->len;) {
        next_cell(t, &at); /* The color. */
        for (struct table_column *c = t->columns; c < t->columns + t->n_columns; c++) {
            size_t width = print_cell(t, NULL, next_cell(t, &at), c->width_max);
            c->width = width > c->width ? width : c->width;
        }
    }
}

static void print_rows(const struct table *t)
{
    for (size_t at = 0; at < t->len;) {
        const char *color = next_cell(t, &at);
        fputs(color, stdout);
        for (const struct table_column *c = t->columns, *last = c + t->n_columns - 1; c <= last; c++) {
            const char *cell = next_cell(t, &at);
            size_t width = c->is_right_aligned ? c->width - print_cell(t, NULL, cell, c->width_max) : 0;
            printf("%*s", (int)width, "");
            bool is_whole = !text_is_for_terminal() && (c == last || c->is_whole_in_pipe);
            width += print_cell(t, stdout, cell, is_whole ? 0 : c->width_max);
            if (c < last)
                printf("%*s", (int)(width < c->width ? c->width - width : 0) + COLUMN_GAP, "");
        }
        puts(color[0] != '\0' ? screen_color(SCREEN_PLAIN) : "");
    }
}

enum ctl_exit table_flush(struct table *t)
{
    if (t->buffer != NULL) {
        t->has_failed |= ferror(t->buffer) != 0;
        t->has_failed |= fclose(t->buffer) != 0;
        if (!t->has_failed) {
            widen_columns(t);
            print_rows(t);
        }
        free(t->text);
        t->buffer = NULL;
    }
    if (t->has_failed)
        return ctl_say(CTL_UNAVAILABLE, "out of memory");
    return ferror(stdout) ? CTL_OUTPUT : CTL_OK;
}
