/* sentinel.c - watches the host's descriptor rather than the file's name, because a task may empty /tmp.
 * Source: proc_pid_fd(5). */
#include "node/cli/bridge/sentinel.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool target_ends_with(const char *link, const char *suffix)
{
    char target[PATH_MAX];
    ssize_t len = readlink(link, target, sizeof target), suffix_len = (ssize_t)strlen(suffix);
    return len >= suffix_len && memcmp(target + len - suffix_len, suffix, (size_t)suffix_len) == 0;
}

void sentinel_open(struct sentinel *s, pid_t host, const char *name)
{
    char path[32], suffix[NAME_MAX + 16];
    snprintf(path, sizeof path, "/proc/%ld/fd", (long)host);
    snprintf(suffix, sizeof suffix, "/%s (deleted)", name);
    s->fd = -1;
    DIR *directory = opendir(path);
    if (directory == NULL)
        return;
    for (const struct dirent *entry; s->fd < 0 && (entry = readdir(directory)) != NULL;) {
        snprintf(s->link, sizeof s->link, "%s/%.10s", path, entry->d_name);
        if (target_ends_with(s->link, suffix))
            s->fd = open(s->link, O_PATH | O_CLOEXEC);
    }
    closedir(directory);
}

void sentinel_close(struct sentinel *s)
{
    if (s->fd >= 0)
        close(s->fd);
    s->fd = -1;
}

bool sentinel_is_gone(const struct sentinel *s)
{
    struct stat ours, hosts;
    if (s->fd < 0 || fstat(s->fd, &ours) != 0)
        return false;
    if (stat(s->link, &hosts) != 0)
        return errno == ENOENT;
    return hosts.st_dev != ours.st_dev || hosts.st_ino != ours.st_ino;
}
