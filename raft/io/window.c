#include "raft/io/window.h"

uint64_t window_bytes(const struct window *w, uint64_t now_us)
{
    bool is_recent = now_us < w->used_us + w->fastest_us + WINDOW_UNUSED_US;
    return is_recent && w->bytes > WINDOW_BYTES_MIN ? w->bytes : WINDOW_BYTES_MIN;
}

/* The window at most doubles, because a link may let a short burst pass faster than its rate. A fast reply to a few
 * bytes says nothing about a larger window. */
void window_note(struct window *w, struct window_sample s, uint64_t now_us)
{
    if (w->fastest_us == 0 || s.took_us < w->fastest_us)
        w->fastest_us = s.took_us + 1;
    uint64_t base_us = s.disk_us > w->fastest_us ? s.disk_us : w->fastest_us, allowed_us = base_us + WINDOW_QUEUE_US;
    uint64_t fitting = s.took_us < base_us + WINDOW_QUEUE_US / 2 ? 2 * s.bytes : s.bytes * allowed_us / s.took_us;
    uint64_t present = window_bytes(w, now_us);
    bool is_late = s.took_us > allowed_us;
    if (!is_late && fitting < present / 2)
        return;
    w->bytes = fitting > present ? fitting : is_late ? (3 * present + fitting) / 4 : present;
    w->used_us = now_us;
}
