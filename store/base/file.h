/* file.h - reading whole files, and replacing files atomically and durably. On failure, errno says why. Any thread. */
#pragma once
#include "store/base/buf.h"
#include <stdio.h>
#include <sys/types.h>

/* Reads the first `cap` bytes of a file or a pipe, or all of a shorter one. Returns the count, or -1. For a file in the
 * data directory, where a failed read is fatal, use disk_read_file(). */
ssize_t file_read_into(const char *path, void *ret, size_t cap);
/* The same for cap - 1 bytes and a terminator. On failure the text is empty. */
ssize_t file_read_text(const char *path, char *ret, size_t cap);
/* Appends the rest of the stream to `to`, with a terminator that `len` does not count. Fails with EFBIG if `to` gets
 * longer than bytes_max. The caller releases `to` in any case. */
bool file_read_stream(FILE *stream, size_t bytes_max, struct buf *to);

/* The functions below pass a failed fsync to the handler of disk.h, if the process has one. */

/* Fsyncs the directory that contains `path`. */
[[nodiscard]] bool file_sync_parent(const char *path);
/* Renames a file that has been fsynced, and fsyncs the directory of `path`. */
[[nodiscard]] bool file_rename(const char *draft, const char *path);
/* Fsyncs the file `draft`, which is open as `fd`, and then calls file_rename(). `fd` stays open. */
[[nodiscard]] bool file_publish(int fd, const char *draft, const char *path);
/* Writes PATH.new and publishes it as `path`. Only one process may do that at a time. */
[[nodiscard]] bool file_replace(const char *path, struct bytes contents, mode_t mode);
