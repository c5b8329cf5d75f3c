/* threads.c - POSIX threads and sleeping for simulated processes. */
#include "tests/sim/os/process.h"
#include "tests/sim/os/wrap.h"
#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/resource.h>

WRAPPED(pthread_create);
WRAPPED(pthread_join);
WRAPPED(pthread_detach);
WRAPPED(pthread_mutex_lock);
WRAPPED(pthread_mutex_unlock);
WRAPPED(pthread_cond_wait);
WRAPPED(pthread_cond_clockwait);
WRAPPED(pthread_cond_signal);
WRAPPED(pthread_cond_broadcast);
WRAPPED(sem_wait);
WRAPPED(sem_post);
WRAPPED(nanosleep);
WRAPPED(clock_nanosleep);
WRAPPED(setpriority);

static uint64_t microseconds(const struct timespec *t)
{
    return (uint64_t)t->tv_sec * 1000000 + ((uint64_t)t->tv_nsec + 999) / 1000;
}

int __wrap_pthread_create(pthread_t *ret, const pthread_attr_t *attributes, void *(*run)(void *), void *ctx)
{
    if (process_current() == NULL)
        return __real_pthread_create(ret, attributes, run, ctx);
    *ret = process_add_thread(run, ctx);
    return 0;
}

int __wrap_pthread_join(pthread_t id, void **ret)
{
    if (process_current() == NULL)
        return __real_pthread_join(id, ret);
    assert(ret == NULL);
    process_join_thread(id);
    return 0;
}

int __wrap_pthread_detach(pthread_t id)
{
    return process_current() == NULL ? __real_pthread_detach(id) : 0;
}

int __wrap_pthread_mutex_lock(pthread_mutex_t *mutex)
{
    if (process_current() == NULL)
        return __real_pthread_mutex_lock(mutex);
    while (pthread_mutex_trylock(mutex) != 0)
        process_wait(mutex, PROCESS_FOREVER);
    return 0;
}

int __wrap_pthread_mutex_unlock(pthread_mutex_t *mutex)
{
    process_wake(mutex);
    return __real_pthread_mutex_unlock(mutex);
}

static int wait_unlocked(pthread_cond_t *condition, pthread_mutex_t *mutex, uint64_t until_us)
{
    __wrap_pthread_mutex_unlock(mutex);
    bool was_woken = process_wait(condition, until_us);
    __wrap_pthread_mutex_lock(mutex);
    return was_woken ? 0 : ETIMEDOUT;
}

int __wrap_pthread_cond_wait(pthread_cond_t *condition, pthread_mutex_t *mutex)
{
    if (process_current() == NULL)
        return __real_pthread_cond_wait(condition, mutex);
    return wait_unlocked(condition, mutex, PROCESS_FOREVER);
}

int __wrap_pthread_cond_clockwait(pthread_cond_t *condition, pthread_mutex_t *mutex, clockid_t clock,
                                  const struct timespec *until)
{
    if (process_current() == NULL)
        return __real_pthread_cond_clockwait(condition, mutex, clock, until);
    assert(clock == CLOCK_MONOTONIC);
    return wait_unlocked(condition, mutex, microseconds(until));
}

/* POSIX allows a signal to wake more than one thread. */
int __wrap_pthread_cond_signal(pthread_cond_t *condition)
{
    process_wake(condition);
    return __real_pthread_cond_signal(condition);
}

int __wrap_pthread_cond_broadcast(pthread_cond_t *condition)
{
    process_wake(condition);
    return __real_pthread_cond_broadcast(condition);
}

int __wrap_sem_wait(sem_t *semaphore)
{
    if (process_current() == NULL)
        return __real_sem_wait(semaphore);
    while (sem_trywait(semaphore) != 0)
        process_wait(semaphore, PROCESS_FOREVER);
    return 0;
}

int __wrap_sem_post(sem_t *semaphore)
{
    process_wake(semaphore);
    return __real_sem_post(semaphore);
}

int __wrap_nanosleep(const struct timespec *duration, struct timespec *ret_left)
{
    if (process_current() == NULL)
        return __real_nanosleep(duration, ret_left);
    process_sleep_us(microseconds(duration));
    return 0;
}

int __wrap_clock_nanosleep(clockid_t clock, int flags, const struct timespec *duration, struct timespec *ret_left)
{
    if (process_current() == NULL)
        return __real_clock_nanosleep(clock, flags, duration, ret_left);
    assert(flags == 0);
    return __wrap_nanosleep(duration, ret_left);
}

/* All simulated threads share one real thread, which must not get the low priority of a background job. */
int __wrap_setpriority(__priority_which_t which, id_t who, int priority)
{
    return process_current() == NULL ? __real_setpriority(which, who, priority) : 0;
}
