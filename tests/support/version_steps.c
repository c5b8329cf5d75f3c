/* version_steps.c - see version_steps.h. */
#include "tests/support/version_steps.h"
#include "node/server/commands/commands.h"
#include "node/server/dispatch/table.h"
#include "node/settings/config.h"
#include "store/base/little.h"
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#define LINE_BYTES (3 * STEP_VALUE_BYTES_MAX)
#define WORDS_MAX 48
#define SHOWN_VALUE_BYTES 12

const char *const step_keys[STEP_KEYS] = {"a:1", "a:2", "a:b:1", "a:b:2", "a:b:c:1", "z"};
const char *const step_prefixes[STEP_PREFIXES] = {"a:", "a:b:", "a:b:c:"};
const char *const step_users[STEP_USERS] = {"default", "ana", "bob"};

/* Runs the calls in ARGV, which end with ';'. Replies 0 or the start of the error for each. */
#define RUN_CALLS                                                                                                      \
    "local replies, from = {}, 1 "                                                                                     \
    "for i, word in ipairs(ARGV) do if word == ';' then "                                                              \
    "  local r = redis.pcall(unpack(ARGV, from, i - 1)) "                                                              \
    "  replies[#replies + 1], from = type(r) == 'table' and r.err and r.err:sub(1, 9) or 0, i + 1 "                    \
    "end end "
static const char script[] = RUN_CALLS "return replies";
static const char excessive_script[] =
    RUN_CALLS "local filler = ('x'):rep(8000) for i = 1, 99 do redis.call('SET', 'a:filler' .. i, filler) end";

/* ---- Drawing ---- */

static const unsigned weights[CALL_KINDS] = {
    [CALL_SET] = 60,      [CALL_SET_TTL] = 14, [CALL_MSET] = 6,    [CALL_INCR] = 10,   [CALL_APPEND] = 14,
    [CALL_SETRANGE] = 14, [CALL_DEL] = 20,     [CALL_RENAME] = 8,  [CALL_MOVE] = 4,    [CALL_EXPIRE] = 8,
    [CALL_PERSIST] = 6,   [CALL_HSET] = 6,     [CALL_REVERT] = 36, [CALL_FLUSHDB] = 2, [CALL_FLUSHALL] = 1,
    [CALL_SWAPDB] = 3,    [CALL_ADD_USER] = 8, [CALL_KEEP] = 16,   [CALL_STOP] = 4,    [CALL_ERASE] = 3,
    [CALL_LIST] = 30,     [CALL_GET] = 70,     [CALL_DIFF] = 20};

static enum call_kind draw_kind(const struct step_source *s, enum call_kind last)
{
    uint64_t sum = 0;
    for (enum call_kind kind = 0; kind <= last; kind++)
        sum += weights[kind];
    enum call_kind kind = 0;
    for (uint64_t at = s->below(sum); at >= weights[kind]; kind++)
        at -= weights[kind];
    return kind;
}

/* Short; or such that two versions, or one, about fill a head row; or long enough to be changed in place. */
static uint32_t draw_len(const struct step_source *s)
{
    static const uint32_t ranges[][2] = {{0, 1}, {0, 1}, {0, 1}, {0, 200}, {440, 40}, {960, 30}, {4000, 2000}};
    const uint32_t *range = ranges[s->below(countof(ranges))];
    return range[0] + (uint32_t)s->below(range[1]);
}

static void draw_target(const struct step_source *s, struct step_call *c)
{
    size_t reach = (size_t)8 << s->below(6);
    struct version_moment at = s->moments[s->n_moments - 1 - s->below(reach < s->n_moments ? reach : s->n_moments)];
    bool by_time = (c->kind == CALL_GET || s->reverts_by_time) && s->below(3) == 0 && at.time_ms > 0;
    c->target = by_time ? TARGET_TIME : TARGET_REVISION;
    c->moment = by_time ? at.time_ms - (int64_t)s->below(2) : (int64_t)at.revision;
    if (c->kind == CALL_REVERT && s->below(2) == 0)
        c->target = TARGET_PREVIOUS;
}

static struct step_call draw_call(const struct step_source *s, enum call_kind last)
{
    static const int64_t lasts[] = {-1, 0, 1, 2, 3, 5, 8, 20, 40}, ages_ms[] = {-1, -1, 300, 1500, 3600000};
    struct step_call c = {.kind = draw_kind(s, last)};
    c.key = (int)s->below(STEP_KEYS);
    c.other_key = (c.key + 1 + (int)s->below(STEP_KEYS - 1)) % STEP_KEYS;
    c.prefix = s->below(3) == 0 ? 0 : (int)s->below(STEP_PREFIXES);
    c.n = c.kind == CALL_KEEP ? lasts[s->below(countof(lasts))] : 1 + (int64_t)s->below(900);
    c.for_ms = ages_ms[s->below(countof(ages_ms))];
    bool is_common = c.kind != CALL_SET_TTL && s->below(2) == 0; /* Such a value is often repeated. */
    c.number = (uint32_t)s->below(is_common ? 2 : 1000000);
    c.len = c.kind == CALL_APPEND || c.kind == CALL_SETRANGE ? 0 : is_common ? c.number * 1200 : draw_len(s);
    c.skips = s->below(2) == 0;
    draw_target(s, &c);
    return c;
}

struct step step_draw(const struct step_source *s, uint32_t id)
{
    struct step step = {.id = id, .n_calls = 1};
    uint64_t form = s->below(100);
    step.form = form < 8 ? FORM_TRANSACTION : form < 16 ? FORM_SCRIPT : form < 17 ? FORM_ROLLED_BACK : FORM_PLAIN;
    step.database = s->below(4) == 0;
    step.user = (int)s->below(STEP_USERS);
    if (step.form != FORM_PLAIN)
        step.n_calls += (int)s->below(STEP_CALLS_MAX);
    for (int i = 0; i < step.n_calls; i++) {
        step.calls[i] = draw_call(s, step.form == FORM_PLAIN ? CALL_DIFF : CALL_REVERT);
        if (i > 0 && s->below(2) == 0) {
            step.calls[i].key = step.calls[0].key;
            step.calls[i].other_key = step.calls[0].other_key;
        }
    }
    if (step.calls[0].kind == CALL_ADD_USER)
        step.user = 0;
    if (step.calls[0].kind == CALL_DIFF && s->below(4) > 0) {
        step.form = FORM_TRANSACTION;
        step.calls[step.n_calls] = step.calls[0];
        step.calls[step.n_calls++].kind = CALL_REVERT_PREFIX;
    }
    return step;
}

/* ---- Encoding ---- */

const char *call_value(const struct step_call *c)
{
    static char value[STEP_VALUE_BYTES_MAX];
    size_t len = (size_t)sprintf(value, "%" PRIu32, c->number);
    for (; len < c->len; len++)
        value[len] = (char)('a' + (c->number + len) % 26);
    value[len] = '\0';
    return value;
}

/* Returns the length of the line. */
static int format_call(const struct step *step, const struct step_call *c, char *to)
{
    const char *key = step_keys[c->key], *other = step_keys[c->other_key], *prefix = step_prefixes[c->prefix];
    const char *value = call_value(c);
    char target[48] = "", last[32] = "", age[32] = "";
    if (c->target != TARGET_PREVIOUS)
        sprintf(target, " %s %" PRId64, c->target == TARGET_TIME ? "TIME" : "REVISION", c->moment);
    if (c->n >= 0)
        sprintf(last, " LAST %" PRId64, c->n);
    if (c->for_ms >= 0)
        sprintf(age, " FOR %" PRId64, c->for_ms);
    /* clang-format off */
    switch (c->kind) {
    case CALL_SET: return sprintf(to, "SET %s %s", key, value);
    case CALL_SET_TTL: return sprintf(to, "PSETEX %s %" PRId64 " %s", key, c->n, value);
    case CALL_MSET: return sprintf(to, "MSET %s %s %s %s", key, value, other, value);
    case CALL_INCR: return sprintf(to, "INCR %s", key);
    case CALL_APPEND: return sprintf(to, "APPEND %s %s", key, value);
    case CALL_SETRANGE: return sprintf(to, "SETRANGE %s %" PRId64 " %s", key, c->n, value);
    case CALL_DEL: return sprintf(to, "DEL %s", key);
    case CALL_RENAME: return sprintf(to, "RENAME %s %s", key, other);
    case CALL_MOVE: return sprintf(to, "MOVE %s %d", key, !step->database);
    case CALL_EXPIRE: return sprintf(to, "PEXPIRE %s %" PRId64, key, c->n);
    case CALL_PERSIST: return sprintf(to, "PERSIST %s", key);
    case CALL_HSET: return sprintf(to, "HSET %s field %" PRIu32 ".%d", key, step->id, (int)(c - step->calls));
    case CALL_REVERT: return sprintf(to, "VERSIONS REVERT %s%s", key, target);
    case CALL_FLUSHDB: return sprintf(to, "FLUSHDB");
    case CALL_FLUSHALL: return sprintf(to, "FLUSHALL");
    case CALL_SWAPDB: return sprintf(to, "SWAPDB 0 1");
    case CALL_ADD_USER: return sprintf(to, "ACL SETUSER %s on nopass ~* +@all", step_users[1 + c->skips]);
    case CALL_KEEP: return sprintf(to, "VERSIONS KEEP %s%s%s", prefix, last, age);
    case CALL_STOP: return sprintf(to, "VERSIONS STOP %s", prefix);
    case CALL_ERASE: return sprintf(to, "VERSIONS ERASE %s", key);
    case CALL_LIST: return sprintf(to, "VERSIONS LIST %s", key);
    case CALL_GET: return sprintf(to, "VERSIONS GET %s%s", key, target);
    case CALL_DIFF: return sprintf(to, "VERSIONS DIFF %s%s", prefix, target);
    default: return sprintf(to, "VERSIONS REVERTPREFIX %s%s%s", prefix, target, c->skips ? " SKIP" : "");
    }
    /* clang-format on */
}

const char *call_text(const struct step *step, const struct step_call *call)
{
    static char line[LINE_BYTES];
    struct step shown = *step;
    struct step_call *c = &shown.calls[call - step->calls];
    c->len = c->len < SHOWN_VALUE_BYTES ? c->len : SHOWN_VALUE_BYTES;
    format_call(&shown, c, line);
    return line;
}

static long encode_line(const struct step *step, const char *source, char *line, int64_t wall_ms, struct buf *to)
{
    static const struct config limits = {.max_key_bytes = 1000, .max_value_bytes = STEP_VALUE_BYTES_MAX};
    struct bytes words[WORDS_MAX] = {bytes_of_text("EVAL"), bytes_of_text(source ? source : ""), bytes_of_text("0")};
    struct encoding e = {.who = "test", .level = LEVEL_NEWEST, .database = (unsigned)step->database};
    const struct command_row *row;
    size_t n = source != NULL ? 3 : 0;
    for (char *word; (word = strsep(&line, " ")) != NULL;)
        words[n++] = bytes_of_text(word);
    commands_init();
    if (commands_prepare_at(&limits, words, n, &e, &row, wall_ms, step->id) != PREPARED_DATA) {
        fprintf(stderr, "step %" PRIu32 " is invalid: %s\n", step->id, e.error);
        abort();
    }
    return encoding_add(&e, to);
}

static long encode_transaction(const struct step *step, char *line, int64_t wall_ms, struct buf *to)
{
    struct buf commands[STEP_CALLS_MAX] = {0};
    struct bytes args[STEP_CALLS_MAX] = {0};
    for (int i = 0; i < step->n_calls; i++) {
        format_call(step, &step->calls[i], line);
        encode_line(step, NULL, line, wall_ms, &commands[i]);
        args[i] = buf_bytes(&commands[i]);
    }
    long at = command_add(to, OP_EXEC, 0, &(int64_t){step->n_calls}, 1, args, (uint32_t)step->n_calls);
    for (int i = 0; i < step->n_calls; i++)
        buf_release(&commands[i]);
    return at;
}

static long encode_command(const struct step *step, int64_t wall_ms, struct buf *to)
{
    static char line[STEP_CALLS_MAX * LINE_BYTES];
    if (step->form == FORM_TRANSACTION)
        return encode_transaction(step, line, wall_ms, to);
    char *end = line + format_call(step, &step->calls[0], line);
    if (step->form == FORM_PLAIN)
        return encode_line(step, NULL, line, wall_ms, to);
    for (int i = 1; i < step->n_calls; i++) {
        end = stpcpy(end, " ; ");
        end += format_call(step, &step->calls[i], end);
    }
    stpcpy(end, " ;");
    return encode_line(step, step->form == FORM_SCRIPT ? script : excessive_script, line, wall_ms, to);
}

long step_encode(const struct step *step, int64_t wall_ms, struct buf *to)
{
    uint8_t stamp[USER_STAMP_HEAD + AUTHOR_TEXT_BYTES_MAX] = {0};
    little_put_u64(stamp, UINT64_MAX);
    int len = sprintf((char *)stamp + USER_STAMP_HEAD, "%s%c%c%" PRIu32, step_users[step->user], 0, 0, step->id);
    long at = encode_command(step, wall_ms, to);
    return at >= 0 && command_stamp(to, (size_t)at, bytes_at(stamp, USER_STAMP_HEAD + (size_t)len)) ? at : -1;
}
