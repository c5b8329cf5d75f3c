/* test_node_zset.c - sorted sets behave like a sorted array, store a long member once, and leave no part behind; and
 * scores are read and written as in Valkey. HOLDFAST_SEED replays a run. */
#include "tests/support/store_words.h"
#include "store/text/number.h"
#include "store/text/score.h"
#include "store/ops/zset_ops.h"
#include "store/store_internal.h"
#include "tests/support/unit.h"
#include <math.h>
#include <stdcountof.h>

#define MEMBERS 3000
#define MEMBER_BYTES_MAX 5000
#define ID_DIGITS 5

static int setup(void **state)
{
    words_setup(state);
    coord_raise_level(*state, LEVEL_THIRD);
    return 0;
}

/* Leaves the outcome in f->out. */
static void apply_words(struct coord *f, const struct bytes *words, size_t n)
{
    words_apply(f, words, n, WALL_MS, f->clock_ms);
}

static struct outcome next_outcome(const struct coord *f, size_t *at)
{
    struct outcome o;
    size_t used = outcome_next(f->out.base + *at, f->out.len - *at, &o);
    assert_true(used > 0);
    *at += used;
    return o;
}

static struct outcome first_outcome(const struct coord *f)
{
    return next_outcome(f, &(size_t){0});
}

static double score_in(struct outcome o)
{
    double score;
    assert_true(score_read(bytes_at(o.bytes, o.len), &score));
    return score;
}

/* ---- Scores ---- */

/* The texts are the replies of Valkey 8.0. */
TEST_WITH(scores_are_written_as_in_valkey, NULL, NULL)
{
    static const char *const texts[] = {"0",
                                        "-0",
                                        "inf",
                                        "-inf",
                                        "0.1",
                                        "-2.5",
                                        "0.30000000000000004",
                                        "1798248000000000",
                                        "1234567890123456.5",
                                        "4611686018427387904",
                                        "4611686018427389000",
                                        "5e+18",
                                        "1.23456789e+19",
                                        "1e+21",
                                        "99999999999999990000000",
                                        "123456789012345690000000",
                                        "1.7976931348623157e+308",
                                        "0.000001",
                                        "1e-7",
                                        "1.234e-5",
                                        "0.0012345678",
                                        "1.23456789012345e-4",
                                        "9.5367431640625e-7",
                                        "5e-324"};
    for (size_t i = 0; i < countof(texts); i++) {
        char out[SCORE_TEXT_BYTES_MAX];
        out[score_write(out, strtod(texts[i], NULL))] = '\0';
        assert_string_equal(out, texts[i]);
    }
}

TEST_WITH(every_score_reads_back_equal, NULL, NULL)
{
    struct chance chance = {fixture_seed()};
    for (int i = 0; i < 30000; i++) {
        char out[SCORE_TEXT_BYTES_MAX];
        uint64_t bits = chance_next(&chance);
        double score = (double)(int64_t)bits / pow(10, (double)(bits % 22)), back;
        if (i % 3 == 0)
            memcpy(&score, &bits, sizeof score);
        else if (i % 3 == 1)
            score = (double)(bits >> bits % 64) / 1000;
        if (isnan(score))
            continue;
        out[score_write(out, score)] = '\0';
        assert_true(score_read(text(out), &back));
        assert_true(back == score && strtod(out, NULL) == score);
    }
}

TEST_WITH(bounds_are_more_tolerant_than_scores, NULL, NULL)
{
    static const char *const only_bounds[] = {"", "(", "(1", " 1", "1e400", "1e-400"};
    static const char *const neither[] = {"-", ".", "-.", "1.2.3", "1 ", "nan", "((1", "1x", "--1"};
    double score;
    bool is_exclusive;
    for (size_t i = 0; i < countof(only_bounds); i++) {
        assert_false(score_read(text(only_bounds[i]), &score));
        assert_true(score_read_bound(text(only_bounds[i]), &score, &is_exclusive));
        assert_int_equal(is_exclusive, only_bounds[i][0] == '(');
    }
    for (size_t i = 0; i < countof(neither); i++)
        assert_false(score_read(text(neither[i]), &score) || score_read_bound(text(neither[i]), &score, &is_exclusive));
}

/* ---- Random commands against a model ---- */

/* Member i sorts before member i + 1. */
struct model {
    struct coord *f;
    struct chance chance;
    size_t shared_len; /* All members begin with so many equal bytes. */
    unsigned n_scores;
    double scores[MEMBERS]; /* NaN: the member is absent. */
    unsigned order[MEMBERS], n;
    char member[MEMBER_BYTES_MAX];
};

static unsigned below(struct model *m, unsigned n)
{
    return (unsigned)chance_below(&m->chance, n);
}

/* Some lengths lie on both sides of the limit for a short member. */
static struct bytes member_of(struct model *m, unsigned i)
{
    size_t tail = i % 41 == 0 ? 4000 : i % 11 == 0 ? 238 + i % 7 : i % 7;
    memset(m->member, 'm', m->shared_len + ID_DIGITS + tail);
    for (unsigned digit = ID_DIGITS, rest = i; digit > 0; rest /= 10)
        m->member[m->shared_len + --digit] = (char)('0' + rest % 10);
    return bytes_at(m->member, m->shared_len + ID_DIGITS + tail);
}

static unsigned id_in(struct model *m, struct outcome o)
{
    unsigned i = 0;
    assert_true(o.len >= m->shared_len + ID_DIGITS);
    for (size_t digit = 0; digit < ID_DIGITS; digit++)
        i = i * 10 + (unsigned)(o.bytes[m->shared_len + digit] - '0');
    assert_true(i < MEMBERS && bytes_equal(bytes_at(o.bytes, o.len), member_of(m, i)));
    return i;
}

static double any_score(struct model *m)
{
    return ((double)below(m, m->n_scores) - (m->n_scores - 1) / 2.0) / 4;
}

static void forget(struct model *m, unsigned rank, unsigned n)
{
    for (unsigned i = rank; i < rank + n; i++)
        m->scores[m->order[i]] = NAN;
    m->n -= n;
    memmove(m->order + rank, m->order + rank + n, (m->n - rank) * sizeof *m->order);
}

/* The number of members that come before this score and member. */
static unsigned rank_of(const struct model *m, double score, unsigned i)
{
    unsigned rank = 0;
    for (; rank < m->n; rank++) {
        double here = m->scores[m->order[rank]];
        if (here > score || (here == score && m->order[rank] >= i))
            break;
    }
    return rank;
}

/* Runs a command in which "@" stands for member i, and "[@" and "(@" for bounds. Returns the first outcome. */
[[gnu::format(printf, 3, 4)]] static struct outcome run(struct model *m, unsigned i, const char *format, ...)
{
    static char bound[MEMBER_BYTES_MAX + 1];
    struct bytes words[WORDS_MAX], member = member_of(m, i);
    char line[200], *rest = line;
    size_t n = 0;
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    memcpy(bound + 1, member.base, member.len);
    for (char *word; (word = strsep(&rest, " ")) != NULL; n++) {
        words[n] = word[0] == '@' ? member : word[1] == '@' ? bytes_at(bound, member.len + 1) : text(word);
        if (word[1] == '@')
            bound[0] = word[0];
    }
    apply_words(m->f, words, n);
    return first_outcome(m->f);
}

/* The reply has n members with their scores, from that rank on. */
static void assert_items(struct model *m, unsigned rank, unsigned n, bool is_reversed)
{
    size_t at = 0;
    assert_int_equal(next_outcome(m->f, &at).n, 2 * n);
    for (unsigned k = 0; k < n; k++) {
        unsigned i = m->order[rank + (is_reversed ? n - 1 - k : k)];
        assert_int_equal(id_in(m, next_outcome(m->f, &at)), i);
        assert_true(score_in(next_outcome(m->f, &at)) == m->scores[i]);
    }
}

static void add_any(struct model *m)
{
    unsigned i = below(m, MEMBERS);
    double score = any_score(m);
    assert_int_equal(run(m, i, "ZADD z CH %.17g @", score).n, m->scores[i] != score);
    if (!isnan(m->scores[i]))
        forget(m, rank_of(m, m->scores[i], i), 1);
    unsigned rank = rank_of(m, score, i);
    memmove(m->order + rank + 1, m->order + rank, (m->n++ - rank) * sizeof *m->order);
    m->order[rank] = i;
    m->scores[i] = score;
}

static void remove_any(struct model *m)
{
    unsigned i = below(m, MEMBERS);
    assert_int_equal(run(m, i, "ZREM z @").n, !isnan(m->scores[i]));
    if (!isnan(m->scores[i]))
        forget(m, rank_of(m, m->scores[i], i), 1);
}

static void pop_some(struct model *m)
{
    unsigned wanted = 1 + below(m, 3), n = wanted < m->n ? wanted : m->n;
    bool is_max = below(m, 2) == 0;
    run(m, 0, "%s z %u", is_max ? "ZPOPMAX" : "ZPOPMIN", wanted);
    assert_items(m, is_max ? m->n - n : 0, n, is_max);
    forget(m, is_max ? m->n - n : 0, n);
}

static void remove_range(struct model *m, unsigned most)
{
    unsigned rank = below(m, m->n + 1), wanted = 1 + below(m, most), n = wanted < m->n - rank ? wanted : m->n - rank;
    assert_int_equal(run(m, 0, "ZREMRANGEBYRANK z %u %u", rank, rank + wanted - 1).n, n);
    forget(m, rank, n);
}

static void check_member(struct model *m)
{
    unsigned i = below(m, MEMBERS);
    size_t at = 0;
    bool exists = run(m, i, "ZRANK z @ WITHSCORE").tag == OUTCOME_ARRAY;
    assert_int_equal(exists, !isnan(m->scores[i]));
    if (!exists)
        return;
    next_outcome(m->f, &at);
    assert_int_equal(next_outcome(m->f, &at).n, rank_of(m, m->scores[i], i));
    assert_true(score_in(next_outcome(m->f, &at)) == m->scores[i]);
}

static void check_ranges(struct model *m)
{
    double low = any_score(m), high = any_score(m);
    unsigned first = rank_of(m, low, 0), end = rank_of(m, high, 0), n = end > first ? end - first : 0;
    assert_int_equal(run(m, 0, "ZCOUNT z %.17g (%.17g", low, high).n, n);
    end = rank_of(m, high, MEMBERS);
    unsigned skipped = below(m, end + 1), taken = end - skipped < 5 ? end - skipped : 5;
    run(m, 0, "ZRANGE z %.17g -inf BYSCORE REV LIMIT %u 5 WITHSCORES", high, skipped);
    assert_items(m, end - skipped - taken, taken, true);
    if (m->n_scores > 1)
        return;
    unsigned i = below(m, MEMBERS);
    assert_int_equal(run(m, i, "ZLEXCOUNT z - (@").n, rank_of(m, low, i));
    assert_int_equal(run(m, i, "ZLEXCOUNT z (@ +").n, m->n - rank_of(m, low, i + 1));
}

/* ZRANGE reads one tree, and ZSCAN the other. */
static void check_all(struct model *m, const char *key)
{
    bool seen[MEMBERS] = {false};
    unsigned n = 0;
    char cursor[NUMBER_INT_BYTES_MAX + 1] = "0";
    run(m, 0, "ZRANGE %s 0 -1 WITHSCORES", key);
    assert_items(m, 0, m->n, false);
    do {
        size_t at = 0;
        run(m, 0, "ZSCAN %s %s COUNT 200", key, cursor);
        next_outcome(m->f, &at);
        struct outcome next = next_outcome(m->f, &at);
        snprintf(cursor, sizeof cursor, "%.*s", (int)next.len, next.bytes);
        for (int64_t left = next_outcome(m->f, &at).n; left > 0; left -= 2, n++) {
            unsigned i = id_in(m, next_outcome(m->f, &at));
            assert_true(!seen[i] && score_in(next_outcome(m->f, &at)) == m->scores[i]);
            seen[i] = true;
        }
    } while (strcmp(cursor, "0") != 0);
    assert_int_equal(n, m->n);
}

static void one_round(struct model *m)
{
    for (int step = 0; step < 1500; step++) {
        add_any(m);
        if (step % 8 == 0)
            (below(m, 2) == 0 ? remove_any : pop_some)(m);
        if (step % 8 == 4)
            (below(m, 2) == 0 ? check_member : check_ranges)(m);
        if (step % 200 == 0)
            remove_range(m, 15);
    }
    check_all(m, "z");
    remove_range(m, m->n);
    check_all(m, "z");
}

static void run_model(struct coord *f, size_t shared_len, unsigned n_scores)
{
    struct model *m = calloc(1, sizeof *m);
    *m = (struct model){.f = f, .chance = {fixture_seed()}, .shared_len = shared_len, .n_scores = n_scores};
    for (size_t i = 0; i < MEMBERS; i++)
        m->scores[i] = NAN;
    for (int round = 0; round < 3; round++)
        one_round(m);
    assert_int_equal(run(m, 0, "ZUNIONSTORE copy 2 z z AGGREGATE MAX").n, m->n);
    assert_int_equal(run(m, 0, "ZINTERSTORE copy 2 copy z WEIGHTS 3 -2").n, m->n);
    assert_int_equal(run(m, 0, "ZINTERCARD 2 copy z").n, m->n);
    coord_reopen(f);
    check_all(m, "copy");
    assert_int_equal(run(m, 0, "ZDIFFSTORE copy 2 copy z").n, 0);
    while (m->n > 0)
        remove_range(m, m->n);
    assert_string_equal(say(f, 0, "DBSIZE"), "0");
    assert_no_parts(f);
    free(m);
}

TEST(distinct_scores_match_the_model)
{
    run_model(*state, 0, 1000000);
}

TEST(few_scores_and_long_members_match_the_model)
{
    run_model(*state, 300, 5);
}

TEST(equal_scores_match_the_model)
{
    run_model(*state, 100, 1);
}

/* ---- Sizes and costs ---- */

static void add_numbered(struct coord *f, const char *key, unsigned n)
{
    static char numbers[1000][NUMBER_INT_BYTES_MAX];
    static struct bytes words[2002];
    words[0] = text("ZADD");
    words[1] = text(key);
    for (unsigned first = 0; first < n; first += 1000) {
        for (unsigned i = 0; i < 1000; i++)
            words[2 + 2 * i] = words[3 + 2 * i] = bytes_at(numbers[i], number_write_int(numbers[i], first + i));
        apply_words(f, words, 2002);
    }
}

/* Each changed row takes one revision. */
TEST(a_large_sorted_set_changes_few_rows)
{
    struct coord *f = *state;
    add_numbered(f, "z", 30000);
    uint64_t before = f->store->revision;
    assert_string_equal(say(f, 0, "ZADD z 15000.5 new"), "1");
    assert_string_equal(say(f, 0, "ZPOPMIN z"), "['0' #0]");
    assert_in_range(f->store->revision - before, 10, 20);
    before = f->store->revision;
    assert_string_equal(say(f, 0, "ZADD z 7 7"), "0");
    assert_string_equal(say(f, 0, "ZREMRANGEBYSCORE z -inf 0"), "0");
    assert_int_equal(f->store->revision, before);

    assert_string_equal(say(f, 0, "ZREMRANGEBYSCORE z 3 (29998"), "29996");
    assert_in_range(f->store->revision - before, 1, 2000);
    assert_string_equal(say(f, 0, "ZMSCORE z 2 3 new 29997 29998"), "[#2 nil nil nil #29998]");
    assert_string_equal(say(f, 0, "ZPOPMAX z 9"), "['29999' #29999 '29998' #29998 '2' #2 '1' #1]");
    assert_no_parts(f);
}

static void add_large_members(struct coord *f, const char *key, char first, unsigned n, size_t len)
{
    char *member = calloc(1, len);
    for (unsigned i = 0; i < n; i++) {
        member[0] = (char)(first + i);
        apply_words(f, (struct bytes[]){text("ZINCRBY"), text(key), text("1"), bytes_at(member, len)}, 4);
    }
    free(member);
}

static bool add_row_bytes(void *ctx, const struct row *row)
{
    *(size_t *)ctx += row->value_len;
    return true;
}

TEST(a_long_member_is_stored_once)
{
    size_t stored = 0;
    struct coord *f = *state;
    add_large_members(f, "z", 'a', 20, 50000);
    add_large_members(f, "z", 'a', 20, 50000);
    rows_walk_in(f->store->rows, SPACE_PARTS, 0, add_row_bytes, &stored);
    assert_in_range(stored, 20 * 50000, 21 * 50000);
    assert_in_range(atoll(say(f, 0, "MEMORY USAGE z")), 20 * 50000, 23 * 50000);
    assert_string_equal(say(f, 0, "ZCOUNT z 2 2"), "20");
}

TEST(limits_are_met_before_anything_changes)
{
    struct coord *f = *state;
    const size_t len = 7 << 20;
    add_large_members(f, "z", 'a', 7, len);
    say(f, 0, "SET to old");
    apply_words(f, (struct bytes[]){text("ZRANGESTORE"), text("to"), text("z"), text("0"), text("-1")}, 5);
    assert_int_equal(first_outcome(f).n, REFUSAL_RESULT_TOO_LARGE);
    assert_string_equal(say(f, 0, "GET to"), "'old'");
    say(f, 0, "ZRANDMEMBER z -262145");
    assert_int_equal(first_outcome(f).n, REFUSAL_TOO_MANY_MEMBERS_DRAWN);
    apply_words(f, (struct bytes[]){text("ZPOPMIN"), text("z"), text("7")}, 3);
    assert_int_equal(first_outcome(f).n, 2 * (ZSET_POP_BYTES_MAX / len + 1));
    assert_string_equal(say(f, 0, "ZCARD z"), "4");
}

TEST(a_union_beyond_the_work_limit_changes_nothing)
{
    struct coord *f = *state;
    static struct bytes words[3 + 6000];
    add_numbered(f, "z", 1000);
    for (size_t i = 0; i < countof(words); i++)
        words[i] = text(i == 0 ? "ZUNIONSTORE" : i == 2 ? "6000" : "z");
    apply_words(f, words, countof(words));
    assert_int_equal(first_outcome(f).n, REFUSAL_WORK_LIMIT);
    assert_string_equal(say(f, 0, "ZSCORE z 999"), "#999");
}

int main(void)
{
    return unit_run(setup, coord_teardown);
}
