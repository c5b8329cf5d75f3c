/* rule_ops.c - VERSIONS KEEP, STOP and RULES. */
#include "store/coordination/users.h"
#include "store/records/job_time.h"
#include "store/versions/past_state.h"
#include "store/versions/retention.h"

static void reply_rule(struct op_context *cx, const struct version_rule *rule)
{
    outcome_map(cx->out, 5);
    jobs_reply_text(cx, "prefix", rule->prefix);
    jobs_reply_int(cx, "last", rule->last);
    jobs_reply_int(cx, "for", rule->for_ms);
    jobs_reply_int(cx, "since-revision", (int64_t)rule->since.revision);
    jobs_reply_int(cx, "since-time", rule->since.time_ms);
}

static bool may_change_rules(struct op_context *cx)
{
    if (!versions_are_being_swept(cx))
        return true;
    jobs_refuse(cx, "TRYAGAIN the last change of a rule is still being applied to the kept versions; nothing was done");
    return false;
}

static struct version_moment now(struct op_context *cx)
{
    job_time_start(cx);
    int64_t time_ms = jobs_time_ms(cx);
    return (struct version_moment){*cx->revision, time_ms};
}

/* Is the rule that covers the prefix one that a client has set for exactly this prefix? */
static bool is_rule_of(const struct version_rule *covering, struct bytes prefix)
{
    return covering != NULL && covering->prefix.len == prefix.len && !covering->is_stopped;
}

static bool is_valid_keep(const struct op_context *cx, const struct command *c)
{
    return c->args[0].len <= VERSION_PREFIX_BYTES_MAX && c->nums[KEEP_LAST] <= VERSION_LAST_MAX &&
           c->nums[KEEP_FOR] != 0 && c->nums[KEEP_FOR] <= VERSION_FOR_MS_MAX &&
           c->nums[KEEP_SINCE_TIME] <= JOB_TIME_MS_MAX && cx->versions != NULL;
}

static void keep(struct op_context *cx, const struct command *c)
{
    if (!is_valid_keep(cx, c)) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    const struct version_rule *found = version_rules_find(cx->versions, cx->database, c->args[0]);
    const struct version_rule old = found != NULL ? *found : (struct version_rule){0};
    bool is_new = !is_rule_of(found, c->args[0]);
    struct version_rule rule = {cx->database, c->args[0], is_new ? VERSION_LAST_DEFAULT : old.last,
                                is_new ? VERSION_FOR_MS_DEFAULT : old.for_ms, old.since};
    rule.last = c->nums[KEEP_LAST] >= 0 ? (uint32_t)c->nums[KEEP_LAST] : rule.last;
    rule.for_ms = c->nums[KEEP_FOR] >= 0 ? c->nums[KEEP_FOR] : rule.for_ms;
    bool changes_limits = rule.last != old.last || rule.for_ms != old.for_ms;
    if (is_new && cx->versions->n_rules - cx->versions->n_stopped >= VERSION_RULES_MAX) {
        jobs_refuse(cx, "REFUSED the cluster has too many rules for versions (limit: %d); use shorter prefixes",
                    VERSION_RULES_MAX);
        return;
    }
    if (c->nums[KEEP_SINCE_REVISION] > (int64_t)*cx->revision) {
        jobs_refuse(cx, "ERR the revision of SINCE is after the cluster's revision %lld", (long long)*cx->revision);
        return;
    }
    if (changes_limits && !may_change_rules(cx))
        return;
    if (old.last == 0)
        rule.since = now(cx);
    if (c->nums[KEEP_SINCE_REVISION] >= 0 && c->nums[KEEP_SINCE_TIME] >= 0 &&
        c->nums[KEEP_SINCE_TIME] <= rule.since.time_ms)
        rule.since = (struct version_moment){(uint64_t)c->nums[KEEP_SINCE_REVISION], c->nums[KEEP_SINCE_TIME]};
    version_rules_put(cx, &rule);
    if (changes_limits && old.last > 0)
        versions_begin_sweep(cx, rule.prefix);
    reply_rule(cx, &rule);
}

/* The keys fall to the next shorter rule, which knows no more about their past than the removed rule did. A stopped
 * rule records that for these keys alone. Without one, the shorter rule starts later for all its keys. */
static void stop(struct op_context *cx, const struct command *c)
{
    if (!versions_have_level(cx))
        return;
    const struct version_rule *found = version_rules_find(cx->versions, cx->database, c->args[0]);
    if (!is_rule_of(found, c->args[0])) {
        outcome_int(cx->out, 0);
        return;
    }
    if (!may_change_rules(cx))
        return;
    struct version_moment since = found->last > 0 ? found->since : now(cx);
    version_rules_remove(cx, found);
    if ((found = version_rule_of(cx, c->args[0])) != NULL) {
        const struct version_rule stopped = {cx->database, c->args[0], .since = found->since, .is_stopped = true};
        bool has_space = cx->level >= LEVEL_SIXTH && cx->versions->n_stopped < VERSION_RULES_MAX;
        versions_move_since(cx, has_space ? stopped : *found, since);
    }
    versions_begin_sweep(cx, c->args[0]);
    outcome_int(cx->out, 1);
}

/* May the caller read the prefix, or does one of its key patterns begin with the prefix? */
static bool concerns_caller(struct op_context *cx, struct bytes prefix)
{
    work_add(&cx->work, cx->caller.rights.len);
    return user_has_pattern_under(cx->caller.rights, ACCESS_KEYS, prefix) || users_caller_sees(cx, prefix);
}

static void rules(struct op_context *cx, const struct command *c)
{
    size_t at = cx->out->len;
    uint32_t n = 0;
    struct bytes prefix = c->n_args > 0 ? c->args[0] : bytes_of_text("");
    if (!versions_have_level(cx))
        return;
    outcome_array(cx->out, 0);
    for (size_t i = 0; i < cx->versions->n_rules; i++) {
        const struct version_rule *rule = &cx->versions->rules[i].rule;
        if (rule->database == cx->database && !rule->is_stopped && bytes_have_prefix(rule->prefix, prefix) &&
            concerns_caller(cx, rule->prefix)) {
            reply_rule(cx, rule);
            n++;
        }
    }
    outcome_array_recount(cx->out, at, n);
}

const struct op_row version_rule_ops[] = {
    {OP_VERSIONS_KEEP, keep, 1, 1, KEEP_NUMS, ANY_KIND, TRAIT_NO_SCRIPT | TRAIT_NO_EXEC | TRAIT_FREES_SPACE},
    {OP_VERSIONS_STOP, stop, 1, 1, 0, ANY_KIND, TRAIT_NO_SCRIPT | TRAIT_NO_EXEC | TRAIT_FREES_SPACE},
    {OP_VERSIONS_RULES, rules, 0, 1, 0, ANY_KIND, TRAIT_READS},
    {0},
};
