/* cmd_recover.c - the options and help of `holdfast recover`. node/cli/full/recovery.c does the work. */
#include "node/cli/backup/paused.h"
#include "node/cli/base/moment.h"
#include "node/cli/base/server_code.h"

static enum ctl_exit run_plan(struct ctl *ctl)
{
    return ctl->server != NULL ? ctl->server->recover_plan(ctl) : server_code_reject(ctl);
}

static enum ctl_exit run_apply(struct ctl *ctl)
{
    return ctl->server != NULL ? ctl->server->recover_apply(ctl) : server_code_reject(ctl);
}

// clang-format off
#define OPTION_UNTIL \
    {"until", "WHEN", \
     .help = "Recover the state at exactly WHEN, or fail (default: use the entire log). WHEN is a log index, " \
             MOMENT_TIME_FORMS ". A time keeps the writes that were acknowledged before it, and none that began " \
             "after it, by the leader's clock."}
#define ONE_LOSS "of --reject-loss and --accept-loss"
#define OPTIONS_OF_LOSS \
    {"accept-loss", .only_one = ONE_LOSS, .help = "Go on although the result lacks data, or may be wrong."}, \
    {"expect-index", "INDEX", OPTION_INTEGER, 0, INT64_MAX, \
     .help = "Count it as a loss if the copies end before INDEX, such as the commit_index of a running node."}, \
    {"omit-command", "LIST", \
     .help = "Leave out commands that no node can apply, and keep all other writes. LIST is a comma-separated " \
             "list of INDEX:N, for command N of log entry INDEX."}, \
    {"forget-users", .help = "Discard all users and passwords, for when you can no longer log in."}

static const struct ctl_verb plan_verb = {
    .name = "plan", .usage = "COPY...", .args_min = 1, .args_max = INT_MAX, .run = run_plan,
    .options = OPTIONS(OPTION_UNTIL, OPTIONS_OF_LOSS),
    .help = {
        .summary = "Show what can be recovered",
        .details = "Prints the contents of each COPY, the best combination of state and log, and which writes may "
                   "be missing. Each COPY is a backup or the data directory of a stopped node. This is the dry run "
                   "of 'recover apply', and exits with status 5 for the same losses.",
        .examples = "holdfast recover plan backup.db"}};

static const struct ctl_verb apply_verb = {
    .name = "apply", .usage = "COPY... --into DIR", .args_min = 1, .args_max = INT_MAX, .run = run_apply,
    .options = OPTIONS(
        {"into", "DIR", .help = "Create the new data directory here (required). DIR must be empty or not exist."},
        {"members", "LIST",
         .help = "Set the new members and their peer addresses, as a comma-separated list of [ID=]HOST:PORT. An "
                 "address without an ID keeps its ID in the copies. DIR becomes the first member (default: the node "
                 "of the first COPY, at its old address)."},
        OPTION_UNTIL,
        {"supersede",
         .help = "Make the new node dial the old members and stop them (default: old nodes stop when they find the "
                 "new cluster at a member's address)."},
        {"clone",
         .help = "Create an unrelated cluster, for a rehearsal or for staging. A clone never stops the nodes of the "
                 "original, and clients do not prefer it. It has neither the password of the settings nor audit_file, "
                 "and requires no TLS or peer authentication. This is the default for --until without --members."},
        OPTIONS_OF_LOSS,
        {"reject-loss", .only_one = ONE_LOSS, .help = "Has no effect. A loss is rejected by default."},
        OPTION_PAUSED),
    .help = {
        .summary = "Create the first node of a new cluster",
        .details = "Writes the best state that the copies provide to DIR, and prints how to start that node and "
                   "join the other members. The new cluster supersedes the old one, whose nodes cannot rejoin it. "
                   "All sessions are closed, fencing tokens and job IDs jump ahead, and the feature level rises to the "
                   "newest. Queues and schedules are paused until 'holdfast resume'.\n"
                   "Old locks stay held for their leases or session TTLs. If writes may be missing, or jobs were "
                   "active, the cluster also begins with a grace period of about one session TTL, in which it grants no "
                   "lock. If you have stopped the old clients, 'holdfast lock break holdfast:recovery' ends the grace "
                   "period and frees those locks.\n"
                   "The cluster keeps the latest settings that any COPY has, also with --until. A setting of the first "
                   "node overrides them, unless the old node had the same line.\n"
                   "Users from a backup or from --until are disabled. Unless the user default has all permissions and "
                   "uses the password of the node's settings, it gets all permissions and a new password, which is "
                   "written to DIR/default.password. The next 100 node IDs are skipped.\n"
                   "If rows are intact in no copy, or a copy shows later writes that cannot be recovered, the command "
                   "lists the loss and creates nothing. A backup or a minority's directory alone shows no such loss.",
        .examples = "holdfast recover apply backup.db --into data --members 1=192.0.2.1:7501"}};

const struct ctl_command recover_command = {
    .name = "recover", .group = GROUP_BACKUP, .run = ctl_run_verb, .args_min = 1, .args_max = INT_MAX,
    .is_local = true, .has_json = true,
    .verbs = VERBS(&plan_verb, &apply_verb),
    .help = {
        .summary = "Build a new cluster offline from data directories or backups",
        .details = "Use this command when a cluster has permanently lost its quorum. Each COPY is a backup or the "
                   "data directory of a stopped node, and its data is not modified. The state of one copy is "
                   "combined with the log of another if that recovers more writes. If every log or "
                   "state file is corrupt, their intact parts are combined, and the rows that are intact nowhere are "
                   "listed. That needs space for two state files in TMPDIR.",
        .is_offline = true,
        .exits = "0\tSuccess.\n"
                 "5\tThe result would lack data or may be wrong, and --accept-loss was not given.\n"
                 "7\tThe new data directory could not be written.\n"
                 "8\tA COPY is unusable, the copies do not contain a recoverable state, or a log entry "
                 "cannot be applied."}};
// clang-format on
