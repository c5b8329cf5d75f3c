/* stream_group_ops.c - XGROUP and XACK, and what all commands of a consumer do. */
#include "store/context/notify.h"
#include "store/ops/stream_ops.h"
#include "store/context/footprint.h"

/* ---- Consumers ---- */

bool stream_check_name(struct op_context *cx, struct bytes name)
{
    if (name.len > STREAM_NAME_BYTES_MAX)
        op_refuse_limit(cx, REFUSAL_STREAM_NAME_TOO_LONG, STREAM_NAME_BYTES_MAX);
    return name.len <= STREAM_NAME_BYTES_MAX;
}

void stream_visit_begin(struct stream_visit *v, struct bytes consumer, int64_t wall_ms)
{
    v->now = (struct stream_time){.clock_ms = (int64_t)v->stream.value.cx->clock_ms, .wall_ms = wall_ms};
    v->is_new_consumer = !stream_consumer_find(&v->group, consumer, &v->consumer);
    if (v->is_new_consumer)
        stream_consumer_create(&v->group, consumer, &v->consumer);
    v->consumer.seen = v->now;
}

void stream_visit_take(struct stream_visit *v, struct stream_id id, struct stream_time delivered, uint64_t deliveries)
{
    const struct stream_pending pending = {id, v->consumer.number, delivered, deliveries};
    stream_pending_put(&v->group, &pending);
    v->consumer.was_active = true;
    v->consumer.active = v->now;
}

void stream_visit_end(struct stream_visit *v)
{
    stream_consumer_save(&v->group, &v->consumer);
    stream_group_save(&v->group);
    stream_close(&v->stream);
    if (v->is_new_consumer)
        notify_told(v->stream.value.cx, "xgroup-createconsumer", v->stream.value.key);
}

/* ---- XGROUP ---- */

/* These three refuse the command when they return false. */
static bool open_stream(struct op_context *cx, const struct command *c, struct stream *ret)
{
    bool exists = stream_open_existing(cx, c->args[0], ret);
    if (!exists)
        op_refuse(cx, REFUSAL_STREAM_KEY_REQUIRED);
    return exists;
}

static bool open_group(struct op_context *cx, const struct command *c, struct stream *ret,
                       struct stream_group *ret_group)
{
    if (!open_stream(cx, c, ret))
        return false;
    bool exists = stream_group_find(ret, c->args[1], ret_group);
    if (!exists)
        stream_refuse_no_group(cx, NO_GROUP_IN_KEY, c->args[0], c->args[1]);
    return exists;
}

static bool read_position(struct stream *s, struct bytes text, bool allows_bounds, struct stream_id *ret)
{
    *ret = s->last_id;
    bool is_valid = bytes_equal(text, bytes_of_text("$")) ||
                    (allows_bounds ? stream_id_read_bound(text, 0, ret) : stream_id_read(text, ret));
    if (!is_valid)
        op_refuse(s->value.cx, REFUSAL_STREAM_INVALID_ID);
    return is_valid;
}

static void set_position(struct stream_group *g, struct stream_id id, int64_t entries_read)
{
    g->last_id = id;
    g->entries_read = entries_read < 0 ? STREAM_COUNT_UNKNOWN : entries_read;
    g->stream->value.changed = true; /* The event is sent even if the position is the same. */
    stream_group_save(g);
    stream_close(g->stream);
    outcome_ok(g->stream->value.cx->out);
}

static void stream_op_create_group(struct op_context *cx, const struct command *c)
{
    struct stream s;
    struct stream_group g;
    struct stream_id id;
    if (c->nums[1] != 0)
        stream_open(cx, c->args[0], key_find_for_write(cx, c->args[0]), &s);
    else if (!open_stream(cx, c, &s))
        return;
    if (!read_position(&s, c->args[2], false, &id) || !stream_check_name(cx, c->args[1]))
        return;
    if (stream_group_find(&s, c->args[1], &g)) {
        op_refuse(cx, REFUSAL_STREAM_BUSY_GROUP);
        return;
    }
    stream_group_create(&s, c->args[1], &g);
    set_position(&g, id, c->nums[0]);
}

static void stream_op_set_group_id(struct op_context *cx, const struct command *c)
{
    struct stream s;
    struct stream_group g;
    struct stream_id id;
    if (open_group(cx, c, &s, &g) && read_position(&s, c->args[2], true, &id))
        set_position(&g, id, c->nums[0]);
}

static void stream_op_destroy_group(struct op_context *cx, const struct command *c)
{
    struct stream s;
    struct stream_group g;
    if (!open_stream(cx, c, &s))
        return;
    bool exists = stream_group_find(&s, c->args[1], &g);
    if (exists)
        stream_group_destroy(&g);
    stream_close(&s);
    outcome_int(cx->out, exists);
}

static void stream_op_create_consumer(struct op_context *cx, const struct command *c)
{
    struct stream_visit v;
    if (!open_group(cx, c, &v.stream, &v.group) || !stream_check_name(cx, c->args[2]))
        return;
    stream_visit_begin(&v, c->args[2], c->nums[0]);
    if (v.is_new_consumer)
        stream_visit_end(&v);
    outcome_int(cx->out, v.is_new_consumer);
}

static void stream_op_delete_consumer(struct op_context *cx, const struct command *c)
{
    struct stream s;
    struct stream_group g;
    struct stream_consumer consumer;
    if (!open_group(cx, c, &s, &g))
        return;
    bool exists = stream_consumer_find(&g, c->args[2], &consumer);
    uint64_t n_pending = exists ? stream_pending_count(&g, consumer.number) : 0;
    if (n_pending > STREAM_DELETE_CONSUMER_PENDING_MAX) {
        op_refuse_limit(cx, REFUSAL_STREAM_TOO_MANY_PENDING, STREAM_DELETE_CONSUMER_PENDING_MAX);
        return;
    }
    if (exists)
        stream_consumer_delete(&g, &consumer);
    stream_close(&s);
    outcome_int(cx->out, (int64_t)n_pending);
}

/* ---- XACK ---- */

static void stream_op_acknowledge(struct op_context *cx, const struct command *c)
{
    struct stream s;
    struct stream_group g;
    int64_t n = 0;
    if (stream_open_existing(cx, c->args[0], &s) && stream_group_find(&s, c->args[1], &g)) {
        const struct stream_id *ids = stream_sorted_ids(cx, c->args + 2, c->n_args - 2);
        if (ids == NULL)
            return;
        for (uint32_t i = 0; i < c->n_args - 2 && footprint_may_continue(cx); i++)
            n += stream_pending_delete(&g, ids[i]);
        stream_group_save(&g);
        stream_close(&s);
    }
    outcome_int(cx->out, n);
}

const struct op_row stream_group_ops[] = {
    {OP_XGROUP_CREATE, stream_op_create_group, 3, 3, 2, KIND_STREAM, 0, .event = "xgroup-create"},
    {OP_XGROUP_SETID, stream_op_set_group_id, 3, 3, 1, KIND_STREAM, 0, .event = "xgroup-setid"},
    {OP_XGROUP_DESTROY, stream_op_destroy_group, 2, 2, 0, KIND_STREAM, TRAIT_FREES_SPACE, .event = "xgroup-destroy"},
    {OP_XGROUP_CREATECONSUMER, stream_op_create_consumer, 3, 3, 1, KIND_STREAM, TRAIT_QUIET,
     .event = "xgroup-createconsumer"},
    {OP_XGROUP_DELCONSUMER, stream_op_delete_consumer, 3, 3, 0, KIND_STREAM,
     TRAIT_FREES_SPACE | TRAIT_HEAVY | TRAIT_MANY_ROWS, .event = "xgroup-delconsumer"},
    {OP_XACK, stream_op_acknowledge, 3, ARGS_ANY, 0, KIND_STREAM, TRAIT_FREES_SPACE | TRAIT_QUIET | TRAIT_MANY_ROWS,
     .event = "xack"},
    {0},
};
