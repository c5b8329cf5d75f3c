/* quarantine.c - a state file that is not to be trusted is quarantined, never deleted: it may be all there is of
 * something.
 * SQLite's journal goes with it, and first: a state file without one is an older state, a journal without one is
 * nothing, so that a crash in between leaves nothing that could be taken for what it is not. So many are kept under a
 * name of their own; after those, the newest takes the place of the newest. */
#include "store/files/quarantine.h"
#include "store/rows/run.h"
#include "store/rows/schema.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define QUARANTINE_PREFIX STORE_FILE ".damaged-"
#define QUARANTINE_LAST QUARANTINE_PREFIX "last"
#define QUARANTINE_KEPT_MAX 3
#define QUARANTINE_PATH_MAX 4300

static int explain_errno(const char *what, const char *name, char error[256])
{
    snprintf(error, 256, "%s %.150s: %s", what, name, strerror(errno));
    return STORE_EIO;
}

static bool is_kept(const char *name)
{
    return strncmp(name, QUARANTINE_PREFIX, strlen(QUARANTINE_PREFIX)) == 0 && strstr(name, "-wal") == NULL &&
           strcmp(name, QUARANTINE_LAST) != 0;
}

static size_t count_kept(const char *dir)
{
    DIR *d = opendir(dir);
    size_t n = 0;
    for (struct dirent *e; d != NULL && (e = readdir(d)) != NULL;)
        n += is_kept(e->d_name);
    if (d != NULL)
        closedir(d);
    return n;
}

static void choose_name(const char *dir, uint64_t index, char ret[STORE_QUARANTINE_NAME_MAX])
{
    char path[QUARANTINE_PATH_MAX];
    for (unsigned i = 1; count_kept(dir) < QUARANTINE_KEPT_MAX && i <= QUARANTINE_KEPT_MAX; i++) {
        if (i == 1)
            snprintf(ret, STORE_QUARANTINE_NAME_MAX, QUARANTINE_PREFIX "%" PRIu64, index);
        else
            snprintf(ret, STORE_QUARANTINE_NAME_MAX, QUARANTINE_PREFIX "%" PRIu64 "-%u", index, i);
        snprintf(path, sizeof path, "%s/%s", dir, ret);
        if (access(path, F_OK) == -1)
            return;
    }
    snprintf(ret, STORE_QUARANTINE_NAME_MAX, QUARANTINE_LAST);
}

static int move(const char *dir, const char *suffix, const char *name, char error[256])
{
    char from[QUARANTINE_PATH_MAX], to[QUARANTINE_PATH_MAX];
    snprintf(from, sizeof from, "%s/" STORE_FILE "%s", dir, suffix);
    snprintf(to, sizeof to, "%s/%s%s", dir, name, suffix);
    if (rename(from, to) == 0 || errno == ENOENT)
        return 0;
    return explain_errno("quarantining", STORE_FILE, error);
}

static int sync_dir(const char *dir, char error[256])
{
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd == -1)
        return explain_errno("opening", dir, error);
    int rc = fsync(fd) == 0 ? 0 : explain_errno("syncing", dir, error);
    close(fd);
    return rc;
}

int store_quarantine(const char *dir, uint64_t index, char error[256], char ret_name[STORE_QUARANTINE_NAME_MAX])
{
    char name[STORE_QUARANTINE_NAME_MAX], path[QUARANTINE_PATH_MAX];
    run_remove_before(dir, UINT64_MAX); /* They go on from it, and may be as wrong. */
    choose_name(dir, index, name);
    int rc = move(dir, "-wal", name, error);
    if (rc == 0)
        rc = sync_dir(dir, error);
    if (rc == 0)
        rc = move(dir, "", name, error);
    snprintf(path, sizeof path, "%s/" STORE_FILE "-shm", dir);
    if (rc == 0 && unlink(path) == -1 && errno != ENOENT)
        rc = explain_errno("removing", path, error);
    if (rc == 0)
        rc = sync_dir(dir, error);
    if (rc == 0)
        memcpy(ret_name, name, sizeof name);
    return rc;
}
