/* test_node_levels.c - how far the feature level may rise, and which member is named as holding it back. */
#include "node/server/cluster/levels.h"
#include "store/base/little.h"
#include "store/codec/level.h"
#include "tests/support/unit.h"
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#define SELF 1
#define PEER 2
#define START_MS 60000 /* The node has been waiting for its peer for a long time. */
#define SILENCE_MS 3000

/* ---- A replica with two members ---- */

static bool has_met_peer;

void replica_status(const struct replica *r, struct replica_status *ret)
{
    (void)r;
    *ret = (struct replica_status){.id = SELF, .n_members = 2};
    ret->members[0].member.id = SELF;
    ret->members[1].member.id = PEER;
    ret->members[1].was_met = has_met_peer;
}

enum tenure replica_tenure(const struct replica *, uint64_t id)
{
    return id == SELF || id == PEER ? TENURE_MEMBER : TENURE_ENDED;
}

void replica_send(struct replica *r, uint64_t peer, uint8_t kind, const void *head, size_t head_len,
                  const struct io_slice *slices, size_t n)
{
    (void)r, (void)peer, (void)kind, (void)head, (void)head_len, (void)slices, (void)n;
    fail_msg("no link is up");
}

static struct levels meet_peer(unsigned own_limit)
{
    struct levels l = {.self = SELF};
    has_met_peer = false;
    levels_limit(&l, own_limit);
    levels_tick(&l, 0);
    has_met_peer = true;
    return l;
}

static void report(struct levels *l, unsigned level)
{
    uint8_t payload[8];
    little_put_u64(payload, level);
    levels_hear(l, PEER, payload, sizeof payload, START_MS);
}

/* ---- Tests ---- */

TEST(a_member_that_has_just_connected_is_awaited_but_not_named)
{
    struct levels l = meet_peer(0);
    assert_int_equal(levels_holder(&l, LEVEL_SERVED, START_MS), 0);
    levels_tick(&l, START_MS);
    assert_int_equal(levels_holder(&l, LEVEL_SERVED, START_MS), 0);
    assert_int_equal(levels_agreed(&l, START_MS), LEVEL_SERVED);
    report(&l, LEVEL_NEWEST);
    assert_int_equal(levels_holder(&l, LEVEL_SERVED, START_MS), 0);
    assert_int_equal(levels_agreed(&l, START_MS), LEVEL_NEWEST);
}

TEST(a_member_that_never_reports_is_named)
{
    struct levels l = meet_peer(0);
    for (uint64_t now_ms = START_MS; now_ms <= START_MS + SILENCE_MS; now_ms += 100)
        levels_tick(&l, now_ms);
    assert_int_equal(levels_holder(&l, LEVEL_SERVED, START_MS + SILENCE_MS), PEER);
    assert_int_equal(levels_holder(&l, LEVEL_NEWEST, START_MS + SILENCE_MS), 0);
}

TEST(a_member_whose_link_breaks_is_named_after_a_silence)
{
    struct levels l = meet_peer(0);
    report(&l, LEVEL_NEWEST);
    levels_link(&l, PEER, false);
    assert_int_equal(levels_agreed(&l, START_MS), LEVEL_SERVED);
    assert_int_equal(levels_holder(&l, LEVEL_SERVED, START_MS), 0);
    assert_int_equal(levels_holder(&l, LEVEL_SERVED, START_MS + SILENCE_MS), PEER);
}

TEST(an_older_member_is_named_once_its_level_is_reached)
{
    struct levels l = meet_peer(0);
    report(&l, LEVEL_SERVED);
    assert_int_equal(levels_holder(&l, LEVEL_FIRST, START_MS), 0);
    assert_int_equal(levels_holder(&l, LEVEL_SERVED, START_MS), PEER);
    levels_link(&l, PEER, false);
    assert_int_equal(levels_holder(&l, LEVEL_SERVED, START_MS), PEER);
}

TEST(a_low_limit_holds_the_cluster_at_the_served_level)
{
    struct levels l = meet_peer(LEVEL_FIRST);
    report(&l, LEVEL_NEWEST);
    assert_int_equal(levels_agreed(&l, START_MS), LEVEL_SERVED);
    assert_int_equal(levels_holder(&l, LEVEL_SERVED, START_MS), SELF);
    assert_int_equal(levels_holder_below_served(&l), SELF);
}

TEST(a_limit_below_the_served_level_counts_until_its_member_reports_another)
{
    struct levels l = meet_peer(0);
    assert_int_equal(levels_holder_below_served(&l), 0);
    report(&l, LEVEL_SERVED);
    assert_int_equal(levels_holder_below_served(&l), 0);
    report(&l, LEVEL_SERVED - 1);
    assert_int_equal(levels_holder_below_served(&l), PEER);
    levels_link(&l, PEER, false);
    assert_int_equal(levels_holder_below_served(&l), PEER);
    report(&l, LEVEL_NEWEST);
    assert_int_equal(levels_holder_below_served(&l), 0);
}

TEST(a_report_is_awaited_until_it_arrives_or_its_member_is_silent)
{
    struct levels l = meet_peer(0);
    assert_true(levels_await_report(&l, START_MS));
    levels_tick(&l, START_MS);
    assert_true(levels_await_report(&l, START_MS + SILENCE_MS - 1));
    assert_false(levels_await_report(&l, START_MS + SILENCE_MS));
    report(&l, LEVEL_NEWEST);
    assert_false(levels_await_report(&l, START_MS));
}

static void report_hold(struct levels *l, uint64_t holder, uint64_t ended)
{
    uint8_t payload[32] = {};
    little_put_u64(payload, LEVEL_NEWEST);
    little_put_u64(payload + 16, holder);
    little_put_u64(payload + 24, ended);
    levels_hear(l, PEER, payload, sizeof payload, START_MS);
}

TEST(the_level_stays_until_the_peer_has_ended_the_hold_too)
{
    constexpr uint64_t removed = 3;
    struct levels l = meet_peer(0);
    report_hold(&l, removed, 0);
    assert_int_equal(levels_orphan(&l), removed);
    levels_end_orphan(&l);
    report_hold(&l, removed, 0);
    assert_int_equal(levels_orphan(&l), 0);
    assert_int_equal(levels_agreed(&l, START_MS), LEVEL_SERVED);
    report_hold(&l, 0, removed);
    assert_int_equal(levels_agreed(&l, START_MS), LEVEL_NEWEST);
}

TEST(a_peer_of_the_last_release_holds_only_if_it_reports_less_than_its_level)
{
    struct levels l = meet_peer(0);
    report(&l, LEVEL_FIRST);
    assert_int_equal(l.remembered, PEER);
    report(&l, LEVEL_SERVED);
    assert_int_equal(l.remembered, 0);
}

/* A release freezes its level. The version after it must therefore add a level, and no level can come without one. */
TEST(the_newest_level_belongs_to_this_version)
{
    char expected[16], version[] = HOLDFAST_VERSION;
    snprintf(expected, sizeof expected, "0.%d", LEVEL_NEWEST);
    *strrchr(version, '.') = '\0';
    assert_string_equal(version, expected);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
