/* stream_info_ops.c - XPENDING and XINFO. */
#include "store/text/number.h"
#include "store/ops/stream_ops.h"

#define ENTRIES_A_REDIS_NODE 100
#define WORK_RECORD 60 /* A group, a consumer or a pending entry is decoded and returned. */

/* ---- Fields of a MAP ---- */

static void put_int_if_known(struct op_context *cx, const char *label, bool is_known, int64_t n)
{
    outcome_bulk_text(cx->out, label);
    if (is_known)
        outcome_int(cx->out, n);
    else
        outcome_nil(cx->out);
}

static void put_id(struct op_context *cx, const char *label, struct stream_id id)
{
    outcome_bulk_text(cx->out, label);
    stream_reply_id(cx->out, id);
}

static void put_name(struct op_context *cx, const struct stream_name *name)
{
    outcome_bulk_text(cx->out, "name");
    outcome_bulk(cx->out, name->data, name->len);
}

static int64_t span_length(struct stream_span span)
{
    return (int64_t)(span.end - span.first);
}

/* ---- Lists of pending entries ---- */

enum pending_form {
    AS_XPENDING, /* ID, consumer, idle time, deliveries */
    AS_GROUP,    /* ID, consumer, Unix time, deliveries */
    AS_CONSUMER, /* ID, Unix time, deliveries */
};

struct pending_query {
    uint64_t consumer; /* 0: any. */
    struct stream_id start, end;
    int64_t min_idle_ms;
    uint64_t count;
    enum pending_form form;
};

static void put_pending(struct stream_group *g, const struct stream_pending *pending, enum pending_form form)
{
    struct op_context *cx = g->stream->value.cx;
    struct stream_name owner;
    outcome_array(cx->out, form == AS_CONSUMER ? 3 : 4);
    stream_reply_id(cx->out, pending->id);
    if (form != AS_CONSUMER) {
        stream_consumer_name(g, pending->consumer, &owner);
        outcome_bulk(cx->out, owner.data, owner.len);
    }
    outcome_int(cx->out, form == AS_XPENDING ? stream_idle_ms(cx, pending->delivered) : pending->delivered.wall_ms);
    outcome_int(cx->out, (int64_t)pending->deliveries);
}

static void put_pending_list(struct stream_group *g, const struct pending_query *q)
{
    struct op_context *cx = g->stream->value.cx;
    struct stream_pending batch[STREAM_PENDING_BATCH];
    struct stream_span span = stream_pending_span(g, q->consumer, q->start, q->end);
    size_t at = cx->out->len, got = 0;
    uint32_t n = 0;
    if (q->min_idle_ms <= 0)
        stream_span_limit(&span, q->count);
    outcome_array(cx->out, 0);
    while (n < q->count && op_step(cx, got * WORK_RECORD) &&
           (got = stream_pending_read(g, q->consumer, &span, STREAM_PENDING_BATCH, batch)) > 0) {
        for (size_t i = 0; i < got && n < q->count; i++) {
            if (stream_idle_ms(cx, batch[i].delivered) < q->min_idle_ms)
                continue;
            put_pending(g, &batch[i], q->form);
            n++;
        }
    }
    outcome_array_recount(cx->out, at, n);
}

/* ---- XPENDING ---- */

static bool open_group(struct op_context *cx, const struct command *c, struct stream *ret,
                       struct stream_group *ret_group)
{
    if (stream_open_existing(cx, c->args[0], ret) && stream_group_find(ret, c->args[1], ret_group))
        return true;
    stream_refuse_no_group(cx, NO_KEY_OR_GROUP, c->args[0], c->args[1]);
    return false;
}

static void put_pending_id_at(struct stream_group *g, uint64_t rank)
{
    struct stream_pending pending = {.id = STREAM_ID_MIN};
    stream_pending_read(g, 0, &(struct stream_span){rank, rank + 1}, 1, &pending);
    stream_reply_id(g->stream->value.cx->out, pending.id);
}

static void put_owners(struct op_context *cx, struct stream_group *g)
{
    struct stream_consumer consumer;
    struct stream_span span = stream_consumers(g);
    char text[NUMBER_INT_BYTES_MAX];
    size_t at = cx->out->len;
    uint32_t n = 0;
    outcome_array(cx->out, 0);
    for (uint64_t i = span.first; i < span.end && op_step(cx, WORK_RECORD) && stream_consumer_at(g, i, &consumer);
         i++) {
        uint64_t n_pending = stream_pending_count(g, consumer.number);
        if (n_pending == 0)
            continue;
        outcome_array(cx->out, 2);
        outcome_bulk(cx->out, consumer.name.data, consumer.name.len);
        outcome_bulk(cx->out, text, number_write_int(text, (int64_t)n_pending));
        n++;
    }
    outcome_array_recount(cx->out, at, n);
}

static void stream_op_pending_summary(struct op_context *cx, const struct command *c)
{
    struct stream s;
    struct stream_group g;
    if (!open_group(cx, c, &s, &g))
        return;
    struct stream_span span = stream_pending_span(&g, 0, STREAM_ID_MIN, STREAM_ID_MAX);
    outcome_array(cx->out, 4);
    outcome_int(cx->out, span_length(span));
    if (span_length(span) == 0) {
        outcome_nil(cx->out);
        outcome_nil(cx->out);
        outcome_nil_array(cx->out);
        return;
    }
    put_pending_id_at(&g, span.first);
    put_pending_id_at(&g, span.end - 1);
    put_owners(cx, &g);
}

static void stream_op_pending_range(struct op_context *cx, const struct command *c)
{
    struct stream s;
    struct stream_group g;
    struct stream_consumer consumer = {.number = 0};
    if (!open_group(cx, c, &s, &g))
        return;
    if (c->n_args > 2 && !stream_consumer_find(&g, c->args[2], &consumer)) {
        outcome_array(cx->out, 0);
        return;
    }
    put_pending_list(&g, &(struct pending_query){.consumer = consumer.number,
                                                 .start = stream_id_of_nums(&c->nums[0]),
                                                 .end = stream_id_of_nums(&c->nums[2]),
                                                 .count = (uint64_t)c->nums[4],
                                                 .min_idle_ms = c->nums[5],
                                                 .form = AS_XPENDING});
}

/* ---- XINFO. `count` limits each list of entries. ---- */

static bool open_stream(struct op_context *cx, const struct command *c, struct stream *ret)
{
    bool exists = stream_open_existing(cx, c->args[0], ret);
    if (!exists)
        op_refuse(cx, REFUSAL_NO_SUCH_KEY);
    return exists;
}

/* Seven fields. There is no radix tree, but clients expect its sizes, so they are estimates of what Redis would have. */
static void put_totals(struct op_context *cx, struct stream *s)
{
    int64_t nodes = (int64_t)((stream_length(s) + ENTRIES_A_REDIS_NODE - 1) / ENTRIES_A_REDIS_NODE);
    outcome_int_field(cx->out, "length", (int64_t)stream_length(s));
    outcome_int_field(cx->out, "radix-tree-keys", nodes);
    outcome_int_field(cx->out, "radix-tree-nodes", nodes + 1);
    put_id(cx, "last-generated-id", s->last_id);
    put_id(cx, "max-deleted-entry-id", s->max_deleted_id);
    outcome_int_field(cx->out, "entries-added", (int64_t)s->entries_added);
    put_id(cx, "recorded-first-entry-id", stream_id_at(s, 0));
}

static void put_entry_at(struct op_context *cx, const char *label, struct stream *s, uint64_t rank)
{
    struct stream_entry entry;
    outcome_bulk_text(cx->out, label);
    if (stream_length(s) > 0 && stream_at(s, rank, &entry))
        stream_reply_entry(cx->out, s, entry);
    else
        outcome_nil(cx->out);
}

static void stream_op_info(struct op_context *cx, const struct command *c)
{
    struct stream s;
    if (!open_stream(cx, c, &s))
        return;
    outcome_map(cx->out, 10);
    put_totals(cx, &s);
    outcome_int_field(cx->out, "groups", span_length(stream_groups(&s)));
    put_entry_at(cx, "first-entry", &s, 0);
    put_entry_at(cx, "last-entry", &s, stream_length(&s) > 0 ? stream_length(&s) - 1 : 0);
}

/* Three fields. */
static void put_position(struct op_context *cx, struct stream_group *g)
{
    int64_t lag = 0;
    bool has_lag = stream_group_lag(g, &lag);
    put_id(cx, "last-delivered-id", g->last_id);
    put_int_if_known(cx, "entries-read", g->entries_read != STREAM_COUNT_UNKNOWN, g->entries_read);
    put_int_if_known(cx, "lag", has_lag, lag);
}

/* Two fields. */
static void put_pending_in_full(struct op_context *cx, struct stream_group *g, uint64_t consumer, uint64_t count)
{
    enum pending_form form = consumer == 0 ? AS_GROUP : AS_CONSUMER;
    outcome_int_field(cx->out, "pel-count", (int64_t)stream_pending_count(g, consumer));
    outcome_bulk_text(cx->out, "pending");
    put_pending_list(g,
                     &(struct pending_query){.consumer = consumer, .end = STREAM_ID_MAX, .count = count, .form = form});
}

static void put_consumer(struct op_context *cx, struct stream_group *g, const struct stream_consumer *consumer)
{
    outcome_map(cx->out, 4);
    put_name(cx, &consumer->name);
    outcome_int_field(cx->out, "pending", (int64_t)stream_pending_count(g, consumer->number));
    outcome_int_field(cx->out, "idle", stream_idle_ms(cx, consumer->seen));
    outcome_int_field(cx->out, "inactive", consumer->was_active ? stream_idle_ms(cx, consumer->active) : -1);
}

static void put_consumer_in_full(struct op_context *cx, struct stream_group *g, const struct stream_consumer *consumer,
                                 uint64_t count)
{
    outcome_map(cx->out, 5);
    put_name(cx, &consumer->name);
    outcome_int_field(cx->out, "seen-time", consumer->seen.wall_ms);
    outcome_int_field(cx->out, "active-time", consumer->was_active ? consumer->active.wall_ms : -1);
    put_pending_in_full(cx, g, consumer->number, count);
}

/* count 0: not in full. */
static void put_consumers(struct op_context *cx, struct stream_group *g, uint64_t count)
{
    struct stream_consumer consumer;
    struct stream_span span = stream_consumers(g);
    outcome_array(cx->out, (uint32_t)span_length(span));
    for (uint64_t i = span.first; i < span.end && op_step(cx, WORK_RECORD); i++) {
        if (!stream_consumer_at(g, i, &consumer))
            outcome_nil(cx->out);
        else if (count > 0)
            put_consumer_in_full(cx, g, &consumer, count);
        else
            put_consumer(cx, g, &consumer);
    }
}

static void put_group(struct op_context *cx, struct stream_group *g)
{
    outcome_map(cx->out, 6);
    put_name(cx, &g->name);
    outcome_int_field(cx->out, "consumers", span_length(stream_consumers(g)));
    outcome_int_field(cx->out, "pending", (int64_t)stream_pending_count(g, 0));
    put_position(cx, g);
}

static void put_group_in_full(struct op_context *cx, struct stream_group *g, uint64_t count)
{
    outcome_map(cx->out, 7);
    put_name(cx, &g->name);
    put_position(cx, g);
    put_pending_in_full(cx, g, 0, count);
    outcome_bulk_text(cx->out, "consumers");
    put_consumers(cx, g, count);
}

/* count 0: not in full. */
static void put_groups(struct op_context *cx, struct stream *s, uint64_t count)
{
    struct stream_group g;
    struct stream_span span = stream_groups(s);
    outcome_array(cx->out, (uint32_t)span_length(span));
    for (uint64_t i = span.first; i < span.end && op_step(cx, WORK_RECORD); i++) {
        if (!stream_group_at(s, i, &g))
            outcome_nil(cx->out);
        else if (count > 0)
            put_group_in_full(cx, &g, count);
        else
            put_group(cx, &g);
    }
}

static void stream_op_info_full(struct op_context *cx, const struct command *c)
{
    struct stream s;
    uint64_t count = c->nums[0] > 0 ? (uint64_t)c->nums[0] : UINT64_MAX;
    if (!open_stream(cx, c, &s))
        return;
    outcome_map(cx->out, 9);
    put_totals(cx, &s);
    outcome_bulk_text(cx->out, "entries");
    stream_reply_span(&s, (struct stream_span){0, stream_length(&s)}, count, false);
    outcome_bulk_text(cx->out, "groups");
    put_groups(cx, &s, count);
}

static void stream_op_info_groups(struct op_context *cx, const struct command *c)
{
    struct stream s;
    if (open_stream(cx, c, &s))
        put_groups(cx, &s, 0);
}

static void stream_op_info_consumers(struct op_context *cx, const struct command *c)
{
    struct stream s;
    struct stream_group g;
    if (!open_stream(cx, c, &s))
        return;
    if (stream_group_find(&s, c->args[1], &g))
        put_consumers(cx, &g, 0);
    else
        stream_refuse_no_group(cx, NO_GROUP_IN_KEY, c->args[0], c->args[1]);
}

const struct op_row stream_info_ops[] = {
    {OP_XPENDING_SUMMARY, stream_op_pending_summary, 2, 2, 0, KIND_STREAM, TRAIT_READS},
    {OP_XPENDING_RANGE, stream_op_pending_range, 2, 3, 6, KIND_STREAM, TRAIT_READS},
    {OP_XINFO_STREAM, stream_op_info, 1, 1, 0, KIND_STREAM, TRAIT_READS},
    {OP_XINFO_FULL, stream_op_info_full, 1, 1, 1, KIND_STREAM, TRAIT_READS},
    {OP_XINFO_GROUPS, stream_op_info_groups, 1, 1, 0, KIND_STREAM, TRAIT_READS},
    {OP_XINFO_CONSUMERS, stream_op_info_consumers, 2, 2, 0, KIND_STREAM, TRAIT_READS},
    {0},
};
