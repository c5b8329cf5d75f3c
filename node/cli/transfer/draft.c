/* draft.c - the lock is on the file, which its last owner may just have renamed: so the name is looked at again. */
#include "node/cli/transfer/draft.h"
#include "node/cli/transfer/cleanup.h"
#include "node/cli/transfer/replace.h"
#include "store/base/file.h"
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

static bool is_ours(int fd, const char *path)
{
    struct stat held, named;
    return (flock(fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) && fstat(fd, &held) == 0 &&
           stat(path, &named) == 0 && held.st_ino == named.st_ino;
}

static bool take(struct job *j, struct draft *d, int fd)
{
    d->file = NULL;
    if (fd < 0)
        return draft_fail(j, d);
    if (!is_ours(fd, d->path))
        job_fail(j, JOB_BUSY, "another process is writing %s", d->path);
    else if (ftruncate(fd, 0) != 0 || (d->file = fdopen(fd, "w+")) == NULL)
        draft_fail(j, d);
    if (d->file == NULL)
        close(fd);
    else
        cleanup_add_path(d->path);
    return d->file != NULL;
}

bool draft_open(struct job *j, struct draft *d, const char *beside)
{
    bool fits = snprintf(d->path, sizeof d->path, "%s.part", beside) < (int)sizeof d->path;
    d->is_temporary = false;
    errno = ENAMETOOLONG;
    return take(j, d, fits ? open(d->path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600) : -1);
}

const char *draft_folder(void)
{
    const char *folder = getenv("TMPDIR");
    return folder != NULL && folder[0] != '\0' ? folder : "/var/tmp";
}

bool draft_fail_temporary(struct job *j)
{
    return job_fail(j, JOB_OUTPUT,
                    "cannot write a temporary file in %.200s: %s; set TMPDIR to a writable directory with free space "
                    "for the data",
                    draft_folder(), strerror(errno));
}

bool draft_fail(struct job *j, const struct draft *d)
{
    return d->is_temporary ? draft_fail_temporary(j) : job_fail_errno(j, JOB_OUTPUT, d->path);
}

bool draft_open_temporary(struct job *j, struct draft *d)
{
    snprintf(d->path, sizeof d->path, "%s/holdfast-XXXXXX", draft_folder());
    d->is_temporary = true;
    return take(j, d, mkostemp(d->path, O_CLOEXEC));
}

bool draft_open_unnamed(struct job *j, struct draft *d)
{
    if (!draft_open_temporary(j, d))
        return false;
    unlink(d->path);
    cleanup_forget_path(d->path);
    return true;
}

bool draft_make_directory(struct job *j, char ret[PATH_MAX])
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/holdfast-XXXXXX", draft_folder());
    if (mkdtemp(path) == NULL || realpath(path, ret) == NULL) {
        ret[0] = '\0';
        return draft_fail_temporary(j);
    }
    cleanup_add_path(ret);
    return true;
}

bool draft_publish(struct job *j, struct draft *d, const char *path)
{
    (void)replace_keep_access(fileno(d->file), path); /* A backup with another owner is better than no backup. */
    if (fflush(d->file) != 0 || fsync(fileno(d->file)) != 0 || rename(d->path, path) != 0)
        return job_fail_errno(j, JOB_OUTPUT, path);
    cleanup_forget_path(d->path);
    fclose(d->file);
    d->file = NULL;
    /* A backup may go to a directory that is not readable, or to a file system that cannot fsync directories. */
    return file_sync_parent(path) || errno == EACCES || errno == EINVAL || errno == EOPNOTSUPP ||
           job_fail_errno(j, JOB_OUTPUT, path);
}

void draft_close(struct draft *d)
{
    if (d->file == NULL)
        return;
    unlink(d->path);
    cleanup_forget_path(d->path);
    fclose(d->file);
    d->file = NULL;
}
