/* pubsub.c - a hash table for each kind of topic. Each topic has a list of its subscriptions, and each connection has
 * one list for each kind.
 * Invariants: a connection is in a topic's list once. A topic without subscribers is freed, except during a delivery,
 * when a slow subscriber may be disconnected and lose its subscriptions. */
#include "node/server/events/pubsub_internal.h"
#include "store/base/hashtable.h"
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEYSPACE "__keyspace@"
#define KEYEVENT "__keyevent@"
#define ANNOUNCED_HEAD_BYTES 8

/* ---- Topics ---- */

static struct topic *topic_of(struct hashtable_link *link)
{
    return hashtable_entry(link, struct topic, by_name);
}

static struct bytes name_of(const struct topic *x)
{
    return (struct bytes){.base = x->name, .len = x->len};
}

static struct topic *find(const struct hashtable *t, struct bytes name)
{
    struct hashtable_link *x = hashtable_first(t, hash_of(name));
    while (x != NULL && !bytes_equal(name_of(topic_of(x)), name))
        x = hashtable_next(x);
    return topic_of(x);
}

const struct topic *pubsub_find(const struct pubsub *p, enum topic_kind kind, struct bytes name)
{
    return find(&p->topics[kind], name);
}

static struct topic *topic_new(struct pubsub *p, enum topic_kind kind, struct bytes name)
{
    if (!hashtable_reserve(&p->topics[kind]))
        return NULL;
    struct topic *x = malloc(sizeof *x + name.len);
    if (x == NULL)
        return NULL;
    *x = (struct topic){.kind = kind, .len = name.len};
    if (name.len > 0)
        memcpy(x->name, name.base, name.len);
    if (kind == TOPIC_PATTERN && !pattern_index_add(&p->pattern_index, &x->indexed, name_of(x))) {
        free(x);
        return NULL;
    }
    hashtable_add(&p->topics[kind], &x->by_name, hash_of(name));
    x->is_announced = p->announced_bytes + ANNOUNCED_HEAD_BYTES + name.len <= PUBSUB_ANNOUNCED_BYTES_MAX;
    if (x->is_announced)
        p->announced_bytes += ANNOUNCED_HEAD_BYTES + name.len;
    return x;
}

static void topic_free(struct pubsub *p, struct topic *x)
{
    if (x->is_announced)
        p->announced_bytes -= ANNOUNCED_HEAD_BYTES + x->len;
    if (x->kind == TOPIC_PATTERN)
        pattern_index_remove(&p->pattern_index, &x->indexed);
    hashtable_remove(&p->topics[x->kind], &x->by_name);
    free(x);
}

static void sweep_table(struct pubsub *p, const struct hashtable *t)
{
    for (size_t i = 0; i < t->cap; i++)
        for (struct hashtable_link *x = t->list[i], *next; x != NULL; x = next) {
            next = x->next;
            if (topic_of(x)->first == NULL)
                topic_free(p, topic_of(x));
        }
}

static void sweep(struct pubsub *p)
{
    for (size_t kind = 0; kind < TOPIC_KINDS; kind++)
        sweep_table(p, &p->topics[kind]);
}

/* ---- Subscriptions ---- */

static bool is_key_channel(const struct topic *x)
{
    return x->kind == TOPIC_CHANNEL && (bytes_begin(name_of(x), KEYSPACE) || bytes_begin(name_of(x), KEYEVENT));
}

static struct subscription **list_of(struct subscriptions *of, const struct topic *topic)
{
    return &of->first[topic->kind];
}

/* The subscription is in both lists, so the end of the shorter one ends the search. */
static struct subscription *find_own(struct subscriptions *of, const struct topic *topic)
{
    struct subscription *own = *list_of(of, topic), *other = topic->first;
    for (; own != NULL && other != NULL; own = own->next_of_conn, other = other->next_of_topic) {
        if (own->topic == topic)
            return own;
        if (other->conn == own->conn)
            return other;
    }
    return NULL;
}

static void link_subscription(struct subscriptions *of, struct topic *topic, struct subscription *s)
{
    struct subscription **own = list_of(of, topic);
    s->next_of_topic = topic->first;
    s->next_of_conn = *own;
    if (topic->first != NULL)
        topic->first->prev_of_topic = s;
    if (*own != NULL)
        (*own)->prev_of_conn = s;
    topic->first = *own = s;
}

static void count(struct pubsub *p, struct subscriptions *of, struct topic *topic, int more)
{
    of->n[topic->kind] += (size_t)more;
    of->bytes += (size_t)more * (PUBSUB_SUBSCRIPTION_BYTES + topic->len);
    p->bytes += (size_t)more * (PUBSUB_SUBSCRIPTION_BYTES + topic->len);
    of->has_changed = true;
    topic->n += (uint32_t)more;
    if (is_key_channel(topic))
        p->n_key_channels += (size_t)more;
    if (p->changed != NULL && topic->is_announced)
        p->changed(p->ctx, topic->kind, name_of(topic), topic->n);
}

static void end_subscription(struct pubsub *p, struct subscriptions *of, struct subscription *s)
{
    struct topic *topic = s->topic;
    *(s->prev_of_topic != NULL ? &s->prev_of_topic->next_of_topic : &topic->first) = s->next_of_topic;
    *(s->prev_of_conn != NULL ? &s->prev_of_conn->next_of_conn : list_of(of, topic)) = s->next_of_conn;
    if (s->next_of_topic != NULL)
        s->next_of_topic->prev_of_topic = s->prev_of_topic;
    if (s->next_of_conn != NULL)
        s->next_of_conn->prev_of_conn = s->prev_of_conn;
    count(p, of, topic, -1);
    free(s);
    if (topic->first != NULL)
        return;
    if (p->is_telling)
        p->has_empty = true;
    else
        topic_free(p, topic);
}

int pubsub_subscribe(struct pubsub *p, struct subscriptions *of, struct conn *c, enum topic_kind kind,
                     struct bytes name)
{
    struct topic *topic = find(&p->topics[kind], name);
    if (topic != NULL && find_own(of, topic) != NULL)
        return 0;
    struct subscription *s = calloc(1, sizeof *s);
    if (topic == NULL && s != NULL)
        topic = topic_new(p, kind, name);
    if (topic == NULL || s == NULL) {
        free(s);
        return -1;
    }
    s->topic = topic;
    s->conn = c;
    s->of = of;
    s->next_seq = p->deliveries.next_seq;
    link_subscription(of, topic, s);
    count(p, of, topic, 1);
    return 0;
}

void pubsub_unsubscribe(struct pubsub *p, struct subscriptions *of, enum topic_kind kind, struct bytes name)
{
    struct topic *topic = find(&p->topics[kind], name);
    struct subscription *s = topic == NULL ? NULL : find_own(of, topic);
    if (s != NULL)
        end_subscription(p, of, s);
}

bool pubsub_any(const struct subscriptions *of, enum topic_kind kind, struct bytes *ret)
{
    const struct subscription *s = of->first[kind];
    if (s == NULL)
        return false;
    *ret = name_of(s->topic);
    return true;
}

static void end_subscriptions(struct pubsub *p, struct subscriptions *of, struct subscription *first)
{
    for (struct subscription *s = first, *next; s != NULL; s = next) {
        next = s->next_of_conn;
        end_subscription(p, of, s);
    }
}

void pubsub_drop(struct pubsub *p, struct subscriptions *of)
{
    for (size_t kind = 0; kind < TOPIC_KINDS; kind++)
        end_subscriptions(p, of, of->first[kind]);
}

void pubsub_release(struct pubsub *p)
{
    sweep(p);
    assert(!pubsub_listens(p));
    for (size_t kind = 0; kind < TOPIC_KINDS; kind++)
        hashtable_release(&p->topics[kind]);
    pattern_index_release(&p->pattern_index);
    deliveries_release(&p->deliveries);
    *p = (struct pubsub){0};
}

/* ---- Who listens ---- */

bool pubsub_listens(const struct pubsub *p)
{
    return p->topics[TOPIC_CHANNEL].n + p->topics[TOPIC_PATTERN].n + p->topics[TOPIC_SHARD].n > 0;
}

static uint32_t listeners_of(const struct topic *x)
{
    return x == NULL ? 0 : x->n;
}

uint32_t pubsub_n_listeners(const struct pubsub *p, enum topic_kind kind, struct bytes name)
{
    return listeners_of(find(&p->topics[kind], name));
}

static void count_listeners(void *ctx, const struct pattern_link *pattern)
{
    pattern_count_add(ctx, pattern->pattern, ((const struct topic *)pattern)->n);
}

void pubsub_count_patterns(const struct pubsub *p, struct pattern_count *count)
{
    pattern_index_candidates(&p->pattern_index, count->channel, count_listeners, count);
}

void pubsub_each_topic(const struct pubsub *p, bool only_announced,
                       void (*each)(void *ctx, enum topic_kind kind, struct bytes name, uint32_t n), void *ctx)
{
    for (size_t kind = 0; kind < TOPIC_KINDS; kind++)
        for (size_t i = 0; i < p->topics[kind].cap; i++)
            for (struct hashtable_link *x = p->topics[kind].list[i]; x != NULL; x = x->next)
                if (topic_of(x)->n > 0 && (topic_of(x)->is_announced || !only_announced))
                    each(ctx, topic_of(x)->kind, name_of(topic_of(x)), topic_of(x)->n);
}

/* ---- Telling ---- */

void pubsub_report_gap(const struct pubsub *p, bool only_slow)
{
    for (size_t kind = 0; kind < TOPIC_KINDS; kind++)
        for (size_t i = 0; i < p->topics[kind].cap; i++)
            for (struct hashtable_link *x = p->topics[kind].list[i]; x != NULL; x = x->next)
                for (const struct subscription *s = topic_of(x)->first; s != NULL; s = s->next_of_topic)
                    if (!only_slow || deliveries_is_slow(&p->deliveries, s->of))
                        p->conns->missed_messages(s->conn);
}

void pubsub_end_telling(struct pubsub *p)
{
    p->is_telling = false;
    if (p->has_empty) {
        sweep(p);
        p->has_empty = false;
    }
}

static void tell_about(struct pubsub *p, const char *kind, unsigned database, struct bytes about, struct bytes what)
{
    char prefix[sizeof KEYSPACE + 8];
    size_t prefix_len = (size_t)snprintf(prefix, sizeof prefix, "%s%u__:", kind, database);
    uint8_t *channel = malloc(prefix_len + about.len);
    if (channel == NULL)
        return; /* Notifications are told at most once. */
    memcpy(channel, prefix, prefix_len);
    if (about.len > 0)
        memcpy(channel + prefix_len, about.base, about.len);
    pubsub_message(p, TOPIC_CHANNEL, (struct bytes){.base = channel, .len = prefix_len + about.len}, what);
    free(channel);
}

void pubsub_change(struct pubsub *p, const struct feed_item *item)
{
    const struct bytes event = {.base = (const uint8_t *)item->event, .len = strlen(item->event)};
    if (p->n_key_channels == 0 && p->topics[TOPIC_PATTERN].n == 0)
        return;
    if (!key_events_select(p->key_events, item->event))
        return;
    if (strchr(p->key_events, 'K') != NULL)
        tell_about(p, KEYSPACE, item->database, item->key, event);
    if (strchr(p->key_events, 'E') != NULL)
        tell_about(p, KEYEVENT, item->database, event, item->key);
}
