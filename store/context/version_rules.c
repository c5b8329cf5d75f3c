/* version_rules.c - see version_rules.h. docs/internals/row-format.md has the format of the rows. */
#include "store/context/version_rules.h"
#include "store/base/little.h"
#include <stdlib.h>

#define RULE_HEAD_BYTES 30

void versions_release(struct versions *v)
{
    buf_release(&v->row);
    buf_release(&v->notes);
    buf_release(&v->row_key);
    free(v->rules);
    *v = (struct versions){0};
}

/* ---- Finding a rule ---- */

static int compare(const struct version_rule *rule, unsigned database, struct bytes key)
{
    return rule->database != database ? (rule->database > database ? 1 : -1) : bytes_compare(rule->prefix, key);
}

/* The first rule that covers the key, among the one at this position and its parents. -1: none. */
static int climb(const struct versions *v, int at, unsigned database, struct bytes key)
{
    while (at >= 0 && (v->rules[at].rule.database != database || !bytes_have_prefix(key, v->rules[at].rule.prefix)))
        at = v->rules[at].parent;
    return at;
}

/* Is the rule at this position the last one that is not after the key? */
static bool precedes(const struct versions *v, size_t at, unsigned database, struct bytes key)
{
    return at < v->n_rules && compare(&v->rules[at].rule, database, key) <= 0 &&
           (at + 1 == v->n_rules || compare(&v->rules[at + 1].rule, database, key) > 0);
}

const struct version_rule *version_rules_find(struct versions *v, unsigned database, struct bytes key)
{
    size_t low = 0, high = v->n_rules;
    if (precedes(v, v->last_found, database, key))
        low = high = v->last_found + 1;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (compare(&v->rules[middle].rule, database, key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    v->last_found = low - 1;
    int at = climb(v, (int)low - 1, database, key);
    return at < 0 ? NULL : &v->rules[at].rule;
}

bool version_rules_exist_in(const struct op_context *cx, unsigned database)
{
    for (size_t i = 0; cx->versions != NULL && i < cx->versions->n_rules; i++)
        if (cx->versions->rules[i].rule.database == database)
            return true;
    return false;
}

/* ---- The row ---- */

static void encode(const struct version_rule *rule, struct buf *to)
{
    uint8_t head[RULE_HEAD_BYTES] = {(uint8_t)rule->database, (uint8_t)rule->prefix.len};
    little_put_u32(head + 2, rule->last);
    little_put_u64(head + 6, rule->is_stopped ? 0 : (uint64_t)rule->for_ms);
    little_put_u64(head + 14, rule->since.revision);
    little_put_u64(head + 22, (uint64_t)rule->since.time_ms);
    buf_append(to, head, sizeof head);
    buf_append(to, rule->prefix.base, rule->prefix.len);
}

static struct version_rule decode(const uint8_t *at)
{
    return (struct version_rule){.database = at[0],
                                 .prefix = bytes_at(at + RULE_HEAD_BYTES, at[1]),
                                 .last = little_u32(at + 2),
                                 .for_ms = (int64_t)little_u64(at + 6),
                                 .since = {little_u64(at + 14), (int64_t)little_u64(at + 22)},
                                 .is_stopped = little_u64(at + 6) == 0};
}

/* False: the stopped rule adds nothing to its parent. The next change of the row leaves it out. */
static bool inherit(struct version_rule *rule, const struct version_rule *parent)
{
    struct version_moment own = rule->since;
    rule->last = parent->last;
    rule->for_ms = parent->for_ms;
    rule->since = parent->since;
    return parent->last > 0 && version_moment_advance(&rule->since, own);
}

static bool index_rules(struct versions *v)
{
    v->shortest = VERSION_PREFIX_BYTES_MAX;
    for (size_t at = 0; at < v->row.len;) {
        struct version_rule rule = decode(v->row.base + at);
        int parent = climb(v, (int)v->n_rules - 1, rule.database, rule.prefix);
        at += RULE_HEAD_BYTES + rule.prefix.len;
        if (rule.is_stopped && (parent < 0 || !inherit(&rule, &v->rules[parent].rule)))
            continue;
        if (!vec_reserve(&v->rules, &v->rules_cap, v->n_rules + 1))
            return false;
        v->rules[v->n_rules++] = (struct cached_rule){rule, parent};
        v->n_stopped += rule.is_stopped;
        v->shortest = rule.prefix.len < v->shortest ? rule.prefix.len : v->shortest;
    }
    memset(v->filter, 0, sizeof v->filter);
    for (size_t i = 0; i < v->n_rules; i++) {
        size_t bit = version_filter_bit(v, v->rules[i].rule.database, v->rules[i].rule.prefix);
        v->filter[bit / 8] |= (uint8_t)(1u << bit % 8);
    }
    return true;
}

bool version_rules_load(struct versions *v, struct rows *rows)
{
    if (v->is_loaded)
        return true;
    bool may_exist = rows_total(rows, SPACE_JOBS).count > 0;
    const struct row *row =
        may_exist ? rows_get_in(rows, SPACE_JOBS, version_rules_key, sizeof version_rules_key) : NULL;
    buf_release(&v->row);
    v->n_rules = v->n_stopped = 0;
    v->row_version = row == NULL ? 0 : row->version;
    v->is_loaded = (row == NULL || buf_append(&v->row, row->value, row->value_len)) && index_rules(v);
    if (!v->is_loaded)
        v->n_rules = 0;
    return v->is_loaded;
}

void version_rules_encode(const struct versions *v, const struct version_rule *rule, bool removes, struct buf *ret)
{
    size_t i = 0;
    for (; i < v->n_rules && compare(&v->rules[i].rule, rule->database, rule->prefix) < 0; i++)
        encode(&v->rules[i].rule, ret);
    if (!removes)
        encode(rule, ret);
    for (; i < v->n_rules; i++)
        if (compare(&v->rules[i].rule, rule->database, rule->prefix) > 0)
            encode(&v->rules[i].rule, ret);
}

/* ---- The other rows ---- */

struct bytes version_row_key(struct op_context *cx, enum version_row kind, uint64_t number, struct bytes key)
{
    struct buf *name = &cx->versions->row_key;
    uint8_t head[VERSION_ROW_KIND_AT + 10] = {[VERSION_ROW_KIND_AT] = (uint8_t)kind, (uint8_t)cx->database};
    little_put_u64(head + VERSION_ROW_KIND_AT + 2, number);
    name->len = 0;
    buf_append(name, head, kind == VERSION_ROW_PAGE ? sizeof head : sizeof head - 8);
    cx->out->failed |= !buf_append(name, key.base, key.len);
    return name->failed ? bytes_of_text("") : buf_bytes(name);
}

const struct row *version_row(struct op_context *cx, enum version_row kind, uint64_t number, struct bytes key)
{
    struct bytes name = version_row_key(cx, kind, number, key);
    const struct row *row = rows_get_in(cx->rows, SPACE_JOBS, name.base, name.len);
    size_t len = row == NULL ? 0 : row->value_len;
    work_note_row(&cx->work, len);
    work_add(&cx->work, WORK_PART_READ + (name.len + len) / WORK_PART_BYTES_A_UNIT);
    return row;
}
