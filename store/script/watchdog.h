/* watchdog.h - a CPU timer for Lua instructions that take long.
 *
 * The count hook bounds the number of instructions between two reports of progress, but not their time. Comparing two
 * long strings is one instruction. So is rehashing a table, which takes quadratic time if its keys collide, and calls
 * nothing that could stop it. The watchdog handles both:
 *
 * - Every WATCHDOG_TICK_MS of this thread's CPU time, it makes the hook run after the current instruction.
 * - After WATCHDOG_QUIET_MS in Lua without watchdog_feed(), it jumps out. The Lua state must not be used again.
 *
 * It jumps only while the processor is in the code of the Lua library, which holds no lock and owns no resource except
 * the blocks of the heap. The watchdog uses SIGVTALRM. A thread can run one watchdog at a time. */
#pragma once
#include <lua.h>
#include <setjmp.h>
#include <signal.h>
#include <time.h>

#define WATCHDOG_TICK_MS 10
#define WATCHDOG_QUIET_MS 250 /* Longer than a full garbage collection, and much shorter than an election timeout. */

/* Zero-initialize. */
struct watchdog {
    lua_State *volatile thread;  /* The one that runs: the main thread or a coroutine. NULL outside of Lua. */
    sigjmp_buf *volatile escape; /* Where to jump. The signal mask need not be saved. */
    volatile sig_atomic_t quiet_ticks;
    volatile sig_atomic_t has_ticked; /* For loops in C, which the hook does not see. The reader clears it. */
    bool is_started;
    timer_t timer;
};

/* Does nothing if the watchdog is started. If the system has no timer for it, the script runs unwatched. */
void watchdog_start(struct watchdog *w);
void watchdog_stop(struct watchdog *w);

static inline void watchdog_feed(struct watchdog *w)
{
    w->quiet_ticks = 0;
}
