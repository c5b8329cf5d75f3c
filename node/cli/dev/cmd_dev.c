/* cmd_dev.c - `holdfast dev`. */
#include "node/cli/dev/instructions.h"
#include "node/cli/process/guard.h"
#include "node/cli/process/stop_request.h"
#include "node/cli/transfer/cleanup.h"
#include "store/base/escape.h"
#include <errno.h>
#include <sys/stat.h>

#define PORT_MAX (UINT16_MAX - 2 * DEV_PORT_STEP - (DEV_SIZE_MAX - 1))

static void print_how_to_stop(const struct dev_cluster *c, const struct command_line *line)
{
    if (option_given(line, "background")) {
        fputs("To stop it and keep its data:\n  holdfast dev stop --dir ", stdout);
        escape_print_shell_word(stdout, c->directory);
        putchar('\n');
    } else {
        printf("Press Ctrl-C to stop it and %s its data.\n", option_given(line, "dir") ? "keep" : "delete");
    }
    fflush(stdout);
}

static enum ctl_exit run_cluster(struct dev_cluster *c, const struct command_line *line)
{
    bool is_detached = option_given(line, "background");
    if (!is_detached && dev_cluster_count_running(c) > 0)
        return ctl_say(CTL_INPUT, "%s is in use by running nodes; stop them with 'holdfast dev stop --dir %s'",
                       c->directory, c->directory);
    enum ctl_exit status =
        dev_cluster_configure(c, (int)option_number(line, "size", 0), (int)option_number(line, "port", 0));
    if (status == CTL_OK)
        status = dev_cluster_start(c, is_detached);
    if (status != CTL_OK || stop_request_signal() != 0)
        return status;
    instructions_print(c);
    print_how_to_stop(c, line);
    if (is_detached)
        return CTL_OK;
    status = dev_cluster_supervise(c);
    return status == CTL_OK && option_given(line, "dir") ? dev_cluster_stop(c) : status;
}

static enum ctl_exit run_in(const char *directory, const struct command_line *line)
{
    struct dev_cluster c;
    stop_request_watch_without_deadline();
    guard_survive(SIGPIPE);
    enum ctl_exit status = dev_cluster_open(&c, directory);
    if (status == CTL_OK)
        status = run_cluster(&c, line);
    dev_cluster_close(&c, status == CTL_OK && stop_request_signal() == 0);
    return status;
}

static enum ctl_exit run_in_temporary_directory(const struct command_line *line)
{
    char directory[PATH_MAX] = "";
    struct job job = {0};
    if (!cleanup_start(&job))
        return ctl_say(CTL_OUTPUT, "%s", job.why);
    enum ctl_exit status = local_node_make_directory("/tmp", directory) ? run_in(directory, line) : CTL_OUTPUT;
    cleanup_remove_tree(directory);
    cleanup_stop();
    return status;
}

static enum ctl_exit cmd_dev(struct ctl *ctl)
{
    const struct command_line *line = ctl->options;
    const char *directory = option_text(line, "dir");
    if (line->nodes != NULL || line->user != NULL)
        return ctl_say(CTL_USAGE, "'dev' does not accept --nodes or --user; for three nodes, use --size 3");
    if (ctl->argc > 0)
        return ctl_run_verb(ctl);
    if (option_given(line, "background") && directory == NULL)
        return ctl_say(CTL_USAGE, "--background needs --dir DIR, by which 'holdfast dev stop' finds the nodes");
    if (local_node_program() == NULL)
        return CTL_INPUT;
    if (directory != NULL && mkdir(directory, 0755) != 0 && errno != EEXIST)
        return ctl_say(CTL_INPUT, "cannot create the directory '%s': %s", directory, strerror(errno));
    if (!option_given(line, "keep-env"))
        local_node_isolate_environment();
    enum ctl_exit status = directory != NULL ? run_in(directory, line) : run_in_temporary_directory(line);
    if (option_given(line, "background")) /* In the foreground, a signal is the normal way to end. */
        stop_request_obey();
    return status;
}

static enum ctl_exit dev_stop(struct ctl *ctl)
{
    struct dev_cluster c;
    const char *directory = option_text(ctl->options, "dir");
    if (directory == NULL)
        return ctl_say(CTL_USAGE, "'dev stop' needs --dir DIR, as given to 'holdfast dev --background'");
    enum ctl_exit status = dev_cluster_open(&c, directory);
    if (status == CTL_OK && c.size == 0)
        status = ctl_say(CTL_INPUT, "%s has no cluster of 'holdfast dev'", c.directory);
    bool was_running = status == CTL_OK && dev_cluster_count_running(&c) > 0;
    if (status == CTL_OK && (status = dev_cluster_stop(&c)) == CTL_OK)
        puts(was_running ? "Stopped the cluster" : "The cluster is not running");
    dev_cluster_close(&c, false);
    return status;
}

static bool is_size(const char *text)
{
    return strcmp(text, "1") == 0 || strcmp(text, "3") == 0;
}

// clang-format off
static const struct ctl_verb stop_verb = {
    .name = "stop", .usage = "--dir DIR", .run = dev_stop,
    .options = OPTIONS({"dir", "DIR", .help = "The directory of the cluster."}),
    .help = {
        .summary = "Stop a local cluster that runs in the background",
        .details = "Shuts down the nodes and keeps their data. A node that still runs after 15 s is killed.",
        .examples = "holdfast dev stop --dir cluster",
        .exits = "0\tNo node of the directory runs any more.",
        .is_offline = true}};

const struct ctl_command dev_command = {
    .name = "dev", .usage = "[OPTION...]", .group = GROUP_ADMINISTRATION, .run = cmd_dev,
    .args_max = 1, .is_local = true, .verbs = VERBS(&stop_verb),
    .options = OPTIONS(
        {"size", "N", OPTION_INTEGER, 1, DEV_SIZE_MAX, .is_valid = is_size, .expected = "1 or 3",
         .help = "Start 1 or 3 nodes (default: 1)."},
        {"port", "PORT", OPTION_INTEGER, 1, PORT_MAX,
         .help = "Let the first node serve clients on PORT, peers on PORT+100 and the web UI on PORT+200. The other "
                 "nodes use the next ports (default: free ports)."},
        {"dir", "DIR",
         .help = "Keep the data in DIR, and continue with the cluster that is there, which keeps its size and ports "
                 "(default: a temporary directory in TMPDIR or /tmp)."},
        {"background",
         .help = "Exit once the cluster is ready, and leave it running. Needs --dir. Repeat the command to restart "
                 "the nodes that are down."},
        {"keep-env", .help = "Let the nodes read settings from HOLDFAST_* variables (default: they are ignored)."}),
    .help = {
        .summary = "Run a local cluster for development",
        .details = "Without options, starts one node on free ports of 127.0.0.1, prints how to connect, and runs until "
                   "Ctrl-C, which also deletes the data. The cluster has no password and no TLS, so every user of this "
                   "machine can read and change its data. The command needs 'holdfastd' alongside this program.\n"
                   "Node N has the files nN.log and nN.pid in the cluster's directory. To watch a failover, kill a "
                   "node: in the foreground, it restarts after 5 s.",
        .examples = "holdfast dev --size 3 --dir cluster --background",
        .exits = "0\tThe cluster was stopped, or runs in the background.\n"
                 "3\tA port is in use, or a node has failed.\n"
                 "8\tThe server is not installed, or DIR is in use or has a different cluster.",
        .is_offline = true}};
// clang-format on
