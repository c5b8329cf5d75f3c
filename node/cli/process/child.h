/* child.h - a command run as a child. At a terminal it is part of the shell's job, as we are: Ctrl-C, Ctrl-Z, fg and bg
 * mean it, its pipeline and our guard, while we watch on, stopped or not. Elsewhere it has a process group of its own,
 * so that what it started is signalled with it. One at a time; blocks signals for the whole process, to take them up in
 * child_wait(). */
#pragma once
#include "node/cli/spawn/spawn.h"
#include <stdint.h>
#include <sys/types.h>

struct child {
    const char *program;
    pid_t pid; /* 0 after child_status(). */
    bool at_terminal;
    bool interrupted; /* Ended by Ctrl-C. */
    bool is_to_end;   /* A signal that asks for the end was passed on, or has ended it. */
    bool unguarded;   /* guard.h: nobody would end it any more if we were killed, too. */
    int passed;       /* The last signal that was passed on, */
    int64_t passed_ms;
    /* A forwarded signal or SIGKILL may have cut the command short, so its exit status says nothing about its work. */
    bool was_disturbed;
    int stop_signal; /* The last forwarded signal that asks for the end, or 0. */
    int n_stop_signals;
    bool is_unreachable; /* Such a signal could not be forwarded, because the command runs as another user. */
    int ended_by;        /* The signal that has ended the command, or 0. */
    int error;           /* Why the command could not be executed (an errno value), or 0. */
    int error_fd;
};

/* From here on signals are only noted. Before threads are started, so that none of them is chosen for a signal. */
void child_block_signals(void);
/* Undoes that. Signals that have arrived meanwhile are delivered. */
void child_unblock_signals(void);
/* Does this process have a controlling terminal? */
bool child_has_terminal(void);
/* Searches PATH as child_start() does. Returns 0 if there is an executable file, and otherwise an errno value. */
int child_find_program(const char *name);
/* Uses the argv, variables and streams of `command`. Returns false, with errno, if no process could be created. */
bool child_start(struct child *c, const struct spawn *command);
/* Waits for wait_ms at most, passes signals on. True: it has ended, and child_status() is to follow. */
bool child_wait(struct child *c, int wait_ms);
/* Takes one signal, which is only noted once the child has been reaped. False: none has arrived within wait_ms. */
bool child_take_signal(struct child *c, int wait_ms);
/* The exit status as a shell tells it. */
int child_status(struct child *c);
