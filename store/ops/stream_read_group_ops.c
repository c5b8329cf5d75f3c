/* stream_read_group_ops.c - XREADGROUP, and the counter of entries read, from which a group's lag is computed.
 *
 * The counter follows Redis's rules, because clients see it: it counts deliveries while no entry ahead of the group has
 * been deleted. Otherwise it is derived from the stream's totals where they suffice, and is unknown where they do not.
 *
 * XREADGROUP is a write, so it cannot be rejected halfway. It ends its reply early instead, as if COUNT were lower. */
#include "store/ops/stream_ops.h"
#include "store/context/footprint.h"

/* ---- Entries read ---- */

/* May XDEL have left a gap at `id` or later? Deletions before the first entry leave none. */
static bool has_gap_from(const struct stream *s, struct stream_id first_id, struct stream_id id)
{
    return stream_length(s) > 0 && !stream_id_equal(s->max_deleted_id, STREAM_ID_MIN) &&
           !stream_id_less(s->max_deleted_id, first_id) && !stream_id_less(s->max_deleted_id, id);
}

/* The number of entries ever added up to `id`, or STREAM_COUNT_UNKNOWN. */
static int64_t count_added_through(const struct stream *s, struct stream_id first_id, struct stream_id id)
{
    int64_t added = (int64_t)s->entries_added, length = (int64_t)stream_length(s);
    if (added == 0 || stream_id_equal(id, s->last_id) || (length == 0 && stream_id_less(id, s->last_id)))
        return added;
    if (stream_id_less(first_id, id) || has_gap_from(s, first_id, first_id))
        return STREAM_COUNT_UNKNOWN;
    return added - length + stream_id_equal(id, first_id);
}

static void advance(struct stream_group *g, struct stream_id first_id, struct stream_id id)
{
    if (g->entries_read != STREAM_COUNT_UNKNOWN && !has_gap_from(g->stream, first_id, id))
        g->entries_read += g->entries_read < INT64_MAX;
    else
        g->entries_read = count_added_through(g->stream, first_id, id);
    g->last_id = id;
}

bool stream_group_lag(struct stream_group *g, int64_t *ret)
{
    struct stream *s = g->stream;
    struct stream_id first_id = stream_id_at(s, 0);
    int64_t read = g->entries_read;
    if (read == STREAM_COUNT_UNKNOWN || s->entries_added == 0 || has_gap_from(s, first_id, g->last_id))
        read = count_added_through(s, first_id, g->last_id);
    if (read != STREAM_COUNT_UNKNOWN)
        *ret = (int64_t)s->entries_added - read;
    return read != STREAM_COUNT_UNKNOWN;
}

/* ---- XREADGROUP ---- */

struct delivery {
    struct stream_read_reply reply;
    uint64_t count; /* For each stream. */
    uint64_t left;  /* For all streams together. */
    bool needs_ack;
};

/* Having replied with n entries of this stream. */
static bool may_deliver(const struct delivery *d, uint64_t n)
{
    return n < d->count && d->left > 0 && d->reply.out->len - d->reply.at < STREAM_DELIVERY_BYTES_MAX;
}

static void deliver_new(struct delivery *d, struct stream_visit *v)
{
    struct stream *s = &v->stream;
    struct stream_entry entry;
    uint64_t first = stream_count_through(s, v->group.last_id);
    uint32_t n = 0;
    if (first == stream_length(s))
        return;
    struct stream_id first_id = stream_id_at(s, 0);
    stream_read_reply_add(&d->reply, s->value.key);
    size_t at = d->reply.out->len;
    outcome_array(d->reply.out, 0);
    for (; (n == 0 || may_deliver(d, n)) && stream_at(s, first + n, &entry); n++, d->left--) {
        stream_reply_entry(d->reply.out, s, entry);
        advance(&v->group, first_id, entry.id);
        if (d->needs_ack)
            stream_visit_take(v, entry.id, v->now, 1);
    }
    outcome_array_recount(d->reply.out, at, n);
}

static void deliver_again(struct delivery *d, struct stream_visit *v, struct stream_pending *pending)
{
    struct stream_entry entry;
    if (!stream_get(&v->stream, pending->id, &entry)) {
        outcome_array(d->reply.out, 2);
        stream_reply_id(d->reply.out, pending->id);
        outcome_nil_array(d->reply.out);
        return;
    }
    stream_reply_entry(d->reply.out, &v->stream, entry);
    pending->delivered = v->now;
    pending->deliveries += pending->deliveries < INT64_MAX;
    stream_pending_put(&v->group, pending);
}

/* Replacing pending entries does not change their ranks. */
static void deliver_pending(struct delivery *d, struct stream_visit *v, struct stream_id start)
{
    struct stream_pending batch[STREAM_PENDING_BATCH];
    struct stream_span span = stream_pending_span(&v->group, v->consumer.number, start, STREAM_ID_MAX);
    uint32_t n = 0;
    stream_span_limit(&span, d->count);
    stream_read_reply_add(&d->reply, v->stream.value.key);
    size_t at = d->reply.out->len, got;
    outcome_array(d->reply.out, 0);
    do {
        got = stream_pending_read(&v->group, v->consumer.number, &span, STREAM_PENDING_BATCH, batch);
        for (size_t i = 0; i < got && (n == 0 || may_deliver(d, n)); i++, n++, d->left--)
            deliver_again(d, v, &batch[i]);
    } while (got > 0 && may_deliver(d, n));
    outcome_array_recount(d->reply.out, at, n);
}

static bool check_read(struct op_context *cx, struct bytes key, struct bytes group, struct bytes after)
{
    const struct row *row;
    struct stream s;
    struct stream_group g;
    struct stream_id id;
    if (!key_find_of_kind(cx, key, KIND_STREAM, &row))
        return false;
    stream_open(cx, key, row, &s);
    if (!stream_group_find(&s, group, &g)) {
        stream_refuse_no_group(cx, NO_KEY_OR_GROUP_TO_READ, key, group);
        return false;
    }
    if (bytes_equal(after, bytes_of_text(">")) || stream_id_read(after, &id))
        return true;
    op_refuse(cx, bytes_equal(after, bytes_of_text("$")) ? REFUSAL_STREAM_ID_NOT_FOR_GROUP : REFUSAL_STREAM_INVALID_ID);
    return false;
}

/* The greatest ID means the same as ">", as in Redis. */
bool stream_read_group_wants_pending(struct bytes after, struct stream_id *ret_first)
{
    return stream_id_read(after, ret_first) && stream_id_increment(ret_first);
}

static void read_stream(struct op_context *cx, const struct command *c, struct delivery *d, struct bytes key,
                        struct bytes after)
{
    struct stream_visit v;
    struct stream_id id;
    const struct bytes *names = c->args + c->nums[XREADGROUP_GROUP_AT];
    if (!stream_open_existing(cx, key, &v.stream) || !stream_group_find(&v.stream, names[0], &v.group))
        return;
    stream_visit_begin(&v, names[1], c->nums[XREADGROUP_WALL]);
    if (stream_read_group_wants_pending(after, &id))
        deliver_pending(d, &v, id);
    else
        deliver_new(d, &v);
    stream_visit_end(&v);
}

static bool check_command(struct op_context *cx, const struct command *c, const struct bytes *keys, uint32_t n)
{
    uint64_t at = (uint64_t)c->nums[XREADGROUP_GROUP_AT];
    if (at >= c->n_args - 1) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return false;
    }
    if (n > STREAM_READ_GROUP_KEYS_MAX) {
        op_refuse_limit(cx, REFUSAL_STREAM_TOO_MANY_KEYS, STREAM_READ_GROUP_KEYS_MAX);
        return false;
    }
    for (uint32_t i = 0; i < n; i++)
        if (!check_read(cx, keys[i], c->args[at], keys[n + i]))
            return false;
    return stream_check_name(cx, c->args[at + 1]);
}

uint32_t stream_read_group_check(struct op_context *cx, const struct command *c)
{
    uint32_t n = stream_read_count_keys(cx, c);
    return n > 0 && check_command(cx, c, c->args + c->nums[XREAD_KEYS_AT], n) ? n : 0;
}

void stream_read_group_deliver(struct op_context *cx, const struct command *c, uint32_t n)
{
    const struct bytes *keys = c->args + c->nums[XREAD_KEYS_AT];
    struct delivery d = {.reply = stream_read_reply_begin(cx, c),
                         .count = c->nums[XREAD_COUNT] > 0 ? (uint64_t)c->nums[XREAD_COUNT] : UINT64_MAX,
                         .left = STREAM_BATCH_MAX,
                         .needs_ack = c->nums[XREADGROUP_NOACK] == 0};
    for (uint32_t i = 0; i < n && may_deliver(&d, 0) && footprint_fits(cx, 0); i++)
        read_stream(cx, c, &d, keys[i], keys[n + i]);
    stream_read_reply_end(&d.reply);
}
