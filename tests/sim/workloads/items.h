/* items.h - what the workloads for sets, sorted sets and streams share: numbered items that clients add to keys and
 * take from them. Half of the clients use ONCE, and retry until they have a reply. Only one of these workloads runs at
 * a time.
 *
 *   - An item is delivered at most once, with its bytes intact, and never if its addition was rejected.
 *   - An acknowledged item is delivered or remains in its key, unless a request with an unknown result took it.
 *   - No request comes back empty if its key had an item for it before its timeout. This holds under all faults.
 *
 * Key 0 lasts for the whole run and grows. The others are replaced every two seconds, so that requests with unknown
 * results do not weaken the checks for the rest of the run. */
#pragma once
#include "store/text/stream_id.h"
#include "tests/sim/workloads/workload.h"

#define ITEMS_AT_ONCE 8
#define ITEM_KEYS_AT_ONCE 5 /* Beside key 0. */
#define ITEM_KEYS (1 + 32 * ITEM_KEYS_AT_ONCE)
#define ITEM_GROUPS 2 /* Each group of a stream gets every item. The other types have only group 0. */

/* Moments are numbers of clients_order(). */
struct item {
    unsigned key;
    uint64_t add_asked, added, added_us;
    bool is_rejected, is_found;
    struct delivery {
        uint64_t asked, told;
        int kind; /* Of the request. */
    } deliveries[ITEM_GROUPS];
    /* The workload's own: */
    int states[ITEM_GROUPS];
    bool has_previous;
    struct stream_id id, previous;
};
extern struct item *items;
extern size_t n_items;

/* The totals of one key and group. A request claims as many items of each of its keys as it may take. */
struct ledger {
    uint64_t added, taken;
    uint64_t claimed, settled; /* A claim is settled by its reply. */
    uint64_t unknown;          /* Claims of requests that may have taken something without a reply. */
};

/* One at a time for each client. A retry is the same request. */
struct request {
    int client;
    uint64_t asked, began_us, queued; /* queued: when its node knew that it waits; 0: never. */
    /* The plan sets these. */
    int kind;
    bool is_read;
    unsigned keys[2], n_keys, group;
    uint64_t demand;       /* It takes up to so many items. */
    uint64_t wait_ms;      /* 0: it does not block. */
    size_t first, n_added; /* See items_add(). `first` may also name an item that the request is about. */
    struct stream_id after;
    struct ledger ledgers[2]; /* Of its keys, as they were when it could time out at the earliest. */
};

/* The values of a reply, with arrays and maps flattened. */
struct reply {
    const uint8_t *at;
    size_t len;
};
bool reply_next(struct reply *reply, struct outcome *ret);
/* The item whose text this value is, or NULL. */
struct item *item_in(const struct outcome *o);

struct item_workload {
    void (*plan)(struct request *r);
    /* Returns the number of words. There is space for 20. */
    size_t (*words)(const struct request *r, const char *words[]);
    /* Judges a reply, and passes what it delivers to items_deliver(). */
    void (*judge)(struct request *r, struct reply reply);
};

/* For struct workload, whose field `items` must be set. */
#define ITEM_CALLBACKS items_choose, items_encode, items_answered, items_ended, items_finish
void items_begin(void);
void items_choose(struct op *op);
long items_encode(const struct op *op, struct buf *buf);
void items_answered(struct op *op, struct response r);
void items_ended(struct op *op, enum op_end how);
void items_finish(void);

/* For plans. A key of the present two seconds, other than key 0; and the one that follows it among those. */
unsigned items_some_key(void);
unsigned items_next_key(unsigned key);
uint64_t items_some_wait_ms(void);
/* The request adds n new items to its first key. */
void items_add(struct request *r, size_t n);
/* One of the latest items, or NULL. */
struct item *items_some_recent(void);

size_t item_number(const struct item *item);
/* These live for the next ITEMS_AT_ONCE calls. Some items are longer than an entry of a tree node may be. */
const char *item_text(size_t number);
const char *item_key_name(unsigned key);

void items_deliver(struct request *r, struct item *item);
/* Fails unless the reply is this integer. */
void items_expect(const struct request *r, struct reply reply, int64_t expected);
/* How many items of the key and group may have been taken by requests with unknown results. */
uint64_t items_unknown(unsigned key, unsigned group);

/* For the end of a run. */
struct reply items_read(int node, size_t n, const char *const *words);
/* The node has this item, of that key. */
void items_found(int node, unsigned key, struct item *item);
/* Every acknowledged item must have been found. If takes_remove, it may have been taken instead, but not both. */
void items_check_found(int node, bool takes_remove);
