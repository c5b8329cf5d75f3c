/* file.c - a file is written under a private temporary name, and gets its owner and mode before it gets its name. */
#include "node/cli/setup/file.h"
#include "store/base/escape.h"
#include "store/base/file.h"
#include "store/base/text_file.h"
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

struct path path_format(const char *format, ...)
{
    struct path p;
    va_list args;
    va_start(args, format);
    vsnprintf(p.text, sizeof p.text, format, args);
    va_end(args);
    return p;
}

struct path path_quote(const char *path)
{
    struct path p = {""};
    FILE *to = fmemopen(p.text, sizeof p.text - 1, "w");
    if (to == NULL)
        return p;
    escape_print_shell_word(to, path);
    fclose(to);
    return p;
}

enum ctl_exit path_check_directory(const char *path)
{
    if (path[0] == '\0' || strlen(path) > FILE_DIRECTORY_MAX)
        return ctl_say(CTL_USAGE, "the directory path is %zu bytes long: expected 1 to %d bytes", strlen(path),
                       FILE_DIRECTORY_MAX);
    return CTL_OK;
}

/* ---- Reading ---- */

bool file_exists(const char *path)
{
    return access(path, F_OK) == 0;
}

char *file_read(const char *path)
{
    char why[TEXT_FILE_WHY_MAX];
    return text_file_load(path, why);
}

/* Ignores the ends of the last lines, which editors add and remove. */
static bool same_text(const char *a, const char *b)
{
    while (*a != '\0' && *a == *b)
        a++, b++;
    return a[strspn(a, "\r\n")] == '\0' && b[strspn(b, "\r\n")] == '\0';
}

bool file_differs(const char *path, const char *text)
{
    char *current = file_read(path);
    bool differs = current != NULL ? !same_text(current, text) : errno != ENOENT;
    free(current);
    return differs;
}

/* ---- Writing ---- */

static bool set_access(int fd, struct file_access access)
{
    return fchown(fd, access.user, access.group) == 0 && fchmod(fd, access.mode) == 0;
}

enum ctl_exit file_write(const char *path, const char *text, struct file_access access)
{
    struct stat link;
    struct path target;
    bool is_link = lstat(path, &link) == 0 && S_ISLNK(link.st_mode);
    if (is_link && link.st_uid != 0 && link.st_uid != geteuid())
        return ctl_say(CTL_OUTPUT, "cannot write %s: it is a symbolic link of another user; remove it", path);
    if (!is_link || realpath(path, target.text) == NULL)
        target = path_format("%s", path);
    struct path draft = path_format("%s.XXXXXX", target.text);
    int fd = mkostemp(draft.text, O_CLOEXEC);
    bool ok = fd >= 0 && dprintf(fd, "%s", text) == (int)strlen(text) && set_access(fd, access) &&
              file_publish(fd, draft.text, target.text);
    enum ctl_exit status = ok ? CTL_OK : ctl_say(CTL_OUTPUT, "cannot write %s: %s", path, strerror(errno));
    if (fd >= 0)
        close(fd);
    if (fd >= 0 && !ok)
        unlink(draft.text);
    return status;
}

enum ctl_exit file_save_copy(const char *path)
{
    char why[TEXT_FILE_WHY_MAX], *text = text_file_load(path, why);
    if (text == NULL)
        return ctl_say(CTL_INPUT, "cannot read %s: %s; move it away", path, why);
    struct path copy = path_format("%s.old", path);
    for (unsigned i = 2; file_exists(copy.text); i++)
        copy = path_format("%s.old%u", path, i);
    enum ctl_exit status = file_write(copy.text, text, FILE_PRIVATE);
    free(text);
    if (status == CTL_OK)
        printf("Saved the previous %s as %s.\n", path, copy.text);
    return status;
}

/* The operator's owner and mode are not kept, because they may be the reason why a node cannot read the file. */
static void report_access(const char *path, struct file_access access)
{
    struct stat old;
    if (stat(path, &old) == 0 &&
        ((old.st_mode & ALLPERMS) != access.mode || (access.user != FILE_OWN && old.st_uid != access.user) ||
         (access.group != FILE_OWN && old.st_gid != access.group)))
        printf("Resetting the owner and mode of %s, which were %u:%u and %o.\n", path, old.st_uid, old.st_gid,
               old.st_mode & ALLPERMS);
}

enum ctl_exit file_update(const char *path, const char *text, const char *previous, struct file_access access)
{
    bool is_edited = file_differs(path, text) && (previous == NULL || file_differs(path, previous));
    if (previous != NULL && strcmp(previous, text) == 0 && file_exists(path)) {
        if (is_edited)
            printf("Kept your version of %s.\n", path);
        return CTL_OK;
    }
    if (previous != NULL)
        report_access(path, access);
    enum ctl_exit status = is_edited ? file_save_copy(path) : CTL_OK;
    return status == CTL_OK ? file_write(path, text, access) : status;
}

/* ---- Directories ---- */

/* Sets the mode explicitly, because root's umask may lock the service user out. */
static bool make_one(const char *path, struct file_access access)
{
    if (file_exists(path))
        return true;
    if (mkdir(path, 0700) != 0)
        return errno == EEXIST;
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    bool ok = fd >= 0 && set_access(fd, access) && file_sync_parent(path);
    if (fd >= 0)
        close(fd);
    return ok;
}

bool file_only_root_writes(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && status.st_uid == 0 && (status.st_mode & (S_IWGRP | S_IWOTH)) == 0;
}

enum ctl_exit file_make_directory(const char *path, struct file_access access)
{
    bool ok = true;
    for (const char *end = path + 1; ok && *end != '\0'; end++)
        if (*end == '/' && end[strspn(end, "/")] != '\0')
            ok = make_one(path_format("%.*s", (int)(end - path), path).text,
                          (struct file_access){0755, FILE_OWN, FILE_OWN});
    if (ok && make_one(path, access))
        return CTL_OK;
    return ctl_say(CTL_OUTPUT, "cannot create the directory %s: %s", path, strerror(errno));
}

/* Another user could plant a password, a CA or settings. That user also could not read the files of this command. */
static enum ctl_exit check_private(const char *path, const struct stat *dir)
{
    if (dir->st_uid != geteuid() && dir->st_uid != 0) {
        const struct passwd *owner = getpwuid(dir->st_uid);
        return ctl_say(CTL_INPUT,
                       "the directory %s belongs to the user %s, and nothing was changed; run the command as that "
                       "user, or use a directory of your own",
                       path, owner != NULL ? owner->pw_name : path_format("%u", dir->st_uid).text);
    }
    if ((dir->st_mode & S_IWOTH) != 0)
        return ctl_say(
            CTL_INPUT,
            "all users can write to the directory %s, and nothing was changed; use a directory that only you "
            "can write to",
            path);
    return CTL_OK;
}

enum ctl_exit file_lock_directory(const char *path)
{
    struct stat dir;
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &dir) != 0)
        return ctl_say(CTL_INPUT, "cannot open the directory %s: %s", path, strerror(errno));
    if (check_private(path, &dir) != CTL_OK)
        return CTL_INPUT;
    if (flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        ctl_note("waiting for another command that uses %s", path);
        flock(fd, LOCK_EX);
    }
    return CTL_OK;
}
