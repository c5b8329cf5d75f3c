/* supervisor.c - checks the deadline at short intervals while the command runs. No other client can get a hold before
 * its end by our own clock, so a command that is dead by then never ran alongside another holder. Nothing is printed
 * before SIGKILL has been sent, because a write to stderr may block. */
#include "node/cli/process/supervisor.h"
#include "node/client/channel.h"
#include "node/cli/base/ctl.h"
#include "node/cli/process/offspring.h"
#include "store/base/minmax.h"
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define GRACE_MS_DEFAULT_MAX 2000
#define INTERVAL_MS_MAX 50

static int check_interval_ms(int64_t span_ms)
{
    return span_ms < 16 ? 1 : (int)MIN(span_ms / 16, INTERVAL_MS_MAX);
}

int64_t deadline_default_grace_ms(int64_t ttl_ms)
{
    return MIN(ttl_ms / 4, GRACE_MS_DEFAULT_MAX);
}

/* One interval is the time until the next check, and the other is for the kill itself. */
struct deadline deadline_before(enum stop_cause cause, int64_t end_ms, int64_t span_ms, int64_t grace_ms)
{
    int64_t kill_ms = end_ms - 2 * (int64_t)check_interval_ms(span_ms);
    return (struct deadline){cause, MIN(end_ms - MIN(grace_ms, span_ms / 4), kill_ms), kill_ms};
}

struct deadline deadline_now(enum stop_cause cause, int64_t grace_ms)
{
    int64_t now_ms = channel_now_ms();
    return (struct deadline){cause, now_ms, now_ms + grace_ms};
}

struct deadline deadline_min(struct deadline a, struct deadline b)
{
    return (struct deadline){b.term_ms < a.term_ms ? b.cause : a.cause, MIN(a.term_ms, b.term_ms),
                             MIN(a.kill_ms, b.kill_ms)};
}

struct run {
    struct supervisor *s;
    struct deadline deadline; /* Of the last check. Once s->cause is set, it can only move closer. */
    bool is_terminating;      /* SIGTERM was sent. */
    bool has_timer;
    timer_t timer;
    int64_t wake_ms; /* When the timer fires. */
    struct survivors survivors;
    int n_early_signals; /* The requests to stop that arrived before the survivors were printed. */
};

/* ---- The timer that resumes a stopped supervisor ---- */

static void timer_open(struct run *r)
{
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGCONT};
    r->has_timer = timer_create(CLOCK_BOOTTIME, &event, &r->timer) == 0;
}

/* A process that runs sends SIGTERM, or moves the timer, well before the timer fires. */
static void timer_move(struct run *r)
{
    const struct deadline *d = &r->deadline;
    r->wake_ms = r->s->cause != STOP_NONE ? d->kill_ms : d->term_ms + (d->kill_ms - d->term_ms) / 2;
    const struct itimerspec at = {.it_value = {r->wake_ms / 1000, r->wake_ms % 1000 * 1000000L}};
    timer_settime(r->timer, TIMER_ABSTIME, &at, NULL);
}

/* ---- SIGKILL ---- */

static const char *const kill_reasons[] = {
    [STOP_NONE] = "the command has exited",
    [STOP_EXPIRING] = "the session or lease is about to expire",
    [STOP_TIMEOUT] = "the command has run out of time",
    [STOP_REVOKED] = "the command was canceled or has lost its lock, key or job",
    [STOP_SIGNAL] = "the command was interrupted",
    [STOP_ABANDONED] = "the owner of the command was killed",
};

static void kill_all(struct run *r)
{
    struct supervisor *s = r->s;
    if (!r->survivors.is_killing && s->on_killing != nullptr)
        s->on_killing(s->ctx, true);
    if (!survivors_kill(&r->survivors))
        return;
    while (child_take_signal(&s->child, 0))
        continue;
    r->n_early_signals = s->child.n_stop_signals;
    s->child.passed_ms = 0; /* The next signal is no duplicate of these. */
    ctl_note("%s, but some of its processes cannot be stopped; waiting until they end: %s",
             kill_reasons[s->cause == STOP_NONE && s->child.is_to_end ? STOP_SIGNAL : s->cause], r->survivors.names);
}

static bool gives_up(const struct run *r)
{
    return survivors_were_found(&r->survivors) && r->s->child.n_stop_signals > r->n_early_signals;
}

static void leave_survivors(struct run *r)
{
    struct supervisor *s = r->s;
    snprintf(s->survivors, sizeof s->survivors, "%s could not be stopped and may still be running", r->survivors.names);
    ctl_note("no longer waiting, because of signal %d: %s", s->child.stop_signal, s->survivors);
}

static void finish_killing(struct run *r)
{
    struct supervisor *s = r->s;
    if (r->survivors.is_killing && s->on_killing != nullptr)
        s->on_killing(s->ctx, false);
    if (!survivors_were_found(&r->survivors))
        return;
    snprintf(s->survivors, sizeof s->survivors, "%s could not be stopped and ran for another %" PRId64 " s",
             r->survivors.names, (channel_now_ms() - r->survivors.began_ms + 999) / 1000);
    ctl_note("the last process of the command has ended");
}

/* ---- The checks ---- */

/* A stopped process could not handle SIGTERM. */
static void terminate_all(void)
{
    offspring_signal(SIGTERM);
    offspring_signal(SIGCONT);
}

/* After a pause the old deadline stands, even if the keepalive thread has just renewed the session. */
static void update_deadline(struct run *r)
{
    struct supervisor *s = r->s;
    if (s->cause != STOP_NONE && !s->is_strict)
        return;
    struct deadline next = s->deadline(s->ctx);
    if (s->is_strict && s->child.unguarded)
        next = deadline_min(deadline_now(STOP_ABANDONED, 0), next);
    else if (s->is_strict && s->child.is_to_end)
        next = deadline_min(deadline_now(STOP_SIGNAL, s->grace_ms), next);
    s->was_paused |= s->cause == STOP_NONE && channel_now_ms() >= r->wake_ms;
    r->deadline = s->cause != STOP_NONE || s->was_paused ? deadline_min(r->deadline, next) : next;
}

static bool is_kill_due(const struct run *r)
{
    const struct supervisor *s = r->s;
    int64_t now_ms = channel_now_ms();
    if (s->child.unguarded || r->survivors.is_killing)
        return true;
    if (s->cause != STOP_NONE)
        return now_ms >= r->deadline.kill_ms;
    return s->child.is_unreachable && now_ms >= s->child.passed_ms + s->grace_ms;
}

static void check(struct run *r)
{
    struct supervisor *s = r->s;
    update_deadline(r);
    if (s->cause == STOP_NONE && channel_now_ms() >= r->deadline.term_ms) {
        s->cause = r->deadline.cause;
        r->is_terminating = s->cause != STOP_SIGNAL; /* That signal was forwarded instead. */
        if (r->is_terminating)
            terminate_all();
    }
    if (r->has_timer)
        timer_move(r);
    if (s->was_started && is_kill_due(r)) {
        s->child.was_disturbed |= s->child.pid != 0;
        kill_all(r);
    }
}

static void await_survivors(struct run *r)
{
    while (offspring_remain()) {
        if (gives_up(r)) {
            leave_survivors(r);
            return;
        }
        kill_all(r);
        if (survivors_were_found(&r->survivors))
            child_take_signal(&r->s->child, INTERVAL_MS_MAX);
        else
            channel_pause(SURVIVORS_POLL_MS);
    }
    finish_killing(r);
}

/* While the hold lasts, the processes that the command has left get a grace period too. */
static void end_descendants(struct run *r)
{
    int64_t until_ms = channel_now_ms() + r->s->grace_ms;
    if (!r->is_terminating && offspring_remain())
        terminate_all();
    while (!r->is_terminating && channel_now_ms() < until_ms && offspring_remain()) {
        channel_pause(check_interval_ms(r->s->span_ms));
        check(r);
    }
    await_survivors(r);
}

static int run_command(struct run *r, const struct spawn *command)
{
    struct supervisor *s = r->s;
    check(r); /* This process may have been stopped since it got the hold. */
    if (s->cause != STOP_NONE)
        return CTL_NOT_RUN;
    s->was_started = child_start(&s->child, command);
    if (!s->was_started) {
        s->child.error = errno;
        fprintf(stderr, "holdfast: %s: %s\n", command->argv[0], strerror(s->child.error));
        return CTL_NOT_RUN;
    }
    while (!child_wait(&s->child, check_interval_ms(s->span_ms))) {
        if (gives_up(r)) {
            leave_survivors(r);
            return CTL_SIGNALLED + s->child.stop_signal;
        }
        check(r);
        offspring_reap(s->child.pid);
    }
    int status = child_status(&s->child);
    enum stop_cause cause = s->cause;
    if (s->is_strict || cause != STOP_NONE || s->child.is_to_end || s->child.unguarded)
        end_descendants(r);
    if (s->is_strict) /* The command's own result stands, whatever happened to its leftovers. */
        s->cause = cause;
    return status;
}

int supervisor_run(struct supervisor *s, const struct spawn *command)
{
    struct run r = {.s = s, .wake_ms = INT64_MAX};
    if (s->is_strict)
        timer_open(&r);
    int status = run_command(&r, command);
    if (r.has_timer)
        timer_delete(r.timer);
    return status;
}
