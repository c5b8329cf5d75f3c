/* offspring.c - the tree of processes as /proc has it. */
#include "node/cli/process/offspring.h"
#include "node/cli/spawn/proc_stat.h"
#include "store/base/file.h"
#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define KILL_ROUNDS 500 /* Of 10 ms. */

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

/* `field` starts a line of /proc/PID/status that holds a set of signals. */
static bool has_signal(const char *status, const char *field, int signal)
{
    const char *line = strstr(status, field);
    return line != NULL && (strtoull(line + strlen(field), NULL, 16) >> (signal - 1) & 1) != 0;
}

/* A zombie still shows its handlers. A process that uses sigwait() or signalfd() has the signal blocked instead. */
static bool is_immune(const struct process *one, int signal)
{
    char path[64], status[8192];
    snprintf(path, sizeof path, "/proc/%ld/status", (long)one->pid);
    if (file_read_text(path, status, sizeof status) <= 0)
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

void offspring_kill(pid_t but)
{
    const struct timespec pause = {.tv_nsec = 10 * 1000000L};
    for (int i = 0; i < KILL_ROUNDS && offspring_signal(SIGKILL) > 0; i++) {
        nanosleep(&pause, NULL);
        offspring_reap(but);
    }
}
