/* daemon.c - the node holds a POSIX lock on a file for as long as it runs. The kernel reports the holder of that lock,
 * so there is no process ID file that could become stale. */
#include "node/cli/full/daemon.h"
#include "node/settings/env_file.h"
#include "node/cli/spawn/spawn.h"
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#define OPEN_FILES 65536 /* As LimitNOFILE in the unit. */
#define LOG_TAIL_BYTES 2048
#define LOG_TAIL_LINES 5
#define VARIABLE_PREFIX "HOLDFAST_"

/* ---- In the child process ---- */

[[noreturn]] static void fail_in_child(const char *what, const char *object)
{
    ctl_say(CTL_OUTPUT, "cannot %s %s: %s", what, object, strerror(errno));
    _exit(CTL_OUTPUT);
}

/* The variables of the operator's shell are meant for clients, and would override the node's settings. */
static void set_environment(const struct layout *l)
{
    static struct env_file file;
    char **kept = environ;
    for (char **v = environ; *v != NULL; v++)
        if (strncmp(*v, VARIABLE_PREFIX, strlen(VARIABLE_PREFIX)) != 0)
            *kept++ = *v;
    *kept = NULL;
    unsetenv("REDISCLI_AUTH");
    unsetenv("NOTIFY_SOCKET");
    unsetenv("CREDENTIALS_DIRECTORY");
    if (!env_file_read(&file, l->environment.text) && errno != ENOENT)
        fail_in_child("read", l->environment.text);
    for (char **v = file.variables; *v != NULL; v++)
        putenv(*v);
}

static void become_user(const struct layout *l)
{
    struct rlimit files;
    set_environment(l);
    if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_max < OPEN_FILES)
        setrlimit(RLIMIT_NOFILE, &(struct rlimit){OPEN_FILES, OPEN_FILES});
    umask(0077);
    if (chdir("/") != 0)
        fail_in_child("change to the directory", "/");
    if (l->user != FILE_OWN &&
        (initgroups(LAYOUT_USER, l->group) != 0 || setgid(l->group) != 0 || setuid(l->user) != 0))
        fail_in_child("become the user", LAYOUT_USER);
}

static void redirect(int fd, const char *path, int flags)
{
    if (!spawn_redirect(fd, path, flags))
        fail_in_child("open", path);
}

static void on_exec_error(const void *layout)
{
    const struct layout *l = layout;
    fail_in_child("run", l->daemon.text);
}

static void prepare_check(const void *layout)
{
    become_user(layout);
    redirect(STDOUT_FILENO, "/dev/null", O_WRONLY);
}

/* An inherited descriptor could be a pipe whose reader waits for its end, as ssh does. */
static void detach(const void *layout)
{
    const struct layout *l = layout;
    setsid();
    close_range(STDERR_FILENO + 1, ~0u, CLOSE_RANGE_CLOEXEC);
    int lock = open(l->lock.text, O_RDWR | O_CREAT | O_NOFOLLOW, 0600); /* Stays open in the node. */
    if (lock < 0 || fcntl(lock, F_SETLK, &(struct flock){.l_type = F_WRLCK}) != 0)
        fail_in_child("lock", l->lock.text);
    become_user(l);
    redirect(STDIN_FILENO, "/dev/null", O_RDONLY);
    redirect(STDOUT_FILENO, l->log.text, O_WRONLY | O_CREAT | O_APPEND);
    dup2(STDOUT_FILENO, STDERR_FILENO);
}

/* ---- In this process ---- */

static pid_t start(const struct layout *l, const char *option, void (*prepare)(const void *layout))
{
    const char *argv[] = {l->daemon.text, "--config", l->settings.text, "--data-dir", l->data_dir.text, option, NULL};
    return spawn_start(&(struct spawn){(char *const *)argv, argv[0], .prepare = prepare, on_exec_error, l});
}

enum ctl_exit daemon_check(const struct layout *l)
{
    int status = spawn_wait(start(l, "--check", prepare_check));
    if (status < 0)
        return ctl_say(CTL_OUTPUT, "cannot run %s: %s", l->daemon.text, strerror(errno));
    if (status != 0)
        return ctl_say(CTL_INPUT, "the node cannot start with %s; fix the error above, and repeat the command",
                       l->settings.text);
    return CTL_OK;
}

/* The pipe closes when the child has taken the lock and become the node, or has failed. */
enum ctl_exit daemon_start(const struct layout *l)
{
    int ends[2];
    char byte;
    if (file_make_directory(l->log_dir.text, layout_for_user(l, 0750)) != CTL_OK)
        return CTL_OUTPUT;
    if (pipe2(ends, O_CLOEXEC) != 0)
        return ctl_say(CTL_OUTPUT, "cannot start the node: %s", strerror(errno));
    pid_t pid = start(l, NULL, detach);
    close(ends[1]);
    bool is_started = pid > 0 && read(ends[0], &byte, 1) == 0;
    close(ends[0]);
    return is_started ? CTL_OK : ctl_say(CTL_OUTPUT, "cannot start the node: %s", strerror(errno));
}

pid_t daemon_pid(const struct layout *l)
{
    struct flock holder = {.l_type = F_WRLCK};
    int fd = open(l->lock.text, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    bool is_held = fcntl(fd, F_GETLK, &holder) == 0 && holder.l_type != F_UNLCK;
    close(fd);
    return is_held && holder.l_pid > 0 ? holder.l_pid : 0;
}

void daemon_show_log(const struct layout *l)
{
    char tail[LOG_TAIL_BYTES];
    int fd = open(l->log.text, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return;
    off_t size = lseek(fd, 0, SEEK_END);
    ssize_t len = pread(fd, tail, sizeof tail, size > LOG_TAIL_BYTES ? size - LOG_TAIL_BYTES : 0);
    close(fd);
    ssize_t start = len;
    for (int lines = 0; start > 0; start--)
        if (tail[start - 1] == '\n' && lines++ == LOG_TAIL_LINES)
            break;
    if (len > 0)
        fwrite(tail + start, 1, (size_t)(len - start), stderr);
}
