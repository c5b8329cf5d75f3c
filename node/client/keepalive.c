/* keepalive.c - a renewal when a third of the session's time has passed since the last, and after a failure again and
 * again. Renewals by the owner's own commands count, so a busy client sends none of these. Invariants: everything from
 * `thread` on is under its lock; the connection is the thread's alone. */
#include "node/client/keepalive.h"
#include "store/base/clock.h"
#include "store/base/thread.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define KEEPALIVE_RETRY_MS_MIN 20
#define KEEPALIVE_ATTEMPT_MS_MAX 1000

struct keepalive {
    struct leader_conn leader_conn;
    char session[24];
    unsigned ttl_ms;

    struct thread thread;
    int64_t renewed_ms; /* When the last renewal that was answered was sent. */
    uint64_t n_failures;
    bool gone; /* A node has said that there is no such session any more. */
};

enum renewal { RENEWED, GONE, FAILED, SKIPPED };

static bool (*_Atomic renewal_condition)(void);

void keepalive_renew_only_if(bool (*may_renew)(void))
{
    renewal_condition = may_renew;
}

static enum renewal judge(const struct resp_value *reply)
{
    if (leader_conn_reply_is(reply, "SESSIONEXPIRED"))
        return GONE;
    return reply->type == RESP_ERROR ? FAILED : RENEWED;
}

/* One attempt at one node. */
static enum renewal renew(struct keepalive *k)
{
    const char *const request[] = {"SESSION", "KEEPALIVE", k->session};
    struct resp_value *reply = NULL;
    struct buf out = {0};
    unsigned third = k->ttl_ms / 3;
    int64_t deadline_ms = channel_now_ms() + (third < KEEPALIVE_ATTEMPT_MS_MAX ? third : KEEPALIVE_ATTEMPT_MS_MAX);
    int rc = leader_conn_open(&k->leader_conn, deadline_ms);
    if (rc == 0) {
        leader_conn_encode(&out, 3, request, NULL);
        rc = out.failed ? CHANNEL_ENOMEM : channel_send(&k->leader_conn.channel, out.text, out.len, deadline_ms);
    }
    if (rc == 0)
        rc = channel_receive(&k->leader_conn.channel, deadline_ms, &reply);
    buf_release(&out);
    enum renewal result = rc == 0 ? judge(reply) : FAILED;
    resp_value_free(reply);
    if (result == FAILED)
        leader_conn_move_on(&k->leader_conn, rc != 0);
    else
        leader_conn_served(&k->leader_conn);
    return result;
}

/* A thread cannot wait by the channel's clock. */
static void wait_until(struct keepalive *k, int64_t ms)
{
    int64_t left_ms = ms - channel_now_ms();
    thread_wait_until(&k->thread, clock_monotonic_ms() + (left_ms < 0 ? 0 : (uint64_t)left_ms));
}

/* Under the lock, but for the renewal itself. */
static void keep(struct keepalive *k)
{
    unsigned retry_ms = k->ttl_ms / 50 > KEEPALIVE_RETRY_MS_MIN ? k->ttl_ms / 50 : KEEPALIVE_RETRY_MS_MIN;
    int64_t now = channel_now_ms(), next = k->renewed_ms + k->ttl_ms / 3;
    if (now < next) {
        wait_until(k, next);
        return;
    }
    thread_unlock(&k->thread);
    bool (*may_renew)(void) = renewal_condition;
    enum renewal result = may_renew == NULL || may_renew() ? renew(k) : SKIPPED;
    thread_lock(&k->thread);
    if (result == RENEWED && now > k->renewed_ms)
        k->renewed_ms = now;
    k->n_failures += result == GONE || result == FAILED;
    k->gone = k->gone || result == GONE;
    if ((result == FAILED || result == SKIPPED) && !k->thread.stopping)
        wait_until(k, channel_now_ms() + retry_ms);
}

static void *keepalive_main(void *arg)
{
    struct keepalive *k = arg;
    thread_lock(&k->thread);
    while (!k->thread.stopping && !k->gone)
        keep(k);
    thread_unlock(&k->thread);
    return NULL;
}

int keepalive_start(const struct leader_conn *like, uint64_t session, unsigned ttl_ms, int64_t renewed_ms,
                    struct keepalive **ret)
{
    struct keepalive *k = calloc(1, sizeof *k);
    if (k == NULL)
        return CLIENT_ENOMEM;
    thread_init(&k->thread);
    snprintf(k->session, sizeof k->session, "%llu", (unsigned long long)session);
    k->ttl_ms = ttl_ms;
    k->renewed_ms = renewed_ms;
    leader_conn_init_like(&k->leader_conn, like);
    if (!thread_start(&k->thread, keepalive_main, k)) {
        keepalive_stop(k);
        return CLIENT_EUNAVAILABLE;
    }
    *ret = k;
    return 0;
}

void keepalive_stop(struct keepalive *k)
{
    if (k == NULL)
        return;
    thread_release(&k->thread);
    leader_conn_release(&k->leader_conn);
    free(k);
}

void keepalive_abandon(struct keepalive *k)
{
    if (k != NULL && k->leader_conn.channel.fd >= 0)
        close(k->leader_conn.channel.fd);
}

void keepalive_renewed(struct keepalive *k, int64_t sent_ms)
{
    thread_lock(&k->thread);
    if (sent_ms > k->renewed_ms)
        k->renewed_ms = sent_ms;
    thread_unlock(&k->thread);
}

uint64_t keepalive_failures(struct keepalive *k)
{
    if (k == NULL)
        return 0;
    thread_lock(&k->thread);
    uint64_t n = k->n_failures;
    thread_unlock(&k->thread);
    return n;
}

int64_t keepalive_left_ms(struct keepalive *k)
{
    thread_lock(&k->thread);
    int64_t left_ms = k->gone ? 0 : k->renewed_ms + k->ttl_ms - channel_now_ms();
    thread_unlock(&k->thread);
    return left_ms > 0 ? left_ms : 0;
}
