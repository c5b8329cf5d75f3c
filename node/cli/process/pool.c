/* pool.c - the parent only waits for signals. Each child has its own guard, which cleans up after that child. */
#include "node/cli/process/pool.h"
#include "node/cli/base/ctl.h"
#include "node/cli/process/guard.h"
#include "node/cli/process/offspring.h"
#include <assert.h>
#include <errno.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

struct pool {
    pid_t children[POOL_MAX]; /* The first n are running. */
    int n;
    int failure;      /* The wait status of the first child that failed, or 0. */
    bool is_stopping; /* The children have been asked to exit. */
};

static void signal_all(const struct pool *p, int signum)
{
    for (int i = 0; i < p->n; i++)
        kill(p->children[i], signum);
}

static void fail(struct pool *p, int status)
{
    if (p->failure == 0)
        p->failure = status;
    if (!p->is_stopping)
        signal_all(p, GUARD_DRAIN);
    p->is_stopping = true;
}

static void reap(struct pool *p)
{
    for (int i = p->n - 1; i >= 0; i--) {
        int status;
        if (waitpid(p->children[i], &status, WNOHANG) <= 0)
            continue;
        p->children[i] = p->children[--p->n];
        if (status != 0)
            fail(p, status);
    }
}

static void wait_for_children(struct pool *p, const sigset_t *awaited)
{
    while (p->n > 0) {
        siginfo_t info;
        int signum = sigwaitinfo(awaited, &info);
        if (signum > 0 && signum != SIGCHLD) {
            p->is_stopping |= signum != SIGUSR1 && signum != SIGUSR2;
            if (!guard_signal_reached_group(&info))
                signal_all(p, signum);
        }
        reap(p);
    }
    if (WIFSIGNALED(p->failure))
        guard_end_by(WTERMSIG(p->failure));
    _exit(WEXITSTATUS(p->failure));
}

int pool_begin(int n)
{
    assert(n >= 1 && n <= POOL_MAX);
    struct pool p = {0};
    sigset_t awaited, before;
    pid_t parent = getpid();
    guard_passed_on(&awaited);
    sigaddset(&awaited, SIGCHLD);
    signal(SIGCHLD, SIG_DFL);
    sigprocmask(SIG_BLOCK, &awaited, &before);
    while (p.n < n && !p.is_stopping) {
        pid_t child = fork();
        if (child == 0) {
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            if (getppid() != parent)
                _exit(CTL_SIGNALLED + SIGKILL);
            sigprocmask(SIG_SETMASK, &before, NULL);
            return p.n;
        }
        if (child < 0) {
            fail(&p, W_EXITCODE(ctl_say(CTL_NOT_RUN, "cannot create a process: %s", strerror(errno)), 0));
        } else {
            p.children[p.n++] = child;
            offspring_catch_up(child);
        }
    }
    wait_for_children(&p, &awaited);
    return -1;
}
