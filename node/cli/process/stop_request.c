/* stop_request.c - the handler only sets a flag and interrupts a client. */
#include "node/cli/process/stop_request.h"
#include "node/cli/process/guard.h"
#include <signal.h>
#include <stdcountof.h>

static struct client *volatile waiting;
static volatile sig_atomic_t received, is_draining, has_interrupted;

static void interrupt(void)
{
    if (waiting == NULL)
        return;
    has_interrupted = true;
    client_interrupt(waiting);
}

static void on_signal(int signum)
{
    if (signum == GUARD_DRAIN)
        is_draining = true;
    else if (signum != STOP_REQUEST_INTERRUPT)
        received = signum;
    interrupt();
}

void stop_request_watch(void)
{
    const int ends[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT, GUARD_GONE, GUARD_DRAIN, STOP_REQUEST_INTERRUPT};
    struct sigaction now, then = {.sa_handler = on_signal};
    for (size_t i = 0; i < countof(ends); i++)
        if (sigaction(ends[i], NULL, &now) == 0 && now.sa_handler != SIG_IGN)
            sigaction(ends[i], &then, NULL);
}

void stop_request_interrupts(struct client *client)
{
    if (client != NULL)
        has_interrupted = false;
    waiting = client;
    if (stop_request_is_closing())
        interrupt();
}

bool stop_request_has_interrupted(void)
{
    return has_interrupted;
}

int stop_request_signal(void)
{
    return received;
}

bool stop_request_is_closing(void)
{
    return received != 0 || is_draining;
}

void stop_request_set(int signum)
{
    received = signum;
}

void stop_request_obey(void)
{
    if (stop_request_is_closing())
        guard_end_by(received != 0 ? received : SIGTERM);
}
