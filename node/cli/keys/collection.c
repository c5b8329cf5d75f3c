/* collection.c - the reply becomes a record, so that the JSON output has the format of `holdfast export`. */
#include "node/cli/keys/collection.h"
#include "node/cli/base/json.h"
#include "node/cli/base/namespace.h"
#include "node/cli/base/show.h"
#include "node/cli/import/json_out.h"

#define WORDS_MAX 5

/* The key goes into the second word. */
static const struct reader {
    int argc;
    const char *argv[WORDS_MAX];
} readers[] = {
    [VALUE_LIST] = {4, {"LRANGE", NULL, "0", "-1"}},
    [VALUE_HASH] = {2, {"HGETALL"}},
    [VALUE_SET] = {2, {"SMEMBERS"}},
    [VALUE_ZSET] = {5, {"ZRANGE", NULL, "0", "-1", "WITHSCORES"}},
    [VALUE_STREAM] = {4, {"XRANGE", NULL, "-", "+"}},
};

static enum ctl_exit read_type(const struct ctl *ctl, const char *key, enum value_type *ret)
{
    struct resp_value *reply;
    enum ctl_exit status = ctl_ask(ctl, false, 2, (const char *const[]){"TYPE", key}, NULL, &reply);
    if (status != CTL_OK)
        return status;
    const char *name = reply->type == RESP_SIMPLE ? reply->bytes : "";
    int type = record_type_from_name(name);
    if (strcmp(name, "none") == 0)
        status = CTL_NO;
    else if (value_has_parts(type))
        *ret = (enum value_type)type;
    else
        status = ctl_say(CTL_REFUSED, "WRONGTYPE key '%s' has the type '%s', which get cannot print", key, name);
    resp_value_free(reply);
    return status;
}

static enum ctl_exit read_value(const struct ctl *ctl, const char *key, struct record *r)
{
    struct reader reader = readers[r->type];
    struct resp_value *reply;
    reader.argv[1] = key;
    enum ctl_exit status = ctl_ask(ctl, false, reader.argc, reader.argv, NULL, &reply);
    if (status != CTL_OK)
        return status;
    if (reply->type != RESP_ARRAY)
        status = ctl_surprised();
    else if (r->type == VALUE_STREAM)
        status = record_add_entries(r, reply) ? CTL_OK : ctl_surprised();
    else if (reply->n > 0)
        record_add_strings(r, reply);
    else
        status = CTL_NO;
    resp_value_free(reply);
    return r->pieces.failed ? ctl_failed(ctl, CLIENT_ENOMEM) : status;
}

/* One line for each element, pair or entry, with tabs between its strings. */
static void print_lines(const struct record *r)
{
    struct bytes piece;
    enum stream_item item;
    size_t at = 0;
    pieces_next(&r->pieces, &at, &piece); /* The key. */
    for (size_t end = at; record_next_unit(r, &end) > 0;) {
        if (r->type == VALUE_STREAM)
            record_next_item(r, &at, &item, &(size_t){0});
        while (at < end && pieces_next(&r->pieces, &at, &piece)) {
            show_key((const char *)piece.base, piece.len);
            putchar(at < end ? '\t' : '\n');
        }
    }
}

enum ctl_exit collection_print(const struct ctl *ctl, const char *key)
{
    struct record r = {0};
    enum value_type type = VALUE_LIST;
    enum ctl_exit status = read_type(ctl, key, &type);
    if (status != CTL_OK)
        return status;
    record_begin(&r, 0, namespace_strip(bytes_of_text(key)), type, 0);
    status = read_value(ctl, key, &r);
    if (status == CTL_OK && ctl->options->json)
        status = ctl_print_json(json_out_key(&r));
    else if (status == CTL_OK)
        print_lines(&r);
    buf_release(&r.pieces);
    return status;
}
