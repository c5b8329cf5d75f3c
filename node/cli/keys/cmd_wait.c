/* cmd_wait.c - waiting until a key holds a value.
 * The node that is asked looks, and is then woken by what it applies. One that is cut off from the others hears
 * nothing: so one question lasts PIECE_MS_MAX at most, and the next is asked of a node that serves. */
#include "node/client/channel.h"
#include "node/cli/base/namespace.h"
#include "node/cli/base/outage.h"
#include <stdio.h>

#define WAIT_MS_DEFAULT 30000
#define PIECE_MS_MAX 10000

/* CTL_OK: it holds the value. CTL_NO: not yet. */
static enum ctl_exit judge(const struct resp_value *reply)
{
    if (reply->type == RESP_NIL)
        return CTL_NO;
    return reply->type == RESP_ARRAY ? CTL_OK : ctl_surprised();
}

/* Returns 0 or an enum client_err. */
static int ask(const struct ctl *ctl, int64_t deadline_ms, struct resp_value **ret)
{
    char timeout[24];
    const char *const argv[] = {"WAITFOR", ctl->argv[0], "EQ", ctl->argv[1], "TIMEOUT", timeout};
    int64_t left_ms = deadline_ms - channel_now_ms();
    unsigned piece_ms = left_ms < 0 ? 0 : left_ms < PIECE_MS_MAX ? (unsigned)left_ms : PIECE_MS_MAX;
    snprintf(timeout, sizeof timeout, "%u", piece_ms);
    return client_call_wait(ctl->client, false, piece_ms, 6, argv, NULL, ret);
}

static enum ctl_exit wait_once(const struct ctl *ctl, struct outage *outage)
{
    struct resp_value *reply;
    int rc;
    do
        rc = ask(ctl, outage->deadline_ms, &reply);
    while (outage_should_retry(outage, ctl->client, rc));
    if (rc == CLIENT_EUNAVAILABLE && channel_now_ms() >= outage->deadline_ms)
        rc = ask(ctl, 0, &reply); /* The reply that the wait has timed out may only have been late. */
    if (rc != 0)
        return ctl_failed(ctl, rc);
    enum ctl_exit status = ctl_reply(&reply);
    if (status == CTL_OK)
        status = judge(reply);
    resp_value_free(reply);
    return status;
}

static enum ctl_exit wait_long(const struct ctl *ctl, int64_t wait_ms)
{
    struct outage outage = {.deadline_ms = channel_now_ms() + wait_ms};
    enum ctl_exit status;
    do
        status = wait_once(ctl, &outage);
    while (status == CTL_NO && channel_now_ms() < outage.deadline_ms);
    if (status == CTL_NO)
        ctl_note("timed out waiting for key '%s' to equal '%s'", ctl->argv[0], ctl->argv[1]);
    return status;
}

static enum ctl_exit cmd_wait(struct ctl *ctl)
{
    struct command_line own = *ctl->options;
    int64_t wait_ms = option_number(&own, "timeout", WAIT_MS_DEFAULT);
    if (own.timeout_ms > default_timeout_ms(&own))
        own.timeout_ms = default_timeout_ms(&own); /* A silent node is given up long before a long wait is over. */
    ctl->argv[0] = namespace_key(ctl->argv[0]);
    struct ctl asking = *ctl;
    enum ctl_exit status;
    asking.options = &own;
    asking.client = ctl_open(&asking, 0, 0, &status);
    if (asking.client == NULL)
        return status;
    status = wait_long(&asking, wait_ms);
    client_close(asking.client);
    return status;
}

// clang-format off
const struct ctl_command wait_command = {
    .name = "wait", .usage = "KEY VALUE", .group = GROUP_COORDINATION, .run = cmd_wait, .args_min = 2, .args_max = 2,
    .is_local = true,
    .options = OPTIONS(OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Wait until a key has a value",
        .details = "The command blocks on the server and does not poll. It may miss a value that the key holds only "
                   "briefly.",
        .timeout = "Wait at most TIME for the value (default: 30 s).",
        .examples = "holdfast wait greeting hello --timeout 5m",
        .exits = "0\tKEY has the value VALUE.\n"
                 "1\tThe timeout expired."}};
// clang-format on
