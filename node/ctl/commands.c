/* commands.c - the table of subcommands, with their help. */
#include "node/ctl/commands.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#define QUICK_TIMEOUT_MS 2000 /* Of commands that ask every node, one of which may be silent. */
#define OPTION_SOME_KEYS (OPTION_PREFIX | OPTION_MATCH | OPTION_DATABASE)
#define ARGS_ANY INT_MAX
#define BULK_TIMEOUT_MS 30000  /* For each step of what takes long anyway. */
#define DRAIN_TIMEOUT_MS 15000 /* More than a node takes to finish what is in flight. */

const struct command commands[] = {
    {"status", "", "What every node says of itself, and what is wrong",
     "The first line sums up; then what is wrong (!) or worth knowing (-), in words; then a line for each node: those\n"
     "of --nodes and those that the cluster has besides. All are asked at the same time.\n"
     "  LAG      entries it has yet to apply      HEARD    how long ago the leader heard from it\n"
     "  UPTIME   since it was started             FREE     space on its disk\n"
     "Exit status 0 when all is well, 1 when the cluster serves but something is wrong, 3 when it does not serve.",
     OPTION_OUTPUT | OPTION_WATCH, 0, 1, QUICK_TIMEOUT_MS, false, cmd_status},
    {"check", "", "Whether all nodes hold the same, and their files are whole",
     "What status looks at, and besides: do the nodes agree on the members, does the log of each join its state file,\n"
     "have all the same state at one index of the log, and is each state file whole. The nodes read their files "
     "beside\n"
     "their work; that takes about a second for each GiB (--quick leaves it out), and what is left is told.\n"
     "Exit status 0 when nothing is wrong, 1 when something is, 3 when the cluster does not serve.",
     OPTION_OUTPUT | OPTION_QUICK, 0, 0, QUICK_TIMEOUT_MS, false, cmd_check},
    {"ping", "", "Whether every node answers, and how fast", "Exit status 3 when one does not.", OPTION_OUTPUT, 0, 0,
     QUICK_TIMEOUT_MS, false, cmd_ping},
    {"slow", "[COUNT]", "The slow requests of all nodes, and what took the time",
     "The last COUNT (10) that each node has noted for its own clients, newest first: when, how long it took, which "
     "part of\nthat was the longest and how long, where, and the request, shortened. The parts: queue (in that node), "
     "leader (there\nwas none, or another took over), forward (the way to the leader), sync (the leader's disk), "
     "replication (the\nmajority), apply, round (is the leader still leader?), read. --output json has all of them, in "
     "microseconds. What\ncounts as slow is the setting slowlog_log_slower_than.\nExit status 3 when a node does not "
     "answer.",
     OPTION_OUTPUT, 0, 1, QUICK_TIMEOUT_MS, false, cmd_slow},
    {"get", "KEY", "Print the value of KEY",
     "A newline follows the value unless --raw is given. A missing key is exit status 1 and prints nothing.",
     OPTION_DATABASE | OPTION_OUTPUT | OPTION_RAW, 1, 1, 0, false, cmd_get},
    {"set", "KEY VALUE", "Store VALUE under KEY",
     "VALUE - is read from standard input, every byte of it. Without --ttl the key stays; a TTL it had is dropped.\n"
     "What is stored is text: Lua reads 2.1 as a number and 1.10 as a string, unless --type says what it is. A value "
     "that\n"
     "is not of its type is refused (exit status 5). Exit status 1 when --nx or --xx forbids it.",
     OPTION_DATABASE | OPTION_OUTPUT | OPTION_TTL | OPTION_TYPE | OPTION_JSON | OPTION_NX | OPTION_XX, 2, 2, 0, false,
     cmd_set},
    {"incr", "KEY [BY]", "Add the integer BY (1) to the one under KEY and print it",
     "A missing key counts as 0. When the outcome is unknown (exit status 4) it may have been added once, never twice.",
     OPTION_DATABASE | OPTION_OUTPUT, 1, 2, 0, false, cmd_incr},
    {"del", "KEY...", "Delete keys and print how many there were",
     "With --prefix or --match instead of keys it counts them first, and on a terminal asks; elsewhere only\n"
     "deleting every key takes --yes. They go a few hundred at a time, not at one instant.\n"
     "Exit status 1 when there was none of them, or the answer was no.",
     OPTION_DATABASE | OPTION_OUTPUT | OPTION_PREFIX | OPTION_MATCH | OPTION_DRY_RUN | OPTION_YES, 0, ARGS_ANY, 0,
     false, cmd_del},
    {"keys", "[PATTERN]", "Print the keys, or those that match a pattern of * ? [a-z]",
     "Keys are printed as they are found, one a line, in no order; control characters appear as \\xNN unless --raw is\n"
     "given. Keys written meanwhile may or may not appear.",
     OPTION_DATABASE | OPTION_OUTPUT | OPTION_RAW, 0, 1, 0, false, cmd_keys},
    {"member", "VERB...", "List the members, change them",
     "  member list                       who they are\n"
     "  member token [SECONDS]            a secret for holdfastd --join ... --join-token\n"
     "  member add HOST:PORT              take a node in as a learner, by its peer address\n"
     "  member promote NODE               a learner that has caught up gets its vote\n"
     "  member demote NODE                and loses it\n"
     "  member remove NODE                it leaves for good and ends\n"
     "  member replace OLD [NEW]          the learner NEW, or the only one there is, takes the place of OLD\n"
     "  member update-address NODE HOST:PORT\n"
     "  member relocate                   the same for all of --nodes that have moved; needs no leader\n"
     "NODE is n1, 1 or HOST:PORT, its address for clients or for peers. Shows the members before and after. A refusal "
     "is\n"
     "exit status 5, with the reason.",
     OPTION_OUTPUT | OPTION_DRY_RUN | OPTION_FORCE, 1, 3, 0, false, cmd_member},
    {"leader", "transfer [NODE]", "Hand leadership over, to NODE or to whoever is furthest along",
     "NODE is n1, 1 or HOST:PORT. Shows the members before and after.", OPTION_OUTPUT | OPTION_DRY_RUN, 1, 2, 0, false,
     cmd_leader},
    {"drain", "NODE", "Let a node hand over, finish what is in flight, and end",
     "NODE is n1, 1 or HOST:PORT. Its clients go on at the others. Refused (exit status 5) when the cluster would\n"
     "stand still without it: another voter is down, or there are only two. Exit status 4: it has not ended in time.",
     OPTION_DRY_RUN | OPTION_FORCE, 1, 1, DRAIN_TIMEOUT_MS, false, cmd_drain},
    {"backup", "FILE", "Fetch a copy of all data while the cluster serves; verify one",
     "  backup FILE              from a follower if there is one, with all that was acknowledged before\n"
     "  backup FOLDER            the same, named by its time in UTC; --keep removes the oldest\n"
     "  backup verify FILE...    check every page and row; needs no cluster\n"
     "It is an SQLite file, and gets its name when it is checked and synced. Only earlier backups of the same cluster\n"
     "are replaced or removed. --force takes one from a cluster without a leader. --timeout (30s) is for each step.\n"
     "Exit status 3 when no node could make one, 7 when it cannot be written, 8 when a FILE is not whole.",
     OPTION_OUTPUT | OPTION_KEEP | OPTION_FORCE, 1, ARGS_ANY, BULK_TIMEOUT_MS, true, cmd_backup},
    {"restore", "FILE", "Put a backup into an empty cluster, or some of its keys into any",
     "Alone it fills a cluster that has no keys, at one instant or not at all; fencing tokens leap ahead. With "
     "--prefix,\n"
     "--match or --database it adds those keys, each whole, and keeps what is there unless --replace is given.\n"
     "Keys get the time to live that they had left. Users, sessions, locks, limits and breakers are not restored.\n"
     "Exit status 1 when there was no such key, 8 when FILE is not whole, 4 when it was broken off: run it again.",
     OPTION_SOME_KEYS | OPTION_OUTPUT | OPTION_REPLACE | OPTION_SKIP | OPTION_DRY_RUN, 1, 1, BULK_TIMEOUT_MS, true,
     cmd_restore},
    {"export", "[FILE]", "Write the keys of all databases as lines of JSON",
     "  {\"key\":\"jobs\",\"type\":\"list\",\"value\":[\"a\",\"b\"],\"ttl_ms\":60000,\"database\":1}\n"
     "To FILE, else to standard output. All are of one instant: a backup is fetched into $TMPDIR (/var/tmp) for it.\n"
     "Bytes that are not UTF-8 appear as {\"hex\":\"00ff\"}. Limits and breakers are left out.",
     OPTION_SOME_KEYS | OPTION_BACKUP, 0, 1, BULK_TIMEOUT_MS, true, cmd_export},
    {"import", "SOURCE", "Add keys from lines of JSON, from Redis or from etcd",
     "  FILE, -                            lines as export writes them; only key and value are needed\n"
     "  FILE, -                            what etcdctl get --prefix '' -w json prints; only leased keys get --ttl\n"
     "  dump.rdb, FILE.aof, appendonlydir  Redis's files; needs redis-server or valkey-server in PATH\n"
     "  redis://HOST[:PORT][/DATABASE]     a Redis that runs; its password in $REDISCLI_AUTH, or USER:PASSWORD@\n"
     "  rediss://HOST[:PORT][/DATABASE]    by TLS; files in $REDIS_CA (else the system's), $REDIS_CERT, $REDIS_KEY\n"
     "All is read and checked before anything is written. Each key is written whole, into the database that it was "
     "in;\n"
     "keys that are there are kept unless --replace is given. Sets, sorted sets and streams stop it, unless --skip "
     "is.\n"
     "Exit status 1 when it has no such key, 8 when SOURCE cannot be used, 4 when it was broken off: run it again.",
     OPTION_SOME_KEYS | OPTION_OUTPUT | OPTION_REPLACE | OPTION_SKIP | OPTION_DRY_RUN | OPTION_TTL, 1, 1,
     BULK_TIMEOUT_MS, true, cmd_import},
    {"recover", "VERB COPY...", "Make a new cluster of data directories or backups, offline",
     "  recover plan COPY...               what each holds, which is best, what may be missing\n"
     "  recover apply COPY... --into DIR   make the best the first node of a new cluster\n"
     "A COPY is the data directory of a stopped node, or a backup; its data stays as it is. The state of one is\n"
     "combined with the log of another where that leads further. DIR becomes the first of --members, and the others\n"
     "join it; without --members it is the node of the first COPY, where that was. The cluster has a new identity,\n"
     "so old members cannot come back into it. Sessions end and locks are free; fencing tokens leap ahead.",
     OPTION_OUTPUT | OPTION_INTO | OPTION_MEMBERS | OPTION_UNTIL | OPTION_FORGET_USERS, 1, ARGS_ANY, 0, true,
     cmd_recover},
    {"cert", "VERB DIR...", "Make an authority, and certificates for nodes and users",
     "  cert authority DIR         ca.crt, which everybody gets, and ca.key, which nobody does\n"
     "  cert node DIR ID HOST...   node-ID.crt and .key; HOST: each name and address that clients use for it\n"
     "  cert user DIR NAME         user-NAME.crt and .key, for nodes with tls_client_certs\n"
     "All files are in DIR. Making a node's or a user's again renews it; an authority is never written over.\n"
     "Every command speaks TLS when $HOLDFAST_CA names ca.crt, and shows $HOLDFAST_CERT with $HOLDFAST_KEY.",
     OPTION_DAYS, 1, ARGS_ANY, 0, true, cmd_cert},
    {"lock", "NAME -- COMMAND...", "Run a command while holding a lock; list, show, break locks",
     "  lock NAME -- COMMAND [ARGUMENT...]  wait for the lock and run the command under it\n"
     "  lock list [PATTERN]                 the locks that are held\n"
     "  lock info NAME                      who holds it, and who waits; times in ms, left -1: no limit\n"
     "  lock break NAME                     put out whoever holds it\n"
     "The command finds the lock's name in HOLDFAST_LOCK and its fencing token in HOLDFAST_TOKEN. Signals are passed "
     "on\n"
     "to it. Should the lock be lost, it gets TERM, and KILL before another can hold the lock: at the latest when the\n"
     "session's time (--ttl, 10s) since it was last renewed is over. Broken by hand, it has a quarter of that, 2s at\n"
     "most. All that it has started ends with it, then and when it is told to end or killed, in whatever session: but "
     "not\n"
     "what runs as another user, or was started by others on request (at, docker, systemd). What it leaves behind "
     "when\n"
     "it ends by itself goes on, without the lock. Who is told to end while it waits leaves the queue.\n"
     "A command that is stopped with Ctrl-Z keeps the lock.\n"
     "Exit status: the command's own; 128 and the signal that ended it; 121 the lock was not free in time; 122 it was\n"
     "lost; 123 the cluster is unavailable or refuses; 126 the command cannot be run; 127 there is no such command.",
     OPTION_OUTPUT | OPTION_TTL | OPTION_WAIT | OPTION_SHARED | OPTION_PERMITS | OPTION_REASON, 1, ARGS_ANY, 0, true,
     cmd_lock},
    {"session", "VERB [ID]", "List, show and close the sessions of clients",
     "  session list       all of them\n"
     "  session info ID    what one owns\n"
     "  session close ID   end it: its locks become free\n"
     "ttl, left (until it ends) and age are in ms.",
     OPTION_OUTPUT, 1, 2, 0, false, cmd_session},
    {"limit", "KEY", "Count one more of KEY, unless that is too many",
     "--rate of them at most in any --per, as state.rate_limit in Lua counts, too. Exit status 0 when it is allowed, 1 "
     "when it is not; then the output says how long to wait. The whole cluster "
     "counts\n"
     "together, and a limit nobody uses any more is gone by itself.",
     OPTION_DATABASE | OPTION_OUTPUT | OPTION_RATE | OPTION_PER, 1, 1, 0, false, cmd_limit},
    {"wait", "KEY VALUE", "Wait until KEY holds VALUE",
     "Nothing polls: the cluster tells of the change. A value that stands for a moment only may be missed.\n"
     "Exit status 1 when KEY did not hold it within --timeout (30s).",
     OPTION_DATABASE, 2, 2, 0, true, cmd_wait},
    {"watch", "PREFIX", "Print every change of keys that begin with PREFIX, as it comes",
     "One line each: revision, event and key; '' is every key. To go on where an earlier watch ended, give --from the\n"
     "revision after its last. With --timeout it ends then. Exit status 5 when the cluster does not know all changes\n"
     "since then any more, or has not reached that revision.",
     OPTION_DATABASE | OPTION_OUTPUT | OPTION_FROM, 1, 1, 0, false, cmd_watch},
    {"completion", "SHELL", "Print what lets bash or zsh complete this command line",
     "For example: holdfast completion bash > /etc/bash_completion.d/holdfast", 0, 1, 1, 0, true, cmd_completion},
    {"help", "[COMMAND]", "This help, or that of a command", NULL, 0, 0, 1, 0, true, cmd_help},
};
const size_t n_commands = sizeof commands / sizeof *commands;

const struct command *find_command(const char *name)
{
    for (size_t i = 0; i < n_commands; i++) {
        if (strcmp(commands[i].name, name) == 0)
            return &commands[i];
    }
    fprintf(stderr, "holdfast: there is no command '%s'; 'holdfast help' lists them\n", name);
    return NULL;
}
