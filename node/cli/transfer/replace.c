/* replace.c - the owner is set before the mode, so the new file is never open to the wrong group. */
#include "node/cli/transfer/replace.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define ACL_ATTRIBUTE "system.posix_acl_access"
#define ACL_BYTES_MAX 4096

bool replace_find_target(struct job *j, const char *path, char ret[PATH_MAX])
{
    struct stat link, target;
    if (lstat(path, &link) != 0 || !S_ISLNK(link.st_mode)) {
        errno = ENAMETOOLONG;
        return snprintf(ret, PATH_MAX, "%s", path) < PATH_MAX || job_fail_errno(j, JOB_OUTPUT, path);
    }
    /* Such as /dev/stdout, which must not be removed. */
    if (stat(path, &target) == 0 && (S_ISFIFO(target.st_mode) || S_ISSOCK(target.st_mode)))
        return job_fail(j, JOB_OUTPUT, "%s is a pipe or socket: name a regular file", path);
    if (realpath(path, ret) == NULL || stat(ret, &target) != 0)
        return job_fail(j, JOB_OUTPUT, "%s is a symbolic link that leads to no file: remove the link", path);
    if (link.st_uid != 0 && link.st_uid != geteuid() && link.st_uid != target.st_uid)
        return job_fail(j, JOB_OUTPUT,
                        "%s is another user's symbolic link to %s, which that user does not own: remove the link", path,
                        ret);
    return true;
}

/* Returns false if the old file has an ACL that the new file could not get. */
static bool keep_acl(int fd, const char *path)
{
    char acl[ACL_BYTES_MAX];
    ssize_t len = getxattr(path, ACL_ATTRIBUTE, acl, sizeof acl);
    if (len >= 0)
        return fsetxattr(fd, ACL_ATTRIBUTE, acl, (size_t)len, 0) == 0;
    if (errno == ERANGE)
        return false;
    fremovexattr(fd, ACL_ATTRIBUTE); /* The directory's default ACL may have added one. */
    return true;
}

bool replace_keep_access(int fd, const char *path)
{
    struct stat old;
    if (lstat(path, &old) != 0 || !S_ISREG(old.st_mode))
        return true;
    bool is_kept = fchown(fd, old.st_uid, old.st_gid) == 0;
    int error = errno;
    bool has_group = is_kept || fchown(fd, (uid_t)-1, old.st_gid) == 0;
    mode_t mode = old.st_mode & (has_group && keep_acl(fd, path) ? 0777 : 0707);
    /* An empty file is a placeholder, as from touch: nobody has decided to let all users read the contents. */
    if (old.st_size == 0)
        mode &= 0770;
    fchmod(fd, mode); /* File systems without modes reject this. */
    errno = error;
    return is_kept;
}
