/* keepalive.c - renews a session when a third of its TTL has passed since the last renewal, and repeats a failed renewal.
 * The owner's own commands count as renewals, so a busy client sends none. A renewer is a thread that sends the renewals
 * of its sessions in one pipeline.
 * Invariants: `mutex` protects the list of renewers and their n_sessions, and is taken before a renewer's lock. That lock
 * protects its sessions. The connection belongs to the thread alone. */
#include "node/client/keepalive.h"
#include "store/base/clock.h"
#include "store/base/thread.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#define RETRY_MS_MIN 20
#define ATTEMPT_MS_MAX 1000
#define ROUND_SESSIONS_MAX 256
#define EARLY_PARTS 12 /* A round includes the sessions that become due within this part of the TTL. */

enum outcome { FAILED, RENEWED, GONE, SKIPPED };

struct renewal {
    struct keepalive *keepalive; /* NULL if it was stopped during the round. */
    uint64_t session;
    enum outcome outcome;
};

struct keepalive {
    TAILQ_ENTRY(keepalive) link;
    struct renewer *renewer;
    uint64_t session;
    int64_t renewed_ms; /* When the last renewal that was answered was sent. */
    uint64_t n_failures;
    bool is_gone;            /* A node has reported that the session has ended. */
    struct renewal *renewal; /* During a round that includes this session. */
};

struct renewer {
    LIST_ENTRY(renewer) link;
    unsigned ttl_ms;
    char cluster[LEADER_CONN_CLUSTER_MAX];
    struct client_login login;
    size_t n_sessions;
    struct leader_conn leader_conn;

    struct thread thread;
    TAILQ_HEAD(, keepalive) sessions;
    int64_t wake_ms; /* The thread sleeps until this time; 0 if it needs no wakeup for a new session. */
    struct renewal round[ROUND_SESSIONS_MAX];
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, renewer) renewers;
static bool (*_Atomic renewal_condition)(void);

void keepalive_renew_only_if(bool (*may_renew)(void))
{
    renewal_condition = may_renew;
}

/* ---- The thread ---- */

static int send_round(struct renewer *r, size_t n, int64_t deadline_ms)
{
    struct buf out = {0};
    for (size_t i = 0; i < n; i++) {
        char session[24];
        snprintf(session, sizeof session, "%llu", (unsigned long long)r->round[i].session);
        leader_conn_encode(&out, 3, (const char *const[]){"SESSION", "KEEPALIVE", session}, NULL);
    }
    int rc = out.failed ? CHANNEL_ENOMEM : channel_send(&r->leader_conn.channel, out.text, out.len, deadline_ms);
    buf_release(&out);
    return rc;
}

/* One attempt at one node. False if any renewal has failed. */
static bool renew(struct renewer *r, size_t n)
{
    unsigned third = r->ttl_ms / 3;
    int64_t deadline_ms = channel_now_ms() + (third < ATTEMPT_MS_MAX ? third : ATTEMPT_MS_MAX);
    size_t n_answered = 0;
    bool is_logged_out = false;
    int rc = leader_conn_open(&r->leader_conn, deadline_ms);
    if (rc == 0)
        rc = send_round(r, n, deadline_ms);
    for (size_t i = 0; i < n; i++) {
        struct resp_value *reply = NULL;
        if (rc == 0)
            rc = channel_receive(&r->leader_conn.channel, deadline_ms, &reply);
        if (rc == 0 && leader_conn_reply_is(reply, "SESSIONEXPIRED"))
            r->round[i].outcome = GONE;
        else
            r->round[i].outcome = rc == 0 && reply->type != RESP_ERROR ? RENEWED : FAILED;
        is_logged_out |= rc == 0 && leader_conn_reply_is(reply, "NOAUTH");
        n_answered += r->round[i].outcome != FAILED;
        resp_value_free(reply);
    }
    if (n_answered == n)
        leader_conn_served(&r->leader_conn);
    else if (!is_logged_out || !leader_conn_renew_login(&r->leader_conn))
        leader_conn_move_on(&r->leader_conn, rc != 0);
    return n_answered == n;
}

static int64_t due_ms(const struct keepalive *k)
{
    return k->is_gone ? INT64_MAX : k->renewed_ms + k->renewer->ttl_ms / 3;
}

static int64_t first_due_ms(const struct renewer *r)
{
    int64_t first_ms = INT64_MAX;
    for (const struct keepalive *k = TAILQ_FIRST(&r->sessions); k != NULL; k = TAILQ_NEXT(k, link))
        first_ms = due_ms(k) < first_ms ? due_ms(k) : first_ms;
    return first_ms;
}

/* The chosen sessions move to the end of the list, so that failing ones cannot keep the others out of every round. */
static size_t begin_round(struct renewer *r, int64_t now_ms)
{
    size_t n = 0;
    for (struct keepalive *k = TAILQ_FIRST(&r->sessions), *next; k != NULL && k->renewal == NULL; k = next) {
        next = TAILQ_NEXT(k, link);
        if (due_ms(k) > now_ms + r->ttl_ms / EARLY_PARTS)
            continue;
        r->round[n] = (struct renewal){k, k->session, SKIPPED};
        k->renewal = &r->round[n++];
        TAILQ_REMOVE(&r->sessions, k, link);
        TAILQ_INSERT_TAIL(&r->sessions, k, link);
        if (n == ROUND_SESSIONS_MAX)
            break;
    }
    return n;
}

static void end_round(struct renewer *r, size_t n, int64_t sent_ms)
{
    for (struct renewal *renewal = r->round; renewal < r->round + n; renewal++) {
        struct keepalive *k = renewal->keepalive;
        if (k == NULL)
            continue;
        if (renewal->outcome == RENEWED && sent_ms > k->renewed_ms)
            k->renewed_ms = sent_ms;
        k->n_failures += renewal->outcome == GONE || renewal->outcome == FAILED;
        k->is_gone |= renewal->outcome == GONE;
        k->renewal = NULL;
    }
}

/* A thread cannot wait by the channel's clock. */
static void wait_for(struct renewer *r, int64_t ms)
{
    thread_wait_until(&r->thread, clock_monotonic_ms() + (uint64_t)(ms < r->ttl_ms ? ms : r->ttl_ms));
}

/* Under the lock, but for the renewals themselves. */
static void keep(struct renewer *r)
{
    int64_t now_ms = channel_now_ms(), first_ms = first_due_ms(r);
    if (now_ms < first_ms) {
        r->wake_ms = first_ms;
        wait_for(r, first_ms - now_ms);
        r->wake_ms = 0;
        return;
    }
    size_t n = begin_round(r, now_ms);
    thread_unlock(&r->thread);
    bool (*may_renew)(void) = renewal_condition;
    bool is_renewed = (may_renew == NULL || may_renew()) && renew(r, n);
    thread_lock(&r->thread);
    end_round(r, n, now_ms);
    if (!is_renewed && !r->thread.stopping)
        wait_for(r, r->ttl_ms / 50 > RETRY_MS_MIN ? r->ttl_ms / 50 : RETRY_MS_MIN);
}

static void *renewer_main(void *arg)
{
    struct renewer *r = arg;
    thread_lock(&r->thread);
    while (!r->thread.stopping)
        keep(r);
    thread_unlock(&r->thread);
    return NULL;
}

/* ---- The renewers of the process ---- */

static void lock(void)
{
    pthread_mutex_lock(&mutex);
}

static void unlock(void)
{
    pthread_mutex_unlock(&mutex);
}

/* The threads may have been changing their memory, so the child does not free it. */
static void in_child(void)
{
    for (struct renewer *r = LIST_FIRST(&renewers); r != NULL; r = LIST_NEXT(r, link))
        channel_abandon(&r->leader_conn.channel);
    LIST_INIT(&renewers);
    unlock();
}

static void watch_forks(void)
{
    pthread_atfork(lock, unlock, in_child);
}

static void renewer_free(struct renewer *r)
{
    thread_release(&r->thread);
    leader_conn_release(&r->leader_conn);
    explicit_bzero(&r->login, sizeof r->login);
    free(r);
}

static int find_or_start_renewer(const struct leader_conn *like, unsigned ttl_ms, struct renewer **ret)
{
    struct renewer *r;
    for (r = LIST_FIRST(&renewers); r != NULL; r = LIST_NEXT(r, link))
        if (r->leader_conn.group == like->group && r->ttl_ms == ttl_ms && strcmp(r->cluster, like->cluster) == 0 &&
            client_login_equal(&r->login, &like->login)) {
            *ret = r;
            return 0;
        }
    if ((r = calloc(1, sizeof *r)) == NULL)
        return CLIENT_ENOMEM;
    r->ttl_ms = ttl_ms;
    r->login = like->login;
    memcpy(r->cluster, like->cluster, sizeof r->cluster);
    leader_conn_init_like(&r->leader_conn, like);
    TAILQ_INIT(&r->sessions);
    thread_init(&r->thread);
    if (!thread_start(&r->thread, renewer_main, r)) {
        renewer_free(r);
        return CLIENT_EUNAVAILABLE;
    }
    LIST_INSERT_HEAD(&renewers, r, link);
    *ret = r;
    return 0;
}

/* ---- The owner ---- */

int keepalive_start(const struct leader_conn *like, uint64_t session, unsigned ttl_ms, int64_t renewed_ms,
                    struct keepalive **ret)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct renewer *r = NULL;
    struct keepalive *k = calloc(1, sizeof *k);
    if (k == NULL)
        return CLIENT_ENOMEM;
    pthread_once(&once, watch_forks);
    lock();
    int rc = find_or_start_renewer(like, ttl_ms, &r);
    if (rc == 0)
        r->n_sessions++;
    unlock();
    if (rc != 0) {
        free(k);
        return rc;
    }
    *k = (struct keepalive){.renewer = r, .session = session, .renewed_ms = renewed_ms};
    thread_lock(&r->thread);
    TAILQ_INSERT_HEAD(&r->sessions, k, link);
    if (due_ms(k) < r->wake_ms)
        thread_wake(&r->thread);
    thread_unlock(&r->thread);
    *ret = k;
    return 0;
}

void keepalive_stop(struct keepalive *k)
{
    if (k == NULL)
        return;
    struct renewer *r = k->renewer;
    thread_lock(&r->thread);
    TAILQ_REMOVE(&r->sessions, k, link);
    if (k->renewal != NULL)
        k->renewal->keepalive = NULL;
    thread_unlock(&r->thread);
    free(k);
    lock();
    bool was_last = --r->n_sessions == 0;
    if (was_last)
        LIST_REMOVE(r, link);
    unlock();
    if (was_last)
        renewer_free(r);
}

void keepalive_renewed(struct keepalive *k, int64_t sent_ms)
{
    thread_lock(&k->renewer->thread);
    if (sent_ms > k->renewed_ms)
        k->renewed_ms = sent_ms;
    thread_unlock(&k->renewer->thread);
}

uint64_t keepalive_failures(struct keepalive *k)
{
    if (k == NULL)
        return 0;
    thread_lock(&k->renewer->thread);
    uint64_t n = k->n_failures;
    thread_unlock(&k->renewer->thread);
    return n;
}

int64_t keepalive_left_ms(struct keepalive *k)
{
    thread_lock(&k->renewer->thread);
    int64_t left_ms = k->is_gone ? 0 : k->renewed_ms + k->renewer->ttl_ms - channel_now_ms();
    thread_unlock(&k->renewer->thread);
    return left_ms > 0 ? left_ms : 0;
}
