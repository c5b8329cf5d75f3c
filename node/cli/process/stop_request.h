/* stop_request.h - records a signal that asks this process to exit while no command runs, so that the process can give
 * up its holds first. The death of the guard counts as such a signal. */
#pragma once
#include "node/client/client.h"
#include <signal.h>

#define STOP_REQUEST_INTERRUPT (SIGRTMIN + 2) /* Interrupts the client, but does not ask this process to exit. */

/* Installs the handlers. A signal that is ignored, as under nohup, stays ignored. */
void stop_request_watch(void);
/* A signal also interrupts the calls of this client. NULL: of none. */
void stop_request_interrupts(struct client *client);
/* Has a signal interrupted the last such client? It then needs client_resume(). */
bool stop_request_has_interrupted(void);
/* The signal that was received, or 0. */
int stop_request_signal(void);
/* Was that signal or GUARD_DRAIN received? The process then starts no new work. */
bool stop_request_is_closing(void);
/* Replaces that signal. */
void stop_request_set(int signum);
/* If a signal was received, ends the process by that signal, as a shell expects. GUARD_DRAIN counts as SIGTERM. */
void stop_request_obey(void);
