/* clock.h - the clocks of this machine. The effect of a command must not depend on any of them. */
#pragma once
#include <stdint.h>

/* For durations. This clock never jumps, and it stops while the machine is suspended. */
uint64_t clock_monotonic_us(void);
uint64_t clock_monotonic_ms(void);
/* The CPU time of the calling thread. */
uint64_t clock_thread_cpu_us(void);
/* For the leases of clients. This clock never jumps, and it keeps running while the machine is suspended. */
int64_t clock_boot_ns(void);

/* Unix time, which can jump. tests/lint/layers.sh rejects clock_wall_*() in the rest of store/. */
int64_t clock_wall_us(void);
int64_t clock_wall_ms(void);
/* The Unix time that a node's commands see: the wall clock, unless it is overridden. NULL ends that. Loop thread. */
int64_t clock_wall_for_commands_us(void);
void clock_wall_override(int64_t (*read_ms)(const void *ctx), const void *ctx);
