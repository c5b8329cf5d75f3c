/* isolation.c - readiness alone does not end a suspicion, because it comes and goes on a half-broken link. Time is
 * counted in ticks, so that a pause of the process or a long command counts as one second. */
#include "node/server/conn/isolation.h"
#include "node/server/conn/conn_internal.h"
#include "node/server/dispatch/table.h"
#include "node/server/logging/log.h"
#include "node/server/member/node.h"

#define ISOLATION_ELECTIONS_MIN 4 /* The timeout is at least this many election timeouts. */

/* ---- Clients ---- */

static bool last_command_has(const struct conn *c, uint64_t flag)
{
    return c->facts.last_row != NULL && (c->facts.last_row->flags & flag) != 0;
}

/* A node that cannot apply the log may still serve plain requests through the leader. */
static bool must_leave(const struct isolation *i, const struct conn *c, bool is_ready)
{
    if (conn_subscribes_to_log(c))
        return true;
    if (c->facts.readonly)
        return c->is_blocked && c->queue == QUEUE_WRITES;
    if (c->facts.is_monitor || last_command_has(c, ROW_ADMIN))
        return false;
    if (conn_is_waiting(c))
        return c->is_blocked || last_command_has(c, ROW_BLOCKING);
    return c->failed_ms > c->answered_ms || (!is_ready && c->answered_ms != 0 && c->answered_ms < i->suspect_since_ms);
}

static void disconnect_clients(struct server *s, bool is_ready)
{
    for (struct conn *c = server_first_conn(s); c != NULL; c = server_next_conn(c))
        if (c->life == CONN_OPEN && c->owner == NULL && must_leave(server_isolation(s), c, is_ready))
            conn_dismiss(c, "this node is isolated");
}

/* ---- The node ---- */

static void end_suspicion(struct isolation *i)
{
    if (i->is_isolated)
        log_info("this node is no longer isolated");
    i->is_isolated = false;
    i->suspect_ticks = 0;
    barrier_cancel(&i->probe);
}

static void continue_suspicion(struct isolation *i, struct node *n, const struct config *config)
{
    unsigned seconds = i->suspect_ticks++;
    bool is_overdue = config->isolation_timeout_s != 0 && seconds >= config->isolation_timeout_s &&
                      1000ull * seconds >= (uint64_t)ISOLATION_ELECTIONS_MIN * config->election_timeout_ms;
    if (seconds == 0)
        i->suspect_since_ms = node_now_ms(n);
    if (is_overdue && !i->is_isolated)
        log_warning("this node is isolated: it has been unable to serve for %u s, and disconnects its clients so that "
                    "they use another node (isolation_timeout_s)",
                    seconds);
    i->is_isolated = is_overdue;
    if (!barrier_is_waiting(&i->probe))
        barrier_begin(node_barriers(n), &i->probe, UINT64_MAX, NULL);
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
    bool is_ready = i->is_ready(&status);
    bool is_current = i->suspect_ticks > 0 ? i->probe.has_passed : !i->has_failures && status.behind == 0;
    if (is_ready && !requests_stuck(node_requests(n)) && (is_current || status.applied_index > i->applied_index))
        end_suspicion(i);
    else
        continue_suspicion(i, n, server_config(s));
    i->applied_index = status.applied_index;
    i->has_failures = false;
    if (i->is_isolated)
        disconnect_clients(s, is_ready);
}
