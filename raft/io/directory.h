/* directory.h - creates directories durably. */
#pragma once
#include <sys/types.h>

/* Fsyncs the parent of a new directory, or a power failure could take the directory away with everything in it.
 * Returns false and sets errno if the disk fails. A parent that cannot be read or fsynced is not a failure. */
[[nodiscard]] bool directory_sync_parent(const char *path);
/* Creates and fsyncs the missing parents of `path`, with mode 0755, but not `path` itself. Failure: see errno. */
[[nodiscard]] bool directory_create_parents(const char *path);
/* Creates the missing parents, and then `path` itself with `mode`, unless it exists. Failure: see errno. */
[[nodiscard]] bool directory_create(const char *path, mode_t mode);
