/* clock.c - CLOCK ADVANCE and CLOCK SKIP, which move the manual clock. */
#include "node/server/commands/commands_internal.h"
#include "node/server/cluster/cluster.h"
#include "node/server/member/node.h"
#include <stdlib.h>

#define WORKERS_MAX 10000

struct advance {
    struct server *server;
    uint64_t ticket;
    bool is_live;       /* It goes on until left_ms have passed and the workers are idle. */
    int64_t left_ms;    /* For CLOCK SKIP, its MAX. */
    int64_t skipped_ms; /* The reply of CLOCK SKIP; 0 for CLOCK ADVANCE. */
};

static int64_t try_jump(struct cluster *c, const struct advance *a)
{
    int64_t max_ms = manual_clock_advance_ms_max(c);
    struct time_jump j = {.max_ms = a->left_ms < max_ms ? a->left_ms : max_ms, .is_requested = a->is_live};
    for (struct conn *conn = server_first_conn(a->server); conn != NULL; conn = server_next_conn(conn)) {
        const struct request *r = conn_pipeline(conn)->first;
        struct bytes sessions = conn_sessions(conn);
        if (sessions.len > 0)
            buf_append(&j.sessions, sessions.base, sessions.len);
        if (r != NULL && r->state == REQUEST_BLOCKED)
            buf_append(&j.blocked, &r, sizeof r);
    }
    int64_t ms = time_jumps_try(c, &j);
    buf_release(&j.sessions);
    buf_release(&j.blocked);
    return ms;
}

static bool answer_advance(void *ctx, struct buf *out, int proto, struct node *node, bool is_unblocked)
{
    struct advance *a = ctx;
    struct cluster *c = node_manual_clock(node);
    int64_t ms = a->is_live ? try_jump(c, a) : 0;
    bool is_finished = ms == 0 && c->manual.n_finished >= a->ticket;
    (void)proto;
    if (ms > 0)
        a->left_ms -= ms;
    if (is_finished)
        resp_int(out, a->skipped_ms > 0 ? a->skipped_ms : manual_clock_unix_ms(c));
    else if (is_unblocked)
        resp_error(out, REPLY_CLOCK_UNBLOCKED);
    return is_finished || is_unblocked;
}

/* Reads the options from argument i on. False: the error has been replied. */
static bool read_options(struct call *call, size_t i, bool is_skip, struct advance *a)
{
    struct time_jumps *jumps = &node_manual_clock(call->node)->manual.jumps;
    int64_t n_workers = is_skip ? 0 : jumps->n_workers;
    for (; i < call->n; i += 2) {
        bool is_max = is_skip && arg_is(&call->args[i], "max");
        int64_t *n = is_max ? &a->left_ms : &n_workers;
        if (i + 1 == call->n || (!is_max && !arg_is(&call->args[i], "workers"))) {
            resp_error(call->out, REPLY_SYNTAX);
            return false;
        }
        if (!arg_int(&call->args[i + 1], n) || *n < 0 || n_workers > WORKERS_MAX) {
            resp_errorf(call->out, REPLY_CLOCK_OPTION, WORKERS_MAX);
            return false;
        }
    }
    jumps->n_workers = (unsigned)n_workers;
    return true;
}

/* NULL: the error has been replied. */
static struct cluster *demand_clock(struct call *call, bool must_run)
{
    struct cluster *c = node_manual_clock(call->node);
    if (c != NULL && (c->manual.runs || !must_run))
        return c;
    resp_error(call->out, c == NULL ? REPLY_CLOCK_IS_REAL : REPLY_CLOCK_IS_STOPPED);
    return NULL;
}

static void wait_for_clock(struct call *call, const struct advance *a)
{
    struct advance *copy = malloc(sizeof *copy);
    if (copy == NULL) {
        resp_error(call->out, REPLY_NO_MEMORY);
        return;
    }
    *copy = *a;
    conn_wait(call->conn, (struct conn_wait){WAIT_POLLED, answer_advance, free, copy}, 0);
}

static void run_clock_advance(struct call *call)
{
    struct advance a = {.server = call->server, .is_live = call->n > 3 && arg_is(&call->args[3], "live")};
    struct cluster *c = demand_clock(call, a.is_live);
    if (c == NULL)
        return;
    if (!arg_int(&call->args[2], &a.left_ms) || a.left_ms < 0 || a.left_ms > manual_clock_advance_ms_max(c)) {
        resp_errorf(call->out, REPLY_CLOCK_RANGE, (long long)manual_clock_advance_ms_max(c));
    } else if (call->n > 3 && !a.is_live) {
        resp_error(call->out, REPLY_SYNTAX);
    } else if (read_options(call, 4, false, &a)) {
        a.ticket = a.is_live ? 0 : manual_clock_advance(c, (uint64_t)a.left_ms);
        wait_for_clock(call, &a);
    }
}

static void run_clock_skip(struct call *call)
{
    struct advance a = {.server = call->server, .left_ms = INT64_MAX};
    struct cluster *c = demand_clock(call, true);
    if (c == NULL || !read_options(call, 2, true, &a))
        return;
    a.skipped_ms = try_jump(c, &a);
    a.ticket = c->manual.n_requested;
    if (a.skipped_ms > 0)
        wait_for_clock(call, &a);
    else if (a.skipped_ms == TIME_JUMP_NO_TIMER)
        resp_nil(call->out, call->proto);
    else
        resp_int(call->out, 0);
}

const struct command_row clock_commands[] = {
    {"clock", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "server", "7.2.0", "depends on the subcommand",
     "Control the clock of a node for tests", .level = LEVEL_FIFTH},
    {"clock|advance", -3, ADMIN | ROW_NO_MULTI | ROW_AUDITED, NO_KEYS, LOCAL(run_clock_advance), "server", "7.2.0",
     "O(N) in the number of deadlines that pass", "Move the manual clock forward",
     "milliseconds:int [LIVE [WORKERS count:int]]", .level = LEVEL_FIFTH},
    {"clock|skip", -2, ADMIN | ROW_NO_MULTI, NO_KEYS, LOCAL(run_clock_skip), "server", "7.2.0",
     "O(N) in the number of sessions, locks, queues, schedules and unfinished runs",
     "Jump to the next timer if nothing else is pending", "[MAX milliseconds:int] [WORKERS count:int]",
     .level = LEVEL_FIFTH},
    {"clock|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "server", "7.2.0", "O(1)", "List the subcommands",
     .level = LEVEL_FIFTH},
    {NULL},
};
