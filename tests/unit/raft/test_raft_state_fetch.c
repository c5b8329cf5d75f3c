/* test_raft_state_fetch.c - replicas whose state is gone while their log, term and vote are not: they take no part
 * until another one's state is here, and then as if nothing had been. The fake cluster watches what must never happen. */
#include "tests/support/raft_fixture.h"

#define AGREED_MS 20000
#define CHUNKS 4
#define PACED_CHUNKS 20
#define CHUNK_BYTES (256u << 10)
#define SEEDS 12

/* Three that agree, and whose logs have lost their beginnings. Returns any of them, perhaps the leader. */
static uint64_t begin_with(size_t chunks, uint64_t bytes_per_s)
{
    begin(.n = 3, .seed = seed, .state_bytes = (chunks - 1) * CHUNK_BYTES + 1000, .snapshot_bytes_per_s = bytes_per_s,
          .checkpoint_ms = 150, .keep_entries = 10);
    propose(300, ENTRY_BYTES);
    agree(AGREED_MS);
    fakecluster_run(c, 300);
    for (uint64_t id = 1; id <= 3; id++)
        check(status(id).first > 10);
    return 1 + seed % 3;
}

static void lose_state(uint64_t id)
{
    fakecluster_crash(c, id);
    fakedisk_remove(fakecluster_disk(c, id), FAKECLUSTER_STATE);
}

static bool nobody_waits(struct fakecluster *of, void *ctx)
{
    (void)ctx;
    for (uint64_t id = 1; id <= 3; id++)
        if (!fakecluster_runs(of, id) || replica_awaits_state(fakecluster_replica(of, id)))
            return false;
    return true;
}

TEST_SEEDS(a_lost_state_comes_back, SEEDS)
{
    uint64_t hurt = begin_with(CHUNKS, 0);
    uint64_t term = status(hurt).term, last = status(hurt).last;
    lose_state(hurt);
    propose(seed % 2 == 0 ? 0 : 100, ENTRY_BYTES);
    fakecluster_start_all(c);
    check(replica_awaits_state(fakecluster_replica(c, hurt)));
    check(status(hurt).role == REPLICA_FOLLOWER && status(hurt).leader == 0);
    await(nobody_waits, NULL, AGREED_MS);
    check(status(hurt).states_fetched == 1 && status(hurt).term >= term && status(hurt).last >= last);
    propose(20, ENTRY_BYTES);
    agree(AGREED_MS);
}

/* It would be quarantined with the state whose place it took, and the log would not have what it stands for. */
TEST_SEEDS(who_distrusts_its_state_takes_no_other, SEEDS)
{
    uint64_t hurt = begin_with(CHUNKS, 0);
    fakecluster_crash(c, hurt);
    propose(100, ENTRY_BYTES); /* More than the others keep. */
    fakecluster_start_all(c);
    replica_distrust(fakecluster_replica(c, hurt));
    uint64_t applied = status(hurt).applied;
    fakecluster_run(c, 3000);
    check(status(hurt).receiving.peer == 0 && status(hurt).applied == applied);
    lose_state(hurt);
    fakecluster_start_all(c);
    await(nobody_waits, NULL, AGREED_MS);
    agree(AGREED_MS);
}

/* Neither asked for nor taken before its time; then it comes as ever. */
TEST_SEEDS(a_node_may_rest_first, SEEDS)
{
    uint64_t hurt = begin_with(CHUNKS, 0), made = fakecluster_counts(c)->snapshots_made;
    lose_state(hurt);
    fakecluster_start_all(c);
    replica_rest(fakecluster_replica(c, hurt), 5000);
    propose(100, ENTRY_BYTES);
    fakecluster_run(c, 4000);
    check(replica_awaits_state(fakecluster_replica(c, hurt)) && status(hurt).receiving.peer == 0);
    check(strstr(status(hurt).awaits_words, "the next attempt is in") != NULL);
    await(nobody_waits, NULL, AGREED_MS);
    check(fakecluster_counts(c)->snapshots_made > made);
    agree(AGREED_MS);
}

static uint64_t changed_id;

static int change(uint64_t at, enum change_kind kind, uint64_t id, bool dry_run)
{
    static char why[CHANGE_WHY_MAX];
    struct replica_change change = {.kind = kind, .id = id, .address = "elsewhere:1", .dry_run = dry_run};
    uint64_t index;
    failure_words = why;
    return replica_change(fakecluster_replica(c, at), &change, &changed_id, &index, why);
}

static void lead(uint64_t id)
{
    await_leader();
    if (fakecluster_leader(c) != id)
        check(replica_transfer(fakecluster_replica(c, fakecluster_leader(c)), id) == 0);
    fakecluster_run(c, ELECTED_MS);
    check(fakecluster_leader(c) == id);
}

/* It is there and speaks, but has no vote to give: no change of members waits for it, and none counts on it. */
TEST_SEEDS(who_has_no_state_does_not_count, SEEDS)
{
    uint64_t hurt = begin_with(PACED_CHUNKS, PACED_CHUNKS * CHUNK_BYTES / 20); /* All of it in 20 s. */
    lose_state(hurt);
    fakecluster_start_all(c);
    await_leader();
    uint64_t before = fakecluster_leader(c), after = 6 - hurt - before;
    lead(after);
    check(status(hurt).receiving.peer != 0);
    check(change(after, CHANGE_ADD, 0, true) == 0);
    check(change(after, CHANGE_REMOVE, before, true) == CHANGE_EQUORUM);
    check(change(after, CHANGE_REMOVE, hurt, true) == 0);
}

/* The entries that named them never come here. */
TEST_SEEDS(a_state_tells_of_ids_that_are_gone, SEEDS)
{
    uint64_t hurt = begin_with(CHUNKS, 0);
    lose_state(hurt);
    await_leader();
    check(change(fakecluster_leader(c), CHANGE_ADD, 4, false) == 0);
    fakecluster_run(c, 500);
    if (seed % 2 == 0)
        check(change(fakecluster_leader(c), CHANGE_REMOVE, 4, false) == 0);
    propose(300, ENTRY_BYTES);
    fakecluster_run(c, 500);
    check(fakecluster_start(c, hurt, NULL) == 0);
    await(nobody_waits, NULL, AGREED_MS);
    lead(hurt);
    if (seed % 2 != 0)
        check(change(hurt, CHANGE_REMOVE, 4, false) == 0);
    fakecluster_run(c, 500);
    check(change(hurt, CHANGE_ADD, 0, true) == 0);
    assert_int_equal(changed_id, 5);
}

/* The snapshot waits until the file "known" has the ID that is gone. */
TEST_SEEDS(a_state_comes_once_the_disk_has_space_again, SEEDS)
{
    uint64_t hurt = begin_with(CHUNKS, 0);
    struct fakedisk *disk = fakecluster_disk(c, hurt);
    lose_state(hurt);
    await_leader();
    check(change(fakecluster_leader(c), CHANGE_ADD, 4, false) == 0);
    fakecluster_run(c, 500);
    check(change(fakecluster_leader(c), CHANGE_REMOVE, 4, false) == 0);
    propose(300, ENTRY_BYTES);
    check(fakecluster_start(c, hurt, NULL) == 0);
    fakedisk_room(disk, fakedisk_used(disk));
    fakecluster_run(c, 3000);
    check(replica_awaits_state(fakecluster_replica(c, hurt)));
    fakedisk_room(disk, UINT64_MAX);
    await(nobody_waits, NULL, AGREED_MS);
}

/* In a cluster at rest, where between heartbeats nothing happens but the stream itself. */
TEST_SEEDS(a_state_comes_at_the_pace_that_was_set, SEEDS)
{
    uint64_t hurt = begin_with(PACED_CHUNKS, 4 * PACED_CHUNKS * CHUNK_BYTES); /* All of it in 250 ms. */
    lose_state(hurt);
    await_leader();
    fakecluster_run(c, 1000);
    uint64_t began_ms = fakecluster_now_ms(c);
    check(fakecluster_start(c, hurt, NULL) == 0);
    await(nobody_waits, NULL, AGREED_MS);
    uint64_t took_ms = fakecluster_now_ms(c) - began_ms;
    check(took_ms > 240 && took_ms < 750);
}

/* Nobody leads, and the one state that is left makes a majority of logs again. */
TEST_SEEDS(one_state_is_enough, SEEDS)
{
    uint64_t whole = begin_with(CHUNKS, 0);
    for (uint64_t id = 1; id <= 3; id++)
        if (id != whole)
            lose_state(id);
    fakecluster_start_all(c);
    await(nobody_waits, NULL, AGREED_MS);
    propose(20, ENTRY_BYTES);
    agree(AGREED_MS);
}

/* None is made up: they wait, and say for what, and every log stays as it is. */
TEST_SEEDS(without_any_state_all_wait, SEEDS)
{
    begin_with(CHUNKS, 0);
    uint64_t last = status(1).last, first[4];
    for (uint64_t id = 1; id <= 3; id++) {
        first[id] = status(id).first;
        lose_state(id);
    }
    fakecluster_start_all(c);
    fakecluster_run(c, 20000);
    for (uint64_t id = 1; id <= 3; id++) {
        check(replica_awaits_state(fakecluster_replica(c, id)));
        check(status(id).first == first[id] && status(id).last >= last - 1 && status(id).applied == 0);
        check(strlen(status(id).awaits_words) > 10);
    }
}

/* A state that is older than the log's beginning is of no use. */
TEST_SEEDS(an_older_state_is_not_taken, SEEDS)
{
    uint64_t behind = begin_with(CHUNKS, 0), hurt = 1 + (seed + 1) % 3, away = 1 + (seed + 2) % 3;
    fakecluster_crash(c, behind);
    propose(600, ENTRY_BYTES);
    fakecluster_run(c, 300);
    check(status(hurt).first > 310);
    fakecluster_crash(c, away);
    lose_state(hurt);
    check(fakecluster_start(c, behind, NULL) == 0);
    check(fakecluster_start(c, hurt, NULL) == 0);
    fakecluster_run(c, 10000);
    check(replica_awaits_state(fakecluster_replica(c, hurt)));
    check(strstr(status(hurt).awaits_words, "is at index") != NULL);
    fakecluster_start_all(c);
    await(nobody_waits, NULL, AGREED_MS);
    agree(AGREED_MS);
}

/* Nobody but who cut its log there knows any more that the entries before are committed; and it has no vote. */
TEST_SEEDS(who_has_no_state_tells_what_is_committed, SEEDS)
{
    uint64_t behind = 1 + seed % 3, hurt = 1 + (seed + 1) % 3;
    begin(.n = 3, .seed = seed, .state_bytes = CHUNK_BYTES, .keep_entries = 10);
    propose(50, ENTRY_BYTES);
    agree(AGREED_MS);
    fakecluster_checkpoint(c, behind);
    propose(600, ENTRY_BYTES);
    agree(AGREED_MS);
    fakecluster_checkpoint(c, hurt);
    fakecluster_run(c, 300);
    check(status(hurt).first > 100);
    for (uint64_t id = 1; id <= 3; id++)
        fakecluster_crash(c, id);
    fakedisk_remove(fakecluster_disk(c, hurt), FAKECLUSTER_STATE);
    check(fakecluster_start(c, behind, NULL) == 0 && status(behind).applied < 100);
    check(fakecluster_start(c, hurt, NULL) == 0);
    await(fakecluster_has_leader, NULL, AGREED_MS);
    propose(20, ENTRY_BYTES);
    fakecluster_start_all(c);
    agree(AGREED_MS);
}

/* The power goes: at the one who gives, or the one who gets, before, amid and behind the transfer. */
TEST_SEEDS(power_fails_anywhere, SEEDS)
{
    uint64_t hurt = begin_with(CHUNKS, 0);
    lose_state(hurt);
    if (seed % 4 == 0)
        fakecluster_crash_installing(c, hurt);
    fakecluster_start_all(c);
    for (int k = 0; k < 6; k++) {
        fakecluster_run(c, fakecluster_random(c, 60));
        uint64_t id = 1 + fakecluster_random(c, 3);
        if (fakecluster_runs(c, id))
            fakecluster_crash(c, id);
        fakecluster_run(c, fakecluster_random(c, 20));
        fakecluster_start_all(c);
    }
    fakecluster_calm(c);
    await(nobody_waits, NULL, AGREED_MS);
    propose(20, ENTRY_BYTES);
    agree(AGREED_MS);
}

TEST_SEEDS(a_damaged_snapshot_is_not_taken, SEEDS)
{
    uint64_t hurt = begin_with(CHUNKS, 0);
    lose_state(hurt);
    fakecluster_damage(c, hurt, 2);
    fakecluster_start_all(c);
    await(nobody_waits, NULL, AGREED_MS);
    check(fakecluster_counts(c)->damaged == 2);
    agree(AGREED_MS);
}

TEST_SEEDS(links_fail_meanwhile, SEEDS)
{
    uint64_t hurt = begin_with(CHUNKS, 0);
    lose_state(hurt);
    fakecluster_weather(c)->loss_ppm = 100000;
    fakecluster_start_all(c);
    for (int k = 0; k < 8; k++) {
        fakecluster_run(c, fakecluster_random(c, 100));
        fakecluster_break(c, 1 + fakecluster_random(c, 3), hurt);
        fakecluster_break(c, hurt, 1 + fakecluster_random(c, 3));
    }
    fakecluster_calm(c);
    await(nobody_waits, NULL, AGREED_MS);
    agree(AGREED_MS);
}

/* A leader whose state is not trusted serves and proposes nothing, hands over, and does not stand again. */
TEST_SEEDS(a_distrusted_leader_only_hands_over, SEEDS)
{
    begin_with(CHUNKS, 0);
    uint64_t old = fakecluster_leader(c), ticket;
    struct replica *r = fakecluster_replica(c, old);
    uint64_t applied = status(old).applied;
    replica_distrust(r);
    check(!replica_ready(r) && fakecluster_propose(c, old, ENTRY_BYTES) != 0);
    check(replica_read(r, &ticket) == REPLICA_ENOTLEADER);
    check(replica_transfer(r, 0) == 0);
    await_leader();
    check(fakecluster_leader(c) != old);
    propose(50, ENTRY_BYTES);
    check(status(old).applied == applied);
    fakecluster_crash(c, fakecluster_leader(c));
    fakecluster_run(c, 5000);
    check(status(old).role == REPLICA_FOLLOWER);
}

int main(void)
{
    return unit_run(NULL, clean);
}
