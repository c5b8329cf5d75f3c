/* child.c - how the command is begun, watched and ended.
 * Until child_status() the ended child is left unreaped, so its process group cannot become another's. */
#include "node/cli/process/child.h"
#include "node/client/channel.h"
#include "node/client/descriptor.h"
#include "node/cli/base/ctl.h"
#include "node/cli/process/guard.h"
#include "node/cli/process/offspring.h"
#include "store/base/escape.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static sigset_t before; /* The mask the command is to have. */

#define SAME_SIGNAL_MS 100 /* Who signals a whole group means each once: it comes from the guard, too. */

void child_block_signals(void)
{
    sigset_t blocked;
    guard_passed_on(&blocked);
    sigaddset(&blocked, SIGCHLD);
    sigaddset(&blocked, GUARD_GONE);
    sigaddset(&blocked, SIGTSTP); /* Somebody has to renew the lock while the job is stopped. */
    sigaddset(&blocked, SIGTTIN);
    sigaddset(&blocked, SIGTTOU);
    sigprocmask(SIG_BLOCK, &blocked, &before);
}

void child_unblock_signals(void)
{
    sigprocmask(SIG_SETMASK, &before, NULL);
}

bool child_has_terminal(void)
{
    int fd = open("/dev/tty", O_RDONLY | O_NOCTTY | O_CLOEXEC);
    if (fd >= 0)
        close(fd);
    return fd >= 0;
}

static int check_executable(const char *path)
{
    struct stat st;
    if (stat(path, &st) != 0)
        return errno;
    return S_ISREG(st.st_mode) && access(path, X_OK) == 0 ? 0 : EACCES;
}

int child_find_program(const char *name)
{
    if (strchr(name, '/') != NULL)
        return check_executable(name);
    const char *dir = getenv("PATH");
    int error = ENOENT;
    for (dir = dir != NULL ? dir : "/bin:/usr/bin"; name[0] != '\0'; dir++) {
        char path[PATH_MAX];
        int len = (int)strcspn(dir, ":");
        snprintf(path, sizeof path, "%.*s%s%s", len, dir, len > 0 ? "/" : "", name);
        if (check_executable(path) == 0)
            return 0;
        if (access(path, F_OK) == 0)
            error = EACCES;
        dir += len;
        if (*dir == '\0')
            break;
    }
    return error;
}

/* What comes before the command does is meant for it, not for a handler of ours. */
static void default_signals(void)
{
    struct sigaction now;
    sigset_t passed_on;
    guard_passed_on(&passed_on);
    for (int i = 1; i < SIGRTMIN; i++)
        if (sigismember(&passed_on, i) == 1 && sigaction(i, NULL, &now) == 0 && now.sa_handler != SIG_IGN)
            signal(i, SIG_DFL);
}

static void prepare(const void *child)
{
    const struct child *c = child;
    if (!c->at_terminal)
        setpgid(0, 0);
    default_signals();
    sigprocmask(SIG_SETMASK, &before, NULL);
}

static void on_exec_error(const void *child)
{
    const struct child *c = child;
    int error = errno;
    eventfd_write(c->error_fd, (eventfd_t)error);
    char program[BUFSIZ];
    escape_line(bytes_of_text(c->program), program, sizeof program);
    dprintf(STDERR_FILENO, "holdfast: %s: %s\n", program, strerror(error));
}

bool child_start(struct child *c, const struct spawn *command)
{
    *c = (struct child){command->argv[0], .at_terminal = child_has_terminal(), .error_fd = descriptor_open_event()};
    if (c->error_fd < 0)
        return false;
    c->pid = spawn_start(&(struct spawn){command->argv, .variables = command->variables, .streams = command->streams,
                                         .dies_with_parent = true, prepare, on_exec_error, c});
    if (c->pid < 0) {
        close(c->error_fd);
        return false;
    }
    if (!c->at_terminal)
        setpgid(c->pid, c->pid); /* Whoever comes first: nothing may be signalled before. */
    else
        offspring_catch_up(c->pid);
    return true;
}

static void signal_all(const struct child *c, int signal)
{
    if (c->at_terminal)
        offspring_signal(signal);
    else
        kill(-c->pid, signal);
}

static void pass_on(struct child *c, int signal, bool by_kernel)
{
    bool again = signal == c->passed && channel_now_ms() < c->passed_ms + SAME_SIGNAL_MS,
         ends = signal != SIGUSR1 && signal != SIGUSR2;
    if (again)
        return;
    c->passed = signal;
    c->passed_ms = channel_now_ms();
    c->is_to_end |= ends;
    if (ends) {
        c->stop_signal = signal;
        c->n_stop_signals++;
    }
    if (c->pid == 0)
        return;
    if (ends) {
        c->was_disturbed = c->was_disturbed || !offspring_are_immune(c->pid, signal);
        c->is_unreachable = !(by_kernel && c->at_terminal) && kill(c->pid, 0) != 0;
    }
    if (!by_kernel || !c->at_terminal) /* A terminal's go to the whole job. */
        signal_all(c, signal);
    if (ends) /* A stopped one could not hear it. */
        signal_all(c, SIGCONT);
}

bool child_take_signal(struct child *c, int wait_ms)
{
    const struct timespec time = {.tv_sec = wait_ms / 1000, .tv_nsec = wait_ms % 1000 * 1000000L};
    siginfo_t info;
    sigset_t awaited;
    guard_passed_on(&awaited);
    sigaddset(&awaited, SIGCHLD);
    sigaddset(&awaited, GUARD_GONE);
    int signal = sigtimedwait(&awaited, &info, &time);
    if (signal == GUARD_GONE)
        c->unguarded = true;
    else if (signal > 0 && signal != SIGCHLD)
        pass_on(c, signal, info.si_code == SI_KERNEL);
    return signal > 0;
}

bool child_wait(struct child *c, int wait_ms)
{
    siginfo_t info = {0};
    waitid(P_PID, (id_t)c->pid, &info, WEXITED | WSTOPPED | WNOHANG | WNOWAIT);
    if (info.si_pid != 0 && info.si_code != CLD_STOPPED) {
        while (child_take_signal(c, 0)) /* A signal to the whole group may be the reason for the exit. */
            continue;
        return true;
    }
    if (info.si_pid != 0)
        waitid(P_PID, (id_t)c->pid, &info, WSTOPPED | WNOHANG); /* Or it would be told again. */
    child_take_signal(c, wait_ms);
    return false;
}

int child_status(struct child *c)
{
    int status = spawn_wait(c->pid);
    c->pid = 0;
    eventfd_t error = 0;
    c->error = eventfd_read(c->error_fd, &error) == 0 ? (int)error : 0;
    close(c->error_fd);
    c->ended_by = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
    c->interrupted = (c->at_terminal || c->passed == SIGINT) && WIFSIGNALED(status) && WTERMSIG(status) == SIGINT;
    c->is_to_end |= !WIFEXITED(status);
    return WIFEXITED(status) ? WEXITSTATUS(status) : CTL_SIGNALLED + WTERMSIG(status);
}
