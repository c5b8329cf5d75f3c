/* test_node_invariants.c - store_check_invariants() names the invariant that a corruption violates. Each test corrupts
 * a store that has every structure, and takes the corruption back. */
#include "tests/support/job_words.h"
#include "store/records/job_holds.h"
#include "store/queues/job_queue_keys.h"
#include "store/workflows/workflow.h"
#include "store/rows/rows_copy.h"
#include "tests/support/unit.h"
#include "tests/support/user_rows.h"
#include <stdcountof.h>

#define MANY 6 /* More than fit into the row of a lock, of a session or of a wait queue. */

static void add_coordination(struct coord *f, long long session)
{
    const struct coord_command pop = {OP_BPOP, .n_nums = 3, .nums = {0, -1, 0}, .args = {text("empty")}, .n_args = 1};
    for (int i = 0; i < MANY; i++) {
        run(f, "LOCK ACQUIRE spread %lld WAIT 9000", session);
        run(f, "LOCK ACQUIRE packed%d %lld", i, session);
        run(f, "LOCK ACQUIRE packed%d %lld WAIT 9000", i, session);
        assert_begins(coord_once(f, (uint64_t)session, 1 + i, 0, &pop), "kept");
        block(run(f, "BZPOPMIN none 0"));
        run(f, "VSET ephemeral%d 1 SESSION %lld", i, session);
    }
}

static void add_jobs(struct coord *f, long long session)
{
    for (int i = 0; i < MANY; i++)
        run(f, "QUEUE PUT q x ID j%d GROUP g%d BATCH b", i, i % 2);
    run(f, "QUEUE PUT q x DELAY 9000");
    long long token = number_after(run(f, "QUEUE TAKE q %lld", session), "token: ");
    token = number_after(run(f, "WORKFLOW START w %lld QUEUE q ID j0 TOKEN %lld", session, token), "token: ");
    run(f, "WORKFLOW STEP w %lld 1 a", token);
    run(f, "WORKFLOW COMPLETE w %lld 1", token);
    run(f, "WORKFLOW STEP w %lld 2 b", token);
}

static int setup(void **state)
{
    job_words_setup(state);
    struct coord *f = *state;
    long long session = open_session(f);
    add_coordination(f, session);
    add_jobs(f, session);
    for (int i = 0; i < 60; i++) {
        run(f, "SADD set %0*d", i % 10 == 0 ? 300 : 100, i);
        run(f, "RPUSH list %0200d", i);
    }
    run(f, "ZADD zset 1 a 2 b");
    assert_invariants(f);
    return 0;
}

static void put_as(struct coord *f, const struct row *row, struct bytes key, const void *value)
{
    rows_put_in(f->store->rows, row->space, key.base, key.len, row_stored_type(row), value, row->value_len,
                row->version, row->expire_ms, row->wall_ms);
}

static bool put_back(void *f, const struct row *row)
{
    put_as(f, row, bytes_at(row->key, row->key_len), row->value);
    return true;
}

static struct rows *save(struct coord *f)
{
    struct rows *saved;
    assert_int_equal(rows_copy(f->store->rows, f->store->db, &saved), 0);
    return saved;
}

/* Then restores the saved rows, and closes them. */
static void assert_violated(struct coord *f, struct rows *saved, const char *name)
{
    const char *violated = store_check_invariants(f->store);
    assert_contains(violated != NULL ? violated : "no violation", name);
    for (enum space space = 0; space < SPACE_N; space++) {
        rows_clear_in(f->store->rows, space);
        rows_walk_in(saved, space, 0, put_back, f);
    }
    rows_close(saved);
    assert_invariants(f);
}

/* ---- Rows ---- */

static bool lose_row(void *ctx, const struct row *row)
{
    struct coord *f = ctx;
    bool is_time = row->key_len == 13 && memcmp(row->key + 9, "time", 4) == 0; /* No other row refers to it. */
    rows_delete_in(f->store->rows, row->space, row->key, row->key_len);
    assert_true(is_time || store_check_invariants(f->store) != NULL);
    return put_back(f, row);
}

TEST(every_lost_row_is_found)
{
    struct rows *saved = save(*state);
    for (enum space space = SPACE_SESSIONS; space < SPACE_N; space++)
        rows_walk_in(saved, space, 0, lose_row, *state);
    rows_close(saved);
}

TEST(leaked_parts_and_lost_wakeups_are_found)
{
    static const char *const cases[][3] = {{"zset", "set", "every part has an owner"},
                                           {"list", "empty", "a list with elements has no waiters"},
                                           {"zset", "none", "the first waiter is woken"},
                                           {"ephemeral0", "other", "every ephemeral key has one owner"}};
    for (size_t i = 0; i < countof(cases); i++) {
        struct rows *saved = save(*state);
        const struct row *row = rows_get(saved, cases[i][0], strlen(cases[i][0]));
        put_as(*state, row, text(cases[i][1]), row->value);
        assert_violated(*state, saved, cases[i][2]);
    }
}

/* Adds to one byte of a saved row's value. A negative offset counts from the end. */
static void corrupt(struct coord *f, const struct row *row, int at, int change)
{
    uint8_t value[BTREE_INNER_BYTES_MAX];
    memcpy(value, row->value, row->value_len);
    value[at < 0 ? (int)row->value_len + at : at] += (uint8_t)change;
    put_as(f, row, bytes_at(row->key, row->key_len), value);
}

TEST(wrong_bytes_are_found)
{
    static const struct {
        enum space space;
        const char *key;
        int at, change;
        const char *violated;
    } cases[] = {
        {SPACE_KEYS, "set", 8, 1, "the head has the totals"},
        {SPACE_KEYS, "list", 8, 1, "the length of the chain"},
        {SPACE_KEYS, "zset", -1, 1, "the same members and scores"},
        {SPACE_KEYS, "zset", PARTS_HEAD_BYTES + 12, 2, "keys and separators are in order"},
        {SPACE_LOCKS, "packed0", 8, 1, "no waiter could be granted"},
        {SPACE_LOCKS, "packed0", 16, 1, "exactly the locks"},
        {SPACE_LOCKS, "packed0", 31, 1, "tokens grow"},
        {SPACE_LOCKS, "packed0", -40, 1, "the nearest deadline"},
        {SPACE_LOCKS, "spread", 4, 1, "count the same records"},
        {SPACE_LOCKS, "spread", 32, 1, "the holders and their permits"},
        {SPACE_SESSIONS, "1", 8, -1, "past the last sequence number"},
        {SPACE_SESSIONS, "1", 24, 1, "counts its replies"},
        {SPACE_SESSIONS, "1", 28, 1, "counts its locks"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct rows *saved = save(*state);
        corrupt(*state, rows_get_in(saved, cases[i].space, cases[i].key, strlen(cases[i].key)), cases[i].at,
                cases[i].change);
        assert_violated(*state, saved, cases[i].violated);
    }
}

TEST(a_wrong_link_in_a_tree_is_found)
{
    struct rows *saved = save(*state);
    const struct row *root = parts_get(&(struct op_context){.rows = saved}, parts_of(rows_get(saved, "set", 3)).id, 1);
    corrupt(*state, root, 3 + 2 * root->value[1] + 8, 1); /* The count of the first link. */
    assert_violated(*state, saved, "a link has the totals of its child");
}

/* ---- Queues and workflows ---- */

TEST(a_missing_index_entry_of_a_queue_is_found)
{
    static const struct {
        enum queue_tree tree;
        uint8_t first_byte;
        const char *violated;
    } cases[] = {{TREE_JOBS, sizeof "auto-7" - 1, "every text belongs to a job"},
                 {TREE_WAITING, JOB_WAITING, "indexed under its state"},
                 {TREE_WAITING, KEY_ORDER, "the order of their group"},
                 {TREE_LIVE, KEY_GROUP, "counts its active jobs"},
                 {TREE_LIVE, KEY_READY, "is ready"},
                 {TREE_REST, KEY_BATCH, "a batch lists and counts"},
                 {TREE_REST, KEY_MEMBER, "a batch lists and counts"}};
    struct coord *f = *state;
    struct op_context context = store_context(f->store, &f->out, f->clock_ms);
    struct job_queue q;
    for (size_t i = 0; i < countof(cases); i++) {
        struct rows *saved = save(f);
        job_queue_open(&context, text("q"), &q);
        struct btree *t = &q.trees[cases[i].tree].tree;
        btree_delete_range(t, btree_rank(t, bytes_at(&cases[i].first_byte, 1), NULL), 1);
        job_queue_close(&q);
        assert_violated(f, saved, cases[i].violated);
    }
}

/* Returns the invariant that this corruption violates, or NULL after the last one. */
static const char *corrupt_records(int which, struct job_queue *q, struct workflow *w)
{
    switch (which) {
    case 0:
        q->fields[JOB_WAITING]++;
        return "the record counts the jobs";
    case 1:
        q->due_ms++;
        return "the timer covers every deadline";
    case 2:
        w->run.n_signals++;
        return "counts the steps and signals";
    case 3:
        workflow_put_step(w, &(struct workflow_step){.position = 1, .state = STEP_SLEEPING});
        return "only the current step runs or blocks";
    case 4:
        w->run.state = WORKFLOW_IDLE;
        w->run.token = 0;
        return "a running step has a worker";
    case 5:
        w->run.job_token++;
        return "a tied run ends with the attempt";
    case 6:
        w->indexed.revision++;
        return "indexed under its latest change";
    case 7:
        job_holds_remove(w->cx, w->run.session, w->run.token);
        return "sessions hold exactly";
    default:
        return NULL;
    }
}

TEST(wrong_records_are_found)
{
    struct coord *f = *state;
    struct op_context context = store_context(f->store, &f->out, f->clock_ms);
    struct job_queue q;
    struct workflow w;
    for (int which = 0;; which++) {
        struct rows *saved = save(f);
        job_queue_open(&context, text("q"), &q);
        workflow_open(&context, text("w"), &w);
        const char *violated = corrupt_records(which, &q, &w);
        if (violated == NULL) {
            rows_close(saved);
            return;
        }
        job_queue_close(&q);
        workflow_close(&w);
        assert_violated(f, saved, violated);
    }
}

TEST(a_check_does_not_fill_the_row_cache)
{
    struct coord *f = *state;
    coord_reopen(f);
    size_t bytes = store_cache_bytes(f->store);
    assert_invariants(f);
    assert_false(rows_all_read(f->store->rows, SPACE_PARTS));
    assert_int_equal(store_cache_bytes(f->store), bytes);
}

int main(void)
{
    return unit_run(setup, coord_teardown);
}
