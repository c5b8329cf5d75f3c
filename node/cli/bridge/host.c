/* host.c - reads the state of a process from /proc. Source: proc_pid_stat(5). */
#include "node/cli/bridge/host.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define FIELD_STATE 3
#define FIELD_THREADS 20
#define FIELD_START 22

struct stat_fields {
    char state;
    uint64_t n_threads, start_ticks;
};

static bool read_stat(int fd, struct stat_fields *ret)
{
    char text[1024];
    ssize_t len = pread(fd, text, sizeof text - 1, 0);
    if (len <= 0)
        return false;
    text[len] = '\0';
    const char *space = strrchr(text, ')'); /* The name of the program, which ends here, may contain anything. */
    for (int field = FIELD_STATE; space != NULL && (space = strchr(space + 1, ' ')) != NULL; field++) {
        if (field == FIELD_STATE)
            ret->state = space[1];
        if (field == FIELD_THREADS)
            ret->n_threads = strtoull(space, NULL, 10);
        if (field == FIELD_START) {
            ret->start_ticks = strtoull(space, NULL, 10);
            return true;
        }
    }
    errno = EINVAL;
    return false;
}

bool host_open(struct host *h, pid_t pid)
{
    char path[32];
    struct stat_fields fields = {0};
    snprintf(path, sizeof path, "/proc/%ld/stat", (long)pid);
    *h = (struct host){.pid = pid, .pid_fd = (int)syscall(SYS_pidfd_open, pid, 0)};
    h->stat_fd = open(path, O_RDONLY | O_CLOEXEC);
    if (h->stat_fd < 0 || !read_stat(h->stat_fd, &fields)) {
        int error = errno;
        host_close(h);
        errno = error;
        return false;
    }
    h->start_ticks = fields.start_ticks;
    return true;
}

void host_close(struct host *h)
{
    if (h->stat_fd >= 0)
        close(h->stat_fd);
    if (h->pid_fd >= 0)
        close(h->pid_fd);
    h->stat_fd = h->pid_fd = -1;
}

enum host_state host_state(const struct host *h)
{
    struct stat_fields fields = {0};
    errno = 0;
    if (!read_stat(h->stat_fd, &fields)) /* A passing failure, such as ENOMEM, must not release the host's locks. */
        return errno == ESRCH || errno == ENOENT ? HOST_EXITED : HOST_RUNNING;
    if (fields.state == 'Z' || fields.state == 'X') /* The main thread may exit before the others. */
        return fields.n_threads > 1 ? HOST_RUNNING : HOST_EXITED;
    return fields.state == 'T' || fields.state == 't' ? HOST_STOPPED : HOST_RUNNING;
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
