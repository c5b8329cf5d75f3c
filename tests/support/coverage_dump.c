/* coverage_dump.c - part of holdfastd in a coverage build. A killed node would lose its counters, so the harness kills
 * it with SIGPWR instead, and the node writes them first. */
#include <signal.h>

void __gcov_dump(void);

static void dump_and_die(int signum)
{
    (void)signum;
    __gcov_dump(); /* NOLINT(bugprone-signal-handler): the harness sends SIGKILL if this hangs. */
    raise(SIGKILL);
}

[[gnu::constructor]] static void catch_signal(void)
{
    signal(SIGPWR, dump_and_die);
}
