/* directory.h - creates directories durably. */
#pragma once

/* Fsyncs the parent of a new directory, or a power failure could take the directory away with everything in it.
 * Returns false and sets errno if the disk fails. A parent that cannot be read or fsynced is not a failure. */
bool directory_sync_parent(const char *path);
/* Creates and fsyncs the missing parents of `path`, with mode 0755, but not `path` itself. Failure: see errno. */
bool directory_create_parents(const char *path);
