/* redis_value.c - reads the values and TTLs of keys from a server that may be executing writes. Strings are read in
 * pipelines. A collection is read in pages, so that the server is not blocked, and under WATCH. If it changes
 * meanwhile, it is read again with a single command. A record thus has a value that the key really had. */
#include "node/client/leader_conn.h"
#include "node/cli/import/redis.h"
#include <inttypes.h>
#include <stdcountof.h>

#define FIRST_PAGE_ITEMS 6 /* Few, because their size is still unknown. */
#define PAGE_ITEMS_MAX 1000
#define PAGE_BYTES (4u << 20)
#define AT_ONCE_BYTES_MAX (16u << 20)                        /* A larger collection is never read with one command. */
#define STRING_BYTES_MAX (RESP_VALUE_BYTES_MAX - (1u << 20)) /* More than any cluster accepts. */
#define ATTEMPTS_MAX 4
#define PTTL_NONE (-1)
#define PTTL_MISSING (-2)

enum outcome {
    READ_FAILED,  /* The job has failed. */
    READ_OK,      /* Go on. */
    READ_OMITTED, /* The key has been counted as left out. */
    READ_CHANGED, /* The key changed, so it must be read again. */
};

bool redis_take_cursor(struct dialog *d, char cursor[REDIS_CURSOR_BYTES])
{
    const struct resp_value *v = d->reply;
    if (v->n != 2 || v->parts[0].type != RESP_BULK || v->parts[0].len >= REDIS_CURSOR_BYTES ||
        v->parts[1].type != RESP_ARRAY)
        return redis_fail_form(d, "a scan");
    memcpy(cursor, v->parts[0].bytes, v->parts[0].len + 1);
    return true;
}

/* ---- Replies ---- */

static enum outcome skip(struct redis_reader *r, enum omission reason, struct bytes key, const char *why)
{
    sink_skip(r->sink, reason, key, why);
    return READ_OMITTED;
}

static enum outcome omit_deleted(struct redis_reader *r, struct bytes key)
{
    omissions_add(&r->sink->omissions, OMIT_DELETED, key);
    return READ_OMITTED;
}

/* Classifies the last reply, which is about the key and should have that type. */
static enum outcome classify(struct redis_reader *r, struct bytes key, enum resp_type type)
{
    struct dialog *d = r->dialog;
    char why[240];
    if (leader_conn_reply_is(d->reply, "WRONGTYPE"))
        return READ_CHANGED;
    if (leader_conn_reply_is(d->reply, "NOPERM")) {
        snprintf(why, sizeof why, "cannot be read by this user (%.200s)", d->reply->bytes);
        return skip(r, OMIT_DENIED, key, why);
    }
    if (leader_conn_reply_is(d->reply, "MOVED") || leader_conn_reply_is(d->reply, "ASK")) {
        job_fail(d->job, d->fault,
                 "%s: the slot of '%.*s' is being moved to another node (%s): retry when resharding has finished",
                 d->name, RECORD_SHOWN(key), d->reply->bytes);
        return READ_FAILED;
    }
    return dialog_is(d, type) ? READ_OK : READ_FAILED;
}

static enum outcome take(struct redis_reader *r, struct bytes key, enum resp_type type)
{
    return dialog_next(r->dialog) ? classify(r, key, type) : READ_FAILED;
}

static enum outcome ask(struct redis_reader *r, const char *words, struct bytes key, enum resp_type type)
{
    dialog_add(r->dialog, words, key);
    return take(r, key, type);
}

/* Takes the reply to PTTL, and begins the record. The TTL counts from now, which is later than the server measured
 * it, so the key cannot expire early. The clocks of the two machines need not agree. */
static enum outcome take_ttl(struct redis_reader *r, struct bytes key, enum value_type type)
{
    enum outcome outcome = take(r, key, RESP_INT);
    if (outcome != READ_OK)
        return outcome;
    int64_t pttl = r->dialog->reply->n;
    record_begin(&r->sink->record, r->database, key, type, pttl == PTTL_NONE ? 0 : pttl > 0 ? pttl : 1);
    r->sink->record.since_ms = channel_now_ms();
    return pttl == PTTL_MISSING ? READ_CHANGED : READ_OK;
}

/* ---- Strings ---- */

static enum outcome take_length(struct redis_reader *r, struct bytes key)
{
    char why[96];
    if (!dialog_next(r->dialog))
        return READ_FAILED;
    /* A user who may not send STRLEN may still read the key with TYPE and GET. */
    enum outcome outcome = leader_conn_reply_is(r->dialog->reply, "NOPERM") ? READ_CHANGED : classify(r, key, RESP_INT);
    if (outcome != READ_OK || r->dialog->reply->n <= STRING_BYTES_MAX)
        return outcome;
    snprintf(why, sizeof why, "has a value of length %" PRId64 ", which exceeds 63 MiB", r->dialog->reply->n);
    return skip(r, OMIT_LIMIT, key, why);
}

static void request_string(struct redis_reader *r, struct bytes key)
{
    dialog_add(r->dialog, "PTTL ?", key);
    dialog_add(r->dialog, "GET ?", key);
}

static enum outcome take_string(struct redis_reader *r, struct bytes key)
{
    enum outcome outcome = take_ttl(r, key, VALUE_RAW);
    if (outcome == READ_FAILED || !dialog_next(r->dialog))
        return READ_FAILED;
    if (outcome != READ_OK)
        return outcome;
    outcome = r->dialog->reply->type == RESP_NIL ? READ_CHANGED : classify(r, key, RESP_BULK);
    if (outcome == READ_OK)
        pieces_add(&r->sink->record.pieces, redis_bytes(r->dialog->reply));
    return outcome;
}

/* ---- Lists, hashes, sets and sorted sets ---- */

/* The size of the next page, from the longest element of this one. */
static int64_t next_count(const struct resp_value *page)
{
    size_t longest = PAGE_BYTES / PAGE_ITEMS_MAX;
    for (int64_t i = 0; i < page->n; i++)
        longest = page->parts[i].len > longest ? page->parts[i].len : longest;
    return (int64_t)(PAGE_BYTES / longest) + 1;
}

static enum outcome read_list_pages(struct redis_reader *r, struct bytes key, int *ret_n_pages)
{
    char words[64];
    for (int64_t at = 0, count = FIRST_PAGE_ITEMS;; count = next_count(r->dialog->reply)) {
        snprintf(words, sizeof words, "LRANGE ? %" PRId64 " %" PRId64, at, at + count - 1);
        enum outcome outcome = ask(r, words, key, RESP_ARRAY);
        if (outcome != READ_OK)
            return outcome;
        ++*ret_n_pages;
        record_add_strings(&r->sink->record, r->dialog->reply);
        if (r->dialog->reply->n < count)
            return READ_OK;
        at += count;
    }
}

static enum outcome read_scan_pages(struct redis_reader *r, struct bytes key, int *ret_n_pages)
{
    enum value_type type = r->sink->record.type;
    const char *command = type == VALUE_HASH ? "HSCAN" : type == VALUE_SET ? "SSCAN" : "ZSCAN";
    char words[96], cursor[REDIS_CURSOR_BYTES] = "0";
    for (int64_t count = FIRST_PAGE_ITEMS;; count = next_count(&r->dialog->reply->parts[1])) {
        snprintf(words, sizeof words, "%s ? %s COUNT %" PRId64, command, cursor, count);
        enum outcome outcome = ask(r, words, key, RESP_ARRAY);
        if (outcome != READ_OK)
            return outcome;
        if (!redis_take_cursor(r->dialog, cursor))
            return READ_FAILED;
        ++*ret_n_pages;
        record_add_strings(&r->sink->record, &r->dialog->reply->parts[1]);
        if (strcmp(cursor, "0") == 0)
            return READ_OK;
    }
}

static enum outcome read_at_once(struct redis_reader *r, struct bytes key)
{
    enum value_type type = r->sink->record.type;
    enum outcome outcome = ask(r,
                               type == VALUE_LIST   ? "LRANGE ? 0 -1"
                               : type == VALUE_HASH ? "HGETALL ?"
                               : type == VALUE_SET  ? "SMEMBERS ?"
                                                    : "ZRANGE ? 0 -1 WITHSCORES",
                               key, RESP_ARRAY);
    if (outcome == READ_OK)
        record_add_strings(&r->sink->record, r->dialog->reply);
    return outcome;
}

/* Sends PTTL, in one pipeline with the WATCH. UNWATCH is for an earlier key that needed only one page. */
static bool request_ttl_and_watch(struct redis_reader *r, struct bytes key)
{
    int n_replies = r->can_watch ? 2 : 0;
    if (r->can_watch) {
        dialog_add(r->dialog, "UNWATCH", DIALOG_NO_ARG);
        dialog_add(r->dialog, "WATCH ?", key);
    }
    dialog_add(r->dialog, "PTTL ?", key);
    for (; n_replies > 0; n_replies--) {
        if (!dialog_next(r->dialog))
            return false;
        r->can_watch = r->can_watch && r->dialog->reply->type != RESP_ERROR;
    }
    return true;
}

/* Ends the WATCH with an empty transaction, which fails if the key has changed. */
static enum outcome end_watch(struct redis_reader *r)
{
    struct dialog *d = r->dialog;
    dialog_add(d, "MULTI", DIALOG_NO_ARG);
    dialog_add(d, "EXEC", DIALOG_NO_ARG);
    if (!dialog_next(d))
        return READ_FAILED;
    r->can_watch = d->reply->type != RESP_ERROR;
    if (!dialog_next(d))
        return READ_FAILED;
    r->can_watch = r->can_watch && d->reply->type != RESP_ERROR;
    return d->reply->type == RESP_NIL ? READ_CHANGED : READ_OK;
}

/* *is_at_once: how to read; it is set if the next attempt should use a single command. */
static enum outcome read_elements(struct redis_reader *r, struct bytes key, bool *is_at_once)
{
    const struct record *record = &r->sink->record;
    int n_pages = 0;
    if (*is_at_once)
        return read_at_once(r, key);
    enum outcome outcome = (record->type == VALUE_LIST ? read_list_pages : read_scan_pages)(r, key, &n_pages);
    if (outcome != READ_OK || n_pages == 1)
        return outcome;
    enum outcome watch = r->can_watch ? end_watch(r) : READ_OK;
    if (watch == READ_FAILED)
        return READ_FAILED;
    *is_at_once = record->pieces.len <= AT_ONCE_BYTES_MAX;
    return r->can_watch || !*is_at_once ? watch : READ_CHANGED;
}

/* Asks for the TTLs of the fields from *at on, as many as make a page. */
static void request_field_ttls(struct redis_reader *r, struct bytes key, size_t *at)
{
    struct bytes fields[PAGE_ITEMS_MAX], value;
    const struct buf *pieces = &r->sink->record.pieces;
    struct buf *out = &r->dialog->out;
    char count[16];
    size_t n = 0;
    while (n < PAGE_ITEMS_MAX && pieces_next(pieces, at, &fields[n]) && pieces_next(pieces, at, &value))
        n++;
    snprintf(count, sizeof count, "%zu", n);
    const struct bytes head[] = {bytes_of_text("HPTTL"), key, bytes_of_text("FIELDS"), bytes_of_text(count)};
    resp_array(out, countof(head) + n);
    for (size_t i = 0; i < countof(head); i++)
        resp_bulk(out, head[i].base, head[i].len);
    for (size_t i = 0; i < n; i++)
        resp_bulk(out, fields[i].base, fields[i].len);
}

/* Holdfast has no TTLs on fields, and a copy without them would keep those fields forever. */
static enum outcome check_field_ttls(struct redis_reader *r, struct bytes key)
{
    const struct buf *pieces = &r->sink->record.pieces;
    size_t at = 0;
    pieces_next(pieces, &at, &(struct bytes){0});
    while (r->has_field_ttls && !pieces->failed && at < pieces->len) {
        request_field_ttls(r, key, &at);
        if (!dialog_next(r->dialog))
            return READ_FAILED;
        r->has_field_ttls = cause_from_reply(r->dialog->reply) != CAUSE_UNKNOWN_COMMAND;
        enum outcome outcome = r->has_field_ttls ? classify(r, key, RESP_ARRAY) : READ_OK;
        if (outcome != READ_OK || !r->has_field_ttls)
            return outcome;
        for (int64_t i = 0; i < r->dialog->reply->n; i++) {
            int64_t pttl = r->dialog->reply->parts[i].n;
            if (pttl == PTTL_MISSING)
                return READ_CHANGED;
            if (pttl != PTTL_NONE)
                return skip(r, OMIT_FIELD_TTL, key, "is a hash with TTLs on fields, which Holdfast does not support");
        }
    }
    return READ_OK;
}

/* ---- Any key ---- */

/* Redis answers with a plain ERR if a stream has been deleted, so such an error means that the key has changed. */
static enum outcome read_stream(struct redis_reader *r, struct bytes key)
{
    struct dialog *d = r->dialog;
    bool has_producers;
    if (redis_read_stream(d, key, &r->sink->record, &has_producers)) {
        if (has_producers)
            omissions_add(&r->sink->omissions, OMIT_PRODUCER_IDS, key);
        return READ_OK;
    }
    if (d->reply == NULL || d->reply->type != RESP_ERROR)
        return READ_FAILED;
    d->job->fault = JOB_FINE;
    bool is_gone = (leader_conn_reply_is(d->reply, "ERR") && cause_from_reply(d->reply) != CAUSE_UNKNOWN_COMMAND) ||
                   leader_conn_reply_is(d->reply, "NOGROUP");
    return is_gone ? READ_CHANGED : classify(r, key, RESP_ARRAY);
}

static enum outcome read_collection(struct redis_reader *r, struct bytes key, enum value_type type, bool *is_at_once)
{
    const struct record *record = &r->sink->record;
    enum outcome outcome = request_ttl_and_watch(r, key) ? take_ttl(r, key, type) : READ_FAILED;
    size_t empty_len = record->pieces.len;
    if (outcome == READ_OK)
        outcome = type == VALUE_STREAM ? read_stream(r, key) : read_elements(r, key, is_at_once);
    if (outcome == READ_OK && record->pieces.len == empty_len && !record->pieces.failed)
        return READ_CHANGED;
    return outcome == READ_OK && type == VALUE_HASH ? check_field_ttls(r, key) : outcome;
}

static enum outcome read_any(struct redis_reader *r, struct bytes key, bool *is_at_once)
{
    char why[96];
    enum outcome outcome = ask(r, "TYPE ?", key, RESP_SIMPLE);
    if (outcome != READ_OK)
        return outcome;
    const char *name = r->dialog->reply->bytes;
    int type = record_type_from_name(name);
    if (strcmp(name, "none") == 0)
        return omit_deleted(r, key);
    if (value_has_parts(type))
        return read_collection(r, key, (enum value_type)type, is_at_once);
    if (type == VALUE_RAW) {
        request_string(r, key);
        return take_string(r, key);
    }
    snprintf(why, sizeof why, "is a %.40s, which Holdfast does not support", name);
    return skip(r, OMIT_TYPE, key, why);
}

/* The parser rejects a string that is too long in the same way as an invalid reply. */
static bool fail_too_long(struct redis_reader *r, struct bytes key)
{
    char advice[240];
    snprintf(advice, sizeof advice, "an element of '%.*s' may exceed 64 MiB, which Holdfast cannot store",
             RECORD_SHOWN(key));
    return job_add_advice(r->sink->job, advice);
}

static bool read_with_retries(struct redis_reader *r, struct bytes key)
{
    bool is_at_once = false;
    for (int i = 0; i < ATTEMPTS_MAX; i++) {
        enum outcome outcome = read_any(r, key, &is_at_once);
        if (outcome == READ_FAILED && r->dialog->channel.cause == CAUSE_WRONG_SERVER)
            return fail_too_long(r, key);
        if (outcome != READ_CHANGED)
            return outcome == READ_OK ? sink_put(r->sink) : outcome == READ_OMITTED;
    }
    return sink_skip(r->sink, OMIT_CHANGING, key, "kept changing while it was read: stop its writers");
}

/* Sorts the keys into strings and others. STRLEN also finds the strings that are too long for a reply. */
static bool sort_keys(struct redis_reader *r, const struct buf *keys, struct buf *strings, struct buf *others)
{
    struct bytes key;
    for (size_t at = 0; pieces_next(keys, &at, &key);)
        dialog_add(r->dialog, "STRLEN ?", key);
    for (size_t at = 0; pieces_next(keys, &at, &key);) {
        enum outcome outcome = take_length(r, key);
        if (outcome == READ_FAILED)
            return false;
        if (outcome != READ_OMITTED)
            pieces_add(outcome == READ_OK ? strings : others, key);
    }
    return true;
}

/* A key that is no longer a string is added to `others`. */
static bool read_strings(struct redis_reader *r, const struct buf *strings, struct buf *others)
{
    struct bytes key;
    for (size_t at = 0; pieces_next(strings, &at, &key);)
        request_string(r, key);
    for (size_t at = 0; pieces_next(strings, &at, &key);) {
        enum outcome outcome = take_string(r, key);
        if (outcome == READ_FAILED || (outcome == READ_OK && !sink_put(r->sink)))
            return false;
        if (outcome == READ_CHANGED)
            pieces_add(others, key);
    }
    return true;
}

bool redis_read_keys(struct redis_reader *r, const struct buf *keys)
{
    struct buf strings = {0}, others = {0};
    struct bytes key;
    bool ok = sort_keys(r, keys, &strings, &others) && read_strings(r, &strings, &others);
    for (size_t at = 0; ok && pieces_next(&others, &at, &key);)
        ok = read_with_retries(r, key);
    if (strings.failed || others.failed)
        ok = job_fail(r->sink->job, JOB_OUTPUT, "out of memory");
    buf_release(&strings);
    buf_release(&others);
    return ok;
}
