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

enum ctl_exit collection_read(const struct ctl *ctl, struct bytes key, enum value_type type, struct record *r)
{
    struct reader reader = readers[type];
    struct resp_value *reply;
    size_t lens[WORDS_MAX];
    reader.argv[1] = (const char *)key.base;
    for (int i = 0; i < reader.argc; i++)
        lens[i] = i == 1 ? key.len : strlen(reader.argv[i]);
    record_begin(r, 0, namespace_strip(key), type, 0);
    enum ctl_exit status = ctl_ask(ctl, false, reader.argc, reader.argv, lens, &reply);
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

size_t collection_first_line(const struct record *r)
{
    size_t at = 0;
    pieces_next(&r->pieces, &at, &(struct bytes){0}); /* The key. */
    return at;
}

void collection_print_line(const struct record *r, size_t *at)
{
    struct bytes piece;
    enum stream_item item;
    size_t end = *at;
    record_next_unit(r, &end);
    if (r->type == VALUE_STREAM)
        record_next_item(r, at, &item, &(size_t){0});
    while (*at < end && pieces_next(&r->pieces, at, &piece)) {
        show_key((const char *)piece.base, piece.len);
        putchar(*at < end ? '\t' : '\n');
    }
}

enum ctl_exit collection_print(const struct ctl *ctl, const char *key)
{
    struct record r = {0};
    enum value_type type = VALUE_LIST;
    enum ctl_exit status = read_type(ctl, key, &type);
    if (status != CTL_OK)
        return status;
    status = collection_read(ctl, bytes_of_text(key), type, &r);
    if (status == CTL_OK && ctl->options->json)
        status = ctl_print_json(json_out_key(&r));
    else if (status == CTL_OK)
        for (size_t at = collection_first_line(&r); at < r.pieces.len;)
            collection_print_line(&r, &at);
    buf_release(&r.pieces);
    return status;
}
