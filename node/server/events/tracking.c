/* tracking.c - why no client keeps a stale value.
 *
 * A key is watched from the moment at which its read is sent. The read sees at least the state that this node had then,
 * so this node applies every later change while the key is watched. Usually the read runs on this node, and its reply
 * includes every change so far. But it may also run on the leader, and then an older reply can arrive after a change.
 * Only in that case does an invalidation follow the reply, so that the client does not keep the old value.
 *
 * An unnecessary invalidation only costs another read, so every limit and failure here ends in one.
 *
 * Invariants: a key has at least one read; a client with must_flush gets no further invalidations until it has taken
 * the flush, which covers them. */
#include "node/server/events/tracking.h"
#include <assert.h>
#include <stdlib.h>

#define ALLOCATION_BYTES 32 /* What the allocator and a hash table need for one item. */
#define FLUSH_LEN UINT32_MAX

struct tracking_key {
    struct hashtable_link by_name;
    LIST_HEAD(, tracking_read) reads;
    size_t len;
    uint8_t name[];
};

/* One client may have cached one key. */
struct tracking_read {
    struct hashtable_link by_pair;
    LIST_ENTRY(tracking_read) of_key, of_client;
    TAILQ_ENTRY(tracking_read) by_age;
    struct tracking_key *key;
    struct tracking_client *client;
    uint64_t first_request, last_request; /* The reads of the key since its last invalidation lie between these. */
};

/* In a client's queue, the key follows it. */
struct invalidation {
    uint64_t request;       /* It follows the reply to this request, */
    uint64_t outdated_from; /* but is dropped unless last_outdated has reached this one. */
    uint32_t group;
    uint32_t len; /* FLUSH_LEN: all keys. */
};

void tracking_init(struct tracking *t)
{
    *t = (struct tracking){.bytes_max = SIZE_MAX};
    TAILQ_INIT(&t->by_age);
}

void tracking_release(struct tracking *t)
{
    assert(t->n_clients == 0);
    hashtable_release(&t->keys);
    hashtable_release(&t->reads);
    hashtable_release(&t->prefixes);
    free(t->writes);
}

/* ---- Queues ---- */

static void drop_queue(struct tracking *t, struct tracking_client *c)
{
    t->queues_bytes -= c->queue.len;
    buf_release(&c->queue);
}

static void queue_flush(struct tracking *t, struct tracking_client *c)
{
    drop_queue(t, c);
    c->must_flush = true;
    c->wake(c);
}

static bool append(struct tracking *t, struct tracking_client *c, struct invalidation head, struct bytes key)
{
    if (!buf_reserve(&c->queue, sizeof head + key.len))
        return false;
    c->newest_at = c->queue.len;
    buf_append(&c->queue, &head, sizeof head);
    buf_append(&c->queue, key.base, key.len);
    t->queues_bytes += sizeof head + key.len;
    return true;
}

/* One command can change a key several times, such as SET with a TTL. */
static bool is_newest(const struct tracking_client *c, struct invalidation head, struct bytes key)
{
    if (c->queue.len != c->newest_at + sizeof head + key.len)
        return false;
    const uint8_t *newest = c->queue.base + c->newest_at;
    return memcmp(newest, &head, sizeof head) == 0 && bytes_equal(bytes_at(newest + sizeof head, key.len), key);
}

static void enqueue(struct tracking *t, struct tracking_client *c, struct invalidation head, struct bytes key)
{
    head.len = (uint32_t)key.len;
    c->has_urgent |= head.request <= c->last_answered;
    size_t len = sizeof head + key.len;
    if (c->must_flush || is_newest(c, head, key))
        return;
    bool fits =
        c->queue.len + len <= TRACKING_QUEUE_BYTES_MAX && t->queues_bytes + len <= TRACKING_ALL_QUEUES_BYTES_MAX;
    if (fits && append(t, c, head, key))
        c->wake(c);
    else
        queue_flush(t, c);
}

void tracking_invalidate(struct tracking *t, struct tracking_client *c, struct bytes key, uint64_t request)
{
    enqueue(t, c, (struct invalidation){.request = request}, key);
}

static void take_flush(struct tracking *t, struct tracking_client *c, uint64_t last_request)
{
    const struct invalidation again = {.request = last_request, .len = FLUSH_LEN};
    assert(c->queue.len == 0);
    c->must_flush = c->last_answered < last_request && !append(t, c, again, (struct bytes){0});
    if (c->must_flush)
        drop_queue(t, c); /* Out of memory: every take is a flush until the requests are answered. */
}

void tracking_take(struct tracking *t, struct tracking_client *c, uint64_t last_request, tracking_each each, void *ctx)
{
    c->has_urgent = false;
    if (c->must_flush) {
        take_flush(t, c, last_request);
        each(ctx, NULL, 0);
        return;
    }
    size_t kept = 0;
    for (size_t at = 0, len; at < c->queue.len; at += len) {
        struct invalidation head;
        memcpy(&head, c->queue.base + at, sizeof head);
        const struct bytes key = bytes_at(c->queue.base + at + sizeof head, head.len == FLUSH_LEN ? 0 : head.len);
        len = sizeof head + key.len;
        if (head.request <= c->last_answered) {
            if (c->last_outdated >= head.outdated_from)
                each(ctx, head.len == FLUSH_LEN ? NULL : &key, head.group);
            continue;
        }
        memmove(c->queue.base + kept, c->queue.base + at, len);
        c->newest_at = kept;
        kept += len;
    }
    t->queues_bytes -= c->queue.len - kept;
    c->queue.len = kept;
    if (kept == 0)
        drop_queue(t, c);
}

/* ---- Keys ---- */

static struct bytes name_of(const struct tracking_key *key)
{
    return bytes_at(key->name, key->len);
}

static struct tracking_key *find_key(const struct tracking *t, struct bytes name)
{
    for (struct hashtable_link *x = hashtable_first(&t->keys, hash_of(name)); x != NULL; x = hashtable_next(x)) {
        struct tracking_key *key = hashtable_entry(x, struct tracking_key, by_name);
        if (bytes_equal(name_of(key), name))
            return key;
    }
    return NULL;
}

static struct tracking_key *add_key(struct tracking *t, struct bytes name)
{
    struct tracking_key *key = hashtable_reserve(&t->keys) ? malloc(sizeof *key + name.len) : NULL;
    if (key == NULL)
        return NULL;
    *key = (struct tracking_key){.len = name.len};
    if (name.len > 0)
        memcpy(key->name, name.base, name.len);
    hashtable_add(&t->keys, &key->by_name, hash_of(name));
    t->bytes += sizeof *key + name.len + ALLOCATION_BYTES;
    return key;
}

static uint64_t hash_of_pair(const struct tracking_key *key, const struct tracking_client *c)
{
    return hash_of_pointer(key) + hash_of_number(c->id);
}

static struct tracking_read *find_read(const struct tracking *t, const struct tracking_key *key,
                                       const struct tracking_client *c)
{
    for (struct hashtable_link *x = hashtable_first(&t->reads, hash_of_pair(key, c)); x != NULL;
         x = hashtable_next(x)) {
        struct tracking_read *read = hashtable_entry(x, struct tracking_read, by_pair);
        if (read->key == key && read->client == c)
            return read;
    }
    return NULL;
}

/* key: the one with this name, or NULL if there is none yet. */
static struct tracking_read *add_read(struct tracking *t, struct tracking_client *c, struct tracking_key *key,
                                      struct bytes name)
{
    struct tracking_read *read = hashtable_reserve(&t->reads) ? malloc(sizeof *read) : NULL;
    if (read == NULL || (key == NULL && (key = add_key(t, name)) == NULL)) {
        free(read);
        return NULL;
    }
    *read = (struct tracking_read){.key = key, .client = c, .first_request = UINT64_MAX};
    hashtable_add(&t->reads, &read->by_pair, hash_of_pair(key, c));
    LIST_INSERT_HEAD(&key->reads, read, of_key);
    LIST_INSERT_HEAD(&c->reads, read, of_client);
    TAILQ_INSERT_TAIL(&t->by_age, read, by_age);
    t->bytes += sizeof *read + ALLOCATION_BYTES;
    return read;
}

/* Also frees the key with its last read. */
static void drop_read(struct tracking *t, struct tracking_read *read)
{
    struct tracking_key *key = read->key;
    hashtable_remove(&t->reads, &read->by_pair);
    LIST_REMOVE(read, of_key);
    LIST_REMOVE(read, of_client);
    TAILQ_REMOVE(&t->by_age, read, by_age);
    t->bytes -= sizeof *read + ALLOCATION_BYTES;
    free(read);
    if (!LIST_EMPTY(&key->reads))
        return;
    hashtable_remove(&t->keys, &key->by_name);
    t->bytes -= sizeof *key + key->len + ALLOCATION_BYTES;
    free(key);
}

static void drop_reads_up_to(struct tracking *t, struct tracking_client *c, uint64_t request)
{
    for (struct tracking_read *read = LIST_FIRST(&c->reads), *next; read != NULL; read = next) {
        next = LIST_NEXT(read, of_client);
        if (read->last_request <= request)
            drop_read(t, read);
    }
}

static void invalidate_read(struct tracking *t, struct tracking_read *read)
{
    tracking_invalidate(t, read->client, name_of(read->key), read->last_request);
    drop_read(t, read);
}

static void evict(struct tracking *t)
{
    for (struct tracking_read *read = TAILQ_FIRST(&t->by_age), *next; t->bytes > t->bytes_max; read = next) {
        next = TAILQ_NEXT(read, by_age);
        invalidate_read(t, read);
    }
}

void tracking_set_limit(struct tracking *t, size_t bytes)
{
    t->bytes_max = bytes;
    evict(t);
}

void tracking_watch_key(struct tracking *t, struct tracking_client *c, struct bytes name, uint64_t request)
{
    struct tracking_key *key = find_key(t, name);
    struct tracking_read *read = key != NULL ? find_read(t, key, c) : NULL;
    if (read == NULL && (read = add_read(t, c, key, name)) == NULL) {
        queue_flush(t, c);
        return;
    }
    read->first_request = request < read->first_request ? request : read->first_request;
    read->last_request = request;
    TAILQ_REMOVE(&t->by_age, read, by_age);
    TAILQ_INSERT_TAIL(&t->by_age, read, by_age);
    evict(t);
}

/* ---- Prefixes ---- */

static size_t bytes_of_prefix(size_t len)
{
    return sizeof(struct tracking_prefix) + len + ALLOCATION_BYTES;
}

int tracking_watch_prefix(struct tracking *t, struct tracking_client *c, struct bytes name)
{
    assert(name.len <= TRACKING_PREFIX_LEN_MAX);
    if (t->prefixes_bytes + bytes_of_prefix(name.len) > TRACKING_PREFIXES_BYTES_MAX)
        return TRACKING_EFULL;
    bool has_room = hashtable_reserve(&t->prefixes) && vec_reserve(&c->prefixes, &c->prefixes_cap, c->n_prefixes + 1);
    struct tracking_prefix *prefix = has_room ? malloc(sizeof *prefix + name.len) : NULL;
    if (prefix == NULL)
        return TRACKING_ENOMEM;
    *prefix = (struct tracking_prefix){.client = c, .len = name.len};
    if (name.len > 0)
        memcpy(prefix->name, name.base, name.len);
    hashtable_add(&t->prefixes, &prefix->by_name, hash_of(name));
    c->prefixes[c->n_prefixes++] = prefix;
    c->prefixes_bytes += bytes_of_prefix(name.len);
    t->prefixes_bytes += bytes_of_prefix(name.len);
    if (name.len > t->prefix_len_max)
        t->prefix_len_max = name.len;
    return 0;
}

int tracking_watch_all(struct tracking *t, struct tracking_client *c)
{
    if (c->n_prefixes == 1 && c->prefixes[0]->len == 0)
        return 0;
    int err = tracking_watch_prefix(t, c, bytes_of_text(""));
    if (err != 0)
        return err;
    struct tracking_prefix *empty = c->prefixes[c->n_prefixes - 1];
    c->prefixes[c->n_prefixes - 1] = c->prefixes[0];
    c->prefixes[0] = empty;
    tracking_truncate_prefixes(t, c, 1);
    return 0;
}

void tracking_truncate_prefixes(struct tracking *t, struct tracking_client *c, size_t n)
{
    while (c->n_prefixes > n) {
        struct tracking_prefix *prefix = c->prefixes[--c->n_prefixes];
        hashtable_remove(&t->prefixes, &prefix->by_name);
        c->prefixes_bytes -= bytes_of_prefix(prefix->len);
        t->prefixes_bytes -= bytes_of_prefix(prefix->len);
        free(prefix);
    }
    if (t->prefixes.n == 0)
        t->prefix_len_max = 0;
}

/* ---- Clients ---- */

void tracking_add(struct tracking *t, struct tracking_client *c)
{
    assert(c->id != 0);
    LIST_INSERT_HEAD(&t->clients, c, link);
    t->n_clients++;
}

void tracking_remove(struct tracking *t, struct tracking_client *c)
{
    drop_reads_up_to(t, c, UINT64_MAX);
    tracking_truncate_prefixes(t, c, 0);
    free(c->prefixes);
    drop_queue(t, c);
    LIST_REMOVE(c, link);
    t->n_clients--;
}

bool tracking_is_watching(const struct tracking_client *c)
{
    return c->n_prefixes > 0 || !LIST_EMPTY(&c->reads);
}

/* node-redis caches a reply that was on its way during a flush, so the keys of such requests stay watched. */
void tracking_flush(struct tracking *t, struct tracking_client *c)
{
    drop_reads_up_to(t, c, c->last_answered);
    queue_flush(t, c);
}

void tracking_flush_all(struct tracking *t)
{
    for (struct tracking_client *c = LIST_FIRST(&t->clients); c != NULL; c = LIST_NEXT(c, link))
        tracking_flush(t, c);
}

/* ---- Applied entries ---- */

void tracking_note_write(struct tracking *t, const struct tracking_client *c, uint64_t seq, uint32_t position)
{
    if (t->n_writes < TRACKING_OWN_WRITES_MAX && vec_reserve(&t->writes, &t->writes_cap, t->n_writes + 1))
        t->writes[t->n_writes++] = (struct tracking_write){.seq = seq, .client_id = c->id, .position = position};
}

/* The ID of the NOLOOP client that has made the change, or 0. A key that expires is not changed by the command that
 * finds it. */
static uint64_t author_of(struct tracking *t, const struct feed_item *item, uint64_t own_seq)
{
    if (own_seq == 0 || item->position == 0 || t->n_writes == 0 || strcmp(item->event, "expired") == 0)
        return 0;
    for (; t->next_write < t->n_writes; t->next_write++) {
        const struct tracking_write *w = &t->writes[t->next_write];
        if (w->seq > own_seq || (w->seq == own_seq && w->position >= item->position))
            return w->seq == own_seq && w->position == item->position ? w->client_id : 0;
    }
    return 0;
}

static void report_to_reader(struct tracking *t, struct tracking_read *read)
{
    struct tracking_client *c = read->client;
    uint64_t next = c->last_answered + 1;
    if (read->last_request < next) {
        invalidate_read(t, read);
        return;
    }
    if (read->first_request < next) {
        tracking_invalidate(t, c, name_of(read->key), 0);
        read->first_request = next;
    }
    enqueue(t, c, (struct invalidation){.request = read->last_request, .outdated_from = next}, name_of(read->key));
}

/* The author's read stays in the table, because that client may now cache the value that it has written. */
static void report_to_readers(struct tracking *t, struct bytes name, uint64_t author)
{
    const struct tracking_key *key = t->keys.n > 0 ? find_key(t, name) : NULL;
    for (struct tracking_read *read = key != NULL ? LIST_FIRST(&key->reads) : NULL, *next; read != NULL; read = next) {
        next = LIST_NEXT(read, of_key);
        if (read->client->id != author)
            report_to_reader(t, read);
    }
}

/* The reads of these clients are not recorded, so any request under way may be a read of the key. */
static void report_to_prefixes(struct tracking *t, struct bytes name, uint64_t author)
{
    uint64_t hash = HASH_START;
    for (size_t len = 0; t->prefixes.n > 0 && len <= name.len && len <= t->prefix_len_max; len++) {
        hash = len > 0 ? hash_step(hash, name.base[len - 1]) : hash;
        for (struct hashtable_link *x = hashtable_first(&t->prefixes, hash_finish(hash)); x != NULL;
             x = hashtable_next(x)) {
            struct tracking_prefix *p = hashtable_entry(x, struct tracking_prefix, by_name);
            uint32_t group = (uint32_t)x->hash + t->n_entries;
            if (bytes_equal(bytes_at(p->name, p->len), bytes_at(name.base, len)) && p->client->id != author)
                enqueue(t, p->client, (struct invalidation){.request = p->client->last_sent, .group = group}, name);
        }
    }
}

void tracking_changed(struct tracking *t, const struct feed_item *item, uint64_t own_seq)
{
    if (item->kind == FEED_CLEARED) {
        tracking_flush_all(t);
        return;
    }
    uint64_t author = author_of(t, item, own_seq);
    report_to_readers(t, item->key, author);
    report_to_prefixes(t, item->key, author);
}

void tracking_end_entry(struct tracking *t, uint64_t own_seq)
{
    size_t n = t->next_write;
    while (n < t->n_writes && t->writes[n].seq <= own_seq)
        n++;
    t->next_write = 0;
    t->n_entries++;
    if (n == 0)
        return;
    t->n_writes -= n;
    memmove(t->writes, t->writes + n, t->n_writes * sizeof *t->writes);
}
