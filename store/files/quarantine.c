/* quarantine.c - a quarantined file may be the only copy of some data, so it is renamed and not deleted.
 *
 * The first QUARANTINE_KEPT_MAX files get names of their own. To bound the disk space, later ones share two names:
 * "last" is the newest, and "best" is the best of those that "last" held before.
 *
 * A WAL moves before its state file. After a crash in between, the next attempt chooses the same name and reunites
 * them. */
#include "store/files/quarantine.h"
#include "store/base/disk.h"
#include "store/files/copy.h"
#include "store/rows/run.h"
#include "store/rows/schema.h"
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define QUARANTINE_PREFIX STORE_FILE ".damaged-"
#define QUARANTINE_LAST QUARANTINE_PREFIX "last"
#define QUARANTINE_BEST QUARANTINE_PREFIX "best"
#define QUARANTINE_DIVERGED "-diverged"
#define QUARANTINE_KEPT_MAX 3
#define QUARANTINE_LISTED_MAX 32 /* More than a node creates. */
#define QUARANTINE_PATH_MAX 4300

struct listing {
    char names[QUARANTINE_LISTED_MAX][STORE_QUARANTINE_NAME_MAX];
    size_t n;
};

/* ---- Files ---- */

static int explain_errno(const char *what, const char *name, char error[256])
{
    snprintf(error, 256, "%s %.150s: %s", what, name, strerror(errno));
    return STORE_EIO;
}

static const char *path_of(const char *dir, const char *name, const char *suffix, char ret[QUARANTINE_PATH_MAX])
{
    snprintf(ret, QUARANTINE_PATH_MAX, "%s/%s%s", dir, name, suffix);
    return ret;
}

static bool exists(const char *dir, const char *name)
{
    char path[QUARANTINE_PATH_MAX];
    return disk_exists(path_of(dir, name, "", path));
}

static int sync_dir(const char *dir, char error[256])
{
    return disk_sync_path(dir) ? 0 : explain_errno("cannot fsync", dir, error);
}

static int remove_file(const char *dir, const char *name, const char *suffix, char error[256])
{
    char path[QUARANTINE_PATH_MAX];
    return unlink(path_of(dir, name, suffix, path)) == 0 || errno == ENOENT
               ? 0
               : explain_errno("cannot remove", path, error);
}

static int move_file(const char *dir, const char *from, const char *to, const char *suffix, char error[256])
{
    char old_path[QUARANTINE_PATH_MAX], new_path[QUARANTINE_PATH_MAX];
    if (rename(path_of(dir, from, suffix, old_path), path_of(dir, to, suffix, new_path)) == 0 || errno == ENOENT)
        return 0;
    return explain_errno("cannot rename", old_path, error);
}

/* Its WAL must not end up beside the next file of that name. */
static int remove_database(const char *dir, const char *name, char error[256])
{
    static const char *const suffixes[] = {"-wal", "-shm", ""};
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < countof(suffixes); i++)
        rc = remove_file(dir, name, suffixes[i], error);
    return rc == 0 ? sync_dir(dir, error) : rc;
}

static int move_database(const char *dir, const char *from, const char *to, char error[256])
{
    int rc = exists(dir, from) && exists(dir, to) ? remove_database(dir, to, error) : 0;
    if (rc == 0)
        rc = move_file(dir, from, to, "-wal", error);
    if (rc == 0)
        rc = sync_dir(dir, error);
    if (rc == 0)
        rc = move_file(dir, from, to, "", error);
    if (rc == 0)
        rc = remove_file(dir, from, "-shm", error);
    return rc == 0 ? sync_dir(dir, error) : rc;
}

static bool is_quarantined(const char *name)
{
    return strncmp(name, QUARANTINE_PREFIX, strlen(QUARANTINE_PREFIX)) == 0 &&
           strlen(name) < STORE_QUARANTINE_NAME_MAX && strstr(name, "-wal") == NULL && strstr(name, "-shm") == NULL &&
           strstr(name, "-journal") == NULL;
}

static int list(const char *dir, char error[256], struct listing *ret)
{
    DIR *d = opendir(dir);
    if (d == NULL) {
        disk_report_eio("list", dir);
        return explain_errno("cannot list", dir, error);
    }
    ret->n = 0;
    errno = 0;
    for (struct dirent *e; (e = readdir(d)) != NULL; errno = 0)
        if (is_quarantined(e->d_name) && ret->n < QUARANTINE_LISTED_MAX)
            memcpy(ret->names[ret->n++], e->d_name, strlen(e->d_name) + 1);
    int rc = errno == 0 || disk_report_failure("list", dir) ? 0 : explain_errno("cannot list", dir, error);
    closedir(d);
    return rc;
}

/* ---- Into quarantine ---- */

struct worth {
    uint64_t applied; /* 0: the file is empty, corrupt or missing. */
    off_t bytes;
};

static struct worth worth_of(const char *dir, const char *name)
{
    char path[QUARANTINE_PATH_MAX], error[256];
    struct copy_info info;
    struct stat st;
    if (stat(path_of(dir, name, "", path), &st) != 0) {
        disk_report_eio("look up", path);
        return (struct worth){.bytes = -1};
    }
    return (struct worth){copy_look(path, true, error, &info) == 0 ? info.state.applied : 0, st.st_size};
}

/* An intact file is better than a corrupt one, and a later state better than an earlier one. Of two corrupt files, the
 * larger has more to salvage. */
static int keep_best(const char *dir, char error[256])
{
    if (!exists(dir, STORE_FILE) || !exists(dir, QUARANTINE_LAST))
        return 0;
    struct worth last = worth_of(dir, QUARANTINE_LAST), best = worth_of(dir, QUARANTINE_BEST);
    bool is_better = last.applied != best.applied ? last.applied > best.applied : last.bytes >= best.bytes;
    return is_better ? move_database(dir, QUARANTINE_LAST, QUARANTINE_BEST, error) : 0;
}

static int choose_name(const char *dir, uint64_t index, const char *suffix, char error[256],
                       char ret[STORE_QUARANTINE_NAME_MAX])
{
    struct listing kept;
    int rc = list(dir, error, &kept);
    if (rc != 0)
        return rc;
    for (unsigned i = 1; kept.n < QUARANTINE_KEPT_MAX && i <= QUARANTINE_KEPT_MAX; i++) {
        if (i == 1)
            snprintf(ret, STORE_QUARANTINE_NAME_MAX, QUARANTINE_PREFIX "%" PRIu64 "%s", index, suffix);
        else
            snprintf(ret, STORE_QUARANTINE_NAME_MAX, QUARANTINE_PREFIX "%" PRIu64 "-%u%s", index, i, suffix);
        if (!exists(dir, ret))
            return 0;
    }
    snprintf(ret, STORE_QUARANTINE_NAME_MAX, QUARANTINE_LAST "%s", suffix);
    return *suffix == '\0' ? keep_best(dir, error) : 0;
}

static int quarantine(const char *dir, uint64_t index, const char *suffix, char error[256],
                      char ret_name[STORE_QUARANTINE_NAME_MAX])
{
    char name[STORE_QUARANTINE_NAME_MAX];
    run_remove_before(dir, UINT64_MAX); /* They continue the state file, and may be just as wrong. */
    int rc = choose_name(dir, index, suffix, error, name);
    if (rc == 0 && !exists(dir, STORE_FILE))
        rc = remove_database(dir, STORE_FILE, error); /* A WAL without its file must not replace another file's. */
    if (rc == 0)
        rc = move_database(dir, STORE_FILE, name, error);
    if (rc == 0)
        memcpy(ret_name, name, sizeof name);
    return rc;
}

int store_quarantine(const char *dir, uint64_t index, char error[256], char ret_name[STORE_QUARANTINE_NAME_MAX])
{
    return quarantine(dir, index, "", error, ret_name);
}

int store_quarantine_diverged(const char *dir, uint64_t index, char error[256],
                              char ret_name[STORE_QUARANTINE_NAME_MAX])
{
    return quarantine(dir, index, QUARANTINE_DIVERGED, error, ret_name);
}

/* ---- Out of quarantine ---- */

static bool has_diverged(const char *name, const char *excluded)
{
    return strstr(name, QUARANTINE_DIVERGED) != NULL || strcmp(name, excluded) == 0;
}

int store_each_quarantined(const char *dir, const char *excluded, void (*each)(void *ctx, const char *name), void *ctx,
                           char error[256])
{
    struct listing kept;
    int rc = list(dir, error, &kept);
    for (size_t i = 0; rc == 0 && i < kept.n; i++)
        if (!has_diverged(kept.names[i], excluded))
            each(ctx, kept.names[i]);
    return rc;
}

static bool is_wanted(const struct quarantine_search *search, const struct copy_info *info)
{
    return info->state.applied >= search->min_applied &&
           (search->cluster_id == NULL || memcmp(search->cluster_id, info->cluster_id, sizeof info->cluster_id) == 0) &&
           (search->identity == 0 || info->identity.value == 0 || search->identity == info->identity.value);
}

/* Sets *ret_applied if the file is wanted and intact. Only a wanted file gets the full check, which takes long. */
static int examine(const struct quarantine_search *search, const char *name, char error[256], uint64_t *ret_applied)
{
    char path[QUARANTINE_PATH_MAX];
    struct copy_info info;
    if (has_diverged(name, search->excluded))
        return 0;
    int rc = copy_look(path_of(search->dir, name, "", path), false, error, &info);
    if (rc == 0 && is_wanted(search, &info)) {
        rc = copy_look(path, true, error, &info);
        if (rc == 0)
            *ret_applied = info.state.applied;
    }
    return rc == STORE_EIO || rc == STORE_ENOMEM ? rc : 0;
}

int store_find_quarantined(const struct quarantine_search *search, char error[256],
                           char ret_name[STORE_QUARANTINE_NAME_MAX])
{
    struct quarantine_search better = *search;
    struct listing kept;
    const char *found = NULL;
    int rc = list(search->dir, error, &kept);
    for (size_t i = 0; rc == 0 && i < kept.n; i++) {
        uint64_t applied = 0;
        rc = examine(&better, kept.names[i], error, &applied);
        if (applied != 0) {
            found = kept.names[i];
            better.min_applied = applied + 1;
        }
    }
    if (rc != 0 || found == NULL)
        return rc != 0 ? rc : STORE_EMISSING;
    snprintf(ret_name, STORE_QUARANTINE_NAME_MAX, "%s", found);
    return 0;
}

/* The WAL is checkpointed first, so that one atomic rename moves all of the state. */
int store_unquarantine(const char *dir, const char *name, char error[256])
{
    char path[QUARANTINE_PATH_MAX];
    int rc = copy_checkpoint(path_of(dir, name, "", path), error);
    if (rc == 0)
        rc = move_file(dir, name, STORE_ACCEPTED, "", error);
    return rc == 0 ? remove_database(dir, name, error) : rc;
}
