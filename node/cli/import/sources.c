/* sources.c - a file is known by its first bytes, never by its name. */
#include "node/cli/import/sources.h"
#include "node/client/channel.h"
#include "store/base/file.h"
#include "store/base/text_file.h"
#include <ctype.h>
#include <stdcountof.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define READ_BYTES (64u << 10)
#define BBOLT_MAGIC "\xed\xda\x0c\xed"
#define BBOLT_MAGIC_OFFSET 16
#define TAR_MAGIC "ustar"
#define TAR_MAGIC_OFFSET 257
#define SQLITE_MAGIC "SQLite format"

/* ---- Formats ---- */

static bool has_at(struct bytes head, size_t offset, const char *magic)
{
    return head.len >= offset + strlen(magic) && memcmp(head.base + offset, magic, strlen(magic)) == 0;
}

static bool begins_with_number(struct bytes head, const char *before, const char *after)
{
    size_t end = strlen(before);
    while (end < head.len && isdigit(head.base[end]))
        end++;
    return has_at(head, 0, before) && end > strlen(before) && has_at(head, end, after);
}

/* Such data is copied before Redis reads it, so text that merely begins with the same character must not pass. */
static bool is_redis_data(struct bytes head)
{
    return begins_with_number(head, "REDIS", "") || begins_with_number(head, "VALKEY", "") ||
           begins_with_number(head, "*", "\r\n$") || begins_with_number(head, "#TS:", "\r\n");
}

static bool is_manifest(struct bytes head)
{
    return (has_at(head, 0, "file ") || has_at(head, 0, TEXT_FILE_MARK "file ")) &&
           memmem(head.base, head.len, " seq ", strlen(" seq ")) != nullptr;
}

static bool check_unpacked(const char *name, struct bytes head, struct job *j)
{
    static const struct {
        const char *magic, *program;
    } formats[] = {{"\x1f\x8b", "gzip"}, {"\x28\xb5\x2f\xfd", "zstd"}, {"\xfd\x37zXZ", "xz"},
                   {"BZh", "bzip2"},     {"\x04\x22\x4d\x18", "lz4"},  {"PK\x03\x04", "zip"}};
    for (size_t i = 0; i < countof(formats); i++)
        if (has_at(head, 0, formats[i].magic))
            return job_fail(j, JOB_INPUT, "%s is compressed with %s: decompress it first", name, formats[i].program);
    /* A tar header pads the name with zero bytes, which text in UTF-8 does not have. */
    bool is_tar = has_at(head, TAR_MAGIC_OFFSET, TAR_MAGIC) && head.base[TAR_MAGIC_OFFSET - 1] == '\0';
    return !is_tar || job_fail(j, JOB_INPUT, "%s is a tar archive: extract it first", name);
}

/* ---- A backup ---- */

bool source_check_backup(const char *path, struct job *j)
{
    char buffer[TAR_MAGIC_OFFSET + sizeof TAR_MAGIC];
    struct stat st = {0};
    if (stat(path, &st) != 0 && strcmp(path, "-") == 0)
        return job_fail(j, JOB_INPUT, "a backup cannot be read from standard input: save it to a file first");
    ssize_t len = S_ISREG(st.st_mode) ? file_read_into(path, buffer, sizeof buffer) : -1;
    if (len < 0)
        return true;
    struct bytes head = bytes_at(buffer, (size_t)len);
    if (is_redis_data(head) || has_at(head, 0, "{\""))
        return job_fail(j, JOB_INPUT, "%s is not a Holdfast backup: use 'holdfast import' for JSON and Redis files",
                        path);
    return has_at(head, 0, SQLITE_MAGIC) || check_unpacked(path, head, j);
}

static bool on_key(void *ctx, unsigned database, struct bytes key, enum value_type type, int64_t ttl_ms)
{
    struct sink *s = ctx;
    bool is_held = record_can_hold(type);
    if (!sink_select(s, database, key))
        return false;
    if (!is_held)
        omissions_add(&s->omissions, OMIT_RATE_LIMIT, key);
    record_begin(&s->record, database, key, type, ttl_ms);
    s->record.since_ms = s->began_ms;
    return is_held;
}

static void on_part(void *ctx, struct bytes part)
{
    struct sink *s = ctx;
    pieces_add(&s->record.pieces, part);
}

static void on_item(void *ctx, enum stream_item item, size_t n_parts)
{
    struct sink *s = ctx;
    record_add_item(&s->record, item, n_parts);
}

static bool on_end(void *ctx)
{
    return sink_put(ctx);
}

static bool on_script(void *ctx, struct bytes sha, struct bytes source)
{
    return sink_put_script(ctx, sha, source);
}

static void on_lock(void *ctx, struct bytes name)
{
    sink_omit_lock(ctx, name);
}

static bool on_user(void *ctx, const struct dump_user *user)
{
    return sink_put_user(ctx, user);
}

static bool on_job_name(void *ctx, struct bytes name)
{
    return sink_select_job(ctx, name);
}

static bool on_job_item(void *ctx, const struct job_item *item)
{
    return sink_put_item(ctx, item);
}

static void on_ephemeral_key(void *ctx, unsigned database, struct bytes key)
{
    struct sink *s = ctx;
    if (sink_select(s, database, key))
        omissions_add(&s->omissions, OMIT_EPHEMERAL, key);
}

static bool on_rule(void *ctx, const struct version_rule *rule)
{
    return sink_put_rule(ctx, rule);
}

static bool on_version(void *ctx, unsigned database, struct bytes key, const struct version *version)
{
    return sink_put_version(ctx, &(struct key_version){database, key, *version});
}

bool source_read_backup(const char *path, struct sink *s)
{
    char error[256];
    const struct dump_calls calls = {s,           on_key,           on_part, on_item, on_end,  on_script, on_job_name,
                                     on_job_item, on_ephemeral_key, on_lock, on_user, on_rule, on_version};
    s->began_ms = channel_now_ms();
    if (dump_file(path, &calls, error) != 0)
        job_fail(s->job, JOB_INPUT, "%s: %s", path, error);
    return s->job->fault == JOB_FINE && sink_end(s);
}

bool source_count_backup(const char *path, struct job *j, struct contents *ret)
{
    char error[256];
    return dump_count(path, error, &ret->n[CONTENT_JOBS], &ret->n[CONTENT_USERS]) == 0 ||
           job_fail(j, JOB_INPUT, "%s: %s", path, error);
}

/* ---- Any file ---- */

static bool read_file(const struct source *source, FILE *file, struct buf *text, struct sink *s)
{
    struct stat st = {0};
    fstat(fileno(file), &st);
    if (buf_reserve(text, READ_BYTES))
        text->len = fread(text->base, 1, READ_BYTES, file);
    s->began_ms = channel_now_ms();
    const struct source_file opened = {.file = file,
                                       .head = buf_bytes(text),
                                       .is_directory = S_ISDIR(st.st_mode) && file != stdin,
                                       .is_manifest = is_manifest(buf_bytes(text)),
                                       .has_path = file != stdin && (S_ISREG(st.st_mode) || S_ISDIR(st.st_mode))};
    if (opened.is_directory || opened.is_manifest || is_redis_data(opened.head))
        return source_read_redis_files(source, &opened, s);
    if (has_at(opened.head, BBOLT_MAGIC_OFFSET, BBOLT_MAGIC))
        return job_fail(s->job, JOB_INPUT,
                        "%s is an etcd snapshot: import the output of \"etcdctl get --prefix '' -w json\" instead",
                        source->name);
    if (has_at(opened.head, 0, SQLITE_MAGIC))
        return source_read_sloth(source, &opened, s);
    return check_unpacked(source->name, opened.head, s->job) && source_read_json(source, opened.head, file, s);
}

bool source_check_options(const struct source *source, enum source_kind kind, struct job *j)
{
    if (source->lease_ms != 0 && kind != SOURCE_ETCD)
        return job_fail(j, JOB_USAGE,
                        "--ttl applies only to the leases in etcd output, but the keys of this source keep their own "
                        "TTLs: remove the option");
    if (source->has_empty_values && kind != SOURCE_ETCD)
        return job_fail(j, JOB_USAGE, "--empty-values applies only to etcd output: remove the option");
    if (source->is_partial && kind != SOURCE_JSON)
        return job_fail(j, JOB_USAGE, "--partial applies only to the output of 'holdfast export': remove the option");
    if (source->is_shard && kind != SOURCE_REDIS_FILES)
        return job_fail(j, JOB_USAGE, "--shard applies only to RDB and AOF files: remove the option");
    return true;
}

bool source_is_url(const char *name)
{
    return strstr(name, "://") != NULL && access(name, F_OK) != 0;
}

static bool may_have_password(const char *name)
{
    const char *colon = strchr(name, ':');
    return colon != NULL && strchr(colon, '@') != NULL;
}

bool source_read(const struct source *source, struct sink *s)
{
    struct buf text = {0};
    if (source_is_url(source->name))
        return source_read_redis(source, s) && sink_end(s);
    FILE *file = strcmp(source->name, "-") == 0 ? stdin : fopen(source->name, "re");
    if (file == NULL)
        return job_fail_errno(s->job, JOB_INPUT,
                              may_have_password(source->name)
                                  ? "the source (not shown, because it may be a mistyped redis:// URL with a password)"
                                  : source->name);
    struct source named = *source;
    named.name = file == stdin ? "standard input" : source->name;
    bool ok = read_file(&named, file, &text, s);
    buf_release(&text);
    fclose(file);
    return ok && sink_end(s);
}
