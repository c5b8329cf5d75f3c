/* time_jumps.c - a jump passes housekeeping timers in one go, and they run late. Clients cannot act during a jump, so
 * the node extends their leases before it, and renews their sessions after it.
 *
 * The node cannot know whether a worker is still starting or will never come. Such doubts therefore delay a jump until
 * they have stayed the same for some real time. */
#include "node/server/cluster/cluster_internal.h"
#include "node/server/requests/request.h"
#include "store/base/little.h"
#include "store/jobs/pending_work.h"
#include "store/store_inspect.h"

#define OFFER_WAIT_MS 2000
#define SIGNAL_WAIT_MS 2000
#define WORKER_WAIT_MS 10000
#define ORPHAN_MS_MAX 60000 /* A disconnected session with more time left is not that of a crashed worker. */

struct survey {
    struct cluster *cluster;
    const struct time_jump *jump;
    struct pending_work work;
    int64_t ms;
    struct buf batch;
    uint32_t n_commands;
};

static void read_work(struct op_context *cx, void *ctx)
{
    struct survey *s = ctx;
    const struct request *r;
    struct bytes key;
    unsigned database;
    pending_work_read(cx, &s->work);
    for (size_t at = 0; at < s->jump->blocked.len; at += sizeof r) {
        memcpy(&r, s->jump->blocked.base + at, sizeof r);
        if (r->wait == WAITS_FOR_ELEMENT)
            pending_work_add_waiter(cx, &s->work, r->token);
        else if (key_waiters_key_of(&s->cluster->listeners.key_waiters, r, &database, &key))
            pending_work_add_awaited_key(cx, &s->work, database, key);
    }
}

static bool is_recent(const struct cluster *c, struct jump_delay *delay, uint64_t what, uint64_t wait_ms)
{
    if (delay->what != what)
        *delay = (struct jump_delay){what, timekeeping_now_ms(c)};
    return what != 0 && timekeeping_now_ms(c) < delay->since_ms + wait_ms;
}

static bool must_wait(struct cluster *c, const struct time_jump *j, const struct pending_work *p, bool ends_orphan)
{
    struct time_jumps *t = &c->manual.jumps;
    bool has_few_workers = p->n_idle_workers < t->n_workers && p->attempts == 0;
    bool for_offer = is_recent(c, &t->offers, p->offers, OFFER_WAIT_MS);
    bool for_signal = is_recent(c, &t->signals, p->signals, SIGNAL_WAIT_MS);
    bool for_worker = is_recent(c, &t->workers, has_few_workers, WORKER_WAIT_MS);
    /* A client that only awaits work may be the test itself, or a worker whose test is about to send a signal. */
    bool is_awaited = p->awaits_result || (p->awaits_work && t->n_workers == 0 && !for_signal);
    return p->attempts != 0 || (!j->is_requested && !is_awaited) || (!ends_orphan && (for_offer || for_worker));
}

static void add_extensions(struct op_context *cx, void *ctx)
{
    struct survey *s = ctx;
    s->n_commands = pending_work_extend_leases(cx, &s->work, s->ms, &s->batch);
}

/* An entry gets its time when it is proposed, and the expiries of the jump are proposed after the renewals. */
static void jump(struct cluster *c, struct survey *s, uint64_t now_ms)
{
    struct buf renewals = {0};
    struct bytes sessions = s->work.connected;
    batch_begin(&s->batch, 0, 0, 0);
    if (store_inspect(c->store, now_ms, add_extensions, s) == 0 && s->n_commands > 0)
        cluster_propose(c, &s->batch, s->n_commands);
    manual_clock_jump(c, (uint64_t)s->ms);
    batch_begin(&renewals, 0, 0, 0);
    for (size_t at = 0; at < sessions.len; at += sizeof(uint64_t))
        command_add(&renewals, OP_SESSION_KEEPALIVE, 0, (int64_t[]){(int64_t)little_u64(sessions.base + at)}, 1, NULL,
                    0);
    cluster_propose(c, &renewals, (uint32_t)(sessions.len / sizeof(uint64_t)));
    buf_release(&s->batch);
    buf_release(&renewals);
}

int64_t time_jumps_try(struct cluster *c, const struct time_jump *j)
{
    struct survey s = {.cluster = c, .jump = j, .work.connected = buf_bytes(&j->sessions)};
    uint64_t now_ms = manual_clock_now_ms(c);
    if (j->sessions.failed || j->blocked.failed || !manual_clock_is_idle(c) ||
        store_inspect(c->store, now_ms, read_work, &s) != 0)
        return TIME_JUMP_NOT_YET;
    bool ends_orphan = s.work.orphan_ms == s.work.next_ms && s.work.next_ms <= (int64_t)now_ms + ORPHAN_MS_MAX &&
                       (s.work.has_lost_worker || !j->is_requested);
    bool has_to_wait = must_wait(c, j, &s.work, ends_orphan);
    if (!j->is_requested && s.work.next_ms == ROW_NO_EXPIRY)
        return TIME_JUMP_NO_TIMER;
    s.ms = s.work.next_ms - (int64_t)now_ms;
    if (has_to_wait || s.ms <= 0)
        return TIME_JUMP_NOT_YET;
    if (j->is_requested && ends_orphan) { /* A crash must not use up the time that was meant for the run's timers. */
        jump(c, &s, now_ms);
        return TIME_JUMP_NOT_YET;
    }
    if (s.ms > j->max_ms)
        s.ms = j->max_ms;
    if (s.ms > 0)
        jump(c, &s, now_ms);
    return s.ms;
}
