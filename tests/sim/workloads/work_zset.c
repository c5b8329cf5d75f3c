/* work_zset.c - sorted sets as priority queues. Clients add items, pop them from both ends, and block on one or two
 * keys. Some hang up while they wait. Beside the checks of items.h:
 *   - every item keeps its score, and every node lists its keys in order;
 *   - a pop never skips an item that was certainly there. */
#include "tests/sim/workloads/items.h"

#define NEIGHBORS 200 /* Each item is compared with so many later ones. */

enum { ADD, SCORE, POP_MIN, POP_MAX, WAIT_MIN, WAIT_MAX, WAIT_MANY };

static uint64_t score_of(size_t number)
{
    return number * 7919 % 1009;
}

static void plan_score(struct request *r, const struct item *item)
{
    r->kind = SCORE;
    r->is_read = true;
    r->first = item_number(item);
    r->keys[0] = item->key;
}

static void plan(struct request *r)
{
    unsigned at = (unsigned)below(CHANCE_CLIENTS, 100);
    const struct item *recent = items_some_recent();
    r->keys[0] = at < 15 || at >= 92 ? 0 : items_some_key();
    if (at < 35) {
        r->kind = ADD;
        items_add(r, r->keys[0] != 0 && percent(CHANCE_CLIENTS, 60) ? 1 : between(CHANCE_CLIENTS, 2, ITEMS_AT_ONCE));
    } else if (at < 42 && recent != NULL) {
        plan_score(r, recent);
    } else if (at < 88) {
        r->kind = (int)between(CHANCE_CLIENTS, WAIT_MIN, WAIT_MANY);
        r->demand = r->kind == WAIT_MANY ? between(CHANCE_CLIENTS, 1, 4) : 1;
        r->wait_ms = items_some_wait_ms();
        r->keys[1] = items_next_key(r->keys[0]);
        r->n_keys += percent(CHANCE_CLIENTS, 30);
    } else {
        r->kind = (int)between(CHANCE_CLIENTS, POP_MIN, POP_MAX);
        r->demand = between(CHANCE_CLIENTS, 1, ITEMS_AT_ONCE);
    }
}

static size_t words_of(const struct request *r, const char *words[])
{
    static const char *const names[] = {"ZADD", "ZSCORE", "ZPOPMIN", "ZPOPMAX", "BZPOPMIN", "BZPOPMAX", "BZMPOP"};
    static char seconds[32];
    size_t n = 0;
    snprintf(seconds, sizeof seconds, "%llue-3", (unsigned long long)r->wait_ms);
    words[n++] = names[r->kind];
    if (r->kind == WAIT_MANY) {
        words[n++] = seconds;
        words[n++] = digits(r->n_keys);
    }
    for (unsigned i = 0; i < r->n_keys; i++)
        words[n++] = item_key_name(r->keys[i]);
    for (size_t i = r->first; i < r->first + r->n_added; i++) {
        words[n++] = digits(score_of(i));
        words[n++] = item_text(i);
    }
    if (r->kind == WAIT_MANY) {
        words[n++] = "MIN";
        words[n++] = "COUNT";
    }
    if (r->kind != ADD)
        words[n++] = r->kind == SCORE                             ? item_text(r->first)
                     : r->kind == WAIT_MIN || r->kind == WAIT_MAX ? seconds
                                                                  : digits(r->demand);
    return n;
}

static void expect_score(struct reply *reply, const struct item *item)
{
    struct outcome o;
    if (!reply_next(reply, &o) || o.tag != OUTCOME_DOUBLE ||
        !bytes_equal(bytes_at(o.bytes, o.len), bytes_of_text(digits(score_of(item_number(item))))))
        fail("zset: item %zu does not have its score", item_number(item));
}

static void judge_score(const struct request *r, struct reply reply)
{
    const struct item *item = &items[r->first];
    if (reply.at[0] == OUTCOME_NIL)
        return;
    if (item->deliveries[0].told < r->asked)
        fail("zset: item %zu has a score after it was popped", r->first);
    expect_score(&reply, item);
}

static void judge(struct request *r, struct reply reply)
{
    struct outcome o;
    if (r->kind == ADD)
        items_expect(r, reply, (int64_t)r->n_added);
    if (r->kind == SCORE)
        judge_score(r, reply);
    while (r->demand > 0 && reply_next(&reply, &o)) {
        struct item *item = item_in(&o);
        if (o.tag == OUTCOME_REFUSAL)
            fail("zset: a pop of client %d was rejected with code %lld", r->client, (long long)o.n);
        if (item == NULL)
            continue;
        expect_score(&reply, item);
        items_deliver(r, item);
    }
}

/* ---- The end ---- */

static void find_items(int node, unsigned key)
{
    struct outcome o;
    uint64_t least = 0;
    int64_t left = response_of_state(node, "ZCARD %s", item_key_name(key)).head.n;
    struct reply reply = items_read(node, WORDS("ZRANGE", item_key_name(key), "0", "-1", "WITHSCORES"));
    while (reply_next(&reply, &o)) {
        struct item *item = item_in(&o);
        if (item == NULL)
            continue;
        expect_score(&reply, item);
        items_found(node, key, item);
        if (score_of(item_number(item)) < least)
            fail("zset: n%d lists item %zu out of order", node + 1, item_number(item));
        least = score_of(item_number(item));
        left--;
    }
    if (left != 0)
        fail("zset: on n%d, ZCARD of key %u is off by %lld", node + 1, key, (long long)left);
}

static void check_not_skipped(const struct item *popped, const struct item *other)
{
    const struct delivery *pop = &popped->deliveries[0], *later = &other->deliveries[0];
    bool stayed = other->is_found || (later->asked != NEVER && later->asked > pop->told);
    if (pop->told == NEVER || other->key != popped->key || other->added > pop->asked || !stayed)
        return;
    uint64_t score = score_of(item_number(popped)), other_score = score_of(item_number(other));
    if (pop->kind == POP_MAX || pop->kind == WAIT_MAX ? other_score > score : other_score < score)
        fail("zset: item %zu was popped before item %zu", item_number(popped), item_number(other));
}

static void check_node(int node)
{
    for (unsigned key = 0; key < ITEM_KEYS; key++)
        find_items(node, key);
    for (size_t i = 0; i < n_items; i++)
        for (size_t k = i + 1; k < n_items && k <= i + NEIGHBORS; k++) {
            check_not_skipped(&items[i], &items[k]);
            check_not_skipped(&items[k], &items[i]);
        }
    items_check_found(node, true);
}

static const struct item_workload hooks = {plan, words_of, judge};
const struct workload work_zset = {"zset", 1, items_begin, ITEM_CALLBACKS, check_node, .items = &hooks};
