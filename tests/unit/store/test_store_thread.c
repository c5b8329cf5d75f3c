/* test_store_thread.c - a thread ends when it is told to, and leaves signals to others. */
#include "store/base/clock.h"
#include "store/base/thread.h"
#include "tests/support/unit.h"
#include <signal.h>
#include <stddef.h>

#define LONG_MS 60000

struct sleeper {
    struct thread thread;
    bool began, slept_through;
    sigset_t blocked;
};

static void *sleep_long(void *ctx)
{
    struct sleeper *s = ctx;
    pthread_sigmask(SIG_SETMASK, NULL, &s->blocked);
    thread_lock(&s->thread);
    s->began = true;
    thread_wake(&s->thread);
    thread_unlock(&s->thread);
    s->slept_through = thread_sleep_ms(&s->thread, LONG_MS);
    return NULL;
}

static void start_and_stop(struct sleeper *s)
{
    thread_init(&s->thread);
    assert_true(thread_start(&s->thread, sleep_long, s));
    thread_lock(&s->thread);
    while (!s->began)
        thread_wait(&s->thread);
    thread_unlock(&s->thread);
    thread_stop(&s->thread);
    thread_release(&s->thread);
}

TEST(stopping_ends_a_sleep)
{
    struct sleeper s = {.slept_through = true};
    start_and_stop(&s);
    assert_false(s.slept_through);
}

TEST(signals_stay_with_the_owner)
{
    struct sleeper s = {.began = false};
    sigset_t own;
    start_and_stop(&s);
    pthread_sigmask(SIG_SETMASK, NULL, &own);
    assert_true(sigismember(&s.blocked, SIGTERM));
    assert_false(sigismember(&own, SIGTERM));
}

TEST(a_wait_never_ends_early)
{
    struct thread t;
    uint64_t began_ms = clock_monotonic_ms();
    thread_init(&t);
    assert_true(thread_sleep_ms(&t, 5));
    assert_true(clock_monotonic_ms() >= began_ms + 5);
    thread_release(&t);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
