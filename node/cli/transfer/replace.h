/* replace.h - replacing a file by rename(), so that whoever could read the old file can read the new one. */
#pragma once
#include "node/cli/transfer/job.h"
#include <limits.h>

/* The file to replace when the user names `path`: `path` itself, or the target if it is a symbolic link. Fails for a
 * dangling link, and for a link by which another user could make this process replace a file that is not theirs. */
[[nodiscard]] bool replace_find_target(struct job *j, const char *path, char ret[PATH_MAX]);
/* Give the open file `fd` the owner, group, mode and ACL of the regular file `path`, if there is one. Returns false,
 * with errno, if the owner or group cannot be kept. A different group gains no access in that case. */
[[nodiscard]] bool replace_keep_access(int fd, const char *path);
