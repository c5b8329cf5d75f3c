/* panel_health.c - a health report as JSON. `summary`, `problems`, `notes` and `next` are those of `holdfast status`.
 * A security setting is that of the least protected node that responded. */
#include "node/client/fields.h"
#include "node/server/web/panels.h"
#include <time.h>

/* A finding is longer than panel_text() allows, and is valid UTF-8 unless an address is not. */
static json_t *sentence(const char *text)
{
    json_t *json = json_string(text);
    return json != NULL ? json : panel_text(bytes_of_text(text));
}

static const char *level_of(const struct report *r)
{
    return report_is_healthy(r) ? "good" : r->serves ? "warn" : "bad";
}

static json_t *findings_json(const struct report *r, bool notes)
{
    json_t *list = json_array();
    for (const struct finding *f = r->findings; f < r->findings + r->n_findings; f++)
        if ((f->weight == FINDING_NOTE) == notes)
            json_array_append_new(list, sentence(f->text));
    return list;
}

static json_t *steps_json(const struct report *r)
{
    const char *steps[REPORT_FINDINGS_MAX];
    json_t *list = json_array();
    for (size_t i = 0, n = report_steps(r, steps); i < n; i++)
        json_array_append_new(list, sentence(steps[i]));
    return list;
}

/* The first of `values` that some node has in this field. NULL if there is none. */
static const char *weakest(const struct report *r, const char *field, const char *const *values)
{
    char value[16];
    for (; *values != NULL; values++)
        for (const struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++)
            if (node->up && fields_copy(node->info->bytes, field, value, sizeof value) && strcmp(value, *values) == 0)
                return *values;
    return NULL;
}

/* The latest or the earliest Unix time that a node has in this field, or null. */
static json_t *time_json(const struct report *r, const char *field, bool latest)
{
    const struct report_node *found = NULL;
    int64_t found_s = 0;
    for (const struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++) {
        int64_t at_s = report_number(node, field);
        if (at_s > 0 && (found == NULL || (latest ? at_s > found_s : at_s < found_s))) {
            found = node;
            found_s = at_s;
        }
    }
    if (found == NULL)
        return json_null();
    return json_pack("{sI sI sI}", "node", (json_int_t)found->id, "time", (json_int_t)found_s, "in_s",
                     (json_int_t)(found_s - time(NULL)));
}

json_t *panel_health(const struct report *r)
{
    static const char *const client_tls[] = {"off", "optional", "required", NULL};
    static const char *const peer_auth[] = {"none", "optional", "secret", "tls", NULL};
    static const char *const login[] = {"0", "1", NULL};
    char summary[REPORT_SUMMARY_MAX];
    if (r == NULL)
        return json_null();
    report_summary(r, summary);
    return json_pack("{ss so so so so si si so so ss? ss? ss?}", "level", level_of(r), "summary", sentence(summary),
                     "problems", findings_json(r, false), "notes", findings_json(r, true), "next", steps_json(r),
                     "nodes_up", r->n_up, "nodes_listed", r->n_nodes, "backup", time_json(r, "last_backup_time", true),
                     "certificate", time_json(r, "tls_expires", false), "client_tls",
                     weakest(r, "client_tls", client_tls), "peer_auth", weakest(r, "peer_auth", peer_auth),
                     "login_required", weakest(r, "login_required", login));
}
