/* window.h - how many bytes a sender may have in flight, so that they wait at most WINDOW_QUEUE_US on their way.
 *
 * Deadlines count time, and everything that is sent later waits behind these bytes. The window therefore follows the
 * measured rate of the path. The fastest reply so far stands for the distance, which is not time in a queue. */
#pragma once
#include <stdint.h>

#define WINDOW_QUEUE_US 200000
#define WINDOW_BYTES_MIN (64u << 10)
#define WINDOW_UNUSED_US 1000000 /* A window that has not been needed for so long returns to the minimum. */

/* Zero-initialize, also when the path changes. */
struct window {
    uint64_t bytes;
    uint64_t fastest_us; /* 0: there has been no reply. */
    uint64_t used_us;    /* When the window was last measured. */
};

struct window_sample {
    uint64_t bytes;   /* So many were in flight, */
    uint64_t took_us; /* and a reply took this long. */
    uint64_t disk_us; /* What fsyncs take at present, however few bytes are in flight. */
};

uint64_t window_bytes(const struct window *w, uint64_t now_us);
void window_note(struct window *w, struct window_sample s, uint64_t now_us);
