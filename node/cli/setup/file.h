/* file.h - the small text files of `holdfast setup`. A function that returns an exit status has reported its failure
 * on standard error. */
#pragma once
#include "node/cli/base/ctl.h"
#include <limits.h>
#include <sys/types.h>

#define FILE_DIRECTORY_MAX 700 /* Leaves space for a file name in the settings' limit on paths. */

struct path {
    char text[PATH_MAX];
};

/* FILE_OWN as the user or the group leaves it to the current process. */
#define FILE_OWN ((unsigned)-1)
struct file_access {
    mode_t mode;
    uid_t user;
    gid_t group;
};
#define FILE_PRIVATE ((struct file_access){0600, FILE_OWN, FILE_OWN})
#define FILE_PUBLIC ((struct file_access){0644, FILE_OWN, FILE_OWN})

[[gnu::format(printf, 1, 2)]] struct path path_format(const char *format, ...);
/* The path as one word for a shell, in quotes if it needs them. */
struct path path_quote(const char *path);
enum ctl_exit path_check_directory(const char *path);

bool file_exists(const char *path);
/* Returns the text as UTF-8 without a byte order mark, for the caller to free. Returns NULL and sets errno on
 * failure. A NULL path stands for standard input. */
char *file_read(const char *path);
/* True if the file exists and its text is not `text`. */
bool file_differs(const char *path, const char *text);
/* Replaces the file atomically and durably. A symbolic link of root or of this user is followed, and any other link is
 * an error. */
enum ctl_exit file_write(const char *path, const char *text, struct file_access access);
/* Copies the file to an unused name, and prints that name. */
[[nodiscard]] enum ctl_exit file_save_copy(const char *path);
/* Installs `text`, where the last installation wrote `previous` (NULL: there was none). A file that the operator has
 * changed is kept if `text` equals `previous`, and is otherwise saved first. */
enum ctl_exit file_update(const char *path, const char *text, const char *previous, struct file_access access);

/* Creates the directory and its parents. An existing directory keeps its mode and owner. */
enum ctl_exit file_make_directory(const char *path, struct file_access access);
bool file_only_root_writes(const char *path);
/* Waits for other commands that use the directory, and locks it until this process exits. Fails if all users can
 * write to the directory, or if it belongs neither to this user nor to root. */
enum ctl_exit file_lock_directory(const char *path);
