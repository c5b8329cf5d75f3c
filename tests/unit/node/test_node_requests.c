/* test_node_requests.c - how a node batches, forwards and retries requests, and what its leader replies. */
#include "tests/support/requests_fixture.h"
#include "tests/support/unit.h"

static void ask(struct conn *conn, enum command_op op)
{
    static const struct bytes args[2] = {{(const uint8_t *)"k", 1}, {(const uint8_t *)"v", 1}};
    struct buf command = {0};
    command_add(&command, op, 0, NULL, 0, args, op == OP_SET ? 2 : 1);
    submit(conn, PATH_LOG, &command, DEADLINE_MS);
}

static void send_now(struct conn *conn, enum command_op op)
{
    ask(conn, op);
    requests_flush(q);
}

static void refuse_for(uint64_t seq, enum peer_refusal why)
{
    receive(PEER_REFUSED, (uint64_t[]){START, seq, why, 0, 0, 0}, why == PEER_NO_SPACE ? 6 : 3, (struct bytes){0});
}

static void refuse(uint64_t seq)
{
    refuse_for(seq, PEER_NO_SPACE);
}

static void pass(uint64_t ms)
{
    time_ms += ms;
    requests_flush(q);
}

/* The first n commands of batch seq were applied, and each returns the number of the batch. is_cut: the last of them
 * was heavy, and ended the batch. */
static void answer_part(uint64_t seq, unsigned n, bool is_cut)
{
    struct outcome_buf out = {0};
    for (unsigned i = 0; i < n; i++)
        outcome_int(&out, (int64_t)seq);
    if (is_cut)
        add_notice(&out, REFUSAL_BATCH_CUT, owner.budgets.entry);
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
    struct buf command = {0};
    command_add(&command, OP_GET, 0, NULL, 0, &key, 1);
    submit(&a, PATH_STALE_READ, &command, DEADLINE_MS);
    requests_flush(q);
    assert_string_equal(told, "a healing; ");
}

/* ---- A leader without space ---- */

/* What frees space is done, though it was sent together with what needs some. */
TEST(only_what_needs_space_is_refused)
{
    ask(&a, OP_SET);
    send_now(&b, OP_DEL);
    refuse(1);
    pass(ROUTE_RETRY_MS);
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
    pass(ROUTE_RETRY_MS);
    assert_int_equal(sent_op(0), OP_BPOP);
    answer(1, 1);
    assert_string_equal(told, "a 1; ");
}

/* One connection's answers come in the order it asked: a refusal does not overtake an answer. */
TEST(a_refusal_waits_for_its_turn)
{
    send_now(&a, OP_DEL);
    send_now(&a, OP_SET);
    assert_int_equal(q->writes.in_flight.n, 1); /* The second gathers for a while. */
    pass(POLICY_GATHER_US / 1000 + 1);
    refuse(2);
    assert_string_equal(told, "");
    pass(ROUTE_RETRY_MS);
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
    assert_string_equal(told, "b failed; a 1; a failed; ");
    assert_true(requests_idle(q));
}

TEST(a_shutdown_refuses_no_read_ahead_of_its_turn)
{
    ask_read(&a);
    requests_flush(q);
    ask_read(&a);
    ask_read(&b);
    requests_stop(q);
    assert_string_equal(told, "b failed; ");
}

TEST(a_rejection_waits_for_its_turn)
{
    send_now(&a, OP_SET);
    owner.queue_bytes_max = 1;
    ask(&a, OP_SET);
    ask(&b, OP_SET);
    assert_string_equal(told, "");
    assert_int_equal(requests_wait_ms(q), 0);
    requests_flush(q);
    answer(1, 1);
    assert_string_equal(told, "b full; a 1; a full; ");
}

TEST(a_write_waits_for_the_reads_before_it)
{
    ask_read(&a);
    send_now(&a, OP_SET);
    assert_true(replica.n_asked == 1 && replica.n_sent == 0);
    receive(PEER_READ_ANSWERS, (uint64_t[]){batch_first(&q->reads.in_flight)->id, 1}, 2, bytes_of_text("n"));
    requests_flush(q);
    assert_int_equal(replica.n_sent, 1);
}

/* Sends a write every millisecond, and returns how many batches are in flight afterward. */
static size_t trickle(struct conn *conn, unsigned ms)
{
    for (unsigned i = 0; i < ms; i++, time_ms++) {
        ask(conn, OP_SET);
        requests_flush(q);
    }
    return q->writes.in_flight.n;
}

TEST(few_batches_are_sent_to_a_close_leader)
{
    assert_int_equal(trickle(&a, 10), POLICY_FEW_IN_FLIGHT);
    assert_int_equal(requests_wait_ms(q), REQUESTS_TICK_MS);
}

TEST(batches_to_a_distant_leader_are_spread_over_the_round_trip)
{
    const unsigned gather_ms = 2, commit_ms = gather_ms * POLICY_BATCHES_PER_COMMIT;
    send_now(&a, OP_SET);
    time_ms += commit_ms;
    answer(1, 1);
    assert_int_equal(trickle(&a, 1), 1);
    ask(&a, OP_SET);
    assert_int_equal(requests_wait_ms(q), gather_ms - 1);
    assert_int_equal(trickle(&a, commit_ms - 1), POLICY_BATCHES_PER_COMMIT);
    assert_int_equal(trickle(&a, 4 * gather_ms), POLICY_BATCHES_PER_COMMIT + 1);
}

TEST(a_batch_is_due_if_its_time_ends_just_after_a_flush)
{
    for (int i = 0; i < 2; i++) {
        ask(&a, OP_SET);
        requests_flush(q);
    }
    assert_int_equal(q->writes.in_flight.n, 1);
    time_ms++;
    assert_int_equal(requests_wait_ms(q), 0);
    requests_flush(q);
    assert_int_equal(q->writes.in_flight.n, 2);
    assert_int_equal(requests_wait_ms(q), REQUESTS_TICK_MS);
}

/* An earlier leader may have what this one refuses. */
TEST(what_was_sent_before_may_be_done)
{
    send_now(&a, OP_SET);
    route_retry_later(q);
    pass(ROUTE_RETRY_MS);
    refuse(1);
    pass(ROUTE_RETRY_MS);
    answer(1, 1);
    assert_string_equal(told, "a unknown; ");
}

/* At its deadline it is told what is known, which is that it was refused. */
TEST(who_was_refused_is_told_at_its_deadline)
{
    ask(&a, OP_SET);
    send_now(&b, OP_DEL);
    refuse(1);
    pass(ROUTE_RETRY_MS);
    time_ms += DEADLINE_MS;
    requests_flush(q);
    assert_string_equal(told, "a no space; b unknown; ");
}

/* ---- A leader that says nothing ---- */

/* Its refusal or its answer was lost on the way: nobody would ever ask again. */
TEST(what_nothing_is_said_about_is_sent_again)
{
    ask(&a, OP_SET);
    a.pipeline.first->deadline_ms = UINT64_MAX;
    ask_read(&b);
    pass(0);
    pass(ROUTE_SILENCE_US / 1000 - 1);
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
    time_ms += 3000;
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
    for (unsigned wait_ms = ROUTE_RETRY_MS; wait_ms < ROUTE_RETRY_MS_MAX; wait_ms *= 2) {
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
    pass(ROUTE_RETRY_MS);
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
    requests_flush(q);
    return replica.n_sent - before;
}

#define SLOW_US 250
#define SLOW_FULL (BATCH_APPLY_US / SLOW_US) /* So many of them fill a batch. */

/* Commands take so long from now on. */
static void be_slow(void)
{
    scheduler_note_applied(&q->scheduler, SLOW_FULL, BATCH_APPLY_US);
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
    assert_int_equal(ask_many(&a, 2 * POLICY_IN_FLIGHT_MAX * SLOW_FULL), POLICY_APPLY_US_IN_FLIGHT / BATCH_APPLY_US);
    assert_int_equal(ask_many(&a, 1), 0);
}

/* On a busy machine, fast and slow batches alternate. */
TEST(a_few_fast_batches_do_not_fill_the_flight_with_slow_commands)
{
    be_slow();
    for (int i = 0; i < 4; i++)
        scheduler_note_applied(&q->scheduler, SLOW_FULL, 1);
    assert_in_range(ask_many(&a, 10 * SLOW_FULL), 9, 10);
}

TEST(batches_grow_again_after_many_fast_ones)
{
    be_slow();
    for (int i = 0; i < 200; i++)
        scheduler_note_applied(&q->scheduler, SLOW_FULL, 1);
    assert_int_equal(ask_many(&a, 10 * SLOW_FULL), 1);
}

/* ---- Requests behind others of their connection ---- */

/* A pipeline goes on at the pace of the cluster; when that has stopped, it is told so in time. */
TEST(who_is_answered_has_more_time)
{
    send_now(&a, OP_SET);
    ask(&a, OP_SET);
    ask(&b, OP_SET);
    pass(500);
    answer(1, 1);
    pass(DEADLINE_MS - 500);
    assert_string_equal(told, "a 1; b unknown; ");
    pass(500 - REQUESTS_TICK_MS);
    assert_string_equal(told, "a 1; b unknown; ");
    pass(REQUESTS_TICK_MS);
    assert_string_equal(told, "a 1; b unknown; a unknown; ");
}

TEST(writes_are_stuck_from_an_expiry_until_the_next_reply)
{
    send_now(&a, OP_SET);
    pass(DEADLINE_MS);
    assert_true(requests_stuck(q));
    answer(1, 1);
    assert_false(requests_stuck(q));
}

TEST(a_pipeline_leaves_half_of_the_queue_to_others)
{
    owner.queue_bytes_max = 100000;
    while (pipeline_has_room(&a.pipeline, 30))
        ask(&a, OP_SET);
    assert_in_range(q->admission.pending_bytes, 49000, 51000);
    assert_true(pipeline_has_room(&b.pipeline, 30));
}

/* ---- More than can be done ---- */

/* A newcomer is not sent behind everything that another connection has queued. */
TEST(a_long_queue_is_served_round_robin)
{
    const unsigned in_flight = POLICY_APPLY_US_IN_FLIGHT / BATCH_APPLY_US;
    be_slow();
    ask_many(&a, (in_flight + 100) * SLOW_FULL);
    ask(&b, OP_SET);
    for (uint64_t seq = 1; seq <= in_flight + 2; seq++) {
        requests_flush(q);
        answer(seq, SLOW_FULL);
    }
    assert_int_equal(b.answers, 1);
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
    batch_begin(&buf, LEADER, START, index - 1);
    assert_true(add_command(&buf, op, 0, num, 60000) >= 0);
    batch_set_count(buf.base, 1);
    batch_stamp(buf.base, time_ms);
    assert_int_equal(store_apply(q->store, index, 1, buf.base, buf.len, &out, &became), 0);
    assert_true(outcome_next(out.base, out.len, &o) > 0);
    assert_int_not_equal(o.tag, OUTCOME_REFUSAL);
    buf_release(&buf);
    outcome_buf_release(&out);
    return o.n;
}

static void ask_for_session(struct conn *conn, enum command_op op, uint16_t flags, int64_t session, int64_t wait_ms)
{
    struct buf command = {0};
    add_command(&command, op, flags, session, wait_ms);
    submit(conn, PATH_LOG, &command, DEADLINE_MS);
    requests_flush(q);
}

/* Renews the session, and returns for how long the batch waited. */
static uint64_t renew(struct conn *conn, int64_t session)
{
    uint64_t start_ms = time_ms;
    unsigned before = replica.n_sent;
    for (ask_for_session(conn, OP_SESSION_KEEPALIVE, 0, session, 0); replica.n_sent == before; requests_flush(q))
        time_ms++;
    answer(replica.n_sent, 1);
    return time_ms - start_ms;
}

static uint64_t renew_when_idle(int64_t session)
{
    a.pipeline.answered_ms = 0;
    return renew(&a, session);
}

TEST(frequent_renewals_of_idle_workers_wait)
{
    int64_t session = apply_foreign(OP_SESSION_OPEN, 4000);
    assert_int_equal(renew_when_idle(session), 0);
    assert_int_equal(renew_when_idle(session), 40);
    assert_int_equal(renew_when_idle(session), 0); /* The previous one came 40 ms ago. */
    assert_int_equal(renew(&a, session), 0);       /* The connection has just had a reply. */
    assert_int_equal(renew_when_idle(session + 1), 0);
    time_ms = 1990;
    assert_int_equal(renew_when_idle(session), 0);
    assert_int_equal(renew_when_idle(session), 40);
    assert_int_equal(renew_when_idle(session), 0);
    assert_int_equal(renew_when_idle(session), 0); /* Half of the TTL has passed. */
}

TEST(an_urgent_write_takes_deferred_ones_along)
{
    int64_t session = apply_foreign(OP_SESSION_OPEN, 60000);
    renew(&c, session);
    ask_for_session(&a, OP_SESSION_KEEPALIVE, 0, session, 0);
    time_ms += 30;
    ask_for_session(&b, OP_SESSION_KEEPALIVE, 0, session, 0);
    assert_int_equal(q->deferral.until_us, 1000 * (time_ms + 70));
    assert_int_equal(replica.n_sent, 1);
    ask(&b, OP_SET);
    ask_for_session(&b, OP_SESSION_KEEPALIVE, 0, session, 0);
    answer(2, 4);
    assert_string_equal(told, "c 1; a 2; b 2; b 2; b 2; ");
    assert_int_equal(requests_wait_ms(q), UINT64_MAX);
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
    assert_int_equal(requests_wait_ms(q), 2);
}

/* ---- Changes that the state file has yet to take ---- */

TEST(writes_wait_above_the_limit_on_unsaved_changes)
{
    apply_foreign(OP_SESSION_OPEN, 60000);
    owner.dirty_bytes_max = store_dirty_bytes(q->store) - 1;
    ask(&a, OP_SET);
    ask_read(&b);
    pass(DEADLINE_MS - REQUESTS_TICK_MS);
    assert_true(replica.n_sent == 0 && replica.n_asked == 1);
    ask(&c, OP_SET);
    pass(REQUESTS_TICK_MS);
    assert_string_equal(told, "a flooded; ");
    assert_false(requests_stuck(q));

    assert_int_equal(store_flush_now(q->store), 0);
    requests_flush(q);
    assert_int_equal(replica.n_sent, 1);
}

/* ---- Batches that are cut short ---- */

TEST(after_a_cut_cheap_commands_go_first_and_the_culprit_last)
{
    const uint64_t next = 1 + BATCH_CUT_SKIP + 1;
    ask(&a, OP_EVAL);
    ask(&a, OP_EVAL);
    send_now(&b, OP_EVAL);
    time_ms += POLICY_GATHER_US / 1000 + 1;
    send_now(&c, OP_SET);
    assert_int_equal(replica.n_sent, 2);
    answer_part(1, 1, true);
    requests_flush(q);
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
    writes_answer(q, 1, bytes_at(out.base, out.len), get_now_us(NULL));
    assert_int_equal(a.answers, 1);
    assert_int_equal(q->writes.next_seq, 2);
    outcome_buf_release(&notice);
    outcome_buf_release(&out);
}

TEST(a_snapshot_may_contain_a_cut)
{
    send_now(&a, OP_EVAL);
    writes_skip(q, 1 + BATCH_CUT_SKIP);
    send_now(&a, OP_SET);
    answer(2 + BATCH_CUT_SKIP, 1);
    assert_string_equal(told, "a unknown; a 66; ");
}

static void forward(uint64_t seq, size_t value_len)
{
    static const uint8_t value[BATCH_LARGE_BYTES];
    const struct bytes args[2] = {{(const uint8_t *)"k", 1}, {value, value_len}};
    struct buf buf = {0};
    batch_begin(&buf, LEADER, START, seq);
    assert_true(command_add(&buf, OP_SET, 0, NULL, 0, args, 2) >= 0);
    batch_set_count(buf.base, 1);
    requests_receive(q, LEADER, PEER_FORWARD, buf_bytes(&buf));
    buf_release(&buf);
}

TEST(batches_of_one_turn_are_proposed_together)
{
    replica.leads = true;
    forward(1, 1);
    forward(2, 1);
    send_now(&a, OP_SET);
    forward(3, 1);
    requests_flush(q);
    assert_string_equal(told, "2.1 2.2 1.1; 2.3; ");
}

TEST(batches_are_collected_while_an_entry_awaits_its_commit)
{
    replica.leads = true;
    forward(1, 1);
    requests_flush(q);
    replica.uncommitted = 1;
    forward(2, 1);
    requests_flush(q);
    send_now(&a, OP_SET);
    assert_string_equal(told, "2.1; ");
    assert_int_equal(requests_wait_ms(q), 1);
    time_ms++;
    requests_flush(q);
    forward(3, 1);
    requests_flush(q);
    assert_string_equal(told, "2.1; 2.2 1.1; ");
    replica.uncommitted = 0;
    requests_flush(q);
    assert_string_equal(told, "2.1; 2.2 1.1; 2.3; ");
}

/* The origin answers a request that begins to wait from its own state, so it must learn of the commit at once. */
TEST(a_new_waiter_makes_the_leader_share_its_commit_index)
{
    struct applied_entry e = {.header = {.node = LEADER, .start = 1, .seq = 1}, .index = 1};
    struct outcome_buf outcomes = {0};
    replica.leads = true;
    outcome_int(&outcomes, 1);
    e.outcomes = bytes_at(outcomes.base, outcomes.len);
    leader_send_outcomes(q, &e);
    assert_int_equal(replica.commit_shared_with, 0);
    outcome_later(&outcomes, 1, 1, "lock", 4);
    e.outcomes = bytes_at(outcomes.base, outcomes.len);
    leader_send_outcomes(q, &e);
    assert_int_equal(replica.commit_shared_with, LEADER);
    outcome_buf_release(&outcomes);
}

TEST(large_and_many_batches_do_not_wait_for_the_end_of_the_turn)
{
    replica.leads = true;
    forward(1, 1);
    forward(2, BATCH_LARGE_BYTES);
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
    requests_flush(q);
    assert_int_equal(replica.n_refused, 2);
    replica.leads = true;
    requests_flush(q);
    assert_string_equal(told, "");
}

int main(void)
{
    return unit_run(setup, teardown);
}
