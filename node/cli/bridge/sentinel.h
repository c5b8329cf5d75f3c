/* sentinel.h - a temporary file that the host keeps open for as long as one Lua state exists.
 * gopher-lua runs no Lua code and closes no pipes when it closes a state, but it does close the files of io.tmpfile. */
#pragma once
#include <sys/types.h>

struct sentinel {
    int fd;        /* Our own reference, which keeps the inode's number from being reused. -1: there is no sentinel. */
    char link[48]; /* The host's descriptor, in /proc. */
};

/* Finds the host's descriptor of a deleted file. `name` has no directory. Sets s->fd to -1 if /proc does not show one. */
void sentinel_open(struct sentinel *s, pid_t host, const char *name);
void sentinel_close(struct sentinel *s);
/* True only if the host has certainly closed the file. */
bool sentinel_is_gone(const struct sentinel *s);
