/* localnode.c - two queues of encoded commands; each command becomes a batch of its own when its turn comes. */
#include "tests/support/localnode.h"
#include "tests/support/leader_apply.h"
#include "node/server/cluster/manual_clock.h"
#include "node/server/requests/barriers.h"
#include "node/server/cluster/compare.h"
#include "node/server/cluster/member_changes.h"
#include "node/server/cluster/tokens.h"
#include "node/server/conn/conn.h"
#include "node/server/events/listeners.h"
#include "node/server/events/lock_waiters.h"
#include "node/server/commands/scripts.h"
#include "node/server/member/onlooker.h"
#include "node/server/member/client_frames.h"
#include "node/server/member/refused_peers.h"
#include "node/server/member/saver.h"
#include "node/server/member/scrubber.h"
#include "store/ops/op_table.h"
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LOCALNODE_LATE_MS 60000
#define LOCALNODE_HISTORY_BYTES (1u << 20)

struct pending {
    struct conn *conn;
    uint8_t *command;
    size_t len;
    struct pending *next;
};

struct queue {
    struct pending *first, **last;
    size_t n;
    struct buf gather;
};

struct node {
    uv_loop_t *loop;
    const struct config *config;
    struct store *store;
    struct localnode_knobs knobs;
    struct queue writes, reads;
    struct lock_waiters lock_waiters;
    struct listeners listeners;
    uint64_t clock_ms, index, seq;
    uv_idle_t work; /* Active while there is something to answer. */
    bool drained;
    bool reading; /* A read is being answered. */
};

/* To connections both are opaque, and here they are one. */
struct requests *node_requests(const struct node *n)
{
    return (struct requests *)(uintptr_t)n;
}

static struct node *node_of(const struct requests *q)
{
    return (struct node *)(uintptr_t)q;
}

static void queue_init(struct queue *q)
{
    q->last = &q->first;
}

static struct pending *queue_pop(struct queue *q)
{
    struct pending *p = q->first;
    assert(p != NULL);
    q->first = p->next;
    if (q->first == NULL)
        q->last = &q->first;
    q->n--;
    return p;
}

static void pending_free(struct pending *p)
{
    conn_unref(p->conn);
    free(p->command);
    free(p);
}

/* ---- Applying ---- */

static void apply(struct node *n, uint64_t origin, const uint8_t *commands, size_t len, uint32_t count,
                  struct outcome_buf *out)
{
    struct buf batch = {0};
    enum store_applied applied;
    if (len > 0 && store_level(n->store) < LEVEL_NEWEST)
        apply(n, 0, commands, 0, 0, out);
    batch_begin(&batch, origin, 1, origin != 0 ? ++n->seq : 0);
    if (store_level(n->store) < LEVEL_NEWEST)
        batch_set_level(batch.base, LEVEL_NEWEST);
    batch.base = realloc(batch.base, batch.len + len);
    assert(batch.base != NULL);
    memcpy(batch.base + batch.len, commands, len);
    batch.len += len;
    batch_set_count(batch.base, count);
    batch_set_value_max(batch.base, n->config->max_value_bytes);
    batch_stamp(batch.base, n->clock_ms);
    listeners_begin(&n->listeners);
    int rc = leader_apply(n->store, ++n->index, 1, batch.base, batch.len, out, &applied);
    listeners_end(&n->listeners, 0);
    assert(rc == 0 && applied == STORE_APPLIED);
    buf_release(&batch);
}

/* What a leader does in time: name what is due. */
static void expire(struct node *n)
{
    while (store_next_due_ms(n->store) <= n->clock_ms) {
        struct buf due = {0};
        struct outcome_buf out = {0};
        uint32_t count = store_due(n->store, n->clock_ms, 1000, &due);
        if (count == 0) {
            buf_release(&due);
            return;
        }
        apply(n, 0, due.base, due.len, count, &out);
        buf_release(&due);
        outcome_buf_release(&out);
    }
}

static void read_one(struct node *n, const uint8_t *command, size_t len, struct outcome_buf *out)
{
    size_t used;
    int rc = store_read(n->store, command, len, n->clock_ms, out, &used);
    assert(rc == 0 && used == len);
}

void localnode_answer(struct node *n, bool writes)
{
    struct pending *p = queue_pop(writes ? &n->writes : &n->reads);
    struct outcome_buf out = {0};
    n->clock_ms += n->knobs.step_ms;
    expire(n);
    n->reading = !writes;
    if (writes)
        apply(n, n->config->node_id, p->command, p->len, 1, &out);
    else
        read_one(n, p->command, p->len, &out);
    struct outcome o;
    bool waits = outcome_next(out.base, out.len, &o) > 0 && o.tag == OUTCOME_LATER;
    if (waits && !writes)
        key_waiters_add(&n->listeners.key_waiters, conn_ref(p->conn), &o, uv_now(n->loop));
    else if (waits)
        lock_waiters_add(&n->lock_waiters, conn_ref(p->conn), &o, uv_now(n->loop) + LOCALNODE_LATE_MS);
    else
        conn_calls.answer(p->conn, out.base, out.len);
    outcome_buf_release(&out);
    pending_free(p);
}

void localnode_fail(struct node *n, bool writes, enum request_failure why)
{
    struct pending *p = queue_pop(writes ? &n->writes : &n->reads);
    conn_calls.fail(p->conn, why);
    pending_free(p);
}

static void on_work(uv_idle_t *handle)
{
    struct node *n = handle->data;
    while (n->writes.n > 0 && !n->knobs.hold_writes)
        localnode_answer(n, true);
    while (n->reads.n > 0 && !n->knobs.hold_reads)
        localnode_answer(n, false);
    uv_idle_stop(&n->work);
}

/* ---- Who waits for a lock ---- */

static void on_event(void *ctx, const struct store_event *event)
{
    struct node *n = ctx;
    lock_waiters_changed(&n->lock_waiters, event);
}

static void leave(void *ctx, struct bytes name, uint64_t session, uint64_t token)
{
    struct node *n = ctx;
    struct buf command = {0};
    struct outcome_buf out = {0};
    const int64_t nums[] = {(int64_t)session, (int64_t)token};
    if (name.len == 0)
        command_add(&command, OP_WAIT_LEAVE, 0, nums + 1, 1, NULL, 0);
    else
        command_add(&command, OP_LOCK_LEAVE, 0, nums, 2, &name, 1);
    apply(n, 0, command.base, command.len, 1, &out);
    buf_release(&command);
    outcome_buf_release(&out);
}

static void leave_as_stray(void *ctx, struct bytes name, uint64_t session, uint64_t token, uint64_t version)
{
    struct node *n = ctx;
    struct buf command = {0};
    struct outcome_buf out = {0};
    const int64_t nums[] = {(int64_t)session, (int64_t)token, (int64_t)version};
    command_add(&command, OP_ONCE_LEAVE, 0, nums, 3, &name, 1);
    apply(n, 0, command.base, command.len, 1, &out);
    buf_release(&command);
    outcome_buf_release(&out);
}

void requests_gone(struct requests *q, struct conn *c)
{
    struct node *n = node_of(q);
    lock_waiters_gone(&n->lock_waiters, c);
    key_waiters_gone(&n->listeners.key_waiters, c);
}

bool requests_unblock(struct requests *q, struct conn *c, bool with_error)
{
    struct node *n = node_of(q);
    return lock_waiters_unblock(&n->lock_waiters, c, with_error) ||
           key_waiters_unblock(&n->listeners.key_waiters, c, with_error);
}

size_t requests_n_waiting(const struct requests *q)
{
    const struct node *n = node_of(q);
    return n->lock_waiters.by_token.n + n->listeners.key_waiters.by_conn.n;
}

/* ---- requests.h ---- */

struct buf *requests_write_buf(struct requests *q)
{
    struct node *n = node_of(q);
    n->writes.gather.failed = 0; /* As in requests.c: the next command may find memory. */
    return &n->writes.gather;
}

struct buf *requests_read_buf(struct requests *q)
{
    struct node *n = node_of(q);
    n->reads.gather.failed = 0;
    return &n->reads.gather;
}

static int take_in(struct node *n, struct queue *q, struct conn *c, long at, int refusal)
{
    struct pending *p = calloc(1, sizeof *p);
    assert(at == 0 && p != NULL && !q->gather.failed);
    if (refusal != 0) {
        q->gather.len = 0;
        free(p);
        return refusal;
    }
    p->conn = conn_ref(c);
    p->len = q->gather.len;
    p->command = malloc(p->len);
    assert(p->command != NULL);
    memcpy(p->command, q->gather.base, p->len);
    q->gather.len = 0;
    *q->last = p;
    q->last = &p->next;
    q->n++;
    uv_idle_start(&n->work, on_work);
    return 0;
}

static void take(void *ctx, struct conn *conn, uint64_t token)
{
    struct node *n = ctx;
    const int64_t num = (int64_t)token;
    long at = command_add(requests_write_buf(node_requests(n)), OP_WAIT_TAKE, 0, &num, 1, NULL, 0);
    int rc = take_in(n, &n->writes, conn, at, 0);
    assert(rc == 0);
    conn_unref(conn);
}

size_t requests_share(const struct requests *q)
{
    const struct node *n = node_of(q);
    return n->knobs.share != 0 ? n->knobs.share : SIZE_MAX;
}

struct exceeded_quota requests_exceeded_quota(const struct requests *q)
{
    (void)q;
    return (struct exceeded_quota){0};
}

bool requests_have_room(const struct requests *q)
{
    const struct node *n = node_of(q);
    return n->knobs.refuse_writes != REQUESTS_EFLOODED;
}

bool requests_is_diverged(const struct requests *q)
{
    (void)q;
    return false;
}

bool requests_stuck(const struct requests *q)
{
    const struct node *n = node_of(q);
    return n->knobs.stuck;
}

bool requests_are_deferred(const struct requests *q)
{
    (void)q;
    return false;
}

int requests_write(struct requests *q, struct conn *c, long at, uint64_t deadline_ms)
{
    struct node *n = node_of(q);
    n->knobs.deadline_ms = deadline_ms;
    return take_in(n, &n->writes, c, at, n->knobs.refuse_writes);
}

int requests_read(struct requests *q, struct conn *c, long at, uint64_t deadline_ms)
{
    struct node *n = node_of(q);
    (void)deadline_ms;
    assert(!op_is_write(command_op_at(n->reads.gather.base + at, n->reads.gather.len - (size_t)at)));
    return take_in(n, &n->reads, c, at, n->knobs.refuse_reads);
}

int requests_read_local(struct requests *q, struct conn *c, long at)
{
    struct node *n = node_of(q);
    struct outcome_buf out = {0};
    assert(at == 0);
    read_one(n, n->reads.gather.base, n->reads.gather.len, &out);
    n->reads.gather.len = 0;
    struct outcome o;
    if (outcome_next(out.base, out.len, &o) > 0 && o.tag == OUTCOME_LATER)
        key_waiters_add(&n->listeners.key_waiters, conn_ref(c), &o, uv_now(n->loop));
    else
        conn_calls.answer(c, out.base, out.len);
    outcome_buf_release(&out);
    return 0;
}

uint64_t requests_now_us(const struct requests *q)
{
    (void)q;
    return uv_hrtime() / 1000;
}

/* A held write is one for which the leader's disk is waited for; a held read waits for its round. */
void requests_phases(struct requests *q, uint64_t begun_us, struct phases *ret)
{
    const struct node *n = node_of(q);
    *ret = (struct phases){{0}};
    ret->us[n->reading ? PHASE_ROUND : PHASE_SYNC] = requests_now_us(q) - begun_us;
}

/* This node applies a write before it answers, and a held read runs when it is answered. */
bool requests_answering_write(const struct requests *q, uint64_t *ret_seq, uint32_t *ret_position)
{
    (void)q;
    (void)ret_seq;
    (void)ret_position;
    return false;
}

bool requests_answering_fresh_read(const struct requests *q)
{
    return node_of(q)->reading;
}

/* ---- node.h ---- */

struct node *localnode_open(uv_loop_t *loop, const struct config *config, const char *dir)
{
    static const uint8_t cluster_id[STORE_CLUSTER_ID_BYTES] = "localnode";
    char error[256];
    struct node *n = calloc(1, sizeof *n);
    assert(n != NULL);
    struct store_options options = {
        .dir = dir,
        .script_host = &scripts_host,
        .cluster_id = cluster_id,
        .cache_bytes = 64u << 20,
        .checkpoint_bytes = 64u << 20,
    };
    int rc = store_open(&options, error, &n->store);
    if (rc != 0)
        fprintf(stderr, "localnode: %s\n", error);
    assert(rc == 0);
    n->loop = loop;
    n->config = config;
    n->index = store_applied(n->store);
    n->clock_ms = store_clock_ms(n->store);
    listeners_init(&n->listeners, n->store, &conn_calls);
    listeners_keep(&n->listeners, LOCALNODE_HISTORY_BYTES, LOCALNODE_HISTORY_BYTES);
    lock_waiters_init(
        &n->lock_waiters, n->store,
        &(struct lock_waiters){.conns = &conn_calls, .leave = leave, .take = take, .stray = leave_as_stray, .ctx = n});
    store_on_event(n->store, on_event, n);
    n->knobs = (struct localnode_knobs){.step_ms = 2, .is_leader = true, .leader = config->node_id};
    queue_init(&n->writes);
    queue_init(&n->reads);
    uv_idle_init(loop, &n->work);
    n->work.data = n;
    return n;
}

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

void localnode_close(struct node *n)
{
    while (n->writes.n > 0)
        localnode_fail(n, true, REQUEST_STOPPING);
    while (n->reads.n > 0)
        localnode_fail(n, false, REQUEST_STOPPING);
    lock_waiters_release(&n->lock_waiters);
    listeners_release(&n->listeners);
    buf_release(&n->writes.gather);
    buf_release(&n->reads.gather);
    assert(store_check_invariants(n->store) == NULL);
    store_abandon(n->store);
    uv_close((uv_handle_t *)&n->work, on_closed);
}

struct localnode_knobs *localnode_knobs(struct node *n)
{
    uv_idle_start(&n->work, on_work); /* What is held may be let go now. */
    return &n->knobs;
}

size_t localnode_n_writes(const struct node *n)
{
    return n->writes.n;
}

size_t localnode_n_reads(const struct node *n)
{
    return n->reads.n;
}

void localnode_advance_ms(struct node *n, uint64_t ms)
{
    n->clock_ms += ms;
    expire(n);
}

void node_drain(struct node *n, void (*on_drained)(void *ctx), void *ctx)
{
    n->drained = true;
    on_drained(ctx);
}

uv_loop_t *node_loop(const struct node *n)
{
    return n->loop;
}

bool node_seek(struct node *n, uint64_t id, const char *address)
{
    (void)n;
    (void)id;
    (void)address;
    return false;
}

/* Always at work, so that nobody waits for it. */
struct saver *node_saver(struct node *n)
{
    static const struct config nowhere = {.data_dir = "/dev/null"};
    static struct saver saver = {.config = &nowhere, .state = SAVER_ASKED, .kind = SAVER_FETCHED, .id = UINT64_MAX};
    (void)n;
    return &saver;
}

bool node_user(const struct node *n, struct bytes name, struct user *ret)
{
    return store_user(n->store, name, ret);
}

void node_each_user(const struct node *n, void (*each)(void *ctx, struct bytes name, const struct user *u), void *ctx)
{
    store_each_user(n->store, each, ctx);
}

bool node_knows_users(const struct node *n)
{
    (void)n;
    return true;
}

void node_set_password(struct node *n, const char *hash)
{
    (void)n;
    (void)hash;
}

unsigned node_inherited(const struct node *n)
{
    (void)n;
    return 0;
}

const char *node_inherited_password(const struct node *n)
{
    (void)n;
    return NULL;
}

const char *node_missing_setting(const struct node *n)
{
    (void)n;
    return NULL;
}

uint64_t node_asks_certificates_since_ms(const struct node *n)
{
    (void)n;
    return UINT64_MAX;
}

unsigned node_level(const struct node *n)
{
    (void)n;
    return LEVEL_NEWEST;
}

uint64_t node_level_holder(const struct node *n)
{
    (void)n;
    return 0;
}

void node_limit_values(struct node *n, size_t bytes)
{
    (void)n;
    (void)bytes;
}

void node_limit_data(struct node *n, uint64_t quota_bytes)
{
    (void)n;
    (void)quota_bytes;
}

void node_limit_level(struct node *n, unsigned most)
{
    (void)n;
    (void)most;
}

const struct config *node_config(const struct node *n)
{
    return n->config;
}

uint64_t node_now_ms(const struct node *n)
{
    return uv_now(n->loop);
}

void node_keep_alive(struct node *n)
{
    (void)n; /* It has no peers. */
}

static void put_member(struct node_status *s, uint64_t id, uint64_t match)
{
    struct node_member *m = &s->members[s->n_members++];
    m->id = id;
    snprintf(m->peer_address, sizeof m->peer_address, "10.0.0.%u:7501", (unsigned)id);
    snprintf(m->client_address, sizeof m->client_address, "10.0.0.%u:7401", (unsigned)id);
    m->voter = m->linked = true;
    m->match_index = match;
}

void node_times(const struct node *n, struct node_times *ret)
{
    static const struct histogram none;
    (void)n;
    *ret = (struct node_times){&none, &none, &none, &none, &none, &none};
}

bool node_is_draining(const struct node *n)
{
    return n->drained;
}

void node_status(const struct node *n, struct node_status *ret)
{
    *ret = (struct node_status){
        .id = n->config->node_id,
        .start = 1,
        .term = 1,
        .leader = n->knobs.leader,
        .leaderless_ms = n->knobs.leaderless_ms,
        .role = n->knobs.is_leader ? "leader" : "follower",
        .ready = n->knobs.is_leader,
        .commit_index = n->index,
        .applied_index = n->index,
        .last_index = n->index,
        .first_index = 1,
        .durable_index = n->index,
        .revision = store_revision(n->store),
        .clock_ms = n->clock_ms,
        .state_hash = store_hash(n->store),
        .keys = store_keys(n->store),
        .keys_with_ttl = store_keys_with_ttl(n->store),
        .expired_total = store_expired_total(n->store),
        .has_disk_reserve = true,
        .cluster_id = "6c6f63616c6e6f646500000000000000",
    };
    for (unsigned i = 0; i < DATABASES; i++)
        store_database(n->store, i, &ret->databases[i].keys, &ret->databases[i].keys_with_ttl);
    put_member(ret, n->config->node_id, n->index);
    if (n->knobs.leader != 0 && n->knobs.leader != n->config->node_id)
        put_member(ret, n->knobs.leader, 0);
}

unsigned node_replicas_at(const struct node *n, uint64_t index)
{
    (void)index;
    return n->knobs.replicas;
}

struct listeners *node_listeners(struct node *n)
{
    return &n->listeners;
}

/* It has no peers. */
void node_on_client_frames(struct node *n, struct node_client_frames listener)
{
    (void)n, (void)listener;
}

size_t node_client_peers(const struct node *n, uint64_t ret[NODE_MEMBERS_MAX])
{
    (void)n;
    memset(ret, 0, NODE_MEMBERS_MAX * sizeof *ret);
    return 0;
}

void node_query_clients(struct node *n, uint64_t peer, struct bytes frame)
{
    (void)n, (void)peer, (void)frame;
    abort();
}

void node_answer_clients(struct node *n, uint64_t peer, struct bytes frame)
{
    (void)n, (void)peer, (void)frame;
    abort();
}

/* A barrier with a deadline passes at once, and one without never does. */
uint64_t node_newest_peer(const struct node *n)
{
    (void)n;
    return 0;
}

void node_set_isolated(struct node *n, bool is_isolated)
{
    (void)n;
    (void)is_isolated;
}

struct barriers *node_barriers(struct node *n)
{
    (void)n;
    return NULL;
}

void barrier_begin(struct barriers *all, struct barrier *b, uint64_t deadline_ms, void (*ended)(struct barrier *b))
{
    (void)all, (void)ended;
    b->has_passed = deadline_ms != UINT64_MAX;
}

bool barriers_ask_leader(const struct barriers *all)
{
    (void)all;
    return false;
}

void barrier_cancel(struct barrier *b)
{
    (void)b;
}

struct member_changes *node_member_changes(const struct node *n)
{
    (void)n;
    static struct member_changes none; /* Its replica is NULL: no test here changes members. */
    return &none;
}

const struct scrubber *node_scrubber(const struct node *n)
{
    static const struct scrubber none;
    (void)n;
    return &none;
}

const struct marks *node_marks(const struct node *n)
{
    static const struct marks none;
    (void)n;
    return &none;
}

bool node_lost_state_file(const struct node *n)
{
    (void)n;
    return false;
}

const struct refused_peers *node_refused_peers(const struct node *n)
{
    static const struct refused_peers none;
    (void)n;
    return &none;
}

bool node_scrub(struct node *n)
{
    (void)n;
    return true;
}

void node_tell_tokens(struct node *n)
{
    (void)n;
}

struct tokens *node_tokens(const struct node *n)
{
    (void)n;
    static struct tokens none;
    return &none;
}

struct cluster *node_manual_clock(struct node *n)
{
    (void)n;
    return NULL;
}

/* Never called, because there is no manual clock. The real functions would link the real request path. */
int64_t manual_clock_unix_ms(const struct cluster *c)
{
    (void)c;
    abort();
}

int64_t manual_clock_advance_ms_max(const struct cluster *c)
{
    (void)c;
    abort();
}

uint64_t manual_clock_advance(struct cluster *c, uint64_t ms)
{
    (void)c, (void)ms;
    abort();
}

bool manual_clock_has_reached(struct cluster *c, uint64_t deadline_ms)
{
    (void)c, (void)deadline_ms;
    abort();
}

uint64_t node_clock_ms(const struct node *n)
{
    return n->clock_ms;
}

bool node_inspect(struct node *n, void (*inspect)(struct family *f, void *ctx), void *ctx)
{
    return store_inspect(n->store, n->clock_ms, inspect, ctx) == 0;
}
