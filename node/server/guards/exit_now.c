/* exit_now.c - see exit_now.h. */
#include "node/server/guards/exit_now.h"
#include "node/server/logging/log.h"
#include "node/server/guards/apply_watch.h"
#include <dirent.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

/* A thread that waits for a dead disk keeps the process from going, and with it its connections: end these at least. */
static void hang_up(void)
{
    DIR *dir = opendir("/proc/self/fd");
    if (dir == NULL)
        return;
    for (struct dirent *e; (e = readdir(dir)) != NULL;)
        shutdown(atoi(e->d_name), SHUT_RDWR); /* Only sockets take it. */
    closedir(dir);
}

void exit_now(enum node_exit status, const char *why)
{
    static atomic_flag dying = ATOMIC_FLAG_INIT;
    while (atomic_flag_test_and_set(&dying))
        pause();              /* A failing disk fails several threads at once. The first one ends the process. */
    log_set_level(LOG_ERROR); /* The loop thread may still run, and would log the lost connections after the cause. */
    apply_watch_exiting(status == NODE_EXIT_INTERNAL);
    log_error("exiting immediately: %s", why);
    log_flush();
    hang_up();
    _exit((int)status);
}
