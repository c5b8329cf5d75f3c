/* heap_trim.h - returns freed memory to the system while the node is not busy.
 *
 * glibc does that by itself only for the end of the heap, so a node would otherwise keep the size that it had at the
 * peak of a burst. Loop thread only. */
#pragma once
#include <stdint.h>

struct heap_trim {
    uint64_t next_ms;
};

/* Call it a few times a second. */
void heap_trim_tick(struct heap_trim *t, bool is_busy);
