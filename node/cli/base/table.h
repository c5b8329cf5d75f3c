/* table.h - prints rows of text in aligned columns on standard output. */
#pragma once
#include "node/cli/base/screen.h"

struct table_column {
    size_t width_max;      /* 0: no limit. The last column is cut only on a terminal. */
    bool is_whole_in_pipe; /* So is this column, which was the last in a released version. */
    bool is_right_aligned;
    size_t width; /* Of the widest cell so far. */
};

/* Set `columns` and `n_columns`, and zero the rest. */
struct table {
    struct table_column *columns;
    size_t n_columns;
    bool is_piped_raw; /* A file or pipe gets the cells unchanged, so they must have no control characters. */
    FILE *buffer; /* For each row, its color code and its cells, each preceded by a NUL. NULL if there is no row. */
    char *text;
    size_t len;
    bool has_failed;
};

/* Begins a row, which must then get one cell for each column. Returns false if memory has run out. */
bool table_row(struct table *t, enum screen_color color);
/* Begins a cell, and returns the stream for its text, which must not contain NUL. */
FILE *table_cell(struct table *t);
/* Prints and frees the rows, escaped as by text_print(). More rows may follow, and widen the columns if necessary. */
[[nodiscard]] enum ctl_exit table_flush(struct table *t);
