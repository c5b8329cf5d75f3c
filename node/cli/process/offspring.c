/* offspring.c - the tree of processes as /proc has it. */
#include "node/cli/process/offspring.h"
#include "node/cli/spawn/proc_stat.h"
#include "store/base/escape.h"
#include "store/base/file.h"
#include <dirent.h>
#include <errno.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr size_t DESCRIPTION_BYTES = 160; /* Of one process. */

struct process {
    pid_t pid, parent;
    bool is_ours, has_ended;
};

struct processes {
    struct process *all;
    size_t n, cap;
    bool has_gaps; /* After a transient failure, a descendant may be missing. */
};

void offspring_adopt(void)
{
    prctl(PR_SET_CHILD_SUBREAPER, 1);
}

static void add(struct processes *p, pid_t pid)
{
    struct proc_stat stat = proc_stat_of(pid);
    if (stat.error == 0 && vec_reserve(&p->all, &p->cap, p->n + 1))
        p->all[p->n++] = (struct process){pid, stat.parent, .has_ended = stat.state == PROCESS_EXITED};
    else if (stat.state != PROCESS_EXITED)
        p->has_gaps = true;
}

static void list(struct processes *ret)
{
    DIR *proc = opendir("/proc");
    ret->has_gaps = proc == NULL && errno != ENOENT;
    if (proc == NULL)
        return;
    for (struct dirent *e; (e = readdir(proc)) != NULL;)
        if (atoi(e->d_name) > 0)
            add(ret, atoi(e->d_name));
    closedir(proc);
}

static bool is_ours(const struct processes *p, pid_t pid)
{
    for (size_t i = 0; i < p->n; i++)
        if (p->all[i].pid == pid)
            return p->all[i].is_ours;
    return false;
}

/* Children first, then theirs, until nobody is new. */
static void find_ours(struct processes *p)
{
    pid_t self = getpid();
    for (bool found = true; found;) {
        found = false;
        for (size_t i = 0; i < p->n; i++) {
            struct process *one = &p->all[i];
            if (one->is_ours || (one->parent != self && !is_ours(p, one->parent)))
                continue;
            one->is_ours = found = true;
        }
    }
}

size_t offspring_signal(int signal)
{
    struct processes p = {0};
    size_t n = 0;
    siginfo_t info;
    if (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) != 0 && errno == ECHILD)
        return 0; /* Without a child there is no descendant, and /proc need not be read. */
    list(&p);
    find_ours(&p);
    for (size_t i = 0; i < p.n; i++) {
        if (!p.all[i].is_ours || p.all[i].has_ended)
            continue;
        n++;
        kill(p.all[i].pid, signal);
    }
    free(p.all);
    return n + p.has_gaps;
}

static bool read_status(pid_t pid, char *ret, size_t size)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%ld/status", (long)pid);
    return file_read_text(path, ret, size) > 0;
}

/* `field` starts a line of /proc/PID/status that holds a set of signals. */
static bool has_signal(const char *status, const char *field, int signal)
{
    const char *line = strstr(status, field);
    return line != NULL && (strtoull(line + strlen(field), NULL, 16) >> (signal - 1) & 1) != 0;
}

/* A zombie still shows its handlers. A process that uses sigwait() or signalfd() has the signal blocked instead. */
static bool is_immune(const struct process *one, int signal)
{
    char status[8192];
    if (!read_status(one->pid, status, sizeof status))
        return proc_stat_of(one->pid).state == PROCESS_EXITED; /* It may have been reaped meanwhile. */
    if (has_signal(status, "\nSigIgn:", signal))
        return true;
    return one->has_ended && !has_signal(status, "\nSigCgt:", signal) && !has_signal(status, "\nSigBlk:", signal);
}

bool offspring_are_immune(pid_t child, int signal)
{
    struct processes p = {0};
    list(&p);
    find_ours(&p);
    bool are_immune = !p.has_gaps && is_ours(&p, child); /* /proc may hide a process of another user. */
    for (size_t i = 0; i < p.n && are_immune; i++)
        are_immune = !p.all[i].is_ours || is_immune(&p.all[i], signal);
    free(p.all);
    return are_immune;
}

void offspring_catch_up(pid_t child)
{
    sigset_t pending;
    sigpending(&pending);
    for (int signal = 1; signal < SIGRTMIN; signal++)
        if (signal != SIGCHLD && sigismember(&pending, signal) == 1)
            kill(child, signal);
}

void offspring_reap(pid_t but)
{
    siginfo_t info = {0};
    while (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid != 0 && info.si_pid != but) {
        waitpid(info.si_pid, NULL, 0);
        info.si_pid = 0;
    }
}

/* A subreaper that has a descendant also has a child. */
bool offspring_remain(void)
{
    pid_t pid;
    while ((pid = waitpid(-1, nullptr, WNOHANG)) > 0)
        continue;
    return pid == 0;
}

static bool describe(pid_t pid, char ret[DESCRIPTION_BYTES])
{
    char status[8192], raw_name[64] = "", name[64], user[40];
    unsigned uid;
    const char *uid_line = read_status(pid, status, sizeof status) ? strstr(status, "\nUid:") : nullptr;
    if (uid_line == nullptr || sscanf(uid_line, "\nUid: %u", &uid) != 1)
        return false;
    sscanf(status, "Name:%*1[\t]%63[^\n]", raw_name);
    const struct passwd *account = getpwuid(uid);
    if (account != nullptr)
        escape_line(bytes_of_text(account->pw_name), user, sizeof user);
    else
        snprintf(user, sizeof user, "%u", uid);
    snprintf(ret, DESCRIPTION_BYTES, "PID %d (%s, user %s)", pid,
             escape_line(bytes_of_text(raw_name), name, sizeof name), user);
    return true;
}

static bool has_only_live_children(void)
{
    siginfo_t info = {0};
    return waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid == 0;
}

bool offspring_describe(char *ret, size_t size)
{
    struct processes p = {0};
    size_t len = 0, n_omitted = 0;
    bool is_denied = false;
    list(&p);
    find_ours(&p);
    ret[0] = '\0';
    for (size_t i = 0; i < p.n; i++) {
        char one[DESCRIPTION_BYTES];
        if (!p.all[i].is_ours || p.all[i].has_ended || !describe(p.all[i].pid, one))
            continue;
        is_denied |= kill(p.all[i].pid, 0) != 0 && errno == EPERM;
        if (len + strlen(one) + sizeof ",  and 4194304 more" <= size)
            len += (size_t)snprintf(ret + len, size - len, "%s%s", len > 0 ? ", " : "", one);
        else
            n_omitted++;
    }
    free(p.all);
    if (n_omitted > 0)
        snprintf(ret + len, size - len, " and %zu more", n_omitted);
    if (len > 0 || !has_only_live_children())
        return is_denied;
    snprintf(ret, size, "processes that /proc does not show"); /* As with the mount option hidepid. */
    return true;
}
