/* findings.c - what was found, shown. */
#include "node/cli/cluster/report.h"
#include "node/cli/base/screen.h"
#include <stdio.h>

static void print_findings(const struct report *r, bool notes)
{
    static const enum screen_color colors[] = {SCREEN_FAINT, SCREEN_WARN, SCREEN_BAD};
    for (int i = 0; i < r->n_findings; i++)
        if ((r->findings[i].weight == FINDING_NOTE) == notes)
            printf("  %s%s %s%s\n", screen_color(colors[r->findings[i].weight]), notes ? "-" : "!", r->findings[i].text,
                   screen_color(SCREEN_PLAIN));
}

void report_print_findings(const struct report *r)
{
    print_findings(r, false); /* First what somebody has to do something about. */
    print_findings(r, true);
}

json_t *report_json_text(const char *text)
{
    json_t *json = json_string(text);
    return json != NULL ? json : json_string("?");
}

json_t *report_json_findings(const struct report *r, bool notes)
{
    json_t *list = json_array();
    for (int i = 0; i < r->n_findings; i++)
        if ((r->findings[i].weight == FINDING_NOTE) == notes)
            json_array_append_new(list, report_json_text(r->findings[i].text));
    return list;
}

void report_print_advice(const struct report *r)
{
    const char *advice[REPORT_FINDINGS_MAX];
    for (size_t i = 0, n = report_steps(r, advice); i < n; i++)
        printf("%s  %zu. %s\n", i == 0 ? "\nWhat to do next:\n" : "", i + 1, advice[i]);
}

json_t *report_json_advice(const struct report *r)
{
    const char *advice[REPORT_FINDINGS_MAX];
    json_t *list = json_array();
    for (size_t i = 0, n = report_steps(r, advice); i < n; i++)
        json_array_append_new(list, report_json_text(advice[i]));
    return list;
}
