/* test_store_queues.c - long queues of locks and lists. At feature level 3 they behave as at level 2, and their cost is
 * linear in their length. Work is counted at the row cache, whose functions the linker wraps. */
#include "tests/support/store_coord.h"
#include "store/coordination/session.h"
#include "store/coordination/wait.h"
#include "tests/support/size.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

#define HOUR_MS 3600000
#define WORK_PER_ROW 100 /* Touching a row counts as this many bytes, in addition to its value. */

/* ---- Counting work ---- */

static uint64_t work;

struct counted_walk {
    bool (*each)(void *ctx, const struct row *row);
    void *ctx;
};

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
typeof(rows_get_in) __real_rows_get_in, __wrap_rows_get_in;
typeof(rows_walk_in) __real_rows_walk_in, __wrap_rows_walk_in;

/* Every write looks its row up first. */
const struct row *__wrap_rows_get_in(struct rows *r, enum space space, const void *key, size_t len)
{
    const struct row *row = __real_rows_get_in(r, space, key, len);
    work += WORK_PER_ROW + (row != NULL ? row->value_len : 0);
    return row;
}

static bool count_row(void *ctx, const struct row *row)
{
    const struct counted_walk *walk = ctx;
    work += WORK_PER_ROW;
    return walk->each(walk->ctx, row);
}

void __wrap_rows_walk_in(struct rows *r, enum space space, uint64_t from,
                         bool (*each)(void *ctx, const struct row *row), void *ctx)
{
    __real_rows_walk_in(r, space, from, count_row, &(struct counted_walk){each, ctx});
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* ---- Commands ---- */

static struct coord *open_at(unsigned level)
{
    struct coord *f;
    coord_setup((void **)&f);
    coord_raise_level(f, level);
    return f;
}

static void close_store(struct coord *f)
{
    coord_teardown((void **)&f);
}

/* The number of "5", "later 5" or "kept 5"; 0 for other replies. */
static uint64_t token_of(const char *reply)
{
    bool waits = strncmp(reply, "later ", 6) == 0 || strncmp(reply, "kept ", 5) == 0;
    return strtoull(waits ? strchr(reply, ' ') : reply, NULL, 10);
}

struct ask {
    uint16_t flags;
    int64_t lease_ms, wait_ms, permits, of;
};

static const char *acquire(struct coord *f, const char *name, uint64_t session, struct ask a)
{
    return coord_run(f, &(struct coord_command){OP_LOCK_ACQUIRE,
                                                a.flags,
                                                6,
                                                {(int64_t)session, a.lease_ms, a.wait_ms, 0, a.permits, a.of},
                                                {text(name)},
                                                1});
}

static const char *let_go(struct coord *f, enum command_op op, const char *name, uint64_t session, uint64_t token)
{
    return coord_run(f, &(struct coord_command){op, 0, 2, {(int64_t)session, (int64_t)token}, {text(name)}, 1});
}

static const char *guard(struct coord *f, const char *name, uint64_t token)
{
    struct buf b = {0};
    const struct coord_command incr = coord_incr("n", 1);
    coord_encode(&b, &incr);
    coord_run(f, &(struct coord_command){OP_GUARD, 0, 1, {(int64_t)token}, {{b.base, b.len}, text(name)}, 2});
    buf_release(&b);
    return f->text;
}

/* Through ONCE, unless session is 0. */
static const char *bpop(struct coord *f, uint64_t session, int64_t serial, const char *key, const char *other,
                        int64_t timeout_ms)
{
    const struct coord_command c = {OP_BPOP, 0, 3, {LIST_HEAD, timeout_ms, -1}, {text(key), text(other)}, 2};
    return session != 0 ? coord_once(f, session, serial, 0, &c) : coord_run(f, &c);
}

static const char *push(struct coord *f, const char *key, const char *element)
{
    return coord_run(f, &(struct coord_command){OP_PUSH, 0, 1, {LIST_TAIL}, {text(key), text(element)}, 2});
}

static const char *with_token(struct coord *f, enum command_op op, uint64_t token)
{
    return coord_run(f, &(struct coord_command){op, 0, 1, {(int64_t)token}});
}

/* ---- Cost ---- */

#define FEW 100
#define MANY 1000

enum ending { GRANT, GRANT_WITHOUT_TOKEN, TIME_OUT, LEAVE, CLOSE_SESSION, ENDINGS };

static const struct shape {
    const char *name;
    struct ask ask;
    bool is_list, one_session;
} shapes[] = {
    {"lock"},
    {"lock, one session", .one_session = true},
    {"shared lock", {.flags = CMD_SHARED}},
    {"semaphore", {.permits = 1, .of = MANY}},
    {"list", .is_list = true},
};

struct waiter {
    uint64_t session, token;
};

static void end_one(struct coord *f, const struct shape *s, enum ending how, const struct waiter *w)
{
    f->events[0] = '\0';
    if (how == TIME_OUT) {
        coord_pass(f, 1);
        assert_events(f, "%s %" PRIu64 ";", s->is_list ? "wait-over" : "timed-out", w->token);
    } else if (how == CLOSE_SESSION) {
        coord_session(f, OP_SESSION_CLOSE, w->session);
    } else if (s->is_list && how == LEAVE) {
        assert_string_equal(with_token(f, OP_WAIT_LEAVE, w->token), "1");
    } else if (s->is_list) {
        push(f, "l", "x");
        assert_string_equal(with_token(f, OP_WAIT_TAKE, w->token), "['l' 'x']");
    } else {
        uint64_t token = how == GRANT_WITHOUT_TOKEN ? 0 : w->token;
        assert_string_equal(let_go(f, how == LEAVE ? OP_LOCK_LEAVE : OP_LOCK_RELEASE, "l", w->session, token), "1");
    }
}

/* The work of queueing n waiters and of ending each in turn. */
static uint64_t work_of(const struct shape *s, enum ending how, int n)
{
    static struct waiter waiters[MANY];
    struct coord *f = open_at(LEVEL_THIRD);
    uint64_t holder = coord_open(f, "", HOUR_MS);
    acquire(f, "l", holder, (struct ask){.permits = s->ask.of, .of = s->ask.of});
    work = 0;
    for (int i = 0; i < n; i++) {
        struct ask ask = s->ask;
        struct waiter *w = &waiters[i];
        ask.wait_ms = 1 + i;
        w->session = s->one_session && i > 0 ? waiters[0].session : coord_open(f, "", HOUR_MS);
        w->token =
            token_of(s->is_list ? bpop(f, w->session, 1, "l", "m", ask.wait_ms) : acquire(f, "l", w->session, ask));
    }
    if (how == GRANT || how == GRANT_WITHOUT_TOKEN)
        let_go(f, OP_LOCK_RELEASE, "l", holder, 0);
    for (int i = 0; i < n; i++)
        end_one(f, s, how, &waiters[how == LEAVE ? i * 7 % n : i]);
    uint64_t total = work;
    close_store(f);
    return total;
}

TEST(cost_is_linear)
{
    if (test_skips_large_cases())
        skip();
    for (const struct shape *s = shapes; s < shapes + countof(shapes); s++)
        for (enum ending how = 0; how < ENDINGS; how++) {
            uint64_t few = work_of(s, how, FEW), many = work_of(s, how, MANY);
            if (many > few * (MANY / FEW + 1))
                fail_msg("%s, ending %d: %d waiters cost %" PRIu64 ", %d cost %" PRIu64, s->name, how, FEW, few, MANY,
                         many);
        }
}

static uint64_t work_of_locks(int n)
{
    char name[16];
    struct coord *f = open_at(LEVEL_THIRD);
    uint64_t session = coord_open(f, "", HOUR_MS);
    work = 0;
    for (int i = 0; i < 2 * n; i++) {
        snprintf(name, sizeof name, "lock %d", i % n);
        assert_true(token_of(i < n ? acquire(f, name, session, (struct ask){0})
                                   : let_go(f, OP_LOCK_RELEASE, name, session, 0)) > 0);
    }
    uint64_t total = work;
    close_store(f);
    return total;
}

TEST(cost_of_one_session_with_many_locks_is_linear)
{
    assert_in_range(work_of_locks(MANY), 0, work_of_locks(FEW) * (MANY / FEW + 1));
}

/* ---- Behaviour ---- */

TEST(a_session_keeps_many_locks_in_order_and_frees_them)
{
    static const char *const names[] = {"a", "b", "c", "d", "e", "f", "b"};
    char name[16];
    struct coord *f = open_at(LEVEL_THIRD);
    uint64_t s = coord_open(f, "", HOUR_MS);
    for (size_t i = 0; i < countof(names); i++)
        acquire(f, names[i], s, (struct ask){.flags = CMD_SHARED});
    let_go(f, OP_LOCK_RELEASE, "b", s, 0); /* One of two holds. */
    let_go(f, OP_LOCK_RELEASE, "c", s, 0);
    coord_once(f, s, 1, 0, &(struct coord_command){OP_TICK});
    acquire(f, "c", s, (struct ask){0});
    coord_reopen(f);
    assert_non_null(strstr(coord_session(f, OP_SESSION_INFO, s), "locks: ['a' 'b' 'd' 'e' 'f' 'c']"));
    for (int i = 6; i <= SESSION_LOCKS_MAX; i++) {
        snprintf(name, sizeof name, "%d", i);
        assert_int_equal(acquire(f, name, s, (struct ask){0})[0] == '!', i == SESSION_LOCKS_MAX);
    }
    coord_session(f, OP_SESSION_CLOSE, s);
    assert_true(store_hash(f->store) == 0);
    close_store(f);
}

/* The leader has not proposed any removal yet. */
TEST(expired_records_of_a_spread_lock_do_not_count)
{
    struct coord *f = open_at(LEVEL_THIRD);
    const struct ask permit = {.permits = 1, .of = 6};
    uint64_t s = coord_open(f, "", HOUR_MS), lasting[4], leased[2];
    for (int i = 0; i < 4; i++)
        lasting[i] = token_of(acquire(f, "l", s, permit));
    for (int i = 0; i < 2; i++)
        leased[i] = token_of(acquire(f, "l", s, (struct ask){.lease_ms = 100, .permits = 1, .of = 6}));
    uint64_t late = token_of(acquire(f, "l", s, (struct ask){.wait_ms = 100, .permits = 1, .of = 6}));
    uint64_t next = token_of(acquire(f, "l", s, (struct ask){.wait_ms = 999, .permits = 1, .of = 6}));
    f->clock_ms += 99;
    assert_string_equal(guard(f, "l", leased[0]), "1");
    assert_int_equal(guard(f, "l", late)[0], '!');
    f->clock_ms += 1;
    assert_int_equal(guard(f, "l", leased[0])[0], '!');
    assert_string_equal(let_go(f, OP_LOCK_RELEASE, "l", s, leased[1]), "0");
    assert_events(f, "timed-out %" PRIu64 ";granted %" PRIu64 ";", late, next);
    assert_string_equal(guard(f, "l", lasting[3]), "2");
    close_store(f);
}

TEST(full_queues_reject_waiters)
{
    struct coord *f = open_at(LEVEL_THIRD);
    uint64_t last = 0;
    for (int i = 0; i < WAIT_QUEUE_MAX; i++)
        assert_true((last = token_of(bpop(f, 0, 0, "l", "l", 0))) > 0);
    assert_int_equal(bpop(f, 0, 0, "l", "l", 0)[0], '!');
    with_token(f, OP_WAIT_LEAVE, last);
    assert_true(token_of(bpop(f, 0, 0, "l", "l", 0)) > 0);
    close_store(f);
}

#define STEPS 6000
#define SESSIONS 10
#define RECENT 40

/* One of two stores that get the same random commands. Tokens and session ids differ between them. */
struct side {
    struct coord *f;
    struct chance chance;
    uint64_t sessions[SESSIONS];
    struct request {
        uint64_t token, session;
        const char *name;
    } requests[STEPS];
    int n;
};

static void note_request(struct side *s, const char *name, uint64_t session, const char *reply)
{
    if (token_of(reply) != 0)
        s->requests[s->n++] = (struct request){token_of(reply), session, name};
}

static void random_acquire(struct side *s, uint64_t session)
{
    struct chance *c = &s->chance;
    bool is_semaphore = chance_below(c, 2) == 0;
    struct ask a = {.of = is_semaphore ? 8 : 0};
    a.permits = is_semaphore ? 1 + (int64_t)chance_below(c, 2) : 0;
    a.flags = chance_below(c, 4) > 0 ? CMD_SHARED : 0;
    a.flags |= chance_below(c, 4) == 0 ? CMD_REENTRANT : 0;
    a.lease_ms = (int64_t)chance_below(c, 3) * 200;
    a.wait_ms = (int64_t)chance_below(c, 5) * 200;
    note_request(s, is_semaphore ? "s" : "l", session, acquire(s->f, is_semaphore ? "s" : "l", session, a));
}

static void random_command(struct side *s, int step)
{
    struct chance *c = &s->chance;
    uint64_t *session = &s->sessions[chance_below(c, SESSIONS)], what = chance_below(c, 100);
    int back = 1 + (int)chance_below(c, RECENT);
    struct request r = s->n >= back ? s->requests[s->n - back] : (struct request){.session = *session, .name = "l"};
    const char *key = chance_below(c, 2) == 0 ? "a" : "b";
    char element[16];
    snprintf(element, sizeof element, "e%d", step);
    if (what < 35)
        random_acquire(s, *session);
    else if (what < 52)
        let_go(s->f, what < 47 ? OP_LOCK_RELEASE : OP_LOCK_LEAVE, r.name, r.session, what < 40 ? 0 : r.token);
    else if (what < 53)
        coord_run(s->f, &(struct coord_command){OP_LOCK_BREAK, .args = {text(r.name), text(""), text("")}, 3});
    else if (what < 58)
        guard(s->f, r.name, r.token);
    else if (what < 76)
        note_request(s, "l", *session, bpop(s->f, *session, step + 1, key, what < 70 ? key : "a", what % 2 ? 0 : 900));
    else if (what < 84)
        push(s->f, key, element);
    else if (what < 98)
        with_token(s->f, what < 94 ? OP_WAIT_TAKE : OP_WAIT_LEAVE, r.token);
    else if (coord_session(s->f, OP_SESSION_CLOSE, *session)[0] == 'O')
        *session = coord_open(s->f, "", HOUR_MS);
}

/* Where a request stands, and for how long. */
static uint64_t standing_of(struct side *s, int i)
{
    const struct request *r = &s->requests[i];
    enum store_standing lock, list;
    uint64_t lock_ms, list_ms;
    assert_int_equal(store_lock_standing(s->f->store, r->name, 1, r->token, &lock, &lock_ms), 0);
    assert_int_equal(store_wait_standing(s->f->store, r->token, 0, &list, &list_ms), 0);
    return ((lock_ms + list_ms) * 8 + lock) * 8 + list;
}

static void assert_same_reply(const struct side *a, const struct side *b)
{
    const char *x = a->f->text, *y = b->f->text;
    if (token_of(x) > 1 || x[0] == '!') /* These contain tokens. */
        assert_true(token_of(x) > 1 ? token_of(y) > 1 && (x[0] > '9') == (y[0] > '9') : strncmp(x, y, 3) == 0);
    else
        assert_string_equal(x, y);
}

static void open_side(struct side *s, uint64_t seed)
{
    *s = (struct side){.f = open_at(LEVEL_DATABASES), .chance = {seed}};
    for (int i = 0; i < SESSIONS; i++)
        s->sessions[i] = coord_open(s->f, "", HOUR_MS);
}

static void take_step(struct side *s, int step)
{
    s->f->events[0] = '\0';
    coord_pass(s->f, chance_below(&s->chance, 20));
    random_command(s, step);
}

/* Every row of a lock or a queue is gone with the last session. */
static void close_side(struct side *s)
{
    for (int i = 0; i < SESSIONS; i++)
        coord_session(s->f, OP_SESSION_CLOSE, s->sessions[i]);
    coord_run(s->f, &(struct coord_command){OP_DEL, .args = {text("a"), text("b"), text("n")}, 3});
    coord_pass(s->f, 1000); /* Deleted lists are freed incrementally. */
    assert_true(store_hash(s->f->store) == 0);
    close_store(s->f);
}

/* The level rises while long queues exist in the old form. */
TEST(level_3_behaves_like_level_2)
{
    if (test_skips_large_cases())
        skip();
    static struct side old, new;
    uint64_t seed = fixture_seed();
    open_side(&old, seed);
    open_side(&new, seed);
    new.f->options.cache_bytes = 1;
    for (int step = 0; step < STEPS; step++) {
        if (step == 300)
            coord_raise_level(new.f, LEVEL_THIRD);
        if (step % 1000 == 999)
            coord_reopen(new.f);
        take_step(&old, step);
        take_step(&new, step);
        assert_same_reply(&old, &new);
        assert_int_equal(old.n, new.n);
        for (int i = old.n > 2 * RECENT ? old.n - 2 * RECENT : 0; i < old.n; i++)
            assert_int_equal(standing_of(&old, i), standing_of(&new, i));
    }
    close_side(&old);
    close_side(&new);
}

/* The expected values are those that the lock and list code of version 0.2 computes. */
TEST(level_2_replays_as_released)
{
    static struct side s;
    uint64_t hashes = 0;
    open_side(&s, 1);
    for (int step = 0; step < STEPS; step++) {
        take_step(&s, step);
        hashes += store_hash(s.f->store);
    }
    assert_int_equal(hashes, 0xf1149c02b2d526a7u);
    close_side(&s);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
