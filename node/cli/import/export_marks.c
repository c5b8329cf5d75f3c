/* export_marks.c - a mark is inside the braces, so neither a cut nor an editor that trims lines removes it from a line
 * that is still valid. */
#include "node/cli/import/export_marks.h"

#define MARK "\t \t "
#define MARK_LEN (sizeof MARK - 1)
#define DIGITS_MAX 48
static_assert(EXPORT_MARK_BYTES_MAX == MARK_LEN + DIGITS_MAX + 1);

static bool close_line(const struct export_writer *w, bool is_last)
{
    bool is_first = w->n_lines == 1;
    char mark[MARK_LEN + DIGITS_MAX + 1] = MARK;
    size_t len = is_first != is_last ? MARK_LEN : 0;
    for (int bit = DIGITS_MAX - 1; is_last && !is_first && bit >= 0; bit--)
        if (w->n_lines >> bit != 0)
            mark[len++] = (w->n_lines >> bit & 1) != 0 ? '\t' : ' ';
    return w->n_lines == 0 || fprintf(w->file, "%.*s}\n", (int)len, mark) > 0;
}

bool export_writer_add(struct export_writer *w, json_t *line)
{
    bool ok = line != NULL && close_line(w, false) && fputc('{', w->file) != EOF &&
              json_dumpf(line, w->file, JSON_COMPACT | JSON_EMBED) == 0;
    w->n_lines += ok;
    json_decref(line);
    return ok;
}

bool export_writer_end(struct export_writer *w, bool is_complete)
{
    return close_line(w, is_complete) && fflush(w->file) == 0;
}

void export_marks_read(struct export_marks *m, struct bytes after)
{
    size_t at = MARK_LEN;
    uint64_t n = 0;
    if (!bytes_begin(after, MARK))
        return;
    for (; at < after.len && (after.base[at] == ' ' || after.base[at] == '\t'); at++)
        n = 2 * n + (after.base[at] == '\t');
    if (at == after.len || after.base[at] != '}')
        return;
    m->n_first += n == 0;
    m->n_last += n > 0;
    m->n_lines_written += n;
}
