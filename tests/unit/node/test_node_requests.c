/* test_node_requests.c - how a node batches, forwards and retries requests, and what its leader replies. */
#include "tests/support/requests_fixture.h"
#include "tests/support/unit.h"

static void ask(struct conn *conn, enum command_op op)
{
    static const struct bytes args[2] = {{(const uint8_t *)"k", 1}, {(const uint8_t *)"v", 1}};
    long at = command_add(requests_write_buf(q), op, 0, NULL, 0, args, op == OP_SET ? 2 : 1);
    assert_true(at >= 0);
    assert_int_equal(requests_write(q, conn, at, now_ms + DEADLINE_MS), 0);
}

static void send_now(struct conn *conn, enum command_op op)
{
    ask(conn, op);
    route_flush(q);
}

static void refuse_for(uint64_t seq, enum peer_refusal why)
{
    receive(PEER_REFUSED, (uint64_t[]){START, seq, why}, 3, (struct bytes){0});
}

static void refuse(uint64_t seq)
{
    refuse_for(seq, PEER_NO_SPACE);
}

static void pass(uint64_t ms)
{
    now_ms += ms;
    route_flush(q);
}

/* The first n commands of batch seq were applied, and each returns the number of the batch. is_cut: the last of them
 * was heavy, and ended the batch. */
static void answer_part(uint64_t seq, unsigned n, bool is_cut)
{
    struct outcome_buf out = {0};
    for (unsigned i = 0; i < n; i++)
        outcome_int(&out, (int64_t)seq);
    if (is_cut)
        add_notice(&out, REFUSAL_BATCH_CUT, q->budgets.entry);
    receive(PEER_ANSWER, (uint64_t[]){START, seq}, 2, bytes_at(out.base, out.len));
    outcome_buf_release(&out);
}

static void answer(uint64_t seq, unsigned n)
{
    answer_part(seq, n, false);
}

/* The operation of the nth command of what was sent last. */
static enum command_op sent_op(unsigned nth)
{
    size_t at = BATCH_HEADER_BYTES;
    while (nth-- > 0)
        at += command_span(replica.sent->bytes + at, replica.sent->len - at);
    return (enum command_op)replica.sent->bytes[at];
}

/* Until the node has ended for want of another state. */
TEST(a_damaged_state_is_no_lack_of_memory)
{
    static const struct bytes key = {(const uint8_t *)"k", 1};
    store_condemn(q->store, "damaged");
    long at = command_add(requests_read_buf(q), OP_GET, 0, NULL, 0, &key, 1);
    assert_int_equal(requests_read_local(q, &a, at), REQUESTS_EHEALING);
}

/* ---- A leader without space ---- */

/* What frees space is done, though it was sent together with what needs some. */
TEST(only_what_needs_space_is_refused)
{
    ask(&a, OP_SET);
    send_now(&b, OP_DEL);
    refuse(1);
    pass(REQUESTS_RETRY_MS);
    assert_int_equal(sent_op(0), OP_NOP);
    assert_int_equal(sent_op(1), OP_DEL);
    answer(1, 2);
    assert_string_equal(told, "a no space; b 1; ");
    assert_true(requests_idle(q));
    assert_int_equal(a.refs + b.refs, 0);
}

/* Workers that wait for elements take them from a list, and so make room, as those do who do not wait. */
TEST(who_waits_for_elements_is_served)
{
    send_now(&a, OP_BPOP);
    refuse(1);
    pass(REQUESTS_RETRY_MS);
    assert_int_equal(sent_op(0), OP_BPOP);
    answer(1, 1);
    assert_string_equal(told, "a 1; ");
}

/* One connection's answers come in the order it asked: a refusal does not overtake an answer. */
TEST(a_refusal_waits_for_its_turn)
{
    send_now(&a, OP_DEL);
    send_now(&a, OP_SET);
    assert_int_equal(q->flying_writes.n, 1); /* The second gathers for a while. */
    pass(REQUESTS_GATHER_US / 1000 + 1);
    refuse(2);
    assert_string_equal(told, "");
    pass(REQUESTS_RETRY_MS);
    answer(1, 1);
    answer(2, 1);
    assert_string_equal(told, "a 1; a no space; ");
}

/* A client would take the refusal for the reply to its write in flight. */
TEST(a_shutdown_refuses_no_write_ahead_of_its_turn)
{
    send_now(&a, OP_SET);
    ask(&b, OP_SET);
    ask(&a, OP_SET);
    requests_stop(q);
    assert_string_equal(told, "b failed; ");
    answer(1, 1);
    pass(REQUESTS_GATHER_US / 1000 + 1);
    assert_int_equal(sent_op(0), OP_NOP);
    answer(2, 2);
    assert_string_equal(told, "b failed; a 1; a 2; ");
    assert_true(requests_idle(q));
}

TEST(a_shutdown_refuses_no_read_ahead_of_its_turn)
{
    ask_read(&a);
    route_flush(q);
    ask_read(&a);
    ask_read(&b);
    requests_stop(q);
    assert_string_equal(told, "b failed; ");
}

TEST(a_shutdown_refuses_nothing_in_the_backlog_ahead_of_its_turn)
{
    ask(&c, OP_EVAL);
    ask(&a, OP_EVAL);
    send_now(&c, OP_EVAL);
    answer_part(1, 1, true);
    route_flush(q); /* The other two scripts are in flight again. */
    ask(&a, OP_EVAL);
    send_now(&b, OP_EVAL);
    assert_true(q->backlog.active && q->unsent_writes.n == 0);
    requests_stop(q);
    assert_string_equal(told, "c 1; b failed; ");
}

/* Sends a write every millisecond, and returns how many batches are in flight afterward. */
static size_t trickle(struct conn *conn, unsigned ms)
{
    for (unsigned i = 0; i < ms; i++, now_ms++) {
        ask(conn, OP_SET);
        route_flush(q);
    }
    return q->flying_writes.n;
}

TEST(few_batches_are_sent_to_a_close_leader)
{
    assert_int_equal(trickle(&a, 10), REQUESTS_WRITES_IN_FLIGHT);
    assert_int_equal(gathering_left_ms(q), UINT64_MAX);
    requests_expire(q, UINT64_MAX - 1);
}

TEST(batches_to_a_distant_leader_are_spread_over_the_round_trip)
{
    const unsigned gather_ms = 2, commit_ms = gather_ms * REQUESTS_BATCHES_PER_COMMIT;
    send_now(&a, OP_SET);
    now_ms += commit_ms;
    answer(1, 1);
    assert_int_equal(trickle(&a, 1), 1);
    ask(&a, OP_SET);
    assert_int_equal(gathering_left_ms(q), gather_ms - 1);
    assert_int_equal(trickle(&a, commit_ms - 1), REQUESTS_BATCHES_PER_COMMIT);
    assert_int_equal(trickle(&a, 4 * gather_ms), REQUESTS_BATCHES_PER_COMMIT + 1);
    requests_expire(q, UINT64_MAX - 1);
}

TEST(a_batch_is_due_if_its_time_ends_just_after_a_flush)
{
    for (int i = 0; i < 2; i++) {
        ask(&a, OP_SET);
        route_flush(q);
    }
    assert_int_equal(q->flying_writes.n, 1);
    now_ms++;
    assert_int_equal(gathering_left_ms(q), 0);
    route_flush(q);
    assert_int_equal(q->flying_writes.n, 2);
    assert_int_equal(gathering_left_ms(q), UINT64_MAX);
    requests_expire(q, UINT64_MAX - 1);
}

/* An earlier leader may have what this one refuses. */
TEST(what_was_sent_before_may_be_done)
{
    send_now(&a, OP_SET);
    route_gap(q);
    pass(REQUESTS_RETRY_MS);
    refuse(1);
    pass(REQUESTS_RETRY_MS);
    answer(1, 1);
    assert_string_equal(told, "a unknown; ");
}

/* At its deadline it is told what is known, which is that it was refused. */
TEST(who_was_refused_is_told_at_its_deadline)
{
    ask(&a, OP_SET);
    send_now(&b, OP_DEL);
    refuse(1);
    pass(REQUESTS_RETRY_MS);
    now_ms += DEADLINE_MS;
    requests_expire(q, now_ms);
    assert_string_equal(told, "a no space; b unknown; ");
}

/* ---- A leader that says nothing ---- */

/* Its refusal or its answer was lost on the way: nobody would ever ask again. */
TEST(what_nothing_is_said_about_is_sent_again)
{
    ask(&a, OP_SET);
    ask_read(&b);
    pass(0);
    pass(REQUESTS_SILENCE_US / 1000 - 1);
    assert_int_equal(replica.n_sent, 1);
    assert_int_equal(replica.n_asked, 1);
    pass(1);
    assert_int_equal(replica.n_sent, 2);
    assert_int_equal(replica.n_asked, 2);
    answer(1, 1);
    assert_string_equal(told, "a 1; ");
}

/* It may be slow, and more to do does not make it faster. */
TEST(each_silence_is_borne_for_longer)
{
    send_now(&a, OP_SET);
    for (unsigned i = 0; i < 69; i++)
        pass(100);
    assert_int_equal(replica.n_sent, 3); /* After one second, and two more; not yet after another four. */
    answer(1, 1);
    send_now(&b, OP_SET);
    assert_int_equal(replica.n_sent, 4);
}

/* Who takes three seconds for one batch is given six for the next. */
TEST(a_slow_leader_is_given_time)
{
    send_now(&a, OP_SET);
    now_ms += 3000;
    answer(1, 1);
    send_now(&b, OP_SET);
    pass(5999);
    assert_int_equal(replica.n_sent, 2);
    pass(1);
    assert_int_equal(replica.n_sent, 3);
}

/* A new leader that has much to apply first is not sent everything a hundred times a second. */
TEST(who_is_refused_waits_longer_each_time)
{
    send_now(&a, OP_SET);
    send_now(&b, OP_SET);
    for (unsigned wait_ms = REQUESTS_RETRY_MS; wait_ms < REQUESTS_RETRY_MAX_MS; wait_ms *= 2) {
        unsigned before = replica.n_sent;
        refuse_for(1, PEER_NOT_LEADER);
        refuse_for(2, PEER_NOT_LEADER); /* The same refusal, as it were. */
        pass(wait_ms - 1);
        assert_int_equal(replica.n_sent, before);
        pass(1);
        assert_int_equal(replica.n_sent, before + 2);
    }
    answer(1, 1);
    refuse_for(2, PEER_NOT_LEADER);
    pass(REQUESTS_RETRY_MS);
    answer(2, 1);
    assert_string_equal(told, "a 1; b 2; ");
}

/* ---- Batches by what they cost ---- */

/* n writes, and what leaves of them at once. */
static unsigned ask_many(struct conn *conn, unsigned n)
{
    unsigned before = replica.n_sent;
    while (n-- > 0)
        ask(conn, OP_SET);
    route_flush(q);
    return replica.n_sent - before;
}

#define SLOW_US 250
#define SLOW_FULL (REQUESTS_BATCH_US / SLOW_US) /* So many of them fill a batch. */

/* Commands take so long from now on. */
static void be_slow(void)
{
    static const uint32_t n[EFFORT_KINDS] = {SLOW_FULL, 0};
    effort_begin(&q->effort, 1000, n);
    effort_end(&q->effort, 1000, REQUESTS_BATCH_US);
}

/* While an entry is applied, nobody is heard: what takes long is not put into one. */
TEST(slow_commands_are_cut_into_more_batches)
{
    assert_int_equal(ask_many(&a, 3 * SLOW_FULL), 1);
    be_slow();
    assert_int_equal(ask_many(&a, 10 * SLOW_FULL), 10);
}

/* They share a sync of the log, so more of them are under way; but not so many that who comes then waits long. */
TEST(what_is_in_flight_is_bounded)
{
    be_slow();
    assert_int_equal(ask_many(&a, 2 * REQUESTS_WRITES_IN_FLIGHT_MAX * SLOW_FULL),
                     REQUESTS_US_IN_FLIGHT / REQUESTS_BATCH_US);
    assert_int_equal(ask_many(&a, 1), 0);
}

/* ---- Requests behind others of their connection ---- */

/* A pipeline goes on at the pace of the cluster; when that has stopped, it is told so in time. */
TEST(who_is_answered_has_more_time)
{
    ask(&a, OP_SET);
    send_now(&b, OP_SET);
    a.turn_ends_ms = now_ms + DEADLINE_MS + 500;
    now_ms += DEADLINE_MS;
    requests_expire(q, now_ms);
    assert_string_equal(told, "b unknown; ");
    now_ms += 499;
    requests_expire(q, now_ms);
    assert_string_equal(told, "b unknown; ");
    now_ms += 1;
    requests_expire(q, now_ms);
    assert_string_equal(told, "b unknown; a unknown; ");
}

/* Where much waits, nobody fills the queue alone; where nothing moves, all are let in to be told so. */
TEST(a_connection_has_its_share)
{
    assert_true(requests_share(q) == SIZE_MAX);
    be_slow();
    ask_many(&a, (REQUESTS_WRITES_IN_FLIGHT_MAX + REQUESTS_CROWDED) * SLOW_FULL);
    assert_in_range(requests_share(q), REQUESTS_SHARE_US / SLOW_US - 1, REQUESTS_SHARE_US / SLOW_US);
    now_ms += DEADLINE_MS;
    requests_expire(q, now_ms);
    assert_true(requests_stuck(q));
    assert_true(requests_share(q) == SIZE_MAX);
    answer(1, SLOW_FULL);
    assert_false(requests_stuck(q));
}

/* ---- More than can be done ---- */

/* A newcomer is not sent behind everything that another connection has queued. */
TEST(a_long_queue_is_served_round_robin)
{
    const unsigned in_flight = REQUESTS_US_IN_FLIGHT / REQUESTS_BATCH_US;
    be_slow();
    ask_many(&a, (in_flight + 100) * SLOW_FULL);
    now_ms += DEADLINE_MS / 2;
    ask(&b, OP_SET);
    for (uint64_t seq = 1; seq <= in_flight + 1; seq++) {
        route_flush(q);
        answer(seq, SLOW_FULL);
    }
    assert_int_equal(b.answers, 1);
    now_ms += DEADLINE_MS / 2;
    while (q->flying_writes.n > 0)
        answer(q->flying_writes.first->seq, SLOW_FULL);
    told[0] = '\0';
    requests_expire(q, now_ms);
    assert_memory_equal(told, "a overloaded; ", 14);
    assert_int_equal(a.refs, 0);
    assert_true(requests_idle(q));
}

/* ---- Writes that are not urgent ---- */

static const struct bytes lock_name = {(const uint8_t *)"l", 1};

static long add_command(struct buf *buf, enum command_op op, uint16_t flags, int64_t num, int64_t wait_ms)
{
    const int64_t nums[] = {num, 0, wait_ms, 0, 0, 0};
    return command_add(buf, op, flags, nums, op == OP_LOCK_ACQUIRE ? 6 : 1, &lock_name, op != OP_SESSION_KEEPALIVE);
}

/* Applies an entry of another node, and returns the number in its outcome. */
static int64_t apply_foreign(enum command_op op, int64_t num)
{
    struct buf buf = {0};
    struct outcome_buf out = {0};
    struct outcome o;
    enum store_applied became;
    uint64_t index = store_applied(q->store) + 1;
    batch_begin(&buf, LEADER, START, index);
    assert_true(add_command(&buf, op, 0, num, 60000) >= 0);
    batch_set_count(buf.base, 1);
    batch_stamp(buf.base, now_ms);
    assert_int_equal(store_apply(q->store, index, 1, buf.base, buf.len, &out, &became), 0);
    assert_true(outcome_next(out.base, out.len, &o) > 0);
    assert_int_not_equal(o.tag, OUTCOME_REFUSAL);
    buf_release(&buf);
    outcome_buf_release(&out);
    return o.n;
}

static void ask_for_session(struct conn *conn, enum command_op op, uint16_t flags, int64_t session, int64_t wait_ms)
{
    long at = add_command(requests_write_buf(q), op, flags, session, wait_ms);
    assert_int_equal(requests_write(q, conn, at, now_ms + DEADLINE_MS), 0);
    route_flush(q);
}

/* Renews the session, and returns for how long the batch waited. */
static uint64_t renew(struct conn *conn, int64_t session)
{
    uint64_t start_ms = now_ms;
    unsigned before = replica.n_sent;
    for (ask_for_session(conn, OP_SESSION_KEEPALIVE, 0, session, 0); replica.n_sent == before; route_flush(q))
        now_ms++;
    answer(replica.n_sent, 1);
    return now_ms - start_ms;
}

TEST(frequent_renewals_of_idle_workers_wait)
{
    struct conn idle = {.name = 'a'}, busy = {.name = 'b'};
    int64_t session = apply_foreign(OP_SESSION_OPEN, 4000);
    assert_int_equal(renew(&idle, session), 0);
    assert_int_equal(renew(&idle, session), 40);
    assert_int_equal(renew(&idle, session), 0); /* The previous one came 40 ms ago. */
    busy.turn_ends_ms = now_ms + DEADLINE_MS - 5;
    assert_int_equal(renew(&busy, session), 0);
    assert_int_equal(renew(&idle, session + 1), 0);
    now_ms = 1990;
    assert_int_equal(renew(&idle, session), 0);
    assert_int_equal(renew(&idle, session), 40);
    assert_int_equal(renew(&idle, session), 0);
    assert_int_equal(renew(&idle, session), 0); /* Half of the TTL has passed. */
}

TEST(an_urgent_write_takes_deferred_ones_along)
{
    int64_t session = apply_foreign(OP_SESSION_OPEN, 60000);
    renew(&a, session);
    ask_for_session(&a, OP_SESSION_KEEPALIVE, 0, session, 0);
    now_ms += 30;
    ask_for_session(&b, OP_SESSION_KEEPALIVE, 0, session, 0);
    assert_int_equal(deferral_left_ms(q), 70);
    assert_int_equal(replica.n_sent, 1);
    ask(&b, OP_SET);
    ask_for_session(&b, OP_SESSION_KEEPALIVE, 0, session, 0);
    answer(2, 4);
    assert_string_equal(told, "a 1; a 2; b 2; b 2; b 2; ");
    assert_int_equal(deferral_left_ms(q), UINT64_MAX);
}

TEST(only_a_request_that_joins_a_long_queue_waits)
{
    int64_t session = apply_foreign(OP_SESSION_OPEN, 60000);
    for (int i = 0; i < 8; i++)
        apply_foreign(OP_LOCK_ACQUIRE, session);
    ask_for_session(&a, OP_LOCK_ACQUIRE, 0, session, 1000);
    answer(1, 1);
    apply_foreign(OP_LOCK_ACQUIRE, session);
    ask_for_session(&a, OP_LOCK_ACQUIRE, 0, session, 0);
    answer(2, 1);
    ask_for_session(&a, OP_LOCK_ACQUIRE, CMD_REENTRANT, session, 1000);
    answer(3, 1);
    assert_int_equal(a.answers, 3);
    ask_for_session(&a, OP_LOCK_ACQUIRE, 0, session, 1000);
    assert_int_equal(replica.n_sent, 3);
    assert_int_equal(deferral_left_ms(q), 2);
}

/* ---- Changes that the state file has yet to take ---- */

TEST(writes_are_rejected_above_the_limit_on_unsaved_changes)
{
    static const struct bytes key = {(const uint8_t *)"k", 1};
    apply_foreign(OP_SESSION_OPEN, 60000);
    q->dirty_bytes_max = store_dirty_bytes(q->store);
    assert_true(q->dirty_bytes_max > 0 && requests_have_room(q));
    ask(&a, OP_SET);

    q->dirty_bytes_max--;
    assert_false(requests_have_room(q));
    long at = command_add(requests_write_buf(q), OP_DEL, 0, NULL, 0, &key, 1);
    assert_int_equal(requests_write(q, &a, at, now_ms + DEADLINE_MS), REQUESTS_EFLOODED);
    ask_read(&a);

    assert_int_equal(store_flush_now(q->store), 0);
    assert_true(requests_have_room(q));
    ask(&a, OP_SET);
}

/* ---- Batches that are cut short ---- */

TEST(after_a_cut_cheap_commands_go_first_and_the_culprit_last)
{
    const uint64_t next = 1 + BATCH_CUT_SKIP + 1;
    ask(&a, OP_EVAL);
    ask(&a, OP_SET);
    send_now(&b, OP_EVAL);
    now_ms += REQUESTS_GATHER_US / 1000 + 1;
    send_now(&c, OP_SET);
    assert_int_equal(replica.n_sent, 2);
    answer_part(1, 1, true);
    route_flush(q);
    assert_int_equal(replica.n_sent, 4);
    answer(next, 1);
    answer(next + 1, 2);
    assert_string_equal(told, "a 1; c 66; b 67; a 67; ");
    assert_true(requests_idle(q));
}

TEST(a_value_that_looks_like_a_cut_is_none)
{
    struct outcome_buf notice = {0}, out = {0};
    send_now(&a, OP_GETDEL);
    add_notice(&notice, REFUSAL_BATCH_CUT, 1);
    outcome_bulk(&out, notice.base, notice.len);
    requests_answered(q, 1, out.base, out.len, get_now_us(NULL));
    assert_int_equal(a.answers, 1);
    assert_int_equal(q->next_seq, 2);
    outcome_buf_release(&notice);
    outcome_buf_release(&out);
}

TEST(a_snapshot_may_contain_a_cut)
{
    send_now(&a, OP_EVAL);
    requests_skipped(q, 1 + BATCH_CUT_SKIP);
    send_now(&a, OP_SET);
    answer(2 + BATCH_CUT_SKIP, 1);
    assert_string_equal(told, "a unknown; a 66; ");
}

TEST_WITH(only_its_own_proposals_are_known, NULL, NULL)
{
    static struct trace p;
    assert_null(trace_of(&p, 0));
    for (uint64_t i = 1; i <= TRACE_NOTES + 3; i++)
        trace_note(&p, i, 1000 + i, 0);
    assert_null(trace_of(&p, 3));
    assert_int_equal(trace_of(&p, 4)->proposed_us, 1004);
    trace_forget(&p);
    assert_null(trace_of(&p, 4));
}

static void forward(uint64_t seq, size_t value_len)
{
    static const uint8_t value[REQUESTS_GATHER_BYTES];
    const struct bytes args[2] = {{(const uint8_t *)"k", 1}, {value, value_len}};
    struct buf buf = {0};
    batch_begin(&buf, LEADER, START, seq);
    assert_true(command_add(&buf, OP_SET, 0, NULL, 0, args, 2) >= 0);
    batch_set_count(buf.base, 1);
    route_message(q, LEADER, PEER_FORWARD, buf.base, buf.len);
    buf_release(&buf);
}

TEST(batches_of_one_turn_are_proposed_together)
{
    replica.leads = true;
    forward(1, 1);
    forward(2, 1);
    send_now(&a, OP_SET);
    forward(3, 1);
    route_flush(q);
    assert_string_equal(told, "2.1 2.2 1.1; 2.3; ");
}

TEST(batches_are_collected_while_an_entry_awaits_its_commit)
{
    replica.leads = true;
    forward(1, 1);
    route_flush(q);
    replica.uncommitted = 1;
    forward(2, 1);
    route_flush(q);
    send_now(&a, OP_SET);
    assert_string_equal(told, "2.1; ");
    assert_int_equal(gathering_left_ms(q), 1);
    now_ms++;
    route_flush(q);
    forward(3, 1);
    route_flush(q);
    assert_string_equal(told, "2.1; 2.2 1.1; ");
    replica.uncommitted = 0;
    route_flush(q);
    assert_string_equal(told, "2.1; 2.2 1.1; 2.3; ");
}

/* The origin answers a request that begins to wait from its own state, so it must learn of the commit at once. */
TEST(a_new_waiter_makes_the_leader_share_its_commit_index)
{
    const struct batch_header header = {.node = LEADER, .start = 1, .seq = 1};
    struct outcome_buf outcomes = {0};
    replica.leads = true;
    outcome_int(&outcomes, 1);
    route_answer(q, &header, 1, 0, &outcomes);
    assert_int_equal(replica.commit_shared_with, 0);
    outcome_later(&outcomes, 1, 1, "lock", 4);
    route_answer(q, &header, 1, 0, &outcomes);
    assert_int_equal(replica.commit_shared_with, header.node);
    outcome_buf_release(&outcomes);
}

TEST(large_and_many_batches_do_not_wait_for_the_end_of_the_turn)
{
    replica.leads = true;
    forward(1, 1);
    forward(2, REQUESTS_GATHER_BYTES);
    for (uint64_t i = 0; i <= REPLICA_PROPOSALS_MAX; i++)
        forward(3 + i, 1);
    assert_string_equal(told, "2.1 2.2; 2.3 2.4 2.5 2.6 2.7 2.8 2.9 2.10; ");
}

TEST(who_loses_the_lead_within_a_turn_refuses_what_it_took)
{
    replica.leads = true;
    forward(1, 1);
    forward(2, 1);
    replica.leads = false;
    route_flush(q);
    assert_int_equal(replica.n_refused, 2);
    replica.leads = true;
    route_flush(q);
    assert_string_equal(told, "");
}

static bool next_realloc_fails;

void *__real_realloc(void *block, size_t bytes);
void *__wrap_realloc(void *block, size_t bytes);
void *__wrap_realloc(void *block, size_t bytes)
{
    bool fails = next_realloc_fails;
    next_realloc_fails = false;
    return fails ? NULL : __real_realloc(block, bytes);
}

TEST(a_batch_without_memory_for_its_header_accepts_no_command)
{
    next_realloc_fails = true;
    assert_int_equal(command_add(requests_write_buf(q), OP_TICK, 0, NULL, 0, NULL, 0), -1);
    assert_int_equal(command_add(requests_write_buf(q), OP_TICK, 0, NULL, 0, NULL, 0), BATCH_HEADER_BYTES);
}

int main(void)
{
    return unit_run(setup, teardown);
}
