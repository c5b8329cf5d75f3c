/* cmd_supervise.c - `holdfast supervise`, which runs a command for Lua or Python. It never contacts the cluster: the
 * host process keeps writing how long its hold is certain to last, and the command ends if that time is not moved. The
 * two talk through files, because plain Lua cannot poll a pipe. docs/internals/client.md has the protocol. */
#include "node/cli/bridge/host.h"
#include "node/client/channel.h"
#include "node/client/descriptor.h"
#include "node/cli/base/ctl.h"
#include "node/cli/process/execution.h"
#include "node/cli/process/guard.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PROTOCOL "1"
#define SPAN_MS 320 /* A check every 20 ms, because the host's holds may be freed as soon as it exits. */
#define OUTPUT_BYTES_MAX ((size_t)16 << 20)
#define VARIABLES_MAX 1024
#define DEADLINE_LINES_MAX 8
#define TIME_MS_MAX ((int64_t)1 << 53)

static const char *const file_names[] = {"deadline", "deadline.new", "stop",   "input", "environment",
                                         "output",   "failure",      "result", "pid"};
static const char *const cause_names[] = {[STOP_NONE] = "none",       [STOP_EXPIRING] = "expiring",
                                          [STOP_TIMEOUT] = "timeout", [STOP_REVOKED] = "revoked",
                                          [STOP_SIGNAL] = "signal",   [STOP_ABANDONED] = "abandoned"};

struct supervision {
    struct host host;
    int dir_fd;
    int64_t grace_ms;
};

static FILE *open_file(const struct supervision *s, const char *name, bool for_writing)
{
    int flags = for_writing ? O_WRONLY | O_CREAT | O_TRUNC : O_RDONLY;
    int fd = openat(s->dir_fd, name, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
    FILE *f = fd >= 0 ? fdopen(fd, for_writing ? "w" : "r") : NULL;
    if (fd >= 0 && f == NULL)
        close(fd);
    return f;
}

static bool has_file(const struct supervision *s, const char *name)
{
    return faccessat(s->dir_fd, name, F_OK, 0) == 0;
}

/* Without a valid line, the hold counts as expired. */
static struct deadline read_deadline(const struct supervision *s)
{
    struct deadline d = deadline_now(STOP_EXPIRING, 0);
    FILE *f = open_file(s, "deadline", false);
    char line[80];
    for (int i = 0; f != NULL && i < DEADLINE_LINES_MAX && fgets(line, sizeof line, f) != NULL; i++) {
        char *rest = line + strcspn(line, " ");
        int64_t end_ms = strtoll(rest, &rest, 10), span_ms = strtoll(rest, &rest, 10);
        if (*rest != '\n' || end_ms < 0 || end_ms > TIME_MS_MAX || span_ms < 1)
            break;
        enum stop_cause cause = strncmp(line, "timeout ", 8) == 0 ? STOP_TIMEOUT : STOP_EXPIRING;
        struct deadline next = deadline_before(cause, end_ms, span_ms, s->grace_ms);
        d = i == 0 ? next : deadline_min(d, next);
    }
    if (f != NULL)
        fclose(f);
    return d;
}

/* Lua closes our stdin when it collects an abandoned call, and then waits for this process. */
static bool is_asked_to_stop(const struct supervision *s)
{
    struct pollfd input = {.fd = STDIN_FILENO};
    return has_file(s, "stop") || (poll(&input, 1, 0) > 0 && (input.revents & POLLHUP) != 0);
}

static struct deadline current_deadline(void *ctx)
{
    const struct supervision *s = ctx;
    if (host_state(&s->host) == PROCESS_EXITED)
        return deadline_now(STOP_ABANDONED, 0);
    struct deadline d = read_deadline(s);
    return is_asked_to_stop(s) ? deadline_min(d, deadline_now(STOP_REVOKED, s->grace_ms)) : d;
}

/* The caller frees the strings. */
static void read_variables(const struct supervision *s, char *ret[VARIABLES_MAX + 1])
{
    FILE *f = open_file(s, "environment", false);
    char *entry = NULL;
    size_t n = 0, size = 0;
    while (f != NULL && n < VARIABLES_MAX && getdelim(&entry, &size, '\0', f) > 0) {
        ret[n++] = entry;
        entry = NULL;
    }
    free(entry);
    ret[n] = NULL;
    if (f != NULL)
        fclose(f);
}

static bool write_file(const struct supervision *s, const char *name, const char *bytes, size_t len)
{
    FILE *f = open_file(s, name, true);
    if (f == NULL)
        return false;
    bool is_written = len == 0 || fwrite(bytes, 1, len, f) == len;
    return fclose(f) == 0 && is_written;
}

static bool write_results(const struct supervision *s, const struct execution *e)
{
    char failure[EXECUTION_FAILURE_BYTES], result[80];
    size_t failure_len = execution_describe(e, NULL, failure);
    enum stop_cause cause = e->supervisor.cause;
    if (cause == STOP_NONE && e->supervisor.child.stop_signal != 0)
        cause = STOP_SIGNAL;
    int len = snprintf(result, sizeof result, "%s %d %d\n", cause_names[cause], e->status, e->output.is_truncated);
    return write_file(s, "output", e->output.bytes, e->output.len) && write_file(s, "failure", failure, failure_len) &&
           write_file(s, "result", result, (size_t)len);
}

static void remove_directory(const struct supervision *s, const char *path)
{
    for (size_t i = 0; i < countof(file_names); i++)
        unlinkat(s->dir_fd, file_names[i], 0);
    rmdir(path);
}

static enum ctl_exit run(struct supervision *s, const char *path, char **argv)
{
    char *variables[VARIABLES_MAX + 1] = {NULL};
    const char *input = has_file(s, "input") ? "input" : "/dev/null";
    read_variables(s, variables);
    struct execution e = {
        .supervisor = {.deadline = current_deadline, .ctx = s, .span_ms = SPAN_MS, .grace_ms = s->grace_ms},
        .argv = argv,
        .variables = variables,
        .input_fd = descriptor_above_standard(openat(s->dir_fd, input, O_RDONLY | O_CLOEXEC)),
        .output = {.limit_bytes = has_file(s, "output") ? OUTPUT_BYTES_MAX : 0, .echo_fd = -1},
    };
    child_block_signals();
    execution_run(&e);
    enum ctl_exit status = CTL_OK;
    if (host_state(&s->host) == PROCESS_EXITED)
        remove_directory(s, path);
    else if (!write_results(s, &e))
        status = ctl_say(CTL_OUTPUT, "cannot write the results to %s: %s", path, strerror(errno));
    if (e.input_fd >= 0)
        close(e.input_fd);
    execution_release(&e);
    for (char **v = variables; *v != NULL; v++)
        free(*v);
    return status;
}

/* In its own process group, the supervisor outlives a signal to the group of its host. */
static enum ctl_exit run_guarded(struct supervision *s, const char *path, char **argv)
{
    if (!child_has_terminal())
        setpgid(0, 0);
    if (!guard_begin())
        return ctl_say(CTL_NOT_RUN, "cannot create a process: %s", strerror(errno));
    return run(s, path, argv);
}

static enum ctl_exit cmd_supervise(struct ctl *ctl)
{
    const struct command_line *o = ctl->options;
    const char *path = ctl->argv[2];
    char *end;
    long pid = strtol(ctl->argv[1], &end, 10);
    struct supervision s = {.grace_ms = option_number(o, "grace", deadline_default_grace_ms(INT64_MAX))};
    if (strcmp(ctl->argv[0], PROTOCOL) != 0)
        return ctl_say(CTL_USAGE,
                       "version %s speaks supervise protocol %s, not '%s'; install the client and the program from "
                       "the same release",
                       HOLDFAST_VERSION, PROTOCOL, ctl->argv[0]);
    if (o->n_before != 4)
        return ctl_usage(ctl->command, NULL);
    if (*end != '\0' || pid < 1 || pid > INT_MAX)
        return ctl_say(CTL_USAGE, "invalid process ID '%s': expected a positive integer", ctl->argv[1]);
    if (!host_open(&s.host, (pid_t)pid))
        return ctl_say(CTL_INPUT, "cannot watch process %ld: %s", pid, strerror(errno));
    s.dir_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    enum ctl_exit status = s.dir_fd >= 0 ? run_guarded(&s, path, ctl->argv + 3)
                                         : ctl_say(CTL_INPUT, "cannot open %s: %s", path, strerror(errno));
    if (s.dir_fd >= 0)
        close(s.dir_fd);
    host_close(&s.host);
    return status;
}

// clang-format off
const struct ctl_command supervise_command = {
    .name = "supervise", .usage = "PROTOCOL PID DIR [OPTION...] -- COMMAND [ARGUMENT...]", .group = GROUP_OTHER,
    .run = cmd_supervise, .args_min = 4, .args_max = INT_MAX, .is_local = true,
    .options = OPTIONS(
        {"grace", "TIME", OPTION_DURATION, .help = "Wait at most TIME between SIGTERM and SIGKILL (default: 2 s)."}),
    .help = {
        .summary = "Run a command for Lua or Python, until a deadline",
        .details = "The Lua and Python clients run this command for the 'execute' function of a lock, a job or a "
                   "workflow step. Process PID keeps writing to a file in DIR how long its hold is certain to last. "
                   "COMMAND and its descendants are stopped before that time, or when process PID exits. The "
                   "results are written to DIR. PROTOCOL is the version of the format of these files.",
        .is_offline = true,
        .examples = "mkdir run; holdfast supervise 1 $$ run -- true; cat run/result",
        .exits = "0\tCOMMAND has ended or was not started, and the results were written.\n"
                 "2\tThis program does not speak PROTOCOL.\n"
                 "8\tProcess PID or DIR does not exist."}};
// clang-format on
