/* answer.c - turns the result of a request into its reply, and counts it. The pipeline calls it in request order. */
#include "node/server/conn/conn_internal.h"
#include "node/server/conn/slow.h"
#include "node/server/conn/tx_run.h"
#include "node/server/dispatch/reply.h"
#include "node/server/member/settings/settings.h"

static struct conn *conn_of(struct pipeline *p)
{
    return container_of(p, struct conn, pipeline);
}

/* ---- Statistics ---- */

static void count_time(struct conn *c, const struct request *r, const struct request_result *result)
{
    uint64_t us = result->now_us > r->begun_us ? result->now_us - r->begun_us : 0;
    histogram_record(&commands_counts(r->row)->times, us);
    if (c->life != CONN_CLOSED && us >= c->server->slow.floor_us)
        slow_note(&c->server->slow, &(struct slow_request){.row = r->row,
                                                           .us = us,
                                                           .phases = pipeline_phases(r, result),
                                                           .args = request_note(r),
                                                           .client = c->facts.address,
                                                           .name = c->facts.name});
}

static void count_found(struct server_stats *s, const struct outcome *o)
{
    bool is_counted =
        o->tag == OUTCOME_INT || o->tag == OUTCOME_ARRAY || o->tag == OUTCOME_MAP || o->tag == OUTCOME_SET;
    bool found = is_counted ? o->n > 0 : o->tag != OUTCOME_NIL;
    s->hits += found;
    s->misses += !found;
}

/* Hits and misses follow from the outcome alone, so a missing field counts like a missing key. */
static void count_outcome(struct conn *c, const struct command_row *row, struct bytes outcome)
{
    struct outcome o;
    commands_counts(row)->failed += outcome.base[0] == OUTCOME_REFUSAL;
    if (outcome.base[0] == OUTCOME_REFUSAL || (row->flags & (ROW_LOOKS_UP | ROW_LOOKS_UP_EACH)) == 0)
        return;
    size_t at = outcome_next(outcome.base, outcome.len, &o);
    if ((row->flags & ROW_LOOKS_UP) != 0)
        count_found(&c->server->stats, &o);
    for (int64_t n = (row->flags & ROW_LOOKS_UP_EACH) != 0 && o.tag == OUTCOME_ARRAY ? o.n : 0; n > 0; n--) {
        at += outcome_next(outcome.base + at, outcome.len - at, &o);
        count_found(&c->server->stats, &o);
    }
}

/* ---- Replies ---- */

/* A read can be repeated, so it gets an error if there is no memory for its reply. A write has already taken effect. */
static bool reserve_reply(struct conn *c, const struct request *r, size_t len)
{
    if (r->path == PATH_LOG || c->tx.step != TX_IDLE)
        return buffer_budget_require(c, conn_output_bytes(c), len);
    bool fits = buffer_budget_admit(c, conn_output_bytes(c), len);
    if (c->out.failed || (fits && buf_reserve(&c->out, len)))
        return true;
    c->out.failed = false;
    if (fits)
        resp_error(&c->out, REPLY_NO_MEMORY);
    else
        resp_errorf(&c->out, REPLY_BUFFERS_FULL, c->server->buffer_budget.limit_bytes);
    return false;
}

static void put_outcome(struct conn *c, const struct request *r, struct bytes outcome)
{
    size_t smaller_guess = c->reply_guess - c->reply_guess / 8;
    c->reply_guess = outcome.len > smaller_guess ? outcome.len : smaller_guess;
    count_outcome(c, r->row, outcome);
    struct outcome id;
    if (r->op == OP_SESSION_OPEN && outcome_next(outcome.base, outcome.len, &id) > 0 && id.tag == OUTCOME_INT)
        conn_note_session(c, id.n);
    if (!reserve_reply(c, r, outcome.len))
        return;
    if (c->tx.step != TX_IDLE) {
        struct call call = conn_call(c, NULL);
        tx_answered(&call, outcome.base, outcome.len);
    } else if (!c->facts.capa_script_errors || !reply_script_error(&c->out, outcome.base, outcome.len)) {
        reply_outcome(&c->out, c->facts.proto, outcome.base, outcome.len);
    }
}

static void put_failure(struct conn *c, enum request_failure why)
{
    conn_note_failure(c);
    if (c->tx.step != TX_IDLE)
        tx_failed(c, &c->tx);
    reply_failure(&c->out, c->pipeline.requests, why);
}

static void on_reply(struct pipeline *p, const struct request *r, const struct request_result *result)
{
    struct conn *c = conn_of(p);
    bool ok = result->failure == REQUEST_OK, is_withheld = ok && login_withholds_reply(c, r);
    bool is_done = ok && result->outcome.base[0] != OUTCOME_REFUSAL;
    tracker_request_ended(c, r, result);
    if (r->is_timed)
        count_time(c, r, result);
    if (r->op == OP_SETTINGS && is_done)
        node_set_machine_settings(c->node, buf_bytes(&c->machine_settings), ORIGIN_COMMAND);
    if (c->login.changes != CHANGES_NOBODY)
        login_answered(c, r->op, is_done);
    if (c->life == CONN_CLOSED)
        return;
    server_mark_dirty(c->server, c);
    size_t mark = c->out.len;
    if (is_withheld)
        conn_end_because(c, "its user was deleted or lost permissions");
    else if (ok)
        put_outcome(c, r, result->outcome);
    else
        put_failure(c, result->failure);
    if (c->life != CONN_CLOSED)
        conn_seal(c, mark);
}

void conn_note_failure(struct conn *c)
{
    c->failed_ms = conn_now_ms(c);
    server_isolation(c->server)->has_failures = true;
}

static bool has_client(struct pipeline *p)
{
    return conn_of(p)->life == CONN_OPEN && !conn_of(p)->input.at_eof;
}

static void on_ref(struct pipeline *p)
{
    conn_ref(conn_of(p));
}

static void on_unref(struct pipeline *p)
{
    conn_unref(conn_of(p));
}

const struct pipeline_calls conn_pipeline_calls = {on_reply, has_client, on_ref, on_unref};
