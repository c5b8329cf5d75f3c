/* process_tree.h - a command that is killed with all its descendants: on request, when it exits, and when this process
 * dies. Several trees can run at once. Use it only in a process without threads. */
#pragma once
#include "node/cli/spawn/spawn.h"

/* Zero-initialize. */
struct process_tree {
    pid_t keeper; /* A signal to this process is forwarded to the command. 0: the tree does not run. */
    int status;   /* Once it has ended: the command's exit status, as a shell reports it. */
};

/* Uses the argv, variables and streams of `command`. Only a command in the foreground can use the terminal, and
 * receives Ctrl-C. Returns false, with errno, if no process could be created. */
bool process_tree_start(struct process_tree *t, const struct spawn *command, bool is_foreground);
/* Does not block. */
bool process_tree_is_running(struct process_tree *t);
/* Sends SIGKILL to all its processes, and waits until they are gone. */
void process_tree_kill(struct process_tree *t);
