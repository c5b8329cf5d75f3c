/* rollback.h - copies in memory of the files that an installation replaces. */
#pragma once
#include "node/cli/setup/layout.h"

#define ROLLBACK_FILES 7

/* The value is the number of files. */
enum rollback_extent { ROLLBACK_PASSWORD = 2, ROLLBACK_ALL = ROLLBACK_FILES };

struct rollback {
    struct rollback_file {
        struct path path;
        char *text; /* NULL: the file could not be read. */
        struct file_access access;
    } files[ROLLBACK_FILES];
};

/* Call rollback_release() afterward. A zeroed struct may also be released. */
void rollback_init(struct rollback *r, const struct layout *l);
/* True if the file existed, and has another text now. */
bool rollback_has_changed(const struct rollback *r, const char *path);
/* Restores the files that have changed, and reports that on standard error. Returns true if there were any. */
bool rollback_apply(const struct rollback *r, enum rollback_extent extent);
void rollback_release(struct rollback *r);
