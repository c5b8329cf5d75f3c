/* tx_run.c - queueing, WATCH and EXEC.
 * All of them run when nothing of the connection is unanswered. WATCH and EXEC then ask the cluster one thing, and the
 * connection runs nothing else until that is answered: so the answer below is always the one to the step under way,
 * and what a local command of a transaction changes (the protocol, the name) holds for the request that follows it.
 *
 * A transaction of reads only needs no log entry; one of local commands without watched keys needs no cluster. */
#include "node/server/conn/conn_internal.h"
#include "node/server/conn/tx_run.h"
#include "node/server/conn/buffer_budget.h"
#include "node/server/conn/login.h"
#include "node/server/conn/monitors.h"
#include "node/server/conn/refused_state.h"
#include "node/server/conn/tracker.h"
#include "node/server/conn/tx.h"
#include "node/server/dispatch/reply.h"
#include "node/server/member/node.h"
#include "node/settings/config.h"
#include "store/codec/outcome.h"
#include "store/ops/op_table.h"
#include "store/text/glob.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define PART_STEPS 200 /* A local command may visit all connections, however short its reply is. */

static void put_tx_error(struct call *call, int err)
{
    if (err == TX_ECOMMANDS)
        resp_errorf(call->out, REPLY_TX_TOO_MANY, EXEC_COMMANDS_MAX);
    else if (err == TX_EBYTES)
        resp_errorf(call->out, REPLY_TX_TOO_LARGE, server_config(call->server)->max_request_bytes);
    else
        resp_error(call->out, REPLY_NO_MEMORY);
}

void tx_run_queue(struct call *call)
{
    struct tx *t = call->tx;
    if ((call->row->flags & ROW_NO_MULTI) != 0) {
        t->spoiled = true;
        resp_error(call->out, REPLY_NOT_IN_MULTI);
        return;
    }
    size_t bytes = 0;
    if (t->n_commands == 0)
        t->user_version = call->conn->login.version;
    for (size_t i = 0; i < call->n; i++)
        bytes += call->args[i].len;
    if (!buffer_budget_admit(call->conn, t->bytes, bytes)) {
        t->spoiled = true;
        resp_errorf(call->out, REPLY_BUFFERS_FULL, call->server->buffer_budget.limit_bytes);
        return;
    }
    int err = tx_queue(t, call->row, call->args, call->n, server_config(call->server)->max_request_bytes);
    if (err != 0) {
        t->spoiled = true;
        put_tx_error(call, err);
        return;
    }
    resp_simple(call->out, "QUEUED");
}

/* e->args is NULL if memory has run out. */
static void submit(struct call *call, const struct encoding *e, bool may_be_stale)
{
    if (e->args != NULL) {
        conn_submit(call->conn, e, may_be_stale);
        return;
    }
    tx_failed(call->conn, call->tx);
    resp_error(call->out, REPLY_NO_MEMORY);
}

/* ---- WATCH ---- */

/* The keys are not watched, and an EXEC that is on its way already must not run without them. */
static void watch_failed(struct tx *t)
{
    tx_drop_unseen(t);
    t->watch_failed = true;
}

static void ask_versions(struct call *call)
{
    struct tx *t = call->tx;
    struct bytes *keys = tx_unseen_keys(t);
    struct encoding e = {.row = call->row,
                         .database = call->facts->database,
                         .op = OP_VERSIONS,
                         .args = keys,
                         .n_args = (uint32_t)(t->n_watches - t->n_seen)};
    t->step = TX_WATCHING;
    submit(call, &e, false);
    free(keys);
}

void tx_run_watch(struct call *call)
{
    struct tx *t = call->tx;
    size_t key_max = server_config(call->server)->max_key_bytes;
    int err = 0;
    if (t->queueing) {
        resp_error(call->out, REPLY_WATCH_IN_MULTI);
        return;
    }
    for (size_t i = 1; i < call->n && err == 0; i++) {
        if (call->args[i].len > key_max) {
            watch_failed(t);
            resp_errorf(call->out, REPLY_KEY_TOO_LARGE, call->args[i].len, key_max);
            return;
        }
        err = tx_watch(t, call->facts->database, &call->args[i], server_config(call->server)->max_request_bytes);
    }
    if (err != 0) {
        watch_failed(t);
        put_tx_error(call, err);
    } else if (t->n_watches == t->n_seen) {
        resp_ok(call->out);
    } else {
        ask_versions(call);
    }
}

static void versions_answered(struct call *call, const uint8_t *outcome, size_t len)
{
    if (tx_take_versions(call->tx, outcome, len)) {
        resp_ok(call->out);
        return;
    }
    watch_failed(call->tx);
    reply_outcome(call->out, call->proto, outcome, len);
}

/* ---- EXEC ---- */

static bool encode_data(struct tx *t, struct tx_command *c, const struct encoding *e, bool *ret_writes)
{
    long at = encoding_add(e, &t->encoded);
    if (at < 0)
        return false;
    c->kind = TX_DATA;
    c->at = (size_t)at;
    c->len = t->encoded.len - (size_t)at;
    t->n_data++;
    *ret_writes |= op_is_write(e->op);
    return true;
}

static enum prepared prepare(struct call *call, const struct tx_command *c, struct encoding *e, unsigned database)
{
    const struct command_row *row;
    *e = (struct encoding){.who = call->facts->address,
                           .proto = call->facts->proto,
                           .database = database,
                           .level = node_request_level(call->node)};
    enum prepared prepared = commands_prepare(server_config(call->server), c->args, c->n, e, &row);
    return call_admit(call->node, prepared, e, database);
}

/* Turn what was queued into the log's language. What stands behind a SELECT is about that database. False: out of
 * memory. */
static bool encode_all(struct call *call, bool *ret_writes)
{
    unsigned database = call->facts->database;
    struct encoding e;
    for (struct tx_command *c = call->tx->first; c != NULL; c = c->next) {
        switch (prepare(call, c, &e, database)) {
        case PREPARED_LOCAL:
            c->kind = TX_LOCAL;
            if ((c->row->flags & ROW_SELECTS) != 0)
                select_target(call, &c->args[1], &database, e.error);
            break;
        case PREPARED_DATA:
            if (!encode_data(call->tx, c, &e, ret_writes))
                return false;
            break;
        case PREPARED_REFUSED:
            c->kind = TX_REFUSED;
            c->error = strdup(e.error);
            if (c->error == NULL)
                return false;
            break;
        }
        if (c->kind != TX_REFUSED)
            monitors_report(call->conn, database, c->row, c->args, c->n);
    }
    return true;
}

/* SELECT always runs, because the later commands were encoded for its database. */
static void run_part(struct call *call, const struct tx_command *c, struct slice *slice)
{
    size_t mark = call->out->len;
    struct call part = *call;
    part.row = c->row;
    part.args = c->args;
    part.n = c->n;
    part.proto = call->facts->proto; /* HELLO may just have changed it. */
    part.in_exec = true;
    bool selects = (c->row->flags & ROW_SELECTS) != 0;
    glob_use_slice(slice);
    if (selects || !slice->is_over)
        c->row->run(&part);
    glob_use_slice(NULL);
    if (!selects && slice->is_over) {
        call->out->len = mark;
        resp_error(call->out, REPLY_LOCAL_TOO_SLOW);
    }
    slice_step(slice, PART_STEPS + call->out->len - mark);
}

/* The reply of COMMAND takes long to build, and is always the same. `previous` is the offset of the last reply. */
static void run_or_repeat_part(struct call *call, const struct tx_command *c, const struct tx_command *before,
                               size_t previous, struct slice *slice)
{
    size_t mark = call->out->len, len = mark - previous;
    if (before == NULL || before->row != c->row || c->n + before->n > 2 || strcmp(c->row->name, "command") != 0)
        run_part(call, c, slice);
    else if (buf_reserve(call->out, len))
        buf_append(call->out, call->out->base + previous, len);
    if (mark > server_config(call->server)->max_output_bytes) /* The client is going to be cut off. */
        call->out->len = mark;
}

/* The replies of all commands in their order; outcomes are those of the TX_DATA ones. */
static void reply_parts(struct call *call, const uint8_t *outcomes, size_t len)
{
    struct slice slice = node_long_slice(call->node);
    resp_array(call->out, call->tx->n_commands);
    size_t previous = 0;
    for (const struct tx_command *c = call->tx->first, *before = NULL; c != NULL; before = c, c = c->next) {
        size_t mark = call->out->len;
        if (c->kind == TX_LOCAL) {
            run_or_repeat_part(call, c, before, previous, &slice);
        } else if (c->kind == TX_REFUSED) {
            resp_error(call->out, c->error);
        } else {
            size_t span = outcome_span(outcomes, len);
            reply_outcome(call->out, call->facts->proto, outcomes, span);
            outcomes += span;
            len -= span;
        }
        previous = mark;
    }
}

static void exec_answered(struct call *call, const uint8_t *outcome, size_t len)
{
    struct outcome o;
    size_t head = outcome_next(outcome, len, &o);
    if (head > 0 && o.tag == OUTCOME_REFUSAL)
        refused_state_note_transaction(call->conn);
    if (head > 0 && o.tag == OUTCOME_ARRAY && (size_t)o.n == call->tx->n_data)
        reply_parts(call, outcome + head, len - head);
    else if (head > 0 && o.tag == OUTCOME_ARRAY)
        resp_error(call->out, REPLY_UNREADABLE_OUTCOME);
    else
        reply_outcome(call->out, call->proto, outcome, len); /* The null array, or a refusal. */
}

static void ask_exec(struct call *call, bool writes)
{
    struct tx *t = call->tx;
    size_t n_args = 0;
    struct bytes *args = tx_exec_args(t, &n_args);
    struct encoding e = {.row = call->row,
                         .op = writes ? OP_EXEC : OP_EXEC_READ,
                         .n_nums = 1,
                         .nums = {(int64_t)t->n_data},
                         .args = args,
                         .n_args = (uint32_t)n_args};
    bool may_be_stale = t->n_watches == 0;
    t->step = TX_EXECUTING;
    tracker_sending_transaction(call->conn);
    submit(call, &e, may_be_stale);
    free(args);
    buf_release(&t->encoded); /* The request has a copy. */
}

/* Rights may have been taken away since its commands were queued. Half a transaction is of no use to anybody. */
static bool is_still_admitted(struct call *call)
{
    char error[ENCODING_ERROR_MAX];
    if (call->tx->user_version == call->conn->login.version)
        return true;
    for (const struct tx_command *c = call->tx->first; c != NULL; c = c->next) {
        if (!login_admits(call->conn, c->row, c->args, c->n, &(struct rights_progress){0}, error)) {
            resp_errorf(call->out, REPLY_EXECABORT_BY, error);
            return false;
        }
    }
    return true;
}

/* The commands after a SELECT that cannot be judged yet must not run in the connection's present database. */
static bool can_select(struct call *call)
{
    char error[ENCODING_ERROR_MAX];
    unsigned database;
    for (const struct tx_command *c = call->tx->first; c != NULL; c = c->next) {
        bool fails = (c->row->flags & ROW_SELECTS) != 0 && !select_target(call, &c->args[1], &database, error);
        if (fails && reply_is_loading(error)) {
            refused_state_note_transaction(call->conn);
            resp_errorf(call->out, REPLY_EXECABORT_BY, error);
            return false;
        }
    }
    return true;
}

static bool changes_jobs(const struct tx_command *c)
{
    size_t at;
    const struct command_row *row = command_row_innermost(c->row, c->args, c->n, &at);
    return row != NULL && command_row_changes_jobs(row);
}

/* The state machine never sees a command that this node has rejected, so it cannot roll the others back. */
static bool abort_all_or_nothing(struct call *call)
{
    char select_error[ENCODING_ERROR_MAX];
    const char *error = NULL;
    unsigned database;
    bool is_all_or_nothing = false;
    for (const struct tx_command *c = call->tx->first; c != NULL && error == NULL; c = c->next) {
        if (c->kind == TX_REFUSED)
            error = c->error;
        else if ((c->row->flags & ROW_SELECTS) != 0 && !select_target(call, &c->args[1], &database, select_error))
            error = select_error;
    }
    for (const struct tx_command *c = call->tx->first; c != NULL && error != NULL; c = c->next)
        is_all_or_nothing = is_all_or_nothing || changes_jobs(c);
    if (is_all_or_nothing)
        resp_error(call->out, error);
    return is_all_or_nothing;
}

void tx_run_exec(struct call *call)
{
    struct tx *t = call->tx;
    bool writes = false;
    if (!t->queueing) {
        resp_error(call->out, REPLY_EXEC_WITHOUT_MULTI);
        return;
    }
    if (t->spoiled || t->watch_failed) {
        resp_error(call->out, REPLY_EXECABORT);
        tx_reset(t);
        return;
    }
    if (!is_still_admitted(call) || !can_select(call)) {
        tx_reset(t);
    } else if (!encode_all(call, &writes)) {
        resp_error(call->out, REPLY_NO_MEMORY);
        tx_reset(t);
    } else if (abort_all_or_nothing(call)) {
        tx_reset(t);
    } else if (t->n_data == 0 && t->n_watches == 0) {
        reply_parts(call, NULL, 0);
        tx_reset(t);
    } else {
        ask_exec(call, writes);
    }
}

/* ---- Answers ---- */

static void end_step(struct tx *t)
{
    bool executed = t->step == TX_EXECUTING;
    t->step = TX_IDLE;
    if (executed)
        tx_reset(t);
}

void tx_answered(struct call *call, const uint8_t *outcome, size_t len)
{
    assert(call->tx->step != TX_IDLE);
    if (call->tx->step == TX_WATCHING)
        versions_answered(call, outcome, len);
    else
        exec_answered(call, outcome, len);
    end_step(call->tx);
}

void tx_failed(struct conn *c, struct tx *t)
{
    assert(t->step != TX_IDLE);
    if (t->step == TX_WATCHING)
        watch_failed(t);
    else
        refused_state_note_transaction(c);
    end_step(t);
}
