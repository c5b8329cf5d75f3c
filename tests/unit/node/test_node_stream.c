/* test_node_stream.c - streams and their groups behave like a model made of arrays, leave no part behind, do not
 * depend on wall clocks, and keep to their limits. HOLDFAST_SEED replays a run. */
#include "tests/support/store_words.h"
#include "store/ops/stream_ops.h"
#include "store/coordination/wait.h"
#include "store/store_internal.h"
#include "tests/support/unit.h"

#define IDS 2500 /* Entry i has the ID "i-0". */
#define GROUPS 2
#define CONSUMERS 3
#define PAGE 40
#define LINE_BYTES 4096
#define MIB (1u << 20)

static int64_t wall_ms;

static int setup(void **state)
{
    wall_ms = WALL_MS;
    words_setup(state);
    coord_raise_level(*state, LEVEL_THIRD);
    return 0;
}

/* The word "@" is replaced by `times` copies of `filler`. */
static struct outcome apply_filled(struct coord *f, const char *line, struct bytes filler, size_t times)
{
    struct bytes *words = calloc(WORDS_MAX + times, sizeof *words);
    size_t n = 0;
    for (size_t len; *line != '\0'; line += len + (line[len] == ' ')) {
        len = strcspn(line, " ");
        for (size_t i = 0; i < (*line == '@' ? times : 1); i++)
            words[n++] = *line == '@' ? filler : bytes_at(line, len);
    }
    struct outcome o = words_apply(f, words, n, wall_ms, 1);
    free(words);
    return o;
}

[[gnu::format(printf, 2, 3)]] static const char *run(struct coord *f, const char *format, ...)
{
    char line[LINE_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    apply_filled(f, line, text(""), 0);
    return coord_text(f);
}

static int run_int(const char *reply)
{
    char *end;
    long n = strtol(reply, &end, 10);
    assert_string_equal(end, "");
    return (int)n;
}

static void assert_refused(struct outcome o, enum refusal code)
{
    assert_int_equal(o.tag, OUTCOME_REFUSAL);
    assert_int_equal(o.n, code);
}

/* ---- Random commands against a model ---- */

struct model_group {
    int last;
    struct {
        int owner; /* 0: not pending. */
        int deliveries;
        uint64_t delivered_ms;
    } pending[IDS + 1];
};

struct model {
    struct coord *f;
    struct chance chance;
    int last;
    bool exists[IDS + 1];
    struct model_group groups[GROUPS];
    char want[COORD_TEXT_MAX];
    size_t len;
};

static int draw(struct model *m, int n)
{
    return (int)chance_below(&m->chance, (uint64_t)n);
}

/* Appends to the expected reply, after a blank unless it opens or closes an array. */
[[gnu::format(printf, 2, 3)]] static void want(struct model *m, const char *format, ...)
{
    va_list args;
    if (m->len > 0 && m->want[m->len - 1] != '[' && *format != ']')
        m->want[m->len++] = ' ';
    va_start(args, format);
    m->len += (size_t)vsnprintf(m->want + m->len, sizeof m->want - m->len, format, args);
    va_end(args);
    assert_true(m->len < sizeof m->want - 1);
}

static void check(struct model *m, const char *reply)
{
    assert_string_equal(reply, m->want);
    m->len = 0;
}

/* There are more names than the dictionary holds, and some entries are long. */
#define NAME_OF(id) (id) % 11 == 0 ? 80 : 1, (id) % 200
#define VALUE_OF(id) (id) % 17 == 0 ? 600 : (id) % 5 == 0 ? 260 : 1, (id)

static void want_entry(struct model *m, int id)
{
    if (m->exists[id])
        want(m, "['%d-0' ['f' 'v' 'n%0*d' '%0*d']]", id, NAME_OF(id), VALUE_OF(id));
    else
        want(m, "['%d-0' nil]", id);
}

static int model_length(const struct model *m)
{
    int n = 0;
    for (int id = 1; id <= m->last; id++)
        n += m->exists[id];
    return n;
}

static void step_add(struct model *m)
{
    for (int n = draw(m, 10); n > 0 && m->last < IDS; n--) {
        int id = ++m->last;
        m->exists[id] = true;
        want(m, "'%d-0'", id);
        check(m, run(m->f, "XADD s %d f v n%0*d %0*d", id, NAME_OF(id), VALUE_OF(id)));
    }
}

static void step_trim(struct model *m)
{
    int length = model_length(m), keep = draw(m, 10) == 0 ? 0 : length - draw(m, length / 4 + 1);
    assert_int_equal(run_int(run(m->f, "XTRIM s MAXLEN %d", keep)), length - keep);
    for (int id = m->last; id > 0; id--)
        m->exists[id] = m->exists[id] && keep-- > 0;
}

static void step_range(struct model *m, int from)
{
    bool is_reversed = draw(m, 2) == 0;
    want(m, "[");
    for (int id = from, n = 0; id >= 0 && id <= m->last && n < PAGE; id += is_reversed ? -1 : 1) {
        if (m->exists[id])
            want_entry(m, id);
        n += m->exists[id];
    }
    want(m, "]");
    check(m, run(m->f, is_reversed ? "XREVRANGE s %d - COUNT %d" : "XRANGE s %d + COUNT %d", from, PAGE));
    assert_int_equal(run_int(run(m->f, "XLEN s")), model_length(m));
}

static void deliver(struct model *m, struct model_group *g, int id, int owner, int deliveries)
{
    g->pending[id].owner = owner;
    g->pending[id].deliveries = deliveries;
    g->pending[id].delivered_ms = m->f->clock_ms;
}

static void step_read_new(struct model *m, int group, int consumer)
{
    struct model_group *g = &m->groups[group];
    int count = 1 + draw(m, PAGE), n = 0;
    for (int id = g->last + 1; id <= m->last && n < count; id++) {
        if (!m->exists[id])
            continue;
        if (n++ == 0)
            want(m, "[['s' [");
        want_entry(m, id);
        deliver(m, g, id, consumer, 1);
        g->last = id;
    }
    want(m, n > 0 ? "]]]" : "nil");
    check(m, run(m->f, "XREADGROUP GROUP g%d c%d COUNT %d STREAMS s >", group, consumer, count));
}

static void step_read_again(struct model *m, int group, int consumer, int after)
{
    struct model_group *g = &m->groups[group];
    want(m, "[['s' [");
    for (int id = after + 1, n = 0; id <= m->last && n < PAGE; id++) {
        if (g->pending[id].owner != consumer)
            continue;
        want_entry(m, id);
        n++;
        if (m->exists[id])
            deliver(m, g, id, consumer, g->pending[id].deliveries + 1);
    }
    want(m, "]]]");
    check(m, run(m->f, "XREADGROUP GROUP g%d c%d COUNT %d STREAMS s %d", group, consumer, PAGE, after));
}

/* COUNT goes beyond the batches in which pending entries are read and their index is changed. */
static void step_autoclaim(struct model *m, int group, int consumer, int id)
{
    struct model_group *g = &m->groups[group];
    int count = 1 + draw(m, draw(m, 4) == 0 ? 400 : 5), idle_ms = draw(m, 3000), found[IDS], n = 0;
    const char *reply = run(m->f, "XAUTOCLAIM s g%d c%d %d %d COUNT %d JUSTID", group, consumer, idle_ms, id, count);
    for (int attempts = 10 * count; id <= m->last; id++) {
        if (g->pending[id].owner == 0)
            continue;
        if (n == count || attempts-- == 0)
            break;
        if (!m->exists[id] || m->f->clock_ms - g->pending[id].delivered_ms >= (uint64_t)idle_ms) {
            deliver(m, g, id, m->exists[id] ? consumer : 0, g->pending[id].deliveries);
            found[n++] = id;
        }
    }
    want(m, "['%d-0'", id <= m->last ? id : 0);
    for (int exists = 1; exists >= 0; exists--) {
        want(m, "[");
        for (int i = 0; i < n; i++)
            if (m->exists[found[i]] == exists)
                want(m, "'%d-0'", found[i]);
        want(m, "]");
    }
    want(m, "]");
    check(m, reply);
}

static void step_claim(struct model *m, int group, int consumer, int id)
{
    struct model_group *g = &m->groups[group];
    want(m, "[");
    if (m->exists[id])
        want_entry(m, id);
    want(m, "]");
    deliver(m, g, id, m->exists[id] ? consumer : 0, g->pending[id].owner != 0 ? g->pending[id].deliveries + 1 : 2);
    check(m, run(m->f, "XCLAIM s g%d c%d 0 %d FORCE", group, consumer, id));
}

/* consumer 0: all. */
static void check_pending(struct model *m, int group, int consumer, int from, int count)
{
    const struct model_group *g = &m->groups[group];
    char name[8] = "";
    want(m, "[");
    for (int id = from, n = 0; id <= m->last && n < count; id++) {
        if (g->pending[id].owner == 0 || (consumer != 0 && g->pending[id].owner != consumer))
            continue;
        want(m, "['%d-0' 'c%d' %d %d]", id, g->pending[id].owner, (int)(m->f->clock_ms - g->pending[id].delivered_ms),
             g->pending[id].deliveries);
        n++;
    }
    want(m, "]");
    if (consumer != 0)
        snprintf(name, sizeof name, " c%d", consumer % 10);
    check(m, run(m->f, "XPENDING s g%d %d + %d%s", group, from, count, name));
}

static void step_delete_consumer(struct model *m, int group, int consumer)
{
    struct model_group *g = &m->groups[group];
    int n = 0;
    for (int id = 1; id <= m->last; id++) {
        n += g->pending[id].owner == consumer;
        g->pending[id].owner *= g->pending[id].owner != consumer;
    }
    assert_int_equal(run_int(run(m->f, "XGROUP DELCONSUMER s g%d c%d", group, consumer)), n);
}

static void step_replace_group(struct model *m, int group)
{
    m->groups[group] = (struct model_group){0};
    assert_string_equal(run(m->f, "XGROUP DESTROY s g%d", group), "1");
    assert_string_equal(run(m->f, "XGROUP CREATE s g%d 0", group), "OK");
}

static void step_seldom(struct model *m, int group, int consumer, int id)
{
    switch (draw(m, 6)) {
    case 0:
        step_trim(m);
        break;
    case 1:
        step_delete_consumer(m, group, consumer);
        break;
    case 2:
        step_replace_group(m, group);
        break;
    case 3:
        m->groups[group].last = id;
        assert_string_equal(run(m->f, "XGROUP SETID s g%d %d", group, id), "OK");
        break;
    case 4:
        assert_string_equal(run(m->f, "COPY s copy"), "1");
        assert_string_equal(run(m->f, "RENAME copy s"), "OK");
        break;
    default:
        coord_pass(m->f, 0);
    }
}

static void step(struct model *m)
{
    int group = draw(m, GROUPS), consumer = 1 + draw(m, CONSUMERS), id = draw(m, m->last + 1), choice = draw(m, 30);
    m->f->clock_ms += (uint64_t)draw(m, 20);
    wall_ms = WALL_MS + draw(m, 2000000) - 1000000;
    if (choice < 8) {
        step_add(m);
    } else if (choice < 13) {
        step_read_new(m, group, consumer);
    } else if (choice < 15) {
        step_read_again(m, group, consumer, id);
    } else if (choice < 17) {
        step_autoclaim(m, group, consumer, id);
    } else if (choice < 19) {
        step_claim(m, group, consumer, id);
    } else if (choice < 21) {
        assert_int_equal(run_int(run(m->f, "XDEL s %d %d", id, id)), m->exists[id]);
        m->exists[id] = false;
    } else if (choice < 24) {
        assert_int_equal(run_int(run(m->f, "XACK s g%d %d", group, id)), m->groups[group].pending[id].owner != 0);
        m->groups[group].pending[id].owner = 0;
    } else if (choice < 27) {
        check_pending(m, group, draw(m, CONSUMERS + 1), id, 1 + draw(m, 200));
    } else if (choice < 29) {
        step_range(m, id);
    } else {
        step_seldom(m, group, consumer, id);
    }
}

TEST(random_commands_agree_with_the_model)
{
    struct model *m = calloc(1, sizeof *m);
    m->f = *state;
    m->chance.state = fixture_seed();
    for (int group = 0; group < GROUPS; group++)
        assert_string_equal(run(m->f, "XGROUP CREATE s g%d 0 MKSTREAM", group), "OK");
    while (m->last < IDS)
        step(m);
    coord_reopen(m->f);
    for (int i = 0; i < 100; i++)
        step(m);

    /* Without entries and groups, only the two roots remain, and they hold nothing. */
    run(m->f, "XTRIM s MAXLEN 0");
    for (int group = 0; group < GROUPS; group++)
        assert_string_equal(run(m->f, "XGROUP DESTROY s g%d", group), "1");
    const struct row *row = rows_get_in(m->f->store->rows, SPACE_KEYS, "s", 1);
    assert_int_equal(parts_head_read(row->value).bytes, 0);
    assert_string_equal(run(m->f, "DEL s"), "1");
    assert_no_parts(m->f);
    free(m);
}

/* ---- Clocks ---- */

TEST(generated_ids_increase_when_the_wall_clock_goes_back)
{
    struct coord *f = *state;
    wall_ms = 5000;
    assert_string_equal(run(f, "XADD s * f v"), "'5000-0'");
    wall_ms = 3000;
    assert_string_equal(run(f, "XADD s * f v"), "'5000-1'");
    assert_string_equal(run(f, "XADD s 5000-18446744073709551615 f v"), "'5000-18446744073709551615'");
    assert_string_equal(run(f, "XADD s * f v"), "'5001-0'");
    wall_ms = 7000; /* A script has the time of its log entry. */
    assert_string_equal(run(f, "EVAL return(redis.call('XADD','s','*','f','v')) 0"), "'7000-0'");
}

TEST(idle_times_ignore_the_wall_clock)
{
    struct coord *f = *state;
    wall_ms = 5000000;
    run(f, "XADD s 1 f v");
    run(f, "XGROUP CREATE s g 0");
    run(f, "XREADGROUP GROUP g a STREAMS s >");
    f->clock_ms += 70;
    wall_ms = 9000000;
    assert_string_equal(run(f, "XCLAIM s g b 71 1 JUSTID"), "[]");
    assert_string_equal(run(f, "XREADGROUP GROUP g a STREAMS s >"), "nil");
    f->clock_ms += 30;
    assert_string_equal(
        run(f, "XINFO CONSUMERS s g"),
        "[{name: 'a', pending: 1, idle: 30, inactive: 100} {name: 'b', pending: 0, idle: 30, inactive: -1}]");
    assert_non_null(strstr(run(f, "XINFO STREAM s FULL"), "seen-time: 9000000, active-time: 5000000"));

    /* An idle time may be longer than the cluster has existed. */
    assert_string_equal(run(f, "XCLAIM s g b 100 1 TIME 1000000 JUSTID"), "['1-0']");
    assert_string_equal(run(f, "XPENDING s g - + 1"), "[['1-0' 'b' 8000000 1]]");
}

/* ---- Sizes and limits ---- */

static void fill(struct coord *f, int n)
{
    char script[128];
    snprintf(script, sizeof script, "for i=1,%d do redis.call('XADD','s','*','temperature',i%%90,'sensor',7) end", n);
    assert_int_equal(apply_filled(f, "EVAL @ 0", text(script), 1).tag, OUTCOME_NIL);
}

TEST(field_names_are_stored_once)
{
    struct coord *f = *state;
    fill(f, 2000);
    assert_in_range(run_int(run(f, "MEMORY USAGE s")) / 2000, 10, 30); /* The names alone have 17. */
}

TEST(approximate_trimming_removes_whole_blocks)
{
    struct coord *f = *state;
    fill(f, 1050);
    assert_string_equal(run(f, "XTRIM s MAXLEN ~ 951"), "0");
    assert_string_equal(run(f, "XTRIM s MAXLEN ~ 800"), "200");
    assert_string_equal(run(f, "XTRIM s MAXLEN ~ 0 LIMIT 399"), "300");
    assert_string_equal(run(f, "XTRIM s MAXLEN ~ 0"), "550");
    for (int i = 0; i < 9; i++) /* Two of these fill a block. */
        run(f, "XADD s MAXLEN ~ 2 * f %03000d", 0);
    assert_in_range(run_int(run(f, "XLEN s")), 2, 3);
}

TEST(deliveries_stop_at_the_limit_and_lose_nothing)
{
    struct coord *f = *state;
    struct bytes value = bytes_at(calloc(9, MIB), 9 * MIB);
    for (int i = 0; i < 3; i++)
        apply_filled(f, "XADD s 1-* f @", value, 1);
    run(f, "XGROUP CREATE s g 0");
    apply_filled(f, "XREADGROUP GROUP g a STREAMS s s > >", value, 0);
    assert_string_equal(run(f, "XPENDING s g"), "[2 '1-0' '1-1' [['a' '2']]]");
    apply_filled(f, "XREADGROUP GROUP g a STREAMS s >", value, 0);
    assert_int_equal(apply_filled(f, "XCLAIM s g b 0 1-0 1-1 1-2", value, 0).n, 2);
    assert_string_equal(run(f, "XPENDING s g"), "[3 '1-0' '1-2' [['a' '1'] ['b' '2']]]");
    apply_filled(f, "XAUTOCLAIM s g c 0 -", value, 0);
    assert_string_equal(run(f, "XPENDING s g"), "[3 '1-0' '1-2' [['a' '1'] ['c' '2']]]");
    free((void *)value.base);
}

TEST(one_command_delivers_a_limited_number_of_entries)
{
    struct coord *f = *state;
    for (int n = 0; n <= STREAM_BATCH_MAX; n += 5000)
        fill(f, 5000);
    run(f, "XGROUP CREATE s g 0");
    apply_filled(f, "XREADGROUP GROUP g a STREAMS s >", text(""), 0);
    assert_non_null(strstr(run(f, "XINFO GROUPS s"), "entries-read: 50000, lag: 5000"));
    apply_filled(f, "XREADGROUP GROUP g a STREAMS s >", text(""), 0);
    apply_filled(f, "XAUTOCLAIM s g b 0 - COUNT 1000000 JUSTID", text(""), 0);
    assert_non_null(strstr(run(f, "XPENDING s g"), "[['a' '5000'] ['b' '50000']]"));
    assert_string_equal(run(f, "XGROUP DELCONSUMER s g b"), "50000");
    assert_string_equal(run(f, "DEL s"), "1");
    assert_no_parts(f);
}

TEST(a_group_read_that_may_not_wait_creates_no_consumer)
{
    struct coord *f = *state;
    run(f, "XGROUP CREATE s g 0 MKSTREAM");
    for (int i = 0; i < WAIT_QUEUE_MAX; i++)
        assert_int_equal(apply_filled(f, "XREADGROUP GROUP g a BLOCK 0 STREAMS s >", text(""), 0).tag, OUTCOME_LATER);
    uint64_t revision = store_revision(f->store);
    assert_int_equal(run(f, "XREADGROUP GROUP g b BLOCK 0 STREAMS s >")[0], '!');
    assert_int_equal(store_revision(f->store), revision);
    assert_string_equal(run(f, "XREADGROUP GROUP g b BLOCK 0 STREAMS s 0"), "[['s' []]]");
    run(f, "XADD s 1 f v");
    assert_string_equal(run(f, "XREADGROUP GROUP g b BLOCK 0 STREAMS s >"), "[['s' [['1-0' ['f' 'v']]]]]");
}

TEST(requests_beyond_a_limit_change_nothing)
{
    struct coord *f = *state;
    struct bytes zeros = bytes_at(calloc(10, MIB), 10 * MIB), name = bytes_at(zeros.base, STREAM_NAME_BYTES_MAX + 1);
    run(f, "XADD s 1 f v");
    run(f, "XGROUP CREATE s g 0");
    uint64_t revision = store_revision(f->store);
    assert_refused(apply_filled(f, "XADD s * f @", zeros, 3), REFUSAL_STREAM_ENTRY_TOO_LARGE);
    assert_refused(apply_filled(f, "XGROUP CREATE new @ 0 MKSTREAM", name, 1), REFUSAL_STREAM_NAME_TOO_LONG);
    assert_refused(apply_filled(f, "XGROUP CREATECONSUMER s g @", name, 1), REFUSAL_STREAM_NAME_TOO_LONG);
    assert_refused(apply_filled(f, "XREADGROUP GROUP g @ STREAMS s >", name, 1), REFUSAL_STREAM_NAME_TOO_LONG);
    assert_refused(apply_filled(f, "XCLAIM s g @ 0 1", name, 1), REFUSAL_STREAM_NAME_TOO_LONG);
    assert_refused(apply_filled(f, "XPENDING s @", zeros, 1), REFUSAL_STREAM_NO_GROUP);
    assert_refused(apply_filled(f, "XDEL s @", text("1"), STREAM_BATCH_MAX + 1), REFUSAL_STREAM_TOO_MANY_IDS);
    assert_refused(apply_filled(f, "XCLAIM s g c 0 @", text("1"), STREAM_CLAIM_IDS_MAX + 1),
                   REFUSAL_STREAM_TOO_MANY_IDS);
    assert_refused(apply_filled(f, "XREADGROUP GROUP g c STREAMS @", text("s"), 2 * STREAM_READ_GROUP_KEYS_MAX + 2),
                   REFUSAL_STREAM_TOO_MANY_KEYS);
    assert_refused(apply_filled(f, "XREADGROUP GROUP g c STREAMS s s > x", name, 0), REFUSAL_STREAM_INVALID_ID);
    assert_int_equal(store_revision(f->store), revision);

    name.len = STREAM_NAME_BYTES_MAX;
    assert_int_equal(apply_filled(f, "XGROUP CREATE s @ 0", name, 1).tag, OUTCOME_OK);
    assert_int_equal(apply_filled(f, "XREADGROUP GROUP @ STREAMS s >", name, 2).n, 1);
    assert_int_equal(apply_filled(f, "XGROUP DELCONSUMER s @", name, 2).n, 1);
    free((void *)zeros.base);
}

int main(void)
{
    return unit_run(setup, coord_teardown);
}
