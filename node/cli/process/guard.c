/* guard.c - the guard has nothing of its own to do, so little can happen to it but being killed. */
#include "node/cli/process/guard.h"
#include "node/cli/process/offspring.h"
#include <stddef.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

static bool is_ignored(int signum)
{
    struct sigaction now;
    return sigaction(signum, NULL, &now) == 0 && now.sa_handler == SIG_IGN;
}

/* Linux queues a blocked signal even if it is ignored, so an ignored signal must stay out of the set. */
void guard_passed_on(sigset_t *ret)
{
    static const int ends[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT};
    sigemptyset(ret);
    sigaddset(ret, SIGUSR1);
    sigaddset(ret, SIGUSR2);
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
        if (!is_ignored(ends[i]))
            sigaddset(ret, ends[i]);
}

bool guard_signal_reached_group(const siginfo_t *info)
{
    return info->si_code == SI_KERNEL && !(info->si_signo == SIGHUP && getsid(0) == getpid());
}

static void do_nothing(int signum)
{
    (void)signum;
}

/* The commands would inherit SIG_IGN, but not a handler. */
void guard_survive(int signum)
{
    if (!is_ignored(signum))
        signal(signum, do_nothing);
}

static void block(sigset_t *before)
{
    sigset_t blocked;
    guard_passed_on(&blocked);
    sigaddset(&blocked, SIGCHLD);
    sigprocmask(SIG_BLOCK, &blocked, before);
}

void guard_end_by(int signum)
{
    sigset_t one;
    signal(signum, SIG_DFL);
    sigemptyset(&one);
    sigaddset(&one, signum);
    raise(signum);
    sigprocmask(SIG_UNBLOCK, &one, NULL);
    _exit(128 + signum);
}

static void take_signal(pid_t child)
{
    sigset_t awaited;
    siginfo_t info;
    guard_passed_on(&awaited);
    sigaddset(&awaited, SIGCHLD);
    int signum = sigwaitinfo(&awaited, &info);
    if (signum > 0 && signum != SIGCHLD && !guard_signal_reached_group(&info))
        kill(child, signum);
}

static void stand_guard(pid_t child)
{
    siginfo_t info;
    offspring_catch_up(child);
    for (;;) {
        info.si_pid = 0;
        waitid(P_PID, (id_t)child, &info, WEXITED | WSTOPPED | WNOHANG);
        if (info.si_pid == 0) {
            take_signal(child);
        } else if (info.si_code == CLD_STOPPED) {
            raise(SIGSTOP);
            kill(child, SIGCONT);
        } else if (info.si_code == CLD_EXITED) {
            _exit(info.si_status);
        } else {
            offspring_kill(0);
            guard_end_by(info.si_status);
        }
        offspring_reap(child);
    }
}

bool guard_begin(void)
{
    sigset_t before;
    pid_t guard = getpid();
    offspring_adopt();
    signal(SIGCHLD, SIG_DFL); /* Ignored, as some parents leave it, it would swallow the exit status. */
    block(&before);
    pid_t child = fork();
    if (child > 0)
        stand_guard(child);
    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, GUARD_GONE);
        if (getppid() != guard)
            _exit(128 + SIGKILL);
        offspring_adopt();
        guard_survive(SIGPIPE);
    }
    sigprocmask(SIG_SETMASK, &before, NULL);
    return child == 0;
}
