/* sweep_words.c - what clients' commands do to the state - lists and hashes, small and large, sessions, locks, what
 * waits, limits, breakers, scripts, transactions - when memory or the disk fails at any call: an entry is answered as
 * ever, or the state says that it cannot go on; the log then brings it to where it would have been. The commands are
 * encoded by the table, as a node does it, and that is not under test here. */
#include "node/server/dispatch/table.h"
#include "tests/support/leader_apply.h"
#include "node/settings/config.h"
#include "node/server/commands/scripts.h"
#include "tests/support/store_fixture.h"
#include "tests/sweep/sweep.h"
#include "node/server/commands/commands.h"
#include "tests/support/store_read.h"
#include <stdcountof.h>

#define WORDS_MAX 300
#define FLUSH_EVERY 5
#define SESSION "<session>"        /* The id that SESSION OPEN answered. */
#define TOKEN "<token>"            /* The token that LOCK ACQUIRE answered. */
#define MANY "<many>"              /* Ninety words, w0 to w89, and every other one a hundred bytes longer. */
#define RAISES_LEVEL "SET level 3" /* Its batch raises the feature level. */

static const char *const writes[] = {
    "SESSION OPEN TTL 60000",
    "LOCK ACQUIRE l " SESSION " TTL 50000",
    "LOCK ACQUIRE p " SESSION " PERMITS 2 OF 3",
    "GUARD l " TOKEN " SET guarded 1",
    "ONCE " SESSION " 1 INCRBY once 5",
    "ONCE " SESSION " 1 INCRBY once 5",
    "RPUSH small a b c",
    "LINSERT small BEFORE b x",
    "RPUSH large " MANY,
    "RPUSH large " MANY,
    "LPUSH large " MANY,
    "LINSERT large AFTER w40 y",
    "LSET large 100 z",
    "LREM large 2 w8",
    "LMOVE large small LEFT RIGHT",
    "LTRIM large 3 200",
    "LPOP large 30",
    "HSET hash " MANY,
    "HSET hash one 1 two 2",
    "HINCRBY hash one 4",
    "HDEL hash w4 w10",
    "LIMIT rate ALGO gcra RATE 5 PER 1000 BURST 3 COST 2",
    "LIMIT window ALGO window RATE 5 PER 1000 COST 2",
    "BREAKER circuit FAILURE FAILURES 1 WINDOW 1000 COOLDOWN 500 PROBES 1",
    "BREAKER circuit ALLOW FAILURES 1 WINDOW 1000 COOLDOWN 500 PROBES 1",
    "EVAL redis.call('SET',KEYS[1],ARGV[1])redis.call('RPUSH',KEYS[2],'e')return(redis.call('LRANGE',KEYS[2],0,-1)) 2 "
    "s small 9",
    "EVAL redis.call('SET',KEYS[1],'gone')return(redis.error_reply('no')) 1 s",
    "VSET typed 7 TYPE int PX 90000",
    "EXEC SET paid 1|RPUSH large t|INCRBY paid 4|LPUSH paid x|HSET hash one 5|LMOVE large small RIGHT LEFT|DEL typed",
    "RENAME large renamed",
    "COPY hash copied",
    "DEL renamed copied",
    RAISES_LEVEL,
    "VSET mine 1 SESSION " SESSION,
    "VSET moved 1 SESSION " SESSION,
    "VSET freed 1 SESSION " SESSION,
    "RENAME moved mine",
    "SET freed 2",
    "EVAL return(redis.call('APPEND',KEYS[1],cmsgpack.pack(ARGV))) 1 packed compiled",
    "EVAL return(redis.call('APPEND',KEYS[1],cmsgpack.pack(ARGV))) 1 packed cached",
    "LOCK EXTEND l " SESSION " TOKEN " TOKEN " TTL 55000",
    "LOCK BREAK p REASON sweep",
    "LOCK RELEASE l " SESSION " TOKEN " TOKEN,
    "SESSION CLOSE " SESSION,
    "FLUSHALL",
    "SET after 1",
};
#define WRITES_N countof(writes)

static const char *const reads[] = {
    "LRANGE small 0 -1", "LRANGE large 0 -1",       "HGETALL hash", "LOCK LIST",  "SESSION LIST", "KEYS *",
    "LPOS small b",      "HSCAN hash 0 COUNT 1000", "TYPE rate",    "VGET typed", "GET guarded"};
#define READS_N countof(reads)
#define READS_AT 28 /* After so many entries, when all kinds are there. */

static struct {
    struct outcome_buf writes[WRITES_N], reads[READS_N];
    uint64_t hash[WRITES_N + 1];
} want;

static char dir[FIXTURE_PATH], session[24], token[24];

static struct store_options options(void)
{
    struct store_options o = fixture_options(dir);
    o.cache_bytes = 1; /* Rows are read back again and again. */
    o.script_host = &scripts_host;
    return o;
}

/* ---- Words ---- */

static void add_word(struct bytes *args, size_t *n, const char *word)
{
    static char many[90][104];
    if (strcmp(word, MANY) != 0) {
        const char *text = strcmp(word, SESSION) == 0 ? session : strcmp(word, TOKEN) == 0 ? token : word;
        args[(*n)++] = bytes_of_text(text);
        return;
    }
    for (unsigned i = 0; i < 90; i++) {
        snprintf(many[i], sizeof many[i], "w%u%*s", i, i % 2 * 100, "");
        args[(*n)++] = bytes_of_text(many[i]);
    }
}

static void encode_command(struct buf *buf, const char *line)
{
    static const struct config limits = {
        .max_key_bytes = 1 << 16, .max_value_bytes = 1 << 20, .max_request_bytes = 1 << 24, .max_args = 1 << 16};
    static char text[1024];
    struct bytes args[WORDS_MAX];
    const struct command_row *row;
    struct encoding e = {.who = "sweep", .level = LEVEL_NEWEST};
    size_t n = 0;
    char *rest = text;
    snprintf(text, sizeof text, "%s", line);
    for (char *word; (word = strsep(&rest, " ")) != NULL;)
        add_word(args, &n, word);
    if (commands_prepare_at(&limits, args, n, &e, &row, 1700000000000, 1) != PREPARED_DATA)
        fail_msg("%s: %s", line, e.error);
    command_add(buf, e.op, e.flags, e.nums, e.n_nums, e.args, e.n_args);
}

/* What EXEC sends on: each command encoded, as an argument of one. */
static void encode_exec(struct buf *buf, const char *commands)
{
    struct buf parts = {0};
    struct bytes args[WORDS_MAX];
    size_t ends[WORDS_MAX], at = 0;
    int64_t n = 0;
    char text[1024], *rest = text;
    snprintf(text, sizeof text, "%s", commands);
    for (char *line; (line = strsep(&rest, "|")) != NULL; ends[n++] = parts.len)
        encode_command(&parts, line);
    for (int64_t i = 0; i < n; at = ends[i++])
        args[i] = (struct bytes){.base = parts.base + at, .len = ends[i] - at};
    command_add(buf, OP_EXEC, 0, &n, 1, args, (uint32_t)n);
    buf_release(&parts);
}

static void encode(struct buf *buf, const char *line)
{
    if (strncmp(line, "EXEC ", 5) == 0)
        encode_exec(buf, line + 5);
    else
        encode_command(buf, line);
}

/* ---- One entry, one read: 0, or how it failed ---- */

static int apply(struct store *s, size_t i, struct outcome_buf *out)
{
    struct buf b = {0};
    enum store_applied became = STORE_APPLIED;
    failing_pause();
    batch_begin(&b, 1, 1, i + 1);
    encode(&b, writes[i]);
    batch_set_count(b.base, 1);
    if (strcmp(writes[i], RAISES_LEVEL) == 0)
        batch_set_level(b.base, LEVEL_THIRD);
    batch_stamp(b.base, (i + 1) * 20);
    failing_resume();
    int rc = leader_apply(s, i + 1, 1, b.base, b.len, out, &became);
    buf_release(&b);
    return rc == 0 && out->failed ? STORE_ENOMEM : rc; /* Without its answer a node cannot go on either. */
}

static int ask(struct store *s, size_t i, struct outcome_buf *out)
{
    struct buf b = {0};
    size_t used;
    failing_pause();
    encode(&b, reads[i]);
    failing_resume();
    int rc = store_read(s, b.base, b.len, store_clock_ms(s), out, &used);
    buf_release(&b);
    return rc == 0 && out->failed ? STORE_ENOMEM : rc;
}

static void assert_honest(const char *what, int rc)
{
    if (rc != 0 && rc != STORE_ENOMEM && rc != STORE_EIO)
        fail_msg("call %" PRIu64 " failed, and %s is answered %d", sweep_plan.nth, what, rc);
}

static void assert_same(const char *what, const struct outcome_buf *got, const struct outcome_buf *wanted)
{
    if (got->len != wanted->len || memcmp(got->base, wanted->base, wanted->len) != 0)
        fail_msg("call %" PRIu64 " failed, and %s has another answer", sweep_plan.nth, what);
}

static int apply_entry(struct store *s, size_t i)
{
    struct outcome_buf out = {0};
    int rc = apply(s, i, &out);
    assert_honest(writes[i], rc);
    if (rc == 0)
        assert_same(writes[i], &out, &want.writes[i]);
    outcome_buf_release(&out);
    if (rc == 0 && (i + 1) % FLUSH_EVERY == 0)
        rc = store_flush_now(s);
    return rc;
}

/* A read that found no memory is no reason to stop. */
static int read_all(struct store *s)
{
    int rc = 0;
    for (size_t i = 0; i < READS_N && (rc == 0 || rc == STORE_ENOMEM); i++) {
        struct outcome_buf out = {0};
        rc = ask(s, i, &out);
        assert_honest(reads[i], rc);
        if (rc == 0 && !sweep_read_lacked_memory(&out))
            assert_same(reads[i], &out, &want.reads[i]);
        outcome_buf_release(&out);
    }
    return rc;
}

static int apply_all(struct store *s)
{
    int rc = 0;
    for (size_t i = (size_t)store_applied(s); i < WRITES_N && rc == 0; i++) {
        rc = apply_entry(s, i);
        if (rc == 0 && i + 1 == READS_AT)
            rc = read_all(s);
    }
    return rc;
}

/* ---- What it is like when nothing fails ---- */

static void learn_number(const struct outcome_buf *out, char text[24])
{
    struct outcome o;
    assert_true(outcome_next(out->base, out->len, &o) > 0);
    assert_int_equal(o.tag, OUTCOME_INT);
    snprintf(text, 24, "%" PRId64, o.n);
}

static void learn(void)
{
    struct store_options o = options();
    struct store *s = fixture_open(&o);
    want.hash[0] = store_hash(s);
    for (size_t i = 0; i < WRITES_N; i++) {
        assert_int_equal(apply(s, i, &want.writes[i]), 0);
        want.hash[i + 1] = store_hash(s);
        if (i < 2)
            learn_number(&want.writes[i], i == 0 ? session : token);
        for (size_t k = 0; i + 1 == READS_AT && k < READS_N; k++)
            assert_int_equal(ask(s, k, &want.reads[k]), 0);
    }
    store_abandon(s);
    fixture_empty_dir(dir);
}

/* ---- The sweep ---- */

static void assert_recovers(uint64_t durable)
{
    struct store_options o = options();
    struct store *s = fixture_open(&o);
    assert_true(store_applied(s) >= durable);
    assert_true(store_hash(s) == want.hash[store_applied(s)]);
    assert_int_equal(apply_all(s), 0);
    assert_true(store_hash(s) == want.hash[WRITES_N]);
    store_close(s);
}

static void scenario(void)
{
    struct store_options o = options();
    fixture_empty_dir(dir);
    struct store *s = fixture_open(&o);
    sweep_arm();
    int rc = apply_all(s);
    assert_honest("all", rc);
    sweep_disarm();
    uint64_t durable = store_durable(s);
    store_abandon(s);
    assert_recovers(durable);
}

TEST(memory)
{
    sweep(FAILING_MEMORY, 11, 20, scenario);
}

TEST(files)
{
    sweep(FAILING_FILES, 3, 8, scenario);
}

int main(void)
{
    failing_init();
    commands_init();
    strcpy(dir, access("/dev/shm", W_OK) == 0 ? "/dev/shm/holdfast_sweep_XXXXXX" : "/tmp/holdfast_sweep_XXXXXX");
    if (mkdtemp(dir) == NULL)
        return 1;
    learn();
    int failed = unit_run(NULL, NULL);
    for (size_t i = 0; i < WRITES_N; i++)
        outcome_buf_release(&want.writes[i]);
    for (size_t i = 0; i < READS_N; i++)
        outcome_buf_release(&want.reads[i]);
    fixture_remove_dir(dir);
    return failed;
}
