/* process_tree.c - each tree has a keeper, a process that adopts the command's orphans. The keeper has a session of its
 * own, so it survives a SIGKILL to this process's group. */
#include "node/cli/test/process_tree.h"
#include "node/cli/base/loss.h"
#include "node/cli/base/ctl.h"
#include "node/cli/process/child.h"
#include "node/cli/process/guard.h"
#include "node/cli/process/offspring.h"
#include "node/cli/process/survivors.h"
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK_MS 1000

static int keep(const struct spawn *command, bool is_foreground, pid_t owner)
{
    struct child child;
    prctl(PR_SET_PDEATHSIG, GUARD_GONE);
    offspring_adopt();
    if (!is_foreground)
        setsid();
    if (getppid() != owner || !child_start(&child, command))
        return CTL_NOT_RUN;
    setsid();
    while (!child.unguarded && !child_wait(&child, CHECK_MS))
        offspring_reap(child.pid);
    kill(child.pid, SIGKILL); /* First, so that it cannot react to the death of its children. */
    int status = child_status(&child);
    survivors_kill_or_report();
    return status != 0 ? status : (int)loss_final_status(CTL_OK);
}

bool process_tree_start(struct process_tree *t, const struct spawn *command, bool is_foreground)
{
    signal(SIGCHLD, SIG_DFL); /* An inherited SIG_IGN would discard the exit status. */
    fflush(stdout);
    child_block_signals();
    pid_t owner = getpid(), keeper = fork();
    if (keeper == 0)
        _exit(keep(command, is_foreground, owner));
    child_unblock_signals();
    t->keeper = keeper > 0 ? keeper : 0;
    return keeper > 0;
}

bool process_tree_is_running(struct process_tree *t)
{
    int status;
    if (t->keeper != 0 && waitpid(t->keeper, &status, WNOHANG) == t->keeper)
        *t =
            (struct process_tree){.status = WIFEXITED(status) ? WEXITSTATUS(status) : CTL_SIGNALLED + WTERMSIG(status)};
    return t->keeper != 0;
}

void process_tree_kill(struct process_tree *t)
{
    if (t->keeper == 0)
        return;
    kill(t->keeper, GUARD_GONE);
    spawn_wait(t->keeper);
    *t = (struct process_tree){.status = CTL_SIGNALLED + SIGKILL};
}
