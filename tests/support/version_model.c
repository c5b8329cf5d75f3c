/* version_model.c - see version_model.h. Replies are followed where the contract leaves a choice. */
#include "tests/support/version_model.h"
#include "store/records/jobs.h"
#include "store/store_internal.h"
#include "tests/support/store_read.h"
#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum content { ABSENT, RAW, INTEGER, HASH };

/* The state of a key after one change. */
struct state {
    enum content content;
    struct buf value;
    const char *event, *user; /* The user is "" for an expiry. */
    uint32_t step;
    uint64_t after_revision;          /* The change came after this revision, */
    struct version_moment at;         /* and not after this moment. */
    struct version_moment known_from; /* The same, or the latest start of the rule for a baseline. */
    int64_t ends_ms;                  /* The Unix time at which its TTL ends, or 0. */
    bool is_baseline;                 /* It became a version because it was the state before the rule. */
    bool is_first;                    /* It created a key that had no versions. */
    bool is_repeat;                   /* Its version may be gone while older ones are kept. */
};

struct key {
    int database, number;
    struct state *states; /* The first is the absence before all commands. */
    size_t n, cap;
    size_t may_keep, must_keep; /* The oldest states that may, and must, be versions. n: none. */
    int64_t deadline_ms;        /* On the replicated clock, or 0. */
};

struct rule {
    bool exists, is_stopped;
    int64_t last, for_ms;
    struct version_moment since; /* The latest that it can be. */
};

struct reply {
    struct outcome head;
    struct bytes parts;
};

static struct {
    void (*fail)(const char *message);
    struct key keys[STEP_DATABASES][STEP_KEYS];
    struct rule rules[STEP_DATABASES][STEP_PREFIXES];
    struct version_moment *moments;
    size_t n_moments, moments_cap;
    int64_t unsteady_until_ms; /* The time has stepped back from here. */
    bool has_given_up;         /* A revert had two correct results, so the state is not known any more. */
    /* The command that is being checked. */
    struct command_end now;
    uint64_t previous_revision;
    const struct step *step;
    const struct step_call *call;
} model;

#define FOR_EACH_KEY(k)                                                                                                \
    for (int at_ = 0; at_ < STEP_DATABASES * STEP_KEYS; at_++)                                                         \
        for (struct key *k = &model.keys[at_ / STEP_KEYS][at_ % STEP_KEYS]; k != NULL; k = NULL)

[[gnu::format(printf, 2, 3)]] static void check(bool holds, const char *format, ...)
{
    char message[600];
    va_list args;
    if (holds || model.has_given_up)
        return;
    va_start(args, format);
    int len = vsnprintf(message, sizeof message / 2, format, args);
    va_end(args);
    if (model.call != NULL)
        snprintf(message + len, sizeof message / 2, " (step %" PRIu32 " in database %d: %s)", model.step->id,
                 model.step->database, call_text(model.step, model.call));
    model.fail(message);
    abort();
}

/* ---- Replies ---- */

static struct reply take(struct bytes *rest)
{
    struct reply r;
    size_t used = outcome_next(rest->base, rest->len, &r.head), span = outcome_span(rest->base, rest->len);
    check(used > 0, "a reply is truncated");
    r.parts = bytes_at(rest->base + used, span - used);
    *rest = bytes_at(rest->base + span, rest->len - span);
    return r;
}

static struct reply part(struct reply array, int i)
{
    for (; i > 0; i--)
        take(&array.parts);
    return take(&array.parts);
}

static struct bytes text_of(struct reply r)
{
    return r.head.len == 0 ? bytes_of_text("") : bytes_at(r.head.bytes, r.head.len);
}

/* Nil counts as "". */
static bool is_text(struct reply r, const char *text)
{
    return bytes_equal(text_of(r), bytes_of_text(text));
}

static struct reply field(struct reply map, const char *name)
{
    while (!is_text(take(&map.parts), name))
        take(&map.parts);
    return take(&map.parts);
}

/* The scripts return an error as a string. */
static bool is_error(struct reply r, const char *code)
{
    return r.head.tag == (model.step->form == FORM_SCRIPT ? OUTCOME_BULK : OUTCOME_REFUSAL) &&
           bytes_have_prefix(text_of(r), bytes_of_text(code));
}

/* ---- Rules ---- */

static bool has_prefix(const struct key *k, int prefix)
{
    return bytes_have_prefix(bytes_of_text(step_keys[k->number]), bytes_of_text(step_prefixes[prefix]));
}

/* The rule with the longest prefix up to this one, or NULL. */
static struct rule *rule_for(int database, int prefix)
{
    while (prefix >= 0 && !model.rules[database][prefix].exists)
        prefix--;
    return prefix < 0 ? NULL : &model.rules[database][prefix];
}

static struct rule *if_keeping(struct rule *rule)
{
    return rule != NULL && rule->last > 0 ? rule : NULL;
}

static struct rule *rule_of(const struct key *k)
{
    int prefix = STEP_PREFIXES - 1;
    while (prefix >= 0 && !has_prefix(k, prefix))
        prefix--;
    return if_keeping(rule_for(k->database, prefix));
}

static void move_since(struct rule *rule, struct version_moment to)
{
    rule->since.revision = to.revision > rule->since.revision ? to.revision : rule->since.revision;
    rule->since.time_ms = to.time_ms > rule->since.time_ms ? to.time_ms : rule->since.time_ms;
}

/* A stopped rule lasts while a shorter one keeps versions, and has the limits of that one. */
static void update_stopped_rules(int database)
{
    for (int prefix = 0; prefix < STEP_PREFIXES; prefix++) {
        struct rule *rule = &model.rules[database][prefix], *shorter = if_keeping(rule_for(database, prefix - 1));
        if (rule->is_stopped && shorter == NULL) {
            *rule = (struct rule){0};
        } else if (rule->is_stopped) {
            rule->last = shorter->last;
            rule->for_ms = shorter->for_ms;
            move_since(rule, shorter->since);
        }
    }
}

static struct state *newest(const struct key *k)
{
    return &k->states[k->n - 1];
}

/* The oldest state from `from` on that is not too old for the rule at this time. */
static size_t skip_old(const struct key *k, size_t from, const struct rule *rule, int64_t time_ms)
{
    while (from + 1 < k->n && k->states[from + 1].at.time_ms + rule->for_ms <= time_ms)
        from++;
    bool is_old_deletion = newest(k)->content == ABSENT && newest(k)->at.time_ms + rule->for_ms <= time_ms;
    return is_old_deletion ? k->n : from;
}

/* The versions from this state on, without the repeats that may be gone. */
static size_t count_changes(const struct key *k, size_t from)
{
    size_t n = 0;
    for (size_t i = from; i < k->n; i++)
        n += !k->states[i].is_repeat || (i == k->n - 1 && model.now.level < LEVEL_SEVENTH);
    return n;
}

static void apply_rule(struct key *k)
{
    struct rule *rule = rule_of(k);
    size_t last = rule == NULL ? 0 : (size_t)rule->last;
    while (last == 0 ? k->may_keep < k->n : count_changes(k, k->may_keep) > last)
        k->may_keep++;
    if (k->n - k->must_keep > last)
        k->must_keep = k->n - last;
    if (rule == NULL || k->may_keep == k->n)
        return;
    k->must_keep = skip_old(k, k->must_keep, rule, model.now.at.time_ms);
    if (k->must_keep < k->n)
        return;
    while (rule->is_stopped) /* The store forgets a stopped rule that adds nothing. */
        rule = rule_for(k->database, (int)(rule - model.rules[k->database]) - 1);
    move_since(rule, newest(k)->at);
    update_stopped_rules(k->database);
}

static void keep(const struct step_call *c)
{
    struct rule *rule = &model.rules[model.step->database][c->prefix];
    const struct rule *covering = if_keeping(rule_for(model.step->database, c->prefix));
    struct version_moment since = covering != NULL ? covering->since : model.now.at;
    if (!rule->exists || rule->is_stopped)
        *rule = (struct rule){.exists = true, .last = VERSION_LAST_DEFAULT, .for_ms = VERSION_FOR_MS_DEFAULT};
    rule->last = c->n >= 0 ? c->n : rule->last;
    rule->for_ms = c->for_ms >= 0 ? c->for_ms : rule->for_ms;
    rule->since = since;
    update_stopped_rules(model.step->database);
}

static void stop(const struct step_call *c, struct reply r)
{
    struct rule *rule = &model.rules[model.step->database][c->prefix];
    check(r.head.n == (rule->exists && !rule->is_stopped), "the reply is %" PRId64, r.head.n);
    if (r.head.n == 0)
        return;
    rule->since = rule->last > 0 ? rule->since : model.now.at;
    rule->exists = rule->is_stopped = model.now.level >= LEVEL_SIXTH;
    struct rule *shorter = rule_for(model.step->database, c->prefix - 1);
    if (shorter != NULL && !rule->is_stopped)
        move_since(shorter, rule->since);
    update_stopped_rules(model.step->database);
}

/* ---- Changes ---- */

static bool is_expired(const struct key *k)
{
    return k->deadline_ms != 0 && k->deadline_ms <= model.now.clock_ms;
}

static const struct state *present(const struct key *k)
{
    return is_expired(k) ? &k->states[0] : newest(k);
}

static int64_t end_of_ttl(const struct key *k, int64_t time_ms)
{
    return k->deadline_ms == 0 ? 0 : time_ms + (is_expired(k) ? 1 : k->deadline_ms - model.now.clock_ms);
}

static bool is_string(const struct state *s)
{
    return s->content == RAW || s->content == INTEGER;
}

static bool has_value(const struct state *s)
{
    return is_string(s) && (s->is_baseline || strcmp(s->event, "erase") != 0);
}

static bool have_one_value(const struct state *a, const struct state *b)
{
    return a->content == b->content && bytes_equal(buf_bytes(&a->value), buf_bytes(&b->value));
}

static void add_state(struct key *k, const char *event, enum content content, struct bytes value, int64_t deadline_ms)
{
    const struct rule *rule = rule_of(k);
    struct state *old = newest(k), s = {.content = content, .event = event, .user = "", .at = model.now.at};
    bool has_versions = k->may_keep < k->n;
    if (rule != NULL && !has_versions && old->content != ABSENT) {
        old->is_baseline = true;
        old->is_first = old->is_repeat = false;
        old->known_from = rule->since;
        s.at.time_ms = rule->since.time_ms > s.at.time_ms ? rule->since.time_ms : s.at.time_ms;
        old->ends_ms = end_of_ttl(k, s.at.time_ms);
        k->may_keep = k->must_keep = k->n - 1;
    }
    if (strcmp(event, "expired") != 0) {
        s.user = step_users[model.step->user];
        s.step = model.step->id;
    }
    if (has_versions && old->at.time_ms > s.at.time_ms)
        s.at.time_ms = old->at.time_ms;
    check(buf_append(&s.value, value.base, value.len), "out of memory");
    k->deadline_ms = deadline_ms;
    s.after_revision = model.previous_revision;
    s.known_from = s.at;
    s.ends_ms = end_of_ttl(k, s.at.time_ms);
    s.is_repeat = model.now.level >= LEVEL_SIXTH && (content == RAW || content == INTEGER) && content == old->content &&
                  bytes_equal(value, buf_bytes(&old->value)) && (s.ends_ms == 0) == (old->ends_ms == 0) &&
                  strcmp(event, "expire") != 0 && strcmp(event, "revert") != 0 && strcmp(event, "erase") != 0 &&
                  (old->is_baseline || strcmp(old->event, "erase") != 0);
    if (model.now.level >= LEVEL_SEVENTH && content == HASH)
        s.is_repeat = old->content == HASH && (strcmp(event, "expire") == 0 || strcmp(event, "persist") == 0);
    else if (model.now.level >= LEVEL_SEVENTH)
        s.is_repeat = has_value(&s) && has_value(old) && have_one_value(&s, old);
    s.is_first = !has_versions && old->content == ABSENT;
    check(vec_reserve(&k->states, &k->cap, k->n + 1), "out of memory");
    k->states[k->n++] = s;
    apply_rule(k);
}

static void remove_key(struct key *k, const char *event)
{
    if (newest(k)->content != ABSENT)
        add_state(k, event, ABSENT, bytes_of_text(""), 0);
}

/* A write first removes the key if it has expired. */
static struct key *for_write(struct key *k)
{
    if (is_expired(k))
        remove_key(k, "expired");
    return k;
}

static void copy_state(struct key *k, const char *event, const struct state *from, int64_t deadline_ms)
{
    add_state(k, event, from->content, buf_bytes(&from->value), deadline_ms);
}

static void set_string(struct key *k, const char *value, int64_t deadline_ms)
{
    add_state(for_write(k), "set", RAW, bytes_of_text(value), deadline_ms);
}

static void set_range(struct key *k, const char *event, size_t offset, const char *piece)
{
    uint8_t value[2 * STEP_VALUE_BYTES_MAX] = {0};
    struct bytes old = buf_bytes(&newest(k)->value);
    if (old.len > 0)
        memcpy(value, old.base, old.len);
    size_t end = (size_t)((uint8_t *)mempcpy(value + offset, piece, strlen(piece)) - value);
    add_state(k, event, RAW, bytes_at(value, end > old.len ? end : old.len), k->deadline_ms);
}

static void increment(struct key *k)
{
    char number[32];
    const struct buf *old = &newest(k)->value;
    snprintf(number, sizeof number, "%.*s", (int)old->len, old->len > 0 ? old->text : "");
    snprintf(number, sizeof number, "%lld", strtoll(number, NULL, 10) + 1);
    add_state(k, "incrby", INTEGER, bytes_of_text(number), k->deadline_ms);
}

static void move_key(struct key *from, const char *from_event, struct key *to, const char *to_event)
{
    copy_state(for_write(to), to_event, newest(from), from->deadline_ms);
    remove_key(from, from_event);
}

static void set_deadline(struct key *k, int64_t deadline_ms)
{
    if (newest(k)->content == ABSENT || deadline_ms == k->deadline_ms)
        return;
    if (k->deadline_ms != 0 && deadline_ms > k->deadline_ms && model.now.level < LEVEL_SEVENTH)
        k->deadline_ms = deadline_ms; /* An extension adds no version. */
    else
        copy_state(k, deadline_ms == 0 ? "persist" : "expire", newest(k), deadline_ms);
}

static void swap_keys(struct key *a, struct key *b)
{
    const struct state of_a = *newest(a);
    int64_t deadline_ms = a->deadline_ms;
    if (of_a.content == ABSENT && newest(b)->content == ABSENT)
        return;
    copy_state(a, "swapdb", newest(b), b->deadline_ms);
    copy_state(b, "swapdb", &of_a, deadline_ms);
}

static void change_databases(enum call_kind kind)
{
    FOR_EACH_KEY(k)
    {
        if (kind == CALL_SWAPDB && k->database == 0)
            swap_keys(k, &model.keys[1][k->number]);
        else if (kind == CALL_FLUSHALL || (kind == CALL_FLUSHDB && k->database == model.step->database))
            remove_key(k, kind == CALL_FLUSHALL ? "flushall" : "flushdb");
    }
}

static void change_key(struct key *k, const struct step_call *c)
{
    struct key *other = &model.keys[k->database][c->other_key], *twin = &model.keys[!k->database][k->number];
    int64_t deadline_ms = model.now.clock_ms + c->n;
    const char *value = call_value(c);
    if (c->kind == CALL_SET || c->kind == CALL_SET_TTL || c->kind == CALL_MSET)
        set_string(k, value, c->kind == CALL_SET_TTL ? deadline_ms : 0);
    if (c->kind == CALL_MSET)
        set_string(other, value, 0);
    else if (c->kind == CALL_INCR)
        increment(k);
    else if (c->kind == CALL_APPEND)
        set_range(k, "append", newest(k)->value.len, value);
    else if (c->kind == CALL_SETRANGE)
        set_range(k, "setrange", (size_t)c->n, value);
    else if (c->kind == CALL_DEL)
        remove_key(k, "del");
    else if (c->kind == CALL_RENAME)
        move_key(k, "rename_from", other, "rename_to");
    else if (c->kind == CALL_MOVE && newest(k)->content != ABSENT && present(twin)->content == ABSENT)
        move_key(k, "move_from", twin, "move_to");
    else if (c->kind == CALL_EXPIRE || c->kind == CALL_PERSIST)
        set_deadline(k, c->kind == CALL_EXPIRE ? deadline_ms : 0);
    else if (c->kind == CALL_HSET)
        add_state(k, "hset", HASH, bytes_of_text(""), k->deadline_ms);
}

static void check_count(const struct key *k, int64_t n)
{
    size_t least = count_changes(k, k->must_keep);
    check((size_t)n >= least && (size_t)n <= k->n - k->may_keep &&
              (n <= rule_of(k)->last || (model.now.level >= LEVEL_SEVENTH && rule_of(k)->last > 1)),
          "the key has %" PRId64 " versions, but should have %zu to %zu", n, least, k->n - k->may_keep);
}

static void erase(struct key *k, struct reply r)
{
    check_count(k, r.head.n);
    if (r.head.n > 0 || present(k)->content != ABSENT)
        copy_state(k, "erase", newest(k), k->deadline_ms);
    k->may_keep = k->must_keep = k->n - (r.head.n > 0 || present(k)->content != ABSENT);
}

/* ---- The past ---- */

static bool reaches(const struct step_call *c, struct version_moment at)
{
    return (c->target == TARGET_TIME ? at.time_ms : (int64_t)at.revision) <= c->moment;
}

static size_t position_at(const struct key *k, const struct step_call *c)
{
    size_t i = k->n - 1;
    while (i > 0 && !reaches(c, k->states[i].at))
        i--;
    return i;
}

static bool precedes_first(const struct key *k, size_t i)
{
    return i + 1 < k->n && k->states[i + 1].is_first && i + 1 >= k->must_keep;
}

static bool must_know(const struct key *k, const struct step_call *c, size_t i)
{
    const struct rule *rule = rule_of(k);
    if (rule == NULL)
        return false;
    if (c->target == TARGET_PREVIOUS)
        return i < k->n && (i >= k->must_keep || (precedes_first(k, i) && present(k)->content != ABSENT));
    return (i >= k->must_keep && reaches(c, k->states[i].known_from)) ||
           ((i == k->n - 1 || precedes_first(k, i)) && reaches(c, rule->since));
}

static void check_not_removed(const struct key *k, size_t i)
{
    check(rule_of(k) != NULL && i < k->n, "the reply should be NOVERSION");
    check(i >= k->may_keep || i == k->n - 1 || k->states[i].content == ABSENT, "the version should have been removed");
}

static void check_content(const struct state *s, struct reply type, struct reply value, bool needs_value)
{
    check(is_text(type, (const char *[]){"", "raw", "int", "hash"}[s->content]), "the type is wrong for step %" PRIu32,
          s->step);
    check(value.head.tag == OUTCOME_NIL ? !needs_value : bytes_equal(text_of(value), buf_bytes(&s->value)),
          "the value is not that of step %" PRIu32, s->step);
}

static void check_version(const struct state *s, struct reply v, bool is_baseline)
{
    char client[16] = "";
    if (s->step != 0 && !is_baseline)
        sprintf(client, "%" PRIu32, s->step);
    check(is_text(field(v, "event"), is_baseline ? "existed" : s->event) && is_text(field(v, "client"), client),
          "the version is '%.*s' of step '%.*s', but should be '%s' of step '%s'", SHOW(text_of(field(v, "event"))),
          SHOW(text_of(field(v, "client"))), is_baseline ? "existed" : s->event, client);
    check(is_text(field(v, "user"), is_baseline ? "" : s->user), "the user is wrong for step %" PRIu32, s->step);
    check_content(s, field(v, "type"), field(v, "value"), is_baseline ? is_string(s) : has_value(s) && !s->is_baseline);
    uint64_t revision = (uint64_t)field(v, "revision").head.n;
    int64_t time_ms = field(v, "time").head.n, ttl_ms = field(v, "ttl").head.n;
    if (is_baseline)
        return;
    check(revision > s->after_revision && revision <= s->at.revision, "the revision is wrong for step %" PRIu32,
          s->step);
    if (s->is_baseline || s->at.time_ms <= model.unsteady_until_ms)
        return;
    check(time_ms == s->at.time_ms && (ttl_ms == 0 ? 0 : time_ms + ttl_ms) == s->ends_ms,
          "the time or TTL is wrong for step %" PRIu32, s->step);
}

/* If a step repeats its own write, either state may have been taken for the version that remains. */
static bool may_be_unlisted(const struct state *s)
{
    return s->is_repeat || (s[1].is_repeat && s[1].step == s->step);
}

/* The i-th state, or the earlier one that it repeats if the version belongs to that one. */
static size_t skip_repeats(const struct key *k, size_t i, struct reply v)
{
    for (; i < k->n - 1 && may_be_unlisted(&k->states[i]); i--) {
        const struct state *s = &k->states[i];
        if ((uint64_t)field(v, "revision").head.n > s->after_revision && is_text(field(v, "event"), s->event) &&
            bytes_equal(text_of(field(v, "value")), buf_bytes(&s->value)))
            break;
    }
    return i;
}

static void list(const struct key *k, struct reply r)
{
    struct reply versions = part(r, 1);
    bool has_versions = k->may_keep < k->n;
    if (has_versions)
        check_count(k, versions.head.n);
    else
        check(versions.head.n == (present(k)->content != ABSENT), "an unchanged key has versions");
    for (size_t i = k->n - 1; versions.parts.len > 0; i--) {
        struct reply v = take(&versions.parts);
        i = skip_repeats(k, i, v);
        check_version(&k->states[i], v, k->states[i].is_baseline || !has_versions);
        check(!has_versions || has_value(&k->states[i]) || field(v, "value").head.tag == OUTCOME_NIL,
              "an erased value is still listed");
    }
}

/* A stale reply may be from before the latest commands. */
static void get(const struct key *k, const struct step_call *c, struct reply r, bool is_stale)
{
    size_t i = position_at(k, c);
    const struct state *s = &k->states[i];
    if (c->target == TARGET_TIME && c->moment <= model.unsteady_until_ms)
        return;
    if (is_error(r, "NOVERSION")) {
        check(!must_know(k, c, i), "the version of step %" PRIu32 " is missing", s->step);
        return;
    }
    if (!is_stale)
        check_not_removed(k, i);
    if (r.head.tag == OUTCOME_NIL) {
        bool may_have_expired = is_stale ? s->ends_ms != 0 : i == k->n - 1 && is_expired(k);
        check(s->content == ABSENT || may_have_expired, "the key existed since step %" PRIu32, s->step);
        return;
    }
    check(r.head.tag == OUTCOME_MAP && s->content != ABSENT, "the key did not exist since step %" PRIu32, s->step);
    s = &k->states[skip_repeats(k, i, r)];
    check_version(s, r, is_stale ? is_text(field(r, "event"), "existed") : s->is_baseline || k->may_keep == k->n);
}

/* ---- Reverts ---- */

/* From level 7, a TTL ends at the latest deadline that the value has had since. */
static int64_t renewed_end_ms(const struct key *k, const struct state *to)
{
    int64_t end_ms = to->ends_ms;
    while (model.now.level >= LEVEL_SEVENTH && end_ms != 0 && to < newest(k) && (++to)->is_repeat)
        end_ms = to->ends_ms > end_ms ? to->ends_ms : end_ms;
    return end_ms;
}

static int64_t deadline_after_revert(const struct key *k, const struct state *to)
{
    int64_t left_ms = renewed_end_ms(k, to) - model.now.at.time_ms;
    if (to->ends_ms != 0 && k->deadline_ms != 0 && !is_expired(k) && k->deadline_ms - model.now.clock_ms >= left_ms &&
        (model.now.level < LEVEL_SEVENTH || have_one_value(to, present(k)) ||
         (!has_value(to) && to->content == present(k)->content)))
        return k->deadline_ms;
    return to->ends_ms != 0 && left_ms > 0 ? model.now.clock_ms + left_ms : 0;
}

static bool has_ended(const struct key *k, size_t i)
{
    return model.now.level >= LEVEL_SEVENTH && k->states[i].ends_ms != 0 &&
           deadline_after_revert(k, &k->states[i]) == 0;
}

/* The i-th state, carried forward to the present. */
static const struct state *carried(const struct key *k, size_t i)
{
    return &k->states[has_ended(k, i) ? 0 : i];
}

static bool differs(const struct key *k, size_t i)
{
    const struct state *to = carried(k, i), *from = present(k);
    if (i == k->n - 1)
        return false;
    bool may_be_gone =
        k->states[i].is_repeat && (model.now.level < LEVEL_SEVENTH || (i >= k->may_keep && i < k->must_keep));
    model.has_given_up |= may_be_gone && k->states[i].ends_ms != k->states[i - 1].ends_ms;
    if (to->content == ABSENT || from->content == ABSENT)
        return to->content != from->content;
    return !has_value(to) || from->content != to->content ||
           !bytes_equal(buf_bytes(&to->value), buf_bytes(&from->value)) ||
           deadline_after_revert(k, to) != k->deadline_ms;
}

static bool is_refused(const struct key *k, size_t i)
{
    const struct state *to = i < k->n ? carried(k, i) : nullptr;
    return i < k->n && differs(k, i) && (present(k)->content == HASH || (to->content != ABSENT && !has_value(to)));
}

/* The last state that differs, and that is not inside a transaction or script. k->n: none. */
static size_t previous_position(const struct key *k)
{
    bool is_last_write = true;
    for (size_t i = k->n - 1; i-- > 0;) {
        if (k->states[i].step != 0 && k->states[i].step == k->states[i + 1].step)
            continue;
        const struct state *s = &k->states[i];
        if (model.now.level >= LEVEL_SEVENTH && s[1].is_repeat && (s->is_repeat || !is_last_write) && !s->is_baseline &&
            strcmp(s->event, "set") == 0 && s->ends_ms == 0 &&
            s[1].ends_ms - s[1].at.time_ms >= s[1].at.time_ms - s->at.time_ms) {
            model.has_given_up |= i >= k->may_keep && i < k->must_keep;
            is_last_write = false; /* The SET belongs to the EXPIRE of a heartbeat. */
            continue;
        }
        if (differs(k, i) || has_ended(k, i))
            return is_last_write || k->states[i].content != ABSENT ? i : k->n;
        is_last_write = false;
    }
    return k->n;
}

static void check_change(const struct key *k, size_t i, struct reply change)
{
    const struct state *to = carried(k, i);
    const char *action = !differs(k, i) ? "none" : to->content == ABSENT ? "delete" : "set";
    check(is_text(field(change, "action"), action), "the action for %s should be '%s'", step_keys[k->number], action);
    check_content(present(k), field(change, "from-type"), field(change, "from-value"), is_string(present(k)));
    if (differs(k, i))
        check_content(to, field(change, "to-type"), field(change, "to-value"), is_string(to));
}

static void restore(struct key *k, size_t i)
{
    int64_t deadline_ms = deadline_after_revert(k, &k->states[i]);
    i = has_ended(k, i) ? 0 : i;
    for_write(k);
    copy_state(k, "revert", &k->states[i], deadline_ms);
}

static void revert(struct key *k, const struct step_call *c, struct reply r)
{
    if (rule_of(k) != NULL)
        for_write(k);
    size_t i = c->target == TARGET_PREVIOUS ? previous_position(k) : position_at(k, c);
    if (is_error(r, "NOVERSION")) {
        check(!must_know(k, c, i), "the version to revert to is missing");
        return;
    }
    check_not_removed(k, i);
    check(is_error(r, "") == is_refused(k, i), "the revert should %sbe refused", is_refused(k, i) ? "" : "not ");
    if (r.head.tag == OUTCOME_MAP)
        check_change(k, i, r);
    if (!is_refused(k, i) && differs(k, i))
        restore(k, i);
}

/* What VERSIONS DIFF has shown. */
struct plan {
    bool is_known, changes[STEP_KEYS];
    int n_changes, n_problems, n_left_alone;
};

static bool find_change(struct reply changes, const char *name, struct reply *ret)
{
    while (changes.parts.len > 0)
        if (is_text(field(*ret = take(&changes.parts), "key"), name))
            return true;
    return false;
}

static bool is_final(const struct key *k)
{
    return model.now.level >= LEVEL_SIXTH && rule_of(k)->last == 1 && present(k)->content != ABSENT;
}

static void diff_key(const struct key *k, const struct step_call *c, struct reply changes, struct plan *plan)
{
    struct reply change;
    size_t i = position_at(k, c);
    if (!find_change(changes, step_keys[k->number], &change)) {
        bool is_excused = false; /* A longer rule has a problem. */
        for (int prefix = c->prefix; prefix < STEP_PREFIXES; prefix++)
            is_excused |= has_prefix(k, prefix) && find_change(changes, step_prefixes[prefix], &change);
        check(is_excused || !differs(k, i), "the difference of %s is missing", step_keys[k->number]);
    } else if (field(change, "problem").head.tag != OUTCOME_NIL) {
        bool is_left_alone = memmem(change.parts.base, change.parts.len, "left-alone", 10) != NULL;
        check(is_left_alone
                  ? is_final(k)
                  : (is_final(k) && model.now.level >= LEVEL_SEVENTH) || !must_know(k, c, i) || is_refused(k, i),
              "%s should have no problem", step_keys[k->number]);
        plan->n_left_alone += is_left_alone;
    } else {
        check(!is_final(k), "%s should be left alone", step_keys[k->number]);
        check_not_removed(k, i);
        check(differs(k, i) && !is_refused(k, i), "%s should not be reverted", step_keys[k->number]);
        check_change(k, i, change);
        plan->changes[k->number] = true;
        plan->n_changes++;
    }
}

static void diff(const struct step_call *c, struct reply r, struct plan *ret)
{
    struct reply change;
    const struct rule *rule = if_keeping(rule_for(model.step->database, c->prefix));
    *ret = (struct plan){.is_known = !is_error(r, "NOVERSION")};
    check(ret->is_known ? rule != NULL : rule == NULL || !reaches(c, rule->since), "NOVERSION is wrong or missing");
    if (!ret->is_known)
        return;
    struct reply changes = part(r, 3);
    for (int prefix = c->prefix; prefix < STEP_PREFIXES; prefix++) {
        rule = &model.rules[model.step->database][prefix];
        if (find_change(changes, step_prefixes[prefix], &change))
            check(rule->exists && (rule->last == 0 || !reaches(c, rule->since)), "a rule should have no problem");
    }
    for (int i = 0; i < STEP_KEYS; i++)
        if (has_prefix(&model.keys[model.step->database][i], c->prefix))
            diff_key(&model.keys[model.step->database][i], c, changes, ret);
    ret->n_problems = (int)changes.head.n - ret->n_changes;
}

static void revert_prefix(const struct step_call *c, struct reply r, const struct plan *plan)
{
    const char *error = !plan->is_known                                      ? "NOVERSION"
                        : plan->n_problems > plan->n_left_alone && !c->skips ? "REFUSED"
                                                                             : NULL;
    if (error != NULL) {
        check(is_error(r, error), "the reply should be %s", error);
        return;
    }
    check(!is_error(r, "") && part(r, 0).head.n == plan->n_changes && part(r, 1).head.n == plan->n_problems,
          "the reply differs from that of DIFF");
    for (struct key *k = model.keys[model.step->database]; k < model.keys[model.step->database] + STEP_KEYS; k++)
        if (plan->changes[k->number])
            restore(k, position_at(k, c));
}

/* ---- Commands ---- */

static void follow_call(const struct step_call *c, struct reply r, struct plan *plan)
{
    struct key *k = &model.keys[model.step->database][c->key];
    model.call = c;
    if (c->kind == CALL_LIST || c->kind == CALL_ERASE)
        check(is_error(r, "NOVERSION") == (rule_of(k) == NULL), "NOVERSION is wrong or missing");
    if (c->kind == CALL_GET)
        get(k, c, r, false);
    else if (c->kind == CALL_REVERT)
        revert(k, c, r);
    else if (c->kind == CALL_DIFF)
        diff(c, r, plan);
    else if (c->kind == CALL_REVERT_PREFIX)
        revert_prefix(c, r, plan);
    else if (is_error(r, "") || c->kind == CALL_ADD_USER)
        return;
    else if (c->kind == CALL_LIST)
        list(k, r);
    else if (c->kind == CALL_KEEP)
        keep(c);
    else if (c->kind == CALL_STOP)
        stop(c, r);
    else if (c->kind == CALL_ERASE)
        erase(for_write(k), r);
    else if (c->kind >= CALL_FLUSHDB)
        change_databases(c->kind);
    else
        change_key(for_write(k), c);
}

static void follow_step(const struct step *step, struct reply r)
{
    struct plan plan = {0};
    if (step->form == FORM_PLAIN)
        follow_call(&step->calls[0], r, &plan);
    else if (step->form == FORM_ROLLED_BACK)
        check(r.head.tag == OUTCOME_REFUSAL, "step %" PRIu32 " should exceed the limit on changes", step->id);
    else
        for (int i = 0; i < step->n_calls && r.head.tag == OUTCOME_ARRAY; i++)
            follow_call(&step->calls[i], part(r, i), &plan);
}

static void add_moment(struct version_moment at)
{
    check(vec_reserve(&model.moments, &model.moments_cap, model.n_moments + 1), "out of memory");
    model.moments[model.n_moments++] = at;
}

void version_model_follow(const struct step *step, struct bytes reply, const struct command_end *end)
{
    if (end->at.time_ms < model.now.at.time_ms && model.now.at.time_ms > model.unsteady_until_ms)
        model.unsteady_until_ms = model.now.at.time_ms;
    if (model.has_given_up)
        return;
    model.previous_revision = model.now.at.revision;
    model.now = *end;
    model.step = step;
    model.call = NULL;
    FOR_EACH_KEY(k) apply_rule(k);
    if (step != NULL)
        follow_step(step, take(&reply));
    FOR_EACH_KEY(k)
    {
        bool has_row = end->has_row[k->database][k->number];
        apply_rule(has_row ? k : for_write(k));
        check(has_row == (newest(k)->content != ABSENT), "%s should %sexist", step_keys[k->number],
              has_row ? "not " : "");
    }
    if (end->at.revision != model.previous_revision)
        add_moment(end->at);
    model.call = NULL;
}

void version_model_check_read(const struct step *step, struct bytes reply)
{
    if (model.has_given_up)
        return;
    model.step = step;
    model.call = &step->calls[0];
    assert(model.call->kind == CALL_GET && model.call->target == TARGET_REVISION);
    get(&model.keys[step->database][model.call->key], model.call, take(&reply), true);
    model.call = NULL;
}

static void check_stored_key(struct store *s, const struct key *k, int64_t late_ms)
{
    const struct step step = {.database = k->database, .n_calls = 1, .calls = {{CALL_LIST, .key = k->number}}};
    const struct rule *rule = rule_of(k);
    struct buf command = {0};
    struct outcome_buf out = {0};
    size_t used;
    model.step = &step;
    step_encode(&step, 0, &command);
    check(store_read(s, command.base, command.len, (uint64_t)model.now.clock_ms, &out, &used) == 0, "a read fails");
    struct reply r = take(&(struct bytes){out.base, out.len});
    follow_call(&step.calls[0], r, NULL);
    if (rule != NULL && k->may_keep < k->n) {
        size_t oldest = skip_old(k, k->may_keep, rule, model.now.at.time_ms - late_ms);
        oldest -= oldest < k->n && k->states[oldest].is_repeat;
        while (model.now.level >= LEVEL_SEVENTH && oldest < k->n && k->states[oldest].is_repeat)
            oldest--;
        check((size_t)part(r, 1).head.n <= k->n - oldest, "a version is too old");
    }
    model.step = NULL;
    model.call = NULL;
    buf_release(&command);
    outcome_buf_release(&out);
}

void version_model_check_store(struct store *s, int64_t late_ms)
{
    if (model.has_given_up)
        return;
    FOR_EACH_KEY(k) check_stored_key(s, k, late_ms);
}

struct command_end command_end_of(struct store *s)
{
    int64_t offset_ms;
    store_time_offset(s, &offset_ms);
    struct command_end end = {
        {s->revision, (int64_t)s->clock_ms + offset_ms}, .clock_ms = (int64_t)s->clock_ms, .level = store_level(s)};
    for (unsigned database = 0; database < STEP_DATABASES; database++)
        for (int i = 0; i < STEP_KEYS; i++)
            end.has_row[database][i] = rows_get_in(s->rows, space_of_database(s->databases, database), step_keys[i],
                                                   strlen(step_keys[i])) != NULL;
    return end;
}

struct step version_model_draw(uint64_t (*below)(uint64_t n), uint32_t id, bool reverts_by_time)
{
    return step_draw(&(struct step_source){below, model.moments, model.n_moments, reverts_by_time}, id);
}

void version_model_begin(void (*fail)(const char *message))
{
    version_model_end();
    model.fail = fail;
    add_moment((struct version_moment){0});
    for (int database = 0; database < STEP_DATABASES; database++) {
        for (int i = 0; i < STEP_KEYS; i++) {
            struct key *k = &model.keys[database][i];
            *k = (struct key){database, i, .n = 1, .may_keep = 1, .must_keep = 1};
            check(vec_reserve(&k->states, &k->cap, 1), "out of memory");
            k->states[0] = (struct state){.event = "", .user = ""};
        }
    }
}

void version_model_end(void)
{
    FOR_EACH_KEY(k)
    {
        for (size_t i = 0; i < k->n; i++)
            buf_release(&k->states[i].value);
        free(k->states);
    }
    free(model.moments);
    memset(&model, 0, sizeof model);
}
