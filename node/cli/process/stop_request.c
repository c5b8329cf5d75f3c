/* stop_request.c - the handler only sets a flag and an alarm, and interrupts a client. */
#include "node/cli/process/stop_request.h"
#include "node/cli/process/guard.h"
#include <poll.h>
#include <signal.h>
#include <stdcountof.h>
#include <unistd.h>

constexpr int CLEANUP_STEPS = 3; /* Finding out what is held, releasing it, and closing the session. */

static struct client *volatile waiting;
static volatile sig_atomic_t received, is_draining, has_interrupted, is_after_command;

/* ---- The deadline ---- */

static volatile sig_atomic_t has_deadline, deadline_signal, cleanup_ms = CLIENT_CLEANUP_MS_MIN;

static void note_distance(void)
{
    if (waiting != nullptr)
        cleanup_ms = (sig_atomic_t)client_cleanup_ms(waiting);
}

/* A full pipe must not keep the process alive. */
static void on_deadline(int)
{
    static const char notice[] = "holdfast: exiting without a reply from the cluster; anything that this process holds "
                                 "is freed when its session or lease expires\n";
    if (poll(&(struct pollfd){STDERR_FILENO, POLLOUT}, 1, 0) == 1)
        (void)!write(STDERR_FILENO, notice, sizeof notice - 1);
    guard_end_by(deadline_signal);
}

static void set_deadline(int signum)
{
    if (!has_deadline || deadline_signal != 0)
        return;
    deadline_signal = signum;
    note_distance();
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_deadline}, nullptr);
    alarm((unsigned)(CLEANUP_STEPS * cleanup_ms + 500) / 1000);
}

/* ---- Signals ---- */

static void interrupt(void)
{
    if (waiting == NULL)
        return;
    has_interrupted = true;
    client_interrupt(waiting);
}

static void on_signal(int signum)
{
    bool asks_to_exit = signum != GUARD_DRAIN && signum != STOP_REQUEST_INTERRUPT;
    if (asks_to_exit)
        set_deadline(signum);
    if (is_after_command)
        return;
    if (asks_to_exit)
        received = signum;
    else if (signum == GUARD_DRAIN)
        is_draining = true;
    interrupt();
}

static sigset_t watched;

void stop_request_watch_without_deadline(void)
{
    const int ends[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT, GUARD_GONE, GUARD_DRAIN, STOP_REQUEST_INTERRUPT};
    struct sigaction now, then = {.sa_handler = on_signal};
    sigemptyset(&watched);
    for (size_t i = 0; i < countof(ends); i++)
        if (sigaction(ends[i], NULL, &now) == 0 && now.sa_handler != SIG_IGN && sigaction(ends[i], &then, NULL) == 0)
            sigaddset(&watched, ends[i]);
}

void stop_request_watch(void)
{
    has_deadline = true;
    stop_request_watch_without_deadline();
}

void stop_request_after_command(int signum)
{
    is_after_command = true;
    if (signum != 0)
        set_deadline(signum);
    sigprocmask(SIG_UNBLOCK, &watched, nullptr);
}

void stop_request_interrupts(struct client *client)
{
    if (client != NULL)
        has_interrupted = false;
    note_distance();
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
    set_deadline(signum);
}

void stop_request_obey(void)
{
    if (stop_request_is_closing())
        guard_end_by(received != 0 ? received : SIGTERM);
}
