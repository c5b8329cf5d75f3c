/* deliveries.c - delivers messages to this node's subscribers, a slice of time at a time.
 *
 * A message is delivered at once if time allows, and queued otherwise. Each subscription records how far it has got, so
 * a delivery that was interrupted simply starts again.
 *
 * A subscriber whose patterns take long to match becomes *slow*. The other subscribers then pass it, and it follows
 * through the queue at its own pace. It is disconnected if the queue fills up, as a subscriber that reads slowly is. */
#include "node/server/events/pubsub_internal.h"
#include <stdlib.h>
#include <string.h>

#define QUEUE_BYTES_MAX ((size_t)32 << 20)
#define SLOW_STEPS 100000 /* To match one message with the patterns of one subscriber. */
#define DELIVERY_STEPS 100

struct message {
    struct message *next;
    uint64_t seq;
    enum topic_kind kind;
    struct bytes channel, text; /* In the queue, their bytes follow the struct. */
};

/* ---- One message ---- */

struct delivery {
    struct pubsub *pubsub;
    const struct message *message;
    bool is_for_slow;
    bool has_advanced, is_unfinished;
};

bool deliveries_is_slow(const struct deliveries *d, const struct subscriptions *of)
{
    return d->has_slow && of->slow_round == d->round;
}

static bool matches(struct delivery *x, const struct subscription *s)
{
    struct deliveries *d = &x->pubsub->deliveries;
    struct subscriptions *of = s->of;
    uint64_t steps = 0;
    bool is_match = pattern_matches_within(s->topic->indexed.pattern, x->message->channel, PATTERN_STEPS_MAX, &steps);
    slice_step(&d->slice, steps);
    of->match_steps = steps + (of->match_seq == x->message->seq ? of->match_steps : 0);
    of->match_seq = x->message->seq;
    if (of->match_steps > SLOW_STEPS) {
        d->round += !d->has_slow;
        d->has_slow = true;
        of->slow_round = d->round;
    }
    return is_match;
}

/* A subscriber that is disconnected meanwhile removes only its own subscription from the list. */
static void deliver_to_topic(struct delivery *x, const struct topic *topic)
{
    struct deliveries *d = &x->pubsub->deliveries;
    const struct message *m = x->message;
    bool is_known = topic->kind != TOPIC_PATTERN, is_match = true;
    for (struct subscription *s = topic->first, *next; s != NULL && !x->is_unfinished; s = next) {
        next = s->next_of_topic;
        if (s->next_seq > m->seq || deliveries_is_slow(d, s->of) != x->is_for_slow)
            continue;
        x->is_unfinished = x->has_advanced && d->slice.is_over;
        if (x->is_unfinished)
            return;
        x->has_advanced = true;
        s->next_seq = m->seq + 1;
        is_match = is_known ? is_match : matches(x, s);
        is_known = true;
        slice_step(&d->slice, is_match ? DELIVERY_STEPS + (m->channel.len + m->text.len) / 8 : 1);
        if (is_match)
            x->pubsub->conns->message(s->conn, topic->kind, bytes_at(topic->name, topic->len), m->channel, m->text);
    }
}

static void deliver_to_pattern(void *ctx, const struct pattern_link *pattern)
{
    deliver_to_topic(ctx, (const struct topic *)pattern);
}

/* False: the slice has ended first. */
static bool deliver(struct pubsub *p, const struct message *m, bool is_for_slow)
{
    struct delivery x = {p, m, is_for_slow};
    const struct topic *topic = pubsub_find(p, m->kind, m->channel);
    p->is_telling = true;
    if (topic != NULL)
        deliver_to_topic(&x, topic);
    if (m->kind == TOPIC_CHANNEL)
        pattern_index_candidates(&p->pattern_index, m->channel, deliver_to_pattern, &x);
    pubsub_end_telling(p);
    slice_step(&p->deliveries.slice, DELIVERY_STEPS + m->channel.len);
    return !x.is_unfinished;
}

/* ---- The queue ---- */

static size_t size_of(const struct message *m)
{
    return sizeof *m + m->channel.len + m->text.len;
}

static struct bytes copy_to(uint8_t *at, struct bytes from)
{
    if (from.len > 0)
        memcpy(at, from.base, from.len);
    return bytes_at(at, from.len);
}

/* NULL: out of memory. */
static struct message *enqueue(struct deliveries *d, const struct message *m)
{
    struct message *copy = malloc(size_of(m));
    if (copy == NULL)
        return NULL;
    uint8_t *bytes = (uint8_t *)(copy + 1);
    *copy = *m;
    copy->channel = copy_to(bytes, m->channel);
    copy->text = copy_to(bytes + m->channel.len, m->text);
    *(d->first == NULL ? &d->first : &d->last->next) = copy;
    d->last = copy;
    d->bytes += size_of(m);
    return copy;
}

static void dequeue(struct deliveries *d)
{
    struct message *m = d->first;
    d->first = m->next;
    d->bytes -= size_of(m);
    d->has_slow = d->has_slow && d->first != NULL;
    free(m);
}

void deliveries_release(struct deliveries *d)
{
    while (d->first != NULL)
        dequeue(d);
}

void pubsub_deliver_queued(struct pubsub *p, struct slice slice)
{
    struct deliveries *d = &p->deliveries;
    for (d->slice = slice; d->next != NULL && !d->slice.is_over && deliver(p, d->next, false);)
        d->next = d->next->next;
    for (d->slice = slice; d->first != d->next && !d->slice.is_over && (!d->has_slow || deliver(p, d->first, true));)
        dequeue(d);
}

/* The slow subscribers give way first. If the others cannot keep up either, the node waits for them. */
static void make_room(struct pubsub *p)
{
    struct deliveries *d = &p->deliveries;
    while (d->bytes > QUEUE_BYTES_MAX) {
        if (d->first == d->next) {
            pubsub_deliver_queued(p, (struct slice){d->slice.now_us, d->slice.ctx, d->slice.length_us});
            continue;
        }
        if (d->has_slow)
            pubsub_report_gap(p, true);
        d->has_slow = false;
        dequeue(d);
    }
}

void pubsub_message(struct pubsub *p, enum topic_kind kind, struct bytes channel, struct bytes message)
{
    struct deliveries *d = &p->deliveries;
    const struct message m = {NULL, d->next_seq++, kind, channel, message};
    bool is_delivered = d->next == NULL && !d->slice.is_over && deliver(p, &m, false);
    if (is_delivered && !d->has_slow)
        return;
    struct message *queued = enqueue(d, &m);
    if (queued == NULL)
        pubsub_report_gap(p, is_delivered);
    else if (!is_delivered && d->next == NULL)
        d->next = queued;
    make_room(p);
}

bool pubsub_owes_messages(const struct pubsub *p, const struct subscriptions *of, uint64_t *until_seq)
{
    const struct deliveries *d = &p->deliveries;
    const struct message *m = deliveries_is_slow(d, of) ? d->first : d->next;
    if (*until_seq == 0)
        *until_seq = d->next_seq;
    return m != NULL && m->seq < *until_seq && pubsub_is_subscribed(of);
}
