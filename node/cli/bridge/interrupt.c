/* interrupt.c - node/client calls ends_wait() before each poll, and at least four times a second. */
#include "node/cli/bridge/interrupt.h"
#include "node/client/channel.h"

#define UNREAD_HEARTBEATS_MAX 25

static thread_local struct interrupt *current;

bool interrupt_heartbeat(struct pipes *pipes, const struct host *host)
{
    if (host_state(host) == PROCESS_STOPPED)
        return true;
    return pipes_unread(pipes) < UNREAD_HEARTBEATS_MAX && pipes_send(pipes, "\n", 1);
}

static bool is_abandoned(const struct interrupt *i)
{
    return pipes_wait(i->pipes, 0) != PIPES_QUIET || (i->is_awaited && !interrupt_heartbeat(i->pipes, i->host));
}

static bool ends_wait(void)
{
    struct interrupt *i = current;
    int64_t now = channel_now_ms();
    if (i->until_ms == INTERRUPT_NEVER && now >= i->check_ms) {
        i->check_ms = now + INTERRUPT_HEARTBEAT_MS;
        if (is_abandoned(i))
            i->until_ms = now + i->finish_ms;
    }
    i->has_fired = now >= i->until_ms;
    if (i->has_fired)
        client_interrupt(i->client);
    return i->has_fired;
}

void interrupt_begin(struct interrupt *i)
{
    i->check_ms = channel_now_ms() + INTERRUPT_HEARTBEAT_MS;
    i->has_fired = false;
    current = i;
    channel_on_signal(ends_wait);
}

bool interrupt_end(struct interrupt *i)
{
    channel_on_signal(NULL);
    current = NULL;
    client_resume(i->client);
    return i->has_fired;
}
