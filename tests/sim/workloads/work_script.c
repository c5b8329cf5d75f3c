/* work_script.c - scripts that call TIME, alone and in transactions, while wall clocks are faulty:
 *   - each reading is later than the one before it, and than all that were answered before its request began;
 *   - the time keeps pace with the replicated clock when wall clocks step back;
 *   - one wrong wall clock does not move the time ahead.
 * Other scripts count and read the count, with large replies. Some are tried as reads:
 *   - the count is linearizable, each script counts once, and its reply is intact, also after a failover;
 *   - a script sees the count of each earlier script of its pipeline;
 *   - the log holds none of these replies.
 * Some scripts count and then exceed the memory budget, or meet a failed allocation. They are rejected,
 * they do not count, and no node exits. */
#include "tests/sim/workloads/work_script.h"
#include "store/script/heap.h"
#include "tests/sim/os/wrap.h"
#include "tests/sim/wall.h"
#include "tests/sim/workloads/workload.h"

#define AHEAD_MS_MAX 60000 /* Monotonic clocks may be fast, and the time keeps their pace. */
#define PACE_MS_MIN 500

#define NOW "local function now() local t = redis.call('TIME') return t[1] * 1000000 + t[2] end "
static const char read_time[] = NOW "return {now(), now()}";
static const char write_time[] = NOW "redis.call('SET', KEYS[1], now()) return {now(), now()}";

#define FILLER "FILLER-"
#define FILLERS 700
/* Adds ARGV[1] to the count. A reply that depends on TIME shows whether a second run gets the same inputs. */
static const char count[] =
    NOW "local n = ARGV[1] == '1' and redis.call('INCR', KEYS[1]) or redis.call('GET', KEYS[1]) or 0 "
        "return {tonumber(n), (string.upper('filler-') .. n):rep(ARGV[2]), ARGV[1] == '1' and now()}";
static const char allocate[] = "redis.call('INCR', KEYS[1]) return #('x'):rep(ARGV[1])";

#define FAILING_BYTES 77000       /* No allocation of about this size succeeds. */
#define EXCESSIVE_BYTES (6 << 20) /* See workload_script_may_run() in nodes.c. */

enum {
    NO_MEMORY,
    OVER_BUDGET,
    TIME_READ,
    TIME_READ_ONLY,
    TIME_WRITE,
    TIME_TRANSACTION,
    COUNT_READ,
    COUNT,
    COUNT_TRANSACTION,
    KINDS
};

static struct {
    uint64_t begun, acked, highest;
    uint64_t seen[CLIENTS]; /* In the client's last reply, which may belong to the same pipeline as its next. */
} counter;

static struct reading {
    uint64_t time_us, stamped_ms;
} paced;
static uint64_t latest_us;
static uint64_t stamped_ms; /* The replicated clock of the latest entry that was applied. */

static void begin(void)
{
    paced = (struct reading){0};
    latest_us = stamped_ms = 0;
    memset(&counter, 0, sizeof counter);
}

static void choose(struct op *op)
{
    bool lacks_memory = percent(CHANCE_CLIENTS, 3);
    op->kind = (int)(lacks_memory ? below(CHANCE_CLIENTS, TIME_READ) : between(CHANCE_CLIENTS, TIME_READ, KINDS - 1));
    op->is_write = op->kind != TIME_READ_ONLY && percent(CHANCE_CLIENTS, 40);
    op->floor = op->kind < COUNT_READ ? latest_us : counter.highest;
    op->key = stamped_ms;
    counter.begun += op->kind >= COUNT;
}

static long encode_count(struct buf *buf, bool adds)
{
    return words_encode(buf, WORDS("EVAL", count, "1", "script:count", digits(adds), digits(FILLERS)));
}

static long encode(const struct op *op, struct buf *buf)
{
    struct buf scripts[2] = {0};
    if (op->kind < TIME_READ)
        return words_encode(buf, WORDS("EVAL", allocate, "1", "script:count",
                                       digits(op->kind == NO_MEMORY ? FAILING_BYTES : EXCESSIVE_BYTES)));
    if (op->kind == COUNT_TRANSACTION) {
        encode_count(&scripts[0], false);
        encode_count(&scripts[1], true);
        return words_add_transaction(buf, OP_EXEC, scripts, 2);
    }
    if (op->kind >= COUNT_READ)
        return encode_count(buf, op->kind == COUNT);
    if (op->kind == TIME_WRITE)
        return words_encode(buf, WORDS("EVAL", write_time, "1", "script:time"));
    if (op->kind != TIME_TRANSACTION)
        return words_encode(buf, WORDS(op->kind == TIME_READ ? "EVAL" : "EVAL_RO", read_time, "0"));
    words_encode(&scripts[0], WORDS("EVAL", read_time, "0"));
    words_encode(&scripts[1], WORDS("EVAL_RO", read_time, "0"));
    return words_add_transaction(buf, OP_EXEC, scripts, 2);
}

/* Returns the last of the script's readings. */
static uint64_t check_order(struct response r, uint64_t floor_us)
{
    for (size_t i = 0; i < 2; i++) {
        uint64_t us = response_int(response_at(r, i));
        if (us <= floor_us)
            fail("TIME in a script returns %llu after %llu", (unsigned long long)us, (unsigned long long)floor_us);
        floor_us = us;
    }
    return floor_us;
}

/* An operation's stamp is at least op->key, and at most stamped_ms when it is answered. */
static void check_pace(const struct op *op, uint64_t time_us)
{
    if (op->key < paced.stamped_ms + PACE_MS_MIN)
        return;
    if (time_us < paced.time_us + (op->key - paced.stamped_ms) * 1000 / 2)
        fail("TIME in scripts goes from %llu to only %llu, and the replicated clock from %llu to %llu",
             (unsigned long long)paced.time_us, (unsigned long long)time_us, (unsigned long long)paced.stamped_ms,
             (unsigned long long)op->key);
    paced = (struct reading){time_us, stamped_ms};
}

/* Returns the count. */
static uint64_t check_count(struct response r, uint64_t floor, bool adds)
{
    uint64_t n = response_int(response_at(r, 0));
    size_t len = response_bytes(response_at(r, 1)).len;
    if (n < floor + adds || n > counter.begun || len != FILLERS * (strlen(FILLER) + strlen(digits(n))))
        fail("a script replies with the count %llu and %zu bytes; the count was %llu before it began",
             (unsigned long long)n, len, (unsigned long long)floor);
    counter.acked += adds;
    if (n > counter.highest)
        counter.highest = n;
    tally("script: large replies", 1);
    return n;
}

static void time_answered(const struct op *op, struct response r)
{
    uint64_t us = op->kind == TIME_TRANSACTION
                      ? check_order(response_at(r, 1), check_order(response_at(r, 0), op->floor))
                      : check_order(r, op->floor);
    if (us / 1000 > wall_highest_ms() + AHEAD_MS_MAX)
        fail("TIME in a script is %llu ms ahead of the majority", (unsigned long long)(us / 1000 - wall_highest_ms()));
    check_pace(op, us);
    if (us > latest_us)
        latest_us = us;
    tally("script: readings of TIME", 1);
}

WRAPPED(heap_resize);

void *__wrap_heap_resize(struct heap *h, void *block, size_t old_size, size_t size)
{
    bool fails = size >= FAILING_BYTES && size < FAILING_BYTES + 64 && workload_runs(&work_script);
    return fails ? NULL : __real_heap_resize(h, block, old_size, size);
}

static void check_rejection(const struct op *op, struct response r)
{
    const char *words = op->kind == NO_MEMORY ? "OVERLOADED" : "memory budget";
    if (r.head.tag != OUTCOME_REFUSAL || memmem(r.head.bytes, r.head.len, words, strlen(words)) == NULL)
        fail("a script that lacks memory gets no error with '%s'", words);
    tally("script: rejected for memory", 1);
}

/* A blocked script fails by itself, and the rest of its transaction runs. */
static bool has_blocked_script(const struct op *op, struct response r)
{
    return (op->kind == COUNT_TRANSACTION || op->kind == TIME_TRANSACTION) &&
           (response_is_refusal(response_at(r, 0), REFUSAL_SCRIPT_BLOCKED) ||
            response_is_refusal(response_at(r, 1), REFUSAL_SCRIPT_BLOCKED));
}

static void answered(struct op *op, struct response r)
{
    if (has_blocked_script(op, r))
        return;
    uint64_t *seen = &counter.seen[op->client], floor = op->floor > *seen ? op->floor : *seen;
    if (op->kind < TIME_READ)
        check_rejection(op, r);
    else if (op->kind == COUNT_TRANSACTION)
        *seen = check_count(response_at(r, 1), check_count(response_at(r, 0), floor, false), true);
    else if (op->kind >= COUNT_READ)
        *seen = check_count(r, floor, op->kind == COUNT);
    else
        time_answered(op, r);
}

static void ended(struct op *op, enum op_end how)
{
    counter.begun -= op->kind >= COUNT && how == OP_REFUSED;
}

static void check_node(int node)
{
    uint64_t n = response_value(response_of_state(node, "GET script:count"));
    if (n < counter.acked || n > counter.begun)
        fail("the scripts have counted to %llu on n%d, but %llu were answered and %llu begun", (unsigned long long)n,
             node + 1, (unsigned long long)counter.acked, (unsigned long long)counter.begun);
}

void work_script_check_entry(uint64_t index, struct bytes entry)
{
    struct batch_header h;
    if (batch_header_decode(entry.base, entry.len, &h) == 0 && h.clock_ms > stamped_ms)
        stamped_ms = h.clock_ms;
    if (counter.begun > 0 && memmem(entry.base, entry.len, FILLER, strlen(FILLER)) != NULL)
        fail("entry %llu holds a large reply of a script", (unsigned long long)index);
}

const struct workload work_script = {"script", 4, begin, choose, encode, answered, ended, .check_node = check_node};
