/* test_node_reads.c - how a leader and a follower run reads. */
#include "tests/support/requests_fixture.h"
#include "tests/support/unit.h"

/* ---- A leader's reads ---- */

/* However long they take, the loop is back soon; the answers come all the same, and in order. */
TEST(many_reads_are_answered_in_turns)
{
    const unsigned n = 10 * READS_PER_CLOCK_CHECK;
    replica.leads = true;
    for (unsigned i = 0; i < n; i++)
        ask_read(&a);
    requests_flush(q);
    look_us = READS_RUN_US;
    requests_read_ready(q, replica.ticket, true);
    assert_int_equal(a.answers, READS_PER_CLOCK_CHECK);
    for (unsigned turn = 2; requests_wait_ms(q) == 0; turn++) {
        requests_flush(q);
        assert_int_equal(a.answers, turn * READS_PER_CLOCK_CHECK);
    }
    assert_int_equal(a.answers, n);
}

/* When its time is used up, the leader returns the results so far, and the other node requests the rest. */
TEST(foreign_reads_are_answered_in_part)
{
    static const struct bytes key = {(const uint8_t *)"k", 1};
    const unsigned n = 10 * READS_PER_CLOCK_CHECK;
    struct buf frame = {0};
    replica.leads = true;
    for (unsigned i = 0; i < n; i++)
        command_add(&frame, OP_GET, 0, NULL, 0, &key, 1);
    receive(PEER_READS, (uint64_t[]){1, n}, 2, buf_bytes(&frame));
    buf_release(&frame);
    look_us = READS_RUN_US;
    requests_read_ready(q, replica.ticket, true);
    assert_int_equal(replica.answered, READS_PER_CLOCK_CHECK);
    assert_false(reads_are_ready(q));
}

/* ---- Long reads ---- */

/* The leader leaves the first read of the oldest batch to this node. */
static void leave_read(uint64_t index)
{
    struct outcome_buf out = {0};
    add_notice(&out, REFUSAL_LONG_READ, index);
    receive(PEER_READ_ANSWERS, (uint64_t[]){batch_first(&q->reads.in_flight)->id, 1}, 2, bytes_at(out.base, out.len));
    outcome_buf_release(&out);
}

/* Neither silence nor a new leader makes this node forward it again. */
TEST(a_long_read_runs_here_once_the_index_is_applied)
{
    ask_read(&a);
    requests_flush(q);
    leave_read(2);
    ask_read(&a);
    time_ms += 10 * DEADLINE_MS;
    requests_flush(q);
    assert_int_equal(replica.n_asked, 1);
    assert_int_equal(a.answers, 0);
    store_skip(q->store, 2, 1);
    assert_true(requests_wait_ms(q) == 0);
    requests_flush(q);
    assert_int_equal(a.answers, 1);
    assert_int_equal(replica.n_asked, 2); /* The later read. */
}

TEST(a_long_read_fails_in_time_on_a_node_that_lags)
{
    ask_read(&a);
    requests_flush(q);
    leave_read(2);
    time_ms += 100 * DEADLINE_MS;
    requests_flush(q);
    assert_string_equal(told, "a failed; ");
    assert_int_equal(a.refs, 0);
    assert_true(requests_idle(q));
}

/* ---- Reads on a follower ---- */

#define KEPT_UP 2 /* The applied index after keep_up(). */

/* The follower stops lagging. It applies an entry that sets the key with a TTL of 1 s, at the time 5 s. */
static void keep_up(void)
{
    static const struct bytes args[2] = {{(const uint8_t *)"k", 1}, {(const uint8_t *)"v", 1}};
    const int64_t nums[] = {1000, 1};
    struct buf buf = {0};
    struct outcome_buf out = {0};
    enum store_applied became;
    q->reads.lagging_until_ms = 0;
    batch_begin(&buf, 0, 0, 0);
    assert_true(command_add(&buf, OP_SET, CMD_EXPIRE, nums, 2, args, 2) >= 0);
    batch_set_count(buf.base, 1);
    batch_stamp(buf.base, 5000);
    assert_int_equal(store_apply(q->store, store_applied(q->store) + 1, 1, buf.base, buf.len, &out, &became), 0);
    buf_release(&buf);
    outcome_buf_release(&out);
}

static void give_index(uint64_t id, uint64_t index, uint64_t clock_ms)
{
    receive(PEER_INDEX, (uint64_t[]){id, index, clock_ms}, 3, (struct bytes){0});
}

TEST(a_follower_runs_a_read_once_it_has_an_index)
{
    keep_up();
    ask_read(&a);
    requests_flush(q);
    assert_int_equal(replica.n_index_requests, 1);
    give_index(batch_first(&q->reads.in_flight)->id - 1, KEPT_UP, 5000);
    assert_int_equal(a.answers, 0);
    give_index(batch_first(&q->reads.in_flight)->id, KEPT_UP, 5000);
    assert_int_equal(a.answers, 1);
    assert_int_equal(replica.n_asked, 0);
    assert_true(requests_idle(q));
}

TEST(more_indexes_are_requested_at_once_over_a_long_link)
{
    keep_up();
    for (int i = 0; i < 10; i++) {
        ask_read(&a);
        requests_flush(q);
    }
    assert_int_equal(q->reads.in_flight.n, POLICY_FEW_IN_FLIGHT);
    time_ms += 10;
    give_index(batch_first(&q->reads.in_flight)->id, KEPT_UP, 5000);
    for (int i = 0; i < 10; i++) {
        ask_read(&a);
        requests_flush(q);
    }
    assert_int_equal(q->reads.in_flight.n, POLICY_FEW_IN_FLIGHT - 1 + 10);
}

TEST(a_follower_measures_a_ttl_by_the_leaders_clock)
{
    static const struct bytes key = {(const uint8_t *)"k", 1};
    static const int64_t in_ms = 1;
    static const uint64_t clocks_ms[] = {5300, 4000}; /* The second is older than the entry that was applied. */
    keep_up();
    for (size_t i = 0; i < 2; i++) {
        struct buf command = {0};
        command_add(&command, OP_TTL, 0, &in_ms, 1, &key, 1);
        submit(&a, PATH_READ, &command, DEADLINE_MS);
        requests_flush(q);
        give_index(batch_first(&q->reads.in_flight)->id, KEPT_UP, clocks_ms[i]);
    }
    assert_string_equal(told, "a 700; a 1000; ");
}

TEST(a_follower_that_lags_forwards_its_reads_for_a_while)
{
    keep_up();
    ask_read(&a);
    requests_flush(q);
    give_index(batch_first(&q->reads.in_flight)->id, KEPT_UP + 1, 5000);
    requests_flush(q);
    assert_int_equal(a.answers, 0);
    assert_int_equal(replica.n_asked, 1);

    time_ms += READS_LAGGING_MS;
    ask_read(&a);
    requests_flush(q);
    assert_int_equal(replica.n_index_requests, 1); /* Not while the leader still has to run the first read. */
    leave_read(1);
    requests_flush(q);
    assert_int_equal(a.answers, 1);
    assert_int_equal(replica.n_index_requests, 2);
}

/* Otherwise the leader could answer the later read of a pipeline first, and from an older state. */
TEST(a_follower_forwards_nothing_while_it_runs_earlier_reads)
{
    const unsigned n = 3 * READS_PER_CLOCK_CHECK;
    keep_up();
    for (unsigned i = 0; i < n; i++)
        ask_read(&a);
    requests_flush(q);
    ask_read(&a);
    requests_flush(q);
    look_us = READS_RUN_US; /* Each turn has time for only some of the reads. */
    give_index(batch_first(&q->reads.in_flight)->id, KEPT_UP, 5000);
    give_index(batch_first(&q->reads.in_flight)->id, KEPT_UP + 1, 5000);
    while (replica.n_asked == 0)
        requests_flush(q);
    assert_int_equal(a.answers, n);
}

TEST(a_follower_with_a_corrupt_state_forwards_its_reads)
{
    keep_up();
    ask_read(&a);
    requests_flush(q);
    store_condemn(q->store, "for the test");
    give_index(batch_first(&q->reads.in_flight)->id, KEPT_UP, 5000);
    time_ms += READS_LAGGING_MS;
    requests_flush(q);
    assert_string_equal(told, "");
    assert_int_equal(replica.n_asked, 1);
}

static void want_index(uint64_t term)
{
    replica.index = UINT64_MAX;
    receive(PEER_INDEX_WANTED, (uint64_t[]){1, term}, 2, (struct bytes){0});
}

TEST(a_leader_gives_an_index_only_when_it_is_confirmed)
{
    want_index(1);
    assert_int_equal(replica.index, 0);
    replica.leads = true;
    want_index(1);
    assert_int_equal(replica.index, 1);
    want_index(0);
    assert_int_equal(replica.index, UINT64_MAX);
    requests_read_ready(q, replica.ticket, true);
    assert_int_equal(replica.index, 1);
    owner.is_held = true;
    want_index(1);
    assert_int_equal(replica.index, 0);
}

int main(void)
{
    return unit_run(setup, teardown);
}
