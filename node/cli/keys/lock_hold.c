/* lock_hold.c - the two kinds of lock for process/hold.h. A request blocks until it is decided. An owner's lock is
 * watched by extending its lease, and a session's lock by reading its holders. */
#include "node/cli/keys/lock_hold.h"
#include "node/client/channel.h"
#include "node/client/leader_conn.h"
#include "node/cli/base/patience.h"
#include "node/cli/base/view.h"
#include "node/cli/fences/fences.h"
#include "node/cli/process/hold.h"
#include "node/cli/process/stop_request.h"
#include "store/base/entropy.h"
#include "store/base/minmax.h"
#include <inttypes.h>
#include <stdatomic.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#define LATE_MS_MIN 50       /* See is_late(). */
#define FIRST_LEASE_MS 10000 /* Of an owner that has waited: as long as the session in which it waits. */
#define LAST_TRIES_MAX 6     /* Requests after --wait has passed, if each grant ends before it can be used. */

constexpr int64_t REQUEST_WAIT_MS_MAX = INT32_MAX; /* About 24 days. A longer wait takes several requests. */

/* The reply to LOCK REQUEST. */
enum { STATE, TOKEN, REQUESTED_MS, GRANTED_MS, N_FIELDS };

/* The variables that the command receives. */
enum { LOCK_VARIABLE, TOKEN_VARIABLE, FENCES_OF_COMMAND, N_VARIABLES };

struct grant {
    const char *owner;    /* NULL: the lock belongs to the session. */
    bool needs_extension; /* The grant has only the first lease. */
    int64_t sent_ms;      /* Of the last request. */
    bool waits_again;     /* The last request covered only a part of the wait. */
    int64_t token;
    char entry[24]; /* The ID of this process in an owner's hold. */
    _Atomic int64_t lease_end_ms;
    char token_variable[48];
};

/* ---- Holding and releasing ---- */

static bool is_among(const struct resp_value *holders, int64_t token)
{
    for (int64_t i = 0; holders != NULL && holders->type == RESP_ARRAY && i < holders->n; i++)
        if (view_int(&holders->parts[i], "token") == token)
            return true;
    return false;
}

static enum hold_state ask(struct client *client, const struct hold *h)
{
    const struct grant *g = h->ctx;
    const char *const argv[] = {"LOCK", "INFO", h->name};
    struct resp_value *reply;
    if (client_call(client, false, 3, argv, NULL, &reply) != 0)
        return HOLD_UNKNOWN;
    enum hold_state state = reply->type == RESP_NIL ? HOLD_GONE : HOLD_UNKNOWN;
    if (view_pairs(reply) > 0)
        state = is_among(resp_value_field(reply, "holders"), g->token) ? HOLD_HELD : HOLD_GONE;
    resp_value_free(reply);
    return state;
}

/* A token is never granted twice, so a command that finds it proves that the hold was not interrupted. A late copy of
 * an extension never shortens or revives a lease, so an owner sends it like a read, without a session. */
static enum hold_state extend_or_release(struct client *client, const struct hold *h, bool extends)
{
    const struct grant *g = h->ctx;
    char token[24], ttl[24];
    const char *argv[10] = {"LOCK", extends ? "EXTEND" : "RELEASE", h->name, g->owner != NULL ? "OWNER" : "-",
                            g->owner};
    int argc = g->owner != NULL ? 5 : 4;
    snprintf(token, sizeof token, "%" PRId64, g->token);
    snprintf(ttl, sizeof ttl, "%" PRId64, h->ttl_ms);
    argv[argc++] = "TOKEN";
    argv[argc++] = token;
    if (extends) {
        argv[argc++] = "TTL";
        argv[argc++] = ttl;
    } else if (g->owner != NULL) {
        argv[argc++] = "ENTRY";
        argv[argc++] = g->entry;
    }
    struct resp_value *reply = NULL;
    enum hold_state state = HOLD_UNKNOWN;
    if (client_call(client, !extends || g->owner == NULL, argc, argv, NULL, &reply) == 0 && reply->type == RESP_INT)
        state = reply->n > 0 ? HOLD_HELD : HOLD_GONE;
    else if (g->owner == NULL && client_session(client) != h->session) /* The cluster has ended the session. */
        state = HOLD_GONE;
    resp_value_free(reply);
    return state;
}

static enum hold_state extend(struct client *client, const struct hold *h)
{
    struct grant *g = h->ctx;
    enum hold_state state = extend_or_release(client, h, true);
    if (state == HOLD_HELD)
        g->lease_end_ms = client_sent_ms(client) + h->ttl_ms;
    return state;
}

static enum hold_state release(const struct hold *h)
{
    enum hold_state state = extend_or_release(h->client, h, false);
    if (state == HOLD_HELD)
        client_note_released();
    return state;
}

static int64_t lease_end_ms(const struct hold *h)
{
    const struct grant *g = h->ctx;
    return g->lease_end_ms;
}

/* ---- Acquiring ---- */

static bool read_permits(const char *text, unsigned *ret_n, unsigned *ret_of)
{
    char end;
    return strspn(text, "0123456789/") == strlen(text) && sscanf(text, "%9u/%9u%c", ret_n, ret_of, &end) == 2;
}

bool lock_are_permits(const char *text)
{
    unsigned n, of;
    return read_permits(text, &n, &of) && n >= 1 && n <= of;
}

static int request_lock(const struct ctl *ctl, const struct hold *h, int64_t wait_ms, struct resp_value **ret)
{
    const struct command_line *o = ctl->options;
    const struct grant *g = h->ctx;
    char wait[24], ttl[24], permits[16], of[16], first_lease[16];
    const char *argv[20] = {"LOCK", "REQUEST", h->name, "-"};
    int argc = 4;
    unsigned n = 0, n_all = 0;
    bool has_permits = option_given(o, "permits") && read_permits(option_text(o, "permits"), &n, &n_all);
    snprintf(wait, sizeof wait, "%" PRId64, wait_ms);
    snprintf(ttl, sizeof ttl, "%" PRId64, h->ttl_ms);
    snprintf(permits, sizeof permits, "%u", n);
    snprintf(of, sizeof of, "%u", n_all);
    snprintf(first_lease, sizeof first_lease, "%d", FIRST_LEASE_MS);
    const struct {
        bool is_sent;
        const char *words[7];
    } clauses[] = {{wait_ms > 0, {"WAIT", wait}},
                   {has_permits, {"PERMITS", permits, "OF", of}},
                   {option_given(o, "shared"), {"SHARED"}},
                   {g->owner != NULL, {"TTL", ttl, "OWNER", g->owner, "ENTRY", g->entry}},
                   {option_given(o, "held"), {"HELD"}},
                   {true, {"BLOCK"}},
                   {g->owner != NULL, {"FIRSTLEASE", first_lease}}};
    for (size_t i = 0; i < countof(clauses); i++)
        for (const char *const *word = clauses[i].words; clauses[i].is_sent && *word != NULL; word++)
            argv[argc++] = *word;
    struct patience patience;
    patience_begin(&patience, ctl, g->waits_again ? 0 : ctl->timeout_ms + (unsigned)wait_ms);
    int rc = client_call_wait(h->client, true, (unsigned)wait_ms, argc, argv, NULL, ret);
    patience_end(&patience);
    return rc;
}

/* An owner's request has an unknown outcome, and its grant would outlive the session. Closing the session first takes
 * the request out of the queue. An entry's ID is never used again, so the release is sent like a read. */
static void withdraw(const struct hold *h)
{
    const struct grant *g = h->ctx;
    const char *const argv[] = {"LOCK", "RELEASE", h->name, "OWNER", g->owner, "ENTRY", g->entry};
    struct resp_value *reply = NULL;
    stop_request_interrupts(NULL);
    client_resume(h->client);
    client_set_timeout(h->client, client_cleanup_ms(h->client));
    client_end_session(h->client);
    client_call(h->client, false, 7, argv, NULL, &reply);
    resp_value_free(reply);
}

/* A session that has ended has left the queue, so the request is repeated with a new session. */
static int ask_for_lock(const struct ctl *ctl, const struct hold *h, struct resp_value **ret)
{
    struct grant *g = h->ctx;
    struct outage outage = hold_outage(ctl, h);
    uint64_t sessions_lost = client_sessions_lost(h->client);
    bool is_requeued;
    int rc;
    do {
        int64_t left_ms = h->wait_until_ms - channel_now_ms();
        g->waits_again = left_ms > REQUEST_WAIT_MS_MAX;
        rc = request_lock(ctl, h, MIN(MAX(left_ms, 0), REQUEST_WAIT_MS_MAX), ret);
        g->sent_ms = client_sent_ms(h->client);
        is_requeued = (rc == CLIENT_EUNKNOWN || rc == CLIENT_EUNAVAILABLE) && left_ms > 0 &&
                      client_session(h->client) == 0 && client_sessions_lost(h->client) > sessions_lost;
        if (rc == CLIENT_EUNKNOWN && g->waits_again && stop_request_signal() == 0) {
            client_end_session(h->client);
            is_requeued = true;
        }
    } while (stop_request_signal() == 0 && (outage_should_retry(&outage, h->client, rc) || is_requeued));
    return rc;
}

/* Returns CTL_NO if the request is to be repeated. */
static enum ctl_exit read_grant(struct hold *h, const struct resp_value *reply)
{
    struct grant *g = h->ctx;
    bool is_taken = reply->type == RESP_NIL || leader_conn_reply_is(reply, "LOCKBUSY") ||
                    leader_conn_reply_is(reply, "LOCKTIMEOUT");
    if (leader_conn_reply_is(reply, "LOCKCANCELED") || (is_taken && g->waits_again))
        return CTL_NO;
    if (is_taken)
        return ctl_say(CTL_LOCK_TAKEN, "lock '%s' is held by another client and was not acquired in time (see --wait)",
                       h->name);
    if (leader_conn_reply_is(reply, "NOTHELD"))
        return ctl_say(CTL_LOCK_LOST, "lock '%s' is not held by owner '%s'", h->name, g->owner);
    if (reply->type == RESP_ERROR)
        return ctl_say(ctl_error_status(reply), "%s", reply->bytes);
    if (reply->type != RESP_ARRAY || reply->n != N_FIELDS || reply->parts[TOKEN].type != RESP_INT)
        return ctl_surprised();
    int64_t waited_ms = reply->parts[GRANTED_MS].n - reply->parts[REQUESTED_MS].n;
    g->token = reply->parts[TOKEN].n;
    g->needs_extension = g->owner != NULL && waited_ms != 0 && h->ttl_ms > FIRST_LEASE_MS;
    g->lease_end_ms = g->sent_ms + (waited_ms > 0 ? waited_ms : 0) + (g->needs_extension ? FIRST_LEASE_MS : h->ttl_ms);
    h->session = client_session(h->client);
    snprintf(g->token_variable, sizeof g->token_variable, "HOLDFAST_TOKEN=%" PRId64, g->token);
    free(h->variables[FENCES_OF_COMMAND]);
    h->variables[FENCES_OF_COMMAND] = fences_variable_with(client_cluster(h->client), g->token, h->name);
    return h->variables[FENCES_OF_COMMAND] != nullptr ? CTL_OK : ctl_say(CTL_LOCK_FAILED, "out of memory");
}

/* Has the grant taken much longer than a write usually does? */
static bool is_late(const struct hold *h)
{
    const struct grant *g = h->ctx;
    int64_t took_ms = channel_now_ms() - g->sent_ms;
    return took_ms > LATE_MS_MIN && took_ms > 2 * client_commit_ms(h->client);
}

/* This process may have been paused since the grant, so the hold may be gone or close to its end. Only the latter needs
 * a write. Returns CTL_NO if the request is to be repeated, which enters an owner's hold that still stands. */
static enum ctl_exit confirm(const struct hold *h)
{
    const struct grant *g = h->ctx;
    enum hold_state state = HOLD_HELD;
    if (!g->needs_extension && is_late(h) && hold_left_ms(h) > h->ttl_ms / 2)
        state = ask(h->client, h);
    if (state != HOLD_GONE && (g->needs_extension || hold_left_ms(h) <= h->ttl_ms / 2))
        state = extend(h->client, h);
    bool is_in_doubt =
        state == HOLD_UNKNOWN && stop_request_signal() == 0 && (g->needs_extension || hold_left_ms(h) == 0);
    if (!is_in_doubt)
        return state == HOLD_GONE ? CTL_NO : CTL_OK;
    if (channel_now_ms() >= h->wait_until_ms)
        return ctl_say(CTL_UNKNOWN, "lock '%s' was granted, but may have expired and could not be renewed", h->name);
    if (g->owner == nullptr)
        client_end_session(h->client);
    return CTL_NO;
}

static enum ctl_exit try_to_acquire(const struct ctl *ctl, struct hold *h)
{
    struct grant *g = h->ctx;
    struct resp_value *reply = NULL;
    int rc = ask_for_lock(ctl, h, &reply);
    enum ctl_exit status = rc == 0 ? read_grant(h, reply) : hold_failed(ctl, rc);
    if (rc == CLIENT_EUNKNOWN && g->owner != NULL)
        withdraw(h);
    resp_value_free(reply);
    return status == CTL_OK && stop_request_signal() == 0 ? confirm(h) : status;
}

static enum ctl_exit acquire(const struct ctl *ctl, struct hold *h)
{
    for (int n_last_tries = 0; n_last_tries < LAST_TRIES_MAX; n_last_tries += channel_now_ms() >= h->wait_until_ms) {
        enum ctl_exit status = try_to_acquire(ctl, h);
        if (status != CTL_NO || stop_request_signal() != 0)
            return status;
    }
    return ctl_say(CTL_LOCK_TAKEN, "each grant of lock '%s' ended before it could be used (see --ttl)", h->name);
}

enum ctl_exit lock_hold(struct ctl *ctl, const char *name, char **command, int64_t *ret_token)
{
    static const struct hold_kind of_session = {"lock", "it was broken, or its session has ended", acquire, ask,
                                                release};
    static const struct hold_kind of_owner = {
        "lock", "it was released or broken, or its lease has expired", acquire, extend, release, lease_end_ms};
    const struct command_line *o = ctl->options;
    struct grant g = {.owner = option_text(o, "owner")};
    char *variables[N_VARIABLES + 1] = {[TOKEN_VARIABLE] = g.token_variable};
    snprintf(g.entry, sizeof g.entry, "%" PRIu64, ((uint64_t)entropy_u32() << 30 ^ entropy_u32()) + 1);
    if (option_given(o, "shared") && option_given(o, "permits"))
        return ctl_say(CTL_USAGE, "--shared and --permits cannot be used together");
    if (g.owner != NULL && !option_given(o, "ttl"))
        return ctl_say(CTL_USAGE, "--owner needs --ttl, because only its lease ends a lock that is never released");
    if (g.owner == NULL && option_given(o, "held"))
        return ctl_say(CTL_USAGE, "--held needs --owner");
    if (asprintf(&variables[LOCK_VARIABLE], "HOLDFAST_LOCK=%s", name) < 0)
        return ctl_say(CTL_LOCK_FAILED, "out of memory");
    struct hold h = {g.owner != NULL ? &of_owner : &of_session, name, variables, &g};
    enum ctl_exit status = hold_run(ctl, &h, command);
    free(variables[LOCK_VARIABLE]);
    free(variables[FENCES_OF_COMMAND]);
    *ret_token = g.token;
    return status;
}
