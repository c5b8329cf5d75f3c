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
#define WAIT_MS_MAX INT32_MAX
#define ASK_MS_MAX 1000 /* The pause between two requests for whether the hold stands, and the timeout of each. */

/* Without --wait, a --timeout bounds the wait for the cluster. */
struct outage hold_outage(const struct ctl *ctl, const struct hold *h)
{
    bool is_impatient = option_given(ctl->options, "timeout") && !option_given(ctl->options, "wait");
    return (struct outage){.deadline_ms = is_impatient ? 0 : h->wait_until_ms};
}

enum ctl_exit hold_failed(const struct ctl *ctl, int rc)
{
    if (stop_request_signal() == 0)
        ctl_failed(ctl, rc);
    return CTL_LOCK_FAILED;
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
    return deadline_before(STOP_EXPIRING, now_ms + client_session_left_ms(h->client, h->session), h->ttl_ms, grace_ms);
}

/* Releases the hold of a command that has ended by itself, and returns why the hold did not last, or STOP_NONE.
 * If no reply arrives before the session's deadline, this process's clock still proves that the session outlasted the
 * command. Only a revocation then remains possible, and an outage must not turn every finished command into a failure. */
static enum stop_cause release(const struct hold *h)
{
    int64_t ended_ms = channel_now_ms(), left_ms = client_session_left_ms(h->client, h->session);
    enum hold_state state = h->kind->release(h);
    if (state == HOLD_HELD)
        return STOP_NONE;
    if (left_ms == 0)
        return STOP_EXPIRING;
    bool has_expired_since = channel_now_ms() >= ended_ms + left_ms && !client_session_alive(h->client, h->session);
    if (state == HOLD_GONE && !has_expired_since)
        return STOP_REVOKED;
    ctl_say(CTL_OK,
            "warning: the cluster did not confirm that %s '%s' was held until the command ended; the session had not "
            "expired by then, and the %s is removed when the session ends",
            h->kind->noun, h->name, h->kind->noun);
    return STOP_NONE;
}

static int run_held(struct hold *h, struct client *asker, char **command)
{
    h->watch = holdwatch_start(asker, ask_gone, h, h->ttl_ms / 3 < ASK_MS_MAX ? h->ttl_ms / 3 : ASK_MS_MAX);
    if (h->watch == NULL)
        return ctl_say(CTL_LOCK_FAILED, "cannot start a thread (see ulimit -u)");
    struct supervisor s = {
        .deadline = hold_deadline, .ctx = h, .span_ms = h->ttl_ms, .grace_ms = deadline_default_grace_ms(h->ttl_ms)};
    int status = supervisor_run(&s, &(struct spawn){.argv = command, .variables = h->variables});
    enum stop_cause cause = s.cause;
    if (cause == STOP_NONE)
        cause = holdwatch_gone(h->watch) ? STOP_REVOKED : release(h);
    if (cause != STOP_NONE)
        status = ctl_say(CTL_LOCK_LOST, "%s '%s' was lost: %s", h->kind->noun, h->name,
                         cause == STOP_REVOKED ? h->kind->revoked : "the session could not be renewed");
    else if (s.child.interrupted)
        stop_request_set(SIGINT); /* A shell ends its loop only if its child dies of the signal. */
    holdwatch_stop(h->watch);
    return status;
}

enum ctl_exit hold_run(struct ctl *ctl, struct hold *h, char **command)
{
    int64_t ttl_ms = option_number(ctl->options, "ttl", TTL_MS_DEFAULT);
    int64_t wait_ms = option_number(ctl->options, "wait", WAIT_MS_DEFAULT);
    if (ttl_ms < TTL_MS_MIN || ttl_ms > TTL_MS_MAX)
        return ctl_say(CTL_USAGE, "--ttl of %" PRId64 " ms is out of range: expected 100ms to 1d", ttl_ms);
    if (wait_ms > WAIT_MS_MAX)
        return ctl_say(CTL_USAGE, "--wait of %" PRId64 " ms is too long (limit: %d ms, about 24 days)", wait_ms,
                       WAIT_MS_MAX);
    if (!guard_begin())
        return ctl_say(CTL_LOCK_FAILED, "cannot create a process: %s", strerror(errno));
    enum ctl_exit ignored;
    int status = CTL_LOCK_FAILED;
    h->ttl_ms = (unsigned)ttl_ms;
    h->wait_until_ms = channel_now_ms() + wait_ms;
    struct client *asker = ctl_open(ctl, 0, ASK_MS_MAX, &ignored);
    h->client = ctl->client = asker != NULL ? ctl_open(ctl, h->ttl_ms, 0, &ignored) : NULL;
    stop_request_interrupts(h->client);
    stop_request_watch();
    if (h->client != NULL && stop_request_signal() == 0)
        status = h->kind->acquire(ctl, h);
    child_block_signals();
    if (status == CTL_OK && stop_request_signal() == 0) {
        h->session = client_session(h->client);
        status = run_held(h, asker, command);
    }
    stop_request_interrupts(NULL);
    client_close(h->client);
    client_close(asker);
    stop_request_obey();
    return (enum ctl_exit)status;
}
