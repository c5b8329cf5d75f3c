/* progress.c - silent for the first second: what is quick needs no words. */
#include "node/cli/base/progress.h"
#include "node/client/channel.h"
#include "store/base/escape.h"
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#define CLEAR_LINE "\r\033[K" /* It bypasses `stderr`, which would escape it. */
#define LINE_BYTES 1024
#define QUIET_MS 1000
#define LINES_EVERY_MS 10000 /* Without a terminal: a log of it, no flood. */

void progress_begin(struct progress *p)
{
    *p = (struct progress){.began_ms = channel_now_ms()};
}

void progress_say(struct progress *p, const char *format, ...)
{
    int64_t now_ms = channel_now_ms();
    int on_terminal = isatty(STDERR_FILENO);
    va_list args;
    if (on_terminal && tcgetpgrp(STDERR_FILENO) > 0 && tcgetpgrp(STDERR_FILENO) != getpgrp())
        return; /* Somebody else types there. */
    if (now_ms < p->began_ms + QUIET_MS || (!on_terminal && p->said_ms != 0 && now_ms < p->said_ms + LINES_EVERY_MS))
        return;
    p->said_ms = now_ms;
    p->on_line = on_terminal;
    char text[LINE_BYTES], line[LINE_BYTES];
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    dprintf(STDERR_FILENO, on_terminal ? CLEAR_LINE "%s" : "%s\n", escape_line(bytes_of_text(text), line, sizeof line));
}

void progress_end(struct progress *p)
{
    if (p->on_line)
        dprintf(STDERR_FILENO, CLEAR_LINE);
    p->on_line = 0;
}
