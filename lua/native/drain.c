/* drain.c - a list of the process's drains, a signal handler that counts, and one thread that waits for deadlines.
 * The handler and the other functions wake the thread through a semaphore, which is async-signal-safe.
 * Invariants: the thread runs while the list is not empty. It holds `mutex` while it returns jobs, so a worker can
 * neither start another job nor return in that time.
 * Failure: a job that cannot be returned within RETURN_MS_MAX is requeued when its session expires. */
#include "lua/native/drain.h"
#include "node/client/channel.h"
#include "store/base/clock.h"
#include "store/base/minmax.h"
#include "store/base/thread.h"
#include <errno.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define NEVER INT64_MAX
#define RETURN_MS_MAX 3000   /* For all jobs that are due at once. */
#define EXIT_MS_MIN 1000     /* After the first SIGTERM, so that an idle worker returns even if its drain time is 0. */
#define SHARED_DELAY_MS 1000 /* Of a released job, so that an idle worker of this process does not take it again. */

struct drain {
    struct drain *next;
    struct client *client;
    unsigned generation; /* That of the process that opened it. */
    unsigned drain_ms;
    bool takes_signals;
    int64_t deadline_ms; /* NEVER until it begins. */
    struct held_job job;
};

/* Serializes opening and closing, which start and join the thread. It is taken before `mutex`. */
static pthread_mutex_t lifecycle = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* For the list and its drains. */
static struct drain *drains;
static unsigned generation; /* Grows in a forked child. */
static struct thread watchdog;
static sem_t wakeup;

static bool is_installed;
static struct sigaction previous;
static _Atomic pid_t handler_pid;
static atomic_uint n_signals;
static _Atomic int64_t signal_ms = NEVER; /* When the first signal arrived. */

/* ---- The signal ---- */

/* Process 1 of a container is immune to the default action, so it exits with the status that a shell would report. */
[[noreturn]] static void end_process(void)
{
    sigset_t term;
    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    signal(SIGTERM, SIG_DFL);
    pthread_sigmask(SIG_UNBLOCK, &term, NULL);
    raise(SIGTERM);
    _exit(128 + SIGTERM);
}

static void on_sigterm(int number)
{
    (void)number;
    int saved_errno = errno;
    if (getpid() != handler_pid)
        end_process();
    if (n_signals++ == 0)
        signal_ms = channel_now_ms();
    sem_post(&wakeup);
    errno = saved_errno;
}

static void install_handler(void)
{
    struct sigaction action = {.sa_handler = on_sigterm, .sa_flags = SA_RESTART};
    if (is_installed || sigaction(SIGTERM, NULL, &previous) != 0 || previous.sa_handler != SIG_DFL)
        return;
    handler_pid = getpid();
    is_installed = sigaction(SIGTERM, &action, NULL) == 0;
}

/* The host may have installed a handler of its own in the meantime. */
static void restore_handler(void)
{
    struct sigaction current;
    if (is_installed && sigaction(SIGTERM, NULL, &current) == 0 && current.sa_handler == on_sigterm)
        sigaction(SIGTERM, &previous, NULL);
    is_installed = false;
    n_signals = 0;
    signal_ms = NEVER;
}

/* ---- The thread. Except for watch_deadlines(), these functions are called under `mutex`. ---- */

static int64_t deadline_ms_of(const struct drain *d)
{
    int64_t first_ms = signal_ms;
    if (!d->takes_signals || first_ms == NEVER)
        return d->deadline_ms;
    return MIN(d->deadline_ms, n_signals > 1 ? first_ms : first_ms + d->drain_ms);
}

/* When must the process end? Each worker that takes signals gets its own drain time. */
static int64_t exit_ms(void)
{
    int64_t first_ms = signal_ms;
    if (first_ms == NEVER || n_signals > 1)
        return first_ms;
    int64_t last_ms = first_ms + EXIT_MS_MIN;
    for (const struct drain *d = drains; d != NULL; d = d->next)
        if (d->takes_signals && first_ms + d->drain_ms > last_ms)
            last_ms = first_ms + d->drain_ms;
    return last_ms;
}

/* The handler may hang inside stdio, so a stream that is locked is not flushed. */
static void flush_output(void)
{
    if (ftrylockfile(stdout) == 0)
        fflush(stdout);
}

static void return_job(struct drain *d, bool must_exit, int64_t until_ms)
{
    unsigned delay_ms = drains->next != NULL ? SHARED_DELAY_MS : 0;
    if (held_job_return_running(&d->job, d->client, delay_ms, until_ms) && must_exit)
        held_job_return_unseen(&d->job, d->client, delay_ms, until_ms);
    client_disconnect(d->client);
}

/* Returns the time of the next deadline. */
static int64_t handle_deadlines(void)
{
    int64_t now_ms = channel_now_ms(), next_ms = exit_ms();
    bool must_exit = now_ms >= next_ms;
    for (struct drain *d = drains; d != NULL; d = d->next) {
        int64_t deadline_ms = must_exit ? now_ms : deadline_ms_of(d);
        if (deadline_ms > now_ms)
            next_ms = MIN(next_ms, deadline_ms);
        else if (d->job.is_running || must_exit)
            return_job(d, must_exit, now_ms + RETURN_MS_MAX);
    }
    if (must_exit) {
        flush_output();
        end_process();
    }
    return next_ms;
}

static void wait_until(int64_t deadline_ms)
{
    if (deadline_ms == NEVER) {
        sem_wait(&wakeup);
        return;
    }
    int64_t at_ms = (int64_t)clock_monotonic_ms() + deadline_ms - channel_now_ms();
    sem_clockwait(&wakeup, CLOCK_MONOTONIC, &(struct timespec){at_ms / 1000, at_ms % 1000 * 1000000});
}

static void *watch_deadlines(void *ctx)
{
    (void)ctx;
    pthread_mutex_lock(&mutex);
    while (drains != NULL) {
        int64_t next_ms = handle_deadlines();
        pthread_mutex_unlock(&mutex);
        wait_until(next_ms);
        pthread_mutex_lock(&mutex);
    }
    pthread_mutex_unlock(&mutex);
    return NULL;
}

/* ---- Opening and closing ---- */

/* The child leaks the parent's drains, because the thread may have been changing them. */
static void reset_in_child(void)
{
    pthread_mutex_init(&lifecycle, NULL);
    pthread_mutex_init(&mutex, NULL);
    drains = NULL;
    generation++;
    restore_handler();
}

static void init_once(void)
{
    sem_init(&wakeup, 0, 0);
    pthread_atfork(NULL, NULL, reset_in_child);
}

/* Under `lifecycle`. */
static bool add(struct drain *d)
{
    bool has_thread = drains != NULL;
    pthread_mutex_lock(&mutex);
    if (!has_thread) {
        thread_init(&watchdog);
        has_thread = thread_start(&watchdog, watch_deadlines, NULL);
    }
    if (has_thread) {
        d->next = drains;
        drains = d;
    }
    if (has_thread && d->takes_signals)
        install_handler();
    pthread_mutex_unlock(&mutex);
    if (!has_thread)
        thread_release(&watchdog);
    sem_post(&wakeup);
    return has_thread;
}

int drain_open(struct client *c, unsigned drain_ms, bool takes_signals, struct drain **ret)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, init_once);
    struct drain *d = malloc(sizeof *d);
    if (d == NULL) {
        client_close(c);
        return ENOMEM;
    }
    *d = (struct drain){.client = c,
                        .generation = generation,
                        .drain_ms = drain_ms,
                        .takes_signals = takes_signals,
                        .deadline_ms = NEVER};
    pthread_mutex_lock(&lifecycle);
    bool is_added = add(d);
    pthread_mutex_unlock(&lifecycle);
    if (!is_added) {
        client_close(c);
        free(d);
        return EAGAIN;
    }
    *ret = d;
    return 0;
}

/* Under `lifecycle`. */
static void take_out(struct drain *d)
{
    bool needs_handler = false;
    pthread_mutex_lock(&mutex);
    struct drain **link = &drains;
    while (*link != d)
        link = &(*link)->next;
    *link = d->next;
    for (const struct drain *other = drains; other != NULL; other = other->next)
        needs_handler |= other->takes_signals;
    if (!needs_handler)
        restore_handler();
    pthread_mutex_unlock(&mutex);
    sem_post(&wakeup);
    if (drains == NULL)
        thread_release(&watchdog);
}

void drain_close(struct drain *d)
{
    if (d == NULL || d->generation != generation)
        return;
    pthread_mutex_lock(&lifecycle);
    take_out(d);
    pthread_mutex_unlock(&lifecycle);
    client_close(d->client);
    held_job_release(&d->job);
    free(d);
}

/* ---- The worker's calls ---- */

int64_t drain_begin(struct drain *d)
{
    pthread_mutex_lock(&mutex);
    d->deadline_ms = MIN(d->deadline_ms, channel_now_ms() + d->drain_ms);
    int64_t deadline_ms = deadline_ms_of(d);
    pthread_mutex_unlock(&mutex);
    sem_post(&wakeup);
    return deadline_ms;
}

bool drain_has_begun(struct drain *d)
{
    pthread_mutex_lock(&mutex);
    bool has_begun = deadline_ms_of(d) != NEVER;
    pthread_mutex_unlock(&mutex);
    return has_begun;
}

bool drain_watch(struct drain *d, const struct held_view *view)
{
    pthread_mutex_lock(&mutex);
    bool ok = held_job_set(&d->job, view);
    if (deadline_ms_of(d) != NEVER)
        sem_post(&wakeup);
    pthread_mutex_unlock(&mutex);
    return ok;
}

void drain_delay(struct drain *d, unsigned ms)
{
    pthread_mutex_lock(&mutex);
    if (ms > d->job.delay_ms)
        d->job.delay_ms = ms;
    pthread_mutex_unlock(&mutex);
}
