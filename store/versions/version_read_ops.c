/* version_read_ops.c - VERSIONS LIST, KEYS and GET. */
#include "store/context/version_notes.h"
#include "store/versions/past_state.h"
#include "store/versions/retention.h"
#include "store/versions/revert_ops.h"

#define VERSION_FIELDS 11

/* `key` may be NULL. */
static void reply_version(struct op_context *cx, const struct version *v, const struct bytes *key)
{
    outcome_map(cx->out, VERSION_FIELDS + (key != NULL));
    if (key != NULL)
        jobs_reply_text(cx, "key", *key);
    jobs_reply_int(cx, "revision", (int64_t)v->at.revision);
    jobs_reply_int(cx, "time", v->at.time_ms);
    jobs_reply_text_or_nil(cx, "user", v->author.user);
    jobs_reply_text_or_nil(cx, "address", v->author.address);
    jobs_reply_text_or_nil(cx, "client", v->author.client);
    jobs_reply_text(cx, "event", v->event);
    versions_reply_value(cx, "type", "value", v);
    jobs_reply_int_or_nil(cx, "ttl", v->ttl_ms);
    jobs_reply_int(cx, "ephemeral", (v->flags & VERSION_IS_EPHEMERAL) != 0);
    jobs_reply_int(cx, "imported", (v->flags & VERSION_IS_IMPORTED) != 0);
}

/* A key without stored versions has the one that its first change will store. False: the key does not exist. */
static bool reply_baseline(struct op_context *cx, const struct version_rule *rule, struct bytes key, int64_t before)
{
    struct version v = versions_baseline(cx, rule, version_of_row(cx, key_find(cx, key)));
    const struct row *row = key_find(cx, key); /* The baseline has looked up the time. */
    if (row == NULL || (int64_t)v.at.revision >= before)
        return false;
    v.value = version_of_row(cx, row).value;
    reply_version(cx, &v, NULL);
    return true;
}

static void list(struct op_context *cx, const struct command *c)
{
    struct key_history h;
    struct versions_page page;
    struct version v;
    int64_t before = c->nums[1] > 0 ? c->nums[1] : INT64_MAX;
    const struct version_rule *rule = versions_require_rule(cx, c->args[0]);
    if (rule == NULL)
        return;
    versions_page_begin(cx, c->nums[0], &page);
    if (!key_history_open(cx, c->args[0], &h))
        page.n = reply_baseline(cx, rule, h.key, before);
    uint64_t left = key_history_count_until(&h, TARGET_REVISION, before - 1);
    for (; left > 0 && (page.n == 0 || !versions_page_is_full(cx, &page)) && key_history_at(&h, left - 1, &v); left--) {
        reply_version(cx, &v, NULL);
        before = (int64_t)v.at.revision;
        page.n++;
    }
    versions_page_end(cx, &page);
    outcome_array(cx->out, 2);
    if (left > 0)
        outcome_int(cx->out, before);
    else
        outcome_nil(cx->out);
    jobs_reply_items(cx->out, &page.items, page.n);
}

static void keys(struct op_context *cx, const struct command *c)
{
    struct history_walk walk;
    struct key_history h;
    struct versions_page page;
    struct version v;
    struct bytes key;
    bool has_more;
    if (!versions_have_level(cx))
        return;
    versions_page_begin(cx, c->nums[0], &page);
    history_walk_begin(cx, c->args[0], c->args[1], &walk);
    history_walk_include_adopted(&walk, TARGET_REVISION, 0);
    while ((has_more = history_walk_next(&walk, &key)) && !versions_page_is_full(cx, &page)) {
        if (version_rule_of(cx, key) == NULL || !key_history_open(cx, key, &h) ||
            !key_history_at(&h, key_history_count(&h) - 1, &v))
            continue;
        v.flags &= ~(unsigned)VERSION_HAS_VALUE;
        reply_version(cx, &v, &key);
        page.n++;
    }
    versions_page_end(cx, &page);
    outcome_array(cx->out, 2);
    if (has_more)
        outcome_bulk(cx->out, key.base, key.len);
    else
        outcome_nil(cx->out);
    jobs_reply_items(cx->out, &page.items, page.n);
    history_walk_end(&walk);
}

/* The value comes from the key itself, because the version of an erase has none. */
static void reply_current(struct op_context *cx, struct key_history *h, const struct version_rule *rule)
{
    struct version v;
    struct buf copy = {0};
    bool has_versions = key_history_count(h) > 0;
    if (!has_versions && reply_baseline(cx, rule, h->key, INT64_MAX))
        return;
    bool is_read = has_versions && key_history_copy_at(h, key_history_count(h) - 1, &copy, &v);
    const struct version present = version_of_row(cx, key_find(cx, h->key));
    if (is_read && v.type == present.type) {
        v.value = present.value;
        v.flags |= present.flags & VERSION_HAS_VALUE;
    }
    if (is_read && v.type != VALUE_NIL)
        reply_version(cx, &v, NULL);
    else
        outcome_nil(cx->out);
    buf_release(&copy);
}

static void get(struct op_context *cx, const struct command *c)
{
    struct key_history h;
    struct target target;
    struct version v;
    char why[VERSIONS_TEXT_BYTES];
    uint64_t position;
    if (c->n_nums > 2) {
        revert_key(cx, c, false);
        return;
    }
    const struct version_rule *rule = versions_require_rule(cx, c->args[0]);
    if (rule == NULL || !versions_read_target(cx, c, &target))
        return;
    key_history_open(cx, c->args[0], &h);
    enum past_state state = past_state_at(&h, rule, target, &position);
    if (state == PAST_UNKNOWN) {
        past_state_explain(&h, rule, why);
        jobs_refuse(cx, "NOVERSION the state of key '%.*s' at that moment is unknown: %s", SHOW_KEY(h.key), why);
    } else if (state == PAST_CURRENT) {
        reply_current(cx, &h, rule);
    } else if (state == PAST_VERSION && key_history_at(&h, position, &v) && v.type != VALUE_NIL) {
        reply_version(cx, &v, NULL);
    } else {
        outcome_nil(cx->out);
    }
}

const struct op_row version_read_ops[] = {
    {OP_VERSIONS_LIST, list, 1, 1, 2, ANY_KIND, TRAIT_READS},
    {OP_VERSIONS_KEYS, keys, 2, 2, 1, ANY_KIND, TRAIT_READS},
    {OP_VERSIONS_GET, get, 1, 1, 2, ANY_KIND, TRAIT_READS},
    {0},
};
