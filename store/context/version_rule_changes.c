/* version_rule_changes.c - writes the row of the rules for versions. version_rules.c only reads. */
#include "store/context/version_rules.h"

static void rewrite(struct op_context *cx, const struct version_rule *rule, bool removes)
{
    struct versions *v = cx->versions;
    struct buf value = {0};
    version_rules_encode(v, rule, removes, &value);
    work_add(&cx->work, v->n_rules * WORK_ARGUMENT);
    const struct bytes key = bytes_at(version_rules_key, sizeof version_rules_key);
    if (value.len > 0)
        space_put(cx, SPACE_JOBS, key, NULL, VALUE_RAW, buf_bytes(&value), EXPIRY_NEVER);
    else
        space_delete(cx, SPACE_JOBS, key, NULL);
    v->is_loaded = false;
    cx->out->failed |= value.failed || !version_rules_load(v, cx->rows);
    v->row_version = *cx->revision; /* Also if the row is gone. */
    buf_release(&value);
}

void version_rules_put(struct op_context *cx, const struct version_rule *rule)
{
    rewrite(cx, rule, false);
}

void version_rules_remove(struct op_context *cx, const struct version_rule *rule)
{
    rewrite(cx, rule, true);
}
