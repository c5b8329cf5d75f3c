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

static const struct ctl_verb plan_verb = {
    .name = "plan", .usage = "COPY...", .args_min = 1, .args_max = INT_MAX, .run = run_plan,
    .options = OPTIONS(OPTION_UNTIL),
    .help = {
        .summary = "Show what can be recovered",
        .details = "Prints the contents of each COPY, the best combination of state and log, and which writes may "
                   "be missing. Each COPY is a backup or the data directory of a stopped node.",
        .examples = "holdfast recover plan backup.db"}};

#define ONE_LOSS "of --reject-loss and --accept-loss"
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
                 "original, and clients do not prefer it. This is the default for --until without --members."},
        OPTION_PAUSED,
        {"omit-command", "LIST",
         .help = "Leave out commands that no node can apply, and keep all other writes. LIST is a comma-separated "
                 "list of INDEX:N, for command N of log entry INDEX."},
        {"reject-loss", .only_one = ONE_LOSS, .help = "Create nothing if the copies are known to lack data."},
        {"accept-loss", .only_one = ONE_LOSS, .help = "Recover from such copies without a warning."},
        {"expect-index", "INDEX", OPTION_INTEGER, 0, INT64_MAX,
         .help = "Count it as a loss if the copies end before INDEX, such as the commit_index of a running node."},
        {"forget-users", .help = "Discard all users and passwords, for when you can no longer log in."}),
    .help = {
        .summary = "Create the first node of a new cluster",
        .details = "Writes the best state that the copies provide to DIR, and prints how to start that node and "
                   "join the other members. The new cluster supersedes the old one, whose nodes cannot rejoin it. "
                   "All sessions are closed, all locks are released, and fencing tokens and job IDs jump ahead.\n"
                   "If rows are intact in no copy, or a copy shows later writes that cannot be recovered, the command "
                   "lists the loss and warns. It starts no node, so read that list before you start one. In a script, "
                   "pass --reject-loss. A backup or a minority's directory alone shows no such loss.",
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
                 "5\tThe recovery would lose data, and --reject-loss was given.\n"
                 "7\tThe new data directory could not be written.\n"
                 "8\tA COPY is unusable, the copies do not contain a recoverable state, or a log entry "
                 "cannot be applied."}};
// clang-format on
