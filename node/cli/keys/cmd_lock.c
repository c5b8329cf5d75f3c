/* cmd_lock.c - runs a command under a lock (see process/hold.h), and shows and breaks locks. */
#include "node/client/channel.h"
#include "node/cli/process/hold.h"
#include "node/cli/process/stop_request.h"
#include "node/cli/base/namespace.h"
#include "node/cli/base/operator.h"
#include "node/cli/base/patience.h"
#include "node/cli/base/show.h"
#include "node/cli/base/view.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LATE_MS 50   /* A grant whose reply took longer is confirmed before the command starts. */
#define ROUNDS_MAX 6 /* Requests for one lock. */

struct grant {
    int64_t token;
    int depth; /* How often the hold was entered. */
    char token_variable[48];
};

/* ---- Acquiring ---- */

static bool read_permits(const char *text, unsigned *ret_n, unsigned *ret_of)
{
    char end;
    return strspn(text, "0123456789/") == strlen(text) && sscanf(text, "%9u/%9u%c", ret_n, ret_of, &end) == 2;
}

static bool are_permits(const char *text)
{
    unsigned n, of;
    return read_permits(text, &n, &of) && n >= 1 && n <= of;
}

static int request_lock(const struct ctl *ctl, int64_t wait_ms, bool again, struct resp_value **ret)
{
    const struct command_line *o = ctl->options;
    char wait[24], permits[16], of[16];
    const char *argv[12] = {"LOCK", "ACQUIRE", ctl->argv[0], "-"};
    int argc = 4;
    unsigned n = 0, n_all = 0;
    bool has_permits = option_given(o, "permits") && read_permits(option_text(o, "permits"), &n, &n_all);
    snprintf(wait, sizeof wait, "%" PRId64, wait_ms);
    snprintf(permits, sizeof permits, "%u", n);
    snprintf(of, sizeof of, "%u", n_all);
    const char *const words[] = {"WAIT", wait, "PERMITS", permits, "OF", of};
    for (int i = 0; i < 6; i++)
        if (i < 2 ? wait_ms > 0 : has_permits)
            argv[argc++] = words[i];
    if (option_given(o, "shared"))
        argv[argc++] = "SHARED";
    if (again)
        argv[argc++] = "REENTRANT";
    struct patience patience;
    patience_begin(&patience, ctl, ctl->timeout_ms + (unsigned)wait_ms);
    int rc = client_call_wait(ctl->client, true, (unsigned)wait_ms, argc, argv, NULL, ret);
    patience_end(&patience);
    return rc;
}

/* A session that has ended holds nothing and has left the queue, so the request is repeated with a new session. */
static int ask_for_lock(const struct ctl *ctl, const struct hold *h, bool again, struct resp_value **ret)
{
    struct outage outage = hold_outage(ctl, h);
    uint64_t sessions_lost = client_sessions_lost(ctl->client);
    bool is_requeued;
    int rc;
    do {
        int64_t left_ms = h->wait_until_ms - channel_now_ms();
        rc = request_lock(ctl, left_ms > 0 ? left_ms : 0, again, ret);
        is_requeued = (rc == CLIENT_EUNKNOWN || rc == CLIENT_EUNAVAILABLE) && left_ms > 0 &&
                      client_session(ctl->client) == 0 && client_sessions_lost(ctl->client) > sessions_lost;
    } while (stop_request_signal() == 0 && (outage_should_retry(&outage, ctl->client, rc) || is_requeued));
    return rc;
}

static enum ctl_exit judge_answer(const struct ctl *ctl, const struct resp_value *reply, struct grant *g)
{
    if (reply->type == RESP_NIL)
        return ctl_say(CTL_LOCK_TAKEN, "lock '%s' is held by another client and was not acquired in time (see --wait)",
                       ctl->argv[0]);
    if (reply->type == RESP_ERROR)
        return ctl_say(CTL_LOCK_FAILED, "%s", reply->bytes);
    if (reply->type != RESP_INT) {
        ctl_surprised();
        return CTL_LOCK_FAILED;
    }
    g->depth = reply->n == g->token ? g->depth + 1 : 1;
    g->token = reply->n;
    snprintf(g->token_variable, sizeof g->token_variable, "HOLDFAST_TOKEN=%" PRId64, g->token);
    return CTL_OK;
}

/* After a wait, a failover or a pause, the grant may be gone or the session close to its deadline. Repeating the
 * request with REENTRANT confirms the grant and renews the session. If the grant is gone, that request joins the queue
 * again for the rest of the wait. */
static enum ctl_exit acquire(const struct ctl *ctl, const struct hold *h)
{
    struct grant *g = h->ctx;
    int64_t sent_ms = channel_now_ms();
    for (int round = 0; round < ROUNDS_MAX && stop_request_signal() == 0; round++) {
        struct resp_value *reply;
        int rc = ask_for_lock(ctl, h, round > 0, &reply);
        if (rc != 0)
            return hold_failed(ctl, rc);
        enum ctl_exit status = judge_answer(ctl, reply, g);
        resp_value_free(reply);
        if (status != CTL_OK)
            return status;
        bool is_fresh = g->depth > 1 || channel_now_ms() - sent_ms <= LATE_MS;
        if (is_fresh && client_session_left_ms(h->client, client_session(h->client)) > h->ttl_ms / 2)
            break;
        sent_ms = channel_now_ms();
    }
    return CTL_OK;
}

/* ---- Holding and releasing ---- */

static bool is_among(const struct resp_value *holders, int64_t token)
{
    for (int64_t i = 0; holders != NULL && holders->type == RESP_ARRAY && i < holders->n; i++)
        if (view_int(&holders->parts[i], "token") == token)
            return true;
    return false;
}

static enum hold_state ask(struct client *client, const struct hold *h)
{
    const struct grant *g = h->ctx;
    const char *const argv[] = {"LOCK", "INFO", h->name};
    struct resp_value *reply;
    if (client_call(client, false, 3, argv, NULL, &reply) != 0)
        return HOLD_UNKNOWN;
    enum hold_state state = reply->type == RESP_NIL ? HOLD_GONE : HOLD_UNKNOWN;
    if (show_pairs(reply) > 0)
        state = is_among(show_field(reply, "holders"), g->token) ? HOLD_HELD : HOLD_GONE;
    resp_value_free(reply);
    return state;
}

/* A token is never granted twice, so releasing it proves that the hold was not interrupted. */
static enum hold_state release_once(const struct hold *h)
{
    const struct grant *g = h->ctx;
    char token[24];
    const char *const argv[] = {"LOCK", "RELEASE", h->name, "-", "TOKEN", token};
    struct resp_value *reply = NULL;
    snprintf(token, sizeof token, "%" PRId64, g->token);
    enum hold_state state = HOLD_UNKNOWN;
    if (client_call(h->client, true, 6, argv, NULL, &reply) == 0 && reply->type == RESP_INT)
        state = reply->n > 0 ? HOLD_HELD : HOLD_GONE;
    else if (client_session(h->client) != h->session) /* The cluster has replied that the session has ended. */
        state = HOLD_GONE;
    resp_value_free(reply);
    return state;
}

/* If the cluster cannot be reached, the end of the session releases the lock. */
static enum hold_state release(const struct hold *h)
{
    const struct grant *g = h->ctx;
    enum hold_state first = release_once(h), last = first;
    for (int i = 1; last == HOLD_HELD && i < g->depth; i++)
        last = release_once(h);
    return first;
}

/* argv has the name, and then the command. */
static enum ctl_exit run_under_lock(struct ctl *ctl)
{
    static const struct hold_kind kind = {"lock", "it was broken, or its session has ended", acquire, ask, release};
    struct grant g = {0};
    char *name_variable;
    if (option_given(ctl->options, "shared") && option_given(ctl->options, "permits"))
        return ctl_say(CTL_USAGE, "--shared and --permits cannot be used together");
    if (option_given(ctl->options, "reason"))
        return ctl_say(CTL_USAGE, "--reason applies only to 'holdfast lock break'");
    ctl->argv[0] = namespace_name(ctl->argv[0]);
    if (asprintf(&name_variable, "HOLDFAST_LOCK=%s", ctl->argv[0]) < 0)
        return ctl_say(CTL_LOCK_FAILED, "out of memory");
    struct hold h = {&kind, ctl->argv[0], (char *[]){g.token_variable, name_variable, NULL}, &g};
    enum ctl_exit status = hold_run(ctl, &h, ctl->argv + 1);
    free(name_variable);
    return status;
}

/* ---- Locks shown and broken ---- */

static enum ctl_exit lock_list(struct ctl *ctl)
{
    const char *const argv[] = {"LOCK", "LIST", "MATCH", namespace_pattern("", ctl->argc > 1 ? ctl->argv[1] : "*")};
    return show_listing(ctl, 4, argv, "no locks are held");
}

static enum ctl_exit lock_info(struct ctl *ctl)
{
    const char *name = namespace_name(ctl->argv[1]);
    const char *const argv[] = {"LOCK", "INFO", name};
    struct resp_value *reply;
    enum ctl_exit status = ctl_ask(ctl, false, 3, argv, NULL, &reply);
    if (status != CTL_OK)
        return status;
    if (reply->type == RESP_NIL) {
        ctl_say(CTL_OK, "lock '%s' is free", name);
        status = CTL_NO;
    } else {
        namespace_strip_field(reply, "name");
        status = show_map(ctl, reply);
    }
    resp_value_free(reply);
    return status;
}

static enum ctl_exit lock_break(struct ctl *ctl)
{
    operator_sign(ctl->client);
    const char *reason = option_text(ctl->options, "reason");
    const char *const argv[] = {"LOCK", "BREAK", namespace_name(ctl->argv[1]), "REASON", reason};
    int64_t n = 0;
    enum ctl_exit status = show_write(ctl, reason != NULL ? 5 : 3, argv, "broken", &n);
    return status == CTL_OK && n == 0 ? CTL_NO : status;
}

extern const struct ctl_command lock_command;

static bool is_verb(const char *word)
{
    return find_verb(&lock_command, word) != NULL;
}

/* In `lock NAME COMMAND -x`, the "--" is missing, and -x is not an option of ours. */
static bool has_command_begun(int argc, char **argv)
{
    return argc == 3 && !is_verb(argv[1]);
}

static enum ctl_exit run_verb(struct ctl *ctl)
{
    enum ctl_exit status = CTL_OK;
    ctl->client = ctl_open(ctl, 0, 0, &status);
    if (ctl->client != NULL)
        status = ctl_run_verb(ctl);
    client_close(ctl->client);
    return status;
}

static enum ctl_exit cmd_lock(struct ctl *ctl)
{
    if (is_verb(ctl->argv[0]) && (ctl->options->n_before < 0 || ctl->argc <= 2))
        return run_verb(ctl);
    if (ctl->options->n_before < 0 && ctl->argc <= 2)
        return ctl_say(CTL_USAGE,
                       "unknown subcommand 'lock %s'; to run a command under a lock, use 'holdfast lock NAME "
                       "[OPTION...] -- COMMAND'",
                       ctl->argv[0]);
    if (ctl->options->n_before != 2 || ctl->argc < 2) /* "lock" and the name; or the "--" was forgotten. */
        return ctl_usage(ctl->command, NULL);
    return run_under_lock(ctl);
}

// clang-format off
static const struct ctl_verb list_verb = {
    .name = "list", .usage = "[PATTERN]", .args_max = 1, .run = lock_list, .options = OPTIONS(OPTION_NAMESPACE),
    .help = {
        .summary = "List the locks that are held",
        .details = "PATTERN is a glob pattern for the names (default: all locks).",
        .examples = "holdfast lock list 'deploy*'",
        .exits = "0\tThe locks were listed, even if none is held."}};

static const struct ctl_verb info_verb = {
    .name = "info", .usage = "NAME", .args_min = 1, .args_max = 1, .run = lock_info,
    .options = OPTIONS(OPTION_NAMESPACE),
    .help = {
        .summary = "Show the holders and waiters of a lock",
        .details = "Times are in milliseconds. A 'left' of -1 means that the hold has no time limit.",
        .examples = "holdfast lock info deploy",
        .exits = "0\tThe lock is held.\n"
                 "1\tThe lock is free."}};

static const struct ctl_verb break_verb = {
    .name = "break", .usage = "NAME [--reason TEXT]", .args_min = 1, .args_max = 1, .run = lock_break,
    .options = OPTIONS({"reason", "TEXT", .help = "Record TEXT in the nodes' logs."}, OPTION_NAMESPACE),
    .help = {
        .summary = "Release a lock by force",
        .details = "Removes all holders of the lock, and prints how many there were. A holder may keep working "
                   "until it notices the loss, so protect shared resources with the fencing token.",
        .examples = "holdfast lock break deploy --reason 'the build host is down'",
        .exits = "0\tAt least one holder was removed.\n"
                 "1\tThe lock was free."}};

const struct ctl_command lock_command = {
    .name = "lock", .usage = "NAME [OPTION...] -- COMMAND [ARGUMENT...]", .group = GROUP_COORDINATION, .run = cmd_lock,
    .args_min = 1, .args_max = INT_MAX, .is_local = true, .has_json = true, .ends_options = has_command_begun,
    .verbs = VERBS(&list_verb, &info_verb, &break_verb),
    .options = OPTIONS(
        OPTION_HOLD_TTL,
        {"wait", "TIME", OPTION_DURATION_OR_ZERO,
         .help = "Wait at most TIME for the lock, even while the cluster is unavailable; 0 means do not wait "
                 "(default: 30 s)."},
        {"shared", .help = "Acquire the lock in shared mode (default: exclusive)."},
        {"permits", "N/M", .is_valid = are_permits, .expected = "N/M with N from 1 to M, such as 1/4",
         .help = "Use the lock as a semaphore, and acquire N of its M permits."},
        OPTION_NAMESPACE),
    .help = {
        .summary = "Run a command under a lock, or inspect and break locks",
        .details = "Acquires the lock NAME, runs COMMAND, and releases the lock when COMMAND exits. COMMAND "
                   "receives the lock's full name, with any namespace, in HOLDFAST_LOCK and its fencing token in "
                   "HOLDFAST_TOKEN. Signals are forwarded to COMMAND. If holdfast is terminated while it waits for "
                   "the lock, it leaves the wait queue.\n"
                   "The lock belongs to a session that holdfast renews in the background. If the session cannot be "
                   "renewed, COMMAND receives SIGTERM, and then SIGKILL before the session's TTL expires. COMMAND "
                   "therefore stops before another client can acquire the lock. If the lock is broken or the session "
                   "is closed, COMMAND receives SIGTERM within about 1 s, and SIGKILL after a quarter of the TTL (at "
                   "most 2 s).\n"
                   "The release shows whether the lock was held until COMMAND ended. If the cluster does not reply to "
                   "the release, but the session cannot have expired, holdfast prints a warning and exits with the "
                   "status of COMMAND. A break since the last reply of the cluster then goes unnoticed.\n"
                   "When the lock is lost, or holdfast is terminated or killed, all descendants of COMMAND are "
                   "stopped too, even those in another process group or session. This does not include processes "
                   "that run as another user or that a service such as at, Docker or systemd started for COMMAND. "
                   "If COMMAND exits by itself, its background processes keep running without the lock. A command "
                   "that is suspended with Ctrl-Z keeps the lock.",
        .omits_output = true,
        .examples = "holdfast lock deploy -- sh -c 'echo \"fencing token: $HOLDFAST_TOKEN\"'\n"
                    "holdfast lock builders --permits 1/4 --wait 5m -- uname -n",
        .exits = "N\tCOMMAND exited with status N.\n"
                 "121\tThe lock was not acquired within --wait. COMMAND did not run.\n"
                 "122\tThe lock was lost before its release. COMMAND was stopped, or its status is ignored.\n"
                 "123\tThe cluster is unavailable or rejected the request. COMMAND did not run.\n"
                 "126\tCOMMAND could not be executed.\n"
                 "127\tCOMMAND was not found.\n"
                 "128+N\tCOMMAND was terminated by signal N."}};
// clang-format on
