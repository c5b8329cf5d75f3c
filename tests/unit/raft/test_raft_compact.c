/* test_raft_compact.c - a node keeps old log entries, on disk and in memory, only while a peer may need them. */
#include "tests/support/raft_fixture.h"

#define WAIT_MS 10000
#define KEEP_BYTES (1u << 20)
#define PAGE_BYTES 4096
#define ENTRIES 200 /* Somewhat less than KEEP_BYTES in total. */

static uint64_t leader, follower, third;

static void begin_three(bool keeps_always)
{
    leader = begin(.n = 3, .seed = 1, .keep_bytes = KEEP_BYTES, .keeps_always = keeps_always,
                   .log_memory_bytes = KEEP_BYTES);
    agree(WAIT_MS);
    follower = leader % 3 + 1;
    third = follower % 3 + 1;
}

static void write_pages(size_t n)
{
    for (size_t k = 0; k < n; k++) {
        assert_int_equal(fakecluster_propose(c, leader, PAGE_BYTES), 0);
        fakecluster_run(c, 2);
    }
    fakecluster_run(c, 300);
}

static uint64_t kept_after_checkpoint(uint64_t id)
{
    fakecluster_checkpoint(c, id);
    return status(id).last + 1 - status(id).first;
}

static uint64_t cached_after_poll(uint64_t id)
{
    const uint8_t *payload;
    size_t len;
    uint64_t n = 0;
    replica_poll_disk(fakecluster_replica(c, id));
    while (replica_payload(fakecluster_replica(c, id), status(id).last - n, &payload, &len))
        n++;
    return n;
}

/* The link stays up, but the third node receives no entries. */
static bool withhold_entries(void *ctx, const struct fakecluster_frame *f)
{
    (void)ctx;
    return f->to != third || f->len < PAGE_BYTES;
}

TEST(little_is_kept_while_all_keep_up)
{
    begin_three(false);
    write_pages(ENTRIES);
    for (uint64_t id = 1; id <= 3; id++) {
        assert_in_range(cached_after_poll(id), 1, ENTRIES / 20);
        assert_in_range(kept_after_checkpoint(id), ENTRIES / 8, ENTRIES / 3);
    }
}

TEST(a_configured_size_is_always_kept)
{
    begin_three(true);
    write_pages(ENTRIES);
    assert_true(kept_after_checkpoint(leader) >= ENTRIES);
}

TEST(a_node_that_was_down_needs_no_snapshot_from_either_peer)
{
    begin_three(false);
    fakecluster_crash(c, third);
    write_pages(ENTRIES);
    assert_true(cached_after_poll(leader) <= ENTRIES / 20);
    assert_true(kept_after_checkpoint(leader) >= ENTRIES);
    assert_true(kept_after_checkpoint(follower) >= ENTRIES);
    fakecluster_start_all(c);
    agree(WAIT_MS);
    assert_int_equal(fakecluster_counts(c)->snapshots_installed, 0);
    write_pages(1);
    assert_true(kept_after_checkpoint(leader) <= ENTRIES / 3);
}

TEST(the_leader_keeps_what_a_slow_follower_lacks)
{
    begin_three(false);
    fakecluster_set_tap(c, withhold_entries, NULL);
    write_pages(ENTRIES);
    assert_true(cached_after_poll(leader) >= ENTRIES);
    assert_true(kept_after_checkpoint(leader) >= ENTRIES);
}

TEST(an_absent_node_pins_no_more_than_the_limit)
{
    begin_three(false);
    fakecluster_crash(c, third);
    write_pages(3 * ENTRIES);
    assert_in_range(kept_after_checkpoint(leader), ENTRIES, 3 * ENTRIES / 2);
}

int main(void)
{
    return unit_run(NULL, clean);
}
