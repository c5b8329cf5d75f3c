/* work_members.c - sets. Items are popped at random from the short-lived keys. In key 0 they are removed by name, or
 * moved to another set, so their state is known exactly. Beside the checks of items.h:
 *   - SREM and SMOVE find each acknowledged item exactly once;
 *   - SISMEMBER is never stale;
 *   - an item that was moved is in exactly one of the two sets. */
#include "tests/sim/workloads/items.h"

#define MOVED_KEY "moved"

enum { ADD, POP, HAS, REMOVE, MOVE };
enum { UNTOUCHED, MOVE_ASKED, MOVED, REMOVE_ASKED }; /* In states[0] of an item of key 0. */

/* Each item is removed or moved by one request at most. */
static void plan_for_item(struct request *r, struct item *item)
{
    r->first = item_number(item);
    r->kind = item->states[0] == UNTOUCHED ? (int)between(CHANCE_CLIENTS, HAS, MOVE) : HAS;
    r->is_read = r->kind == HAS;
    r->demand = r->kind == REMOVE;
    if (r->kind != HAS)
        item->states[0] = r->kind == MOVE ? MOVE_ASKED : REMOVE_ASKED;
}

static void plan(struct request *r)
{
    unsigned at = (unsigned)below(CHANCE_CLIENTS, 100);
    struct item *item = n_items == 0 ? NULL : &items[below(CHANCE_CLIENTS, n_items)];
    if (at < 55 && item != NULL && item->key == 0 && item->added != NEVER) {
        plan_for_item(r, item);
    } else if (at < 75) {
        r->kind = POP;
        r->keys[0] = items_some_key();
        r->demand = between(CHANCE_CLIENTS, 1, 3);
    } else {
        r->kind = ADD;
        r->keys[0] = percent(CHANCE_CLIENTS, 50) ? 0 : items_some_key();
        items_add(r, between(CHANCE_CLIENTS, 1, ITEMS_AT_ONCE));
    }
}

static size_t words_of(const struct request *r, const char *words[])
{
    static const char *const names[] = {"SADD", "SPOP", "SISMEMBER", "SREM", "SMOVE"};
    size_t n = 0;
    words[n++] = names[r->kind];
    words[n++] = item_key_name(r->keys[0]);
    for (size_t i = 0; i < r->n_added; i++)
        words[n++] = item_text(r->first + i);
    if (r->kind == MOVE)
        words[n++] = MOVED_KEY;
    if (r->kind != ADD)
        words[n++] = r->kind == POP ? digits(r->demand) : item_text(r->first);
    return n;
}

static void judge_item(struct request *r, struct reply reply, struct item *item)
{
    if (r->kind != HAS || item->states[0] == UNTOUCHED)
        items_expect(r, reply, 1);
    else if (item->deliveries[0].told < r->asked)
        items_expect(r, reply, 0);
    if (r->kind == REMOVE)
        items_deliver(r, item);
    if (r->kind == MOVE)
        item->states[0] = MOVED;
}

static void judge(struct request *r, struct reply reply)
{
    struct outcome o;
    if (r->kind == ADD)
        items_expect(r, reply, (int64_t)r->n_added);
    else if (r->kind != POP)
        judge_item(r, reply, &items[r->first]);
    while (r->kind == POP && reply_next(&reply, &o))
        if (item_in(&o) != NULL)
            items_deliver(r, item_in(&o));
}

/* ---- The end ---- */

static void find_items(int node, unsigned key, bool in_moved)
{
    struct outcome o;
    int64_t left = response_of_state(node, "SCARD %s", in_moved ? MOVED_KEY : item_key_name(key)).head.n;
    struct reply reply = items_read(node, WORDS("SMEMBERS", in_moved ? MOVED_KEY : item_key_name(key)));
    while (reply_next(&reply, &o)) {
        struct item *item = item_in(&o);
        if (item == NULL)
            continue;
        items_found(node, key, item);
        if (item->states[0] != MOVE_ASKED && in_moved != (item->states[0] == MOVED))
            fail("members: n%d has item %zu in the wrong set", node + 1, item_number(item));
        left--;
    }
    if (left != 0)
        fail("members: on n%d, SCARD of key %u is off by %lld", node + 1, key, (long long)left);
}

static void check_node(int node)
{
    find_items(node, 0, true);
    for (unsigned key = 0; key < ITEM_KEYS; key++)
        find_items(node, key, false);
    for (const struct item *item = items; item < items + n_items; item++)
        if (item->key == 0 && item->added != NEVER && item->states[0] != REMOVE_ASKED && !item->is_found)
            fail("members: n%d has lost item %zu, which nobody has removed", node + 1, item_number(item));
    items_check_found(node, true);
}

static const struct item_workload hooks = {plan, words_of, judge};
const struct workload work_members = {"members", 1, items_begin, ITEM_CALLBACKS, check_node, .items = &hooks};
