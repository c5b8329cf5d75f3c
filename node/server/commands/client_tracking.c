/* client_tracking.c - CLIENT TRACKING and its companions. A CLIENT TRACKING that fails changes nothing. */
#include "node/server/commands/client_tracking.h"
#include "node/server/conn/tracker.h"
#include "node/server/dispatch/reply.h"
#include "node/server/events/listeners.h"
#include "node/server/member/node.h"

#define PREFIX_SHOWN_MAX 128

struct tracking_options {
    bool bcast, optin, optout, noloop;
    struct conn *redirect;
    struct bytes prefixes[TRACKING_PREFIXES_MAX];
    size_t n_prefixes;
};

/* The functions that return bool write an error before they return false. */
static bool reject(struct call *call, const char *error)
{
    resp_error(call->out, error);
    return false;
}

/* ---- Options ---- */

static bool parse_redirect(struct call *call, const struct bytes *arg, struct tracking_options *o)
{
    int64_t id;
    if (o->redirect != NULL)
        return reject(call, REPLY_REDIRECT_TWICE);
    if (!arg_int(arg, &id))
        return reject(call, REPLY_NOT_INTEGER);
    for (struct conn *c = server_first_conn(call->server); c != NULL && o->redirect == NULL; c = server_next_conn(c))
        if (conn_facts(c)->id == (uint64_t)id)
            o->redirect = c;
    if (o->redirect == NULL)
        return reject(call, REPLY_REDIRECT_UNKNOWN);
    return tracker_may_redirect(call->conn, o->redirect) || reject(call, REPLY_REDIRECT_USER);
}

static bool reject_prefix_count(struct call *call)
{
    resp_errorf(call->out, REPLY_PREFIXES_TOO_MANY, TRACKING_PREFIXES_MAX);
    return false;
}

static bool parse_prefix(struct call *call, struct bytes prefix, struct tracking_options *o)
{
    if (prefix.len > TRACKING_PREFIX_LEN_MAX) {
        resp_errorf(call->out, REPLY_PREFIX_TOO_LONG, prefix.len, TRACKING_PREFIX_LEN_MAX);
        return false;
    }
    if (o->n_prefixes == TRACKING_PREFIXES_MAX)
        return reject_prefix_count(call);
    o->prefixes[o->n_prefixes++] = prefix;
    return true;
}

static bool parse_options(struct call *call, struct tracking_options *o)
{
    bool ok = true;
    for (size_t i = 3; ok && i < call->n; i++) {
        const struct bytes *arg = &call->args[i];
        bool has_value = i + 1 < call->n;
        if (arg_is(arg, "redirect") && has_value)
            ok = parse_redirect(call, &call->args[++i], o);
        else if (arg_is(arg, "prefix") && has_value)
            ok = parse_prefix(call, call->args[++i], o);
        else if (arg_is(arg, "bcast"))
            o->bcast = true;
        else if (arg_is(arg, "optin"))
            o->optin = true;
        else if (arg_is(arg, "optout"))
            o->optout = true;
        else if (arg_is(arg, "noloop"))
            o->noloop = true;
        else
            ok = reject(call, REPLY_SYNTAX);
    }
    return ok;
}

static enum tracker_mode mode_of(const struct tracking_options *o)
{
    return o->bcast ? TRACKER_BCAST : o->optin ? TRACKER_OPTIN : o->optout ? TRACKER_OPTOUT : TRACKER_ALL_READS;
}

/* t: the connection's tracker so far, or NULL. */
static bool check_mode(struct call *call, const struct tracking_options *o, const struct tracker *t)
{
    if (!o->bcast && o->n_prefixes > 0)
        return reject(call, REPLY_PREFIX_NEEDS_BCAST);
    if (t != NULL && (t->mode == TRACKER_BCAST) != o->bcast)
        return reject(call, REPLY_TRACKING_SWITCH_BCAST);
    if (o->bcast && (o->optin || o->optout))
        return reject(call, REPLY_TRACKING_OPT_BCAST);
    if (o->optin && o->optout)
        return reject(call, REPLY_TRACKING_OPT_BOTH);
    if (t != NULL && ((o->optin && t->mode == TRACKER_OPTOUT) || (o->optout && t->mode == TRACKER_OPTIN)))
        return reject(call, REPLY_TRACKING_SWITCH_OPT);
    return call->proto == 3 || o->redirect != NULL || reject(call, REPLY_TRACKING_NEEDS_RESP3);
}

/* ---- Prefixes ---- */

static struct bytes name_of(const struct tracking_prefix *prefix)
{
    return bytes_at(prefix->name, prefix->len);
}

static int shown(struct bytes prefix)
{
    return (int)(prefix.len < PREFIX_SHOWN_MAX ? prefix.len : PREFIX_SHOWN_MAX);
}

static bool check_overlap(struct call *call, struct bytes a, struct bytes b, const char *origin_of_b)
{
    size_t len = a.len < b.len ? a.len : b.len;
    if (!bytes_equal(bytes_at(a.base, len), bytes_at(b.base, len)))
        return true;
    resp_errorf(call->out, REPLY_PREFIX_OVERLAPS, shown(a), a.base, origin_of_b, shown(b), b.base);
    return false;
}

static bool check_prefixes(struct call *call, const struct tracking_options *o, const struct tracker *t)
{
    size_t n_old = t != NULL ? t->client.n_prefixes : 0;
    if (n_old + o->n_prefixes > TRACKING_PREFIXES_MAX)
        return reject_prefix_count(call);
    for (size_t i = 0; i < o->n_prefixes; i++) {
        for (size_t k = 0; k < n_old; k++)
            if (!check_overlap(call, o->prefixes[i], name_of(t->client.prefixes[k]), "an existing"))
                return false;
        for (size_t k = i + 1; k < o->n_prefixes; k++)
            if (!check_overlap(call, o->prefixes[i], o->prefixes[k], "another provided"))
                return false;
    }
    return true;
}

static bool add_prefixes(struct call *call, const struct tracking_options *o, struct tracker *t)
{
    struct tracking *tracking = &node_listeners(call->node)->tracking;
    size_t n_old = t->client.n_prefixes;
    int err = 0;
    for (size_t i = 0; i < o->n_prefixes && err == 0; i++)
        err = tracking_watch_prefix(tracking, &t->client, o->prefixes[i]);
    if (o->bcast && o->n_prefixes == 0)
        err = tracking_watch_all(tracking, &t->client);
    if (err == 0 && t->client.n_prefixes > n_old && !tracker_prefixes_fit_share(call->conn))
        err = TRACKING_EFULL;
    if (err == 0)
        return true;
    tracking_truncate_prefixes(tracking, &t->client, n_old);
    if (err == TRACKING_EFULL)
        resp_errorf(call->out, REPLY_PREFIXES_FULL, TRACKING_PREFIXES_BYTES_MAX);
    else
        resp_error(call->out, REPLY_NO_MEMORY);
    return false;
}

/* ---- Commands ---- */

static bool turn_on(struct call *call, const struct tracking_options *o)
{
    struct tracker *old = conn_tracker(call->conn);
    if (!check_mode(call, o, old) || !check_prefixes(call, o, old))
        return false;
    struct tracker *t = tracker_open(call->conn);
    if (t == NULL)
        return reject(call, REPLY_NO_MEMORY);
    if (!add_prefixes(call, o, t)) {
        if (old == NULL)
            tracker_close(call->conn);
        return false;
    }
    t->mode = mode_of(o);
    t->client.ignores_own_writes = o->noloop;
    tracker_redirect(t, o->redirect);
    if (call->in_exec)
        tracker_invalidate_transaction(call->conn);
    return true;
}

void run_client_tracking(struct call *call)
{
    struct tracking_options o = {0};
    if (!parse_options(call, &o))
        return;
    if (arg_is(&call->args[2], "off")) {
        tracker_close(call->conn);
        resp_ok(call->out);
    } else if (!arg_is(&call->args[2], "on")) {
        resp_error(call->out, REPLY_SYNTAX);
    } else if (turn_on(call, &o)) {
        resp_ok(call->out);
    }
}

/* Inside a transaction, tracker_sending_transaction() has already taken it into account. */
void run_client_caching(struct call *call)
{
    struct tracker *t = conn_tracker(call->conn);
    bool yes = arg_is(&call->args[2], "yes");
    if (!yes && !arg_is(&call->args[2], "no")) {
        resp_error(call->out, REPLY_SYNTAX);
    } else if (t == NULL) {
        resp_error(call->out, REPLY_CACHING);
    } else if (t->mode != (yes ? TRACKER_OPTIN : TRACKER_OPTOUT)) {
        resp_errorf(call->out, REPLY_CACHING_MODE, yes ? "YES" : "NO", yes ? "OPTIN" : "OPTOUT");
    } else {
        t->has_caching = !call->in_exec;
        resp_ok(call->out);
    }
}

void run_client_getredir(struct call *call)
{
    resp_int(call->out, tracker_redirect_id(call->conn));
}

static void put_flags(struct call *call, const struct tracker *t)
{
    static const char *const modes[] = {
        [TRACKER_OPTIN] = "optin", [TRACKER_OPTOUT] = "optout", [TRACKER_BCAST] = "bcast"};
    const char *flags[5] = {t != NULL ? "on" : "off"};
    size_t n = 1;
    if (t != NULL && t->mode != TRACKER_ALL_READS)
        flags[n++] = modes[t->mode];
    if (t != NULL && t->has_caching && (t->mode == TRACKER_OPTIN || t->mode == TRACKER_OPTOUT))
        flags[n++] = t->mode == TRACKER_OPTIN ? "caching-yes" : "caching-no";
    if (t != NULL && t->client.ignores_own_writes)
        flags[n++] = "noloop";
    if (t != NULL && t->is_redirect_broken)
        flags[n++] = "broken_redirect";
    resp_set(call->out, call->proto, n);
    for (size_t i = 0; i < n; i++)
        resp_text(call->out, flags[i]);
}

void run_client_trackinginfo(struct call *call)
{
    const struct tracker *t = conn_tracker(call->conn);
    size_t n_prefixes = t != NULL ? t->client.n_prefixes : 0;
    resp_map(call->out, call->proto, 3);
    resp_text(call->out, "flags");
    put_flags(call, t);
    resp_text(call->out, "redirect");
    resp_int(call->out, tracker_redirect_id(call->conn));
    resp_text(call->out, "prefixes");
    resp_array(call->out, n_prefixes);
    for (size_t i = 0; i < n_prefixes; i++)
        resp_bulk(call->out, t->client.prefixes[i]->name, t->client.prefixes[i]->len);
}
