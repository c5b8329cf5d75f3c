/* fuzz_route.c - frames of other daemons: batches forwarded, refusals, answers and reads, of peers that say anything,
 * at a node that leads, follows or does neither, with requests of its own under way. Every request is answered exactly
 * once. This file stands in for the replica and for connections: what is linked first wins.
 * Input: steps; the first byte of each chooses what happens. The length of the input chooses the feature level. */
#include "node/server/requests/requests_internal.h"
#include "store/base/little.h"
#include "tests/fuzz/fuzz_store.h"
#include "tests/support/replica_stubs.h"

#define STEPS_MAX 200

struct replica {
    bool ready, link, reserve;
    uint64_t leader, term, ticket, last;
};

static struct replica replica;
static struct pipeline pipeline;
static struct requests *q;
static uint64_t time_ms, n_replies, n_refs;

/* ---- In place of replica.c ---- */

uint64_t replica_leader(const struct replica *r)
{
    return r->leader;
}

uint64_t replica_last(const struct replica *r)
{
    return r->last;
}

uint64_t replica_uncommitted(const struct replica *r)
{
    return r->last % 2;
}

uint64_t replica_durable_us(const struct replica *r, uint64_t index)
{
    return index <= r->ticket ? 1 : 0;
}

uint64_t replica_term(const struct replica *r)
{
    return r->term;
}

bool replica_ready(const struct replica *r)
{
    return r->ready;
}

bool replica_has_reserve(const struct replica *r)
{
    return r->reserve;
}

bool replica_link_up(const struct replica *r, uint64_t peer)
{
    (void)peer;
    return r->link;
}

static void check_proposed(const struct blob *batch)
{
    struct batch_header h;
    fuzz_must(batch_header_decode(batch->bytes, batch->len, &h) == 0, "what is proposed is a batch");
    for (size_t at = BATCH_HEADER_BYTES; h.n > 0; h.n--) {
        size_t span = command_span(batch->bytes + at, batch->len - at);
        fuzz_must(span > 0, "of whole commands");
        at += span;
    }
}

int replica_propose(struct replica *r, struct blob *const *batches, size_t n)
{
    fuzz_must(n > 0 && n <= REPLICA_PROPOSALS_MAX, "no more are proposed at once than may be");
    for (size_t i = 0; i < n; i++)
        check_proposed(batches[i]);
    r->last += r->ready ? n : 0;
    return r->ready ? 0 : REPLICA_ENOTLEADER;
}

int replica_read(struct replica *r, uint64_t *ret_ticket)
{
    *ret_ticket = r->ticket;
    return r->ready ? 0 : REPLICA_ENOTLEADER;
}

uint64_t replica_share_commit(struct replica *r, uint64_t peer)
{
    (void)peer;
    return replica_last(r);
}

void replica_send(struct replica *r, uint64_t peer, uint8_t kind, const void *head, size_t head_len,
                  const struct io_slice *slices, size_t n)
{
    (void)r;
    fuzz_must(peer != 0 &&
                  ((kind >= PEER_FORWARD && kind <= PEER_TIMES) || kind == PEER_INDEX_WANTED || kind == PEER_INDEX),
              "frames have a kind and a target");
    fuzz_must(head != NULL || head_len == 0, "a head is there");
    for (size_t i = 0; i < n; i++)
        fuzz_must(slices[i].offset + slices[i].len <= slices[i].blob->len, "a slice lies in its blob");
}

/* ---- In place of conn.c and node.c ---- */

static void on_reply(struct pipeline *p, const struct request *r, const struct request_result *result)
{
    struct phases phases = pipeline_phases(r, result);
    uint64_t sum = 0;
    (void)p;
    for (unsigned i = 0; i < PHASES_N; i++)
        sum += phases.us[i];
    fuzz_must(sum == result->now_us - r->begun_us, "phases add up");
    fuzz_must(result->failure != REQUEST_OK ||
                  outcome_span(result->outcome.base, result->outcome.len) == result->outcome.len,
              "an answer is one whole outcome");
    fuzz_must(r->serial == ++n_replies, "replies are in order");
}

static bool has_client(struct pipeline *p)
{
    (void)p;
    return n_replies == 0;
}

static void on_ref(struct pipeline *p)
{
    (void)p;
    fuzz_must(n_refs++ == 0, "a pipeline has one reference");
}

static void on_unref(struct pipeline *p)
{
    (void)p;
    fuzz_must(n_refs-- == 1, "what is let go was held");
}

static uint64_t get_now(void *ctx)
{
    (void)ctx;
    return time_ms;
}

/* ---- Steps ---- */

static void ask(bool write, uint8_t op)
{
    static const struct bytes args[2] = {{(const uint8_t *)"k", 1}, {(const uint8_t *)"v", 1}};
    struct request *r = request_new(q);
    fuzz_must(r != NULL, "memory suffices");
    command_add(&r->bytes, write ? (op % 2 == 0 ? OP_SET : OP_DEL) : OP_GET, 0, NULL, 0, args, write ? 2 : 1);
    r->command_len = r->bytes.len;
    r->path = write ? PATH_LOG : PATH_READ;
    r->begun_us = time_ms;
    pipeline_submit(&pipeline, r);
}

/* A head of u64s that may fit something under way. */
static size_t some_head(struct fuzz_input *in, uint8_t *buf, int n)
{
    for (int i = 0; i < n; i++) {
        uint8_t how = (uint8_t)fuzz_take(in, 1);
        little_put_u64(buf + 8 * i, how < 250 ? how % 6 : fuzz_take(in, 8));
    }
    return (size_t)n * 8;
}

static size_t some_commands(struct fuzz_input *in, struct buf *b)
{
    static const struct bytes args[2] = {{(const uint8_t *)"k", 1}, {(const uint8_t *)"v", 1}};
    size_t n = fuzz_take(in, 1) % 5;
    for (size_t i = 0; i < n; i++)
        command_add(b, (enum command_op)fuzz_take(in, 1), 0, NULL, 0, args, 1 + i % 2);
    return n;
}

static void forward_some(struct fuzz_input *in)
{
    struct buf b = {0};
    batch_begin(&b, fuzz_take(in, 1) % 4, fuzz_take(in, 1), fuzz_take(in, 1) % 4);
    size_t n = some_commands(in, &b);
    batch_set_count(b.base, (uint32_t)(n + (fuzz_take(in, 1) == 255)));
    uint8_t *copy = fuzz_copy(b.base, b.len);
    requests_receive(q, 2, PEER_FORWARD, bytes_at(copy, b.len));
    free(copy);
    buf_release(&b);
}

static void ask_reads(struct fuzz_input *in)
{
    struct buf b = {0};
    uint8_t head[16];
    some_head(in, head, 2);
    size_t n = some_commands(in, &b);
    if (fuzz_take(in, 1) < 200)
        little_put_u64(head + 8, n);
    uint8_t *frame = malloc(16 + b.len);
    fuzz_must(frame != NULL, "memory suffices");
    memcpy(frame, head, 16);
    if (b.len > 0)
        memcpy(frame + 16, b.base, b.len);
    requests_receive(q, 2, PEER_READS, bytes_at(frame, 16 + b.len));
    free(frame);
    buf_release(&b);
}

static void answer_some(struct fuzz_input *in, uint8_t kind)
{
    struct outcome_buf out = {0};
    uint8_t head[16];
    some_head(in, head, 2);
    for (size_t n = fuzz_take(in, 1) % 6; n > 0; n--)
        outcome_nil(&out);
    uint8_t *frame = malloc(16 + out.len);
    fuzz_must(frame != NULL, "memory suffices");
    memcpy(frame, head, 16);
    if (out.len > 0)
        memcpy(frame + 16, out.base, out.len);
    requests_receive(q, 2 + fuzz_take(in, 1) % 2, kind, bytes_at(frame, 16 + out.len));
    free(frame);
    outcome_buf_release(&out);
}

static void raw_frame(struct fuzz_input *in, uint8_t kind, size_t head_numbers)
{
    uint8_t frame[24 + 300];
    size_t len, at = some_head(in, frame, (int)head_numbers);
    uint8_t *bytes = fuzz_take_bytes(in, 300, &len);
    memcpy(frame + at, bytes, len);
    free(bytes);
    uint8_t *copy = fuzz_copy(frame, at + len);
    requests_receive(q, 2, kind, bytes_at(copy, at + len));
    free(copy);
}

static void change_route(struct fuzz_input *in)
{
    uint8_t how = (uint8_t)fuzz_take(in, 1);
    replica = (struct replica){.ready = (how & 1) != 0,
                               .link = (how & 2) != 0,
                               .reserve = (how & 4) != 0,
                               .leader = how / 8 % 4,
                               .term = how / 32,
                               .ticket = replica.ticket + 1,
                               .last = replica.last};
    requests_route_changed(q);
}

static void step(struct fuzz_input *in)
{
    uint8_t what = (uint8_t)fuzz_take(in, 1);
    switch (what % 14) {
    case 0:
        ask(true, what / 14);
        break;
    case 1:
        ask(false, 0);
        break;
    case 2:
        requests_flush(q);
        break;
    case 3:
        change_route(in);
        break;
    case 4:
        forward_some(in);
        break;
    case 5:
        ask_reads(in);
        break;
    case 6:
        answer_some(in, PEER_ANSWER);
        break;
    case 7:
        answer_some(in, PEER_READ_ANSWERS);
        break;
    case 8:
        raw_frame(in, (uint8_t)fuzz_take(in, 1), 2);
        break;
    case 9:
        raw_frame(in, (const uint8_t[]){PEER_REFUSED, PEER_INDEX, PEER_INDEX_WANTED}[what / 14 % 3], 3);
        break;
    case 10:
        requests_read_ready(q, fuzz_take(in, 1), fuzz_take(in, 1) % 2 == 0);
        break;
    case 11:
        time_ms += fuzz_take(in, 1);
        deadlines_expire(q);
        break;
    case 12:
        writes_skip(q, fuzz_take(in, 1) % 8);
        break;
    default:
        route_retry_later(q);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    struct fuzz_input in = {bytes, len};
    static struct store *stores[LEVEL_NEWEST + 1]; /* Only read. */
    unsigned level = LEVEL_SERVED + (unsigned)(len % (LEVEL_NEWEST - LEVEL_SERVED + 1));
    if (stores[level] == NULL) {
        stores[level] = fuzz_store_open_twin(NULL);
        fuzz_store_raise(stores[level], level);
    }
    static const struct pipeline_calls calls = {on_reply, has_client, on_ref, on_unref};
    static struct listeners listeners;
    struct requests_owner owner = {.replica = &replica,
                                   .store = stores[level],
                                   .listeners = &listeners,
                                   .id = 1,
                                   .start = 1,
                                   .queue_bytes_max = 1 << 20,
                                   .dirty_bytes_max = 1 << 20,
                                   .budgets = REQUESTS_BUDGETS,
                                   .now_ms = get_now,
                                   .now_us = get_now,
                                   .clock_ms = get_now,
                                   .stamp = leave_unstamped,
                                   .log = log_nothing};
    replica = (struct replica){.leader = 2, .term = 1, .link = true, .reserve = true};
    n_replies = 0;
    time_ms = 1000;
    listeners_init(&listeners, owner.store, NULL);
    q = requests_open(&owner);
    fuzz_must(q != NULL, "memory suffices");
    pipeline = (struct pipeline){q, &calls, 100};
    for (int i = 0; i < STEPS_MAX && in.left > 0; i++) {
        step(&in);
        requests_check(q);
    }
    requests_stop(q);
    time_ms += 1000;
    deadlines_expire(q);
    requests_flush(q);
    fuzz_must(n_replies == pipeline.n_submitted && n_refs == 0, "every request is answered exactly once");
    requests_close(q);
    listeners_release(&listeners);
    return 0;
}
