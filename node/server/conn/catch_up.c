/* catch_up.c - one barrier covers all requests that had arrived when it began, so a pipeline of SUBSCRIBE commands
 * waits once. A request to the cluster ends that cover, because its reply may come before this node has applied it.
 *
 * A SUBSCRIBE that times out is confirmed, and then its connection is closed. Client libraries restore only confirmed
 * subscriptions when they reconnect, and an error in ioredis's automatic resubscription ends the process. */
#include "node/server/conn/conn_internal.h"
#include "node/server/conn/tx_run.h"
#include "node/server/dispatch/table.h"
#include "node/server/member/status/facade.h"
#include <string.h>

#define CATCH_UP_BRIEF_MS 500

/* In ascending order of strictness. */
enum need {
    NEED_NOTHING,
    NEED_BRIEF, /* Only a follower with a leader waits, and briefly: the command must work during an outage. */
    NEED_FLUSH, /* Earlier messages come first, unless the request times out. */
    NEED_SUBSCRIBE,
    NEED_UNSUBSCRIBE,
};

static bool is_leader_channel(struct bytes name)
{
    return name.len == strlen(FACADE_SWITCH_CHANNEL) && bytes_begin(name, FACADE_SWITCH_CHANNEL);
}

bool conn_subscribes_to_log(const struct conn *c)
{
    const struct subscriptions *s = &c->subscriptions;
    struct bytes name;
    if (s->n[TOPIC_CHANNEL] > 1 || s->n[TOPIC_PATTERN] + s->n[TOPIC_SHARD] > 0)
        return true;
    return pubsub_any(s, TOPIC_CHANNEL, &name) && !is_leader_channel(name);
}

static bool may_have_cached_keys(const struct conn *c)
{
    return c->tracker != NULL && tracking_is_watching(&c->tracker->client);
}

static enum need need_of_command(const struct conn *c, const struct command_row *row, const struct bytes *args,
                                 size_t n)
{
    switch (row->view) {
    case VIEW_SUBSCRIBE:
        return n == 2 && is_leader_channel(args[1]) ? NEED_NOTHING : NEED_SUBSCRIBE;
    case VIEW_UNSUBSCRIBE:
        return conn_subscribes_to_log(c) ? NEED_UNSUBSCRIBE : NEED_NOTHING;
    case VIEW_MESSAGES:
        return conn_subscribes_to_log(c) || may_have_cached_keys(c) ? NEED_FLUSH : NEED_NOTHING;
    case VIEW_HISTORY:
        return arg_is(&args[3], "0") && !c->facts.readonly ? NEED_BRIEF : NEED_NOTHING;
    case VIEW_HELLO:
        return n >= 5 ? NEED_BRIEF : NEED_NOTHING; /* HELLO 3 AUTH user password */
    case VIEW_TRACKING:
    case VIEW_USERS:
    case VIEW_SETTINGS:
    case VIEW_LOCKS:
        return NEED_BRIEF;
    default:
        return NEED_NOTHING;
    }
}

static enum need need_of_request(const struct conn *c, const struct command_row *row)
{
    enum need most = need_of_command(c, row, c->parser.args, c->parser.n_args);
    for (const struct tx_command *x = c->tx.first; row->run == tx_run_exec && x != NULL; x = x->next) {
        enum need need = need_of_command(c, x->row, x->args, x->n);
        most = need > most ? need : most;
    }
    return most;
}

static void before_ended(struct barrier *b)
{
    struct conn *c = container_of(b, struct conn, catch_up.before);
    server_mark_dirty(c->server, c);
}

static void begin_before(struct conn *c, enum need need)
{
    uint64_t timeout_ms = need == NEED_BRIEF ? CATCH_UP_BRIEF_MS : conn_timeout_ms(c);
    c->catch_up.covered_bytes = c->input.unrun_bytes;
    barrier_begin(c->pipeline.requests, &c->catch_up.before, conn_now_ms(c) + timeout_ms, before_ended);
}

enum catch_up_verdict catch_up_request(struct conn *c, const struct command_row *row)
{
    struct catch_up *u = &c->catch_up;
    enum need need = need_of_request(c, row);
    if (need == NEED_NOTHING || (need == NEED_BRIEF && !barriers_ask_leader(c->pipeline.requests)))
        return CATCH_UP_RUN;
    if (u->covered_bytes == 0 && !u->has_failed)
        begin_before(c, need);
    if (barrier_is_waiting(&u->before))
        return CATCH_UP_WAIT;
    if (u->before.has_passed)
        return CATCH_UP_RUN;
    if (need == NEED_FLUSH)
        tracker_flush(c);
    if (need == NEED_BRIEF)
        u->covered_bytes = 0; /* The next request gets its full time. */
    u->has_failed |= need >= NEED_SUBSCRIBE;
    return need == NEED_UNSUBSCRIBE ? CATCH_UP_FAIL : CATCH_UP_RUN;
}

/* Writes at once, before the next request can hold the output back again. */
static void after_ended(struct barrier *b)
{
    struct conn *c = container_of(b, struct conn, catch_up.after);
    server_mark_dirty(c->server, c);
    if (!b->has_passed)
        tracker_flush(c);
    tracker_send(c);
    if (c->life != CONN_CLOSED && !conn_is_delayed(c) && c->owner == NULL)
        conn_write_out(c);
}

/* The node reports its subscriptions ahead of the barrier, on the same link. A follower may get the reply to a write
 * before it applies the write. A tracking client would then read its own old value from its cache. */
bool catch_up_finish(struct conn *c)
{
    if (c->catch_up.has_failed && c->life == CONN_OPEN)
        conn_dismiss(c, "the subscriber may have missed messages");
    bool has_written = c->tracker != NULL && c->tracker->has_written;
    if (!c->subscriptions.has_changed && !has_written)
        return false;
    c->subscriptions.has_changed = false;
    if (c->tracker != NULL)
        c->tracker->has_written = false;
    struct requests *q = c->pipeline.requests;
    if (c->life != CONN_OPEN || (has_written ? barriers_on_leader(q) : !barriers_ask_leader(q)))
        return false;
    barrier_cancel(&c->catch_up.after);
    barrier_begin(q, &c->catch_up.after, conn_now_ms(c) + CATCH_UP_BRIEF_MS, after_ended);
    return true;
}

/* A closed connection is the only sign of a gap that the protocol has. */
void catch_up_missed_messages(struct conn *c)
{
    if (!conn_subscribes_to_log(c))
        return;
    c->catch_up.has_failed = true;
    c->catch_up.before.has_passed = false;
    barrier_cancel(&c->catch_up.before);
    server_mark_dirty(c->server, c);
}

void catch_up_cancel(struct conn *c)
{
    barrier_cancel(&c->catch_up.before);
    barrier_cancel(&c->catch_up.after);
}
