/* connection.c - commands about the connection itself. All are local: they run when nothing of the connection is
 * unanswered, so a change (of protocol, of name, of mode) takes effect between two requests. */
#include "node/server/commands/client_tracking.h"
#include "node/server/commands/clients.h"
#include "node/server/commands/commands_internal.h"
#include "node/server/conn/login.h"
#include "node/server/conn/monitors.h"
#include "node/server/conn/refused_state.h"
#include "node/server/conn/shares.h"
#include "node/server/conn/tracker.h"
#include "node/server/conn/tx.h"
#include "node/server/events/listeners.h"
#include "node/server/logging/log.h"
#include "node/server/member/node.h"
#include "node/server/monitor/info.h"
#include <stdio.h>
#include <string.h>

#define DEADLINE_MS_MAX 600000u
#define PAUSE_MS_MAX ((int64_t)1 << 40)

static void reply_arity(struct call *call)
{
    resp_errorf(call->out, REPLY_ARITY, call->row->name);
}

/* ---- PING to SELECT ---- */

static void run_ping(struct call *call)
{
    bool listens = conn_only_listens(call->conn);
    if (call->n > 2) {
        reply_arity(call);
        return;
    }
    if (listens) {
        resp_array(call->out, 2);
        resp_text(call->out, "pong");
    }
    if (call->n == 2)
        resp_bulk(call->out, call->args[1].base, call->args[1].len);
    else if (listens)
        resp_text(call->out, "");
    else
        resp_simple(call->out, "PONG");
}

static void run_echo(struct call *call)
{
    resp_bulk(call->out, call->args[1].base, call->args[1].len);
}

static void run_quit(struct call *call)
{
    resp_ok(call->out);
    conn_close_after_output(call->conn);
}

static void run_reset(struct call *call)
{
    struct conn_facts *facts = call->facts;
    facts->proto = 2;
    facts->readonly = false;
    facts->database = 0;
    facts->no_evict = facts->no_touch = facts->capa_redirect = facts->capa_script_errors = false;
    facts->reply_mode = CONN_REPLY_ON;
    facts->deadline_ms = facts->lock_grace_ms = 0;
    facts->name[0] = '\0';
    login_reset(call->conn);
    monitors_remove(call->conn);
    tracker_close(call->conn);
    tx_reset(call->tx);
    pubsub_drop(&node_listeners(call->node)->pubsub, conn_subscriptions(call->conn));
    lock_watches_drop(&node_listeners(call->node)->lock_watches, conn_lock_watcher(call->conn), 0);
    resp_simple(call->out, "RESET");
}

static void run_select(struct call *call)
{
    char error[ENCODING_ERROR_MAX];
    if (select_target(call, &call->args[1], &call->facts->database, error)) {
        refused_state_selected(call->conn);
        resp_ok(call->out);
        return;
    }
    if (reply_is_loading(error))
        refused_state_note(call->conn, call->row, call->args, call->n);
    resp_error(call->out, error);
}

static void run_readonly(struct call *call)
{
    call->facts->readonly = true;
    resp_ok(call->out);
}

static void run_readwrite(struct call *call)
{
    call->facts->readonly = false;
    resp_ok(call->out);
}

static void run_asking(struct call *call)
{
    if (node_config(call->node)->cluster_facade)
        resp_ok(call->out); /* Slots do not move: there is nothing to ask for. */
    else
        resp_error(call->out, REPLY_NO_CLUSTER);
}

/* ---- Who is there ---- */

/* False: the error is written. After a login inside a transaction, the next command checks the user's share. */
static bool log_in(struct call *call, struct bytes user, struct bytes password)
{
    const char *error = login_try(call->conn, user, password);
    if (error == nullptr)
        return call->in_exec || shares_admit(call->conn);
    resp_error(call->out, error);
    return false;
}

static void run_auth(struct call *call)
{
    if (call->n > 3)
        resp_error(call->out, REPLY_SYNTAX);
    else if (call->n == 2 && login_is_needless(call->server))
        resp_error(call->out, REPLY_NO_PASSWORD);
    else if (log_in(call, call->n == 3 ? call->args[1] : bytes_of_text(USER_DEFAULT), call->args[call->n - 1]))
        resp_ok(call->out);
}

/* Names stand in lists of fields: no blanks, no control characters. */
static bool is_plain(const struct bytes *name)
{
    for (size_t i = 0; i < name->len; i++)
        if (name->base[i] < '!' || name->base[i] > '~')
            return false;
    return true;
}

/* Return false, after writing the error, if a name cannot be stored. `field` is NULL for the client's own name. */
static bool check_name(struct call *call, const char *field, const struct bytes *name)
{
    if (name->len >= CONN_NAME_MAX)
        resp_errorf(call->out, REPLY_NAME_TOO_LONG, field != NULL ? field : "the client name", name->len,
                    CONN_NAME_MAX - 1);
    else if (is_plain(name))
        return true;
    else if (field != NULL)
        resp_errorf(call->out, REPLY_CLIENT_INFO_FIELD, field);
    else
        resp_error(call->out, REPLY_CLIENT_NAME);
    return false;
}

static void keep_name(char to[CONN_NAME_MAX], const struct bytes *name)
{
    memcpy(to, name->base, name->len);
    to[name->len] = '\0';
}

static void put_hello(struct call *call)
{
    struct buf *out = call->out;
    int proto = call->facts->proto;
    resp_map(out, proto, 7);
    resp_text(out, "server");
    resp_text(out, "redis");
    resp_text(out, "version");
    resp_text(out, INFO_REDIS_VERSION);
    resp_text(out, "proto");
    resp_int(out, proto);
    resp_text(out, "id");
    resp_int(out, (int64_t)call->facts->id);
    resp_text(out, "mode");
    resp_text(out, node_config(call->node)->cluster_facade ? "cluster" : "standalone");
    resp_text(out, "role");
    resp_text(out, "master"); /* Every node takes writes. */
    resp_text(out, "modules");
    resp_array(out, 0);
}

struct hello {
    const struct bytes *user, *name;
};

/* AUTH user password, SETNAME name. False: the error is written. */
static bool hello_options(struct call *call, struct hello *ret)
{
    for (size_t i = 2; i < call->n; i++) {
        const struct bytes *arg = &call->args[i];
        size_t more = call->n - 1 - i;
        if (arg_is(arg, "auth") && more >= 2) {
            ret->user = arg + 1;
            i += 2;
        } else if (arg_is(arg, "setname") && more >= 1) {
            ret->name = arg + 1;
            i += 1;
            if (!check_name(call, NULL, ret->name))
                return false;
        } else {
            resp_errorf(call->out, REPLY_HELLO_OPTION, (int)(arg->len < 128 ? arg->len : 128), arg->base);
            return false;
        }
    }
    return true;
}

static void run_hello(struct call *call)
{
    int64_t proto = call->facts->proto;
    struct hello hello = {0};
    if (call->n > 1 && !arg_int(&call->args[1], &proto)) {
        resp_error(call->out, REPLY_PROTO_NOT_INTEGER);
        return;
    }
    if (proto != 2 && proto != 3) {
        resp_error(call->out, REPLY_NOPROTO);
        return;
    }
    if (!hello_options(call, &hello))
        return;
    if (hello.user != NULL && !log_in(call, hello.user[0], hello.user[1]))
        return;
    if (!login_holds(call->conn)) {
        resp_error(call->out, REPLY_NOAUTH_HELLO);
        return;
    }
    if (hello.name != NULL)
        keep_name(call->facts->name, hello.name);
    call->facts->proto = (int)proto;
    put_hello(call);
}

/* ---- CLIENT ---- */

static void run_client_id(struct call *call)
{
    resp_int(call->out, (int64_t)call->facts->id);
}

static void run_client_getname(struct call *call)
{
    if (call->facts->name[0] == '\0')
        resp_nil(call->out, call->proto);
    else
        resp_text(call->out, call->facts->name);
}

static void run_client_setname(struct call *call)
{
    if (!check_name(call, NULL, &call->args[2]))
        return;
    keep_name(call->facts->name, &call->args[2]);
    resp_ok(call->out);
}

static void run_client_setinfo(struct call *call)
{
    const struct bytes *field = &call->args[2], *value = &call->args[3];
    bool is_name = arg_is(field, "lib-name");
    if (!is_name && !arg_is(field, "lib-ver")) {
        resp_errorf(call->out, REPLY_CLIENT_SETINFO, (int)(field->len < 128 ? field->len : 128), field->base);
        return;
    }
    if (!check_name(call, is_name ? "lib-name" : "lib-ver", value))
        return;
    keep_name(is_name ? call->facts->lib_name : call->facts->lib_version, value);
    resp_ok(call->out);
}

static void run_client_pause(struct call *call)
{
    int64_t ms;
    bool writes_only = call->n == 4 && arg_is(&call->args[3], "write");
    if (call->n > 4 || (call->n == 4 && !writes_only && !arg_is(&call->args[3], "all"))) {
        resp_error(call->out, REPLY_PAUSE_MODE);
        return;
    }
    if (!arg_int(&call->args[2], &ms) || ms > PAUSE_MS_MAX) {
        resp_error(call->out, REPLY_TIMEOUT_NOT_INTEGER);
        return;
    }
    if (ms < 0) {
        resp_error(call->out, REPLY_TIMEOUT_NEGATIVE);
        return;
    }
    if (ms > 0)
        server_pause(call->server, uv_now(server_loop(call->server)) + (uint64_t)ms, writes_only);
    resp_ok(call->out);
}

static void run_client_unpause(struct call *call)
{
    server_unpause(call->server);
    resp_ok(call->out);
}

/* ---- Modes of the connection ---- */

static void run_client_reply(struct call *call)
{
    const struct bytes *mode = &call->args[2];
    if (arg_is(mode, "on")) {
        call->facts->reply_mode = CONN_REPLY_ON;
        resp_ok(call->out);
    } else if (arg_is(mode, "off")) {
        call->facts->reply_mode = CONN_REPLY_OFF;
    } else if (!arg_is(mode, "skip")) {
        resp_error(call->out, REPLY_SYNTAX);
    } else if (call->facts->reply_mode == CONN_REPLY_ON) {
        call->facts->reply_mode = CONN_REPLY_SKIP;
    }
}

static void on_or_off(struct call *call, bool *ret)
{
    const struct bytes *arg = &call->args[2];
    if (!arg_is(arg, "on") && !arg_is(arg, "off")) {
        resp_error(call->out, REPLY_SYNTAX);
        return;
    }
    *ret = arg_is(arg, "on");
    resp_ok(call->out);
}

static void run_client_no_evict(struct call *call)
{
    on_or_off(call, &call->facts->no_evict);
}

static void run_client_no_touch(struct call *call)
{
    on_or_off(call, &call->facts->no_touch);
}

static void run_client_capa(struct call *call)
{
    for (size_t i = 2; i < call->n; i++) { /* Unknown ones are ignored: they are about what the client can do. */
        call->facts->capa_redirect |= arg_is(&call->args[i], "redirect");
        call->facts->capa_script_errors |= arg_is(&call->args[i], "script-errors");
        call->facts->capa_password_file |= arg_is(&call->args[i], "password-file");
    }
    resp_ok(call->out);
}

static void run_client_deadline(struct call *call)
{
    int64_t ms;
    bool only_raises = call->n == 4 && arg_is(&call->args[3], "gt");
    if (call->n > 3 && !only_raises) {
        resp_errorf(call->out, REPLY_ARITY, call->row->name);
        return;
    }
    if (!arg_int(&call->args[2], &ms)) {
        resp_error(call->out, REPLY_NOT_INTEGER);
        return;
    }
    if (ms < 0 || ms > DEADLINE_MS_MAX) {
        resp_errorf(call->out, REPLY_DEADLINE_RANGE, DEADLINE_MS_MAX);
        return;
    }
    if (!only_raises || (uint64_t)ms > conn_timeout_ms(call->conn))
        call->facts->deadline_ms = (unsigned)ms;
    resp_ok(call->out);
}

static void run_client_lockgrace(struct call *call)
{
    int64_t ms;
    if (!arg_int(&call->args[2], &ms) || ms < 0 || ms > ABSENCE_GRACE_MS_MAX) {
        resp_errorf(call->out, REPLY_LOCK_GRACE, ABSENCE_GRACE_MS_MAX);
        return;
    }
    call->facts->lock_grace_ms = (unsigned)ms;
    resp_ok(call->out);
}

const struct command_row connection_commands[] = {
    {"ping", -1, FAST | ROW_SUBSCRIBER | ROW_CONNECTION, NO_KEYS, LOCAL(run_ping), "connection", "1.0.0", "O(1)",
     "Check that the node responds", "[message]", .view = VIEW_MESSAGES},
    {"echo", 2, FAST | ANYTIME | ROW_CONNECTION, NO_KEYS, LOCAL(run_echo), "connection", "1.0.0", "O(1)",
     "Return the given message", "message"},
    {"quit", -1, FAST | ROW_SUBSCRIBER | CONN | ROW_NO_AUTH | ROW_TX_NOW, NO_KEYS, LOCAL(run_quit), "connection",
     "1.0.0", "O(1)", "Close the connection", .view = VIEW_MESSAGES},
    {"reset", 1, FAST | ROW_SUBSCRIBER | CONN | ROW_NO_AUTH | ROW_TX_NOW, NO_KEYS, LOCAL(run_reset), "connection",
     "6.2.0", "O(1)", "Return the connection to its initial state", .view = VIEW_UNSUBSCRIBE},
    {"hello", -1, FAST | CONN | ROW_NO_AUTH, NO_KEYS, LOCAL(run_hello), "connection", "6.0.0", "O(1)",
     "Choose the RESP version, and optionally log in", "[version:int [AUTH username password] [SETNAME name]]",
     .view = VIEW_HELLO},
    {"auth", -2, FAST | CONN | ROW_NO_AUTH, NO_KEYS, LOCAL(run_auth), "connection", "1.0.0", "O(1)", "Log in as a user",
     "[username] password", .view = VIEW_USERS},
    {"select", 2, FAST | ANYTIME | ROW_CONNECTION | ROW_SELECTS, NO_KEYS, LOCAL(run_select), "connection", "1.0.0",
     "O(1)", "Switch the connection to another database", "database:int"},
    {"readonly", 1, FAST | ANYTIME | ROW_CONNECTION, NO_KEYS, LOCAL(run_readonly), "cluster", "3.0.0", "O(1)",
     "Serve this connection's reads from local, possibly stale data"},
    {"readwrite", 1, FAST | ANYTIME | ROW_CONNECTION, NO_KEYS, LOCAL(run_readwrite), "cluster", "3.0.0", "O(1)",
     "Make this connection's reads linearizable again"},
    {"asking", 1, FAST | ROW_CONNECTION, NO_KEYS, LOCAL(run_asking), "cluster", "3.0.0", "O(1)",
     "Do nothing, because hash slots never migrate"},
    {"client", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "connection", "2.4.0", "depends on the subcommand",
     "Inspect and manage client connections"},
    {"client|caching", 3, CONN, NO_KEYS, LOCAL(run_client_caching), "connection", "6.0.0", "O(1)",
     "Choose whether the next command is tracked", "(YES | NO)"},
    {"client|capa", -3, CONN | ROW_ANY_USER, NO_KEYS, LOCAL(run_client_capa), "connection", "7.2.0", "O(1)",
     "Declare the capabilities of the client", "capability..."},
    {"client|deadline", -3, CONN, NO_KEYS, LOCAL(run_client_deadline), "connection", "7.2.0", "O(1)",
     "Set the request timeout of this connection", "milliseconds:int [GT]"},
    {"client|lockgrace", 3, CONN, NO_KEYS, LOCAL(run_client_lockgrace), "connection", "7.2.0", "O(1)",
     "Set how long this connection's lock waiters outlast it", "milliseconds:int", .permitted_as = "lock|acquire",
     .level = LEVEL_SIXTH},
    {"client|getname", 2, CONN, NO_KEYS, LOCAL(run_client_getname), "connection", "2.6.9", "O(1)",
     "Return the name of this connection"},
    {"client|getredir", 2, CONN, NO_KEYS, LOCAL(run_client_getredir), "connection", "6.0.0", "O(1)",
     "Return the ID of the connection that receives the invalidations"},
    {"client|help", 2, ANYTIME | ROW_CONNECTION, NO_KEYS, LOCAL(run_help), "connection", "5.0.0", "O(1)",
     "List the subcommands"},
    {"client|id", 2, CONN, NO_KEYS, LOCAL(run_client_id), "connection", "5.0.0", "O(1)",
     "Return the ID of this connection"},
    {"client|info", 2, CONN, NO_KEYS, LOCAL(run_client_info), "connection", "6.2.0", "O(1)",
     "Describe this connection"},
    {"client|kill", -3, ADMIN_CONN | ROW_AUDITED, NO_KEYS, LOCAL(run_client_kill), "connection", "2.4.0",
     "O(N) in the number of connections", "Close the connections that match all given filters",
     "(address | (ID id:int | ADDR address | LADDR address | TYPE type | USER username | MAXAGE seconds:int | SKIPME "
     "(YES | NO))...)"},
    {"client|list", -2, ADMIN_CONN, NO_KEYS, LOCAL(run_client_list), "connection", "2.4.0",
     "O(N) in the number of connections", "Describe the connections of all nodes",
     "[LOCAL] [TYPE type | ID id:int...]"},
    {"client|no-evict", 3, ADMIN_CONN, NO_KEYS, LOCAL(run_client_no_evict), "connection", "7.0.0", "O(1)",
     "Set a flag that has no effect, because clients are never evicted", "(ON | OFF)"},
    {"client|no-touch", 3, CONN, NO_KEYS, LOCAL(run_client_no_touch), "connection", "7.2.0", "O(1)",
     "Set a flag that has no effect, because access times are not kept", "(ON | OFF)"},
    {"client|pause", -3, ADMIN_CONN | ROW_AUDITED, NO_KEYS, LOCAL(run_client_pause), "connection", "3.0.0", "O(1)",
     "Delay the commands of this node's clients for a time", "milliseconds:int [WRITE | ALL]"},
    {"client|reply", 3, CONN | ROW_NO_MULTI, NO_KEYS, LOCAL(run_client_reply), "connection", "3.2.0", "O(1)",
     "Turn replies on or off, or skip the next reply", "(ON | OFF | SKIP)"},
    {"client|setinfo", 4, CONN, NO_KEYS, LOCAL(run_client_setinfo), "connection", "7.2.0", "O(1)",
     "Record the name or version of the client library", "(LIB-NAME name | LIB-VER version)"},
    {"client|setname", 3, CONN, NO_KEYS, LOCAL(run_client_setname), "connection", "2.6.9", "O(1)",
     "Give this connection a name", "name"},
    {"client|tracking", -3, CONN, NO_KEYS, LOCAL(run_client_tracking), "connection", "6.0.0", "O(1)",
     "Turn invalidation messages for a client-side cache on or off",
     "(ON | OFF) [REDIRECT id:int] [BCAST] [PREFIX prefix]... [OPTIN | OPTOUT] [NOLOOP]", .view = VIEW_TRACKING},
    {"client|trackinginfo", 2, CONN, NO_KEYS, LOCAL(run_client_trackinginfo), "connection", "6.2.0", "O(1)",
     "Describe the tracking mode of this connection"},
    {"client|unblock", -3, ADMIN_CONN, NO_KEYS, LOCAL(run_client_unblock), "connection", "5.0.0",
     "O(N) in the number of connections", "Interrupt the blocking command of another connection",
     "id:int [TIMEOUT | ERROR]"},
    {"client|unpause", 2, ADMIN_CONN | ROW_AUDITED, NO_KEYS, LOCAL(run_client_unpause), "connection", "6.2.0",
     "O(N) in the number of connections", "End a CLIENT PAUSE early"},
    {NULL},
};
