/* version_invariants.c - see version_invariants.h. */
#include "store/versions/version_invariants.h"
#include "store/base/little.h"
#include "store/context/version_notes.h"
#include "store/versions/past_state.h"
#include "store/versions/retention.h"

static void check_index(struct invariants *c)
{
    struct job_tree index;
    struct btree_entry entry;
    job_tree_open_shared(c->cx, HISTORY_INDEX, false, &index);
    btree_check_invariants(c, &index.tree);
    for (uint64_t rank = 0; c->violated == NULL && btree_at(&index.tree, rank, &entry); rank++) {
        op_enter_database(c->cx, entry.key.base[0]);
        invariant(c, version_row(c->cx, VERSION_ROW_HEAD, 0, bytes_at(entry.key.base + 1, entry.key.len - 1)) != NULL,
                  "versions: every key in the index has versions");
    }
}

static void check_history(struct invariants *c, struct bytes name)
{
    struct op_context *cx = c->cx;
    struct key_history h;
    struct job_tree index;
    struct btree_entry entry;
    struct version v = {0}, previous = {0};
    op_enter_database(cx, name.base[0]);
    key_history_open(cx, bytes_at(name.base + 1, name.len - 1), &h);
    job_tree_open_shared(cx, HISTORY_INDEX, false, &index);
    invariant(c, btree_get(&index.tree, name, &entry), "versions: the index has every key with versions");
    uint64_t n = key_history_count(&h);
    for (uint64_t i = 0; i < n && invariant(c, key_history_at(&h, i, &v), "versions: all can be read"); i++) {
        invariant(c, i == 0 || (v.at.revision > previous.at.revision && v.at.time_ms >= previous.at.time_ms),
                  "versions: revisions and times ascend");
        previous = v;
    }
    const struct version_rule *rule = version_rule_of(cx, h.key);
    if (!versions_are_being_swept(cx))
        invariant(c, rule != NULL && n > 0 && key_history_count_limited(&h, rule->last) - h.is_adopted <= rule->last,
                  "versions: a key has no more than its rule keeps");
    bool is_current = v.type != VALUE_NIL;
    for (uint64_t i = 1; i < n && is_current; i++)
        is_current = key_history_is_repeat(&h, i);
    invariant(c, h.timer_ms != ROW_NO_EXPIRY || is_current, "versions: old ones have a timer");
    const struct version present = version_of_row(cx, rows_get_in(cx->rows, cx->keys, h.key.base, h.key.len));
    invariant(c, rule == NULL || versions_are_equal(&v, &present), "versions: the newest is the state of the key");
}

void versions_check_invariants(struct invariants *c, const struct row *row)
{
    if (c->cx->versions == NULL || row->key_len <= VERSION_ROW_KIND_AT || little_u64(row->key) != 0)
        return;
    unsigned own = c->cx->database, kind = row->key[VERSION_ROW_KIND_AT];
    struct bytes name = bytes_at(row->key + VERSION_ROW_KIND_AT + 1, row->key_len - VERSION_ROW_KIND_AT - 1);
    if (kind == VERSION_ROW_HEAD)
        check_history(c, name);
    else if (kind == JOB_KIND_SHARED && bytes_equal(name, bytes_of_text(HISTORY_INDEX)))
        check_index(c);
    op_enter_database(c->cx, own);
}
