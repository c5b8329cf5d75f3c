/* cmd_test.c - `holdfast test`. With --crash or --cancel, an undisturbed first round lists the points. */
#include "node/cli/base/loss.h"
#include "node/cli/base/progress.h"
#include "node/cli/local/local_node.h"
#include "node/cli/process/guard.h"
#include "node/cli/process/stop_request.h"
#include "node/cli/test/round.h"
#include "node/cli/transfer/cleanup.h"
#include "store/base/escape.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define CRASH_TIMEOUT_MS_DEFAULT 60000
#define ADVANCE_WAIT_MS (3600 * 1000)
constexpr int ROUNDS_PER_POINT_MAX = 3; /* A write that depends on timing may be missing from a round. */

/* ---- Crashes and cancellations ---- */

static void print_output(int fd)
{
    char bytes[BUFSIZ];
    lseek(fd, 0, SEEK_SET);
    for (ssize_t len; (len = read(fd, bytes, sizeof bytes)) > 0 && write(STDERR_FILENO, bytes, (size_t)len) == len;)
        continue;
}

static void print_repetition(const struct round_options *o, const struct crash_point *point)
{
    char text[CRASH_POINT_TEXT_MAX];
    fputs("holdfast: to repeat this round, run:\n  ", stderr);
    escape_print_shell_word(stderr, program_invocation_name);
    fprintf(stderr, " test --%s-at %s%s%s", o->cancels ? "cancel" : "crash", crash_point_format(point, text),
            o->skips_time ? " --skip-time" : "", o->has_cluster_facade ? " --cluster-facade" : "");
    if (o->timeout_ms != CRASH_TIMEOUT_MS_DEFAULT)
        fprintf(stderr, " --timeout %" PRId64 "ms", o->timeout_ms);
    for (size_t i = 0; i < o->n_workers; i++) {
        fputs(" --worker ", stderr);
        escape_print_shell_word(stderr, o->workers[i]);
    }
    fputs(" --", stderr);
    for (char *const *word = o->command; *word != NULL; word++) {
        fputc(' ', stderr);
        escape_print_shell_word(stderr, *word);
    }
    fputc('\n', stderr);
}

static int crash_at(const struct round_options *o, struct crash_point point, struct crashes *ret)
{
    for (int n_rounds = 1;; n_rounds++) {
        *ret = (struct crashes){.target = point};
        if (ftruncate(o->output_fd, 0) != 0)
            return ctl_say(CTL_OUTPUT, "cannot reset the test's output: %s", strerror(errno));
        int status = round_run(o, ret);
        if (status != CTL_OK || ret->what[0] != '\0' || stop_request_signal() != 0 || n_rounds == ROUNDS_PER_POINT_MAX)
            return status;
    }
}

static int crash_at_each(const struct command_line *line, const struct round_options *o,
                         const struct crash_point *points, size_t n)
{
    struct progress progress;
    size_t n_reached = 0, n_missed = 0;
    progress_begin(&progress);
    for (size_t i = 0; i < n; i++) {
        struct crashes crashes;
        progress_say(&progress, "%s point %zu of %zu", o->event, i + 1, n);
        int status = crash_at(o, points[i], &crashes);
        /* How often a worker repeats a write before the test ends may depend on timing. */
        n_missed += crashes.what[0] == '\0' && points[i].number == 1;
        n_reached += crashes.was_tested;
        if (status == CTL_OK && stop_request_signal() == 0)
            continue;
        progress_end(&progress);
        print_output(o->output_fd);
        if (stop_request_signal() != 0)
            return status;
        ctl_note("the test failed with status %d at %s point %zu of %zu", status, o->event, i + 1, n);
        if (crashes.what[0] == '\0')
            snprintf(crashes.what, sizeof crashes.what, "the test failed before the %s", o->event);
        ctl_note("%s", crashes.what);
        print_repetition(o, &points[i]);
        return status;
    }
    progress_end(&progress);
    if (n_reached == 0)
        return ctl_say(CTL_NO, "no %s was tested, because %s", o->event,
                       n == 0       ? "no worker wrote anything; the test must give the workers some work"
                       : o->cancels ? "no round found a workflow run to cancel; the test must start a run"
                                    : "the workers did not repeat the writes of the first round");
    if (n_missed > 0)
        return loss_foresee(CTL_NO, line, "partial",
                            "%zu of %zu %s points were not tested, because the workers did not repeat those writes",
                            n_missed, n, o->event);
    if (o->cancels)
        return ctl_note("the test passed at all %zu cancellation points; %zu of them canceled a run", n, n_reached);
    if (n_reached < n)
        return ctl_note("the test passed at %zu of %zu crash points; the others are repetitions of a tested write, and "
                        "did not occur again",
                        n_reached, n);
    return ctl_note("the test passed at all %zu crash points", n);
}

static int crash_everywhere(const struct command_line *line, struct round_options *o)
{
    struct crashes first = {.lists_points = true};
    o->output_fd = memfd_create("output", MFD_CLOEXEC);
    if (o->output_fd < 0 || fcntl(o->output_fd, F_SETFL, O_APPEND) != 0)
        return ctl_say(CTL_OUTPUT, "cannot create a file for the test's output: %s", strerror(errno));
    int status = round_run(o, &first);
    if (status != CTL_OK)
        print_output(o->output_fd);
    if (first.is_out_of_memory)
        status = ctl_say(CTL_UNAVAILABLE, "out of memory");
    else if (stop_request_signal() == 0)
        status = status == CTL_OK
                     ? crash_at_each(line, o, first.points, first.n_points)
                     : (int)ctl_say(status, "the test failed with status %d without any %s", status, o->event);
    free(first.points);
    close(o->output_fd);
    return status;
}

/* `point` may be NULL. */
static int run_once(const struct round_options *o, const char *point)
{
    struct crashes crashes = {0};
    if (point != NULL)
        (void)crash_point_parse(point, &crashes.target); /* The option parser has checked it. */
    int status = round_run(o, &crashes);
    if (point != NULL && !crashes.was_tested && stop_request_signal() == 0)
        return ctl_say(status != CTL_OK ? status : CTL_NO, "no %s was tested, because the point %s %s", o->event, point,
                       crashes.what[0] == '\0' ? "did not occur" : "had no run to cancel");
    return status;
}

/* ---- The command ---- */

/* Creates a temporary directory, and names an entry of it. */
static bool make_directory(const char *fallback, char ret[PATH_MAX], char ret_entry[PATH_MAX])
{
    if (!local_node_make_directory(fallback, ret))
        return false;
    snprintf(ret_entry, PATH_MAX, "%.4050s/round", ret);
    return true;
}

/* The node's files are in memory, where an fsync is free. A test may want to execute its scratch files, which /dev/shm
 * often forbids. */
static int run_in_directories(const struct command_line *line, struct round_options *o)
{
    char for_node[PATH_MAX] = "", for_scratch[PATH_MAX] = "";
    const char *point = option_text(line, o->cancels ? "cancel-at" : "crash-at");
    struct job job = {0};
    int status = CTL_OUTPUT;
    if (!cleanup_start(&job))
        return ctl_say(CTL_OUTPUT, "%s", job.why);
    stop_request_watch_without_deadline();
    guard_survive(SIGPIPE);
    guard_survive(SIGXFSZ);
    local_node_isolate_environment();
    if (make_directory("/dev/shm", for_node, o->node_directory) &&
        make_directory("/tmp", for_scratch, o->scratch_directory))
        status = option_given(line, "crash") || option_given(line, "cancel") ? crash_everywhere(line, o)
                                                                             : run_once(o, point);
    cleanup_remove_tree(for_node);
    cleanup_remove_tree(for_scratch);
    cleanup_stop();
    stop_request_obey();
    return status;
}

static enum ctl_exit cmd_test(struct ctl *ctl)
{
    const struct command_line *line = ctl->options;
    if (line->nodes != NULL || line->user != NULL)
        return ctl_say(CTL_USAGE, "'test' does not accept --nodes or --user, because a test has a node of its own");
    if (line->n_before != 1 && find_verb(ctl->command, ctl->argv[0]) != NULL)
        return ctl_run_verb(ctl);
    if (line->n_before != 1)
        return ctl_say(CTL_USAGE, "expected '--' and then the test's command; see 'holdfast help test'");
    bool crashes = option_given(line, "crash") || option_given(line, "crash-at");
    bool cancels = option_given(line, "cancel") || option_given(line, "cancel-at");
    if (crashes && cancels)
        return ctl_say(CTL_USAGE, "use only one of --crash, --crash-at, --cancel and --cancel-at");
    struct round_options o = {.command = ctl->argv,
                              .cancels = cancels,
                              .event = cancels ? "cancellation" : "crash",
                              .skips_time = option_given(line, "skip-time"),
                              .has_cluster_facade = option_given(line, "cluster-facade"),
                              .has_points = crashes || cancels,
                              .timeout_ms =
                                  option_number(line, "timeout", crashes || cancels ? CRASH_TIMEOUT_MS_DEFAULT : 0),
                              .output_fd = -1};
    o.workers = option_texts(line, "worker", &o.n_workers);
    if (crashes && o.n_workers == 0)
        return ctl_say(CTL_USAGE, "--crash and --crash-at need a worker to kill; add --worker 'COMMAND'");
    if (cancels && o.n_workers == 0)
        return ctl_say(CTL_USAGE, "--cancel and --cancel-at need a worker; add --worker 'COMMAND'");
    return run_in_directories(line, &o);
}

static enum ctl_exit test_advance(struct ctl *ctl)
{
    int64_t ms;
    char text[24];
    struct resp_value *reply = NULL;
    enum ctl_exit status = CTL_OK;
    if (!options_duration_or_zero(ctl->argv[1], &ms))
        return ctl_say(CTL_USAGE, "invalid time '%s': expected " DURATION_FORMS, ctl->argv[1]);
    if (getenv(ROUND_SCRATCH_VARIABLE) == NULL)
        return ctl_say(CTL_USAGE, "'test advance' works only in a command that 'holdfast test -- COMMAND' runs");
    if ((ctl->client = ctl_open(ctl, 0, 0, &status)) == NULL)
        return status;
    snprintf(text, sizeof text, "%" PRId64, ms);
    const char *const argv[] = {"CLOCK", "ADVANCE", text, "LIVE"};
    int rc = client_call_wait(ctl->client, true, ADVANCE_WAIT_MS, 4, argv, NULL, &reply);
    status = rc == 0 ? ctl_reply(&reply) : ctl_failed(ctl, rc);
    resp_value_free(reply);
    client_close(ctl->client);
    return status;
}

static bool is_crash_point(const char *text)
{
    return crash_point_parse(text, &(struct crash_point){0});
}

// clang-format off
static const struct ctl_verb advance_verb = {
    .name = "advance", .usage = "TIME", .args_min = 1, .args_max = 1, .run = test_advance,
    .help = {
        .summary = "Move the clock of the test's node forward",
        .details = "Works only inside 'holdfast test'. The clock moves from one timer to the next, and the workers "
                   "finish their work after each. Connected clients keep their sessions and locks. With a TIME of 0, "
                   "the command only waits for the workers. To make a running attempt time out, use 'holdfast call CLOCK "
                   "ADVANCE MILLISECONDS', which waits for nobody.",
        .examples = "holdfast test -- sh -c 'holdfast test advance 1d && holdfast call TIME'",
        .exits = "0\tThe time has passed."}};

const struct ctl_command test_command = {
    .name = "test", .usage = "[OPTION...] -- COMMAND [ARGUMENT...]", .group = GROUP_JOBS, .run = cmd_test,
    .args_min = 1, .args_max = INT_MAX, .is_local = true, .verbs = VERBS(&advance_verb),
    .options = OPTIONS(
        {"worker", "COMMAND",
         .help = "Run this shell command alongside the test, and restart it whenever it exits with 0. Any other "
                 "status fails the test. Repeat the option for several workers."},
        {"skip-time",
         .help = "While the test waits for a run, a job or a key, and the workers are idle, jump to the next timer. "
                 "The timeout of that wait counts only real time."},
        {"cluster-facade",
         .help = "Start the node with the setting cluster_facade, for clients that run in Redis Cluster mode."},
        {"crash", .only_one = "--crash or --crash-at",
         .help = "Repeat the test for each write of a worker, and kill the worker before or after that write."},
        {"crash-at", "POINT", .is_valid = is_crash_point, .only_one = "--crash or --crash-at",
         .expected = "a point that --crash has printed, such as before:queue-complete:3",
         .help = "Run the test once, and kill the worker at this point, which --crash has printed."},
        {"cancel", .only_one = "--cancel or --cancel-at",
         .help = "Repeat the test for each write of a worker, and cancel the runs before or after that write."},
        {"cancel-at", "POINT", .is_valid = is_crash_point, .only_one = "--cancel or --cancel-at",
         .expected = "a point that --cancel has printed, such as before:workflow-complete:1",
         .help = "Run the test once, and cancel the runs at this point, which --cancel has printed."},
        {"partial", .help = "With --crash or --cancel, pass even if a kind of write does not occur again in three "
                            "rounds."}),
    .help = {
        .summary = "Run a test against a throwaway node",
        .details = "Starts an empty node on free loopback ports, and runs COMMAND without a shell. Afterward it "
                   "removes the node and kills all remaining processes. It needs 'holdfastd' alongside this program. "
                   "The node's files are in TMPDIR (default: /dev/shm).\n"
                   "COMMAND and the workers inherit no client profile, and no variable that selects a cluster, a "
                   "login or a namespace. They receive these variables:\n"
                   "HOLDFAST_NODES\tThe address to connect to.\n"
                   "HOLDFAST_TEST_DIR\tAn empty directory, which the test and the workers share.\n"
                   "HOLDFAST_SEPARATE_WRITES\tOnly for workers. They then do not combine writes, so that each is a "
                   "point for a crash.\n"
                   "COMMAND starts when all workers have asked for work, or after 2 s.\n"
                   "With --crash, a first round lists the workers' writes. Each further round has a new node and a "
                   "new directory, and one crash: the worker and its descendants get SIGKILL, its sessions end, and "
                   "it restarts. A crash after a write comes before the reply. A transaction or a script is one "
                   "write. Heartbeats, queue settings, rejected writes and empty polls do not count, and a worker "
                   "that waits for a job is killed only when it has got one. Only the output of a failed round is "
                   "printed.\n"
                   "To see the writes, --crash puts a proxy before the node. The node advertises the proxy, so a "
                   "worker may use Sentinel or Redis Cluster mode. The test fails if a worker never connects, if a "
                   "process connects past the proxy, or if a worker writes after CLIENT REPLY OFF or SKIP. A process "
                   "in a container, or of another user, must connect only to its HOLDFAST_NODES.\n"
                   "--cancel has the same rounds and points, and finds missing or late undo steps. It cancels every "
                   "unfinished run that has no parent, and the worker continues. The test should check that each run "
                   "is either done with its effects or canceled without them. A step can outlast its canceled run, so "
                   "call 'holdfast test advance 0' before that check.",
        .timeout = "Fail a round that takes longer than TIME (default: 60 s with crashes or cancellations, "
                   "otherwise no limit).",
        .examples = "holdfast test -- holdfast incr visits\n"
                    "holdfast test --crash --worker 'holdfast set up yes' -- holdfast wait up yes",
        .exits = "0\tThe test passed in every round.\n"
                 "1\tA worker failed, or some of its writes could not be tested.\n"
                 "9\tA round timed out.\n"
                 "N\tThe exit status of COMMAND in the round that failed."}};
// clang-format on
