/* audience.c - a table of topics for each node that has told of some. Without memory a count is missing: a frame that
 * cannot be made is made anew with the next link. */
#include "node/server/events/audience.h"
#include "store/base/buf.h"
#include "store/base/hashtable.h"
#include "store/base/little.h"
#include <stdlib.h>
#include <string.h>

#define HEAD_BYTES 8
#define TOPIC_BYTES 8
#define FRAME_BYTES ((size_t)256 << 10) /* Of one, unless a name alone is longer. */
#define PATTERN_BIT 0x80000000u
#define SHARD_BIT 0x40000000u
#define COUNT_MAX (SHARD_BIT - 1)

struct topic {
    struct pattern_link indexed; /* Only for patterns. The first member, so that it converts to its topic. */
    struct hashtable_link by_name;
    enum topic_kind kind;
    uint32_t n;
    size_t len;
    uint8_t name[];
};

static struct topic *topic_of(struct hashtable_link *link)
{
    return hashtable_entry(link, struct topic, by_name);
}

static struct bytes name_of(const struct topic *t)
{
    return (struct bytes){.base = t->name, .len = t->len};
}

static struct topic *find(const struct hashtable *topics, enum topic_kind kind, struct bytes name)
{
    struct hashtable_link *x = hashtable_first(topics, hash_of(name));
    for (; x != NULL; x = hashtable_next(x)) {
        const struct topic *t = topic_of(x);
        if (t->kind == kind && t->len == name.len && (name.len == 0 || memcmp(t->name, name.base, name.len) == 0))
            break;
    }
    return topic_of(x);
}

static void clear(struct audience_node *node)
{
    struct hashtable *topics = &node->topics;
    for (size_t i = 0; i < topics->cap; i++)
        for (struct hashtable_link *x = topics->list[i], *next; x != NULL; x = next) {
            next = x->next;
            free(topic_of(x));
        }
    hashtable_release(topics);
    pattern_index_release(&node->patterns);
}

void audience_release(struct audience *a)
{
    for (size_t i = 0; i < a->n; i++)
        clear(&a->nodes[i]);
    free(a->news);
    *a = (struct audience){0};
}

/* ---- Telling ---- */

static size_t put_topic(uint8_t *at, enum topic_kind kind, struct bytes name, uint32_t n)
{
    static const uint32_t bits[TOPIC_KINDS] = {[TOPIC_PATTERN] = PATTERN_BIT, [TOPIC_SHARD] = SHARD_BIT};
    little_put_u32(at, (n < COUNT_MAX ? n : COUNT_MAX) | bits[kind]);
    little_put_u32(at + 4, (uint32_t)name.len);
    if (name.len > 0)
        memcpy(at + TOPIC_BYTES, name.base, name.len);
    return TOPIC_BYTES + name.len;
}

void audience_note(struct audience *a, enum topic_kind kind, struct bytes name, uint32_t n)
{
    size_t used = a->news_len == 0 ? HEAD_BYTES : a->news_len, need = used + TOPIC_BYTES + name.len;
    a->news_overflowed |= need > PUBSUB_ANNOUNCED_BYTES_MAX;
    if (a->news_overflowed || !vec_reserve(&a->news, &a->news_cap, need))
        return;
    memset(a->news, 0, HEAD_BYTES);
    a->news_len = used + put_topic(a->news + used, kind, name, n);
}

void audience_tell(struct audience *a, const struct pubsub *p, audience_send send, void *ctx)
{
    if (a->news_overflowed)
        audience_introduce(p, false, send, ctx);
    else if (a->news_len > 0)
        send(ctx, a->news, a->news_len);
    a->news_overflowed = false;
    a->news_len = 0;
}

struct introduction {
    struct audience frame; /* Only its news. */
    uint32_t flags;
    audience_send send;
    void *ctx;
};

static void send_part(struct introduction *i)
{
    uint8_t empty[HEAD_BYTES] = {0}, *frame = i->frame.news_len > 0 ? i->frame.news : empty;
    little_put_u32(frame, i->flags);
    i->send(i->ctx, frame, i->frame.news_len > 0 ? i->frame.news_len : HEAD_BYTES);
    i->frame.news_len = 0;
    i->flags = 0;
}

static void introduce_one(void *ctx, enum topic_kind kind, struct bytes name, uint32_t n)
{
    struct introduction *i = ctx;
    audience_note(&i->frame, kind, name, n);
    if (i->frame.news_len >= FRAME_BYTES)
        send_part(i);
}

void audience_introduce(const struct pubsub *p, bool asks, audience_send send, void *ctx)
{
    struct introduction i = {.flags = AUDIENCE_ANEW | (asks ? AUDIENCE_ASKS : 0), .send = send, .ctx = ctx};
    pubsub_each_topic(p, true, introduce_one, &i);
    if (i.flags != 0 || i.frame.news_len > 0)
        send_part(&i);
    free(i.frame.news);
}

/* ---- Hearing ---- */

static struct audience_node *node_of(struct audience *a, uint64_t id)
{
    for (size_t i = 0; i < a->n; i++)
        if (a->nodes[i].id == id)
            return &a->nodes[i];
    if (a->n == AUDIENCE_NODES_MAX)
        return NULL;
    a->nodes[a->n] = (struct audience_node){.id = id};
    return &a->nodes[a->n++];
}

void audience_forget(struct audience *a, uint64_t node)
{
    for (size_t i = 0; i < a->n; i++) {
        if (a->nodes[i].id != node)
            continue;
        clear(&a->nodes[i]);
        a->nodes[i] = a->nodes[--a->n];
        return;
    }
}

/* NULL: out of memory. */
static struct topic *add_topic(struct audience_node *node, enum topic_kind kind, struct bytes name)
{
    struct topic *t = hashtable_reserve(&node->topics) ? malloc(sizeof *t + name.len) : NULL;
    if (t == NULL)
        return NULL;
    *t = (struct topic){.kind = kind, .len = name.len};
    if (name.len > 0)
        memcpy(t->name, name.base, name.len);
    if (kind == TOPIC_PATTERN && !pattern_index_add(&node->patterns, &t->indexed, name_of(t))) {
        free(t);
        return NULL;
    }
    hashtable_add(&node->topics, &t->by_name, hash_of(name));
    return t;
}

static void take_topic(struct audience_node *node, enum topic_kind kind, struct bytes name, uint32_t n)
{
    struct topic *t = find(&node->topics, kind, name);
    if (t != NULL && n == 0) {
        if (kind == TOPIC_PATTERN)
            pattern_index_remove(&node->patterns, &t->indexed);
        hashtable_remove(&node->topics, &t->by_name);
        free(t);
        return;
    }
    if (t == NULL && n > 0)
        t = add_topic(node, kind, name);
    if (t != NULL)
        t->n = n;
}

bool audience_hear(struct audience *a, uint64_t from, const uint8_t *payload, size_t len)
{
    struct audience_node *node = len < HEAD_BYTES ? NULL : node_of(a, from);
    if (node == NULL)
        return false;
    uint32_t flags = little_u32(payload);
    if ((flags & AUDIENCE_ANEW) != 0)
        clear(node);
    for (size_t at = HEAD_BYTES; len - at >= TOPIC_BYTES;) {
        uint32_t n = little_u32(payload + at), name_len = little_u32(payload + at + 4);
        at += TOPIC_BYTES;
        if (name_len > len - at)
            break;
        enum topic_kind kind = (n & PATTERN_BIT) != 0 ? TOPIC_PATTERN
                               : (n & SHARD_BIT) != 0 ? TOPIC_SHARD
                                                      : TOPIC_CHANNEL;
        take_topic(node, kind, (struct bytes){payload + at, name_len}, n & COUNT_MAX);
        at += name_len;
    }
    return (flags & AUDIENCE_ASKS) != 0;
}

/* ---- Counting ---- */

bool audience_is_there(const struct audience *a)
{
    size_t n = 0;
    for (size_t i = 0; i < a->n; i++)
        n += a->nodes[i].topics.n;
    return n > 0;
}

uint32_t audience_listeners(const struct audience *a, enum topic_kind kind, struct bytes channel)
{
    uint32_t n = 0;
    for (size_t i = 0; i < a->n; i++) {
        const struct topic *t = find(&a->nodes[i].topics, kind, channel);
        n += t != NULL ? t->n : 0;
    }
    return n;
}

static void each_topic(const struct audience *a, void (*visit)(void *ctx, size_t node, const struct topic *t),
                       void *ctx)
{
    for (size_t i = 0; i < a->n; i++)
        for (size_t k = 0; k < a->nodes[i].topics.cap; k++)
            for (struct hashtable_link *x = a->nodes[i].topics.list[k]; x != NULL; x = x->next)
                visit(ctx, i, topic_of(x));
}

static void count_listeners(void *ctx, const struct pattern_link *pattern)
{
    pattern_count_add(ctx, pattern->pattern, ((const struct topic *)pattern)->n);
}

void audience_count_patterns(const struct audience *a, struct pattern_count *count)
{
    for (size_t i = 0; i < a->n; i++)
        pattern_index_candidates(&a->nodes[i].patterns, count->channel, count_listeners, count);
}

struct once {
    const struct audience *a;
    enum topic_kind kind;
    void (*each)(void *ctx, struct bytes name);
    void *ctx;
};

static void name_once(void *ctx, size_t node, const struct topic *t)
{
    struct once *o = ctx;
    if (t->kind != o->kind)
        return;
    while (node-- > 0)
        if (find(&o->a->nodes[node].topics, t->kind, name_of(t)) != NULL)
            return;
    o->each(o->ctx, name_of(t));
}

void audience_each(const struct audience *a, enum topic_kind kind, void (*each)(void *ctx, struct bytes name),
                   void *ctx)
{
    each_topic(a, name_once, &(struct once){a, kind, each, ctx});
}
