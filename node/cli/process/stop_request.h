/* stop_request.h - records a signal that asks this process to exit while no command runs, so that the process can give
 * up its holds first. The death of the guard counts as such a signal.
 *
 * The process then has a deadline, whatever it is waiting for: three times client_cleanup_ms(), which is 3 s on a local
 * network. At the deadline it ends by the signal. A command that does not catch signals here ends at once. */
#pragma once
#include "node/client/client.h"
#include <signal.h>

#define STOP_REQUEST_INTERRUPT (SIGRTMIN + 2) /* Interrupts the client, but does not ask this process to exit. */

/* Installs the handlers. A signal that is ignored, as under nohup, stays ignored. */
void stop_request_watch(void);
/* The same without the deadline, for a command that must first stop the nodes that it has started. */
void stop_request_watch_without_deadline(void);
/* The supervised command has ended, and its status is to be this process's. From now on a signal only sets the deadline,
 * and so does `signum`, the signal that was forwarded to the command, unless it is 0. Unblocks the signals. */
void stop_request_after_command(int signum);
/* A signal also interrupts the calls of this client. NULL: of none. */
void stop_request_interrupts(struct client *client);
/* Has a signal interrupted the last such client? It then needs client_resume(). */
bool stop_request_has_interrupted(void);
/* The signal that was received, or 0. */
int stop_request_signal(void);
/* Was that signal or GUARD_DRAIN received? The process then starts no new work. */
bool stop_request_is_closing(void);
/* Replaces that signal, and sets the deadline. */
void stop_request_set(int signum);
/* If a signal was received, ends the process by that signal, as a shell expects. GUARD_DRAIN counts as SIGTERM. */
void stop_request_obey(void);
