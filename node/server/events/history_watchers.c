/* history_watchers.c - a hash table by prefix. A change hashes its key byte by byte, and looks the hash up at each
 * length that some watcher's prefix has. */
#include "node/server/events/history_watchers.h"
#include <string.h>

static struct history_watcher *watcher_of(struct hashtable_link *link)
{
    return hashtable_entry(link, struct history_watcher, link);
}

static size_t indexed_len(const struct history_watcher *w)
{
    return w->prefix.len < HISTORY_WATCHERS_PREFIX_MAX ? w->prefix.len : HISTORY_WATCHERS_PREFIX_MAX;
}

bool history_watchers_add(struct history_watchers *s, struct history_watcher *w)
{
    size_t len = indexed_len(w);
    uint64_t hash = hash_step(HASH_START, (uint8_t)w->database);
    if (!hashtable_reserve(&s->by_prefix))
        return false;
    for (size_t i = 0; i < len; i++)
        hash = hash_step(hash, w->prefix.base[i]);
    if (len > s->longest || s->by_prefix.n == 0)
        s->longest = len;
    hashtable_add(&s->by_prefix, &w->link, hash_finish(hash));
    s->n_of_len[len]++;
    w->set = s;
    return true;
}

void history_watcher_remove(struct history_watcher *w, uint64_t next_revision)
{
    if (w->set == NULL)
        return;
    hashtable_remove(&w->set->by_prefix, &w->link);
    w->set->n_of_len[indexed_len(w)]--;
    w->set = NULL;
    if (next_revision > w->from)
        w->from = next_revision;
}

static void wake(struct history_watcher *w, uint64_t next_revision)
{
    history_watcher_remove(w, next_revision);
    if (w->wake != NULL)
        w->wake(w->ctx);
}

static bool matches(const struct history_watcher *w, const struct feed_item *item)
{
    if (item->revision < w->from || (item->database != w->database && item->database != FEED_ALL_DATABASES))
        return false;
    return item->kind == FEED_CLEARED || w->prefix.len == 0 ||
           (item->key.len >= w->prefix.len && memcmp(item->key.base, w->prefix.base, w->prefix.len) == 0);
}

/* item NULL: every watcher matches. */
static void wake_by_scan(struct history_watchers *s, const struct feed_item *item, uint64_t next_revision)
{
    for (size_t i = 0; i < s->by_prefix.cap; i++)
        for (struct hashtable_link *x = s->by_prefix.list[i], *next; x != NULL; x = next) {
            next = x->next;
            if (item == NULL || matches(watcher_of(x), item))
                wake(watcher_of(x), next_revision);
        }
}

static void wake_by_hash(struct history_watchers *s, const struct feed_item *item, uint64_t hash)
{
    for (struct hashtable_link *x = hashtable_first(&s->by_prefix, hash), *next; x != NULL; x = next) {
        next = hashtable_next(x);
        if (matches(watcher_of(x), item))
            wake(watcher_of(x), item->revision);
    }
}

void history_watchers_changed(struct history_watchers *s, const struct feed_item *item)
{
    if (s->by_prefix.n == 0)
        return;
    if (item->kind == FEED_CLEARED) {
        wake_by_scan(s, item, item->revision);
        return;
    }
    uint64_t hash = hash_step(HASH_START, item->database);
    for (size_t len = 0; len <= item->key.len && len <= s->longest; len++) {
        if (len > 0)
            hash = hash_step(hash, item->key.base[len - 1]);
        if (s->n_of_len[len] > 0)
            wake_by_hash(s, item, hash_finish(hash));
    }
}

void history_watchers_wake_all(struct history_watchers *s, uint64_t next_revision)
{
    wake_by_scan(s, NULL, next_revision);
    hashtable_release(&s->by_prefix);
}
