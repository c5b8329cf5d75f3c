/* export_marks.c - a mark is inside the braces, so neither a cut nor an editor that trims lines removes it from a line
 * that is still valid. */
#include "node/cli/import/export_marks.h"

#define MARK "\t \t "
#define MARK_LEN (sizeof MARK - 1)
#define DIGITS_MAX 48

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

void export_marks_add(struct export_marks *m, struct bytes line)
{
    size_t end = line.len - 1, at = end;
    uint64_t n = 0;
    m->n_lines++;
    while (at > 0 && (line.base[at - 1] == ' ' || line.base[at - 1] == '\t'))
        at--;
    bool is_indentation = at == 0 || line.base[at - 1] == '\n';
    if (is_indentation || end - at > MARK_LEN + DIGITS_MAX ||
        !bytes_have_prefix(bytes_at(line.base + at, end - at), bytes_of_text(MARK)))
        return;
    for (at += MARK_LEN; at < end; at++)
        n = 2 * n + (line.base[at] == '\t');
    m->n_first += n == 0;
    m->n_last += n > 0;
    m->n_lines_written += n;
}
