#include "node/cli/full/replay_guard.h"
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define POLL_MS 10
#define SLOW_POLLS 500

static enum ctl_exit advise(const struct ctl *ctl, const struct apply_mark *mark, const char *what, const char *remedy)
{
    char text[APPLY_MARK_TEXT_BYTES];
    const char *earlier = option_text(ctl->options, "omit-command");
    ctl_note("%s while applying %s; see " APPLY_MARK_RUNBOOK, what, apply_mark_text(mark, text));
    if (mark->position == 0)
        return ctl_say(CTL_INPUT, "%s, or give up all later writes with --until %" PRIu64, remedy, mark->index - 1);
    return ctl_say(CTL_INPUT, "%s, or leave out that command with --omit-command %s%s%" PRIu64 ":%" PRIu32, remedy,
                   earlier != NULL ? earlier : "", earlier != NULL ? "," : "", atomic_load(&mark->index),
                   atomic_load(&mark->position));
}

/* A command that is only slow may still finish, so the operator decides when to give up. */
static int wait_for_child(const struct ctl *ctl, pid_t child, const struct apply_mark *mark)
{
    int status = W_EXITCODE(CTL_OUTPUT, 0);
    for (uint64_t seen = 0, n_polls = 0; waitpid(child, &status, WNOHANG) == 0; poll(NULL, 0, POLL_MS)) {
        uint64_t now = mark->index << 32 | mark->position;
        n_polls = now == seen && now != 0 ? n_polls + 1 : 0;
        seen = now;
        if (n_polls == SLOW_POLLS)
            advise(ctl, mark, "the recovery has stalled", "keep waiting");
    }
    return status;
}

enum ctl_exit replay_guard_run(struct ctl *ctl, enum ctl_exit (*run)(struct ctl *ctl, struct apply_mark *mark))
{
    struct apply_mark *mark = mmap(NULL, sizeof *mark, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    signal(SIGCHLD, SIG_DFL);
    pid_t parent = getpid(), child = mark != MAP_FAILED ? fork() : -1;
    if (child < 0)
        return ctl_say(CTL_OUTPUT, "cannot start the recovery process: %s", strerror(errno));
    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        return getppid() == parent ? run(ctl, mark) : CTL_OUTPUT;
    }
    int status = wait_for_child(ctl, child, mark);
    if (mark->index != 0) {
        char what[80];
        snprintf(what, sizeof what, "the recovery failed (%s)",
                 WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "out of memory");
        return advise(ctl, mark, what, "retry with more memory or a corrected version");
    }
    if (WIFSIGNALED(status))
        raise(WTERMSIG(status));
    return WIFEXITED(status) ? (enum ctl_exit)WEXITSTATUS(status) : CTL_OUTPUT;
}
