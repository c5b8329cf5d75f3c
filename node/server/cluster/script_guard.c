/* script_guard.c - see script_guard.h. Most runs take microseconds, so they send no frame. The CPU clock needs a
 * system call, so it is read at most once in SAMPLE_US. */
#include "node/server/cluster/cluster_internal.h"
#include "store/base/little.h"
#include "store/base/work.h"
#include <string.h>

#define FRAME_BYTES (16 + SCRIPT_SHA_LEN)
#define SAMPLE_US 2000
#define SLOW_US 100000
#define WAIT_US_MAX (REQUESTS_EXCUSE_MS_MAX * 1000ull) /* After that, the requests behind the script would fail. */

/* ---- Announcements ---- */

static void send_to_peers(struct cluster *c, bool is_running)
{
    struct replica_status s;
    uint8_t frame[FRAME_BYTES];
    replica_status(c->replica, &s);
    little_put_u64(frame, is_running);
    little_put_u64(frame + 8, s.role == REPLICA_LEADER ? s.term : 0);
    memcpy(frame + 16, c->script_guard.running.sha, SCRIPT_SHA_LEN);
    for (size_t i = 0; i < s.n_members; i++)
        if (s.members[i].member.id != c->id && s.members[i].link_up)
            replica_send(c->replica, s.members[i].member.id, PEER_SCRIPT, frame, sizeof frame, NULL, 0);
    c->owner.flush_links(c->owner.ctx);
    c->script_guard.is_announced = is_running;
}

void script_guard_announce(struct cluster *c)
{
    if (c->script_guard.running.serial % 2 == 1 && !c->script_guard.is_announced)
        send_to_peers(c, true);
}

static void update_earliest_run(struct cluster *c)
{
    const struct announced_run *runs = c->script_guard.announced;
    uint64_t *earliest_ms = &c->for_requests.script_begun_ms;
    *earliest_ms = 0;
    for (const struct announced_run *r = runs; r < runs + SCRIPT_GUARD_RUNS; r++)
        if (r->peer != 0 && !r->is_lost && (*earliest_ms == 0 || r->heard_ms < *earliest_ms))
            *earliest_ms = r->heard_ms;
}

void script_guard_receive(struct cluster *c, uint64_t from, const uint8_t *payload, size_t len)
{
    struct announced_run *runs = c->script_guard.announced, *oldest = runs;
    if (len != FRAME_BYTES)
        return;
    for (struct announced_run *r = runs; r < runs + SCRIPT_GUARD_RUNS; r++) {
        if (r->peer == from && !r->is_lost)
            requests_excuse(c->requests, r->heard_ms, cluster_now_ms(c));
        if (r->peer == from && (!r->is_lost || memcmp(r->sha, payload + 16, SCRIPT_SHA_LEN) == 0))
            *r = (struct announced_run){0};
        if (r->heard_ms < oldest->heard_ms)
            oldest = r;
    }
    if (little_u64(payload) != 0) {
        *oldest = (struct announced_run){.peer = from,
                                         .term = little_u64(payload + 8),
                                         .heard_ms = cluster_now_ms(c),
                                         .is_lost = !replica_link_up(c->replica, from)};
        memcpy(oldest->sha, payload + 16, SCRIPT_SHA_LEN);
    }
    update_earliest_run(c);
}

void script_guard_link_down(struct cluster *c, uint64_t peer)
{
    for (size_t i = 0; i < SCRIPT_GUARD_RUNS; i++)
        c->script_guard.announced[i].is_lost |= c->script_guard.announced[i].peer == peer;
    update_earliest_run(c);
}

/* A leader that hangs keeps its links, but loses its term. */
static bool is_blocked(void *ctx, const char *sha)
{
    const struct cluster *c = ctx;
    const struct announced_run *runs = c->script_guard.announced;
    for (const struct announced_run *r = runs; r < runs + SCRIPT_GUARD_RUNS; r++)
        if (r->peer != 0 && (sha == NULL || memcmp(r->sha, sha, SCRIPT_SHA_LEN) == 0) &&
            (r->is_lost || (r->term != 0 && r->term < replica_term(c->replica))) &&
            cluster_now_ms(c) < r->heard_ms + SCRIPT_GUARD_BLOCK_MS)
            return true;
    return false;
}

/* ---- What the store calls ---- */

static uint64_t sha_hash(const struct script_guard *g)
{
    return little_u64((const uint8_t *)g->running.sha) * 0x9e3779b97f4a7c15u >> 16;
}

/* Returns whether the last sample was too old. */
static bool sample(struct cluster *c, uint64_t now_us)
{
    struct script_guard *g = &c->script_guard;
    if (g->sampled_us != 0 && now_us < g->sampled_us + SAMPLE_US)
        return false;
    g->sampled_us = now_us;
    g->sampled_cpu_us = c->owner.cpu_us(c->owner.ctx);
    return true;
}

static void on_begin(void *ctx, const char *sha, bool runs)
{
    struct cluster *c = ctx;
    struct script_guard *g = &c->script_guard;
    memcpy(g->running.sha, sha, SCRIPT_SHA_LEN);
    g->running.serial++;
    g->runs = runs;
    listeners_begin_count(&c->listeners, true);
    if (g->proven[sha_hash(g) % SCRIPT_GUARD_PROVEN] != sha_hash(g))
        script_guard_announce(c);
    g->begun_us = cluster_now_us(c);
    sample(c, g->begun_us);
    g->cpu_begun_us = g->sampled_cpu_us + (g->begun_us - g->sampled_us);
}

/* The script's CPU time at the last sample. It may lack up to SAMPLE_US, but never includes other work. */
static uint64_t script_cpu_us(const struct script_guard *g)
{
    return g->sampled_cpu_us > g->cpu_begun_us ? g->sampled_cpu_us - g->cpu_begun_us : 0;
}

static bool on_is_stalled(void *ctx)
{
    const struct script_guard *g = &((struct cluster *)ctx)->script_guard;
    return g->sampled_us > g->begun_us + script_cpu_us(g) + WAIT_US_MAX;
}

static uint64_t on_cpu_work(void *ctx)
{
    struct cluster *c = ctx;
    struct script_guard *g = &c->script_guard;
    if (sample(c, cluster_now_us(c))) {
        if (g->sampled_us >= g->begun_us + SLOW_US)
            script_guard_announce(c);
        if (script_cpu_us(g) / 1000 <= (uint64_t)g->timeout_ms * SCRIPT_TIME_FACTOR_MAX && !on_is_stalled(c))
            g->running.progress++;
    }
    return script_cpu_us(g) * (WORK_COMMAND_MAX / 1000) / g->timeout_ms;
}

static void on_end(void *ctx)
{
    struct cluster *c = ctx;
    struct script_guard *g = &c->script_guard;
    if (g->runs)
        g->proven[sha_hash(g) % SCRIPT_GUARD_PROVEN] = sha_hash(g);
    g->running.serial++;
    if (!g->is_announced)
        return;
    send_to_peers(c, false);
    requests_excuse(c->requests, g->begun_us / 1000, cluster_now_us(c) / 1000);
}

static uint32_t on_count_subscribers(void *ctx, struct bytes channel, bool is_shard)
{
    const struct feed *feed = &((struct cluster *)ctx)->listeners.feed;
    return feed->receivers(feed->ctx, channel, is_shard);
}

static bool on_ask(void *ctx, struct bytes rights, const struct bytes *args, size_t n, struct outcome_buf *out)
{
    const struct script_guard *g = &((struct cluster *)ctx)->script_guard;
    if (g->ask != NULL)
        g->ask(g->ask_ctx, rights, args, n, out);
    return g->ask != NULL;
}

static uint64_t on_wall_us(void *ctx)
{
    return unix_time_for_scripts_us(ctx);
}

void script_guard_open(struct cluster *c, unsigned timeout_ms)
{
    struct script_guard *g = &c->script_guard;
    g->timeout_ms = timeout_ms;
    g->node = (struct script_node){.ctx = c,
                                   .is_blocked = is_blocked,
                                   .begin = on_begin,
                                   .cpu_work = on_cpu_work,
                                   .is_stalled = on_is_stalled,
                                   .end = on_end,
                                   .count_subscribers = on_count_subscribers,
                                   .ask = on_ask,
                                   .wall_us = on_wall_us};
    store_use_script_node(c->store, &g->node);
}
