/* requests_fixture.c - see requests_fixture.h. */
#include "tests/support/requests_fixture.h"
#include "tests/support/replica_stubs.h"
#include <stdcountof.h>
#include <unistd.h>

struct replica replica;
struct requests_owner owner;
struct requests *q;
struct conn a, b, c;
static struct listeners listeners;
static char dir[32];
uint64_t time_ms;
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

static void on_reply(struct pipeline *p, const struct request *r, const struct request_result *result)
{
    static const char *const words[REQUEST_DIVERGED + 1] = {
        [REQUEST_NO_SPACE] = "no space", [REQUEST_OVERLOADED] = "overloaded", [REQUEST_UNKNOWN] = "unknown",
        [REQUEST_FLOODED] = "flooded",   [REQUEST_QUEUE_FULL] = "full",       [REQUEST_HEALING] = "healing"};
    struct conn *conn = (struct conn *)p;
    struct outcome o;
    char number[32];
    assert_int_equal(r->serial, p->n_submitted - p->n);
    if (result->failure != REQUEST_OK) {
        write_down(conn, words[result->failure] != NULL ? words[result->failure] : "failed");
        return;
    }
    assert_true(outcome_next(result->outcome.base, result->outcome.len, &o) > 0);
    snprintf(number, sizeof number, "%lld", (long long)o.n);
    conn->answers++;
    write_down(conn, number);
}

static bool has_client(struct pipeline *p)
{
    (void)p;
    return true;
}

static void on_ref(struct pipeline *p)
{
    assert_int_equal(((struct conn *)p)->refs++, 0);
}

static void on_unref(struct pipeline *p)
{
    assert_int_equal(((struct conn *)p)->refs--, 1);
}

static uint64_t get_now(void *ctx)
{
    (void)ctx;
    return time_ms;
}

uint64_t get_now_us(void *ctx)
{
    static uint64_t passed_us;
    (void)ctx;
    passed_us = look_us == 0 ? 0 : passed_us + look_us;
    return 1000 * time_ms + passed_us;
}

static void fail_quietly(void *ctx, int rc)
{
    (void)ctx;
    assert_int_equal(rc, STORE_ECORRUPT);
}

/* ---- Steps of a test ---- */

static void raise_level(struct store *store)
{
    struct buf batch = {0};
    struct outcome_buf out = {0};
    enum store_applied applied;
    batch_begin(&batch, 0, 0, 0);
    batch_set_level(batch.base, LEVEL_NEWEST);
    assert_int_equal(store_apply(store, 1, 1, batch.base, batch.len, &out, &applied), 0);
    buf_release(&batch);
    outcome_buf_release(&out);
}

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
    raise_level(store);
    return store;
}

static void remove_store(void)
{
    static const char *const names[] = {STORE_FILE, STORE_FILE "-wal", STORE_FILE "-shm"};
    char path[64];
    for (size_t i = 0; i < countof(names); i++) {
        snprintf(path, sizeof path, "%s/%s", dir, names[i]);
        unlink(path);
    }
    rmdir(dir);
}

int setup(void **state)
{
    (void)state;
    static const struct pipeline_calls calls = {on_reply, has_client, on_ref, on_unref};
    told[0] = '\0';
    time_ms = 1;
    look_us = 0;
    owner = (struct requests_owner){.replica = &replica,
                                    .store = open_store(),
                                    .listeners = &listeners,
                                    .id = SELF,
                                    .start = START,
                                    .queue_bytes_max = 64 << 20,
                                    .dirty_bytes_max = 1 << 20,
                                    .budgets = REQUESTS_BUDGETS,
                                    .now_ms = get_now,
                                    .now_us = get_now_us,
                                    .clock_ms = get_now,
                                    .stamp = leave_unstamped,
                                    .log = log_nothing,
                                    .store_failed = fail_quietly};
    listeners_init(&listeners, owner.store, NULL);
    q = requests_open(&owner);
    q->reads.lagging_until_ms = UINT64_MAX; /* A follower forwards its reads, unless a test resets this. */
    a = (struct conn){{q, &calls}, 'a'};
    b = (struct conn){{q, &calls}, 'b'};
    c = (struct conn){{q, &calls}, 'c'};
    return 0;
}

int teardown(void **state)
{
    (void)state;
    requests_check(q);
    requests_close(q);
    assert_int_equal(a.refs + b.refs + c.refs, 0);
    listeners_release(&listeners);
    store_abandon(owner.store);
    remove_store();
    blob_unref(replica.sent);
    replica = (struct replica){.sent = NULL};
    return 0;
}

void submit(struct conn *conn, enum request_path path, struct buf *command, uint64_t timeout_ms)
{
    struct request *r = request_new(q);
    assert_true(buf_append(&r->bytes, command->base, command->len));
    buf_release(command);
    r->command_len = r->bytes.len;
    r->path = path;
    conn->pipeline.timeout_ms = timeout_ms;
    pipeline_submit(&conn->pipeline, r);
}

void ask_read(struct conn *conn)
{
    struct buf command = {0};
    command_add(&command, OP_GET, 0, NULL, 0, &(struct bytes){(const uint8_t *)"k", 1}, 1);
    submit(conn, PATH_READ, &command, 100 * DEADLINE_MS);
}

void receive(uint8_t kind, const uint64_t *numbers, size_t n, struct bytes rest)
{
    uint8_t *frame = test_malloc(8 * n + rest.len);
    for (size_t i = 0; i < n; i++)
        little_put_u64(frame + 8 * i, numbers[i]);
    if (rest.len > 0)
        memcpy(frame + 8 * n, rest.base, rest.len);
    requests_receive(q, LEADER, kind, bytes_at(frame, 8 * n + rest.len));
    requests_check(q);
    test_free(frame);
}

void add_notice(struct outcome_buf *out, enum refusal code, uint64_t detail)
{
    uint8_t bytes[8];
    little_put_u64(bytes, detail);
    outcome_refusal(out, code, bytes, sizeof bytes);
}
