/* cmd_rolling_restart.c - restarts all members, one at a time, with the leader last.
 *
 *     check:    health, quorum, permissions; a start command is tried on each running node
 *     per node: drain and start, or restart --> a new process answers --> all members are healthy
 *
 * At most one node is down at any time, and every failure ends with a report of that node's state. The first signal lets
 * the current node finish. The second gives up waiting for it. */
#include "node/client/address.h"
#include "node/client/channel.h"
#include "node/cli/cluster/drain.h"
#include "node/cli/cluster/write_probe.h"
#include "node/cli/cluster/fitness.h"
#include "node/cli/cluster/members.h"
#include "node/cli/cluster/report.h"
#include "node/cli/process/child.h"
#include "node/cli/process/operator_command.h"
#include "node/cli/base/operator.h"
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define READY_MS_DEFAULT 120000
#define COMMAND_MS_DEFAULT 600000 /* `systemctl start` returns when the node has caught up. */
#define SETTLE_MS 2000            /* For a lag or an election that happens to be under way. */
#define ASK_MS 2000
#define POLL_MS 50

struct target {
    int64_t id;
    char address[256];
    char name[NODE_NAME_MAX];
    int64_t start, process_id, uptime_s; /* Of its process, just before the latest command. */
    bool is_done;
};

struct restart {
    struct ctl ctl; /* For asking the nodes. Its options lack --timeout, which is for the command. */
    struct command_line options;
    char **command;
    int64_t ready_ms, command_ms;
    struct target targets[CLIENT_NODES_MAX];
    int n_targets;
    struct report report; /* The latest. */
    struct write_probe probe;
};

/* deploy/rolling-restart runs this program under its own name. */
[[gnu::format(printf, 1, 2)]] static bool fail(const char *format, ...)
{
    va_list args;
    fprintf(stderr, "%s: ", program_invocation_short_name);
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fputc('\n', stderr);
    return false;
}

static bool has_option(const struct restart *r, const char *name)
{
    return option_given(&r->options, name);
}

/* ---- Signals ---- */

constexpr unsigned AFTER_SIGTERM_S = 5; /* SIGKILL usually follows, and would hide which node is down. */

static volatile sig_atomic_t n_signals, last_signal, has_deadline;

static void on_deadline(int)
{
    n_signals++;
}

/* A terminal that is closed can cause two SIGHUPs, one from the shell and one from the kernel. They must not abort. */
static void on_signal(int signum)
{
    static const char notice[] = "interrupted: finishing the current node first; press Ctrl-C again to abort\n";
    int error = errno;
    if (signum == SIGHUP && n_signals > 0)
        return;
    if (signum == SIGTERM && !has_deadline) {
        has_deadline = true;
        signal(SIGALRM, on_deadline);
        alarm(AFTER_SIGTERM_S);
    }
    last_signal = signum;
    if (n_signals++ == 0)
        (void)!write(STDERR_FILENO, notice, sizeof notice - 1);
    errno = error;
}

static void watch_signals(void)
{
    static const int signums[] = {SIGINT, SIGTERM, SIGHUP};
    struct sigaction now, then = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    for (size_t i = 0; i < countof(signums); i++)
        if (sigaction(signums[i], NULL, &now) == 0 && now.sa_handler != SIG_IGN)
            sigaction(signums[i], &then, NULL);
    signal(SIGPIPE, SIG_IGN); /* Ctrl-C also ends the reader of a pipe. */
}

static bool is_aborted(void)
{
    return n_signals > 1;
}

/* ---- Observing ---- */

static void observe(struct restart *r)
{
    report_release(&r->report);
    report_gather(&r->ctl, &r->report); /* Without memory, the report has no healthy member. */
}

static void note_process(struct restart *r, struct target *t)
{
    const struct report_node *node = report_node_by_id(&r->report, t->id);
    t->start = report_number(node, "start");
    t->process_id = node->process_id;
    t->uptime_s = node->uptime_s;
}

/* In a container the process ID repeats, and a node without peers may repeat its start number. */
static bool has_restarted(const struct restart *r, const struct target *t)
{
    const struct report_node *node = report_node_by_id(&r->report, t->id);
    return node != NULL && node->up &&
           (report_number(node, "start") != t->start || node->process_id != t->process_id ||
            node->uptime_s < t->uptime_s);
}

/* Waits until all members are healthy and `restarted`, unless NULL, has a new process. */
static bool await_health(struct restart *r, const struct target *restarted, int64_t ms, char why[FITNESS_WHY_MAX])
{
    for (int64_t deadline_ms = channel_now_ms() + ms;; channel_pause(POLL_MS)) {
        observe(r);
        bool is_fit = fitness_of_cluster(&r->report, why);
        if (is_fit && (restarted == NULL || has_restarted(r, restarted)))
            return true;
        if (is_fit)
            snprintf(why, FITNESS_WHY_MAX, "its old process is still running");
        if (channel_now_ms() >= deadline_ms || is_aborted() || (restarted == NULL && r->report.is_denied))
            return false;
    }
}

static bool is_healthy(struct restart *r)
{
    char why[FITNESS_WHY_MAX];
    return await_health(r, NULL, SETTLE_MS, why) || fail("%s; all nodes must be healthy first", why);
}

static void say_state(struct restart *r, const struct target *t)
{
    char why[FITNESS_WHY_MAX];
    observe(r);
    const struct report_node *node = report_node_by_id(&r->report, t->id);
    if (fitness_of_member(&r->report, t->id, why))
        fail("%s is up", t->name);
    else if (node != NULL && (node->up || node->cause != CAUSE_OTHER) && !node->draining)
        fail("%s is running, but %s; read its log", t->name, why);
    else
        fail("%s is DOWN; %s, or read its log", t->name, report_start_advice(&r->report, t->id, t->address).text);
}

static void say_progress(const struct restart *r)
{
    char names[2][CLIENT_NODES_MAX * (NODE_NAME_MAX + 2)] = {"", ""};
    for (const struct target *t = r->targets; t < r->targets + r->n_targets; t++) {
        char *list = names[t->is_done];
        snprintf(list + strlen(list), sizeof *names - strlen(list), "%s %s", list[0] != '\0' ? "," : "", t->name);
    }
    fail("finished:%s; not finished:%s", names[1][0] != '\0' ? names[1] : " none", names[0]);
}

/* ---- The operator's command ---- */

static bool run_command(const struct restart *r, const struct target *t, char why[OPERATOR_COMMAND_WHY_MAX])
{
    char id[48], address[300], host[300], nodes[32 + CLIENT_NODES_MAX * sizeof t->address] = "HOLDFAST_NODES=";
    struct address parsed;
    if (!address_parse(t->address, strlen(t->address), &parsed)) {
        snprintf(why, OPERATOR_COMMAND_WHY_MAX, "its address '%.100s' is not valid", t->address);
        return false;
    }
    snprintf(id, sizeof id, "HOLDFAST_NODE_ID=%" PRId64, t->id);
    snprintf(address, sizeof address, "HOLDFAST_NODE_ADDRESS=%s", t->address);
    snprintf(host, sizeof host, "HOLDFAST_NODE_HOST=%s", parsed.host);
    for (int i = 0; i < r->n_targets; i++)
        snprintf(nodes + strlen(nodes), sizeof nodes - strlen(nodes), "%s%s", i > 0 ? "," : "", r->targets[i].address);
    char *variables[] = {id, address, host, nodes, NULL};
    return operator_command_run(&(struct operator_command){r->command, variables, r->command_ms, is_aborted}, why);
}

/* ---- Checks before the first node ---- */

static void add_target(struct restart *r, const struct report_node *node)
{
    struct target *t = &r->targets[r->n_targets++];
    t->id = node->id;
    memcpy(t->name, node->name, sizeof t->name);
    snprintf(t->address, sizeof t->address, "%s", node->address);
}

/* Lists the members, with the leader last. */
static void list_targets(struct restart *r)
{
    const struct report *report = &r->report;
    const struct report_node *leader = &report->nodes[report->leader];
    for (int m = 0; m < report->n_members; m++)
        if (report->members[m].id != leader->id)
            add_target(r, report_node_by_id(report, report->members[m].id));
    add_target(r, leader);
    for (int i = client_node_count(r->probe.client); i < client_node_count(r->ctl.client); i++)
        client_add_node(r->probe.client, client_node_name(r->ctl.client, i));
}

static bool keeps_quorum(const struct restart *r)
{
    int voters = r->report.n_voters;
    if (r->n_targets == 1 || voters - 1 > voters / 2 || has_option(r, "force"))
        return true;
    return fail("the cluster would lose its quorum, because it has fewer than three voters; add a voter, or accept the "
                "outage with --force (FORCE=1 for the script)");
}

/* SHUTDOWN ABORT needs the permission of SHUTDOWN, and does nothing. */
static bool may_drain(struct restart *r)
{
    static const char *const argv[] = {"SHUTDOWN", "ABORT"};
    struct ask asks[CLIENT_NODES_MAX] = {{0}};
    struct members ignored;
    for (int i = 0; i < r->n_targets; i++)
        asks[i] = (struct ask){.address = r->targets[i].address, .is_signed = true};
    bool ok = ask_all(&r->ctl, asks, (size_t)r->n_targets, 2, argv) == 0;
    for (int i = 0; ok && i < r->n_targets; i++)
        if (asks[i].reply == NULL || asks[i].cause != CAUSE_OTHER)
            ok = fail("cannot drain %s: %s", r->targets[i].name,
                      asks[i].reply != NULL ? asks[i].reply->bytes : asks[i].why);
    ask_release(asks, (size_t)r->n_targets);
    return ok && members_get(&r->ctl, &ignored) == CTL_OK;
}

/* Starting a node that runs does nothing, but needs the same login and permissions as starting one that is down. */
static bool try_start_command(struct restart *r, struct target *t)
{
    char why[OPERATOR_COMMAND_WHY_MAX], unfit[FITNESS_WHY_MAX];
    note_process(r, t);
    bool has_worked = run_command(r, t, why);
    observe(r);
    bool was_stopped = !fitness_of_member(&r->report, t->id, unfit);
    if (was_stopped && await_health(r, NULL, has_worked ? r->ready_ms : 0, unfit))
        was_stopped = false;
    if (has_worked && !was_stopped && !has_restarted(r, t))
        return is_healthy(r);
    if (!has_worked)
        fail("the start command failed in a trial on the running %s: %s", t->name, why);
    else
        fail("the command must leave a running node alone, but it stopped %s; use --restart for a command "
             "that restarts a node",
             t->name);
    say_state(r, t);
    return false;
}

static bool check(struct restart *r)
{
    bool is_dry = has_option(r, "dry-run");
    if (!is_healthy(r))
        return false;
    list_targets(r);
    if (!keeps_quorum(r) || (!has_option(r, "restart") && !may_drain(r)))
        return false;
    if (!write_probe_once(&r->probe, is_dry))
        return fail("could not write the key " WRITE_PROBE_KEY ": %s", r->probe.error);
    bool has_trial = !is_dry && !has_option(r, "restart") && !has_option(r, "quick");
    for (int i = 0; has_trial && i < r->n_targets; i++)
        if (n_signals > 0 || !try_start_command(r, &r->targets[i]))
            return false;
    return true;
}

/* ---- Restarting ---- */

static bool drain_and_start(struct restart *r, const struct target *t)
{
    char id[MEMBERS_ID_MAX], why[OPERATOR_COMMAND_WHY_MAX];
    char *argv[] = {id, NULL};
    struct ctl drain = {r->ctl.client, &r->options, DRAIN_TIMEOUT_MS, 1, argv};
    snprintf(id, sizeof id, "%" PRId64, t->id);
    client_set_timeout(r->ctl.client, DRAIN_TIMEOUT_MS);
    enum ctl_exit status = drain_quietly(&drain);
    client_set_timeout(r->ctl.client, ASK_MS);
    if (status != CTL_OK)
        return fail("could not drain %s; the remaining nodes were not restarted%s", t->name,
                    status == CTL_UNKNOWN ? ". The node may still exit, and must then be started" : "");
    return run_command(r, t, why) || fail("could not start %s: %s", t->name, why);
}

static bool restart_by_command(struct restart *r, const struct target *t)
{
    char why[OPERATOR_COMMAND_WHY_MAX];
    struct ctl turn = {r->ctl.client, &r->options, READY_MS_DEFAULT};
    if (drain_take_turn(&turn, t->id) != CTL_OK)
        return false;
    bool ok = is_healthy(r) && (run_command(r, t, why) || fail("could not restart %s: %s", t->name, why));
    drain_end_turn(&turn);
    return ok;
}

static bool restart_one(struct restart *r, struct target *t)
{
    char why[FITNESS_WHY_MAX];
    int64_t began_ms = channel_now_ms();
    note_process(r, t);
    if (!(has_option(r, "restart") ? restart_by_command(r, t) : drain_and_start(r, t)))
        return false;
    if (!await_health(r, t, r->ready_ms, why))
        return is_aborted() ? fail("aborted while waiting for %s", t->name)
                            : fail("%s is not healthy after %g s; the remaining nodes were not restarted: %s", t->name,
                                   (double)r->ready_ms / 1000, why);
    t->is_done = true;
    printf("%s: restarted in %" PRId64 " ms\n", t->name, channel_now_ms() - began_ms);
    fflush(stdout);
    return true;
}

/* Prefers a follower, in case leadership has moved. NULL: all are done. */
static struct target *next_target(struct restart *r)
{
    struct target *leader = NULL;
    for (struct target *t = r->targets; t < r->targets + r->n_targets; t++) {
        if (!t->is_done && t->id != r->report.nodes[r->report.leader].id)
            return t;
        if (!t->is_done)
            leader = t;
    }
    return leader;
}

static bool restart_each(struct restart *r)
{
    for (struct target *t; (t = next_target(r)) != NULL;) {
        if (n_signals > 0)
            return fail("interrupted; all nodes are up");
        if (report_node_by_id(&r->report, t->id) == NULL)
            return fail("%s is no longer a member; the remaining nodes were not restarted", t->name);
        if (!restart_one(r, t)) {
            say_state(r, t);
            return false;
        }
    }
    return true;
}

static bool restart_all(struct restart *r)
{
    if (!write_probe_start(&r->probe))
        return fail("cannot start a thread (see ulimit -u); no node was restarted");
    bool ok = restart_each(r);
    write_probe_stop(&r->probe, !ok);
    if (!ok)
        say_progress(r);
    else if (r->probe.error[0] != '\0')
        ok = fail("all nodes were restarted, but a write failed: %s", r->probe.error);
    else
        printf("all nodes were restarted; the longest pause between two writes was %" PRId64 " ms\n",
               r->probe.longest_pause_ms);
    return ok;
}

static bool run(struct restart *r)
{
    if (!check(r))
        return fail("stopped before the first drain or restart");
    if (!has_option(r, "dry-run"))
        return restart_all(r);
    printf("dry run: the checks passed, but the command was not run; the order would be");
    for (int i = 0; i < r->n_targets; i++)
        printf("%s %s", i > 0 ? "," : "", r->targets[i].name);
    putchar('\n');
    return true;
}

static bool check_arguments(const struct ctl *ctl)
{
    int error = child_find_program(ctl->argv[0]);
    if (ctl->options->n_before != 1)
        return fail("expected '--' before the command; see 'holdfast help rolling-restart'");
    if (error != 0)
        return fail("command '%s' %s; no node was restarted", ctl->argv[0],
                    error == ENOENT ? "not found" : "cannot be executed");
    return true;
}

static enum ctl_exit cmd_rolling_restart(struct ctl *ctl)
{
    const struct command_line *o = ctl->options;
    enum ctl_exit ignored;
    if (!check_arguments(ctl))
        return CTL_USAGE;
    struct restart *r = calloc(1, sizeof *r);
    if (r == NULL)
        return ctl_say(CTL_NO, "out of memory");
    r->options = *o;
    r->options.timeout_ms = 0;
    r->ctl = (struct ctl){.options = &r->options, .timeout_ms = ASK_MS};
    r->command = ctl->argv;
    r->ready_ms = option_number(o, "wait", READY_MS_DEFAULT);
    r->command_ms = option_number(o, "timeout", COMMAND_MS_DEFAULT);
    r->ctl.client = ctl_open(&r->ctl, 0, ASK_MS, &ignored);
    r->probe.client = r->ctl.client != NULL ? ctl_open(&r->ctl, 0, WRITE_PROBE_TIMEOUT_MS, &ignored) : NULL;
    if (r->probe.client != NULL)
        operator_sign(r->ctl.client);
    watch_signals();
    bool ok = r->probe.client != NULL && run(r);
    report_release(&r->report);
    client_close(r->probe.client);
    client_close(r->ctl.client);
    free(r);
    if (!ok && n_signals > 0 && signal(last_signal, SIG_DFL) != SIG_ERR)
        raise(last_signal); /* As a shell expects. */
    return ok ? CTL_OK : CTL_NO;
}

// clang-format off
const struct ctl_command rolling_restart_command = {
    .name = "rolling-restart", .usage = "[OPTION...] -- COMMAND [ARGUMENT...]", .group = GROUP_ADMINISTRATION,
    .run = cmd_rolling_restart, .args_min = 1, .args_max = INT_MAX, .is_local = true,
    .options = OPTIONS(
        {"wait", "TIME", OPTION_DURATION_OR_ZERO,
         .help = "Wait at most TIME for a node to become healthy after COMMAND (default: 2 min)."},
        {"quick", .help = "Do not try COMMAND on the running nodes first."},
        {"restart",
         .help = "Do not drain the nodes, because COMMAND both stops and starts a node, as 'systemctl restart' does."},
        {"dry-run", .help = "Check the cluster and print the order, but do not run COMMAND."},
        {"force", .help = "Restart the nodes even if the cluster loses its quorum meanwhile."}),
    .help = {
        .summary = "Restart all nodes, one at a time",
        .details = "Drains a node, runs COMMAND to start it, and waits until all nodes are healthy again. The "
                   "leader comes last. COMMAND receives the node's ID, client address and host in HOLDFAST_NODE_ID, "
                   "HOLDFAST_NODE_ADDRESS and HOLDFAST_NODE_HOST.\n"
                   "Before the first drain, holdfast checks the nodes, the quorum and your permissions. It also "
                   "runs COMMAND once for each running node, to find failures such as a rejected SSH login. COMMAND "
                   "must then do nothing and exit with 0, as 'systemctl start' does.\n"
                   "After Ctrl-C, the current node is finished first. A second Ctrl-C aborts. After SIGTERM, "
                   "holdfast aborts unless the current node is finished within 5 s.",
        .timeout = "Stop COMMAND if it runs for longer than TIME (default: 10 min).",
        .examples = "holdfast rolling-restart --dry-run -- true\n"
                    "holdfast rolling-restart --restart -- sh restart-node.sh",
        .exits = "0\tAll nodes were restarted.\n"
                 "1\tA check, a restart or a write failed. The message names any node that is down.\n"
                 "2\tThe arguments are invalid, or COMMAND was not found. Nothing was done."}};
// clang-format on
