/* cmd_lock.c - a command run under a lock, and the locks shown and broken.
 * The lock belongs to a session that the client keeps alive from a thread. Nobody else can hold the lock before the
 * session's time since its last renewal is over, so a command that is dead by then, by our own clock, never worked
 * beside another holder: it gets SIGTERM a grace period before, and SIGKILL just before, with all it has started. The same
 * befalls what is left when it was told to end, or was killed. Who is told to end while it waits leaves the queue. */
#include "node/client/channel.h"
#include "node/ctl/process/child.h"
#include "node/ctl/commands.h"
#include "node/ctl/process/guard.h"
#include "node/ctl/process/holdwatch.h"
#include "node/ctl/term/json.h"
#include "node/ctl/process/offspring.h"
#include "node/ctl/term/operator.h"
#include "node/ctl/term/patience.h"
#include "node/ctl/term/show.h"
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define LOCK_TTL_MS_DEFAULT 10000
#define LOCK_TTL_MS_MIN 100
#define LOCK_TTL_MS_MAX (24 * 3600 * 1000)
#define LOCK_WAIT_MS_DEFAULT 30000
#define LOCK_WAIT_MS_MAX INT32_MAX
#define GRACE_MS_MAX 2000
#define ASK_TIMEOUT_MS 1000 /* Whether the lock was broken: the end of a command waits for it. */
#define LOOK_MS_MAX 50      /* Between two looks at what is left. */
#define LATE_MS 50          /* A grant whose reply took longer is confirmed before the command starts. */
#define ROUNDS_MAX 6        /* Requests for one lock. */

struct hold {
    struct client *client;
    const char *name;
    uint64_t session;
    int64_t token, grace_ms;
    int depth; /* How often the hold was entered. */
    struct holdwatch *watch;
    bool lost, broken, interrupted;
    int64_t kill_at_ms; /* Once it is lost. */
};

/* ---- Told to end while it waits ---- */

static struct client *volatile waiting; /* Its queue is left by the end of its session. */
static volatile sig_atomic_t ended_by;

static void on_end(int signum)
{
    ended_by = signum;
    if (waiting != NULL)
        client_interrupt(waiting);
}

/* What is ignored, as nohup has it, stays so. */
static void watch_for_end(struct client *client)
{
    const int ends[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT, GUARD_GONE};
    struct sigaction now, then = {.sa_handler = on_end};
    waiting = client;
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
        if (sigaction(ends[i], NULL, &now) == 0 && now.sa_handler != SIG_IGN)
            sigaction(ends[i], &then, NULL);
}

static void end_by_signal(void)
{
    sigset_t one;
    sigemptyset(&one);
    sigaddset(&one, ended_by);
    signal(ended_by, SIG_DFL);
    raise(ended_by);
    sigprocmask(SIG_UNBLOCK, &one, NULL);
}

/* ---- Got and given back ---- */

static int request_lock(const struct ctl *ctl, int64_t wait_ms, bool again, struct resp_value **ret)
{
    const struct options *o = ctl->options;
    char wait[24], permits[16], of[16];
    const char *argv[12] = {"LOCK", "ACQUIRE", ctl->argv[0], "-"};
    int argc = 4;
    snprintf(wait, sizeof wait, "%" PRId64, wait_ms);
    snprintf(permits, sizeof permits, "%u", o->permits);
    snprintf(of, sizeof of, "%u", o->permits_of);
    const char *const words[] = {"WAIT", wait, "PERMITS", permits, "OF", of};
    for (int i = 0; i < 6; i++)
        if (i < 2 ? wait_ms > 0 : (o->given & OPTION_PERMITS) != 0)
            argv[argc++] = words[i];
    if ((o->given & OPTION_SHARED) != 0)
        argv[argc++] = "SHARED";
    if (again)
        argv[argc++] = "REENTRANT";
    struct patience patience;
    patience_begin(&patience, ctl, ctl->timeout_ms + (unsigned)wait_ms);
    int rc = client_call_wait(ctl->client, true, (unsigned)wait_ms, argc, argv, NULL, ret);
    patience_end(&patience);
    return rc;
}

/* A session that has ended holds nothing and has left the queue, so the request is repeated with a new session. */
static enum ctl_exit ask_for_lock(const struct ctl *ctl, int64_t deadline_ms, bool again, struct resp_value **ret)
{
    uint64_t sessions_lost = client_sessions_lost(ctl->client);
    int64_t left_ms;
    int rc;
    do {
        left_ms = deadline_ms - channel_now_ms();
        rc = request_lock(ctl, left_ms > 0 ? left_ms : 0, again, ret);
    } while ((rc == CLIENT_EUNKNOWN || rc == CLIENT_EUNAVAILABLE) && left_ms > 0 && ended_by == 0 &&
             client_session(ctl->client) == 0 && client_sessions_lost(ctl->client) > sessions_lost);
    if (rc != 0 && ended_by != 0)
        return CTL_LOCK_FAILED; /* Who told us to end knows why. */
    return rc == 0 ? CTL_OK : ctl_failed(ctl, rc);
}

static enum ctl_exit judge_answer(const struct ctl *ctl, const struct resp_value *reply, struct hold *h)
{
    if (reply->type == RESP_NIL) {
        fprintf(stderr, "holdfast: lock '%s' is held by another client and was not acquired in time (see --wait)\n",
                ctl->argv[0]);
        return CTL_LOCK_TAKEN;
    }
    if (reply->type == RESP_ERROR) {
        fprintf(stderr, "holdfast: %s\n", reply->bytes);
        return CTL_LOCK_FAILED;
    }
    if (reply->type != RESP_INT) {
        ctl_surprised();
        return CTL_LOCK_FAILED;
    }
    h->depth = reply->n == h->token ? h->depth + 1 : 1;
    h->token = reply->n;
    h->session = client_session(ctl->client);
    return CTL_OK;
}

/* After a wait, a failover or a pause, the grant may be gone or the session close to its deadline. Repeating the
 * request with REENTRANT confirms the grant and renews the session. If the grant is gone, that request joins the queue
 * again for the rest of the wait. */
static enum ctl_exit acquire(const struct ctl *ctl, struct hold *h, unsigned ttl_ms)
{
    const struct options *o = ctl->options;
    int64_t wait_ms = (o->given & OPTION_WAIT) != 0 ? o->wait_ms : LOCK_WAIT_MS_DEFAULT;
    int64_t sent_ms = channel_now_ms(), deadline_ms = sent_ms + wait_ms;
    for (int round = 0; round < ROUNDS_MAX && ended_by == 0; round++) {
        struct resp_value *reply;
        if (ask_for_lock(ctl, deadline_ms, round > 0, &reply) != CTL_OK)
            return CTL_LOCK_FAILED;
        enum ctl_exit status = judge_answer(ctl, reply, h);
        resp_value_free(reply);
        if (status != CTL_OK)
            return status;
        bool is_fresh = h->depth > 1 || channel_now_ms() - sent_ms <= LATE_MS;
        if (is_fresh && client_session_left_ms(h->client, h->session) > ttl_ms / 2)
            break;
        sent_ms = channel_now_ms();
    }
    return CTL_OK;
}

/* If the cluster cannot be reached, the end of the session releases the lock. */
static void release(const struct hold *h)
{
    char token[24];
    const char *const argv[] = {"LOCK", "RELEASE", h->name, "-", "TOKEN", token};
    int rc = 0;
    snprintf(token, sizeof token, "%" PRId64, h->token);
    for (int i = 0; rc == 0 && i < h->depth; i++) {
        struct resp_value *reply = NULL;
        rc = client_call(h->client, true, 6, argv, NULL, &reply);
        resp_value_free(reply);
    }
}

/* ---- The command under it ---- */

/* A stopped one could not hear it. */
static void tell_all_to_end(void)
{
    offspring_signal(SIGTERM);
    offspring_signal(SIGCONT);
}

static int look_interval_ms(const struct hold *h)
{
    return h->grace_ms / 4 < LOOK_MS_MAX ? (int)(h->grace_ms / 4) : LOOK_MS_MAX;
}

/* The kill is scheduled two intervals before the session's deadline: one until the next check, and one for the kill.
 * Nothing is printed here, because a write to stderr may block. */
static void look(struct hold *h, const struct child *child)
{
    int64_t now_ms = channel_now_ms(), left_ms = client_session_left_ms(h->client, h->session);
    bool broken = holdwatch_gone(h->watch);
    if (!h->lost && (broken || left_ms <= h->grace_ms)) {
        h->lost = true;
        h->broken = broken;
        h->kill_at_ms = now_ms + (broken ? h->grace_ms : left_ms - 2 * (int64_t)look_interval_ms(h));
        tell_all_to_end();
    }
    if ((h->lost && channel_now_ms() >= h->kill_at_ms) || child->unguarded)
        offspring_kill(child->pid);
}

/* The lock is still ours while what the command has left ends. */
static void end_rest(struct hold *h, struct child *child)
{
    const struct timespec pause = {.tv_nsec = look_interval_ms(h) * 1000000L};
    int64_t until_ms = channel_now_ms() + h->grace_ms;
    if (!h->lost && offspring_signal(0) > 0)
        tell_all_to_end();
    while (!h->lost && channel_now_ms() < until_ms && offspring_signal(0) > 0) {
        nanosleep(&pause, NULL);
        offspring_reap(0);
        look(h, child);
    }
    offspring_kill(0);
}

static int supervise(struct hold *h, char **argv)
{
    struct child child = {0};
    look(h, &child); /* We may have been stopped since it was granted. */
    if (h->lost)
        return CTL_LOCK_LOST;
    if (!child_start(&child, argv)) {
        fprintf(stderr, "holdfast: %s: %s\n", argv[0], strerror(errno));
        return CTL_NOT_RUN;
    }
    while (!child_wait(&child, look_interval_ms(h))) {
        look(h, &child);
        offspring_reap(child.pid);
    }
    int status = child_status(&child);
    h->interrupted = child.interrupted && !h->lost;
    if (h->lost || child.is_to_end || child.unguarded)
        end_rest(h, &child);
    return h->lost ? CTL_LOCK_LOST : status;
}

static int run_held(struct hold *h, struct client *asker, unsigned ttl_ms, char **argv)
{
    char token[24];
    snprintf(token, sizeof token, "%" PRId64, h->token);
    if (setenv("HOLDFAST_TOKEN", token, 1) != 0 || setenv("HOLDFAST_LOCK", h->name, 1) != 0)
        return CTL_LOCK_FAILED;
    h->grace_ms = ttl_ms / 4 < GRACE_MS_MAX ? ttl_ms / 4 : GRACE_MS_MAX;
    h->watch = holdwatch_start(asker, h->name, h->token, ttl_ms / 3);
    if (h->watch == NULL) {
        fputs("holdfast: out of memory\n", stderr);
        return CTL_LOCK_FAILED;
    }
    int status = supervise(h, argv);
    if (h->lost)
        fprintf(stderr, "holdfast: lock '%s' was lost: %s\n", h->name,
                h->broken ? "it was broken" : "the session could not be renewed");
    holdwatch_stop(h->watch);
    return status;
}

static bool check_limits(const struct options *o)
{

    if ((o->given & OPTION_TTL) != 0 && (o->ttl_ms < LOCK_TTL_MS_MIN || o->ttl_ms > LOCK_TTL_MS_MAX))
        ctl_say(CTL_USAGE, "--ttl of %" PRId64 " ms is out of range: expected 100ms to 1d", o->ttl_ms);
    else if (o->wait_ms > LOCK_WAIT_MS_MAX)
        ctl_say(CTL_USAGE, "--wait of %" PRId64 " ms is too long (limit: %d ms, about 24 days)", o->wait_ms,
                LOCK_WAIT_MS_MAX);
    else if ((o->given & OPTION_SHARED) != 0 && (o->given & OPTION_PERMITS) != 0)
        ctl_say(CTL_USAGE, "--shared and --permits cannot be used together");
    else if ((o->given & OPTION_REASON) != 0)
        ctl_say(CTL_USAGE, "--reason applies only to 'holdfast lock break'");
    else
        return true;
    return false;
}

/* argv: the name, and behind it the command. */
static int run_under_lock(struct ctl *ctl)
{
    const struct options *o = ctl->options;
    unsigned ttl_ms = (o->given & OPTION_TTL) != 0 ? (unsigned)o->ttl_ms : LOCK_TTL_MS_DEFAULT;
    struct hold h = {.name = ctl->argv[0]};
    enum ctl_exit ignored; /* Told on stderr. */
    int status = CTL_LOCK_FAILED;
    if (!guard_begin()) {
        fprintf(stderr, "holdfast: cannot create a process: %s\n", strerror(errno));
        return CTL_LOCK_FAILED;
    }
    struct client *asker = ctl_open(ctl, 0, ASK_TIMEOUT_MS, &ignored);
    h.client = ctl->client = ctl_open(ctl, ttl_ms, 0, &ignored);
    watch_for_end(h.client);
    if (asker != NULL && h.client != NULL && ended_by == 0)
        status = acquire(ctl, &h, ttl_ms);
    child_block_signals();
    if (status == CTL_OK && ended_by == 0) {
        status = run_held(&h, asker, ttl_ms, ctl->argv + 1);
        if (status != CTL_LOCK_LOST)
            release(&h);
        ended_by = h.interrupted ? SIGINT : 0; /* As it would have been without us: a shell ends its loop. */
    }
    waiting = NULL;
    client_close(h.client);
    client_close(asker);
    if (ended_by != 0)
        end_by_signal();
    return status;
}

/* ---- Locks shown and broken ---- */

static enum ctl_exit lock_list(struct ctl *ctl)
{
    const char *const argv[] = {"LOCK", "LIST", "MATCH", ctl->argc > 1 ? ctl->argv[1] : "*"};
    struct resp_value *reply;
    enum ctl_exit status = ctl_ask(ctl, false, 4, argv, NULL, &reply);
    if (status != CTL_OK)
        return status;
    status = show_maps(ctl, reply, "no locks are held");
    resp_value_free(reply);
    return status;
}

static enum ctl_exit lock_info(struct ctl *ctl)
{
    const char *const argv[] = {"LOCK", "INFO", ctl->argv[1]};
    struct resp_value *reply;
    enum ctl_exit status = ctl_ask(ctl, false, 3, argv, NULL, &reply);
    if (status != CTL_OK)
        return status;
    if (reply->type == RESP_NIL) {
        fprintf(stderr, "holdfast: lock '%s' is free\n", ctl->argv[1]);
        status = CTL_NO;
    } else {
        status = show_map(ctl, reply);
    }
    resp_value_free(reply);
    return status;
}

static enum ctl_exit lock_break(struct ctl *ctl)
{
    operator_sign(ctl->client);
    const char *reason = ctl->options->reason;
    const char *const argv[] = {"LOCK", "BREAK", ctl->argv[1], "REASON", reason};
    struct resp_value *reply;
    enum ctl_exit status = ctl_ask(ctl, true, reason != NULL ? 5 : 3, argv, NULL, &reply);
    if (status != CTL_OK)
        return status;
    if (reply->type != RESP_INT)
        status = ctl_surprised();
    else if (ctl->options->json)
        status = ctl_print_json(json_pack("{s:I}", "broken", (json_int_t)reply->n));
    else
        printf("%" PRId64 "\n", reply->n);
    if (status == CTL_OK && reply->n == 0)
        status = CTL_NO;
    resp_value_free(reply);
    return status;
}

// clang-format off
const struct ctl_verb lock_verbs[] = {
    {"list", "[PATTERN]", 0, 1, lock_list, .help = {
         .summary = "List the locks that are held",
         .details = "PATTERN is a glob pattern for the names (default: all locks).",
         .examples = "holdfast lock list 'deploy*'",
         .exits = "0\tThe locks were listed, even if none is held."}},
    {"info", "NAME", 1, 1, lock_info, .help = {
         .summary = "Show the holders and waiters of a lock",
         .details = "Times are in milliseconds. A 'left' of -1 means that the hold has no time limit.",
         .examples = "holdfast lock info deploy",
         .exits = "0\tThe lock is held.\n"
                  "1\tThe lock is free."}},
    {"break", "NAME [--reason TEXT]", 1, 1, lock_break, OPTION_REASON, .help = {
         .summary = "Release a lock by force",
         .details = "Removes all holders of the lock, and prints how many there were. A holder may keep working until "
                    "it notices the loss, so protect shared resources with the fencing token.",
         .examples = "holdfast lock break deploy --reason 'the build host is down'",
         .exits = "0\tAt least one holder was removed.\n"
                  "1\tThe lock was free."}},
    {NULL},
};
// clang-format on

static bool is_verb(const char *word)
{
    return find_verb(lock_verbs, word) != NULL;
}

bool cmd_lock_has_begun(int argc, char **argv)
{
    return argc == 3 && strcmp(argv[0], "lock") == 0 && !is_verb(argv[1]);
}

static enum ctl_exit run_verb(struct ctl *ctl)
{
    enum ctl_exit status = CTL_OK;
    ctl->client = ctl_open(ctl, 0, 0, &status);
    if (ctl->client != NULL)
        status = ctl_run_verb(ctl, "lock", lock_verbs);
    client_close(ctl->client);
    return status;
}

enum ctl_exit cmd_lock(struct ctl *ctl)
{
    if (is_verb(ctl->argv[0]) && (ctl->options->n_before < 0 || ctl->argc <= 2))
        return run_verb(ctl);
    if (ctl->options->n_before != 2 || ctl->argc < 2) /* "lock" and the name; or the "--" was forgotten. */
        return ctl_usage("lock", NULL);
    return check_limits(ctl->options) ? (enum ctl_exit)run_under_lock(ctl) : CTL_USAGE;
}
