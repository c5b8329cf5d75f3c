/* pulse.c - what is asked is a read that the cluster must confirm, so a node that was cut off from the others does not
 * pass either; it looks for no key, which would count as a miss. */
#include "node/client/pulse.h"
#include <stdio.h>

#define PULSE_EVERY_MS 1000
#define PULSE_WAIT_MS 1500

void pulse_init(struct pulse *p, bool (*ends)(void *ctx), void *ctx)
{
    channel_init(&p->channel);
    p->ends = ends;
    p->ctx = ctx;
}

void pulse_release(struct pulse *p)
{
    channel_close(&p->channel);
}

static int ask(struct pulse *p, struct leader_conn *s, int64_t deadline_ms, struct resp_value **ret)
{
    static const char *const request[] = {"DBSIZE"};
    struct buf out = {0};
    int rc = channel_is_open(&p->channel) ? 0 : leader_conn_dial(s, s->at, deadline_ms, &p->channel);
    if (rc == 0) {
        leader_conn_encode(&out, 1, request, NULL);
        rc = out.failed ? CHANNEL_ENOMEM : channel_send(&p->channel, out.text, out.len, deadline_ms);
    }
    buf_release(&out);
    return rc == 0 ? channel_receive(&p->channel, deadline_ms, ret) : rc;
}

static bool beats(struct pulse *p, struct leader_conn *s)
{
    struct resp_value *reply = NULL;
    int rc = ask(p, s, channel_now_ms() + PULSE_WAIT_MS, &reply);
    bool serves = rc == 0 && !leader_conn_reply_is(reply, "CLUSTERDOWN");
    resp_value_free(reply);
    return serves;
}

int pulse_receive(struct pulse *p, struct leader_conn *s, int64_t deadline_ms, struct resp_value **ret)
{
    for (;;) {
        int64_t next_ms = channel_now_ms() + PULSE_EVERY_MS;
        bool last = next_ms >= deadline_ms;
        int rc = channel_receive(&s->channel, last ? deadline_ms : next_ms, ret);
        if (rc != CHANNEL_EDEADLINE || last || p->ends(p->ctx))
            return rc;
        if (beats(p, s) || p->ends(p->ctx))
            continue;
        snprintf(s->channel.why, sizeof s->channel.why, "the node has stopped replying or has lost its quorum");
        s->channel.cause = CAUSE_OTHER;
        return CHANNEL_EDEADLINE;
    }
}
