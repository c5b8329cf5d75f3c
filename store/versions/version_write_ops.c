/* version_write_ops.c - VERSIONS ERASE and LOAD, with which an administrator replaces the versions of a key. */
#include "store/context/version_notes.h"
#include "store/context/notify.h"
#include "store/coordination/users.h"
#include "store/versions/past_state.h"
#include "store/versions/retention.h"

/* One version without a value remains. It shows who has erased the others, and it keeps the next write from recording
 * the present value, which may be the secret. */
static void erase(struct op_context *cx, const struct command *c)
{
    struct key_history h;
    const struct version_rule *rule = versions_require_rule(cx, c->args[0]);
    if (rule == NULL)
        return;
    key_find_for_write(cx, c->args[0]); /* Removes an expired key now, whose expiry would record the value again. */
    version_notes_record(cx);
    bool has_versions = versions_open_for_change(cx, c->args[0], &h);
    struct version mark = version_of_row(cx, key_find(cx, h.key));
    outcome_int(cx->out, (int64_t)key_history_count(&h));
    if (!has_versions && mark.type == VALUE_NIL) {
        notify_erased(cx); /* The key may have been deleted before its rule began. */
        return;
    }
    mark.at.revision = ++*cx->revision;
    mark.author = users_author(cx);
    mark.event = bytes_of_text("erase");
    mark.value = bytes_of_text("");
    mark.flags &= ~(unsigned)VERSION_HAS_VALUE;
    key_history_trim(&h, key_history_count(&h));
    /* A skipped number shows that versions were removed, so an import does not add them again. */
    h.recent.fields[LOG_FIRST] = h.recent.fields[LOG_TAIL_FIRST] = ++h.recent.fields[LOG_END];
    versions_add(&h, rule, mark);
    notify_erased(cx);
}

/* An import has just written the key, so the key may have versions already. */
static bool may_precede(struct key_history *h, const struct version *newest)
{
    struct version oldest;
    return !h->exists || (h->recent.fields[LOG_FIRST] == 0 && key_history_at(h, 0, &oldest) &&
                          oldest.at.revision > newest->at.revision);
}

static void append_loaded(struct key_history *h, const struct command *c)
{
    struct version v;
    int64_t now_ms = jobs_time_ms(h->cx);
    for (uint32_t at = 1; at < c->n_args; at += VERSION_LOAD_ARGS) {
        version_args_read(c->args + at, &v);
        v.at.time_ms = v.at.time_ms < now_ms ? v.at.time_ms : now_ms;
        v.flags = (v.flags | VERSION_IS_IMPORTED) & ~(unsigned)(at > 1 ? VERSION_IS_FIRST : 0);
        key_history_append(h, &v);
    }
}

static void append_again(struct key_history *h, struct key_history *old)
{
    struct version v;
    struct buf copy = {0};
    for (uint64_t i = 0; i < key_history_count(old) && key_history_copy_at(old, i, &copy, &v); i++) {
        int64_t newest_ms = (int64_t)h->recent.fields[LOG_NEWEST_MS];
        v.at.time_ms = v.at.time_ms > newest_ms ? v.at.time_ms : newest_ms;
        v.flags &= ~(unsigned)VERSION_IS_FIRST;
        key_history_append(h, &v);
    }
    buf_release(&copy);
}

static void load(struct op_context *cx, const struct command *c)
{
    struct key_history h;
    struct version newest;
    if (!versions_have_level(cx))
        return;
    const char *why = version_args_check(c->args + 1, c->n_args - 1, &newest);
    if (why != NULL || newest.at.revision > *cx->revision) {
        jobs_refuse(cx, "ERR invalid versions of key '%.*s': %s", SHOW_KEY(c->args[0]),
                    why != NULL ? why : "a revision is after the cluster's revision");
        return;
    }
    versions_open_for_change(cx, c->args[0], &h);
    if (version_rule_of(cx, h.key) == NULL || !may_precede(&h, &newest)) {
        outcome_int(cx->out, 0);
        return;
    }
    struct key_history old = h;
    append_loaded(&h, c);
    append_again(&h, &old);
    key_history_trim(&h, key_history_count(&old));
    versions_apply_rule(&h);
    uint64_t n = key_history_count(&h), n_old = key_history_count(&old);
    outcome_int(cx->out, n > n_old ? (int64_t)(n - n_old) : 0);
    const struct version present = version_of_row(cx, key_find(cx, h.key));
    if (!old.exists && h.exists && !versions_are_equal(&newest, &present)) {
        ++*cx->revision;
        version_note_after(cx, h.key, "import");
    }
}

const struct op_row version_write_ops[] = {
    {OP_VERSIONS_ERASE, erase, 1, 1, 0, ANY_KIND, TRAIT_NO_SCRIPT | TRAIT_FREES_SPACE},
    {OP_VERSIONS_LOAD, load, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_NO_SCRIPT | TRAIT_NO_EXEC},
    {0},
};
