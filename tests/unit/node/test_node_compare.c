/* test_node_compare.c - nodes compare their states: who differs from most is told, who differs from one is not, and
 * what is lost or late does no harm. The replicas are these few lines: frames arrive when the test says so. */
#include "node/server/cluster/compare.h"
#include "node/server/requests/frames.h"
#include "tests/support/unit.h"
#include <stdio.h>
#include <string.h>

#define NODES 5
#define FRAMES 256
#define ROUND_MS 3500

struct replica {
    uint64_t id, applied;
    bool linked, learns, is_full, log_is_stuck;
};

struct frame {
    uint64_t from, to;
    uint8_t kind;
    uint8_t payload[24];
};

static struct {
    size_t n;
    uint64_t leader, now_ms;
    struct replica replicas[NODES + 1];
    struct compare nodes[NODES + 1];
    unsigned odd[NODES + 1], words[NODES + 1];
    struct frame frames[FRAMES];
    size_t n_frames;
} world;

void replica_status(const struct replica *r, struct replica_status *ret)
{
    memset(ret, 0, sizeof *ret);
    ret->applied = r->applied;
    ret->has_reserve = !r->is_full;
    ret->waits_for_space = r->log_is_stuck;
    for (size_t i = 0; i < world.n; i++) {
        ret->members[i].member.id = i + 1;
        ret->members[i].member.voter = !world.replicas[i + 1].learns;
        ret->members[i].link_up = world.replicas[i + 1].linked;
    }
    ret->n_members = world.n;
}

bool replica_ready(const struct replica *r)
{
    return r->id == world.leader;
}

bool replica_has_reserve(const struct replica *r)
{
    return !r->is_full;
}

uint64_t replica_leader(const struct replica *r)
{
    (void)r;
    return world.leader;
}

void replica_send(struct replica *r, uint64_t peer, uint8_t kind, const void *head, size_t head_len,
                  const struct io_slice *slices, size_t n)
{
    struct frame *f = &world.frames[world.n_frames++];
    assert_true(world.n_frames <= FRAMES && head_len == sizeof f->payload && slices == NULL && n == 0);
    *f = (struct frame){.from = r->id, .to = peer, .kind = kind};
    memcpy(f->payload, head, head_len);
}

static uint64_t now_ms(void *ctx)
{
    (void)ctx;
    return world.now_ms;
}

static void on_log(void *ctx, int level, const char *text)
{
    struct replica *r = ctx;
    assert_int_equal(level, 0);
    assert_true(strlen(text) > 20);
    world.words[r->id]++;
}

static void on_odd(void *ctx, const char *why)
{
    struct replica *r = ctx;
    assert_true(strlen(why) > 20);
    world.odd[r->id]++;
}

static void begin(size_t n)
{
    memset(&world, 0, sizeof world);
    world.n = n;
    world.leader = 1;
    world.now_ms = 1000;
    for (uint64_t id = 1; id <= n; id++) {
        struct replica *r = &world.replicas[id];
        *r = (struct replica){.id = id, .linked = true};
        world.nodes[id] =
            (struct compare){.replica = r, .self = id, .now_ms = now_ms, .log = on_log, .odd = on_odd, .ctx = r};
        compare_init(&world.nodes[id]);
    }
}

static void apply(uint64_t id, uint64_t to, uint64_t print)
{
    struct replica *r = &world.replicas[id];
    while (r->applied < to) {
        r->applied++;
        compare_applied(&world.nodes[id], r->applied, print + r->applied);
    }
}

static void deliver(void)
{
    for (size_t i = 0; i < world.n_frames; i++) {
        struct frame f = world.frames[i];
        if (world.replicas[f.to].linked && world.replicas[f.from].linked)
            compare_message(&world.nodes[f.to], f.from, f.kind, f.payload, sizeof f.payload);
    }
    world.n_frames = 0;
}

static void tick(void)
{
    for (uint64_t id = 1; id <= world.n; id++)
        compare_tick(&world.nodes[id]);
    deliver();
}

static void a_round(void)
{
    world.now_ms += ROUND_MS;
    tick();
    tick();
    world.now_ms += ROUND_MS;
    tick();
}

static void expect_odd(unsigned one, unsigned two, unsigned three)
{
    assert_int_equal(world.odd[1], one);
    assert_int_equal(world.odd[2], two);
    assert_int_equal(world.odd[3], three);
}

TEST(those_who_agree_are_left_alone)
{
    begin(3);
    for (uint64_t to = 10; to < 2000; to += 300) {
        for (uint64_t id = 1; id <= 3; id++)
            apply(id, to, 7);
        a_round();
        assert_int_equal(world.nodes[1].agreed_nodes, 3);
    }
    expect_odd(0, 0, 0);
    assert_true(world.nodes[1].rounds >= 5);
}

TEST(the_odd_one_is_told)
{
    for (uint64_t odd = 1; odd <= 3; odd++) {
        begin(3);
        for (uint64_t id = 1; id <= 3; id++)
            apply(id, 100, id == odd ? 8 : 7);
        a_round();
        expect_odd(odd == 1, odd == 2, odd == 3);
        assert_false(compare_is_split(&world.nodes[1]));
    }
}

/* The question comes before or behind the entry, or too late for what is remembered. */
TEST(it_does_not_matter_who_is_ahead)
{
    begin(3);
    apply(1, 100, 7);
    apply(2, 40, 7);
    apply(3, 200, 8);
    world.now_ms += ROUND_MS;
    tick();
    assert_int_equal(world.nodes[1].n_answers, 2);
    apply(2, 120, 7);
    deliver();
    tick();
    expect_odd(0, 0, 1);
    begin(3);
    apply(1, 100, 7);
    apply(2, 100, 7);
    apply(3, 100 + COMPARE_PAST, 8);
    a_round();
    expect_odd(0, 0, 0);
}

TEST(without_a_majority_nobody_is)
{
    begin(3);
    world.replicas[3].linked = false;
    apply(1, 100, 7);
    apply(2, 100, 8);
    apply(3, 100, 8);
    a_round();
    expect_odd(0, 0, 0);
    assert_true(compare_is_split(&world.nodes[1]) && compare_is_split(&world.nodes[2]));
    a_round();
    assert_int_equal(world.words[1], 1); /* Not every few seconds. */
    assert_int_equal(world.words[2], 1);
    world.replicas[3].linked = true;
    a_round();
    expect_odd(1, 0, 0);
}

TEST(only_a_majority_ends_a_split)
{
    begin(3);
    world.replicas[3].linked = false;
    for (uint64_t id = 1; id <= 3; id++)
        apply(id, 100, id == 2 ? 8 : 7);
    a_round();
    world.replicas[2].linked = false;
    for (int i = 0; i < 10; i++)
        a_round();
    assert_true(compare_is_in_doubt(&world.nodes[1]) && compare_is_in_doubt(&world.nodes[2]));
    world.replicas[3].linked = true;
    a_round();
    a_round();
    assert_false(compare_is_in_doubt(&world.nodes[1]) || compare_is_in_doubt(&world.nodes[3]));
    assert_true(compare_is_in_doubt(&world.nodes[2]));
}

TEST(a_follower_that_differs_waits_for_the_verdict_under_load)
{
    for (uint64_t odd = 1; odd <= 2; odd++) {
        begin(3);
        for (uint64_t id = 1; id <= 3; id++)
            apply(id, 100, id == odd);
        compare_soon(&world.nodes[1]);
        tick();
        assert_true(compare_is_in_doubt(&world.nodes[2]));
        apply(2, 100 + COMPARE_PAST, odd == 2);
        tick();
        expect_odd(odd == 1, odd == 2, 0);
        assert_int_equal(compare_is_in_doubt(&world.nodes[2]), odd == 2);
    }
}

TEST(a_learner_that_differs_does_not_stop_the_voters)
{
    begin(4);
    world.replicas[4].learns = true;
    apply(1, 100, 7);
    apply(4, 100, 8);
    a_round();
    assert_false(compare_is_in_doubt(&world.nodes[1]));
    assert_true(compare_is_in_doubt(&world.nodes[4]));
}

TEST(two_pairs_of_five_are_no_majority)
{
    begin(5);
    world.replicas[5].linked = false;
    for (uint64_t id = 1; id <= 5; id++)
        apply(id, 100, id % 2);
    a_round();
    for (uint64_t id = 1; id <= 5; id++)
        assert_int_equal(world.odd[id], 0);
    assert_true(compare_is_split(&world.nodes[4]));
    world.replicas[5].linked = true; /* 1, 3 and 5 are three of five. */
    a_round();
    for (uint64_t id = 1; id <= 5; id++)
        assert_int_equal(world.odd[id], id % 2 == 0);
}

/* Two learners that were made from a wrong leader do not outvote those who are right. */
TEST(learners_do_not_vote)
{
    begin(5);
    world.replicas[4].learns = world.replicas[5].learns = true;
    for (uint64_t id = 1; id <= 5; id++)
        apply(id, 100, id == 2 || id == 3 ? 7 : 8);
    a_round();
    for (uint64_t id = 1; id <= 5; id++)
        assert_int_equal(world.odd[id], id != 2 && id != 3);
}

/* Not a learner, not who is full itself, nor who has another state. */
TEST(who_could_lead_with_space_is_known)
{
    begin(5);
    world.replicas[5].learns = true;
    world.replicas[1].is_full = world.replicas[2].is_full = true;
    for (uint64_t id = 1; id <= 5; id++)
        apply(id, 100, id == 4 ? 8 : 7);
    a_round();
    assert_int_equal(world.nodes[1].roomy, 3);
    world.replicas[3].log_is_stuck = true;
    a_round();
    assert_int_equal(world.nodes[1].roomy, 0);
    world.replicas[3].log_is_stuck = false;
    world.replicas[3].is_full = true;
    a_round();
    assert_int_equal(world.nodes[1].roomy, 0);
}

/* Only who leads is believed, and nothing but whole frames. */
TEST(what_strangers_say_counts_for_nothing)
{
    uint8_t verdict[24] = {100, 0, 0, 0, 0, 0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8, 1};
    begin(3);
    for (uint64_t id = 1; id <= 3; id++)
        apply(id, 100, 7);
    compare_message(&world.nodes[2], 3, PEER_VERDICT, verdict, sizeof verdict);
    for (size_t len = 0; len < sizeof verdict; len++)
        compare_message(&world.nodes[2], 1, PEER_VERDICT, verdict, len);
    expect_odd(0, 0, 0);
    compare_message(&world.nodes[2], 1, PEER_VERDICT, verdict, sizeof verdict);
    expect_odd(0, 1, 0);
    compare_forget(&world.nodes[3]);
    compare_message(&world.nodes[3], 1, PEER_VERDICT, verdict, sizeof verdict);
    expect_odd(0, 1, 0);
}

static uint64_t hash_at(const struct marks *m, uint64_t index)
{
    for (size_t i = 0; i < MARKS_KEPT; i++)
        if (m->list[i].index == index)
            return m->list[i].hash;
    return 0;
}

TEST(marks_are_the_last_round_indexes)
{
    struct marks m = {0};
    const uint64_t last = (uint64_t)MARKS_EVERY * (MARKS_KEPT + 3) + 7;
    for (uint64_t index = 1; index <= last; index++)
        marks_note(&m, index, index + 1);
    for (uint64_t k = 4; k <= MARKS_KEPT + 3; k++)
        assert_int_equal(hash_at(&m, k * MARKS_EVERY), k * MARKS_EVERY + 1);
    assert_int_equal(hash_at(&m, (uint64_t)3 * MARKS_EVERY), 0);
    marks_forget(&m);
    assert_int_equal(hash_at(&m, (uint64_t)MARKS_EVERY * MARKS_KEPT), 0);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
