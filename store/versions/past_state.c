/* past_state.c - see past_state.h. */
#include "store/versions/past_state.h"
#include "store/base/time_text.h"
#include <inttypes.h>
#include <stdio.h>

#define CLOCK_SKEW_MS_MAX 60000 /* A client's present may be so far ahead. */
#define PAGE_BYTES_MAX (4u << 20)
#define PAGE_WORK_MAX (20000 * WORK_A_US)

bool versions_have_level(struct op_context *cx)
{
    if (cx->versions == NULL)
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
    return cx->versions != NULL;
}

const struct version_rule *versions_require_rule(struct op_context *cx, struct bytes key)
{
    const struct version_rule *rule = version_rule_of(cx, key);
    if (rule != NULL || !versions_have_level(cx))
        return rule;
    if ((rule = version_rules_find(cx->versions, cx->database, key)) != NULL)
        jobs_refuse(cx, "NOVERSION the rule for '%.*s' excludes '%.*s' from versions", SHOW(rule->prefix),
                    SHOW_KEY(key));
    else
        jobs_refuse(cx, "NOVERSION no rule keeps the versions of '%.*s'; add one with VERSIONS KEEP", SHOW_KEY(key));
    return NULL;
}

bool versions_read_target(struct op_context *cx, const struct command *c, struct target *ret)
{
    *ret = (struct target){(enum version_target)c->nums[0], c->nums[1]};
    if (c->nums[0] < TARGET_PREVIOUS || c->nums[0] > TARGET_AGO || ret->n < 0) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return false;
    }
    if (ret->kind == TARGET_REVISION && (uint64_t)ret->n > *cx->revision) {
        jobs_refuse(cx, "NOVERSION revision %" PRId64 " is in the future; the cluster is at revision %" PRIu64, ret->n,
                    *cx->revision);
        return false;
    }
    if (ret->kind == TARGET_TIME && ret->n > jobs_time_ms(cx) + CLOCK_SKEW_MS_MAX) {
        jobs_refuse(cx, "NOVERSION the time %" PRId64 " is in the future; the cluster's time is %" PRId64, ret->n,
                    jobs_time_ms(cx));
        return false;
    }
    if (ret->kind == TARGET_AGO)
        *ret = (struct target){TARGET_TIME, jobs_time_ms(cx) - ret->n};
    return true;
}

/* ---- The past of a key ---- */

bool target_reaches(struct target target, struct version_moment moment)
{
    return (target.kind == TARGET_REVISION ? (int64_t)moment.revision : moment.time_ms) <= target.n;
}

enum past_state past_state_at(struct key_history *h, const struct version_rule *rule, struct target target,
                              uint64_t *ret_position)
{
    struct version oldest;
    if (key_history_count(h) == 0)
        return target_reaches(target, rule->since) ? PAST_CURRENT : PAST_UNKNOWN;
    uint64_t n = key_history_count_until(h, target.kind, target.n);
    *ret_position = n - 1;
    if (n > 0)
        return n == key_history_count(h) ? PAST_CURRENT : PAST_VERSION;
    bool is_complete = key_history_at(h, 0, &oldest) && (oldest.flags & VERSION_IS_FIRST) != 0;
    return is_complete && target_reaches(target, rule->since) ? PAST_ABSENT : PAST_UNKNOWN;
}

/* The time is rounded up, so that a user can paste it. */
void past_state_explain(struct key_history *h, const struct version_rule *rule, char ret[VERSIONS_TEXT_BYTES])
{
    struct version oldest;
    struct version_moment from = rule->since;
    if (h != NULL && key_history_count(h) > 0 && key_history_at(h, 0, &oldest) &&
        ((oldest.flags & VERSION_IS_FIRST) == 0 || oldest.at.revision < from.revision))
        from = oldest.at;
    struct time_text when = time_text_utc("%Y-%m-%dT%H:%M:%SZ", from.time_ms + 999);
    snprintf(ret, VERSIONS_TEXT_BYTES, "its versions go back only to revision %" PRIu64 " at %s", from.revision,
             when.text);
}

bool versions_are_equal(const struct version *a, const struct version *b)
{
    bool have_values = (a->flags & b->flags & VERSION_HAS_VALUE) != 0;
    return a->type == b->type && (!have_values || bytes_equal(a->value, b->value));
}

/* ---- Replies ---- */

void versions_reply_value(struct op_context *cx, const char *type_name, const char *value_name, const struct version *v)
{
    const char *type = version_type_name(v->type);
    jobs_reply_text_or_nil(cx, type_name, bytes_of_text(type == NULL ? "" : type));
    if ((v->flags & VERSION_HAS_VALUE) != 0)
        jobs_reply_text(cx, value_name, v->value);
    else
        jobs_reply_text_or_nil(cx, value_name, bytes_of_text(""));
}

void versions_page_begin(struct op_context *cx, int64_t count, struct versions_page *ret)
{
    *ret = (struct versions_page){.out = cx->out,
                                  .count = count < 1 || count > VERSION_PAGE_MAX ? 1 : (uint32_t)count,
                                  .work_end = cx->work.done + PAGE_WORK_MAX};
    cx->out = &ret->items;
}

bool versions_page_is_full(struct op_context *cx, const struct versions_page *page)
{
    return page->n == page->count || page->items.len > PAGE_BYTES_MAX || cx->work.done > page->work_end;
}

void versions_page_end(struct op_context *cx, struct versions_page *page)
{
    cx->out = page->out;
}
