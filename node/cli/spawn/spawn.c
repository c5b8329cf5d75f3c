/* spawn.c - fork and exec. The environment is built before the fork, because other threads may be running. */
#include "node/cli/spawn/spawn.h"
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { STATUS_NOT_RUN = 126, STATUS_NOT_FOUND = 127, STATUS_KILLED = 128 + SIGKILL };

static size_t count(char *const *strings)
{
    size_t n = 0;
    while (strings[n] != NULL)
        n++;
    return n;
}

static bool is_named_in(char *const *variables, const char *entry)
{
    size_t len = strcspn(entry, "=");
    for (; *variables != NULL; variables++)
        if (strcspn(*variables, "=") == len && memcmp(*variables, entry, len) == 0)
            return true;
    return false;
}

/* setenv() would keep every value forever. The caller frees the array, which borrows its strings. */
static char **environment_with(char *const *variables)
{
    char **all = calloc(count(environ) + count(variables) + 1, sizeof *all);
    size_t n = 0;
    for (char **entry = environ; all != NULL && *entry != NULL; entry++)
        if (!is_named_in(variables, *entry))
            all[n++] = *entry;
    for (; all != NULL && *variables != NULL; variables++)
        if (strchr(*variables, '=') != NULL)
            all[n++] = *variables;
    return all;
}

[[noreturn]] static void run_child(const struct spawn *s, pid_t parent, char **environment)
{
    if (s->dies_with_parent) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() != parent)
            _exit(STATUS_KILLED);
    }
    for (int fd = 0; s->streams != NULL && fd < 3; fd++)
        dup2(s->streams[fd], fd);
    if (s->prepare != NULL)
        s->prepare(s->ctx);
    environment = environment != NULL ? environment : environ;
    if (s->path != NULL)
        execve(s->path, s->argv, environment);
    else
        execvpe(s->argv[0], s->argv, environment);
    int status = errno == ENOENT ? STATUS_NOT_FOUND : STATUS_NOT_RUN;
    if (s->on_exec_error != NULL)
        s->on_exec_error(s->ctx);
    _exit(status);
}

pid_t spawn_start(const struct spawn *s)
{
    char **environment = NULL;
    if (s->variables != NULL && (environment = environment_with(s->variables)) == NULL)
        return -1;
    signal(SIGCHLD, SIG_DFL); /* An inherited SIG_IGN would discard the exit status. */
    fflush(stdout);
    pid_t parent = getpid(), pid = fork();
    if (pid == 0)
        run_child(s, parent, environment);
    free(environment);
    return pid;
}

int spawn_wait(pid_t pid)
{
    int status = -1;
    while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
        continue;
    return status;
}

bool spawn_redirect(int fd, const char *path, int flags)
{
    int opened = open(path, flags, 0640);
    return opened == fd || (opened >= 0 && dup2(opened, fd) == fd && close(opened) == 0);
}
