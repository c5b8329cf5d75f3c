/* keepalive.c - a session is due when at most a third of its TTL has passed since its last renewal. The owner's own writes count
 * as renewals, so a busy client sends none.
 * Invariant: during a round, a session's `slot` is the index of its reply, or NO_SLOT. */
#include "node/client/keepalive.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define RETRY_MS_MIN 20
#define RETRY_MS_MAX 200
#define EARLY_PARTS 12 /* A round includes the sessions that become due within this part of their TTL. */
#define LATE_MS 1000   /* Of a request. The heartbeat sends it earlier if a beat comes first. */
#define NO_SLOT SIZE_MAX

struct keepalive {
    LIST_ENTRY(keepalive) link;
    struct keepalives *set;
    uint64_t session;
    int64_t ttl_ms;
    int64_t renewed_ms; /* When the last renewal that succeeded was sent. */
    uint64_t n_failures;
    bool is_gone; /* A node has reported that the session has ended. */
    size_t slot;
    struct buf late;   /* See keepalive_send_later(). */
    int64_t late_ms;   /* When that request is due. */
    bool is_late_sent; /* In the current round. */
};

static bool (*_Atomic renewal_condition)(void);

void keepalive_renew_only_if(bool (*may_renew)(void))
{
    renewal_condition = may_renew;
}

static int64_t clamp(int64_t n, int64_t least, int64_t most)
{
    return n < least ? least : n > most ? most : n;
}

/* ---- The owner ---- */

struct keepalive *keepalive_start(struct keepalives *set, uint64_t session, unsigned ttl_ms, int64_t renewed_ms)
{
    struct keepalive *k = malloc(sizeof *k);
    if (k == NULL)
        return NULL;
    *k =
        (struct keepalive){.set = set, .session = session, .ttl_ms = ttl_ms, .renewed_ms = renewed_ms, .slot = NO_SLOT};
    pthread_mutex_lock(&set->mutex);
    LIST_INSERT_HEAD(&set->all, k, link);
    pthread_mutex_unlock(&set->mutex);
    return k;
}

void keepalive_stop(struct keepalive *k)
{
    if (k == NULL)
        return;
    pthread_mutex_lock(&k->set->mutex);
    LIST_REMOVE(k, link);
    pthread_mutex_unlock(&k->set->mutex);
    buf_release(&k->late);
    free(k);
}

void keepalive_send_later(struct keepalive *k, const struct client_request *request)
{
    pthread_mutex_lock(&k->set->mutex);
    buf_release(&k->late);
    if (request->argc > 0)
        leader_conn_encode(&k->late, request->argc, request->argv, request->lens);
    if (k->late.failed)
        buf_release(&k->late);
    k->late_ms = channel_now_ms() + LATE_MS;
    k->is_late_sent = false;
    pthread_mutex_unlock(&k->set->mutex);
}

void keepalive_renewed(struct keepalive *k, int64_t sent_ms)
{
    pthread_mutex_lock(&k->set->mutex);
    if (sent_ms > k->renewed_ms)
        k->renewed_ms = sent_ms;
    pthread_mutex_unlock(&k->set->mutex);
}

uint64_t keepalive_failures(struct keepalive *k)
{
    if (k == NULL)
        return 0;
    pthread_mutex_lock(&k->set->mutex);
    uint64_t n = k->n_failures;
    pthread_mutex_unlock(&k->set->mutex);
    return n;
}

int64_t keepalive_left_ms(struct keepalive *k)
{
    pthread_mutex_lock(&k->set->mutex);
    int64_t left_ms = k->is_gone ? 0 : k->renewed_ms + k->ttl_ms - channel_now_ms();
    pthread_mutex_unlock(&k->set->mutex);
    return left_ms > 0 ? left_ms : 0;
}

/* ---- The heartbeat ---- */

void keepalives_init(struct keepalives *set)
{
    pthread_mutex_init(&set->mutex, NULL);
    LIST_INIT(&set->all);
}

void keepalives_release(struct keepalives *set)
{
    pthread_mutex_destroy(&set->mutex);
}

/* What a renewal may need after an outage: a new connection, and a commit. */
static int64_t renewal_ms(const struct client_group *group)
{
    return 3 * client_group_latency_ms(group, LATENCY_ROUND_TRIP) + client_group_latency_ms(group, LATENCY_COMMIT);
}

/* A distant client begins earlier. It thus survives as long an outage as a nearby one, before its session ends or its
 * supervised command is stopped. */
static int64_t due_ms(const struct keepalive *k, int64_t lead_ms)
{
    int64_t at_ms = k->renewed_ms + clamp(k->ttl_ms / 3 - lead_ms, k->ttl_ms / 6, k->ttl_ms / 3);
    return k->is_gone ? INT64_MAX : k->late.len > 0 && k->late_ms < at_ms ? k->late_ms : at_ms;
}

int64_t keepalives_due_ms(struct keepalives *set, const struct client_group *group)
{
    int64_t first_ms = INT64_MAX, lead_ms = renewal_ms(group);
    pthread_mutex_lock(&set->mutex);
    for (const struct keepalive *k = LIST_FIRST(&set->all); k != NULL; k = LIST_NEXT(k, link))
        first_ms = due_ms(k, lead_ms) < first_ms ? due_ms(k, lead_ms) : first_ms;
    pthread_mutex_unlock(&set->mutex);
    return first_ms;
}

/* Returns the number of requests, and the shortest TTL. */
static size_t begin_round(struct keepalives *set, int64_t until_ms, int64_t lead_ms, struct buf *out,
                          int64_t *ret_ttl_ms)
{
    size_t n = 0;
    *ret_ttl_ms = UINT32_MAX;
    pthread_mutex_lock(&set->mutex);
    for (struct keepalive *k = LIST_FIRST(&set->all); k != NULL; k = LIST_NEXT(k, link)) {
        char session[24];
        k->slot = due_ms(k, lead_ms) <= until_ms + k->ttl_ms / EARLY_PARTS ? n++ : NO_SLOT;
        if (k->slot == NO_SLOT)
            continue;
        snprintf(session, sizeof session, "%" PRIu64, k->session);
        leader_conn_encode(out, 3, (const char *const[]){"SESSION", "KEEPALIVE", session}, NULL);
        k->is_late_sent = k->late.len > 0;
        if (k->is_late_sent) {
            buf_append(out, k->late.base, k->late.len);
            n++;
        }
        *ret_ttl_ms = k->ttl_ms < *ret_ttl_ms ? k->ttl_ms : *ret_ttl_ms;
    }
    pthread_mutex_unlock(&set->mutex);
    return n;
}

/* Applies and frees the replies, if there are any. Returns true if each session was renewed or has ended. */
static bool settle(struct keepalives *set, struct exchange *x)
{
    bool is_settled = x->conn != NULL;
    pthread_mutex_lock(&set->mutex);
    for (struct keepalive *k = LIST_FIRST(&set->all); k != NULL; k = LIST_NEXT(k, link)) {
        if (k->slot == NO_SLOT)
            continue;
        const struct resp_value *reply = x->conn != NULL ? x->replies[k->slot] : NULL;
        bool is_renewed = reply != NULL && reply->type != RESP_ERROR;
        if (is_renewed && x->conn->sent_ms > k->renewed_ms)
            k->renewed_ms = x->conn->sent_ms;
        if (is_renewed && k->is_late_sent)
            buf_release(&k->late);
        k->is_gone |= reply != NULL && leader_conn_reply_is(reply, "SESSIONEXPIRED");
        k->n_failures += !is_renewed || exchange_has_had_failures(x);
        is_settled &= is_renewed || k->is_gone;
    }
    pthread_mutex_unlock(&set->mutex);
    for (size_t i = 0; x->conn != NULL && i < x->request.n; i++)
        resp_value_free(x->replies[i]);
    return is_settled;
}

/* After a rejection, the round goes on only while another node may still confirm it. */
static bool run_round(struct keepalives *set, struct exchange *x, struct leader_conn *s, int *ret_node)
{
    for (;;) {
        while (exchange_step(x, s) == EXCHANGE_PENDING)
            ;
        bool is_logged_out = x->conn != NULL && leader_conn_reply_is(x->replies[0], "NOAUTH");
        if (settle(set, x)) {
            *ret_node = x->conn->node;
            cluster_pin_served(s);
            return true;
        }
        if (x->conn == NULL)
            return false;
        if (!is_logged_out || !exchange_log_in_again(x, s))
            exchange_retry(x, s);
        if (exchange_count_copies(s) == 0)
            return false;
    }
}

int64_t keepalives_renew(struct keepalives *set, struct leader_conn *s, int64_t until_ms, int *ret_node)
{
    bool (*may_renew)(void) = renewal_condition;
    struct buf out = {0};
    int64_t ttl_ms;
    size_t n = begin_round(set, until_ms, renewal_ms(s->group), &out, &ttl_ms);
    struct exchange x = {.kind = EXCHANGE_COMMIT,
                         .request = {buf_bytes(&out), n, .timeout_ms = (unsigned)ttl_ms},
                         .replies = calloc(n + 1, sizeof(struct resp_value *)),
                         .deadline_ms = channel_now_ms() + ttl_ms,
                         .is_repeatable = true};
    bool is_done = n == 0;
    if (!is_done && !out.failed && x.replies != NULL && (may_renew == NULL || may_renew())) {
        exchange_begin(&x, s);
        is_done = run_round(set, &x, s, ret_node);
        exchange_end(&x, s);
    }
    free(x.replies);
    buf_release(&out);
    return is_done ? 0 : channel_now_ms() + clamp(ttl_ms / 50, RETRY_MS_MIN, RETRY_MS_MAX);
}
