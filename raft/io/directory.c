/* directory.c - see directory.h. */
#include "raft/io/directory.h"
#include "raft/io/io.h"
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool directory_sync_parent(const char *path)
{
    char parent[PATH_MAX + 4];
    snprintf(parent, sizeof parent, "%s/..", path);
    int fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return errno != EIO;
    assert(io_sync_bans <= 0);
    bool is_synced = fsync(fd) == 0 || errno == EINVAL || errno == EOPNOTSUPP || errno == EROFS;
    int error = errno;
    close(fd);
    errno = error;
    return is_synced;
}

bool directory_create_parents(const char *path)
{
    char prefix[PATH_MAX];
    if (snprintf(prefix, sizeof prefix, "%s", path) >= (int)sizeof prefix) {
        errno = ENAMETOOLONG;
        return false;
    }
    for (char *end = prefix + strspn(prefix, "/"); (end = strchr(end, '/')) != NULL;) {
        char *next = end + strspn(end, "/");
        if (*next == '\0')
            break;
        *end = '\0';
        if (access(prefix, F_OK) != 0 && (mkdir(prefix, 0755) == 0 ? !directory_sync_parent(prefix) : errno != EEXIST))
            return false;
        *end = '/';
        end = next;
    }
    return true;
}

bool directory_create(const char *path, mode_t mode)
{
    return directory_create_parents(path) && (mkdir(path, mode) == 0 ? directory_sync_parent(path) : errno == EEXIST);
}
