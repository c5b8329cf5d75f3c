/* program_blocking.c - clients push numbered items to lists and sorted sets, wait for them, and sometimes hang up while
 * they wait. The keys change every half second, so that an unknown outcome excuses only the loss of a nearby item.
 *   - A wait never times out early, and one without a timeout never does.
 *   - A command behind a blocking one runs only after the wait has ended.
 *   - An item is delivered at most once, and never if its push was refused.
 *   - An item is lost only with a pop of unknown outcome. BLMOVE loses none, and neither does a client that has hung
 *     up before the push. */
#include "tests/sim/os/process.h"
#include "tests/sim/profile.h"
#include "tests/sim/whole/connection.h"

#define ITEMS_MAX 65536
#define QUEUES_MAX 4096
#define QUEUE_US 500000
#define QUEUES_AHEAD 4 /* A client may wait for a key that gets its items only a second later. */
#define TIMEOUT_MS_MAX 400
#define PATIENCE_MS_MAX 600
#define SLACK_US 3000     /* The replicated clock counts whole milliseconds. */
#define HANG_UP_US 100000 /* In a calm cluster, a node has noticed a hang-up after this time. */
#define RETURN_S_MAX 40   /* Until the items that were reserved for dead nodes are back. */

static struct item {
    int queue;
    enum result result; /* Of its push. */
    bool is_delivered;
} items[ITEMS_MAX];
static int n_items;

/* The keys with odd numbers are sorted sets. */
static int n_unknown_pops[QUEUES_MAX];

/* Returns the new item. */
static struct item *queue_push(struct connection *c, int queue)
{
    if (n_items == ITEMS_MAX || queue >= QUEUES_MAX / 2)
        fail("blocking: the run is too long");
    connection_queue(c, queue % 2 == 0 ? "RPUSH blocking:%d %d" : "ZADD blocking:%d 0 %d", queue, n_items);
    items[n_items].queue = queue;
    return &items[n_items++];
}

static void receive_push(struct connection *c, struct item *x)
{
    x->result = connection_receive(c);
    connection_check(c, x->result != RESULT_DONE || c->reply->type == RESP_INT, "a push has a wrong reply");
    connection_check(c, result_may_be_applied(x->result) || !x->is_delivered, "a refused item was delivered");
}

static struct item *check_item(const struct connection *c, const struct resp_value *v, int queue)
{
    while (v->type == RESP_ARRAY) /* The item follows the key, or comes first in the innermost array. */
        v = &v->parts[v->parts[0].type == RESP_BULK && v->parts[0].bytes[0] == 'b'];
    int64_t id = value_number(v);
    connection_check(c, v->type == RESP_BULK && id >= 0 && id < n_items && items[id].queue == queue,
                     "a pop returns no item of blocking:%d", queue);
    connection_check(c, result_may_be_applied(items[id].result), "a refused item is delivered");
    return &items[id];
}

static void deliver(const struct connection *c, struct item *x)
{
    connection_check(c, !x->is_delivered, "an item is delivered twice");
    x->is_delivered = true;
}

static int count_undelivered(int queue, bool only_acknowledged)
{
    int n = 0;
    for (const struct item *x = items; x < items + n_items; x++)
        n += x->queue == queue && !x->is_delivered && (x->result == RESULT_DONE || !only_acknowledged);
    return n;
}

/* False: the command only rotates the list. */
static bool queue_pop(struct connection *c, int queue, unsigned timeout_ms)
{
    double s = timeout_ms / 1000.0;
    uint64_t kind = below(CHANCE_CLIENTS, 4);
    if (kind == 0)
        connection_queue(c, queue % 2 == 0 ? "BLMPOP %g 1 blocking:%d LEFT" : "BZMPOP %g 1 blocking:%d MIN", s, queue);
    else if (queue % 2 == 1)
        connection_queue(c, "BZPOPMIN blocking:%d %g", queue, s);
    else if (kind == 1)
        connection_queue(c, "BLMOVE blocking:%d blocking:%d LEFT RIGHT %g", queue, queue, s);
    else
        connection_queue(c, "%s blocking:empty blocking:%d %g", kind == 2 ? "BLPOP" : "BRPOP", queue, s);
    return queue % 2 == 1 || kind != 1;
}

static void pop(struct connection *c, int queue)
{
    bool may_hang_up = percent(CHANCE_CLIENTS, 25), is_endless = may_hang_up && percent(CHANCE_CLIENTS, 70);
    unsigned timeout_ms = is_endless ? 0 : (unsigned)between(CHANCE_CLIENTS, 1, TIMEOUT_MS_MAX);
    queue += may_hang_up && percent(CHANCE_CLIENTS, 50) ? QUEUES_AHEAD : 0;
    bool consumes = queue_pop(c, queue, timeout_ms);
    struct item *behind = percent(CHANCE_CLIENTS, 30) ? queue_push(c, queue) : NULL;
    enum result r = may_hang_up ? connection_receive_within(c, (unsigned)below(CHANCE_CLIENTS, PATIENCE_MS_MAX))
                                : connection_receive(c);
    if (r == RESULT_PENDING) {
        connection_close(c);
        process_sleep_us(HANG_UP_US);
        n_unknown_pops[queue] += consumes && (!c->is_calm || count_undelivered(queue, false) > 0);
        return;
    }
    n_unknown_pops[queue] += consumes && (r == RESULT_UNKNOWN || r == RESULT_LOST);
    if (r == RESULT_DONE && c->reply->type == RESP_NIL) {
        uint64_t waited_ms = (world.now_us - c->sent_us + SLACK_US) * profile.clock_fastest / 1000000;
        connection_check(c, !is_endless && waited_ms >= timeout_ms, "a wait of %u ms times out early", timeout_ms);
    } else if (r == RESULT_DONE) {
        struct item *x = check_item(c, c->reply, queue);
        connection_check(c, x != behind, "a push has overtaken the blocking command before it");
        if (consumes)
            deliver(c, x);
        program_progresses(&program_blocking);
    }
    if (behind != NULL)
        receive_push(c, behind);
}

static int newest_queue(void)
{
    return (int)(world.now_us / QUEUE_US) * 2 + 1;
}

static void run(struct connection *c)
{
    while (program_goes_on()) {
        int queue = newest_queue() - percent(CHANCE_CLIENTS, 70);
        if (!connection_open(c))
            continue;
        if (c->client == 0 ? percent(CHANCE_CLIENTS, 70) : percent(CHANCE_CLIENTS, 15))
            receive_push(c, queue_push(c, queue));
        else if (c->client > 0)
            pop(c, queue);
    }
}

/* Returns how many items are missing without an excuse. */
static int drain(struct connection *c, int queue)
{
    connection_call(c, "%s blocking:%d %d", queue % 2 == 0 ? "LPOP" : "ZPOPMIN", queue, ITEMS_MAX);
    for (int64_t i = 0; c->reply->type == RESP_ARRAY && i < c->reply->n; i += 1 + queue % 2) /* Skips the scores. */
        deliver(c, check_item(c, &c->reply->parts[i], queue));
    return count_undelivered(queue, true) - n_unknown_pops[queue];
}

static void finish(struct connection *c)
{
    int waited_s = 0;
    for (int queue = 0, last = newest_queue() + QUEUES_AHEAD; queue <= last; queue++) {
        for (int n_lost; (n_lost = drain(c, queue)) > 0; process_sleep_us(1000000))
            connection_check(c, waited_s++ < RETURN_S_MAX, "blocking:%d has lost %d items", queue, n_lost);
    }
}

const struct program program_blocking = {.name = "blocking", .run = run, .finish = finish};
