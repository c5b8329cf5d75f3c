/* revert_ops.c - VERSIONS REVERT, REVERTPREFIX and DIFF. A revert never destroys what no version can bring back, so it
 * leaves collections alone. */
#include "store/versions/revert_ops.h"
#include "store/base/minmax.h"
#include "store/context/footprint.h"
#include "store/context/version_notes.h"
#include "store/versions/past_state.h"
#include <stdio.h>

#define CHANGE_FIELDS 9

/* How a key would be reverted. Zero-initialize, and release `copy`. */
struct change {
    struct bytes key;
    bool differs, is_unknown;
    bool is_left_alone;                /* It has a problem that does not stop the revert of a prefix. */
    char problem[VERSIONS_TEXT_BYTES]; /* Why it cannot be reverted, or "". */
    bool is_final;                     /* No second revert could undo it. */
    bool has_ended;                    /* Level 7. The TTL of `to` is over, so `to` has become an absence. */
    struct version to;
    int64_t left_ms; /* Of the TTL of `to`, or 0 if that is over. */
    struct buf copy; /* The bytes of `to`. */
};

/* ---- Planning ---- */

static bool has_value_of(struct op_context *cx, const struct row *row, const struct version *v)
{
    const struct version present = version_of_row(cx, row);
    return versions_are_equal(v, &present);
}

static bool is_collection(enum value_type type)
{
    return type != VALUE_NIL && value_kind(type) != KIND_STRING;
}

/* A revert undoes no renewal of a TTL, so a key that has the value keeps a later deadline. Below level 7, renewals are
 * not recorded: every key keeps a later deadline, and a deadline that has passed is dropped. */
static struct expiry expiry_after(struct op_context *cx, const struct change *ch, const struct row *row)
{
    bool has_ttl = row != NULL && row->expire_ms != ROW_NO_EXPIRY;
    if (ch->to.ttl_ms > 0 && has_ttl && expiry_left_ms(cx, row) >= ch->left_ms &&
        (cx->level < LEVEL_SEVENTH || has_value_of(cx, row, &ch->to)))
        return expiry_of_row(row);
    return ch->left_ms > 0 ? expiry_from_now(cx, ch->left_ms, ch->to.at.time_ms + ch->to.ttl_ms) : EXPIRY_NEVER;
}

/* The latest deadline among the repeats that follow this position, or 0. */
static int64_t find_renewal(struct key_history *h, uint64_t position)
{
    struct version v;
    int64_t deadline_ms = 0;
    if (h->cx->level < LEVEL_SEVENTH || !key_history_at(h, position, &v) || v.ttl_ms == 0)
        return 0;
    while (++position < key_history_count(h) && key_history_is_repeat(h, position) && key_history_at(h, position, &v))
        deadline_ms = MAX(deadline_ms, version_deadline_ms(&v));
    return deadline_ms;
}

/* Takes the version at this position as the target, and compares it with the key. renewed_ms: see find_renewal(). */
static void aim_at(struct key_history *h, uint64_t position, int64_t renewed_ms, struct change *ch)
{
    struct op_context *cx = h->cx;
    if (!key_history_copy_at(h, position, &ch->copy, &ch->to))
        ch->to = (struct version){.type = VALUE_NIL}; /* The store stops. */
    if (ch->to.ttl_ms > INT64_MAX - ch->to.at.time_ms)
        ch->to.ttl_ms = INT64_MAX - ch->to.at.time_ms;
    if (ch->to.ttl_ms > 0 && renewed_ms > version_deadline_ms(&ch->to))
        ch->to.ttl_ms = renewed_ms - ch->to.at.time_ms;
    ch->left_ms = ch->to.ttl_ms == 0 ? 0 : ch->to.at.time_ms + ch->to.ttl_ms - jobs_time_ms(cx);
    const struct row *row = key_find(cx, ch->key);
    const struct version present = version_of_row(cx, row);
    work_add(&cx->work, ch->to.value.len / WORK_BYTES_A_UNIT);
    ch->has_ended = cx->level >= LEVEL_SEVENTH && ch->to.ttl_ms > 0 && ch->left_ms <= 0 &&
                    !(present.ttl_ms > 0 && versions_are_equal(&ch->to, &present));
    if (ch->has_ended)
        ch->to = (struct version){.at = ch->to.at, .type = VALUE_NIL};
    ch->differs =
        !versions_are_equal(&ch->to, &present) ||
        (row != NULL && ((ch->to.flags & VERSION_HAS_VALUE) == 0 || expiry_after(cx, ch, row).ms != row->expire_ms));
}

static void aim_at_absence(struct op_context *cx, struct change *ch)
{
    ch->to = (struct version){.type = VALUE_NIL};
    ch->differs = key_find(cx, ch->key) != NULL;
}

/* Level 7. Is the i-th version only a step of a heartbeat? Its successor is a repeat. A first SET without a TTL counts
 * once the key has been renewed, so that a revert can undo a single EXPIRE. */
static bool is_inside_heartbeat(struct key_history *h, uint64_t i, const struct version *next, bool is_last_write)
{
    struct version v;
    bool is_repeat = key_history_is_repeat(h, i);
    return (is_repeat && (next->flags & VERSION_CONTINUES_REPEATS) != 0) ||
           ((is_repeat || !is_last_write) && key_history_at(h, i, &v) && bytes_equal(v.event, bytes_of_text("set")) &&
            version_awaits_ttl(&v, next));
}

/* The last state that differs from the present one. No client has seen the states inside a transaction or script. The
 * key is deleted only if the last write has created it, because a repeated write is no reason to lose the value. */
static bool aim_at_previous(struct key_history *h, struct change *ch)
{
    struct version later = {0};
    bool is_last_write = true;
    int64_t renewed_ms = 0;
    for (uint64_t n = key_history_count(h); n > 0 && key_history_at(h, n - 1, &later); n--) {
        bool is_repeat = h->cx->level >= LEVEL_SEVENTH && key_history_is_repeat(h, n - 1);
        renewed_ms = is_repeat ? MAX(renewed_ms, version_deadline_ms(&later)) : 0;
        if (n == 1 || (later.flags & VERSION_CONTINUES) != 0)
            continue;
        if (is_repeat && is_inside_heartbeat(h, n - 2, &later, is_last_write)) {
            is_last_write &= (later.flags & VERSION_CONTINUES_REPEATS) != 0;
            continue;
        }
        aim_at(h, n - 2, renewed_ms, ch);
        if (ch->has_ended)
            return true;
        if (ch->differs)
            return is_last_write || ch->to.type != VALUE_NIL;
        is_last_write = false;
    }
    aim_at_absence(h->cx, ch);
    return ch->differs && is_last_write && (later.flags & VERSION_IS_FIRST) != 0;
}

static void find_problem(struct op_context *cx, struct change *ch)
{
    const struct row *row = key_find(cx, ch->key);
    if (row != NULL && is_collection(row->type))
        snprintf(ch->problem, sizeof ch->problem, "it is a %s, whose versions have no values",
                 version_type_name(row->type));
    else if (is_collection(ch->to.type))
        snprintf(ch->problem, sizeof ch->problem, "it was a %s, whose versions have no values",
                 version_type_name(ch->to.type));
    else if (ch->to.type != VALUE_NIL && (ch->to.flags & VERSION_HAS_VALUE) == 0)
        snprintf(ch->problem, sizeof ch->problem, "the value of that version was erased");
    else if ((ch->to.flags & VERSION_IS_EPHEMERAL) != 0)
        snprintf(ch->problem, sizeof ch->problem, "it was an ephemeral key, which belonged to a session");
}

static bool has_problem(const struct change *ch)
{
    return ch->problem[0] != '\0';
}

static bool is_final(struct key_history *h, const struct version_rule *rule)
{
    struct version newest;
    return key_find(h->cx, h->key) != NULL && key_history_at(h, key_history_count(h) - 1, &newest) &&
           (rule->last < 2 || (newest.flags & VERSION_IS_EPHEMERAL) != 0 || (newest.flags & VERSION_HAS_VALUE) == 0);
}

static void plan(struct key_history *h, const struct version_rule *rule, struct target target, struct change *ch)
{
    uint64_t position;
    *ch = (struct change){.key = h->key, .to.type = VALUE_NIL, .copy = ch->copy};
    if (target.kind == TARGET_PREVIOUS) {
        ch->is_unknown = !aim_at_previous(h, ch);
        if (ch->is_unknown)
            snprintf(ch->problem, sizeof ch->problem, "it has no earlier value that differs from its present one");
    } else {
        enum past_state state = past_state_at(h, rule, target, &position);
        ch->is_unknown = state == PAST_UNKNOWN;
        if (state == PAST_UNKNOWN)
            past_state_explain(h, rule, ch->problem);
        else if (state == PAST_ABSENT)
            aim_at_absence(h->cx, ch);
        else if (state == PAST_VERSION)
            aim_at(h, position, find_renewal(h, position), ch);
    }
    if (ch->differs && !ch->is_unknown)
        find_problem(h->cx, ch);
    ch->is_final = h->cx->level >= LEVEL_SIXTH && ch->differs && !has_problem(ch) && is_final(h, rule);
}

/* ---- One key ---- */

/* What a change does to the lifetime of its key. A field that is 0 or NULL is not replied. */
struct lifetime {
    int64_t from_ms, to_ms;
    const char *warning;
};

static struct lifetime lifetime_of(struct op_context *cx, const struct change *ch, const struct row *row)
{
    if (cx->level < LEVEL_SIXTH || !ch->differs || has_problem(ch))
        return (struct lifetime){0};
    struct lifetime l = {.from_ms = version_of_row(cx, row).ttl_ms};
    if (ch->is_final)
        l.warning = "no second revert can bring back the present state of the key";
    if (ch->to.type == VALUE_NIL)
        return l;
    l.to_ms = version_of_row(cx, &(struct row){.expire_ms = expiry_after(cx, ch, row).ms}).ttl_ms;
    if (ch->to.ttl_ms > 0 && l.to_ms == 0)
        l.warning = "the TTL of that version has ended, so the reverted key never expires";
    else if (row != NULL && row->ephemeral)
        l.warning = "the reverted key is no longer ephemeral, so it outlives its session";
    return l;
}

static void reply_change(struct op_context *cx, const struct change *ch, const struct row *row)
{
    const struct lifetime l = lifetime_of(cx, ch, row);
    const struct version present = version_of_row(cx, row);
    bool is_unchanged = !ch->differs && !has_problem(ch);
    const char *action = is_unchanged || has_problem(ch) ? "none" : ch->to.type == VALUE_NIL ? "delete" : "set";
    outcome_map(cx->out, CHANGE_FIELDS + (l.from_ms > 0) + (l.to_ms > 0) + (l.warning != NULL) + ch->is_left_alone +
                             ch->has_ended);
    jobs_reply_text(cx, "key", ch->key);
    jobs_reply_text(cx, "action", bytes_of_text(action));
    jobs_reply_text_or_nil(cx, "problem", bytes_of_text(ch->problem));
    jobs_reply_int(cx, "key-version", (int64_t)present.at.revision);
    versions_reply_value(cx, "from-type", "from-value", &present);
    versions_reply_value(cx, "to-type", "to-value", is_unchanged ? &present : &ch->to);
    jobs_reply_int_or_nil(cx, "to-revision", (int64_t)ch->to.at.revision);
    if (l.from_ms > 0)
        jobs_reply_int(cx, "from-ttl", l.from_ms);
    if (l.to_ms > 0)
        jobs_reply_int(cx, "to-ttl", l.to_ms);
    if (l.warning != NULL)
        jobs_reply_text(cx, VERSION_FIELD_REMARK, bytes_of_text(l.warning));
    if (ch->is_left_alone)
        jobs_reply_int(cx, "left-alone", 1);
    if (ch->has_ended)
        jobs_reply_int(cx, "ttl-ended", 1);
}

static void apply(struct op_context *cx, const struct change *ch)
{
    const struct row *row = key_find_for_write(cx, ch->key);
    if (ch->to.type != VALUE_NIL)
        key_overwrite(cx, ch->key, row, ch->to.type, ch->to.value, expiry_after(cx, ch, row), 0);
    else if (row != NULL)
        key_delete(cx, ch->key, row);
    version_notes_record(cx);
}

void revert_key(struct op_context *cx, const struct command *c, bool writes)
{
    struct key_history h;
    struct target target;
    struct change ch = {0};
    const struct version_rule *rule = versions_require_rule(cx, c->args[0]);
    if (rule == NULL || !versions_read_target(cx, c, &target))
        return;
    const struct row *row = writes ? key_find_for_write(cx, c->args[0]) : key_find(cx, c->args[0]);
    if (c->nums[2] >= 0 && (uint64_t)c->nums[2] != (row == NULL ? 0 : row->version)) {
        outcome_nil(cx->out);
        return;
    }
    if (writes)
        version_notes_record(cx); /* The key may just have expired. */
    key_history_open(cx, c->args[0], &h);
    plan(&h, rule, target, &ch);
    if (ch.is_unknown || (writes && has_problem(&ch))) {
        jobs_refuse(cx, "%s key '%.*s' cannot be reverted: %s", ch.is_unknown ? "NOVERSION" : "REFUSED",
                    SHOW_KEY(ch.key), ch.problem);
    } else {
        reply_change(cx, &ch, key_find(cx, ch.key));
        if (writes && ch.differs)
            apply(cx, &ch);
    }
    buf_release(&ch.copy);
}

static void revert(struct op_context *cx, const struct command *c)
{
    revert_key(cx, c, true);
}

/* ---- The keys with a prefix ---- */

struct prefix_plan {
    struct op_context *cx;
    struct target target;
    struct bytes prefix;
    size_t next_rule;
    struct history_walk walk;
    struct key_history history;
    struct change change;
};

static bool check_prefix(struct op_context *cx, const struct command *c, struct target *ret)
{
    char why[VERSIONS_TEXT_BYTES];
    const struct version_rule *rule = versions_require_rule(cx, c->args[0]);
    if (rule == NULL || !versions_read_target(cx, c, ret))
        return false;
    if (target_reaches(*ret, rule->since))
        return true;
    past_state_explain(NULL, rule, why);
    jobs_refuse(cx, "NOVERSION the state of prefix '%.*s' at that moment is unknown: %s", SHOW_KEY(c->args[0]), why);
    return false;
}

static void plan_begin(struct op_context *cx, struct target target, struct bytes prefix, struct bytes from,
                       struct prefix_plan *ret)
{
    ret->cx = cx;
    ret->target = target;
    ret->prefix = prefix;
    ret->next_rule = 0;
    ret->change = (struct change){0};
    history_walk_begin(cx, prefix, from, &ret->walk);
    history_walk_include_adopted(&ret->walk, target.kind, target.n);
}

/* A longer rule may hide changes, because it keeps no versions or none that old. Its prefix then is a problem. */
static bool plan_next_rule(struct prefix_plan *p)
{
    const struct versions *v = p->cx->versions;
    while (p->next_rule < v->n_rules) {
        const struct version_rule *rule = &v->rules[p->next_rule++].rule;
        if (rule->database != p->cx->database || !bytes_have_prefix(rule->prefix, p->prefix) ||
            (rule->last > 0 && target_reaches(p->target, rule->since)))
            continue;
        p->change = (struct change){.key = rule->prefix, .to.type = VALUE_NIL, .copy = p->change.copy};
        snprintf(p->change.problem, sizeof p->change.problem, "it is the prefix of a %srule that %s",
                 rule->is_stopped ? "stopped " : "",
                 rule->last == 0 ? "keeps no versions" : "does not go back that far");
        return true;
    }
    return false;
}

/* Whoever reverts a prefix has not named its keys, so a second revert must be able to undo the first. */
static void plan_key(struct prefix_plan *p, struct bytes key)
{
    const struct version_rule *rule = version_rule_of(p->cx, key);
    p->change = (struct change){.copy = p->change.copy};
    if (key_history_open(p->cx, key, &p->history) && rule != NULL)
        plan(&p->history, rule, p->target, &p->change);
    if (!p->change.is_final)
        return;
    bool is_ephemeral = key_find(p->cx, key)->ephemeral;
    p->change.is_left_alone = is_ephemeral || p->cx->level < LEVEL_SEVENTH;
    snprintf(p->change.problem, sizeof p->change.problem, "%s, so no revert could bring it back",
             is_ephemeral ? "it is an ephemeral key" : "no version would keep its present value");
}

static void plan_end(struct prefix_plan *p)
{
    history_walk_end(&p->walk);
    buf_release(&p->change.copy);
}

static void diff(struct op_context *cx, const struct command *c)
{
    struct prefix_plan p;
    struct versions_page page;
    struct target target;
    struct bytes key;
    bool has_more;
    if (!check_prefix(cx, c, &target))
        return;
    versions_page_begin(cx, c->nums[2], &page);
    plan_begin(cx, target, c->args[0], c->args[1], &p);
    for (; c->args[1].len == 0 && plan_next_rule(&p); page.n++)
        reply_change(cx, &p.change, NULL);
    page.count += page.n;
    while ((has_more = history_walk_next(&p.walk, &key)) && !versions_page_is_full(cx, &page)) {
        plan_key(&p, key);
        if (!p.change.differs && !has_problem(&p.change))
            continue;
        reply_change(cx, &p.change, key_find(cx, key));
        page.n++;
    }
    versions_page_end(cx, &page);
    outcome_array(cx->out, 4);
    if (has_more)
        outcome_bulk(cx->out, key.base, key.len);
    else
        outcome_nil(cx->out);
    outcome_int(cx->out, (int64_t)*cx->revision);
    if (target.kind == TARGET_TIME)
        outcome_int(cx->out, target.n);
    else
        outcome_nil(cx->out);
    jobs_reply_items(cx->out, &page.items, page.n);
    plan_end(&p);
}

/* From level 7, a heartbeat is no change: it repeats the value, and leaves the key with a TTL or without one. */
static bool has_changed_after(struct key_history *h, int64_t revision)
{
    struct version then, now;
    uint64_t n = key_history_count(h),
             n_until = revision < 0 ? n : key_history_count_until(h, TARGET_REVISION, revision);
    if (n_until == n || h->cx->level < LEVEL_SEVENTH)
        return n_until < n;
    for (uint64_t i = n_until; i < n; i++)
        if (!key_history_is_repeat(h, i))
            return true;
    return !key_history_at(h, n_until - 1, &then) || !key_history_at(h, n - 1, &now) ||
           (then.ttl_ms == 0) != (now.ttl_ms == 0);
}

/* Returns the number of keys that cannot be reverted, or -1 if the command has been rejected. */
static int64_t check_keys(struct prefix_plan *p, int64_t unchanged_since, bool skips)
{
    struct op_context *cx = p->cx;
    struct bytes key;
    int64_t n = 0, n_left_alone = 0;
    if (unchanged_since >= 0)
        history_walk_include_adopted(&p->walk, TARGET_REVISION, unchanged_since);
    while (plan_next_rule(p) && ++n && skips)
        continue;
    while ((n == 0 || skips) && op_step(cx, WORK_ROW_WALKED) && history_walk_next(&p->walk, &key)) {
        plan_key(p, key);
        if (has_changed_after(&p->history, unchanged_since)) {
            outcome_nil(cx->out);
            return -1;
        }
        n_left_alone += p->change.is_left_alone;
        n += has_problem(&p->change) && !p->change.is_left_alone;
    }
    if (op_reject_incomplete(cx, cx->out->len))
        return -1;
    if (n == 0 || skips)
        return n + n_left_alone;
    jobs_refuse(cx, "REFUSED key '%.*s' cannot be reverted: %s; nothing was changed, use SKIP to leave such keys out",
                SHOW_KEY(p->change.key), p->change.problem);
    return -1;
}

static void revert_prefix(struct op_context *cx, const struct command *c)
{
    struct prefix_plan p;
    struct target target;
    struct bytes key;
    int64_t n_changed = 0;
    if (!check_prefix(cx, c, &target))
        return;
    plan_begin(cx, target, c->args[0], c->args[0], &p);
    int64_t n_skipped = check_keys(&p, c->nums[2], c->nums[3] != 0);
    plan_end(&p);
    if (n_skipped < 0)
        return;
    plan_begin(cx, target, c->args[0], c->args[0], &p);
    while (footprint_may_continue(cx) && history_walk_next(&p.walk, &key)) {
        plan_key(&p, key);
        if (!p.change.differs || has_problem(&p.change))
            continue;
        apply(cx, &p.change);
        n_changed++;
    }
    plan_end(&p);
    outcome_array(cx->out, 2);
    outcome_int(cx->out, n_changed);
    outcome_int(cx->out, n_skipped);
}

const struct op_row revert_ops[] = {
    {OP_VERSIONS_REVERT, revert, 1, 1, 3, ANY_KIND, TRAIT_ANSWERS_VALUES | TRAIT_REBUILDS},
    {OP_VERSIONS_REVERTPREFIX, revert_prefix, 1, 1, 4, ANY_KIND, TRAIT_HEAVY | TRAIT_MANY_ROWS},
    {OP_VERSIONS_DIFF, diff, 2, 2, 3, ANY_KIND, TRAIT_READS},
    {0},
};
