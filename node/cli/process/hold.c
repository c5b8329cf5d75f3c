/* hold.c - the client renews the session from a thread, and the supervisor ends the command before the session can
 * expire. Another thread asks whether the hold was revoked. The release shows whether that happened after the last such
 * request. A signal during the wait for the hold ends the session, which leaves the wait queue. */
#include "node/cli/process/hold.h"
#include "node/client/channel.h"
#include "node/cli/process/guard.h"
#include "node/cli/process/stop_request.h"
#include "node/cli/process/supervisor.h"
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#define TTL_MS_DEFAULT 10000
#define TTL_MS_MIN 100
#define TTL_MS_MAX (24 * 3600 * 1000)
#define WAIT_MS_DEFAULT 30000
#define ASK_MS_MAX 1000 /* The pause between two requests for whether the hold stands. */

/* Without --wait, a --timeout bounds the wait for the cluster. */
struct outage hold_outage(const struct ctl *ctl, const struct hold *h)
{
    bool is_impatient = option_given(ctl->options, "timeout") && !option_given(ctl->options, "wait");
    return (struct outage){.deadline_ms = is_impatient ? 0 : h->wait_until_ms};
}

enum ctl_exit hold_failed(const struct ctl *ctl, int rc)
{
    return stop_request_signal() == 0 ? ctl_failed(ctl, rc) : CTL_LOCK_FAILED;
}

static bool has_lease(const struct hold *h)
{
    return h->kind->lease_end_ms != NULL;
}

static const char *expiring_noun(const struct hold *h)
{
    return has_lease(h) ? "lease" : "session";
}

int64_t hold_left_ms(const struct hold *h)
{
    if (!has_lease(h))
        return client_session_left_ms(h->client, h->session);
    int64_t left_ms = h->kind->lease_end_ms(h) - channel_now_ms();
    return left_ms > 0 ? left_ms : 0;
}

static bool ask_gone(struct client *client, const void *hold)
{
    const struct hold *h = hold;
    return h->kind->ask(client, h) == HOLD_GONE;
}

static struct deadline hold_deadline(void *hold)
{
    const struct hold *h = hold;
    int64_t now_ms = channel_now_ms(), grace_ms = deadline_default_grace_ms(h->ttl_ms);
    if (holdwatch_gone(h->watch))
        return deadline_now(STOP_REVOKED, grace_ms);
    return deadline_before(STOP_EXPIRING, now_ms + hold_left_ms(h), h->ttl_ms, grace_ms);
}

/* Releases the hold of a command that has ended by itself, and returns why the hold did not last, or STOP_NONE.
 * If no reply arrives before the hold's deadline, this process's clock still proves that the hold outlasted the
 * command. Only a revocation then remains possible, and an outage must not turn every finished command into a failure. */
static enum stop_cause release(const struct hold *h)
{
    int64_t ended_ms = channel_now_ms(), left_ms = hold_left_ms(h);
    enum hold_state state = h->kind->release(h);
    if (state == HOLD_HELD)
        return STOP_NONE;
    if (left_ms == 0)
        return STOP_EXPIRING;
    bool has_expired_since = channel_now_ms() >= ended_ms + left_ms && hold_left_ms(h) == 0;
    if (state == HOLD_GONE && !has_expired_since)
        return STOP_REVOKED;
    ctl_note("the cluster did not confirm that %s '%s' was held until the command ended; the %s had not "
             "expired by then, and the %s is removed when the %s ends",
             h->kind->noun, h->name, expiring_noun(h), h->kind->noun, expiring_noun(h));
    return STOP_NONE;
}

/* Gives up a hold whose state no longer matters. Closing the session does that, unless the hold has a lease. */
static void abandon(const struct hold *h)
{
    if (!has_lease(h))
        return;
    client_resume(h->client);
    client_set_timeout(h->client, client_cleanup_ms(h->client));
    h->kind->release(h);
}

static int run_held(struct hold *h, struct client *asker, char **command)
{
    int64_t pause_ms = h->ttl_ms / (has_lease(h) ? 8 : 3); /* A lease must outlast a few failed extensions. */
    h->watch = holdwatch_start(asker, ask_gone, h, pause_ms < ASK_MS_MAX ? (unsigned)pause_ms : ASK_MS_MAX);
    if (h->watch == NULL) {
        abandon(h);
        return ctl_say(CTL_LOCK_FAILED, "cannot start a thread (see ulimit -u)");
    }
    struct supervisor s = {
        .deadline = hold_deadline, .ctx = h, .span_ms = h->ttl_ms, .grace_ms = deadline_default_grace_ms(h->ttl_ms)};
    int status = supervisor_run(&s, &(struct spawn){.argv = command, .variables = h->variables});
    stop_request_after_command(s.child.unguarded ? GUARD_GONE : s.child.stop_signal);
    enum stop_cause cause = s.cause;
    if (cause == STOP_NONE)
        cause = holdwatch_gone(h->watch) ? STOP_REVOKED : release(h);
    else if (cause == STOP_EXPIRING)
        abandon(h);
    if (cause == STOP_REVOKED)
        status = ctl_say(CTL_LOCK_LOST, "%s '%s' was lost: %s", h->kind->noun, h->name, h->kind->revoked);
    else if (cause != STOP_NONE)
        status = ctl_say(CTL_LOCK_LOST, "%s '%s' was lost: the %s could not be renewed", h->kind->noun, h->name,
                         expiring_noun(h));
    else if (s.child.interrupted)
        stop_request_set(SIGINT); /* A shell ends its loop only if its child dies of the signal. */
    holdwatch_stop(h->watch);
    return status;
}

enum ctl_exit hold_run(struct ctl *ctl, struct hold *h, char **command)
{
    int64_t ttl_ms = effective_ttl_ms(ctl->options);
    int64_t wait_ms = option_number(ctl->options, "wait", WAIT_MS_DEFAULT);
    if (ttl_ms < TTL_MS_MIN || (ttl_ms > TTL_MS_MAX && !has_lease(h)))
        return ctl_say(CTL_USAGE, "%s of %" PRId64 " ms is out of range: expected %s",
                       option_given(ctl->options, "ttl") ? "--ttl" : "HOLDFAST_SESSION_TTL", ttl_ms,
                       has_lease(h) ? "at least 100ms" : "100ms to 1d");
    if (!guard_begin())
        return ctl_say(CTL_LOCK_FAILED, "cannot create a process: %s", strerror(errno));
    enum ctl_exit status = CTL_LOCK_FAILED;
    unsigned session_ttl_ms = has_lease(h) ? TTL_MS_DEFAULT : (unsigned)ttl_ms;
    h->ttl_ms = ttl_ms;
    h->wait_until_ms = wait_ms == INT64_MAX ? INT64_MAX : channel_now_ms() + wait_ms;
    struct client *asker = ctl_open(ctl, 0, ttl_ms < TTL_MS_MAX ? (unsigned)ttl_ms : TTL_MS_MAX, &status);
    h->client = ctl->client = asker != NULL ? ctl_open(ctl, session_ttl_ms, 0, &status) : NULL;
    stop_request_interrupts(h->client);
    stop_request_watch();
    if (h->client != NULL && stop_request_signal() == 0)
        status = h->kind->acquire(ctl, h);
    child_block_signals();
    if (status == CTL_OK && stop_request_signal() != 0)
        abandon(h);
    else if (status == CTL_OK && command != NULL)
        status = (enum ctl_exit)run_held(h, asker, command);
    else if (status < CTL_LOCK_TAKEN && command != NULL) /* The lower statuses belong to the command. */
        status = CTL_LOCK_FAILED;
    stop_request_interrupts(NULL);
    if (status != CTL_OK && h->client != NULL) /* After a failure, no session remains that would look like a leak. */
        client_end_session(h->client);
    client_close(h->client);
    client_close(asker);
    stop_request_obey();
    return status;
}
