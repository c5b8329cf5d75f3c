/* progress.h - what a command is doing that takes longer than a second, on standard error: one line that changes on a
 * terminal, elsewhere a line now and then. */
#pragma once
#include <stdint.h>

struct progress {
    int64_t began_ms, said_ms;
    int on_line; /* 1: a line stands on the terminal. */
};

void progress_begin(struct progress *p);
[[gnu::format(printf, 2, 3)]] void progress_say(struct progress *p, const char *format, ...);
/* Take the line away. */
void progress_end(struct progress *p);
