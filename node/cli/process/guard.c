/* guard.c - the guard only waits for signals, so little can happen to it but being killed. */
#include "node/cli/process/guard.h"
#include "node/client/channel.h"
#include "node/cli/process/offspring.h"
#include "node/cli/process/survivors.h"
#include <stdcountof.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* A SIGTERM to the process group arrives twice if a pool forwards it too. */
#define SAME_SIGTERM_MS 250

struct drain {
    enum { DRAIN_READY, DRAIN_RUNNING, DRAIN_OVER } state;
    int64_t span_ms, began_ms;
};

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
    for (size_t i = 0; i < countof(ends); i++)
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

static void awaited_signals(sigset_t *ret)
{
    guard_passed_on(ret);
    sigaddset(ret, SIGCHLD);
    sigaddset(ret, GUARD_DRAIN);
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

static void on_sigterm(pid_t child, struct drain *d)
{
    int64_t now_ms = channel_now_ms();
    if (d->state == DRAIN_READY) {
        d->state = DRAIN_RUNNING;
        d->began_ms = now_ms;
        kill(child, GUARD_DRAIN);
    } else if (d->state == DRAIN_OVER || now_ms - d->began_ms >= SAME_SIGTERM_MS) {
        d->state = DRAIN_OVER;
        kill(child, SIGTERM);
    }
}

static void take_signal(pid_t child, struct drain *d)
{
    sigset_t awaited;
    siginfo_t info;
    int64_t left_ms = d->span_ms - (channel_now_ms() - d->began_ms);
    if (d->state == DRAIN_RUNNING && left_ms <= 0) {
        d->state = DRAIN_OVER;
        kill(child, SIGTERM);
    }
    const struct timespec left = {.tv_sec = left_ms / 1000, .tv_nsec = left_ms % 1000 * 1000000L};
    awaited_signals(&awaited);
    int signum = sigtimedwait(&awaited, &info, d->state == DRAIN_RUNNING ? &left : NULL);
    if (signum == SIGTERM)
        on_sigterm(child, d);
    else if (signum > 0 && signum != SIGCHLD && !guard_signal_reached_group(&info))
        kill(child, signum);
}

static void stand_guard(pid_t child, int64_t drain_ms)
{
    struct drain drain = {drain_ms > 0 ? DRAIN_READY : DRAIN_OVER, .span_ms = drain_ms};
    siginfo_t info;
    offspring_catch_up(child);
    for (;;) {
        info.si_pid = 0;
        waitid(P_PID, (id_t)child, &info, WEXITED | WSTOPPED | WNOHANG);
        if (info.si_pid == 0) {
            take_signal(child, &drain);
        } else if (info.si_code == CLD_STOPPED) {
            raise(SIGSTOP);
            kill(child, SIGCONT);
        } else if (info.si_code == CLD_EXITED) {
            _exit(info.si_status);
        } else {
            survivors_kill_or_report();
            guard_end_by(info.si_status);
        }
        offspring_reap(child);
    }
}

bool guard_begin(void)
{
    return guard_begin_with_drain(0);
}

bool guard_begin_with_drain(int64_t drain_ms)
{
    sigset_t awaited, before;
    pid_t guard = getpid();
    offspring_adopt();
    signal(SIGCHLD, SIG_DFL); /* Ignored, as some parents leave it, it would swallow the exit status. */
    awaited_signals(&awaited);
    sigprocmask(SIG_BLOCK, &awaited, &before);
    pid_t child = fork();
    if (child > 0)
        stand_guard(child, drain_ms);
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
