/* cmd_supervise.c - `holdfast supervise`, which runs a command for Lua or Python. It never contacts the cluster: the
 * host process keeps writing how long its hold is certain to last, and the command ends if that time is not moved. The
 * two talk through a mailbox, because plain Lua cannot poll a pipe. docs/internals/client.md has the protocol. */
#include "node/cli/bridge/host.h"
#include "node/client/channel.h"
#include "node/client/descriptor.h"
#include "node/cli/base/ctl.h"
#include "node/cli/process/execution.h"
#include "node/cli/process/guard.h"
#include "node/cli/spawn/mailbox.h"
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <unistd.h>

#define PROTOCOL "2"
#define SPAN_MS 320 /* A check every 20 ms, because the host's holds may be freed as soon as it exits. */
#define OUTPUT_BYTES_MAX ((size_t)16 << 20)
#define VARIABLES_MAX 1024
#define TIME_MS_MAX ((int64_t)1 << 53)
#define OFFER_MS_MAX 60000

static const char *const cause_names[] = {[STOP_NONE] = "none",       [STOP_EXPIRING] = "expiring",
                                          [STOP_TIMEOUT] = "timeout", [STOP_REVOKED] = "revoked",
                                          [STOP_SIGNAL] = "signal",   [STOP_ABANDONED] = "abandoned"};

struct supervision {
    struct host host;
    int mailbox_fd;
    int64_t grace_ms;
    struct deadline deadline; /* The last one that was read. */
};

/* ---- A mailbox for Lua ---- */

static bool is_awaited(int mailbox_fd)
{
    struct mailbox_header h = mailbox_read_header(mailbox_fd);
    return h.pid < 0 || (h.state == MAILBOX_NEW && proc_stat_of(h.pid).state != PROCESS_EXITED);
}

/* Plain Lua cannot create a mailbox. This process lends one a path until Lua and the supervisor have opened it. */
static enum ctl_exit offer_mailbox(const struct host *host)
{
    child_block_signals();
    int fd = descriptor_above_standard(mailbox_create());
    if (fd < 0) {
        printf("error cannot create a file in memory: %s\n", strerror(errno));
        return CTL_OUTPUT;
    }
    printf("mailbox /proc/%d/fd/%d\n", getpid(), fd);
    fflush(stdout);
    for (int ms = 0; ms < OFFER_MS_MAX && is_awaited(fd) && host_state(host) != PROCESS_EXITED; ms++)
        if (poll(&(struct pollfd){.fd = STDOUT_FILENO}, 1, 1) > 0) /* Lua has closed the pipe. */
            break;
    close(fd);
    return CTL_OK;
}

/* ---- The deadlines ---- */

/* Without a valid line, the hold counts as expired. */
static struct deadline parse_deadlines(char *lines, int64_t grace_ms)
{
    struct deadline d = deadline_now(STOP_EXPIRING, 0);
    for (char *line = lines, *rest;; line = rest + 1) {
        rest = line + strcspn(line, " ");
        int64_t end_ms = strtoll(rest, &rest, 10), span_ms = strtoll(rest, &rest, 10);
        if (*rest != '\n' || end_ms < 0 || end_ms > TIME_MS_MAX || span_ms < 1)
            return d;
        enum stop_cause cause = strncmp(line, "timeout ", 8) == 0 ? STOP_TIMEOUT : STOP_EXPIRING;
        struct deadline next = deadline_before(cause, end_ms, span_ms, grace_ms);
        d = line == lines ? next : deadline_min(d, next);
    }
}

/* Lua closes our stdin when it collects an abandoned call, and then waits for this process. */
static bool is_input_closed(void)
{
    struct pollfd input = {.fd = STDIN_FILENO};
    return poll(&input, 1, 0) > 0 && (input.revents & POLLHUP) != 0;
}

static struct deadline current_deadline(void *ctx)
{
    struct supervision *s = ctx;
    if (host_state(&s->host) == PROCESS_EXITED)
        return deadline_now(STOP_ABANDONED, 0);
    struct mailbox_header h = mailbox_read_header(s->mailbox_fd);
    if (h.has_deadlines)
        s->deadline = parse_deadlines(h.deadlines, s->grace_ms);
    if (h.asks_to_stop || is_input_closed())
        return deadline_min(s->deadline, deadline_now(STOP_REVOKED, s->grace_ms));
    return s->deadline;
}

/* Unlike a later check, the first one has no earlier deadline to fall back on. */
static void await_deadlines(struct supervision *s)
{
    s->deadline = deadline_now(STOP_EXPIRING, 0);
    for (int ms = 0; ms < SPAN_MS; ms++) {
        struct mailbox_header h = mailbox_read_header(s->mailbox_fd);
        if (h.has_deadlines) {
            s->deadline = parse_deadlines(h.deadlines, s->grace_ms);
            return;
        }
        channel_pause(1);
    }
}

/* ---- The request and the result ---- */

static void show_killing(void *ctx, bool is_killing)
{
    const struct supervision *s = ctx;
    mailbox_set_state(s->mailbox_fd, is_killing ? MAILBOX_KILLING : MAILBOX_OPENED);
}

/* Returns a file of its own for the rest of the mailbox, or -1 with errno. */
static int copy_input(int mailbox_fd, off_t at)
{
    int fd = descriptor_above_standard(memfd_create("input", MFD_CLOEXEC));
    if (fd < 0)
        return -1;
    ssize_t n;
    while ((n = sendfile(fd, mailbox_fd, &at, INT_MAX)) > 0)
        continue;
    if (n == 0 && lseek(fd, 0, SEEK_SET) == 0)
        return fd;
    close(fd);
    return -1;
}

/* An empty entry follows the variables. False: the read has failed. */
static bool read_variables(FILE *f, char **variables)
{
    for (size_t n = 0; n < VARIABLES_MAX; n++) {
        char *entry = nullptr;
        ssize_t len = getdelim(&entry, &(size_t){0}, '\0', f);
        if (len <= 1) {
            free(entry);
            return len == 1 || feof(f);
        }
        variables[n] = entry;
    }
    return true;
}

/* Fills in the variables, which the caller frees, and the streams. After a failure, input_fd is -1 and errno is set. */
static void read_request(int mailbox_fd, struct execution *e)
{
    int fd = dup(mailbox_fd);
    FILE *f = fd >= 0 ? fdopen(fd, "r") : nullptr;
    if (f == nullptr)
        return;
    int keeps_output = fseeko(f, MAILBOX_BODY_AT, SEEK_SET) == 0 ? getc(f) : EOF;
    e->output.limit_bytes = keeps_output == '1' ? OUTPUT_BYTES_MAX : 0;
    bool is_read = keeps_output == EOF ? feof(f) : read_variables(f, e->variables);
    off_t input_at = is_read ? ftello(f) : -1;
    fclose(f);
    e->input_fd = is_read ? copy_input(mailbox_fd, input_at) : -1;
}

static bool write_result(const struct supervision *s, const struct execution *e)
{
    char failure[EXECUTION_FAILURE_BYTES], line[80];
    size_t failure_len = execution_describe(e, nullptr, failure);
    enum stop_cause cause = e->supervisor.cause;
    if (cause == STOP_NONE && e->supervisor.child.stop_signal != 0)
        cause = STOP_SIGNAL;
    snprintf(line, sizeof line, "%s %d %d %zu\n", cause_names[cause], e->status, e->output.is_truncated, failure_len);
    const struct bytes parts[] = {bytes_of_text(line), bytes_of_text(e->supervisor.survivors), bytes_of_text("\n"),
                                  bytes_at(failure, failure_len), bytes_at(e->output.bytes, e->output.len)};
    return mailbox_write_result(s->mailbox_fd, parts, countof(parts));
}

static enum ctl_exit run(struct supervision *s, char **argv)
{
    char *variables[VARIABLES_MAX + 1] = {nullptr};
    struct execution e = {
        .supervisor = {.deadline = current_deadline,
                       .on_killing = show_killing,
                       .ctx = s,
                       .span_ms = SPAN_MS,
                       .grace_ms = s->grace_ms},
        .argv = argv,
        .variables = variables,
        .input_fd = -1,
        .output = {.echo_fd = -1},
    };
    await_deadlines(s);
    child_block_signals();
    read_request(s->mailbox_fd, &e);
    execution_run(&e);
    enum ctl_exit status = CTL_OK;
    if (!write_result(s, &e))
        status = ctl_say(CTL_OUTPUT, "cannot store the result of %s in memory: %s", argv[0], strerror(errno));
    if (e.input_fd >= 0)
        close(e.input_fd);
    execution_release(&e);
    for (char **v = variables; *v != nullptr; v++)
        free(*v);
    return status;
}

/* In its own process group, the supervisor outlives a signal to the group of its host. */
static enum ctl_exit run_guarded(struct supervision *s, char **argv)
{
    if (!child_has_terminal())
        setpgid(0, 0);
    if (!guard_begin())
        return ctl_say(CTL_NOT_RUN, "cannot create a process: %s", strerror(errno));
    return run(s, argv);
}

static enum ctl_exit serve_mailbox(struct supervision *s, const char *path, char **argv)
{
    s->mailbox_fd = descriptor_above_standard(mailbox_open(path));
    if (s->mailbox_fd < 0)
        return ctl_say(CTL_INPUT, "cannot open %s: %s", path, strerror(errno));
    mailbox_close_inherited(s->mailbox_fd);
    enum ctl_exit status = mailbox_set_state(s->mailbox_fd, MAILBOX_OPENED)
                               ? run_guarded(s, argv)
                               : ctl_say(CTL_OUTPUT, "cannot write to %s: %s", path, strerror(errno));
    close(s->mailbox_fd);
    return status;
}

static enum ctl_exit cmd_supervise(struct ctl *ctl)
{
    const struct command_line *o = ctl->options;
    bool has_command = o->argc > 3;
    char *end;
    long pid = strtol(ctl->argv[1], &end, 10);
    struct supervision s = {.grace_ms = option_number(o, "grace", deadline_default_grace_ms(INT64_MAX))};
    if (strcmp(ctl->argv[0], PROTOCOL) != 0)
        return ctl_say(CTL_USAGE,
                       "version %s speaks supervise protocol %s, not '%s'; install the client and the program from "
                       "the same release",
                       HOLDFAST_VERSION, PROTOCOL, ctl->argv[0]);
    if (has_command && (o->n_before != 4 || o->argc == 4))
        return ctl_usage(ctl->command, NULL);
    if (*end != '\0' || pid < 1 || pid > INT_MAX)
        return ctl_say(CTL_USAGE, "invalid process ID '%s': expected a positive integer", ctl->argv[1]);
    if (!host_open(&s.host, (pid_t)pid))
        return ctl_say(CTL_INPUT, "cannot watch process %ld: %s", pid, strerror(errno));
    enum ctl_exit status = has_command ? serve_mailbox(&s, ctl->argv[2], ctl->argv + 3) : offer_mailbox(&s.host);
    host_close(&s.host);
    return status;
}

// clang-format off
const struct ctl_command supervise_command = {
    .name = "supervise", .usage = "PROTOCOL PID [FILE [OPTION...] -- COMMAND...]", .group = GROUP_OTHER,
    .run = cmd_supervise, .args_min = 2, .args_max = INT_MAX, .is_local = true,
    .options = OPTIONS(
        {"grace", "TIME", OPTION_DURATION, .help = "Wait at most TIME between SIGTERM and SIGKILL (default: 2 s)."}),
    .help = {
        .summary = "Run a command for Lua or Python, until a deadline",
        .details = "The Lua and Python clients run this command for the 'execute' function of a lock, a job or a "
                   "workflow step. Process PID keeps writing to FILE how long its hold is certain to last. COMMAND and "
                   "its descendants are stopped before that time, or when process PID exits. The result is written "
                   "to FILE. PROTOCOL is the version of its format.\n"
                   "Without FILE, this command creates such a file in memory, prints a path for it, and waits up to "
                   "a minute until the file is in use.",
        .is_offline = true,
        .examples = "touch mailbox; holdfast supervise 2 $$ mailbox -- true; tail -c +513 mailbox",
        .exits = "0\tCOMMAND has ended or was not started, and the result was written.\n"
                 "2\tThis program does not speak PROTOCOL.\n"
                 "8\tProcess PID or FILE does not exist."}};
// clang-format on
