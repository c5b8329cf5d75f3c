/* items.c - a request without a reply never settles its claim, because its waiter may still be in the queue. */
#include "tests/sim/workloads/items.h"

#define GENERATION_US 2000000
#define ITEMS_MAX 4000 /* Later requests add one item each, which keeps busy runs short. */
#define ITEM_BYTES_MAX 2600
#define RECENT_ITEMS 60
#define WAIT_MS_MAX 1200
#define SESSION_TTL_MS 1500
#define CLOCK_SLACK_US 2000
#define WORDS_ONCE 3

enum { OP_OPEN, OP_REQUEST }; /* The kinds of struct op. */

struct item *items;
size_t n_items;
static size_t cap;

static struct ledger ledgers[ITEM_KEYS][ITEM_GROUPS];

static struct asker {
    bool is_busy, uses_once;
    uint64_t session, serial;
    uint64_t taken[2]; /* From each key, by the reply that is being judged. */
    struct request request;
} askers[CLIENTS];

static const struct workload *workload;

void items_begin(void)
{
    memset(ledgers, 0, sizeof ledgers);
    memset(askers, 0, sizeof askers);
    for (int k = 0; k < CLIENTS; k++)
        askers[k].uses_once = k % 2 == 1;
    n_items = 0;
}

/* ---- Items and keys ---- */

size_t item_number(const struct item *item)
{
    return (size_t)(item - items);
}

const char *item_text(size_t number)
{
    static char texts[ITEMS_AT_ONCE][ITEM_BYTES_MAX + 32];
    static unsigned next;
    char *text = texts[next++ % ITEMS_AT_ONCE];
    size_t len = (size_t)snprintf(text, 32, "#%zu ", number);
    size_t padding = number * 7919 % (number % 37 == 0 ? ITEM_BYTES_MAX : 300);
    memset(text + len, 'a' + (int)(number % 26), padding);
    text[len + padding] = '\0';
    return text;
}

const char *item_key_name(unsigned key)
{
    static char names[ITEMS_AT_ONCE][16];
    static unsigned next;
    char *name = names[next++ % ITEMS_AT_ONCE];
    snprintf(name, sizeof names[0], "items%u", key);
    return name;
}

bool reply_next(struct reply *reply, struct outcome *ret)
{
    size_t used = reply->len == 0 ? 0 : outcome_next(reply->at, reply->len, ret);
    reply->at += used;
    reply->len -= used;
    return used > 0;
}

struct item *item_in(const struct outcome *o)
{
    size_t number = 0;
    if (o->tag != OUTCOME_BULK || o->len == 0 || o->bytes[0] != '#')
        return NULL;
    for (size_t i = 1; i < o->len && o->bytes[i] != ' '; i++)
        number = number * 10 + (size_t)(o->bytes[i] - '0');
    if (number >= n_items || !bytes_equal(bytes_at(o->bytes, o->len), bytes_of_text(item_text(number))))
        fail("%s: nobody has added these %zu bytes: %.20s", workload->name, o->len, o->bytes);
    return &items[number];
}

/* ---- Planning ---- */

unsigned items_some_key(void)
{
    unsigned generation = (unsigned)(world.now_us / GENERATION_US % (ITEM_KEYS / ITEM_KEYS_AT_ONCE));
    return 1 + generation * ITEM_KEYS_AT_ONCE + (unsigned)below(CHANCE_CLIENTS, ITEM_KEYS_AT_ONCE);
}

unsigned items_next_key(unsigned key)
{
    return key % ITEM_KEYS_AT_ONCE == 0 ? key + 1 - ITEM_KEYS_AT_ONCE : key + 1;
}

uint64_t items_some_wait_ms(void)
{
    return between(CHANCE_CLIENTS, 1, percent(CHANCE_CLIENTS, 30) ? 10 : WAIT_MS_MAX);
}

void items_add(struct request *r, size_t n)
{
    r->first = n_items;
    r->n_added = n_items < ITEMS_MAX ? n : 1;
    must_reserve(&items, &cap, n_items + n);
    for (size_t i = 0; i < r->n_added; i++) {
        struct item *item = &items[n_items++];
        *item = (struct item){.key = r->keys[0], .add_asked = r->asked, .added = NEVER};
        for (int g = 0; g < ITEM_GROUPS; g++)
            item->deliveries[g] = (struct delivery){.asked = NEVER, .told = NEVER};
    }
}

struct item *items_some_recent(void)
{
    size_t back = below(CHANCE_CLIENTS, RECENT_ITEMS);
    return back < n_items ? &items[n_items - 1 - back] : NULL;
}

static void begin_request(struct asker *a, const struct op *op)
{
    struct request *r = &a->request;
    *r = (struct request){.client = op->client, .asked = op->ask_order, .began_us = world.now_us, .n_keys = 1};
    workload->items->plan(r);
    a->is_busy = true;
    a->serial++;
    for (unsigned i = 0; i < r->n_keys; i++) {
        ledgers[r->keys[i]][r->group].claimed += r->demand;
        r->ledgers[i] = ledgers[r->keys[i]][r->group];
    }
}

static bool is_in_once(const struct asker *a)
{
    return a->uses_once && !a->request.is_read;
}

void items_choose(struct op *op)
{
    struct asker *a = &askers[op->client];
    workload = op->work;
    op->kind = a->uses_once && a->session == 0 ? OP_OPEN : OP_REQUEST;
    op->is_write = op->kind == OP_OPEN;
    if (op->kind != OP_REQUEST)
        return;
    if (!a->is_busy)
        begin_request(a, op);
    op->is_write = !a->request.is_read;
    op->key = a->request.keys[0];
    if (a->request.wait_ms == 0)
        return;
    op->wait_ms = a->request.wait_ms + 3 * (uint64_t)LOCK_WAITERS_TAKE_MS; /* It may be woken more than once. */
    op->remembered = is_in_once(a);
    if (percent(CHANCE_CLIENTS, 20))
        op->patience_us = 1000 + below(CHANCE_CLIENTS, 300000);
}

long items_encode(const struct op *op, struct buf *buf)
{
    const struct asker *a = &askers[op->client];
    char session[24], serial[24];
    if (op->kind == OP_OPEN)
        return words_encode(buf, WORDS("SESSION", "OPEN", "TTL", digits(SESSION_TTL_MS)));
    snprintf(session, sizeof session, "%s", digits(a->session));
    snprintf(serial, sizeof serial, "%s", digits(a->serial));
    const char *words[WORDS_ONCE + 20] = {"ONCE", session, serial};
    size_t before = is_in_once(a) ? WORDS_ONCE : 0;
    return words_encode(buf, before + workload->items->words(&a->request, words + before), words);
}

/* ---- Replies ---- */

static uint64_t earliest_timeout_us(const struct request *r)
{
    return r->began_us + shortest_us(r->wait_ms);
}

static void note_added(const struct request *added)
{
    uint64_t now = clients_order();
    for (size_t i = 0; i < added->n_added; i++) {
        items[added->first + i].added = now;
        items[added->first + i].added_us = world.now_us;
    }
    for (int g = 0; g < ITEM_GROUPS; g++)
        ledgers[added->keys[0]][g].added += added->n_added;
    tally("items: added", added->n_added);
}

static void update_waiters(void)
{
    for (int k = 0; k < CLIENTS; k++) {
        struct request *r = &askers[k].request;
        for (unsigned i = 0; i < r->n_keys && world.now_us + CLOCK_SLACK_US < earliest_timeout_us(r); i++)
            r->ledgers[i] = ledgers[r->keys[i]][r->group];
    }
}

void items_deliver(struct request *r, struct item *item)
{
    struct delivery *d = &item->deliveries[r->group];
    unsigned i = r->n_keys == 2 && item->key == r->keys[1];
    if (item->key != r->keys[i] || ++askers[r->client].taken[i] > r->demand)
        fail("%s: client %d got item %zu, which it has not asked for", workload->name, r->client, item_number(item));
    if (d->told != NEVER)
        fail("%s: item %zu is delivered a second time, to client %d", workload->name, item_number(item), r->client);
    *d = (struct delivery){.asked = r->asked, .told = clients_order(), .kind = r->kind};
    tally("items: delivered", 1);
}

void items_expect(const struct request *r, struct reply reply, int64_t expected)
{
    struct outcome o;
    if (!reply_next(&reply, &o) || o.tag != OUTCOME_INT || o.n != expected)
        fail("%s: request %d of client %d on key %u returned '%c' %lld, not %lld", workload->name, r->kind, r->client,
             r->keys[0], (int)o.tag, (long long)o.n, (long long)expected);
}

/* A request without rivals must get whatever is left. With rivals, it must be served if there is enough for all. */
static void check_empty_reply(const struct request *r)
{
    tally("items: empty replies", 1);
    if (world.now_us + CLOCK_SLACK_US < earliest_timeout_us(r))
        fail("%s: client %d has timed out after %llu us, not %llu ms", workload->name, r->client,
             (unsigned long long)(world.now_us - r->began_us), (unsigned long long)r->wait_ms);
    for (unsigned i = 0; i < r->n_keys; i++) {
        const struct ledger *then = &r->ledgers[i];
        uint64_t rivals = ledgers[r->keys[i]][r->group].claimed - then->settled - r->demand;
        if (then->added >= then->taken + (rivals == 0 ? 1 : rivals + r->demand))
            fail("%s: client %d got nothing from key %u in %llu ms, which had %llu items; others claimed %llu",
                 workload->name, r->client, r->keys[i], (unsigned long long)r->wait_ms,
                 (unsigned long long)(then->added - then->taken), (unsigned long long)rivals);
    }
}

static void judge(struct asker *a, struct reply reply)
{
    struct request *r = &a->request;
    a->is_busy = false;
    a->taken[0] = a->taken[1] = 0;
    workload->items->judge(r, reply);
    if (r->n_added > 0)
        note_added(r);
    if (r->demand > 0 && a->taken[0] + a->taken[1] == 0)
        check_empty_reply(r);
    tally("items: waiters served", r->queued != 0 && a->taken[0] + a->taken[1] > 0);
    for (unsigned i = 0; i < r->n_keys; i++) {
        ledgers[r->keys[i]][r->group].settled += r->demand;
        ledgers[r->keys[i]][r->group].taken += a->taken[i];
    }
    update_waiters();
}

static void give_up(struct asker *a, bool may_have_taken)
{
    const struct request *r = &a->request;
    a->is_busy = false;
    tally("items: requests without a reply", 1);
    for (unsigned i = 0; i < r->n_keys && may_have_taken; i++)
        ledgers[r->keys[i]][r->group].unknown += r->demand;
}

void items_answered(struct op *op, struct response r)
{
    struct asker *a = &askers[op->client];
    if (op->kind == OP_OPEN)
        a->session = r.head.tag == OUTCOME_INT ? (uint64_t)r.head.n : 0;
    if (op->kind != OP_REQUEST)
        return;
    a->request.queued = op->queued_order;
    if (response_is_refusal(r, REFUSAL_SESSION_EXPIRED) && is_in_once(a)) {
        give_up(a, true);
        a->session = a->serial = 0;
    } else if (!response_is_refusal(r, REFUSAL_UNBLOCKED)) {
        judge(a, (struct reply){r.encoded.base, r.encoded.len});
    } else if (!is_in_once(a)) {
        give_up(a, false);
    }
}

void items_ended(struct op *op, enum op_end how)
{
    struct asker *a = &askers[op->client];
    if (op->kind != OP_REQUEST || !a->is_busy || is_in_once(a))
        return;
    for (size_t i = 0; how == OP_REFUSED && i < a->request.n_added; i++)
        items[a->request.first + i].is_rejected = true;
    give_up(a, how == OP_UNKNOWN && !op->left_queue && !op->unblocked);
}

/* ---- The end ---- */

uint64_t items_unknown(unsigned key, unsigned group)
{
    return ledgers[key][group].unknown;
}

/* Ends the requests that still await a retry. */
void items_finish(void)
{
    for (int k = 0; k < CLIENTS; k++)
        if (askers[k].is_busy)
            give_up(&askers[k], true);
    for (struct item *item = items; item < items + n_items; item++)
        for (int g = 0; g < ITEM_GROUPS; g++)
            if (item->is_rejected && item->deliveries[g].told != NEVER)
                fail("%s: item %zu was rejected, and delivered", workload->name, item_number(item));
}

struct reply items_read(int node, size_t n, const char *const *words)
{
    struct bytes reply = response_of_state_words(node, n, words).encoded;
    return (struct reply){reply.base, reply.len};
}

void items_found(int node, unsigned key, struct item *item)
{
    if (item->key != key || item->is_rejected || item->is_found)
        fail("%s: n%d has item %zu in key %u, where nobody has put it", workload->name, node + 1, item_number(item),
             key);
    item->is_found = true;
}

void items_check_found(int node, bool takes_remove)
{
    uint64_t missing[ITEM_KEYS] = {0};
    for (struct item *item = items; item < items + n_items; item++) {
        bool is_taken = takes_remove && item->deliveries[0].told != NEVER;
        if (is_taken && item->is_found)
            fail("%s: n%d still has item %zu, which was taken", workload->name, node + 1, item_number(item));
        if (item->added != NEVER && !is_taken && !item->is_found &&
            ++missing[item->key] > (takes_remove ? items_unknown(item->key, 0) : 0))
            fail("%s: n%d has lost item %zu of key %u", workload->name, node + 1, item_number(item), item->key);
        item->is_found = false;
    }
}
