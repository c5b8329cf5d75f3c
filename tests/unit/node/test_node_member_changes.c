/* test_node_member_changes.c - requests for changes on their way to the leader and back, with a replica that does as
 * told. */
#include "node/server/cluster/member_changes.h"
#include "tests/support/unit.h"
#include <stdcountof.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SELF 1
#define SENT_MAX 8
#define REQUEST(...) ((struct change_request){.kind = __VA_ARGS__})

/* ---- The replica, as told ---- */

static struct {
    uint64_t leader, term, applied, last, now_ms;
    bool ready, link_up, was_met;
    uint64_t round;
    const char *why;          /* Of a refusal. */
    int refuse_kind, refusal; /* Refuse changes of this kind so. */
    enum change_kind done[8];
    size_t n_done, n_transfers;
    struct replica_member members[4];
    size_t n_members;
    struct {
        uint64_t to;
        uint8_t kind, bytes[600];
        size_t len;
    } sent[SENT_MAX];
    size_t n_sent;
} it;

uint64_t replica_leader(const struct replica *r)
{
    (void)r;
    return it.leader;
}

uint64_t replica_term(const struct replica *r)
{
    (void)r;
    return it.term;
}

bool replica_ready(const struct replica *r)
{
    (void)r;
    return it.ready;
}

int replica_read(struct replica *r, uint64_t *ret_ticket)
{
    (void)r;
    *ret_ticket = ++it.round;
    return it.ready ? 0 : REPLICA_ENOTLEADER;
}

bool replica_link_up(const struct replica *r, uint64_t peer)
{
    (void)r;
    (void)peer;
    return it.link_up;
}

void replica_send(struct replica *r, uint64_t peer, uint8_t kind, const void *head, size_t head_len,
                  const struct io_slice *slices, size_t n)
{
    (void)r;
    assert_null(slices);
    assert_int_equal(n, 0);
    assert_true(it.n_sent < SENT_MAX && head_len <= sizeof it.sent[0].bytes);
    it.sent[it.n_sent].to = peer;
    it.sent[it.n_sent].kind = kind;
    it.sent[it.n_sent].len = head_len;
    memcpy(it.sent[it.n_sent++].bytes, head, head_len);
}

uint64_t replica_last(const struct replica *r)
{
    (void)r;
    return 0;
}

int replica_change(struct replica *r, const struct replica_change *change, uint64_t *ret_id, uint64_t *ret_index,
                   char why[CHANGE_WHY_MAX])
{
    (void)r;
    if ((int)change->kind == it.refuse_kind) {
        snprintf(why, CHANGE_WHY_MAX, "%s", it.why);
        return it.refusal;
    }
    for (size_t i = 0; change->kind == CHANGE_ADD && i < it.n_members; i++)
        if (strcmp(it.members[i].address, change->address) == 0 && it.n_done == 0)
            return CHANGE_EEXISTS;
    *ret_id = change->kind == CHANGE_ADD ? 4 : change->id;
    *ret_index = change->dry_run ? 0 : ++it.last;
    if (!change->dry_run)
        it.done[it.n_done++] = change->kind;
    return 0;
}

bool replica_had_member(const struct replica *r, uint64_t id)
{
    (void)r;
    return id < 9;
}

int replica_transfer(struct replica *r, uint64_t to)
{
    (void)r;
    (void)to;
    it.n_transfers++;
    it.ready = false;
    return 0;
}

void replica_status(const struct replica *r, struct replica_status *ret)
{
    (void)r;
    *ret = (struct replica_status){.role = it.leader == SELF ? REPLICA_LEADER : REPLICA_FOLLOWER,
                                   .members_index = 5,
                                   .term = it.term,
                                   .applied = it.applied,
                                   .n_members = it.n_members};
    for (size_t i = 0; i < it.n_members; i++) {
        ret->members[i].member = it.members[i];
        ret->members[i].was_met = it.was_met;
    }
}

/* ---- The fixture ---- */

static struct member_changes changes, *const x = &changes;

static uint64_t now(void *ctx)
{
    (void)ctx;
    return it.now_ms;
}

static int setup(void **state)
{
    (void)state;
    memset(&it, 0, sizeof it);
    it.leader = SELF;
    it.term = it.last = it.applied = 7;
    it.now_ms = 1000;
    it.ready = it.link_up = true;
    it.refuse_kind = -1;
    it.why = "because";
    changes = (struct member_changes){.now_ms = now};
    member_changes_init(x, NULL, SELF, 1);
    return 0;
}

static void set_leader(uint64_t id)
{
    it.leader = id;
    it.ready = id == SELF;
}

static void refuse(enum change_kind kind, int code)
{
    it.refuse_kind = (int)kind;
    it.refusal = code;
}

static void add_member(struct replica_member member)
{
    it.members[it.n_members++] = member;
}

/* Rounds of reads end at once. */
static void turn(struct member_changes *of)
{
    member_changes_read_ready(of, it.round, true);
    member_changes_flush(of);
}

/* Of the last request. */
static uint64_t ticket;

static void ask(struct change_request q)
{
    ticket = member_changes_ask(x, &q, it.now_ms + 5000);
    assert_true(ticket != 0);
    turn(x);
}

/* What was proposed is committed and applied, step by step. */
static const struct change_answer *settle(void)
{
    for (int i = 0; i < 10; i++) {
        it.applied = it.last;
        member_changes_flush(x);
    }
    return member_changes_answer(x, ticket);
}

TEST(an_answer_waits_for_the_commit)
{
    ask(REQUEST(REQUEST_ADD, .address = "a:1"));
    member_changes_flush(x);
    assert_null(member_changes_answer(x, ticket));
    const struct change_answer *a = settle();
    assert_non_null(a);
    assert_int_equal(a->code, ANSWER_DONE);
    assert_int_equal(a->id, 4);
    assert_int_equal(a->index, 8);
    member_changes_forget(x, ticket);
    assert_null(member_changes_answer(x, ticket));
    assert_int_equal(x->n_asked + x->n_served, 0);
}

TEST(a_leader_that_falls_is_followed_by_the_next)
{
    ask(REQUEST(REQUEST_REMOVE, .id = 3));
    set_leader(2); /* Before it was committed. */
    it.term++;
    member_changes_flush(x);
    member_changes_flush(x);
    assert_int_equal(it.n_sent, 1);
    assert_int_equal(it.sent[0].to, 2);
    assert_int_equal(it.sent[0].kind, PEER_CHANGE);
    it.leader = 0;
    it.now_ms += 5000;
    member_changes_flush(x);
    assert_int_equal(member_changes_answer(x, ticket)->code, ANSWER_UNKNOWN);
}

TEST(without_a_leader_nothing_was_done)
{
    set_leader(0);
    ask(REQUEST(REQUEST_REMOVE, .id = 3));
    it.now_ms += 5000;
    member_changes_flush(x);
    assert_int_equal(member_changes_answer(x, ticket)->code, ANSWER_NO_LEADER);
    assert_int_equal(it.n_sent, 0);
}

/* One node's frames, fed to another: done once however often it is sent, and the answer finds back. */
TEST(a_request_travels)
{
    struct member_changes far = {.now_ms = now};
    member_changes_init(&far, NULL, 2, 1);
    set_leader(9);
    ask(REQUEST(REQUEST_PROMOTE, .id = 3));
    assert_int_equal(it.n_sent, 1);
    set_leader(SELF);
    for (int k = 0; k < 2; k++)
        member_changes_message(&far, SELF, PEER_CHANGE, it.sent[0].bytes, it.sent[0].len);
    turn(&far);
    assert_int_equal(it.n_done, 1);
    it.applied = it.last;
    member_changes_flush(&far);
    assert_int_equal(it.n_sent, 2);
    assert_int_equal(it.sent[1].kind, PEER_CHANGE_ANSWER);
    member_changes_message(x, 9, PEER_CHANGE_ANSWER, it.sent[1].bytes, it.sent[1].len);
    assert_int_equal(member_changes_answer(x, ticket)->code, ANSWER_DONE);
}

TEST(frames_that_make_no_sense_are_dropped)
{
    set_leader(9);
    ask(REQUEST(REQUEST_ADD, .address = "host:7501"));
    set_leader(SELF);
    uint8_t *bytes = it.sent[0].bytes;
    size_t len = it.sent[0].len;
    for (size_t cut = 0; cut < len; cut++) {
        uint8_t *exact = test_malloc(cut + 1);
        memcpy(exact, bytes, cut);
        member_changes_message(x, 3, PEER_CHANGE, exact, cut);
        member_changes_message(x, 3, PEER_CHANGE_ANSWER, exact, cut);
        test_free(exact);
    }
    bytes[8] = 99; /* The kind. */
    member_changes_message(x, 3, PEER_CHANGE, bytes, len);
    bytes[8] = 1;
    bytes[32] = 255; /* The length of the address. */
    member_changes_message(x, 3, PEER_CHANGE, bytes, len);
    assert_int_equal(it.n_done, 0);
    assert_int_equal(x->n_served, 0);
    assert_null(member_changes_answer(x, ticket));
}

TEST(a_refusal_has_its_reason)
{
    refuse(CHANGE_REMOVE, CHANGE_EQUORUM);
    ask(REQUEST(REQUEST_REMOVE, .id = 3));
    assert_null(settle()); /* The missing voter may reply in a moment. */
    it.now_ms += 1000;
    assert_int_equal(settle()->code, ANSWER_REFUSED);
    assert_string_equal(member_changes_answer(x, ticket)->text, "because");
    it.refusal = CHANGE_EBUSY;
    ask(REQUEST(REQUEST_REMOVE, .id = 3));
    assert_int_equal(member_changes_answer(x, ticket)->code, ANSWER_BUSY);
    it.refusal = CHANGE_EHANDOVER;
    ask(REQUEST(REQUEST_REMOVE, .id = SELF));
    assert_int_equal(it.n_transfers, 1);
    assert_null(member_changes_answer(x, ticket)); /* The next leader will be asked. */
}

TEST(the_dead_go_first_and_the_living_last)
{
    struct change_request q = {.kind = REQUEST_REPLACE, .id = 4, .other = 3};
    ask(q);
    assert_int_equal(settle()->code, ANSWER_DONE);
    it.link_up = false;
    ask(q);
    assert_int_equal(settle()->code, ANSWER_DONE);
    static const enum change_kind want[] = {CHANGE_PROMOTE, CHANGE_REMOVE, CHANGE_REMOVE, CHANGE_PROMOTE};
    assert_int_equal(it.n_done, 4);
    assert_memory_equal(it.done, want, sizeof want);
    refuse(CHANGE_PROMOTE, CHANGE_EBEHIND);
    ask(q);
    assert_int_equal(settle()->code, ANSWER_REFUSED);
    assert_int_equal(it.n_done, 4); /* Nobody was removed for one that is not ready. */
}

/* The request goes to a leader that falls, and then here; `kind` is refused so by what the first has left behind. */
static void ask_twice(struct change_request q)
{
    it.n_sent = 0;
    set_leader(2);
    ask(q);
    assert_int_equal(it.n_sent, 1);
    set_leader(SELF);
    it.term++;
    member_changes_flush(x);
    turn(x);
}

static void have_voters(size_t n)
{
    for (size_t i = 0; i < n; i++)
        add_member((struct replica_member){.id = i + 1, .address = "a:1", .voter = true});
}

/* Whichever node the operator asks: the voter itself, too. */
TEST(a_voter_takes_nobodys_place)
{
    static const uint64_t voters[] = {4, SELF};
    have_voters(3);
    refuse(CHANGE_PROMOTE, CHANGE_EALREADY);
    for (size_t i = 0; i < 2; i++) {
        ask(REQUEST(REQUEST_REPLACE, .id = voters[i], .other = 3));
        assert_int_equal(settle()->code, ANSWER_REFUSED);
        assert_non_null(strstr(member_changes_answer(x, ticket)->text, "to remove node"));
    }
    assert_int_equal(it.n_done, 0);
}

/* The node that was asked first died with the answer, so the operator asks again. */
TEST(half_a_replacement_is_finished)
{
    have_voters(4);
    refuse(CHANGE_PROMOTE, CHANGE_EALREADY);
    ask(REQUEST(REQUEST_REPLACE, .id = 4, .other = 3));
    assert_int_equal(settle()->code, ANSWER_DONE);
    assert_int_equal(it.n_done, 1);
    assert_int_equal(it.done[0], CHANGE_REMOVE);
}

TEST(who_got_its_vote_from_an_earlier_leader_takes_the_place)
{
    have_voters(3);
    refuse(CHANGE_PROMOTE, CHANGE_EALREADY);
    ask_twice(REQUEST(REQUEST_REPLACE, .id = 4, .other = 3));
    assert_int_equal(settle()->code, ANSWER_DONE);
    assert_int_equal(it.n_done, 1);
    assert_int_equal(it.done[0], CHANGE_REMOVE);
}

TEST(who_never_was_there_is_not_replaced)
{
    static const enum change_request_kind kinds[] = {REQUEST_REPLACE, REQUEST_JOIN};
    for (size_t i = 0; i < countof(kinds); i++) {
        ask(REQUEST(kinds[i], .id = 4, .other = 9, .address = "d:1"));
        assert_int_equal(settle()->code, ANSWER_REFUSED);
        assert_string_equal(member_changes_answer(x, ticket)->text,
                            "cannot replace node 9: the cluster never had a node with that ID");
    }
    assert_int_equal(it.n_done, 0);
}

TEST(what_was_so_before_is_said)
{
    refuse(CHANGE_PROMOTE, CHANGE_EALREADY);
    ask(REQUEST(REQUEST_PROMOTE, .id = 3));
    assert_int_equal(settle()->code, ANSWER_DONE);
    assert_string_equal(member_changes_answer(x, ticket)->text, "because; nothing was changed");
}

/* Whoever was cut off from the others, and does not know it yet, says nothing of its list. */
TEST(who_may_not_lead_any_more_says_nothing)
{
    refuse(CHANGE_PROMOTE, CHANGE_EALREADY);
    struct change_request q = {.kind = REQUEST_PROMOTE, .id = 3};
    ticket = member_changes_ask(x, &q, it.now_ms + 5000);
    member_changes_flush(x);
    assert_null(member_changes_answer(x, ticket));
    set_leader(2); /* As it learns now, */
    member_changes_read_ready(x, it.round, false);
    assert_null(member_changes_answer(x, ticket));
    assert_int_equal(x->n_served, 0);
    it.now_ms += 1000;
    member_changes_flush(x);
    assert_int_equal(it.n_sent, 1); /* and asks that one. */
}

TEST(a_dry_handover_looks_for_who_could_lead)
{
    add_member((struct replica_member){.id = 2, .address = "b:1", .voter = true});
    add_member((struct replica_member){.id = 3, .address = "c:1"});
    for (uint64_t id = 0; id <= 3; id++) {
        ask(REQUEST(REQUEST_TRANSFER, .id = id, .dry_run = true));
        assert_int_equal(settle()->code, id <= 2 ? ANSWER_DONE : ANSWER_REFUSED);
    }
    assert_int_equal(it.n_transfers, 0);
}

TEST(who_joins_at_the_address_of_a_learner_takes_its_place)
{
    add_member((struct replica_member){.id = 2, .address = "b:1", .voter = true});
    add_member((struct replica_member){.id = 3, .address = "c:1"});
    ask(REQUEST(REQUEST_JOIN, .address = "c:1"));
    assert_int_equal(settle()->code, ANSWER_REFUSED); /* It lives. */
    it.link_up = false;
    ask(REQUEST(REQUEST_JOIN, .address = "c:1"));
    assert_int_equal(settle()->code, ANSWER_DONE);
    assert_int_equal(it.n_done, 2);
    assert_int_equal(it.done[0], CHANGE_REMOVE);
    ask(REQUEST(REQUEST_JOIN, .address = "b:1")); /* A voter's place is not taken, */
    assert_int_equal(settle()->code, ANSWER_DONE);
    assert_int_equal(it.n_done, 3);
    ask(REQUEST(REQUEST_JOIN, .address = "b:1", .other = 2)); /* unless it says so. */
    assert_int_equal(settle()->code, ANSWER_DONE);
    assert_int_equal(it.n_done, 5);
}

/* The answer of the first leader may come yet, and must have been true. */
TEST(who_was_taken_in_stays_so_when_the_request_comes_again)
{
    add_member((struct replica_member){.id = 3, .address = "c:1"});
    for (int kind = REQUEST_ADD; kind != 0; kind = kind == REQUEST_ADD ? REQUEST_JOIN : 0) {
        ask_twice(REQUEST(kind, .address = "c:1"));
        const struct change_answer *a = settle();
        assert_int_equal(a->code, ANSWER_DONE);
        assert_int_equal(a->id, 3);
        assert_int_equal(it.n_done, 0);
    }
}

TEST(who_asks_for_an_id_gets_it_when_the_answer_was_lost)
{
    add_member((struct replica_member){.id = 3, .address = "c:1"});
    it.link_up = false;
    ask(REQUEST(REQUEST_JOIN, .id = 3, .address = "c:1"));
    const struct change_answer *a = settle();
    assert_int_equal(a->code, ANSWER_DONE);
    assert_int_equal(a->id, 3);
    assert_int_equal(a->index, 5); /* Of the list that has it. */
    assert_int_equal(it.n_done, 0);
    it.was_met = true; /* Somebody has come under it: another directory does not get it. */
    ask(REQUEST(REQUEST_JOIN, .id = 3, .address = "c:1"));
    assert_int_equal(settle()->code, ANSWER_REFUSED);
    assert_int_equal(it.n_done, 0); /* Nor is it removed for that. */
}

/* Whoever is to be replaced stays when nobody would come. */
TEST(nobody_goes_for_himself)
{
    add_member((struct replica_member){.id = 3, .address = "c:1", .voter = true});
    static const enum change_request_kind kinds[] = {REQUEST_REPLACE, REQUEST_JOIN};
    for (size_t i = 0; i < countof(kinds); i++) {
        ask(REQUEST(kinds[i], .id = 3, .other = 3, .address = "c:1"));
        assert_int_equal(settle()->code, ANSWER_REFUSED);
    }
    assert_int_equal(it.n_done, 0);
}

/* The only voter can be replaced, by one that gets its vote first. */
TEST(a_dry_replacement_counts_on_the_new_voter)
{
    static const int refusals[] = {CHANGE_ELAST, CHANGE_EQUORUM, CHANGE_EINVAL};
    it.refuse_kind = CHANGE_REMOVE;
    for (size_t i = 0; i < countof(refusals); i++) {
        it.refusal = refusals[i];
        ask(REQUEST(REQUEST_REPLACE, .id = 4, .other = 3, .dry_run = true));
        assert_int_equal(settle()->code, i < 2 ? ANSWER_DONE : ANSWER_REFUSED);
    }
}

/* The change that is under way may be the one the first leader began. */
TEST(who_asks_again_is_not_told_that_nothing_was_done)
{
    refuse(CHANGE_REMOVE, CHANGE_EBUSY);
    ask_twice(REQUEST(REQUEST_REMOVE, .id = 3));
    assert_null(settle());
    it.refusal = CHANGE_ENOENT;
    assert_int_equal(settle()->code, ANSWER_DONE);
}

/* The mock's message is "because", so only the code can make the request wait. */
TEST(a_request_waits_briefly_for_the_previous_change_to_replicate)
{
    const struct change_request remove = {.kind = REQUEST_REMOVE, .id = 3};
    refuse(CHANGE_REMOVE, CHANGE_ESETTLING);
    ask(remove);
    assert_null(settle());
    it.now_ms += 1000;
    assert_int_equal(settle()->code, ANSWER_BUSY);
    ask(remove);
    assert_null(settle());
    it.refuse_kind = -1;
    assert_int_equal(settle()->code, ANSWER_DONE);
}

/* Nobody can have removed who never was there, and a dry run has removed nobody. */
TEST(who_asks_again_is_not_told_of_what_nobody_did)
{
    refuse(CHANGE_REMOVE, CHANGE_ENOENT);
    ask_twice(REQUEST(REQUEST_REMOVE, .id = 9));
    assert_int_equal(settle()->code, ANSWER_REFUSED);
    ask_twice(REQUEST(REQUEST_REMOVE, .id = 3, .dry_run = true));
    assert_int_equal(settle()->code, ANSWER_REFUSED);
}

TEST(what_stops_half_way_says_what_was_done)
{
    ask(REQUEST(REQUEST_REPLACE, .id = 4, .other = 3));
    refuse(CHANGE_REMOVE, CHANGE_EBUSY); /* Another operator's change came in between. */
    assert_null(settle());
    it.refusal = CHANGE_ELAST;
    const struct change_answer *a = settle();
    assert_int_equal(a->code, ANSWER_REFUSED);
    assert_string_equal(a->text, "node 4 was promoted, but the next step failed: because");
    it.refuse_kind = CHANGE_PROMOTE; /* An earlier leader may have removed the old one. */
    ask_twice(REQUEST(REQUEST_REPLACE, .id = 4, .other = 3));
    a = settle();
    assert_int_equal(a->code, ANSWER_REFUSED);
    assert_string_equal(a->text,
                        "an earlier attempt may have applied part of the change, and the retry failed: because");
}

TEST(there_is_room_for_so_many)
{
    struct change_request q = {.kind = REQUEST_REMOVE, .id = 3};
    set_leader(0);
    for (int i = 0; i < MEMBER_CHANGES_ASKED_MAX; i++)
        ask(q);
    assert_int_equal(member_changes_ask(x, &q, it.now_ms + 100), 0);
}

int main(void)
{
    return unit_run(setup, NULL);
}
