/* orphan.c - does what clean_up() in lua/state/process/child.lua does. The wait has a limit, because the supervisor
 * kills the command at the last deadline that Lua has written. */
#include "node/cli/bridge/orphan.h"
#include "node/cli/spawn/proc_stat.h"
#include <fcntl.h>
#include <poll.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <unistd.h>

#define POLL_MS 10
#define START_MS_MAX 1000 /* Until the shell writes the supervisor's process ID. */

static bool read_text(int directory_fd, const char *name, char *text, size_t size)
{
    int fd = openat(directory_fd, name, O_RDONLY | O_CLOEXEC);
    ssize_t len = fd >= 0 ? read(fd, text, size - 1) : -1;
    if (fd >= 0)
        close(fd);
    text[len > 0 ? len : 0] = '\0';
    return len > 0;
}

void orphan_stop(const char *directory)
{
    static const char *const files[] = {"deadline", "deadline.new", "stop",   "input", "environment",
                                        "output",   "failure",      "result", "pid"};
    char pid[24] = "";
    int fd = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return;
    int stop_fd = openat(fd, "stop", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (stop_fd >= 0)
        close(stop_fd);
    for (int ms = 0; !read_text(fd, "pid", pid, sizeof pid) && ms < START_MS_MAX; ms += POLL_MS)
        poll(NULL, 0, POLL_MS);
    while (proc_stat_of(atoi(pid)).state != PROCESS_EXITED)
        poll(NULL, 0, POLL_MS);
    for (size_t i = 0; i < countof(files); i++)
        unlinkat(fd, files[i], 0);
    close(fd);
    rmdir(directory);
}
