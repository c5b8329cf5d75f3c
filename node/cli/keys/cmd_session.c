/* cmd_session.c - the sessions of clients, shown and ended. */
#include "node/cli/base/json.h"
#include "node/cli/base/operator.h"
#include "node/cli/base/show.h"
#include <stdio.h>

static enum ctl_exit session_list(struct ctl *ctl)
{
    static const char *const argv[] = {"SESSION", "LIST"};
    struct resp_value *reply;
    enum ctl_exit status = ctl_ask(ctl, false, 2, argv, NULL, &reply);
    if (status != CTL_OK)
        return status;
    status = show_maps(ctl, reply, "no sessions");
    resp_value_free(reply);
    return status;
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
const struct ctl_verb session_verbs[] = {
    {"list", "", 0, 0, session_list, .help = {
         .summary = "List all sessions",
         .details = "The columns 'ttl', 'left' (the time until the session expires) and 'age' are in milliseconds.",
         .examples = "holdfast session list"}},
    {"info", "ID", 1, 1, session_info, .help = {
         .summary = "Show a session and what it owns",
         .details = "'holdfast session list' and 'holdfast lock info' show session IDs. Times are in milliseconds.",
         .examples = "holdfast session info 42"}},
    {"close", "ID", 1, 1, session_close, .help = {
         .summary = "Close a session, release its locks and delete its keys",
         .examples = "holdfast session close 42"}},
    {NULL},
};
// clang-format on

enum ctl_exit cmd_session(struct ctl *ctl)
{
    return ctl_run_verb(ctl, "session", session_verbs);
}
