/* work_set.c - a set of unique members, each a key that is added once and perhaps removed once.
 *   - a listing has everything whose adding was answered before it was asked, and nothing whose removing was, nothing
 *     that was certainly refused, nothing that was never begun;
 *   - the same holds for a loop of SCAN, whose calls go to any nodes, except that it may repeat keys;
 *   - at the end every node has all that was acknowledged, and nothing that was refused or removed. */
#include "tests/sim/workloads/workload.h"
#include "store/text/number.h"

#define LISTING_GAP_US 100000 /* A listing reads all there is: ten a second are enough. */
#define SCAN_COUNT 20

enum { ADD, REMOVE, LIST, SCAN };
enum fate { ASKED, ADDED, REFUSED, UNSURE, LEAVING, REMOVED, MAYBE_REMOVED };

static struct member {
    enum fate fate;
    uint64_t since;        /* In the order of askings and answers. */
    uint64_t listed_in[2]; /* The ask_order of the last KEYS, and of the last SCAN loop, that has returned it. */
} *members;
static size_t n_members, cap;
static uint64_t next_listing_us;
static uint64_t leaving; /* All before this one have been removed, or are left for good. */

/* The one SCAN loop. */
static struct {
    bool is_waiting;
    int64_t cursor;
    uint64_t ask_order; /* Of the first call. */
} scan;

static void begin(void)
{
    memset(&scan, 0, sizeof scan);
    n_members = 0;
    leaving = next_listing_us = 0;
}

static void become(uint64_t i, enum fate fate)
{
    members[i].fate = fate;
    members[i].since = clients_order();
}

static uint64_t new_member(void)
{
    must_reserve(&members, &cap, n_members + 1);
    members[n_members] = (struct member){0};
    become(n_members, ASKED);
    return n_members++;
}

/* Somebody to remove: mostly the oldest, so that the set stays small; SIZE_MAX: nobody. */
static uint64_t choose_member(void)
{
    while (leaving < n_members && members[leaving].fate != ASKED && members[leaving].fate != ADDED)
        leaving++;
    uint64_t any = n_members - leaving, at = leaving;
    if (any > 0 && percent(CHANCE_CLIENTS, 30))
        at += below(CHANCE_CLIENTS, any);
    return any > 0 && members[at].fate == ADDED ? at : UINT64_MAX;
}

static int choose_kind(struct op *op)
{
    unsigned at = (unsigned)below(CHANCE_CLIENTS, 100);
    if (at >= 96 && world.now_us >= next_listing_us) {
        next_listing_us = world.now_us + LISTING_GAP_US;
        return LIST;
    }
    if (at >= 85 && !scan.is_waiting) {
        scan.is_waiting = true;
        return SCAN;
    }
    op->key = at >= 55 ? choose_member() : UINT64_MAX;
    return op->key != UINT64_MAX ? REMOVE : ADD;
}

static void choose(struct op *op)
{
    op->kind = choose_kind(op);
    op->is_write = op->kind == ADD || op->kind == REMOVE;
    if (op->kind == REMOVE)
        become(op->key, LEAVING);
    if (op->kind == ADD)
        op->key = new_member();
}

static long encode(const struct op *op, struct buf *buf)
{
    char name[24];
    snprintf(name, sizeof name, "s%llu", (unsigned long long)op->key);
    struct bytes args[2] = {bytes_of_text(name), {0}}, glob = bytes_of_text("s[0-9]*");
    switch (op->kind) {
    case ADD:
        args[1] = padded(op->key);
        return words_add(buf, OP_SET, CMD_NX, NULL, 0, args, 2);
    case REMOVE:
        return words_add(buf, OP_DEL, 0, NULL, 0, args, 1);
    case SCAN:
        return words_add(buf, OP_SCAN, 0, (const int64_t[]){scan.cursor, SCAN_COUNT, -1}, 3, &glob, 1);
    default:
        return words_add(buf, OP_KEYS, 0, NULL, 0, &glob, 1);
    }
}

static bool must_be_there(const struct member *m, uint64_t asked)
{
    return m->fate == ADDED && m->since < asked;
}

static bool must_not_be_there(const struct member *m, uint64_t asked)
{
    return (m->fate == REFUSED || m->fate == REMOVED) && m->since < asked;
}

static void note_listed(uint64_t ask_order, bool is_scan, struct response keys)
{
    for (size_t left = response_count(keys); left > 0; left--) {
        char text[24];
        response_copy_text(response_take(&keys), text, sizeof text);
        uint64_t i = strtoull(text + 1, NULL, 10);
        if (i >= n_members || (members[i].listed_in[is_scan] == ask_order && !is_scan))
            fail("a listing has %s, which is a stranger or there twice", text);
        members[i].listed_in[is_scan] = ask_order;
    }
}

static void check_listing(uint64_t ask_order, bool is_scan)
{
    for (size_t i = 0; i < n_members; i++) {
        bool is_listed = members[i].listed_in[is_scan] == ask_order;
        if (!is_listed && must_be_there(&members[i], ask_order))
            fail("member %zu was acknowledged before a listing was asked, which does not have it", i);
        if (is_listed && must_not_be_there(&members[i], ask_order))
            fail("member %zu was %s before a listing was asked, which has it", i,
                 members[i].fate == REFUSED ? "refused" : "removed");
    }
    tally(is_scan ? "set: listings by SCAN" : "set: listings by KEYS", 1);
}

static void take_scan_page(const struct op *op, struct response r)
{
    struct bytes cursor = response_bytes(response_at(r, 0));
    if (scan.cursor == 0)
        scan.ask_order = op->ask_order;
    note_listed(scan.ask_order, true, response_at(r, 1));
    scan.is_waiting = false;
    if (!number_read_int(cursor.base, cursor.len, &scan.cursor))
        fail("a SCAN returned an invalid cursor");
    if (scan.cursor == 0)
        check_listing(scan.ask_order, true);
}

static void answered(struct op *op, struct response r)
{
    if (op->kind == LIST) {
        note_listed(op->ask_order, false, r);
        check_listing(op->ask_order, false);
    } else if (op->kind == SCAN) {
        take_scan_page(op, r);
    } else if (op->kind == ADD) {
        if (r.head.tag != OUTCOME_OK)
            fail("member %llu was added once, yet was there already", (unsigned long long)op->key);
        become(op->key, ADDED);
    } else {
        if (response_int(r) != 1)
            fail("member %llu was acknowledged, but was not there to be removed", (unsigned long long)op->key);
        become(op->key, REMOVED);
    }
}

static void ended(struct op *op, enum op_end how)
{
    if (op->kind == SCAN)
        scan.is_waiting = false;
    else if (op->kind == ADD)
        become(op->key, how == OP_REFUSED ? REFUSED : UNSURE);
    else if (op->kind == REMOVE)
        become(op->key, how == OP_REFUSED ? ADDED : MAYBE_REMOVED);
}

static void check_node(int node)
{
    for (size_t k = 0; k < n_members; k++) {
        bool there = response_int(response_of_state(node, "EXISTS s%zu", k)) != 0;
        if (!there && must_be_there(&members[k], UINT64_MAX))
            fail("member %zu was acknowledged, and n%d does not have it", k, node + 1);
        if (there && must_not_be_there(&members[k], UINT64_MAX))
            fail("member %zu was %s, and n%d has it", k, members[k].fate == REFUSED ? "refused" : "removed", node + 1);
    }
}

const struct workload work_set = {"set", 2, begin, choose, encode, answered, ended, .check_node = check_node};
