/* cleanup.c - the watchdog is a process in a session of its own. It reads a pipe whose other end only this process and
 * its child hold, so end of file means that both are gone. It then carries out the plan, which is in shared memory.
 * For a signal that can be caught, the handler closes the pipe and waits for the watchdog, so that everything is gone
 * by the time the caller sees the exit status. */
#include "node/cli/transfer/cleanup.h"
#include "node/client/descriptor.h"
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define PATHS_MAX 4
#define LOCK_WAIT_S 5
#define OPEN_DIRECTORIES_MAX 4

static const int fatal_signals[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGPIPE, SIGXFSZ};

/* The process can die in the middle of an update, so a text is complete before its flag or index says so. */
static struct plan {
    char paths[PATHS_MAX][PATH_MAX];
    _Atomic bool has_path[PATHS_MAX];
    char messages[2][400];
    _Atomic int message;
    const char *_Atomic last_output; /* A literal, which has the same address in both processes. */
    _Atomic pid_t child;
    _Atomic bool is_owner_waiting; /* The process is in its signal handler, and still holds its locks. */
} *plan;

static pid_t owner, watchdog;
static int pipe_fd = -1;

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st;
    (void)type;
    (void)at;
    remove(path);
    return 0;
}

void cleanup_remove_tree(const char *path)
{
    nftw(path, remove_entry, OPEN_DIRECTORIES_MAX, FTW_DEPTH | FTW_PHYS);
}

/* ---- The watchdog ---- */

/* A dead owner has lost its lock, so the next run of the same command may already be writing the file. */
static void remove_path(const char *path)
{
    struct stat held, named;
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return;
    alarm(LOCK_WAIT_S);
    if (!plan->is_owner_waiting)
        flock(fd, LOCK_EX);
    alarm(0);
    if (fstat(fd, &held) == 0 && lstat(path, &named) == 0 && held.st_ino == named.st_ino)
        cleanup_remove_tree(path);
    close(fd);
}

[[noreturn]] static void watch(int fd)
{
    char byte;
    setsid();
    close(STDIN_FILENO);
    for (size_t i = 0; i < countof(fatal_signals); i++)
        signal(fatal_signals[i], SIG_IGN);
    while (read(fd, &byte, 1) < 0 && errno == EINTR)
        continue;
    for (size_t i = 0; i < PATHS_MAX; i++)
        if (plan->has_path[i])
            remove_path(plan->paths[i]);
    alarm(LOCK_WAIT_S); /* A full pipe must not keep the owner from exiting. */
    if (plan->messages[plan->message][0] != '\0')
        dprintf(STDERR_FILENO, "%sholdfast: interrupted: %s\n", isatty(STDERR_FILENO) ? "\r\033[K" : "",
                plan->messages[plan->message]);
    if (plan->last_output != NULL)
        dprintf(STDOUT_FILENO, "%s", plan->last_output);
    _exit(0);
}

/* ---- Its owner ---- */

static void on_signal(int signum)
{
    sigset_t only;
    if (getpid() == owner && watchdog > 0) {
        plan->is_owner_waiting = true;
        if (plan->child > 0)
            kill(plan->child, SIGKILL);
        close(pipe_fd);
        waitpid(watchdog, NULL, 0);
    }
    signal(signum, SIG_DFL);
    sigemptyset(&only);
    sigaddset(&only, signum);
    pthread_sigmask(SIG_UNBLOCK, &only, NULL);
    raise(signum);
    _exit(128 + signum);
}

static void handle_signals(void)
{
    struct sigaction before, action = {.sa_handler = on_signal};
    sigfillset(&action.sa_mask);
    for (size_t i = 0; i < countof(fatal_signals); i++)
        if (sigaction(fatal_signals[i], NULL, &before) == 0 && before.sa_handler == SIG_DFL)
            sigaction(fatal_signals[i], &action, NULL);
}

bool cleanup_start(struct job *j)
{
    int fds[2];
    void *shared = mmap(NULL, sizeof *plan, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED || pipe2(fds, O_CLOEXEC) != 0)
        return job_fail_errno(j, JOB_OUTPUT, "cannot start the cleanup process");
    plan = shared;
    owner = getpid();
    pipe_fd = descriptor_above_standard(fds[1]);
    int read_fd = descriptor_above_standard(fds[0]);
    watchdog = pipe_fd < 0 || read_fd < 0 ? -1 : fork();
    if (watchdog == 0) {
        close(pipe_fd);
        watch(read_fd);
    }
    if (watchdog < 0)
        job_fail_errno(j, JOB_OUTPUT, "cannot start the cleanup process");
    close(read_fd);
    handle_signals();
    return watchdog > 0;
}

void cleanup_stop(void)
{
    pid_t pid = watchdog;
    if (pid <= 0)
        return;
    watchdog = 0;
    kill(pid, SIGKILL);
    waitpid(pid, NULL, 0);
    close(pipe_fd);
}

void cleanup_set_message(const char *format, ...)
{
    va_list args;
    if (plan == NULL)
        return;
    int next = 1 - plan->message;
    va_start(args, format);
    vsnprintf(plan->messages[next], sizeof plan->messages[next], format, args);
    va_end(args);
    plan->message = next;
}

void cleanup_set_last_output(const char *text)
{
    if (plan != NULL)
        plan->last_output = text;
}

void cleanup_add_path(const char *path)
{
    for (size_t i = 0; plan != NULL && i < PATHS_MAX; i++) {
        if (!plan->has_path[i]) {
            snprintf(plan->paths[i], sizeof plan->paths[i], "%s", path);
            plan->has_path[i] = true;
            return;
        }
    }
}

void cleanup_forget_path(const char *path)
{
    for (size_t i = 0; plan != NULL && i < PATHS_MAX; i++)
        if (strcmp(plan->paths[i], path) == 0)
            plan->has_path[i] = false;
}

void cleanup_set_child(pid_t pid)
{
    if (plan != NULL)
        plan->child = pid;
}

void cleanup_join(void)
{
    if (watchdog > 0)
        fcntl(pipe_fd, F_SETFD, 0);
}
