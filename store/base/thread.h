/* thread.h - a thread that its owner can wake and stop, and the lock for what the two share. It takes no signals:
 * those are for the main thread. */
#pragma once
#include <pthread.h>
#include <stdint.h>

struct thread {
    pthread_t id;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    bool running;  /* From thread_start() until thread_stop(). */
    bool stopping; /* Under the lock: the thread is to return. */
};

/* From here on it can be locked, whether a thread is ever started or not. */
void thread_init(struct thread *t);
/* Once. False: the system has no thread to give. */
bool thread_start(struct thread *t, void *(*run)(void *ctx), void *ctx);
/* Set `stopping` and wait for the thread to return, if there is one. */
void thread_stop(struct thread *t);
/* The same, and the lock is gone. */
void thread_release(struct thread *t);

/* For the thread, without the lock: let so much time pass. False, and at once: it is to stop. */
bool thread_sleep_ms(struct thread *t, uint64_t ms);

void thread_lock(struct thread *t);
void thread_unlock(struct thread *t);
/* Under the lock, from either side. A wait may end without a reason, so look again after it. */
void thread_wake(struct thread *t);
void thread_wait(struct thread *t);
/* until_ms: by clock_monotonic_ms(). False: that time has come. */
bool thread_wait_until(struct thread *t, uint64_t until_ms);
