/* settings_edit.h - changes some lines of a settings file or a client profile, and keeps all other lines. */
#pragma once
#include "node/cli/setup/file.h"

#define SETTINGS_EDITS_MAX 32

struct settings_edit {
    const char *name;
    const char *value; /* NULL: the setting must be absent. */
};

/* Reports a file that exists but cannot be read to its end. settings_value() would miss settings in such a file. */
enum ctl_exit settings_check_readable(const char *path);
/* Returns the value that the file gives to `name`, or "". */
struct path settings_value(const char *path, const char *name);
/* Returns the name of the first edit that would change or remove a line of the file, or NULL. */
const char *settings_conflict(const char *path, const struct settings_edit *edits, size_t n);
/* Creates the file if it is missing. New settings go to the top. A failure has been reported on standard error. */
enum ctl_exit settings_apply(const char *path, const struct settings_edit *edits, size_t n, struct file_access access);
