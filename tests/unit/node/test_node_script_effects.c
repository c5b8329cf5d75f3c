/* test_node_script_effects.c - dry runs of scripts with the real commands, and the replay of their effects. */
#include "tests/support/job_words.h"
#include "store/codec/feed.h"
#include "store/script/stored.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

#define PENDING_MAX 4
#define ENTRY_BYTES (1u << 20)

/* The words of the line are separated by "|". */
static void add_command(struct buf *b, const char *line)
{
    struct bytes words[WORDS_MAX];
    size_t n = 0;
    for (const char *at = line, *end = at; *end != '\0'; at = end + 1) {
        end = strchrnul(at, '|');
        words[n++] = bytes_at(at, (size_t)(end - at));
    }
    words_encode(b, words, n, WALL_MS, 1);
}

static void add_transaction(struct buf *b, const char *first, const char *second)
{
    struct buf inner = {0};
    add_command(&inner, first);
    size_t middle = inner.len;
    add_command(&inner, second);
    const struct bytes args[] = {bytes_at(inner.base, middle), bytes_at(inner.base + middle, inner.len - middle)};
    command_add(b, OP_EXEC, 0, &(int64_t){2}, 1, args, 2);
    buf_release(&inner);
}

static struct buf begin_batch(uint64_t seq, uint32_t n)
{
    struct buf b = {0};
    batch_begin(&b, 1, 1, seq);
    batch_set_count(b.base, n);
    batch_stamp(b.base, 10 * seq);
    return b;
}

static struct buf batch_of(uint64_t seq, const char *line)
{
    struct buf b = begin_batch(seq, 1);
    add_command(&b, line);
    return b;
}

/* Replaces the batch by its entry, for the position after the pending entries. */
static void record(struct coord *f, const struct buf *pending, size_t n_pending, size_t bytes_max, struct buf *batch)
{
    struct buf entry = {0};
    uint64_t before = store_fingerprint(f->store);
    assert_int_equal(store_dry_run_begin(f->store), 0);
    for (size_t i = 0; i < n_pending; i++)
        assert_int_equal(store_dry_run_replay(f->store, buf_bytes(&pending[i])), 0);
    assert_int_equal(store_dry_run_record(f->store, buf_bytes(batch), bytes_max, &entry), 0);
    assert_int_equal(store_dry_run_end(f->store), 0);
    assert_int_equal(store_fingerprint(f->store), before);
    assert_true(entry.len <= bytes_max);
    assert_invariants(f);
    buf_release(batch);
    *batch = entry;
}

/* Frees the entry. */
static void apply(struct coord *f, struct buf *entry)
{
    enum store_applied became;
    f->out.len = 0;
    assert_int_equal(store_apply(f->store, store_applied(f->store) + 1, 1, entry->base, entry->len, &f->out, &became),
                     0);
    buf_release(entry);
}

static bool was_cut(const struct coord *f)
{
    return outcome_is_refusal(f->out.base, f->out.len, REFUSAL_BATCH_CUT);
}

static const char *const lines[] = {
    "SET|a|1",
    "INCR|a",
    "SET|b|x|PX|25",
    "FLUSHALL",
    "FLUSHDB",
    "SWAPDB|0|1",
    "SCRIPT|FLUSH",
    "SCRIPT|LOAD|return 1",
    "EVALSHA|e0e1f9fabfc9d4800c877a703b823ac0578ff8db|0",
    "BLPOP|list|0",
    "EVAL|return redis.call('SET', 'b', table.concat(redis.call('KEYS', '*')) .. redis.call('PTTL', 'b'))|0",
    "EVAL|for i = 1, 300 do redis.call('ZADD', 'z', i, redis.call('INCR', 'a')) end return redis.call('ZCARD', 'z')|0",
    "EVAL|redis.call('RPUSH', 'list', 1, 2) return redis.call('BLPOP', 'list', 0)|0",
    "EVAL|redis.call('RPUSH', 'list', 3) local t = {} t[1] = t return t|0",
    "EVAL|redis.call('DEL', 'z') error('after a write')|0",
    "EVAL|redis.call('INCR', 'a') redis.call('QUEUE', 'COMPLETE', 'q', 'none', 1)|0",
    "EVAL|redis.call('SELECT', 1) return redis.call('APPEND', 'a', redis.call('DBSIZE'))|0",
    "EVAL_RO|return redis.call('VLIST', '')|0",
};

static struct buf some_batch(struct chance *chance, uint64_t seq)
{
    const size_t n_lines = countof(lines);
    uint32_t n = 1 + (uint32_t)chance_below(chance, 3);
    struct buf b = begin_batch(seq, n);
    for (uint32_t i = 0; i < n; i++) {
        const char *line = lines[chance_below(chance, n_lines)];
        if (chance_below(chance, 4) == 0)
            add_transaction(&b, line, lines[chance_below(chance, n_lines)]);
        else
            add_command(&b, line);
    }
    return b;
}

/* One store applies each entry at once. The other runs ahead of its log, and has rows that are only on disk. */
TEST(a_dry_run_over_pending_entries_equals_one_after_them)
{
    struct coord *ahead = *state, *prompt;
    struct chance chance = {fixture_seed()};
    struct buf pending[PENDING_MAX], expected = {0}, found = {0};
    job_words_setup_level_4((void **)&prompt);
    for (uint64_t seq = 1; seq < 400;) {
        size_t n = 1 + chance_below(&chance, PENDING_MAX);
        for (size_t i = 0; i < n; i++) {
            struct buf copy = {0};
            pending[i] = some_batch(&chance, seq++);
            buf_append(&copy, pending[i].base, pending[i].len);
            record(ahead, pending, i, ENTRY_BYTES, &pending[i]);
            record(prompt, NULL, 0, ENTRY_BYTES, &copy);
            apply(prompt, &copy);
            buf_append(&expected, prompt->out.base, prompt->out.len);
        }
        for (size_t i = 0; i < n; i++) {
            apply(ahead, &pending[i]);
            buf_append(&found, ahead->out.base, ahead->out.len);
        }
        assert_true(bytes_equal(buf_bytes(&found), buf_bytes(&expected)));
        buf_release(&found);
        buf_release(&expected);
        assert_int_equal(store_fingerprint(ahead->store), store_fingerprint(prompt->store));
        assert_string_equal(ahead->events, prompt->events);
        ahead->events[0] = prompt->events[0] = '\0';
        assert_int_equal(store_script_mismatches(ahead->store), 0);
        if (chance_below(&chance, 10) == 0)
            coord_reopen(ahead);
    }
    coord_teardown((void **)&prompt);
}

TEST(the_log_has_neither_the_script_nor_its_reads)
{
    struct coord *f = *state;
    const char *line = "EVAL|redis.call('GET', 'secret') redis.call('DEL', 'absent') return redis.call('INCR', 'n')|0";
    for (uint64_t seq = 1; seq <= 2; seq++) {
        struct buf b = batch_of(seq, line);
        record(f, NULL, 0, ENTRY_BYTES, &b);
        bool has_source = seq == 1; /* EVAL stores the script. */
        assert_int_equal(memmem(b.base, b.len, "secret", 6) != NULL, has_source);
        assert_int_equal(memmem(b.base, b.len, "absent", 6) != NULL, has_source);
        uint64_t lookups = f->store->script_cache.lookups;
        apply(f, &b);
        assert_int_equal(f->store->script_cache.lookups, lookups);
        assert_int_equal(number_after(coord_text(f), ""), seq);
    }
}

TEST(a_write_that_only_sends_events_is_recorded)
{
    static const struct {
        const char *call, *events;
    } cases[] = {{"'LTRIM','l',0,-1", "ltrim "}, {"'SET','absent',1,'PXAT',1", "set expire expired "}};
    struct coord *f = *state;
    struct feed feed = {0};
    run(f, "RPUSH l x");
    for (size_t i = 0; i < countof(cases); i++) {
        struct feed_item item;
        f->store->feed = &feed;
        feed.len = 0;
        run(f, "EVAL redis.call(%s) 0", cases[i].call);
        f->store->feed = NULL;
        f->text[0] = '\0';
        for (size_t at = 0; feed_next(&feed, &at, &item);)
            coord_add(f, "%s ", item.event);
        assert_string_equal(f->text, cases[i].events);
    }
    feed_release(&feed);
}

static void count_report(void *ctx)
{
    ++*(int *)ctx;
}

TEST(a_long_rollback_lets_the_node_send_heartbeats)
{
    struct coord *f = *state;
    struct buf b = batch_of(1, "EVAL|for i = 1, 2000 do redis.call('SET', i, i) end|0"), entry = {0};
    int reports = 0;
    store_on_progress(f->store, count_report, &reports);
    assert_int_equal(store_dry_run_begin(f->store), 0);
    assert_int_equal(store_dry_run_record(f->store, buf_bytes(&b), ENTRY_BYTES, &entry), 0);
    reports = 0;
    assert_int_equal(store_dry_run_end(f->store), 0);
    store_on_progress(f->store, NULL, NULL);
    assert_true(reports > 1);
    buf_release(&entry);
    buf_release(&b);
}

TEST(a_script_without_a_dry_run_cuts_its_batch)
{
    struct coord *f = *state;
    struct buf b = begin_batch(1, 1);
    add_transaction(&b, "SET|a|1", "EVAL|return redis.call('INCR', 'n')|0");
    apply(f, &b);
    assert_true(was_cut(f));
    assert_int_equal(store_keys(f->store), 0);
}

TEST(effects_on_another_state_are_applied_and_reported)
{
    struct coord *f = *state;
    struct buf b = batch_of(1, "EVAL|return redis.call('SET', 'a', redis.call('GET', 'a') or 'stale')|0");
    record(f, NULL, 0, ENTRY_BYTES, &b);
    run(f, "SET a new");
    apply(f, &b);
    assert_false(was_cut(f));
    assert_contains(run(f, "GET a"), "stale");
    assert_true(store_script_mismatches(f->store) > 0);
}

TEST(an_entry_stays_within_its_limit)
{
    struct coord *f = *state;
    const char *const large[] = {"EVAL|for i = 1, 300 do redis.call('SET', 'a', ('x'):rep(100)) end|0",
                                 "EVAL|redis.call('SET', 'a', 1) return ('x'):rep(30000)|0"};
    for (uint64_t i = 0; i < 2; i++) {
        struct buf b = batch_of(i + 1, large[i]);
        record(f, NULL, 0, 20000, &b);
        apply(f, &b);
        assert_contains(coord_text(f), "do not fit into one log entry");
        assert_int_equal(store_keys(f->store), 0);
    }
    char set[6000] = "SET|b|";
    memset(set + strlen(set), 'x', 5000);
    struct buf b = begin_batch(3, 2);
    add_command(&b, "EVAL|redis.call('SET', 'a', ('x'):rep(16000))|0");
    add_command(&b, set);
    record(f, NULL, 0, 20000, &b);
    apply(f, &b);
    assert_int_equal(f->out.base[0], OUTCOME_NIL);
    assert_true(outcome_is_refusal(f->out.base + 1, f->out.len - 1, REFUSAL_BATCH_CUT));
    assert_int_equal(store_keys(f->store), 1);
}

TEST(corrupt_records_are_rejected_or_applied_whole)
{
    struct coord *f = *state;
    run(f, "MSET a 0 b 0");
    for (size_t from_end = 1, len = 200; from_end <= len; from_end++) {
        uint64_t start, seq;
        store_origin(f->store, 1, &start, &seq);
        struct buf b = batch_of(seq + 1, "EVAL|return {redis.call('INCR', 'a'), redis.call('INCR', 'b')}|0");
        record(f, NULL, 0, ENTRY_BYTES, &b);
        struct command c = {0};
        size_t used;
        assert_int_equal(command_decode(b.base + BATCH_HEADER_BYTES, b.len - BATCH_HEADER_BYTES, &c, &used), 0);
        len = c.args[1].len;
        command_release(&c);
        b.base[b.len - from_end] ^= 0x80;
        uint64_t before = store_hash(f->store);
        apply(f, &b);
        assert_int_equal(outcome_span(f->out.base, f->out.len), f->out.len);
        if (outcome_is_refusal(f->out.base, f->out.len, REFUSAL_SCRIPT_MISMATCH))
            assert_int_equal(store_hash(f->store), before);
    }
    assert_true(store_script_mismatches(f->store) > 0);
}

TEST(a_dry_run_does_not_hold_back_its_own_entry)
{
    struct coord *f = *state;
    f->options.backlog_bytes_max = 10000;
    coord_reopen(f);
    struct buf b = batch_of(1, "EVAL|for i = 1, 200 do redis.call('SET', i, i) end|0");
    record(f, NULL, 0, ENTRY_BYTES, &b);
    assert_true(store_is_backlogged(f->store));
    for (uint64_t ms = 0; ms < 3; ms++)
        assert_int_equal(store_poll(f->store, ms), 0);
    assert_false(store_is_backlogged(f->store));
    apply(f, &b);
    coord_reopen(f);
    assert_int_equal(store_keys(f->store), 200);
}

/* ---- Time ---- */

static bool is_never_blocked(void *ctx, const char *sha)
{
    (void)ctx;
    (void)sha;
    return false;
}

static void reset_clock(void *ctx, const char *sha, bool runs)
{
    (void)sha;
    (void)runs;
    ((uint64_t *)ctx)[0] = 0;
}

/* ctx has the time, its step, and the time at which the script stalls. The clock is read about once for each 1,000 instructions. */
static uint64_t advance_clock(void *ctx)
{
    uint64_t *clock = ctx;
    return clock[0] += clock[1];
}

static bool is_late(void *ctx)
{
    const uint64_t *clock = ctx;
    return clock[0] > clock[2];
}

static void ignore(void *ctx)
{
    (void)ctx;
}

static struct script_node node_with_clock(void *clock)
{
    return (struct script_node){.ctx = clock,
                                .is_blocked = is_never_blocked,
                                .begin = reset_clock,
                                .cpu_work = advance_clock,
                                .is_stalled = is_late,
                                .end = ignore};
}

TEST(counted_work_earns_time)
{
    struct coord *f = *state;
    const char *line = "EVAL redis.call('INCR','n')for\ti=1,3e7\tdo\tend\treturn(1) 0";
    uint64_t clock[3] = {0, 4000, UINT64_MAX};
    const struct script_node node = node_with_clock(clock);
    store_use_script_node(f->store, &node);
    assert_string_equal(run(f, "%s", line), "1");
    assert_true(clock[0] > WORK_COMMAND_MAX);
    clock[1] = 40000;
    assert_contains(run(f, "%s", line), "its time limit");
    assert_true(clock[0] < 2 * (uint64_t)WORK_COMMAND_MAX);
    assert_string_equal(run(f, "INCR n"), "2");
}

TEST(a_stalled_script_can_be_retried)
{
    struct coord *f = *state;
    const char *script = "redis.call('INCR','n')for\ti=1,1e6\tdo\tend\treturn(7)";
    uint64_t clock[3] = {0, 1, 100};
    const struct script_node node = node_with_clock(clock);
    long long session = open_session(f);
    store_use_script_node(f->store, &node);
    assert_contains(run(f, "EVAL_RO for\ti=1,1e6\tdo\tend 0"), "TRYAGAIN the script has waited");
    assert_contains(run(f, "ONCE %lld 1 EVAL %s 0", session, script), "TRYAGAIN the script has waited");

    struct buf b = {0};
    batch_begin(&b, 9, 1, 1);
    add_transaction(&b, "INCR|n", "EVAL|for i = 1, 1e6 do end|0");
    add_command(&b, "INCR|n");
    batch_set_count(b.base, 2);
    record(f, NULL, 0, ENTRY_BYTES, &b);
    apply(f, &b);
    assert_true(outcome_is_refusal(f->out.base, f->out.len, REFUSAL_TEXT));

    clock[2] = UINT64_MAX;
    assert_string_equal(run(f, "ONCE %lld 1 EVAL %s 0", session, script), "7");
    assert_string_equal(run(f, "INCR n"), "2");
    assert_int_equal(store_script_mismatches(f->store), 0);
}

/* ---- Stored scripts ---- */

static const char *by_sha(struct coord *f, const char *source)
{
    char command[128];
    snprintf(command, sizeof command, "EVALSHA %.40s 0",
             run(f, "EVAL_RO return\tredis.sha1hex(ARGV[1]) 0 %s", source) + 1);
    return run(f, "%s", command);
}

TEST(eval_evicts_only_its_own_unused_scripts)
{
    struct coord *f = *state;
    run(f, "SCRIPT LOAD return(-1)");
    run(f, "EVAL return(-2) 0");
    run(f, "SCRIPT LOAD return(-2)");
    run(f, "EVAL return(-3) 0");
    run(f, "EVAL return(-4) 0");
    for (int i = 0; i < 3 * SCRIPT_KEPT_BY_EVAL_MAX; i++) {
        run(f, "EVAL return(%d) 0", i);
        if (i % 200 == 0)
            assert_string_equal(by_sha(f, "return(-3)"), "-3");
    }
    coord_reopen(f);
    assert_string_equal(by_sha(f, "return(-1)"), "-1");
    assert_string_equal(by_sha(f, "return(-2)"), "-2");
    assert_string_equal(by_sha(f, "return(1499)"), "1499");
    assert_string_equal(by_sha(f, "return(1001)"), "1001");
    assert_contains(by_sha(f, "return(1000)"), "NOSCRIPT");
    assert_contains(by_sha(f, "return(-4)"), "NOSCRIPT");
    struct op_context context = store_context(f->store, &f->out, 0);
    assert_int_equal(stored_count_permanent(&context), 2);
}

int main(void)
{
    return unit_run(job_words_setup_level_4, coord_teardown);
}
