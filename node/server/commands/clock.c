/* clock.c - CLOCK ADVANCE, which moves the manual clock. */
#include "node/server/commands/commands_internal.h"
#include "node/server/cluster/cluster.h"
#include "node/server/member/node.h"
#include <stdlib.h>

static bool answer_advance(void *ctx, struct buf *out, int proto, struct node *node, bool is_unblocked)
{
    const struct cluster *c = node_manual_clock(node);
    bool is_finished = c->manual.n_finished >= *(uint64_t *)ctx;
    (void)proto;
    if (is_finished)
        resp_int(out, manual_clock_unix_ms(c));
    else if (is_unblocked)
        resp_error(out, REPLY_CLOCK_UNBLOCKED);
    return is_finished || is_unblocked;
}

static void run_clock_advance(struct call *call)
{
    struct cluster *c = node_manual_clock(call->node);
    int64_t ms;
    uint64_t *ticket;
    if (c == NULL) {
        resp_error(call->out, REPLY_CLOCK_IS_REAL);
    } else if (!arg_int(&call->args[2], &ms) || ms < 0 || ms > manual_clock_advance_ms_max(c)) {
        resp_errorf(call->out, REPLY_CLOCK_RANGE, (long long)manual_clock_advance_ms_max(c));
    } else if ((ticket = malloc(sizeof *ticket)) == NULL) {
        resp_error(call->out, REPLY_NO_MEMORY);
    } else {
        *ticket = manual_clock_advance(c, (uint64_t)ms);
        conn_wait(call->conn, (struct conn_wait){WAIT_POLLED, answer_advance, free, ticket}, 0);
    }
}

const struct command_row clock_commands[] = {
    {"clock", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "server", "7.2.0", "depends on the subcommand",
     "Control the clock of a node for tests", .level = LEVEL_FIFTH},
    {"clock|advance", 3, ADMIN | ROW_NO_MULTI | ROW_AUDITED, NO_KEYS, LOCAL(run_clock_advance), "server", "7.2.0",
     "O(N) in the number of deadlines that pass", "Move the manual clock forward", "milliseconds:int",
     .level = LEVEL_FIFTH},
    {"clock|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "server", "7.2.0", "O(1)", "List the subcommands",
     .level = LEVEL_FIFTH},
    {NULL},
};
