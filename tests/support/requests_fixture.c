/* requests_fixture.c - see requests_fixture.h. */
#include "tests/support/requests_fixture.h"
#include "tests/support/replica_stubs.h"
#include <unistd.h>

struct replica replica;
static struct requests requests;
struct requests *const q = &requests;
struct conn a, b, c;
static struct listeners listeners;
static char dir[32];
uint64_t now_ms;
uint64_t look_us;
char told[256];

/* ---- In place of replica.c ---- */

uint64_t replica_leader(const struct replica *r)
{
    return r->leads ? SELF : LEADER;
}

uint64_t replica_last(const struct replica *r)
{
    (void)r;
    return 1;
}

uint64_t replica_uncommitted(const struct replica *r)
{
    return r->uncommitted;
}

uint64_t replica_durable_us(const struct replica *r, uint64_t index)
{
    (void)r;
    (void)index;
    return 0;
}

uint64_t replica_term(const struct replica *r)
{
    (void)r;
    return 1;
}

bool replica_ready(const struct replica *r)
{
    return r->leads;
}

bool replica_has_reserve(const struct replica *r)
{
    (void)r;
    return true;
}

bool replica_link_up(const struct replica *r, uint64_t peer)
{
    (void)r;
    return peer == LEADER;
}

int replica_propose(struct replica *r, struct blob *const *batches, size_t n)
{
    struct batch_header h;
    for (size_t i = 0; r->leads && i < n; i++) {
        size_t len = strlen(told);
        assert_int_equal(batch_header_decode(batches[i]->bytes, batches[i]->len, &h), 0);
        snprintf(told + len, sizeof told - len, "%d.%d%s ", (int)h.node, (int)h.seq, i + 1 == n ? ";" : "");
    }
    return r->leads ? 0 : REPLICA_ENOTLEADER;
}

int replica_read(struct replica *r, uint64_t *ret_ticket)
{
    if (!r->leads)
        return REPLICA_ENOTLEADER;
    *ret_ticket = ++r->ticket;
    return 0;
}

uint64_t replica_share_commit(struct replica *r, uint64_t peer)
{
    r->commit_shared_with = peer;
    return replica_last(r);
}

void replica_send(struct replica *r, uint64_t peer, uint8_t kind, const void *head, size_t head_len,
                  const struct io_slice *slices, size_t n)
{
    assert_int_equal(peer, LEADER); /* Or, when this node leads, the other one. */
    if (kind == PEER_READ_ANSWERS) {
        assert_int_equal(head_len, 16);
        r->answered = little_u64((const uint8_t *)head + 8);
        return;
    }
    if (kind == PEER_INDEX) {
        r->index = little_u64((const uint8_t *)head + 8);
        return;
    }
    r->n_index_requests += kind == PEER_INDEX_WANTED;
    r->n_refused += kind == PEER_REFUSED;
    if (kind == PEER_INDEX_WANTED || kind == PEER_TIMES || kind == PEER_REFUSED)
        return;
    assert_int_equal(n, 1);
    if (kind == PEER_READS) {
        r->n_asked++;
        return;
    }
    if (kind == PEER_ANSWER)
        return;
    assert_int_equal(kind, PEER_FORWARD);
    r->n_sent++;
    blob_unref(r->sent);
    r->sent = blob_copy(slices[0].blob->bytes, slices[0].len);
    assert_non_null(r->sent);
}

/* ---- In place of conn.c and node.c ---- */

static void write_down(const struct conn *conn, const char *what)
{
    size_t len = strlen(told);
    snprintf(told + len, sizeof told - len, "%c %s; ", conn->name, what);
}

static void conn_answer(struct conn *conn, const uint8_t *outcome, size_t len)
{
    struct outcome o;
    char number[32];
    assert_true(outcome_next(outcome, len, &o) > 0);
    snprintf(number, sizeof number, "%lld", (long long)o.n);
    conn->answers++;
    write_down(conn, number);
}

static uint64_t conn_turn_ends_ms(const struct conn *conn)
{
    return conn->turn_ends_ms;
}

static void conn_fail(struct conn *conn, enum request_failure why)
{
    write_down(conn, why == REQUEST_NO_SPACE     ? "no space"
                     : why == REQUEST_OVERLOADED ? "overloaded"
                     : why == REQUEST_UNKNOWN    ? "unknown"
                                                 : "failed");
}

static struct conn *conn_ref(struct conn *conn)
{
    conn->refs++;
    return conn;
}

static void conn_unref(struct conn *conn)
{
    assert_true(conn->refs > 0);
    conn->refs--;
}

static void conn_message(struct conn *conn, enum topic_kind kind, struct bytes topic, struct bytes channel,
                         struct bytes message)
{
    (void)conn;
    (void)kind;
    (void)topic;
    (void)channel;
    (void)message;
    fail_msg("nobody is subscribed");
}

static bool conn_waits(struct conn *conn)
{
    (void)conn;
    return true;
}

static const struct conn_calls conns = {
    .answer = conn_answer,
    .fail = conn_fail,
    .turn_ends_ms = conn_turn_ends_ms,
    .message = conn_message,
    .waits = conn_waits,
    .ref = conn_ref,
    .unref = conn_unref,
};

static uint64_t get_now(void *ctx)
{
    (void)ctx;
    return now_ms;
}

uint64_t get_now_us(void *ctx)
{
    static uint64_t passed_us;
    (void)ctx;
    passed_us = look_us == 0 ? 0 : passed_us + look_us;
    return 1000 * now_ms + passed_us;
}

static void fail_quietly(void *ctx, int rc)
{
    (void)ctx;
    assert_int_equal(rc, STORE_ECORRUPT);
}

/* ---- Steps of a test ---- */

static struct store *open_store(void)
{
    static const uint8_t cluster_id[STORE_CLUSTER_ID_BYTES] = "requests";
    struct store *store;
    char error[256];
    snprintf(dir, sizeof dir, "/tmp/holdfast_XXXXXX");
    assert_non_null(mkdtemp(dir));
    struct store_options options = {
        .dir = dir, .cluster_id = cluster_id, .cache_bytes = 1 << 20, .checkpoint_bytes = 1 << 20};
    assert_int_equal(store_open(&options, error, &store), 0);
    return store;
}

static void remove_store(void)
{
    static const char *const names[] = {STORE_FILE, STORE_FILE "-wal", STORE_FILE "-shm"};
    char path[64];
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        snprintf(path, sizeof path, "%s/%s", dir, names[i]);
        unlink(path);
    }
    rmdir(dir);
}

int setup(void **state)
{
    (void)state;
    struct store *store = open_store();
    a = (struct conn){.name = 'a'};
    b = (struct conn){.name = 'b'};
    c = (struct conn){.name = 'c'};
    memset(&requests, 0, sizeof requests);
    memset(&listeners, 0, sizeof listeners);
    told[0] = '\0';
    now_ms = 1;
    look_us = 0;
    requests.conns = &conns;
    requests_init(q, &replica, store, SELF, START);
    q->bytes_max = q->dirty_bytes_max = 1 << 20;
    q->listeners = &listeners;
    q->now_ms = q->clock_ms = get_now;
    q->now_us = get_now_us;
    q->stamp = leave_unstamped;
    q->log = log_nothing;
    q->store_failed = fail_quietly;
    return 0;
}

int teardown(void **state)
{
    (void)state;
    struct store *store = q->store;
    requests_release(q);
    store_abandon(store);
    remove_store();
    blob_unref(replica.sent);
    replica = (struct replica){.sent = NULL};
    return 0;
}

void ask_read(struct conn *conn)
{
    static const struct bytes key = {(const uint8_t *)"k", 1};
    long at = command_add(requests_read_buf(&requests), OP_GET, 0, NULL, 0, &key, 1);
    assert_true(at >= 0);
    assert_int_equal(requests_read(&requests, conn, at, now_ms + 100 * DEADLINE_MS), 0);
}

void receive(uint8_t kind, const uint64_t *numbers, size_t n, struct bytes rest)
{
    uint8_t *frame = test_malloc(8 * n + rest.len);
    for (size_t i = 0; i < n; i++)
        little_put_u64(frame + 8 * i, numbers[i]);
    if (rest.len > 0)
        memcpy(frame + 8 * n, rest.base, rest.len);
    route_message(q, LEADER, kind, frame, 8 * n + rest.len);
    test_free(frame);
}

void add_notice(struct outcome_buf *out, enum refusal code, uint64_t detail)
{
    uint8_t bytes[8];
    little_put_u64(bytes, detail);
    outcome_refusal(out, code, bytes, sizeof bytes);
}
