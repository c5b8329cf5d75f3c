/* limit.c - two ways to count. Neither remembers single calls, so a limit takes at most 160 bytes whatever its rate.
 *
 * GCRA (a leaky bucket without a drip): the value is the time, in ns on the replicated clock, at which all that was
 * taken would be paid off at the even pace of the rate. A call is allowed while that time is at most `burst` calls
 * ahead of the clock. Exact, but for an interval between calls that is rounded up to whole ns.
 *
 * Window: no more than `rate` in any stretch of `per` ms. The clock is cut into pieces of per / 32 ms, rounded up; a
 * piece counts until its last ms has left the window. So it errs to the safe side, by one piece at most; with `per` up
 * to 32 ms pieces are one ms long and it is exact. When a call brings another `per`, what was counted moves to the new
 * pieces, each to the one its last ms is in.
 *
 * Reservations: a call that may wait is counted as if it were made at its slot, the first ms in which it fits. The value
 * then describes the limit at that future time, so no later call gets an earlier slot. That is the arrival order.
 *
 *     head:   u8 enum limit_algo, u56 slot of the last call (ms), or 0 if that call did not have to wait
 *     GCRA:   head, i64 paid off at (ns)
 *     window: head, i64 piece ms, i64 number of the newest piece, u32 counts, newest first, up to the
 *             oldest that is not 0
 *
 * A call that is refused, or costs nothing, changes nothing. */
#include "store/ops/limit.h"
#include "store/base/little.h"
#include "store/context/op.h"

enum { NUM_ALGO, NUM_RATE, NUM_PER, NUM_BURST, NUM_COST, NUM_RESERVE /* Optional. */ };

#define NS_PER_MS 1000000
#define HEAD_BYTES 8
#define GCRA_BYTES (HEAD_BYTES + 8)
#define WINDOW_HEAD_BYTES (HEAD_BYTES + 16)
#define CLOCK_MS_MAX (INT64_MAX / 4 / NS_PER_MS) /* 73 years; past them it stands still. */
#define PIECES_MAX (LIMIT_WINDOW_PIECES + 1)     /* The one that is running, and those that are in the window still. */
#define WINDOW_BYTES_MAX (WINDOW_HEAD_BYTES + 4 * PIECES_MAX)

struct limit {
    int64_t algo, rate, per_ms, burst, cost;
    int64_t clock_ms;
    int64_t last_ms;        /* No call that is counted has a later slot. */
    int64_t now_ms;         /* When the limit is evaluated: at the clock, or at a later slot. */
    int64_t left, reset_ms; /* The result of counting, at now_ms. */
};

/* Fills in the head of the value, and stores the value until the limit is unused. */
static void keep(struct op_context *cx, struct bytes key, const struct row *old, const struct limit *l, uint8_t *value,
                 size_t len)
{
    int64_t slot_ms = l->now_ms > l->clock_ms ? l->now_ms : 0;
    little_put_u64(value, (uint64_t)(slot_ms << 8 | l->algo));
    struct expiry ends = expiry_from_now(cx, l->now_ms - l->clock_ms + l->reset_ms, 0);
    key_put(cx, key, old, VALUE_LIMIT, (struct bytes){.base = value, .len = len}, ends);
}

/* ---- GCRA ---- */

static int64_t ms_up(int64_t ns)
{
    return (ns + NS_PER_MS - 1) / NS_PER_MS;
}

static int64_t gcra_paid_ns(const struct row *row, int64_t now_ns)
{
    int64_t ns = row != NULL && row->value_len == GCRA_BYTES ? (int64_t)little_u64(row->value + HEAD_BYTES) : 0;
    return ns > now_ns ? ns : now_ns;
}

/* Of one call. */
static int64_t gcra_each_ns(int64_t rate, int64_t per_ms)
{
    return (per_ms * NS_PER_MS + rate - 1) / rate;
}

bool limit_burst_too_long(int64_t rate, int64_t per_ms, int64_t burst)
{
    return burst > LIMIT_BURST_MS_MAX * NS_PER_MS / gcra_each_ns(rate, per_ms);
}

/* In how many ms the cost fits. */
static int64_t gcra_retry_ms(const struct row *row, const struct limit *l)
{
    int64_t now_ns = l->now_ms * NS_PER_MS;
    int64_t spare_ns = (l->burst - l->cost) * gcra_each_ns(l->rate, l->per_ms);
    int64_t excess_ns = gcra_paid_ns(row, now_ns) - now_ns - spare_ns;
    return excess_ns > 0 ? ms_up(excess_ns) : 0;
}

static void gcra_count(struct op_context *cx, struct bytes key, const struct row *row, struct limit *l)
{
    int64_t now_ns = l->now_ms * NS_PER_MS;
    int64_t each_ns = gcra_each_ns(l->rate, l->per_ms);
    int64_t room_ns = l->burst * each_ns;
    int64_t then_ns = gcra_paid_ns(row, now_ns) - now_ns + l->cost * each_ns;
    l->left = room_ns > then_ns ? (room_ns - then_ns) / each_ns : 0;
    l->reset_ms = ms_up(then_ns);
    if (l->cost > 0) {
        uint8_t value[GCRA_BYTES];
        little_put_u64(value + HEAD_BYTES, (uint64_t)(now_ns + then_ns));
        keep(cx, key, row, l, value, sizeof value);
    }
}

/* ---- Window ---- */

struct window {
    int64_t piece_ms, newest, used;
    int64_t counts[PIECES_MAX]; /* Newest first. */
};

static int64_t piece_last_ms(const struct window *w, int64_t number)
{
    return (number + 1) * w->piece_ms - 1;
}

/* Count n things of the piece whose last ms this is; what has left the window is dropped. */
static void window_add(struct window *w, const struct limit *l, int64_t last_ms, int64_t n)
{
    int64_t at_ms = last_ms < l->last_ms ? last_ms : l->last_ms;
    int64_t back = w->newest - at_ms / w->piece_ms;
    if (back >= 0 && back < PIECES_MAX && piece_last_ms(w, at_ms / w->piece_ms) > l->now_ms - l->per_ms) {
        w->counts[back] += n;
        w->used += n;
    }
}

static void window_read(struct window *w, const struct row *row, const struct limit *l)
{
    *w = (struct window){.piece_ms = (l->per_ms + LIMIT_WINDOW_PIECES - 1) / LIMIT_WINDOW_PIECES};
    w->newest = l->now_ms / w->piece_ms;
    if (row == NULL || row->value_len < WINDOW_HEAD_BYTES || row->value_len > WINDOW_BYTES_MAX)
        return;
    struct window old = {.piece_ms = (int64_t)little_u64(row->value + HEAD_BYTES)};
    int64_t newest = (int64_t)little_u64(row->value + HEAD_BYTES + 8);
    size_t n = (row->value_len - WINDOW_HEAD_BYTES) / 4;
    for (size_t i = 0; i < n; i++)
        window_add(w, l, piece_last_ms(&old, newest - (int64_t)i), little_u32(row->value + WINDOW_HEAD_BYTES + 4 * i));
}

static void window_write(struct op_context *cx, struct bytes key, const struct row *row, const struct limit *l,
                         const struct window *w)
{
    uint8_t value[WINDOW_BYTES_MAX];
    size_t n = 0;
    for (size_t i = 0; i < PIECES_MAX; i++) {
        little_put_u32(value + WINDOW_HEAD_BYTES + 4 * i, (uint32_t)w->counts[i]);
        n = w->counts[i] != 0 ? i + 1 : n;
    }
    little_put_u64(value + HEAD_BYTES, (uint64_t)w->piece_ms);
    little_put_u64(value + HEAD_BYTES + 8, (uint64_t)w->newest);
    keep(cx, key, row, l, value, WINDOW_HEAD_BYTES + 4 * n);
}

/* In how many ms the i-th newest piece leaves the window. */
static int64_t piece_left_ms(const struct window *w, const struct limit *l, size_t i)
{
    return piece_last_ms(w, w->newest - (int64_t)i) + l->per_ms - l->now_ms;
}

/* In how many ms no more than `most` are counted. */
static int64_t window_falls_ms(const struct window *w, const struct limit *l, int64_t most)
{
    int64_t ms = 0, used = w->used;
    for (size_t i = PIECES_MAX; used > most && i-- > 0;) {
        used -= w->counts[i];
        ms = w->counts[i] > 0 ? piece_left_ms(w, l, i) : ms;
    }
    return ms;
}

static int64_t window_retry_ms(const struct row *row, const struct limit *l)
{
    struct window w;
    window_read(&w, row, l);
    return window_falls_ms(&w, l, l->rate - l->cost);
}

static void window_count(struct op_context *cx, struct bytes key, const struct row *row, struct limit *l)
{
    struct window w;
    window_read(&w, row, l);
    w.counts[0] += l->cost;
    w.used += l->cost;
    l->left = w.used < l->rate ? l->rate - w.used : 0;
    l->reset_ms = window_falls_ms(&w, l, 0);
    if (l->cost > 0)
        window_write(cx, key, row, l, &w);
}

/* ---- The command ---- */

/* Encoders keep to these; what comes over a link may not. */
static bool is_sound(const struct command *c)
{
    const int64_t *n = c->nums;
    return (n[NUM_ALGO] == LIMIT_GCRA || n[NUM_ALGO] == LIMIT_WINDOW) && n[NUM_RATE] >= 1 &&
           n[NUM_RATE] <= LIMIT_RATE_MAX && n[NUM_PER] >= 1 && n[NUM_PER] <= LIMIT_PER_MS_MAX && n[NUM_BURST] >= 1 &&
           n[NUM_BURST] <= LIMIT_RATE_MAX && n[NUM_COST] >= 0 && n[NUM_COST] <= n[NUM_BURST] &&
           !limit_burst_too_long(n[NUM_RATE], n[NUM_PER], n[NUM_BURST]);
}

/* Counts the call if its slot is at most reserve_ms away, and replies. */
static void decide(struct op_context *cx, struct bytes key, const struct row *row, struct limit *l, int64_t reserve_ms)
{
    bool is_gcra = l->algo == LIMIT_GCRA;
    int64_t slot_ms = l->now_ms + (is_gcra ? gcra_retry_ms(row, l) : window_retry_ms(row, l));
    int64_t wait_ms = l->cost > 0 ? slot_ms - l->clock_ms : 0;
    bool is_allowed = wait_ms <= reserve_ms && (is_gcra || l->cost <= l->rate);
    if (is_allowed && l->cost > 0)
        l->now_ms = slot_ms;
    else
        l->cost = 0;
    (is_gcra ? gcra_count : window_count)(cx, key, row, l);
    bool is_behind_waiters = l->cost == 0 && l->now_ms > l->clock_ms;
    outcome_array(cx->out, 4);
    outcome_int(cx->out, is_allowed);
    outcome_int(cx->out, is_behind_waiters ? 0 : l->left);
    outcome_int(cx->out, wait_ms);
    outcome_int(cx->out, l->now_ms - l->clock_ms + l->reset_ms);
}

static void limit_take(struct op_context *cx, const struct command *c)
{
    int64_t reserve_ms = cx->level >= LEVEL_SIXTH && c->n_nums > NUM_RESERVE ? c->nums[NUM_RESERVE] : 0;
    if (!is_sound(c) || reserve_ms < 0 || reserve_ms > LIMIT_RESERVE_MS_MAX) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    const struct row *row = key_find_for_write(cx, c->args[0]);
    int64_t clock_ms = cx->clock_ms < CLOCK_MS_MAX ? (int64_t)cx->clock_ms : CLOCK_MS_MAX;
    int64_t reserved_ms = row != NULL && row->value_len >= HEAD_BYTES ? (int64_t)(little_u64(row->value) >> 8) : 0;
    struct limit l = {.algo = c->nums[NUM_ALGO],
                      .rate = c->nums[NUM_RATE],
                      .per_ms = c->nums[NUM_PER],
                      .burst = c->nums[NUM_BURST],
                      .cost = c->nums[NUM_COST],
                      .clock_ms = clock_ms,
                      .last_ms = reserved_ms > 0 ? reserved_ms : clock_ms,
                      .now_ms = reserved_ms > clock_ms ? reserved_ms : clock_ms};
    if (row != NULL && row->value_len > 0 && row->value[0] != l.algo)
        op_refuse(cx, REFUSAL_LIMIT_ALGO);
    else
        decide(cx, c->args[0], row, &l, reserve_ms);
}

const struct op_row limit_ops[] = {
    {OP_LIMIT, limit_take, 1, 1, 5, KIND_LIMIT, 0},
    {0},
};
