/* host.c - reaches the host through /proc and a pidfd. */
#include "node/cli/bridge/host.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

bool host_open(struct host *h, pid_t pid)
{
    *h = (struct host){.pid = pid, .pid_fd = (int)syscall(SYS_pidfd_open, pid, 0)};
    h->stat_fd = proc_stat_open(pid);
    struct proc_stat stat = proc_stat_read(h->stat_fd);
    h->start_ticks = stat.start_ticks;
    if (stat.error != 0)
        host_close(h);
    errno = stat.error;
    return stat.error == 0;
}

void host_close(struct host *h)
{
    if (h->stat_fd >= 0)
        close(h->stat_fd);
    if (h->pid_fd >= 0)
        close(h->pid_fd);
    h->stat_fd = h->pid_fd = -1;
}

enum process_state host_state(const struct host *h)
{
    return proc_stat_read(h->stat_fd).state;
}

/* Only pidfd_getfd() reaches a socket and shares a file's offset, but it needs the permission to trace the host. */
int host_open_stderr(const struct host *h)
{
    char path[32];
    snprintf(path, sizeof path, "/proc/%ld/fd/%d", (long)h->pid, STDERR_FILENO);
    int fd = (int)syscall(SYS_pidfd_getfd, h->pid_fd, STDERR_FILENO, 0);
    return fd >= 0 ? fd : open(path, O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
}

void host_follow_directory(const struct host *h)
{
    char path[32];
    snprintf(path, sizeof path, "/proc/%ld/cwd", (long)h->pid);
    if (chdir(path) != 0)
        return; /* The bridge stays in the directory that the host had earlier. */
}
