/* cmd_session.c - the sessions of clients, shown and ended. */
#include "node/cli/base/json.h"
#include "node/cli/base/operator.h"
#include "node/cli/base/show.h"
#include <stdio.h>

static enum ctl_exit session_list(struct ctl *ctl)
{
    static const char *const argv[] = {"SESSION", "LIST"};
    return show_listing(ctl, 2, argv, "no sessions");
}

static enum ctl_exit session_info(struct ctl *ctl)
{
    const char *const argv[] = {"SESSION", "INFO", ctl->argv[1]};
    struct resp_value *reply;
    enum ctl_exit status = ctl_ask(ctl, false, 3, argv, NULL, &reply);
    if (status != CTL_OK)
        return status;
    status = show_map(ctl, reply);
    resp_value_free(reply);
    return status;
}

static enum ctl_exit session_close(struct ctl *ctl)
{
    operator_sign(ctl->client);
    operator_audit(ctl->client, "session close", ctl->argv[1]);
    const char *const argv[] = {"SESSION", "CLOSE", ctl->argv[1]};
    struct resp_value *reply;
    enum ctl_exit status = ctl_ask(ctl, true, 3, argv, NULL, &reply);
    if (status != CTL_OK)
        return status;
    resp_value_free(reply);
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:b}", "closed", 1));
    puts("OK");
    return CTL_OK;
}

// clang-format off
static const struct ctl_verb list_verb = {
    .name = "list", .usage = "", .run = session_list,
    .help = {
        .summary = "List all sessions",
        .details = "The columns 'ttl', 'left' (the time until the session expires) and 'age' are in milliseconds.",
        .examples = "holdfast session list"}};

static const struct ctl_verb info_verb = {
    .name = "info", .usage = "ID", .args_min = 1, .args_max = 1, .run = session_info,
    .help = {
        .summary = "Show a session and what it owns",
        .details = "'holdfast session list' and 'holdfast lock info' show session IDs. Times are in milliseconds.",
        .examples = "holdfast session info 42"}};

static const struct ctl_verb close_verb = {
    .name = "close", .usage = "ID", .args_min = 1, .args_max = 1, .run = session_close,
    .help = {
        .summary = "Close a session, release its locks and delete its keys",
        .examples = "holdfast session close 42"}};

const struct ctl_command session_command = {
    .name = "session", .group = GROUP_COORDINATION, .run = ctl_run_verb, .args_min = 1, .args_max = 2,
    .has_json = true,
    .verbs = VERBS(&list_verb, &info_verb, &close_verb),
    .help = {
        .summary = "List, inspect and close client sessions",
        .exits = "0\tSuccess.\n"
                 "5\tThe cluster rejected the request, for example because the session does not exist."}};
// clang-format on
