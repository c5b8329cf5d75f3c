/* guard.h - whoever was started stays outside as a guard, and the work is done in a child. So when either of them is
 * killed there is another one to end what was begun. */
#pragma once
#include <signal.h>
#include <stdbool.h>

#define GUARD_GONE SIGRTMIN /* What the child gets when its guard has been killed. */

/* The signals that whoever stands between a shell and a command passes on to it. */
void guard_passed_on(sigset_t *ret);

/* Ends this process by the signal, whatever its handler and mask are. */
void guard_end_by(int signum);

/* Returns in the child. The guard passes signals on to it, stops when it stops, and ends as it does; if that was by a
 * signal, all that is left below is killed first. False: no process could be made. Before threads are started. */
bool guard_begin(void);
