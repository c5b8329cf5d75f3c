/* notify.c - what a change of a key is called, by the command that makes it; and messages, which change nothing. */
#include "store/codec/feed.h"
#include "store/context/notify.h"
#include "store/context/op_hooks.h"

static const char *end_name(int64_t where, const char *head, const char *tail)
{
    return where == 0 ? head : tail;
}

const char *notify_name_push(const struct command *c, struct bytes key)
{
    (void)key;
    return end_name(c->nums[0], "lpush", "rpush");
}

const char *notify_name_pop(const struct command *c, struct bytes key)
{
    (void)key;
    return end_name(c->nums[0], "lpop", "rpop");
}

/* It pops from its first key and pushes to its second. */
const char *notify_name_move(const struct command *c, struct bytes key)
{
    return bytes_equal(key, c->args[1]) ? end_name(c->nums[1], "lpush", "rpush") : notify_name_pop(c, key);
}

static const char *event_name(const struct op_context *cx, const struct command *c, struct bytes key)
{
    const struct op_row *op = &cx->hooks->ops[c->op];
    if (op->event_of != NULL)
        return op->event_of(c, key);
    return op->event != NULL ? op->event : "set";
}

const char *notify_event(const struct op_context *cx, struct bytes key, bool deletes)
{
    const struct command *c = cx->nesting.command;
    if (c == NULL)
        return deletes ? "del" : "set";
    if (!deletes || op_row_is(&cx->hooks->ops[c->op], TRAIT_ELEMENTS))
        return event_name(cx, c, key);
    return c->op == OP_RENAME ? "rename_from" : c->op == OP_MOVE ? "move_from" : "del";
}

static void put(struct op_context *cx, enum feed_kind kind, unsigned database, const char *event, struct bytes key,
                bool quiet)
{
    const struct feed_item item = {.kind = kind,
                                   .database = (uint8_t)database,
                                   .quiet = quiet,
                                   .revision = *cx->revision,
                                   .event = event,
                                   .key = key};
    feed_put(cx->listeners.feed, &item);
}

/* Are its events told by notify_moved() and notify_set_past()? */
static bool is_told_apart(const struct command *c)
{
    return c->op == OP_LMOVE || c->op == OP_BMOVE ||
           (c->op == OP_SET && (c->flags & CMD_EXPIRE) != 0 && c->nums[0] <= 0);
}

static void note(struct op_context *cx, const char *event, struct bytes key)
{
    put(cx, FEED_CHANGE, cx->database, event, key,
        is_told_apart(cx->nesting.command) || op_row_is(&cx->hooks->ops[cx->nesting.command->op], TRAIT_QUIET));
}

/* The footprint is all that shows such an event to a dry run, which must record the command. */
void notify_told(struct op_context *cx, const char *event, struct bytes key)
{
    rows_footprint_add(cx->rows, ROWS_FOOTPRINT_BYTES + key.len);
    if (cx->listeners.feed != NULL)
        put(cx, FEED_TOLD, cx->database, event, key, false);
}

/* The other way round than it is done. */
void notify_moved(struct op_context *cx, const struct command *c)
{
    notify_told(cx, end_name(c->nums[1], "lpush", "rpush"), c->args[1]);
    notify_told(cx, end_name(c->nums[0], "lpop", "rpop"), c->args[0]);
    if (key_find(cx, c->args[0]) == NULL)
        notify_told(cx, "del", c->args[0]);
}

void notify_set_past(struct op_context *cx, struct bytes key)
{
    notify_told(cx, "set", key);
    notify_told(cx, "expire", key);
    notify_told(cx, "expired", key);
}

void notify_value(struct op_context *cx, enum value_type type, struct bytes value)
{
    if (cx->listeners.feed == NULL || !cx->listeners.feed->wants_values || value_kind(type) != KIND_STRING)
        return;
    bool is_too_large = value.len > FEED_VALUE_BYTES_MAX || cx->listeners.feed->len > FEED_VALUES_BYTES_MAX;
    const struct feed_item item = {.kind = FEED_VALUE,
                                   .type = (uint8_t)type,
                                   .is_too_large = is_too_large,
                                   .revision = *cx->revision,
                                   .message = bytes_at(value.base, is_too_large ? 0 : value.len)};
    feed_put(cx->listeners.feed, &item);
}

void notify_put(struct op_context *cx, struct bytes key, bool ends)
{
    const struct command *c = cx->nesting.command;
    if (cx->listeners.feed == NULL || c == NULL)
        return;
    if (c->op == OP_RENAME)
        note(cx, "rename_from", c->args[0]);
    if (c->op == OP_MOVE)
        put(cx, FEED_CHANGE, (unsigned)c->nums[0], "move_from", key, false);
    note(cx, event_name(cx, c, key), key);
    if (ends && (c->flags & CMD_EXPIRE) != 0)
        note(cx, "expire", key);
}

void notify_expiry(struct op_context *cx, struct bytes key, bool ends)
{
    if (cx->listeners.feed != NULL && cx->nesting.command != NULL)
        note(cx, ends ? "expire" : "persist", key);
}

/* A list or hash that has lost its last element goes, and that is told, too. RENAME and MOVE have told it already. */
void notify_delete(struct op_context *cx, struct bytes key, bool expired)
{
    const struct command *c = cx->nesting.command;
    if (cx->listeners.feed == NULL || c == NULL || ((c->op == OP_RENAME || c->op == OP_MOVE) && !expired))
        return;
    if (!expired && op_row_is(&cx->hooks->ops[c->op], TRAIT_ELEMENTS))
        note(cx, event_name(cx, c, key), key);
    if (expired)
        put(cx, FEED_CHANGE, cx->database, "expired", key, false);
    else
        note(cx, "del", key);
}

void notify_cleared(struct op_context *cx, bool all)
{
    const struct feed_item item = {
        .kind = FEED_CLEARED, .database = all ? FEED_ALL_DATABASES : (uint8_t)cx->database, .revision = *cx->revision};
    if (cx->listeners.feed != NULL)
        feed_put(cx->listeners.feed, &item);
}

void notify_erased(struct op_context *cx)
{
    if (cx->listeners.feed != NULL)
        feed_put(cx->listeners.feed, &(struct feed_item){.kind = FEED_ERASED, .revision = *cx->revision});
}

void notify_access(struct op_context *cx, struct bytes user, struct bytes old_rights)
{
    const struct feed_item item = {
        .kind = FEED_ACCESS, .revision = *cx->revision + 1, .key = user, .message = old_rights};
    if (cx->listeners.feed != NULL)
        feed_put(cx->listeners.feed, &item);
}

void notify_store_event(const struct op_context *cx, const struct store_event *event)
{
    if (cx->listeners.changed != NULL)
        cx->listeners.changed(cx->listeners.ctx, event);
}

struct op_listeners notify_suspend(struct op_context *cx)
{
    const struct op_listeners suspended = cx->listeners;
    cx->listeners = (struct op_listeners){0};
    return suspended;
}

void notify_resume(struct op_context *cx, struct op_listeners suspended)
{
    cx->listeners = suspended;
}

/* How many hear it is no part of the state: where the answer could become one, inside ONCE or a script, it is 0. */
static void notify_publish(struct op_context *cx, const struct command *c)
{
    const struct feed_item item = {.kind = FEED_MESSAGE,
                                   .is_shard = c->op == OP_SPUBLISH,
                                   .revision = *cx->revision,
                                   .key = c->args[0],
                                   .message = c->args[1]};
    rows_footprint_add(cx->rows, ROWS_FOOTPRINT_BYTES + item.key.len + item.message.len);
    bool counts = cx->listeners.feed != NULL && cx->listeners.feed->receivers != NULL && cx->nesting.depth == 0;
    if (cx->listeners.feed != NULL)
        feed_put(cx->listeners.feed, &item);
    outcome_int(cx->out,
                counts ? cx->listeners.feed->receivers(cx->listeners.feed->ctx, c->args[0], item.is_shard) : 0);
}

const struct op_row notify_ops[] = {
    {OP_PUBLISH, notify_publish, 2, 2, 0, ANY_KIND, 0},
    {OP_SPUBLISH, notify_publish, 2, 2, 0, ANY_KIND, 0},
    {0},
};
