/* loader_plain.c - writes a key that the loader's script cannot: one with a very long name, a very large element or a
 * very wide stream entry, or any key if the cluster's limits are too low for the script.
 *
 * The commands are those that created the value, so they fit the same limits. For that reason they have no ONCE, and
 * GUARD only where there is room. A lost connection therefore ends the import. As in the script, a collection is built
 * under another name, and appears atomically. */
#include "node/cli/import/loader_internal.h"
#include "node/values/value_text.h"
#include <stdcountof.h>

#define GUARD_ARGS 3
#define FRAME_BYTES 128 /* GUARD and the words of any command here. */
#define ITEM_PARTS_MAX 5
#define APPEND_BYTES_MAX (16 << 20)

/* n_args and `bytes` are upper bounds for the command that follows. */
static void begin(struct loader *l, size_t n_args, size_t bytes)
{
    if ((int64_t)n_args + GUARD_ARGS <= l->args_max && (int64_t)bytes + FRAME_BYTES <= l->bytes_max)
        ADD(l, "GUARD", LOADER_NAME, l->token);
}

static bool send_args(struct loader *l, const struct bytes *args, size_t n)
{
    size_t bytes = 0;
    for (size_t i = 0; i < n; i++)
        bytes += args[i].len;
    begin(l, n, bytes);
    for (size_t i = 0; i < n; i++)
        loader_add(l, args[i]);
    return loader_ask(l, true, 0);
}

#define WORD(text) bytes_of_text(text)
#define TEMPORARY WORD(LOADER_NAME)
#define SEND(l, ...) send_args(l, (const struct bytes[]){__VA_ARGS__}, countof((const struct bytes[]){__VA_ARGS__}))

/* ---- Streams: the comment on the script explains the placeholders ---- */

static bool add_placeholder(struct loader *l, struct bytes id)
{
    return SEND(l, WORD("XADD"), TEMPORARY, id, WORD(""), WORD(""));
}

static bool remove_placeholder(struct loader *l)
{
    return SEND(l, WORD("XTRIM"), TEMPORARY, WORD("MAXLEN"), WORD("0")) &&
           SEND(l, WORD("XSETID"), TEMPORARY, WORD("0-0"));
}

static bool add_entry(struct loader *l, const struct record *r, size_t n_parts, size_t *at)
{
    struct bytes part;
    size_t bytes = 0, end = *at;
    for (size_t i = 0; i < n_parts && pieces_next(&r->pieces, &end, &part); i++)
        bytes += part.len;
    begin(l, 2 + n_parts, bytes);
    ADD(l, "XADD", LOADER_NAME);
    while (*at < end && pieces_next(&r->pieces, at, &part))
        loader_add(l, part);
    return loader_ask(l, true, 0);
}

static bool add_item(struct loader *l, const struct record *r, size_t *at)
{
    enum stream_item item;
    size_t n_parts;
    struct bytes p[ITEM_PARTS_MAX];
    record_next_item(r, at, &item, &n_parts);
    if (item == STREAM_ITEM_ENTRY)
        return add_entry(l, r, n_parts, at);
    for (size_t i = 0; i < ITEM_PARTS_MAX; i++)
        pieces_next(&r->pieces, i < n_parts ? at : &(size_t){SIZE_MAX}, &p[i]);
    if (item == STREAM_ITEM_GROUP)
        return SEND(l, WORD("XGROUP"), WORD("CREATE"), TEMPORARY, p[0], p[1], WORD("ENTRIESREAD"), p[2]);
    if (item == STREAM_ITEM_CONSUMER)
        return SEND(l, WORD("XGROUP"), WORD("CREATECONSUMER"), TEMPORARY, p[0], p[1]);
    if (item == STREAM_ITEM_COUNTERS)
        return SEND(l, WORD("XSETID"), TEMPORARY, p[0], WORD("ENTRIESADDED"), p[1], WORD("MAXDELETEDID"), p[2]);
    return add_placeholder(l, p[2]) &&
           SEND(l, WORD("XCLAIM"), TEMPORARY, p[0], p[1], WORD("0"), p[2], WORD("IDLE"), p[3], WORD("RETRYCOUNT"), p[4],
                WORD("FORCE"), WORD("JUSTID")) &&
           remove_placeholder(l);
}

/* ---- Values that take several commands ---- */

static bool add_elements(struct loader *l, const struct record *r, size_t *at)
{
    static const char *const commands[] = {
        [VALUE_LIST] = "RPUSH", [VALUE_HASH] = "HSET", [VALUE_SET] = "SADD", [VALUE_ZSET] = "ZADD"};
    size_t end = *at;
    int n = loader_measure(l, r, *at, &end);
    begin(l, 2 + (size_t)n, end - *at);
    ADD(l, commands[r->type], LOADER_NAME);
    for (struct bytes part, score; *at < end && pieces_next(&r->pieces, at, &part);) {
        if (r->type == VALUE_ZSET && pieces_next(&r->pieces, at, &score))
            loader_add(l, score);
        loader_add(l, part);
    }
    return loader_ask(l, true, 0);
}

static bool check_present(struct loader *l)
{
    return l->reply->n == 1 || job_fail(l->job, JOB_REFUSED, LOADER_NAME " was deleted during the load");
}

/* The value expires if the import is interrupted. */
static bool set_expiry(struct loader *l)
{
    return SEND(l, WORD("EXPIRE"), TEMPORARY, WORD("60"));
}

/* A value that has lost its TTL was deleted and created again. */
static bool extend_expiry(struct loader *l)
{
    return SEND(l, WORD("EXPIRE"), TEMPORARY, WORD("60"), WORD("XX")) && check_present(l);
}

static bool build_collection(struct loader *l, const struct record *r, size_t at)
{
    bool is_stream = r->type == VALUE_STREAM;
    bool ok = SEND(l, WORD("DEL"), TEMPORARY) &&
              (is_stream ? add_placeholder(l, WORD("0-1")) && remove_placeholder(l) : add_elements(l, r, &at)) &&
              set_expiry(l);
    while (ok && at < r->pieces.len)
        ok = (is_stream ? add_item(l, r, &at) : add_elements(l, r, &at)) && extend_expiry(l);
    return ok;
}

/* APPEND and SETRANGE can grow a string beyond the size of a request. */
static bool build_string(struct loader *l, const struct record *r, size_t at)
{
    struct bytes value;
    size_t step = l->bytes_max / 2 < APPEND_BYTES_MAX ? (size_t)l->bytes_max / 2 : APPEND_BYTES_MAX;
    pieces_next(&r->pieces, &at, &value);
    bool ok = SEND(l, WORD("SET"), TEMPORARY, WORD("")) && set_expiry(l);
    for (size_t i = 0; ok && i < value.len; i += step)
        ok =
            SEND(l, WORD("APPEND"), TEMPORARY, bytes_at(value.base + i, value.len - i < step ? value.len - i : step)) &&
            extend_expiry(l);
    return ok;
}

static bool write_in_parts(struct loader *l, const struct record *r, size_t at, bool *ret_is_written)
{
    char ttl[LOADER_NUMBER_BYTES];
    bool ok = (value_has_parts(r->type) ? build_collection : build_string)(l, r, at) &&
              (r->ttl_ms == 0 ? SEND(l, WORD("PERSIST"), TEMPORARY)
                              : SEND(l, WORD("PEXPIRE"), TEMPORARY, loader_ttl(r, ttl))) &&
              check_present(l);
    if (!ok)
        return false;
    if (!SEND(l, WORD(l->replaces ? "RENAME" : "RENAMENX"), TEMPORARY, record_key(r)))
        return false;
    *ret_is_written = l->replaces || l->reply->n == 1;
    return *ret_is_written || SEND(l, WORD("DEL"), TEMPORARY);
}

/* Only a script can store a value that is invalid for its type. */
static bool write_string(struct loader *l, const struct record *r, size_t at, bool *ret_is_written)
{
    char ttl[LOADER_NUMBER_BYTES];
    struct bytes args[8] = {WORD("VSET"), record_key(r)};
    size_t n = 3;
    pieces_next(&r->pieces, &at, &args[2]);
    if (r->type != VALUE_RAW && value_text_fits((int)r->type, &args[2])) {
        args[n++] = WORD("TYPE");
        args[n++] = WORD(value_type_name(r->type));
    }
    if (r->ttl_ms != 0) {
        args[n++] = WORD("PX");
        args[n++] = loader_ttl(r, ttl);
    }
    if (!l->replaces)
        args[n++] = WORD("NX");
    bool ok = send_args(l, args, n);
    *ret_is_written = ok && l->reply->type == RESP_INT;
    return ok;
}

bool loader_plain_write(struct loader *l, const struct record *r)
{
    struct client *own = l->client, *plain = loader_client_of(l, r->database);
    struct bytes key;
    size_t at = 0;
    bool is_written = false;
    if (plain == NULL)
        return false;
    pieces_next(&r->pieces, &at, &key);
    int64_t bytes_max = l->bytes_max < LOADER_COMMAND_BYTES_MAX ? l->bytes_max : LOADER_COMMAND_BYTES_MAX;
    bool has_parts =
        value_has_parts(r->type) || (r->type == VALUE_RAW && (int64_t)r->pieces.len + FRAME_BYTES > bytes_max);
    l->client = plain;
    bool ok = (has_parts ? write_in_parts : write_string)(l, r, at, &is_written);
    l->client = own;
    l->n_written += ok && is_written;
    if (ok && !is_written)
        omissions_add_example(&l->sink->omissions, OMIT_EXISTS, key);
    return ok;
}
