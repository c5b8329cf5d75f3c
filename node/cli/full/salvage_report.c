/* salvage_report.c - see salvage_report.h */
#include "node/cli/full/salvage_report.h"
#include "node/cli/base/json.h"
#include "node/cli/cluster/report.h"
#include "store/base/escape.h"
#include <inttypes.h>
#include <stdio.h>

static const char *const fates[] = {
    [LOSS_LOST] = "lost", [LOSS_DISCARDED] = "discarded", [LOSS_UNVERIFIED] = "unverified", [LOSS_UNNAMED] = "unnamed"};

static void print_loss(const struct loss *loss)
{
    printf("  %-10s  ", fates[loss->fate]);
    if (loss->fate == LOSS_UNNAMED && loss->count > 0) {
        printf("%" PRIu64 " more lost rows of the kind '%s'", loss->count, loss->kind);
    } else if (loss->fate == LOSS_UNNAMED) {
        printf("some rows of the kind '%s' are stale or were deleted", loss->kind);
    } else {
        printf("%s '", loss->kind);
        escape_print(stdout, bytes_at(loss->name, loss->name_len), ESCAPE_LINE);
        putchar('\'');
    }
    if (loss->database >= 0)
        printf(" in database %d", loss->database);
    putchar('\n');
}

void salvage_report_print(const struct salvaged *s)
{
    if (s->owner == NULL)
        return;
    printf("Salvaged the corrupt state %s, at index %" PRIu64 ", from the intact rows of all copies.\n", s->source,
           s->owner->copy.state.applied);
    for (size_t i = 0; i < s->losses.n; i++)
        print_loss(&s->losses.all[i]);
    puts(s->losses.n == 0 ? "Every row is restored, and the state hash matches.\n"
                          : "See docs/operating/runbook.md#every-node-has-corrupt-files for what these lines mean.\n");
}

json_t *salvage_report_json(const struct salvaged *s)
{
    if (s->owner == NULL)
        return json_null();
    json_t *losses = json_array();
    for (const struct loss *loss = s->losses.all; loss < s->losses.all + s->losses.n; loss++)
        json_array_append_new(
            losses, json_pack("{s:s, s:s, s:o, s:o, s:I}", "fate", fates[loss->fate], "kind", loss->kind, "database",
                              loss->database >= 0 ? json_integer(loss->database) : json_null(), "name",
                              loss->fate != LOSS_UNNAMED ? ctl_json_bytes((const char *)loss->name, loss->name_len)
                                                         : json_null(),
                              "count", (json_int_t)loss->count));
    return json_pack("{s:o, s:I, s:o}", "file", report_json_text(s->source), "index",
                     (json_int_t)s->owner->copy.state.applied, "losses", losses);
}
