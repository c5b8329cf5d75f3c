/* thread.c - one condition serves both sides, so all who wait are woken. */
#include "store/base/thread.h"
#include "store/base/clock.h"
#include <assert.h>
#include <signal.h>
#include <time.h>

void thread_init(struct thread *t)
{
    *t = (struct thread){.running = false};
    pthread_mutex_init(&t->mutex, NULL);
    pthread_cond_init(&t->changed, NULL);
}

/* A new thread has the signal mask of the one that makes it. */
bool thread_start(struct thread *t, void *(*run)(void *ctx), void *ctx)
{
    sigset_t all, before;
    assert(!t->running);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    t->running = pthread_create(&t->id, NULL, run, ctx) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return t->running;
}

void thread_stop(struct thread *t)
{
    if (!t->running)
        return;
    thread_lock(t);
    t->stopping = true;
    thread_wake(t);
    thread_unlock(t);
    pthread_join(t->id, NULL);
    t->running = false;
}

void thread_release(struct thread *t)
{
    thread_stop(t);
    pthread_cond_destroy(&t->changed);
    pthread_mutex_destroy(&t->mutex);
}

bool thread_sleep_ms(struct thread *t, uint64_t ms)
{
    uint64_t until_ms = clock_monotonic_ms() + ms;
    thread_lock(t);
    while (!t->stopping && thread_wait_until(t, until_ms))
        ;
    bool goes_on = !t->stopping;
    thread_unlock(t);
    return goes_on;
}

void thread_lock(struct thread *t)
{
    pthread_mutex_lock(&t->mutex);
}

void thread_unlock(struct thread *t)
{
    pthread_mutex_unlock(&t->mutex);
}

void thread_wake(struct thread *t)
{
    pthread_cond_broadcast(&t->changed);
}

void thread_wait(struct thread *t)
{
    pthread_cond_wait(&t->changed, &t->mutex);
}

bool thread_wait_until(struct thread *t, uint64_t until_ms)
{
    const struct timespec until = {.tv_sec = (time_t)(until_ms / 1000), .tv_nsec = (long)(until_ms % 1000) * 1000000};
    return pthread_cond_clockwait(&t->changed, &t->mutex, CLOCK_MONOTONIC, &until) == 0;
}
