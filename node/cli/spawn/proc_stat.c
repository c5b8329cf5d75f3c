/* proc_stat.c - the state Z shows only that the main thread has exited. Source: proc_pid_stat(5). */
#include "node/cli/spawn/proc_stat.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Fields 3, 4, 20 and 22: the state, the parent, the number of threads and the start time. */
#define FIELDS ") %c %d %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %d %*s %" SCNu64

int proc_stat_open(pid_t pid)
{
    char path[32];
    snprintf(path, sizeof path, "/proc/%d/stat", pid);
    return open(path, O_RDONLY | O_CLOEXEC);
}

struct proc_stat proc_stat_read(int fd)
{
    char text[1024] = "", state;
    int n_threads;
    struct proc_stat p = {PROCESS_RUNNING};
    if (fd < 0 || pread(fd, text, sizeof text - 1, 0) < 0) {
        bool is_hidden = fd < 0 && (errno == EPERM || errno == EACCES); /* By the mount option hidepid. */
        bool is_gone = errno == ENOENT || errno == ESRCH || is_hidden;
        return (struct proc_stat){is_gone ? PROCESS_EXITED : PROCESS_RUNNING, .error = errno};
    }
    const char *name_end = strrchr(text, ')'); /* The name of the program may contain anything. */
    if (name_end == NULL || sscanf(name_end, FIELDS, &state, &p.parent, &n_threads, &p.start_ticks) != 4)
        return (struct proc_stat){PROCESS_RUNNING, .error = EINVAL};
    if ((state == 'Z' || state == 'X') && n_threads <= 1)
        p.state = PROCESS_EXITED;
    else if (state == 'T' || state == 't')
        p.state = PROCESS_STOPPED;
    return p;
}

struct proc_stat proc_stat_of(pid_t pid)
{
    int fd = proc_stat_open(pid);
    struct proc_stat p = proc_stat_read(fd);
    if (fd >= 0)
        close(fd);
    return p;
}
