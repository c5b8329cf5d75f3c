/* heap_trim.c - malloc_trim() makes a system call for each free block, and no thread can allocate from the heap
 * meanwhile. The limits below keep that pause short and rare. */
#include "node/server/member/heap_trim.h"
#include "node/settings/memory.h"
#include "store/base/clock.h"

#define TRIM_INTERVAL_MS 10000
#define TRIM_REST_TIMES 1000                        /* The next trim waits this many times as long as one took. */
#define TRIM_RESIDENT_BYTES_MAX (UINT64_C(1) << 30) /* Trimming a larger heap could cause an election. */

void heap_trim_tick(struct heap_trim *t, bool is_busy)
{
    uint64_t began_ms = clock_monotonic_ms();
    if (is_busy || began_ms < t->next_ms)
        return;
    if (memory_resident_bytes() <= TRIM_RESIDENT_BYTES_MAX)
        memory_trim();
    t->next_ms = began_ms + TRIM_INTERVAL_MS + TRIM_REST_TIMES * (clock_monotonic_ms() - began_ms);
}
