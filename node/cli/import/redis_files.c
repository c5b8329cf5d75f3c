/* redis_files.c - an AOF can hold any command, and the RDB format changes with each release, so only Redis reads both
 * correctly. A temporary server loads a copy, and is scanned like any other. The files of one node of a Redis Cluster
 * have only a part of the data, and are recognized by three signs. */
#include "node/client/fields.h"
#include "node/cli/import/redis.h"
#include <assert.h>
#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>

/* Keys of a single server are spread over all slots. CRC-16 is far from random on numbered names, so these thresholds
 * are higher than chance alone would require. Each is a number of slots in use. */
#define SLOTS_FOR_EVEN_SHARE 25 /* All lie in one master's share of an evenly divided cluster. */
#define SLOTS_FOR_WIDE_GAP 40   /* They leave a gap of 60% of the slots. */
#define SLOTS_FOR_ANY_GAP 1000  /* They leave a gap of 10%. */
#define EVEN_MASTERS_MIN 3

static bool reject_shard(const struct redis_copy *c, const char *sign)
{
    return job_fail(c->job, JOB_INPUT,
                    "%s appears to be from one node of a Redis Cluster (%s), and to have only a part of the data: "
                    "import the whole cluster from the URL of any node, or the files of each master with --shard. If "
                    "the files do have all keys, --shard imports them too",
                    c->source, sign);
}

static bool has_cluster_config(const char *directory)
{
    char path[PATH_MAX + 32], *line = NULL;
    size_t size = 0;
    bool is_shard = false;
    snprintf(path, sizeof path, "%s/nodes.conf", directory);
    FILE *file = fopen(path, "re");
    while (file != NULL && getline(&line, &size, file) > 0)
        is_shard |= strstr(line, " myself,") != NULL && strstr(line, " 0-16383") == NULL;
    free(line);
    if (file != NULL)
        fclose(file);
    return is_shard;
}

/* A server keeps nodes.conf in the directory that has dump.rdb and appendonlydir. */
static bool is_in_cluster_directory(const char *source, const struct source_file *f)
{
    char path[PATH_MAX];
    if (!f->has_path || realpath(source, path) == NULL)
        return false;
    char *directory = dirname(path);
    return has_cluster_config(f->is_manifest ? dirname(directory) : directory);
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
static void warn_of_newer_aof(const char *source, const struct source_file *f, struct sink *s)
{
    char path[PATH_MAX];
    struct stat dump;
    if (f->has_path && !f->is_directory && !f->is_manifest && fstat(fileno(f->file), &dump) == 0 &&
        realpath(source, path) != NULL && has_newer_aof(dirname(path), &dump))
        sink_warn(s, "newer_aof",
                  "%.400s may lack recent writes, because the AOF in the same directory is newer: to get them, import "
                  "appendonlydir or appendonly.aof with --replace",
                  source);
}

/* Slots form a ring here, because the unused ones can lie on both sides of a node's range. */
static int longest_gap(const struct redis_slots *slots)
{
    int gap = 0, longest = 0;
    for (int i = 0; i < 2 * KEY_SLOTS; i++) {
        gap = slots->is_used[i % KEY_SLOTS] ? 0 : gap + 1;
        longest = gap > longest ? gap : longest;
    }
    return longest;
}

static bool has_shard_slots(const struct redis_slots *slots)
{
    int n_used = 0, first = 0, last = 0, gap = longest_gap(slots);
    for (int i = 0; i < KEY_SLOTS; i++) {
        first = n_used == 0 ? i : first;
        last = slots->is_used[i] ? i : last;
        n_used += slots->is_used[i];
    }
    if (slots->has_other_databases || n_used < SLOTS_FOR_EVEN_SHARE)
        return false;
    for (int masters = EVEN_MASTERS_MIN; masters * (last - first) < KEY_SLOTS; masters++)
        if (first * masters / KEY_SLOTS == last * masters / KEY_SLOTS)
            return true;
    return (n_used >= SLOTS_FOR_WIDE_GAP && gap >= KEY_SLOTS * 6 / 10) ||
           (n_used >= SLOTS_FOR_ANY_GAP && gap >= KEY_SLOTS / 10);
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
    return ok &&
           (source->is_shard || !has_shard_slots(&slots) || reject_shard(c, "its keys lie in a narrow range of slots"));
}

bool source_read_redis_files(const struct source *source, const struct source_file *file, struct sink *s)
{
    struct redis_copy c = {.job = s->job, .source = source->name};
    if (!source_check_options(source, SOURCE_REDIS_FILES, s->job))
        return false;
    if (!source->is_shard && is_in_cluster_directory(source->name, file))
        return reject_shard(&c, "its directory has a nodes.conf");
    warn_of_newer_aof(source->name, file, s);
    bool ok = redis_copy_open(&c, file) &&
              (source->is_shard || !c.has_slot_info || reject_shard(&c, "it lists the sizes of slots")) &&
              read_copy(source, &c, s);
    redis_copy_close(&c);
    return ok;
}
