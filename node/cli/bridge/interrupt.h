/* interrupt.h - ends a call to the cluster early once Lua no longer waits for its result.
 * That is so if Lua sends another request, closes its pipes or stops reading heartbeats, or if the host exits. */
#pragma once
#include "node/cli/bridge/host.h"
#include "node/cli/bridge/pipes.h"
#include "node/client/client.h"

#define INTERRUPT_NEVER INT64_MAX
#define INTERRUPT_HEARTBEAT_MS 200

struct interrupt {
    struct pipes *pipes;
    const struct host *host;
    struct client *client;
    bool is_awaited;   /* Lua is waiting for the call. If not, the call sends no heartbeats. */
    int64_t finish_ms; /* How long the call may go on after Lua has stopped waiting. */
    int64_t until_ms;  /* When the call ends in any case, or INTERRUPT_NEVER. */
    int64_t check_ms;  /* When to look at the pipes again. */
    bool has_fired;
};

/* Applies to this thread's calls of i->client until interrupt_end(). The caller sets the fields before check_ms. */
void interrupt_begin(struct interrupt *i);
/* Returns whether the call was interrupted. The client is usable again. */
bool interrupt_end(struct interrupt *i);
/* Sends an empty line, which lets a blocked Lua run for a moment and notice Ctrl-C or a cancellation. False: Lua has
 * left many such lines unread, so it is not waiting any more. */
bool interrupt_heartbeat(struct pipes *pipes, const struct host *host);
