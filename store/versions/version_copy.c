/* version_copy.c - see version_copy.h. */
#include "store/versions/version_copy.h"
#include "store/rows/rows_internal.h"
#include "store/versions/key_history.h"

static bool export_database(struct op_context *cx, const struct version_export *e)
{
    struct history_walk walk;
    struct key_history h;
    struct version v;
    struct bytes key;
    bool goes_on = true;
    history_walk_begin(cx, bytes_of_text(""), bytes_of_text(""), &walk);
    history_walk_include_adopted(&walk, TARGET_REVISION, 0);
    while (goes_on && history_walk_next(&walk, &key)) {
        if (version_rule_of(cx, key) == NULL || !key_history_open(cx, key, &h))
            continue;
        for (uint64_t i = 0; goes_on && i < key_history_count(&h) && key_history_at(&h, i, &v); i++) {
            v.flags &= VERSION_FLAGS;
            goes_on = e->version(e->ctx, cx->database, key, &v);
        }
        rows_trim(cx->rows);
    }
    history_walk_end(&walk);
    return goes_on;
}

/* An export has no stopped rules, so a rule starts no earlier than the stopped ones inside it. */
static bool export_rule(const struct versions *v, size_t at, const struct version_export *e)
{
    struct version_rule rule = v->rules[at].rule;
    for (size_t i = at + 1; i < v->n_rules && v->rules[i].parent >= (int)at; i++)
        if (v->rules[i].rule.is_stopped)
            version_moment_advance(&rule.since, v->rules[i].rule.since);
    return rule.is_stopped || e->rule(e->ctx, &rule);
}

bool versions_export(struct op_context *cx, const struct version_export *e)
{
    const struct versions *v = cx->versions;
    bool goes_on = version_rules_load(cx->versions, cx->rows);
    cx->out->failed |= !goes_on;
    for (size_t i = 0; goes_on && e->rule != NULL && i < v->n_rules; i++)
        goes_on = export_rule(v, i, e);
    for (unsigned i = 0; goes_on && e->version != NULL && v->n_rules > 0 && i < DATABASES; i++) {
        op_enter_database(cx, i);
        goes_on = export_database(cx, e);
    }
    return goes_on;
}

void versions_salvage_rules(struct op_context *from, struct op_context *to, uint64_t revision)
{
    to->out->failed |= !version_rules_load(from->versions, from->rows);
    for (size_t i = 0; i < from->versions->n_rules; i++) {
        struct version_rule rule = from->versions->rules[i].rule;
        rule.since = (struct version_moment){revision, jobs_time_ms(to)};
        version_rules_put(to, &rule);
    }
}

void versions_salvage_key(struct op_context *from, struct op_context *to, struct bytes name)
{
    struct key_history old, new;
    struct version v;
    struct bytes key = bytes_at(name.base + 1, name.len - 1);
    op_enter_database(from, name.base[0]);
    op_enter_database(to, name.base[0]);
    if (version_rule_of(to, key) == NULL || !key_history_open(from, key, &old))
        return;
    key_history_open_stored(to, key, &new);
    for (uint64_t i = 0; i < key_history_count(&old); i++) {
        if (key_history_at(&old, i, &v))
            key_history_append(&new, &v);
        else
            key_history_trim(&new, key_history_count(&new));
    }
    new.timer_ms = jobs_after_ms(to, 0); /* The timer applies the rule. */
    key_history_store(&new);
}
