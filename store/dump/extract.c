/* extract.c - after EXTRACT_MAGIC, each record is one call: its length as a u32, its kind, and its arguments. A number
 * is an unsigned LEB128, and a text is its length and its bytes. A job item has the fields that are present, each as
 * its enum item_field, its number and its text. */
#include "store/dump/extract.h"
#include "store/base/disk.h"
#include "store/base/file.h"
#include "store/base/little.h"
#include <stddef.h>
#include <stdio.h>
#include <sys/statvfs.h>

#define EXTRACT_MAGIC "Holdfast extract"
#define MAGIC_LEN (sizeof EXTRACT_MAGIC - 1)
/* Raise the first number when `arguments` changes. A new kind or field of job items may renumber the others. */
#define EXTRACT_FORMAT (1u << 24 | ITEM_KINDS << 16 | ITEM_FIELDS)
#define FLUSH_BYTES (1u << 20)

enum call_kind { FORMAT, SNAPSHOT, KEY, PART, STREAM_ITEM, KEY_END, JOB_ITEM, LOCK, REQUEST, RULE, VERSION, LAST };

struct call {
    uint64_t first, second; /* With `text`: the arguments that are in no struct. */
    struct bytes text;
    union {
        struct dump_key key;
        struct dump_lock_request request;
        struct version_rule rule;
        struct version version;
    };
};

// clang-format off
#define UP_TO(member, max) {offsetof(struct call, member), sizeof((struct call){0}).member, max}
#define NUMBER(member) UP_TO(member, UINT64_MAX)
#define TEXT(member) UP_TO(member, 0)
static const struct argument {
    size_t offset, size; /* The size 0 ends a list. */
    uint64_t max;        /* 0: it is a struct bytes. */
} arguments[LAST + 1][13] = {
    [FORMAT] = {NUMBER(first)},
    [SNAPSHOT] = {NUMBER(first), NUMBER(second)},
    [KEY] = {UP_TO(key.database, DATABASES - 1), TEXT(key.name), UP_TO(key.type, VALUE_STREAM), NUMBER(key.ttl_ms),
             NUMBER(key.expires_at_ms), NUMBER(key.version), UP_TO(key.is_ephemeral, 1)},
    [PART] = {TEXT(text)},
    [STREAM_ITEM] = {NUMBER(first), NUMBER(second)},
    [JOB_ITEM] = {UP_TO(first, ITEM_KINDS - 1)},
    [LOCK] = {TEXT(text)},
    [REQUEST] = {TEXT(request.name), TEXT(request.client), TEXT(request.owner), NUMBER(request.session),
                 NUMBER(request.token), NUMBER(request.permits), UP_TO(request.holds, 1), UP_TO(request.is_shared, 1),
                 NUMBER(request.since_ms), NUMBER(request.until_ms)},
    [RULE] = {UP_TO(rule.database, DATABASES - 1), TEXT(rule.prefix), NUMBER(rule.last), NUMBER(rule.for_ms),
              NUMBER(rule.since.revision), NUMBER(rule.since.time_ms)},
    [VERSION] = {UP_TO(first, DATABASES - 1), TEXT(text), NUMBER(version.at.revision), NUMBER(version.at.time_ms),
                 TEXT(version.author.user), TEXT(version.author.address), TEXT(version.author.client),
                 TEXT(version.event), UP_TO(version.type, VALUE_STREAM), TEXT(version.value), NUMBER(version.ttl_ms),
                 NUMBER(version.flags)}};
// clang-format on
static_assert(BYTE_ORDER == LITTLE_ENDIAN, "a number of any size is copied to and from the start of a uint64_t");

/* ---- Writing ---- */

struct writer {
    const struct scope *scope;
    const struct snapshot_pace *pace;
    int fd, error; /* An errno. */
    off_t at;
    struct buf out;
    bool hides_parts;
};

static bool goes_on(const struct writer *w)
{
    return w->error == 0 && !*w->pace->stop;
}

/* As in a snapshot, each piece goes to the disk at once, so that a sync of the log never waits for many of them. */
static void flush(struct writer *w)
{
    struct statvfs fs;
    if (fstatvfs(w->fd, &fs) == 0 && (uint64_t)fs.f_bavail * fs.f_frsize < w->pace->reserve_bytes + w->out.len)
        w->error = ENOSPC;
    else if (!disk_write(w->fd, w->out.base, w->out.len, w->at) ||
             !disk_write_out(w->fd, w->at, (off_t)w->out.len, "an export"))
        w->error = errno;
    w->at += (off_t)w->out.len;
    w->out.len = 0;
}

static void put_number(struct buf *out, uint64_t n)
{
    for (; n > 0x7f; n >>= 7)
        buf_append(out, &(uint8_t){(uint8_t)(n | 0x80)}, 1);
    buf_append(out, &(uint8_t){(uint8_t)n}, 1);
}

static void put_text(struct buf *out, const struct bytes *text)
{
    put_number(out, text->len);
    buf_append(out, text->base, text->len);
}

/* Returns whether to go on. */
static bool put(struct writer *w, enum call_kind kind, const struct call *call, const struct job_item *item)
{
    size_t head = w->out.len;
    if (!goes_on(w))
        return false;
    buf_extend(&w->out, sizeof(uint32_t));
    put_number(&w->out, kind);
    for (const struct argument *a = arguments[kind]; a->size > 0; a++) {
        const void *member = (const char *)call + a->offset;
        uint64_t n = 0;
        if (a->max == 0)
            put_text(&w->out, member);
        else
            put_number(&w->out, *(uint64_t *)memcpy(&n, member, a->size));
    }
    for (size_t i = 0; item != NULL && i < ITEM_FIELDS; i++) {
        if (!item->has[i])
            continue;
        put_number(&w->out, i);
        put_number(&w->out, (uint64_t)item->number[i]);
        put_text(&w->out, &item->text[i]);
    }
    if (w->out.failed) {
        w->error = ENOMEM;
        return false;
    }
    little_put_u32(w->out.base + head, (uint32_t)(w->out.len - head - sizeof(uint32_t)));
    if (w->out.len >= FLUSH_BYTES || kind == LAST)
        flush(w);
    return goes_on(w);
}

static void on_snapshot(void *ctx, uint64_t revision, int64_t time_ms)
{
    put(ctx, SNAPSHOT, &(struct call){revision, (uint64_t)time_ms}, NULL);
}

/* Only the end of a key, or an item, can stop a dump. So after a stop, any key and any name is wanted. */
static bool on_key(void *ctx, const struct dump_key *key)
{
    struct writer *w = ctx;
    struct call call = {.key = *key};
    if (!scope_trim_key(w->scope, &call.key))
        return !goes_on(w);
    w->hides_parts = key->type == VALUE_LIMIT || key->type == VALUE_BREAKER; /* No read returns their state. */
    put(w, KEY, &call, NULL);
    return true;
}

static void on_part(void *ctx, struct bytes part)
{
    struct writer *w = ctx;
    put(w, PART, &(struct call){.text = w->hides_parts ? bytes_of_text("") : part}, NULL);
}

static void on_stream_item(void *ctx, enum stream_item item, size_t n_parts)
{
    put(ctx, STREAM_ITEM, &(struct call){item, n_parts}, NULL);
}

static bool on_key_end(void *ctx)
{
    return put(ctx, KEY_END, NULL, NULL);
}

static bool on_job_name(void *ctx, struct bytes name)
{
    const struct writer *w = ctx;
    return scope_has_name(w->scope, 0, name) || !goes_on(w);
}

static bool on_job_item(void *ctx, const struct job_item *item)
{
    struct writer *w = ctx;
    struct job_item trimmed = *item;
    return scope_trim_item(w->scope, &trimmed) ? put(w, JOB_ITEM, &(struct call){item->kind}, &trimmed) : goes_on(w);
}

static bool put_if(struct writer *w, bool is_readable, enum call_kind kind, const struct call *call)
{
    return is_readable ? put(w, kind, call, NULL) : goes_on(w);
}

static void on_lock(void *ctx, struct bytes name)
{
    struct writer *w = ctx;
    put_if(w, w->scope->locks && scope_has_name(w->scope, 0, name), LOCK, &(struct call){.text = name});
}

static bool on_lock_request(void *ctx, const struct dump_lock_request *r)
{
    struct writer *w = ctx;
    return put_if(w, w->scope->locks && scope_has_name(w->scope, 0, r->name), REQUEST, &(struct call){.request = *r});
}

static bool on_rule(void *ctx, const struct version_rule *rule)
{
    struct writer *w = ctx;
    return put_if(w, scope_has_rule(w->scope, rule), RULE, &(struct call){.rule = *rule});
}

static bool on_version(void *ctx, unsigned database, struct bytes key, const struct version *version)
{
    struct writer *w = ctx;
    return put_if(w, w->scope->versions && scope_has_name(w->scope, database, key), VERSION,
                  &(struct call){.first = database, .text = key, .version = *version});
}

int extract_write(const char *path, const struct scope *scope, const struct snapshot_pace *pace, int fd,
                  char error[256])
{
    struct writer w = {.scope = scope, .pace = pace, .fd = fd};
    const struct dump_calls calls = {.ctx = &w,
                                     .snapshot = on_snapshot,
                                     .any_key = on_key,
                                     .part = on_part,
                                     .item = on_stream_item,
                                     .end = on_key_end,
                                     .job_name = on_job_name,
                                     .job_item = on_job_item,
                                     .lock = on_lock,
                                     .lock_request = on_lock_request,
                                     .version_rule = on_rule,
                                     .version = on_version};
    buf_append(&w.out, EXTRACT_MAGIC, MAGIC_LEN);
    put(&w, FORMAT, &(struct call){EXTRACT_FORMAT}, NULL);
    int rc = dump_file(path, &calls, error);
    if (rc == 0 && !put(&w, LAST, NULL, NULL)) {
        snprintf(error, 256, "cannot write the export: %s", strerror(w.error != 0 ? w.error : ECANCELED));
        rc = STORE_EIO;
    }
    buf_release(&w.out);
    return rc;
}

/* ---- Reading ---- */

struct reader {
    const struct dump_calls *calls;
    struct buf record;
    struct bytes rest; /* Of the record. */
    struct job_item item;
    bool is_invalid;
    bool wants; /* The current key, queue, workflow or schedule. */
};

static struct bytes take_bytes(struct reader *r, size_t len)
{
    r->is_invalid |= len > r->rest.len;
    struct bytes taken = bytes_at(r->rest.base, r->is_invalid ? 0 : len);
    r->rest = bytes_at(r->rest.base + taken.len, r->rest.len - taken.len);
    return taken;
}

static uint64_t take_number(struct reader *r, uint64_t max)
{
    uint64_t n = 0;
    struct bytes byte;
    for (unsigned shift = 0; shift < 64 && (byte = take_bytes(r, 1)).len > 0; shift += 7) {
        n |= (uint64_t)(byte.base[0] & 0x7f) << shift;
        if (byte.base[0] <= 0x7f)
            break;
    }
    r->is_invalid |= n > max;
    return r->is_invalid ? 0 : n;
}

static enum call_kind take_call(struct reader *r, FILE *file, struct call *ret)
{
    uint8_t head[sizeof(uint32_t)];
    size_t len = fread(head, sizeof head, 1, file) == 1 ? little_u32(head) : 0;
    r->is_invalid = len == 0 || !buf_reserve(&r->record, len) || fread(r->record.base, len, 1, file) != 1;
    if (r->is_invalid)
        return LAST;
    r->rest = bytes_at(r->record.base, len);
    enum call_kind kind = (enum call_kind)take_number(r, LAST);
    for (const struct argument *a = arguments[kind]; a->size > 0; a++) {
        uint64_t n = take_number(r, a->max > 0 ? a->max : UINT32_MAX);
        struct bytes text = take_bytes(r, a->max > 0 ? 0 : n);
        memcpy((char *)ret + a->offset, a->max > 0 ? (void *)&n : &text, a->size);
    }
    if (kind == JOB_ITEM)
        r->item = (struct job_item){.kind = (enum item_kind)ret->first};
    while (kind == JOB_ITEM && r->rest.len > 0 && !r->is_invalid) {
        uint64_t i = take_number(r, ITEM_FIELDS - 1);
        r->item.has[i] = true;
        r->item.number[i] = (int64_t)take_number(r, UINT64_MAX);
        r->item.text[i] = take_bytes(r, take_number(r, UINT32_MAX));
    }
    r->is_invalid |= kind == FORMAT && ret->first != EXTRACT_FORMAT;
    return r->is_invalid ? LAST : kind;
}

/* Returns whether to go on. */
static bool make_call(struct reader *r, enum call_kind kind, const struct call *call)
{
    const struct dump_calls *c = r->calls;
    if (kind == KEY)
        r->wants = dump_offer_key(c, &call->key);
    else if (kind == JOB_ITEM && r->item.kind < ITEM_HEADS)
        r->wants = c->job_name != NULL && c->job_name(c->ctx, r->item.text[FIELD_NAME]);

    if (kind == SNAPSHOT && c->snapshot != NULL)
        c->snapshot(c->ctx, call->first, (int64_t)call->second);
    else if (kind == PART && r->wants)
        c->part(c->ctx, call->text);
    else if (kind == STREAM_ITEM && r->wants)
        c->item(c->ctx, (enum stream_item)call->first, call->second);
    else if (kind == KEY_END && r->wants)
        return c->end(c->ctx);
    else if (kind == JOB_ITEM && r->wants)
        return c->job_item(c->ctx, &r->item);
    else if (kind == LOCK && c->lock != NULL)
        c->lock(c->ctx, call->text);
    else if (kind == REQUEST && c->lock_request != NULL)
        return c->lock_request(c->ctx, &call->request);
    else if (kind == RULE && c->version_rule != NULL)
        return c->version_rule(c->ctx, &call->rule);
    else if (kind == VERSION && c->version != NULL)
        return c->version(c->ctx, (unsigned)call->first, call->text, &call->version);
    return kind != LAST;
}

bool extract_is(const char *path)
{
    char head[MAGIC_LEN];
    return file_read_into(path, head, MAGIC_LEN) == MAGIC_LEN && memcmp(head, EXTRACT_MAGIC, MAGIC_LEN) == 0;
}

int extract_read(const char *path, const struct dump_calls *calls, char error[256])
{
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        snprintf(error, 256, "%s", strerror(errno));
        return STORE_EIO;
    }
    struct reader r = {.calls = calls};
    struct call call = {0};
    fseek(file, MAGIC_LEN, SEEK_SET);
    while (make_call(&r, take_call(&r, file, &call), &call))
        continue;
    fclose(file);
    buf_release(&r.record);
    if (r.is_invalid)
        snprintf(error, 256, "the node's export is corrupt or has another format: use the CLI of the node's release");
    return r.is_invalid ? STORE_ECORRUPT : 0;
}
