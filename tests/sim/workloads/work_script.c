/* work_script.c - scripts that call TIME, alone and in transactions, while wall clocks are faulty. From feature level 5:
 *   - each reading is later than the one before it, and than all that were answered before its request began;
 *   - the time keeps pace with real time when wall clocks step back;
 *   - one wrong wall clock does not move the time ahead. */
#include "tests/sim/wall.h"
#include "tests/sim/workloads/workload.h"

#define AHEAD_MS_MAX 60000 /* Monotonic clocks may be fast, and the time keeps their pace. */
#define PACE_US_MIN 1500000

#define NOW "local function now() local t = redis.call('TIME') return t[1] * 1000000 + t[2] end "
static const char read_time[] = NOW "return {now(), now()}";
static const char write_time[] = NOW "redis.call('SET', KEYS[1], now()) return {now(), now()}";

enum { TIME_READ, TIME_READ_ONLY, TIME_WRITE, TIME_TRANSACTION, KINDS };

static struct reading {
    uint64_t time_us, answered_us;
} latest, calm;

static void begin(void)
{
    latest = calm = (struct reading){0};
}

static void choose(struct op *op)
{
    op->kind = (int)below(CHANCE_CLIENTS, KINDS);
    op->is_write = op->kind != TIME_READ_ONLY;
    op->floor = latest.time_us;
    op->value = store_level(nodes[op->node].cluster->store);
}

static long encode(const struct op *op, struct buf *buf)
{
    struct buf scripts[2] = {0};
    if (op->kind == TIME_WRITE)
        return words_encode(buf, WORDS("EVAL", write_time, "1", "script:time"));
    if (op->kind != TIME_TRANSACTION)
        return words_encode(buf, WORDS(op->is_write ? "EVAL" : "EVAL_RO", read_time, "0"));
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

/* The replicated clock stalls without a leader, so the pace is known only in a calm cluster. */
static void check_pace(const struct op *op, uint64_t time_us)
{
    if (calm.time_us == 0 && clients_are_calm(op->began_us))
        calm = (struct reading){time_us, world.now_us};
    if (calm.time_us != 0 && op->began_us > calm.answered_us + PACE_US_MIN && time_us < calm.time_us + PACE_US_MIN / 10)
        fail("TIME in scripts stalls at %llu", (unsigned long long)time_us);
}

static void answered(struct op *op, struct response r)
{
    if (op->value < LEVEL_FIFTH || op->kind == TIME_READ_ONLY)
        return;
    uint64_t us = op->kind == TIME_TRANSACTION
                      ? check_order(response_at(r, 1), check_order(response_at(r, 0), op->floor))
                      : check_order(r, op->floor);
    if (us / 1000 > wall_highest_ms() + AHEAD_MS_MAX)
        fail("TIME in a script is %llu ms ahead of the majority", (unsigned long long)(us / 1000 - wall_highest_ms()));
    check_pace(op, us);
    if (us > latest.time_us)
        latest = (struct reading){us, world.now_us};
    tally("script: readings of TIME", 1);
}

const struct workload work_script = {"script", 4, begin, choose, encode, answered, .ended = NULL};
