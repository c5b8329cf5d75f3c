/* work_watch.c - HISTORY: clients change keys, and readers follow the changes by revision at one node after the other,
 * through the handler that connections call, waiting for a change or not, and going on from where they were told to.
 *   - what a revision changed is the same whoever is asked, wherever, and each answer is whole up to where it ends: so
 *     a reader misses nothing and meets nothing twice, at whatever nodes it reads;
 *   - a write that was told its revision is the change of that revision;
 *   - a change carries the value that its write stored, or reports that the value is no longer kept;
 *   - who is told that changes are not kept any more did ask for such;
 *   - nobody who waits is told of nothing before his time;
 *   - at the end every node knows all that came after where its history begins. */
#include "tests/sim/workloads/workload.h"
#include "node/server/commands/history.h"
#include "node/server/conn/call.h"
#include "node/server/conn/conn.h"
#include "node/server/events/listeners.h"
#include "node/server/member/node.h"
#include <xxhash.h>

#define READERS 4
#define READER_STEP_US 4000
#define WATCH_KEYS 12
#define KEY_BYTES_MAX 1500 /* Long ones, so that not all changes can be kept. */
#define WATCH_PREFIX "w."

enum { PUT, PUT_SHORT, REMOVE, RENAME, COUNT_UP };

/* What a revision changed among the watched keys; 0: nothing. */
static struct change_seen {
    bool known;
    uint64_t digest;
    uint64_t value; /* 0: unknown. */
} *changes;
static size_t cap;

static struct reader {
    uint64_t from;
    int node;
    unsigned life;               /* Of the node, when it began to wait. */
    struct history_query *query; /* NULL: it does not wait. */
    uint64_t until_us;
} readers[READERS];
static uint64_t highest;

static const char *key_of(uint64_t i)
{
    static char keys[2][KEY_BYTES_MAX];
    static unsigned next;
    char *key = keys[next++ % 2];
    snprintf(key, sizeof keys[0], WATCH_PREFIX "%llu%0*d", (unsigned long long)i, (int)(i * 100), 0);
    return key;
}

/* ---- The truth ---- */

static uint64_t digest_of(uint64_t before, const char *event, size_t event_len, const char *key, size_t key_len)
{
    uint64_t digest = XXH3_64bits_withSeed(event, event_len, before);
    digest = XXH3_64bits_withSeed(key, key_len, digest + 1);
    return digest | 1;
}

static struct change_seen *change_at(uint64_t revision)
{
    must_reserve(&changes, &cap, revision + 1);
    return &changes[revision];
}

static void settle_value(uint64_t revision, uint64_t value, const char *who)
{
    struct change_seen *c = change_at(revision);
    if (c->value != 0 && c->value != value)
        fail("%s: revision %llu has the value %llu, but had %llu before", who, (unsigned long long)revision,
             (unsigned long long)value, (unsigned long long)c->value);
    c->value = value;
}

static void settle(uint64_t revision, uint64_t digest, const char *who)
{
    struct change_seen *c = change_at(revision);
    if (c->known && c->digest != digest)
        fail("%s: revision %llu changed %s, as was told before", who, (unsigned long long)revision,
             digest == 0      ? "nothing, and not something"
             : c->digest == 0 ? "something, and not nothing"
                              : "other things");
    *c = (struct change_seen){true, digest, c->value};
    if (revision > highest)
        highest = revision;
}

/* ---- Clients ---- */

static void choose(struct op *op)
{
    unsigned at = (unsigned)below(CHANCE_CLIENTS, 100);
    op->kind = at < 50 ? PUT : at < 65 ? PUT_SHORT : at < 80 ? REMOVE : at < 90 ? RENAME : COUNT_UP;
    op->is_write = true;
    op->key = below(CHANCE_CLIENTS, WATCH_KEYS);
    op->value = op->kind == RENAME ? below(CHANCE_CLIENTS, WATCH_KEYS) : between(CHANCE_CLIENTS, 20, 500);
}

static long encode(const struct op *op, struct buf *buf)
{
    const char *key = key_of(op->key);
    switch (op->kind) {
    case PUT:
        return words_encode(buf, WORDS("VSET", key, digits(op->value)));
    case PUT_SHORT:
        return words_encode(buf, WORDS("VSET", key, digits(op->value), "PX", digits(op->value)));
    case REMOVE:
        return words_encode(buf, WORDS("DEL", key));
    case RENAME:
        return words_encode(buf, WORDS("RENAME", key, key_of(op->value)));
    default:
        return words_encode(buf, WORDS("INCR", key));
    }
}

static void answered(struct op *op, struct response r)
{
    if (op->kind != PUT && op->kind != PUT_SHORT)
        return;
    const char *key = key_of(op->key);
    uint64_t digest = digest_of(0, "set", 3, key, strlen(key));
    if (op->kind == PUT_SHORT)
        digest = digest_of(digest, "expire", 6, key, strlen(key));
    settle(response_int(r), digest, "a write");
    settle_value(response_int(r), op->value, "a write");
    tally("watch: writes", 1);
}

/* ---- An answer of HISTORY, as it goes over the wire ---- */

static int64_t take_head(const char **at, char kind)
{
    if (**at != kind)
        fail("HISTORY answered %.40s, where a '%c' was due", *at, kind);
    int64_t n = strtoll(*at + 1, NULL, 10);
    *at = strstr(*at, "\r\n") + 2;
    return n;
}

static const char *take_bulk(const char **at, size_t *ret_len)
{
    *ret_len = (size_t)take_head(at, '$');
    const char *bytes = *at;
    *at += *ret_len + 2;
    return bytes;
}

/* The two elements that WITHVALUES adds. All watched keys hold positive numbers. */
static void take_value(const char **at, uint64_t revision, const char *who)
{
    size_t len;
    if (strncmp(*at, "$-1", 3) == 0)
        take_head(at, '$');
    else
        settle_value(revision, strtoull(take_bulk(at, &len), NULL, 10), who);
    if (strncmp(*at, "+notstring", 10) == 0 || strncmp(*at, "+toolarge", 9) == 0)
        fail("%s: revision %llu has no value, for the reason %.10s", who, (unsigned long long)revision, *at);
    take_head(at, '+');
}

/* Everything from `from` on up to where the answer says that it ends. */
static uint64_t take_page(const char *at, uint64_t from, const char *who)
{
    uint64_t revision = from, digest = 0;
    take_head(&at, '*');
    for (int64_t n = take_head(&at, '*'); n > 0; n--) {
        size_t event_len, key_len;
        bool has_value = take_head(&at, '*') == 5;
        uint64_t of = (uint64_t)take_head(&at, ':');
        const char *event = take_bulk(&at, &event_len), *key = take_bulk(&at, &key_len);
        if (has_value)
            take_value(&at, of, who);
        if (of < revision)
            fail("%s: HISTORY FROM %llu tells of revision %llu behind %llu", who, (unsigned long long)from,
                 (unsigned long long)of, (unsigned long long)revision);
        for (; revision < of; revision++, digest = 0)
            settle(revision, digest, who);
        digest = digest_of(digest, event, event_len, key, key_len);
        tally("watch: changes read", 1);
    }
    uint64_t next = (uint64_t)take_head(&at, ':');
    for (; revision < next; revision++, digest = 0)
        settle(revision, digest, who);
    if (next < from || digest != 0)
        fail("%s: HISTORY FROM %llu goes on from %llu", who, (unsigned long long)from, (unsigned long long)next);
    return next;
}

/* -> where to go on from. */
static uint64_t take_answer(const struct buf *out, uint64_t from, int node, const char *who)
{
    const struct history *h = &nodes[node].cluster->listeners.history;
    tally("watch: pages", 1);
    if (out->text[0] == '*')
        return take_page(out->text, from, who);
    if (strncmp(out->text, "-COMPACTED ", 11) != 0)
        fail("%s: HISTORY answered %.60s", who, out->text);
    uint64_t oldest = strtoull(out->text + 11, NULL, 10);
    if (oldest <= from || oldest != h->floor + 1)
        fail("%s: HISTORY FROM %llu is compacted up to %llu", who, (unsigned long long)from,
             (unsigned long long)oldest);
    tally("watch: COMPACTED errors", 1);
    return oldest;
}

/* ---- Readers ---- */

static struct history *history_at(int node)
{
    return &nodes[node].cluster->listeners.history;
}

/* r: who waits, if the words say BLOCK. */
static void run_words(struct reader *r, int node, size_t n, const char *const *words, struct buf *out)
{
    struct bytes args[9];
    for (size_t i = 0; i < n; i++)
        args[i] = bytes_of_text(words[i]);
    struct conn_facts facts = {.database = profile.database};
    struct call call = {.facts = &facts, .args = args, .n = n, .out = out, .proto = 2};
    uint64_t block_ms = 0;
    struct history_query *query =
        history_query_begin(&call, history_at(node), nodes[node].cluster->requests, &block_ms);
    if (query != NULL) {
        r->query = query;
        r->until_us = world.now_us + block_ms * 1000;
    }
    buf_append(out, "", 1); /* Its end, for who reads it as text. */
}

static void ask(struct reader *r, const char *who)
{
    struct buf out = {0};
    const char *words[9] = {"HISTORY",       WATCH_PREFIX, "FROM",
                            digits(r->from), "COUNT",      digits(between(CHANCE_WORKLOADS, 1, 60))};
    size_t n = 6;
    if (percent(CHANCE_WORKLOADS, 50)) {
        words[n++] = "BLOCK";
        words[n++] = digits(between(CHANCE_WORKLOADS, 1, 500));
    }
    if ((r - readers) % 2 == 0)
        words[n++] = "WITHVALUES";
    run_words(r, r->node, n, words, &out);
    r->life = nodes[r->node].life;
    if (r->query == NULL)
        r->from = take_answer(&out, r->from, r->node, who);
    buf_release(&out);
}

static void stop_waiting(struct reader *r)
{
    history_query_free(r->query);
    r->query = NULL;
}

static void look_again(struct reader *r, const char *who)
{
    struct buf out = {0};
    bool now = world.now_us >= r->until_us;
    if (!history_query_answer(r->query, history_at(r->node), &out, now))
        return;
    buf_append(&out, "", 1);
    uint64_t from = r->from;
    r->from = take_answer(&out, from, r->node, who);
    if (!now && r->from == from)
        fail("%s: HISTORY FROM %llu with BLOCK answers nothing too early", who, (unsigned long long)from);
    tally("watch: waits", 1);
    buf_release(&out);
    stop_waiting(r);
}

static bool can_be_asked(int node)
{
    return node_counts(&nodes[node]) && nodes[node].paused_until_us <= world.now_us;
}

static void step(struct event *e)
{
    struct reader *r = &readers[e->a];
    world_in(1 + below(CHANCE_WORKLOADS, READER_STEP_US), -1, step)->a = e->a;
    if (r->query != NULL && (!node_counts(&nodes[r->node]) || nodes[r->node].life != r->life))
        stop_waiting(r); /* Its connection broke. */
    if (r->query == NULL && percent(CHANCE_WORKLOADS, 15)) {
        r->node = (int)below(CHANCE_WORKLOADS, (uint64_t)n_nodes);
        tally("watch: moves to another node", 1);
    }
    if (!can_be_asked(r->node)) {
        r->node = r->query != NULL ? r->node : (int)below(CHANCE_WORKLOADS, (uint64_t)n_nodes);
        return;
    }
    char who[48];
    snprintf(who, sizeof who, "reader %d at n%d", (int)e->a, r->node + 1);
    (r->query != NULL ? look_again : ask)(r, who);
}

static void begin(void)
{
    if (cap > 0)
        memset(changes, 0, cap * sizeof *changes);
    highest = 0;
    for (uint64_t i = 0; i < READERS; i++) {
        stop_waiting(&readers[i]);
        readers[i] = (struct reader){.from = 1};
        if (workload_runs(&work_watch))
            world_in(i * 1000, -1, step)->a = i;
    }
}

static void check_node(int node)
{
    uint64_t from = history_at(node)->floor + 1, before = 0;
    char who[48];
    snprintf(who, sizeof who, "at the end n%d", node + 1);
    while (from != before) {
        struct buf out = {0};
        run_words(NULL, node, WORDS("HISTORY", WATCH_PREFIX, "FROM", digits(from)), &out);
        before = from;
        from = take_answer(&out, from, node, who);
        buf_release(&out);
    }
    if (from <= highest)
        fail("%s tells of changes up to %llu, and %llu are known", who, (unsigned long long)from - 1,
             (unsigned long long)highest);
}

const struct workload work_watch = {"watch", 1, begin, choose, encode, answered, .check_node = check_node};
