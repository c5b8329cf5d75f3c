/* submit.c - turns an encoded command into a request of the connection's pipeline. */
#include "node/server/conn/conn_internal.h"
#include "node/server/conn/slow.h"
#include "node/server/member/node.h"
#include "store/base/little.h"
#include "store/ops/op_table.h"
#include "store/text/glob.h"
#include "store/trial.h"

#define REPLY_BYTES_MAX (1u << 20) /* A pipeline takes no further request while it expects replies of this size. */
#define LOGGED_READ_ARGS_MAX 16

uint64_t conn_timeout_ms(const struct conn *c)
{
    unsigned own = c->facts.deadline_ms;
    return own != 0 ? own : c->server->config->request_timeout_ms;
}

static bool needs_log(const struct conn *c, const struct encoding *e)
{
    if (!trial_may_hold_script(e->op))
        return op_is_write(e->op);
    const struct command command = {.op = e->op,
                                    .flags = e->flags,
                                    .n_nums = e->n_nums,
                                    .nums = {e->n_nums > 0 ? e->nums[0] : 0},
                                    .args = (struct bytes *)e->args,
                                    .n_args = e->n_args};
    return pipeline_needs_log(&c->pipeline, &command);
}

/* In the log, such a read could make every node wait for its disk. */
static bool may_load_much(const struct conn *c, const struct encoding *e)
{
    return c->pipeline.n > 0 && (e->n_args > LOGGED_READ_ARGS_MAX || op_may_be_heavy(e->op)) &&
           !node_caches_all(c->node);
}

/* In the log, a read cannot block, and a listing can neither run in slices nor use the key index. */
static enum request_path path_of(const struct conn *c, const struct encoding *e, bool may_be_stale)
{
    if (c->facts.readonly && may_be_stale && !op_is_write(e->op) && node_level(c->node) >= LEVEL_SERVED)
        return PATH_STALE_READ;
    if (needs_log(c, e))
        return PATH_LOG;
    bool lists = e->op == OP_KEYS || e->op == OP_VLIST || (e->op == OP_SCAN && glob_has_prefix(e->args[0]));
    return e->blocks || lists || may_load_much(c, e) ? PATH_UNLOGGED_READ : PATH_READ;
}

/* May the state record who has sent this command? Other writes need not carry the client into the log. */
static bool records_author(const struct conn *c, const struct encoding *e, enum command_op op)
{
    if (op_is(op, TRAIT_AUTHOR))
        return true;
    if (!op_is_write(op) || op == OP_SESSION_KEEPALIVE)
        return false;
    const struct command_row *row = op == e->op && op != OP_MOVE && e->n_args > 0 ? e->row : NULL;
    if (row != NULL && (row->reach == REACH_LOCK || row->reach == REACH_JOB || row->reach == REACH_CHANNEL))
        return false;
    bool has_one_key = row != NULL && row->last_key == 1 && row->reach == REACH_KEYS && row->key_count_at == 0;
    return node_keeps_versions(c->node, e->database, has_one_key ? &e->args[0] : NULL);
}

static void fill(struct conn *c, const struct encoding *e, struct request *r)
{
    bool is_encoded = encoding_add(e, &r->bytes) == 0;
    enum command_op op = is_encoded && op_is(e->op, TRAIT_FRAME) ? op_inside(r->bytes.base, r->bytes.len) : e->op;
    bool changes_users = op_is(op, TRAIT_USERS);
    if (is_encoded)
        login_stamp(c, &r->bytes, 0, records_author(c, e, op));
    r->command_len = r->bytes.len;
    r->row = e->row;
    r->may_block = e->blocks;
    r->is_timed = !e->blocks && !changes_users; /* The slow log must not show a password. */
    r->begun_us = c->input.now_us != 0 ? c->input.now_us : requests_now_us(c->pipeline.requests);
    if (r->is_timed && c->server->slow.slower_than_us >= 0)
        slow_args_append(&r->bytes, c->parser.args, c->parser.n_args);
    if (changes_users || e->op == OP_VERSIONS_KEEP) /* The client's next command may go to another node. */
        login_changes_users(c, e);
}

struct bytes conn_sessions(const struct conn *c)
{
    return buf_bytes(&c->sessions);
}

void conn_note_session(struct conn *c, int64_t session)
{
    uint8_t id[sizeof session];
    if (!c->server->config->manual_clock_runs)
        return;
    little_put_u64(id, (uint64_t)session);
    for (size_t at = 0; at < c->sessions.len; at += sizeof id)
        if (memcmp(c->sessions.base + at, id, sizeof id) == 0)
            return;
    buf_append(&c->sessions, id, sizeof id);
}

void conn_submit(struct conn *c, const struct encoding *e, bool may_be_stale)
{
    struct request *r = request_new(c->pipeline.requests);
    if (r == NULL) {
        conn_cut_off(c, "out of memory for the request");
        return;
    }
    fill(c, e, r);
    if (e->op == OP_ONCE || e->op == OP_SESSION_KEEPALIVE)
        conn_note_session(c, e->nums[0]);
    r->path = path_of(c, e, may_be_stale);
    c->catch_up.covered_bytes = 0;
    c->pipeline.timeout_ms = conn_timeout_ms(c);
    c->pipeline.lock_grace_ms = c->facts.lock_grace_ms;
    pipeline_submit(&c->pipeline, r);
    if ((op_answers_values(e->op, e->flags) && c->pipeline.n * c->reply_guess >= REPLY_BYTES_MAX) ||
        pipeline_is_near_quota(&c->pipeline))
        c->input.hold = HOLD_REPLIES;
}

void conn_submit_settings(struct conn *c, const struct encoding *e, struct buf *machine_settings)
{
    buf_release(&c->machine_settings);
    c->machine_settings = *machine_settings;
    *machine_settings = (struct buf){0};
    conn_submit(c, e, false);
}
