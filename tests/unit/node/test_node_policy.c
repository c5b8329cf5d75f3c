/* test_node_policy.c - the scheduler's decisions, from facts alone. */
#include "node/server/requests/pipeline.h"
#include "tests/support/unit.h"

#define NEVER UINT64_MAX
#define WRITES READY_BIT(READY_WRITES)

/* ---- Which requests ---- */

enum in_flight { NOTHING, READS, STALE_READS, LOGGED };

static enum ready_queue queue_of(enum request_path path, enum command_op op, enum in_flight before, bool is_careful)
{
    static const struct pipeline_calls calls;
    struct request r = {.state = REQUEST_QUEUED, .path = path, .op = op};
    const struct pipeline p = {.calls = &calls,
                               .first = &r,
                               .first_queued = &r,
                               .n_sent = before != NOTHING,
                               .sent_path = before == LOGGED  ? PATH_LOG
                                            : before == READS ? PATH_READ
                                                              : PATH_STALE_READ};
    return policy_queue(&p, is_careful);
}

TEST(no_request_can_overtake_an_earlier_one)
{
    static const enum ready_queue want[][4] = {
        [PATH_LOG] = {READY_WRITES, READY_NONE, READY_NONE, READY_WRITES},
        [PATH_READ] = {READY_READS, READY_READS, READY_NONE, READY_WRITES},
        [PATH_UNLOGGED_READ] = {READY_READS, READY_READS, READY_NONE, READY_NONE},
        [PATH_STALE_READ] = {READY_STALE_READS, READY_NONE, READY_STALE_READS, READY_NONE},
    };
    for (enum request_path path = PATH_LOG; path <= PATH_STALE_READ; path++)
        for (enum in_flight before = NOTHING; before <= LOGGED; before++)
            assert_int_equal(queue_of(path, path == PATH_LOG ? OP_SET : OP_GET, before, false), want[path][before]);
}

TEST(heavy_writes_are_set_apart_only_after_a_cut)
{
    assert_int_equal(queue_of(PATH_LOG, OP_EVAL, NOTHING, false), READY_WRITES);
    assert_int_equal(queue_of(PATH_LOG, OP_EVAL, NOTHING, true), READY_HEAVY);
    assert_int_equal(queue_of(PATH_LOG, OP_SET, NOTHING, true), READY_WRITES);
    assert_int_equal(queue_of(PATH_LOG, OP_SESSION_KEEPALIVE, NOTHING, true), READY_UPKEEP);
}

/* ---- When ---- */

/* One small write is queued, and n batches are in flight, of which the last left at 5 ms. */
static struct write_facts one_write(size_t n)
{
    return (struct write_facts){.queues = WRITES,
                                .n_queued = 1,
                                .queued_bytes = 30,
                                .n_in_flight = n,
                                .window_bytes = POLICY_BYTES_IN_FLIGHT,
                                .command_us = 10,
                                .commit_us = 1000,
                                .last_sent_us = 5000};
}

static uint64_t due_us(struct write_facts f)
{
    return policy_next_writes(&f).at_us;
}

TEST(writes_gather_only_behind_another_batch)
{
    struct write_facts f = one_write(0);
    assert_int_equal(due_us(f), 0);
    f.collects_until_us = 300;
    assert_int_equal(due_us(f), 300);
    f = one_write(1);
    assert_int_equal(due_us(f), 5000 + POLICY_GATHER_US);
    f.queued_bytes = BATCH_LARGE_BYTES;
    assert_int_equal(due_us(f), 0);
}

TEST(more_batches_are_in_flight_to_a_distant_leader)
{
    struct write_facts f = one_write(POLICY_FEW_IN_FLIGHT);
    assert_int_equal(due_us(f), NEVER);
    f.commit_us = 2000 * POLICY_BATCHES_PER_COMMIT;
    assert_int_equal(due_us(f), 5000 + 2000);
    f.n_in_flight = POLICY_BATCHES_PER_COMMIT + 1;
    assert_int_equal(due_us(f), NEVER);
}

TEST(full_batches_leave_until_a_limit_is_reached)
{
    struct write_facts f = one_write(POLICY_FEW_IN_FLIGHT);
    f.n_queued = BATCH_APPLY_US / 10;
    assert_int_equal(due_us(f), 0);
    struct write_facts many = f, large = f, slow = f;
    many.n_in_flight = POLICY_IN_FLIGHT_MAX;
    large.bytes_in_flight = 4 << 20;
    slow.apply_us_in_flight = POLICY_APPLY_US_IN_FLIGHT;
    assert_true(due_us(many) == NEVER && due_us(large) == NEVER && due_us(slow) == NEVER);
}

TEST(renewals_and_a_few_small_writes_pass_a_full_window)
{
    struct write_facts f = one_write(1);
    f.bytes_in_flight = f.window_bytes;
    f.has_bulk_in_flight = true;
    f.queues = WRITES | READY_BIT(READY_BULK);
    assert_int_equal(policy_next_writes(&f).queues, READY_RENEWAL_BITS | WRITES);
    f.n_in_flight = POLICY_FEW_IN_FLIGHT;
    assert_int_equal(policy_next_writes(&f).queues, READY_RENEWAL_BITS);
    f.has_bulk_in_flight = false;
    f.n_in_flight = 1;
    assert_true(policy_next_writes(&f).begins_with_bulk);
}

TEST(bulk_writes_leave_evenly_while_commits_are_slow)
{
    struct write_facts f = one_write(1);
    f.queues = READY_BIT(READY_BULK);
    f.has_bulk_in_flight = true;
    f.last_bulk_us = 5000;
    f.queued_bytes = f.last_bulk_bytes = f.window_bytes / 4;
    assert_int_equal(due_us(f), 0);
    f.commit_us = 600000;
    assert_int_equal(due_us(f), 5000 + 100000);
    f.queues |= WRITES;
    assert_int_equal(due_us(f), 0);
}

TEST(deferred_writes_wait_only_while_they_are_alone)
{
    struct write_facts f = one_write(0);
    f.deferred_until_us = 9000;
    f.queues = READY_BIT(READY_DEFERRED);
    assert_int_equal(due_us(f), 9000);
    f.queues |= WRITES;
    assert_int_equal(due_us(f), 0);
}

TEST(only_renewals_leave_while_the_disk_is_behind)
{
    struct write_facts f = one_write(0);
    f.is_flooded = true;
    assert_int_equal(due_us(f), NEVER);
    f.queues |= READY_BIT(READY_UPKEEP);
    struct write_plan plan = policy_next_writes(&f);
    assert_true(plan.at_us == 0 && ((plan.queues | plan.followers) & WRITES) == 0);
}

TEST(cheap_writes_go_before_one_heavy_batch)
{
    struct write_facts f = one_write(1);
    f.is_careful = true;
    f.heavy_at_us = 7000;
    f.queues |= READY_BIT(READY_SLOW);
    struct write_plan plan = policy_next_writes(&f);
    assert_true(plan.at_us == 0 && plan.queues == READY_CHEAP_BITS);
    f.queues &= ~WRITES;
    plan = policy_next_writes(&f);
    assert_true(plan.at_us == 7000 && plan.queues == READY_HEAVY_BITS);
    f.has_heavy_in_flight = true;
    assert_int_equal(due_us(f), NEVER);
}

TEST(reads_never_run_on_two_nodes_at_once)
{
    assert_true(policy_may_send_reads(&(struct read_facts){BATCH_FORWARDED, BATCH_FORWARDED, 1}));
    assert_false(policy_may_send_reads(&(struct read_facts){BATCH_FORWARDED, BATCH_AWAITS_INDEX, 1}));
    assert_false(policy_may_send_reads(&(struct read_facts){BATCH_AWAITS_INDEX, BATCH_FORWARDED, 1}));
    assert_false(policy_may_send_reads(&(struct read_facts){BATCH_FORWARDED, .has_reads_to_run = true}));
}

int main(void)
{
    return unit_run(NULL, NULL);
}
