/* test_raft_membership.c - the members change while entries are written and nodes die. What must never happen is
 * watched by the fake cluster all the time. */
#include "tests/support/raft_fixture.h"

#define WAIT_MS 20000
#define INSTALLED_MS 60000
#define STORM_STEPS 60
#define SHORT_LOGS .keep_entries = 20, .keep_bytes = 10000, .checkpoint_ms = 50

static char why[CHANGE_WHY_MAX];
static uint64_t changed_id, changed_index;

static uint64_t leader(void)
{
    await(fakecluster_has_leader, NULL, WAIT_MS);
    return fakecluster_leader(c);
}

static int change_at(uint64_t id, struct replica_change change)
{
    if (change.kind == CHANGE_ADD && change.address[0] == '\0')
        snprintf(change.address, sizeof change.address, "node%llu:7000", (unsigned long long)change.id);
    return replica_change(fakecluster_replica(c, id), &change, &changed_id, &changed_index, why);
}

static int change(enum change_kind kind, uint64_t id)
{
    return change_at(leader(), (struct replica_change){.kind = kind, .id = id});
}

/* Asked again while another change is under way, the learner is behind, or leadership moves. */
static bool change_is_taken(struct fakecluster *cluster, void *ctx)
{
    const struct replica_change *wanted = ctx;
    uint64_t at = fakecluster_leader(cluster);
    if (at == 0)
        return false;
    int rc = change_at(at, *wanted);
    if (rc == CHANGE_EHANDOVER)
        replica_transfer(fakecluster_replica(cluster, at), 0);
    return rc == 0 || rc == CHANGE_EALREADY || rc == CHANGE_EEXISTS || rc == CHANGE_ENOENT;
}

static void do_change(enum change_kind kind, uint64_t id)
{
    struct replica_change wanted = {.kind = kind, .id = id};
    await(change_is_taken, &wanted, INSTALLED_MS);
}

static size_t voters(void)
{
    struct replica_status s = status(leader());
    size_t n = 0;
    for (size_t i = 0; i < s.n_members; i++)
        n += s.members[i].member.voter;
    return n;
}

static void join(uint64_t id)
{
    do_change(CHANGE_ADD, id);
    assert_int_equal(fakecluster_start(c, id, NULL), 0);
}

TEST_SEEDS(three_become_five_and_three_again, 10)
{
    begin(.n = 5, .founders = 3, .seed = seed, .state_bytes = 5000);
    propose(20, ENTRY_BYTES);
    for (uint64_t id = 4; id <= 5; id++) {
        join(id);
        propose(20, ENTRY_BYTES);
        do_change(CHANGE_PROMOTE, id);
    }
    await(fakecluster_members_agree, NULL, WAIT_MS);
    check(voters() == 5);
    for (uint64_t id = 1; id <= 2; id++) {
        propose(20, ENTRY_BYTES);
        do_change(CHANGE_REMOVE, id); /* The leader, too: it hands over. */
    }
    propose(20, ENTRY_BYTES);
    await(fakecluster_members_agree, NULL, WAIT_MS);
    check(voters() == 3 && status(leader()).n_members == 3);
    fakecluster_run(c, 2000);
    check(fakecluster_expelled(c, 1) && fakecluster_expelled(c, 2));
    check(strstr(fakecluster_failed_why(c, 1), "removed") != NULL);
}

static bool is_refused(enum change_kind kind, uint64_t id, int code)
{
    why[0] = '\0';
    return change(kind, id) == code && why[0] != '\0';
}

TEST(what_makes_no_sense_is_refused_with_a_reason)
{
    uint64_t at = begin(.n = 5, .founders = 3, .seed = 3), other = at % 3 + 1;
    check(is_refused(CHANGE_ADD, 2, CHANGE_EEXISTS));
    check(is_refused(CHANGE_REMOVE, 4, CHANGE_ENOENT));
    check(is_refused(CHANGE_PROMOTE, other, CHANGE_EALREADY));
    check(is_refused(CHANGE_REMOVE, at, CHANGE_EHANDOVER));
    check(is_refused(CHANGE_DEMOTE, at, CHANGE_EHANDOVER));
    struct replica_change taken = {.kind = CHANGE_ADD, .id = 4, .address = "node2:7000"};
    check(change_at(at, taken) == CHANGE_EEXISTS && strstr(why, "node 2") != NULL);
    taken = (struct replica_change){.kind = CHANGE_ADDRESS, .id = 1, .address = "node2:7000"};
    check(change_at(at, taken) == CHANGE_EEXISTS);
    check(change_at(other, taken) == CHANGE_ENOTLEADER);
    struct replica_change dry = {.kind = CHANGE_ADD, .id = 0, .address = "elsewhere:1", .dry_run = true};
    check(change_at(at, dry) == 0 && changed_id == 4 && changed_index == 0 && status(at).n_members == 3);
}

TEST(one_change_at_a_time)
{
    begin(.n = 5, .founders = 3, .seed = 3);
    check(change(CHANGE_ADD, 4) == 0);
    check(is_refused(CHANGE_ADD, 5, CHANGE_EBUSY));
    assert_non_null(strstr(why, "add node 4"));
    do_change(CHANGE_ADD, 5);
    check(status(leader()).n_members == 5);
}

TEST(a_learner_that_is_behind_is_not_promoted)
{
    begin(.n = 4, .founders = 3, .seed = 5);
    do_change(CHANGE_ADD, 4);
    fakecluster_run(c, 1000);
    check(is_refused(CHANGE_PROMOTE, 4, CHANGE_EBEHIND));
    check(fakecluster_start(c, 4, NULL) == 0);
    do_change(CHANGE_PROMOTE, 4);
    await(fakecluster_members_agree, NULL, WAIT_MS);
    check(voters() == 4);
}

TEST(ids_are_never_given_twice)
{
    begin(.n = 5, .founders = 3, .seed = 5);
    do_change(CHANGE_ADD, 4);
    do_change(CHANGE_REMOVE, 4);
    fakecluster_run(c, 1000);
    check(is_refused(CHANGE_ADD, 4, CHANGE_EEXISTS));
    uint64_t before = leader();
    check(replica_transfer(fakecluster_replica(c, before), 0) == 0);
    fakecluster_run(c, 2000); /* Another leader, who saw it only in the log. */
    check(leader() != before);
    struct replica_change any = {.kind = CHANGE_ADD, .address = "elsewhere:1"};
    check(change_at(leader(), any) == 0);
    assert_int_equal(changed_id, 5);
}

static bool leads(struct fakecluster *cluster, void *ctx)
{
    return fakecluster_leader(cluster) == *(uint64_t *)ctx;
}

/* Who was away while a node came and went never sees the entries that named it. */
TEST(a_snapshot_tells_of_ids_that_are_gone)
{
    uint64_t at = begin(.n = 4, .founders = 3, .seed = 8, .state_bytes = 5000, SHORT_LOGS), away = at % 3 + 1;
    fakecluster_kill(c, away);
    do_change(CHANGE_ADD, 4);
    do_change(CHANGE_REMOVE, 4);
    propose(500, ENTRY_BYTES);
    check(fakecluster_start(c, away, NULL) == 0);
    await(fakecluster_members_agree, NULL, INSTALLED_MS);
    check(status(away).snapshots_installed > 0);
    check(replica_transfer(fakecluster_replica(c, leader()), away) == 0);
    await(leads, &away, WAIT_MS);
    struct replica_change any = {.kind = CHANGE_ADD, .address = "elsewhere:1"};
    check(change_at(away, any) == 0);
    assert_int_equal(changed_id, 5);
}

static bool knows_the_commit(struct fakecluster *cluster, void *ctx)
{
    (void)cluster;
    return status(*(uint64_t *)ctx).commit >= changed_index;
}

/* The state reaches the disk before the log and the file "known" do. */
TEST(a_power_cut_frees_no_id)
{
    uint64_t slow = begin(.n = 4, .founders = 3, .seed = 8) % 3 + 1;
    await(fakecluster_members_agree, NULL, WAIT_MS);
    fakecluster_isolate(c, slow, true);
    do_change(CHANGE_ADD, 4);
    do_change(CHANGE_REMOVE, 4);
    fakecluster_slow(c, slow, 5000000);
    fakecluster_heal(c);
    await(knows_the_commit, &slow, WAIT_MS);
    fakecluster_checkpoint(c, slow);
    fakecluster_crash(c, slow);
    fakecluster_slow(c, slow, 0);
    check(fakecluster_start(c, slow, NULL) == 0);
    await(fakecluster_members_agree, NULL, WAIT_MS);
    check(replica_transfer(fakecluster_replica(c, leader()), slow) == 0);
    await(leads, &slow, WAIT_MS);
    check(change_at(slow, (struct replica_change){.kind = CHANGE_ADD, .address = "elsewhere:1"}) == 0);
    assert_int_equal(changed_id, 5);
}

TEST(a_change_that_would_lose_the_quorum_is_refused)
{
    uint64_t at = begin(.n = 3, .founders = 3, .seed = 6), down = at % 3 + 1, up = 6 - at - down;
    fakecluster_kill(c, down);
    fakecluster_run(c, 500);
    check(is_refused(CHANGE_REMOVE, up, CHANGE_EQUORUM));
    check(is_refused(CHANGE_DEMOTE, up, CHANGE_EQUORUM));
    check(is_refused(CHANGE_REMOVE, at, CHANGE_EQUORUM)); /* Before it transfers leadership in vain. */
    do_change(CHANGE_REMOVE, down);                       /* Two of two are left. */
    check(voters() == 2);
    fakecluster_run(c, 500);
    check(fakecluster_start(c, down, NULL) == 0);
    fakecluster_run(c, 2000);
    check(fakecluster_expelled(c, down)); /* It was removed while it was down. */
}

/* A process that is stopped keeps its links, and acknowledges nothing. */
TEST(a_silent_voter_does_not_count)
{
    uint64_t at = begin(.n = 3, .founders = 3, .seed = 17), silent = 1 + at % 3, up = 1 + silent % 3;
    fakecluster_cut(c, silent, at, true);
    fakecluster_run(c, 10000);
    check(leader() == at && replica_link_up(fakecluster_replica(c, at), silent));
    check(is_refused(CHANGE_REMOVE, up, CHANGE_EQUORUM));
    do_change(CHANGE_REMOVE, silent);
}

/* Nor is it waited for, by whatever replaces it. */
TEST(a_silent_voter_holds_up_no_change)
{
    uint64_t at = begin(.n = 5, .founders = 3, .seed = 18), silent = 1 + at % 3;
    fakecluster_cut(c, silent, at, true);
    join(4);
    fakecluster_run(c, 10000);
    check(leader() == at && replica_link_up(fakecluster_replica(c, at), silent));
    check(change(CHANGE_PROMOTE, 4) == 0);
    do_change(CHANGE_REMOVE, silent);
}

/* Who takes in a large snapshot is waited for, but not to be removed. */
TEST(a_voter_that_lags_can_be_removed)
{
    uint64_t lags =
        begin(.n = 5, .founders = 3, .seed = 19, .state_bytes = 5000000, .snapshot_bytes_per_s = 500000, SHORT_LOGS) %
            3 +
        1;
    fakecluster_kill(c, lags);
    do_change(CHANGE_ADD, 4);
    propose(500, ENTRY_BYTES);
    check(fakecluster_start(c, lags, NULL) == 0);
    fakecluster_run(c, 5000);
    check(status(lags).receiving.peer != 0);
    check(is_refused(CHANGE_ADD, 5, CHANGE_ESETTLING));
    check(change(CHANGE_REMOVE, lags) == 0);
}

TEST(the_last_voter_stays)
{
    begin(.n = 2, .founders = 1, .seed = 6);
    check(is_refused(CHANGE_REMOVE, 1, CHANGE_ELAST));
    join(2);
    await(fakecluster_members_agree, NULL, WAIT_MS);
    check(is_refused(CHANGE_REMOVE, 1, CHANGE_ELAST)); /* A learner is no voter. */
    do_change(CHANGE_PROMOTE, 2);
    do_change(CHANGE_REMOVE, 1);
    check(leader() == 2 && voters() == 1);
    propose(5, ENTRY_BYTES);
}

/* A leader that is cut off changes the members for nobody. */
TEST_SEEDS(an_uncommitted_change_is_undone, 10)
{
    uint64_t old = begin(.n = 5, .founders = 3, .seed = seed);
    fakecluster_isolate(c, old, true);
    check(change_at(old, (struct replica_change){.kind = CHANGE_ADD, .id = 4}) == 0);
    check(status(old).n_members == 4);
    fakecluster_run(c, 5000);
    check(leader() != old);
    propose(3, ENTRY_BYTES);
    fakecluster_heal(c);
    await(fakecluster_members_agree, NULL, WAIT_MS);
    check(status(old).n_members == 3);
    join(5);
    do_change(CHANGE_PROMOTE, 5);
    await(fakecluster_members_agree, NULL, WAIT_MS);
}

TEST_SEEDS(a_node_joins_by_a_snapshot, 5)
{
    begin(.n = 4, .founders = 3, .seed = seed, .state_bytes = 300000, SHORT_LOGS);
    propose(500, ENTRY_BYTES);
    join(4);
    fakecluster_run(c, fakecluster_random(c, 1000));
    fakecluster_crash(c, 4);
    check(fakecluster_start(c, 4, NULL) == 0);
    propose(50, ENTRY_BYTES);
    do_change(CHANGE_PROMOTE, 4);
    await(fakecluster_members_agree, NULL, INSTALLED_MS);
    check(status(4).snapshots_installed > 0 || status(4).first > 1);
    check(voters() == 4);
}

/* Its state was never written: the log is applied anew, and begins with lists that do not name it yet. */
TEST(a_node_that_joined_starts_again_from_its_log)
{
    begin(.n = 4, .founders = 3, .seed = 4);
    join(4);
    do_change(CHANGE_PROMOTE, 4);
    do_change(CHANGE_DEMOTE, 4);
    await(fakecluster_members_agree, NULL, WAIT_MS);
    fakecluster_kill(c, 4);
    check(fakecluster_start(c, 4, NULL) == 0);
    await(fakecluster_members_agree, NULL, WAIT_MS);
    check(!fakecluster_expelled(c, 4));
}

static bool four_leads(struct fakecluster *cluster, void *ctx)
{
    (void)ctx;
    uint64_t at = fakecluster_leader(cluster);
    if (at != 0 && at != 4)
        replica_transfer(fakecluster_replica(cluster, at), 4);
    return at == 4;
}

/* A voter was away while another node joined, which leads now: its list does not name it, but it must follow. */
TEST_SEEDS(who_lags_follows_a_leader_it_never_heard_of, 6)
{
    uint64_t away = begin(.n = 4, .founders = 3, .seed = seed, .state_bytes = 5000,
                          .keep_entries = seed % 2 == 0 ? 5 : 0, .checkpoint_ms = 50) %
                        3 +
                    1,
             gone = away % 3 + 1;
    fakecluster_isolate(c, away, true);
    join(4);
    do_change(CHANGE_PROMOTE, 4);
    propose(50, ENTRY_BYTES);
    await(four_leads, NULL, WAIT_MS);
    fakecluster_crash(c, gone);
    fakecluster_heal(c);
    await(fakecluster_has_leader, NULL, WAIT_MS);
    propose(5, ENTRY_BYTES); /* Three of four are needed: it must take them. */
    check(fakecluster_start(c, gone, NULL) == 0);
    await(fakecluster_members_agree, NULL, INSTALLED_MS);
}

static char dialled[REPLICA_ADDRESS_MAX]; /* Where node 3 was last. */
static unsigned dials;

static void note_dial(struct io *io, uint64_t peer, const char *address)
{
    (void)io;
    if (peer != 3)
        return;
    dials++;
    snprintf(dialled, sizeof dialled, "%s", address != NULL ? address : "nowhere");
}

/* A joining node was told where another is, which has moved since and says so: there is one place to dial it. */
TEST(who_greets_knows_where_he_is)
{
    begin(.n = 4, .founders = 3, .seed = 12);
    for (uint64_t id = 1; id <= 3; id++)
        fakecluster_cut(c, id, 4, true); /* No list reaches it. */
    check(fakecluster_start(c, 4, NULL) == 0);
    fakecluster_run(c, 100);
    struct io *io = fakedisk_io(fakecluster_disk(c, 4));
    const struct io_ops *before = io->ops;
    struct io_ops ops = *before;
    ops.peer = note_dial;
    io->ops = &ops;
    char text[FRAME_GREETING_TEXT_MAX + 1];
    struct frame_greeting g = {.from = 3, .start = 100, .incarnation = 5, .last = 1000, .configuration = 900};
    snprintf(g.peer, sizeof g.peer, "moved:1");
    dials = 0;
    replica_judge(fakecluster_replica(c, 4), &g, text);
    check(dials == 1);
    assert_string_equal(dialled, "moved:1");
    io->ops = before;
}

TEST(an_address_changes)
{
    uint64_t at = begin(.n = 3, .founders = 3, .seed = 9);
    struct replica_change move = {.kind = CHANGE_ADDRESS, .id = at, .address = "elsewhere:1"};
    check(change_at(at, move) == 0);
    await(fakecluster_members_agree, NULL, WAIT_MS);
    struct replica_status s = status(at % 3 + 1);
    for (size_t i = 0; i < s.n_members; i++)
        if (s.members[i].member.id == at)
            assert_string_equal(s.members[i].member.address, "elsewhere:1");
    check(change_at(at, move) == CHANGE_EALREADY);
}

/* The address may be wrong, and nobody could put it right again. */
TEST(nobody_moves_whom_the_quorum_needs)
{
    uint64_t at = begin(.n = 3, .founders = 3, .seed = 19), down = at % 3 + 1, up = 6 - at - down;
    fakecluster_kill(c, down);
    fakecluster_run(c, 500);
    struct replica_change move = {.kind = CHANGE_ADDRESS, .id = up, .address = "elsewhere:1"};
    check(change_at(at, move) == CHANGE_EQUORUM);
    move.id = at;
    check(change_at(at, move) == CHANGE_EQUORUM);
    move.id = down; /* He is where he is dialled then, or as far away as now. */
    check(change_at(at, move) == 0);
}

TEST(who_is_alone_may_move)
{
    begin(.n = 1, .founders = 1, .seed = 20);
    struct replica_change move = {.kind = CHANGE_ADDRESS, .id = 1, .address = "elsewhere:1"};
    check(change_at(leader(), move) == 0);
}

/* Nobody elsewhere would find it, so nobody elsewhere can join before it says where it is. */
TEST(who_is_listed_at_any_address_gets_no_company)
{
    begin(.n = 3, .founders = 1, .seed = 20);
    struct replica_change move = {.kind = CHANGE_ADDRESS, .id = 1, .address = "0.0.0.0:7000"};
    struct replica_change elsewhere = {.kind = CHANGE_ADD, .address = "elsewhere:1"}, here = elsewhere;
    strcpy(here.address, "127.0.0.1:7001");
    check(change_at(leader(), move) == 0);
    await(fakecluster_members_agree, NULL, WAIT_MS);
    check(change_at(leader(), elsewhere) == CHANGE_EINVAL);
    check(change_at(leader(), here) == 0);
    fakecluster_run(c, 100); /* Nobody else is up. */
    strcpy(move.address, "found:7000");
    check(change_at(leader(), move) == 0);
    fakecluster_run(c, 100);
    check(change_at(leader(), elsewhere) == 0);
}

static void storm_step(void)
{
    uint64_t id = 1 + fakecluster_random(c, 7), at = fakecluster_leader(c);
    switch (fakecluster_random(c, 6)) {
    case 0:
        if (fakecluster_runs(c, id))
            fakecluster_crash(c, id);
        break;
    case 1:
        if (!fakecluster_runs(c, id) && !fakecluster_expelled(c, id))
            fakecluster_start(c, id, NULL);
        break;
    case 2:
        fakecluster_isolate(c, id, fakecluster_random(c, 2) == 0);
        break;
    default:
        if (at != 0) {
            struct replica_change any = {.kind = (enum change_kind)fakecluster_random(c, 4), .id = id};
            if (change_at(at, any) == CHANGE_EHANDOVER)
                replica_transfer(fakecluster_replica(c, at), 0);
        }
    }
    for (int k = 0; k < 5; k++) {
        if (fakecluster_leader(c) != 0)
            fakecluster_propose(c, fakecluster_leader(c), ENTRY_BYTES);
        fakecluster_run(c, fakecluster_random(c, 200));
    }
}

/* Whatever happens to members and nodes, nothing that was acknowledged is lost, and when it is quiet they go on. */
TEST_SEEDS(storms_break_no_promise, 60)
{
    begin(.n = 7, .founders = 3, .seed = seed, .state_bytes = 20000, .keep_entries = 50, .checkpoint_ms = 100);
    for (int k = 0; k < STORM_STEPS; k++) {
        storm_step();
        check(true);
    }
    fakecluster_calm(c);
    await(fakecluster_has_leader, NULL, WAIT_MS);
    propose(5, ENTRY_BYTES);
    await(fakecluster_members_agree, NULL, INSTALLED_MS);
    struct replica_status s = status(leader());
    for (size_t i = 0; i < s.n_members; i++)
        check(!fakecluster_expelled(c, s.members[i].member.id));
}

int main(void)
{
    failure_words = why;
    return unit_run(NULL, clean);
}
