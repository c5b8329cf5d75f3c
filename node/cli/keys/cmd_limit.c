/* cmd_limit.c - one more of something that is limited in rate. */
#include "node/cli/base/namespace.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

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
    if (!is_answer(reply))
        return ctl_surprised();
    const struct resp_value *p = reply->parts;
    if (ctl->options->json)
        printf("{\"allowed\":%s,\"left\":%" PRId64 ",\"retry_ms\":%" PRId64 ",\"reset_ms\":%" PRId64 "}\n",
               p[ALLOWED].n != 0 ? "true" : "false", p[LEFT].n, p[RETRY_MS].n, p[RESET_MS].n);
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

static enum ctl_exit cmd_limit(struct ctl *ctl)
{
    const struct command_line *o = ctl->options;
    char rate[24], per[24];
    const char *const argv[] = {"LIMIT", namespace_key(ctl->argv[0]), "ALGO", "window", "RATE", rate, "PER", per};
    struct resp_value *reply;
    if (!option_given(o, "rate"))
        return ctl_usage(ctl->command, NULL);
    snprintf(rate, sizeof rate, "%" PRId64, option_number(o, "rate", 0));
    snprintf(per, sizeof per, "%" PRId64, option_number(o, "per", PER_MS_DEFAULT));
    enum ctl_exit status = ctl_ask(ctl, true, 8, argv, NULL, &reply);
    if (status != CTL_OK)
        return status;
    status = tell(ctl, reply);
    resp_value_free(reply);
    return status;
}

// clang-format off
const struct ctl_command limit_command = {
    .name = "limit", .usage = "KEY --rate N [--per TIME]", .group = GROUP_COORDINATION, .run = cmd_limit,
    .args_min = 1, .args_max = 1, .has_json = true,
    .options = OPTIONS(
        {"rate", "N", OPTION_INTEGER, 1, 999999999, .is_valid = has_nine_digits_at_most,
         .help = "Allow N requests per window (required)."},
        {"per", "TIME", OPTION_DURATION, .expected = "a duration such as 1s or 500ms",
         .help = "Set the length of the window (default: 1 s)."},
        OPTION_DATABASE, OPTION_NAMESPACE),
    .help = {
        .summary = "Count one request against a rate limit",
        .details = "Allows at most N requests for KEY in any window of length TIME, across all clients of the "
                   "cluster. The limit is shared with 'state.rate_limit' in Lua. A limit that is no longer used "
                   "expires automatically.",
        .examples = "holdfast limit alerts --rate 5 --per 1m && echo 'send the alert'",
        .exits = "0\tThe request is allowed.\n"
                 "1\tThe limit is exceeded. The output shows how long to wait."}};
// clang-format on
