/* guard.h - whoever was started stays outside as a guard, and the work is done in a child. So when either of them is
 * killed there is another one to end what was begun. */
#pragma once
#include <signal.h>
#include <stdint.h>

#define GUARD_GONE SIGRTMIN        /* What the child gets when its guard has been killed. */
#define GUARD_DRAIN (SIGRTMIN + 1) /* Asks the child to finish its command and then exit. The guard forwards it. */

/* The signals that whoever stands between a shell and a command passes on to it. A signal that asks for the end is
 * left out if this process ignores it, as SIGHUP under nohup. */
void guard_passed_on(sigset_t *ret);
/* Did a terminal send this signal to the whole process group? The SIGHUP of a terminal that was closed goes only to the
 * session leader. */
bool guard_signal_reached_group(const siginfo_t *info);
/* Makes the signal harmless for this process, but not for the commands that it starts. */
void guard_survive(int signum);

/* Ends this process by the signal, whatever its handler and mask are. */
void guard_end_by(int signum);

/* Returns in the child. The guard passes signals on to it, stops when it stops, and ends as it does; if that was by a
 * signal, all that is left below is killed first. False: no process could be made. Before threads are started.
 * The child survives SIGPIPE, so that a closed stderr cannot keep it from releasing its hold. */
bool guard_begin(void);
/* The same, but the guard turns the first SIGTERM into GUARD_DRAIN. It forwards SIGTERM only after drain_ms, or when a
 * second one arrives. 0: at once. */
bool guard_begin_with_drain(int64_t drain_ms);
