/* redis_stream.c - reads a stream from Redis 5.0 or later, in pages. The counters are read after the groups, and the
 * entries only up to the last ID of that moment, so the record is valid even if the stream is being written. */
#include "node/cli/import/redis.h"
#include <stdio.h>

#define PAGE 200

static bool read_id(const struct resp_value *v, struct stream_id *ret)
{
    return v != NULL && stream_id_read(redis_bytes(v), ret);
}

static struct bytes id_text(char text[STREAM_ID_TEXT_BYTES_MAX], struct stream_id id)
{
    return bytes_at(text, stream_id_write(text, id));
}

/* Requests a page of a range. `words` end with "COUNT" where the command requires it. */
static bool ask_page(struct dialog *d, const char *words, const struct bytes args[3])
{
    char request[64];
    snprintf(request, sizeof request, "%s %d", words, PAGE);
    dialog_add_args(d, request, args, 3);
    return dialog_next(d) && dialog_is(d, RESP_ARRAY);
}

/* Moves *start past the last row of a page, whose rows begin with IDs. False: that was the last page. */
static bool turn_page(const struct resp_value *page, struct stream_id *start)
{
    return page->n == PAGE && read_id(&page->parts[PAGE - 1].parts[0], start) && stream_id_increment(start);
}

static bool read_consumers(struct dialog *d, struct bytes key, struct bytes group, struct record *r)
{
    dialog_add_args(d, "XINFO CONSUMERS ? ?", (const struct bytes[]){key, group}, 2);
    if (!dialog_next(d) || !dialog_is(d, RESP_ARRAY))
        return false;
    for (int64_t i = 0; i < d->reply->n; i++) {
        const struct resp_value *name = resp_value_typed_field(&d->reply->parts[i], "name", RESP_BULK);
        if (name == NULL)
            return redis_fail_form(d, "XINFO CONSUMERS");
        record_add_item(r, STREAM_ITEM_CONSUMER, 2);
        pieces_add(&r->pieces, group);
        pieces_add(&r->pieces, redis_bytes(name));
    }
    return true;
}

static bool read_pending(struct dialog *d, struct bytes key, struct bytes group, struct record *r)
{
    char text[STREAM_ID_TEXT_BYTES_MAX];
    struct stream_id start = STREAM_ID_MIN;
    do {
        if (!ask_page(d, "XPENDING ? ? ? +", (const struct bytes[]){key, group, id_text(text, start)}))
            return false;
        for (int64_t i = 0; i < d->reply->n; i++) {
            const struct resp_value *row = &d->reply->parts[i]; /* ID, consumer, idle time, deliveries */
            if (row->type != RESP_ARRAY || row->n < 4)
                return redis_fail_form(d, "XPENDING");
            record_add_item(r, STREAM_ITEM_PENDING, 5);
            pieces_add(&r->pieces, group);
            pieces_add(&r->pieces, redis_bytes(&row->parts[1]));
            pieces_add(&r->pieces, redis_bytes(&row->parts[0]));
            record_add_int(r, row->parts[2].n);
            record_add_int(r, row->parts[3].n);
        }
    } while (turn_page(d->reply, &start));
    return true;
}

static bool read_group(struct dialog *d, struct bytes key, const struct resp_value *info, struct record *r)
{
    const struct resp_value *name = resp_value_typed_field(info, "name", RESP_BULK),
                            *n_read = resp_value_typed_field(info, "entries-read", RESP_INT);
    struct stream_id last_id;
    if (name == NULL || !read_id(resp_value_typed_field(info, "last-delivered-id", RESP_BULK), &last_id))
        return redis_fail_form(d, "XINFO GROUPS");
    record_add_item(r, STREAM_ITEM_GROUP, 3);
    pieces_add(&r->pieces, redis_bytes(name));
    record_add_id(r, last_id);
    record_add_int(r, n_read != NULL ? n_read->n : -1);
    return read_consumers(d, key, redis_bytes(name), r) && read_pending(d, key, redis_bytes(name), r);
}

static bool read_groups(struct dialog *d, struct bytes key, struct record *r)
{
    if (!dialog_ask(d, RESP_ARRAY, key, "XINFO GROUPS ?"))
        return false;
    struct resp_value *groups = d->reply;
    bool ok = true;
    d->reply = NULL;
    for (int64_t i = 0; ok && i < groups->n; i++)
        ok = read_group(d, key, &groups->parts[i], r);
    resp_value_free(groups);
    return ok;
}

static bool read_entries(struct dialog *d, struct bytes key, struct stream_id last_id, struct record *r)
{
    char from[STREAM_ID_TEXT_BYTES_MAX], to[STREAM_ID_TEXT_BYTES_MAX];
    struct stream_id start = STREAM_ID_MIN;
    do {
        if (!ask_page(d, "XRANGE ? ? ? COUNT", (const struct bytes[]){key, id_text(from, start), id_text(to, last_id)}))
            return false;
        if (!record_add_entries(r, d->reply))
            return redis_fail_form(d, "XRANGE");
    } while (turn_page(d->reply, &start));
    return true;
}

bool redis_read_stream(struct dialog *d, struct bytes key, struct record *r, bool *ret_has_producers)
{
    struct stream_id last_id, max_deleted_id = STREAM_ID_MIN;
    if (!read_groups(d, key, r) || !dialog_ask(d, RESP_ARRAY, key, "XINFO STREAM ?"))
        return false;
    /* Before Redis 7.0, streams have neither entries-added nor max-deleted-entry-id. */
    const struct resp_value *added = resp_value_typed_field(d->reply, "entries-added", RESP_INT);
    if (added == NULL)
        added = resp_value_typed_field(d->reply, "length", RESP_INT);
    if (added == NULL || !read_id(resp_value_typed_field(d->reply, "last-generated-id", RESP_BULK), &last_id))
        return redis_fail_form(d, "XINFO STREAM");
    read_id(resp_value_typed_field(d->reply, "max-deleted-entry-id", RESP_BULK), &max_deleted_id);
    int64_t entries_added = added->n;
    const struct resp_value *n_ids = resp_value_typed_field(d->reply, "iids-tracked", RESP_INT);
    bool has_producers = n_ids != NULL && n_ids->n > 0;
    if (!read_entries(d, key, last_id, r))
        return false;
    record_add_item(r, STREAM_ITEM_COUNTERS, 3);
    record_add_id(r, last_id);
    record_add_int(r, entries_added);
    record_add_id(r, max_deleted_id);
    *ret_has_producers = has_producers;
    return true;
}
