/* clients.c - CLIENT INFO, LIST, KILL and UNBLOCK, and ACL OLDLOGINS.
 * A listing covers all nodes, so an id or address from it must work at any node. KILL and UNBLOCK therefore go on to the
 * other nodes if they name one connection and this node does not have it. */
#include "node/server/commands/clients.h"
#include "node/server/commands/commands_internal.h"
#include "node/server/conn/peer_clients.h"
#include <stdlib.h>

static int shown_len(const struct bytes *arg)
{
    return (int)(arg->len < 128 ? arg->len : 128);
}

static void reply_lines(struct buf *out, int proto, const struct client_result *result)
{
    if (result->lines.failed)
        resp_error(out, REPLY_NO_MEMORY);
    else
        resp_verbatim(out, proto, result->lines.text, result->lines.len);
}

static void reply_count(struct buf *out, int proto, const struct client_result *result)
{
    (void)proto;
    resp_int(out, (int64_t)result->count);
}

static void reply_found(struct buf *out, int proto, const struct client_result *result)
{
    (void)proto;
    if (result->count == 0)
        resp_error(out, REPLY_NO_SUCH_CLIENT);
    else
        resp_ok(out);
}

static bool may_match_elsewhere(const struct call *call, const struct client_query *q)
{
    for (size_t i = 0; i < q->n_ids; i++)
        if (q->ids[i] > 0 && !server_gave_id(call->server, (uint64_t)q->ids[i]))
            return true;
    return q->ids == NULL &&
           (q->action == CLIENT_LIST || q->action == CLIENT_OLD_LOGINS || q->texts[CLIENT_ADDRESS] != NULL);
}

/* A part of EXEC's reply cannot wait for other nodes. */
static void run_query(struct call *call, struct client_query *q, bool is_local, peer_clients_reply reply)
{
    struct client_result result = {0};
    q->caller = call->conn;
    client_query_run(q, call->server, &result);
    bool asks_peers = !is_local && !call->in_exec && result.count == 0 && may_match_elsewhere(call, q);
    if (!asks_peers || !peer_clients_ask(q, &result, reply))
        reply(call->out, call->proto, &result);
    buf_release(&result.lines);
}

/* False: the error is written. */
static bool read_type(struct call *call, const struct bytes *arg, enum client_type *ret)
{
    bool is_replication = arg_is(arg, "master") || arg_is(arg, "replica") || arg_is(arg, "slave");
    if (!is_replication && !arg_is(arg, "normal") && !arg_is(arg, "pubsub")) {
        resp_errorf(call->out, REPLY_CLIENT_TYPE, shown_len(arg), arg->base);
        return false;
    }
    *ret = is_replication ? CLIENT_REPLICATION : arg_is(arg, "normal") ? CLIENT_NORMAL : CLIENT_PUBSUB;
    return true;
}

/* ---- CLIENT INFO and LIST ---- */

void run_client_info(struct call *call)
{
    struct client_result result = {0};
    conn_put_description(call->conn, &result.lines);
    reply_lines(call->out, call->proto, &result);
    buf_release(&result.lines);
}

/* The ids, sorted. The caller frees them. NULL: the error is written. */
static int64_t *read_ids(struct call *call, const struct bytes *args, size_t n)
{
    int64_t *ids = calloc(n, sizeof *ids);
    if (ids == NULL) {
        resp_error(call->out, REPLY_NO_MEMORY);
        return NULL;
    }
    for (size_t i = 0; i < n; i++) {
        if (arg_int(&args[i], &ids[i]))
            continue;
        resp_error(call->out, REPLY_CLIENT_INVALID_ID);
        free(ids);
        return NULL;
    }
    qsort(ids, n, sizeof *ids, client_query_compare_ids);
    return ids;
}

void run_client_list(struct call *call)
{
    bool is_local = call->n > 2 && arg_is(&call->args[2], "local");
    const struct bytes *filter = call->args + 2 + is_local;
    size_t n = call->n - 2 - is_local;
    struct client_query q = {.action = CLIENT_LIST};
    int64_t *ids = NULL;
    if (n == 2 && arg_is(filter, "type")) {
        if (!read_type(call, filter + 1, &q.type))
            return;
    } else if (n >= 2 && arg_is(filter, "id")) {
        q.n_ids = n - 1;
        q.ids = ids = read_ids(call, filter + 1, q.n_ids);
        if (ids == NULL)
            return;
    } else if (n > 0) {
        resp_error(call->out, REPLY_SYNTAX);
        return;
    }
    run_query(call, &q, is_local, reply_lines);
    free(ids);
}

void run_acl_oldlogins(struct call *call)
{
    struct client_query q = {.action = CLIENT_OLD_LOGINS, .texts[CLIENT_USER] = &call->args[2]};
    run_query(call, &q, false, reply_lines);
}

/* ---- CLIENT KILL and UNBLOCK ---- */

/* One "FILTER value" pair. `id` holds the query's id. False: the error is written. */
static bool read_kill_filter(struct call *call, const struct bytes *name, int64_t *id, struct client_query *q)
{
    const struct bytes *value = name + 1;
    const char *error = NULL;
    int64_t age_s = 0;
    if (arg_is(name, "type"))
        return read_type(call, value, &q->type);
    if (arg_is(name, "id")) {
        error = arg_int(value, id) && *id > 0 ? NULL : REPLY_CLIENT_ID;
        q->ids = id;
        q->n_ids = 1;
    } else if (arg_is(name, "maxage")) {
        error = arg_int(value, &age_s) && age_s > 0 ? NULL : REPLY_NOT_INTEGER;
        q->min_age_s = (uint64_t)age_s;
    } else if (arg_is(name, "addr") || arg_is(name, "laddr")) {
        q->texts[arg_is(name, "addr") ? CLIENT_ADDRESS : CLIENT_LOCAL_ADDRESS] = value;
    } else if (arg_is(name, "user")) {
        q->texts[CLIENT_USER] = value;
        if (!node_user(call->node, *value, &(struct user){0})) {
            resp_errorf(call->out, REPLY_CLIENT_USER, shown_len(value), value->base);
            return false;
        }
    } else if (arg_is(name, "skipme") && (arg_is(value, "yes") || arg_is(value, "no"))) {
        q->skips_caller = arg_is(value, "yes");
    } else {
        error = REPLY_SYNTAX;
    }
    if (error != NULL)
        resp_error(call->out, error);
    return error == NULL;
}

void run_client_kill(struct call *call)
{
    struct client_query q = {.action = CLIENT_KILL};
    int64_t id;
    if (call->n == 3) { /* The old form: CLIENT KILL address. */
        q.texts[CLIENT_ADDRESS] = &call->args[2];
        run_query(call, &q, false, reply_found);
        return;
    }
    if (call->n % 2 != 0) {
        resp_error(call->out, REPLY_SYNTAX);
        return;
    }
    q.skips_caller = true;
    for (size_t i = 2; i < call->n; i += 2)
        if (!read_kill_filter(call, &call->args[i], &id, &q))
            return;
    run_query(call, &q, false, reply_count);
}

void run_client_unblock(struct call *call)
{
    bool with_error = call->n == 4 && arg_is(&call->args[3], "error");
    int64_t id;
    struct client_query q = {.action = with_error ? CLIENT_UNBLOCK_ERROR : CLIENT_UNBLOCK, .ids = &id, .n_ids = 1};
    if (call->n > 4 || (call->n == 4 && !with_error && !arg_is(&call->args[3], "timeout")))
        resp_error(call->out, REPLY_UNBLOCK_REASON);
    else if (!arg_int(&call->args[2], &id))
        resp_error(call->out, REPLY_NOT_INTEGER);
    else
        run_query(call, &q, false, reply_count);
}
