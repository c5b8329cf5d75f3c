/* transactions.c - MULTI, EXEC, DISCARD, WATCH, UNWATCH. What asks the cluster is in node/server/conn/tx_run.c. */
#include "node/server/commands/commands_internal.h"
#include "node/server/conn/tx.h"
#include "node/server/conn/tx_run.h"

static void run_multi(struct call *call)
{
    if (call->tx->queueing) {
        resp_error(call->out, REPLY_MULTI_NESTED);
        return;
    }
    call->tx->queueing = true;
    resp_ok(call->out);
}

static void run_discard(struct call *call)
{
    if (!call->tx->queueing) {
        resp_error(call->out, REPLY_DISCARD_WITHOUT_MULTI);
        return;
    }
    tx_reset(call->tx);
    resp_ok(call->out);
}

static void run_unwatch(struct call *call)
{
    if (!call->in_exec) /* EXEC itself ends all watches. */
        tx_unwatch(call->tx);
    resp_ok(call->out);
}

const struct command_row transactions_commands[] = {
    {"multi", 1, FAST | TX, NO_KEYS, LOCAL(run_multi), "transactions", "1.2.0", "O(1)",
     "Start queuing commands for a transaction"},
    {"exec", 1, TX, NO_KEYS, LOCAL(tx_run_exec), "transactions", "1.2.0", "depends on the queued commands",
     "Run the queued commands atomically"},
    {"discard", 1, FAST | TX, NO_KEYS, LOCAL(run_discard), "transactions", "2.0.0",
     "O(N) in the number of commands queued", "Abandon the transaction and its queued commands"},
    {"watch", -2, FAST | TX, ALL_KEYS(KEYS_RO), LOCAL(tx_run_watch), "transactions", "2.2.0", "O(1) for each key",
     "Make the next EXEC abort if any of the given keys changes", "key..."},
    {"unwatch", 1, FAST | ROW_NOSCRIPT | ANYTIME | ROW_TRANSACTION, NO_KEYS, LOCAL(run_unwatch), "transactions",
     "2.2.0", "O(1)", "Stop watching all keys"},
    {NULL},
};
