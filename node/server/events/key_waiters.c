/* key_waiters.c - a change of a key costs one read of the key, plus one for each waiter whose condition it meets.
 * Waiters for a value or for the key's absence are found by a hash of the key and the condition. Waiters for a version
 * or for the key's existence (a version above 0) are in the key's heap, by the version that must be exceeded. The
 * waiters of XREAD are in stream_watches.h instead. The question is kept as the encoded read it came as.
 * Right because: the leader's look was linearizable and told its revision. Only a state after that one is asked again,
 * so no answer is older than the question. */
#include "node/server/events/key_waiters.h"
#include "store/base/hashtable.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct awaited_key {
    struct hashtable_link link;
    struct min_heap by_version;
    size_t refs; /* One for each waiter, and one while a change is handled. */
    unsigned database;
    size_t len;
    uint8_t name[];
};

struct key_waiter {
    TAILQ_ENTRY(key_waiter) by_arrival;
    struct hashtable_link by_key, by_request;
    struct min_heap_link by_deadline, by_version;
    bool awaits_version;
    struct key_waiter *next_met; /* While a change is handled. */
    bool is_met;                 /* XREAD: it is in that list. */
    struct awaited_key *key;     /* NULL for XREAD, which has watches. */
    struct stream_watch *watches;
    uint32_t n_watches;
    struct request *request;
    uint64_t since; /* The revision of the last look. */
    size_t len;
    uint8_t question[];
};

/* ---- The tables ---- */

static struct key_waiter *of_key(struct hashtable_link *link)
{
    return hashtable_entry(link, struct key_waiter, by_key);
}

static struct awaited_key *find_key(const struct key_waiters *k, unsigned database, struct bytes name)
{
    for (struct hashtable_link *x = hashtable_first(&k->keys, hash_of(name)); x != NULL; x = hashtable_next(x)) {
        struct awaited_key *key = hashtable_entry(x, struct awaited_key, link);
        if (key->database == database && bytes_equal(bytes_at(key->name, key->len), name))
            return key;
    }
    return NULL;
}

/* NULL: out of memory. */
static struct awaited_key *ref_key(struct key_waiters *k, unsigned database, struct bytes name)
{
    struct awaited_key *key = find_key(k, database, name);
    if (key == NULL) {
        if (!hashtable_reserve(&k->keys) || (key = malloc(sizeof *key + name.len)) == NULL)
            return NULL;
        *key = (struct awaited_key){.database = database, .len = name.len};
        if (name.len > 0)
            memcpy(key->name, name.base, name.len);
        hashtable_add(&k->keys, &key->link, hash_of(name));
    }
    key->refs++;
    return key;
}

static void unref_key(struct key_waiters *k, struct awaited_key *key)
{
    if (--key->refs > 0)
        return;
    hashtable_remove(&k->keys, &key->link);
    free(key);
}

/* value: empty unless the mode is AWAIT_EQ. */
static uint64_t hash_of_condition(const struct awaited_key *key, int64_t mode, struct bytes value)
{
    return key->link.hash + hash_of_number(hash_of(value) + (uint64_t)mode);
}

static void unwatch_streams(struct key_waiters *k, struct key_waiter *x)
{
    while (x->n_watches > 0)
        stream_watches_remove(&k->streams, &x->watches[--x->n_watches]);
    free(x->watches);
}

static void unlink_wait(struct key_waiters *k, struct key_waiter *x)
{
    TAILQ_REMOVE(&k->by_arrival, x, by_arrival);
    hashtable_remove(&k->by_request, &x->by_request);
    min_heap_remove(&k->by_deadline, &x->by_deadline);
    if (x->key == NULL) {
        unwatch_streams(k, x);
        return;
    }
    hashtable_remove(&k->by_key, &x->by_key);
    if (x->awaits_version)
        min_heap_remove(&x->key->by_version, &x->by_version);
    unref_key(k, x->key);
}

static struct key_waiter *find_request(const struct key_waiters *k, const struct request *request)
{
    struct hashtable_link *x = hashtable_first(&k->by_request, hash_of_pointer(request));
    while (x != NULL && hashtable_entry(x, struct key_waiter, by_request)->request != request)
        x = hashtable_next(x);
    return hashtable_entry(x, struct key_waiter, by_request);
}

bool key_waiters_key_of(const struct key_waiters *k, const struct request *request, unsigned *ret_database,
                        struct bytes *ret_key)
{
    const struct key_waiter *x = find_request(k, request);
    if (x == NULL || x->key == NULL)
        return false;
    *ret_database = x->key->database;
    *ret_key = bytes_at(x->key->name, x->key->len);
    return true;
}

/* ---- How a wait ends ---- */

static void fail(struct key_waiters *k, struct key_waiter *x, enum request_failure why)
{
    unlink_wait(k, x);
    k->calls->fail(x->request, why);
    free(x);
}

static void answer(struct key_waiters *k, struct key_waiter *x)
{
    unlink_wait(k, x);
    k->calls->answer(x->request, k->out.base, k->out.len);
    free(x);
}

static void answer_nil(struct key_waiters *k, struct key_waiter *x)
{
    k->out.len = 0;
    if (x->key == NULL)
        outcome_nil_array(&k->out);
    else
        outcome_nil(&k->out);
    if (k->out.failed)
        fail(k, x, REQUEST_UNKNOWN);
    else
        answer(k, x);
}

/* Ask our own state; an answer that is not LATER is the answer. */
static void look(struct key_waiters *k, struct key_waiter *x)
{
    struct outcome o;
    k->out.len = 0;
    k->out.failed = false;
    int rc = store_read_again(k->store, x->question, x->len, &k->out);
    if (rc != 0 || k->out.failed || outcome_next(k->out.base, k->out.len, &o) == 0)
        fail(k, x, REQUEST_UNKNOWN);
    else if (o.tag == OUTCOME_LATER)
        x->since = (uint64_t)o.n;
    else
        answer(k, x);
}

static void look_if_newer(struct key_waiters *k, struct key_waiter *x)
{
    if (store_revision(k->store) > x->since)
        look(k, x);
}

/* ---- Changes ---- */

/* Runs a read of one key, and leaves its outcome in k->out. False: the state cannot be read. */
static bool probe(struct key_waiters *k, enum command_op op, unsigned database, struct bytes name)
{
    const int64_t nums[] = {AWAIT_EXISTS, 0, 0};
    k->probe.len = k->out.len = 0;
    k->probe.failed = k->out.failed = false;
    if (command_add(&k->probe, op, 0, nums, op == OP_AWAIT ? 3 : 0, &name, 1) < 0)
        return false;
    command_set_database(k->probe.base, database);
    return store_read_again(k->store, k->probe.base, k->probe.len, &k->out) == 0 && !k->out.failed;
}

/* A key as the state has it now. */
struct key_state {
    uint64_t version; /* 0: the key is absent. */
    bool is_string;
    struct bytes value; /* Valid until the next read. */
};

/* False: the state cannot be read. */
static bool read_key(struct key_waiters *k, const struct awaited_key *key, struct key_state *ret)
{
    struct outcome reply, value, version;
    if (!probe(k, OP_AWAIT, key->database, bytes_at(key->name, key->len)))
        return false;
    size_t at = outcome_next(k->out.base, k->out.len, &reply);
    *ret = (struct key_state){0};
    if (reply.tag != OUTCOME_ARRAY)
        return reply.tag == OUTCOME_NIL;
    at += outcome_next(k->out.base + at, k->out.len - at, &value);
    outcome_next(k->out.base + at, k->out.len - at, &version);
    *ret = (struct key_state){(uint64_t)version.n, value.tag == OUTCOME_BULK, bytes_at(value.bytes, value.len)};
    return true;
}

static void wake_by_condition(struct key_waiters *k, const struct awaited_key *key, uint64_t hash, uint64_t revision)
{
    for (struct hashtable_link *x = hashtable_first(&k->by_key, hash), *next; x != NULL; x = next) {
        next = hashtable_next(x);
        if (of_key(x)->key == key && of_key(x)->since < revision)
            look(k, of_key(x));
    }
}

/* A waiter whose last look is newer than this change must stay, so each one returns to the heap first. */
static void wake_by_version(struct key_waiters *k, struct awaited_key *key, uint64_t version, uint64_t revision)
{
    struct key_waiter *met = NULL;
    for (struct min_heap_link *link; (link = min_heap_up_to(&key->by_version, version - 1)) != NULL;) {
        struct key_waiter *x = min_heap_entry(link, struct key_waiter, by_version);
        min_heap_remove(&key->by_version, link);
        x->next_met = met;
        met = x;
    }
    for (struct key_waiter *x = met, *next; x != NULL; x = next) {
        next = x->next_met;
        min_heap_add(&key->by_version, &x->by_version, x->by_version.key);
        if (x->since < revision)
            look(k, x);
    }
}

static void wake_met(struct key_waiters *k, struct awaited_key *key, const struct key_state *now, uint64_t revision)
{
    key->refs++;
    if (now->version == 0)
        wake_by_condition(k, key, hash_of_condition(key, AWAIT_ABSENT, (struct bytes){0}), revision);
    if (now->is_string)
        wake_by_condition(k, key, hash_of_condition(key, AWAIT_EQ, now->value), revision);
    if (now->version > 0)
        wake_by_version(k, key, now->version, revision);
    unref_key(k, key);
}

static bool wake_for_key(struct key_waiters *k, const struct feed_item *item)
{
    struct key_state now;
    struct awaited_key *key = find_key(k, item->database, item->key);
    if (key == NULL)
        return true;
    if (!read_key(k, key, &now))
        return false;
    wake_met(k, key, &now, item->revision);
    return true;
}

static void collect_met(void *ctx, void *owner)
{
    struct key_waiter **met = ctx, *x = owner;
    if (x->is_met)
        return; /* It has named the stream twice. */
    x->is_met = true;
    x->next_met = *met;
    *met = x;
}

static bool wake_for_stream(struct key_waiters *k, const struct feed_item *item)
{
    struct outcome o;
    struct stream_id newest;
    struct key_waiter *met = NULL;
    struct watched_stream *stream = stream_watches_find(&k->streams, item->database, item->key);
    if (stream == NULL)
        return true;
    if (!probe(k, OP_XNEWEST, item->database, item->key) || outcome_next(k->out.base, k->out.len, &o) == 0)
        return false;
    if (o.tag == OUTCOME_BULK && stream_id_read(bytes_at(o.bytes, o.len), &newest))
        stream_watches_each_met(stream, newest, collect_met, &met);
    for (struct key_waiter *x = met, *next; x != NULL; x = next) {
        next = x->next_met;
        x->is_met = false;
        look_if_newer(k, x);
    }
    return true;
}

void key_waiters_changed(struct key_waiters *k, const struct feed_item *item)
{
    if (k->by_request.n == 0)
        return;
    if (item->kind == FEED_CLEARED || !wake_for_key(k, item) || !wake_for_stream(k, item))
        key_waiters_recheck(k);
}

static void each(struct key_waiters *k, void (*visit)(struct key_waiters *k, struct key_waiter *x))
{
    for (struct key_waiter *x = TAILQ_FIRST(&k->by_arrival), *next; x != NULL; x = next) {
        next = TAILQ_NEXT(x, by_arrival);
        visit(k, x);
    }
}

void key_waiters_recheck(struct key_waiters *k)
{
    each(k, look_if_newer);
}

/* ---- Beginning ---- */

static bool file_by_condition(struct key_waiters *k, struct key_waiter *x, const struct command *c)
{
    if (c->n_args == 0 || c->n_nums < 2 || (x->key = ref_key(k, c->database, c->args[0])) == NULL)
        return false;
    int64_t mode = c->nums[0];
    struct bytes value = mode == AWAIT_EQ && c->n_args > 1 ? c->args[1] : (struct bytes){0};
    hashtable_add(&k->by_key, &x->by_key, hash_of_condition(x->key, mode, value));
    x->awaits_version = mode == AWAIT_VERSION || mode == AWAIT_EXISTS;
    if (x->awaits_version)
        min_heap_add(&x->key->by_version, &x->by_version, mode == AWAIT_VERSION ? (uint64_t)c->nums[1] : 0);
    return true;
}

static bool file_by_streams(struct key_waiters *k, struct key_waiter *x, const struct command *c)
{
    uint32_t n = c->n_args / 2;
    if (n == 0 || (x->watches = calloc(n, sizeof *x->watches)) == NULL)
        return false;
    for (; x->n_watches < n; x->n_watches++) {
        struct stream_watch *watch = &x->watches[x->n_watches];
        watch->owner = x;
        if (!stream_id_read(c->args[n + x->n_watches], &watch->after) ||
            !stream_watches_add(&k->streams, watch, c->database, c->args[x->n_watches])) {
            unwatch_streams(k, x);
            return false;
        }
    }
    return true;
}

/* Indexes a waiter by its question. False: out of memory, or not a question that waits. */
static bool file(struct key_waiters *k, struct key_waiter *x)
{
    struct command c = {0};
    size_t used;
    bool is_filed = false;
    if (command_decode(x->question, x->len, &c, &used) == 0)
        is_filed = c.op == OP_AWAIT ? file_by_condition(k, x, &c) : c.op == OP_XREAD_AGAIN && file_by_streams(k, x, &c);
    command_release(&c);
    return is_filed;
}

static struct key_waiter *wait_new(struct key_waiters *k, struct request *request, const struct outcome *later)
{
    if (!hashtable_reserve(&k->by_key) || !hashtable_reserve(&k->by_request))
        return NULL;
    struct key_waiter *x = malloc(sizeof *x + later->len);
    if (x == NULL)
        return NULL;
    *x = (struct key_waiter){.request = request, .since = (uint64_t)later->n, .len = later->len};
    memcpy(x->question, later->bytes, later->len);
    if (file(k, x))
        return x;
    free(x);
    return NULL;
}

void key_waiters_add(struct key_waiters *k, struct request *request, const struct outcome *later, uint64_t now_ms)
{
    uint64_t left_ms = later->session;
    struct key_waiter *x = k->ended || !k->calls->has_client(request) ? NULL : wait_new(k, request, later);
    if (x == NULL) {
        k->calls->fail(request, k->ended ? REQUEST_UNBLOCKED : REQUEST_UNKNOWN);
        return;
    }
    TAILQ_INSERT_TAIL(&k->by_arrival, x, by_arrival);
    hashtable_add(&k->by_request, &x->by_request, hash_of_pointer(request));
    min_heap_add(&k->by_deadline, &x->by_deadline, left_ms > UINT64_MAX - now_ms ? UINT64_MAX : now_ms + left_ms);
    look_if_newer(k, x); /* The key may have changed here between the leader's look and now. */
}

/* ---- The others ---- */

uint64_t key_waiters_next_ms(const struct key_waiters *k)
{
    return min_heap_key(&k->by_deadline);
}

void key_waiters_expire(struct key_waiters *k, uint64_t now_ms)
{
    for (struct min_heap_link *link; (link = min_heap_up_to(&k->by_deadline, now_ms)) != NULL;)
        answer_nil(k, min_heap_entry(link, struct key_waiter, by_deadline));
}

void key_waiters_gone(struct key_waiters *k, struct request *request)
{
    struct key_waiter *x = find_request(k, request);
    if (x != NULL)
        fail(k, x, REQUEST_UNBLOCKED);
}

bool key_waiters_unblock(struct key_waiters *k, struct request *request, bool with_error)
{
    struct key_waiter *x = find_request(k, request);
    if (x != NULL && with_error)
        fail(k, x, REQUEST_UNBLOCKED_BY_CLIENT);
    else if (x != NULL)
        answer_nil(k, x);
    return x != NULL;
}

static void end(struct key_waiters *k, struct key_waiter *x)
{
    fail(k, x, REQUEST_UNBLOCKED);
}

void key_waiters_end(struct key_waiters *k)
{
    k->ended = true;
    each(k, end);
}

void key_waiters_init(struct key_waiters *k, struct store *store, const struct waiter_calls *calls)
{
    *k = (struct key_waiters){.store = store, .calls = calls};
    TAILQ_INIT(&k->by_arrival);
}

void key_waiters_release(struct key_waiters *k)
{
    key_waiters_end(k);
    hashtable_release(&k->by_key);
    hashtable_release(&k->by_request);
    hashtable_release(&k->keys);
    hashtable_release(&k->streams.streams);
    outcome_buf_release(&k->out);
    buf_release(&k->probe);
    *k = (struct key_waiters){0};
}
