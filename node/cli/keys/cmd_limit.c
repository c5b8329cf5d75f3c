/* cmd_limit.c - one more of something that is limited in rate. */
#include "node/cli/base/namespace.h"
#include "node/cli/base/outage.h"
#include "node/cli/fences/fenced_call.h"
#include "node/client/channel.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define PER_MS_DEFAULT 1000

/* What LIMIT answers, in its order. */
enum { ALLOWED, LEFT, RETRY_MS, RESET_MS, N_FIELDS };

static bool is_answer(const struct resp_value *reply)
{
    if (reply->type != RESP_ARRAY || reply->n != N_FIELDS)
        return false;
    for (int i = 0; i < N_FIELDS; i++)
        if (reply->parts[i].type != RESP_INT)
            return false;
    return true;
}

static enum ctl_exit tell(const struct ctl *ctl, const struct resp_value *reply)
{
    const struct resp_value *p = reply->parts;
    int64_t slept_ms = p[ALLOWED].n != 0 ? p[RETRY_MS].n : 0;
    if (ctl->options->json)
        printf("{\"allowed\":%s,\"left\":%" PRId64 ",\"retry_ms\":%" PRId64 ",\"reset_ms\":%" PRId64 "}\n",
               p[ALLOWED].n != 0 ? "true" : "false", p[LEFT].n, p[RETRY_MS].n - slept_ms, p[RESET_MS].n - slept_ms);
    else if (p[ALLOWED].n != 0)
        printf("allowed, %" PRId64 " left\n", p[LEFT].n);
    else
        printf("rate limit exceeded, retry in %" PRId64 " ms\n", p[RETRY_MS].n);
    return p[ALLOWED].n != 0 ? CTL_OK : CTL_NO;
}

static bool has_nine_digits_at_most(const char *text)
{
    return strlen(text) <= 9;
}

/* Sends LIMIT, and repeats it during an outage until --wait has passed. The reply may be an error. */
static enum ctl_exit ask(const struct ctl *ctl, struct resp_value **ret)
{
    struct outage outage = {.deadline_ms = channel_now_ms() + option_number(ctl->options, "wait", 0)};
    char rate[24], per[24], reserve[24];
    const char *const argv[] = {"LIMIT", ctl->argv[0], "ALGO", "window", "RATE", rate, "PER", per, "RESERVE", reserve};
    int rc;
    snprintf(rate, sizeof rate, "%" PRId64, option_number(ctl->options, "rate", 0));
    snprintf(per, sizeof per, "%" PRId64, option_number(ctl->options, "per", PER_MS_DEFAULT));
    do {
        int64_t left_ms = outage.deadline_ms - channel_now_ms();
        if (left_ms <= 0)
            return ctl_call(ctl, true, 8, argv, NULL, ret);
        snprintf(reserve, sizeof reserve, "%" PRId64, left_ms);
        rc = fenced_call(ctl->client, true, 0, &(struct client_request){10, argv}, ret);
    } while (outage_should_retry(&outage, ctl->client, rc));
    return rc == 0 ? CTL_OK : ctl_failed(ctl, rc);
}

/* Sleeps until the reserved slot. */
static void await_slot(const struct resp_value *reply)
{
    int64_t ms = reply->parts[RETRY_MS].n;
    struct timespec left = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};
    while (nanosleep(&left, &left) != 0 && errno == EINTR)
        continue;
}

static enum ctl_exit cmd_limit(struct ctl *ctl)
{
    struct resp_value *reply;
    if (!option_given(ctl->options, "rate"))
        return ctl_usage(ctl->command, NULL);
    ctl->argv[0] = namespace_key(ctl->argv[0]);
    enum ctl_exit status = ask(ctl, &reply);
    if (status != CTL_OK)
        return status;
    if (is_answer(reply) && reply->parts[ALLOWED].n != 0)
        await_slot(reply);
    if ((status = ctl_reply(&reply)) == CTL_OK)
        status = is_answer(reply) ? tell(ctl, reply) : ctl_surprised();
    resp_value_free(reply);
    return status;
}

// clang-format off
const struct ctl_command limit_command = {
    .name = "limit", .usage = "KEY --rate N [--per TIME] [--wait TIME]", .group = GROUP_COORDINATION,
    .run = cmd_limit, .args_min = 1, .args_max = 1, .has_json = true,
    .options = OPTIONS(
        {"rate", "N", OPTION_INTEGER, 1, 999999999, .is_valid = has_nine_digits_at_most,
         .help = "Allow N requests per window (required)."},
        {"per", "TIME", OPTION_DURATION,
         .help = "Set the length of the window (default: 1 s)."},
        {"wait", "TIME", OPTION_DURATION_OR_ZERO,
         .help = "Wait at most TIME for a free slot, in arrival order (default: 0). If no slot is free in time, "
                 "exit at once."},
        OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Count one request against a rate limit",
        .details = "Allows at most N requests for KEY in any window of length TIME, across all clients of the "
                   "cluster. The limit is shared with 'state.rate_limit' in Lua. A limit that is no longer used "
                   "expires automatically.",
        .examples = "holdfast limit alerts --rate 5 --per 1m && echo 'send the alert'\n"
                    "holdfast limit mail --rate 10 --wait 1m && echo 'send the mail'",
        .exits = "0\tThe request is allowed.\n"
                 "1\tThe limit is exceeded. The output shows how long to wait."}};
// clang-format on
