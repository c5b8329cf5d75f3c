/* redis_files.c - an AOF can hold any command, and the RDB format changes with each release, so only Redis reads both
 * correctly. A temporary server loads a copy, and is scanned like any other. The files of one node of a Redis Cluster
 * have only a part of the data, and are recognized by their directory, their header or their keys. */
#include "node/client/fields.h"
#include "node/cli/import/redis.h"
#include <assert.h>
#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>

static bool reject_shard(const struct redis_copy *c, const char *sign)
{
    return job_fail(c->job, JOB_INPUT,
                    "%s appears to be from one node of a Redis Cluster (%s), and to have only a part of the data: "
                    "import the whole cluster from the URL of any node, or the files of each master with --shard. If "
                    "the files do have all keys, --shard imports them too",
                    c->source, sign);
}

/* Also finds the file from which a shell has redirected standard input. */
static bool find_path(const char *source, const struct source_file *f, char ret[PATH_MAX])
{
    char link[32];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fileno(f->file));
    return realpath(f->has_path ? source : link, ret) != nullptr;
}

/* A server keeps its cluster-config-file in the directory that has dump.rdb and appendonlydir. */
static bool check_directory(const struct redis_copy *c, const struct source_file *f)
{
    char path[PATH_MAX], name[256], sign[300];
    if (!find_path(c->source, f, path))
        return true;
    char *directory = dirname(path);
    if (!redis_directory_is_shard(f->is_manifest ? dirname(directory) : directory, name))
        return true;
    snprintf(sign, sizeof sign, "its directory has a %s", name);
    return reject_shard(c, sign);
}

static bool is_written_after(int directory_fd, const char *name, const struct stat *dump)
{
    struct stat st;
    return fstatat(directory_fd, name, &st, 0) == 0 && st.st_size > 0 && st.st_mtime > dump->st_mtime;
}

static bool has_newer_aof(const char *directory, const struct stat *dump)
{
    char path[PATH_MAX + 32];
    snprintf(path, sizeof path, "%s/appendonly.aof", directory);
    bool is_newer = is_written_after(AT_FDCWD, path, dump);
    snprintf(path, sizeof path, "%s/appendonlydir", directory);
    DIR *parts = opendir(path);
    if (parts == NULL)
        return is_newer;
    int fd = dirfd(parts);
    assert(fd >= 0);
    for (const struct dirent *entry; !is_newer && (entry = readdir(parts)) != NULL;)
        is_newer =
            fnmatch("*.@(aof|rdb)", entry->d_name, FNM_EXTMATCH) == 0 && is_written_after(fd, entry->d_name, dump);
    closedir(parts);
    return is_newer;
}

/* A server with an AOF loads that instead of dump.rdb, which can be of any age. */
static bool check_no_newer_aof(const char *source, const struct source_file *f, struct sink *s)
{
    char path[PATH_MAX];
    struct stat dump;
    if (f->is_directory || f->is_manifest || fstat(fileno(f->file), &dump) != 0 || !S_ISREG(dump.st_mode) ||
        !find_path(source, f, path) || !has_newer_aof(dirname(path), &dump))
        return true;
    return sink_foresee_loss(s, JOB_INPUT, "accept-loss", "newer_aof",
                             "%s may lack recent writes, because the AOF in the same directory is newer: import "
                             "appendonlydir or appendonly.aof instead",
                             source);
}

/* Nothing else writes to the temporary server, so a key that is gone has expired. The server counts those keys, but
 * does not say which they were. */
static bool count_expired(struct dialog *d, struct sink *s)
{
    int64_t n = 0;
    struct resp_value *info = redis_info(d);
    if (info == NULL)
        return false;
    fields_number(info->bytes, "expired_keys", &n);
    resp_value_free(info);
    struct omission_row *deleted = &s->omissions.rows[OMIT_DELETED];
    s->omissions.rows[OMIT_EXPIRED] = *deleted;
    if (s->prefix == NULL && s->match == NULL && s->database < 0 && (uint64_t)n > deleted->n)
        s->omissions.rows[OMIT_EXPIRED].n = (uint64_t)n;
    *deleted = (struct omission_row){0};
    return true;
}

static bool read_copy(const struct source *source, struct redis_copy *c, struct sink *s)
{
    struct dialog d = {.job = s->job, .name = source->name, .fault = JOB_INPUT, .timeout_ms = source->timeout_ms};
    struct redis_slots slots = {0};
    pid_t pid = 0;
    channel_init(&d.channel);
    bool ok = redis_process_start(c, &d, &pid);
    redis_copy_close(c); /* The server has everything in memory now. */
    ok = ok && redis_scan(&d, s, &slots) && redis_omit_functions(&d, s) && count_expired(&d, s);
    s->has_source_been_written = false;
    dialog_close(&d);
    redis_process_stop(pid);
    return ok && (source->is_shard || !redis_slots_are_shard(&slots) ||
                  reject_shard(c, "its keys lie in a narrow range of slots"));
}

bool source_read_redis_files(const struct source *source, const struct source_file *file, struct sink *s)
{
    struct redis_copy c = {.job = s->job, .source = source->name};
    if (!source_check_options(source, SOURCE_REDIS_FILES, s->job))
        return false;
    if (!source->is_shard && !check_directory(&c, file))
        return false;
    bool ok = check_no_newer_aof(source->name, file, s) && redis_copy_open(&c, file) &&
              (source->is_shard || !c.has_slot_info || reject_shard(&c, "it lists the sizes of slots")) &&
              read_copy(source, &c, s);
    redis_copy_close(&c);
    return ok;
}
