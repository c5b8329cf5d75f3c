/* operator_command.c - the output goes to a file: a daemon that the command starts would keep a pipe open, and would get
 * SIGPIPE when this process exits. */
#include "node/cli/process/operator_command.h"
#include "node/client/channel.h"
#include "node/cli/spawn/spawn.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define POLL_MS 10
#define GRACE_MS 2000 /* Between SIGTERM and SIGKILL. */
#define OUTPUT_BYTES_MAX 1000

static void set_signals(const void *unused)
{
    (void)unused;
    signal(SIGINT, SIG_IGN);
    signal(SIGHUP, SIG_IGN);
    signal(SIGPIPE, SIG_DFL);
}

static bool await_exit(pid_t pid, int64_t ms, bool (*is_aborted)(void), int *ret_status)
{
    int64_t deadline_ms = channel_now_ms() + ms;
    while (waitpid(pid, ret_status, WNOHANG) != pid) {
        if (channel_now_ms() >= deadline_ms || (is_aborted != NULL && is_aborted()))
            return false;
        channel_pause(POLL_MS);
    }
    return true;
}

static bool finish(const struct operator_command *command, pid_t pid, char why[OPERATOR_COMMAND_WHY_MAX])
{
    int status = 0;
    if (await_exit(pid, command->timeout_ms, command->is_aborted, &status)) {
        snprintf(why, OPERATOR_COMMAND_WHY_MAX, "the command %s %d",
                 WIFEXITED(status) ? "exited with status" : "was terminated by signal",
                 WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
        return WIFEXITED(status) && WEXITSTATUS(status) == 0;
    }
    if (command->is_aborted())
        snprintf(why, OPERATOR_COMMAND_WHY_MAX, "the command was aborted");
    else
        snprintf(why, OPERATOR_COMMAND_WHY_MAX, "the command did not exit within %" PRId64 " ms (see --timeout)",
                 command->timeout_ms);
    kill(pid, SIGTERM);
    if (!await_exit(pid, GRACE_MS, NULL, &status) && kill(pid, SIGKILL) == 0)
        await_exit(pid, GRACE_MS, NULL, &status);
    return false;
}

static void append_output(int fd, char why[OPERATOR_COMMAND_WHY_MAX])
{
    char tail[OUTPUT_BYTES_MAX];
    off_t size = lseek(fd, 0, SEEK_END);
    ssize_t len = pread(fd, tail, sizeof tail, size > OUTPUT_BYTES_MAX ? size - OUTPUT_BYTES_MAX : 0);
    while (len > 0 && (tail[len - 1] == '\n' || tail[len - 1] == '\r'))
        len--;
    if (len > 0)
        snprintf(why + strlen(why), OPERATOR_COMMAND_WHY_MAX - strlen(why), ": %.*s", (int)len, tail);
}

bool operator_command_run(const struct operator_command *command, char why[OPERATOR_COMMAND_WHY_MAX])
{
    FILE *output = tmpfile(); /* Without one, as on a read-only file system, the output is shown. */
    if (output != NULL)
        fcntl(fileno(output), F_SETFD, FD_CLOEXEC);
    int fd = output != NULL ? fileno(output) : STDERR_FILENO, streams[] = {STDIN_FILENO, fd, fd};
    pid_t pid = spawn_start(
        &(struct spawn){command->argv, .variables = command->variables, .streams = streams, .prepare = set_signals});
    if (pid < 0)
        snprintf(why, OPERATOR_COMMAND_WHY_MAX, "cannot create a process: %s", strerror(errno));
    bool ok = pid > 0 && finish(command, pid, why);
    if (output == NULL)
        return ok;
    append_output(fileno(output), why);
    fclose(output);
    return ok;
}
