/* isolation.c - readiness alone does not end a suspicion, because it comes and goes on a half-broken link. Time is
 * counted in ticks, so that a pause of the process or a long command counts as one second. */
#include "node/server/conn/isolation.h"
#include "node/server/conn/conn_internal.h"
#include "node/server/dispatch/table.h"
#include "node/server/logging/log.h"
#include "node/server/member/node.h"
#include "node/server/member/status/status.h"

#define ISOLATION_TICK_MS 1000
#define ISOLATION_STALLED_MS 2000 /* A leader that is reported as stalled has been silent for longer than this. */
#define ISOLATION_ELECTIONS_MIN 4 /* The timeout is at least this many election timeouts. */

/* ---- Clients ---- */

static bool last_command_has(const struct conn *c, uint64_t flag)
{
    return c->facts.last_row != NULL && (c->facts.last_row->flags & flag) != 0;
}

/* A node that cannot apply the log may still serve plain requests through the leader. */
static bool must_leave(const struct isolation *i, const struct conn *c, bool keeps_idle)
{
    bool has_failed = c->failed_ms > c->pipeline.answered_ms;
    if (conn_subscribes_to_log(c) || (has_failed && c->failed_ms >= i->suspect_since_ms && !conn_is_waiting(c)))
        return true;
    if (c->facts.readonly)
        return pipeline_is_blocked(&c->pipeline) && c->pipeline.first->path == PATH_LOG;
    if (c->tracker != NULL)
        return true;
    if (c->facts.is_monitor || last_command_has(c, ROW_ADMIN))
        return false;
    if (conn_is_waiting(c))
        return pipeline_is_blocked(&c->pipeline) || last_command_has(c, ROW_BLOCKING);
    return has_failed || (!keeps_idle && c->pipeline.answered_ms != 0 && c->pipeline.answered_ms < i->suspect_since_ms);
}

static void disconnect_clients(struct server *s, bool keeps_idle)
{
    for (struct conn *c = server_first_conn(s); c != NULL; c = server_next_conn(c))
        if (c->life == CONN_OPEN && c->owner == NULL && must_leave(server_isolation(s), c, keeps_idle))
            conn_dismiss(c, "this node is isolated");
}

/* ---- The node ---- */

static void set_isolated(struct isolation *i, bool is_isolated)
{
    if (is_isolated && !i->is_isolated)
        log_warning("this node is isolated: it has been unable to serve for %u s, and disconnects its clients so that "
                    "they use another node (isolation_timeout_s)",
                    (unsigned)(i->counted_ms / 1000));
    if (!is_isolated && i->is_isolated)
        log_info("this node is no longer isolated");
    i->is_isolated = is_isolated;
}

static bool is_overdue(const struct config *config, uint64_t ms)
{
    return config->isolation_timeout_s != 0 && ms >= 1000ull * config->isolation_timeout_s &&
           ms >= (uint64_t)ISOLATION_ELECTIONS_MIN * config->election_timeout_ms;
}

static bool any_peer_replies(const struct node_status *s)
{
    for (size_t k = 0; k < s->n_members; k++)
        if (s->members[k].id != s->id && s->members[k].linked && !s->members[k].is_stalled)
            return true;
    return false;
}

static bool is_ready_if_peers_reply(const struct isolation *i, struct node_status s)
{
    for (size_t k = 0; k < s.n_members; k++)
        s.members[k].is_stalled = false;
    return i->is_ready(&s);
}

/* A leader that is busy with a heavy command sends only heartbeats. No other node is better then, so the timeout is
 * twice as long, and idle clients stay. */
static void suspect(struct server *s, const struct node_status *status, bool is_ready)
{
    struct isolation *i = server_isolation(s);
    bool is_connected = is_ready_if_peers_reply(i, *status);
    if (i->suspect_since_ms == 0) {
        i->suspect_since_ms = node_now_ms(server_node(s));
        i->counted_ms = is_connected && !is_ready ? ISOLATION_STALLED_MS : 0;
        i->has_applied = false;
    } else {
        i->counted_ms += ISOLATION_TICK_MS;
        i->has_applied |= status->applied_index > i->applied_index;
    }
    bool may_be_busy = is_ready || (is_connected && !i->has_applied && any_peer_replies(status));
    set_isolated(i, is_overdue(server_config(s), may_be_busy && !i->is_isolated ? i->counted_ms / 2 : i->counted_ms));
    if (!barrier_is_waiting(&i->probe))
        barrier_begin(node_requests(server_node(s)), &i->probe, UINT64_MAX, NULL);
    if (i->is_isolated)
        disconnect_clients(s, may_be_busy);
}

void isolation_tick(struct server *s)
{
    struct isolation *i = server_isolation(s);
    struct node *n = server_node(s);
    struct node_status status;
    if (i->is_ready == NULL)
        return;
    node_status(n, &status);
    status.caught_up = true; /* A node that makes progress after its startup keeps its clients. */
    status.isolated = false; /* The last verdict must not decide the next one. */
    bool is_ready = i->is_ready(&status);
    bool is_current = i->suspect_since_ms != 0 ? i->probe.has_passed : !i->has_failures && status.behind == 0;
    if (is_ready && !requests_stuck(node_requests(n)) && (is_current || status.applied_index > i->applied_index)) {
        set_isolated(i, false);
        i->suspect_since_ms = 0;
        barrier_cancel(&i->probe);
    } else {
        suspect(s, &status, is_ready);
    }
    i->applied_index = status.applied_index;
    i->has_failures = false;
    node_set_isolated(n, i->is_isolated);
}
