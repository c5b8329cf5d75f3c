/* status.c - where this node stands: TIME, ROLE, WAIT, WAITAOF. */
#include "node/server/commands/commands_internal.h"
#include "node/server/member/status/status.h"
#include "store/base/clock.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static void put_number_text(struct buf *out, uint64_t n)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, n);
    resp_text(out, text);
}

static void run_time(struct call *call)
{
    char text[32];
    int64_t us = clock_wall_for_commands_us();
    resp_array(call->out, 2);
    snprintf(text, sizeof text, "%" PRId64, us / 1000000);
    resp_text(call->out, text);
    snprintf(text, sizeof text, "%" PRId64, us % 1000000);
    resp_text(call->out, text);
}

static void put_master_role(struct call *call, const struct node_status *s)
{
    size_t n = 0;
    for (size_t i = 0; i < s->n_members; i++)
        n += s->members[i].id != s->id && s->members[i].linked;
    resp_array(call->out, 3);
    resp_text(call->out, "master");
    resp_int(call->out, (int64_t)s->applied_index);
    resp_array(call->out, n);
    for (size_t i = 0; i < s->n_members; i++) {
        const struct node_member *m = &s->members[i];
        char host[256] = "", port[16] = "0";
        if (m->id == s->id || !m->linked)
            continue;
        config_split_address(m->client_address, host, sizeof host, port, sizeof port);
        resp_array(call->out, 3);
        resp_text(call->out, host);
        resp_text(call->out, port);
        put_number_text(call->out, m->match_index);
    }
}

static void put_slave_role(struct call *call, const struct node_status *s)
{
    char host[256] = "", port[16] = "0";
    bool linked = false;
    for (size_t i = 0; i < s->n_members; i++) {
        if (s->leader == 0 || s->members[i].id != s->leader)
            continue;
        config_split_address(s->members[i].client_address, host, sizeof host, port, sizeof port);
        linked = s->members[i].linked;
    }
    resp_array(call->out, 5);
    resp_text(call->out, "slave");
    resp_text(call->out, host);
    resp_int(call->out, atoi(port));
    resp_text(call->out, linked ? "connected" : "connect");
    resp_int(call->out, (int64_t)s->applied_index);
}

/* The leader is the master, others are its slaves: clients that ask for ROLE want to be where writes need no second
 * step, and go where a slave points. HELLO and INFO say master everywhere, because those who read that ask whether
 * this node takes writes, and every node does. */
static void run_role(struct call *call)
{
    struct node_status s;
    node_status(call->node, &s);
    if (s.leader == s.id && s.leader != 0)
        put_master_role(call, &s);
    else
        put_slave_role(call, &s);
}

struct replicas_wait {
    uint64_t index;
    unsigned wanted;
    bool is_aof;
};

/* WAITAOF first reports whether the writes are on the master's disk. Acknowledged writes are on a quorum's disks. */
static bool answer_wait(void *ctx, struct buf *out, int proto, struct node *node, bool has_timed_out)
{
    const struct replicas_wait *w = ctx;
    unsigned n = node_replicas_at(node, w->index);
    (void)proto;
    if (n < w->wanted && !has_timed_out)
        return false;
    if (w->is_aof) {
        resp_array(out, 2);
        resp_int(out, 1);
    }
    resp_int(out, n);
    return true;
}

/* The timeout is the last argument. */
static void wait_for_replicas(struct call *call, int64_t n, bool is_aof)
{
    int64_t timeout_ms;
    if (!arg_int(&call->args[call->n - 1], &timeout_ms)) {
        resp_error(call->out, REPLY_TIMEOUT_NOT_INTEGER);
        return;
    }
    if (timeout_ms < 0) {
        resp_error(call->out, REPLY_TIMEOUT_NEGATIVE);
        return;
    }
    unsigned wanted = n <= 0 || call->in_exec ? 0 : n > UINT16_MAX ? UINT16_MAX : (unsigned)n;
    struct node_status status;
    node_status(call->node, &status);
    struct replicas_wait now = {status.applied_index, wanted, is_aof}, *later;
    if (answer_wait(&now, call->out, call->proto, call->node, false))
        return;
    if ((later = malloc(sizeof *later)) == NULL) {
        resp_error(call->out, REPLY_NO_MEMORY);
        return;
    }
    *later = now;
    conn_wait(call->conn, (struct conn_wait){WAIT_BACKING_OFF, answer_wait, free, later}, (uint64_t)timeout_ms);
}

static void run_wait(struct call *call)
{
    int64_t n;
    if (arg_int(&call->args[1], &n))
        wait_for_replicas(call, n, false);
    else
        resp_error(call->out, REPLY_NOT_INTEGER);
}

static void run_waitaof(struct call *call)
{
    int64_t local, n;
    if (!arg_int(&call->args[1], &local))
        resp_error(call->out, REPLY_NOT_INTEGER);
    else if (local != 0 && local != 1)
        resp_error(call->out, REPLY_WAITAOF_LOCAL);
    else if (!arg_int(&call->args[2], &n) || n < 0)
        resp_error(call->out, REPLY_NOT_IN_RANGE);
    else
        wait_for_replicas(call, n, true);
}

const struct command_row status_commands[] = {
    {"time", 1, FAST | ANYTIME, NO_KEYS, LOCAL(run_time), "server", "2.6.0", "O(1)",
     "Return the wall-clock time of this node"},
    {"role", 1, FAST | ANYTIME | ROW_NOSCRIPT | ROW_ADMIN | ROW_DANGEROUS, NO_KEYS, LOCAL(run_role), "server", "2.8.12",
     "O(1)", "Report whether this node is the leader"},
    {"wait", 3, ROW_BLOCKING | ROW_CONNECTION, NO_KEYS, LOCAL(run_wait), "generic", "3.0.0", "O(1)",
     "Wait until other nodes have stored this connection's writes", "nodes:int milliseconds:int"},
    {"waitaof", 4, ROW_BLOCKING | ROW_CONNECTION, NO_KEYS, LOCAL(run_waitaof), "generic", "7.2.0", "O(1)",
     "Wait until other nodes have fsynced this connection's writes", "local:int nodes:int milliseconds:int",
     .level = LEVEL_THIRD},
    {NULL},
};
