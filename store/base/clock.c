/* clock.c - see clock.h. */
#include "store/base/clock.h"
#include <time.h>

static int64_t (*override_ms)(const void *ctx);
static const void *override_ctx;

static int64_t read_clock(clockid_t clock, int64_t units_per_s)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * units_per_s + now.tv_nsec / (1000000000 / units_per_s);
}

uint64_t clock_monotonic_us(void)
{
    return (uint64_t)read_clock(CLOCK_MONOTONIC, 1000000);
}

uint64_t clock_monotonic_ms(void)
{
    return (uint64_t)read_clock(CLOCK_MONOTONIC, 1000);
}

uint64_t clock_thread_cpu_us(void)
{
    return (uint64_t)read_clock(CLOCK_THREAD_CPUTIME_ID, 1000000);
}

int64_t clock_boot_ns(void)
{
    return read_clock(CLOCK_BOOTTIME, 1000000000);
}

int64_t clock_wall_us(void)
{
    return read_clock(CLOCK_REALTIME, 1000000);
}

int64_t clock_wall_ms(void)
{
    return read_clock(CLOCK_REALTIME, 1000);
}

int64_t clock_wall_for_commands_us(void)
{
    return override_ms != NULL ? override_ms(override_ctx) * 1000 : clock_wall_us();
}

void clock_wall_override(int64_t (*read_ms)(const void *ctx), const void *ctx)
{
    override_ms = read_ms;
    override_ctx = ctx;
}
