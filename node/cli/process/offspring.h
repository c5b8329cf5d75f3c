/* offspring.h - all processes below this one, whatever group or session they have moved to. Those whose parents end
 * come to this one, so none gets out of sight, but who was started by another process on request: at, docker,
 * systemd. */
#pragma once
#include <stddef.h>
#include <sys/types.h>

/* From here on orphans are ours. */
void offspring_adopt(void);
/* Signals each live descendant that permits it. Returns 0 only if none is alive. Signal 0 only checks. */
size_t offspring_signal(int signal);
/* Is it certain that the signal cannot affect this unreaped child or any other descendant? That is so if each of them
 * ignores the signal, or has exited and had no way to handle it. */
bool offspring_are_immune(pid_t child, int signal);
/* What a terminal has sent that is still pending here, such as Ctrl-C, and may have come before this child was
 * there. */
void offspring_catch_up(pid_t child);
/* Orphans that have ended; not this child. */
void offspring_reap(pid_t but);
/* Reaps all children that have ended. Is a descendant left? This also counts those that /proc hides. */
bool offspring_remain(void);
/* Lists the live descendants, as in "PID 7 (sleep, user root), PID 9 (cp, user root)". The text is empty if there is
 * none. Returns true if this process may not signal one of them. */
bool offspring_describe(char *ret, size_t size);
