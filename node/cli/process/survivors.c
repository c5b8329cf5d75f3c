/* survivors.c - SIGKILL is repeated, because a survivor may start new processes. The pauses grow, because each round
 * reads all of /proc, and a survivor may run for days. */
#include "node/cli/process/survivors.h"
#include "node/cli/base/loss.h"
#include "node/cli/process/offspring.h"
#include "node/client/channel.h"
#include "store/base/minmax.h"
#include <signal.h>
#include <string.h>

constexpr int64_t PAUSE_MS_MAX = 1000;
constexpr int64_t DENIED_MS = 100; /* sudo may just have passed SIGTERM on. */
constexpr int64_t STUCK_MS = 2000; /* A large process needs some time to exit. */

bool survivors_kill(struct survivors *s)
{
    int64_t now_ms = channel_now_ms();
    if (!s->is_killing)
        *s = (struct survivors){.is_killing = true, .began_ms = now_ms};
    if (now_ms < s->next_ms)
        return false;
    int64_t elapsed_ms = now_ms - s->began_ms;
    s->next_ms = now_ms + MIN(elapsed_ms / 4, PAUSE_MS_MAX);
    offspring_signal(SIGKILL);
    if (elapsed_ms < DENIED_MS || survivors_were_found(s))
        return false;
    char names[sizeof s->names];
    bool is_denied = offspring_describe(names, sizeof names);
    if (is_denied || elapsed_ms >= STUCK_MS)
        strcpy(s->names, names);
    return survivors_were_found(s);
}

void survivors_kill_or_report(void)
{
    struct survivors s = {};
    while (offspring_remain() && !survivors_kill(&s))
        channel_pause(SURVIVORS_POLL_MS);
    if (survivors_were_found(&s))
        loss_report(CTL_NO, "cannot stop all processes of the command; still running: %s", s.names);
}
