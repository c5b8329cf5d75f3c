/* key_waiters.c - a hash table by key, for changes, and one by connection, for those that hang up. The question is kept
 * as the encoded read it came as.
 * Right because: the leader's look was linearizable and told its revision. Only a state after that one is asked again,
 * so no answer is older than the question. */
#include "node/listeners/key_waiters.h"
#include "node/listeners/hashtable.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct key_waiter {
    struct hashtable_link by_key, by_conn;
    struct conn *conn;
    uint64_t since; /* The revision of the last look. */
    uint64_t deadline_ms;
    unsigned database;
    struct bytes key; /* Inside `question`. */
    size_t len;
    uint8_t question[];
};

/* ---- The tables ---- */

static struct key_waiter *of_key(struct hashtable_link *link)
{
    return hashtable_entry(link, struct key_waiter, by_key);
}

static void unlink_wait(struct key_waiters *k, struct key_waiter *x)
{
    hashtable_remove(&k->by_key, &x->by_key);
    hashtable_remove(&k->by_conn, &x->by_conn);
}

static struct key_waiter *find_conn(const struct key_waiters *k, const struct conn *conn)
{
    struct hashtable_link *x = hashtable_first(&k->by_conn, hash_of_pointer(conn));
    while (x != NULL && hashtable_entry(x, struct key_waiter, by_conn)->conn != conn)
        x = hashtable_next(x);
    return hashtable_entry(x, struct key_waiter, by_conn);
}

/* ---- How a wait ends ---- */

static void fail(struct key_waiters *k, struct key_waiter *x, enum request_failure why)
{
    unlink_wait(k, x);
    k->conns->fail(x->conn, why);
    k->conns->unref(x->conn);
    free(x);
}

static void answer(struct key_waiters *k, struct key_waiter *x)
{
    unlink_wait(k, x);
    k->conns->answer(x->conn, k->out.base, k->out.len);
    k->conns->unref(x->conn);
    free(x);
}

static void answer_nil(struct key_waiters *k, struct key_waiter *x)
{
    k->out.len = 0;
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

static bool concerns(const struct key_waiter *x, const struct feed_item *item)
{
    return x->since < item->revision && x->database == item->database && x->key.len == item->key.len &&
           (item->key.len == 0 || memcmp(x->key.base, item->key.base, item->key.len) == 0);
}

void key_waiters_changed(struct key_waiters *k, const struct feed_item *item)
{
    if (k->by_key.n == 0)
        return;
    if (item->kind == FEED_CLEARED) {
        key_waiters_recheck(k);
        return;
    }
    for (struct hashtable_link *x = hashtable_first(&k->by_key, hash_of(item->key)), *next; x != NULL; x = next) {
        next = hashtable_next(x);
        if (concerns(of_key(x), item))
            look(k, of_key(x));
    }
}

static void each(struct key_waiters *k, void (*visit)(struct key_waiters *k, struct key_waiter *x))
{
    for (size_t i = 0; i < k->by_key.cap; i++)
        for (struct hashtable_link *x = k->by_key.list[i], *next; x != NULL; x = next) {
            next = x->next;
            visit(k, of_key(x));
        }
}

static void look_if_newer(struct key_waiters *k, struct key_waiter *x)
{
    if (store_revision(k->store) > x->since)
        look(k, x);
}

void key_waiters_recheck(struct key_waiters *k)
{
    each(k, look_if_newer);
}

/* ---- Beginning ---- */

/* The key stands first among the arguments of the encoded question. */
static bool find_key(struct key_waiter *x)
{
    struct command c = {0};
    size_t used;
    bool found = command_decode(x->question, x->len, &c, &used) == 0 && c.op == OP_AWAIT && c.n_args > 0;
    if (found) {
        x->key = c.args[0];
        x->database = c.database;
    }
    command_release(&c);
    return found;
}

static struct key_waiter *wait_new(struct key_waiters *k, struct conn *conn, const struct outcome *later,
                                   uint64_t now_ms)
{
    if (!hashtable_reserve(&k->by_key) || !hashtable_reserve(&k->by_conn))
        return NULL;
    struct key_waiter *x = malloc(sizeof *x + later->len);
    if (x == NULL)
        return NULL;
    uint64_t left_ms = later->session;
    *x = (struct key_waiter){.conn = conn,
                             .since = (uint64_t)later->n,
                             .deadline_ms = left_ms > UINT64_MAX - now_ms ? UINT64_MAX : now_ms + left_ms,
                             .len = later->len};
    memcpy(x->question, later->bytes, later->len);
    if (find_key(x))
        return x;
    free(x);
    return NULL;
}

void key_waiters_add(struct key_waiters *k, struct conn *conn, const struct outcome *later, uint64_t now_ms)
{
    struct key_waiter *x = k->ended || !k->conns->waits(conn) ? NULL : wait_new(k, conn, later, now_ms);
    if (x == NULL) {
        k->conns->fail(conn, k->ended ? REQUEST_UNBLOCKED : REQUEST_UNKNOWN);
        k->conns->unref(conn);
        return;
    }
    hashtable_add(&k->by_key, &x->by_key, hash_of(x->key));
    hashtable_add(&k->by_conn, &x->by_conn, hash_of_pointer(conn));
    if (x->deadline_ms < k->next_deadline_ms)
        k->next_deadline_ms = x->deadline_ms;
    look_if_newer(k, x); /* The key may have changed here between the leader's look and now. */
}

/* ---- The others ---- */

uint64_t key_waiters_next_ms(const struct key_waiters *k)
{
    return k->by_key.n == 0 ? UINT64_MAX : k->next_deadline_ms;
}

void key_waiters_expire(struct key_waiters *k, uint64_t now_ms)
{
    uint64_t next_ms = UINT64_MAX;
    if (now_ms < k->next_deadline_ms)
        return;
    for (size_t i = 0; i < k->by_key.cap; i++)
        for (struct hashtable_link *link = k->by_key.list[i], *next; link != NULL; link = next) {
            struct key_waiter *x = of_key(link);
            next = link->next;
            if (x->deadline_ms <= now_ms)
                answer_nil(k, x);
            else if (x->deadline_ms < next_ms)
                next_ms = x->deadline_ms;
        }
    k->next_deadline_ms = next_ms;
}

bool key_waiters_has(const struct key_waiters *k, const struct conn *conn)
{
    return find_conn(k, conn) != NULL;
}

void key_waiters_gone(struct key_waiters *k, struct conn *conn)
{
    struct key_waiter *x = find_conn(k, conn);
    if (x != NULL)
        fail(k, x, REQUEST_UNBLOCKED); /* Nobody hears it, but the connection counts its answers. */
}

bool key_waiters_unblock(struct key_waiters *k, struct conn *conn, bool with_error)
{
    struct key_waiter *x = find_conn(k, conn);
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

void key_waiters_init(struct key_waiters *k, struct store *store, const struct conn_calls *conns)
{
    *k = (struct key_waiters){.store = store, .conns = conns, .next_deadline_ms = UINT64_MAX};
}

void key_waiters_release(struct key_waiters *k)
{
    key_waiters_end(k);
    hashtable_release(&k->by_key);
    hashtable_release(&k->by_conn);
    outcome_buf_release(&k->out);
    *k = (struct key_waiters){0};
}
