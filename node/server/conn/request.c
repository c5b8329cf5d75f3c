/* request.c - decides what becomes of one parsed request: it is run here, submitted to the cluster, rejected, or held.
 *
 * Only a command for the cluster may follow requests that have no reply yet. Any other request replies at once, so it
 * is held until the pipeline is empty. A held request stays parsed, but is checked again afterward, because the user's
 * permissions or the feature level may have changed. */
#include "node/server/conn/conn_internal.h"
#include "node/server/conn/monitors.h"
#include "node/server/conn/tx_run.h"
#include "node/server/dispatch/reply.h"
#include "node/server/events/listeners.h"
#include "node/server/member/settings/settings.h"
#include "node/server/member/node.h"
#include "node/server/member/status/status.h"
#include "store/ops/op_table.h"
#include "store/text/glob.h"
#include <stdio.h>

#define STARTUP_MS 500 /* For so long after startup, a request waits for the users rather than gets LOADING. */

struct parsed {
    const struct command_row *row; /* NULL: the command is unknown. */
    enum prepared prepared;
    bool only_listens; /* It is rejected because the connection is a RESP2 subscriber. */
    struct encoding encoding;
};

/* ---- Finding the command ---- */

static bool is_barred_by_subscription(struct conn *c, struct parsed *r)
{
    const struct bytes *args = c->parser.args;
    r->row = commands_find(args[0].base, args[0].len);
    if (r->row != NULL && (r->row->flags & ROW_CONTAINER) != 0 && c->parser.n_args > 1)
        r->row = commands_find_sub(r->row, args[1].base, args[1].len);
    if (r->row == NULL || (r->row->flags & ROW_SUBSCRIBER) != 0)
        return false;
    snprintf(r->encoding.error, ENCODING_ERROR_MAX, REPLY_ONLY_LISTENS, r->row->name);
    return true;
}

/* Inside MULTI, a command is only checked. EXEC encodes it. */
static void prepare(struct conn *c, struct parsed *r)
{
    struct encoding *e = &r->encoding;
    e->who = c->facts.address;
    e->proto = c->facts.proto;
    e->session = 0;
    e->database = c->facts.database;
    e->level = node_request_level(c->node);
    e->lacks_level = 0;
    login_describe_password(c, e);
    r->row = NULL;
    r->prepared = PREPARED_REFUSED;
    r->only_listens = conn_only_listens(c) && is_barred_by_subscription(c, r);
    if (r->only_listens)
        return;
    r->prepared = (c->tx.queueing ? commands_check : commands_prepare)(c->server->config, c->parser.args,
                                                                       c->parser.n_args, e, &r->row);
    r->prepared = call_admit(c->node, r->prepared, e, c->facts.database);
}

static bool goes_to_cluster(const struct conn *c, const struct parsed *r)
{
    return r->prepared == PREPARED_DATA && !c->tx.queueing;
}

static bool is_queued(const struct conn *c, const struct parsed *r)
{
    return c->tx.queueing && r->prepared != PREPARED_REFUSED && (r->row->flags & ROW_TX_NOW) == 0;
}

/* ---- Holding ---- */

/* A node that has just joined learns the cluster's users and password within milliseconds. */
static bool awaits_users(const struct conn *c)
{
    return conn_now_ms(c) < c->server->started_ms + STARTUP_MS && !node_knows_users(c->node);
}

/* A new cluster raises its level with its first leader, and a new node learns the level as it catches up. */
static bool awaits_level(struct conn *c, const struct parsed *r)
{
    bool sets_settings = r->row != nullptr && r->row->view == VIEW_SETTINGS && !node_settings_are_shared(c->node);
    if ((r->encoding.lacks_level == 0 && !sets_settings) || node_level_holder(c->node) != 0 ||
        node_settings_blocker(c->node, &(const char *){nullptr}) != 0)
        return false;
    if (c->input.level_until_ms == 0)
        c->input.level_until_ms = conn_now_ms(c) + conn_timeout_ms(c);
    return conn_now_ms(c) < c->input.level_until_ms;
}

static enum conn_hold hold_for(struct conn *c, const struct parsed *r, bool is_audited)
{
    bool may_write = c->tx.queueing ? r->row != NULL && r->row->run == tx_run_exec && c->tx.may_write
                                    : r->prepared == PREPARED_DATA && op_is_write(r->encoding.op);
    if (awaits_level(c, r))
        return HOLD_RETRY;
    if (r->row != NULL && server_is_paused(c->server, may_write) && strncmp(r->row->name, "client|", 7) != 0)
        return may_write ? HOLD_WRITE_PAUSE : HOLD_PAUSE;
    return c->pipeline.n > 0 && (is_audited || !goes_to_cluster(c, r)) ? HOLD_REPLIES : HOLD_NONE;
}

/* ---- Running and rejecting ---- */

static void count(struct conn *c, const struct command_row *row, bool is_rejected)
{
    c->facts.commands++;
    c->server->stats.commands++;
    if (row == NULL)
        return;
    c->facts.last_row = row;
    c->facts.last_inner_row =
        row->flags & ROW_FRAMED ? command_row_innermost(row, c->parser.args, c->parser.n_args, &(size_t){0}) : row;
    c->facts.sentinel_mode = sentinel_mode_after(c->facts.sentinel_mode, row);
    ++*(is_rejected ? &commands_counts(row)->rejected : &commands_counts(row)->calls);
}

/* As in Redis, an error inside MULTI makes EXEC fail, and an error of EXEC itself ends the transaction. */
static void reject(struct conn *c, const struct command_row *row, const char *error)
{
    const struct command_row *named = commands_find(c->parser.args[0].base, c->parser.args[0].len);
    char aborted[ENCODING_ERROR_MAX + sizeof REPLY_EXECABORT_BY];
    size_t mark = c->out.len;
    count(c, row, true);
    c->tx.spoiled |= c->tx.queueing;
    if (named != NULL && named->run == tx_run_exec) {
        snprintf(aborted, sizeof aborted, REPLY_EXECABORT_BY, error + (strncmp(error, "ERR ", 4) == 0 ? 4 : 0));
        error = aborted;
        tx_reset(&c->tx);
    }
    resp_error(&c->out, error);
    conn_seal(c, mark);
}

/* is_for_state: an earlier SELECT, AUTH or MULTI has failed (refused_state.h). Otherwise the login does not suffice. */
static void deny(struct conn *c, const struct parsed *r, bool is_for_state)
{
    if (is_for_state || c->refused.login || !node_knows_users(c->node))
        refused_state_note(c, r->row, c->parser.args, c->parser.n_args);
    reject(c, r->row, r->encoding.error);
    if (is_for_state)
        refused_state_enforce(c);
}

struct call conn_call(struct conn *c, const struct command_row *row)
{
    return (struct call){.conn = c,
                         .facts = &c->facts,
                         .server = c->server,
                         .node = c->node,
                         .row = row,
                         .args = c->parser.args,
                         .n = c->parser.n_args,
                         .out = &c->out,
                         .proto = c->facts.proto,
                         .tx = &c->tx};
}

/* A command that runs out of time gets a second and longer attempt. Commands match patterns only to list names or to
 * check permissions, so the first attempt has had no effect. EXEC limits its commands by itself. False: try again. */
static bool run_timed(struct call *call, void (*run)(struct call *call))
{
    struct conn *c = call->conn;
    bool is_last = c->input.attempts.was_stopped;
    struct slice slice = is_last ? node_long_slice(c->node) : requests_slice(c->pipeline.requests);
    size_t mark = c->out.len;
    glob_use_slice(run == tx_run_exec ? NULL : &slice);
    run(call);
    glob_use_slice(NULL);
    if (!slice.is_over)
        return true;
    c->out.len = mark;
    c->input.attempts.was_stopped = true;
    if (is_last)
        resp_error(&c->out, REPLY_LOCAL_TOO_SLOW);
    return is_last;
}

/* False: as run_timed(). */
static bool run_here(struct conn *c, const struct command_row *row, void (*run)(struct call *call))
{
    struct call call = conn_call(c, row);
    tracker_send(c);
    if (c->life == CONN_CLOSED)
        return true;
    size_t mark = c->out.len;
    c->input.now_us = 0; /* The command may take long. */
    bool is_done = run_timed(&call, run);
    if (c->life == CONN_CLOSED || !is_done)
        return c->life == CONN_CLOSED;
    /* Subscribe and unsubscribe commands are confirmed by push messages, which CLIENT REPLY does not suppress. */
    if (run == row->run && (row->flags & ROW_PUBSUB) != 0 && (row->flags & ROW_SUBSCRIBER) != 0)
        conn_seal_pushes(c);
    else
        conn_seal(c, mark);
    return true;
}

static enum conn_hold run(struct conn *c, const struct parsed *r)
{
    if (!c->input.attempts.was_stopped)
        count(c, r->row, false);
    if (is_queued(c, r)) {
        run_here(c, r->row, tx_run_queue);
        return HOLD_NONE;
    }
    if (r->prepared != PREPARED_LOCAL) {
        conn_submit(c, &r->encoding, true);
        tracker_request_sent(c, r->row, r->encoding.blocks);
    } else if (!run_here(c, r->row, r->row->run)) {
        return HOLD_TURN;
    }
    monitors_report(c, c->facts.database, r->row, c->parser.args, c->parser.n_args);
    return HOLD_NONE;
}

/* For a request that the connection is permitted to send. */
static enum conn_hold run_admitted(struct conn *c, const struct parsed *r)
{
    bool is_audited = !r->only_listens && audit_wants(c, r->row);
    enum conn_hold hold = hold_for(c, r, is_audited);
    if (hold != HOLD_NONE)
        return hold;
    enum catch_up_verdict verdict =
        r->prepared == PREPARED_LOCAL && !is_queued(c, r) ? catch_up_request(c, r->row) : CATCH_UP_RUN;
    if (verdict == CATCH_UP_WAIT)
        return HOLD_BARRIER;
    if (r->prepared == PREPARED_LOCAL &&
        pubsub_owes_messages(&node_listeners(c->node)->pubsub, &c->subscriptions, &c->input.attempts.until_seq))
        return HOLD_RETRY;
    if (is_audited && verdict == CATCH_UP_RUN && !c->input.attempts.was_stopped)
        audit_request(c, r->row, r->prepared == PREPARED_REFUSED || c->tx.queueing);
    if (verdict != CATCH_UP_FAIL && r->prepared != PREPARED_REFUSED)
        return run(c, r);
    reject(c, r->row, verdict == CATCH_UP_FAIL ? REPLY_ISOLATED : r->encoding.error);
    return HOLD_NONE;
}

/* False: the connection has been rejected. AUTH and HELLO check the share of the user that they log in. */
static bool fits_share(struct conn *c, const struct command_row *row)
{
    return c->share.user != NULL || c->pipeline.n > 0 || (row->flags & ROW_NO_AUTH) != 0 || shares_admit(c);
}

enum conn_hold conn_run_request(struct conn *c, size_t len)
{
    struct parsed r;
    if (!pipeline_has_room(&c->pipeline, len))
        return HOLD_REPLIES;
    prepare(c, &r);
    if (r.row == NULL || r.only_listens)
        return run_admitted(c, &r);
    if (awaits_users(c))
        return HOLD_RETRY;
    struct rights_progress *progress = &c->input.attempts.rights;
    progress->is_paused = false;
    progress->slice = requests_slice(c->pipeline.requests);
    bool is_permitted = login_admits(c, r.row, c->parser.args, c->parser.n_args, progress, r.encoding.error);
    if (progress->is_paused)
        return HOLD_TURN;
    if (is_permitted && refused_state_admits(c, r.row, c->parser.args, c->parser.n_args, r.encoding.error))
        return fits_share(c, r.row) ? run_admitted(c, &r) : HOLD_NONE;
    if (c->pipeline.n > 0)
        return HOLD_REPLIES;
    deny(c, &r, is_permitted);
    return HOLD_NONE;
}
