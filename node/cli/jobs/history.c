/* history.c - prints a table of attempts, and then their tracebacks. */
#include "node/cli/jobs/history.h"
#include "node/cli/base/text.h"
#include <inttypes.h>
#include <string.h>

bool history_exists(const struct resp_value *map)
{
    const struct resp_value *history = view_field(map, "history");
    return history != NULL && history->type == RESP_ARRAY && history->n > 0;
}

static void print_trace(const struct resp_value *attempt)
{
    const struct resp_value *trace = view_field(attempt, "trace");
    if (trace == NULL || trace->bytes == NULL)
        return;
    printf("\nTraceback of attempt %" PRId64 ":\n", view_int(attempt, "attempt"));
    for (size_t at = 0; at < trace->len;) {
        const char *line = trace->bytes + at, *end = memchr(line, '\n', trace->len - at);
        size_t len = end != NULL ? (size_t)(end - line) : trace->len - at, n_tabs = strspn(line, "\t");
        printf("  %*s", 2 * (int)n_tabs, "");
        text_print(stdout, line + n_tabs, len - n_tabs, TEXT_UNLIMITED);
        putchar('\n');
        at += len + 1;
    }
}

enum ctl_exit history_print(const struct ctl *ctl, const struct resp_value *map)
{
    static const struct view_column columns[] = {
        {"attempt"},
        {"outcome"},
        {"worker"},
        {"started", "started-at"},
        {"ended", "ended-at"},
        {"error", .width_max = 60},
        {NULL},
    };
    struct view_table table = {.columns = columns};
    const struct resp_value *history = view_field(map, "history");
    enum ctl_exit status = view_end(ctl, &table, view_rows(ctl, &table, history->parts, history->n), "");
    for (int64_t i = 0; status == CTL_OK && i < history->n; i++)
        print_trace(&history->parts[i]);
    return status;
}
