/* test_raft_compact.c - a node keeps old log entries, on disk and in memory, only while a peer may need them. */
#include "tests/support/replica_fixture.h"

#define KEEP_BYTES (1u << 20)
#define LIMITS .keep_bytes = KEEP_BYTES, .log_memory_bytes = KEEP_BYTES
#define PAGE_BYTES 4096
#define ENTRIES 200 /* Somewhat less than KEEP_BYTES in total. */

static void write_pages(size_t n)
{
    propose_many(n, PAGE_BYTES);
    run_ms(300);
}

static uint64_t kept_after_checkpoint(uint64_t id)
{
    checkpoint(id);
    return status(id).last + 1 - status(id).first;
}

static uint64_t n_cached(uint64_t id)
{
    const uint8_t *payload;
    size_t len;
    uint64_t n = 0;
    while (replica_payload(replica(id), status(id).last - n, &payload, &len))
        n++;
    return n;
}

TEST(little_is_kept_while_all_keep_up)
{
    begin(LIMITS);
    write_pages(ENTRIES);
    for (uint64_t id = 1; id <= 3; id++) {
        assert_in_range(n_cached(id), 1, ENTRIES / 20);
        assert_in_range(kept_after_checkpoint(id), ENTRIES / 8, ENTRIES / 3);
    }
}

TEST(a_configured_size_is_always_kept)
{
    begin(LIMITS, .keeps_always = true);
    write_pages(ENTRIES);
    assert_true(kept_after_checkpoint(1) >= ENTRIES);
}

TEST(a_node_that_was_down_needs_no_snapshot_from_either_peer)
{
    begin(LIMITS);
    cut_power(3);
    write_pages(ENTRIES);
    assert_true(n_cached(1) <= ENTRIES / 20);
    assert_true(kept_after_checkpoint(1) >= ENTRIES);
    assert_true(kept_after_checkpoint(2) >= ENTRIES);
    start(3);
    await(all_agree(), AGREED_MS);
    assert_int_equal(status(3).snapshots_installed, 0);
    write_pages(1);
    assert_true(kept_after_checkpoint(1) <= ENTRIES / 3);
}

static bool lose_pages_to_node_3(const struct net_frame *f)
{
    return f->to != 3 || f->len < PAGE_BYTES;
}

TEST(the_leader_keeps_what_a_slow_follower_lacks)
{
    begin(LIMITS);
    net_set_tap(lose_pages_to_node_3);
    write_pages(ENTRIES);
    assert_true(n_cached(1) >= ENTRIES);
    assert_true(kept_after_checkpoint(1) >= ENTRIES);
}

TEST(an_absent_node_pins_no_more_than_the_limit)
{
    begin(LIMITS);
    cut_power(3);
    write_pages(3 * ENTRIES);
    assert_in_range(kept_after_checkpoint(1), ENTRIES, 3 * ENTRIES / 2);
}

/* A checkpoint that frees nothing is not worth its fsyncs. */
TEST(only_a_long_log_asks_for_a_checkpoint)
{
    begin(.keep_entries = 100);
    propose_many(1000, ENTRY_BYTES); /* More than are kept, but small ones. */
    run_ms(300);
    assert_false(replica_wants_checkpoint(replica(1)));
    assert_int_equal(status(1).first, 1);
    propose_many(700, ENTRY_BYTES);
    await(status(1).first > 1000, AGREED_MS);
    assert_false(replica_wants_checkpoint(replica(1)));
}

int main(void)
{
    return unit_run(NULL, teardown_cluster);
}
