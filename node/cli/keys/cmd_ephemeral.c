/* cmd_ephemeral.c - holds an ephemeral key while a command runs (see process/hold.h). */
#include "node/client/channel.h"
#include "node/client/leader_conn.h"
#include "node/cli/base/namespace.h"
#include "node/cli/base/payload.h"
#include "node/cli/base/request.h"
#include "node/cli/base/view.h"
#include "node/cli/fences/fenced_call.h"
#include "node/cli/process/hold.h"
#include "node/cli/process/stop_request.h"
#include <inttypes.h>
#include <string.h>

#define PIECE_MS_MAX 10000 /* A node that is cut off receives no changes, so one WAITFOR must not last longer. */

static int write_key(const struct ctl *ctl, const struct hold *h, struct resp_value **ret)
{
    const struct buf *value = h->ctx;
    const char *type = payload_type(ctl, buf_bytes(value));
    const char *nx = option_given(ctl->options, "replace") ? NULL : "NX";
    const struct ctl_request *r = NEW_WRITE(ctl, "VSET %s %.*s SESSION - TYPE %s [%s]", h->name, (int)value->len,
                                            value->text, type != NULL ? type : "raw", nx);
    return fenced_call(h->client, true, 0, &(struct client_request){r->argc, r->argv, r->lens}, ret);
}

/* Writes the key. If the key exists, waits a while for its removal and returns CTL_NO. */
static enum ctl_exit try_to_acquire(const struct ctl *ctl, const struct hold *h, struct outage *outage)
{
    struct resp_value *reply;
    int rc = write_key(ctl, h, &reply);
    if (rc == 0 && reply->type == RESP_INT) {
        resp_value_free(reply);
        return CTL_OK;
    }
    if (rc == 0 && reply->type == RESP_NIL) {
        char timeout[24];
        const char *const argv[] = {"WAITFOR", h->name, "ABSENT", "TIMEOUT", timeout};
        int64_t left_ms = h->wait_until_ms - channel_now_ms();
        resp_value_free(reply);
        if (left_ms <= 0)
            return ctl_say(CTL_LOCK_TAKEN, "key '%s' exists and was not removed in time (see --wait and --replace)",
                           h->name);
        unsigned piece_ms = left_ms < PIECE_MS_MAX ? (unsigned)left_ms : PIECE_MS_MAX;
        snprintf(timeout, sizeof timeout, "%u", piece_ms);
        rc = client_call_wait(h->client, false, piece_ms, 5, argv, NULL, &reply);
    }
    if (stop_request_signal() == 0 && outage_should_retry(outage, h->client, rc))
        return CTL_NO;
    if (rc != 0)
        return hold_failed(ctl, rc);
    enum ctl_exit status = ctl_reply(&reply) == CTL_OK ? CTL_NO : CTL_LOCK_FAILED;
    resp_value_free(reply);
    return status;
}

static enum ctl_exit acquire(const struct ctl *ctl, struct hold *h)
{
    struct outage outage = hold_outage(ctl, h);
    enum ctl_exit status;
    do
        status = try_to_acquire(ctl, h, &outage);
    while (status == CTL_NO && stop_request_signal() == 0);
    h->session = client_session(h->client);
    return status;
}

/* The session has written only this key, and stops owning it when the key is deleted or replaced. Ownership follows a
 * key that is renamed or moved, so the name is checked too. */
static enum hold_state ask(struct client *client, const struct hold *h)
{
    char session[24];
    const struct client_request requests[] = {{3, (const char *const[]){"SESSION", "INFO", session}, NULL},
                                              {2, (const char *const[]){"EXISTS", h->name}, NULL}};
    struct resp_value *replies[2];
    snprintf(session, sizeof session, "%" PRIu64, h->session);
    if (client_read_many(client, 2, requests, replies) != 0)
        return HOLD_UNKNOWN;
    enum hold_state state = leader_conn_reply_is(replies[0], "SESSIONEXPIRED") ? HOLD_GONE : HOLD_UNKNOWN;
    if (view_pairs(replies[0]) > 0 && replies[1]->type == RESP_INT)
        state = view_int(replies[0], "keys") > 0 && replies[1]->n > 0 ? HOLD_HELD : HOLD_GONE;
    resp_value_free(replies[0]);
    resp_value_free(replies[1]);
    return state;
}

/* hold_run() then closes the session. Unlike DEL, that cannot delete a value that has just replaced this one. */
static enum hold_state release(const struct hold *h)
{
    return ask(h->client, h);
}

static enum ctl_exit cmd_ephemeral(struct ctl *ctl)
{
    static const struct hold_kind kind = {"key", "it was deleted or overwritten, or its session has ended", acquire,
                                          ask, release};
    if (ctl->options->n_before != 3)
        return ctl_usage(ctl->command, NULL);
    struct buf value = {0};
    struct hold h = {&kind, namespace_key(ctl->argv[0]), .ctx = &value};
    enum ctl_exit status = payload_read(ctl, ctl->argv[1], &value);
    if (status == CTL_OK)
        status = hold_run(ctl, &h, ctl->argv + 2);
    buf_release(&value);
    return status;
}

/* In `ephemeral KEY VALUE COMMAND -x`, the "--" is missing, and -x is not an option of ours. */
static bool has_command_begun(int argc, char **argv)
{
    (void)argv;
    return argc == 4;
}

// clang-format off
const struct ctl_command ephemeral_command = {
    .name = "ephemeral", .usage = "KEY VALUE [OPTION...] -- COMMAND [ARGUMENT...]", .group = GROUP_COORDINATION,
    .run = cmd_ephemeral, .args_min = 3, .args_max = INT_MAX, .is_local = true, .ends_options = has_command_begun,
    .options = OPTIONS(
        OPTION_HOLD_TTL,
        {"wait", "TIME", OPTION_WAIT,
         .help = "Wait at most TIME for an existing key to disappear, even while the cluster is unavailable; 0 means "
                 "do not wait, and 'forever' means no limit (default: 30 s)."},
        {"replace", .help = "Overwrite an existing key instead of waiting. Its holder, if any, loses the key."},
        OPTION_TYPE_AND_JSON("the value"), OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Hold an ephemeral key while a command runs",
        .details = "Sets KEY to VALUE, runs COMMAND, and deletes the key when COMMAND exits. Use it to register a "
                   "service. If VALUE is '-', the value is read from standard input.\n"
                   "The key belongs to a session that holdfast renews in the background. If holdfast is killed or "
                   "cut off from the cluster, the key disappears at the latest when the session's TTL expires.\n"
                   "The key is lost if it is deleted or overwritten, or if the session ends. A change in place, such "
                   "as 'INCR' or 'SET' with 'KEEPTTL', is no loss. Signals, a loss and a cluster that does not reply "
                   "at the end are handled as in 'holdfast lock'.",
        .examples = "holdfast ephemeral web:1 10.0.0.7:8080 -- holdfast get web:1",
        .exits = "N\tCOMMAND exited with status N.\n"
                 "121\tThe key still existed after --wait. COMMAND did not run.\n"
                 "122\tThe key was lost. The status of COMMAND is ignored. Or an enclosing lock "
                 "was lost, and COMMAND did not run.\n"
                 "123\tThe cluster is unavailable or rejected the request. COMMAND did not run.\n"
                 "126\tCOMMAND could not be executed.\n"
                 "127\tCOMMAND was not found.\n"
                 "128+N\tCOMMAND was terminated by signal N."}};
// clang-format on
