/* restore_files.h - copies files that have lost their names back into the data directory, from open descriptors.
 *
 * The node that has noticed the loss (kept_files.h) executes its program again. The new program inherits the
 * descriptors, and learns their names from an environment variable. */
#pragma once
#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#define RESTORE_FILES_VARIABLE "_HOLDFAST_RESTORE"
#define RESTORE_FILES_RUNBOOK "docs/operating/runbook.md#files-were-deleted-under-a-node"
#define HELD_FILES_MAX 128
#define HELD_FILE_NAME_BYTES 32
#define FILE_SET_PATH_BYTES (PATH_MAX + 64)

struct held_file {
    char name[HELD_FILE_NAME_BYTES];
    int fd;
    dev_t device;
    ino_t inode;
    off_t size; /* The largest that was seen. */
};

struct file_set {
    const char *dir;    /* Borrowed. */
    dev_t device;       /* Of the directory, when the node started. */
    _Atomic bool exits; /* The node is not to start after the files are restored. */
    size_t n;
    struct held_file files[HELD_FILES_MAX];
};

enum held_file_fate { HELD_FILE_IN_PLACE, HELD_FILE_MISSING, HELD_FILE_REPLACED };

/* False: fd is not a valid descriptor. */
bool held_file_init(struct held_file *f, const char *name, int fd);
/* A lookup that fails with another error than a missing name counts as HELD_FILE_IN_PLACE. EIO is reported. */
enum held_file_fate held_file_fate(const struct file_set *s, const struct held_file *f);
const char *file_set_path(const struct file_set *s, const char *prefix, const char *name,
                          char ret[FILE_SET_PATH_BYTES]);
void file_set_close(struct file_set *s);
/* Lets the next program inherit the descriptors. Returns the variable as NAME=VALUE, in a static buffer. */
char *file_set_bequeath(const struct file_set *s);

/* Retries until all files are in place, because the descriptors may be the last way to the data. Returns false only if
 * the directory's volume has been unmounted. No other thread may change the files. */
bool restore_files_now(struct file_set *s);
/* Call it first in the program. Restores the inherited files, if there are any. Returns the status with which the
 * program must exit, or RESTORE_FILES_CONTINUE. */
int restore_files_inherited(void);
#define RESTORE_FILES_CONTINUE (-1)

/* The last restoration, from the file `restored`. */
struct restored_files {
    int64_t at_ms; /* Unix time. */
    char names[64];
};
void restored_files_load(const char *dir, struct restored_files *ret);
/* The names, or NULL if no file was restored within a day. */
const char *restored_files_recent(const struct restored_files *r);
