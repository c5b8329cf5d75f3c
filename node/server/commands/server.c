/* server.c - the process: SHUTDOWN, AUDIT, MONITOR, DEBUG, LOLWUT. All are local. */
#include "node/server/commands/commands_internal.h"
#include "node/server/conn/conn.h"
#include "node/server/conn/monitors.h"
#include "node/server/member/node.h"
#include "node/server/monitor/info.h"
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* No answer when it is accepted: the connection ends with the process, as clients expect. Held open by one more file,
 * it does not before the data directory is free: who waits for it may start the next process at once. */
static void run_shutdown(struct call *call)
{
    static int held = -1;
    bool abort_it = false;
    for (size_t i = 1; i < call->n; i++) {
        const struct bytes *arg = &call->args[i];
        abort_it |= arg_is(arg, "abort");
        if (arg_is(arg, "nosave") || arg_is(arg, "save") || arg_is(arg, "now") || arg_is(arg, "force") ||
            arg_is(arg, "abort"))
            continue;
        resp_error(call->out, REPLY_SYNTAX);
        return;
    }
    if (abort_it) {
        resp_error(call->out, call->n > 2 ? REPLY_SYNTAX : REPLY_SHUTDOWN_ABORT);
        return;
    }
    if (held < 0)
        held = fcntl(conn_fd(call->conn), F_DUPFD_CLOEXEC, 0);
    server_request_shutdown(call->server);
}

/* All that it does is done by its flag. */
static void run_audit(struct call *call)
{
    resp_ok(call->out);
}

static void run_monitor(struct call *call)
{
    if (monitors_add(call->conn))
        resp_ok(call->out);
    else
        resp_errorf(call->out, REPLY_MONITORS_FULL, MONITORS_MAX);
}

static void run_debug(struct call *call)
{
    resp_error(call->out, REPLY_DEBUG);
}

static void run_lolwut(struct call *call)
{
    static const char text[] = "        .--.\n"
                               "       ( () )   hold fast\n"
                               "        `||'\n"
                               "   \\     ||     /\n"
                               "    `.___||___.'\n"
                               "         \\/\n\n"
                               "Holdfast ver. " HOLDFAST_VERSION "\n";
    resp_verbatim(call->out, call->proto, text, sizeof text - 1);
}

const struct command_row server_commands[] = {
    {"shutdown", -1, ADMIN | ROW_NO_MULTI | ANYTIME | ROW_AUDITED, NO_KEYS, LOCAL(run_shutdown), "server", "1.0.0",
     "O(1)", "Transfer leadership if necessary and shut this node down cleanly",
     "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]"},
    {"audit", -2, ADMIN | ANYTIME | ROW_AUDITED, NO_KEYS, LOCAL(run_audit), "server", "7.2.0", "O(1)",
     "Write a note to this node's audit log", "word...", .level = LEVEL_DATABASES},
    {"monitor", 1, ADMIN | ANYTIME | ROW_NO_MULTI | ROW_AUDITED, NO_KEYS, LOCAL(run_monitor), "server", "1.0.0", "O(1)",
     "Stream the commands that the clients of this node send", .level = LEVEL_THIRD},
    {"debug", -2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_debug), "server", "1.0.0", "O(1)",
     "Not supported: always returns an error", "subcommand [argument...]"},
    {"lolwut", -1, READ | FAST, NO_KEYS, LOCAL(run_lolwut), "server", "5.0.0", "O(1)",
     "Return a picture and the Holdfast version"},
    {NULL},
};
