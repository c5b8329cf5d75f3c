/* test_raft_replica.c - elections, replication, snapshots and reads of a cluster with fixed members. */
#include "tests/support/replica_fixture.h"
#include "raft/pace.h"

#define INSTALLED_MS 60000 /* Enough to create and send a snapshot more than once. */

static unsigned n_frames[FRAME_KINDS];

static bool count_frames_tap(const struct net_frame *f)
{
    if (f->kind < FRAME_KINDS)
        n_frames[f->kind]++;
    return true;
}

/* Runs the cluster, and returns how many frames of this kind arrive meanwhile. */
static unsigned count_frames(enum frame_kind kind, uint64_t ms)
{
    n_frames[kind] = 0;
    net_set_tap(count_frames_tap);
    run_ms(ms);
    net_set_tap(NULL);
    return n_frames[kind];
}

/* Frames and disk jobs then take exactly this long. */
static void set_latency(uint64_t one_way_us, uint64_t disk_us)
{
    profile.delay_us = one_way_us;
    profile.jitter_us = profile.disk_us = 1;
    for (int i = 0; i < n_nodes; i++)
        nodes[i].sync_us = disk_us - NODE_DISK_US_MIN;
}

/* ---- Elections ---- */

TEST(a_lone_node_commits_and_reads)
{
    begin(.n_nodes = 1);
    propose_many(10, ENTRY_BYTES);
    assert_int_equal(read_at(1), 0);
    await(n_writes(1) == 10 && reads.confirmed == 1, AGREED_MS);
    cut_power(1);
    start(1);
    await(all_agree() && n_writes(1) == 10, AGREED_MS);
}

/* Entries that it sent before the crash may have reached other nodes, but not its own disk. */
TEST(a_lone_node_begins_a_new_term)
{
    begin(.n_nodes = 1);
    for (unsigned starts = 0; starts < 3; starts++) {
        uint64_t before = status(1).term;
        cut_power(1);
        start(1);
        await(leader() == 1, ELECTED_MS);
        assert_true(status(1).term > before);
    }
}

TEST_SEEDS(a_killed_leader_is_replaced_at_once, 20)
{
    begin();
    propose_many(3, ENTRY_BYTES);
    run_ms(random_below(100));
    kill_node(1);
    await(leader() != 0, 200);
}

#define SILENT_SEEDS 51

static unsigned n_silent, n_replaced_soon;

/* Entries are in flight, so the logs of the followers may differ. */
static void replace_a_silent_leader(void)
{
    begin();
    propose_many(100 + random_below(100), ENTRY_BYTES);
    uint64_t since_ms = now_ms();
    isolate(1);
    await(has_leader_other_than(1), 2 * NODE_ELECTION_MS);
    uint64_t took_percent = 100 * (now_ms() - since_ms) / NODE_ELECTION_MS;
    assert_true(took_percent >= 90);
    n_silent++;
    n_replaced_soon += took_percent < 117;
}

TEST(a_silent_leader_is_usually_replaced_soon_after_the_timeout)
{
    for_seeds(SILENT_SEEDS, replace_a_silent_leader);
    assert_true(n_silent < SILENT_SEEDS || n_replaced_soon > SILENT_SEEDS / 2);
}

/* The round trip is a third of the election timeout, far more than the random delays of the candidates. */
TEST_SEEDS(distant_candidates_do_not_split_the_vote, 40)
{
    begin(.n_nodes = seed % 4 < 2 ? 3 : 5);
    uint64_t term = status(1).term;
    profile.delay_us = NODE_ELECTION_MS * 1000 / 6;
    run_ms(1000);
    if (seed % 2 == 0)
        kill_node(1);
    else
        isolate(1);
    await(has_leader_other_than(1), 3 * NODE_ELECTION_MS);
    assert_int_equal(status(leader()).term, term + 1);
}

/* For so many quarters of the election timeout, the followers report that they had no time to read their links. */
static void keep_followers_busy(unsigned n_quarters, bool must_follow)
{
    for (unsigned i = 0; i < n_quarters; i++) {
        run_ms(NODE_ELECTION_MS / 4);
        for (uint64_t id = 2; id <= 3 && node(id)->up; id++)
            replica_was_busy(replica(id), NODE_ELECTION_MS / 4);
        assert_true(!must_follow || status(2).leader == 1);
    }
}

TEST(busy_followers_keep_their_leader)
{
    begin();
    isolate(1);
    keep_followers_busy(12, true);
    await(has_leader_other_than(1), ELECTED_MS);
}

/* The leader steps down, and its only follower is too busy to notice the silence. */
TEST(a_busy_follower_drops_a_leader_that_campaigns)
{
    begin();
    cut_power(3);
    isolate(1);
    keep_followers_busy(9, true);
    assert_int_equal(leader(), 0);
    net_heal();
    keep_followers_busy(7, false);
    assert_true(leader() != 0);
}

TEST(a_leader_with_recent_gaps_gets_twice_the_longest_gap)
{
    begin();
    run_ms(100);
    isolate(1);
    run_ms(NODE_ELECTION_MS * 8 / 10);
    net_heal();
    run_ms(100);
    assert_int_equal(leader(), 1);
    uint64_t since_ms = now_ms();
    isolate(1);
    await(has_leader_other_than(1), ELECTED_MS);
    assert_true(now_ms() - since_ms >= NODE_ELECTION_MS * 15 / 10);
}

TEST(the_time_in_which_a_node_led_counts_as_no_gap)
{
    begin();
    elect(2);
    run_ms(3 * NODE_ELECTION_MS);
    elect(1);
    run_ms(NODE_ELECTION_MS);
    assert_int_equal(status(2).leader, 1);
    isolate(1);
    await(has_leader_other_than(1), 2 * NODE_ELECTION_MS);
}

TEST(a_new_leader_accepts_nothing_before_it_commits_in_its_own_term)
{
    uint64_t ticket = 77;
    begin();
    set_latency(50, 20000);
    assert_int_equal(replica_transfer(replica(1), 2), 0);
    await(status(2).role == REPLICA_LEADER, ELECTED_MS);
    assert_int_equal(propose_at(2), REPLICA_ENOTLEADER);
    assert_int_equal(replica_read(replica(2), &ticket), REPLICA_ENOTLEADER);
    assert_int_equal(ticket, 77);
    await(leader() == 2, ELECTED_MS);
    assert_int_equal(propose_at(2), 0);
    await(all_agree(), AGREED_MS);
    assert_true(n_writes(2) == 1 && status(2).n_members == 3);
    assert_int_equal(propose_at(1), REPLICA_ENOTLEADER);
}

/* No election succeeds, but each one raises the term. */
static bool lose_votes(const struct net_frame *f)
{
    struct raft_message m;
    uint64_t round;
    return f->kind != FRAME_VOTE || frame_small_decode(f->kind, f->bytes, f->len, &m, &round) != 0 ||
           m.request_vote.pre_vote;
}

/* Node 1 has the longer log, and must learn the higher term of node 2 from a rejected pre-vote. */
TEST_SEEDS(two_of_three_always_elect, 5)
{
    begin();
    isolate(1);
    assert_int_equal(propose_at(1), 0);
    net_set_tap(lose_votes);
    run_ms(10000);
    assert_true(status(2).term >= status(1).term + 2 && status(2).last < status(1).last);
    cut_power(3);
    kill_node(2); /* A candidate skips the pre-vote, but a node that has just started does not. */
    net_set_tap(NULL);
    net_heal();
    start(2);
    await(leader() == 1, ELECTED_MS);
    start(3);
    await(all_agree(), AGREED_MS);
}

/* ---- Leadership transfer ---- */

TEST_SEEDS(leadership_is_transferred, 10)
{
    begin();
    propose_many(10, ENTRY_BYTES);
    propose_at(1);
    assert_int_equal(replica_transfer(replica(1), 0), 0);
    assert_int_equal(replica_transfer(replica(1), 0), REPLICA_EBUSY);
    assert_false(replica_ready(replica(1)));
    assert_int_equal(propose_at(1), REPLICA_ENOTLEADER);
    await(has_leader_other_than(1), 100);
    propose_many(3, ENTRY_BYTES);
    await(all_agree(), AGREED_MS);
    assert_int_equal(replica_transfer(replica(1), 0), REPLICA_ENOTLEADER);
}

TEST_SEEDS(a_transfer_ends_when_its_target_is_gone, 10)
{
    begin();
    propose_at(1);
    assert_int_equal(replica_transfer(replica(1), 0), 0);
    cut_power(2); /* Both followers lag, so the leader has chosen the first one. */
    propose_many(3, ENTRY_BYTES);
    start(2);
    await(all_agree(), AGREED_MS);
}

/* Node 2 then behaves like a node that is up to date, but has lost its state. */
static bool lose_timeout_now_to_node_2(const struct net_frame *f)
{
    return f->kind != FRAME_TIMEOUT_NOW || f->to != 2;
}

TEST_SEEDS(the_next_transfer_after_a_failed_one_has_another_target, 10)
{
    begin();
    net_set_tap(lose_timeout_now_to_node_2);
    assert_int_equal(replica_transfer(replica(1), 0), 0);
    await(leader() == 1, ELECTED_MS);
    assert_int_equal(replica_transfer(replica(1), 0), 0);
    await(leader() == 3 && all_agree(), ELECTED_MS);
}

TEST(a_transfer_needs_another_voter)
{
    begin(.n_nodes = 1);
    assert_int_equal(replica_transfer(replica(1), 0), REPLICA_EINVAL);
    assert_true(replica_ready(replica(1)));
}

/* ---- Power loss ---- */

TEST_SEEDS(a_power_cut_at_the_leader_loses_nothing, 20)
{
    begin();
    propose_many(20, ENTRY_BYTES);
    for (int i = 0; i < 5; i++)
        propose_at(1);
    run_ms(random_below(3));
    uint64_t acknowledged = n_writes(1);
    cut_power(1);
    propose_many(5, ENTRY_BYTES);
    start(1);
    await(all_agree(), AGREED_MS);
    assert_true(n_writes(1) >= acknowledged + 5);
}

TEST_SEEDS(a_power_cut_at_all_nodes_loses_nothing, 30)
{
    begin(.keep_entries = 50, .flush_percent = 30);
    for (int round = 0; round < 4; round++) {
        propose_many(60, 16 + random_below(2000));
        for (uint64_t id = 1; id <= 3; id++) {
            cut_power(id);
            run_ms(random_below(3));
        }
        start_all();
        await(all_agree(), INSTALLED_MS);
    }
}

/* A follower applies entries that the other nodes have committed, writes its state, and loses the tail of its log. */
TEST_SEEDS(the_state_may_be_ahead_of_the_log, 10)
{
    begin();
    propose_many(5, ENTRY_BYTES);
    node(2)->sync_us = 2000000;
    propose_many(20, ENTRY_BYTES);
    run_ms(100);
    uint64_t applied = status(2).applied;
    assert_true(applied > status(2).durable);
    checkpoint(2);
    cut_power(2);
    node(2)->sync_us = 0;
    start(2);
    assert_true(status(2).applied == applied && status(2).last >= applied);
    propose_many(5, ENTRY_BYTES);
    await(all_agree(), AGREED_MS);
    cut_power(2); /* Once more, with the new log. */
    start(2);
    await(all_agree(), AGREED_MS);
}

/* ---- Replication ---- */

static uint64_t n_unapplied(void)
{
    return status(1).last - status(1).applied;
}

TEST(the_leader_awaits_followers_only_while_its_own_disk_decides_nothing)
{
    begin();
    node(1)->sync_us = 100000;
    assert_int_equal(propose_at(1), 0);
    assert_true(replica_awaits_followers(replica(1)));
    run_ms(50); /* The followers have the entry. */
    assert_false(replica_awaits_followers(replica(1)));
    assert_int_equal(propose_at(1), 0); /* This entry waits for the disk. */
    assert_false(replica_awaits_followers(replica(1)));
}

TEST(a_lone_node_awaits_no_followers)
{
    begin(.n_nodes = 1);
    assert_int_equal(propose_at(1), 0);
    assert_false(replica_awaits_followers(replica(1)));
}

TEST_SEEDS(followers_learn_of_a_commit_before_the_next_heartbeat, 5)
{
    begin();
    for (unsigned i = 0; i < 20; i++) {
        run_ms(97);
        propose_at(1);
        await(all_agree(), 10);
    }
    run_ms(10);
    assert_in_range(count_frames(FRAME_APPEND, 1000), 1, 69); /* Only the heartbeats to two followers. */
}

/* The round trip is shorter than the heartbeat interval, and all entries are proposed within one round trip. */
TEST(followers_get_512_entries_per_round_trip)
{
    const uint64_t round_trip_ms = 4, window = 512;
    begin();
    run_ms(10);
    uint64_t before = status(2).last;
    set_latency(1000 * round_trip_ms / 2, NODE_DISK_US_MIN);
    for (uint64_t i = 0; i < 2 * window + 100; i++)
        assert_int_equal(propose_at(1), 0);
    run_ms(round_trip_ms);
    assert_int_equal(status(2).last - before, window);
    run_ms(round_trip_ms);
    assert_true(status(2).last - before >= 2 * window);
    await(all_agree(), AGREED_MS);
}

TEST_SEEDS(a_dead_follower_delays_no_occasional_write, 3)
{
    begin();
    cut_power(2);
    for (int i = 0; i < 30; i++) {
        run_ms(PACE_RACE_MS + random_below(100));
        assert_int_equal(propose_at(1), 0);
        await(n_unapplied() == 0, 2);
    }
}

static void begin_with_slower_node_3(uint64_t one_way_us)
{
    begin();
    set_latency(one_way_us, 100);
    node(3)->sync_us += 300;
    run_ms(PACE_RACE_MS); /* The next entry shows the leader which follower is slower. */
}

/* One entry and one read each millisecond. Returns how many of either are waiting at the end. */
static uint64_t keep_busy(int ms)
{
    for (int i = 0; i < ms; i++) {
        propose_at(1);
        read_at(1);
        run_ms(1);
    }
    return n_unapplied() > reads.pending ? n_unapplied() : reads.pending;
}

TEST(the_slower_follower_syncs_less_until_it_is_needed)
{
    begin_with_slower_node_3(50);
    assert_in_range(keep_busy(8 * PACE_RACE_MS + 10), 0, 1);
    assert_true(status(3).syncs * 2 < status(2).syncs);
    isolate(2);
    for (int i = 0; i < 2 * PACE_HOLD_MS; i++)
        assert_in_range(keep_busy(1), 0, PACE_HOLD_MS + 1);
    for (int i = 0; i < PACE_RACE_MS; i++)
        assert_in_range(keep_busy(1), 0, 1);
}

TEST(distant_followers_get_every_entry_at_once)
{
    begin_with_slower_node_3(500);
    keep_busy(2 * PACE_RACE_MS + 20);
    node(2)->sync_us = 100000;
    for (int i = 0; i < PACE_RACE_MS; i++) {
        keep_busy(1);
        assert_in_range(n_unapplied(), 0, 1);
    }
}

TEST(entries_that_are_proposed_together_share_a_sync)
{
    begin_with_slower_node_3(50);
    const uint64_t before[] = {0, status(1).syncs, status(2).syncs, status(3).syncs};
    for (int i = 0; i < 100; i++) {
        assert_int_equal(propose_together(1, 3, ENTRY_BYTES), 0);
        run_ms(1);
    }
    await(all_agree(), AGREED_MS);
    assert_int_equal(n_writes(1), 300);
    assert_in_range(status(1).syncs - before[1], 50, 110);
    assert_in_range(status(2).syncs - before[2], 50, 110);
    assert_in_range(status(3).syncs - before[3], 1, 50);
}

/* ---- Large entries ---- */

#define LARGE_BYTES (1u << 20)

static unsigned n_large, n_large_to_lose;

static bool large_entries_tap(const struct net_frame *f)
{
    return f->kind != FRAME_APPEND || f->len < LARGE_BYTES || n_large++ >= n_large_to_lose;
}

static void propose_three_large_entries(unsigned n_to_lose)
{
    n_large = 0;
    n_large_to_lose = n_to_lose;
    net_set_tap(large_entries_tap);
    propose_many(3, LARGE_BYTES);
}

/* A second copy would only wait behind the first one. */
TEST(a_large_entry_is_sent_once_over_a_long_link)
{
    begin();
    profile.delay_us = 300000;
    propose_three_large_entries(0);
    run_ms(AGREED_MS);
    profile.delay_us = 50;
    await(all_agree(), AGREED_MS);
    assert_int_equal(n_large, 3 * 2);
}

TEST_SEEDS(a_large_entry_that_was_lost_is_sent_again, 10)
{
    begin();
    propose_three_large_entries(1 + (unsigned)seed % 5);
    await(all_agree(), 1000);
}

/* Together they exceed the queue of a link, which the simulator checks. */
TEST(a_learner_catches_up_on_the_largest_entries)
{
    begin(.n_nodes = 1, .keep_bytes = 1u << 30);
    assert_true(try_change(CHANGE_ADD, 2));
    propose_many(1, 14u << 20);
    propose_many(1, 60u << 20);
    start(2);
    await(all_agree(), AGREED_MS);
    assert_int_equal(status(2).snapshots_installed, 0);
}

/* ---- Snapshots ---- */

#define STATE_BYTES 750000 /* Four chunks or more. */
#define SHORT_LOGS .keep_entries = 10

/* The other nodes write to their states, and compact away the entries that node 2 lacks. */
static void leave_node_2_behind(size_t state_bytes)
{
    cut_power(2);
    fill_state(state_bytes);
    write_and_compact();
    assert_true(status(1).first > 10);
}

static void expect_one_snapshot(uint64_t id)
{
    await(all_agree(), INSTALLED_MS);
    assert_int_equal(status(id).snapshots_installed, 1);
}

TEST_SEEDS(a_snapshot_brings_a_follower_up_to_date, 5)
{
    size_t len;
    begin(SHORT_LOGS, .snapshot_bytes_per_s = 5 * STATE_BYTES);
    leave_node_2_behind(STATE_BYTES);
    start(2);
    await(status(2).receiving.bytes > STATE_BYTES / 2, AGREED_MS);
    assert_int_equal(status(2).behind, status(1).commit - status(2).applied);
    expect_one_snapshot(2);
    assert_int_equal(status(2).behind, 0);
    propose_many(10, ENTRY_BYTES);
    await(all_agree(), AGREED_MS);
    run_ms(500);
    for (uint64_t id = 1; id <= 3; id++) {
        assert_false(fakedisk_exists(node(id)->disk, REPLICA_SNAPSHOT_FILE, &len));
        assert_false(fakedisk_exists(node(id)->disk, REPLICA_INCOMING_FILE, &len));
    }
}

/* What node 2 observes of a transfer. */
static struct transfer {
    uint64_t began_ms, took_ms;
    uint64_t file_bytes, chunk_bytes;      /* The latter of all chunks together. */
    uint64_t heartbeat_ms, longest_gap_ms; /* When the last heartbeat arrived, and the longest wait for one. */
    uint64_t acked, most_unacked, most_unwritten;
    bool knew_leader, lost_leader; /* The first chunks may arrive before the first heartbeat. */
} transfer;

static void raise_to(uint64_t *most, uint64_t value)
{
    *most = value > *most ? value : *most;
}

static bool transfer_tap(const struct net_frame *f)
{
    struct transfer *t = &transfer;
    struct frame_chunk chunk;
    struct frame_chunk_ack ack;
    if (f->kind == FRAME_INSTALL && t->began_ms == 0)
        t->began_ms = t->heartbeat_ms = now_ms();
    if (f->kind == FRAME_APPEND && f->to == 2 && t->began_ms != 0) {
        raise_to(&t->longest_gap_ms, now_ms() - t->heartbeat_ms);
        t->heartbeat_ms = now_ms();
    }
    if (f->kind == FRAME_SNAPSHOT_ACK && frame_chunk_ack_decode(f->bytes, f->len, &ack) == 0)
        t->acked = ack.offset;
    if (f->kind == FRAME_SNAPSHOT_CHUNK && frame_chunk_decode(f->bytes, f->len, &chunk) == 0) {
        t->file_bytes = chunk.total;
        t->chunk_bytes += chunk.len;
        t->lost_leader |= t->knew_leader && status(2).leader == 0;
        t->knew_leader |= status(2).leader == 1;
        t->took_ms = now_ms() - t->began_ms;
        raise_to(&t->most_unacked, chunk.offset - t->acked);
        raise_to(&t->most_unwritten, chunk.offset + chunk.len - status(2).receiving.bytes);
    }
    return true;
}

/* Sends a snapshot to node 2 over a link with this delay and rate (0: unlimited), and fills `transfer`. */
static void send_snapshot(uint64_t one_way_ms, uint64_t bytes_per_s)
{
    transfer = (struct transfer){0};
    profile.delay_us = 1000 * one_way_ms;
    net_limit_rate(0, 1, bytes_per_s);
    net_set_tap(transfer_tap);
    start(2);
    expect_one_snapshot(2);
    assert_int_equal(transfer.chunk_bytes, transfer.file_bytes); /* No chunk was sent twice. */
}

/* The time that the transfer took, in percent of the time that its file needs at this rate. */
static uint64_t took_percent(uint64_t bytes_per_s)
{
    return 100 * transfer.took_ms / (1000 * transfer.file_bytes / bytes_per_s);
}

TEST(a_snapshot_fills_a_long_link)
{
    begin(SHORT_LOGS);
    leave_node_2_behind(10000000);
    send_snapshot(50, 5000000);
    assert_in_range(took_percent(5000000), 100, 130);
    assert_in_range(transfer.longest_gap_ms, 0, 400);
}

TEST(heartbeats_pass_between_the_chunks_on_a_slow_link)
{
    begin(SHORT_LOGS);
    leave_node_2_behind(2000000);
    send_snapshot(1, 500000);
    assert_in_range(took_percent(500000), 100, 104);
    assert_in_range(transfer.longest_gap_ms, 0, 400);
}

/* The smallest window takes longer than the election timeout. */
TEST(chunks_count_as_contact_with_the_leader)
{
    begin(SHORT_LOGS);
    leave_node_2_behind(500000);
    send_snapshot(1, 150000);
    assert_true(transfer.knew_leader && !transfer.lost_leader);
}

/* At this rate a chunk takes less time than the timer can measure. */
TEST(a_snapshot_reaches_a_high_configured_rate)
{
    begin(SHORT_LOGS, .snapshot_bytes_per_s = 64u << 20);
    leave_node_2_behind(8u << 20);
    send_snapshot(0, 0);
    assert_in_range(took_percent(64u << 20), 96, 112);
}

TEST(a_slow_disk_limits_the_snapshot_in_memory)
{
    begin(SHORT_LOGS);
    leave_node_2_behind(24u << 20);
    node(2)->sync_us = 400000;
    send_snapshot(1, 0);
    assert_in_range(transfer.most_unwritten, 1u << 20, 10u << 20);
}

/* Chunk number `nth` of every four is lost, `times` times. The links to and from its receiver may be reset with it. */
static struct loss {
    unsigned nth, times, n_seen;
    bool resets_there, resets_back;
} loss;

static bool lose_chunks(const struct net_frame *f)
{
    if (f->kind != FRAME_SNAPSHOT_CHUNK || loss.times == 0 || ++loss.n_seen % 4 != loss.nth)
        return true;
    loss.times--;
    if (loss.resets_there)
        reset_link(f->from, f->to);
    if (loss.resets_back)
        reset_link(f->to, f->from);
    return false;
}

/* Returns when node 2 has missed a chunk of its snapshot. */
static void interrupt_a_snapshot(struct loss planned)
{
    begin(SHORT_LOGS);
    leave_node_2_behind(STATE_BYTES);
    loss = planned;
    net_set_tap(lose_chunks);
    start(2);
    await(loss.times < planned.times, AGREED_MS);
}

TEST_SEEDS(a_snapshot_survives_lost_chunks_and_resets, 4)
{
    for (unsigned links = 0; links < 4; links++) {
        interrupt_a_snapshot(
            (struct loss){1 + seed % 3, links == 0 ? 1 : 2, .resets_there = links & 1, .resets_back = links & 2});
        expect_one_snapshot(2);
        end_cluster();
    }
}

/* The sender of the first part keeps running, and its links stay up. */
TEST_SEEDS(a_snapshot_survives_a_change_of_leader, 4)
{
    interrupt_a_snapshot((struct loss){.nth = 2, .times = 1});
    assert_int_equal(replica_transfer(replica(1), 0), 0);
    await(has_leader_other_than(1), ELECTED_MS);
    expect_one_snapshot(2);
}

TEST_SEEDS(the_receiver_crashes_in_the_middle_of_a_snapshot, 6)
{
    interrupt_a_snapshot((struct loss){.nth = 2, .times = 1});
    if (seed % 2 == 0)
        kill_node(2); /* The partial file remains. */
    else
        cut_power(2);
    start(2);
    expect_one_snapshot(2);
}

TEST_SEEDS(the_power_fails_between_the_installation_and_the_new_log, 10)
{
    begin(SHORT_LOGS);
    leave_node_2_behind(0);
    start(2);
    await(replica_begins_log(replica(2)), AGREED_MS);
    fakedisk_power_off(node(2)->disk);
    cut_power(2);
    propose_many(5, ENTRY_BYTES);
    start(2);
    assert_int_equal(n_writes(2), COMPACTED_ENTRIES);
    await(all_agree(), INSTALLED_MS);
}

TEST(a_corrupt_snapshot_is_not_installed)
{
    begin(SHORT_LOGS);
    leave_node_2_behind(0);
    node(2)->n_snapshots_to_corrupt = 2;
    start(2);
    expect_one_snapshot(2);
    assert_int_equal(node(2)->n_snapshots_to_corrupt, 0);
}

static void leave_two_of_five_behind(void)
{
    begin(SHORT_LOGS, .n_nodes = 5);
    cut_power(3);
    leave_node_2_behind(STATE_BYTES);
    start_all();
}

TEST(two_of_five_need_a_snapshot)
{
    leave_two_of_five_behind();
    expect_one_snapshot(2);
    expect_one_snapshot(3);
}

static unsigned n_refusals;

/* Replies for the receiver, as one with a full disk does. */
static bool refuse_snapshots(const struct net_frame *f)
{
    struct frame_install offer;
    uint8_t bytes[FRAME_CHUNK_ACK_BYTES];
    if (f->kind != FRAME_INSTALL || frame_install_decode(f->bytes, f->len, &offer) != 0)
        return true;
    struct frame_chunk_ack no = {.snapshot_index = offer.last_index, .offset = FRAME_SNAPSHOT_REFUSED};
    replica_receive(replica(f->from), f->to, FRAME_SNAPSHOT_ACK, bytes, frame_chunk_ack_encode(&no, bytes));
    node(f->to)->n_snapshots_to_corrupt = 1;
    n_refusals++;
    return false;
}

/* Two nodes refuse in turn, many times a second. Then the file is corrupt, and the leader must create another one. */
TEST(disks_that_were_full_for_a_moment_cause_only_a_short_backoff)
{
    leave_two_of_five_behind();
    net_set_tap(refuse_snapshots);
    await(n_refusals == 8, INSTALLED_MS);
    net_set_tap(NULL);
    await(all_agree(), INSTALLED_MS);
    assert_true(node(1)->n_snapshots_made > 1);
}

/* ---- Reads ---- */

TEST(reads_share_rounds)
{
    begin();
    for (int round = 0; round < 20; round++) {
        propose_at(1);
        for (int i = 0; i < 5; i++)
            assert_int_equal(read_at(1), 0);
        run_ms(3);
    }
    assert_int_equal(reads.confirmed, 100);
    assert_true(status(1).read_rounds < 100);
    assert_int_equal(read_at(2), REPLICA_ENOTLEADER);
}

TEST(reads_over_a_long_link_take_one_round_trip)
{
    const uint64_t round_trip_ms = 20;
    begin();
    set_latency(1000 * round_trip_ms / 2, 100);
    for (uint64_t ms = 0; ms < 10 * round_trip_ms; ms++) {
        assert_int_equal(read_at(1), 0);
        run_ms(1);
        if (ms > 2 * round_trip_ms) /* The first round shows that the link is long. */
            assert_in_range(reads.pending, round_trip_ms - 1, round_trip_ms + 1);
    }
}

static void read_despite_losses(uint64_t n_reads, uint64_t every_ms)
{
    net_set_tap(lose_30_percent);
    for (uint64_t i = 0; i < n_reads; i++) {
        assert_int_equal(read_at(1), 0);
        run_ms(every_ms);
    }
    net_set_tap(NULL);
    await(reads.confirmed == n_reads, AGREED_MS);
}

TEST(reads_survive_lost_probes)
{
    begin();
    read_despite_losses(10, 50);
}

/* More reads arrive than rounds may overlap. */
TEST(overlapping_rounds_survive_lost_probes)
{
    begin();
    profile.delay_us = 25000;
    read_despite_losses(250, 1);
}

/* A round may be confirmed before its entries are applied. Applying them must then be enough to end the reads. */
TEST_SEEDS(reads_wait_for_no_other_event, 50)
{
    begin(.applies_singly = true);
    for (int i = 0; i < 30; i++) {
        for (uint64_t n = random_below(4); n > 0; n--)
            propose_at(1);
        read_at(1);
        run_ms(random_below(3));
    }
    await(reads.confirmed == 30, 100);
}

TEST_SEEDS(a_minority_confirms_no_read, 10)
{
    begin();
    propose_many(3, ENTRY_BYTES);
    isolate(1);
    run_ms(random_below(100));
    assert_int_equal(read_at(1), 0);
    await(has_leader_other_than(1), ELECTED_MS);
    propose_many(1, ENTRY_BYTES);
    run_ms(1000);
    assert_true(reads.confirmed == 0 && reads.rejected == 1);
    net_heal();
    await(all_agree(), AGREED_MS);
}

static uint8_t probe_ack[FRAME_PROBE_BYTES];

static bool keep_probe_ack(const struct net_frame *f)
{
    if (f->kind == FRAME_PROBE_ACK)
        memcpy(probe_ack, f->bytes, sizeof probe_ack);
    return true;
}

TEST(replies_to_an_earlier_round_do_not_count)
{
    begin();
    net_set_tap(keep_probe_ack);
    assert_int_equal(read_at(1), 0);
    await(reads.confirmed == 1, 20);
    isolate(1);
    assert_int_equal(read_at(1), 0);
    run_ms(1); /* The second round begins. */
    replica_receive(replica(1), 2, FRAME_PROBE_ACK, probe_ack, sizeof probe_ack);
    replica_receive(replica(1), 3, FRAME_PROBE_ACK, probe_ack, sizeof probe_ack);
    run_ms(20);
    assert_int_equal(reads.confirmed, 1);
    net_heal();
    await(all_agree() && reads.pending == 0, AGREED_MS);
}

static void probe(uint64_t from, uint64_t to, uint64_t term, uint64_t round)
{
    uint8_t bytes[FRAME_PROBE_BYTES];
    size_t len = frame_probe_encode(&(struct frame_probe){.term = term, .round = round}, bytes);
    replica_receive(replica(to), from, FRAME_PROBE, bytes, len);
}

/* A reply would confirm a leader that may have been replaced. */
TEST(only_a_follower_of_the_same_term_replies_to_a_probe)
{
    begin();
    uint64_t term = status(1).term;
    probe(1, 2, term, 1000000);
    assert_int_equal(count_frames(FRAME_PROBE_ACK, 10), 1);
    probe(1, 2, term - 1, 1000000);
    probe(1, 2, term + 1, 1000000);
    probe(2, 1, term, 1000000);
    assert_int_equal(count_frames(FRAME_PROBE_ACK, 10), 0);
}

static uint64_t rounds_after_probe(uint64_t term, uint64_t round)
{
    probe(1, 2, term, round);
    return replica_take_leader_rounds(replica(2));
}

TEST(a_follower_counts_the_rounds_between_its_probes)
{
    begin();
    uint64_t term = status(1).term;
    rounds_after_probe(term, 1000);
    assert_int_equal(rounds_after_probe(term, 1040), 40);
    assert_int_equal(rounds_after_probe(term, 1040), 0);
    assert_int_equal(rounds_after_probe(term - 1, 2000), 0);
    assert_int_equal(rounds_after_probe(term, 5), 0); /* As after a change of leader. */
    assert_int_equal(rounds_after_probe(term, 7), 2);
}

/* ---- Malformed frames ---- */

/* Each prefix is in memory that ends where the prefix does, so that a sanitizer finds a read past it. */
static void expect_prefixes_change_nothing(uint64_t id, const struct net_frame *f)
{
    struct replica_status before = status(id);
    for (size_t len = 0; len < f->len; len++) {
        uint8_t *prefix = must(malloc(len > 0 ? len : 1));
        memcpy(prefix, f->bytes, len);
        replica_receive(replica(id), id != f->from ? f->from : f->to, f->kind, prefix, len);
        free(prefix);
    }
    struct replica_status after = status(id);
    assert_true(before.last == after.last && before.term == after.term && before.commit == after.commit);
    assert_true(before.role == after.role && before.first == after.first && before.installing == after.installing);
}

/* All nodes receive every prefix of the first small frames of each kind. */
static bool send_prefixes(const struct net_frame *f)
{
    if (f->kind >= FRAME_KINDS || f->len > 4096 || n_frames[f->kind]++ >= 8)
        return true;
    for (uint64_t id = 1; id <= 3; id++)
        expect_prefixes_change_nothing(id, f);
    return true;
}

TEST(truncated_frames_change_nothing)
{
    begin(SHORT_LOGS);
    leave_node_2_behind(STATE_BYTES);
    memset(n_frames, 0, sizeof n_frames);
    net_set_tap(send_prefixes);
    start(2);
    expect_one_snapshot(2);
    read_at(1);
    n_frames[FRAME_APPEND] = 0; /* The next ones have entries. */
    propose_many(5, ENTRY_BYTES);
    elect(2);
    await(all_agree(), AGREED_MS);
    for (int kind = FRAME_APPEND; kind <= FRAME_SNAPSHOT_ACK; kind++)
        assert_true(kind == FRAME_SNAPSHOT_CHUNK || n_frames[kind] > 0);
}

/* The first argument, if any, is a pattern of the names of the tests to run. */
int main(int argc, char **argv)
{
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return unit_run(NULL, teardown_cluster);
}
