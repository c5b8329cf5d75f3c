/* request.c - one request, from its words to its answer: run here, sent to the cluster, or held back behind those
 * that are unanswered; and what is counted and timed of it. */
#include "node/server/conn/conn_internal.h"
#include "node/server/conn/monitors.h"
#include "node/server/conn/slow.h"
#include "node/server/conn/tx_run.h"
#include "node/server/dispatch/reply.h"
#include "node/server/dispatch/table.h"
#include "node/server/member/node.h"
#include "store/text/glob.h"
#include "store/codec/outcome.h"
#include "store/base/pulse.h"
#include "store/ops/op_table.h"
#include "store/trial.h"
#include <assert.h>
#include <stdio.h>
#include <string.h>

#define CONN_HELD_PART 5    /* Of its time is left to a request that was held back while the cluster stood still. */
#define CONN_STARTUP_MS 500 /* For so long after startup, a request waits rather than gets LOADING. */
#define CONN_REPLIES_MAX (1u << 20) /* With replies of so many bytes to be expected, none is added to them. */

/* ---- Answers ---- */

static struct call call_of(struct conn *c, const struct command_row *row)
{
    return (struct call){
        .conn = c,
        .facts = &c->facts,
        .server = c->server,
        .node = c->node,
        .row = row,
        .args = c->parser.args,
        .n = c->parser.n_args,
        .out = &c->out,
        .proto = c->facts.proto,
        .tx = &c->tx,
    };
}

static void guess_reply(struct conn *c, size_t len)
{
    size_t less = c->reply_guess - c->reply_guess / 8;
    c->reply_guess = len > less ? len : less;
}

static void note_slow(struct conn *c, const struct timed *timed, struct bytes args)
{
    struct slow_request r = {
        .row = timed->row, .us = timed->us, .args = args, .client = c->facts.address, .name = c->facts.name};
    requests_phases(c->requests, timed->begun_us, &r.phases);
    slow_note(server_slow(c->server), &r);
}

static void count_found(struct server_stats *s, const struct outcome *o)
{
    bool is_counted =
        o->tag == OUTCOME_INT || o->tag == OUTCOME_ARRAY || o->tag == OUTCOME_MAP || o->tag == OUTCOME_SET;
    bool found = is_counted ? o->n > 0 : o->tag != OUTCOME_NIL;
    s->hits += found;
    s->misses += !found;
}

/* What came of it, for INFO. As Redis does, as far as the answer tells: a field that is missing counts as a key. */
static void note_outcome(struct conn *c, const struct command_row *row, const uint8_t *outcome, size_t len)
{
    struct outcome o;
    size_t at = outcome_next(outcome, len, &o);
    commands_counts(row)->failed += o.tag == OUTCOME_REFUSAL;
    if (o.tag != OUTCOME_REFUSAL && (row->flags & ROW_LOOKS_UP) != 0)
        count_found(server_stats(c->server), &o);
    if ((row->flags & ROW_LOOKS_UP_EACH) == 0 || o.tag != OUTCOME_ARRAY)
        return;
    for (int64_t n = o.n; n > 0; n--) {
        at += outcome_next(outcome + at, len - at, &o);
        count_found(server_stats(c->server), &o);
    }
}

/* Whose time is over; NULL: it was not taken. */
static const struct command_row *count_answer(struct conn *c)
{
    assert(c->unanswered > 0);
    struct timed timed = timing_end(&c->timing, requests_now_us(c->requests));
    c->unanswered--;
    tracker_request_ended(c);
    if (c->life != CONN_CLOSED) {
        struct bytes args = slow_args_pop(&c->slow_args);
        if (timed.row != NULL && timed.us >= server_slow(c->server)->floor_us)
            note_slow(c, &timed, args);
    }
    if (c->unanswered == 0)
        c->is_blocked = false;
    return timed.row;
}

struct conn_pending conn_pending(const struct conn *c)
{
    return (struct conn_pending){c->unanswered, c->queue == QUEUE_WRITES, c->timing.runs[c->timing.first].begun_us};
}

bool conn_waits(struct conn *c)
{
    return c->life == CONN_OPEN && !c->at_eof;
}

void conn_moved_to_writes(struct conn *c)
{
    c->queue = QUEUE_WRITES;
}

/* A read can be repeated, so it gets an error if there is no memory for its reply. A write has already taken effect. */
static bool admit_reply(struct conn *c, size_t len)
{
    if (c->queue == QUEUE_WRITES || c->tx.step != TX_IDLE)
        return buffer_budget_require(c, conn_output_bytes(c), len);
    bool fits = buffer_budget_admit(c, conn_output_bytes(c), len);
    if (c->out.failed || (fits && buf_reserve(&c->out, len)))
        return true;
    size_t mark = c->out.len;
    c->out.failed = false;
    if (fits)
        resp_error(&c->out, REPLY_NO_MEMORY);
    else
        resp_errorf(&c->out, REPLY_BUFFERS_FULL, server_buffer_budget(c->server)->limit_bytes);
    conn_seal(c, mark);
    return false;
}

void conn_answer(struct conn *c, const uint8_t *outcome, size_t len)
{
    bool is_withheld = login_withholds_reply(c);
    tracker_request_answered(c);
    const struct command_row *row = count_answer(c);
    if (is_withheld) {
        conn_end_because(c, "its user was deleted or lost permissions");
        server_mark_dirty(c->server, c);
        return;
    }
    if (row != NULL && c->life != CONN_CLOSED)
        note_outcome(c, row, outcome, len);
    if (c->login.changes != CHANGES_NOBODY)
        login_answered(c, len > 0 && outcome[0] != OUTCOME_REFUSAL);
    c->answered_ms = node_now_ms(c->node);
    guess_reply(c, len);
    pulse_add(PULSE_CONNECTION + len / WORK_BYTES_A_UNIT);
    if (c->life == CONN_CLOSED)
        return;
    size_t mark = c->out.len;
    struct call call = call_of(c, NULL);
    server_mark_dirty(c->server, c);
    if (!admit_reply(c, len))
        return;
    if (c->tx.step != TX_IDLE)
        tx_answered(&call, outcome, len);
    else if (!c->facts.capa_script_errors || !reply_script_error(&c->out, outcome, len))
        reply_outcome(&c->out, c->facts.proto, outcome, len);
    if (c->life != CONN_CLOSED)
        conn_seal(c, mark);
}

void conn_note_failure(struct conn *c)
{
    c->failed_ms = conn_now_ms(c);
    server_isolation(c->server)->has_failures = true;
}

void conn_fail(struct conn *c, enum request_failure why)
{
    count_answer(c);
    login_answered(c, false);
    if (c->life == CONN_CLOSED)
        return;
    conn_note_failure(c);
    size_t mark = c->out.len;
    struct call call = call_of(c, NULL);
    server_mark_dirty(c->server, c);
    if (c->tx.step != TX_IDLE)
        tx_failed(&call, why);
    else
        reply_failure(&c->out, c->requests, why);
    conn_seal(c, mark);
}

static void reply_error_text(struct conn *c, const char *text)
{
    size_t mark = c->out.len;
    resp_error(&c->out, text);
    conn_seal(c, mark);
}

/* ---- To the cluster ---- */

uint64_t conn_timeout_ms(const struct conn *c)
{
    unsigned own = c->facts.deadline_ms;
    return own != 0 ? own : server_config(c->server)->request_timeout_ms;
}

/* For a request that already counts as unanswered. It must not expire before an earlier one, or its error would
 * overtake that one's reply. */
static uint64_t request_deadline_ms(struct conn *c)
{
    uint64_t full = conn_timeout_ms(c);
    uint64_t at_ms = node_now_ms(c->node) + (c->was_held && requests_stuck(c->requests) ? full / CONN_HELD_PART : full);
    if (c->unanswered == 1 || at_ms > c->last_deadline_ms)
        c->last_deadline_ms = at_ms;
    return c->last_deadline_ms;
}

/* Of one that has closed nobody waits for the answers. */
uint64_t conn_turn_ends_ms(const struct conn *c)
{
    return c->answered_ms == 0 || c->life == CONN_CLOSED ? 0 : c->answered_ms + conn_timeout_ms(c);
}

static bool hold(struct conn *c, enum conn_hold why, bool is_write)
{
    c->hold = why;
    c->held_is_write = is_write;
    return false;
}

/* Put the encoded command into a queue: 0, or an enum requests_err. row: whose time is taken, or NULL. */
static int enqueue(struct conn *c, const struct encoding *e, const struct command_row *row, enum conn_queue queue,
                   bool local)
{
    struct buf *buf = queue == QUEUE_WRITES ? requests_write_buf(c->requests) : requests_read_buf(c->requests);
    long at = encoding_add(e, buf);
    if (at < 0 || !login_stamp(c, buf, (size_t)at))
        return REQUESTS_ENOMEM;
    if (op_is(e->op, TRAIT_USERS)) {
        login_changes_users(c, e);
        row = NULL; /* Its words are not for SLOWLOG. */
    }
    c->queue = queue;
    c->has_trial = (c->has_trial && c->unanswered > 0) || trial_may_hold_script(e->op);
    c->catch_up.covered_bytes = 0;
    c->unanswered++; /* Before the call: a local read is answered inside it. */
    if (c->now_us == 0)
        c->now_us = requests_now_us(c->requests);
    timing_begin(&c->timing, row, c->now_us);
    slow_args_push(&c->slow_args, c->parser.args, c->parser.n_args,
                   row != NULL && server_slow(c->server)->slower_than_us >= 0);
    int err;
    if (local)
        err = requests_read_local(c->requests, c, at);
    else if (queue == QUEUE_WRITES)
        err = requests_write(c->requests, c, at, request_deadline_ms(c));
    else
        err = requests_read(c->requests, c, at, request_deadline_ms(c));
    if (err != 0) {
        conn_note_failure(c);
        c->unanswered--;
        c->login.changes = CHANGES_NOBODY;
        timing_undo(&c->timing);
        slow_args_undo(&c->slow_args);
    } else if (queue == QUEUE_WRITES && requests_are_deferred(c->requests)) {
        timing_undo(&c->timing); /* It waits on purpose, so it must not appear in the slow log. */
        timing_begin(&c->timing, NULL, c->now_us);
    }
    return err;
}

/* In the log, a listing can neither run in slices nor use the key index. */
static bool is_slow_in_log(const struct encoding *e)
{
    return e->op == OP_KEYS || e->op == OP_VLIST || (e->op == OP_SCAN && glob_has_prefix(e->args[0]));
}

/* Must the request wait for the answers before it? One that answers a value also when those may be many bytes: a
 * pipeline of large values is answered in portions, so that nobody has to hold it all at once. */
static bool must_wait(const struct conn *c, const struct encoding *e, bool is_write, bool local)
{
    if (c->unanswered == 0)
        return false;
    if (local || (is_write && c->queue == QUEUE_READS) || (e->blocks && !is_write))
        return true;
    if ((c->queue == QUEUE_WRITES || c->has_trial) && is_slow_in_log(e))
        return true;
    return op_answers_values(e->op, e->flags) && c->unanswered >= CONN_REPLIES_MAX / (c->reply_guess + 1);
}

/* So that a load goes on at the pace of the disk instead of being refused; but nobody waits longer than for an
 * answer. */
static bool waits_for_room(struct conn *c, int err)
{
    if (err != REQUESTS_EFLOODED) {
        c->flood_until_ms = 0;
        return false;
    }
    if (c->flood_until_ms == 0)
        c->flood_until_ms = conn_now_ms(c) + conn_timeout_ms(c);
    return conn_now_ms(c) < c->flood_until_ms;
}

static enum conn_queue queue_for(const struct conn *c, const struct encoding *e, bool local)
{
    const struct command command = {.op = e->op,
                                    .flags = e->flags,
                                    .n_nums = e->n_nums,
                                    .nums = {e->n_nums > 0 ? e->nums[0] : 0},
                                    .args = (struct bytes *)e->args,
                                    .n_args = e->n_args};
    bool needs_log =
        trial_may_hold_script(e->op) && !local ? requests_needs_log(c->requests, &command) : op_is_write(e->op);
    return needs_log ? QUEUE_WRITES : QUEUE_READS;
}

/* False: the request is held back. */
static bool submit(struct conn *c, const struct encoding *e)
{
    bool is_write = op_is_write(e->op), local = !is_write && c->facts.readonly;
    enum conn_queue queue = queue_for(c, e, local);
    if (must_wait(c, e, queue == QUEUE_WRITES, local))
        return hold(c, HOLD_ANSWERS, is_write);
    if (c->unanswered > 0)
        queue = c->queue;                                             /* A read behind writes rides with them. */
    int err = enqueue(c, e, e->blocks ? NULL : e->row, queue, local); /* Waiting is not slowness. */
    c->is_blocked = err == 0 && e->blocks && c->unanswered > 0;       /* A local read may be answered by now. */
    if (err == 0) {
        c->flood_until_ms = is_write ? 0 : c->flood_until_ms;
        tracker_request_sent(c, e->row);
        return true;
    }
    if (c->unanswered > 0) /* The refusal must not overtake the answers before it; perhaps there is room by then. */
        return hold(c, HOLD_ANSWERS, is_write);
    if (waits_for_room(c, err))
        return hold(c, HOLD_FLOOD, is_write);
    size_t mark = c->out.len;
    reply_refused(&c->out, c->requests, err);
    conn_seal(c, mark);
    return true;
}

int conn_ask(struct conn *c, const struct encoding *e, bool may_be_stale)
{
    bool local = !op_is_write(e->op) && may_be_stale && c->facts.readonly;
    assert(c->unanswered == 0);
    return enqueue(c, e, e->row, queue_for(c, e, local), local);
}

/* ---- One request ---- */

/* Subscribe and unsubscribe commands are confirmed by push messages, which CLIENT REPLY does not suppress. */
static bool replies_with_pushes(const struct command_row *row)
{
    return (row->flags & (ROW_PUBSUB | ROW_SUBSCRIBER)) == (ROW_PUBSUB | ROW_SUBSCRIBER);
}

static void run_local(struct conn *c, const struct command_row *row, void (*run)(struct call *call))
{
    struct call call = call_of(c, row);
    tracker_send(c);
    if (c->life == CONN_CLOSED)
        return;
    size_t mark = c->out.len;
    c->now_us = 0; /* It may take its time. */
    run(&call);
    if (c->life == CONN_CLOSED)
        return;
    if (run == row->run && replies_with_pushes(row))
        conn_seal_pushes(c);
    else
        conn_seal(c, mark);
}

static bool is_held_by_pause(struct conn *c, const struct command_row *row, bool is_write)
{
    return server_is_paused(c->server, is_write) && strncmp(row->name, "client|", 7) != 0;
}

static void count(struct conn *c, const struct command_row *row, bool rejected)
{
    c->facts.commands++;
    server_stats(c->server)->commands++;
    if (row == NULL)
        return;
    c->facts.last_row = row;
    c->facts.last_inner_row =
        row->flags & ROW_FRAMED ? command_row_innermost(row, c->parser.args, c->parser.n_args, &(size_t){0}) : row;
    c->facts.sentinel_mode = sentinel_mode_after(c->facts.sentinel_mode, row);
    struct command_counts *counts = commands_counts(row);
    counts->calls += !rejected;
    counts->rejected += rejected;
}

/* Is it queued for EXEC? Inside MULTI all but the commands about the transaction are. */
static bool is_queued(const struct conn *c, const struct command_row *row, enum prepared prepared)
{
    return c->tx.queueing && prepared != PREPARED_REFUSED && (row->flags & ROW_TX_NOW) == 0;
}

static bool may_write(const struct conn *c, const struct command_row *row, enum prepared prepared,
                      const struct encoding *e)
{
    if (c->tx.queueing)
        return row != NULL && row->run == tx_run_exec && c->tx.may_write;
    return prepared == PREPARED_DATA && op_is_write(e->op);
}

/* Of a RESP2 connection that is subscribed: any command that is not about that. */
static bool is_deaf_to(const struct bytes *args, size_t n, char error[ENCODING_ERROR_MAX],
                       const struct command_row **ret_row)
{
    const struct command_row *row = commands_find(args[0].base, args[0].len);
    if (row != NULL && (row->flags & ROW_CONTAINER) != 0 && n > 1)
        row = commands_find_sub(row, args[1].base, args[1].len);
    *ret_row = row;
    if (row == NULL || (row->flags & ROW_SUBSCRIBER) != 0)
        return false;
    snprintf(error, ENCODING_ERROR_MAX, REPLY_ONLY_LISTENS, row->name);
    return true;
}

static enum prepared prepare(struct conn *c, struct encoding *e, const struct command_row **ret_row)
{
    const struct config *config = server_config(c->server);
    const struct bytes *args = c->parser.args;
    size_t n = c->parser.n_args;
    enum prepared prepared = (c->tx.queueing ? commands_check : commands_prepare)(config, args, n, e, ret_row);
    return call_admit(c->node, prepared, e, c->facts.database);
}

/* A new cluster raises its level with its first leader, and a new node hears of it as it catches up. Many clients
 * whose SELECT is refused go on in database 0: so they wait for that. */
static bool waits_for_level(struct conn *c, const struct command_row *row, const struct encoding *e)
{
    bool selects = row != NULL && (row->flags & ROW_SELECTS) != 0 && e->level < LEVEL_DATABASES &&
                   c->parser.n_args > 1 && !arg_is(&c->parser.args[1], "0");
    bool locks = e->level < LEVEL_DATABASES && row != NULL && strcmp(row->name, "config|set") == 0 &&
                 c->parser.n_args > 2 && arg_is(&c->parser.args[2], "requirepass");
    if ((e->lacks_level == 0 && !selects && !locks) || node_level_holder(c->node) != 0)
        return false;
    c->held_at_level = e->level;
    if (c->level_until_ms == 0)
        c->level_until_ms = conn_now_ms(c) + conn_timeout_ms(c);
    return conn_now_ms(c) < c->level_until_ms;
}

/* In a transaction what is refused spoils EXEC; an EXEC that is refused itself ends the transaction, as in Redis. */
static void refuse(struct conn *c, const char *error)
{
    const struct bytes *name = &c->parser.args[0];
    const struct command_row *row = commands_find(name->base, name->len);
    if (row == NULL || row->run != tx_run_exec) {
        c->tx.spoiled |= c->tx.queueing;
        reply_error_text(c, error);
        return;
    }
    char aborted[ENCODING_ERROR_MAX + sizeof REPLY_EXECABORT_BY];
    snprintf(aborted, sizeof aborted, REPLY_EXECABORT_BY, error + (strncmp(error, "ERR ", 4) == 0 ? 4 : 0));
    tx_reset(&c->tx);
    reply_error_text(c, aborted);
}

static bool deny(struct conn *c, const struct command_row *row, const char *error, bool is_temporary)
{
    if (c->unanswered > 0)
        return hold(c, HOLD_ANSWERS, false);
    if (is_temporary)
        refused_state_note(c, row, c->parser.args, c->parser.n_args);
    count(c, row, true);
    refuse(c, error);
    return true;
}

/* A node that has just joined learns the cluster's users and password within milliseconds. */
static bool waits_for_users(struct conn *c)
{
    if (conn_now_ms(c) >= server_started_ms(c->server) + CONN_STARTUP_MS || node_knows_users(c->node))
        return false;
    conn_delay(c, 1);
    server_mark_dirty(c->server, c);
    return true;
}

/* Returns true if the request may run. Otherwise *ret_is_done is false if it is held back rather than refused. */
static bool admit(struct conn *c, const struct command_row *row, char error[ENCODING_ERROR_MAX], bool *ret_is_done)
{
    *ret_is_done = false;
    if (waits_for_users(c))
        return false;
    if (!login_admits(c, row, c->parser.args, c->parser.n_args, error)) {
        *ret_is_done = deny(c, row, error, c->refused.login || !node_knows_users(c->node));
        return false;
    }
    if (refused_state_admits(c, row, c->parser.args, c->parser.n_args, error))
        return true;
    *ret_is_done = deny(c, row, error, true);
    if (*ret_is_done)
        refused_state_enforce(c);
    return false;
}

/* Run the request that the parser has found. False: it is held back and must be parsed again later. */
bool conn_run_request(struct conn *c)
{
    struct encoding e;
    e.who = c->facts.address;
    e.proto = c->facts.proto;
    e.session = 0;
    e.database = c->facts.database;
    e.level = node_level(c->node);
    e.lacks_level = 0;
    login_describe_password(c, &e);
    const struct command_row *row = NULL;
    bool is_deaf = conn_only_listens(c) && is_deaf_to(c->parser.args, c->parser.n_args, e.error, &row);
    enum prepared prepared = is_deaf ? PREPARED_REFUSED : prepare(c, &e, &row);
    bool is_done;
    if (row != NULL && !is_deaf && !admit(c, row, e.error, &is_done))
        return is_done;
    if (waits_for_level(c, row, &e))
        return hold(c, HOLD_LEVEL, false);
    bool is_write = may_write(c, row, prepared, &e);
    if (row != NULL && is_held_by_pause(c, row, is_write))
        return hold(c, HOLD_PAUSE, is_write);
    if (prepared == PREPARED_LOCAL && c->unanswered == 0 && !is_queued(c, row, prepared)) {
        enum catch_up_verdict verdict = catch_up_request(c, row);
        if (verdict != CATCH_UP_RUN)
            return verdict == CATCH_UP_WAIT ? hold(c, HOLD_BARRIER, false) : deny(c, row, REPLY_ISOLATED, false);
    }
    if (!is_deaf && audit_wants(c, row)) {
        if (c->unanswered > 0)
            return hold(c, HOLD_ANSWERS, is_write);
        audit_request(c, row, prepared == PREPARED_REFUSED || c->tx.queueing);
    }
    if (prepared == PREPARED_DATA && !c->tx.queueing) {
        if (!submit(c, &e))
            return false;
    } else if (c->unanswered > 0) {
        return hold(c, HOLD_ANSWERS, false);
    }
    count(c, row, prepared == PREPARED_REFUSED);
    if (prepared == PREPARED_REFUSED) {
        refuse(c, e.error);
    } else if (is_queued(c, row, prepared)) {
        run_local(c, row, tx_run_queue);
    } else {
        if (prepared == PREPARED_LOCAL)
            run_local(c, row, row->run);
        monitors_report(c, c->facts.database, row, c->parser.args, c->parser.n_args);
    }
    return true;
}
