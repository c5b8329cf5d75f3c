/* listeners.c - the feed of an entry, filled only while somebody listens, and handed out in its order. */
#include "node/server/events/listeners.h"

static uint32_t receivers(void *ctx, struct bytes channel, bool is_shard)
{
    struct listeners *l = ctx;
    enum topic_kind kind = is_shard ? TOPIC_SHARD : TOPIC_CHANNEL;
    struct pattern_count *count = &l->receivers;
    count->channel = channel;
    count->n = pubsub_n_listeners(&l->pubsub, kind, channel) + audience_listeners(&l->audience, kind, channel);
    if (!is_shard && l->counts_patterns && !pattern_count_is_exhausted(count)) {
        pubsub_count_patterns(&l->pubsub, count);
        audience_count_patterns(&l->audience, count);
    }
    return count->n;
}

static void audience_changed(void *ctx, enum topic_kind kind, struct bytes name, uint32_t n)
{
    struct listeners *l = ctx;
    audience_note(&l->audience, kind, name, n);
}

void listeners_init(struct listeners *l, struct store *store, const struct conn_calls *conns)
{
    *l = (struct listeners){
        .store = store,
        .feed = {.receivers = receivers, .ctx = l},
        .lock_watches = {.store = store, .conns = conns, .absences = &l->absences},
        .pubsub = {.conns = conns, .changed = audience_changed, .ctx = l, .key_events = KEY_EVENTS_ALL}};
    tracking_init(&l->tracking);
}

void listeners_keep(struct listeners *l, size_t bytes, size_t value_bytes)
{
    struct history *h = &l->history;
    if (bytes < h->bytes_max || (!history_on(h) && bytes > 0))
        history_reset(h, store_revision(l->store));
    if (value_bytes < h->values.bytes_max || (h->values.bytes_max == 0 && value_bytes > 0))
        history_values_reset(&h->values, store_revision(l->store));
    h->bytes_max = bytes;
    h->values.bytes_max = value_bytes;
    l->feed.wants_values = bytes > 0 && value_bytes > 0;
}

void listeners_release(struct listeners *l)
{
    history_release(&l->history);
    key_waiters_release(&l->key_waiters);
    lock_waiters_release(&l->lock_waiters);
    hashtable_release(&l->lock_watches.by_token);
    absences_release(&l->absences);
    pubsub_release(&l->pubsub);
    audience_release(&l->audience);
    tracking_release(&l->tracking);
    feed_release(&l->feed);
}

void listeners_begin_count(struct listeners *l, bool is_needed)
{
    l->receivers = (struct pattern_count){0};
    l->counts_patterns = is_needed;
}

void listeners_begin(struct listeners *l)
{
    bool listens = pubsub_listens(&l->pubsub) || l->key_waiters.by_request.n > 0 || history_on(&l->history) ||
                   audience_is_there(&l->audience) || l->tracking.n_clients > 0;
    feed_clear(&l->feed);
    store_feed(l->store, listens ? &l->feed : NULL);
}

static void hand_out(struct listeners *l, const struct feed_item *item, uint64_t own_seq)
{
    if (item->kind == FEED_VALUE) {
        history_values_add(&l->history.values, item);
        return;
    }
    if (item->kind == FEED_ERASED) {
        history_values_reset(&l->history.values, item->revision);
        return;
    }
    if (item->kind == FEED_ACCESS) {
        history_add_access(&l->history, item);
        return;
    }
    if (item->kind == FEED_MESSAGE)
        pubsub_message(&l->pubsub, item->is_shard ? TOPIC_SHARD : TOPIC_CHANNEL, item->key, item->message);
    else if (item->kind == FEED_TOLD || (item->kind == FEED_CHANGE && !item->quiet))
        pubsub_change(&l->pubsub, item);
    if (item->kind == FEED_MESSAGE || item->kind == FEED_TOLD)
        return;
    key_waiters_changed(&l->key_waiters, item);
    if (l->tracking.n_clients > 0)
        tracking_changed(&l->tracking, item, own_seq);
    if (history_on(&l->history))
        history_add(&l->history, item);
}

void listeners_event(struct listeners *l, const struct store_event *event)
{
    if (event->kind == STORE_LOCK_ABSENT) {
        absences_note(&l->absences, event,
                      lock_waiters_find(&l->lock_waiters, event->token, &(uint64_t){0}) != NULL ||
                          lock_watches_has(&l->lock_watches, event->token));
        return;
    }
    if (event->kind != STORE_LOCK_ENDED)
        lock_waiters_changed(&l->lock_waiters, event);
    lock_watches_changed(&l->lock_watches, event);
}

void listeners_recheck(struct listeners *l)
{
    pubsub_report_gap(&l->pubsub, false);
    history_reset(&l->history, store_revision(l->store));
    key_waiters_recheck(&l->key_waiters);
    tracking_flush_all(&l->tracking);
    lock_watches_recheck(&l->lock_watches);
}

void listeners_end(struct listeners *l, uint64_t own_seq)
{
    struct feed_item item;
    size_t at = 0;
    while (feed_next(&l->feed, &at, &item))
        hand_out(l, &item, own_seq);
    tracking_end_entry(&l->tracking, own_seq);
    if (l->feed.failed) /* Something is missing: messages are told at most once, waits must not be forgotten. */
        listeners_recheck(l);
    history_told(&l->history, store_revision(l->store));
}
