/* cmd_session.c - the sessions of clients, shown and ended. */
#include "node/cli/base/action.h"
#include "node/cli/base/json.h"
#include "node/cli/base/operator.h"
#include "node/cli/cluster/usage.h"
#include <inttypes.h>
#include <stdio.h>

static bool is_caller(const struct ctl *ctl, const char *user)
{
    struct resp_value *name = nullptr;
    client_call(ctl->client, false, 2, (const char *const[]){"ACL", "WHOAMI"}, nullptr, &name);
    bool is_same = name != nullptr && name->type == RESP_BULK && strcmp(name->bytes, user) == 0;
    resp_value_free(name);
    return is_same;
}

/* ACL GETUSER has failed, usually because the caller may not run it. */
static enum ctl_exit reject_unless_caller(const struct ctl *ctl, const char *user)
{
    if (is_caller(ctl, user))
        return CTL_OK;
    return ctl_say(CTL_NO, "found no session of '%s', and cannot check that this user exists; that needs +acl|getuser",
                   user);
}

/* A removed user can have sessions. Otherwise a missing user is a misspelled one, whose sessions would go unnoticed. */
static enum ctl_exit check_user(const struct ctl *ctl, bool has_sessions, bool notes_locks)
{
    const char *user = ctl->argv[1];
    struct resp_value *reply = NULL;
    enum ctl_exit status = CTL_OK;
    int rc = client_call(ctl->client, false, 3, (const char *const[]){"ACL", "GETUSER", user}, NULL, &reply);
    if (rc == 0 && view_pairs(reply) > 0) {
        if (notes_locks)
            usage_note_locks(ctl, view_text(reply, "keys"));
    } else if (!has_sessions && rc == 0 && reply->type == RESP_NIL) {
        status = ctl_say(CTL_NO, "there is no user '%s'; see 'holdfast user list'", user);
    } else if (!has_sessions) {
        status = rc == 0 || rc == CLIENT_EDENIED ? reject_unless_caller(ctl, user) : ctl_failed(ctl, rc);
    }
    resp_value_free(reply);
    return status;
}

static enum ctl_exit print_sessions(const struct ctl *ctl, struct resp_value *reply)
{
    enum ctl_exit status = ctl->argc > 1 ? check_user(ctl, reply->n > 0, false) : CTL_OK;
    return status == CTL_OK ? action_print_table(ctl, reply) : status;
}

static enum ctl_exit audit_close(const struct ctl *ctl)
{
    operator_sign(ctl->client);
    operator_audit(ctl->client, "session close", ctl->argv[1]);
    return CTL_OK;
}

static enum ctl_exit print_closed(const struct ctl *ctl, struct resp_value *reply)
{
    (void)reply;
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:b}", "closed", 1));
    puts("OK");
    return CTL_OK;
}

static enum ctl_exit session_kill(struct ctl *ctl)
{
    const char *user = ctl->argv[1];
    struct resp_value *reply;
    operator_sign(ctl->client);
    enum ctl_exit status = ctl_request_ask(NEW_WRITE(ctl, "SESSION KILL $1"), &reply);
    if (status != CTL_OK)
        return status;
    int64_t n = reply->n;
    resp_value_free(reply);
    status = n > 0 ? usage_await_no_sessions(ctl, user) : CTL_OK;
    if (status != CTL_OK || (status = check_user(ctl, n > 0, true)) != CTL_OK)
        return status;
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:I}", "ended", (json_int_t)n));
    printf("Ended %" PRId64 " session%s of the user %s.\n", n, n == 1 ? "" : "s", user);
    if (n > 0)
        puts(USAGE_LOCKS_WARNING);
    return CTL_OK;
}

// clang-format off
static const struct ctl_verb list_verb = {
    .name = "list", .usage = "[USER]", .args_max = 1, .run = action_run,
    .action = ACTION(.read = "SESSION LIST [USER $1]", .print = print_sessions, .none = "no sessions"),
    .help = {
        .summary = "List all sessions, or those of one user",
        .details = "The columns 'ttl', 'left' (the time until the session expires) and 'age' are in milliseconds. "
                   "The option --user only selects your login.",
        .examples = "holdfast session list\n"
                    "holdfast session list default"}};

static const struct ctl_verb info_verb = {
    .name = "info", .usage = "ID", .args_min = 1, .args_max = 1, .run = action_run,
    .action = ACTION(.read = "SESSION INFO $1", .print = action_print_map),
    .help = {
        .summary = "Show a session and what it owns",
        .details = "'holdfast session list' and 'holdfast lock info' show session IDs. Times are in milliseconds.",
        .examples = "holdfast session info 42"}};

static const struct ctl_verb close_verb = {
    .name = "close", .usage = "ID", .args_min = 1, .args_max = 1, .run = action_run,
    .action = ACTION(.prepare = audit_close, .write = "SESSION CLOSE $1", .print = print_closed),
    .help = {
        .summary = "Close a session, release its locks and delete its keys",
        .examples = "holdfast session close 42"}};

static const struct ctl_verb kill_verb = {
    .name = "kill", .usage = "USER", .args_min = 1, .args_max = 1, .run = session_kill,
    .help = {
        .summary = "End all sessions of a user, and wait until they are gone",
        .details = "This frees their locks, jobs and ephemeral keys. Stop the user's programs "
                   "or disable the user first, or they open new sessions. " USAGE_LOCKS_WARNING,
        .examples = "holdfast session kill default",
        .exits = "0\tThe user has no sessions now.\n"
                 "1\tThe user is not known to exist, or still has sessions, for example new ones.\n"
                 "4\tThe outcome is unknown. Repeat the command.\n"
                 "5\tThe cluster rejected the request."}};

const struct ctl_command session_command = {
    .name = "session", .group = GROUP_COORDINATION, .run = ctl_run_verb, .args_min = 1, .args_max = 2,
    .has_json = true, .has_no_session = true,
    .verbs = VERBS(&list_verb, &info_verb, &close_verb, &kill_verb),
    .help = {
        .summary = "List, inspect and close client sessions",
        .exits = "0\tSuccess.\n"
                 "5\tThe cluster rejected the request, for example because the session does not exist."}};
// clang-format on
