/* salvage_report.c - see salvage_report.h */
#include "node/cli/full/salvage_report.h"
#include "node/cli/base/json.h"
#include "node/cli/cluster/report.h"
#include "store/base/escape.h"
#include <inttypes.h>
#include <stdio.h>

static const char *const fates[] = {
    [LOSS_LOST] = "lost",       [LOSS_DISCARDED] = "discarded", [LOSS_UNVERIFIED] = "unverified",
    [LOSS_UNNAMED] = "unnamed", [LOSS_PAUSED] = "paused",       [LOSS_CORRECTED] = "corrected"};

static void print_loss(const struct loss *loss)
{
    printf("  %-10s  ", fates[loss->fate]);
    if (loss->fate == LOSS_UNNAMED && loss->count > 0)
        printf("%" PRIu64 " more lost rows of the kind '%s'%s", loss->count, loss->kind,
               loss->name_len > 0 ? " in queue" : "");
    else if (loss->fate == LOSS_UNNAMED)
        printf("some rows of the kind '%s' may be missing, stale or deleted", loss->kind);
    else
        fputs(loss->kind, stdout);
    if (loss->fate != LOSS_UNNAMED || loss->name_len > 0) {
        fputs(" '", stdout);
        escape_print(stdout, bytes_at(loss->name, loss->name_len), ESCAPE_LINE);
        putchar('\'');
    }
    if (loss->database >= 0)
        printf(" in database %d", loss->database);
    if (loss->why != nullptr)
        printf(": %s", loss->why);
    putchar('\n');
}

/* The names of internal rows mean nothing to an operator. */
static void print_losses(const struct losses *l, enum loss_fate fate)
{
    size_t n_internal = 0;
    for (const struct loss *loss = l->all; loss < l->all + l->n; loss++) {
        if (loss->is_internal && loss->fate == fate)
            n_internal++;
        else
            print_loss(loss);
    }
    if (n_internal > 0)
        printf("  %-10s  %zu internal row%s\n", fates[fate], n_internal, n_internal == 1 ? "" : "s");
}

void salvage_report_print(const struct salvaged *s)
{
    if (s->owner == NULL)
        return;
    printf("Salvaged the corrupt state %s, at index %" PRIu64 ", from the intact rows of all copies.\n", s->source,
           s->owner->copy.state.applied);
    print_losses(&s->corrected, LOSS_CORRECTED);
    print_losses(&s->losses, LOSS_LOST);
    puts(s->losses.n == 0 ? "Every row is restored, and the state hash matches.\n"
                          : "See docs/operating/runbook.md#every-node-has-corrupt-files for what these lines mean.\n");
}

static json_t *losses_json(const struct losses *l)
{
    json_t *list = json_array();
    for (const struct loss *loss = l->all; loss < l->all + l->n; loss++)
        json_array_append_new(list, json_pack("{s:s, s:s, s:o, s:o, s:I, s:s?}", "fate", fates[loss->fate], "kind",
                                              loss->kind, "database",
                                              loss->database >= 0 ? json_integer(loss->database) : json_null(), "name",
                                              loss->fate != LOSS_UNNAMED || loss->name_len > 0
                                                  ? ctl_json_bytes((const char *)loss->name, loss->name_len)
                                                  : json_null(),
                                              "count", (json_int_t)loss->count, "why", loss->why));
    return list;
}

json_t *salvage_report_json(const struct salvaged *s)
{
    if (s->owner == NULL)
        return json_null();
    return json_pack("{s:o, s:I, s:o, s:o}", "file", report_json_text(s->source), "index",
                     (json_int_t)s->owner->copy.state.applied, "losses", losses_json(&s->losses), "corrected",
                     losses_json(&s->corrected));
}
