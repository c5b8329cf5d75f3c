/* commands.c - the table of subcommands, with their help. A command's verbs are in that command's own file.
 * After a change, run tests/docs/generate.py cli. The test test_help.py runs the examples in this order. */
#include "node/cli/commands.h"

#include <limits.h>
#include <string.h>

#define QUICK_TIMEOUT_MS 2000 /* Of commands that ask every node, one of which may be silent. */
#define OPTION_SOME_KEYS (OPTION_PREFIX | OPTION_MATCH | OPTION_DATABASE)
#define ARGS_ANY INT_MAX
#define BULK_TIMEOUT_MS 30000  /* For each step of what takes long anyway. */
#define SETUP_TIMEOUT_MS 60000 /* A node that joins must copy the data. */

#define HEALTH_EXITS                                                                                                   \
    "0\tThe cluster is healthy.\n"                                                                                     \
    "1\tThe cluster is available, but has a problem.\n"                                                                \
    "3\tThe cluster is unavailable.\n"                                                                                 \
    "5\tThe nodes rejected the login."
#define NODE_TIMEOUT_NOTE "Wait at most TIME for each node (default: 2 s)."
#define BULK_TIMEOUT_NOTE "Wait at most TIME for each step (default: 30 s)."
#define SOURCE_DATABASE_NOTE "Select only the keys of database N (default: all databases)."

// clang-format off
const struct ctl_command commands[] = {
    {.name = "set", .usage = "KEY VALUE", .group = GROUP_KEYS, .run = cmd_set, .args_min = 2, .args_max = 2,
     .options = OPTION_DATABASE | OPTION_OUTPUT | OPTION_TTL | OPTION_TYPE | OPTION_JSON | OPTION_NX | OPTION_XX,
     .help = {
         .summary = "Set a key to a value",
         .details = "If VALUE is '-', the value is read from standard input, byte for byte. Without --ttl the key does "
                    "not expire, and an existing TTL is removed.\n"
                    "Values are stored as text. Without --type, the Lua module infers the type from the text: it reads "
                    "2.1 as a number and 1.10 as a string.",
         .examples = "holdfast set greeting hello\n"
                     "holdfast set cache:report ready --ttl 10m --nx\n"
                     "printf '{\"replicas\": 3}' | holdfast set config - --json",
         .exits = "0\tThe key was set.\n"
                  "1\tThe condition of --nx or --xx was not met.\n"
                  "5\tThe cluster rejected the write, for example because VALUE is not valid for --type."}},

    {.name = "get", .usage = "KEY", .group = GROUP_KEYS, .run = cmd_get, .args_min = 1, .args_max = 1,
     .options = OPTION_DATABASE | OPTION_OUTPUT | OPTION_RAW,
     .help = {
         .summary = "Print the value of a key",
         .details = "A string is printed as it is. Other types are printed with one line for each element of a list, "
                    "member of a set, field and value of a hash, member and score of a sorted set, or ID, fields and "
                    "values of a stream entry. Tabs separate the strings of a line, and control characters appear as "
                    "\\xNN.\n"
                    "For these types, the JSON output has 'key', 'type' and 'value' as in 'holdfast export'; a stream "
                    "has only its entries. Use 'holdfast export' for a value that is too large for one reply.",
         .notes = {{OPTION_RAW, "Do not print a newline after the value, which must be a string."}},
         .examples = "holdfast get greeting\n"
                     "holdfast get config --raw > config.json",
         .exits = "0\tThe value was printed.\n"
                  "1\tThe key does not exist. Nothing is printed to standard output."}},

    {.name = "incr", .usage = "KEY [BY]", .group = GROUP_KEYS, .run = cmd_incr, .args_min = 1, .args_max = 2,
     .options = OPTION_DATABASE | OPTION_OUTPUT,
     .help = {
         .summary = "Add to an integer atomically and print the result",
         .details = "BY is an integer and may be negative (default: 1). A missing key counts as 0.",
         .examples = "holdfast incr builds\n"
                     "holdfast incr stock -5",
         .exits = "0\tThe key was incremented.\n"
                  "4\tThe outcome is unknown. The increment was applied once or not at all.\n"
                  "5\tThe cluster rejected the write, for example because the value is not an integer."}},

    {.name = "keys", .usage = "[PATTERN]", .group = GROUP_KEYS, .run = cmd_keys, .args_max = 1,
     .options = OPTION_DATABASE | OPTION_OUTPUT | OPTION_RAW,
     .help = {
         .summary = "List keys",
         .details = "PATTERN is a glob pattern that may use '*', '?' and '[a-z]' (default: all keys). Keys are printed "
                    "one per line, in no particular order. A key that is written during the scan may or may not appear.",
         .notes = {{OPTION_RAW, "Print control characters unchanged instead of as '\\xNN'."}},
         .examples = "holdfast keys 'cache:*'",
         .exits = "0\tThe scan finished, even if no key matched."}},

    {.name = "del", .usage = "KEY...\n--prefix TEXT\n--match PATTERN", .group = GROUP_KEYS, .run = cmd_del,
     .args_max = ARGS_ANY,
     .options = OPTION_DATABASE | OPTION_OUTPUT | OPTION_PREFIX | OPTION_MATCH | OPTION_DRY_RUN | OPTION_YES,
     .help = {
         .summary = "Delete keys and print how many were deleted",
         .details = "With --prefix or --match, the command first counts the matching keys. It then deletes them in "
                    "batches of up to 500, so the deletion is not atomic. On a terminal it asks for confirmation. In a "
                    "script it does not ask, but requires --yes if the selection could be every key.",
         .notes = {{OPTION_DRY_RUN, "Only count the keys that --prefix or --match selects."}},
         .examples = "holdfast del builds stock\n"
                     "holdfast del --prefix cache: --dry-run",
         .exits = "0\tAt least one key was deleted, or would be with --dry-run.\n"
                  "1\tNo key matched, or you declined the confirmation."}},

    {.name = "lock", .usage = "NAME [OPTION...] -- COMMAND [ARGUMENT...]", .group = GROUP_COORDINATION, .run = cmd_lock,
     .args_min = 1, .args_max = ARGS_ANY, .is_local = true, .verbs = lock_verbs,
     .options = OPTION_OUTPUT | OPTION_TTL | OPTION_WAIT | OPTION_SHARED | OPTION_PERMITS | OPTION_REASON,
     .help = {
         .summary = "Run a command under a lock, or inspect and break locks",
         .details = "Acquires the lock NAME, runs COMMAND, and releases the lock when COMMAND exits. COMMAND receives "
                    "the lock's name in HOLDFAST_LOCK and its fencing token in HOLDFAST_TOKEN. Signals are forwarded "
                    "to COMMAND. If holdfast is terminated while it waits for the lock, it leaves the wait queue.\n"
                    "The lock belongs to a session that holdfast renews in the background. If the session cannot be "
                    "renewed, COMMAND receives SIGTERM, and then SIGKILL before the session's TTL expires. COMMAND "
                    "therefore stops before another client can acquire the lock. If the lock is broken, COMMAND "
                    "receives SIGTERM, and SIGKILL after a quarter of the TTL (at most 2 s).\n"
                    "When the lock is lost, or holdfast is terminated or killed, all descendants of COMMAND are "
                    "stopped too, even those in another process group or session. This does not include processes "
                    "that run as another user or that a service such as at, Docker or systemd started for COMMAND. If "
                    "COMMAND exits by itself, its background processes keep running without the lock. A command that "
                    "is suspended with Ctrl-Z keeps the lock.",
         .notes = {{OPTION_TTL, "Set the session's TTL, from 100ms to 1d (default: 10 s)."},
                   {OPTION_OUTPUT, NULL}, {OPTION_REASON, NULL}},
         .examples = "holdfast lock deploy -- sh -c 'echo \"fencing token: $HOLDFAST_TOKEN\"'\n"
                     "holdfast lock builders --permits 1/4 --wait 5m -- uname -n",
         .exits = "N\tCOMMAND exited with status N.\n"
                  "121\tThe lock was not acquired within --wait. COMMAND did not run.\n"
                  "122\tThe lock was lost, and COMMAND was stopped.\n"
                  "123\tThe cluster is unavailable or rejected the request. COMMAND did not run.\n"
                  "126\tCOMMAND could not be executed.\n"
                  "127\tCOMMAND was not found.\n"
                  "128+N\tCOMMAND was terminated by signal N."}},

    {.name = "session", .group = GROUP_COORDINATION, .run = cmd_session, .args_min = 1, .args_max = 2,
     .options = OPTION_OUTPUT, .verbs = session_verbs,
     .help = {
         .summary = "List, inspect and close client sessions",
         .exits = "0\tSuccess.\n"
                  "5\tThe cluster rejected the request, for example because the session does not exist."}},

    {.name = "limit", .usage = "KEY --rate N [--per TIME]", .group = GROUP_COORDINATION, .run = cmd_limit,
     .args_min = 1, .args_max = 1, .options = OPTION_DATABASE | OPTION_OUTPUT | OPTION_RATE | OPTION_PER,
     .help = {
         .summary = "Count one request against a rate limit",
         .details = "Allows at most N requests for KEY in any window of length TIME, across all clients of the "
                    "cluster. The limit is shared with 'state.rate_limit' in Lua. A limit that is no longer used "
                    "expires automatically.",
         .examples = "holdfast limit alerts --rate 5 --per 1m && echo 'send the alert'",
         .exits = "0\tThe request is allowed.\n"
                  "1\tThe limit is exceeded. The output shows how long to wait."}},

    {.name = "wait", .usage = "KEY VALUE", .group = GROUP_COORDINATION, .run = cmd_wait, .args_min = 2, .args_max = 2,
     .options = OPTION_DATABASE, .is_local = true,
     .help = {
         .summary = "Wait until a key has a value",
         .details = "The command blocks on the server and does not poll. It may miss a value that the key holds only "
                    "briefly.",
         .notes = {{OPTION_TIMEOUT, "Wait at most TIME for the value (default: 30 s)."}},
         .examples = "holdfast wait greeting hello --timeout 5m",
         .exits = "0\tKEY has the value VALUE.\n"
                  "1\tThe timeout expired."}},

    {.name = "watch", .usage = "PREFIX", .group = GROUP_COORDINATION, .run = cmd_watch, .args_min = 1, .args_max = 1,
     .options = OPTION_DATABASE | OPTION_OUTPUT | OPTION_FROM | OPTION_INITIAL,
     .help = {
         .summary = "Print changes to the keys with a prefix as they happen",
         .details = "Prints one line for each change: the revision, the event and the key. An empty PREFIX selects all "
                    "keys. To resume an earlier watch, set --from to the last printed revision plus one. With "
                    "--initial, each key first appears with the event 'existing', in order. A line with the event "
                    "'listed' and an empty key ends that listing; resume only a watch that has printed it. "
 "The command keeps waiting while the cluster is unavailable.",
         .notes = {{OPTION_TIMEOUT, "Exit after TIME (default: run until interrupted)."}},
         .examples = "holdfast watch config --timeout 1s\n"
                     "holdfast watch config --initial --timeout 1s",
         .exits = "0\tThe timeout expired.\n"
                  "5\tThe history no longer includes the revision, the cluster has not reached the revision, or the "
                  "cluster was replaced. Read the keys again and start a new watch."}},

    {.name = "queue", .group = GROUP_JOBS, .run = cmd_queue, .args_min = 1, .args_max = ARGS_ANY,
     .options = OPTION_OUTPUT, .writes_once = true, .verbs = queue_verbs,
     .help = {
         .summary = "Put jobs into queues, run them and inspect them",
         .exits = "0\tSuccess.\n"
                  "1\tThe queue or the job does not exist.\n"
                  "5\tThe cluster rejected the request. The message gives the reason."}},

    {.name = "workflow", .group = GROUP_JOBS, .run = cmd_workflow, .args_min = 1, .args_max = ARGS_ANY,
     .options = OPTION_OUTPUT, .writes_once = true, .verbs = workflow_verbs,
     .help = {
         .summary = "Inspect, signal and repair the runs of workflows",
         .exits = "0\tSuccess.\n"
                  "1\tThe run does not exist.\n"
                  "5\tThe cluster rejected the request. The message gives the reason."}},

    {.name = "schedule", .group = GROUP_JOBS, .run = cmd_schedule, .args_min = 1, .args_max = ARGS_ANY,
     .options = OPTION_OUTPUT, .writes_once = true, .verbs = schedule_verbs,
     .help = {
         .summary = "Put jobs on a cron schedule, or run a task once per period",
         .exits = "0\tSuccess.\n"
                  "1\tThe schedule does not exist.\n"
                  "5\tThe cluster rejected the request. The message gives the reason."}},

    {.name = "status", .usage = "[--watch [TIME] | --wait TIME]", .group = GROUP_MONITORING, .run = cmd_status,
     .args_max = 1, .options = OPTION_OUTPUT | OPTION_WATCH | OPTION_WAIT, .timeout_ms = QUICK_TIMEOUT_MS,
     .help = {
         .summary = "Show the state of every node and any problems",
         .details = "Queries the nodes in --nodes and all other members in parallel, and works without a leader. The "
                    "output has a summary, problems (marked '!'), notes (marked '-'), a table of nodes, and advice. "
                    "The table includes these columns:\n"
                    "LAG\tCommitted log entries that the node has not applied yet.\n"
                    "UPTIME\tTime since the node started.\n"
                    "HEARD\tTime since the leader last received a message from the node.\n"
                    "FREE\tFree space on the node's disk.",
         .notes = {{OPTION_TIMEOUT, NODE_TIMEOUT_NOTE},
                   {OPTION_WAIT, "Wait at most TIME until the cluster is healthy and every joining node is a voter. "
                                 "The exit status is 0 only if that happens."}},
         .examples = "holdfast status\n"
                     "holdfast status --wait 1m\n"
                     "holdfast status --output json",
         .exits = HEALTH_EXITS}},

    {.name = "check", .usage = "", .group = GROUP_MONITORING, .run = cmd_check,
     .options = OPTION_OUTPUT | OPTION_QUICK, .timeout_ms = QUICK_TIMEOUT_MS,
     .help = {
         .summary = "Verify that the nodes are consistent and their files intact",
         .details = "Runs the checks of 'holdfast status'. It also verifies that the nodes agree on the members, that "
                    "no node has a gap between its state file and its log, that all nodes have the same state at one "
                    "log index, and that every state file is intact.\n"
                    "Each node reads its entire state file while it continues to serve requests. The command shows "
                    "the progress.",
         .notes = {{OPTION_TIMEOUT, NODE_TIMEOUT_NOTE}},
         .examples = "holdfast check\n"
                     "holdfast check --quick",
         .exits = HEALTH_EXITS}},

    {.name = "ping", .usage = "", .group = GROUP_MONITORING, .run = cmd_ping,
     .options = OPTION_OUTPUT, .timeout_ms = QUICK_TIMEOUT_MS,
     .help = {
         .summary = "Measure the response time of each node in --nodes",
         .notes = {{OPTION_TIMEOUT, NODE_TIMEOUT_NOTE}},
         .examples = "holdfast ping",
         .exits = "0\tEvery node responded.\n"
                  "3\tA node did not respond.\n"
                  "5\tA node rejected the login."}},

    {.name = "slow", .usage = "[COUNT]", .group = GROUP_MONITORING, .run = cmd_slow, .args_max = 1,
     .options = OPTION_OUTPUT, .timeout_ms = QUICK_TIMEOUT_MS,
     .help = {
         .summary = "Show recent slow requests and their slowest phase",
         .details = "Fetches the last COUNT slow requests from each node in --nodes (default: 10, at most 1000), and "
                    "prints them newest first. Each node records the requests of its own clients that take longer "
                    "than the setting slowlog_log_slower_than.\n"
                    "A line shows the time, the total duration, the slowest phase and its duration, the node, and the "
                    "start of the request. JSON output has every phase, in microseconds. The phases are:\n"
                    "queue\tWaiting in the node that received the request.\n"
                    "leader\tWaiting for a leader during an election or a failover.\n"
                    "forward\tForwarding the request to the leader.\n"
                    "sync\tWaiting for the leader's fsync.\n"
                    "replication\tWaiting for a majority to store the entry.\n"
                    "apply\tApplying the entry.\n"
                    "round\tConfirming leadership for a read.\n"
                    "read\tExecuting the read.",
         .notes = {{OPTION_TIMEOUT, NODE_TIMEOUT_NOTE}},
         .examples = "holdfast slow 20",
         .exits = "0\tEvery node responded.\n"
                  "3\tA node did not respond."}},

    {.name = "member", .group = GROUP_ADMINISTRATION, .run = cmd_member, .args_min = 1, .args_max = 3,
     .options = OPTION_OUTPUT | OPTION_DRY_RUN | OPTION_FORCE, .verbs = member_verbs,
     .help = {
         .summary = "List and change the members of the cluster",
         .details = "A membership change prints the member list before and after the change. The cluster rejects a "
                    "change that would cost it its quorum.",
         .exits = "0\tSuccess.\n"
                  "5\tThe cluster rejected the change. The message gives the reason."}},

    {.name = "leader", .group = GROUP_ADMINISTRATION, .run = cmd_leader, .args_min = 1, .args_max = 2,
     .options = OPTION_OUTPUT | OPTION_DRY_RUN, .verbs = leader_verbs,
     .help = {
         .summary = "Transfer leadership to another node",
         .exits = "0\tSuccess.\n"
                  "5\tThe cluster rejected the transfer. The message gives the reason."}},

    {.name = "drain", .usage = "NODE", .group = GROUP_ADMINISTRATION, .run = cmd_drain, .args_min = 1, .args_max = 1,
     .options = OPTION_DRY_RUN | OPTION_FORCE, .timeout_ms = DRAIN_TIMEOUT_MS,
     .help = {
         .summary = "Shut a node down cleanly",
         .details = "The node transfers leadership if it is the leader, finishes the requests in flight, and exits. It "
                    "remains a member. Its clients must reconnect to the other nodes.\n" CTL_HELP_NODE,
         .notes = {{OPTION_FORCE, "Drain the node even if the cluster loses its quorum."}},
         .examples = "holdfast drain n2 --dry-run\n"
                     "holdfast drain n2",
         .exits = "0\tThe node has exited.\n"
                  "4\tThe node did not exit within the timeout. It may still exit.\n"
                  "5\tThe drain was rejected, for example because the cluster would lose its quorum or another drain "
                  "is in progress."}},

    {.name = "rolling-restart", .usage = "[OPTION...] -- COMMAND [ARGUMENT...]", .group = GROUP_ADMINISTRATION,
     .run = cmd_rolling_restart, .args_min = 1, .args_max = ARGS_ANY, .is_local = true,
     .options = OPTION_RESTART | OPTION_WAIT | OPTION_QUICK | OPTION_DRY_RUN | OPTION_FORCE,
     .help = {
         .summary = "Restart all nodes, one at a time",
         .details = "Drains a node, runs COMMAND to start it, and waits until all nodes are healthy again. The leader "
                    "comes last. COMMAND receives the node's ID, client address and host in HOLDFAST_NODE_ID, "
                    "HOLDFAST_NODE_ADDRESS and HOLDFAST_NODE_HOST.\n"
                    "Before the first drain, holdfast checks the nodes, the quorum and your permissions. It also runs "
                    "COMMAND once for each running node, to find failures such as a rejected SSH login. COMMAND must "
                    "then do nothing and exit with 0, as 'systemctl start' does.\n"
                    "After Ctrl-C, the current node is finished first. A second Ctrl-C aborts.",
         .notes = {{OPTION_WAIT, "Wait at most TIME for a node to become healthy after COMMAND (default: 2 min)."},
                   {OPTION_TIMEOUT, "Stop COMMAND if it runs for longer than TIME (default: 10 min)."},
                   {OPTION_QUICK, "Do not try COMMAND on the running nodes first."},
                   {OPTION_DRY_RUN, "Check the cluster and print the order, but do not run COMMAND."},
                   {OPTION_FORCE, "Restart the nodes even if the cluster loses its quorum meanwhile."}},
         .examples = "holdfast rolling-restart --dry-run -- true\n"
                     "holdfast rolling-restart --restart -- sh restart-node.sh",
         .exits = "0\tAll nodes were restarted.\n"
                  "1\tA check, a restart or a write failed. The message names any node that is down.\n"
                  "2\tThe arguments are invalid, or COMMAND was not found. Nothing was done."}},

    {.name = "setup", .group = GROUP_ADMINISTRATION, .run = cmd_setup, .args_min = 1, .args_max = ARGS_ANY,
     .options = OPTION_DAYS | OPTION_INTO | OPTION_FORCE, .timeout_ms = SETUP_TIMEOUT_MS, .is_local = true,
     .verbs = setup_verbs,
     .help = {
         .summary = "Set up the machines of a cluster with TLS and a password",
         .details = "'create' makes the directory DIR, with one bundle for each machine. 'install' installs a bundle "
                    "on its machine. Later changes to DIR make new bundles, and never contact the cluster. See "
                    "docs/operating/setup.md.\n"
                    "HOST is a host name or an IP address, optionally with a port (default: 7401). The node also uses "
                    "that port plus 100 for its peers, and that port plus 200 for the web UI.",
         .exits = "0\tThe command succeeded. A node may still be waiting for a quorum.\n"
                  "1\tThe node exited after it was started.\n"
                  "3\tThe node could not join, because the cluster is unavailable.\n"
                  "5\tThe cluster rejected the node or the login.\n"
                  "7\tA file could not be written, or the node could not be started.\n"
                  "8\tThe directory or the bundle is unusable, or does not fit this machine.\n"
                  "9\tThe node was not ready within --timeout. It keeps running."}},

    {.name = "cert", .group = GROUP_ADMINISTRATION, .run = cmd_cert, .args_min = 1, .args_max = ARGS_ANY,
     .options = OPTION_DAYS, .is_local = true, .verbs = cert_verbs,
     .help = {
         .summary = "Create a CA and TLS certificates for nodes and users",
         .details = "All files are stored in the directory DIR. To renew a node's or a user's certificate, run the "
                    "same command again.\n"
                    "To use TLS with any holdfast command, set HOLDFAST_CA to the path of ca.crt. To present a client "
                    "certificate, also set HOLDFAST_CERT and HOLDFAST_KEY.",
         .is_offline = true,
         .exits = "0\tThe certificate and its key were written.\n"
                  "7\tA file could not be written.\n"
                  "8\tThe CA is missing, invalid or expired, or 'cert authority' found an existing CA."}},

    {.name = "backup", .usage = "FILE\nDIR [--keep N]", .group = GROUP_BACKUP, .run = cmd_backup,
     .args_min = 1, .args_max = ARGS_ANY, .options = OPTION_OUTPUT | OPTION_KEEP | OPTION_FORCE,
     .timeout_ms = BULK_TIMEOUT_MS, .is_local = true, .verbs = backup_verbs,
     .help = {
         .summary = "Back up a running cluster, or verify a backup",
         .details = "Fetches a consistent copy of all data, from a follower if possible. The copy includes every write "
                    "that was acknowledged before the command started. If the target is an existing directory, the "
                    "file is named after the current time in UTC.\n"
                    "A backup is an SQLite file. It gets its final name only after verification and fsync. The "
                    "command replaces or removes only earlier backups of the same cluster and feature level.",
         .notes = {{OPTION_TIMEOUT, BULK_TIMEOUT_NOTE},
                   {OPTION_FORCE, "Back up even if the cluster has no leader. The backup may be stale."}},
         .examples = "holdfast backup backup.db\n"
                     "mkdir -p backups && holdfast backup backups --keep 7",
         .exits = "0\tThe backup was written.\n"
                  "3\tNo node could provide a backup.\n"
                  "7\tThe file could not be written."}},

    {.name = "restore", .usage = "FILE", .group = GROUP_BACKUP, .run = cmd_restore, .args_min = 1, .args_max = 1,
     .options = OPTION_SOME_KEYS | OPTION_OUTPUT | OPTION_REPLACE | OPTION_SKIP | OPTION_DRY_RUN,
     .timeout_ms = BULK_TIMEOUT_MS, .is_local = true,
     .help = {
         .summary = "Restore all keys or selected keys from a backup",
         .details = "A full restore requires a cluster without keys, and is atomic. Fencing tokens jump ahead, so "
                    "that tokens from before the restore are not reused.\n"
                    "With --prefix, --match or --database, the selected keys are added to any cluster. Each key is "
                    "written atomically, and existing keys are kept unless you use --replace.\n"
                    "Keys get the TTL that remained when the backup was made, counted from the start of the restore. "
                    "Users, sessions, locks, rate limits and circuit breakers are not restored.\n"
                    "Queues, workflows and schedules are restored after the keys, each atomically. --prefix and "
                    "--match select them by name, and --database leaves them out. A full restore requires a cluster "
                    "that has none, unless you use --replace.",
         .notes = {{OPTION_TIMEOUT, BULK_TIMEOUT_NOTE}, {OPTION_DATABASE, SOURCE_DATABASE_NOTE}},
         .examples = "holdfast restore backup.db --prefix config --replace",
         .exits = "0\tThe keys were restored.\n"
                  "1\tThe backup has no matching key.\n"
                  "4\tThe restore was interrupted. Run the same command again.\n"
                  "8\tFILE is unreadable or corrupt."}},

    {.name = "export", .usage = "[FILE]", .group = GROUP_BACKUP, .run = cmd_export, .args_max = 1,
     .options = OPTION_SOME_KEYS | OPTION_BACKUP, .timeout_ms = BULK_TIMEOUT_MS, .is_local = true,
     .help = {
         .summary = "Write keys and jobs as JSON Lines",
         .details = "Writes one JSON object per key to FILE (default: standard output). An object has the fields "
                    "'key', 'type' and 'value', and may have 'ttl_ms' and 'database'. Bytes that are not valid UTF-8 "
                    "appear as '{\"hex\":\"00ff\"}'. Rate limits and circuit breakers are not exported.\n"
                    "Queues, jobs, workflows, steps and schedules follow as objects with the field 'record'. --prefix "
                    "and --match select them by name, and --database leaves them out.\n"
                    "The export is a consistent snapshot. To get one, the command fetches a backup into TMPDIR "
                    "(default: /var/tmp).",
         .notes = {{OPTION_TIMEOUT, BULK_TIMEOUT_NOTE}, {OPTION_DATABASE, SOURCE_DATABASE_NOTE}},
         .examples = "holdfast export keys.jsonl\n"
                     "holdfast export --backup backup.db --prefix config",
         .exits = "0\tThe keys were exported.\n"
                  "7\tThe output could not be written.\n"
                  "8\tThe file of --backup is unreadable or corrupt."}},

    {.name = "import", .usage = "SOURCE", .group = GROUP_BACKUP, .run = cmd_import, .args_min = 1, .args_max = 1,
     .options = OPTION_SOME_KEYS | OPTION_OUTPUT | OPTION_REPLACE | OPTION_SKIP | OPTION_DRY_RUN | OPTION_TTL |
                OPTION_EMPTY_VALUES | OPTION_SHARD,
     .timeout_ms = BULK_TIMEOUT_MS, .is_local = true,
     .help = {
         .summary = "Import keys from JSON Lines, Redis, etcd or Consul",
         .details = "The entire source is read and validated before any key is written. Each key is written "
                    "atomically, to the same database number as in the source. Existing keys are kept unless you use "
                    "--replace. The same holds for each queue, workflow and schedule of an export. TTLs keep running "
                    "during the import.\n"
                    "A key that cannot be copied intact stops the import unless you use --skip. The output lists "
                    "what was left out, with counts and examples. SOURCE is one of:\n"
                    "FILE, -\tJSON Lines in the format of 'holdfast export', in which only 'key' and 'value' are "
                    "required, or the output of 'etcdctl get --prefix \"\" -w json' or 'consul kv export'. A '-' "
                    "reads standard input.\n"
                    "dump.rdb, FILE.aof, appendonlydir\tRedis or Valkey data files. An RDB file or AOF may come from "
                    "standard input. Requires redis-server or valkey-server in PATH.\n"
                    "redis://HOST[:PORT][/DATABASE]\tA running Redis or Valkey server, or any node of a Redis Cluster, "
                    "which is imported as a whole. Put its password in REDISCLI_AUTH, or write 'USER:PASSWORD@' "
                    "before HOST.\n"
                    "rediss://HOST[:PORT][/DATABASE]\tThe same over TLS. REDIS_CA names the CA file (default: the "
                    "system's CAs). REDIS_CERT and REDIS_KEY name a client certificate and its key.",
         .notes = {{OPTION_TIMEOUT, BULK_TIMEOUT_NOTE}, {OPTION_DATABASE, SOURCE_DATABASE_NOTE},
                   {OPTION_TTL, "Give this TTL to etcd keys that have a lease. Other sources reject this option."}},
         .examples = "holdfast import keys.jsonl --dry-run\n"
                     "holdfast import keys.jsonl --replace",
         .exits = "0\tThe keys were imported.\n"
                  "1\tThe source has no matching key.\n"
                  "2\tAn option does not apply to this source, or conflicts with its URL.\n"
                  "4\tThe import was interrupted. Run the same command again.\n"
                  "8\tSOURCE is unreadable, invalid or incomplete."}},

    {.name = "recover", .group = GROUP_BACKUP, .run = cmd_recover, .args_min = 1, .args_max = ARGS_ANY,
     .options = OPTION_OUTPUT | OPTION_INTO | OPTION_MEMBERS | OPTION_UNTIL | OPTION_FORGET_USERS,
     .is_local = true, .verbs = recover_verbs,
     .help = {
         .summary = "Build a new cluster offline from data directories or backups",
         .details = "Use this command when a cluster has permanently lost its quorum. Each COPY is a backup or the "
                    "data directory of a stopped node, and its data is not modified. The state of one copy is combined "
                    "with the log of another if that recovers more writes.",
         .is_offline = true,
         .exits = "0\tSuccess.\n"
                  "7\tThe new data directory could not be written.\n"
                  "8\tA COPY is unusable, or the copies do not contain a recoverable state."}},

    {.name = "bridge", .usage = "PROTOCOL PID", .group = GROUP_OTHER, .run = cmd_bridge, .args_min = 2, .args_max = 2,
     .is_local = true,
     .help = {
         .summary = "Serve the Lua module in a host without C modules",
         .details = "The Lua module runs this command by itself. The command starts a background process that talks "
                    "to the cluster for process PID, unless one is running, and prints the paths of two pipes to it. "
                    "The background process exits when process PID does. PROTOCOL is the version of the protocol on "
                    "the pipes.",
         .is_offline = true,
         .examples = "holdfast bridge 1 $$",
         .exits = "0\tThe paths were printed.\n"
                  "2\tThis program does not speak PROTOCOL.\n"
                  "3\tThe background process could not be started or reached."}},

    {.name = "supervise", .usage = "PROTOCOL PID DIR [OPTION...] -- COMMAND [ARGUMENT...]", .group = GROUP_OTHER,
     .run = cmd_supervise, .args_min = 4, .args_max = ARGS_ANY, .options = OPTION_GRACE, .is_local = true,
     .help = {
         .summary = "Run a command for the Lua module, until a deadline",
         .details = "The Lua module runs this command by itself, for the 'execute' function of a lock, a job or a "
                    "workflow step. Process PID keeps writing to a file in DIR how long its hold is certain to last. "
                    "COMMAND and its descendants are stopped before that time, or when process PID exits. The "
                    "results are written to DIR. PROTOCOL is the version of the format of these files.",
         .is_offline = true,
         .examples = "mkdir run; holdfast supervise 1 $$ run -- true; cat run/result",
         .exits = "0\tCOMMAND has ended or was not started, and the results were written.\n"
                  "2\tThis program does not speak PROTOCOL.\n"
                  "8\tProcess PID or DIR does not exist."}},

    {.name = "completion", .usage = "bash|zsh", .group = GROUP_OTHER, .run = cmd_completion,
     .args_min = 1, .args_max = 1, .is_local = true, .choices = "bash zsh",
     .help = {
         .summary = "Print the completion script for bash or zsh",
         .is_offline = true,
         .examples = "source <(holdfast completion bash)",
         .exits = "0\tThe script was printed."}},

    {.name = "help", .usage = "[COMMAND [SUBCOMMAND]]", .group = GROUP_OTHER, .run = cmd_help, .args_max = 2,
     .is_local = true,
     .help = {
         .summary = "Show the list of commands, or the help of one command",
         .is_offline = true,
         .examples = "holdfast help lock\n"
                     "holdfast help member replace",
         .exits = "0\tThe help was printed.\n"
                  "2\tThe command does not exist."}},
};
// clang-format on

const size_t n_commands = sizeof commands / sizeof *commands;

const struct ctl_command *find_command(const char *name)
{
    for (size_t i = 0; i < n_commands; i++) {
        if (strcmp(commands[i].name, name) == 0)
            return &commands[i];
    }
    ctl_say(CTL_USAGE, "unknown command '%s'; run 'holdfast help' for a list", name);
    return NULL;
}

uint64_t command_options(const struct ctl_command *command)
{
    uint64_t options = command->options;
    for (const struct ctl_verb *v = command->verbs; v != NULL && v->name != NULL; v++)
        options |= v->options;
    return options;
}
