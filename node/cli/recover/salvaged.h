/* salvaged.h - a state from the intact rows of all state files, for when each of them is corrupt somewhere. */
#pragma once
#include "node/cli/recover/remains.h"
#include "store/salvage/losses.h"

/* Zero-initialize. */
struct salvaged {
    const struct remains *owner; /* Its state is now the salvaged one. NULL: nothing was salvaged. */
    char source[PATH_MAX];       /* The corrupt file whose index that state has. */
    struct losses corrected, losses;
    char trouble[400];     /* The last file that was too corrupt to be salvaged, and why; or "". */
    char latest[PATH_MAX]; /* The state file with the highest index, whether corrupt or not, and that index. */
    uint64_t latest_index;
    char dir[PATH_MAX]; /* The temporary directory, or "". */
};

/* Rebuilds the latest corrupt state of a data directory whose index is above `after` and at most `until`, if there is
 * one. The copies are not modified. False, with a message: a file cannot be read or written. */
bool salvaged_make(struct salvaged *s, struct remains *all, size_t n, uint64_t after, uint64_t until, char error[256]);
/* Removes the temporary files. */
void salvaged_release(struct salvaged *s);
