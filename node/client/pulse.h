/* pulse.h - an answer that takes long is waited for only while the node that owes it still serves: one that was
 * stopped, or whose machine is gone, closes no connection. It is asked for something small now and then, on a
 * connection of its own. */
#pragma once
#include "node/client/leader_conn.h"

struct pulse {
    struct channel channel;  /* To the node that owes the answer. */
    bool (*ends)(void *ctx); /* The caller waits no more. */
    void *ctx;
};

void pulse_init(struct pulse *p, bool (*ends)(void *ctx), void *ctx);
void pulse_release(struct pulse *p);
/* channel_receive() on s->channel; CHANNEL_EDEADLINE, too, when the node serves no more. */
int pulse_receive(struct pulse *p, struct leader_conn *s, int64_t deadline_ms, struct resp_value **ret);
