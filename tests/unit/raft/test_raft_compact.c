/* test_raft_compact.c - a node keeps old log entries, on disk and in memory, only while a peer may need them. */
#include "tests/support/raft_fixture.h"
#include "tests/support/unit.h"

#define WAIT_MS 10000
#define KEEP_BYTES (1u << 20)
#define ENTRY_BYTES 4096
#define ENTRIES 200 /* Somewhat less than KEEP_BYTES in total. */

static uint64_t leader, follower, third;

static void begin(bool keeps_always)
{
    c = fakecluster_new(&(struct fakecluster_options){
        .n = 3, .seed = 1, .keep_bytes = KEEP_BYTES, .keeps_always = keeps_always, .log_memory_bytes = KEEP_BYTES});
    fakecluster_start_all(c);
    check(fakecluster_until(c, fakecluster_has_leader, NULL, WAIT_MS));
    check(fakecluster_until(c, fakecluster_agrees, NULL, WAIT_MS));
    leader = fakecluster_leader(c);
    follower = leader % 3 + 1;
    third = follower % 3 + 1;
}

static void propose(size_t n)
{
    for (size_t k = 0; k < n; k++) {
        assert_int_equal(fakecluster_propose(c, leader, ENTRY_BYTES), 0);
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
static bool withhold_entries(void *ctx, uint64_t from, uint64_t to, uint8_t kind, const uint8_t *bytes, size_t len)
{
    (void)ctx, (void)from, (void)kind, (void)bytes;
    return to != third || len < ENTRY_BYTES;
}

TEST(little_is_kept_while_all_keep_up)
{
    begin(false);
    propose(ENTRIES);
    for (uint64_t id = 1; id <= 3; id++) {
        assert_in_range(cached_after_poll(id), 1, ENTRIES / 20);
        assert_in_range(kept_after_checkpoint(id), ENTRIES / 8, ENTRIES / 3);
    }
}

TEST(a_configured_size_is_always_kept)
{
    begin(true);
    propose(ENTRIES);
    assert_true(kept_after_checkpoint(leader) >= ENTRIES);
}

TEST(a_node_that_was_down_needs_no_snapshot_from_either_peer)
{
    begin(false);
    fakecluster_crash(c, third);
    propose(ENTRIES);
    assert_true(cached_after_poll(leader) <= ENTRIES / 20);
    assert_true(kept_after_checkpoint(leader) >= ENTRIES);
    assert_true(kept_after_checkpoint(follower) >= ENTRIES);
    fakecluster_start_all(c);
    check(fakecluster_until(c, fakecluster_agrees, NULL, WAIT_MS));
    assert_int_equal(fakecluster_counts(c)->snapshots_installed, 0);
    propose(1);
    assert_true(kept_after_checkpoint(leader) <= ENTRIES / 3);
}

TEST(the_leader_keeps_what_a_slow_follower_lacks)
{
    begin(false);
    fakecluster_set_tap(c, withhold_entries, NULL);
    propose(ENTRIES);
    assert_true(cached_after_poll(leader) >= ENTRIES);
    assert_true(kept_after_checkpoint(leader) >= ENTRIES);
}

TEST(an_absent_node_pins_no_more_than_the_limit)
{
    begin(false);
    fakecluster_crash(c, third);
    propose(3 * ENTRIES);
    assert_in_range(kept_after_checkpoint(leader), ENTRIES, 3 * ENTRIES / 2);
}

int main(void)
{
    return unit_run(NULL, clean);
}
