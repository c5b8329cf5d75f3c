/* wait.c - a connection that takes no requests until an answer is there that neither batch nor waiters bring: of
 * WAIT, of a change of membership, of anything else. server.c checks it in each loop iteration, unless it sleeps. */
#include "node/server/conn/conn_internal.h"
#include "node/server/cluster/manual_clock.h"
#include "node/server/cluster/member_changes.h"
#include "node/server/dispatch/reply.h"
#include "node/server/member/node.h"
#include <stdlib.h>

/* A WAIT that is not satisfied soon may never be. From then on it is checked at intervals that grow with its age. */
#define WAIT_EAGER_MS 100
#define WAIT_INTERVAL_MS_MAX 250

bool conn_is_paused(const struct conn *c)
{
    return c->hold == HOLD_PAUSE;
}

bool conn_is_waiting(const struct conn *c)
{
    return (c->is_waiting && !c->awaits_peers) || c->is_blocked;
}

uint64_t conn_wait_until_ms(const struct conn *c)
{
    return c->wait_until_ms;
}

static void forget_change(struct conn *c)
{
    if (c->change != 0)
        member_changes_forget(node_member_changes(c->node), c->change);
    c->change = 0;
}

static void forget_answer(struct conn *c)
{
    if (c->wait_release != NULL)
        c->wait_release(c->wait_ctx);
    else
        free(c->wait_ctx);
    c->wait_release = NULL;
    c->wait_ctx = NULL;
    c->wait_answer = NULL;
    c->awaits_peers = false;
    c->manual_until_ms = 0;
}

void conn_forget_wait(struct conn *c)
{
    c->is_waiting = false;
    forget_change(c);
    forget_answer(c);
}

void conn_delay(struct conn *c, unsigned ms)
{
    c->delayed_until_ms = conn_now_ms(c) + ms;
}

bool conn_is_delayed(struct conn *c)
{
    if (c->delayed_until_ms == 0 || conn_now_ms(c) >= c->delayed_until_ms)
        return false;
    server_look_for_room(c->server);
    return true;
}

/* ---- Beginning ---- */

static void end_wait(struct conn *c)
{
    c->is_waiting = false;
    server_remove_blocked(c->server, c);
    server_mark_dirty(c->server, c);
}

/* WAITAOF first reports whether the writes are on the master's disk. Acknowledged writes are on a quorum's disks. */
static void put_replicas(struct conn *c, unsigned n)
{
    if (c->wait_is_aof) {
        resp_array(&c->out, 2);
        resp_int(&c->out, 1);
    }
    resp_int(&c->out, n);
}

void conn_wait_replicas(struct conn *c, unsigned n, uint64_t timeout_ms, bool is_aof)
{
    struct node_status status;
    node_status(c->node, &status);
    /* Everything applied by now includes the connection's own writes, since WAIT runs when all are answered. */
    c->wait_index = status.applied_index;
    c->wait_is_aof = is_aof;
    unsigned have = node_replicas_at(c->node, c->wait_index);
    if (have >= n) {
        put_replicas(c, have);
        return;
    }
    c->wait_replicas = n;
    c->wait_since_ms = conn_now_ms(c);
    c->wait_until_ms = timeout_ms == 0 ? UINT64_MAX : conn_now_ms(c) + timeout_ms;
    c->is_waiting = true;
    server_add_blocked(c->server, c, c->wait_until_ms);
}

void conn_wait_change(struct conn *c, uint64_t ticket, uint64_t deadline_ms, conn_change_reply reply)
{
    c->change = ticket;
    c->change_reply = reply;
    c->wait_until_ms = deadline_ms;
    c->is_waiting = true;
    server_add_blocked(c->server, c, deadline_ms);
}

void conn_wait_for(struct conn *c, uint64_t timeout_ms, conn_wait_answer answer, void *ctx)
{
    c->wait_answer = answer;
    c->wait_ctx = ctx;
    c->wait_until_ms = timeout_ms == 0 ? UINT64_MAX : conn_now_ms(c) + timeout_ms;
    c->is_waiting = true;
    server_add_blocked(c->server, c, c->wait_until_ms);
}

void conn_sleep_for(struct conn *c, uint64_t timeout_ms, conn_wait_answer answer, void (*release)(void *ctx), void *ctx)
{
    conn_wait_for(c, timeout_ms, answer, ctx);
    c->wait_release = release;
    server_sleep_blocked(c->server, c, c->wait_until_ms);
}

void conn_block_for(struct conn *c, uint64_t timeout_ms, conn_wait_answer answer, void (*release)(void *ctx), void *ctx)
{
    if (node_manual_clock(c->node) == NULL || timeout_ms == 0) {
        conn_sleep_for(c, timeout_ms, answer, release, ctx);
        return;
    }
    conn_wait_for(c, 0, answer, ctx);
    c->wait_release = release;
    c->manual_until_ms = node_clock_ms(c->node) + timeout_ms;
}

void conn_await_peers(struct conn *c, conn_wait_answer answer, void (*release)(void *ctx), void *ctx)
{
    conn_sleep_for(c, conn_timeout_ms(c), answer, release, ctx);
    c->awaits_peers = true;
}

void conn_wake(struct conn *c)
{
    server_wake_blocked(c->server, c);
}

/* ---- Ending ---- */

static void check_wait(struct conn *c, bool now)
{
    size_t mark = c->out.len;
    now |= c->manual_until_ms != 0 && manual_clock_has_reached(node_manual_clock(c->node), c->manual_until_ms);
    if (!c->wait_answer(c->wait_ctx, &c->out, c->facts.proto, c->node, now)) {
        if (c->wait_release != NULL && c->manual_until_ms == 0)
            server_sleep_blocked(c->server, c, c->wait_until_ms);
        return;
    }
    end_wait(c);
    forget_answer(c);
    conn_seal(c, mark);
}

static void check_change(struct conn *c)
{
    const struct change_answer *a = member_changes_answer(node_member_changes(c->node), c->change);
    if (a == NULL)
        return;
    end_wait(c);
    size_t mark = c->out.len;
    c->change_reply(&c->out, c->facts.proto, c->node, a);
    forget_change(c);
    conn_seal(c, mark);
}

static void back_off(struct conn *c, uint64_t now_ms)
{
    uint64_t age_ms = now_ms - c->wait_since_ms;
    uint64_t next_ms = now_ms + (age_ms / 8 < WAIT_INTERVAL_MS_MAX ? age_ms / 8 : WAIT_INTERVAL_MS_MAX);
    if (age_ms >= WAIT_EAGER_MS)
        server_sleep_blocked(c->server, c, next_ms < c->wait_until_ms ? next_ms : c->wait_until_ms);
}

void conn_check_blocked(struct conn *c, uint64_t now_ms)
{
    if (c->change != 0) {
        check_change(c);
        return;
    }
    if (c->wait_answer != NULL) {
        check_wait(c, now_ms >= c->wait_until_ms);
        return;
    }
    unsigned have = node_replicas_at(c->node, c->wait_index);
    if (have < c->wait_replicas && now_ms < c->wait_until_ms) {
        back_off(c, now_ms);
        return;
    }
    end_wait(c);
    size_t mark = c->out.len;
    put_replicas(c, have);
    conn_seal(c, mark);
}

void conn_fail_wait(struct conn *c, enum request_failure why)
{
    size_t mark = c->out.len;
    end_wait(c);
    forget_answer(c);
    reply_failure(&c->out, c->requests, why);
    conn_seal(c, mark);
}

bool conn_unblock(struct conn *c, bool with_error)
{
    if (c->is_blocked)
        return requests_unblock(c->requests, c, with_error);
    if (!conn_is_waiting(c) || c->change != 0)
        return false;
    if (with_error) {
        conn_fail_wait(c, REQUEST_UNBLOCKED_BY_CLIENT);
    } else {
        c->wait_until_ms = conn_now_ms(c);
        conn_check_blocked(c, c->wait_until_ms);
    }
    return true;
}
