/* test_node_shares.c - shared limits in one store, where real clients would need too many connections. */
#include "store/coordination/wait.h"
#include "store/store_inspect.h"
#include "tests/support/job_words.h"
#include "tests/support/unit.h"

static int setup(void **state)
{
    job_words_setup_level_4(state);
    coord_raise_level(*state, LEVEL_FIFTH);
    run(*state, "ACL SETUSER writer on nopass ~* +@all -@admin");
    run(*state, "ACL SETUSER reader on nopass %%R~* +@read");
    return 0;
}

/* Applies the command in a batch from node 1, and returns the start of its outcome. */
static struct outcome run_as(struct coord *f, const char *user, const char *line)
{
    uint8_t stamp[USER_STAMP_HEAD + USER_NAME_BYTES_MAX] = {0};
    struct bytes words[WORDS_MAX];
    struct buf batch = {0};
    struct outcome outcome;
    enum store_applied applied;
    uint64_t start, seq;
    size_t n = 0;
    for (const char *end; *line != '\0'; line = end + (*end == ' ')) {
        end = strchrnul(line, ' ');
        words[n++] = bytes_at(line, (size_t)(end - line));
    }
    store_origin(f->store, 1, &start, &seq);
    batch_begin(&batch, 1, 1, seq + 1);
    words_encode(&batch, words, n, WALL_MS, 1);
    little_put_u64(stamp, UINT64_MAX);
    int len = snprintf((char *)stamp + USER_STAMP_HEAD, USER_NAME_BYTES_MAX, "%s", user);
    assert_true(command_stamp(&batch, BATCH_HEADER_BYTES, bytes_at(stamp, USER_STAMP_HEAD + (size_t)len)));
    batch_set_count(batch.base, 1);
    batch_stamp(batch.base, f->clock_ms);
    f->out.len = 0;
    assert_int_equal(leader_apply(f->store, store_applied(f->store) + 1, 1, batch.base, batch.len, &f->out, &applied),
                     0);
    buf_release(&batch);
    assert_true(outcome_next(f->out.base, f->out.len, &outcome) > 0);
    return outcome;
}

TEST(readers_leave_room_in_a_wait_queue)
{
    struct coord *f = *state;
    int n = 0;
    run(f, "QUEUE PUT q payload ID j");
    while (run_as(f, "reader", "QUEUE WAIT q j 60000").tag == OUTCOME_LATER)
        n++;
    assert_int_equal(n, WAIT_QUEUE_MAX / 10 * 9);
    while (run_as(f, "writer", "QUEUE WAIT q j 60000").tag == OUTCOME_LATER)
        n++;
    assert_int_equal(n, WAIT_QUEUE_MAX);
}

static void describe_holder(void *ctx, const char *limit, struct bytes user, uint64_t held)
{
    char text[256];
    snprintf(text, sizeof text, "%s:%.*s=%d ", limit, (int)user.len, (const char *)user.base, (int)held);
    buf_append(ctx, text, strlen(text));
}

static void describe_holders(struct op_context *cx, void *ctx)
{
    store_each_holder(cx, describe_holder, ctx);
}

static void assert_holders(struct coord *f, const char *expected)
{
    struct buf text = {0};
    assert_int_equal(store_inspect(f->store, f->clock_ms, describe_holders, &text), 0);
    buf_append(&text, "", 1);
    assert_string_equal(text.text, expected);
    buf_release(&text);
    assert_invariants(f);
}

TEST(a_deleted_item_no_longer_counts_whoever_deletes_it)
{
    struct coord *f = *state;
    run_as(f, "writer", "SCHEDULE SET s @yearly q");
    run_as(f, "writer", "QUEUE PUT q payload");
    run_as(f, "writer", "WORKFLOW SIGNAL w go");
    run_as(f, "reader", "SCRIPT LOAD return");
    assert_holders(f, "scripts:reader=1 queues:writer=1 workflows:writer=1 pending_workflows:writer=1 "
                      "schedules:writer=1 ");
    run_as(f, "default", "SCHEDULE DELETE s");
    run_as(f, "default", "QUEUE DELETE q FORCE");
    run_as(f, "default", "WORKFLOW DELETE w");
    run_as(f, "default", "SCRIPT FLUSH");
    assert_holders(f, "");
}

int main(void)
{
    return unit_run(setup, coord_teardown);
}
