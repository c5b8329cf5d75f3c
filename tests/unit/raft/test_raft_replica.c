/* test_raft_replica.c - replicas with their logs, on disks that lose what was not synced and links that lose frames.
 * What must never happen is watched by the fake cluster all the time; a test says what must happen, and by when. */
#include "tests/support/raft_fixture.h"
#include "raft/pace.h"

#define KICKED_MS 200      /* The next leader is there, when the last one's process died. */
#define AGREED_MS 5000     /* All have applied all. */
#define INSTALLED_MS 60000 /* The same when a snapshot must be made, and made again. */

static uint64_t begin_three(uint64_t with_seed)
{
    return begin(.n = 3, .seed = with_seed, .state_bytes = 5000);
}

static const struct fakecluster_counts *counts(void)
{
    return fakecluster_counts(c);
}

static uint64_t other_than(uint64_t a, uint64_t b)
{
    uint64_t id = 1;
    while (id == a || id == b)
        id++;
    return id;
}

/* ---- Leaders ---- */

TEST(first_leader_commits)
{
    uint64_t leader = begin_three(1);
    assert_int_equal(fakecluster_propose(c, leader, ENTRY_BYTES), 0);
    agree(AGREED_MS);
    assert_int_equal(counts()->acked, 1);
    assert_int_equal(status(leader).n_members, 3);
    assert_true(status(leader).ready);
}

TEST(lone_node_commits)
{
    begin(.n = 1, .seed = 1);
    propose(10, ENTRY_BYTES);
    assert_int_equal(fakecluster_read(c, 1), 0);
    agree(AGREED_MS);
    assert_int_equal(counts()->acked, 10);
    assert_int_equal(counts()->reads_answered, 1);
    fakecluster_crash(c, 1);
    fakecluster_start_all(c);
    agree(AGREED_MS);
}

TEST(leader_awaits_followers_only_while_its_disk_decides_nothing)
{
    uint64_t leader = begin_three(1);
    const struct replica *r = fakecluster_replica(c, leader);
    agree(AGREED_MS);
    fakecluster_slow(c, leader, 100000);
    assert_int_equal(fakecluster_propose(c, leader, ENTRY_BYTES), 0);
    assert_true(replica_awaits_followers(r));
    fakecluster_run(c, 50); /* The followers have the entry. */
    assert_false(replica_awaits_followers(r));
    assert_int_equal(fakecluster_propose(c, leader, ENTRY_BYTES), 0); /* It waits for the disk. */
    assert_false(replica_awaits_followers(r));
}

TEST(lone_node_awaits_no_followers)
{
    begin(.n = 1, .seed = 1);
    agree(AGREED_MS);
    assert_int_equal(fakecluster_propose(c, 1, ENTRY_BYTES), 0);
    assert_false(replica_awaits_followers(fakecluster_replica(c, 1)));
}

/* What it sent before the crash may be with others, and never have reached its own disk. */
TEST(lone_node_begins_a_new_term)
{
    begin(.n = 1, .seed = 1);
    for (unsigned starts = 0; starts < 3; starts++) {
        uint64_t before = status(1).term;
        fakecluster_crash(c, 1);
        fakecluster_start_all(c);
        await_leader();
        assert_true(status(1).term > before);
    }
}

TEST_SEEDS(leader_crash_loses_nothing, 20)
{
    uint64_t leader = begin_three(seed);
    propose(20, ENTRY_BYTES);
    for (int k = 0; k < 5; k++)
        fakecluster_propose(c, leader, ENTRY_BYTES); /* Under way. */
    fakecluster_run(c, fakecluster_random(c, 3));
    uint64_t acked = counts()->acked;
    fakecluster_crash(c, leader);
    await_leader();
    check(fakecluster_leader(c) != leader);
    propose(5, ENTRY_BYTES);
    fakecluster_start_all(c);
    agree(AGREED_MS);
    check(counts()->acked >= acked);
}

TEST_SEEDS(killed_leader_is_replaced_at_once, 20)
{
    uint64_t leader = begin_three(seed);
    propose(3, ENTRY_BYTES);
    fakecluster_run(c, fakecluster_random(c, 100));
    fakecluster_kill(c, leader);
    await(fakecluster_has_leader, NULL, KICKED_MS);
}

static bool somebody_leads_unready(struct fakecluster *cluster, void *ctx)
{
    uint64_t *ret = ctx;
    for (uint64_t id = 1; id <= 3; id++)
        if (replica_leader(fakecluster_replica(cluster, id)) == id && !replica_ready(fakecluster_replica(cluster, id)))
            *ret = id;
    return *ret != 0;
}

#define SILENT_SEEDS 51

static unsigned silent_permille[SILENT_SEEDS]; /* Of an election timeout until there was another leader. */

static bool another_leads(struct fakecluster *cluster, void *ctx)
{
    uint64_t leader = fakecluster_leader(cluster);
    return leader != 0 && leader != *(uint64_t *)ctx;
}

/* Its process lives, but nothing comes from it any more; entries were on their way, and the others' logs differ. */
static void leader_falls_silent(void)
{
    uint64_t leader = begin_three(seed), n = 100 + fakecluster_random(c, 100);
    for (uint64_t k = 0; k < n; k++) {
        fakecluster_propose(c, leader, ENTRY_BYTES);
        fakecluster_run(c, 1);
    }
    uint64_t since = fakecluster_now_ms(c);
    fakecluster_isolate(c, leader, true);
    await(another_leads, &leader, ELECTED_MS);
    silent_permille[seed % SILENT_SEEDS] = (unsigned)((fakecluster_now_ms(c) - since) * 1000 / FAKECLUSTER_ELECTION_MS);
}

static int by_value(const void *a, const void *b)
{
    return *(const unsigned *)a < *(const unsigned *)b ? -1 : *(const unsigned *)a > *(const unsigned *)b;
}

TEST(silent_leader_is_replaced_soon)
{
    for_seeds(SILENT_SEEDS, leader_falls_silent);
    if (getenv("HOLDFAST_SEED") != NULL)
        return;
    qsort(silent_permille, SILENT_SEEDS, sizeof silent_permille[0], by_value);
    if (getenv("HOLDFAST_VERBOSE") != NULL)
        for (size_t k = 0; k < SILENT_SEEDS; k++)
            printf("%u ", silent_permille[k]);
    assert_in_range(silent_permille[SILENT_SEEDS / 2], 900, 1170);
    assert_in_range(silent_permille[SILENT_SEEDS - 1], 900, 2000);
}

/* The round trip is a third of the election timeout, far more than the random delays of the candidates. */
TEST_SEEDS(distant_candidates_do_not_split_the_vote, 40)
{
    begin(.n = seed % 4 < 2 ? 3 : 5, .seed = seed);
    agree(AGREED_MS);
    uint64_t leader = fakecluster_leader(c), term = status(leader).term;
    fakecluster_weather(c)->delay_us = FAKECLUSTER_ELECTION_MS * 1000 / 6;
    fakecluster_run(c, 1000);
    if (seed % 2 == 0)
        fakecluster_kill(c, leader);
    else
        fakecluster_isolate(c, leader, true);
    await(another_leads, &leader, 3 * FAKECLUSTER_ELECTION_MS);
    check(status(fakecluster_leader(c)).term == term + 1);
}

/* Who had no time to listen does not take that for the leader's silence; once it listens again it does. */
TEST(busy_followers_keep_their_leader)
{
    uint64_t leader = begin_three(1), timeout_ms = FAKECLUSTER_ELECTION_MS;
    fakecluster_isolate(c, leader, true);
    for (uint64_t ms = 0; ms < 3 * timeout_ms; ms += timeout_ms / 4) {
        fakecluster_run(c, timeout_ms / 4);
        for (uint64_t id = 1; id <= 3; id++)
            if (id != leader)
                replica_was_busy(fakecluster_replica(c, id), timeout_ms / 4);
        check(status(other_than(leader, 0)).leader == leader);
    }
    await(another_leads, &leader, ELECTED_MS);
}

/* The leader, the one follower it has left, and no word between them: the leader steps down, but the follower had no
 * time to notice. As soon as it hears that its leader stands for election it has none, however busy it is. */
TEST(candidate_is_no_leader)
{
    uint64_t leader = begin_three(1), step_ms = FAKECLUSTER_ELECTION_MS / 4;
    uint64_t follower = other_than(leader, 0);
    fakecluster_crash(c, other_than(leader, follower));
    fakecluster_isolate(c, leader, true);
    for (int steps = 0; steps < 16; steps++) {
        fakecluster_run(c, step_ms);
        replica_was_busy(fakecluster_replica(c, follower), step_ms);
        if (steps <= 8)
            check(status(follower).leader == leader);
        if (steps == 8)
            fakecluster_isolate(c, leader, false);
    }
    check(fakecluster_has_leader(c, NULL));
}

/* A leader whose words have come with gaps lately is given twice the longest of them. */
TEST(slow_leader_is_given_time)
{
    uint64_t leader = begin_three(2), timeout_ms = FAKECLUSTER_ELECTION_MS, gap_ms = timeout_ms * 8 / 10;
    fakecluster_run(c, 100);
    fakecluster_isolate(c, leader, true);
    fakecluster_run(c, gap_ms);
    fakecluster_isolate(c, leader, false);
    fakecluster_run(c, 100);
    check(fakecluster_leader(c) == leader);
    uint64_t since = fakecluster_now_ms(c);
    fakecluster_isolate(c, leader, true);
    await(another_leads, &leader, ELECTED_MS);
    check(fakecluster_now_ms(c) >= since + timeout_ms * 15 / 10);
}

/* With slow disks there is time between winning and committing an entry of one's own term. */
TEST(proposals_wait_for_the_own_term)
{
    uint64_t unready = 0, ticket = 77;
    start_cluster((struct fakecluster_options){.n = 3, .seed = 4});
    fakecluster_weather(c)->disk_us = 20000;
    await(somebody_leads_unready, &unready, ELECTED_MS);
    assert_int_equal(status(unready).role, REPLICA_LEADER);
    assert_int_equal(fakecluster_propose(c, unready, ENTRY_BYTES), REPLICA_ENOTLEADER);
    struct blob *blob = blob_copy("0123456789abcdef", 16);
    assert_int_equal(replica_propose(fakecluster_replica(c, unready), &blob, 1), REPLICA_ENOTLEADER);
    blob_unref(blob);
    assert_int_equal(replica_read(fakecluster_replica(c, unready), &ticket), REPLICA_ENOTLEADER);
    assert_int_equal(ticket, 77);
    await_leader();
    assert_int_equal(fakecluster_propose(c, unready, ENTRY_BYTES), 0);
    agree(AGREED_MS);
    assert_int_equal(fakecluster_propose(c, other_than(unready, 0), ENTRY_BYTES), REPLICA_ENOTLEADER);
}

TEST_SEEDS(leadership_is_transferred, 10)
{
    uint64_t leader = begin_three(seed);
    propose(10, ENTRY_BYTES);
    fakecluster_propose(c, leader, ENTRY_BYTES);
    check(replica_transfer(fakecluster_replica(c, leader), 0) == 0);
    check(replica_transfer(fakecluster_replica(c, leader), 0) == REPLICA_EBUSY);
    check(!replica_ready(fakecluster_replica(c, leader)));
    check(fakecluster_propose(c, leader, ENTRY_BYTES) == REPLICA_ENOTLEADER);
    await(another_leads, &leader, 100);
    propose(3, ENTRY_BYTES);
    agree(AGREED_MS);
    check(replica_transfer(fakecluster_replica(c, leader), 0) == REPLICA_ENOTLEADER);
}

/* The time in which a node led is no gap in the words of a leader. */
TEST(former_leader_is_no_more_patient)
{
    uint64_t first = begin_three(1), second = other_than(first, 0), timeout_ms = FAKECLUSTER_ELECTION_MS;
    propose(3, ENTRY_BYTES);
    check(replica_transfer(fakecluster_replica(c, first), second) == 0);
    fakecluster_run(c, 3 * timeout_ms);
    check(replica_transfer(fakecluster_replica(c, second), first) == 0);
    fakecluster_run(c, timeout_ms);
    check(status(second).leader == first);
    fakecluster_isolate(c, first, true);
    await(another_leads, &first, 2 * timeout_ms);
}

/* Whom it wants to hand over to goes away before it has caught up. */
TEST_SEEDS(transfer_ends_when_its_target_is_gone, 10)
{
    uint64_t leader = begin_three(seed);
    fakecluster_propose(c, leader, ENTRY_BYTES);
    check(replica_transfer(fakecluster_replica(c, leader), 0) == 0);
    fakecluster_crash(c, other_than(leader, 0)); /* Both lag; it takes the first. */
    await_leader();
    propose(3, ENTRY_BYTES);
    fakecluster_start_all(c);
    agree(AGREED_MS);
}

/* As one that is up to date, and has lost its state since or found it damaged. */
static bool first_is_deaf(void *ctx, const struct fakecluster_frame *f)
{
    const uint64_t *leader = ctx;
    return f->kind != FRAME_TIMEOUT_NOW || f->to != other_than(*leader, 0);
}

static bool another_leads_when_asked_again(struct fakecluster *cluster, void *ctx)
{
    const uint64_t *leader = ctx;
    replica_transfer(fakecluster_replica(cluster, *leader), 0);
    return another_leads(cluster, ctx);
}

TEST_SEEDS(transfer_asks_another_when_in_vain, 10)
{
    uint64_t leader = begin_three(seed);
    propose(10, ENTRY_BYTES);
    agree(AGREED_MS);
    fakecluster_set_tap(c, first_is_deaf, &leader);
    await(another_leads_when_asked_again, &leader, ELECTED_MS);
    agree(AGREED_MS);
}

TEST(transfer_needs_somebody)
{
    begin(.n = 1, .seed = 1);
    assert_int_equal(replica_transfer(fakecluster_replica(c, 1), 0), REPLICA_EINVAL);
    assert_true(replica_ready(fakecluster_replica(c, 1)));
}

/* Elections come to nothing, but each makes the term grow. */
static bool no_votes_tap(void *ctx, const struct fakecluster_frame *f)
{
    (void)ctx;
    struct raft_message m;
    uint64_t round;
    return f->kind != FRAME_VOTE || frame_small_decode(f->kind, f->bytes, f->len, &m, &round) != 0 ||
           m.request_vote.pre_vote;
}

/* One of the two has the longer log, the other the higher term: the one must learn the term from a refused pre-vote. */
TEST_SEEDS(two_of_three_always_elect, 5)
{
    uint64_t longer = begin_three(seed), higher = other_than(longer, 0), gone = other_than(longer, higher);
    agree(AGREED_MS);
    fakecluster_isolate(c, longer, true);
    check(fakecluster_propose(c, longer, ENTRY_BYTES) == 0);
    fakecluster_set_tap(c, no_votes_tap, NULL);
    fakecluster_run(c, 10000);
    fakecluster_set_tap(c, NULL, NULL);
    check(status(higher).term >= status(longer).term + 2 && status(higher).last < status(longer).last);
    fakecluster_crash(c, gone);
    fakecluster_kill(c, higher); /* A candidate goes on without asking first; one that has just started asks. */
    fakecluster_heal(c);
    check(fakecluster_start(c, higher, NULL) == 0);
    await_leader();
    check(fakecluster_leader(c) == longer);
    fakecluster_start_all(c);
    agree(AGREED_MS);
}

/* ---- Power loss ---- */

TEST_SEEDS(power_loss_loses_nothing, 30)
{
    begin(.n = 3, .seed = seed, .state_bytes = 3000, .checkpoint_ms = 40, .keep_entries = 50);
    for (int round = 0; round < 4; round++) {
        await_leader();
        propose(60, 16 + fakecluster_random(c, 2000));
        for (uint64_t id = 1; id <= 3; id++) {
            fakecluster_crash(c, id);
            fakecluster_run(c, fakecluster_random(c, 3));
        }
        fakecluster_start_all(c);
        agree(INSTALLED_MS);
    }
}

/* A follower applies what committed on the others' disks, writes its state, and loses its log's tail. */
TEST_SEEDS(state_may_be_ahead_of_the_log, 10)
{
    uint64_t leader = begin_three(seed), slow = other_than(leader, 0);
    propose(5, ENTRY_BYTES);
    fakecluster_slow(c, slow, 2000000);
    propose(20, ENTRY_BYTES);
    fakecluster_run(c, 100);
    uint64_t applied = fakecluster_applied(c, slow);
    check(applied > status(slow).durable);
    fakecluster_checkpoint(c, slow);
    fakecluster_crash(c, slow);
    fakecluster_slow(c, slow, 0);
    check(fakecluster_start(c, slow, NULL) == 0);
    check(status(slow).applied == applied && status(slow).last >= applied);
    propose(5, ENTRY_BYTES);
    agree(AGREED_MS);
    fakecluster_crash(c, slow); /* Once more, with the log that began anew. */
    fakecluster_start_all(c);
    agree(AGREED_MS);
}

/* ---- Snapshots ---- */

#define CHUNKS 4
#define CHUNK_BYTES (256u << 10)

static uint64_t begin_with_short_logs(size_t n, uint64_t with_seed)
{
    const size_t state_bytes = (CHUNKS - 1) * CHUNK_BYTES + 1000;
    return begin(.n = n, .seed = with_seed, .state_bytes = state_bytes, .checkpoint_ms = 50, .keep_entries = 10);
}

/* A node that was away for longer than the others' logs reach back. Returns it. */
static uint64_t left_behind(uint64_t with_seed)
{
    uint64_t away = other_than(begin_with_short_logs(3, with_seed), 0);
    propose(5, ENTRY_BYTES);
    fakecluster_crash(c, away);
    propose(300, 1000);
    fakecluster_run(c, 300);
    check(status(fakecluster_leader(c)).first > 10);
    return away;
}

/* What a transfer looks like to its receiver. */
struct transfer {
    uint64_t to, began_ms, took_ms;
    uint64_t bytes;                        /* Of all chunks. */
    uint64_t heartbeat_ms, longest_gap_ms; /* When the last heartbeat arrived, and the longest wait for one. */
    uint64_t acked, most_unacked, most_unwritten;
    bool lost_leader;
};

static void raise_to(uint64_t *most, uint64_t value)
{
    *most = value > *most ? value : *most;
}

static bool transfer_tap(void *ctx, const struct fakecluster_frame *f)
{
    struct transfer *t = ctx;
    struct frame_chunk chunk;
    struct frame_chunk_ack ack;
    uint64_t now_ms = fakecluster_now_ms(c);
    if (f->kind == FRAME_INSTALL && t->began_ms == 0)
        t->began_ms = t->heartbeat_ms = now_ms;
    if (f->kind == FRAME_APPEND && f->to == t->to && t->began_ms != 0) {
        raise_to(&t->longest_gap_ms, now_ms - t->heartbeat_ms);
        t->heartbeat_ms = now_ms;
    }
    if (f->kind == FRAME_SNAPSHOT_ACK && frame_chunk_ack_decode(f->bytes, f->len, &ack) == 0)
        t->acked = ack.offset;
    if (f->kind == FRAME_SNAPSHOT_CHUNK && frame_chunk_decode(f->bytes, f->len, &chunk) == 0) {
        t->bytes += chunk.len;
        t->lost_leader |= status(t->to).leader == 0;
        t->took_ms = now_ms - t->began_ms;
        raise_to(&t->most_unacked, chunk.offset - t->acked);
        raise_to(&t->most_unwritten, chunk.offset + chunk.len - status(t->to).receiving.bytes);
    }
    return true;
}

struct path {
    size_t state_bytes;
    unsigned delay_ms, receiver_disk_ms, wire_version;
    uint64_t bytes_per_s, paced_bytes_per_s;
};

static struct transfer transfer_over(struct path path)
{
    begin(.n = 3, .seed = 1, .state_bytes = path.state_bytes, .keep_entries = 10, .wire_version = path.wire_version,
          .snapshot_bytes_per_s = path.paced_bytes_per_s);
    uint64_t leader = fakecluster_leader(c);
    struct transfer t = {.to = other_than(leader, 0)};
    fakecluster_crash(c, t.to);
    propose(300, 1000);
    fakecluster_checkpoint(c, leader);
    *fakecluster_weather(c) =
        (struct fakecluster_weather){.delay_us = path.delay_ms * 1000, .bytes_per_s = path.bytes_per_s};
    fakecluster_set_tap(c, transfer_tap, &t);
    fakecluster_start_all(c);
    fakecluster_slow(c, t.to, path.receiver_disk_ms * 1000);
    agree(INSTALLED_MS);
    check(counts()->snapshots_installed == 1);
    clean(NULL);
    assert_in_range(t.bytes, path.state_bytes, path.state_bytes + 1000); /* No chunk was sent twice. */
    return t;
}

/* The link needs 2 s. */
TEST(a_snapshot_fills_a_long_link)
{
    struct transfer t = transfer_over((struct path){10000000, .delay_ms = 50, .bytes_per_s = 5000000});
    assert_in_range(t.took_ms, 2000, 2600);
    assert_in_range(t.longest_gap_ms, 0, 400);
}

TEST(heartbeats_pass_between_the_chunks_on_a_slow_link)
{
    struct transfer t = transfer_over((struct path){2000000, .delay_ms = 1, .bytes_per_s = 500000});
    assert_in_range(t.took_ms, 4000, 4200);
    assert_in_range(t.longest_gap_ms, 0, 400);
}

/* The smallest window takes longer than the election timeout. */
TEST(chunks_count_as_contact_with_the_leader)
{
    assert_false(transfer_over((struct path){500000, .delay_ms = 1, .bytes_per_s = 150000}).lost_leader);
}

/* A chunk takes less time at this pace than the timer can measure. */
TEST(a_snapshot_reaches_a_fast_pace)
{
    assert_in_range(transfer_over((struct path){8u << 20, .paced_bytes_per_s = 64u << 20}).took_ms, 120, 140);
}

TEST(a_slow_disk_limits_the_snapshot_in_memory)
{
    struct transfer t = transfer_over((struct path){24u << 20, .delay_ms = 1, .receiver_disk_ms = 400});
    assert_in_range(t.most_unwritten, 1u << 20, 10u << 20);
}

TEST(an_old_peer_gets_one_chunk_at_a_time)
{
    struct transfer t =
        transfer_over((struct path){4000000, .delay_ms = 50, .wire_version = FRAME_VERSION_PIPELINE - 1});
    assert_int_equal(t.most_unacked, 0);
}

static bool lag_tap(void *ctx, const struct fakecluster_frame *f)
{
    uint64_t *lag = ctx;
    if (f->kind == FRAME_SNAPSHOT_CHUNK)
        *lag = status(f->to).behind;
    return true;
}

TEST_SEEDS(snapshot_brings_a_follower_up, 5)
{
    uint64_t away = left_behind(seed), lag = 0;
    fakecluster_set_tap(c, lag_tap, &lag);
    fakecluster_start_all(c);
    agree(AGREED_MS);
    check(counts()->snapshots_installed == 1);
    check(lag >= 290 && status(away).behind == 0); /* Meanwhile it knew how many entries it lacked. */
    propose(10, ENTRY_BYTES);
    agree(AGREED_MS);
    fakecluster_run(c, 500);
    for (uint64_t id = 1; id <= 3; id++) { /* Nothing is left lying about. */
        size_t len;
        check(fakedisk_bytes(fakecluster_disk(c, id), REPLICA_SNAPSHOT_FILE, &len) == NULL);
        check(fakedisk_bytes(fakecluster_disk(c, id), REPLICA_INCOMING_FILE, &len) == NULL);
    }
}

/* One that would let nothing go is not worth its syncs. */
TEST(the_log_wants_a_checkpoint_when_it_is_long)
{
    begin(.n = 3, .seed = 3, .keep_entries = 100);
    propose(1000, ENTRY_BYTES); /* More than are kept, but small ones. */
    agree(AGREED_MS);
    check(!replica_wants_checkpoint(fakecluster_replica(c, 1)));
    propose(700, ENTRY_BYTES);
    agree(AGREED_MS);
    check(replica_wants_checkpoint(fakecluster_replica(c, 1)));
    fakecluster_checkpoint(c, 1);
    check(!replica_wants_checkpoint(fakecluster_replica(c, 1)));
}

/* ---- Large entries ---- */

#define LARGE_BYTES (1u << 20)

struct larges {
    unsigned n, lose; /* That came; the first so many get lost. */
};

static bool larges_tap(void *ctx, const struct fakecluster_frame *f)
{
    struct larges *l = ctx;
    return f->kind != FRAME_APPEND || f->len < LARGE_BYTES || l->n++ >= l->lose;
}

/* However long it takes: it would queue up behind itself. */
TEST(a_large_entry_is_sent_once)
{
    struct larges l = {.n = 0};
    begin_three(7);
    agree(AGREED_MS);
    fakecluster_weather(c)->delay_us = 300000;
    fakecluster_set_tap(c, larges_tap, &l);
    propose(3, LARGE_BYTES);
    fakecluster_run(c, AGREED_MS);
    fakecluster_weather(c)->delay_us = 50;
    agree(AGREED_MS);
    assert_int_equal(l.n, 3 * 2);
}

TEST_SEEDS(a_large_entry_that_was_lost_is_sent_again, 10)
{
    struct larges l = {.lose = 1 + (unsigned)seed % 5};
    begin_three(seed);
    agree(AGREED_MS);
    fakecluster_set_tap(c, larges_tap, &l);
    propose(3, LARGE_BYTES);
    agree(1000);
}

/* More than a link queues, together: it is not cut for that, which the fake cluster sees to. */
TEST(large_entries_bring_a_follower_up)
{
    begin(.n = 3, .seed = 9, .keep_entries = 1000, .keep_bytes = 1u << 30);
    uint64_t away = other_than(fakecluster_leader(c), 0);
    fakecluster_kill(c, away);
    fakecluster_run(c, 1000);
    propose(1, 30u << 20);
    propose(1, 60u << 20);
    check(fakecluster_start(c, away, NULL) == 0);
    agree(AGREED_MS);
    assert_int_equal(status(away).snapshots_installed, 0);
}

struct count {
    uint8_t kind;
    unsigned n;
};

static bool count_tap(void *ctx, const struct fakecluster_frame *f)
{
    struct count *k = ctx;
    k->n += f->kind == k->kind;
    return true;
}

/* Soon after one entry all have applied it, with no other and no heartbeat behind it; then nothing more is said. */
TEST_SEEDS(followers_hear_of_a_commit_at_once, 5)
{
    uint64_t leader = begin_three(seed);
    struct count appends = {.kind = FRAME_APPEND};
    for (unsigned i = 0; i < 20; i++) {
        fakecluster_run(c, 97);
        fakecluster_propose(c, leader, ENTRY_BYTES);
        agree(10);
    }
    propose(1, ENTRY_BYTES);
    fakecluster_run(c, 10);
    fakecluster_set_tap(c, count_tap, &appends);
    fakecluster_run(c, 1000);
    check(appends.n > 0 && appends.n < 70); /* Heartbeats, to two. */
}

/* Chunk number `at` is lost, `times` times. The links to and from its receiver may break with it. */
struct mishap {
    unsigned at, times, seen;
    bool breaks_there, breaks_back;
};

static bool mishap_tap(void *ctx, const struct fakecluster_frame *f)
{
    struct mishap *m = ctx;
    if (f->kind != FRAME_SNAPSHOT_CHUNK || m->times == 0 || ++m->seen % CHUNKS != m->at)
        return true;
    m->times--;
    if (m->breaks_there)
        fakecluster_break(c, f->from, f->to);
    if (m->breaks_back)
        fakecluster_break(c, f->to, f->from);
    return false;
}

TEST_SEEDS(snapshot_survives_lost_chunks_and_broken_links, 4)
{
    for (unsigned links = 0; links < 4; links++) {
        const unsigned times = links == 0 ? 1 : 2;
        struct mishap m = {1 + seed % (CHUNKS - 1), times, .breaks_there = links & 1, .breaks_back = links & 2};
        left_behind(seed);
        fakecluster_set_tap(c, mishap_tap, &m);
        fakecluster_start_all(c);
        agree(INSTALLED_MS);
        check(counts()->snapshots_installed >= 1 && m.times < times);
        clean(NULL);
    }
}

/* Returns the node that has received the first chunk of a snapshot, and missed the second. */
static uint64_t interrupt_a_snapshot(void)
{
    uint64_t away = left_behind(seed);
    struct mishap m = {.at = 2, .times = 1};
    fakecluster_set_tap(c, mishap_tap, &m);
    check(fakecluster_start(c, away, NULL) == 0);
    while (m.times > 0 && fakecluster_trouble(c) == NULL)
        fakecluster_run(c, 1);
    fakecluster_set_tap(c, NULL, NULL);
    return away;
}

/* The one that sent the first half still lives, its links are up, but it leads no more. */
TEST_SEEDS(snapshot_survives_a_change_of_leader, 4)
{
    interrupt_a_snapshot();
    uint64_t leader = fakecluster_leader(c);
    check(replica_transfer(fakecluster_replica(c, leader), 0) == 0);
    await(another_leads, &leader, ELECTED_MS);
    agree(INSTALLED_MS);
}

TEST(damaged_snapshot_is_not_installed)
{
    uint64_t away = left_behind(3);
    fakecluster_damage(c, away, 2);
    fakecluster_start_all(c);
    agree(INSTALLED_MS);
    assert_int_equal(counts()->damaged, 2);
    assert_int_equal(counts()->snapshots_installed, 1);
}

TEST_SEEDS(crash_between_install_and_new_log, 10)
{
    uint64_t away = left_behind(seed);
    fakecluster_crash_installing(c, away);
    check(fakecluster_start(c, away, NULL) == 0);
    for (int k = 0; k < 10000 && fakecluster_runs(c, away); k++)
        fakecluster_run(c, 1);
    check(!fakecluster_runs(c, away));
    propose(5, ENTRY_BYTES);
    fakecluster_start_all(c);
    check(fakecluster_applied(c, away) > 10); /* The state came from the snapshot. */
    agree(INSTALLED_MS);
}

TEST_SEEDS(crash_in_the_middle_of_a_snapshot, 6)
{
    uint64_t away = interrupt_a_snapshot();
    if (seed % 2 == 0)
        fakecluster_kill(c, away); /* The half file is there. */
    else
        fakecluster_crash(c, away);
    fakecluster_start_all(c);
    agree(INSTALLED_MS);
    check(counts()->snapshots_installed == 1);
}

static void leave_two_of_five_behind(void)
{
    uint64_t leader = begin_with_short_logs(5, 1), a = other_than(leader, 0), b = other_than(leader, a);
    fakecluster_crash(c, a);
    fakecluster_crash(c, b);
    propose(300, 1000);
    fakecluster_run(c, 300);
    fakecluster_start_all(c);
}

TEST(two_of_five_need_one)
{
    leave_two_of_five_behind();
    agree(INSTALLED_MS);
    assert_int_equal(counts()->snapshots_installed, 2);
}

struct offer {
    uint64_t to, index; /* to 0: none. */
};

static bool take_offers(void *ctx, const struct fakecluster_frame *f)
{
    struct frame_install head;
    if (f->kind == FRAME_INSTALL && frame_install_decode(f->bytes, f->len, &head) == 0)
        *(struct offer *)ctx = (struct offer){f->to, head.last_index};
    return f->kind != FRAME_INSTALL;
}

/* They refuse by turns, many times a second. Then the copy is of no use, and another is needed. */
TEST(disks_that_were_full_for_a_moment_wait_for_a_moment)
{
    struct offer offer = {0};
    uint8_t refusal[FRAME_CHUNK_ACK_BYTES];
    leave_two_of_five_behind();
    fakecluster_set_tap(c, take_offers, &offer);
    for (int refusals = 0, ms = 0; refusals < 8; ms++) {
        assert_true(ms < INSTALLED_MS);
        fakecluster_run(c, 1);
        if (offer.to == 0)
            continue;
        struct frame_chunk_ack no = {.snapshot_index = offer.index, .offset = FRAME_SNAPSHOT_REFUSED};
        replica_receive(fakecluster_replica(c, fakecluster_leader(c)), offer.to, FRAME_SNAPSHOT_ACK, refusal,
                        frame_chunk_ack_encode(&no, refusal));
        fakecluster_damage(c, offer.to, 1);
        offer.to = 0;
        refusals++;
    }
    fakecluster_set_tap(c, NULL, NULL);
    agree(INSTALLED_MS);
    assert_true(counts()->snapshots_made > 1);
}

/* ---- Reads ---- */

/* One entry and one read a millisecond; how many of either wait at the end. */
static uint64_t keep_busy(uint64_t leader, int ms)
{
    for (int i = 0; i < ms; i++) {
        fakecluster_propose(c, leader, ENTRY_BYTES);
        fakecluster_read(c, leader);
        fakecluster_run(c, 1);
    }
    uint64_t writes = counts()->proposed - counts()->acked, reads = counts()->reads - counts()->reads_answered;
    return writes > reads ? writes : reads;
}

TEST(the_slower_follower_syncs_less_until_it_is_needed)
{
    uint64_t leader = begin_three(1), quick = other_than(leader, 0), slow = other_than(leader, quick);
    *fakecluster_weather(c) = (struct fakecluster_weather){.delay_us = 50, .disk_us = 100};
    fakecluster_slow(c, slow, 300);
    assert_in_range(keep_busy(leader, 8 * PACE_RACE_MS + 10), 0, 1);
    assert_true(status(slow).syncs * 2 < status(quick).syncs);
    fakecluster_isolate(c, quick, true);
    for (int i = 0; i < 2 * PACE_HOLD_MS; i++)
        assert_in_range(keep_busy(leader, 1), 0, PACE_HOLD_MS + 1);
    for (int i = 0; i < PACE_RACE_MS; i++)
        assert_in_range(keep_busy(leader, 1), 0, 1);
}

TEST(distant_followers_get_every_entry_at_once)
{
    uint64_t leader = begin_three(1), quick = other_than(leader, 0), slow = other_than(leader, quick);
    *fakecluster_weather(c) = (struct fakecluster_weather){.delay_us = 500, .disk_us = 100};
    fakecluster_slow(c, slow, 300);
    keep_busy(leader, 2 * PACE_RACE_MS + 20);
    fakecluster_slow(c, quick, 100000);
    for (int i = 0; i < PACE_RACE_MS; i++) {
        keep_busy(leader, 1);
        assert_in_range(counts()->proposed - counts()->acked, 0, 1);
    }
}

/* The round trip is shorter than the heartbeat interval, and all entries are proposed within one round trip. */
TEST(followers_get_512_entries_per_round_trip)
{
    const uint64_t one_way_ms = 2, window = 512;
    uint64_t leader = begin_three(1);
    const struct replica *follower = fakecluster_replica(c, other_than(leader, 0));
    agree(AGREED_MS);
    uint64_t before = replica_last(follower);
    *fakecluster_weather(c) = (struct fakecluster_weather){.delay_us = one_way_ms * 1000};
    for (uint64_t i = 0; i < 2 * window + 100; i++)
        assert_int_equal(fakecluster_propose(c, leader, ENTRY_BYTES), 0);
    fakecluster_run(c, 2 * one_way_ms);
    assert_int_equal(replica_last(follower) - before, window);
    fakecluster_run(c, 2 * one_way_ms);
    assert_true(replica_last(follower) - before >= 2 * window);
    agree(AGREED_MS);
}

static bool all_are_acked(struct fakecluster *cluster, void *ctx)
{
    (void)ctx;
    return fakecluster_counts(cluster)->acked == fakecluster_counts(cluster)->proposed;
}

TEST_SEEDS(a_dead_follower_delays_no_occasional_write, 3)
{
    uint64_t leader = begin_three(seed);
    agree(AGREED_MS);
    fakecluster_crash(c, other_than(leader, 0));
    for (int i = 0; i < 30; i++) {
        fakecluster_run(c, PACE_RACE_MS + fakecluster_random(c, 100));
        check(fakecluster_propose(c, leader, ENTRY_BYTES) == 0);
        await(all_are_acked, NULL, 2);
    }
}

TEST(entries_proposed_together_share_a_sync)
{
    uint64_t leader = begin_three(1), quick = other_than(leader, 0), slow = other_than(leader, quick);
    *fakecluster_weather(c) = (struct fakecluster_weather){.delay_us = 50, .disk_us = 100};
    fakecluster_slow(c, slow, 300);
    agree(AGREED_MS);
    uint64_t by_leader = status(leader).syncs, by_quick = status(quick).syncs, by_slow = status(slow).syncs;
    for (int i = 0; i < 100; i++) {
        assert_int_equal(fakecluster_propose_together(c, leader, ENTRY_BYTES, 3), 0);
        fakecluster_run(c, 1);
    }
    agree(AGREED_MS);
    assert_int_equal(counts()->acked, 300);
    assert_in_range(status(leader).syncs - by_leader, 50, 110);
    assert_in_range(status(quick).syncs - by_quick, 50, 110);
    assert_in_range(status(slow).syncs - by_slow, 1, 50);
}

TEST(reads_share_rounds)
{
    uint64_t leader = begin_three(1);
    for (int k = 0; k < 20; k++) {
        fakecluster_propose(c, leader, ENTRY_BYTES);
        for (int i = 0; i < 5; i++)
            assert_int_equal(fakecluster_read(c, leader), 0);
        fakecluster_run(c, 3);
    }
    agree(AGREED_MS);
    assert_int_equal(counts()->reads_answered, 100);
    assert_true(status(leader).read_rounds < 100);
    assert_int_equal(fakecluster_read(c, other_than(leader, 0)), REPLICA_ENOTLEADER);
}

TEST(reads_over_a_long_link_take_one_round_trip)
{
    const uint64_t round_trip_ms = 20, leader = begin_three(1);
    fakecluster_weather(c)->delay_us = 1000 * round_trip_ms / 2;
    fakecluster_weather(c)->delay_spread_us = 0;
    for (uint64_t ms = 0; ms < 10 * round_trip_ms; ms++) {
        assert_int_equal(fakecluster_read(c, leader), 0);
        fakecluster_run(c, 1);
        if (ms > 2 * round_trip_ms) /* The first round shows that the link is long. */
            assert_in_range(counts()->reads - counts()->reads_answered, round_trip_ms - 1, round_trip_ms + 1);
    }
}

/* More reads arrive than rounds may overlap, and the answers to some rounds are lost. */
TEST(overlapping_rounds_survive_losses)
{
    uint64_t leader = begin_three(1);
    fakecluster_weather(c)->delay_us = 25000;
    fakecluster_weather(c)->loss_ppm = 300000;
    for (int ms = 0; ms < 250; ms++) {
        assert_int_equal(fakecluster_read(c, leader), 0);
        fakecluster_run(c, 1);
    }
    fakecluster_weather(c)->loss_ppm = 0;
    agree(AGREED_MS);
    assert_int_equal(counts()->reads_answered, 250);
}

/* The round may be confirmed before what was committed then is applied, one entry a turn: nothing else need happen for
 * them to be answered. */
TEST_SEEDS(reads_wait_for_no_other_event, 50)
{
    uint64_t leader = begin_three(2 * seed);
    for (int k = 0; k < 30; k++) {
        for (uint64_t n = fakecluster_random(c, 4); n > 0; n--)
            fakecluster_propose(c, leader, ENTRY_BYTES);
        fakecluster_read(c, leader);
        fakecluster_run(c, fakecluster_random(c, 3));
    }
    fakecluster_run(c, 100);
    check(counts()->reads == 30 && counts()->reads_answered == 30);
}

TEST(reads_survive_lost_probes)
{
    uint64_t leader = begin_three(2);
    fakecluster_weather(c)->loss_ppm = 300000;
    for (int k = 0; k < 10 && fakecluster_leader(c) == leader; k++) {
        fakecluster_read(c, leader);
        fakecluster_run(c, 50);
    }
    fakecluster_weather(c)->loss_ppm = 0;
    agree(AGREED_MS);
    assert_true(counts()->reads_answered > 0);
    assert_int_equal(counts()->reads_answered + counts()->reads_refused, counts()->reads);
}

TEST_SEEDS(minority_confirms_no_read, 10)
{
    uint64_t leader = begin_three(seed);
    propose(3, ENTRY_BYTES);
    fakecluster_isolate(c, leader, true);
    fakecluster_run(c, fakecluster_random(c, 100));
    check(fakecluster_read(c, leader) == 0);
    await(another_leads, &leader, ELECTED_MS);
    fakecluster_propose(c, fakecluster_leader(c), ENTRY_BYTES);
    fakecluster_run(c, 1000);
    check(counts()->reads_answered == 0 && counts()->reads_refused == 1);
    fakecluster_heal(c);
    agree(AGREED_MS);
}

static bool keep_probe_ack(void *ctx, const struct fakecluster_frame *f)
{
    static uint8_t bytes[FRAME_PROBE_BYTES];
    if (f->kind == FRAME_PROBE_ACK && f->len <= sizeof bytes)
        *(struct fakecluster_frame *)ctx =
            (struct fakecluster_frame){f->from, f->to, f->kind, memcpy(bytes, f->bytes, f->len), f->len};
    return true;
}

/* An answer to an earlier round reaches a leader that is cut off and has asked anew. */
TEST(answers_to_earlier_rounds_do_not_count)
{
    uint64_t leader = begin_three(1);
    struct fakecluster_frame old = {0};
    fakecluster_set_tap(c, keep_probe_ack, &old);
    assert_int_equal(fakecluster_read(c, leader), 0);
    fakecluster_run(c, 20);
    assert_int_equal(counts()->reads_answered, 1);
    assert_true(old.len > 0);
    fakecluster_isolate(c, leader, true);
    assert_int_equal(fakecluster_read(c, leader), 0);
    replica_receive(fakecluster_replica(c, leader), old.from, old.kind, old.bytes, old.len);
    replica_receive(fakecluster_replica(c, leader), other_than(leader, old.from), old.kind, old.bytes, old.len);
    fakecluster_run(c, 20);
    assert_int_equal(counts()->reads_answered, 1);
    fakecluster_heal(c);
    agree(AGREED_MS);
}

/* Whoever asks: the answer would be a vote for a leader that may have been replaced. */
static unsigned answers_to_probe(uint64_t voter, uint64_t from, uint64_t term)
{
    struct count acks = {.kind = FRAME_PROBE_ACK};
    struct frame_probe p = {.term = term, .round = 1000000};
    uint8_t buf[FRAME_PROBE_BYTES];
    size_t len = frame_probe_encode(&p, buf);
    fakecluster_set_tap(c, count_tap, &acks);
    replica_receive(fakecluster_replica(c, voter), from, FRAME_PROBE, buf, len);
    fakecluster_run(c, 10);
    fakecluster_set_tap(c, NULL, NULL);
    return acks.n;
}

TEST(probes_of_another_term_are_not_answered)
{
    uint64_t leader = begin_three(1), voter = other_than(leader, 0), term = status(leader).term;
    agree(AGREED_MS);
    assert_int_equal(answers_to_probe(voter, leader, term), 1);
    assert_int_equal(answers_to_probe(voter, leader, term - 1), 0);
    assert_int_equal(answers_to_probe(voter, leader, term + 1), 0);
    assert_int_equal(answers_to_probe(leader, voter, term), 0);
    check(true);
}

static uint64_t rounds_after_probe(uint64_t voter, uint64_t from, uint64_t term, uint64_t round)
{
    uint8_t buf[FRAME_PROBE_BYTES];
    size_t len = frame_probe_encode(&(struct frame_probe){.term = term, .round = round}, buf);
    replica_receive(fakecluster_replica(c, voter), from, FRAME_PROBE, buf, len);
    return replica_take_leader_rounds(fakecluster_replica(c, voter));
}

TEST(a_follower_counts_the_rounds_between_its_probes)
{
    uint64_t leader = begin_three(1), voter = other_than(leader, 0), term = status(leader).term;
    agree(AGREED_MS);
    rounds_after_probe(voter, leader, term, 1000);
    assert_int_equal(rounds_after_probe(voter, leader, term, 1040), 40);
    assert_int_equal(rounds_after_probe(voter, leader, term, 1040), 0);
    assert_int_equal(rounds_after_probe(voter, leader, term - 1, 2000), 0);
    assert_int_equal(rounds_after_probe(voter, leader, term, 5), 0); /* As after a change of leader. */
    assert_int_equal(rounds_after_probe(voter, leader, term, 7), 2);
    check(true);
}

/* ---- Bad frames ---- */

#define FRAMES_KEPT 40

struct samples {
    struct fakecluster_frame list[FRAMES_KEPT];
    size_t n;
    unsigned of_kind[FRAME_OWNER];
};

static bool sample_tap(void *ctx, const struct fakecluster_frame *f)
{
    struct samples *s = ctx;
    if (s->n == FRAMES_KEPT || s->of_kind[f->kind] == 4 || f->len > 4096)
        return true;
    s->of_kind[f->kind]++;
    uint8_t *copy = malloc(f->len);
    assert_non_null(copy);
    memcpy(copy, f->bytes, f->len);
    s->list[s->n++] = (struct fakecluster_frame){f->from, f->to, f->kind, copy, f->len};
    return true;
}

/* Feed every beginning of a frame, in memory that ends where it does. */
static void feed_cuts(struct replica *r, uint64_t from, const struct fakecluster_frame *s)
{
    for (size_t len = 0; len < s->len; len++) {
        uint8_t *part = malloc(len > 0 ? len : 1);
        assert_non_null(part);
        memcpy(part, s->bytes, len);
        replica_receive(r, from, s->kind, part, len);
        free(part);
    }
}

TEST(cut_frames_change_nothing)
{
    struct samples samples = {.n = 0};
    uint64_t away = left_behind(1);
    fakecluster_set_tap(c, sample_tap, &samples);
    fakecluster_start_all(c);
    agree(AGREED_MS);
    fakecluster_read(c, fakecluster_leader(c));
    propose(5, ENTRY_BYTES);
    fakecluster_set_tap(c, NULL, NULL);
    for (int kind = FRAME_APPEND; kind <= FRAME_SNAPSHOT_ACK; kind++)
        assert_true(kind == FRAME_TIMEOUT_NOW || kind == FRAME_SNAPSHOT_CHUNK || kind == FRAME_VOTE ||
                    kind == FRAME_VOTE_RESULT || samples.of_kind[kind] > 0);
    for (uint64_t id = 1; id <= 3; id++) {
        struct replica_status before = status(id);
        for (size_t k = 0; k < samples.n; k++)
            feed_cuts(fakecluster_replica(c, id), id == away ? fakecluster_leader(c) : away, &samples.list[k]);
        struct replica_status after = status(id);
        check(before.last == after.last && before.term == after.term && before.commit == after.commit &&
              before.role == after.role && before.first == after.first && !after.installing);
    }
    propose(5, ENTRY_BYTES);
    agree(AGREED_MS);
    for (size_t k = 0; k < samples.n; k++)
        free(samples.list[k].bytes);
}

/* Now and then a bit is wrong in a frame. The links' checksums are meant to see that: here the point is that nothing
 * worse comes of it than a replica that gives up, or entries that differ. */
static bool flip_tap(void *ctx, const struct fakecluster_frame *f)
{
    (void)ctx;
    if (f->len == 0 || fakecluster_random(c, 30) > 0)
        return true;
    uint8_t *bent = malloc(f->len);
    assert_non_null(bent);
    memcpy(bent, f->bytes, f->len);
    size_t head = f->len < 80 ? f->len : 80; /* Where the numbers are. */
    bent[fakecluster_random(c, fakecluster_random(c, 4) > 0 ? head : f->len)] ^=
        (uint8_t)(1u << fakecluster_random(c, 8));
    replica_receive(fakecluster_replica(c, f->to), f->from, f->kind, bent, f->len);
    free(bent);
    return false;
}

TEST_SEEDS(flipped_bits_crash_nobody, 60)
{
    start_cluster((struct fakecluster_options){
        .n = 3, .seed = seed, .state_bytes = 3000, .checkpoint_ms = 30, .keep_entries = 10});
    fakecluster_set_tap(c, flip_tap, NULL);
    for (uint64_t id = 1; id <= 3; id++)
        fakecluster_may_fail(c, id, true);
    for (int k = 0; k < 150 && fakecluster_trouble(c) == NULL; k++) {
        uint64_t leader = fakecluster_leader(c);
        if (leader != 0)
            fakecluster_propose(c, leader, ENTRY_BYTES);
        fakecluster_run(c, 10);
        if (k % 20 != 19)
            continue;
        uint64_t id = 1 + fakecluster_random(c, 3);
        fakecluster_kill(c, id);
        fakecluster_start(c, id, NULL);
    }
}

/* ---- Everything at once ---- */

#define STORM_ACTIONS 120
#define STORM_ELECTED_MS 10000 /* Logs and terms differ by then: some rounds may be needed. */

static void storm_weather(void)
{
    struct fakecluster_weather *w = fakecluster_weather(c);
    w->delay_us = 20 + (unsigned)fakecluster_random(c, 300);
    w->delay_spread_us = (unsigned)fakecluster_random(c, fakecluster_random(c, 4) == 0 ? 20000 : 1000);
    w->loss_ppm = fakecluster_random(c, 2) == 0 ? 0 : (unsigned)fakecluster_random(c, 60000);
    w->twice_ppm = fakecluster_random(c, 2) == 0 ? 0 : (unsigned)fakecluster_random(c, 30000);
    w->disk_us = 20 + (unsigned)fakecluster_random(c, 500);
    w->disk_spread_us = (unsigned)fakecluster_random(c, fakecluster_random(c, 4) == 0 ? 30000 : 500);
}

static void storm_trouble(size_t n)
{
    uint64_t id = 1 + fakecluster_random(c, n), other = 1 + fakecluster_random(c, n);
    switch (fakecluster_random(c, 14)) {
    case 0:
        fakecluster_crash(c, id);
        break;
    case 1:
        fakecluster_kill(c, id);
        break;
    case 2:
        if (fakecluster_runs(c, id)) /* At some call to come. */
            fakedisk_fail_at(fakecluster_disk(c, id),
                             fakedisk_calls(fakecluster_disk(c, id)) + fakecluster_random(c, 60), FAKEDISK_POWER);
        break;
    case 3:
        fakecluster_isolate(c, id, true);
        break;
    case 4:
        fakecluster_cut(c, id, other, true);
        break;
    case 5:
        if (id != other)
            fakecluster_break(c, id, other);
        break;
    case 6:
        fakecluster_slow(c, id, (unsigned)fakecluster_random(c, 200000));
        break;
    case 7:
        fakecluster_damage(c, id, 1);
        break;
    case 8:
        if (fakecluster_runs(c, id))
            replica_transfer(fakecluster_replica(c, id), 0);
        break;
    case 9:
        fakecluster_crash_installing(c, id);
        break;
    case 10:
        storm_weather();
        break;
    default:
        fakecluster_heal(c);
        fakecluster_slow(c, id, 0);
        fakecluster_start_all(c);
    }
}

static void storm_users(size_t n)
{
    for (uint64_t k = fakecluster_random(c, 30); k > 0; k--) {
        uint64_t id = 1 + fakecluster_random(c, n);
        if (fakecluster_random(c, 3) > 0 && fakecluster_leader(c) != 0)
            id = fakecluster_leader(c);
        if (fakecluster_random(c, 4) == 0)
            fakecluster_read(c, id);
        else
            fakecluster_propose(c, id, 16 + fakecluster_random(c, 3000));
        fakecluster_run(c, fakecluster_random(c, 12));
    }
}

TEST_SEEDS(storms_break_no_promise, 60)
{
    size_t n = seed % 3 == 0 ? 5 : 3;
    start_cluster((struct fakecluster_options){.n = n,
                                               .seed = seed,
                                               .state_bytes = seed % 4 == 0 ? 600000 : 3000,
                                               .checkpoint_ms = 100,
                                               .keep_entries = 1 + seed % 40,
                                               .log_memory_bytes = seed % 2 == 0 ? 2000 : 200000});
    for (int k = 0; k < STORM_ACTIONS; k++) {
        storm_trouble(n);
        storm_users(n);
        check(true);
    }
    fakecluster_calm(c);
    fakecluster_kill(c, 1 + fakecluster_random(c, n)); /* The others are enough. */
    await(fakecluster_has_leader, NULL, STORM_ELECTED_MS);
    fakecluster_start_all(c);
    agree(INSTALLED_MS);
    uint64_t acked = counts()->acked;
    propose(20, ENTRY_BYTES);
    agree(INSTALLED_MS);
    check(counts()->acked > acked); /* It goes on. */
}

/* Alone, when the first argument is a pattern of its name. */
int main(int argc, char **argv)
{
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return unit_run(NULL, clean);
}
