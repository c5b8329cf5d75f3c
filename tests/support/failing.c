/* failing.c - one counter a thread, asked by every function that stands in for another. */
#include "tests/support/failing.h"
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#ifdef FAILING_IN_ALL_THREADS /* For the simulator, whose threads never run at the same time. */
#define PER_THREAD
#else
#define PER_THREAD thread_local
#endif

static PER_THREAD struct {
    bool armed, on, hit;
    unsigned paused;
    enum failing_kind kind;
    uint64_t calls, nth;
} plan;

void failing_arm(enum failing_kind kind, uint64_t nth, bool on)
{
    plan.armed = true;
    plan.kind = kind;
    plan.nth = nth;
    plan.on = on;
    plan.calls = 0;
    plan.hit = false;
}

bool failing_disarm(void)
{
    plan.armed = false;
    return plan.hit;
}

uint64_t failing_calls(void)
{
    return plan.calls;
}

void failing_pause(void)
{
    plan.paused++;
}

void failing_resume(void)
{
    plan.paused--;
}

bool failing_now(enum failing_kind kind)
{
    if (!plan.armed || plan.paused > 0 || plan.kind != kind)
        return false;
    uint64_t call = plan.calls++;
    bool now = call == plan.nth || (plan.on && call > plan.nth);
    plan.hit = plan.hit || now;
    if (now && kind == FAILING_MEMORY)
        errno = ENOMEM;
    return now;
}

/* ---- Memory ---- */

void *__real_malloc(size_t bytes);
void *__real_calloc(size_t n, size_t bytes);
void *__real_realloc(void *p, size_t bytes);
char *__real_strdup(const char *text);
int __real_vasprintf(char **ret, const char *format, va_list args);
void *__wrap_malloc(size_t bytes);
void *__wrap_calloc(size_t n, size_t bytes);
void *__wrap_realloc(void *p, size_t bytes);
char *__wrap_strdup(const char *text);
int __wrap_vasprintf(char **ret, const char *format, va_list args);
int __wrap_asprintf(char **ret, const char *format, ...);
int __wrap___vasprintf_chk(char **ret, int flag, const char *format, va_list args);
int __wrap___asprintf_chk(char **ret, int flag, const char *format, ...);

void *__wrap_malloc(size_t bytes)
{
    return failing_now(FAILING_MEMORY) ? NULL : __real_malloc(bytes);
}

void *__wrap_calloc(size_t n, size_t bytes)
{
    return failing_now(FAILING_MEMORY) ? NULL : __real_calloc(n, bytes);
}

void *__wrap_realloc(void *p, size_t bytes)
{
    return failing_now(FAILING_MEMORY) ? NULL : __real_realloc(p, bytes);
}

char *__wrap_strdup(const char *text)
{
    return failing_now(FAILING_MEMORY) ? NULL : __real_strdup(text);
}

int __wrap_vasprintf(char **ret, const char *format, va_list args)
{
    return failing_now(FAILING_MEMORY) ? -1 : __real_vasprintf(ret, format, args);
}

int __wrap_asprintf(char **ret, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    int len = __wrap_vasprintf(ret, format, args);
    va_end(args);
    return len;
}

/* _FORTIFY_SOURCE redirects the two functions above to these. */
int __wrap___vasprintf_chk(char **ret, int, const char *format, va_list args)
{
    return __wrap_vasprintf(ret, format, args);
}

int __wrap___asprintf_chk(char **ret, int, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    int len = __wrap_vasprintf(ret, format, args);
    va_end(args);
    return len;
}
