/* cmd_lock.c - the command line of `holdfast lock`. lock_hold.c acquires and holds the locks. */
#include "node/cli/keys/lock_hold.h"
#include "node/cli/base/action.h"
#include "node/cli/base/namespace.h"
#include "node/cli/base/operator.h"
#include "node/cli/base/view.h"
#include "store/codec/recovery_lock.h"
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define BREAK_BATCH_MAX 500
#define OWNER_BYTES_MAX 255

/* ---- Locks acquired, extended and released ---- */

static bool is_owner(const char *text)
{
    return text[0] != '\0' && strlen(text) <= OWNER_BYTES_MAX;
}

/* argv has the name, and then the command. */
static enum ctl_exit run_under_lock(struct ctl *ctl)
{
    for (const char *const *name = (const char *const[]){"reason", "prefix", "yes", NULL}; *name != NULL; name++)
        if (option_given(ctl->options, *name))
            return ctl_say(CTL_USAGE, "--%s applies only to 'holdfast lock break'", *name);
    setenv("HOLDFAST_LOCK_PREFIX", namespace_prefix(), 1);
    return lock_hold(ctl, namespace_name(ctl->argv[0]), ctl->argv + 1, &(int64_t){0});
}

static enum ctl_exit lock_acquire(struct ctl *ctl)
{
    int64_t token;
    if (!option_given(ctl->options, "owner"))
        return ctl_say(CTL_USAGE, "'lock acquire' needs --owner and --ttl, because the lock outlives this process");
    enum ctl_exit status = lock_hold(ctl, namespace_name(ctl->argv[1]), NULL, &token);
    return status == CTL_OK ? view_integer(ctl, "token", token) : status;
}

static enum ctl_exit check_extend(const struct ctl *ctl)
{
    if (!option_given(ctl->options, "owner") || !option_given(ctl->options, "ttl"))
        return ctl_say(CTL_USAGE, "'lock extend' needs --owner and --ttl");
    return action_expand_name(ctl);
}

static enum ctl_exit check_release(const struct ctl *ctl)
{
    if (!option_given(ctl->options, "owner"))
        return ctl_say(
            CTL_USAGE,
            "'lock release' needs --owner\nDid you mean this?\n  holdfast lock break  Release a lock by force");
    return action_expand_name(ctl);
}

/* ---- Locks shown and broken ---- */

static enum ctl_exit expand_pattern(const struct ctl *ctl)
{
    return action_set_value(ctl, "%s", namespace_pattern("", ctl->argc > 1 ? ctl->argv[1] : "*"));
}

/* Counts the locks that had holders in a reply to a transaction, and reports its first error. */
static enum ctl_exit count_broken(const struct resp_value *reply, int64_t *n)
{
    enum ctl_exit status = CTL_OK;
    for (int64_t i = 0; status == CTL_OK && reply->type == RESP_ARRAY && i < reply->n; i++)
        status = count_broken(&reply->parts[i], n);
    *n += reply->type == RESP_INT && reply->n > 0;
    return reply->type == RESP_ERROR ? ctl_say(ctl_error_status(reply), "%s", reply->bytes) : status;
}

/* Breaks n locks of a listing. A transaction needs one commit, whereas a node runs audited commands one at a time. */
static enum ctl_exit break_batch(const struct ctl *ctl, const struct resp_value *locks, size_t n, int64_t *n_broken)
{
    const char *reason = option_given(ctl->options, "reason") ? option_text(ctl->options, "reason") : "";
    struct words {
        const char *argv[5];
        size_t lens[5];
    } words[BREAK_BATCH_MAX];
    struct client_request requests[BREAK_BATCH_MAX + 2] = {{1, (const char *const[]){"MULTI"}}};
    struct resp_value *replies[BREAK_BATCH_MAX + 2] = {NULL};
    for (size_t i = 0; i < n; i++) {
        const struct resp_value *name = resp_value_field(&locks[i], "name");
        if (name == NULL || name->type != RESP_BULK)
            return ctl_surprised();
        words[i] =
            (struct words){{"LOCK", "BREAK", name->bytes, "REASON", reason}, {4, 5, name->len, 6, strlen(reason)}};
        requests[i + 1] = (struct client_request){reason[0] != '\0' ? 5 : 3, words[i].argv, words[i].lens};
    }
    requests[n + 1] = (struct client_request){1, (const char *const[]){"EXEC"}};
    int rc = client_call_many(ctl->client, true, n + 2, requests, replies);
    enum ctl_exit status = rc == 0 ? CTL_OK : ctl_failed(ctl, rc);
    for (size_t i = 0; i < n + 2; i++) {
        if (status == CTL_OK)
            status = count_broken(replies[i], n_broken);
        resp_value_free(replies[i]);
    }
    return status;
}

/* The other locks of a recovery cannot be broken during its grace period. */
static void move_grace_lock_to_front(struct resp_value *list)
{
    for (int64_t i = 1; i < list->n; i++) {
        const struct resp_value lock = list->parts[i];
        if (strcmp(view_text(&lock, "name"), LOCK_RECOVERY_NAME) != 0)
            continue;
        list->parts[i] = list->parts[0];
        list->parts[0] = lock;
    }
}

static enum ctl_exit break_listed(const struct ctl *ctl, struct resp_value *list, const char *prefix)
{
    int64_t n_broken = 0;
    ctl_note("locks that start with '%s': %" PRId64, prefix, list->n);
    enum ctl_exit status = list->n > 0 ? operator_confirm(ctl->options, "Break these locks?", false, "broken") : CTL_OK;
    if (status != CTL_OK)
        return status;
    operator_audit(ctl->client, "lock break --prefix", prefix);
    move_grace_lock_to_front(list);
    for (size_t at = 0, n = (size_t)list->n; status == CTL_OK && at < n; at += BREAK_BATCH_MAX)
        status = break_batch(ctl, list->parts + at, n - at < BREAK_BATCH_MAX ? n - at : BREAK_BATCH_MAX, &n_broken);
    if (status != CTL_OK)
        return ctl_say(status, "at least %" PRId64 " locks were broken; repeat the command for the rest", n_broken);
    return view_integer(ctl, "locks_broken", n_broken);
}

/* Each lock is broken once. A waiter that gets it is a running program, which further rounds would chase without end. */
static enum ctl_exit break_prefix(const struct ctl *ctl, const char *prefix)
{
    const struct ctl_request *list = NEW_READ(ctl, "LOCK LIST MATCH %s", namespace_pattern(prefix, "*"));
    struct resp_value *before = NULL, *after = NULL;
    if (prefix[0] == '\0' && !option_given(ctl->options, "yes"))
        return ctl_say(CTL_USAGE, "--prefix is empty, which would break every lock; use --yes to confirm");
    enum ctl_exit status = ctl_request_ask(list, &before);
    if (status == CTL_OK)
        status = before->type == RESP_ARRAY ? break_listed(ctl, before, namespace_key(prefix)) : ctl_surprised();
    if (status == CTL_OK)
        status = ctl_request_ask(list, &after);
    if (status == CTL_OK && after->n > 0)
        status = ctl_say(CTL_NO,
                         "locks that waiters or new requests hold now: %" PRId64 "; stop their programs or "
                         "cancel their runs, and repeat the command",
                         after->n);
    resp_value_free(before);
    resp_value_free(after);
    return status;
}

static enum ctl_exit lock_break(struct ctl *ctl)
{
    const char *prefix = option_text(ctl->options, "prefix");
    if ((prefix != NULL) == (ctl->argc > 1))
        return ctl_say(CTL_USAGE, "give either a name or --prefix; see 'holdfast help lock break'");
    operator_sign(ctl->client);
    return prefix != NULL ? break_prefix(ctl, prefix) : action_run(ctl);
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

static enum ctl_exit run_verb(struct ctl *ctl, const struct ctl_verb *verb)
{
    if (verb->run == lock_acquire) /* It opens its own clients. */
        return ctl_run_verb(ctl);
    enum ctl_exit status = CTL_OK;
    ctl->client = ctl_open_writer(ctl, &status);
    if (ctl->client != NULL)
        status = ctl_run_verb(ctl);
    client_close(ctl->client);
    return status;
}

/* `lock info -- NAME` is a subcommand. `lock release -- COMMAND` is not, because the verbs that take --owner were
 * ordinary names of locks up to release 0.4. */
static bool is_subcommand(const struct ctl *ctl, const struct ctl_verb *verb)
{
    bool names_lock = ctl->options->n_before == 2 && options_find(verb->options, "owner") != NULL;
    return ctl->options->n_before < 0 || (ctl->argc <= 2 && !names_lock);
}

static enum ctl_exit cmd_lock(struct ctl *ctl)
{
    const struct ctl_verb *verb = find_verb(&lock_command, ctl->argv[0]);
    if (verb != NULL && is_subcommand(ctl, verb))
        return run_verb(ctl, verb);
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
#define NOT_HELD "lock '$1' is not held by owner '$owner'"
#define OPTION_OWNER(text) {"owner", "OWNER", .is_valid = is_owner, .expected = "1 to 255 bytes", .help = (text)}
#define OPTIONS_OF_REQUEST \
    {"held", .help = "Only enter the lock, and fail unless OWNER already holds it."}, \
    {"wait", "TIME", OPTION_WAIT, \
     .help = "Wait at most TIME for the lock, even while the cluster is unavailable; 0 means do not wait, and " \
             "'forever' means no limit (default: 30 s)."}, \
    {"shared", .help = "Acquire the lock in shared mode (default: exclusive)."}, \
    {"permits", "N/M", .is_valid = lock_are_permits, .expected = "N/M with N from 1 to M, such as 1/4", \
     .help = "Use the lock as a semaphore, and acquire N of its M permits."}, \
    OPTION_NAMESPACE

static const struct ctl_verb acquire_verb = {
    .name = "acquire", .usage = "NAME --owner OWNER --ttl TIME [OPTION...]", .args_min = 1, .args_max = 1,
    .run = lock_acquire,
    .options = OPTIONS(OPTION_OWNER("Give the lock to OWNER, such as the ID of a run (required)."),
                       OPTION_TTL("Set the lease, at least 100ms (required)."), OPTIONS_OF_REQUEST),
    .help = {
        .summary = "Acquire a lock for an owner, and leave it held",
        .details = "Prints the fencing token. The lock stays held until it is released or its lease expires. If OWNER "
                   "already holds the lock, the command prints the same token and extends the lease.",
        .examples = "holdfast lock acquire rollout --owner run-42 --ttl 10m",
        .exits = "0\tOWNER holds the lock.\n"
                 "121\tThe lock was not acquired within --wait.\n"
                 "122\tWith --held, OWNER does not hold the lock."}};

static const struct ctl_verb extend_verb = {
    .name = "extend", .usage = "NAME --owner OWNER --ttl TIME", .args_min = 1, .args_max = 1, .run = action_run,
    .action = ACTION(.prepare = check_extend, .write = "LOCK EXTEND $1 OWNER $owner TTL $ttl",
                     .print = action_print_integer, .json_name = "extended", .none = NOT_HELD),
    .options = OPTIONS(OPTION_OWNER("Extend the lease of OWNER (required)."),
                       OPTION_TTL("Let the lease last at least TIME from now (required)."), OPTION_NAMESPACE),
    .help = {
        .summary = "Extend the lease of an owner's lock",
        .details = "Prints 1 if OWNER holds the lock, and otherwise 0. A lease is never shortened.",
        .examples = "holdfast lock extend rollout --owner run-42 --ttl 30m",
        .exits = "0\tOWNER holds the lock.\n"
                 "1\tOWNER does not hold the lock."}};

static const struct ctl_verb release_verb = {
    .name = "release", .usage = "NAME --owner OWNER", .args_min = 1, .args_max = 1, .run = action_run,
    .action = ACTION(.prepare = check_release, .write = "LOCK RELEASE $1 OWNER $owner",
                     .print = action_print_integer, .json_name = "released", .none = NOT_HELD),
    .options = OPTIONS(OPTION_OWNER("Release the hold of OWNER (required)."), OPTION_NAMESPACE),
    .help = {
        .summary = "Release an owner's lock",
        .details = "Releases the lock however often OWNER has entered it, which also stops the commands that run "
                   "under it. Prints 1 if OWNER held the lock, and otherwise 0. The lock of a workflow's run "
                   "cannot be released in this way; cancel the run, or break the lock.",
        .examples = "holdfast lock release rollout --owner run-42",
        .exits = "0\tThe lock was released.\n"
                 "1\tOWNER did not hold the lock."}};

static const struct ctl_verb list_verb = {
    .name = "list", .usage = "[PATTERN]", .args_max = 1, .run = action_run,
    .action = ACTION(.prepare = expand_pattern, .read = "LOCK LIST MATCH $VALUE", .print = action_print_table,
                     .none = "no locks are held"),
    .options = OPTIONS(OPTION_NAMESPACE),
    .help = {
        .summary = "List the locks that are held",
        .details = "PATTERN is a glob pattern for the names (default: all locks). A lock that belongs to an "
                   "owner has session 0.",
        .examples = "holdfast lock list 'deploy*'",
        .exits = "0\tThe locks were listed, even if none is held."}};

static const struct ctl_verb info_verb = {
    .name = "info", .usage = "NAME", .args_min = 1, .args_max = 1, .run = action_run,
    .action = ACTION(.prepare = action_expand_name, .read = "LOCK INFO $1", .print = action_print_map,
                     .none = "lock '$1' is free"),
    .options = OPTIONS(OPTION_NAMESPACE),
    .help = {
        .summary = "Show the holders and waiters of a lock",
        .details = "Times are in milliseconds. A 'left' of -1 means that the hold has no time limit. A hold "
                   "that belongs to an owner has session 0. If it has no time limit either, the owner is the run of a "
                   "workflow.",
        .examples = "holdfast lock info deploy",
        .exits = "0\tThe lock is held.\n"
                 "1\tThe lock is free."}};

static const struct ctl_verb break_verb = {
    .name = "break", .usage = "NAME [--reason TEXT]\n--prefix TEXT [--reason TEXT]", .args_max = 1, .run = lock_break,
    .action = ACTION(.prepare = action_expand_name, .write = "LOCK BREAK $1 [REASON $reason]",
                     .print = action_print_integer, .json_name = "broken", .none = ""),
    .options = OPTIONS({"reason", "TEXT", .help = "Record TEXT in the nodes' logs."},
                       {"prefix", "TEXT", .only_one = "--prefix",
                        .help = "Break every lock and semaphore that starts with TEXT. An empty TEXT needs --yes."},
                       OPTION_YES, OPTION_NAMESPACE),
    .help = {
        .summary = "Release a lock by force",
        .details = "Removes all holders of the lock, and prints how many there were. A holder may keep working "
                   "until it notices the loss, so protect shared resources with the fencing token. The run of a "
                   "workflow stops when its lock is broken; cancel the run instead to let it undo its work under the "
                   "lock.\n"
                   "With --prefix, the command asks for confirmation on a terminal, and prints the number of locks "
                   "that it broke. It breaks each lock once, in batches of 500, and the next waiter gets the lock. "
                   "If the list of locks exceeds the 48 MiB of one reply, use several longer prefixes.",
        .examples = "holdfast lock break deploy --reason 'the build host is down'\n"
                    "holdfast lock break --prefix billing: --yes",
        .exits = "0\tAt least one holder was removed. With --prefix, no such lock is held now.\n"
                 "1\tThe lock was free. With --prefix, some locks are held again, or you declined."}};

const struct ctl_command lock_command = {
    .name = "lock", .usage = "NAME [OPTION...] -- COMMAND [ARGUMENT...]", .group = GROUP_COORDINATION, .run = cmd_lock,
    .args_min = 1, .args_max = INT_MAX, .is_local = true, .has_json = true, .ends_options = has_command_begun,
    .verbs = VERBS(&acquire_verb, &extend_verb, &release_verb, &list_verb, &info_verb, &break_verb),
    .options = OPTIONS(
        OPTION_TTL("Set the session's TTL, from 100ms to 1d (default: HOLDFAST_SESSION_TTL, or 10 s). With --owner, "
                   "set the lease (required)."),
        OPTION_OWNER("Acquire the lock for OWNER, or enter it if OWNER holds it (default: for this process)."),
        OPTIONS_OF_REQUEST),
    .help = {
        .summary = "Run a command under a lock, or manage locks",
        .details = "Acquires the lock NAME, runs COMMAND, and releases the lock when COMMAND exits.\n"
                   "Every holdfast command inside COMMAND fences its writes: the cluster applies a write only while "
                   "this lock and all enclosing locks are held, and otherwise that command exits with 122. This also "
                   "holds for a background process that outlives COMMAND. --unfenced writes without the locks. Reads, "
                   "administrative commands, and commands for locks, sessions or another cluster are not fenced.\n"
                   "COMMAND receives the lock's full name, with any namespace, in HOLDFAST_LOCK, and its fencing token "
                   "in HOLDFAST_TOKEN, with which it can fence other systems. HOLDFAST_LOCK_PREFIX has the namespace "
                   "and its colon, or is empty. COMMAND does not inherit options, so select the cluster and the "
                   "namespace for both with HOLDFAST_NODES and HOLDFAST_NAMESPACE.\n"
                   "Signals are forwarded to COMMAND, so closing the terminal sends it "
                   "SIGHUP unless you use nohup. If holdfast is terminated while it waits for the lock, it leaves the "
                   "wait queue.\n"
                   "The lock belongs to a session that holdfast renews in the background. If the session cannot be "
                   "renewed, COMMAND receives SIGTERM, and then SIGKILL before the session's TTL expires. COMMAND "
                   "therefore stops before another client can acquire the lock. If the lock is broken or the session "
                   "is closed, COMMAND receives SIGTERM within about 1 s, and SIGKILL after a quarter of the TTL (at "
                   "most 2 s).\n"
                   "For leader election, run the same command with --wait forever on each host. COMMAND runs on one of "
                   "them at a time. When the leadership is lost, holdfast stops COMMAND, reports the reason and exits "
                   "with 122; run it in a loop or as a service to campaign again.\n"
                   "With --owner, the lock belongs to OWNER instead, and holdfast extends its lease in the same way. "
                   "If OWNER already holds the lock, COMMAND starts at once with the same token, and the lock stays "
                   "held afterwards. Commands of one owner do not exclude each other, and a lock that they acquired "
                   "is released when the last of them exits.\n"
                   "The release shows whether the lock was held until COMMAND ended. If the cluster does not reply to "
                   "the release, but the session cannot have expired, holdfast reports that and exits with the "
                   "status of COMMAND. A break since the last reply of the cluster then goes unnoticed.\n"
                   "When the lock is lost, or holdfast is terminated or killed, all descendants of COMMAND are "
                   "stopped too, even those in another process group or session. This does not include processes "
                   "that a service such as at, Docker or systemd started for COMMAND. If some processes cannot be "
                   "stopped, as after sudo, holdfast prints them and waits until they have ended. It keeps the lock "
                   "meanwhile, unless that is lost. A signal after that message ends the wait.\n"
                   "If COMMAND exits by itself, its background processes keep running without the lock. A command "
                   "that is suspended with Ctrl-Z keeps the lock.",
        .omits_output = true,
        .examples = "holdfast lock deploy -- sh -c 'echo \"fencing token: $HOLDFAST_TOKEN\"'\n"
                    "holdfast lock builders --permits 1/4 --wait 5m -- uname -n\n"
                    "holdfast lock leader --wait forever -- echo 'this host leads'\n"
                    "holdfast lock migrate --owner run-42 --ttl 1m -- holdfast set step 2",
        .exits = "N\tCOMMAND exited with status N.\n"
                 "121\tThe lock was not acquired within --wait. COMMAND did not run.\n"
                 "122\tThe lock was lost before its release. The status of COMMAND is ignored. "
                 "With --held, OWNER did not hold the lock, and COMMAND did not run.\n"
                 "123\tThe cluster is unavailable or rejected the request. COMMAND did not run.\n"
                 "126\tCOMMAND could not be executed.\n"
                 "127\tCOMMAND was not found.\n"
                 "128+N\tCOMMAND was terminated by signal N."}};
// clang-format on
