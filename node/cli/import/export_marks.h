/* export_marks.h - the marks by which an import knows that an export is complete.
 *
 * The first line of an export promises a last line, and the last line has the number of lines. Both marks are JSON
 * white space before the line's closing brace. A line or a field of their own would break the programs that expect a
 * key in every line, and the `import` of versions 0.2 and 0.3, which rejects unknown fields.
 *
 * A mark is a tab, a space, a tab and a space. On the last line the number follows in binary, with a tab for 1 and a
 * space for 0. An export of one line has no marks, because any cut makes its JSON invalid. */
#pragma once
#include "store/base/bytes.h"
#include <jansson.h>
#include <stdio.h>

/* Set `file`, and zero the rest. A line stays open until the next one begins, because it may be the last. */
struct export_writer {
    FILE *file;
    uint64_t n_lines;
};

/* Takes over `line`, an object, or NULL for a failed allocation. False: errno says why. */
bool export_writer_add(struct export_writer *w, json_t *line);
/* Closes the open line. Only a complete export gets the last mark. False: errno says why. */
bool export_writer_end(struct export_writer *w, bool is_complete);

/* The marks in a file, which may consist of several exports in any order of lines. Zero-initialize it. */
struct export_marks {
    uint64_t n_first, n_last;
    uint64_t n_lines, n_lines_written; /* In the file, and according to its last marks. */
};

constexpr size_t EXPORT_MARK_BYTES_MAX = 53; /* With the closing brace. */

/* Counts the mark, if any, in the EXPORT_MARK_BYTES_MAX bytes after the value of a field. The caller counts n_lines. */
void export_marks_read(struct export_marks *m, struct bytes after);
