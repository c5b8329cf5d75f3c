/* progress.c - silent for the first second: what is quick needs no words. */
#include "node/cli/base/progress.h"
#include "node/client/channel.h"
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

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
    fputs(on_terminal ? "\r\033[K" : "", stderr);
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fputs(on_terminal ? "" : "\n", stderr);
    fflush(stderr);
}

void progress_end(struct progress *p)
{
    if (p->on_line)
        fputs("\r\033[K", stderr);
    p->on_line = 0;
}
