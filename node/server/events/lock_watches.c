/* lock_watches.c - a hash table by token, and a list for each connection.
 * Sending a message can close its connection, which drops other watches. No pointer to a watch is therefore kept across
 * a message. */
#include "node/server/events/lock_watches.h"
#include <stdlib.h>
#include <string.h>

struct lock_watch {
    struct hashtable_link by_token;
    LIST_ENTRY(lock_watch) of_conn;
    struct lock_watcher *watcher;
    struct conn *conn;
    uint64_t token;
    enum lock_watch_kind kind;
    size_t name_len;
    uint8_t name[];
};

static struct lock_watch *watch_of(struct hashtable_link *link)
{
    return hashtable_entry(link, struct lock_watch, by_token);
}

static void unlink_watch(struct lock_watches *w, struct lock_watch *x)
{
    hashtable_remove(&w->by_token, &x->by_token);
    LIST_REMOVE(x, of_conn);
    x->watcher->n--;
}

static void decide(struct lock_watches *w, struct lock_watch *x, const char *state, uint64_t granted_ms)
{
    unlink_watch(w, x);
    w->conns->lock_decided(x->conn, bytes_at(x->name, x->name_len), x->token, state, granted_ms);
    free(x);
}

/* A token above the revision belongs to a request that this node has not applied yet. */
static enum store_standing standing_of(const struct lock_watches *w, const struct lock_watch *x)
{
    enum store_standing standing;
    uint64_t left_ms;
    if (x->token > store_revision(w->store) ||
        store_lock_standing(w->store, x->name, x->name_len, x->token, &standing, &left_ms) != 0)
        return STORE_WAITING;
    return standing;
}

/* Returns false if the watch stays. */
static bool decide_from_state(struct lock_watches *w, struct lock_watch *x)
{
    struct bytes name = bytes_at(x->name, x->name_len);
    enum store_standing standing = standing_of(w, x);
    if (x->kind == WATCH_END) {
        if (standing == STORE_GONE)
            decide(w, x, "ended", 0);
        return standing == STORE_GONE;
    }
    if (standing == STORE_WAITING) {
        absences_attend(w->absences, name, x->token);
        return false;
    }
    decide(w, x, standing == STORE_HELD ? "held" : "canceled", store_lock_granted_ms(w->store, name, x->token));
    return true;
}

bool lock_watches_add(struct lock_watches *w, struct lock_watcher *of, struct conn *c, struct bytes name,
                      uint64_t token, enum lock_watch_kind kind)
{
    struct lock_watch *x = hashtable_reserve(&w->by_token) ? malloc(sizeof *x + name.len) : NULL;
    if (x == NULL)
        return false;
    *x = (struct lock_watch){.watcher = of, .conn = c, .token = token, .kind = kind, .name_len = name.len};
    memcpy(x->name, name.base, name.len);
    hashtable_add(&w->by_token, &x->by_token, hash_of_number(token));
    LIST_INSERT_HEAD(&of->watches, x, of_conn);
    of->n++;
    decide_from_state(w, x);
    return true;
}

void lock_watches_drop(struct lock_watches *w, struct lock_watcher *of, unsigned grace_ms)
{
    for (struct lock_watch *x = LIST_FIRST(&of->watches), *next; x != NULL; x = next) {
        next = LIST_NEXT(x, of_conn);
        unlink_watch(w, x);
        if (grace_ms > 0 && x->kind == WATCH_GRANT)
            absences_report(w->absences, bytes_at(x->name, x->name_len), x->token, grace_ms, 0);
        free(x);
    }
}

static struct lock_watch *find(const struct lock_watches *w, uint64_t token, enum lock_watch_kind kind)
{
    struct hashtable_link *x = hashtable_first(&w->by_token, hash_of_number(token));
    while (x != NULL && (watch_of(x)->token != token || watch_of(x)->kind != kind))
        x = hashtable_next(x);
    return watch_of(x);
}

bool lock_watches_has(const struct lock_watches *w, uint64_t token)
{
    return find(w, token, WATCH_GRANT) != NULL;
}

void lock_watches_changed(struct lock_watches *w, const struct store_event *event)
{
    bool is_granted = event->kind == STORE_LOCK_GRANTED;
    const char *state = is_granted ? "held" : event->kind == STORE_LOCK_TIMED_OUT ? "timeout" : "canceled";
    for (struct lock_watch *x; event->kind <= STORE_LOCK_ORPHANED && (x = find(w, event->token, WATCH_GRANT)) != NULL;)
        decide(w, x, state, is_granted ? event->clock_ms : 0);
    for (struct lock_watch *x; event->kind == STORE_LOCK_ENDED && (x = find(w, event->token, WATCH_END)) != nullptr;)
        decide(w, x, "ended", 0);
}

void lock_watches_recheck(struct lock_watches *w)
{
    for (size_t i = 0; i < w->by_token.cap; i++)
        for (struct hashtable_link *x = w->by_token.list[i]; x != NULL;)
            x = decide_from_state(w, watch_of(x)) ? w->by_token.list[i] : x->next;
}
