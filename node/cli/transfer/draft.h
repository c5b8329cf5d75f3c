/* draft.h - a file that gets its name only when it is whole; and files that never get one. If the process is
 * killed, cleanup.h removes them. */
#pragma once
#include "node/cli/transfer/job.h"
#include <limits.h>
#include <stdio.h>

struct draft {
    FILE *file; /* NULL: not open. */
    char path[PATH_MAX];
    bool is_temporary;
};

/* `beside` with ".part" behind it, for the owner alone. One that was left over is used again; one that another process
 * is writing is JOB_BUSY. */
bool draft_open(struct job *j, struct draft *d, const char *beside);
/* In draft_folder(). */
bool draft_open_temporary(struct job *j, struct draft *d);
/* The same, but already unlinked. */
bool draft_open_unnamed(struct job *j, struct draft *d);
/* Makes a private directory in draft_folder(), and returns its absolute path, or "" on failure. */
bool draft_make_directory(struct job *j, char ret[PATH_MAX]);
/* Synced, and renamed over what is there, with the owner, group and mode of that file if possible. */
[[nodiscard]] bool draft_publish(struct job *j, struct draft *d, const char *path);
/* Removes it, unless it was published. */
void draft_close(struct draft *d);
/* $TMPDIR, else /var/tmp: what goes there may be as large as the state. */
const char *draft_folder(void);
/* Fails the job with errno, after creating or writing something in draft_folder() failed. Returns false. */
bool draft_fail_temporary(struct job *j);
/* Fails the job with errno, after a write to `d` failed. Returns false. */
bool draft_fail(struct job *j, const struct draft *d);
