/* writeout.h - what was written goes to the disk a piece at a time: one sync of thousands of pages would hold up those
 * of the log for 100 ms. */
#pragma once
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>

/* Waits until these bytes are written; a sync is needed still. False: a write failed, and the sync will not tell of it
 * again. A file system that knows no ranges leaves all to the sync. */
static inline bool write_out(int fd, off_t at, off_t len)
{
    return sync_file_range(fd, at, len, SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER) == 0 || errno == EINVAL ||
           errno == ESPIPE || errno == ENOSYS || errno == EOPNOTSUPP;
}

/* A quota that is used up is a full disk, too. */
static inline bool is_no_space(int error)
{
    return error == ENOSPC || error == EDQUOT;
}
