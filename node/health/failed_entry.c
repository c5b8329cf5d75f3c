#include "node/health/failed_entry.h"
#include "node/client/fields.h"
#include <inttypes.h>

void failed_entry_judge(struct report *r)
{
    for (const struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++) {
        char text[400];
        int64_t index = node->up ? report_number(node, "failed_entry_index") : 0;
        if (index == 0)
            continue;
        if (fields_copy(node->info->bytes, "failed_entry", text, sizeof text))
            report_find(r, FINDING_WRONG, "%s %s", node->name, text);
        else /* The web UI does not receive the text, which names a user. */
            report_find(r, FINDING_WRONG, "%s has failed to apply log entry %" PRId64, node->name, index);
        report_advise(r, "keep all data directories, and see docs/operating/runbook.md#a-log-entry-cannot-be-applied");
    }
}
